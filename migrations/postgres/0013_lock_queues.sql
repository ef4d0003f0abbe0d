-- Queues and slots for locks. None of these tables is needed for mutual exclusion: distributed_locks still decides that.

-- The queue of each lock, in the order of since and waiter.
CREATE TABLE lock_waiters (
    -- The ID of a run, or one that a command chose.
    waiter  uuid        NOT NULL,
    lock    text        NOT NULL,
    since   timestamptz NOT NULL,
    -- When the command, or a host that can start the run, last confirmed the place.
    seen_at timestamptz NOT NULL,
    slots   integer     NOT NULL,
    -- These are NULL for a run.
    host    text,
    made_by text,
    command text,
    pid     integer,
    PRIMARY KEY (waiter, lock)
) WITH (fillfactor = 50);
CREATE INDEX lock_waiters_in_order ON lock_waiters (lock, since, waiter);

-- The slots that have been granted, so that one above a lowered limit is still counted.
CREATE TABLE lock_slots (
    resource text   PRIMARY KEY,
    lock     text   NOT NULL,
    -- The slot's last grant from the queue, and the limit that applies for as long as that grant lasts, if any.
    token    bigint NOT NULL,
    slots    integer
);
CREATE INDEX lock_slots_by_lock ON lock_slots (lock);

-- The [locks.NAME] tables that each daemon has loaded.
CREATE TABLE lock_limits (
    lock     text    NOT NULL,
    instance uuid    NOT NULL,
    slots    integer NOT NULL,
    PRIMARY KEY (lock, instance)
);

-- Must agree with src/lock/slots.rs.
CREATE OR REPLACE FUNCTION cronlatch_slot_name_v1(p_lock text, p_slot integer) RETURNS text LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN p_slot <= 1 THEN p_lock ELSE p_lock || '#slot' || p_slot::text END
$$;

-- Whether a waiter last confirmed its place within three seconds. A time in the future was written before a clock step.
CREATE OR REPLACE FUNCTION cronlatch_is_present_v1(p_seen_at timestamptz, p_now timestamptz) RETURNS boolean
LANGUAGE sql STABLE AS $$
    SELECT p_seen_at > p_now - interval '3 seconds' AND p_seen_at < p_now + interval '1 second'
$$;

-- The commands and runs that wait for a lock. Only those that are present and ready can keep others waiting. A run is
-- not ready while its job is paused or still running.
CREATE OR REPLACE VIEW cronlatch_queue_v1 AS
SELECT w.lock, w.waiter, w.since, w.seen_at, w.slots, w.host, w.made_by, w.command, w.pid, r.job, r.scheduled_at,
       cronlatch_is_present_v1(w.seen_at, cronlatch_now_v1()) AS is_present,
       r.job IS NULL OR (cronlatch_other_run_v1(r.job, r.target, '')).outcome IS NULL AND (
           NOT EXISTS (SELECT FROM jobs j WHERE j.name = r.job AND j.paused
                       AND (j.paused_until IS NULL OR j.paused_until > cronlatch_now_v1()))
           OR cronlatch_overrides_pause_v1(r.origin)) AS is_ready
FROM lock_waiters w
LEFT JOIN LATERAL (
    SELECT job, target, origin, scheduled_at FROM runs
    WHERE id = w.waiter AND state = 'waiting' AND wait_until > cronlatch_now_v1()
    OFFSET 0) AS r ON true
WHERE w.command IS NOT NULL OR r.job IS NOT NULL;

-- Counts up to p_most waiters that come before p_waiter, and returns the lowest of their limits. A caller that is not in
-- the queue comes last.
CREATE OR REPLACE FUNCTION cronlatch_ahead_v1(p_lock text, p_waiter uuid, p_most integer, OUT ahead bigint, OUT slots integer)
LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    own timestamptz := coalesce((SELECT since FROM lock_waiters WHERE waiter = p_waiter AND lock = p_lock), 'infinity');
    t timestamptz := cronlatch_now_v1();
