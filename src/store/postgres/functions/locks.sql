-- The clock and the locks. A release sets expires_at to the epoch, so a backward clock step cannot revive a lease.

-- The only place where SQL reads the clock. It returns the time of the call, because the transaction may have waited
-- since it began. The planner inlines it.
CREATE OR REPLACE FUNCTION cronlatch_now() RETURNS timestamptz
LANGUAGE sql VOLATILE AS 'SELECT clock_timestamp()';

-- Draws a fencing token above p_floor, which the caller has read before: the lock's previous token, or any other that
-- was committed. A sequence with a cache gives each session a range of its own, so the range is dropped if it is too low.
CREATE OR REPLACE FUNCTION cronlatch_next_token(p_floor bigint) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    token bigint := nextval('fencing_tokens');
BEGIN
    IF token <= p_floor THEN
        DISCARD SEQUENCES;
        token := nextval('fencing_tokens');
    END IF;
    IF token <= p_floor THEN
        RAISE EXCEPTION 'the sequence fencing_tokens is behind token %; run `cronlatch migrate --after-restore`', p_floor;
    END IF;
    RETURN token;
END $$;

-- Acquires a lock. After p_give_up_at the caller may be gone, so it returns 'too_late' and the database time, which
-- also serves a caller that does not know that time yet and passes NULL. After a restore from a backup, every lock is
-- reported as held for a while, because leases that the backup lacks may still be valid.
CREATE OR REPLACE FUNCTION cronlatch_acquire(
    p_resource text, p_owner text, p_ttl_ms bigint, p_expected_now timestamptz, p_give_up_at timestamptz
) RETURNS cronlatch_grant LANGUAGE plpgsql AS $$
DECLARE
    a cronlatch_grant;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    a.now := cronlatch_now();
    IF p_give_up_at IS NULL OR p_give_up_at < a.now THEN
        a.outcome := 'too_late';
        RETURN a;
    END IF;
    -- Whoever held the lock that a backup doesn't know may hold it still.
    SELECT 'held', p_resource, 'restored', 0, coalesce(r.restored_at, r.noticed_at), coalesce(r.held_until, a.now + p_ttl_ms * interval '1 millisecond')
    INTO a.outcome, a.resource, a.owner, a.token, a.acquired_at, a.expires_at
    FROM restores r WHERE r.held_until IS NULL OR r.held_until > a.now ORDER BY r.held_until DESC NULLS FIRST LIMIT 1;
    IF FOUND THEN
        RETURN a;
    END IF;
    a := cronlatch_cleanup_holder(p_resource, p_owner);
    IF a.outcome IS NOT NULL THEN
        RETURN a;
    END IF;
    RETURN cronlatch_grant(p_resource, p_owner, p_ttl_ms, p_expected_now);
END $$;

-- Whether a cleanup is recorded for the lock of which p_resource is a slot.
CREATE OR REPLACE FUNCTION cronlatch_has_cleanups(p_resource text) RETURNS boolean LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    RETURN EXISTS (SELECT FROM cleanups WHERE lock = ANY (ARRAY[p_resource, regexp_replace(p_resource, '#slot[0-9]+$', '')]));
END $$;

-- Returns 'held' if a lock with a cleanup is held, or the cleanup is owed. Otherwise all fields are NULL, as they are for a
-- daemon, which takes the lock to run the cleanup. The holder is read first, so that a grant that ends meanwhile is seen
-- as one or the other.
CREATE OR REPLACE FUNCTION cronlatch_cleanup_holder(p_resource text, p_owner text) RETURNS cronlatch_grant
LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    a cronlatch_grant;
    t timestamptz := cronlatch_now();
