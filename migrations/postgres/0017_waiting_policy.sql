-- One waiting policy for every kind of run. See docs/run-rules.md and src/trigger/waiting.rs.
-- Most functions keep their names, so that the rules also hold for the calls of earlier daemons.

-- An owed run is never skipped. Any other run is perishable.
ALTER TABLE runs ADD COLUMN owed boolean NOT NULL DEFAULT false;
-- The run belongs to a backlog, whose downstream runs are owed too: it comes from catch_up = "all", is queued behind
-- such runs, or is downstream of a backlog or of a manual rerun.
ALTER TABLE runs ADD COLUMN backlog boolean NOT NULL DEFAULT false;

UPDATE runs SET owed = true, backlog = trigger = 'catch_up' OR reason IS NOT DISTINCT FROM 'repair'
WHERE state = 'waiting' AND (attempt > 1 OR trigger = 'catch_up' OR reason = 'repair');

-- The waiting policy of each definition of a job, unless it is the default. A downstream job has a row for each of its
-- upstream jobs, and any other job one row with an empty `upstream`.
CREATE TABLE job_policies (
    job               text        NOT NULL,
    digest            text        NOT NULL,
    upstream          text        NOT NULL,
    resource          text        NOT NULL,
    start_deadline_ms bigint      NOT NULL,
    reruns_left       bigint      NOT NULL,
    start_delay_ms    bigint      NOT NULL,
    owed_wait_ms      bigint      NOT NULL,
    lock_wait_ms      bigint,
    replaces          boolean     NOT NULL,
    max_backlog       bigint      NOT NULL,
    -- When a registration last found the definition in use, to within an hour.
    seen_at           timestamptz NOT NULL,
    PRIMARY KEY (job, digest, upstream)
);
CREATE INDEX job_policies_by_upstream ON job_policies (upstream);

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
        EXECUTE format('GRANT %s ON job_policies TO %s', granted.privilege_type, granted.grantee);
    END LOOP;
END $$;

-- Only cronlatch_claim_v5 called it.
DROP FUNCTION cronlatch_is_waiting_v1;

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

