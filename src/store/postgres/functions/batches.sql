-- Batches: many requests of one kind in a few statements. See src/store/batch.rs.
--
-- The arguments are one array per column, and `place` is a request's position in them. Each function settles only the
-- common case, with the same effect as the function for a single request. It skips locked rows, and writes and returns
-- nothing for any other request.
--
-- The settings keep every lookup on an index, even in a plan that was made while the tables were small.

-- Grants those of the locks at p_places that were released or do not exist, each to one request. The clock is read and
-- the token is drawn under the row lock. Only an insert can wait, for a concurrent one, which shortens the lease.
CREATE OR REPLACE FUNCTION cronlatch_grant_batch(
    p_places integer[], p_resources text[], p_owners text[], p_ttls_ms bigint[]
) RETURNS TABLE (place integer, g cronlatch_grant) LANGUAGE plpgsql
SET enable_seqscan = off SET enable_hashjoin = off SET enable_mergejoin = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    granted integer := 0;
    committed bigint := cronlatch_committed_token();
BEGIN
    g.outcome := 'granted';
    FOR place, g.resource, g.owner, g.token, g.now, g.expires_at IN
        WITH free AS MATERIALIZED (
            SELECT n, l.id, cronlatch_now() AS now
            FROM unnest(p_places) AS n CROSS JOIN LATERAL (
                SELECT id FROM distributed_locks WHERE resource = p_resources[n] AND released_at IS NOT NULL
                FOR UPDATE SKIP LOCKED) AS l)
        UPDATE distributed_locks l
        SET owner = p_owners[f.n], token = cronlatch_next_token(greatest(l.token, committed)),
            acquired_at = f.now, renewed_at = f.now,
            expires_at = f.now + p_ttls_ms[f.n] * interval '1 millisecond', released_at = NULL
        FROM free f WHERE l.id = f.id AND l.resource = ANY (p_resources)
        RETURNING f.n, l.resource, l.owner, l.token, l.acquired_at, l.expires_at
    LOOP
        g.acquired_at := g.now;
        granted := granted + 1;
        RETURN NEXT;
    END LOOP;
    IF granted = cardinality(p_places) THEN
        RETURN;
    END IF;
    -- In name order, so that two batches cannot deadlock.
    FOR place, g.resource, g.owner, g.token, g.now, g.expires_at IN
        WITH absent AS MATERIALIZED (
            SELECT min(n) AS n, p_resources[n] AS resource, cronlatch_now() AS now FROM unnest(p_places) AS n
            WHERE NOT EXISTS (SELECT FROM distributed_locks WHERE resource = p_resources[n] OFFSET 0)
            GROUP BY 2 ORDER BY 2
        ), inserted AS (
            INSERT INTO distributed_locks (resource, owner, token, acquired_at, renewed_at, expires_at)
            SELECT a.resource, p_owners[a.n], cronlatch_next_token(committed), a.now, a.now,
                   a.now + p_ttls_ms[a.n] * interval '1 millisecond'
            FROM absent a
            ON CONFLICT (resource) DO NOTHING RETURNING *)
        SELECT a.n, l.resource, l.owner, l.token, l.acquired_at, l.expires_at FROM inserted l JOIN absent a USING (resource)
    LOOP
        g.acquired_at := g.now;
        RETURN NEXT;
    END LOOP;
END $$;

