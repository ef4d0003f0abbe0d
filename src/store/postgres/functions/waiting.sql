-- Waiting runs: how catch-up and upstream jobs queue them, and how a host claims them.

-- Returns the scheduled times after each job's watermark that have a run. OFFSET 0 forces one lookup per job: with
-- stale statistics, the planner would compare the whole history with each job (0.1 s for 100 jobs and 6,000 runs).
CREATE OR REPLACE FUNCTION cronlatch_unsettled(p_jobs text[], p_targets text[])
RETURNS TABLE (job text, target text, scheduled_at timestamptz) LANGUAGE sql STABLE
SET enable_seqscan = off SET jit = off AS $$
    SELECT r.job, r.target, r.scheduled_at
    FROM unnest(p_jobs, p_targets) AS i (job, target)
    CROSS JOIN LATERAL (
        SELECT greatest(p.caught_up_through, j.pruned_through) AS through
        FROM job_progress p JOIN jobs j ON j.name = p.job
        WHERE p.job = i.job AND p.target = i.target
        OFFSET 0
    ) AS settled
    CROSS JOIN LATERAL (
        SELECT r.job, r.target, r.scheduled_at FROM runs r
        WHERE r.job = i.job AND r.target = i.target AND r.scheduled_at > settled.through AND r.origin = 'schedule'
          AND r.attempt = 1
        OFFSET 0
    ) AS r
    ORDER BY r.job, r.target, r.scheduled_at
$$;

