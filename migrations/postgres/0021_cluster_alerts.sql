-- The problems of the cluster that a destination has been told about, and whose end it has not.
CREATE TABLE incidents (
    name         text    NOT NULL,
    destination  text    NOT NULL,
    -- Set when the host that is down is forgotten.
    is_dismissed boolean NOT NULL DEFAULT false,
    PRIMARY KEY (name, destination)
);

-- The state of the last failure that was reported.
ALTER TABLE notices ADD COLUMN told_state text;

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
        EXECUTE format('GRANT %s ON incidents TO %s', granted.privilege_type, granted.grantee);
    END LOOP;
END $$;

-- Draws a fencing token above p_floor, which the caller has read before: the lock's previous token, or any other that
-- was committed. A sequence with a cache gives each session a range of its own, so the range is dropped if it is too low.
CREATE OR REPLACE FUNCTION cronlatch_next_token_v1(p_floor bigint) RETURNS bigint LANGUAGE plpgsql AS $$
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

-- Grants a lock or reports its holder. It reads before locking the row, so a refused attempt writes nothing and blocks
-- no other transaction. It reads the clock after waiting for the row; waiting for a concurrent insert can only shorten
-- the lease. An expired lock is not taken over if the clock is more than a second from p_expected_now.
CREATE OR REPLACE FUNCTION cronlatch_grant_v1(
    p_resource text, p_owner text, p_ttl_ms bigint, p_expected_now timestamptz
) RETURNS cronlatch_grant_v1 LANGUAGE plpgsql AS $$
DECLARE
    l distributed_locks%ROWTYPE;
    a cronlatch_grant_v1;
    ttl interval := p_ttl_ms * interval '1 millisecond';
BEGIN
    a.resource := p_resource;
    LOOP
        SELECT * INTO l FROM distributed_locks WHERE resource = p_resource;
        a.now := cronlatch_now_v1();
        IF NOT FOUND THEN
            -- Behind another insert this waits; the expiry then lies early, never late.
            INSERT INTO distributed_locks (resource, owner, token, acquired_at, renewed_at, expires_at)
            VALUES (p_resource, p_owner, cronlatch_next_token_v1(cronlatch_committed_token_v1()), a.now, a.now, a.now + ttl)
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
        a.now := cronlatch_now_v1();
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
            SET owner = p_owner, token = cronlatch_next_token_v1(greatest(l.token, cronlatch_committed_token_v1())),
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

-- Grants those of the locks at p_places that were released or do not exist, each to one request. The clock is read and
-- the token is drawn under the row lock. Only an insert can wait, for a concurrent one, which shortens the lease.
CREATE OR REPLACE FUNCTION cronlatch_grant_batch_v1(
    p_places integer[], p_resources text[], p_owners text[], p_ttls_ms bigint[]
) RETURNS TABLE (place integer, g cronlatch_grant_v1) LANGUAGE plpgsql
SET enable_seqscan = off SET enable_hashjoin = off SET enable_mergejoin = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    granted integer := 0;
    committed bigint := cronlatch_committed_token_v1();
BEGIN
    g.outcome := 'granted';
    FOR place, g.resource, g.owner, g.token, g.now, g.expires_at IN
        WITH free AS MATERIALIZED (
            SELECT n, l.id, cronlatch_now_v1() AS now
            FROM unnest(p_places) AS n CROSS JOIN LATERAL (
                SELECT id FROM distributed_locks WHERE resource = p_resources[n] AND released_at IS NOT NULL
                FOR UPDATE SKIP LOCKED) AS l)
        UPDATE distributed_locks l
        SET owner = p_owners[f.n], token = cronlatch_next_token_v1(greatest(l.token, committed)),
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
            SELECT min(n) AS n, p_resources[n] AS resource, cronlatch_now_v1() AS now FROM unnest(p_places) AS n
            WHERE NOT EXISTS (SELECT FROM distributed_locks WHERE resource = p_resources[n] OFFSET 0)
            GROUP BY 2 ORDER BY 2
        ), inserted AS (
            INSERT INTO distributed_locks (resource, owner, token, acquired_at, renewed_at, expires_at)
            SELECT a.resource, p_owners[a.n], cronlatch_next_token_v1(committed), a.now, a.now,
                   a.now + p_ttls_ms[a.n] * interval '1 millisecond'
            FROM absent a
            ON CONFLICT (resource) DO NOTHING RETURNING *)
        SELECT a.n, l.resource, l.owner, l.token, l.acquired_at, l.expires_at FROM inserted l JOIN absent a USING (resource)
    LOOP
        g.acquired_at := g.now;
        RETURN NEXT;
    END LOOP;
END $$;

-- Takes a lock from its holder and requests cancellation of its run. The lock gets a tombstone: a placeholder owner
-- with a new token and the same expiry, which gives the holder time to stop. With p_now it is released at once. The
-- loop locks the run, which prevents a retry, and then the lock's row, and starts over if either changed meanwhile.
CREATE OR REPLACE FUNCTION cronlatch_force_release_v1(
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
        read_at := cronlatch_now_v1();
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
    read_at := cronlatch_now_v1();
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
        drawn := cronlatch_next_token_v1(greatest(l.token, cronlatch_committed_token_v1()));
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
