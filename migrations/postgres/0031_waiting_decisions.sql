-- Whether a waiting run has a place in the queue of a lock, and whether a window or a blackout holds it.
ALTER TABLE runs ADD COLUMN is_queued boolean NOT NULL DEFAULT false, ADD COLUMN is_held boolean NOT NULL DEFAULT false;

-- With these, neither a claim nor a poll reads more than the head of a queue.
DROP INDEX runs_open_by_job, runs_open_by_resource;
CREATE INDEX runs_open_by_job ON runs (job, state, target, owed, is_held, scheduled_at)
    WHERE state IN ('waiting', 'claimed', 'running');
CREATE INDEX runs_open_by_resource ON runs (resource, state) WHERE state IN ('waiting', 'claimed', 'running');
CREATE INDEX runs_unqueued ON runs (job) WHERE state = 'waiting' AND NOT is_queued;
CREATE INDEX runs_waiting_by_deadline ON runs (wait_until) WHERE state = 'waiting';

ALTER TABLE pauses ADD COLUMN holds_from timestamptz;

ALTER TABLE job_policies ADD COLUMN same_host boolean NOT NULL DEFAULT false;

-- The earlier schedules of each job and target. The last one is in job_progress until the next registration.
CREATE TABLE former_schedules (
    job           text        NOT NULL,
    target        text        NOT NULL,
    -- NULL if the job was disabled.
    schedule      text,
    -- NULL if it was the job's first.
    applied_from  timestamptz,
    applied_until timestamptz NOT NULL,
    PRIMARY KEY (job, target, applied_until)
);

-- Restricted roles keep working without a new run of postgresql-roles.sql.
DO $$
DECLARE
    granted record;
BEGIN
    FOR granted IN
        SELECT a.privilege_type, CASE WHEN a.grantee = 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END AS grantee
        FROM pg_class c, aclexplode(coalesce(c.relacl, acldefault('r', c.relowner))) AS a
        WHERE c.oid = 'runs'::regclass AND a.privilege_type IN ('SELECT', 'INSERT', 'DELETE')
    LOOP
        EXECUTE format('GRANT %s ON former_schedules TO %s', granted.privilege_type, granted.grantee);
    END LOOP;
END $$;

-- Queues a rerun for each time and target that has no open run or request and, unless p_repeats, no success. Returns
-- those that it queued. The requests get consecutive times that end now, which makes the runs start in the given order.
CREATE OR REPLACE FUNCTION cronlatch_backfill_v2(
    p_job text, p_by text, p_reason text, p_even_if_paused boolean, p_repeats boolean, p_requests uuid[], p_runs uuid[],
    p_times timestamptz[], p_targets text[], p_originals uuid[], p_hosts text[]
) RETURNS TABLE (rerun_at timestamptz, host text) LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    t timestamptz;
    p job_policies := cronlatch_policy_v1(p_job);
    until timestamptz;
