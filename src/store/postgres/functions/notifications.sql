-- The notification outbox. `src/store/outbox.rs` describes it.

-- Trigger function on runs and trigger_ranges. Queues an outcome of a subscribed job in the transaction that records
-- it. A success matters only if the job reports every success, or if a failure
-- has been or may yet be reported. The statement sees either the queued failure or its effect on `notices`.
--
-- On silences, it queues the end of an overdue alert. The alert and the success update the same row, so whichever of
-- them commits second does so.
--
-- SECURITY DEFINER keeps a missing privilege on these tables from failing the end of a run.
CREATE OR REPLACE FUNCTION cronlatch_queue_outcome() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    -- This takes a fraction of the time that starting one of the statements below does.
    IF NOT EXISTS (SELECT FROM subscriptions WHERE job = NEW.job) THEN
        RETURN NULL;
    ELSIF TG_RELID = 'trigger_ranges'::regclass THEN
        INSERT INTO notifications (job, target, event, payload, created_at, due_at)
        SELECT NEW.job, NEW.target, 'missed',
               json_build_object('at', NEW.range_to, 'from', NEW.range_from, 'count', NEW.count, 'reason', NEW.reason),
               c.now, c.now
        FROM cronlatch_now() AS c (now);
    ELSIF TG_RELID = 'silences'::regclass THEN
        INSERT INTO notifications (job, target, event, payload, created_at, due_at)
        SELECT NEW.job, NEW.target, 'succeeded', '{"ends_overdue":true}', c.now, c.now
        FROM cronlatch_now() AS c (now);
    ELSIF TG_RELID = 'runs'::regclass THEN
        INSERT INTO notifications (job, target, event, payload, host, created_at, due_at)
        SELECT NEW.job, NEW.target, NEW.state,
               json_build_object('at', NEW.scheduled_at, 'origin', NEW.origin, 'reason', NEW.reason),
               CASE WHEN NEW.state <> 'lost' THEN NEW.host END, c.now, c.now
        FROM cronlatch_now() AS c (now)
        WHERE EXISTS (
            SELECT FROM subscriptions s
            WHERE s.job = NEW.job AND (
                NEW.state <> 'succeeded' OR s.successes
                OR EXISTS (SELECT FROM notices
                           WHERE job = NEW.job AND target = NEW.target AND (recovery_due OR teller IS NOT NULL))
                OR EXISTS (SELECT FROM notifications
                           WHERE job = NEW.job AND target = NEW.target AND destination = '' AND ended_at IS NULL)));
    END IF;
    RETURN NULL;
END $$;
DO $$ BEGIN
    EXECUTE format('ALTER FUNCTION cronlatch_queue_outcome SET search_path = %I, pg_temp', current_schema());
END $$;
