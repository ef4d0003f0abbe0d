-- Exclusive holders, cluster-wide locks of jobs that run on every host, and start delays that differ between hosts.

-- Whether the run or command asked for all slots of its lock.
ALTER TABLE runs ADD COLUMN exclusive boolean NOT NULL DEFAULT false;
ALTER TABLE holds ADD COLUMN exclusive boolean NOT NULL DEFAULT false;
CREATE INDEX runs_exclusive ON runs (created_at) WHERE exclusive;
CREATE INDEX holds_exclusive ON holds (acquired_at) WHERE exclusive;

-- The slot's last exclusive grant. While that is the current one, a reload does not lift its limit.
ALTER TABLE lock_slots ADD COLUMN exclusive_token bigint;

-- Whether a job that runs on every host takes `resource` itself instead of `resource@HOST`.
ALTER TABLE job_policies ADD COLUMN cluster_lock boolean NOT NULL DEFAULT false;

-- The target host's own start delay, which overrides that of the job's policy.
ALTER TABLE job_progress ADD COLUMN start_delay_ms bigint;

-- Records that a run or command was granted all slots of its lock.
CREATE OR REPLACE FUNCTION cronlatch_mark_exclusive_v1(p_waiter uuid, g cronlatch_grant_v1) RETURNS void LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    UPDATE runs SET exclusive = true WHERE id = p_waiter AND NOT exclusive;
    UPDATE holds SET exclusive = true WHERE token = g.token;
    UPDATE lock_slots SET exclusive_token = g.token WHERE resource = g.resource;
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
                          owner, resource, start_deadline_ms, start_by, reruns_left, owed, backlog, exclusive)
        VALUES (p_run, p_job, p_scheduled_at, p_target, p_origin, p_attempt, p_trigger, 'claimed', t, p_host, p_instance,
                p_public_owner, p_resource, p_start_deadline_ms,
                greatest(t, p_scheduled_at) + p_start_deadline_ms * interval '1 millisecond', p_reruns_left,
                is_owed, is_backlog, is_exclusive)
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

-- cronlatch_hold_v1 for a command that takes its turn. If it is refused and p_waits is set, it joins the queue or
-- confirms its place. A p_slots of 0 asks for all slots.
CREATE OR REPLACE FUNCTION cronlatch_hold_in_turn_v1(
    p_lock text, p_owner text, p_public_owner text, p_ttl_ms bigint, p_expected_now timestamptz,
    p_give_up_at timestamptz, p_host text, p_made_by text, p_command text, p_slots integer, p_waiter uuid, p_pid integer,
    p_waits boolean
) RETURNS cronlatch_grant_v1 LANGUAGE plpgsql AS $$
DECLARE
    g cronlatch_grant_v1;
    is_exclusive boolean := p_slots = 0;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    p_slots := greatest(p_slots, 1);
    g.now := cronlatch_now_v1();
    IF p_give_up_at IS NULL OR p_give_up_at < g.now THEN
        g.outcome := 'too_late';
        RETURN g;
    END IF;
    g := cronlatch_turn_v1(p_lock, p_slots, p_waiter, p_owner, p_expected_now);
    IF g.outcome = 'free' THEN
        g := cronlatch_hold_v1(g.resource, p_owner, p_public_owner, p_ttl_ms, p_expected_now, p_give_up_at, p_host,
                               p_made_by, p_command);
    END IF;
    IF g.outcome = 'granted' THEN
        PERFORM cronlatch_end_turn_v1(p_lock, g, p_slots, p_waiter);
        PERFORM cronlatch_mark_exclusive_v1(p_waiter, g) WHERE is_exclusive;
    ELSIF g.outcome IN ('held', 'full', 'queued') AND p_waits THEN
        INSERT INTO lock_waiters (waiter, lock, since, seen_at, slots, host, made_by, command, pid)
        VALUES (p_waiter, p_lock, g.now, g.now, p_slots, p_host, p_made_by, p_command, p_pid)
        ON CONFLICT (waiter, lock) DO UPDATE SET seen_at = excluded.seen_at
        WHERE excluded.seen_at - lock_waiters.seen_at NOT BETWEEN interval '0' AND interval '500 milliseconds';
    END IF;
    RETURN g;
END $$;

-- Claims a waiting run and a slot of its lock if it is the run's turn. Otherwise the run joins the lock's queue, a
-- replacing run requests the cancellation of the holder, and the outcome is that of cronlatch_run_turn_v1. Safe to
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