BEGIN
    PERFORM set_config('lock_timeout', '2s', true);
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(p_job));
    t := cronlatch_now_v1();
    until := t + p.owed_wait_ms * interval '1 millisecond';
    RETURN QUERY
    WITH wanted AS MATERIALIZED (
        SELECT i.*, t - (cardinality(p_times) - i.place) * interval '1 millisecond' AS made_at
        FROM unnest(p_requests, p_runs, p_times, p_targets, p_originals, p_hosts)
             WITH ORDINALITY AS i (request, run, at, target, original, host, place)
        WHERE NOT EXISTS (
            SELECT FROM cronlatch_runs_for_v1(p_job, i.at) r
            WHERE r.target = i.target
              AND (r.state IN ('waiting', 'claimed', 'running') OR r.state = 'succeeded' AND NOT p_repeats))
          AND NOT EXISTS (
            SELECT FROM requests q
            WHERE q.rerun_at = i.at AND q.job = p_job AND q.done_at IS NULL AND i.target IN ('', q.host) OFFSET 0)
    ), queued AS (
        INSERT INTO runs (id, job, scheduled_at, target, origin, trigger, state, reason, created_at, wait_until, resource,
                          start_deadline_ms, start_by, reruns_left, owed, backlog)
        SELECT w.run, p_job, w.made_at, w.target, w.request::text, 'manual', 'waiting', 'rerun', t, until,
               coalesce(p.resource, 'job:' || p_job)
                   || CASE WHEN w.target = '' OR p.cluster_lock THEN '' ELSE '@' || w.target END,
               coalesce(p.start_deadline_ms, 300000), until, coalesce(p.reruns_left, 0), true, true
        FROM wanted w
    )
    INSERT INTO requests AS q (id, kind, job, host, made_by, made_at, reason, even_if_paused, rerun_of, rerun_at, done_at,
                               outcome, is_backfill)
    SELECT w.request, 'start', p_job, nullif(w.host, ''), p_by, w.made_at, p_reason, p_even_if_paused, w.original, w.at,
           t, 'claimed', true
    FROM wanted w
    RETURNING q.rerun_at, q.host;
END $$;

-- Returns the `backfill_until` of a blocked trigger that would have started without a backfill. Otherwise NULL.
--
-- In its way can be a run of the backfill, one downstream of it, or one that it has held up, of the same job or with the
-- same lock. Without the backfill, a run that it has held up would have started when it was created, so it counts as an
-- ordinary holder for as long as its job's last run took. The hour and the count bound what is left. After a change of
-- `run_on`, an active run with the old target is in the way too. Without p_slots, the daemons' setting applies.
CREATE OR REPLACE FUNCTION cronlatch_behind_backfill_v2(p_job text, p_target text, p_lock text, p_slots integer)
RETURNS timestamptz LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    t timestamptz := cronlatch_now_v1();
    found_runs record;
BEGIN
    SELECT max(o.until) AS until, count(o.backfill_until) FILTER (WHERE o.is_own) AS held_up,
           array_agg(o.token) FILTER (WHERE o.until IS NOT NULL AND o.token IS NOT NULL) AS tokens,
           bool_or(o.is_own AND (o.would_run OR o.until IS NULL AND (o.state <> 'waiting' OR o.trigger = 'retry')))
               AS blocks_itself,
           count(DISTINCT o.job) FILTER (WHERE o.would_run) AS would_hold
    INTO found_runs FROM (
        SELECT r.job, r.state, r.trigger, r.token, r.backfill_until,
               r.job = p_job AND (r.target = p_target OR r.state <> 'waiting' AND '' IN (r.target, p_target)) AS is_own,
               CASE WHEN NOT r.backlog THEN NULL
                    -- A run that got its lock at once was not held up.
                    WHEN r.backfill_until > t
                    THEN CASE WHEN coalesce(r.claimed_at > r.created_at + interval '2 seconds', true)
                              THEN r.backfill_until END
                    WHEN EXISTS (SELECT FROM requests q WHERE q.id = cronlatch_request_of_v1(r.origin) AND q.is_backfill
                                 OFFSET 0)
                         OR r.origin <> 'schedule'
                            AND EXISTS (SELECT FROM requests q WHERE q.rerun_at = r.scheduled_at AND q.is_backfill OFFSET 0)
                    THEN coalesce(r.backfill_until, t + interval '1 hour') END AS until,
               r.backfill_until > t AND coalesce(r.claimed_at > r.created_at + interval '2 seconds', true)
               AND NOT EXISTS (SELECT FROM requests q WHERE q.rerun_at = r.scheduled_at AND q.is_backfill OFFSET 0)
               AND EXISTS (
                   SELECT FROM jobs j JOIN runs e ON e.job = j.name AND e.scheduled_at = j.last_run_at
                   WHERE j.name = r.job AND r.created_at + (e.finished_at - e.started_at) > t OFFSET 0) AS would_run
        FROM runs r
        WHERE r.state IN ('waiting', 'claimed', 'running')
          AND (r.job = p_job AND (r.target = p_target OR r.state <> 'waiting' AND '' IN (r.target, p_target))
               OR r.resource = p_lock OR starts_with(r.resource, p_lock || '#slot'))
        OFFSET 0) AS o;
    IF found_runs.until IS NULL OR found_runs.held_up >= 1000 OR found_runs.blocks_itself
       OR EXISTS (SELECT FROM cronlatch_owed_cleanups_v1 WHERE job = p_job AND target = p_target) THEN
        RETURN NULL;
    END IF;
    RETURN (
        SELECT CASE WHEN count(*) + found_runs.would_hold < least(
            min(s.slots), coalesce(p_slots, (SELECT min(m.slots) FROM lock_limits m WHERE m.lock = p_lock), 1))
            THEN found_runs.until END
        FROM (SELECT p_lock UNION SELECT s.resource FROM lock_slots s WHERE s.lock = p_lock) AS n (resource)
        JOIN distributed_locks l ON l.resource = n.resource AND l.released_at IS NULL AND l.expires_at > t
        LEFT JOIN lock_slots s ON s.resource = l.resource AND s.token = l.token
        WHERE l.token <> ALL (coalesce(found_runs.tokens, '{}')));
