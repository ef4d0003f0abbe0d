-- Marks the reruns that `rerun --since` queued.
ALTER TABLE requests ADD COLUMN is_backfill boolean NOT NULL DEFAULT false;
-- Set on a run that waits because of a backfill. Until this time, later triggers queue behind it too.
ALTER TABLE runs ADD COLUMN backfill_until timestamptz;

-- Queues a rerun for each time and target that has no open run or request and, unless p_repeats, no success. Returns
-- those that it queued. The requests get consecutive times that end now, which makes the runs start in the given order.
CREATE OR REPLACE FUNCTION cronlatch_backfill_v1(
    p_job text, p_by text, p_reason text, p_even_if_paused boolean, p_repeats boolean, p_requests uuid[], p_runs uuid[],
    p_times timestamptz[], p_targets text[], p_originals uuid[]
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
        FROM unnest(p_requests, p_runs, p_times, p_targets, p_originals)
             WITH ORDINALITY AS i (request, run, at, target, original, place)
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
    SELECT w.request, 'start', p_job, nullif(w.target, ''), p_by, w.made_at, p_reason, p_even_if_paused, w.original, w.at,
           t, 'claimed', true
    FROM wanted w
    RETURNING q.rerun_at, q.host;
END $$;

-- Returns the `backfill_until` of a trigger that a backfill holds up, or NULL if none does. In its way can be a run of
-- the backfill, one downstream of it, or one that it has held up, of the same job or with the same lock. The hour and
-- the count keep a job that is slower than its schedule from collecting runs forever.
CREATE OR REPLACE FUNCTION cronlatch_behind_backfill_v1(p_job text, p_target text, p_lock text) RETURNS timestamptz
LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    t timestamptz := cronlatch_now_v1();
BEGIN
    RETURN (
        SELECT max(coalesce(o.backfill_until, t + interval '1 hour')) FROM runs o
        WHERE o.state IN ('waiting', 'claimed', 'running')
          AND (o.job = p_job AND o.target = p_target OR o.resource = p_lock OR starts_with(o.resource, p_lock || '#slot'))
          AND (o.backfill_until > t
               OR EXISTS (SELECT FROM requests q WHERE q.id = cronlatch_request_of_v1(o.origin) AND q.is_backfill OFFSET 0)
               OR o.backlog AND o.origin <> 'schedule'
                  AND EXISTS (SELECT FROM requests q WHERE q.rerun_at = o.scheduled_at AND q.is_backfill OFFSET 0))
        HAVING count(o.backfill_until) FILTER (WHERE o.job = p_job) < 1000);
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
        IF p_origin = 'schedule' AND g.outcome <> 'free' THEN
            behind_until := cronlatch_behind_backfill_v1(p_job, p_target, p_resource);
        END IF;
        is_backlog := behind_until IS NOT NULL OR p_origin = 'schedule' AND p.max_backlog > 0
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
        owner = NULL,
        finished_at = CASE WHEN c.state = 'skipped' THEN t END
    FROM cronlatch_held_v1(g) AS h
    WHERE id = p_run;
    RETURN c;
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
    IF r.trigger = 'after' AND NOT r.owed THEN
        until := cronlatch_behind_backfill_v1(r.job, r.target, r.resource);
        UPDATE runs SET backlog = true, backfill_until = until WHERE id = p_run AND until IS NOT NULL;
        r.owed := FOUND;
    END IF;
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
