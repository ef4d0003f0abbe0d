-- The lock API leaves a free lock to its waiters and counts the requests that it refuses. A blocked run records an
-- exclusive waiter as its blocker, and no longer a run of its own backlog.

CREATE TABLE lock_refusals (
    id       uuid        PRIMARY KEY,
    resource text        NOT NULL,
    client   text        NOT NULL,
    count    bigint      NOT NULL,
    first_at timestamptz NOT NULL,
    last_at  timestamptz NOT NULL,
    holder   text        NOT NULL,
    token    bigint      NOT NULL
);
CREATE INDEX lock_refusals_by_time ON lock_refusals (last_at);

-- Restricted roles keep working without a new run of postgresql-roles.sql.
DO $$
DECLARE
    granted record;
BEGIN
    FOR granted IN
        SELECT a.privilege_type, CASE WHEN a.grantee = 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END AS grantee
        FROM pg_class c, aclexplode(coalesce(c.relacl, acldefault('r', c.relowner))) AS a
        WHERE c.oid = 'holds'::regclass AND a.privilege_type IN ('SELECT', 'INSERT', 'UPDATE', 'DELETE')
    LOOP
        EXECUTE format('GRANT %s ON lock_refusals TO %s', granted.privilege_type, granted.grantee);
    END LOOP;
END $$;

-- cronlatch_hold_v1 and cronlatch_hold_unless_reserved_v1 for a batch. Settles the requests for locks that have no waiter,
-- and were released or do not exist.
CREATE OR REPLACE FUNCTION cronlatch_hold_batch_v1(
    p_resources text[], p_owners text[], p_public_owners text[], p_ttls_ms bigint[], p_give_up_at timestamptz[],
    p_hosts text[], p_made_by text[], p_commands text[]
) RETURNS TABLE (place bigint, g cronlatch_grant_v1) LANGUAGE plpgsql
SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    RETURN QUERY
    WITH grants AS MATERIALIZED (
        SELECT b.place AS n, b.g AS lock FROM cronlatch_grant_batch_v1(ARRAY(
            SELECT i FROM generate_subscripts(p_resources, 1) AS i
            WHERE p_give_up_at[i] >= cronlatch_now_v1()
              AND NOT EXISTS (SELECT FROM restores WHERE held_until IS NULL OR held_until > cronlatch_now_v1())
              AND NOT (EXISTS (SELECT FROM lock_waiters) AND cronlatch_has_waiters_v1(p_resources[i]))
        ), p_resources, p_owners, p_ttls_ms) AS b
    ), inserted AS (
        INSERT INTO holds (resource, owner, secret_owner, token, acquired_at, host, made_by, command)
        SELECT p_resources[n], p_public_owners[n], nullif(p_owners[n], p_public_owners[n]), (lock).token,
               (lock).acquired_at, p_hosts[n], p_made_by[n], p_commands[n]
        FROM grants)
    SELECT n::bigint, lock FROM grants;
END $$;

-- Returns the first waiter for all slots that comes before p_waiter, in the form of a holder without a lease. Otherwise
-- returns p_refusal. `held_by` in src/store/reports.rs reads the owner's text.
CREATE OR REPLACE FUNCTION cronlatch_exclusive_waiter_v1(p_lock text, p_waiter uuid, p_refusal cronlatch_grant_v1)
RETURNS cronlatch_grant_v1 LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    a cronlatch_grant_v1;
    own timestamptz := coalesce((SELECT since FROM lock_waiters WHERE waiter = p_waiter AND lock = p_lock), 'infinity');
BEGIN
    SELECT 'held', p_lock, 'the exclusive waiter' || coalesce(' ' || q.host || ' ' || q.made_by || ': ' || q.command, ''),
           0, q.since, p_refusal.now, p_refusal.now, CASE WHEN q.job IS NOT NULL THEN q.waiter END
    INTO a.outcome, a.resource, a.owner, a.token, a.acquired_at, a.expires_at, a.now, a.run
    FROM cronlatch_queue_v1 q
    WHERE q.lock = p_lock AND (q.since, q.waiter) < (own, p_waiter) AND q.slots = 1 AND q.is_present AND q.is_ready
    ORDER BY q.since, q.waiter LIMIT 1;
    RETURN CASE WHEN FOUND THEN a ELSE p_refusal END;