BEGIN
    IF NOT cronlatch_has_cleanups(p_resource)
       OR EXISTS (SELECT FROM hosts d WHERE starts_with(p_owner, d.name || '/' || d.instance || '/')) THEN
        RETURN a;
    END IF;
    SELECT 'held', l.resource, l.owner, l.token, l.acquired_at, l.expires_at, t,
           (SELECT r.id FROM runs r
            WHERE r.resource = p_resource AND r.token = l.token AND r.state IN ('claimed', 'running') LIMIT 1)
    INTO a.outcome, a.resource, a.owner, a.token, a.acquired_at, a.expires_at, a.now, a.run
    FROM distributed_locks l WHERE l.resource = p_resource AND l.expires_at > t;
    IF FOUND THEN
        RETURN CASE WHEN a.owner <> p_owner THEN a END;
    END IF;
    SELECT 'held', p_resource, c.owner, c.token, c.created_at, t, t, c.run
    INTO a.outcome, a.resource, a.owner, a.token, a.acquired_at, a.expires_at, a.now, a.run
    FROM cronlatch_owed_cleanups c
    WHERE c.lock = ANY (ARRAY[p_resource, regexp_replace(p_resource, '#slot[0-9]+$', '')])
      AND (c.is_alone OR c.resource = p_resource)
    ORDER BY c.created_at LIMIT 1;
    RETURN a;
END $$;

-- Grants a lock or reports its holder. It reads before locking the row, so a refused attempt writes nothing and blocks
-- no other transaction. It reads the clock after waiting for the row; waiting for a concurrent insert can only shorten
-- the lease. An expired lock is not taken over if the clock is more than a second from p_expected_now.
CREATE OR REPLACE FUNCTION cronlatch_grant(
    p_resource text, p_owner text, p_ttl_ms bigint, p_expected_now timestamptz
) RETURNS cronlatch_grant LANGUAGE plpgsql AS $$
DECLARE
    l distributed_locks%ROWTYPE;
    a cronlatch_grant;
    ttl interval := p_ttl_ms * interval '1 millisecond';
BEGIN
    a.resource := p_resource;
    LOOP
        SELECT * INTO l FROM distributed_locks WHERE resource = p_resource;
        a.now := cronlatch_now();
        IF NOT FOUND THEN
            -- Behind another insert this waits; the expiry then lies early, never late.
            INSERT INTO distributed_locks (resource, owner, token, acquired_at, renewed_at, expires_at)
            VALUES (p_resource, p_owner, cronlatch_next_token(cronlatch_committed_token()), a.now, a.now, a.now + ttl)
            ON CONFLICT (resource) DO NOTHING
            RETURNING * INTO l;
            IF NOT FOUND THEN CONTINUE; END IF;
            a.outcome := 'granted';
            EXIT;
        END IF;
        IF l.expires_at > a.now AND l.owner <> p_owner THEN
            a.outcome := 'held';
            EXIT;
        END IF;
        SELECT * INTO l FROM distributed_locks WHERE id = l.id FOR UPDATE;
        IF NOT FOUND THEN CONTINUE; END IF;
        a.now := cronlatch_now();
        IF l.expires_at > a.now THEN
            IF l.owner <> p_owner THEN
                a.outcome := 'held';
                EXIT;
            END IF;
            UPDATE distributed_locks
            SET acquired_at = a.now, renewed_at = a.now, expires_at = a.now + ttl
            WHERE id = l.id RETURNING * INTO l;
        ELSE
            IF l.released_at IS NULL THEN
                a.off_ms := extract(epoch FROM a.now - p_expected_now) * 1000;
                IF abs(a.off_ms) > 1000 THEN
                    a.outcome := 'clock_stepped';
                    EXIT;
                END IF;
                a.prev_owner := l.owner;
                a.prev_token := l.token;
                a.prev_acquired_at := l.acquired_at;
                a.prev_expires_at := l.expires_at;
            END IF;
            -- The token is drawn here, under the row lock.
            UPDATE distributed_locks
            SET owner = p_owner, token = cronlatch_next_token(greatest(l.token, cronlatch_committed_token())),
                acquired_at = a.now, renewed_at = a.now, expires_at = a.now + ttl, released_at = NULL
            WHERE id = l.id RETURNING * INTO l;
        END IF;
        a.outcome := 'granted';
        EXIT;
    END LOOP;
    a.owner := l.owner;
    a.token := l.token;
    a.acquired_at := l.acquired_at;
    a.expires_at := l.expires_at;
    IF a.outcome = 'held' THEN
        SELECT r.id INTO a.run FROM runs r
        WHERE r.resource = p_resource AND r.token = l.token AND r.state IN ('claimed', 'running');
    END IF;
    RETURN a;
END $$;

