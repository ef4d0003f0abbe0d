-- The jobs that each host registered last, so that health can be judged on a machine without the configuration files.
-- The row outlives its daemon, which shows the jobs that only a stopped host has. Older daemons write no row.
CREATE TABLE host_jobs (
    host            text        PRIMARY KEY,
    -- As in hosts.schedule_digest. Rows with the same digest have the same jobs.
    schedule_digest text        NOT NULL,
    -- JSON: for each job, whether it is disabled, its placement and its expected duration.
    jobs            text        NOT NULL,
    -- When the host last had a daemon, to within a day.
    seen_at         timestamptz NOT NULL,
    -- Set by `cronlatch hosts forget`.
    forgotten       boolean     NOT NULL DEFAULT false
);

-- Restricted roles keep working without a new run of postgresql-roles.sql.
DO $$
DECLARE
    granted record;
BEGIN
    FOR granted IN
        SELECT a.privilege_type, CASE WHEN a.grantee = 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END AS grantee
        FROM pg_class c, aclexplode(coalesce(c.relacl, acldefault('r', c.relowner))) AS a
        WHERE c.oid = 'hosts'::regclass AND a.privilege_type IN ('SELECT', 'INSERT', 'UPDATE', 'DELETE')
    LOOP
        EXECUTE format('GRANT %s ON host_jobs TO %s', granted.privilege_type, granted.grantee);
    END LOOP;
END $$;
