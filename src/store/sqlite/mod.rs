//! The adapter for SQLite: any number of daemons on one machine.
//!
//! Every write is one transaction that begins with `BEGIN IMMEDIATE` (a read that turns into a
//! write fails at once, in spite of the busy timeout) and reads the clock after it has the file, so
//! that no wait makes a reading stale. Writers pass a gate file one at a time, for SQLite's own wait
//! starves some of them; a process that is stopped inside stalls all daemons on the file until
//! their deadlines come and their jobs are stopped. The clock is the host's wall clock. WAL, `synchronous =
//! FULL`: with NORMAL a power failure may lose the last commits, and with them a token.

pub(super) mod access;
mod adopting;
mod checkup;
mod claims;
mod decode;
mod drains;
mod filesystem;
mod fleet;
mod forcing;
mod gate;
mod held;
mod holds;
mod jobs;
mod locks;
mod notices;
mod pruning;
mod recovery;
mod reports;
mod requests;
mod restores;
mod rows;
mod runs;
mod schema;
mod silences;
mod sql;
mod starts;
mod timeline;
mod transaction;

use std::fs::OpenOptions as FileOptions;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use sqlx::query::Query;
use sqlx::sqlite::{
    SqliteArguments, SqliteConnectOptions, SqliteConnection, SqliteJournalMode, SqliteRow, SqliteSynchronous,
};
use sqlx::{ConnectOptions, Executor, Sqlite};

use super::connections::{Call, Connections};
use super::{OpenOptions, StoreError};
use crate::fleet::ClusterName;

/// What the write-ahead log keeps of its room, in bytes: one large transaction, a migration say, would leave it as large as
/// the file for ever.
const LARGEST_LOG: u32 = 16 << 20;

/// The shared tables in one file.
#[derive(Debug)]
pub(super) struct SqliteStore {
    work: Connections<SqliteConnection>,
    heartbeat: Connections<SqliteConnection>,
    gate: Arc<gate::Gate>,
    /// The file, if it is to be made where it is missing.
    to_make: Option<PathBuf>,
    /// Whose tables they have to be.
    cluster: Option<ClusterName>,
}

impl SqliteStore {
    pub(super) fn new(path: &Path, options: &OpenOptions) -> Result<Self, StoreError> {
        filesystem::refuse_network(path)?;
        Ok(Self::with_gate(path, options, Arc::new(gate::Gate::of(path))))
    }

    /// Another of this process, in whose turn it writes, too.
    pub(super) fn beside(&self, path: &Path, options: &OpenOptions) -> Self {
        Self::with_gate(path, options, self.gate.clone())
    }

    fn with_gate(path: &Path, options: &OpenOptions, gate: Arc<gate::Gate>) -> Self {
        let connect = |timeout: std::time::Duration| {
            SqliteConnectOptions::new()
                .filename(path)
                // By `make_file`, with another mode.
                .create_if_missing(false)
                .disable_statement_logging()
                .journal_mode(SqliteJournalMode::Wal)
                .synchronous(SqliteSynchronous::Full)
                .pragma("journal_size_limit", LARGEST_LOG.to_string())
                // The driver's thread waits in here: it has to be back before the call times out,
                // or the connection is lost with it.
                .busy_timeout(timeout * 3 / 4)
        };
        let most = options.max_connections.saturating_sub(1);
        Self {
            work: Connections::new(connect(options.call_timeout), most, options.call_timeout),
            heartbeat: Connections::new(connect(options.heartbeat_timeout), 1, options.heartbeat_timeout),
            gate,
            to_make: options.create.then(|| path.to_owned()),
            cluster: options.cluster.clone(),
        }
    }

    /// Makes a missing file, for its user alone: it holds the ends of outputs. What SQLite puts beside it gets
    /// the same mode. One that is there is not even opened: to close it would free this process' locks on it.
    fn make_file(&self) {
        let Some(path) = self.to_make.as_deref().filter(|path| matches!(path.try_exists(), Ok(false))) else { return };
        if let Err(error) = FileOptions::new().create(true).truncate(false).write(true).mode(0o600).open(path) {
            // The call that follows fails by it, and says so.
            tracing::debug!(path = %path.display(), "Cannot create the database file: {error}");
        }
    }
}

type Statement<'q> = Query<'q, Sqlite, SqliteArguments>;

/// Runs one reading statement on a connection that serves again if it went well.
async fn all(mut call: Call<'_, SqliteConnection>, query: Statement<'_>) -> Result<Vec<SqliteRow>, StoreError> {
    match call.run(|connection| query.fetch_all(connection)).await {
        Ok(rows) => {
            call.done();
            Ok(rows)
        }
        Err(error) => Err(call.failed(error)),
    }
}

/// Runs statements without an answer of interest.
async fn execute(call: &mut Call<'_, SqliteConnection>, sql: &'static str) -> Result<(), StoreError> {
    call.run(|connection| connection.execute(sql)).await?;
    Ok(())
}