-- Returns an earlier grant whose answer was lost, or NULLs if the lock has another owner. The update changes nothing, but
-- makes this commit wait for a synchronous standby. A restart of the server, or a cancellation of the first call, makes
-- the grant visible although the standby may lack it.
CREATE OR REPLACE FUNCTION cronlatch_repeat_grant(p_resource text, p_owner text, p_token bigint)
RETURNS cronlatch_grant LANGUAGE plpgsql AS $$
DECLARE
    g cronlatch_grant;
BEGIN
    UPDATE distributed_locks l SET renewed_at = l.renewed_at
    WHERE l.resource = p_resource AND l.owner = p_owner AND l.token = p_token
    RETURNING 'granted', l.resource, l.owner, l.token, l.acquired_at, l.expires_at, cronlatch_now()
    INTO g.outcome, g.resource, g.owner, g.token, g.acquired_at, g.expires_at, g.now;
    RETURN g;
END $$;

-- Renews a batch of leases and returns one row for each, in order. Renews none after p_give_up_at, when the caller may
-- be gone. Locking the rows first would account for a third of a renewal's WAL, so it tries a plain UPDATE and falls
-- back to SKIP LOCKED. A skipped lease has a NULL expires_at but is still `ours` and `live`, unlike a lost one.
CREATE OR REPLACE FUNCTION cronlatch_renew(
    p_resources text[], p_owners text[], p_tokens bigint[], p_ttls_ms bigint[], p_give_up_at timestamptz
) RETURNS TABLE (expires_at timestamptz, now timestamptz, is_late boolean, owner text, ours boolean, live boolean)
LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_custom_plan AS $$
#variable_conflict use_column
DECLARE
    t timestamptz;
    late boolean;
BEGIN
    BEGIN
        PERFORM set_config('lock_timeout', '5ms', true);
        t := cronlatch_now();
        late := coalesce(p_give_up_at < t, true);
        UPDATE distributed_locks l
        SET renewed_at = t, expires_at = t + i.ttl_ms * interval '1 millisecond'
        FROM unnest(p_resources, p_owners, p_tokens, p_ttls_ms) AS i (resource, owner, token, ttl_ms)
        WHERE l.resource = i.resource AND l.owner = i.owner AND (i.token IS NULL OR l.token = i.token)
          AND l.released_at IS NULL AND l.expires_at > t AND NOT late
          -- A retry may have overtaken this call, and its holder relies on the later expiry.
          AND (l.renewed_at <= t OR l.renewed_at > cronlatch_now());
    EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
        -- In one order, so that two batches can't deadlock.
        WITH locked AS MATERIALIZED (
            SELECT l.id, i.ttl_ms
            FROM distributed_locks l
            JOIN unnest(p_resources, p_owners, p_tokens, p_ttls_ms) AS i (resource, owner, token, ttl_ms)
                ON l.resource = i.resource
            WHERE l.owner = i.owner AND l.released_at IS NULL AND (i.token IS NULL OR l.token = i.token)
            ORDER BY l.resource
            FOR NO KEY UPDATE OF l SKIP LOCKED
        ), clock AS MATERIALIZED (
            SELECT c.now, coalesce(p_give_up_at < c.now, true) AS is_late
            FROM (SELECT cronlatch_now() AS now FROM (SELECT count(*) FROM locked) AS after_locking) AS c
        ), renewed AS (
            UPDATE distributed_locks l
            SET renewed_at = clock.now, expires_at = clock.now + locked.ttl_ms * interval '1 millisecond'
            FROM locked, clock
            WHERE l.id = locked.id AND l.expires_at > clock.now AND NOT clock.is_late
        )
        SELECT clock.now, clock.is_late INTO t, late FROM clock;
    END;
    RETURN QUERY
    SELECT CASE WHEN o.ours AND l.renewed_at = t AND NOT late THEN l.expires_at END, t, late, l.owner, o.ours,
           coalesce(l.expires_at > t, false)
    FROM unnest(p_resources, p_owners, p_tokens) WITH ORDINALITY AS i (resource, owner, token, place)
    LEFT JOIN LATERAL (SELECT * FROM distributed_locks d WHERE d.resource = i.resource OFFSET 0) AS l ON true
    CROSS JOIN LATERAL (
        SELECT coalesce(l.owner = i.owner AND l.released_at IS NULL AND (i.token IS NULL OR l.token = i.token), false)
    ) AS o (ours)
    ORDER BY i.place;