END $$;

-- Whether a pause closes work that has been due since p_due. A window or a planned pause may hold it instead.
CREATE OR REPLACE FUNCTION cronlatch_is_closed_v1(p_job text, p_due timestamptz) RETURNS boolean LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    t timestamptz := cronlatch_now_v1();
BEGIN
    RETURN EXISTS (
        SELECT FROM pauses u JOIN jobs j ON j.name = u.job
        WHERE u.job = p_job AND coalesce(u.holds_from > greatest(u.paused_from, p_due), true)
          AND (u.paused_until > p_due AND u.paused_until <= t
               OR u.paused_from = j.paused_at AND j.paused AND (j.paused_until IS NULL OR j.paused_until > t)));
END $$;

-- Whether a host may take a run of this job and origin. It may not if the run was requested for another, or if the job
-- has `same_host` and its upstream run was on another.
CREATE OR REPLACE FUNCTION cronlatch_is_for_host_v2(p_job text, p_origin text, p_host text) RETURNS boolean
LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    cause uuid := cronlatch_request_of_v1(p_origin);
BEGIN
    IF cause IS NULL THEN
        RETURN true;
    ELSIF EXISTS (SELECT FROM runs WHERE id = cause AND host <> p_host) THEN
        RETURN (cronlatch_policy_v1(p_job)).same_host IS NOT TRUE;
    END IF;
    RETURN NOT EXISTS (SELECT FROM requests WHERE id = cause AND host <> p_host);
END $$;

-- Returns 'held' with the job's oldest waiting retry that p_host may take, or any host if that is empty. Like a retry that
-- keeps its lock, it blocks the job's perishable runs. Otherwise all fields are NULL.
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
      AND o.wait_until + interval '0' > t AND (p_host = '' OR cronlatch_is_for_host_v2(o.job, o.origin, p_host))
    ORDER BY o.created_at LIMIT 1;
    RETURN a;
END $$;

-- cronlatch_turn_v1 for a run, which is 'held' while its job is active in another slot or under another lock. Unless
-- p_host is NULL, as it is for an owed run, a waiting retry that this host may take blocks the run too.
CREATE OR REPLACE FUNCTION cronlatch_run_turn_v2(
    p_run uuid, p_job text, p_target text, p_lock text, p_slots integer, p_owner text, p_expected_now timestamptz,
    p_host text
) RETURNS cronlatch_grant_v1 LANGUAGE plpgsql AS $$
DECLARE
    g cronlatch_grant_v1 := cronlatch_other_run_v1(p_job, p_target, CASE WHEN p_slots > 1 THEN '' ELSE p_lock END);