-- cronlatch_finish_v5 for a batch of successes and failures without downstream jobs. Settles the active runs that still
-- have their lock.
CREATE OR REPLACE FUNCTION cronlatch_finish_batch_v1(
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
        SELECT n, r.job, r.target, r.scheduled_at, l.id AS lock_id, l.expires_at, cronlatch_now_v1() AS now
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

-- Returns the policy of a job's most recently registered definition, or the default.
CREATE OR REPLACE FUNCTION cronlatch_policy_v1(p_job text) RETURNS job_policies LANGUAGE plpgsql STABLE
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

-- Whether a pause stops a run that has been due since p_due: the job is paused, or has been since then.
CREATE OR REPLACE FUNCTION cronlatch_is_paused_v1(p_job text, p_origin text, p_trigger text, p_due timestamptz)
RETURNS boolean LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    t timestamptz := cronlatch_now_v1();
BEGIN
    RETURN p_trigger <> 'retry'
       AND (EXISTS (SELECT FROM jobs WHERE name = p_job AND paused AND (paused_until IS NULL OR paused_until > t))
            OR EXISTS (SELECT FROM pauses WHERE job = p_job AND paused_until > p_due AND paused_until <= t))
       AND NOT cronlatch_overrides_pause_v1(p_origin);
END $$;

-- Whether a scheduled trigger queues behind the job's backlog: there is one, and it has room.
CREATE OR REPLACE FUNCTION cronlatch_joins_backlog_v1(p_job text, p_target text, p_max_backlog bigint) RETURNS boolean
LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    RETURN (SELECT count(*) > 0 AND count(*) FILTER (WHERE state = 'waiting') < p_max_backlog FROM runs
            WHERE job = p_job AND target = p_target AND state IN ('waiting', 'claimed', 'running') AND backlog);
END $$;

-- Whether a host may take a run with this origin, which it may not if the run was requested for another.
CREATE OR REPLACE FUNCTION cronlatch_is_for_host_v1(p_origin text, p_host text) RETURNS boolean LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    RETURN NOT EXISTS (SELECT FROM requests WHERE id = cronlatch_request_of_v1(p_origin) AND host <> p_host);
END $$;

-- Whether an older owed run of the job must start first. One that was requested for another host does not count.
CREATE OR REPLACE FUNCTION cronlatch_owes_older_v1(p_job text, p_target text, p_scheduled_at timestamptz, p_host text)
RETURNS boolean LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    RETURN EXISTS (
        SELECT FROM runs o
        WHERE o.job = p_job AND o.target = p_target AND o.state = 'waiting' AND o.owed
          -- The expression keeps the planner from reading the job's history through the index of scheduled times.
          AND o.scheduled_at + interval '0' < p_scheduled_at AND o.wait_until > cronlatch_now_v1()
          AND cronlatch_is_for_host_v1(o.origin, p_host));
END $$;

-- Whether another perishable run of the job is waiting. An expired run counts only if a unique index still covers it.
CREATE OR REPLACE FUNCTION cronlatch_other_waits_v1(p_run uuid, p_job text, p_target text) RETURNS boolean
LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    RETURN EXISTS (SELECT FROM runs WHERE job = p_job AND target = p_target AND state = 'waiting' AND id <> p_run
                   AND NOT owed AND (wait_until > cronlatch_now_v1() OR reason IN ('lock_held', 'replacing')));
END $$;

-- Skips the job's perishable waiting runs that are older than a replacing trigger. A locked row is ignored because it is
-- already being closed, possibly by a late success that would in turn wait for the lock row that this transaction holds.
CREATE OR REPLACE FUNCTION cronlatch_supersede_v1(
    p_run uuid, p_job text, p_target text, p_scheduled_at timestamptz
) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    UPDATE runs SET state = 'skipped', reason = 'superseded', blocked_by = p_run, finished_at = cronlatch_now_v1()
    WHERE id IN (
        SELECT id FROM runs
        WHERE job = p_job AND target = p_target AND state = 'waiting' AND id <> p_run
          AND NOT owed AND (reason = 'replacing' AND scheduled_at = p_scheduled_at
                            OR scheduled_at + interval '0' < p_scheduled_at)
        FOR UPDATE SKIP LOCKED);
END $$;

-- Inserts the run for a trigger and acquires a slot of its lock. If none is free, p_when_held decides whether the run is
-- skipped, waits or replaces the holder. Safe to repeat after a lost response. This is a function because a single
-- statement could neither see the winner's row nor update the row that it inserted.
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
    t timestamptz := cronlatch_now_v1();
BEGIN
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
        SELECT jobs.pruned_through, w.caught_up_through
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
               + CASE WHEN p_origin = 'schedule' THEN p.start_delay_ms ELSE 0 END * interval '1 millisecond') THEN
            -- The claim is early, and the pause may end by the scheduled time.
            c.outcome := CASE WHEN p_scheduled_at > t THEN 'too_early' ELSE 'paused' END;
            c.early_ms := extract(epoch FROM p_scheduled_at - t) * 1000;
            RETURN c;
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
        g := cronlatch_run_turn_v1(p_run, p_job, p_target, p_resource, p_slots, p_owner, p_expected_now);
        is_backlog := p_origin = 'schedule' AND p.max_backlog > 0
            AND cronlatch_joins_backlog_v1(p_job, p_target, p.max_backlog);
        is_owed := is_backlog OR q.rerun_at IS NOT NULL;
        is_behind := is_owed AND cronlatch_owes_older_v1(p_job, p_target, p_scheduled_at, p_host);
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
                          owner, resource, start_deadline_ms, start_by, reruns_left, owed, backlog)
        VALUES (p_run, p_job, p_scheduled_at, p_target, p_origin, p_attempt, p_trigger, 'claimed', t, p_host, p_instance,
                p_public_owner, p_resource, p_start_deadline_ms,
                greatest(t, p_scheduled_at) + p_start_deadline_ms * interval '1 millisecond', p_reruns_left,
                is_owed, is_backlog)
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
            SELECT l.resource, l.owner, l.token, l.acquired_at, l.expires_at
            INTO g.resource, g.owner, g.token, g.acquired_at, g.expires_at
            FROM distributed_locks l
            WHERE l.resource = r.resource AND l.owner = p_owner AND l.token = r.token;
            IF FOUND THEN
                g.outcome := 'granted';
                g.now := cronlatch_now_v1();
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
        c.reason := CASE WHEN is_backlog THEN 'catch_up' ELSE 'rerun' END;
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
        owner = NULL,
        finished_at = CASE WHEN c.state = 'skipped' THEN t END
    FROM cronlatch_held_v1(g) AS h
    WHERE id = p_run;
    RETURN c;
