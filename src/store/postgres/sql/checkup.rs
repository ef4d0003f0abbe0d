//! Statements that inspect the database for `cronlatch doctor`.

pub const EXAMINE: &str = "
SELECT current_setting('server_version') AS version, current_setting('server_version_num')::integer AS version_number,
       pg_is_in_recovery() AS is_standby, current_setting('default_transaction_read_only') = 'on' AS is_read_only,
       current_setting('default_transaction_isolation') AS isolation,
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

/// What `target_session_attrs` asks about.
pub const SESSION_ATTRIBUTES: &str =
    "SELECT pg_is_in_recovery() AS is_standby, current_setting('transaction_read_only') = 'on' AS is_read_only";

/// Sent with the simple query protocol, which may be the only one that a pooler supports.
pub const SESSION: &str = "SELECT pg_backend_pid() AS session";
