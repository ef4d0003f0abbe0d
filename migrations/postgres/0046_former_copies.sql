-- Whether a host's own copy of a job has the shared lock because of `run_on = "one"`. See `excludes!` in
-- src/store/predicates.rs.
CREATE OR REPLACE FUNCTION cronlatch_is_former_copy_v1(p_job text, p_target text, p_lock text) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    IF strpos(p_lock || '#', '@' || p_target || '#') > 0 THEN
        RETURN false;
    END IF;
    RETURN EXISTS (SELECT FROM job_progress WHERE job = p_job AND target = '') AND NOT EXISTS (
        SELECT FROM job_policies p WHERE p.job = p_job AND p.cluster_lock AND p.digest = coalesce((
            SELECT d.digest FROM hosts h JOIN job_definitions d ON d.instance = h.instance AND d.job = p_job
            WHERE h.name = p_target AND h.started_at <= cronlatch_now_v1()
            ORDER BY h.started_at DESC, h.instance LIMIT 1), p.digest));
END $$;

-- Whether two runs of a job, each given by its target and its lock or slot, must not be active together.
CREATE OR REPLACE FUNCTION cronlatch_excludes_v1(
    p_job text, p_target text, p_lock text, p_other_target text, p_other_lock text
) RETURNS boolean LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN p_other_target IN (p_target, '') OR p_target = ''
        OR cronlatch_is_former_copy_v1(p_job, p_target, p_lock)
        OR cronlatch_is_former_copy_v1(p_job, p_other_target, p_other_lock);
END $$;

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
              AND NOT EXISTS (SELECT FROM runs WHERE job = p_jobs[n] AND state IN ('waiting', 'claimed', 'running')
                              AND cronlatch_excludes_v1(job, p_targets[n], p_resources[n], target, resource) OFFSET 0)
              AND NOT EXISTS (SELECT FROM pauses WHERE job = p_jobs[n] AND paused_until > p_scheduled_at[n] OFFSET 0)
              AND NOT EXISTS (SELECT FROM pause_windows WHERE job = p_jobs[n] AND NOT is_applied
                              AND starts_at <= t + interval '1 second' OFFSET 0)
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

-- Returns 'held' if the job has an active run that excludes one for p_target under p_lock, and that does not hold
-- p_except. It can have another lock because `lock` or `run_on` has changed, or hosts disagree about it. This includes a
-- run that is still stopping after a forced release, and one whose cleanup is owed. Otherwise all fields are NULL.
CREATE OR REPLACE FUNCTION cronlatch_other_run_v2(
    p_job text, p_target text, p_lock text, p_except text
) RETURNS cronlatch_grant_v1 LANGUAGE plpgsql AS $$
DECLARE
    a cronlatch_grant_v1;
BEGIN
    SELECT 'held', l.resource, l.owner, l.token, l.acquired_at, l.expires_at, cronlatch_now_v1(), o.id
    INTO a.outcome, a.resource, a.owner, a.token, a.acquired_at, a.expires_at, a.now, a.run
    FROM runs o JOIN distributed_locks l ON l.resource = o.resource
    WHERE o.job = p_job AND o.state IN ('claimed', 'running')
      AND cronlatch_excludes_v1(p_job, p_target, p_lock, o.target, o.resource)
      AND o.resource <> p_except AND l.released_at IS NULL AND l.expires_at > cronlatch_now_v1()
      AND (l.token = o.token OR EXISTS (
          SELECT FROM forced_releases f WHERE f.token = l.token AND f.from_token = o.token))
    LIMIT 1;
    IF NOT FOUND AND EXISTS (SELECT FROM cleanups WHERE job = p_job) THEN
        SELECT 'held', c.resource, c.owner, c.token, c.created_at, t, t
        INTO a.outcome, a.resource, a.owner, a.token, a.acquired_at, a.expires_at, a.now
        FROM cronlatch_owed_cleanups_v1 c, cronlatch_now_v1() AS t
        WHERE c.job = p_job AND cronlatch_excludes_v1(p_job, p_target, p_lock, c.target, c.resource)
          AND c.resource <> p_except
        LIMIT 1;
    END IF;
    RETURN a;
END $$;

-- Whether a waiting run could start if it had its lock. It could not while its job is paused or still running, nor if it
-- is perishable and a retry of its job waits. That holds for a retry on any host, because the run might otherwise reserve
-- the lock against the retry that blocks it.
CREATE OR REPLACE FUNCTION cronlatch_is_ready_v1(r runs) RETURNS boolean LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    wanted text := r.resource;
BEGIN
    -- The row of a host's own copy can name the lock from before a change of `run_on`.
    IF r.target <> '' THEN
        wanted := coalesce((SELECT lock FROM lock_waiters WHERE waiter = r.id ORDER BY seen_at DESC LIMIT 1), wanted);
    END IF;
    RETURN (cronlatch_other_run_v2(r.job, r.target, wanted, '')).outcome IS NULL
       AND (r.owed OR (cronlatch_waiting_retry_v1(r.job, r.target, NULL)).outcome IS NULL)
       AND (NOT EXISTS (SELECT FROM jobs j WHERE j.name = r.job AND j.paused
                        AND (j.paused_until IS NULL OR j.paused_until > cronlatch_now_v1()))
            OR r.trigger = 'retry' OR cronlatch_overrides_pause_v1(r.origin));
END $$;

-- cronlatch_turn_v1 for a run, which is 'held' while its job is active in another slot or under another lock. Unless
-- p_host is NULL, as it is for an owed run, a waiting retry that this host may take blocks the run too.
--
-- A refusal comes with what is to blame for it, because the caller records that with the run. If a slot is free, it is an
-- earlier waiter for all slots.
CREATE OR REPLACE FUNCTION cronlatch_run_turn_v2(
    p_run uuid, p_job text, p_target text, p_lock text, p_slots integer, p_owner text, p_expected_now timestamptz,
    p_host text
) RETURNS cronlatch_grant_v1 LANGUAGE plpgsql AS $$
DECLARE
    g cronlatch_grant_v1 := cronlatch_other_run_v2(
        p_job, p_target, p_lock, CASE WHEN p_slots > 1 THEN '' ELSE p_lock END);
BEGIN
    IF g.outcome IS NULL AND p_host IS NOT NULL THEN
        g := cronlatch_waiting_retry_v1(p_job, p_target, p_host);
    END IF;
    IF g.outcome IS NULL THEN
        g := cronlatch_turn_v1(p_lock, p_slots, p_run, p_owner, p_expected_now);
        IF g.outcome = 'held' THEN
            g := cronlatch_exclusive_waiter_v1(p_lock, p_run, g);
        END IF;
    END IF;
    RETURN g;
END $$;
