-- Since when the host has had no daemon. Earlier releases do not set it, so their stopped hosts count as forgotten.
ALTER TABLE host_jobs ADD COLUMN stopped_at timestamptz;
-- The labels of its last daemon, as a JSON array.
ALTER TABLE host_jobs ADD COLUMN labels text NOT NULL DEFAULT '[]';
-- Whether that daemon died instead of stopping.
ALTER TABLE host_jobs ADD COLUMN has_died boolean NOT NULL DEFAULT false;
-- Why the daemon refuses its token file.
ALTER TABLE host_jobs ADD COLUMN token_error text;

-- The drain excuses alerts until this time, or for an hour if it is NULL.
ALTER TABLE host_drains ADD COLUMN expected_until timestamptz;

-- When each problem began that is alerted only once it has lasted.
CREATE TABLE problem_timers (
    incident text        NOT NULL PRIMARY KEY,
    since    timestamptz NOT NULL
);

-- Restricted roles keep working without a new run of postgresql-roles.sql.
DO $$
DECLARE
    granted record;
BEGIN
    FOR granted IN
        SELECT a.privilege_type, CASE WHEN a.grantee = 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END AS grantee
        FROM pg_class c, aclexplode(coalesce(c.relacl, acldefault('r', c.relowner))) AS a
        WHERE c.oid = 'runs'::regclass AND a.privilege_type IN ('SELECT', 'INSERT', 'DELETE')
    LOOP
        EXECUTE format('GRANT %s ON problem_timers TO %s', granted.privilege_type, granted.grantee);
    END LOOP;
END $$;
