//! Statements that read and update the schema version.

use crate::config::SchemaName;

/// A host that lacks `database.schema` must not create its own tables, because it would then run every job again. The
/// version table is created under the same advisory lock, so this also sees a first migration that is still running.
const REFUSE_SECOND_CLUSTER: &str = "
    SELECT string_agg(relnamespace::regnamespace::text, ', ') INTO taken FROM pg_class
    WHERE relname = 'cronlatch_schema' AND relnamespace::regnamespace::text NOT LIKE 'cronlatch_selftest%';
    IF taken IS NOT NULL AND current_schema() = 'public' AND to_regclass('cronlatch_schema') IS NULL THEN
        RAISE duplicate_schema USING MESSAGE = 'cronlatch already has tables in schema ' || taken;
    END IF;";

/// Creates `schema`, the version table and its row if they are missing. Two hosts doing so at once would conflict in
/// the catalog's unique index despite `IF NOT EXISTS`, hence the transaction-scoped advisory lock.
///
/// It fails first if a name in `tables` is taken, so that nothing is left behind in an application's schema. `CREATE
/// SCHEMA IF NOT EXISTS` is avoided because it needs a privilege even if the schema exists.
pub fn create_version_table(schema: Option<&SchemaName>, tables: &[&str]) -> String {
    let create = |schema| format!("IF to_regnamespace('{schema}') IS NULL THEN CREATE SCHEMA {schema}; END IF;");
    let (prepare_schema, tables) = (schema.map_or_else(|| REFUSE_SECOND_CLUSTER.to_owned(), create), tables.join(","));
    format!(
        "
BEGIN;
SET LOCAL lock_timeout = '2s';
SELECT pg_advisory_xact_lock(1668246382, 0);
DO $$
DECLARE
    taken text;
BEGIN
    {prepare_schema}
    SELECT string_agg(relname, ', ' ORDER BY relname) INTO taken FROM pg_class
    WHERE relnamespace = to_regnamespace(quote_ident(current_schema())) AND relname = ANY ('{{{tables}}}')
    HAVING NOT bool_or(relname = 'cronlatch_schema');
    IF taken IS NOT NULL THEN
        RAISE duplicate_table USING MESSAGE = format('schema %I already contains: %s', current_schema(), taken);
    END IF;
END $$;
CREATE TABLE IF NOT EXISTS cronlatch_schema (
    id         integer PRIMARY KEY CHECK (id = 1),
    version    bigint NOT NULL,
    min_reader bigint NOT NULL,
    cluster    text,
    migrated_at timestamptz NOT NULL
);
INSERT INTO cronlatch_schema VALUES (1, 0, 0, NULL, clock_timestamp()) ON CONFLICT DO NOTHING;
COMMIT"
    )
}

/// A session that waits for a table lock blocks all later queries, including claims and results. The server therefore
/// limits the wait, whatever happens to this host.
pub const BEGIN_MIGRATION: &str = "BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL lock_timeout = '2s'";

pub const SCHEMA_EXISTS: &str = "SELECT to_regclass('cronlatch_schema') IS NOT NULL AS found";

pub const SCHEMA_LOCK: &str = "SELECT version, min_reader, cluster FROM cronlatch_schema WHERE id = 1 FOR UPDATE";

pub const SCHEMA_READ: &str = "SELECT version, min_reader, cluster FROM cronlatch_schema WHERE id = 1";

pub const SCHEMA_WRITE: &str =
    "UPDATE cronlatch_schema SET version = $1, min_reader = $2, migrated_at = clock_timestamp() WHERE id = 1";

/// An index for listing the history. It is built outside the migrations, because on a large history that would block
/// claims for minutes.
pub struct HistoryIndex {
    pub name: &'static str,
    /// Builds the index in the first migration, before other sessions can see the table.
    pub build: &'static str,
    /// Builds the index without blocking writes.
    pub build_concurrently: &'static str,
    /// Drops the invalid index that an interrupted build leaves.
    pub remove: &'static str,
}

macro_rules! history_index {
    ($name:literal, $of:literal) => {
        HistoryIndex {
            name: $name,
            build: concat!("CREATE INDEX ", $name, " ON runs ", $of),
            build_concurrently: concat!("CREATE INDEX CONCURRENTLY IF NOT EXISTS ", $name, " ON runs ", $of),
            remove: concat!("DROP INDEX CONCURRENTLY IF EXISTS ", $name),
        }
    };
}

pub const HISTORY_INDEXES: &[HistoryIndex] = &[
    // For `runs --state failed` and other rare final states. Successes are found among the newest runs, and open runs
    // through the indexes of schema version 1.
    history_index!(
        "runs_ended_otherwise",
        "(state, created_at, id) WHERE state IN ('failed', 'cancelled', 'lost', 'skipped', 'missed')"
    ),
    // Runs created or finished since a given time. IDs also sort by time, but by the hosts' clocks.
    history_index!("runs_by_creation", "(created_at, finished_at)"),
    // ID suffixes, reversed, because users copy the suffix from a listing. The timestamp prefix stays the same for
    // hours, so new entries touch few pages however large the index is.
    history_index!("runs_by_id_end", "((left(id::text, 6) || reverse(right(id::text, 12))) COLLATE \"C\")"),
    // Pages by scheduled time; see `page!` in `history.rs`. A run enters these once, when it ends. No other statement
    // implies the condition, so they change no other plan.
    history_index!(
        "runs_ended_by_time",
        "((state COLLATE \"C\"), scheduled_at, id) WHERE state || '' NOT IN ('waiting', 'claimed', 'running')"
    ),
    history_index!(
        "runs_ended_by_host",
        "(((state || ' ' || host) COLLATE \"C\"), scheduled_at, id) \
         WHERE state || '' NOT IN ('waiting', 'claimed', 'running')"
    ),
    history_index!(
        "runs_ended_by_job",
        "(((state || ' ' || job) COLLATE \"C\"), scheduled_at, id, host) \
         WHERE state || '' NOT IN ('waiting', 'claimed', 'running')"
    ),
];

pub const INDEX_STATES: &str = "
SELECT i.indisvalid AS is_whole
FROM unnest($1::text[]) WITH ORDINALITY AS n (name, place) LEFT JOIN pg_index i ON i.indexrelid = to_regclass(n.name)
ORDER BY n.place";

pub const IS_INDEXING: &str = "
SELECT EXISTS (
    SELECT FROM pg_stat_progress_create_index WHERE datname = current_database() AND relid = to_regclass('runs')
) AS is_indexing";

pub const DISABLE_LOCK_TIMEOUT: &str = "SET lock_timeout = 0";

/// Sets the cluster name once. Run by `cronlatch migrate` and by the first daemon.
pub const SCHEMA_NAME: &str = "UPDATE cronlatch_schema SET cluster = $1 WHERE id = 1 AND cluster IS NULL";
