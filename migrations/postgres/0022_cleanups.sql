-- The runs whose `on_stop` may still be needed. A row is written before the job starts, and deleted when it is not.
CREATE TABLE cleanups (
    run             uuid NOT NULL PRIMARY KEY,
    job             text NOT NULL,
    target          text NOT NULL,
    host            text NOT NULL,
    lock            text NOT NULL,
    -- The slot of the lock.
    resource        text NOT NULL,
    token           bigint NOT NULL,
    -- Whether the run excludes the other slots.
    is_alone        boolean NOT NULL,
    -- Whether another host has done it, or none may because the run can outlive its lock.
    is_for_own_host boolean NOT NULL,
    -- JSON: the rest of the environment of the run.
    details         text NOT NULL,
    reason          text NOT NULL DEFAULT 'lost',
    tries           bigint NOT NULL DEFAULT 0,
    error           text,
    created_at      timestamptz NOT NULL,
    due_at          timestamptz NOT NULL
);
CREATE INDEX cleanups_by_lock ON cleanups (lock);
CREATE INDEX cleanups_by_job ON cleanups (job);

-- The output of an `on_stop` that ran after the run had ended, and why the run's host was chosen.
ALTER TABLE runs ADD COLUMN cleanup_output text;
ALTER TABLE runs ADD COLUMN host_choice text;

