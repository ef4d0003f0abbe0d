-- Alert state that follows the outcomes of triggers.

-- Records the result of one attempt and claims the next under the same lease, without changing the lock. Writes nothing
-- if the lease has expired or cancellation was requested. Safe to repeat after a lost response. The caller waits out
-- the retry delay (p_pause_ms), so the start deadline begins after it.
--
-- With p_requeues, the caller requeues the next attempt in the same transaction, so no lease is needed. The run may then
-- also have been marked as lost, unless that queued a rerun.
CREATE OR REPLACE FUNCTION cronlatch_retry_v3(
    p_run uuid, p_owner text, p_public_owner text, p_resource text, p_token bigint, p_state text,
    p_exit_code integer, p_signal integer, p_reason text, p_started_at timestamptz, p_finished_at timestamptz,
    p_output_tail text, p_cpu_ms bigint, p_memory_peak_kib bigint, p_next uuid, p_pause_ms bigint, p_requeues boolean,
    OUT outcome text, OUT attempt integer
) LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    r runs%ROWTYPE;
    t timestamptz;
    at timestamptz;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    outcome := 'gone';
    SELECT * INTO r FROM runs
    WHERE id = p_run AND owner = p_public_owner AND token = p_token FOR UPDATE;
    t := cronlatch_now_v1();
    IF NOT FOUND THEN
        RETURN;
    END IF;
    IF r.state = 'lost' AND p_requeues THEN
        IF EXISTS (SELECT FROM runs n WHERE n.job = r.job AND n.scheduled_at = r.scheduled_at AND n.target = r.target
                   AND n.origin = r.origin AND n.attempt > r.attempt) THEN
            RETURN;
        END IF;
    ELSIF r.state NOT IN ('claimed', 'running') THEN
        -- A repeated call, whose first answer was lost.
        SELECT n.attempt INTO attempt FROM runs n
        WHERE n.id = p_next AND n.attempt = r.attempt + 1 AND n.job = r.job AND n.scheduled_at = r.scheduled_at
          AND n.target = r.target AND n.origin = r.origin
          AND (p_requeues OR n.owner = p_public_owner AND n.token = p_token AND n.state IN ('claimed', 'running'));
        IF FOUND THEN
            outcome := 'claimed';
        END IF;
        RETURN;
    END IF;
    IF NOT p_requeues AND NOT EXISTS (
        SELECT FROM distributed_locks l
        WHERE l.resource = p_resource AND l.owner = p_owner AND l.token = p_token AND l.released_at IS NULL
          AND l.expires_at > t) THEN
        RETURN;
    END IF;
    IF cronlatch_is_cancelled_v1(p_run) THEN
        outcome := 'cancelled';
        RETURN;
    END IF;
    UPDATE runs
    SET state = p_state, exit_code = p_exit_code, signal = p_signal, reason = p_reason,
        finished_at = p_finished_at,
        started_at = coalesce(r.started_at, p_started_at), output_tail = p_output_tail,
        cpu_ms = p_cpu_ms, memory_peak_kib = p_memory_peak_kib
    WHERE id = p_run;
    UPDATE jobs SET last_run_at = greatest(last_run_at, r.scheduled_at)
    WHERE name IN (SELECT name FROM jobs WHERE name = r.job FOR NO KEY UPDATE SKIP LOCKED);
    attempt := r.attempt + 1;
    at := t + p_pause_ms * interval '1 millisecond';
    INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, created_at, host, instance,
                      owner, resource, token, claimed_at, not_before, start_deadline_ms, start_by, reruns_left, retries,
                      backlog)
    VALUES (p_next, r.job, r.scheduled_at, r.target, r.origin, r.attempt + 1, 'retry', 'claimed', t, r.host, r.instance,
            r.owner, r.resource, r.token, t, at, r.start_deadline_ms,
            at + r.start_deadline_ms * interval '1 millisecond', r.reruns_left, r.retries + 1, r.backlog);
    outcome := 'claimed';
END $$;

-- The job's latest series of failures: its first and last scheduled time and its length. Pruning may delete its runs.
ALTER TABLE notices ADD COLUMN failed_from timestamptz, ADD COLUMN failed_through timestamptz,
    ADD COLUMN failures bigint NOT NULL DEFAULT 0;

-- When the last daemon that had the job removed it, if that retired the watermark.
ALTER TABLE job_progress ADD COLUMN removed_at timestamptz;
-- The `at` time that was recorded as missed because it had passed when the job was loaded.
ALTER TABLE job_progress ADD COLUMN passed_at timestamptz;

