-- The notification outbox. It holds no URLs or commands: those come only from the configuration files.

-- The jobs whose outcomes are queued. Hosts may disagree about a job, so each definition has its own row.
CREATE TABLE subscriptions (
    job       text    NOT NULL,
    digest    text    NOT NULL,
    -- Whether every success is queued, and not only one that may be a recovery.
    successes boolean NOT NULL,
    PRIMARY KEY (job, digest, successes)
);

-- Each job, target and destination has its own queue, in the order of seq.
CREATE TABLE notifications (
    seq         bigint      GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    job         text        NOT NULL,
    target      text        NOT NULL,
    -- Empty for an outcome, which a daemon has yet to turn into notifications. Its event is then the run's state.
    destination text        NOT NULL DEFAULT '',
    -- The ID that receivers see. An outcome needs none.
    id          text,
    event       text        NOT NULL,
    -- A JSON object.
    payload     text        NOT NULL,
    -- The host that ran the job, which gets the first try.
    host        text,
    created_at  timestamptz NOT NULL,
    -- The time of the next try. During a try, the end of its lease.
    due_at      timestamptz NOT NULL,
    tries       bigint      NOT NULL DEFAULT 0,
    tried_at    timestamptz,
    -- Why the last try failed.
    error       text,
    -- When the row left its queue: abandoned if there is an error, otherwise delivered. Most delivered rows are deleted.
    ended_at    timestamptz,
    UNIQUE (id, destination)
);
CREATE INDEX notifications_queues ON notifications (job, target, destination, seq) WHERE ended_at IS NULL;

-- Restricted roles keep working without a new run of postgresql-roles.sql.
DO $$
DECLARE
    granted record;
BEGIN
    FOR granted IN
        SELECT a.privilege_type, CASE WHEN a.grantee = 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END AS grantee
        FROM pg_class c, aclexplode(coalesce(c.relacl, acldefault('r', c.relowner))) AS a
        WHERE c.oid = 'runs'::regclass AND a.privilege_type IN ('SELECT', 'INSERT', 'UPDATE', 'DELETE')
    LOOP
        EXECUTE format('GRANT %s ON notifications, subscriptions TO %s', granted.privilege_type, granted.grantee);
    END LOOP;
END $$;

-- Trigger function on runs and trigger_ranges. Queues an outcome of a subscribed job in the transaction that records
-- it, whichever version of the daemon does so. A success matters only if the job reports every success, or if a failure
-- has been or may yet be reported. The statement sees either the queued failure or its effect on `notices`.
--
-- SECURITY DEFINER keeps a missing privilege on these tables from failing the end of a run.
CREATE OR REPLACE FUNCTION cronlatch_queue_outcome_v1() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    IF TG_RELID = 'trigger_ranges'::regclass THEN
        INSERT INTO notifications (job, target, event, payload, created_at, due_at)
        SELECT NEW.job, NEW.target, 'missed',
               json_build_object('at', NEW.range_to, 'from', NEW.range_from, 'count', NEW.count, 'reason', NEW.reason),
               c.now, c.now
        FROM cronlatch_now_v1() AS c (now)
        WHERE EXISTS (SELECT FROM subscriptions WHERE job = NEW.job);
    ELSIF TG_RELID = 'runs'::regclass THEN
        INSERT INTO notifications (job, target, event, payload, host, created_at, due_at)
        SELECT NEW.job, NEW.target, NEW.state,
               json_build_object('at', NEW.scheduled_at, 'origin', NEW.origin, 'reason', NEW.reason),
               CASE WHEN NEW.state <> 'lost' THEN NEW.host END, c.now, c.now
        FROM cronlatch_now_v1() AS c (now)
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
    EXECUTE format('ALTER FUNCTION cronlatch_queue_outcome_v1 SET search_path = %I, pg_temp', current_schema());
END $$;

-- A later attempt that is cancelled or skipped leaves the attempt before it as the trigger's outcome.
CREATE TRIGGER runs_queue_outcome AFTER UPDATE OF state ON runs FOR EACH ROW
WHEN (NEW.state <> OLD.state AND (NEW.state IN ('succeeded', 'failed', 'lost', 'missed')
      OR NEW.state IN ('cancelled', 'skipped') AND (NEW.attempt > 1 OR NEW.reason = 'drained')))
EXECUTE FUNCTION cronlatch_queue_outcome_v1();
CREATE TRIGGER runs_queue_missed AFTER INSERT ON runs FOR EACH ROW WHEN (NEW.state = 'missed')
EXECUTE FUNCTION cronlatch_queue_outcome_v1();
CREATE TRIGGER trigger_ranges_queue_missed AFTER INSERT ON trigger_ranges FOR EACH ROW WHEN (NEW.kind = 'missed')
EXECUTE FUNCTION cronlatch_queue_outcome_v1();
