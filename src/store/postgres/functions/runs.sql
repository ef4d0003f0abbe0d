-- A claimed run: start, retry, finish, requeue and cancellation.

-- Marks a claimed run as running.
CREATE OR REPLACE FUNCTION cronlatch_start(p_run uuid, p_public_owner text, p_token bigint, p_started_at timestamptz)
RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    UPDATE runs SET state = 'running', started_at = p_started_at
    WHERE id = p_run AND owner = p_public_owner AND token = p_token AND state IN ('claimed', 'running');
    RETURN FOUND;
END $$;
ALTER FUNCTION cronlatch_start SET enable_seqscan = off SET jit = off;

-- Records the result of one attempt and claims the next under the same lease, without changing the lock. Writes nothing
-- if the lease has expired or cancellation was requested. Safe to repeat after a lost response. The caller waits out
-- the retry delay (p_pause_ms), so the start deadline begins after it.
--
-- With p_requeues, the caller requeues the next attempt in the same transaction, so no lease is needed. The run may then
-- also have been marked as lost, unless that queued a rerun.
--
-- A declined attempt, which is stored as skipped, uses no retry.
CREATE OR REPLACE FUNCTION cronlatch_retry(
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
    t := cronlatch_now();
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
        WHERE n.id = p_next AND n.attempt > r.attempt AND n.job = r.job AND n.scheduled_at = r.scheduled_at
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
    IF cronlatch_is_cancelled(p_run) THEN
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
    -- If the run was marked as lost and then adopted, a rerun that never started may follow it.
    SELECT 1 + max(n.attempt) INTO attempt FROM runs n
    WHERE n.job = r.job AND n.scheduled_at = r.scheduled_at AND n.target = r.target AND n.origin = r.origin;
    at := t + p_pause_ms * interval '1 millisecond';
    INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, created_at, host, instance,
                      owner, resource, token, claimed_at, not_before, start_deadline_ms, start_by, reruns_left, retries,
                      backlog)
    VALUES (p_next, r.job, r.scheduled_at, r.target, r.origin, attempt, 'retry', 'claimed', t, r.host, r.instance,
            r.owner, r.resource, r.token, t, at, r.start_deadline_ms,
            at + r.start_deadline_ms * interval '1 millisecond', r.reruns_left,
            r.retries + (p_state <> 'skipped')::integer, r.backlog);
    outcome := 'claimed';
END $$;

-- Records the result of a run, even one already marked as lost, queues its downstream jobs and releases its lock. A
-- late success cancels the waiting rerun. A repeated call queues nothing and reports the same downstream runs;
-- finished_at distinguishes a repeated 'lost' from a loss that recovery recorded, whose reason and time are kept. The
-- job's statistics are informational, so a locked job row is skipped. They are updated after the downstream jobs to
-- keep other transactions' wait for that row short.
--
-- If the caller has not looked up the downstream jobs of a success that may have some, it writes nothing and returns NULLs.
CREATE OR REPLACE FUNCTION cronlatch_finish(
    p_run uuid, p_owner text, p_public_owner text, p_resource text, p_token bigint, p_state text,
    p_exit_code integer, p_signal integer, p_reason text, p_started_at timestamptz, p_finished_at timestamptz,
    p_output_tail text, p_cpu_ms bigint, p_memory_peak_kib bigint, p_rerun uuid, p_followers text, p_looked_up boolean,
    OUT recorded text, OUT lock text, OUT forced text, OUT followers text[], OUT followed uuid[]
) LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    r runs%ROWTYPE;
    t timestamptz;
    l distributed_locks%ROWTYPE;
    f record;
    counts_for timestamptz;
    job_key integer;
