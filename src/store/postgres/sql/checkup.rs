//! Statements that inspect the database for `cronlatch doctor`.

pub const EXAMINE: &str = "
SELECT current_setting('server_version') AS version, current_setting('server_version_num')::integer AS version_number,
       pg_is_in_recovery() AS is_standby, current_setting('default_transaction_read_only') = 'on' AS is_read_only,
       current_setting('transaction_isolation') AS isolation,
       (extract(epoch FROM current_setting('statement_timeout')::interval) * 1000)::bigint AS statement_timeout_ms,
       current_setting('synchronous_commit') AS synchronous_commit,
       current_setting('max_connections')::bigint - current_setting('superuser_reserved_connections')::bigint
           AS max_connections";

/// Before the first migration, a table with one of these names belongs to another application.
pub const MISSING_PRIVILEGES: &str = "
SELECT p.verb || ' on ' || t.name AS missing
FROM unnest($1::text[], $2::text[]) AS t (name, verbs) CROSS JOIN LATERAL regexp_split_to_table(t.verbs, ' ') AS p (verb)
WHERE to_regclass('cronlatch_schema') IS NOT NULL AND to_regclass(t.name) IS NOT NULL
  AND NOT has_table_privilege(t.name, p.verb)
UNION ALL
SELECT 'USAGE on fencing_tokens'
WHERE to_regclass('fencing_tokens') IS NOT NULL AND NOT has_sequence_privilege('fencing_tokens', 'USAGE')
UNION ALL
SELECT 'EXECUTE on ' || proname FROM pg_proc
WHERE proname LIKE 'cronlatch\\_%' AND pg_function_is_visible(oid) AND NOT has_function_privilege(oid, 'EXECUTE')";

/// The token cache, and the unexpected readers of the tables in `$1`. A role that does not own the tables may have its
/// privileges from a group, which is therefore expected. The owner's groups are not: on Supabase they include `anon`.
pub const EXAMINE_SCHEMA: &str = "
SELECT seqcache, ARRAY(
    SELECT DISTINCT CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END
    FROM unnest($1::text[]) AS t (name) JOIN pg_class c ON c.oid = to_regclass(t.name), aclexplode(c.relacl) AS a
    WHERE a.privilege_type = 'SELECT' AND a.grantee <> c.relowner
      AND a.grantee::regrole::text NOT IN ('cronlatch_daemon', 'cronlatch_reader')
      AND (a.grantee = 0 OR pg_has_role(c.relowner, 'USAGE') OR NOT pg_has_role(a.grantee, 'USAGE'))
    ORDER BY 1)
FROM pg_sequence WHERE seqrelid = 'fencing_tokens'::regclass";

/// What `target_session_attrs` asks about.
pub const SESSION_ATTRIBUTES: &str =
    "SELECT pg_is_in_recovery() AS is_standby, current_setting('transaction_read_only') = 'on' AS is_read_only";

/// Sent with the simple query protocol, which may be the only one that a pooler supports.
pub const SESSION: &str = "SELECT pg_backend_pid() AS session";