-- cronlatch_claim_v5 for a batch. Scheduled triggers of idle jobs that have their own lock are granted together. The
-- others are claimed one by one, in the order of their locks, so that two hosts cannot deadlock. It leaves out a claim
-- that must wait for a row or correct its estimate of the clock.
CREATE OR REPLACE FUNCTION cronlatch_claim_batch_v1(
    p_runs uuid[], p_jobs text[], p_scheduled_at timestamptz[], p_targets text[], p_origins text[], p_attempts integer[],
    p_triggers text[], p_hosts text[], p_instances uuid[], p_owners text[], p_public_owners text[], p_resources text[],
    p_ttls_ms bigint[], p_expected_now timestamptz[], p_give_up_at timestamptz[], p_when_held text[],
    p_waits_ms bigint[], p_start_deadlines_ms bigint[], p_reruns_left integer[], p_slots integer[]
) RETURNS TABLE (place bigint, c cronlatch_claim_v1) LANGUAGE plpgsql
SET enable_seqscan = off SET enable_hashjoin = off SET enable_mergejoin = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    places integer[];
    granted integer[] := '{}';
    r record;
    t timestamptz;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    -- A separate statement, so that the next one sees the claims that committed before the advisory locks were free.
    places := ARRAY(
        SELECT n FROM (SELECT min(i) AS n FROM generate_subscripts(p_runs, 1) AS i GROUP BY p_jobs[i] OFFSET 0) AS first
        WHERE CASE WHEN p_resources[n] LIKE 'job:%' AND p_slots[n] = 1 AND p_origins[n] = 'schedule'
                        AND p_when_held[n] <> 'replace' AND p_hosts[n] = p_hosts[1]
                   THEN pg_try_advisory_xact_lock(1668246382, hashtext(p_jobs[n])) END);
    IF places <> '{}' AND NOT cronlatch_is_drained_v1(p_hosts[1]) THEN
        t := cronlatch_now_v1();
        places := ARRAY(
            SELECT n FROM unnest(places) AS n
            WHERE p_scheduled_at[n] <= t + interval '1 second' AND coalesce(p_give_up_at[n] >= t, true)
              AND NOT EXISTS (SELECT FROM restores WHERE held_until IS NULL OR held_until > t)
              AND NOT EXISTS (SELECT FROM runs WHERE job = p_jobs[n] AND scheduled_at = p_scheduled_at[n]
                              AND target = p_targets[n] AND origin = p_origins[n] AND attempt = p_attempts[n] OFFSET 0)
              AND NOT EXISTS (SELECT FROM runs WHERE job = p_jobs[n] AND (target IN (p_targets[n], '') OR p_targets[n] = '')
                              AND state IN ('waiting', 'claimed', 'running') OFFSET 0)
              AND NOT EXISTS (SELECT FROM pauses WHERE job = p_jobs[n] AND paused_until > p_scheduled_at[n] OFFSET 0)
              AND NOT EXISTS (SELECT FROM jobs WHERE name = p_jobs[n]
                              AND (paused AND (paused_until IS NULL OR paused_until > t)
                                   OR pruned_through >= p_scheduled_at[n]) OFFSET 0)
              AND NOT EXISTS (SELECT FROM job_progress WHERE job = p_jobs[n] AND target = p_targets[n]
                              AND caught_up_through >= p_scheduled_at[n] OFFSET 0)
              AND NOT EXISTS (SELECT FROM cleanups WHERE job = p_jobs[n] OFFSET 0)
              AND NOT EXISTS (SELECT FROM cleanups WHERE lock = p_resources[n] OFFSET 0)
              AND NOT EXISTS (SELECT FROM lock_waiters WHERE lock = p_resources[n] OFFSET 0));
        c.outcome := 'granted';
        FOR r IN
            WITH grants AS MATERIALIZED (
                SELECT b.place AS n, b.g FROM cronlatch_grant_batch_v1(places, p_resources, p_owners, p_ttls_ms) AS b
            ), inserted AS (
                INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, created_at, host,
                                  instance, owner, resource, token, claimed_at, start_deadline_ms, start_by, reruns_left)
                SELECT p_runs[n], p_jobs[n], p_scheduled_at[n], p_targets[n], p_origins[n], p_attempts[n], p_triggers[n],
                       'claimed', t, p_hosts[n], p_instances[n], p_public_owners[n], p_resources[n], (g).token,
                       (g).acquired_at, p_start_deadlines_ms[n],
                       greatest(t, p_scheduled_at[n]) + p_start_deadlines_ms[n] * interval '1 millisecond',
                       p_reruns_left[n]
                FROM grants)
            SELECT * FROM grants
        LOOP
            place := r.n;
            c.lock := r.g;
            granted := granted || r.n;
            RETURN NEXT;
        END LOOP;
    END IF;
    FOR place IN SELECT n FROM generate_subscripts(p_runs, 1) AS n WHERE n <> ALL (granted) ORDER BY p_resources[n], n LOOP
        c := cronlatch_claim_at_once_v2(
            p_runs[place], p_jobs[place], p_scheduled_at[place], p_targets[place], p_origins[place], p_attempts[place],
            p_triggers[place], p_hosts[place], p_instances[place], p_owners[place], p_public_owners[place],
            p_resources[place], p_ttls_ms[place], p_expected_now[place], p_give_up_at[place], p_when_held[place],
            p_waits_ms[place], p_start_deadlines_ms[place], p_reruns_left[place], p_slots[place]);
        IF c.outcome NOT IN ('busy', 'too_late') THEN
            RETURN NEXT;
        END IF;
    END LOOP;
END $$;

-- The cleanups that keep a lock from being granted, because their run no longer has it. One that only the run's own host
-- has to do counts while that host has a live daemon.
CREATE OR REPLACE VIEW cronlatch_owed_cleanups_v1 AS
SELECT * FROM (
    SELECT c.*, 'the unfinished on_stop of job ' || c.job AS owner, EXISTS (
        SELECT 1 FROM hosts h
        WHERE h.name = c.host AND h.seen_at + h.stale_after_ms * interval '1 millisecond' > cronlatch_now_v1()) AS has_daemon
    FROM cleanups c
    WHERE NOT EXISTS (
        SELECT 1 FROM distributed_locks l
        WHERE l.resource = c.resource AND l.released_at IS NULL AND l.expires_at > cronlatch_now_v1()
          AND (l.token = c.token OR EXISTS (
              SELECT 1 FROM forced_releases f WHERE f.token = l.token AND f.from_token = c.token)))) AS c
