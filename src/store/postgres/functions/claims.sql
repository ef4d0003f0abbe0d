-- Claiming a trigger: the transaction that decides which host runs it.

-- Returns the 1-based positions of the given triggers that have no run yet. Each is a separate index lookup.
-- Every host calls this for the triggers of all others, so it is PL/pgSQL, which keeps its plan between calls.
CREATE OR REPLACE FUNCTION cronlatch_unclaimed(p_jobs text[], p_scheduled_at timestamptz[], p_targets text[], p_origins text[])
RETURNS TABLE (place bigint) LANGUAGE plpgsql STABLE
SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN QUERY
    SELECT i.place
    FROM unnest(p_jobs, p_scheduled_at, p_targets, p_origins)
         WITH ORDINALITY AS i (job, scheduled_at, target, origin, place)
    LEFT JOIN LATERAL (
        SELECT true AS is_there FROM runs r
        WHERE r.job = i.job AND r.scheduled_at = i.scheduled_at AND r.target = i.target AND r.origin = i.origin
          AND r.attempt = 1
        OFFSET 0
    ) AS r ON true
    WHERE r.is_there IS NULL
    ORDER BY i.place;
END $$;

-- cronlatch_claim for use in a batch. If another transaction holds the advisory lock of the job or its lock, or the
-- row of the free lock, it writes nothing and returns 'busy', so that one claim cannot delay the others. It does not
-- lock the row of an unexpired lease, which would obstruct the holder's renewals.
CREATE OR REPLACE FUNCTION cronlatch_claim_at_once(
    p_run uuid, p_job text, p_scheduled_at timestamptz, p_target text, p_origin text, p_attempt integer,
    p_trigger text, p_host text, p_instance uuid, p_owner text, p_public_owner text, p_resource text,
    p_ttl_ms bigint, p_expected_now timestamptz, p_give_up_at timestamptz, p_when_held text,
    p_wait_ms bigint, p_start_deadline_ms bigint, p_reruns_left integer, p_slots integer
) RETURNS cronlatch_claim LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    c cronlatch_claim;
BEGIN
    IF pg_try_advisory_xact_lock(1668246382, hashtext(p_job))
       AND (p_resource LIKE 'job:%' OR pg_try_advisory_xact_lock(1668246391, hashtext(p_resource))) THEN
        PERFORM FROM distributed_locks WHERE resource = p_resource AND expires_at <= cronlatch_now()
        FOR UPDATE NOWAIT;
        RETURN cronlatch_claim(
            p_run, p_job, p_scheduled_at, p_target, p_origin, p_attempt, p_trigger, p_host, p_instance, p_owner,
            p_public_owner, p_resource, p_ttl_ms, p_expected_now, p_give_up_at, p_when_held, p_wait_ms,
            p_start_deadline_ms, p_reruns_left, p_slots);
    END IF;
    c.outcome := 'busy';
    RETURN c;
EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
    c.outcome := 'busy';
    RETURN c;
END $$;