END $$;

-- Releases the caller's lock. Returns false if it is not held, including when it expired during the wait for the row.
CREATE OR REPLACE FUNCTION cronlatch_release(p_resource text, p_owner text, p_token bigint)
RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
    l distributed_locks%ROWTYPE;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    SELECT * INTO l FROM distributed_locks
    WHERE resource = p_resource AND owner = p_owner AND (p_token IS NULL OR token = p_token)
      AND released_at IS NULL FOR UPDATE;
    IF NOT FOUND OR l.expires_at <= cronlatch_now() THEN
        RETURN false;
    END IF;
    -- The epoch, so that a clock that steps back revives nothing.
    UPDATE distributed_locks SET expires_at = 'epoch', released_at = cronlatch_now() WHERE id = l.id;
    RETURN true;
END $$;

-- Acquires a lock for a caller other than a run and records the hold. Repeating the call does not add a hold.
CREATE OR REPLACE FUNCTION cronlatch_hold(
    p_resource text, p_owner text, p_public_owner text, p_ttl_ms bigint, p_expected_now timestamptz,
    p_give_up_at timestamptz, p_host text, p_made_by text, p_command text
) RETURNS cronlatch_grant LANGUAGE plpgsql AS $$
DECLARE
    g cronlatch_grant;
BEGIN
    g := cronlatch_acquire(p_resource, p_owner, p_ttl_ms, p_expected_now, p_give_up_at);
    IF g.outcome = 'granted' THEN
        IF g.prev_token IS NOT NULL THEN
            UPDATE holds SET ended_at = g.prev_expires_at, ending = 'expired'
            WHERE token = g.prev_token AND ended_at IS NULL;
        END IF;
        INSERT INTO holds (resource, owner, secret_owner, token, acquired_at, host, made_by, command)
        VALUES (p_resource, p_public_owner, nullif(p_owner, p_public_owner), g.token, g.acquired_at, p_host, p_made_by,
                p_command)
        -- Blocked runs find their hold by the lock's acquired_at.
        ON CONFLICT (token) DO UPDATE SET acquired_at = excluded.acquired_at;
    END IF;
    RETURN g;
END $$;

-- Releases a lock from cronlatch_hold and closes its hold. Writes nothing unless resource, owner and token (if
-- given) all match. A repeated release with the token succeeds again.
CREATE OR REPLACE FUNCTION cronlatch_let_go(p_resource text, p_owner text, p_public_owner text, p_token bigint)
RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
    released boolean := cronlatch_release(p_resource, p_owner, p_token);
    own holds%ROWTYPE;
BEGIN
    -- The common case needs none of the joins below.
    IF released THEN
        SELECT token, released_at INTO own.token, own.ended_at FROM distributed_locks WHERE resource = p_resource;
        UPDATE holds SET ended_at = own.ended_at, ending = 'released' WHERE token = own.token AND ended_at IS NULL;
        IF FOUND THEN
            RETURN true;
        END IF;
    END IF;
    IF p_token IS NULL THEN
        SELECT * INTO own FROM holds
        WHERE ended_at IS NULL AND resource = p_resource AND coalesce(secret_owner, owner) = p_owner
        ORDER BY id DESC LIMIT 1;
    ELSE
        SELECT * INTO own FROM holds
        WHERE token = p_token AND resource = p_resource AND coalesce(secret_owner, owner) = p_owner;
    END IF;
    IF NOT FOUND THEN
        RETURN released;
    END IF;
    IF NOT released THEN
        -- After a forced release the lock stays blocked until its owner has stopped, which this call confirms.
        PERFORM cronlatch_free_forced(p_resource, own.token);
    END IF;
    UPDATE holds h SET ended_at = e.ended_at, ending = e.ending
    FROM cronlatch_hold_ends e WHERE e.token = h.token AND h.token = own.token;
    RETURN released OR own.ending IS NOT DISTINCT FROM 'released';
END $$;