WHERE has_daemon OR NOT is_for_own_host;

-- Returns 'held' if the job has an active run under a different lock, because its `lock` setting changed or hosts
-- disagree about it. A run for the fleet and a run for one host exclude each other too, because `run_on` has changed.
-- This includes a run that is still stopping after a forced release, and one whose cleanup is owed. Otherwise all
-- fields are NULL.
CREATE OR REPLACE FUNCTION cronlatch_other_run_v1(
    p_job text, p_target text, p_resource text
) RETURNS cronlatch_grant_v1 LANGUAGE plpgsql AS $$
DECLARE
    a cronlatch_grant_v1;
BEGIN
    SELECT 'held', l.resource, l.owner, l.token, l.acquired_at, l.expires_at, cronlatch_now_v1(), o.id
    INTO a.outcome, a.resource, a.owner, a.token, a.acquired_at, a.expires_at, a.now, a.run
    FROM runs o JOIN distributed_locks l ON l.resource = o.resource
    WHERE o.job = p_job AND (o.target IN (p_target, '') OR p_target = '') AND o.state IN ('claimed', 'running')
      AND o.resource <> p_resource AND l.released_at IS NULL AND l.expires_at > cronlatch_now_v1()
      AND (l.token = o.token OR EXISTS (
          SELECT FROM forced_releases f WHERE f.token = l.token AND f.from_token = o.token))
    LIMIT 1;
    IF NOT FOUND AND EXISTS (SELECT FROM cleanups WHERE job = p_job) THEN
        SELECT 'held', c.resource, c.owner, c.token, c.created_at, t, t
        INTO a.outcome, a.resource, a.owner, a.token, a.acquired_at, a.expires_at, a.now
        FROM cronlatch_owed_cleanups_v1 c, cronlatch_now_v1() AS t
        WHERE c.job = p_job AND (c.target IN (p_target, '') OR p_target = '') AND c.resource <> p_resource
        LIMIT 1;
    END IF;
    RETURN a;
END $$;

-- Decides whether a caller may have a slot of a lock now. The outcome is 'free' with the slot's name as the resource,
-- 'full' if no caller with this limit may, 'held' if an earlier waiter's lower limit is reached, or 'queued' if the free
-- slots are reserved for earlier waiters. A refusal comes with the oldest holder, if there is one. The limit is the
-- lowest of the caller's, the live daemons', the holders' and those waiters'. An owed cleanup counts as a holder.
--
-- 'free' is confirmed under an advisory lock, so two callers cannot both take the last slot. A refusal locks nothing.
-- A job's own lock has no slots, so its row is enough.
--
-- After a clock step, the holder of an expired slot may still be running. That slot is then named, and its grant refused.
CREATE OR REPLACE FUNCTION cronlatch_turn_v1(
    p_lock text, p_slots integer, p_waiter uuid, p_owner text, p_expected_now timestamptz
) RETURNS cronlatch_grant_v1 LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    a cronlatch_grant_v1;
    nothing cronlatch_grant_v1;
    h record;
    q record;
    held text[];
    expired text;
    most integer;
    is_final boolean := p_lock LIKE 'job:%';
