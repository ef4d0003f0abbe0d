-- Lost commits are detected from committed data. The token sequence cannot show them: it counts draws that never
-- committed, and recovery advances it by up to 32. See docs/failover.md.

-- One row for each recent grant, written in the transaction of the grant.
CREATE TABLE grant_log (
    token      bigint PRIMARY KEY,
    -- Distinguishes two grants of the same token: a server that lost commits draws their tokens again.
    owner_hash bigint NOT NULL
);

-- How many tokens below the highest one the log covers.
CREATE FUNCTION cronlatch_grant_log_span_v1() RETURNS bigint LANGUAGE sql IMMUTABLE AS 'SELECT 100000::bigint';

-- A trigger, so that it also logs the grants of daemons that do not know the table. The hash is the first 60 bits of
-- the owner's SHA-256, as in `Receipt::new`.
CREATE FUNCTION cronlatch_log_grant_v1() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    -- Any role could attach this function to a table of its own. Revoking EXECUTE would fail `doctor` on older hosts.
    IF TG_RELID <> 'distributed_locks'::regclass THEN
        RAISE EXCEPTION 'only grants of distributed_locks are logged';
    END IF;
    INSERT INTO grant_log (token, owner_hash)
    VALUES (NEW.token, ('x' || encode(sha256(convert_to(NEW.owner, 'UTF8')), 'hex'))::bit(60)::bigint)
    ON CONFLICT (token) DO NOTHING;
    -- Twice as many rows as were added, because the transaction of an earlier step may have rolled back.
    IF NEW.token % 128 = 0 THEN
        DELETE FROM grant_log WHERE token = ANY (ARRAY(
            SELECT token FROM grant_log WHERE token <= NEW.token - cronlatch_grant_log_span_v1()
            ORDER BY token LIMIT 256 FOR UPDATE SKIP LOCKED));
    END IF;
    RETURN NULL;
END $$;

CREATE TRIGGER log_grant AFTER INSERT OR UPDATE OF token ON distributed_locks
FOR EACH ROW EXECUTE FUNCTION cronlatch_log_grant_v1();

-- The log starts at the current token, whose lock may have been pruned.
INSERT INTO grant_log (token, owner_hash) SELECT last_value, 0 FROM fencing_tokens WHERE is_called;

-- The highest token that a committed grant or `migrate --after-restore` has used; 0 for none.
CREATE FUNCTION cronlatch_committed_token_v1() RETURNS bigint LANGUAGE plpgsql STABLE SECURITY DEFINER
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    RETURN greatest((SELECT max(token) FROM grant_log), (SELECT max(token_to) FROM restores), 0);
END $$;

-- Whether any of the given grants is missing, and the newest grant. Grants below the span of the log count as present,
-- which includes all grants from before a `migrate --after-restore`.
CREATE FUNCTION cronlatch_audit_grants_v1(
    p_tokens bigint[], p_owner_hashes bigint[],
    OUT has_lost boolean, OUT newest_token bigint, OUT newest_owner_hash bigint
) LANGUAGE plpgsql STABLE SECURITY DEFINER
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    pruned_through bigint := cronlatch_committed_token_v1() - cronlatch_grant_log_span_v1();
BEGIN
    -- A standby may still be replaying the commits that it lacks.
    IF pg_is_in_recovery() THEN
        RAISE EXCEPTION 'the server is a standby' USING ERRCODE = 'read_only_sql_transaction';
    END IF;
    has_lost := EXISTS (
        SELECT FROM unnest(p_tokens, p_owner_hashes) AS seen (token, owner_hash)
        WHERE seen.token > pruned_through
          AND seen.owner_hash IS DISTINCT FROM (SELECT g.owner_hash FROM grant_log g WHERE g.token = seen.token));
    SELECT g.token, g.owner_hash INTO newest_token, newest_owner_hash FROM grant_log g ORDER BY g.token DESC LIMIT 1;
END $$;

DO $$
DECLARE
    item text;
BEGIN
    -- These functions run as the owner so that restricted roles need no right on the new table. The fixed search path
    -- keeps a caller from substituting objects of its own.
    FOREACH item IN ARRAY ARRAY['cronlatch_log_grant_v1', 'cronlatch_committed_token_v1', 'cronlatch_audit_grants_v1'] LOOP
        EXECUTE format('ALTER FUNCTION %I SET search_path = %I, pg_temp', item, current_schema());
    END LOOP;
    -- Roles that may read the locks may read the log, as after another run of config/postgresql-roles.sql.
    FOR item IN
        SELECT a.grantee::regrole::text FROM pg_class c CROSS JOIN LATERAL aclexplode(c.relacl) AS a
        WHERE c.oid = 'distributed_locks'::regclass AND a.privilege_type = 'SELECT' AND a.grantee <> 0
    LOOP
        EXECUTE format('GRANT SELECT ON grant_log TO %s', item);
    END LOOP;
END $$;
