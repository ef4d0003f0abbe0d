-- A waiting retry that is tied to a host blocks no run on another. A chain outlasts a window beside older daemons.

-- Applies the policy to a run that has just begun to wait. `pause JOB` closes it, an owed run gets its deadline, and a
-- perishable one is skipped if another waits. Unless the run is owed, the caller must have the job's advisory lock.
CREATE OR REPLACE FUNCTION cronlatch_wait_v1(p_run uuid, p_owed boolean, p_due timestamptz) RETURNS void LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    r runs%ROWTYPE;
    p job_policies;
    t timestamptz := cronlatch_now_v1();
    until timestamptz;
BEGIN
    SELECT * INTO r FROM runs WHERE id = p_run AND state = 'waiting';
    IF NOT FOUND THEN
        RETURN;
    END IF;
    p := cronlatch_policy_v1(r.job);
    IF r.trigger = 'after' AND NOT r.owed THEN
        until := cronlatch_behind_backfill_v2(r.job, r.target, r.resource, NULL);
        UPDATE runs SET backlog = true, backfill_until = until WHERE id = p_run AND until IS NOT NULL;
        r.owed := FOUND;
    END IF;
    IF p_owed OR r.owed OR r.attempt > 1 THEN
        r.owed := true;
        until := greatest(r.start_by, coalesce(r.not_before, r.created_at) + p.owed_wait_ms * interval '1 millisecond');
        UPDATE runs SET owed = true, wait_until = until, start_by = until WHERE id = p_run;
    END IF;
    IF cronlatch_is_paused_v1(r.job, r.origin, r.trigger, p_due) AND cronlatch_is_closed_v1(r.job, p_due) THEN
        UPDATE runs SET state = 'missed', reason = 'paused', finished_at = t, wait_until = NULL WHERE id = p_run;
    ELSIF NOT r.owed THEN
        -- A daemon of release 0.3.0 holds no run, and would report this one as missed in the middle of the window.
        UPDATE runs SET wait_until = t + p.owed_wait_ms * interval '1 millisecond'
        WHERE id = p_run AND r.trigger = 'after' AND cronlatch_is_paused_v1(r.job, r.origin, r.trigger, t);
        IF p.replaces THEN
            PERFORM cronlatch_supersede_v1(p_run, r.job, r.target, r.scheduled_at);
        END IF;
        UPDATE runs SET state = 'skipped', reason = 'already_waiting', finished_at = t, wait_until = NULL
        WHERE id = p_run AND cronlatch_other_waits_v1(p_run, r.job, r.target);
    END IF;
END $$;

-- Returns 'held' with the job's oldest waiting retry that p_host may take. Like a retry that keeps its lock, it blocks the
-- job's perishable runs. Otherwise all fields are NULL. With an empty p_host, only a retry that is tied to no host counts,
-- and with NULL, every retry does.
CREATE OR REPLACE FUNCTION cronlatch_waiting_retry_v1(p_job text, p_target text, p_host text)
RETURNS cronlatch_grant_v1 LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    a cronlatch_grant_v1;
    t timestamptz := cronlatch_now_v1();
BEGIN
    SELECT 'held', o.resource, 'the waiting retry of job ' || o.job, 0, o.created_at, t, t, o.id
    INTO a.outcome, a.resource, a.owner, a.token, a.acquired_at, a.expires_at, a.now, a.run
    FROM runs o
    WHERE o.job = p_job AND o.state = 'waiting' AND o.target = p_target AND o.owed AND o.trigger = 'retry'
      AND o.wait_until + interval '0' > t AND cronlatch_is_for_host_v2(o.job, o.origin, p_host)
    ORDER BY o.created_at LIMIT 1;
    RETURN a;
END $$;

-- Whether a waiting run could start if it had its lock. It could not while its job is paused or still running, nor if it
-- is perishable and a retry of its job waits. That holds for a retry on any host, because the run might otherwise reserve
-- the lock against the retry that blocks it.
CREATE OR REPLACE FUNCTION cronlatch_is_ready_v1(r runs) RETURNS boolean LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    RETURN (cronlatch_other_run_v1(r.job, r.target, '')).outcome IS NULL
       AND (r.owed OR (cronlatch_waiting_retry_v1(r.job, r.target, NULL)).outcome IS NULL)
       AND (NOT EXISTS (SELECT FROM jobs j WHERE j.name = r.job AND j.paused
                        AND (j.paused_until IS NULL OR j.paused_until > cronlatch_now_v1()))
            OR r.trigger = 'retry' OR cronlatch_overrides_pause_v1(r.origin));
END $$;

-- Asks whether a waiting run would get its lock on p_host, or on some host if that is empty. Returns no row if it would.
CREATE OR REPLACE FUNCTION cronlatch_blocker_v2(p_run uuid, p_lock text, p_slots integer, p_host text)
RETURNS TABLE (g cronlatch_grant_v1, backfill_until timestamptz) LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    r runs%ROWTYPE;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    SELECT * INTO r FROM runs WHERE id = p_run;
    IF NOT FOUND THEN
        RETURN;
    END IF;
    g := cronlatch_run_turn_v2(p_run, r.job, r.target, p_lock, p_slots, '', NULL, CASE WHEN NOT r.owed THEN p_host END);
    IF g.outcome <> 'free' THEN
        backfill_until := cronlatch_behind_backfill_v2(r.job, r.target, p_lock, p_slots);
        RETURN NEXT;
    END IF;
END $$;