-- Inserts the run for a trigger and acquires a slot of its lock. If none is free, p_when_held decides whether the run is
-- skipped, waits or replaces the holder. Safe to repeat after a lost response. This is a function because a single
-- statement could neither see the winner's row nor update the row that it inserted. A p_slots of 0 asks for all slots.
CREATE OR REPLACE FUNCTION cronlatch_claim(
    p_run uuid, p_job text, p_scheduled_at timestamptz, p_target text, p_origin text, p_attempt integer,
    p_trigger text, p_host text, p_instance uuid, p_owner text, p_public_owner text, p_resource text,
    p_ttl_ms bigint, p_expected_now timestamptz, p_give_up_at timestamptz, p_when_held text,
    p_wait_ms bigint, p_start_deadline_ms bigint, p_reruns_left integer, p_slots integer
) RETURNS cronlatch_claim LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    c cronlatch_claim;
    g cronlatch_grant;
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
    t timestamptz := cronlatch_now();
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
    t := cronlatch_now();
    SELECT * INTO r FROM runs
    WHERE job = p_job AND scheduled_at = p_scheduled_at AND target = p_target AND origin = p_origin
      AND attempt = p_attempt;
    IF NOT FOUND THEN
        -- Read after the run: pruning deletes the run and advances pruned_through in one commit, so one of the two
        -- reads shows that the trigger has run.
        SELECT jobs.pruned_through, w.caught_up_through, w.start_delay_ms
        INTO j FROM jobs LEFT JOIN job_progress w ON w.job = jobs.name AND w.target = p_target
        WHERE jobs.name = p_job;
        SELECT * INTO q FROM requests WHERE id = cronlatch_request_of(p_origin);
        p := cronlatch_policy(p_job);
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
        IF cronlatch_is_paused(p_job, p_origin, p_trigger, p_scheduled_at
               + CASE WHEN p_origin = 'schedule' THEN coalesce(j.start_delay_ms, p.start_delay_ms) ELSE 0 END
               * interval '1 millisecond') THEN
            IF q.rerun_at IS NULL OR cronlatch_is_closed(p_job, p_scheduled_at) THEN
                -- The claim is early, and the pause may end by the scheduled time.
                c.outcome := CASE WHEN p_scheduled_at > t THEN 'too_early' ELSE 'paused' END;
                c.early_ms := extract(epoch FROM p_scheduled_at - t) * 1000;
                RETURN c;
            END IF;
            -- A manual rerun is owed, so a window only holds it.
            is_held := cronlatch_is_paused(p_job, p_origin, p_trigger, t);
        END IF;
        IF cronlatch_is_drained(p_host) THEN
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
        g := cronlatch_run_turn(p_run, p_job, p_target, p_resource, p_slots, p_owner, p_expected_now, p_host);
        IF p_origin = 'schedule' AND g.outcome <> 'free' THEN
            behind_until := cronlatch_behind_backfill(p_job, p_target, p_resource, p_slots);
        END IF;
        is_backlog := behind_until IS NOT NULL OR p_origin = 'schedule' AND p.max_backlog > 0
            AND cronlatch_joins_backlog(p_job, p_target, p.max_backlog);
        is_owed := is_backlog OR q.rerun_at IS NOT NULL;
        is_behind := is_held OR is_owed AND cronlatch_owes_older(p_job, p_target, p_scheduled_at, p_trigger, p_host);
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
           AND (p_when_held <> 'wait' OR cronlatch_other_waits(p_run, p_job, p_target)) THEN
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
            g := cronlatch_repeat_grant(r.resource, p_owner, r.token);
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
        g := cronlatch_grant_turn(p_run, p_resource, p_slots, g.resource, p_owner, p_ttl_ms, p_expected_now);
    ELSE
        g.outcome := CASE WHEN g.owner IS NOT NULL THEN 'held' END;
    END IF;
    c.lock := g;
    IF g.outcome = 'granted' THEN
        UPDATE runs SET resource = g.resource, token = g.token, claimed_at = g.acquired_at, taken_from = g.prev_token
        WHERE id = p_run;
        IF is_exclusive THEN
            PERFORM cronlatch_mark_exclusive(p_run, g);
        END IF;
        IF p_when_held = 'replace' AND NOT is_owed THEN
            PERFORM cronlatch_supersede(p_run, p_job, p_target, p_scheduled_at);
        END IF;
        c.outcome := 'granted';
        RETURN c;
    END IF;

    c.outcome := 'held';
    t := cronlatch_now();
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
            WHEN 'replace' THEN cronlatch_replace(p_run, p_job, p_target, p_scheduled_at, p_host, g.run)
            ELSE 'lock_held' END;
        c.state := CASE WHEN p_when_held = 'wait' OR c.reason = 'replacing' THEN 'waiting' ELSE 'skipped' END;
        IF c.reason = 'replacing' THEN
            PERFORM cronlatch_supersede(p_run, p_job, p_target, p_scheduled_at);
        ELSIF c.state = 'waiting' AND cronlatch_other_waits(p_run, p_job, p_target) THEN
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
    FROM cronlatch_held(g) AS h
    WHERE id = p_run;
    RETURN c;
END $$;

-- Whether a host is drained. The shared advisory lock lasts until the claim commits; cronlatch_drain waits for it.
CREATE OR REPLACE FUNCTION cronlatch_is_drained(p_host text) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
    PERFORM pg_advisory_xact_lock_shared(1668246383, hashtext(p_host));
    RETURN EXISTS (SELECT FROM host_drains WHERE host = p_host AND drained_to IS NULL);
END $$;

