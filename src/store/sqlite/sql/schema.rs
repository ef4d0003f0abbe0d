//! Statements that read and update the schema version.

/// Creates the schema version table and row if they are missing.
pub const SCHEMA_TABLE: &str = "
CREATE TABLE IF NOT EXISTS cronlatch_schema (
    id          INTEGER PRIMARY KEY CHECK (id = 1),
    version     INTEGER NOT NULL,
    min_reader  INTEGER NOT NULL,
    cluster     TEXT,
    migrated_at TEXT NOT NULL
);
INSERT INTO cronlatch_schema VALUES (1, 0, 0, NULL, strftime('%Y-%m-%dT%H:%M:%fZ', 'now')) ON CONFLICT DO NOTHING";

pub const SCHEMA_EXISTS: &str =
    "SELECT count(*) > 0 AS found FROM sqlite_master WHERE type = 'table' AND name = 'cronlatch_schema'";

pub const SCHEMA_READ: &str = "SELECT version, min_reader, cluster FROM cronlatch_schema WHERE id = 1";

pub const SCHEMA_WRITE: &str = "
UPDATE cronlatch_schema
SET version = $1, min_reader = $2, migrated_at = strftime('%Y-%m-%dT%H:%M:%fZ', 'now')
WHERE id = 1";

/// Sets the cluster name once. Run by `cronlatch migrate` and by the first daemon.
pub const SCHEMA_NAME: &str = "UPDATE cronlatch_schema SET cluster = $1 WHERE id = 1 AND cluster IS NULL";
