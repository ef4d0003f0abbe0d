-- Whose turn it is: the queue and the slots of a lock. See "Waiting in the queue" and "Slots" in docs/locks.md.

-- Must agree with src/lock/slots.rs.
CREATE OR REPLACE FUNCTION cronlatch_slot_name(p_lock text, p_slot integer) RETURNS text LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN p_slot <= 1 THEN p_lock ELSE p_lock || '#slot' || p_slot::text END
$$;

-- Whether a waiter last confirmed its place within three seconds. A time in the future was written before a clock step.
CREATE OR REPLACE FUNCTION cronlatch_is_present(p_seen_at timestamptz, p_now timestamptz) RETURNS boolean
LANGUAGE sql STABLE AS $$
    SELECT p_seen_at > p_now - interval '3 seconds' AND p_seen_at < p_now + interval '1 second'
$$;

-- Whether a waiting run could start if it had its lock. It could not while its job is paused or still running, nor if it
-- is perishable and a retry of its job waits. That holds for a retry on any host, because the run might otherwise reserve
-- the lock against the retry that blocks it.
CREATE OR REPLACE FUNCTION cronlatch_is_ready(r runs) RETURNS boolean LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    wanted text := r.resource;
BEGIN
    -- The row of a host's own copy can name the lock from before a change of `run_on`.
    IF r.target <> '' THEN
        wanted := coalesce((SELECT lock FROM lock_waiters WHERE waiter = r.id ORDER BY seen_at DESC LIMIT 1), wanted);
    END IF;
    RETURN (cronlatch_other_run(r.job, r.target, wanted, '')).outcome IS NULL
       AND (r.owed OR (cronlatch_waiting_retry(r.job, r.target, NULL)).outcome IS NULL)
       AND (NOT EXISTS (SELECT FROM jobs j WHERE j.name = r.job AND j.paused
                        AND (j.paused_until IS NULL OR j.paused_until > cronlatch_now()))
            OR r.trigger = 'retry' OR cronlatch_overrides_pause(r.origin));
END $$;

-- The commands and runs that wait for a lock. Only those that are present and ready can keep others waiting.
CREATE OR REPLACE VIEW cronlatch_queue AS
SELECT w.lock, w.waiter, w.since, w.seen_at, w.slots, w.host, w.made_by, w.command, w.pid, r.job, r.scheduled_at,
       cronlatch_is_present(w.seen_at, cronlatch_now()) AS is_present,
       r.job IS NULL OR cronlatch_is_ready(r.run) AS is_ready
FROM lock_waiters w
LEFT JOIN LATERAL (
    SELECT job, scheduled_at, runs AS run FROM runs
    WHERE id = w.waiter AND state || '' = 'waiting' AND wait_until > cronlatch_now()
    OFFSET 0) AS r ON true
WHERE w.command IS NOT NULL OR r.job IS NOT NULL;

-- Counts up to p_most waiters that come before p_waiter, and returns the lowest of their limits. A caller that is not in
-- the queue comes last.
CREATE OR REPLACE FUNCTION cronlatch_ahead(p_lock text, p_waiter uuid, p_most integer, OUT ahead bigint, OUT slots integer)
LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    own timestamptz := coalesce((SELECT since FROM lock_waiters WHERE waiter = p_waiter AND lock = p_lock), 'infinity');
    t timestamptz := cronlatch_now();
BEGIN
    SELECT count(*), min(a.slots) INTO ahead, slots FROM (
        SELECT q.slots FROM cronlatch_queue q
        WHERE q.lock = p_lock AND (q.since, q.waiter) < (own, p_waiter)
          -- Unlike q.is_present, this is checked before the run is looked up.
          AND cronlatch_is_present(q.seen_at, t) AND q.is_ready
        LIMIT p_most) AS a;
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
CREATE OR REPLACE FUNCTION cronlatch_turn(
    p_lock text, p_slots integer, p_waiter uuid, p_owner text, p_expected_now timestamptz
) RETURNS cronlatch_grant LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    a cronlatch_grant;
    nothing cronlatch_grant;
    h record;
    q record;
    held text[];
    expired text;
    most integer;
    is_final boolean := p_lock LIKE 'job:%';
