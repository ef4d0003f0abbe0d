-- The attempt after a declined one uses no retry.

-- Records the result of one attempt and claims the next under the same lease, without changing the lock. Writes nothing
-- if the lease has expired or cancellation was requested. Safe to repeat after a lost response. The caller waits out
-- the retry delay (p_pause_ms), so the start deadline begins after it.
--
-- With p_requeues, the caller requeues the next attempt in the same transaction, so no lease is needed. The run may then
-- also have been marked as lost, unless that queued a rerun.
--
-- A declined attempt, which is stored as skipped, uses no retry. No earlier daemon passes that state.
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
            at + r.start_deadline_ms * interval '1 millisecond', r.reruns_left,
            r.retries + (p_state <> 'skipped')::integer, r.backlog);
    outcome := 'claimed';
END $$;