BEGIN
    IF p_state = 'succeeded' AND NOT p_looked_up
       AND EXISTS (SELECT FROM job_policies WHERE upstream = (SELECT job FROM runs WHERE id = p_run)) THEN
        RETURN;
    END IF;
    PERFORM set_config('lock_timeout', '500ms', true);
    IF p_state = 'succeeded' AND p_followers IS NOT NULL THEN
        -- The downstream jobs are locked before the run, in key order.
        FOR job_key IN SELECT hashtext(i.job) FROM jsonb_to_recordset(p_followers::jsonb) AS i (job text) ORDER BY 1 LOOP
            PERFORM pg_advisory_xact_lock(1668246382, job_key);
        END LOOP;
    END IF;
    SELECT * INTO r FROM runs
    WHERE id = p_run AND owner = p_public_owner AND token = p_token FOR UPDATE;
    t := cronlatch_now();
    recorded := CASE
        WHEN r.state = 'lost' AND (p_state <> 'lost' OR r.finished_at <> p_finished_at) THEN 'after_loss'
        WHEN r.state IN ('claimed', 'running') OR r.state = p_state THEN 'yes'
        ELSE 'no' END;
    IF p_followers IS NOT NULL THEN
        -- A manual rerun queues the downstream jobs for the time that it repeats.
        counts_for := coalesce((SELECT q.rerun_at FROM requests q WHERE q.id = cronlatch_request_of(r.origin)),
                               r.scheduled_at);
    END IF;
    IF r.state IN ('claimed', 'running', 'lost') THEN
        UPDATE runs
        SET state = p_state, exit_code = p_exit_code, signal = p_signal,
            reason = CASE WHEN state = 'lost' AND p_state = 'lost' THEN reason
                          ELSE cronlatch_why_stopped(p_state, p_reason, p_resource, p_token) END,
            finished_at = CASE WHEN state = 'lost' AND p_state = 'lost' THEN finished_at ELSE p_finished_at END,
            started_at = coalesce(r.started_at, p_started_at), output_tail = p_output_tail,
            cpu_ms = p_cpu_ms, memory_peak_kib = p_memory_peak_kib
        WHERE id = p_run;
        IF r.state = 'lost' AND p_state = 'succeeded' THEN
            -- A late success: what waits to be run again in its place is not needed.
            UPDATE runs SET state = 'cancelled', reason = 'late_success', finished_at = t
            WHERE job = r.job AND scheduled_at = r.scheduled_at AND target = r.target AND origin = r.origin
              AND attempt > r.attempt AND state = 'waiting' AND reason = 'rerun';
        END IF;
        IF p_state = 'lost' AND r.state <> 'lost' THEN
            PERFORM cronlatch_rerun(p_run, p_rerun);
        END IF;
        IF p_state = 'succeeded' THEN
            -- In the order of their locks, so that two ends can't deadlock.
            FOR f IN SELECT * FROM jsonb_to_recordset(p_followers::jsonb) AS i (
                         run uuid, job text, upstreams text[], resource text, start_deadline_ms bigint,
                         reruns_left integer)
                     ORDER BY hashtext(i.job), i.job LOOP
                PERFORM cronlatch_follow(r.id, counts_for, r.target, f.run, f.job, f.upstreams, f.resource,
                                            f.start_deadline_ms, f.reruns_left);
            END LOOP;
        END IF;
        IF p_state = 'succeeded' THEN
            UPDATE silences SET succeeded_at = greatest(succeeded_at, least(p_finished_at, t))
            WHERE job = r.job AND target = r.target;
        END IF;
        -- Figures for people: a row that somebody has locked is passed by, no end of a run waits for it.
        -- Last, for whoever waits for it in turn.
        UPDATE jobs
        SET last_run_at = greatest(last_run_at, r.scheduled_at),
            last_success_at = CASE WHEN p_state = 'succeeded' THEN greatest(last_success_at, r.scheduled_at)
                                   ELSE last_success_at END
        WHERE name IN (SELECT name FROM jobs WHERE name = r.job FOR NO KEY UPDATE SKIP LOCKED);
    END IF;
    IF recorded <> 'no' AND p_followers IS NOT NULL THEN
        SELECT array_agg(a.job ORDER BY a.job), array_agg(a.id ORDER BY a.job) INTO followers, followed
        FROM jsonb_to_recordset(p_followers::jsonb) AS i (job text) JOIN runs a ON a.job = i.job
        WHERE a.scheduled_at = counts_for AND a.target = r.target AND a.origin = r.id::text
          AND a.trigger = 'after' AND (a.state, a.reason) IS DISTINCT FROM ('missed', 'paused')
          AND (a.state, a.reason) IS DISTINCT FROM ('missed', 'history_pruned')
          AND (a.state, a.reason) IS DISTINCT FROM ('skipped', 'already_waiting');
    END IF;
    lock := 'gone';
    SELECT * INTO l FROM distributed_locks
    WHERE resource = p_resource AND owner = p_owner AND token = p_token AND released_at IS NULL FOR UPDATE;
    IF FOUND THEN
        lock := CASE WHEN l.expires_at <= cronlatch_now() THEN 'expired' ELSE 'released' END;
        -- The epoch, so that a clock that steps back revives nothing.
        UPDATE distributed_locks SET expires_at = 'epoch', released_at = cronlatch_now()
        WHERE resource = p_resource;
    ELSE
        forced := cronlatch_forced_in_words(p_resource, p_token);
        IF r.id IS NOT NULL AND cronlatch_free_forced(p_resource, p_token) THEN
            lock := 'forced';
        ELSIF forced IS NOT NULL THEN
            lock := 'forced_before';
        END IF;
    END IF;
    IF recorded <> 'no' AND p_state = 'cancelled' THEN
        PERFORM cronlatch_rerun_drained(p_run, p_rerun);
    END IF;