-- Applies a catch-up plan: advances the watermark, records missed triggers and queues late runs. Returns false if the
-- job's runs, pause or watermark changed since the plan was made. Unless p_only_newest is set, the runs are owed.
CREATE OR REPLACE FUNCTION cronlatch_catch_up(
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
    t := cronlatch_now();
    IF p_rows_seen <> (SELECT count(*) FROM runs
                       WHERE job = p_job AND scheduled_at > p_rows_since AND scheduled_at <= p_through
                         AND origin = 'schedule' AND target = p_target AND attempt = 1) THEN
        RETURN false;
    END IF;
    IF cardinality(p_runs) > 0 AND cronlatch_is_closed(p_job, t) THEN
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
    PERFORM cronlatch_wait(l.run, false, t) FROM unnest(p_runs) AS l (run) WHERE p_only_newest;
    RETURN true;
END $$;

-- Returns the runs of a job that count for a scheduled time. The rows of a manual rerun have the time of its request,
-- and count for the time that it repeats instead.
CREATE OR REPLACE FUNCTION cronlatch_runs_for(p_job text, p_scheduled_at timestamptz)
RETURNS SETOF runs LANGUAGE plpgsql STABLE
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    RETURN QUERY
    SELECT r.* FROM runs r
    WHERE r.job = p_job AND r.scheduled_at = p_scheduled_at
      AND (SELECT q.rerun_at FROM requests q WHERE q.id = cronlatch_request_of(r.origin)) IS NULL
    UNION ALL
    SELECT r.* FROM requests q CROSS JOIN LATERAL (
        SELECT o.* FROM runs o
        WHERE o.job = q.job AND o.scheduled_at = coalesce(q.start_at, q.made_at) AND o.origin = q.id::text
        OFFSET 0) AS r
    WHERE q.rerun_at = p_scheduled_at AND q.job = p_job;
END $$;

-- Trigger function on requests. Keeps the request of a rerun from being pruned before its runs, because only the
-- request has the time that they count for.
CREATE OR REPLACE FUNCTION cronlatch_keep_rerun() RETURNS trigger LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    IF EXISTS (SELECT FROM runs WHERE job = OLD.job AND scheduled_at = coalesce(OLD.start_at, OLD.made_at)
               AND origin = OLD.id::text) THEN
        RETURN NULL;
    END IF;
    RETURN OLD;
END $$;

-- Queues the run of a downstream job once all its upstream jobs have succeeded for the scheduled time and target. It is
-- owed if one of those successes is a manual rerun or belongs to a backlog. When two upstream runs finish at once, each
-- records its success before this call, so the second to get the advisory lock sees both.
--
-- If the time has been rerun, pruning can make it unknown whether the job has run or an upstream job has succeeded. The
-- run is then recorded as missed.
CREATE OR REPLACE FUNCTION cronlatch_follow(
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
    t := cronlatch_now();
    until := t + p_start_deadline_ms * interval '1 millisecond';
    IF EXISTS (SELECT FROM cronlatch_runs_for(p_job, p_scheduled_at) r
               WHERE r.target = p_target AND (r.trigger = 'after' OR r.scheduled_at <> p_scheduled_at)) THEN
        RETURN;
    END IF;
    FOREACH upstream IN ARRAY p_upstreams LOOP
        SELECT bool_or(r.state = 'succeeded') AS has_succeeded,
               bool_or(r.state = 'succeeded' AND (r.backlog OR r.scheduled_at <> p_scheduled_at)) AS is_backlog
        INTO found_runs FROM cronlatch_runs_for(upstream, p_scheduled_at) r WHERE r.target = p_target;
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
            SELECT r.id FROM cronlatch_runs_for(u.job, p_scheduled_at) r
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
    PERFORM cronlatch_wait(p_run, is_backlog, u.finished_at);
END $$;

-- Claims a waiting run and a slot of its lock if it is the run's turn. Otherwise the run joins the lock's queue, a
-- replacing run requests the cancellation of the holder, and the outcome is that of cronlatch_run_turn. Safe to
-- repeat after a lost response. A run that waited for the lock gets a full start deadline from now on. A catch-up run
-- that starts late delays the rest of its plan (the runs with the same created_at) equally, which preserves their
-- spacing; its own not_before advances so that the delay is not counted twice if it is requeued. A p_slots of 0 asks
-- for all slots.
CREATE OR REPLACE FUNCTION cronlatch_take(
    p_run uuid, p_host text, p_instance uuid, p_owner text, p_public_owner text, p_resource text,
    p_ttl_ms bigint, p_expected_now timestamptz, p_give_up_at timestamptz, p_slots integer
) RETURNS cronlatch_claim LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    c cronlatch_claim;
    g cronlatch_grant;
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
        g := cronlatch_repeat_grant(r.resource, p_owner, r.token);
        IF g.outcome = 'granted' THEN
            c.outcome := 'granted';
            c.lock := g;
        END IF;
        RETURN c;
    END IF;
    IF r.state IS DISTINCT FROM 'waiting' THEN
        RETURN c;
    END IF;
    t := cronlatch_now();
    IF p_give_up_at < t THEN
        c.outcome := 'too_late';
        c.read_at := t;
        RETURN c;
    END IF;
    -- Looked at behind the lock: a pause that was under way is over.
    IF r.not_before > t
       OR cronlatch_is_paused(r.job, r.origin, r.trigger, t)
       OR NOT cronlatch_is_for_host(r.job, r.origin, p_host)
       OR cronlatch_is_drained(p_host)
       OR EXISTS (SELECT FROM restores WHERE held_until IS NULL OR held_until > t)
       OR r.owed AND cronlatch_owes_older(r.job, r.target, r.scheduled_at, r.trigger, p_host) THEN
        c.outcome := 'not_now';
        RETURN c;
    END IF;
    g := cronlatch_run_turn(p_run, r.job, r.target, p_resource, p_slots, p_owner, p_expected_now,
                               CASE WHEN NOT r.owed THEN p_host END);
    IF g.outcome <> 'free' THEN
        c.outcome := g.outcome;
        g.outcome := CASE WHEN g.owner IS NOT NULL THEN 'held' END;
        c.lock := g;
        PERFORM cronlatch_block(r, p_resource, p_slots, g);
        IF c.outcome <> 'queued' AND (r.reason = 'replacing' OR NOT r.owed AND (cronlatch_policy(r.job)).replaces) THEN
            -- The holder may have changed. If it is not the job's own run, it came earlier, and this run waits for it.
            c.reason := cronlatch_replace(p_run, r.job, r.target, r.scheduled_at, p_host, g.run);
            IF c.reason = 'superseded' THEN
                UPDATE runs
                SET state = 'skipped', reason = c.reason, blocked_by = g.run, finished_at = cronlatch_now(),
                    host = p_host, instance = p_instance, held_by = h.held_by, held_lock = h.held_lock, held_since = h.held_since,
                    held_left_ms = h.held_left_ms
                FROM cronlatch_held(g) AS h
                WHERE id = p_run AND state = 'waiting';
                c.outcome := CASE WHEN FOUND THEN 'skipped' ELSE 'gone' END;
            END IF;
        END IF;
        RETURN c;
    END IF;
    SELECT * INTO r FROM runs WHERE id = p_run AND state = 'waiting' FOR UPDATE SKIP LOCKED;
    IF NOT FOUND OR r.wait_until <= cronlatch_now() THEN
        RETURN c;
    END IF;
    g := cronlatch_grant_turn(p_run, p_resource, p_slots, g.resource, p_owner, p_ttl_ms, p_expected_now);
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
            PERFORM cronlatch_mark_exclusive(p_run, g);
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
            PERFORM cronlatch_supersede(p_run, r.job, r.target, r.scheduled_at);
        END IF;
        c.outcome := 'granted';
    ELSIF g.outcome = 'held' THEN
        c.outcome := 'held';
    ELSE
        c.outcome := 'not_now';
    END IF;
    RETURN c;
END $$;