END $$;

-- Returns 'held' if the job has an active run under a different lock, because its `lock` setting changed or hosts
-- disagree about it. A run for the fleet and a run for one host exclude each other too, because `run_on` has changed.
-- This includes a run that is still stopping after a forced release. Otherwise all fields are NULL.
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
    RETURN a;
END $$;

-- Records a paused job's waiting runs and due requests as missed, and returns their number. Retries stay, as does
-- whatever overrides the pause. The run of a request gets the request's ID.
CREATE OR REPLACE FUNCTION cronlatch_close_waiting_v1(p_job text, p_now timestamptz) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    closed bigint;
    withdrawn bigint;
BEGIN
    UPDATE runs SET state = 'missed', reason = 'paused', finished_at = p_now
    WHERE job = p_job AND state = 'waiting' AND trigger <> 'retry' AND NOT cronlatch_overrides_pause_v1(origin);
    GET DIAGNOSTICS closed = ROW_COUNT;
    WITH due AS (
        UPDATE requests q SET done_at = p_now, outcome = 'missed'
        WHERE q.done_at IS NULL AND q.kind = 'start' AND q.job = p_job AND NOT q.even_if_paused
          AND coalesce(q.start_at, q.made_at) <= p_now AND NOT EXISTS (
              SELECT FROM runs r
              WHERE r.job = p_job AND r.scheduled_at = coalesce(q.start_at, q.made_at) AND r.origin = q.id::text OFFSET 0)
        RETURNING q.*)
    INSERT INTO runs (id, job, scheduled_at, target, origin, trigger, state, reason, created_at, finished_at, resource,
                      start_deadline_ms, start_by, owed)
    -- Runs are ordered and pruned by their UUIDv7, which the ID of a request need not be.
    SELECT (lpad(to_hex(floor(extract(epoch FROM p_now) * 1000)::bigint), 12, '0') || '7'
            || substr(gen_random_uuid()::text, 16))::uuid,
           p_job, coalesce(q.start_at, q.made_at),
           coalesce((SELECT w.target FROM job_progress w WHERE w.job = p_job AND w.target = q.host AND w.digest <> ''), ''),
           q.id::text, 'manual', 'missed', 'paused', p_now, p_now, 'job:' || p_job, 0, p_now, q.rerun_at IS NOT NULL
    FROM due q
    ON CONFLICT DO NOTHING;
    GET DIAGNOSTICS withdrawn = ROW_COUNT;
    RETURN closed + withdrawn;
END $$;

-- Applies the policy to a run that has just begun to wait. A pause closes it, an owed run gets its deadline, and a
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
    IF p_owed OR r.owed OR r.attempt > 1 THEN
        r.owed := true;
        until := greatest(r.start_by, coalesce(r.not_before, r.created_at) + p.owed_wait_ms * interval '1 millisecond');
        UPDATE runs SET owed = true, wait_until = until, start_by = until WHERE id = p_run;
    END IF;
    IF cronlatch_is_paused_v1(r.job, r.origin, r.trigger, p_due) THEN
        UPDATE runs SET state = 'missed', reason = 'paused', finished_at = t, wait_until = NULL WHERE id = p_run;
    ELSIF NOT r.owed THEN
        IF p.replaces THEN
            PERFORM cronlatch_supersede_v1(p_run, r.job, r.target, r.scheduled_at);
        END IF;
        UPDATE runs SET state = 'skipped', reason = 'already_waiting', finished_at = t, wait_until = NULL
        WHERE id = p_run AND cronlatch_other_waits_v1(p_run, r.job, r.target);
    END IF;
