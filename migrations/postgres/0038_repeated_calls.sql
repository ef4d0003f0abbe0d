-- Repeated calls wait for a synchronous standby, and an owed cleanup holds its lock for every caller. A requeued run stays
-- perishable, a held retry blocks no other run, and an adopted run can be retried.

-- Whether a cleanup is recorded for the lock of which p_resource is a slot.
CREATE OR REPLACE FUNCTION cronlatch_has_cleanups_v1(p_resource text) RETURNS boolean LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    RETURN EXISTS (SELECT FROM cleanups WHERE lock = ANY (ARRAY[p_resource, regexp_replace(p_resource, '#slot[0-9]+$', '')]));
END $$;

-- cronlatch_hold_v1 and cronlatch_hold_unless_reserved_v1 for a batch. Settles the requests for locks that have no waiter
-- or cleanup, and were released or do not exist.
CREATE OR REPLACE FUNCTION cronlatch_hold_batch_v1(
    p_resources text[], p_owners text[], p_public_owners text[], p_ttls_ms bigint[], p_give_up_at timestamptz[],
    p_hosts text[], p_made_by text[], p_commands text[]
) RETURNS TABLE (place bigint, g cronlatch_grant_v1) LANGUAGE plpgsql
SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    RETURN QUERY
    WITH grants AS MATERIALIZED (
        SELECT b.place AS n, b.g AS lock FROM cronlatch_grant_batch_v1(ARRAY(
            SELECT i FROM generate_subscripts(p_resources, 1) AS i
            WHERE p_give_up_at[i] >= cronlatch_now_v1()
              AND NOT EXISTS (SELECT FROM restores WHERE held_until IS NULL OR held_until > cronlatch_now_v1())
              AND NOT (EXISTS (SELECT FROM lock_waiters) AND cronlatch_has_waiters_v1(p_resources[i]))
              AND NOT (EXISTS (SELECT FROM cleanups) AND cronlatch_has_cleanups_v1(p_resources[i]))
        ), p_resources, p_owners, p_ttls_ms) AS b
    ), inserted AS (
        INSERT INTO holds (resource, owner, secret_owner, token, acquired_at, host, made_by, command)
        SELECT p_resources[n], p_public_owners[n], nullif(p_owners[n], p_public_owners[n]), (lock).token,
               (lock).acquired_at, p_hosts[n], p_made_by[n], p_commands[n]
        FROM grants)
    SELECT n::bigint, lock FROM grants;
END $$;

-- Returns an earlier grant whose answer was lost, or NULLs if the lock has another owner. The update changes nothing, but
-- makes this commit wait for a synchronous standby. A restart of the server, or a cancellation of the first call, makes
-- the grant visible although the standby may lack it.
CREATE OR REPLACE FUNCTION cronlatch_repeat_grant_v1(p_resource text, p_owner text, p_token bigint)
RETURNS cronlatch_grant_v1 LANGUAGE plpgsql AS $$
DECLARE
    g cronlatch_grant_v1;
BEGIN
    UPDATE distributed_locks l SET renewed_at = l.renewed_at
    WHERE l.resource = p_resource AND l.owner = p_owner AND l.token = p_token
    RETURNING 'granted', l.resource, l.owner, l.token, l.acquired_at, l.expires_at, cronlatch_now_v1()
    INTO g.outcome, g.resource, g.owner, g.token, g.acquired_at, g.expires_at, g.now;
    RETURN g;
END $$;

-- Inserts the run for a trigger and acquires a slot of its lock. If none is free, p_when_held decides whether the run is
-- skipped, waits or replaces the holder. Safe to repeat after a lost response. This is a function because a single
-- statement could neither see the winner's row nor update the row that it inserted. A p_slots of 0 asks for all slots.
CREATE OR REPLACE FUNCTION cronlatch_claim_v5(
    p_run uuid, p_job text, p_scheduled_at timestamptz, p_target text, p_origin text, p_attempt integer,
    p_trigger text, p_host text, p_instance uuid, p_owner text, p_public_owner text, p_resource text,
    p_ttl_ms bigint, p_expected_now timestamptz, p_give_up_at timestamptz, p_when_held text,
    p_wait_ms bigint, p_start_deadline_ms bigint, p_reruns_left integer, p_slots integer
) RETURNS cronlatch_claim_v1 LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    c cronlatch_claim_v1;
    g cronlatch_grant_v1;
    r runs%ROWTYPE;
    j record;
    p job_policies;
    q requests%ROWTYPE;
    inserted boolean := false;
    is_backlog boolean;
    is_owed boolean;
    is_behind boolean;
    is_held boolean := false;
    behind_until timestamptz;
    is_exclusive boolean := p_slots = 0;
    t timestamptz := cronlatch_now_v1();
