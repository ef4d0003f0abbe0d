//! Databases with the schema of an earlier release.

use super::{TestDb, text};
use crate::store::fixtures::noon;

/// A released migration.
pub struct Released {
    pub postgres: &'static str,
    pub sqlite: &'static str,
    min_reader: i64,
}

macro_rules! released {
    ($($name:literal from $min_reader:literal),+ $(,)?) => {
        [$(Released {
            postgres: include_str!(concat!("../../../migrations/postgres/", $name)),
            sqlite: include_str!(concat!("../../../migrations/sqlite/", $name)),
            min_reader: $min_reader,
        }),+]
    };
}

/// The released migrations, oldest first.
pub const RELEASED: [Released; 3] =
    released!["0001_initial.sql" from 1, "0002_schedules.sql" from 2, "0003_outcomes.sql" from 2];

impl TestDb {
    /// Creates a database of the same kind with the given schema version.
    pub async fn of_version(&self, version: usize) -> Self {
        let old = self.unmigrated().await;
        if let Self::Sqlite(_) = old {
            // Opening the store creates the file.
            old.store().check_schema().await.unwrap_err();
        }
        let (timestamp_type, is_postgres) = match old {
            Self::Postgres(_) => ("timestamptz", true),
            Self::Sqlite(_) => ("text", false),
        };
        let applied = &RELEASED[..version];
        let migrations: Vec<_> =
            applied.iter().map(|migration| if is_postgres { migration.postgres } else { migration.sqlite }).collect();
        old.sql(format!(
            "CREATE TABLE cronlatch_schema (id integer PRIMARY KEY, version bigint NOT NULL, min_reader bigint NOT NULL, \
             cluster text, migrated_at {timestamp_type} NOT NULL); \
             INSERT INTO cronlatch_schema VALUES (1, {version}, {}, NULL, '{}'); {}",
            applied[version - 1].min_reader,
            text(noon()),
            migrations.join(";"),
        ))
        .await;
        old
    }
}