END $$;

-- Whether two runs belong to the backlog of one job, such as a backfill. A trigger that a backlog holds up joins it, but
-- was due on its own, so that is contention.
CREATE OR REPLACE FUNCTION cronlatch_is_same_backlog_v1(p_run uuid, p_holder uuid) RETURNS boolean LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    RETURN EXISTS (
        SELECT FROM runs r CROSS JOIN LATERAL (SELECT job, target, backlog FROM runs WHERE id = p_holder OFFSET 0) AS h
        WHERE r.id = p_run AND r.backlog AND r.trigger <> 'schedule' AND h.backlog
          AND (h.job, h.target) = (r.job, r.target));
END $$;

-- cronlatch_turn_v1 for a run, which is 'held' while its job is active in another slot or under another lock. Unless
-- p_host is NULL, as it is for an owed run, a waiting retry that this host may take blocks the run too.
--
-- A refusal comes with what is to blame for it, because the caller records that with the run. If a slot is free, it is an
-- earlier waiter for all slots.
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
        IF g.outcome = 'held' THEN
            g := cronlatch_exclusive_waiter_v1(p_lock, p_run, g);
        END IF;
    END IF;
    RETURN g;
END $$;

-- cronlatch_hold_v1 for a caller that does not queue. If the lock is free and has a waiter that could take it, it writes
-- nothing and returns 'queued'. The name of a slot has the queue of its lock too.
CREATE OR REPLACE FUNCTION cronlatch_hold_unless_reserved_v1(
    p_resource text, p_owner text, p_public_owner text, p_ttl_ms bigint, p_expected_now timestamptz,
    p_give_up_at timestamptz, p_host text, p_made_by text, p_command text
) RETURNS cronlatch_grant_v1 LANGUAGE plpgsql AS $$
DECLARE
    g cronlatch_grant_v1;
    is_reserved boolean := false;
BEGIN
    IF cronlatch_has_waiters_v1(p_resource) THEN
        is_reserved := EXISTS (
            SELECT FROM unnest(ARRAY[p_resource, regexp_replace(p_resource, '#slot[0-9]+$', '')]) AS n (lock)
            WHERE (cronlatch_ahead_v1(n.lock, '00000000-0000-0000-0000-000000000000', 1)).ahead > 0)
            AND NOT EXISTS (SELECT FROM restores WHERE held_until IS NULL OR held_until > cronlatch_now_v1());
    END IF;
    IF is_reserved THEN
        -- A holder is reported from this one reading, because a second could find the lock released and grant it.
        SELECT 'held', l.resource, l.owner, l.token, l.acquired_at, l.expires_at, t,
               (SELECT r.id FROM runs r
                WHERE r.resource = p_resource AND r.token = l.token AND r.state IN ('claimed', 'running') LIMIT 1)
        INTO g.outcome, g.resource, g.owner, g.token, g.acquired_at, g.expires_at, g.now, g.run
        FROM distributed_locks l, cronlatch_now_v1() AS t WHERE l.resource = p_resource AND l.expires_at > t;
        IF g.owner IS DISTINCT FROM p_owner THEN
            g.outcome := coalesce(g.outcome, 'queued');
            RETURN g;
        END IF;
    END IF;
    RETURN cronlatch_hold_v1(p_resource, p_owner, p_public_owner, p_ttl_ms, p_expected_now, p_give_up_at, p_host,
                             p_made_by, p_command);
END $$;

-- Puts a waiting run that was refused its lock into the lock's queue, and records its first known holder, unless that
-- belongs to the same backlog. From then on, a perishable run waits for the job's wait_for, if it has one.
CREATE OR REPLACE FUNCTION cronlatch_block_v1(r runs, p_lock text, p_slots integer, g cronlatch_grant_v1) RETURNS void
LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    t timestamptz := cronlatch_now_v1();
    is_new boolean := NOT EXISTS (SELECT FROM lock_waiters WHERE waiter = r.id);
BEGIN
    IF r.backlog AND cronlatch_is_same_backlog_v1(r.id, g.run) THEN
        g := NULL;
    END IF;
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