BEGIN
    p_slots := greatest(p_slots, 1);
    PERFORM set_config('lock_timeout', '500ms', true);
    c.early_ms := extract(epoch FROM p_scheduled_at - t) * 1000;
    IF c.early_ms > 1000 THEN
        c.outcome := 'too_early';
        RETURN c;
    END IF;
    -- Serializes the job's claims and catch-up. Hosts that disagree about the job's resource would otherwise miss each
    -- other's uncommitted runs.
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(p_job));
    t := cronlatch_now_v1();
    SELECT * INTO r FROM runs
    WHERE job = p_job AND scheduled_at = p_scheduled_at AND target = p_target AND origin = p_origin
      AND attempt = p_attempt;
    IF NOT FOUND THEN
        -- Read after the run: pruning deletes the run and advances pruned_through in one commit, so one of the two
        -- reads shows that the trigger has run.
        SELECT jobs.pruned_through, w.caught_up_through, w.start_delay_ms
        INTO j FROM jobs LEFT JOIN job_progress w ON w.job = jobs.name AND w.target = p_target
        WHERE jobs.name = p_job;
        SELECT * INTO q FROM requests WHERE id = cronlatch_request_of_v1(p_origin);
        p := cronlatch_policy_v1(p_job);
        -- The caller has stopped waiting for the answer.
        IF p_give_up_at < t THEN
            c.outcome := 'too_late';
            c.read_at := t;
            RETURN c;
        END IF;
        -- An open request shows that its trigger has not run, however long it has waited.
        IF j.pruned_through >= p_scheduled_at AND (q.id IS NULL OR q.done_at IS NOT NULL) THEN
            c.outcome := 'forgotten';
            RETURN c;
        END IF;
        IF cronlatch_is_paused_v1(p_job, p_origin, p_trigger, p_scheduled_at
               + CASE WHEN p_origin = 'schedule' THEN coalesce(j.start_delay_ms, p.start_delay_ms) ELSE 0 END
               * interval '1 millisecond') THEN
            IF q.rerun_at IS NULL OR cronlatch_is_closed_v1(p_job, p_scheduled_at) THEN
                -- The claim is early, and the pause may end by the scheduled time.
                c.outcome := CASE WHEN p_scheduled_at > t THEN 'too_early' ELSE 'paused' END;
                c.early_ms := extract(epoch FROM p_scheduled_at - t) * 1000;
                RETURN c;
            END IF;
            -- A manual rerun is owed, so a window only holds it.
            is_held := cronlatch_is_paused_v1(p_job, p_origin, p_trigger, t);
        END IF;
        IF cronlatch_is_drained_v1(p_host) THEN
            c.outcome := 'drained';
            RETURN c;
        END IF;
        IF EXISTS (SELECT FROM restores WHERE held_until IS NULL OR held_until > t) THEN
            c.outcome := 'restored';
            RETURN c;
        END IF;
        -- A watermark in the future was written under a wrong clock and is ignored.
        IF p_trigger = 'schedule' AND p_origin = 'schedule'
           AND j.caught_up_through >= p_scheduled_at AND j.caught_up_through <= t THEN
            c.outcome := 'settled';
            RETURN c;
        END IF;
        g := cronlatch_run_turn_v2(p_run, p_job, p_target, p_resource, p_slots, p_owner, p_expected_now, p_host);
        IF p_origin = 'schedule' AND g.outcome <> 'free' THEN
            behind_until := cronlatch_behind_backfill_v2(p_job, p_target, p_resource, p_slots);
        END IF;
        is_backlog := behind_until IS NOT NULL OR p_origin = 'schedule' AND p.max_backlog > 0
            AND cronlatch_joins_backlog_v1(p_job, p_target, p.max_backlog);
        is_owed := is_backlog OR q.rerun_at IS NOT NULL;
        is_behind := is_held OR is_owed AND cronlatch_owes_older_v2(p_job, p_target, p_scheduled_at, p_trigger, p_host);
        IF is_behind AND g.outcome = 'free' THEN
            g.outcome := 'queued';
        END IF;
        -- The claim is early, and the holder may release the lock by the scheduled time.
        IF p_scheduled_at > t AND g.outcome <> 'free' THEN
            c.outcome := 'too_early';
            c.early_ms := extract(epoch FROM p_scheduled_at - t) * 1000;
            RETURN c;
        END IF;
        -- The waiter for which the lock is reserved may be dead, so no trigger is skipped until it has taken the lock.
        IF g.outcome = 'queued' AND NOT is_owed
           AND (p_when_held <> 'wait' OR cronlatch_other_waits_v1(p_run, p_job, p_target)) THEN
            c.outcome := 'too_early';
            c.early_ms := 100;
            RETURN c;
        END IF;
        INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, created_at, host, instance,
                          owner, resource, start_deadline_ms, start_by, reruns_left, owed, backlog, exclusive,
                          backfill_until)
        VALUES (p_run, p_job, p_scheduled_at, p_target, p_origin, p_attempt, p_trigger, 'claimed', t, p_host, p_instance,
                p_public_owner, p_resource, p_start_deadline_ms,
                greatest(t, p_scheduled_at) + p_start_deadline_ms * interval '1 millisecond', p_reruns_left,
                is_owed, is_backlog, is_exclusive, behind_until)
        ON CONFLICT DO NOTHING;
        inserted := FOUND;
        IF NOT inserted THEN
            -- Inserted meanwhile without the job's advisory lock, for example by the cancellation of a start request.
            SELECT * INTO r FROM runs
            WHERE job = p_job AND scheduled_at = p_scheduled_at AND target = p_target AND origin = p_origin
              AND attempt = p_attempt;
        END IF;
    END IF;

    IF NOT inserted THEN
        g := NULL;
        c.run := r.id;
        c.host := r.host;
        c.state := r.state;
        c.reason := r.reason;
        c.wait_until := r.wait_until;
        c.outcome := 'already_claimed';
        IF r.id = p_run AND r.state IN ('claimed', 'running') AND r.owner = p_public_owner THEN
            -- A retry of a claim whose answer was lost.
            g := cronlatch_repeat_grant_v1(r.resource, p_owner, r.token);
            IF g.outcome = 'granted' THEN
                c.outcome := 'granted';
                c.lock := g;
            END IF;
        ELSIF r.id = p_run AND r.state IN ('waiting', 'skipped') THEN
            c.outcome := 'held';
        END IF;
        RETURN c;
    END IF;

    IF g.outcome = 'free' THEN
        g := cronlatch_grant_turn_v1(p_run, p_resource, p_slots, g.resource, p_owner, p_ttl_ms, p_expected_now);
    ELSE
        g.outcome := CASE WHEN g.owner IS NOT NULL THEN 'held' END;
    END IF;
    c.lock := g;
    IF g.outcome = 'granted' THEN
        UPDATE runs SET resource = g.resource, token = g.token, claimed_at = g.acquired_at, taken_from = g.prev_token
        WHERE id = p_run;
        IF is_exclusive THEN
            PERFORM cronlatch_mark_exclusive_v1(p_run, g);
        END IF;
        IF p_when_held = 'replace' AND NOT is_owed THEN
            PERFORM cronlatch_supersede_v1(p_run, p_job, p_target, p_scheduled_at);
        END IF;
        c.outcome := 'granted';
        RETURN c;
    END IF;

    c.outcome := 'held';
    t := cronlatch_now_v1();
    IF is_owed THEN
        c.state := 'waiting';
        c.reason := CASE WHEN behind_until IS NOT NULL THEN 'backfill' WHEN is_backlog THEN 'catch_up' ELSE 'rerun' END;
        c.wait_until := t + p.owed_wait_ms * interval '1 millisecond';
        UPDATE runs SET start_by = c.wait_until WHERE id = p_run;
        -- A run that is not the job's next must not reserve the lock.
        INSERT INTO lock_waiters (waiter, lock, since, seen_at, slots)
        SELECT p_run, p_resource, t, t, p_slots WHERE NOT is_behind
        ON CONFLICT DO NOTHING;
    ELSIF g.outcome = 'clock_stepped' THEN
        c.state := 'waiting';
        c.reason := 'clock_stepped';
        c.wait_until := greatest(t, p_scheduled_at) + p_start_deadline_ms * interval '1 millisecond';
    ELSE
        c.reason := CASE p_when_held
            WHEN 'replace' THEN cronlatch_replace_v1(p_run, p_job, p_target, p_scheduled_at, p_host, g.run)
            ELSE 'lock_held' END;
        c.state := CASE WHEN p_when_held = 'wait' OR c.reason = 'replacing' THEN 'waiting' ELSE 'skipped' END;
        IF c.reason = 'replacing' THEN
            PERFORM cronlatch_supersede_v1(p_run, p_job, p_target, p_scheduled_at);
        ELSIF c.state = 'waiting' AND cronlatch_other_waits_v1(p_run, p_job, p_target) THEN
            c.state := 'skipped';
            c.reason := 'already_waiting';
        END IF;
        IF c.state = 'waiting' THEN
            c.wait_until := t + p_wait_ms * interval '1 millisecond';
            INSERT INTO lock_waiters (waiter, lock, since, seen_at, slots) VALUES (p_run, p_resource, t, t, p_slots)
            ON CONFLICT DO NOTHING;
        END IF;
    END IF;
    UPDATE runs
    SET state = c.state, reason = c.reason, wait_until = c.wait_until, blocked_by = g.run,
        held_by = h.held_by, held_lock = h.held_lock, held_since = h.held_since, held_left_ms = h.held_left_ms,
        host = CASE WHEN c.state = 'skipped' THEN p_host END,
        instance = CASE WHEN c.state = 'skipped' THEN p_instance END,
        owner = NULL, is_queued = EXISTS (SELECT FROM lock_waiters WHERE waiter = p_run),
        finished_at = CASE WHEN c.state = 'skipped' THEN t END
    FROM cronlatch_held_v1(g) AS h
    WHERE id = p_run;
    RETURN c;
