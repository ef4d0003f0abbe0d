-- The rows that were deleted from `hosts`. The table is complete from its earliest `removed_at` on.
CREATE TABLE former_daemons (
    removed_at     timestamptz NOT NULL,
    instance       uuid NOT NULL,
    name           text NOT NULL,
    labels         text NOT NULL,
    stale_after_ms bigint NOT NULL,
    started_at     timestamptz NOT NULL,
    seen_at        timestamptz NOT NULL,
    PRIMARY KEY (removed_at, instance)
);

-- A row without a name marks the start of the records.
INSERT INTO former_daemons
SELECT c.now, '00000000-0000-0000-0000-000000000000', '', '[]', 0, c.now, c.now FROM cronlatch_now_v1() AS c (now);

-- Trigger function on hosts that keeps each deleted row, whichever version deletes it. SECURITY DEFINER lets a daemon
-- with a restricted role stop without the privilege to insert into former_daemons.
CREATE OR REPLACE FUNCTION cronlatch_keep_daemon_v1() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$
BEGIN
    -- Any role could attach this function to a table of its own.
    IF TG_RELID <> 'hosts'::regclass THEN
        RAISE EXCEPTION 'only rows of hosts are kept';
    END IF;
    INSERT INTO former_daemons (removed_at, instance, name, labels, stale_after_ms, started_at, seen_at)
    VALUES (cronlatch_now_v1(), OLD.instance, OLD.name, OLD.labels, OLD.stale_after_ms, OLD.started_at, OLD.seen_at)
    ON CONFLICT DO NOTHING;
    RETURN NULL;
END $$;
DO $$ BEGIN
    EXECUTE format('ALTER FUNCTION cronlatch_keep_daemon_v1 SET search_path = %I, pg_temp', current_schema());
END $$;

CREATE TRIGGER hosts_keep_daemon AFTER DELETE ON hosts FOR EACH ROW EXECUTE FUNCTION cronlatch_keep_daemon_v1();

-- Restricted roles keep working without a new run of postgresql-roles.sql.
DO $$
DECLARE
    granted record;
BEGIN
    FOR granted IN
        SELECT a.privilege_type, CASE WHEN a.grantee = 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END AS grantee
        FROM pg_class c, aclexplode(coalesce(c.relacl, acldefault('r', c.relowner))) AS a
        WHERE c.oid = 'hosts'::regclass AND a.privilege_type IN ('SELECT', 'DELETE')
    LOOP
        EXECUTE format('GRANT %s ON former_daemons TO %s', granted.privilege_type, granted.grantee);
    END LOOP;
END $$;
