//! The schema: which version is there, and how it is brought to this binary's.
//!
//! Migrations are numbered, have the same file names for both databases, and are never edited once
//! released. They run in one transaction under a locked row, so that two hosts that start at once
//! do it once. `min_reader` lets hosts be upgraded one by one: an older binary goes on with a newer
//! schema as long as its version is not below it.

use std::time::Duration;

use async_trait::async_trait;

use super::{SchemaError, StoreError};
use crate::fleet::ClusterName;

/// The version that this binary needs: the number of its newest migration.
pub const SCHEMA_VERSION: i64 = 8;

/// How long the work itself may take, once it is a migration's turn: indexes of a history of ten million runs take more
/// than a minute (measured: 6 s a million), and what is broken off has to begin again.
pub(super) const WORK: Duration = Duration::from_secs(1_800);

/// One step, with the oldest binary that may use the schema after it.
pub(super) struct Migration {
    pub version: i64,
    pub min_reader: i64,
    pub sql: &'static str,
}

/// What a migration did.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Migrated {
    /// The version before; 0 for none.
    pub from: i64,
    /// The version now.
    pub to: i64,
}

/// The tables themselves.
#[async_trait]
pub trait Schema: Send + Sync {
    /// Brings the tables to this binary's version. Safe to run from several hosts at once, while
    /// daemons work: whoever uses the tables for long is waited for, a minute at most, but in short tries, so
    /// that nobody has to wait for that in turn for more than two seconds.
    ///
    /// # Errors
    /// [`StoreError`]: nothing was changed, or all of it. [`StoreError::Busy`] if the tables were in use
    /// for all that time; [`SchemaError::OtherCluster`] if they are not to be touched from here.
    ///
    /// # Cancel safety
    /// Dropped, all or nothing may have been done.
    async fn migrate(&self) -> Result<Migrated, StoreError>;

    /// Builds the indexes by which the history is listed, where they are missing. Nothing but the speed of listings depends
    /// on them; of a large history it takes minutes, in which everybody goes on. `Ok(false)`: somebody else is at it, so
    /// ask again later. On SQLite a migration builds them.
    ///
    /// # Errors
    /// [`StoreError`]; asking again does no harm.
    ///
    /// # Cancel safety
    /// Dropped, the database may go on with it.
    async fn index_history(&self) -> Result<bool, StoreError>;

    /// Checks that this binary can work with the tables that are there.
    ///
    /// # Errors
    /// [`StoreError::Schema`] says what is wrong and what to do: tables of another version, or of another cluster than
    /// [`OpenOptions::cluster`](super::OpenOptions::cluster).
    ///
    /// # Cancel safety
    /// Safe: it only reads.
    async fn check_schema(&self) -> Result<(), StoreError>;

    /// Gives tables that have no name yet that of [`OpenOptions::cluster`](super::OpenOptions::cluster), if there is
    /// one. It is written once and stays; of several that name them at once one has it. Tables that have the name
    /// already need no right to write it.
    ///
    /// # Errors
    /// [`StoreError::Schema`] with [`SchemaError::OtherCluster`]: they have another name.
    ///
    /// # Cancel safety
    /// Dropped, it may have been done.
    async fn name_cluster(&self) -> Result<(), StoreError>;

    /// The name that the tables have, if any.
    ///
    /// # Errors
    /// [`StoreError`]; [`SchemaError::Missing`] without tables.
    ///
    /// # Cancel safety
    /// Safe: it only reads.
    async fn cluster(&self) -> Result<Option<String>, StoreError>;
}

/// What the schema's row says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct SchemaRow {
    /// 0 before the first migration.
    pub version: i64,
    pub min_reader: i64,
    /// Whose tables they are; text, for another version may take names that this one refuses.
    pub cluster: Option<String>,
}

impl SchemaRow {
    /// Whether the tables are of a version that this binary works with.
    pub fn is_current(&self) -> bool {
        self.version >= SCHEMA_VERSION && self.min_reader <= SCHEMA_VERSION
    }

    /// Refuses tables that are another cluster's. Those without a name are anybody's.
    pub fn require_cluster(&self, wanted: Option<&ClusterName>) -> Result<(), SchemaError> {
        match (&self.cluster, wanted) {
            (Some(found), Some(wanted)) if found != wanted.as_str() => {
                Err(SchemaError::OtherCluster { found: found.clone(), wanted: wanted.clone() })
            }
            _ => Ok(()),
        }
    }

    /// Refuses tables that can't be brought to this binary's version.
    pub fn require_known(&self) -> Result<(), SchemaError> {
        let Self { version: found, min_reader, .. } = *self;
        match min_reader > SCHEMA_VERSION {
            true => Err(SchemaError::Newer { found, min_reader, known: SCHEMA_VERSION }),
            false => Ok(()),
        }
    }
}

/// Judges what the schema's row says; `None`: there is no such row. Whose tables they are comes first: nobody
/// should be told to migrate those of others.
pub(super) fn judge(found: Option<&SchemaRow>, wanted: Option<&ClusterName>) -> Result<(), SchemaError> {
    let row = found.filter(|row| row.version > 0).ok_or(SchemaError::Missing)?;
    row.require_cluster(wanted)?;
    row.require_known()?;
    match row.version < SCHEMA_VERSION {
        true => Err(SchemaError::Older { found: row.version, needed: SCHEMA_VERSION }),
        false => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_newer_schema_is_refused_only_below_its_oldest_reader() {
        let judged = |version, min_reader| judge(Some(&SchemaRow { version, min_reader, cluster: None }), None);
        assert_eq!(judged(9, SCHEMA_VERSION), Ok(()));
        assert_eq!(
            judged(9, SCHEMA_VERSION + 1),
            Err(SchemaError::Newer { found: 9, min_reader: SCHEMA_VERSION + 1, known: SCHEMA_VERSION })
        );
        assert_eq!(judged(1, 1), Err(SchemaError::Older { found: 1, needed: SCHEMA_VERSION }));
        assert_eq!(judged(0, 0), Err(SchemaError::Missing));
        assert_eq!(judge(None, None), Err(SchemaError::Missing));
    }

    #[test]
    fn tables_of_another_cluster_are_refused_whatever_their_version() {
        let wanted = ClusterName::new("staging").expect("a name");
        let judged = |version, cluster: Option<&str>| {
            let row = SchemaRow { version, min_reader: 1, cluster: cluster.map(str::to_owned) };
            judge(Some(&row), Some(&wanted))
        };
        let refusal = Err(SchemaError::OtherCluster { found: "production".to_owned(), wanted: wanted.clone() });
        assert_eq!(judged(SCHEMA_VERSION, Some("production")), refusal);
        assert_eq!(judged(1, Some("production")), refusal);
        assert_eq!(judged(SCHEMA_VERSION, Some("staging")), Ok(()));
        assert_eq!(judged(SCHEMA_VERSION, None), Ok(()), "it has no name yet");
    }
}