END $$;

-- Returns 'held' if a lock with a cleanup is held, or the cleanup is owed. Otherwise all fields are NULL, as they are for a
-- daemon, which takes the lock to run the cleanup. The holder is read first, so that a grant that ends meanwhile is seen
-- as one or the other.
CREATE OR REPLACE FUNCTION cronlatch_cleanup_holder_v1(p_resource text, p_owner text) RETURNS cronlatch_grant_v1
LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    a cronlatch_grant_v1;
    t timestamptz := cronlatch_now_v1();
BEGIN
    IF NOT cronlatch_has_cleanups_v1(p_resource)
       OR EXISTS (SELECT FROM hosts d WHERE starts_with(p_owner, d.name || '/' || d.instance || '/')) THEN
        RETURN a;
    END IF;
    SELECT 'held', l.resource, l.owner, l.token, l.acquired_at, l.expires_at, t,
           (SELECT r.id FROM runs r
            WHERE r.resource = p_resource AND r.token = l.token AND r.state IN ('claimed', 'running') LIMIT 1)
    INTO a.outcome, a.resource, a.owner, a.token, a.acquired_at, a.expires_at, a.now, a.run
    FROM distributed_locks l WHERE l.resource = p_resource AND l.expires_at > t;
    IF FOUND THEN
        RETURN CASE WHEN a.owner <> p_owner THEN a END;
    END IF;
    SELECT 'held', p_resource, c.owner, c.token, c.created_at, t, t, c.run
    INTO a.outcome, a.resource, a.owner, a.token, a.acquired_at, a.expires_at, a.now, a.run
    FROM cronlatch_owed_cleanups_v1 c
    WHERE c.lock = ANY (ARRAY[p_resource, regexp_replace(p_resource, '#slot[0-9]+$', '')])
      AND (c.is_alone OR c.resource = p_resource)
    ORDER BY c.created_at LIMIT 1;
    RETURN a;
