//! The schema's own row.

/// Makes the schema's own row, if there is none. Two hosts that make the first table at once would
/// meet in the catalogue's unique index, IF NOT EXISTS or not: hence the one advisory lock, which
/// ends with its transaction.
pub(in crate::store::postgres) const SCHEMA_TABLE: &str = "
BEGIN;
SET LOCAL lock_timeout = '2s';
SELECT pg_advisory_xact_lock(1668246382, 0);
CREATE TABLE IF NOT EXISTS cronlatch_schema (
    id         integer PRIMARY KEY CHECK (id = 1),
    version    bigint NOT NULL,
    min_reader bigint NOT NULL,
    cluster    text,
    migrated_at timestamptz NOT NULL
);
INSERT INTO cronlatch_schema VALUES (1, 0, 0, NULL, clock_timestamp()) ON CONFLICT DO NOTHING;
COMMIT";

/// Whoever waits for a table lets everybody wait who comes later, claims and ends too: so not for long, whatever
/// becomes of this host meanwhile.
pub(in crate::store::postgres) const BEGIN_MIGRATION: &str =
    "BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL lock_timeout = '2s'";

pub(in crate::store::postgres) const SCHEMA_FOUND: &str = "SELECT to_regclass('cronlatch_schema') IS NOT NULL AS found";

pub(in crate::store::postgres) const SCHEMA_LOCK: &str =
    "SELECT version, min_reader, cluster FROM cronlatch_schema WHERE id = 1 FOR UPDATE";

pub(in crate::store::postgres) const SCHEMA_READ: &str =
    "SELECT version, min_reader, cluster FROM cronlatch_schema WHERE id = 1";

pub(in crate::store::postgres) const SCHEMA_WRITE: &str =
    "UPDATE cronlatch_schema SET version = $1, min_reader = $2, migrated_at = clock_timestamp() WHERE id = 1";

/// An index by which the history is listed. It is no part of a migration: of a large history it takes minutes, in which nobody
/// could claim.
pub(in crate::store::postgres) struct HistoryIndex {
    pub name: &'static str,
    /// Of tables that nobody has seen yet.
    pub build: &'static str,
    /// While everybody works.
    pub build_beside: &'static str,
    /// What is left of one that was broken off.
    pub remove: &'static str,
}

macro_rules! history_index {
    ($name:literal, $of:literal) => {
        HistoryIndex {
            name: $name,
            build: concat!("CREATE INDEX ", $name, " ON runs ", $of),
            build_beside: concat!("CREATE INDEX CONCURRENTLY IF NOT EXISTS ", $name, " ON runs ", $of),
            remove: concat!("DROP INDEX CONCURRENTLY IF EXISTS ", $name),
        }
    };
}

pub(in crate::store::postgres) const HISTORY_INDEXES: &[HistoryIndex] = &[
    // Runs that ended in a rare state, newest first: `runs --state failed` looks at no others. What ended well is found
    // among the newest, what is open by the indexes of the first version.
    history_index!(
        "runs_ended_otherwise",
        "(state, created_at, id) WHERE state IN ('failed', 'cancelled', 'lost', 'skipped', 'missed')"
    ),
    // The same of one job, which may have none where others have many. Few runs end so, and no other pays for it. The job is
    // in no other index with the state, or the planner would take that one, and read what all jobs have.
    history_index!(
        "runs_ended_otherwise_by_job",
        "(job, state, created_at, id) WHERE state IN ('failed', 'cancelled', 'lost', 'skipped', 'missed')"
    ),
    // What came, or ended, since an instant. Not by their ids, though these sort by time: their time is the hosts'.
    history_index!("runs_by_creation", "(created_at, finished_at)"),
    // The ends of ids, the last digit first: what people read off a listing and type. The first digits of an id are its
    // time, and stay the same for hours: with them in front, new rows come to few pages, however many there are.
    history_index!("runs_by_id_end", "((left(id::text, 6) || reverse(right(id::text, 12))) COLLATE \"C\")"),
];

pub(in crate::store::postgres) const INDEX_STATES: &str = "
SELECT i.indisvalid AS is_whole
FROM unnest($1::text[]) WITH ORDINALITY AS n (name, place) LEFT JOIN pg_index i ON i.indexrelid = to_regclass(n.name)
ORDER BY n.place";

pub(in crate::store::postgres) const IS_INDEXING: &str = "
SELECT EXISTS (
    SELECT FROM pg_stat_progress_create_index WHERE datname = current_database() AND relid = to_regclass('runs')
) AS is_indexing";

pub(in crate::store::postgres) const WAIT_FOR_EVER: &str = "SET lock_timeout = 0";

/// A name is written once. `cronlatch migrate` and the first daemon write it.
pub(in crate::store::postgres) const SCHEMA_NAME: &str =
    "UPDATE cronlatch_schema SET cluster = $1 WHERE id = 1 AND cluster IS NULL";