BEGIN
    IF g.outcome IS NULL AND p_host IS NOT NULL THEN
        g := cronlatch_waiting_retry_v1(p_job, p_target, p_host);
    END IF;
    IF g.outcome IS NULL THEN
        g := cronlatch_turn_v1(p_lock, p_slots, p_run, p_owner, p_expected_now);
    END IF;
    RETURN g;
END $$;

-- Whether an older owed run of the job must start first. One that is for another host does not count. Nor does a held
-- one for a manual run or a retry, which can start during a hold.
CREATE OR REPLACE FUNCTION cronlatch_owes_older_v2(
    p_job text, p_target text, p_scheduled_at timestamptz, p_trigger text, p_host text
) RETURNS boolean LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off AS $$
BEGIN
    RETURN EXISTS (
        SELECT FROM unnest(ARRAY[false, p_trigger NOT IN ('manual', 'retry')]) AS k (is_held) CROSS JOIN LATERAL (
            SELECT o.scheduled_at FROM runs o
            WHERE o.job = p_job AND o.state = 'waiting' AND o.target = p_target AND o.owed AND o.is_held = k.is_held
              -- The expression keeps the planner from choosing the index of deadlines.
              AND o.wait_until + interval '0' > cronlatch_now_v1() AND cronlatch_is_for_host_v2(o.job, o.origin, p_host)
            ORDER BY o.scheduled_at LIMIT 1) AS oldest
        WHERE oldest.scheduled_at < p_scheduled_at);
END $$;

-- Decides what happens to a blocked trigger that is configured to replace the holder: 'lock_held' if the holder is not
-- a run of the same job, 'superseded' if a newer trigger is running or waiting, otherwise 'replacing', with a request
-- to cancel the holder. A waiting retry is cancelled at once. It does not lock the holder's row, because a claim must not
-- wait for another run. If the holder finishes or retries meanwhile, the next call finds the lock free or requests
-- cancellation again.
CREATE OR REPLACE FUNCTION cronlatch_replace_v1(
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
          AND l.released_at IS NULL AND l.expires_at > cronlatch_now_v1()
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
        UPDATE runs SET state = 'cancelled', reason = 'replaced', finished_at = cronlatch_now_v1()
        WHERE id IN (SELECT id FROM runs WHERE id = h.id AND state = 'waiting' FOR UPDATE SKIP LOCKED);
        RETURN 'replacing';
    END IF;
    -- The holder's row is not locked: it belongs to its host, and a claim waits for no other run's row. If
    -- it just ends, or is just tried again, the next look finds it free or asks anew.
    INSERT INTO requests (id, kind, job, run, made_by, made_at, replaced_by)
    SELECT gen_random_uuid(), 'cancel', p_job, h.id, p_host, cronlatch_now_v1(), p_run
    WHERE NOT EXISTS (SELECT FROM requests WHERE run = h.id AND kind = 'cancel')
    ON CONFLICT DO NOTHING;
    RETURN 'replacing';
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

-- Records a paused job's due requests as missed, and returns their number. Those that override the pause stay, and so do
-- the reruns that it only holds.
CREATE OR REPLACE FUNCTION cronlatch_close_requests_v1(p_job text, p_now timestamptz) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    closed bigint;
BEGIN
    WITH due AS (
        UPDATE requests q SET done_at = p_now, outcome = 'missed'
        WHERE q.done_at IS NULL AND q.kind = 'start' AND q.job = p_job AND NOT q.even_if_paused
          AND (q.rerun_at IS NULL OR cronlatch_is_closed_v1(p_job, coalesce(q.start_at, q.made_at)))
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
    GET DIAGNOSTICS closed = ROW_COUNT;
    RETURN closed;
END $$;

-- Pauses a job, or updates its current pause. The job's advisory lock orders this with claims, so none of them takes a
-- waiting run afterwards. The caller decides on those runs.
CREATE OR REPLACE FUNCTION cronlatch_pause_v3(
    p_job text, p_by text, p_reason text, p_until timestamptz,
    OUT outcome text, OUT paused_from timestamptz, OUT closed bigint
) LANGUAGE plpgsql AS $$
DECLARE
    t timestamptz;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(p_job));
    t := cronlatch_now_v1();
    IF p_until <= t THEN
        outcome := 'over';
        RETURN;
    END IF;
    UPDATE jobs
    SET paused = true, paused_by = p_by, paused_reason = p_reason, paused_until = p_until,
        paused_at = CASE WHEN paused AND (paused_until IS NULL OR paused_until > t) THEN coalesce(paused_at, t) ELSE t END
    WHERE name = p_job RETURNING paused_at INTO paused_from;
    IF NOT FOUND THEN
        outcome := 'unknown';
        RETURN;
    END IF;
    UPDATE pauses u SET holds_from = p_until WHERE u.job = p_job AND u.paused_from = cronlatch_pause_v3.paused_from;
    closed := cronlatch_close_requests_v1(p_job, t);
    outcome := 'paused';
END $$;

-- Ends a pause and closes the requests that became due during it. Clearing `paused` guards against a backward clock step.
CREATE OR REPLACE FUNCTION cronlatch_resume_v2(
    p_job text, OUT outcome text, OUT paused_from timestamptz, OUT closed bigint
) LANGUAGE plpgsql AS $$
DECLARE
    j jobs%ROWTYPE;
    t timestamptz;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(p_job));
    SELECT * INTO j FROM jobs WHERE name = p_job FOR NO KEY UPDATE;
    IF NOT FOUND THEN
        outcome := 'unknown';
        RETURN;
    END IF;
    t := cronlatch_now_v1();
    IF NOT j.paused OR j.paused_until <= t THEN
        outcome := 'not_paused';
        RETURN;
    END IF;
    closed := cronlatch_close_requests_v1(p_job, t);
    -- Not paused any more either if the clock steps back.
    UPDATE jobs SET paused = false, paused_at = coalesce(paused_at, t), paused_until = t
    WHERE name = p_job RETURNING paused_at INTO paused_from;
    outcome := 'resumed';