END $$;

-- Puts a waiting run that was refused its lock into the lock's queue, and records its first known holder. From then on,
-- a perishable run waits for the job's wait_for, if it has one.
CREATE OR REPLACE FUNCTION cronlatch_block_v1(r runs, p_lock text, p_slots integer, g cronlatch_grant_v1) RETURNS void
LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    t timestamptz := cronlatch_now_v1();
    is_new boolean := NOT EXISTS (SELECT FROM lock_waiters WHERE waiter = r.id);
BEGIN
    IF NOT is_new AND (r.held_lock IS NOT NULL OR g.owner IS NULL) THEN
        RETURN;
    END IF;
    PERFORM FROM runs WHERE id = r.id AND state = 'waiting' AND wait_until > t FOR UPDATE SKIP LOCKED;
    IF NOT FOUND THEN
        RETURN;
    END IF;
    UPDATE runs
    SET blocked_by = g.run, held_by = h.held_by, held_lock = h.held_lock, held_since = h.held_since,
        held_left_ms = h.held_left_ms
    FROM cronlatch_held_v1(g) AS h WHERE id = r.id AND runs.held_lock IS NULL;
    IF is_new THEN
        INSERT INTO lock_waiters (waiter, lock, since, seen_at, slots) VALUES (r.id, p_lock, t, t, p_slots)
        ON CONFLICT DO NOTHING;
        UPDATE runs SET wait_until = t + p.lock_wait_ms * interval '1 millisecond' FROM cronlatch_policy_v1(r.job) AS p
        WHERE id = r.id AND NOT owed AND p.lock_wait_ms IS NOT NULL;
    END IF;
END $$;

-- The commands and runs that wait for a lock. Only those that are present and ready can keep others waiting. A run is
-- not ready while its job is paused or still running.
CREATE OR REPLACE VIEW cronlatch_queue_v1 AS
SELECT w.lock, w.waiter, w.since, w.seen_at, w.slots, w.host, w.made_by, w.command, w.pid, r.job, r.scheduled_at,
       cronlatch_is_present_v1(w.seen_at, cronlatch_now_v1()) AS is_present,
       r.job IS NULL OR (cronlatch_other_run_v1(r.job, r.target, '')).outcome IS NULL AND (
           NOT EXISTS (SELECT FROM jobs j WHERE j.name = r.job AND j.paused
                       AND (j.paused_until IS NULL OR j.paused_until > cronlatch_now_v1()))
           OR r.trigger = 'retry' OR cronlatch_overrides_pause_v1(r.origin)) AS is_ready
FROM lock_waiters w
LEFT JOIN LATERAL (
    SELECT job, target, origin, scheduled_at, trigger FROM runs
    WHERE id = w.waiter AND state = 'waiting' AND wait_until > cronlatch_now_v1()
    OFFSET 0) AS r ON true
WHERE w.command IS NOT NULL OR r.job IS NOT NULL;

-- Queues the next attempt of a lost run, unless it has no reruns left or cancellation was requested. A run that was
-- lost during its retry delay keeps the rest of that delay.
CREATE OR REPLACE FUNCTION cronlatch_rerun_v2(p_lost uuid, p_rerun uuid) RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
    t timestamptz := cronlatch_now_v1();
BEGIN
    INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, reason, created_at, not_before,
                      wait_until, resource, start_deadline_ms, start_by, reruns_left, retries, backlog)
    SELECT p_rerun, r.job, r.scheduled_at, r.target, r.origin, r.attempt + 1, 'rerun', 'waiting', 'rerun', t,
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
    SELECT p_rerun, r.job, r.scheduled_at, r.target, r.origin, r.attempt + 1, 'rerun', 'waiting', 'rerun', t,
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