BEGIN
    SELECT count(*), min(a.slots) INTO ahead, slots FROM (
        SELECT q.slots FROM cronlatch_queue_v1 q
        WHERE q.lock = p_lock AND (q.since, q.waiter) < (own, p_waiter)
          -- Unlike q.is_present, this is checked before the run is looked up.
          AND cronlatch_is_present_v1(q.seen_at, t) AND q.is_ready
        LIMIT p_most) AS a;
END $$;

-- Decides whether a caller may have a slot of a lock now. The outcome is 'free' with the slot's name as the resource,
-- 'full' if no caller with this limit may, 'held' if an earlier waiter's lower limit is reached, or 'queued' if the free
-- slots are reserved for earlier waiters. A refusal comes with the oldest holder, if there is one. The limit is the
-- lowest of the caller's, the live daemons', the holders' and those waiters'.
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

-- cronlatch_turn_v1 for a run, which is 'held' while its job is active in another slot or under another lock.
CREATE OR REPLACE FUNCTION cronlatch_run_turn_v1(
    p_run uuid, p_job text, p_target text, p_lock text, p_slots integer, p_owner text, p_expected_now timestamptz
) RETURNS cronlatch_grant_v1 LANGUAGE plpgsql AS $$
DECLARE
    g cronlatch_grant_v1 := cronlatch_other_run_v1(p_job, p_target, CASE WHEN p_slots > 1 THEN '' ELSE p_lock END);
BEGIN
    IF g.outcome IS NULL THEN
        g := cronlatch_turn_v1(p_lock, p_slots, p_run, p_owner, p_expected_now);
    END IF;
    RETURN g;
END $$;

-- Whether a trigger of the job is waiting for its lock. The job's advisory lock keeps other claims from adding one.
CREATE OR REPLACE FUNCTION cronlatch_is_waiting_v1(p_job text, p_target text) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
    RETURN EXISTS (SELECT FROM runs WHERE job = p_job AND target = p_target AND state = 'waiting'
                   AND reason IN ('lock_held', 'replacing'));
END $$;

-- Removes a waiter that was granted a slot from the queue, and records the limit that lasts while it holds the slot.
-- A caller that asked for a slot by its own name leaves the record of that slot's lock alone.
CREATE OR REPLACE FUNCTION cronlatch_end_turn_v1(p_lock text, g cronlatch_grant_v1, p_slots integer, p_waiter uuid)
RETURNS void LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    DELETE FROM lock_waiters WHERE waiter = p_waiter;
    IF p_lock !~ '^job:|#slot[0-9]+$' THEN
        INSERT INTO lock_slots (resource, lock, token, slots) VALUES (g.resource, p_lock, g.token, p_slots)
        ON CONFLICT (resource) DO UPDATE SET token = excluded.token, slots = excluded.slots;
    END IF;
END $$;

-- Grants a run the slot that its turn named. An HTTP client or an older daemon may have taken that slot meanwhile, and
-- another is then tried. Above 1, the run keeps no limit of its own: its daemon's applies, which a reload can raise.
CREATE OR REPLACE FUNCTION cronlatch_grant_turn_v1(
    p_run uuid, p_lock text, p_slots integer, p_resource text, p_owner text, p_ttl_ms bigint, p_expected_now timestamptz
) RETURNS cronlatch_grant_v1 LANGUAGE plpgsql AS $$
DECLARE
    g cronlatch_grant_v1 := cronlatch_grant_v1(p_resource, p_owner, p_ttl_ms, p_expected_now);
    turn cronlatch_grant_v1;