END $$;

-- Applies a job's earliest due window, and returns the number of requests that it closed. The locks order this with
-- claims and with a change of the window.
CREATE OR REPLACE FUNCTION cronlatch_apply_pause_window_v2(p_job text) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    t timestamptz;
    v record;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(p_job));
    PERFORM FROM jobs WHERE name = p_job FOR NO KEY UPDATE;
    PERFORM FROM pause_windows WHERE job = p_job FOR UPDATE;
    t := cronlatch_now_v1();
    SELECT * INTO v FROM cronlatch_job_pauses_v1 WHERE name = p_job AND due_at IS NOT NULL;
    IF NOT FOUND THEN
        RETURN 0;
    END IF;
    -- A pause that begins as a window holds owed work. One that the window only extends keeps its row.
    INSERT INTO pauses (job, paused_from, paused_until, holds_from) VALUES (p_job, v.paused_at, v.paused_until, v.paused_at)
    ON CONFLICT DO NOTHING;
    UPDATE jobs
    SET paused = v.paused, paused_at = v.paused_at, paused_until = v.paused_until, paused_by = v.paused_by,
        paused_reason = v.paused_reason, windows_applied = windows_applied + 1
    WHERE name = p_job;
    UPDATE pause_windows SET is_applied = true WHERE job = p_job AND starts_at = v.due_at;
    RETURN CASE WHEN v.paused_until < t THEN 0 ELSE cronlatch_close_requests_v1(p_job, t) END;