-- cronlatch_finish_v5, unless the caller has not looked up the downstream jobs of a success that may have some. It then
-- writes nothing and returns NULLs.
CREATE OR REPLACE FUNCTION cronlatch_finish_v6(
    p_run uuid, p_owner text, p_public_owner text, p_resource text, p_token bigint, p_state text,
    p_exit_code integer, p_signal integer, p_reason text, p_started_at timestamptz, p_finished_at timestamptz,
    p_output_tail text, p_cpu_ms bigint, p_memory_peak_kib bigint, p_rerun uuid, p_followers text, p_looked_up boolean,
    OUT recorded text, OUT lock text, OUT forced text, OUT followers text[], OUT followed uuid[]
) LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    IF p_state = 'succeeded' AND NOT p_looked_up
       AND EXISTS (SELECT FROM job_policies WHERE upstream = (SELECT job FROM runs WHERE id = p_run)) THEN
        RETURN;
    END IF;
    SELECT * INTO recorded, lock, forced, followers, followed
    FROM cronlatch_finish_v5(p_run, p_owner, p_public_owner, p_resource, p_token, p_state, p_exit_code, p_signal,
                             p_reason, p_started_at, p_finished_at, p_output_tail, p_cpu_ms, p_memory_peak_kib, p_rerun,
                             p_followers);
END $$;

-- Requeues a claimed run that never started, or cancels it if that was requested, and releases its lock.
-- Earlier daemons do not call cronlatch_give_back_v4, so the runs that are always owed become so here.
CREATE OR REPLACE FUNCTION cronlatch_give_back_v2(
    p_run uuid, p_owner text, p_public_owner text, p_resource text, p_token bigint, p_reason text
) RETURNS boolean LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    PERFORM FROM runs
    WHERE id = p_run AND owner = p_public_owner AND token = p_token AND state = 'claimed' FOR UPDATE;
    IF NOT FOUND THEN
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
            claimed_at = NULL, wait_until = start_by
        WHERE id = p_run;
    END IF;
    UPDATE distributed_locks SET expires_at = 'epoch', released_at = cronlatch_now_v1()
    WHERE resource = p_resource AND owner = p_owner AND token = p_token AND released_at IS NULL;
    PERFORM cronlatch_free_forced_v1(p_resource, p_token);
    IF p_reason IN ('draining', 'upgrading') OR (SELECT attempt > 1 FROM runs WHERE id = p_run) THEN
        PERFORM cronlatch_wait_v1(p_run, true, cronlatch_now_v1());
    END IF;
    RETURN true;
END $$;

-- cronlatch_give_back_v2, after which the run waits as the policy says. p_owed makes a perishable run owed.
-- A retry needs no advisory lock, and its caller may already have locked rows.
CREATE OR REPLACE FUNCTION cronlatch_give_back_v4(
    p_run uuid, p_owner text, p_public_owner text, p_resource text, p_token bigint, p_reason text, p_owed boolean
) RETURNS boolean LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(job)) FROM runs WHERE id = p_run AND trigger <> 'retry';
    IF NOT cronlatch_give_back_v2(p_run, p_owner, p_public_owner, p_resource, p_token, p_reason) THEN
        RETURN false;
    END IF;
    PERFORM cronlatch_wait_v1(p_run, p_owed, cronlatch_now_v1());
    RETURN true;
END $$;