BEGIN
    IF g.outcome = 'held' AND p_slots > 1 THEN
        turn := cronlatch_turn_v1(p_lock, p_slots, p_run, p_owner, p_expected_now);
        IF turn.outcome = 'free' THEN
            g := cronlatch_grant_v1(turn.resource, p_owner, p_ttl_ms, p_expected_now);
        END IF;
    END IF;
    IF g.outcome = 'granted' THEN
        PERFORM cronlatch_end_turn_v1(p_lock, g, CASE WHEN p_slots = 1 THEN 1 END, p_run);
    END IF;
    RETURN g;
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
    inserted boolean := false;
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
        SELECT jobs.pruned_through, p.caught_up_through,
               jobs.paused AND (jobs.paused_until IS NULL OR jobs.paused_until > t) AS paused
        INTO j FROM jobs LEFT JOIN job_progress p ON p.job = jobs.name AND p.target = p_target
        WHERE jobs.name = p_job;
        -- The caller has stopped waiting for the answer.
        IF p_give_up_at < t THEN
            c.outcome := 'too_late';
            c.read_at := t;
            RETURN c;
        END IF;
        IF j.pruned_through >= p_scheduled_at THEN
            c.outcome := 'forgotten';
            RETURN c;
        END IF;
        IF j.paused AND NOT cronlatch_overrides_pause_v1(p_origin) THEN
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
        -- The claim is early, and the holder may release the lock by the scheduled time.
        IF p_scheduled_at > t AND g.outcome <> 'free' THEN
            c.outcome := 'too_early';
            c.early_ms := extract(epoch FROM p_scheduled_at - t) * 1000;
            RETURN c;
        END IF;
        -- The waiter for which the lock is reserved may be dead, so no trigger is skipped until it has taken the lock.
        IF g.outcome = 'queued' AND (p_when_held <> 'wait' OR cronlatch_is_waiting_v1(p_job, p_target)) THEN
            c.outcome := 'too_early';
            c.early_ms := 100;
            RETURN c;
        END IF;
        INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, created_at, host, instance,
                          owner, resource, start_deadline_ms, start_by, reruns_left)
        VALUES (p_run, p_job, p_scheduled_at, p_target, p_origin, p_attempt, p_trigger, 'claimed', t, p_host, p_instance,
                p_public_owner, p_resource, p_start_deadline_ms,
                greatest(t, p_scheduled_at) + p_start_deadline_ms * interval '1 millisecond', p_reruns_left)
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
        IF p_when_held = 'replace' THEN
            PERFORM cronlatch_supersede_v1(p_run, p_job, p_target, p_scheduled_at);
        END IF;
        c.outcome := 'granted';
        RETURN c;
    END IF;

    c.outcome := 'held';
    t := cronlatch_now_v1();
    IF g.outcome = 'clock_stepped' THEN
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
        ELSIF c.state = 'waiting' AND cronlatch_is_waiting_v1(p_job, p_target) THEN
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