BEGIN
    LOOP
        a := nothing;
        a.now := cronlatch_now_v1();
        held := '{}';
        expired := NULL;
        most := p_slots;
        FOR h IN
            SELECT l.*, (SELECT s.slots FROM lock_slots s
                         WHERE s.resource = n.resource AND s.token = coalesce(
                             (SELECT f.from_token FROM forced_releases f WHERE f.token = l.token), l.token)) AS slots
            FROM (SELECT cronlatch_slot_name_v1(p_lock, i) FROM generate_series(1, p_slots) AS i
                  UNION SELECT s.resource FROM lock_slots s WHERE s.lock = p_lock) AS n (resource)
            CROSS JOIN LATERAL (
                SELECT * FROM distributed_locks d WHERE d.resource = n.resource AND d.released_at IS NULL OFFSET 0) AS l
            ORDER BY l.acquired_at DESC
        LOOP
            IF h.expires_at <= a.now THEN
                expired := h.resource;
                CONTINUE;
            ELSIF h.owner = p_owner THEN
                -- A repeated call, whose first answer was lost.
                nothing.outcome := 'free';
                nothing.resource := h.resource;
                RETURN nothing;
            END IF;
            held := held || h.resource;
            most := least(most, h.slots);
            a.resource := h.resource;
            a.owner := h.owner;
            a.token := h.token;
            a.acquired_at := h.acquired_at;
            a.expires_at := h.expires_at;
        END LOOP;
        -- After the holders, so that a grant that expires meanwhile is seen as one or the other.
        IF EXISTS (SELECT FROM cleanups WHERE lock = p_lock) THEN
            FOR h IN
                SELECT resource, owner, token, created_at, is_alone FROM cronlatch_owed_cleanups_v1 WHERE lock = p_lock
                UNION ALL
                -- The claim of a returning daemon may arrive before its heartbeat.
                SELECT c.resource, 'the unfinished on_stop of job ' || c.job, c.token, c.created_at, c.is_alone
                FROM cleanups c JOIN hosts d ON d.name = c.host
                WHERE c.lock = p_lock AND c.is_for_own_host AND starts_with(p_owner, d.name || '/' || d.instance || '/')
            LOOP
                most := CASE WHEN h.is_alone THEN 1 ELSE most END;
                CONTINUE WHEN h.resource = ANY (held);
                held := held || h.resource;
                a.resource := h.resource;
                a.owner := h.owner;
                a.token := h.token;
                a.acquired_at := h.created_at;
                a.expires_at := a.now;
            END LOOP;
        END IF;
        IF most > 1 THEN
            SELECT least(most, min(m.slots)) INTO most FROM lock_limits m JOIN hosts d ON d.instance = m.instance
            WHERE m.lock = p_lock AND d.seen_at > a.now - d.stale_after_ms * interval '1 millisecond';
        END IF;
        a.outcome := 'full';
        EXIT WHEN cardinality(held) >= most;
        IF EXISTS (SELECT FROM lock_waiters WHERE lock = p_lock) THEN
            q := cronlatch_ahead_v1(p_lock, p_waiter, most);
            a.outcome := CASE WHEN cardinality(held) >= least(most, q.slots) THEN 'held' ELSE 'queued' END;
            EXIT WHEN cardinality(held) + q.ahead >= least(most, q.slots);
        END IF;
        IF is_final THEN
            nothing.outcome := 'free';
            SELECT cronlatch_slot_name_v1(p_lock, min(i)) INTO nothing.resource FROM generate_series(1, most) AS i
            WHERE cronlatch_slot_name_v1(p_lock, i) <> ALL (held);
            IF abs(extract(epoch FROM a.now - p_expected_now)) > 1 THEN
                nothing.resource := coalesce(expired, nothing.resource);
            END IF;
            RETURN nothing;
        END IF;
        PERFORM pg_advisory_xact_lock(1668246391, hashtext(p_lock));
        is_final := true;
    END LOOP;
    SELECT r.id INTO a.run FROM runs r
    WHERE r.resource = a.resource AND r.token = a.token AND r.state IN ('claimed', 'running');
    RETURN a;
END $$;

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
        EXECUTE format('GRANT %s ON cleanups TO %s', granted.privilege_type, granted.grantee);
        IF granted.privilege_type = 'SELECT' THEN
            EXECUTE format('GRANT SELECT ON cronlatch_owed_cleanups_v1 TO %s', granted.grantee);
        END IF;
    END LOOP;
END $$;