END $$;

-- Acquires a lock. After p_give_up_at the caller may be gone, so it returns 'too_late' and the database time, which
-- also serves a caller that does not know that time yet and passes NULL. After a restore from a backup, every lock is
-- reported as held for a while, because leases that the backup lacks may still be valid.
CREATE OR REPLACE FUNCTION cronlatch_acquire_v2(
    p_resource text, p_owner text, p_ttl_ms bigint, p_expected_now timestamptz, p_give_up_at timestamptz
) RETURNS cronlatch_grant_v1 LANGUAGE plpgsql AS $$
DECLARE
    a cronlatch_grant_v1;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    a.now := cronlatch_now_v1();
    IF p_give_up_at IS NULL OR p_give_up_at < a.now THEN
        a.outcome := 'too_late';
        RETURN a;
    END IF;
    -- Whoever held the lock that a backup doesn't know may hold it still.
    SELECT 'held', p_resource, 'restored', 0, coalesce(r.restored_at, r.noticed_at), coalesce(r.held_until, a.now + p_ttl_ms * interval '1 millisecond')
    INTO a.outcome, a.resource, a.owner, a.token, a.acquired_at, a.expires_at
    FROM restores r WHERE r.held_until IS NULL OR r.held_until > a.now ORDER BY r.held_until DESC NULLS FIRST LIMIT 1;
    IF FOUND THEN
        RETURN a;
    END IF;
    a := cronlatch_cleanup_holder_v1(p_resource, p_owner);
    IF a.outcome IS NOT NULL THEN
        RETURN a;
    END IF;
    RETURN cronlatch_grant_v1(p_resource, p_owner, p_ttl_ms, p_expected_now);
