-- The activity log records operators' actions and changes of definition.

CREATE TABLE activity (
    id           uuid        PRIMARY KEY,
    made_at      timestamptz NOT NULL,
    made_by      text        NOT NULL,
    action       text        NOT NULL,
    object_type  text        NOT NULL,
    object       text        NOT NULL,
    job          text,
    host         text,
    starts_at    timestamptz,
    ends_at      timestamptz,
    reason       text,
    changed_keys text
);
CREATE INDEX activity_by_time ON activity (made_at, id);
CREATE INDEX activity_by_job ON activity (job, made_at, id);
CREATE INDEX activity_changes ON activity (job, made_at) WHERE action IN ('changed', 'removed');

CREATE TABLE definition_hashes (
    job        text PRIMARY KEY,
    version    text NOT NULL,
    key_hashes text
);

-- The jobs that exist now are not recorded as added.
INSERT INTO definition_hashes (job, version)
SELECT name, digest FROM jobs
WHERE name IN (SELECT job FROM job_progress WHERE digest <> '') OR name IN (SELECT job FROM job_definitions);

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
        EXECUTE format('GRANT %s ON definition_hashes TO %s', granted.privilege_type, granted.grantee);
        IF granted.privilege_type <> 'UPDATE' THEN
            EXECUTE format('GRANT %s ON activity TO %s', granted.privilege_type, granted.grantee);
        END IF;
    END LOOP;
END $$;