-- Drains a host, keeping the start time of an existing drain. It waits for the host's claims in progress, so the host
-- gains no runs after this commits.
CREATE OR REPLACE FUNCTION cronlatch_drain(
    p_host text, p_by text, p_reason text, OUT since timestamptz, OUT was_drained boolean
) LANGUAGE plpgsql AS $$
BEGIN
    PERFORM pg_advisory_xact_lock(1668246383, hashtext(p_host));
    UPDATE host_drains d SET made_by = p_by, reason = coalesce(p_reason, d.reason)
    WHERE d.host = p_host AND d.drained_to IS NULL
    RETURNING d.drained_from INTO since;
    was_drained := FOUND;
    IF NOT was_drained THEN
        since := cronlatch_now();
        INSERT INTO host_drains (host, made_by, reason, drained_from) VALUES (p_host, p_by, p_reason, since);
        DELETE FROM host_drains d WHERE d.drained_to < since - interval '90 days';
    END IF;
END $$;

-- Whether a host's own copy of a job has the shared lock because of `run_on = "one"`. See `excludes!` in
-- src/store/predicates.rs.
CREATE OR REPLACE FUNCTION cronlatch_is_former_copy(p_job text, p_target text, p_lock text) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    IF strpos(p_lock || '#', '@' || p_target || '#') > 0 THEN
        RETURN false;
    END IF;
    RETURN EXISTS (SELECT FROM job_progress WHERE job = p_job AND target = '') AND NOT EXISTS (
        SELECT FROM job_policies p WHERE p.job = p_job AND p.cluster_lock AND p.digest = coalesce((
            SELECT d.digest FROM hosts h JOIN job_definitions d ON d.instance = h.instance AND d.job = p_job
            WHERE h.name = p_target AND h.started_at <= cronlatch_now()
            ORDER BY h.started_at DESC, h.instance LIMIT 1), p.digest));
END $$;

-- Whether two runs of a job, each given by its target and its lock or slot, must not be active together.
CREATE OR REPLACE FUNCTION cronlatch_excludes(
    p_job text, p_target text, p_lock text, p_other_target text, p_other_lock text
) RETURNS boolean LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN p_other_target IN (p_target, '') OR p_target = ''
        OR cronlatch_is_former_copy(p_job, p_target, p_lock)
        OR cronlatch_is_former_copy(p_job, p_other_target, p_other_lock);
END $$;

-- Returns 'held' if the job has an active run that excludes one for p_target under p_lock, and that does not hold
-- p_except. It can have another lock because `lock` or `run_on` has changed, or hosts disagree about it. This includes a
-- run that is still stopping after a forced release, and one whose cleanup is owed. Otherwise all fields are NULL.
CREATE OR REPLACE FUNCTION cronlatch_other_run(
    p_job text, p_target text, p_lock text, p_except text
) RETURNS cronlatch_grant LANGUAGE plpgsql AS $$
DECLARE
    a cronlatch_grant;
BEGIN
    SELECT 'held', l.resource, l.owner, l.token, l.acquired_at, l.expires_at, cronlatch_now(), o.id
    INTO a.outcome, a.resource, a.owner, a.token, a.acquired_at, a.expires_at, a.now, a.run
    FROM runs o JOIN distributed_locks l ON l.resource = o.resource
    WHERE o.job = p_job AND o.state IN ('claimed', 'running')
      AND cronlatch_excludes(p_job, p_target, p_lock, o.target, o.resource)
      AND o.resource <> p_except AND l.released_at IS NULL AND l.expires_at > cronlatch_now()
      AND (l.token = o.token OR EXISTS (
          SELECT FROM forced_releases f WHERE f.token = l.token AND f.from_token = o.token))
    LIMIT 1;
    IF NOT FOUND AND EXISTS (SELECT FROM cleanups WHERE job = p_job) THEN
        SELECT 'held', c.resource, c.owner, c.token, c.created_at, t, t
        INTO a.outcome, a.resource, a.owner, a.token, a.acquired_at, a.expires_at, a.now
        FROM cronlatch_owed_cleanups c, cronlatch_now() AS t
        WHERE c.job = p_job AND cronlatch_excludes(p_job, p_target, p_lock, c.target, c.resource)
          AND c.resource <> p_except
        LIMIT 1;
    END IF;
    RETURN a;