END $$;

-- Applies the policy to a run that has just begun to wait. `pause JOB` closes it, an owed run gets its deadline, and a
-- perishable one is skipped if another waits. One that is past its deadline is left to the daemons' decision.
-- Unless the run is owed, the caller must have the job's advisory lock.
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
    ELSIF NOT r.owed AND r.wait_until > t THEN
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
-- and with NULL, every retry does. One that a blackout holds does not keep an operator from starting the job.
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
      AND NOT o.is_held AND o.wait_until + interval '0' > t AND cronlatch_is_for_host_v2(o.job, o.origin, p_host)
    ORDER BY o.created_at LIMIT 1;
    RETURN a;
END $$;

-- cronlatch_hold_v1 for a caller that does not queue. If the lock is free and has a waiter that could take it, it writes
-- nothing and returns 'queued'. The name of a slot has the queue of its lock too.
CREATE OR REPLACE FUNCTION cronlatch_hold_unless_reserved_v1(
    p_resource text, p_owner text, p_public_owner text, p_ttl_ms bigint, p_expected_now timestamptz,
    p_give_up_at timestamptz, p_host text, p_made_by text, p_command text
) RETURNS cronlatch_grant_v1 LANGUAGE plpgsql AS $$
DECLARE
    g cronlatch_grant_v1;
    is_reserved boolean := false;
BEGIN
    IF cronlatch_has_waiters_v1(p_resource) THEN
        is_reserved := EXISTS (
            SELECT FROM unnest(ARRAY[p_resource, regexp_replace(p_resource, '#slot[0-9]+$', '')]) AS n (lock)
            WHERE (cronlatch_ahead_v1(n.lock, '00000000-0000-0000-0000-000000000000', 1)).ahead > 0)
            AND NOT EXISTS (SELECT FROM restores WHERE held_until IS NULL OR held_until > cronlatch_now_v1());
    END IF;
    IF is_reserved THEN
        g := cronlatch_cleanup_holder_v1(p_resource, p_owner);
        IF g.outcome IS NOT NULL THEN
            RETURN g;
        END IF;
        -- A holder is reported from this one reading, because a second could find the lock released and grant it.
        SELECT 'held', l.resource, l.owner, l.token, l.acquired_at, l.expires_at, t,
               (SELECT r.id FROM runs r
                WHERE r.resource = p_resource AND r.token = l.token AND r.state IN ('claimed', 'running') LIMIT 1)
        INTO g.outcome, g.resource, g.owner, g.token, g.acquired_at, g.expires_at, g.now, g.run
        FROM distributed_locks l, cronlatch_now_v1() AS t WHERE l.resource = p_resource AND l.expires_at > t;
        IF g.owner IS DISTINCT FROM p_owner THEN
            g.outcome := coalesce(g.outcome, 'queued');
            RETURN g;
        END IF;
    END IF;
    RETURN cronlatch_hold_v1(p_resource, p_owner, p_public_owner, p_ttl_ms, p_expected_now, p_give_up_at, p_host,
                             p_made_by, p_command);
END $$;

-- Returns the attempt number for the rerun of r. If r was marked as lost and then adopted, a cancelled rerun follows it.
CREATE OR REPLACE FUNCTION cronlatch_rerun_attempt_v1(r runs) RETURNS integer LANGUAGE sql STABLE AS $$
    SELECT 1 + coalesce(max(n.attempt), r.attempt) FROM runs n
    WHERE n.job = r.job AND n.scheduled_at = r.scheduled_at AND n.target = r.target AND n.origin = r.origin
      AND n.attempt > r.attempt AND n.reason = 'late_success'
$$;

-- Queues the next attempt of a lost run, unless it has no reruns left or cancellation was requested. A run that was
-- lost during its retry delay keeps the rest of that delay.
CREATE OR REPLACE FUNCTION cronlatch_rerun_v2(p_lost uuid, p_rerun uuid) RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
    t timestamptz := cronlatch_now_v1();
BEGIN
    INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, reason, created_at, not_before,
                      wait_until, resource, start_deadline_ms, start_by, reruns_left, retries, backlog)
    SELECT p_rerun, r.job, r.scheduled_at, r.target, r.origin, cronlatch_rerun_attempt_v1(r),
           'rerun', 'waiting', 'rerun', t,
           CASE WHEN r.started_at IS NULL AND r.not_before > t THEN r.not_before END, t, r.resource, r.start_deadline_ms,
           t, r.reruns_left - 1, r.retries, r.backlog
    FROM runs r WHERE r.id = p_lost AND r.reruns_left > 0 AND NOT cronlatch_is_cancelled_v1(p_lost)
    ON CONFLICT DO NOTHING;
    IF NOT FOUND THEN
        RETURN false;
    END IF;
    PERFORM cronlatch_wait_v1(p_rerun, true, t);
    RETURN true;
