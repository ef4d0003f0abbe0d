//! Statements that inspect the database for `cronlatch doctor`.

pub const EXAMINE: &str = "SELECT sqlite_version() AS version, journal_mode FROM pragma_journal_mode";