-- Applies a catch-up plan: advances the watermark, records missed triggers and queues late runs. Returns false if the
-- job's runs, pause or watermark changed since the plan was made. Unless p_only_newest is set, the runs are owed.
CREATE OR REPLACE FUNCTION cronlatch_catch_up_v2(
    p_job text, p_target text, p_from timestamptz, p_through timestamptz, p_rows_since timestamptz,
    p_rows_seen bigint, p_only_newest boolean, p_kinds text[], p_reasons text[], p_ranges_from timestamptz[],
    p_ranges_to timestamptz[], p_counts bigint[], p_runs uuid[], p_scheduled_at timestamptz[], p_resources text[], p_not_before_ms bigint[],
    p_waits_ms bigint[], p_start_deadlines_ms bigint[], p_reruns_left integer[]
) RETURNS boolean LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    t timestamptz;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(p_job));
    t := cronlatch_now_v1();
    IF p_rows_seen <> (SELECT count(*) FROM runs
                       WHERE job = p_job AND scheduled_at > p_rows_since AND scheduled_at <= p_through
                         AND origin = 'schedule' AND target = p_target AND attempt = 1) THEN
        RETURN false;
    END IF;
    IF cardinality(p_runs) > 0 AND EXISTS (
        SELECT FROM jobs WHERE name = p_job AND paused AND (paused_until IS NULL OR paused_until > t)) THEN
        RETURN false;
    END IF;
    -- Runs scheduled in the future were written under a wrong clock and are ignored.
    IF p_only_newest AND EXISTS (
        SELECT FROM runs
        WHERE job = p_job AND target = p_target AND origin = 'schedule' AND attempt = 1
          AND scheduled_at > (SELECT max(l.at) FROM unnest(p_scheduled_at) AS l (at)) AND scheduled_at <= t) THEN
        RETURN false;
    END IF;
    UPDATE job_progress SET caught_up_through = p_through
    WHERE job = p_job AND target = p_target AND caught_up_through = p_from;
    IF NOT FOUND THEN
        RETURN false;
    END IF;
    INSERT INTO trigger_ranges (job, target, kind, reason, range_from, range_to, count, recorded_at)
    SELECT p_job, p_target, m.kind, m.reason, m.range_from, m.range_to, m.count, t
    FROM unnest(p_kinds, p_reasons, p_ranges_from, p_ranges_to, p_counts)
         AS m (kind, reason, range_from, range_to, count);
    INSERT INTO runs (id, job, scheduled_at, target, trigger, state, reason, created_at, not_before, wait_until,
                      resource, start_deadline_ms, start_by, reruns_left, owed, backlog)
    SELECT l.run, p_job, l.scheduled_at, p_target, 'catch_up', 'waiting', 'catch_up', t,
           t + l.not_before_ms * interval '1 millisecond', t + l.waits_ms * interval '1 millisecond', l.resource,
           l.start_deadline_ms, t + l.waits_ms * interval '1 millisecond', l.reruns_left,
           NOT p_only_newest, NOT p_only_newest
    FROM unnest(p_runs, p_scheduled_at, p_resources, p_not_before_ms, p_waits_ms, p_start_deadlines_ms, p_reruns_left)
         AS l (run, scheduled_at, resource, not_before_ms, waits_ms, start_deadline_ms, reruns_left)
    WHERE NOT EXISTS (
        SELECT FROM runs r
        WHERE r.job = p_job AND r.scheduled_at = l.scheduled_at AND r.target = p_target AND r.origin = 'schedule'
          AND r.attempt = 1
        -- Keeps this an index lookup for each late run instead of a join with the job's history.
        OFFSET 0)
    ON CONFLICT DO NOTHING;
    PERFORM cronlatch_wait_v1(l.run, false, t) FROM unnest(p_runs) AS l (run) WHERE p_only_newest;
    RETURN true;
END $$;

-- Queues the run of a downstream job once all its upstream jobs have succeeded for the scheduled time and target. It is
-- owed if one of those successes is a manual rerun or belongs to a backlog. When two upstream runs finish at once, each
-- records its success before this call, so the second to get the advisory lock sees both.
--
-- If the time has been rerun, pruning can make it unknown whether the job has run or an upstream job has succeeded. The
-- run is then recorded as missed.
CREATE OR REPLACE FUNCTION cronlatch_follow_v1(
    p_upstream uuid, p_scheduled_at timestamptz, p_target text, p_run uuid, p_job text, p_upstreams text[],
    p_resource text, p_start_deadline_ms bigint, p_reruns_left integer
) RETURNS void LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    t timestamptz;
    until timestamptz;
    u runs%ROWTYPE;
    upstream text;
    found_runs record;
    is_backlog boolean := false;
    is_pruned boolean := false;