END $$;

-- Queues the next attempt of an at-least-once run that a daemon's shutdown stopped. A shutdown is not a crash, so it
-- does not use up a rerun.
CREATE OR REPLACE FUNCTION cronlatch_rerun_drained_v1(p_run uuid, p_rerun uuid) RETURNS boolean LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    t timestamptz := cronlatch_now_v1();
BEGIN
    INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, reason, created_at,
                      wait_until, resource, start_deadline_ms, start_by, reruns_left, retries, backlog)
    SELECT p_rerun, r.job, r.scheduled_at, r.target, r.origin, cronlatch_rerun_attempt_v1(r),
           'rerun', 'waiting', 'rerun', t,
           t, r.resource, r.start_deadline_ms, t, r.reruns_left, r.retries, r.backlog
    FROM runs r
    WHERE r.id = p_run AND r.state = 'cancelled' AND r.reason = 'drained' AND NOT cronlatch_is_cancelled_v1(p_run)
      AND cronlatch_is_at_least_once_v1(r)
    ON CONFLICT DO NOTHING;
    IF NOT FOUND THEN
        RETURN false;
    END IF;
    PERFORM cronlatch_wait_v1(p_rerun, true, t);
    RETURN true;
END $$;

-- Records an offline run, which its host started at p_since while the database was unreachable, acquires its lock and
-- cancels waiting attempts of the same trigger. The checks of a claim do not apply. The row may already exist from a
-- claim whose response was lost, or because the run has outlived its lease. Returns 'gone' if the run's result is
-- recorded. CL001 rolls back if the lock is refused.
CREATE OR REPLACE FUNCTION cronlatch_adopt_v1(
    p_run uuid, p_job text, p_scheduled_at timestamptz, p_target text, p_origin text, p_trigger text, p_host text,
    p_instance uuid, p_owner text, p_public_owner text, p_resource text, p_ttl_ms bigint, p_expected_now timestamptz,
    p_since timestamptz, p_start_deadline_ms bigint, p_reruns_left integer
) RETURNS cronlatch_claim_v1 LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    c cronlatch_claim_v1;
    g cronlatch_grant_v1;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(p_job));
    -- The row lock orders this call with the run's result, and makes the commit wait for a synchronous standby.
    IF (SELECT state IN ('succeeded', 'failed', 'cancelled') OR reason = 'declined' FROM runs WHERE id = p_run FOR UPDATE)
    THEN
        c.outcome := 'gone';
        RETURN c;
    END IF;
    BEGIN
        -- The row first, then its lock, as everywhere. It may be there: of a claim that brought no answer.
        INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, created_at, host, instance, owner,
                          resource, claimed_at, started_at, start_deadline_ms, start_by, reruns_left)
        SELECT p_run, p_job, p_scheduled_at, p_target, p_origin, 1 + coalesce(max(attempt), 0), p_trigger, 'running',
               p_since, p_host, p_instance, p_public_owner, p_resource, p_since, p_since, p_start_deadline_ms,
               p_since + p_start_deadline_ms * interval '1 millisecond', p_reruns_left
        FROM runs
        WHERE job = p_job AND scheduled_at = p_scheduled_at AND target = p_target AND origin = p_origin
        ON CONFLICT (id) DO UPDATE
        SET state = 'running', host = excluded.host, instance = excluded.instance, owner = excluded.owner,
            resource = excluded.resource, claimed_at = excluded.claimed_at, started_at = excluded.started_at,
            reason = NULL, finished_at = NULL, wait_until = NULL, blocked_by = NULL, held_by = NULL, held_lock = NULL,
            held_since = NULL, held_left_ms = NULL, expired_at = NULL;
        g := cronlatch_grant_v1(p_resource, p_owner, p_ttl_ms, p_expected_now);
        IF g.outcome <> 'granted' THEN
            RAISE EXCEPTION USING ERRCODE = 'CL001';
        END IF;
    EXCEPTION WHEN SQLSTATE 'CL001' THEN
        -- Nothing of it is written then.
        c.outcome := CASE g.outcome WHEN 'held' THEN 'held' ELSE 'not_now' END;
        c.lock := g;
        RETURN c;
    END;
    UPDATE distributed_locks SET acquired_at = least(acquired_at, p_since)
    WHERE resource = p_resource AND token = g.token;
    UPDATE runs SET token = g.token, taken_from = g.prev_token WHERE id = p_run;
    UPDATE cleanups SET token = g.token WHERE run = p_run;
    UPDATE runs SET state = 'cancelled', reason = 'late_success', finished_at = cronlatch_now_v1()
    WHERE job = p_job AND scheduled_at = p_scheduled_at AND target = p_target AND origin = p_origin
      AND id <> p_run AND state = 'waiting';
    c.outcome := 'granted';
    c.lock := g;
    RETURN c;