-- Whether registering these jobs would retire a watermark: a job changed between one host and every host, this host no
-- longer serves it, or it was removed. Each case is a separate query that ends early when it does not apply.
CREATE OR REPLACE FUNCTION cronlatch_retires_v1(p_instance uuid, p_names text[], p_targets text[], p_serves boolean[])
RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
    RETURN EXISTS (
        SELECT FROM job_progress p JOIN unnest(p_names, p_targets) AS i (job, target) ON p.job = i.job
        WHERE p.target <> '' AND (p.digest <> '' OR p.removed_at IS NOT NULL) AND i.target = ''
    ) OR '' <> ANY (p_targets) AND EXISTS (
        SELECT FROM job_progress p JOIN unnest(p_names, p_targets) AS i (job, target) ON p.job = i.job
        WHERE p.target = '' AND (p.digest <> '' OR p.removed_at IS NOT NULL) AND i.target <> ''
    ) OR false = ANY (p_serves) AND EXISTS (
        SELECT FROM job_progress p JOIN unnest(p_names, p_targets, p_serves) AS i (job, target, serves)
          ON p.job = i.job AND p.target = i.target
        WHERE NOT i.serves AND (p.digest <> '' OR p.removed_at IS NOT NULL)
    ) OR EXISTS (
        SELECT FROM job_definitions d
        WHERE d.instance = p_instance AND NOT EXISTS (SELECT FROM unnest(p_names) AS i (name) WHERE i.name = d.job));
END $$;

-- Registers a daemon's jobs, writing only rows that differ. An edited job is caught up by its former schedule if that
-- is known. Otherwise its watermark skips ahead, except for triggers whose claims may still be in progress. An empty
-- digest retires a watermark that no longer applies, so that a job that returns counts as new. A job that was
-- removed and returns within a week counts as edited instead, so the triggers in between are recorded as missed.
--
-- Concurrent daemons share an advisory lock and write in name order. Retiring watermarks breaks that order, so the
-- function then rolls back (CL002) and starts over with the exclusive lock. Nested loops are off because the planner
-- expects one row for a new instance (16 s for 10,000 jobs); JIT is off because that inflates the estimated cost.
CREATE OR REPLACE FUNCTION cronlatch_register_v3(
    p_instance uuid, p_names text[], p_digests text[], p_targets text[], p_serves boolean[],
    p_start_delays_ms bigint[], p_schedules text[], p_known_for_ms bigint
) RETURNS void LANGUAGE plpgsql
SET enable_nestloop = off SET jit = off AS $$
DECLARE
    t timestamptz := cronlatch_now_v1();
    alone boolean;
    gone text[];
