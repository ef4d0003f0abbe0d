-- Applies the waiting policy of src/trigger/waiting/policy.rs, which daemons register in job_policies.

-- Returns the policy of a job's most recently registered definition, or the default.
CREATE OR REPLACE FUNCTION cronlatch_policy(p_job text) RETURNS job_policies LANGUAGE plpgsql STABLE
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    p job_policies;
BEGIN
    SELECT * INTO p FROM job_policies
    WHERE job = p_job AND digest = (SELECT j.digest FROM jobs j WHERE j.name = p_job) LIMIT 1;
    IF NOT FOUND THEN
        p.start_delay_ms := 0;
        p.owed_wait_ms := 604800000;
        p.replaces := false;
        p.max_backlog := 0;
    END IF;
    RETURN p;
END $$;

-- Whether a pause stops a run that has been due since p_due: the job is paused, or has been since then. A window
-- counts from its start, even if it has not been applied yet.
CREATE OR REPLACE FUNCTION cronlatch_is_paused(p_job text, p_origin text, p_trigger text, p_due timestamptz)
RETURNS boolean LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    t timestamptz := cronlatch_now();
BEGIN
    RETURN p_trigger <> 'retry'
       AND (EXISTS (SELECT FROM jobs WHERE name = p_job AND paused AND (paused_until IS NULL OR paused_until > t))
            OR EXISTS (SELECT FROM pauses WHERE job = p_job AND paused_until > p_due AND paused_until <= t)
            OR EXISTS (SELECT FROM pause_windows WHERE job = p_job AND NOT is_applied AND starts_at <= greatest(t, p_due)
                       AND (ends_at IS NULL OR ends_at > p_due)))
       AND NOT cronlatch_overrides_pause(p_origin);
END $$;

-- Whether a pause closes work that has been due since p_due. A window or a planned pause may hold it instead.
CREATE OR REPLACE FUNCTION cronlatch_is_closed(p_job text, p_due timestamptz) RETURNS boolean LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    t timestamptz := cronlatch_now();
BEGIN
    RETURN EXISTS (
        SELECT FROM pauses u JOIN jobs j ON j.name = u.job
        WHERE u.job = p_job AND coalesce(u.holds_from > greatest(u.paused_from, p_due), true)
          AND (u.paused_until > p_due AND u.paused_until <= t
               OR u.paused_from = j.paused_at AND j.paused AND (j.paused_until IS NULL OR j.paused_until > t)));
END $$;

-- Applies the policy to a run that has just begun to wait. `pause JOB` closes it, an owed run gets its deadline, and a
-- perishable one is skipped if another waits. One that is past its deadline is left to the daemons' decision.
-- Unless the run is owed, the caller must have the job's advisory lock.
CREATE OR REPLACE FUNCTION cronlatch_wait(p_run uuid, p_owed boolean, p_due timestamptz) RETURNS void LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    r runs%ROWTYPE;
    p job_policies;
    t timestamptz := cronlatch_now();
    until timestamptz;
BEGIN
    SELECT * INTO r FROM runs WHERE id = p_run AND state = 'waiting';
    IF NOT FOUND THEN
        RETURN;
    END IF;
    p := cronlatch_policy(r.job);
    IF r.trigger = 'after' AND NOT r.owed THEN
        until := cronlatch_behind_backfill(r.job, r.target, r.resource, NULL);
        UPDATE runs SET backlog = true, backfill_until = until WHERE id = p_run AND until IS NOT NULL;
        r.owed := FOUND;
    END IF;
    IF p_owed OR r.owed OR r.attempt > 1 THEN
        r.owed := true;
        until := greatest(r.start_by, coalesce(r.not_before, r.created_at) + p.owed_wait_ms * interval '1 millisecond');
        UPDATE runs SET owed = true, wait_until = until, start_by = until WHERE id = p_run;
    END IF;
    IF cronlatch_is_paused(r.job, r.origin, r.trigger, p_due) AND cronlatch_is_closed(r.job, p_due) THEN
        UPDATE runs SET state = 'missed', reason = 'paused', finished_at = t, wait_until = NULL WHERE id = p_run;
    ELSIF NOT r.owed AND r.wait_until > t THEN
        -- A downstream run outlasts the window, even if no daemon decides on it before its deadline.
        UPDATE runs SET wait_until = t + p.owed_wait_ms * interval '1 millisecond'
        WHERE id = p_run AND r.trigger = 'after' AND cronlatch_is_paused(r.job, r.origin, r.trigger, t);
        IF p.replaces THEN
            PERFORM cronlatch_supersede(p_run, r.job, r.target, r.scheduled_at);
        END IF;
        UPDATE runs SET state = 'skipped', reason = 'already_waiting', finished_at = t, wait_until = NULL
        WHERE id = p_run AND cronlatch_other_waits(p_run, r.job, r.target);
    END IF;
END $$;

-- Whether another perishable run of the job is waiting. An expired or held run counts only if a unique index still covers
-- it. With `same_host`, a run that waits for another host does not count, because it reads other files.
CREATE OR REPLACE FUNCTION cronlatch_other_waits(p_run uuid, p_job text, p_target text) RETURNS boolean
LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    own_host text;
BEGIN
    IF (cronlatch_policy(p_job)).same_host THEN
        SELECT u.host INTO own_host FROM runs r JOIN runs u ON u.id = cronlatch_request_of(r.origin) WHERE r.id = p_run;
    END IF;
    RETURN EXISTS (
        SELECT FROM runs
        WHERE job = p_job AND target = p_target AND state = 'waiting' AND id <> p_run AND NOT owed
          AND (wait_until > cronlatch_now() AND NOT is_held OR reason IN ('lock_held', 'replacing'))
          AND (own_host IS NULL OR cronlatch_is_for_host(job, origin, own_host)));