END $$;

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

-- Requeues a claimed run that never started, or cancels it if that was requested, and releases its lock.
-- Earlier daemons do not call cronlatch_give_back_v4, so the runs that are always owed become so here.
CREATE OR REPLACE FUNCTION cronlatch_give_back_v2(
    p_run uuid, p_owner text, p_public_owner text, p_resource text, p_token bigint, p_reason text
) RETURNS boolean LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    -- A repeated call locks the row too, so that its commit waits for a synchronous standby.
    IF (SELECT owner = p_public_owner AND token = p_token AND state = 'claimed' FROM runs WHERE id = p_run FOR UPDATE)
       IS NOT TRUE THEN
        RETURN false;
    END IF;
    IF cronlatch_is_cancelled_v1(p_run) THEN
        UPDATE runs
        SET state = 'cancelled', finished_at = cronlatch_now_v1(),
            reason = (SELECT CASE WHEN replaced_by IS NULL THEN 'cancelled' ELSE 'replaced' END
                      FROM requests WHERE run = p_run AND kind = 'cancel')
        WHERE id = p_run;
    ELSE
        UPDATE runs
        SET state = 'waiting', reason = p_reason, owner = NULL, host = NULL, instance = NULL, token = NULL,
            claimed_at = NULL, is_queued = false, is_held = false,
            wait_until = CASE WHEN p_reason = 'start_deadline' THEN least(start_by, cronlatch_now_v1()) ELSE start_by END
        WHERE id = p_run;
    END IF;
    UPDATE distributed_locks SET expires_at = 'epoch', released_at = cronlatch_now_v1()
    WHERE resource = p_resource AND owner = p_owner AND token = p_token AND released_at IS NULL;
    PERFORM cronlatch_free_forced_v1(p_resource, p_token);
    IF (SELECT attempt > 1 FROM runs WHERE id = p_run) THEN
        PERFORM cronlatch_wait_v1(p_run, true, cronlatch_now_v1());
    END IF;
    RETURN true;
END $$;

-- Claims a waiting run and a slot of its lock if it is the run's turn. Otherwise the run joins the lock's queue, a
-- replacing run requests the cancellation of the holder, and the outcome is that of cronlatch_run_turn_v2. Safe to
-- repeat after a lost response. A run that waited for the lock gets a full start deadline from now on. A catch-up run
-- that starts late delays the rest of its plan (the runs with the same created_at) equally, which preserves their
-- spacing; its own not_before advances so that the delay is not counted twice if it is requeued. A p_slots of 0 asks
-- for all slots.
CREATE OR REPLACE FUNCTION cronlatch_take_v5(
    p_run uuid, p_host text, p_instance uuid, p_owner text, p_public_owner text, p_resource text,
    p_ttl_ms bigint, p_expected_now timestamptz, p_give_up_at timestamptz, p_slots integer
) RETURNS cronlatch_claim_v1 LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    c cronlatch_claim_v1;
    g cronlatch_grant_v1;
    r runs%ROWTYPE;
    t timestamptz;
    late_by interval;
    is_exclusive boolean := p_slots = 0;
