-- The log of recent grants, which reveals commits lost in a failover. See docs/failover.md.
--
-- SECURITY DEFINER lets restricted roles work without privileges on grant_log. The fixed search_path keeps a caller
-- from substituting its own objects. It is set separately because it depends on the schema of the installation.

-- How many tokens below the highest one the log covers.
CREATE OR REPLACE FUNCTION cronlatch_grant_log_span() RETURNS bigint LANGUAGE sql IMMUTABLE AS 'SELECT 100000::bigint';

-- Trigger function on distributed_locks that logs each grant, including those of daemons that predate the log. The hash
-- is the first 60 bits of the owner's SHA-256 and must match the one that the Rust code computes.
CREATE OR REPLACE FUNCTION cronlatch_log_grant() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    -- Any role could attach this function to a table of its own.
    IF TG_RELID <> 'distributed_locks'::regclass THEN
        RAISE EXCEPTION 'only grants of distributed_locks are logged';
    END IF;
    INSERT INTO grant_log (token, owner_hash)
    VALUES (NEW.token, ('x' || encode(sha256(convert_to(NEW.owner, 'UTF8')), 'hex'))::bit(60)::bigint)
    ON CONFLICT (token) DO NOTHING;
    -- Twice as many rows as were added, because the transaction of an earlier step may have rolled back.
    IF NEW.token % 128 = 0 THEN
        DELETE FROM grant_log WHERE token = ANY (ARRAY(
            SELECT token FROM grant_log WHERE token <= NEW.token - cronlatch_grant_log_span()
            ORDER BY token LIMIT 256 FOR UPDATE SKIP LOCKED));
    END IF;
    RETURN NULL;
END $$;
DO $$ BEGIN
    EXECUTE format('ALTER FUNCTION cronlatch_log_grant SET search_path = %I, pg_temp', current_schema());
END $$;

-- Returns the highest token that a committed grant or `migrate --after-restore` has used, or 0.
CREATE OR REPLACE FUNCTION cronlatch_committed_token() RETURNS bigint LANGUAGE plpgsql STABLE SECURITY DEFINER
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    RETURN greatest((SELECT max(token) FROM grant_log), (SELECT max(token_to) FROM restores), 0);
END $$;
DO $$ BEGIN
    EXECUTE format('ALTER FUNCTION cronlatch_committed_token SET search_path = %I, pg_temp', current_schema());
END $$;

-- Returns whether any of the given grants is missing, and the newest grant. Grants below the span of the log count as
-- present, which includes all grants from before a `migrate --after-restore`.
CREATE OR REPLACE FUNCTION cronlatch_audit_grants(
    p_tokens bigint[], p_owner_hashes bigint[],
    OUT has_lost boolean, OUT newest_token bigint, OUT newest_owner_hash bigint
) LANGUAGE plpgsql STABLE SECURITY DEFINER
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    pruned_through bigint := cronlatch_committed_token() - cronlatch_grant_log_span();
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
DO $$ BEGIN
    EXECUTE format('ALTER FUNCTION cronlatch_audit_grants SET search_path = %I, pg_temp', current_schema());
END $$;