END $$;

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
    FROM cronlatch_held_v1(g) AS h WHERE id = r.id AND runs.held_lock IS NULL;
    UPDATE runs SET is_queued = true WHERE id = r.id AND NOT is_queued;
    IF is_new THEN
        INSERT INTO lock_waiters (waiter, lock, since, seen_at, slots) VALUES (r.id, p_lock, t, t, p_slots)
        ON CONFLICT DO NOTHING;
        UPDATE runs SET wait_until = t + p.lock_wait_ms * interval '1 millisecond' FROM cronlatch_policy_v1(r.job) AS p
        WHERE id = r.id AND NOT owed AND p.lock_wait_ms IS NOT NULL;
    END IF;
END $$;

-- Ranks a finished run by what it says about its job: 2 for a success, 1 for a problem, 0 if it is excused. This is
-- Verdict::of in trigger/outcome.rs.
CREATE OR REPLACE FUNCTION cronlatch_rank_v1(p_state text, p_reason text) RETURNS integer LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN p_state = 'succeeded' THEN 2
                WHEN p_state IN ('failed', 'lost') OR p_state = 'cancelled' AND p_reason LIKE 'drained%'
                     OR p_state = 'missed' AND coalesce(p_reason, '') NOT IN ('superseded', 'paused', 'blackout', 'disabled')
                THEN 1
                ELSE 0 END
$$;

-- Whether a waiting run could start if it had its lock. It could not while its job is paused or still running, nor if it
-- is perishable and a retry of its job waits.
CREATE OR REPLACE FUNCTION cronlatch_is_ready_v1(r runs) RETURNS boolean LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    RETURN (cronlatch_other_run_v1(r.job, r.target, '')).outcome IS NULL
       AND (r.owed OR (cronlatch_waiting_retry_v1(r.job, r.target, '')).outcome IS NULL)
       AND (NOT EXISTS (SELECT FROM jobs j WHERE j.name = r.job AND j.paused
                        AND (j.paused_until IS NULL OR j.paused_until > cronlatch_now_v1()))
            OR r.trigger = 'retry' OR cronlatch_overrides_pause_v1(r.origin));
END $$;

-- The commands and runs that wait for a lock. Only those that are present and ready can keep others waiting.
CREATE OR REPLACE VIEW cronlatch_queue_v1 AS
SELECT w.lock, w.waiter, w.since, w.seen_at, w.slots, w.host, w.made_by, w.command, w.pid, r.job, r.scheduled_at,
       cronlatch_is_present_v1(w.seen_at, cronlatch_now_v1()) AS is_present,
       r.job IS NULL OR cronlatch_is_ready_v1(r.run) AS is_ready
FROM lock_waiters w
LEFT JOIN LATERAL (
    SELECT job, scheduled_at, runs AS run FROM runs
    WHERE id = w.waiter AND state || '' = 'waiting' AND wait_until > cronlatch_now_v1()
    OFFSET 0) AS r ON true
WHERE w.command IS NOT NULL OR r.job IS NOT NULL;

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
            claimed_at = NULL, wait_until = start_by, is_queued = false, is_held = false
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
    IF cardinality(p_runs) > 0 AND cronlatch_is_closed_v1(p_job, t) THEN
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

-- Returns up to p_most waiting runs whose deadline has passed.
CREATE OR REPLACE FUNCTION cronlatch_expired_v1(p_most bigint) RETURNS uuid[] LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off AS $$
DECLARE
    t timestamptz := cronlatch_now_v1();
BEGIN
    RETURN ARRAY(SELECT id FROM runs WHERE state = 'waiting' AND wait_until <= t ORDER BY wait_until LIMIT p_most);
END $$;