BEGIN
    p_slots := greatest(p_slots, 1);
    PERFORM set_config('lock_timeout', '500ms', true);
    c.outcome := 'gone';
    SELECT * INTO r FROM runs WHERE id = p_run;
    IF r.state = 'waiting' THEN
        PERFORM pg_advisory_xact_lock(1668246382, hashtext(r.job));
        -- Again behind the lock: the first try of this attempt may have had it.
        SELECT * INTO r FROM runs WHERE id = p_run;
    END IF;
    IF r.state IN ('claimed', 'running') AND r.owner = p_public_owner THEN
        -- The same attempt again: its first answer was lost.
        g := cronlatch_repeat_grant_v1(r.resource, p_owner, r.token);
        IF g.outcome = 'granted' THEN
            c.outcome := 'granted';
            c.lock := g;
        END IF;
        RETURN c;
    END IF;
    IF r.state IS DISTINCT FROM 'waiting' THEN
        RETURN c;
    END IF;
    t := cronlatch_now_v1();
    IF p_give_up_at < t THEN
        c.outcome := 'too_late';
        c.read_at := t;
        RETURN c;
    END IF;
    -- Looked at behind the lock: a pause that was under way is over.
    IF r.not_before > t
       OR cronlatch_is_paused_v1(r.job, r.origin, r.trigger, t)
       OR NOT cronlatch_is_for_host_v2(r.job, r.origin, p_host)
       OR cronlatch_is_drained_v1(p_host)
       OR EXISTS (SELECT FROM restores WHERE held_until IS NULL OR held_until > t)
       OR r.owed AND cronlatch_owes_older_v2(r.job, r.target, r.scheduled_at, r.trigger, p_host) THEN
        c.outcome := 'not_now';
        RETURN c;
    END IF;
    g := cronlatch_run_turn_v2(p_run, r.job, r.target, p_resource, p_slots, p_owner, p_expected_now,
                               CASE WHEN NOT r.owed THEN p_host END);
    IF g.outcome <> 'free' THEN
        c.outcome := g.outcome;
        g.outcome := CASE WHEN g.owner IS NOT NULL THEN 'held' END;
        c.lock := g;
        PERFORM cronlatch_block_v1(r, p_resource, p_slots, g);
        IF c.outcome <> 'queued' AND (r.reason = 'replacing' OR NOT r.owed AND (cronlatch_policy_v1(r.job)).replaces) THEN
            -- The holder may have changed. If it is not the job's own run, it came earlier, and this run waits for it.
            c.reason := cronlatch_replace_v1(p_run, r.job, r.target, r.scheduled_at, p_host, g.run);
            IF c.reason = 'superseded' THEN
                UPDATE runs
                SET state = 'skipped', reason = c.reason, blocked_by = g.run, finished_at = cronlatch_now_v1(),
                    host = p_host, instance = p_instance, held_by = h.held_by, held_lock = h.held_lock, held_since = h.held_since,
                    held_left_ms = h.held_left_ms
                FROM cronlatch_held_v1(g) AS h
                WHERE id = p_run AND state = 'waiting';
                c.outcome := CASE WHEN FOUND THEN 'skipped' ELSE 'gone' END;
            END IF;
        END IF;
        RETURN c;
    END IF;
    SELECT * INTO r FROM runs WHERE id = p_run AND state = 'waiting' FOR UPDATE SKIP LOCKED;
    IF NOT FOUND OR r.wait_until <= cronlatch_now_v1() THEN
        RETURN c;
    END IF;
    g := cronlatch_grant_turn_v1(p_run, p_resource, p_slots, g.resource, p_owner, p_ttl_ms, p_expected_now);
    c.lock := g;
    IF g.outcome = 'granted' THEN
        UPDATE runs
        SET state = 'claimed', host = p_host, instance = p_instance, owner = p_public_owner, resource = g.resource,
            token = g.token, claimed_at = g.acquired_at, wait_until = NULL, taken_from = g.prev_token,
            -- How long it may wait for its lock is not what it has for its start.
            start_by = CASE WHEN reason IN ('lock_held', 'replacing') OR wait_until > start_by
                            THEN greatest(start_by, g.acquired_at + start_deadline_ms * interval '1 millisecond')
                            ELSE start_by END
        WHERE id = p_run;
        IF is_exclusive THEN
            PERFORM cronlatch_mark_exclusive_v1(p_run, g);
        END IF;
        IF r.trigger = 'catch_up' THEN
            -- All of a plan were made at one instant.
            late_by := greatest(g.acquired_at - coalesce(r.not_before, r.created_at), interval '0');
            UPDATE runs
            SET not_before = not_before + late_by, wait_until = wait_until + late_by, start_by = start_by + late_by
            WHERE job = r.job AND target = r.target AND state = 'waiting' AND trigger = 'catch_up'
              AND created_at = r.created_at AND scheduled_at > r.scheduled_at AND not_before IS NOT NULL
              AND wait_until > g.acquired_at;
            -- Given back and taken again, it is later by the time since now alone.
            IF FOUND THEN
                UPDATE runs SET not_before = greatest(not_before, g.acquired_at) WHERE id = p_run;
            END IF;
        END IF;
        IF r.reason = 'replacing' THEN
            PERFORM cronlatch_supersede_v1(p_run, r.job, r.target, r.scheduled_at);
        END IF;
        c.outcome := 'granted';
    ELSIF g.outcome = 'held' THEN
        c.outcome := 'held';
    ELSE
        c.outcome := 'not_now';
    END IF;
    RETURN c;
END $$;