BEGIN
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(p_job));
    t := cronlatch_now_v1();
    until := t + p_start_deadline_ms * interval '1 millisecond';
    IF EXISTS (SELECT FROM cronlatch_runs_for_v1(p_job, p_scheduled_at) r
               WHERE r.target = p_target AND (r.trigger = 'after' OR r.scheduled_at <> p_scheduled_at)) THEN
        RETURN;
    END IF;
    FOREACH upstream IN ARRAY p_upstreams LOOP
        SELECT bool_or(r.state = 'succeeded') AS has_succeeded,
               bool_or(r.state = 'succeeded' AND (r.backlog OR r.scheduled_at <> p_scheduled_at)) AS is_backlog
        INTO found_runs FROM cronlatch_runs_for_v1(upstream, p_scheduled_at) r WHERE r.target = p_target;
        IF found_runs.has_succeeded IS NULL
           AND EXISTS (SELECT FROM jobs WHERE name = upstream AND pruned_through >= p_scheduled_at) THEN
            is_pruned := true;
        ELSIF found_runs.has_succeeded IS NOT TRUE THEN
            RETURN;
        END IF;
        is_backlog := is_backlog OR found_runs.is_backlog IS TRUE;
    END LOOP;
    SELECT * INTO u FROM runs WHERE id = p_upstream;
    IF is_pruned OR EXISTS (SELECT FROM jobs WHERE name = p_job AND pruned_through >= p_scheduled_at) THEN
        IF EXISTS (SELECT FROM requests WHERE rerun_at = p_scheduled_at) THEN
            is_pruned := true;
        -- The job can only have run if this is not the upstream job's first success.
        ELSIF is_pruned OR ARRAY[p_upstream] <> ARRAY(
            SELECT r.id FROM cronlatch_runs_for_v1(u.job, p_scheduled_at) r
            WHERE r.target = p_target AND r.state = 'succeeded') THEN
            RETURN;
        END IF;
    END IF;
    INSERT INTO runs (id, job, scheduled_at, target, origin, trigger, state, reason, created_at, wait_until,
                      finished_at, resource, start_deadline_ms, start_by, reruns_left, backlog)
    VALUES (p_run, p_job, p_scheduled_at, p_target, p_upstream::text, 'after',
            CASE WHEN is_pruned THEN 'missed' ELSE 'waiting' END, CASE WHEN is_pruned THEN 'history_pruned' ELSE 'after' END,
            t, CASE WHEN NOT is_pruned THEN until END, CASE WHEN is_pruned THEN t END, p_resource, p_start_deadline_ms,
            until, p_reruns_left, is_backlog)
    ON CONFLICT DO NOTHING;
    PERFORM cronlatch_wait_v1(p_run, is_backlog, u.finished_at);
END $$;

-- Claims a waiting run and a slot of its lock if it is the run's turn. Otherwise the run joins the lock's queue, a
-- replacing run requests the cancellation of the holder, and the outcome is that of cronlatch_run_turn_v1. Safe to
-- repeat after a lost response. A run that waited for the lock gets a full start deadline from now on. A catch-up run
-- that starts late delays the rest of its plan (the runs with the same created_at) equally, which preserves their
-- spacing; its own not_before advances so that the delay is not counted twice if it is requeued.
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
BEGIN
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
        SELECT l.resource, l.owner, l.token, l.acquired_at, l.expires_at
        INTO g.resource, g.owner, g.token, g.acquired_at, g.expires_at
        FROM distributed_locks l
        WHERE l.resource = r.resource AND l.owner = p_owner AND l.token = r.token;
        IF FOUND THEN
            g.outcome := 'granted';
            g.now := cronlatch_now_v1();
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
       OR NOT cronlatch_is_for_host_v1(r.origin, p_host)
       OR cronlatch_is_drained_v1(p_host)
       OR EXISTS (SELECT FROM restores WHERE held_until IS NULL OR held_until > t)
       OR r.owed AND cronlatch_owes_older_v1(r.job, r.target, r.scheduled_at, p_host) THEN
        c.outcome := 'not_now';
        RETURN c;
    END IF;
    g := cronlatch_run_turn_v1(p_run, r.job, r.target, p_resource, p_slots, p_owner, p_expected_now);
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