-- cronlatch_claim for a batch. Scheduled triggers of idle jobs that have their own lock are granted together. The
-- others are claimed one by one, in the order of their locks, so that two hosts cannot deadlock. It leaves out a claim
-- that must wait for a row or correct its estimate of the clock.
CREATE OR REPLACE FUNCTION cronlatch_claim_batch(
    p_runs uuid[], p_jobs text[], p_scheduled_at timestamptz[], p_targets text[], p_origins text[], p_attempts integer[],
    p_triggers text[], p_hosts text[], p_instances uuid[], p_owners text[], p_public_owners text[], p_resources text[],
    p_ttls_ms bigint[], p_expected_now timestamptz[], p_give_up_at timestamptz[], p_when_held text[],
    p_waits_ms bigint[], p_start_deadlines_ms bigint[], p_reruns_left integer[], p_slots integer[]
) RETURNS TABLE (place bigint, c cronlatch_claim) LANGUAGE plpgsql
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
    IF places <> '{}' AND NOT cronlatch_is_drained(p_hosts[1]) THEN
        t := cronlatch_now();
        places := ARRAY(
            SELECT n FROM unnest(places) AS n
            WHERE p_scheduled_at[n] <= t + interval '1 second' AND coalesce(p_give_up_at[n] >= t, true)
              AND NOT EXISTS (SELECT FROM restores WHERE held_until IS NULL OR held_until > t)
              AND NOT EXISTS (SELECT FROM runs WHERE job = p_jobs[n] AND scheduled_at = p_scheduled_at[n]
                              AND target = p_targets[n] AND origin = p_origins[n] AND attempt = p_attempts[n] OFFSET 0)
              AND NOT EXISTS (SELECT FROM runs WHERE job = p_jobs[n] AND state IN ('waiting', 'claimed', 'running')
                              AND cronlatch_excludes(job, p_targets[n], p_resources[n], target, resource) OFFSET 0)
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
                SELECT b.place AS n, b.g FROM cronlatch_grant_batch(places, p_resources, p_owners, p_ttls_ms) AS b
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
        c := cronlatch_claim_at_once(
            p_runs[place], p_jobs[place], p_scheduled_at[place], p_targets[place], p_origins[place], p_attempts[place],
            p_triggers[place], p_hosts[place], p_instances[place], p_owners[place], p_public_owners[place],
            p_resources[place], p_ttls_ms[place], p_expected_now[place], p_give_up_at[place], p_when_held[place],
            p_waits_ms[place], p_start_deadlines_ms[place], p_reruns_left[place], p_slots[place]);
        IF c.outcome NOT IN ('busy', 'too_late') THEN
            RETURN NEXT;
        END IF;
    END LOOP;
END $$;

-- cronlatch_finish for a batch of successes and failures without downstream jobs. Settles the active runs that still
-- have their lock.
CREATE OR REPLACE FUNCTION cronlatch_finish_batch(
    p_runs uuid[], p_owners text[], p_public_owners text[], p_resources text[], p_tokens bigint[], p_states text[],
    p_exit_codes integer[], p_signals integer[], p_reasons text[], p_started_at timestamptz[],
    p_finished_at timestamptz[], p_output_tails text[], p_cpu_ms bigint[], p_memory_peaks_kib bigint[]
) RETURNS TABLE (place bigint, lock text) LANGUAGE plpgsql
SET enable_seqscan = off SET enable_hashjoin = off SET enable_mergejoin = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    RETURN QUERY
    WITH locked AS MATERIALIZED (
        SELECT n, r.job, r.target, r.scheduled_at, l.id AS lock_id, l.expires_at, cronlatch_now() AS now
        FROM generate_subscripts(p_runs, 1) AS n
        CROSS JOIN LATERAL (
            SELECT job, target, scheduled_at, state FROM runs
            WHERE id = p_runs[n] AND owner = p_public_owners[n] AND token = p_tokens[n]
              AND (p_states[n] <> 'succeeded' OR NOT EXISTS (SELECT FROM job_policies WHERE upstream = runs.job OFFSET 0))
            OFFSET 0 FOR UPDATE SKIP LOCKED) AS r
        CROSS JOIN LATERAL (
            SELECT id, expires_at FROM distributed_locks
            WHERE resource = p_resources[n] AND owner = p_owners[n] AND token = p_tokens[n] AND released_at IS NULL
              AND r.state IN ('claimed', 'running')
            FOR UPDATE SKIP LOCKED) AS l
        WHERE NOT EXISTS (SELECT FROM silences s WHERE s.job = r.job AND s.target = r.target OFFSET 0)
           OR EXISTS (SELECT FROM silences s WHERE s.job = r.job AND s.target = r.target FOR NO KEY UPDATE SKIP LOCKED)
    ), ready AS MATERIALIZED (
        -- One statement can update a job's rows only once.
        SELECT DISTINCT ON (job) * FROM locked ORDER BY job, n
    ), results AS (
        UPDATE runs r
        SET state = p_states[n], exit_code = p_exit_codes[n], signal = p_signals[n], reason = p_reasons[n],
            finished_at = p_finished_at[n], started_at = coalesce(r.started_at, p_started_at[n]),
            output_tail = p_output_tails[n], cpu_ms = p_cpu_ms[n], memory_peak_kib = p_memory_peaks_kib[n]
        FROM ready WHERE r.id = p_runs[n]
    ), successes AS (
        UPDATE silences s SET succeeded_at = greatest(s.succeeded_at, least(p_finished_at[n], i.now))
        FROM ready i WHERE s.job = i.job AND s.target = i.target AND p_states[n] = 'succeeded'
    ), statistics AS (
        UPDATE jobs j
        SET last_run_at = greatest(j.last_run_at, i.scheduled_at),
            last_success_at = greatest(j.last_success_at, CASE WHEN p_states[n] = 'succeeded' THEN i.scheduled_at END)
        FROM ready i CROSS JOIN LATERAL (SELECT name FROM jobs WHERE name = i.job FOR NO KEY UPDATE SKIP LOCKED) AS free
        WHERE j.name = free.name
    ), releases AS (
        UPDATE distributed_locks l SET expires_at = 'epoch', released_at = i.now FROM ready i WHERE l.id = i.lock_id
    )
    SELECT n::bigint, CASE WHEN expires_at <= now THEN 'expired' ELSE 'released' END FROM ready;
END $$;

-- cronlatch_hold and cronlatch_hold_unless_reserved for a batch. Settles the requests for locks that have no waiter
-- or cleanup, and were released or do not exist.
CREATE OR REPLACE FUNCTION cronlatch_hold_batch(
    p_resources text[], p_owners text[], p_public_owners text[], p_ttls_ms bigint[], p_give_up_at timestamptz[],
    p_hosts text[], p_made_by text[], p_commands text[]
) RETURNS TABLE (place bigint, g cronlatch_grant) LANGUAGE plpgsql
SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    RETURN QUERY
    WITH grants AS MATERIALIZED (
        SELECT b.place AS n, b.g AS lock FROM cronlatch_grant_batch(ARRAY(
            SELECT i FROM generate_subscripts(p_resources, 1) AS i
            WHERE p_give_up_at[i] >= cronlatch_now()
              AND NOT EXISTS (SELECT FROM restores WHERE held_until IS NULL OR held_until > cronlatch_now())
              AND NOT (EXISTS (SELECT FROM lock_waiters) AND cronlatch_has_waiters(p_resources[i]))
              AND NOT (EXISTS (SELECT FROM cleanups) AND cronlatch_has_cleanups(p_resources[i]))
        ), p_resources, p_owners, p_ttls_ms) AS b
    ), inserted AS (
        INSERT INTO holds (resource, owner, secret_owner, token, acquired_at, host, made_by, command)
        SELECT p_resources[n], p_public_owners[n], nullif(p_owners[n], p_public_owners[n]), (lock).token,
               (lock).acquired_at, p_hosts[n], p_made_by[n], p_commands[n]
        FROM grants)
    SELECT n::bigint, lock FROM grants;
END $$;

-- cronlatch_let_go for a batch. Settles the releases of unexpired locks by their holders.
CREATE OR REPLACE FUNCTION cronlatch_let_go_batch(p_resources text[], p_owners text[], p_tokens bigint[])
RETURNS TABLE (place bigint) LANGUAGE plpgsql
SET enable_seqscan = off SET enable_hashjoin = off SET enable_mergejoin = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    RETURN QUERY
    WITH locked AS MATERIALIZED (
        SELECT n, l.id AS lock_id, l.expires_at, h.id AS hold_id, cronlatch_now() AS now
        FROM generate_subscripts(p_resources, 1) AS n
        CROSS JOIN LATERAL (
            SELECT id, token, expires_at FROM distributed_locks
            WHERE resource = p_resources[n] AND owner = p_owners[n] AND token = coalesce(p_tokens[n], token)
              AND released_at IS NULL
            FOR UPDATE SKIP LOCKED) AS l
        CROSS JOIN LATERAL (SELECT id, ended_at FROM holds WHERE token = l.token OFFSET 0 FOR UPDATE SKIP LOCKED) AS h
        WHERE h.ended_at IS NULL
    ), released AS (
        UPDATE distributed_locks l SET expires_at = 'epoch', released_at = i.now
        FROM locked i WHERE l.id = i.lock_id AND i.expires_at > i.now
        RETURNING i.n, i.hold_id, i.now
    ), closed AS (
        UPDATE holds h SET ended_at = r.now, ending = 'released' FROM released r WHERE h.id = r.hold_id
    )
    SELECT n::bigint FROM released;
END $$;