END $$;

-- Decides what happens to a blocked trigger that is configured to replace the holder: 'lock_held' if the holder is not
-- a run of the same job, 'superseded' if a newer trigger is running or waiting, otherwise 'replacing', with a request
-- to cancel the holder. A waiting retry is cancelled at once. It does not lock the holder's row, because a claim must not
-- wait for another run. If the holder finishes or retries meanwhile, the next call finds the lock free or requests
-- cancellation again.
CREATE OR REPLACE FUNCTION cronlatch_replace(
    p_run uuid, p_job text, p_target text, p_scheduled_at timestamptz, p_host text, p_holder uuid
) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    h runs%ROWTYPE;
BEGIN
    SELECT * INTO h FROM runs WHERE id = p_holder AND job = p_job AND target = p_target;
    IF NOT FOUND AND p_holder IS NULL THEN
        -- Or a run whose lock was taken away, and which stops.
        SELECT r.* INTO h
        FROM runs r JOIN forced_releases f ON f.resource = r.resource AND f.from_token = r.token
        JOIN distributed_locks l ON l.resource = f.resource AND l.token = f.token
        WHERE r.job = p_job AND r.target = p_target AND r.state IN ('claimed', 'running')
          AND l.released_at IS NULL AND l.expires_at > cronlatch_now()
        LIMIT 1;
    END IF;
    IF h.id IS NULL THEN
        RETURN 'lock_held';
    END IF;
    IF h.scheduled_at > p_scheduled_at OR EXISTS (
        SELECT FROM runs WHERE job = p_job AND target = p_target AND state = 'waiting' AND reason = 'replacing'
        AND scheduled_at > p_scheduled_at) THEN
        RETURN 'superseded';
    END IF;
    IF h.state = 'waiting' THEN
        UPDATE runs SET state = 'cancelled', reason = 'replaced', finished_at = cronlatch_now()
        WHERE id IN (SELECT id FROM runs WHERE id = h.id AND state = 'waiting' FOR UPDATE SKIP LOCKED);
        RETURN 'replacing';
    END IF;
    -- The holder's row is not locked: it belongs to its host, and a claim waits for no other run's row. If
    -- it just ends, or is just tried again, the next look finds it free or asks anew.
    INSERT INTO requests (id, kind, job, run, made_by, made_at, replaced_by)
    SELECT gen_random_uuid(), 'cancel', p_job, h.id, p_host, cronlatch_now(), p_run
    WHERE NOT EXISTS (SELECT FROM requests WHERE run = h.id AND kind = 'cancel')
    ON CONFLICT DO NOTHING;
    RETURN 'replacing';
END $$;

-- Skips the job's perishable waiting runs that are older than a replacing trigger. A locked row is ignored because it is
-- already being closed, possibly by a late success that would in turn wait for the lock row that this transaction holds.
CREATE OR REPLACE FUNCTION cronlatch_supersede(
    p_run uuid, p_job text, p_target text, p_scheduled_at timestamptz
) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    UPDATE runs SET state = 'skipped', reason = 'superseded', blocked_by = p_run, finished_at = cronlatch_now()
    WHERE id IN (
        SELECT id FROM runs
        WHERE job = p_job AND target = p_target AND state = 'waiting' AND id <> p_run
          AND NOT owed AND (reason = 'replacing' AND scheduled_at = p_scheduled_at
                            OR scheduled_at + interval '0' < p_scheduled_at)
        FOR UPDATE SKIP LOCKED);
END $$;

-- Converts a 'held' result into the runs.held_* columns, without the secret part of the owner (HOST/INSTANCE/SECRET).
-- Returns NULLs for any other result.
CREATE OR REPLACE FUNCTION cronlatch_held(
    g cronlatch_grant, OUT held_by text, OUT held_lock text, OUT held_since timestamptz, OUT held_left_ms bigint
) LANGUAGE plpgsql AS $$
BEGIN
    IF g.outcome = 'held' THEN
        held_by := regexp_replace(g.owner, '^([^/]*/[0-9a-fA-F-]{36})/[0-9a-fA-F-]{36}$', '\1');
        held_lock := g.resource;
        held_since := g.acquired_at;
        held_left_ms := greatest(0, extract(epoch FROM g.expires_at - g.now) * 1000);
    END IF;
END $$;
