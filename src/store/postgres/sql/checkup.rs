//! Statements that inspect the database, for `cronlatch doctor` and for new connections.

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

/// Whether commits wait for a standby, whether `runs` has no statistics, and what keeps vacuum from removing the old
/// versions of its rows. The last two matter only once they affect 1,000 runs. A session's ordinary vacuum holds nothing
/// back, and a standby's session has no database. A transaction that has written, in any database, makes every later
/// snapshot as old as itself, so it is named first.
pub const EXAMINE_ACTIVITY: &str = "
WITH older_run AS MATERIALIZED (
    SELECT age(xmin) AS age FROM runs ORDER BY id DESC OFFSET 1000 LIMIT 1
), holders (kind, name, role, application, age, is_writer) AS (
    SELECT 'session', pid::text, usename::text, application_name, age(backend_xmin), false FROM pg_stat_activity
    WHERE coalesce(datname = current_database(), true) AND pid NOT IN (SELECT pid FROM pg_stat_progress_vacuum)
    UNION ALL
    SELECT 'session', pid::text, usename::text, application_name, age(backend_xid), true FROM pg_stat_activity
    UNION ALL
    SELECT 'prepared', gid, NULL, NULL, age(transaction), true FROM pg_prepared_xacts
    UNION ALL
    SELECT 'slot', slot_name::text, NULL, NULL, age(xmin), false FROM pg_replication_slots
)
SELECT EXISTS (SELECT FROM older_run) AND NOT EXISTS (
           SELECT FROM pg_stats s JOIN pg_class c ON c.oid = 'runs'::regclass
           WHERE s.tablename = 'runs' AND quote_ident(s.schemaname) = c.relnamespace::regnamespace::text
       ) AS lacks_statistics, EXISTS (
           SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND clock_timestamp() - query_start > interval '3 seconds'
       ) AS waits_for_standby, h.kind, h.name, h.role, h.application
FROM (SELECT) AS one LEFT JOIN (
    SELECT h.* FROM holders h JOIN older_run r ON r.age BETWEEN 0 AND h.age
    ORDER BY h.age DESC, h.is_writer DESC LIMIT 1) AS h ON true";

/// Whether a statement of this host has been unable to commit for most of a call's time, and what it waits for. The column
/// is null if there is none. An index build has no transaction ID. PostgreSQL 17 changed the case of the names.
///
/// PgBouncer's `application_name_add_host` appends ` - ADDRESS:PORT`, which differs for each connection.
pub const STALLED_COMMITS: &str = "
SELECT bool_or(wait_event = 'SyncRep') AS waits_for_standby FROM pg_stat_activity
WHERE datname = current_database()
  AND split_part(application_name, ' - ', 1) = split_part(current_setting('application_name'), ' - ', 1)
  AND lower(wait_event) IN ('syncrep', 'walwrite', 'walsync') AND backend_xid IS NOT NULL
  AND clock_timestamp() - query_start > interval '3 seconds'";

/// What `target_session_attrs` asks about.
pub const SESSION_ATTRIBUTES: &str =
    "SELECT pg_is_in_recovery() AS is_standby, current_setting('transaction_read_only') = 'on' AS is_read_only";

/// Sent with the simple query protocol, which may be the only one that a pooler supports.
pub const SESSION: &str = "SELECT pg_backend_pid() AS session";