-- Returns what a host has to look at: the first p_depth runs of each lock's queue that it may take, each job's next runs
-- that are in no queue, and one run that is past its deadline. The recursions read one index entry for each lock and job.
CREATE OR REPLACE FUNCTION cronlatch_heads_v1(p_host text, p_depth bigint) RETURNS uuid[] LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN cronlatch_expired_v1(1) || ARRAY(
        WITH RECURSIVE locks (lock) AS (
            SELECT min(lock) FROM lock_waiters
            UNION ALL
            SELECT (SELECT min(w.lock) FROM lock_waiters w WHERE w.lock > l.lock) FROM locks l WHERE l.lock IS NOT NULL
        ), unqueued (job) AS (
            SELECT min(job) FROM runs WHERE state = 'waiting' AND NOT is_queued
            UNION ALL
            SELECT (SELECT min(r.job) FROM runs r WHERE r.state = 'waiting' AND NOT r.is_queued AND r.job > u.job)
            FROM unqueued u WHERE u.job IS NOT NULL
        )
        SELECT head.waiter FROM locks l CROSS JOIN LATERAL (
            SELECT w.waiter FROM lock_waiters w
            WHERE w.lock = l.lock AND EXISTS (
                SELECT FROM runs r
                WHERE r.id = w.waiter AND r.state || '' = 'waiting' AND r.target IN ('', p_host)
                  AND cronlatch_is_for_host_v2(r.job, r.origin, p_host) OFFSET 0)
            ORDER BY w.since, w.waiter LIMIT p_depth) AS head
        UNION ALL
        SELECT next.id
        FROM unqueued u CROSS JOIN unnest(ARRAY['', p_host]) AS t (target)
        CROSS JOIN (VALUES (false, false), (false, true), (true, false), (true, true)) AS k (owed, is_held)
        CROSS JOIN LATERAL (
            SELECT r.id, r.is_queued FROM runs r
            WHERE r.job = u.job AND r.state = 'waiting' AND r.target = t.target AND r.owed = k.owed
              AND r.is_held = k.is_held AND cronlatch_is_for_host_v2(r.job, r.origin, p_host)
            ORDER BY r.scheduled_at LIMIT CASE WHEN k.owed THEN 1 END) AS next
        WHERE NOT next.is_queued);
END $$;

-- Returns the waiting runs that a host may take, except those behind an older owed run.
CREATE OR REPLACE FUNCTION cronlatch_waiting_for_v1(p_host text) RETURNS uuid[] LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    RETURN ARRAY(
        SELECT r.id FROM runs r
        WHERE r.state = 'waiting' AND r.target IN ('', p_host) AND cronlatch_is_for_host_v2(r.job, r.origin, p_host)
          AND NOT (r.owed AND cronlatch_owes_older_v2(r.job, r.target, r.scheduled_at, r.trigger, p_host)));
END $$;

-- Returns all waiting runs of these jobs.
CREATE OR REPLACE FUNCTION cronlatch_waiting_of_v1(p_jobs text[]) RETURNS uuid[] LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    RETURN ARRAY(SELECT r.id FROM runs r WHERE r.job = ANY (p_jobs) AND r.state = 'waiting');
END $$;

-- Follows a downstream run up to the first run of its chain. Returns the time in that run's row, and whether it was a
-- trigger that was claimed on time.
CREATE OR REPLACE FUNCTION cronlatch_chain_of_v1(r runs, OUT began_at timestamptz, OUT is_on_time boolean)
LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    u runs%ROWTYPE;
BEGIN
    LOOP
        SELECT * INTO u FROM runs WHERE id = cronlatch_request_of_v1(r.origin);
        EXIT WHEN NOT FOUND;
        r := u;
    END LOOP;
    began_at := r.scheduled_at;
    is_on_time := EXISTS (
        SELECT FROM runs f
        WHERE f.job = r.job AND f.scheduled_at = r.scheduled_at AND f.target = r.target AND f.origin = r.origin
          AND f.attempt = 1 AND f.trigger = 'schedule');
END $$;