-- cronlatch_claim_v5 for use in a batch. If another transaction holds the advisory lock of the job or its lock, or the
-- row of the free lock, it writes nothing and returns 'busy', so that one claim cannot delay the others. It does not
-- lock the row of an unexpired lease, which would obstruct the holder's renewals.
CREATE OR REPLACE FUNCTION cronlatch_claim_at_once_v2(
    p_run uuid, p_job text, p_scheduled_at timestamptz, p_target text, p_origin text, p_attempt integer,
    p_trigger text, p_host text, p_instance uuid, p_owner text, p_public_owner text, p_resource text,
    p_ttl_ms bigint, p_expected_now timestamptz, p_give_up_at timestamptz, p_when_held text,
    p_wait_ms bigint, p_start_deadline_ms bigint, p_reruns_left integer, p_slots integer
) RETURNS cronlatch_claim_v1 LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    c cronlatch_claim_v1;
BEGIN
    IF pg_try_advisory_xact_lock(1668246382, hashtext(p_job))
       AND (p_resource LIKE 'job:%' OR pg_try_advisory_xact_lock(1668246391, hashtext(p_resource))) THEN
        PERFORM FROM distributed_locks WHERE resource = p_resource AND expires_at <= cronlatch_now_v1()
        FOR UPDATE NOWAIT;
        RETURN cronlatch_claim_v5(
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

-- cronlatch_hold_v1 for a command that takes its turn. If it is refused and p_waits is set, it joins the queue or
-- confirms its place.
CREATE OR REPLACE FUNCTION cronlatch_hold_in_turn_v1(
    p_lock text, p_owner text, p_public_owner text, p_ttl_ms bigint, p_expected_now timestamptz,
    p_give_up_at timestamptz, p_host text, p_made_by text, p_command text, p_slots integer, p_waiter uuid, p_pid integer,
    p_waits boolean
) RETURNS cronlatch_grant_v1 LANGUAGE plpgsql AS $$
DECLARE
    g cronlatch_grant_v1;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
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
    ELSIF g.outcome IN ('held', 'full', 'queued') AND p_waits THEN
        INSERT INTO lock_waiters (waiter, lock, since, seen_at, slots, host, made_by, command, pid)
        VALUES (p_waiter, p_lock, g.now, g.now, p_slots, p_host, p_made_by, p_command, p_pid)
        ON CONFLICT (waiter, lock) DO UPDATE SET seen_at = excluded.seen_at
        WHERE excluded.seen_at - lock_waiters.seen_at NOT BETWEEN interval '0' AND interval '500 milliseconds';
    END IF;
    RETURN g;
END $$;

-- Adds runs to their queues or confirms their places. Many hosts do so at once, so it waits for no other's update.
CREATE OR REPLACE FUNCTION cronlatch_keep_places_v1(p_runs uuid[], p_locks text[], p_slots integer[])
RETURNS void LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    t timestamptz := cronlatch_now_v1();
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    INSERT INTO lock_waiters (waiter, lock, since, seen_at, slots)
    SELECT i.run, i.lock, t, t, i.slots FROM unnest(p_runs, p_locks, p_slots) AS i (run, lock, slots)
    WHERE NOT EXISTS (SELECT FROM lock_waiters w WHERE w.waiter = i.run AND w.lock = i.lock OFFSET 0)
    ORDER BY i.run
    ON CONFLICT DO NOTHING;
    UPDATE lock_waiters w SET seen_at = t, slots = due.slots
    FROM (
        SELECT i.* FROM unnest(p_runs, p_locks, p_slots) AS i (run, lock, slots)
        CROSS JOIN LATERAL (
            SELECT FROM lock_waiters o
            WHERE o.waiter = i.run AND o.lock = i.lock
              AND t - o.seen_at NOT BETWEEN interval '-1 second' AND interval '500 milliseconds'
            FOR UPDATE SKIP LOCKED) AS locked
        OFFSET 0) AS due
    WHERE w.waiter = due.run AND w.lock = due.lock;
END $$;

-- Whether anyone waits for the lock of which p_resource is a slot.
CREATE OR REPLACE FUNCTION cronlatch_has_waiters_v1(p_resource text) RETURNS boolean LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    RETURN EXISTS (
        SELECT FROM lock_waiters w
        WHERE w.lock = ANY (ARRAY[p_resource, regexp_replace(p_resource, '#slot[0-9]+$', '')])
          AND cronlatch_is_present_v1(w.seen_at, cronlatch_now_v1()));
END $$;

-- Claims a waiting run and a slot of its lock if it is the run's turn. Otherwise it writes only on behalf of a replacing
-- run, and the outcome is that of cronlatch_run_turn_v1. Safe to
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
       OR EXISTS (SELECT FROM jobs WHERE name = r.job AND paused AND (paused_until IS NULL OR paused_until > t))
          AND NOT cronlatch_overrides_pause_v1(r.origin)
       OR cronlatch_is_drained_v1(p_host)
       OR EXISTS (SELECT FROM restores WHERE held_until IS NULL OR held_until > t)
       OR r.trigger = 'catch_up' AND EXISTS (
           SELECT FROM runs o
           WHERE o.job = r.job AND o.target = r.target AND o.state = 'waiting' AND o.trigger = 'catch_up'
             AND o.scheduled_at < r.scheduled_at AND o.wait_until > t) THEN
        c.outcome := 'not_now';
        RETURN c;
    END IF;
    g := cronlatch_run_turn_v1(p_run, r.job, r.target, p_resource, p_slots, p_owner, p_expected_now);
    IF g.outcome <> 'free' THEN
        c.outcome := g.outcome;
        g.outcome := CASE WHEN g.owner IS NOT NULL THEN 'held' END;
        c.lock := g;
        IF r.reason = 'replacing' AND c.outcome <> 'queued' THEN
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
            start_by = CASE WHEN reason IN ('lock_held', 'replacing')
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
        EXECUTE format('GRANT %s ON lock_waiters, lock_slots, lock_limits TO %s', granted.privilege_type, granted.grantee);
        IF granted.privilege_type = 'SELECT' THEN
            EXECUTE format('GRANT SELECT ON cronlatch_queue_v1 TO %s', granted.grantee);
        END IF;
    END LOOP;
END $$;