BEGIN
    PERFORM set_config('lock_timeout', '2s', true);
    -- Hosts that start at once write the same rows, all in the order of their names. Who retires watermarks writes others' as
    -- well, after its own: it takes back what it has written, and begins again when no other host is at it.
    FOREACH alone IN ARRAY ARRAY[false, true] LOOP
        BEGIN
            IF alone THEN
                PERFORM pg_advisory_xact_lock(1668246384, 0);
            ELSE
                PERFORM pg_advisory_xact_lock_shared(1668246384, 0);
            END IF;

            INSERT INTO jobs (name, digest)
            SELECT i.name, i.digest FROM unnest(p_names, p_digests) AS i (name, digest)
            WHERE NOT EXISTS (SELECT FROM jobs j WHERE j.name = i.name AND j.digest = i.digest)
            ORDER BY i.name
            ON CONFLICT (name) DO UPDATE SET digest = excluded.digest WHERE jobs.digest <> excluded.digest;

            INSERT INTO job_progress AS p (job, target, digest, caught_up_through, seen_at, schedule, schedule_of)
            SELECT i.job, i.target, i.digest,
                   greatest(
                       CASE WHEN k.job IS NULL THEN t - p_known_for_ms * interval '1 millisecond'
                            ELSE t - interval '10 seconds' - i.delay_ms * interval '1 millisecond' END,
                       -- A trigger that was claimed early under another run_on must not run again.
                       (SELECT max(r.scheduled_at) FROM runs r
                        WHERE r.job = i.job AND r.origin = 'schedule' AND (r.target = '') <> (i.target = '')
                          AND r.scheduled_at BETWEEN t - p_known_for_ms * interval '1 millisecond'
                                                 AND t + (2000 - p_known_for_ms) * interval '1 millisecond')),
                   t, i.schedule, i.digest
            FROM unnest(p_names, p_targets, p_digests, p_serves, p_start_delays_ms, p_schedules)
                 AS i (job, target, digest, serves, delay_ms, schedule)
            LEFT JOIN job_progress k ON k.job = i.job AND k.target = i.target
            WHERE i.serves AND (k.digest IS DISTINCT FROM i.digest OR k.schedule_of IS DISTINCT FROM i.digest
                                OR p_schedules IS NOT NULL AND k.schedule IS DISTINCT FROM i.schedule
                                OR k.seen_at < t - interval '1 day')
            ORDER BY i.job, i.target
            ON CONFLICT (job, target) DO UPDATE
            SET digest = excluded.digest, seen_at = excluded.seen_at,
                schedule = CASE WHEN p_schedules IS NULL AND p.schedule_of = excluded.schedule_of THEN p.schedule
                                ELSE excluded.schedule END,
                schedule_of = excluded.schedule_of,
                removed_at = NULL,
                former_schedule = CASE WHEN p.digest = '' AND p.removed_at > t - interval '168 hours' THEN p.schedule
                                       WHEN p.schedule_of IS DISTINCT FROM p.digest THEN NULL
                                       WHEN p.digest = excluded.digest THEN p.former_schedule ELSE p.schedule END,
                former_since = CASE WHEN p.digest = excluded.digest OR p.former_schedule = p.schedule
                                    THEN p.former_since ELSE p.edited_at END,
                edited_at = CASE WHEN p.digest = excluded.digest THEN p.edited_at ELSE t END,
                caught_up_through = CASE WHEN p.digest = excluded.digest
                                           OR p_schedules IS NOT NULL AND p.schedule IS NOT NULL
                                              AND (p.schedule_of = p.digest
                                                   OR p.digest = '' AND p.removed_at > t - interval '168 hours')
                                         THEN p.caught_up_through
                                         ELSE greatest(p.caught_up_through, excluded.caught_up_through) END;

            IF NOT alone AND cronlatch_retires_v1(p_instance, p_names, p_targets, p_serves) THEN
                RAISE EXCEPTION USING ERRCODE = 'CL002';
            END IF;

            -- One that ran on every host and now runs on one, or the other way round, was edited, and one
            -- that this host doesn't serve any more will have been: the watermarks that they leave are no
            -- good if it is changed back.
            IF alone THEN
                UPDATE job_progress p SET digest = '', removed_at = NULL
                FROM unnest(p_names, p_targets, p_serves) AS i (job, target, serves)
                WHERE p.job = i.job AND (p.digest <> '' OR p.removed_at IS NOT NULL)
                  AND ((p.target = '') <> (i.target = '') OR p.target = i.target AND NOT i.serves);
            END IF;

            -- Retires the jobs that this daemon has removed and no other daemon has.
            gone := cronlatch_read_schedule_v1(p_instance, p_names, p_digests, t);
            UPDATE job_progress p SET digest = '', removed_at = t
            WHERE p.job = ANY (gone) AND p.digest <> ''
              AND p.target IN (SELECT '' UNION ALL SELECT name FROM hosts WHERE instance = p_instance)
              AND NOT EXISTS (
                  -- Of a daemon that begins this comes first, and then its row in `hosts`.
                  SELECT FROM job_definitions d LEFT JOIN hosts h ON h.instance = d.instance
                  WHERE d.job = p.job AND d.instance <> p_instance
                    AND (h.name = p.target OR p.target = '' AND (h.name IS NOT NULL OR d.seen_at > t - interval '1 minute')));
            RETURN;
        EXCEPTION WHEN SQLSTATE 'CL002' THEN
            -- Nothing of it is written then, nor locked.
        END;
    END LOOP;
END $$;

-- Trigger function on runs and trigger_ranges. Queues an outcome of a subscribed job in the transaction that records
-- it, whichever version of the daemon does so. A success matters only if the job reports every success, or if a failure
-- has been or may yet be reported. The statement sees either the queued failure or its effect on `notices`.
--
-- On silences, it queues the end of an overdue alert. The alert and the success update the same row, so whichever of
-- them commits second does so.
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
    ELSIF TG_RELID = 'silences'::regclass THEN
        INSERT INTO notifications (job, target, event, payload, created_at, due_at)
        SELECT NEW.job, NEW.target, 'succeeded', '{"ends_overdue":true}', c.now, c.now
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

-- A job that returns within a week keeps its time without success, and its open overdue alert.
DROP TRIGGER job_progress_is_nobodys ON job_progress;
CREATE TRIGGER job_progress_is_nobodys AFTER UPDATE OF digest ON job_progress FOR EACH ROW
WHEN (NEW.digest = '' AND NEW.removed_at IS NULL
      OR OLD.digest = '' AND OLD.removed_at <= NEW.seen_at - interval '168 hours')
EXECUTE FUNCTION cronlatch_forget_silence_v1();

CREATE TRIGGER silences_queue_end AFTER UPDATE OF succeeded_at, told_for ON silences FOR EACH ROW
WHEN (NEW.told_for < NEW.succeeded_at) EXECUTE FUNCTION cronlatch_queue_outcome_v1();