-- Returns the facts about those of p_runs that wait, with one row for each queue that a run is in. is_behind counts the
-- runs that p_host may take.
CREATE OR REPLACE FUNCTION cronlatch_waits_v1(p_host text, p_runs uuid[]) RETURNS TABLE (
    now timestamptz, id uuid, job text, scheduled_at timestamptz, target text, origin text, attempt integer, trigger text,
    created_at timestamptz, wait_until timestamptz, not_before timestamptz, resource text, retries integer,
    owed boolean, is_held boolean, is_queued boolean, start_deadline_ms bigint, lock_wait_ms bigint, owed_wait_ms bigint,
    parameters text, rerun_of uuid, rerun_at timestamptz, overrides_pause boolean, required_host text,
    upstream_ended_at timestamptz, chain_began_at timestamptz, follows_on_time_run boolean, is_behind boolean,
    has_pauses boolean, lock text, slots integer, queued_at timestamptz, is_ready boolean
) LANGUAGE plpgsql
SET enable_seqscan = off SET enable_hashjoin = off SET enable_mergejoin = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
DECLARE
    t timestamptz := cronlatch_now_v1();
BEGIN
    RETURN QUERY
    SELECT t, r.id, r.job, r.scheduled_at, r.target, r.origin, r.attempt, r.trigger, r.created_at, r.wait_until,
           r.not_before, r.resource, r.retries, r.owed, r.is_held, r.is_queued, r.start_deadline_ms, p.lock_wait_ms,
           p.owed_wait_ms, q.parameters, q.rerun_of, q.rerun_at, coalesce(q.even_if_paused, false),
           coalesce(q.host, CASE WHEN p.same_host THEN u.host END), u.finished_at, chain.began_at,
           coalesce(r.owed AND chain.is_on_time, false),
           r.owed AND cronlatch_owes_older_v2(r.job, r.target, r.scheduled_at, r.trigger, p_host),
           EXISTS (SELECT FROM pauses s WHERE s.job = r.job AND coalesce(s.paused_until > r.scheduled_at, true) OFFSET 0)
           OR EXISTS (SELECT FROM pause_windows s WHERE s.job = r.job AND NOT s.is_applied AND s.starts_at <= t OFFSET 0),
           w.lock, w.slots, w.since, CASE WHEN w.lock IS NOT NULL THEN cronlatch_is_ready_v1(r) END
    FROM (SELECT DISTINCT unnest(p_runs)) AS i (id)
    JOIN runs r ON r.id = i.id AND r.state || '' = 'waiting'
    LEFT JOIN requests q ON q.id = cronlatch_request_of_v1(r.origin) AND q.kind = 'start'
    LEFT JOIN runs u ON u.id = cronlatch_request_of_v1(r.origin)
    LEFT JOIN LATERAL (
        SELECT y.* FROM jobs j JOIN job_policies y ON y.job = j.name AND y.digest = j.digest
        WHERE j.name = r.job LIMIT 1) AS p ON true
    LEFT JOIN LATERAL (SELECT * FROM cronlatch_chain_of_v1(r) WHERE r.trigger = 'after' OFFSET 0) AS chain ON true
    LEFT JOIN lock_waiters w ON w.waiter = r.id;
END $$;

-- Asks whether a waiting run would get its lock. Returns no row if it would.
CREATE OR REPLACE FUNCTION cronlatch_blocker_v1(p_run uuid, p_lock text, p_slots integer)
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
    g := cronlatch_run_turn_v2(p_run, r.job, r.target, p_lock, p_slots, '', NULL, CASE WHEN NOT r.owed THEN '' END);
    IF g.outcome <> 'free' THEN
        backfill_until := cronlatch_behind_backfill_v2(r.job, r.target, p_lock, p_slots);
        RETURN NEXT;
    END IF;
END $$;

-- Whether any run is waiting.
CREATE OR REPLACE FUNCTION cronlatch_any_waits_v1() RETURNS boolean LANGUAGE plpgsql STABLE
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off AS $$
BEGIN
    RETURN EXISTS (SELECT FROM runs WHERE state = 'waiting');
END $$;