END $$;

-- Whether an older owed run of the job must start first. One that is for another host does not count. Nor does a held
-- one for a manual run or a retry, which can start during a hold.
CREATE OR REPLACE FUNCTION cronlatch_owes_older(
    p_job text, p_target text, p_scheduled_at timestamptz, p_trigger text, p_host text
) RETURNS boolean LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off AS $$
BEGIN
    RETURN EXISTS (
        SELECT FROM unnest(ARRAY[false, p_trigger NOT IN ('manual', 'retry')]) AS k (is_held) CROSS JOIN LATERAL (
            SELECT o.scheduled_at FROM runs o
            WHERE o.job = p_job AND o.state = 'waiting' AND o.target = p_target AND o.owed AND o.is_held = k.is_held
              -- The expression keeps the planner from choosing the index of deadlines.
              AND o.wait_until + interval '0' > cronlatch_now() AND cronlatch_is_for_host(o.job, o.origin, p_host)
            ORDER BY o.scheduled_at LIMIT 1) AS oldest
        WHERE oldest.scheduled_at < p_scheduled_at);
END $$;

-- Whether a host may take a run of this job and origin. It may not if the run was requested for another, or if the job
-- has `same_host` and its upstream run was on another.
CREATE OR REPLACE FUNCTION cronlatch_is_for_host(p_job text, p_origin text, p_host text) RETURNS boolean
LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    cause uuid := cronlatch_request_of(p_origin);
BEGIN
    IF cause IS NULL THEN
        RETURN true;
    ELSIF EXISTS (SELECT FROM runs WHERE id = cause AND host <> p_host) THEN
        RETURN (cronlatch_policy(p_job)).same_host IS NOT TRUE;
    END IF;
    RETURN NOT EXISTS (SELECT FROM requests WHERE id = cause AND host <> p_host);
END $$;

-- Returns 'held' with the job's oldest waiting retry that p_host may take. Like a retry that keeps its lock, it blocks the
-- job's perishable runs. Otherwise all fields are NULL. With an empty p_host, only a retry that is tied to no host counts,
-- and with NULL, every retry does. One that a blackout holds does not keep an operator from starting the job.
CREATE OR REPLACE FUNCTION cronlatch_waiting_retry(p_job text, p_target text, p_host text)
RETURNS cronlatch_grant LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    a cronlatch_grant;
    t timestamptz := cronlatch_now();
BEGIN
    SELECT 'held', o.resource, 'the waiting retry of job ' || o.job, 0, o.created_at, t, t, o.id
    INTO a.outcome, a.resource, a.owner, a.token, a.acquired_at, a.expires_at, a.now, a.run
    FROM runs o
    WHERE o.job = p_job AND o.state = 'waiting' AND o.target = p_target AND o.owed AND o.trigger = 'retry'
      AND NOT o.is_held AND o.wait_until + interval '0' > t AND cronlatch_is_for_host(o.job, o.origin, p_host)
    ORDER BY o.created_at LIMIT 1;
    RETURN a;
END $$;

-- Whether a scheduled trigger queues behind the job's backlog: there is one, and it has room. An active run from before a
-- change of `run_on` counts, because it blocks the trigger.
CREATE OR REPLACE FUNCTION cronlatch_joins_backlog(p_job text, p_target text, p_max_backlog bigint) RETURNS boolean
LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    RETURN (SELECT count(*) > 0 AND count(*) FILTER (WHERE state = 'waiting') < p_max_backlog FROM runs
            WHERE job = p_job AND state IN ('waiting', 'claimed', 'running') AND backlog
              AND (target = p_target OR state <> 'waiting' AND '' IN (target, p_target)));
END $$;

-- Puts a waiting run that was refused its lock into the lock's queue, and records its first known holder, unless that
-- belongs to the same backlog. From then on, a perishable run waits for the job's wait_for, if it has one.
CREATE OR REPLACE FUNCTION cronlatch_block(r runs, p_lock text, p_slots integer, g cronlatch_grant) RETURNS void
LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    t timestamptz := cronlatch_now();
    is_new boolean := NOT EXISTS (SELECT FROM lock_waiters WHERE waiter = r.id);
BEGIN
    IF r.backlog AND cronlatch_is_same_backlog(r.id, g.run) THEN
        g := NULL;
    END IF;
    IF NOT is_new AND r.is_queued AND (r.held_lock IS NOT NULL OR g.owner IS NULL) THEN
        RETURN;
    END IF;
    PERFORM FROM runs WHERE id = r.id AND state = 'waiting' AND wait_until > t FOR UPDATE SKIP LOCKED;
    IF NOT FOUND THEN
        RETURN;
    END IF;
    UPDATE runs
    SET blocked_by = g.run, held_by = h.held_by, held_lock = h.held_lock, held_since = h.held_since,
        held_left_ms = h.held_left_ms
    FROM cronlatch_held(g) AS h WHERE id = r.id AND runs.held_lock IS NULL;
    UPDATE runs SET is_queued = true WHERE id = r.id AND NOT is_queued;
    IF is_new THEN
        INSERT INTO lock_waiters (waiter, lock, since, seen_at, slots) VALUES (r.id, p_lock, t, t, p_slots)
        ON CONFLICT DO NOTHING;
        UPDATE runs SET wait_until = t + p.lock_wait_ms * interval '1 millisecond' FROM cronlatch_policy(r.job) AS p
        WHERE id = r.id AND NOT owed AND p.lock_wait_ms IS NOT NULL;
    END IF;
END $$;