END $$;

-- Returns the reason to store for a run. A forced release overrides the host's reason, because the host may have
-- noticed the lost lock before it learned who released it and why.
CREATE OR REPLACE FUNCTION cronlatch_why_stopped(p_state text, p_reason text, p_resource text, p_token bigint)
RETURNS text LANGUAGE plpgsql AS $$
BEGIN
    IF p_state = 'lost' OR p_state = 'cancelled' AND p_reason LIKE 'its lock was released by force by %' THEN
        RETURN coalesce(cronlatch_forced_in_words(p_resource, p_token), p_reason);
    END IF;
    RETURN p_reason;
END $$;

-- Requeues a claimed run that never started, or cancels it if that was requested, and releases its lock. The run then
-- waits as the policy says. A retry needs no advisory lock, and its caller may already have locked rows.
CREATE OR REPLACE FUNCTION cronlatch_requeue(
    p_run uuid, p_owner text, p_public_owner text, p_resource text, p_token bigint, p_reason text
) RETURNS boolean LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(job)) FROM runs WHERE id = p_run AND trigger <> 'retry';
    -- A repeated call locks the row too, so that its commit waits for a synchronous standby.
    IF (SELECT owner = p_public_owner AND token = p_token AND state = 'claimed' FROM runs WHERE id = p_run FOR UPDATE)
       IS NOT TRUE THEN
        RETURN false;
    END IF;
    IF cronlatch_is_cancelled(p_run) THEN
        UPDATE runs
        SET state = 'cancelled', finished_at = cronlatch_now(),
            reason = (SELECT CASE WHEN replaced_by IS NULL THEN 'cancelled' ELSE 'replaced' END
                      FROM requests WHERE run = p_run AND kind = 'cancel')
        WHERE id = p_run;
    ELSE
        UPDATE runs
        SET state = 'waiting', reason = p_reason, owner = NULL, host = NULL, instance = NULL, token = NULL,
            claimed_at = NULL, is_queued = false, is_held = false,
            wait_until = CASE WHEN p_reason = 'start_deadline' THEN least(start_by, cronlatch_now()) ELSE start_by END
        WHERE id = p_run;
    END IF;
    UPDATE distributed_locks SET expires_at = 'epoch', released_at = cronlatch_now()
    WHERE resource = p_resource AND owner = p_owner AND token = p_token AND released_at IS NULL;
    PERFORM cronlatch_free_forced(p_resource, p_token);
    PERFORM cronlatch_wait(p_run, false, cronlatch_now());
    RETURN true;
END $$;

-- Cancels a waiting run at once. For a claimed or running one, records a request for its host to stop it.
CREATE OR REPLACE FUNCTION cronlatch_request_cancel(
    p_run uuid, p_request uuid, p_by text, p_reason text, p_in_words text, OUT outcome text, OUT state text
) LANGUAGE plpgsql AS $$
DECLARE
    r runs%ROWTYPE;
    t timestamptz;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    SELECT * INTO r FROM runs WHERE id = p_run FOR UPDATE;
    IF NOT FOUND THEN
        outcome := 'unknown';
        RETURN;
    END IF;
    t := cronlatch_now();
    state := r.state;
    IF r.state = 'waiting' THEN
        UPDATE runs SET state = 'cancelled', reason = p_in_words, finished_at = t WHERE id = p_run;
        outcome := 'cancelled';
    ELSIF r.state IN ('claimed', 'running') THEN
        INSERT INTO requests (id, kind, job, run, made_by, made_at, reason)
        VALUES (p_request, 'cancel', r.job, p_run, p_by, t, p_reason)
        ON CONFLICT DO NOTHING;
        outcome := 'asked';
    ELSE
        outcome := 'over';
    END IF;
END $$;

-- Whether cancellation of a run was requested, which rules out retries and reruns. Call it in a statement after the one
-- that locked the run's row: cronlatch_request_cancel takes the same row lock.
CREATE OR REPLACE FUNCTION cronlatch_is_cancelled(p_run uuid) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
    RETURN EXISTS (SELECT FROM requests WHERE run = p_run AND kind = 'cancel');
END $$;

-- Returns the ID of the request that a run's origin names, or NULL if the origin is not a UUID.
CREATE OR REPLACE FUNCTION cronlatch_request_of(p_origin text) RETURNS uuid LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN p_origin ~ '^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$' THEN p_origin::uuid END
$$;