BEGIN
    LOOP
        a := nothing;
        a.now := cronlatch_now();
        held := '{}';
        expired := NULL;
        most := p_slots;
        FOR h IN
            SELECT l.*, (SELECT s.slots FROM lock_slots s
                         WHERE s.resource = n.resource AND s.token = coalesce(
                             (SELECT f.from_token FROM forced_releases f WHERE f.token = l.token), l.token)) AS slots
            FROM (SELECT cronlatch_slot_name(p_lock, i) FROM generate_series(1, p_slots) AS i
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
                SELECT resource, owner, token, created_at, is_alone FROM cronlatch_owed_cleanups WHERE lock = p_lock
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
            q := cronlatch_ahead(p_lock, p_waiter, most);
            a.outcome := CASE WHEN cardinality(held) >= least(most, q.slots) THEN 'held' ELSE 'queued' END;
            EXIT WHEN cardinality(held) + q.ahead >= least(most, q.slots);
        END IF;
        IF is_final THEN
            nothing.outcome := 'free';
            SELECT cronlatch_slot_name(p_lock, min(i)) INTO nothing.resource FROM generate_series(1, most) AS i
            WHERE cronlatch_slot_name(p_lock, i) <> ALL (held);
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

-- cronlatch_turn for a run, which is 'held' while its job is active in another slot or under another lock. Unless
-- p_host is NULL, as it is for an owed run, a waiting retry that this host may take blocks the run too.
--
-- A refusal comes with what is to blame for it, because the caller records that with the run. If a slot is free, it is an
-- earlier waiter for all slots.
CREATE OR REPLACE FUNCTION cronlatch_run_turn(
    p_run uuid, p_job text, p_target text, p_lock text, p_slots integer, p_owner text, p_expected_now timestamptz,
    p_host text
) RETURNS cronlatch_grant LANGUAGE plpgsql AS $$
DECLARE
    g cronlatch_grant := cronlatch_other_run(
        p_job, p_target, p_lock, CASE WHEN p_slots > 1 THEN '' ELSE p_lock END);
BEGIN
    IF g.outcome IS NULL AND p_host IS NOT NULL THEN
        g := cronlatch_waiting_retry(p_job, p_target, p_host);
    END IF;
    IF g.outcome IS NULL THEN
        g := cronlatch_turn(p_lock, p_slots, p_run, p_owner, p_expected_now);
        IF g.outcome = 'held' THEN
            g := cronlatch_exclusive_waiter(p_lock, p_run, g);
        END IF;
    END IF;
    RETURN g;
END $$;

-- Returns the first waiter for all slots that comes before p_waiter, in the form of a holder without a lease. Otherwise
-- returns p_refusal. `held_by` in src/store/reports.rs reads the owner's text.
CREATE OR REPLACE FUNCTION cronlatch_exclusive_waiter(p_lock text, p_waiter uuid, p_refusal cronlatch_grant)
RETURNS cronlatch_grant LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    a cronlatch_grant;
    own timestamptz := coalesce((SELECT since FROM lock_waiters WHERE waiter = p_waiter AND lock = p_lock), 'infinity');
BEGIN
    SELECT 'held', p_lock, 'the exclusive waiter' || coalesce(' ' || q.host || ' ' || q.made_by || ': ' || q.command, ''),
           0, q.since, p_refusal.now, p_refusal.now, CASE WHEN q.job IS NOT NULL THEN q.waiter END
    INTO a.outcome, a.resource, a.owner, a.token, a.acquired_at, a.expires_at, a.now, a.run
    FROM cronlatch_queue q
    WHERE q.lock = p_lock AND (q.since, q.waiter) < (own, p_waiter) AND q.slots = 1 AND q.is_present AND q.is_ready
    ORDER BY q.since, q.waiter LIMIT 1;
    RETURN CASE WHEN FOUND THEN a ELSE p_refusal END;
END $$;

-- Whether two runs belong to the backlog of one job, such as a backfill. A trigger that a backlog holds up joins it, but
-- was due on its own, so that is contention.
CREATE OR REPLACE FUNCTION cronlatch_is_same_backlog(p_run uuid, p_holder uuid) RETURNS boolean LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    RETURN EXISTS (
        SELECT FROM runs r CROSS JOIN LATERAL (SELECT job, target, backlog FROM runs WHERE id = p_holder OFFSET 0) AS h
        WHERE r.id = p_run AND r.backlog AND r.trigger <> 'schedule' AND h.backlog
          AND (h.job, h.target) = (r.job, r.target));
END $$;

-- Removes a waiter that was granted a slot from the queue, and records the limit that lasts while it holds the slot.
-- A caller that asked for a slot by its own name leaves the record of that slot's lock alone.
CREATE OR REPLACE FUNCTION cronlatch_end_turn(p_lock text, g cronlatch_grant, p_slots integer, p_waiter uuid)
RETURNS void LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    DELETE FROM lock_waiters WHERE waiter = p_waiter;
    IF p_lock !~ '^job:|#slot[0-9]+$' THEN
        INSERT INTO lock_slots (resource, lock, token, slots) VALUES (g.resource, p_lock, g.token, p_slots)
        ON CONFLICT (resource) DO UPDATE SET token = excluded.token, slots = excluded.slots;
    END IF;
END $$;

-- Records that a run or command was granted all slots of its lock.
CREATE OR REPLACE FUNCTION cronlatch_mark_exclusive(p_waiter uuid, g cronlatch_grant) RETURNS void LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    UPDATE runs SET exclusive = true WHERE id = p_waiter AND NOT exclusive;
    UPDATE holds SET exclusive = true WHERE token = g.token;
    UPDATE lock_slots SET exclusive_token = g.token WHERE resource = g.resource;
END $$;

-- Grants a run the slot that its turn named. An HTTP client may have taken that slot meanwhile, and
-- another is then tried. Above 1, the run keeps no limit of its own: its daemon's applies, which a reload can raise.
CREATE OR REPLACE FUNCTION cronlatch_grant_turn(
    p_run uuid, p_lock text, p_slots integer, p_resource text, p_owner text, p_ttl_ms bigint, p_expected_now timestamptz
) RETURNS cronlatch_grant LANGUAGE plpgsql AS $$
DECLARE
    g cronlatch_grant := cronlatch_grant(p_resource, p_owner, p_ttl_ms, p_expected_now);
    turn cronlatch_grant;
BEGIN
    IF g.outcome = 'held' AND p_slots > 1 THEN
        turn := cronlatch_turn(p_lock, p_slots, p_run, p_owner, p_expected_now);
        IF turn.outcome = 'free' THEN
            g := cronlatch_grant(turn.resource, p_owner, p_ttl_ms, p_expected_now);
        END IF;
    END IF;
    IF g.outcome = 'granted' THEN
        PERFORM cronlatch_end_turn(p_lock, g, CASE WHEN p_slots = 1 THEN 1 END, p_run);
    END IF;
    RETURN g;
END $$;

-- cronlatch_hold for a command that takes its turn. If it is refused and p_waits is set, it joins the queue or
-- confirms its place. A p_slots of 0 asks for all slots.
CREATE OR REPLACE FUNCTION cronlatch_hold_in_turn(
    p_lock text, p_owner text, p_public_owner text, p_ttl_ms bigint, p_expected_now timestamptz,
    p_give_up_at timestamptz, p_host text, p_made_by text, p_command text, p_slots integer, p_waiter uuid, p_pid integer,
    p_waits boolean
) RETURNS cronlatch_grant LANGUAGE plpgsql AS $$
DECLARE
    g cronlatch_grant;
    is_exclusive boolean := p_slots = 0;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    p_slots := greatest(p_slots, 1);
    g.now := cronlatch_now();
    IF p_give_up_at IS NULL OR p_give_up_at < g.now THEN
        g.outcome := 'too_late';
        RETURN g;
    END IF;
    g := cronlatch_turn(p_lock, p_slots, p_waiter, p_owner, p_expected_now);
    IF g.outcome = 'free' THEN
        g := cronlatch_hold(g.resource, p_owner, p_public_owner, p_ttl_ms, p_expected_now, p_give_up_at, p_host,
                               p_made_by, p_command);
    END IF;
    IF g.outcome = 'granted' THEN
        PERFORM cronlatch_end_turn(p_lock, g, p_slots, p_waiter);
        PERFORM cronlatch_mark_exclusive(p_waiter, g) WHERE is_exclusive;
    ELSIF g.outcome IN ('held', 'full', 'queued') AND p_waits THEN
        INSERT INTO lock_waiters (waiter, lock, since, seen_at, slots, host, made_by, command, pid)
        VALUES (p_waiter, p_lock, g.now, g.now, p_slots, p_host, p_made_by, p_command, p_pid)
        ON CONFLICT (waiter, lock) DO UPDATE SET seen_at = excluded.seen_at
        WHERE excluded.seen_at - lock_waiters.seen_at NOT BETWEEN interval '0' AND interval '500 milliseconds';
    END IF;
    RETURN g;
END $$;

-- cronlatch_hold for a caller that does not queue. If the lock is free and has a waiter that could take it, it writes
-- nothing and returns 'queued'. The name of a slot has the queue of its lock too.
CREATE OR REPLACE FUNCTION cronlatch_hold_unless_reserved(
    p_resource text, p_owner text, p_public_owner text, p_ttl_ms bigint, p_expected_now timestamptz,
    p_give_up_at timestamptz, p_host text, p_made_by text, p_command text
) RETURNS cronlatch_grant LANGUAGE plpgsql AS $$
DECLARE
    g cronlatch_grant;
    is_reserved boolean := false;
BEGIN
    IF cronlatch_has_waiters(p_resource) THEN
        is_reserved := EXISTS (
            SELECT FROM unnest(ARRAY[p_resource, regexp_replace(p_resource, '#slot[0-9]+$', '')]) AS n (lock)
            WHERE (cronlatch_ahead(n.lock, '00000000-0000-0000-0000-000000000000', 1)).ahead > 0)
            AND NOT EXISTS (SELECT FROM restores WHERE held_until IS NULL OR held_until > cronlatch_now());
    END IF;
    IF is_reserved THEN
        g := cronlatch_cleanup_holder(p_resource, p_owner);
        IF g.outcome IS NOT NULL THEN
            RETURN g;
        END IF;
        -- A holder is reported from this one reading, because a second could find the lock released and grant it.
        SELECT 'held', l.resource, l.owner, l.token, l.acquired_at, l.expires_at, t,
               (SELECT r.id FROM runs r
                WHERE r.resource = p_resource AND r.token = l.token AND r.state IN ('claimed', 'running') LIMIT 1)
        INTO g.outcome, g.resource, g.owner, g.token, g.acquired_at, g.expires_at, g.now, g.run
        FROM distributed_locks l, cronlatch_now() AS t WHERE l.resource = p_resource AND l.expires_at > t;
        IF g.owner IS DISTINCT FROM p_owner THEN
            g.outcome := coalesce(g.outcome, 'queued');
            RETURN g;
        END IF;
    END IF;
    RETURN cronlatch_hold(p_resource, p_owner, p_public_owner, p_ttl_ms, p_expected_now, p_give_up_at, p_host,
                             p_made_by, p_command);
END $$;

-- Adds runs to their queues or confirms their places. Many hosts do so at once, so it waits for no other's update.
CREATE OR REPLACE FUNCTION cronlatch_keep_places(p_runs uuid[], p_locks text[], p_slots integer[])
RETURNS void LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    t timestamptz := cronlatch_now();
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
CREATE OR REPLACE FUNCTION cronlatch_has_waiters(p_resource text) RETURNS boolean LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    RETURN EXISTS (
        SELECT FROM lock_waiters w
        WHERE w.lock = ANY (ARRAY[p_resource, regexp_replace(p_resource, '#slot[0-9]+$', '')])
          AND cronlatch_is_present(w.seen_at, cronlatch_now()));
END $$;