-- Takes a lock from its holder and requests cancellation of its run. The lock gets a tombstone: a placeholder owner
-- with a new token and the same expiry, which gives the holder time to stop. With p_now it is released at once. The
-- loop locks the run, which prevents a retry, and then the lock's row, and starts over if either changed meanwhile.
CREATE OR REPLACE FUNCTION cronlatch_force_release(
    p_resource text, p_request uuid, p_by text, p_reason text, p_tombstone text, p_now boolean,
    OUT outcome text, OUT owner text, OUT run uuid, OUT job text, OUT acquired_at timestamptz,
    OUT free_at timestamptz, OUT read_at timestamptz
) LANGUAGE plpgsql AS $$
DECLARE
    l distributed_locks%ROWTYPE;
    r runs%ROWTYPE;
    drawn bigint;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    LOOP
        SELECT * INTO l FROM distributed_locks WHERE resource = p_resource;
        read_at := cronlatch_now();
        IF NOT FOUND OR l.released_at IS NOT NULL OR l.expires_at <= read_at THEN
            outcome := 'free';
            RETURN;
        END IF;
        -- With the run's row no further attempt is claimed under this lock; one that has just been is found by
        -- another look.
        SELECT * INTO r FROM runs
        WHERE runs.resource = p_resource AND runs.token = l.token AND runs.state IN ('claimed', 'running') FOR UPDATE;
        CONTINUE WHEN NOT FOUND AND EXISTS (
            SELECT FROM runs
            WHERE runs.resource = p_resource AND runs.token = l.token AND runs.state IN ('claimed', 'running'));
        SELECT * INTO l FROM distributed_locks WHERE id = l.id AND token = l.token FOR UPDATE;
        EXIT WHEN FOUND;
    END LOOP;
    -- Behind the wait for a renewal, or for the release that came first.
    read_at := cronlatch_now();
    IF l.released_at IS NOT NULL OR l.expires_at <= read_at THEN
        outcome := 'free';
        RETURN;
    END IF;
    owner := l.owner;
    acquired_at := l.acquired_at;
    free_at := CASE WHEN p_now THEN read_at ELSE l.expires_at END;
    outcome := 'before';
    IF NOT EXISTS (SELECT FROM forced_releases f WHERE f.token = l.token) THEN
        outcome := 'forced';
        run := r.id;
        job := r.job;
        drawn := cronlatch_next_token(greatest(l.token, cronlatch_committed_token()));
        INSERT INTO forced_releases (token, resource, from_token, owner, run, made_by, made_at, reason)
        VALUES (drawn, p_resource, l.token, regexp_replace(l.owner, '^([^/]+/[0-9a-f-]{36})/[0-9a-f-]{36}$', '\1'), r.id, p_by, read_at, p_reason);
        UPDATE distributed_locks SET owner = p_tombstone, token = drawn WHERE id = l.id;
        IF r.id IS NOT NULL THEN
            -- One cancel a run: one that was asked for before stands.
            INSERT INTO requests (id, kind, job, run, made_by, made_at, reason, forced)
            VALUES (p_request, 'cancel', r.job, r.id, p_by, read_at, p_reason, true)
            ON CONFLICT DO NOTHING;
        END IF;
    END IF;
    IF p_now THEN
        -- The epoch, so that a clock that steps back revives nothing.
        UPDATE distributed_locks SET expires_at = 'epoch', released_at = read_at WHERE id = l.id;
    END IF;
END $$;

-- Releases the tombstone of a forced release once the former holder has stopped. Returns false if there is none.
CREATE OR REPLACE FUNCTION cronlatch_free_forced(p_resource text, p_token bigint) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
    UPDATE distributed_locks l SET expires_at = 'epoch', released_at = cronlatch_now()
    FROM forced_releases f
    WHERE f.resource = p_resource AND f.from_token = p_token
      AND l.resource = f.resource AND l.token = f.token AND l.released_at IS NULL;
    RETURN FOUND;
END $$;

-- Describes who released the lock with this token by force, and why. Returns NULL if it was not released by force.
CREATE OR REPLACE FUNCTION cronlatch_forced_in_words(p_resource text, p_token bigint) RETURNS text LANGUAGE sql STABLE AS $$
    SELECT 'its lock was released by force by ' || made_by || ': ' || reason FROM forced_releases
    WHERE resource = p_resource AND from_token = p_token
$$;
