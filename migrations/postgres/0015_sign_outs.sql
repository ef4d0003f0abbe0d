-- Web UI sessions that were signed out before they expired. A session is a signed cookie, so no other row records it.
CREATE TABLE sign_outs (
    session    uuid        PRIMARY KEY,
    expires_at timestamptz NOT NULL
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
        EXECUTE format('GRANT %s ON sign_outs TO %s', granted.privilege_type, granted.grantee);
    END LOOP;
END $$;
