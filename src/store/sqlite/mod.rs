//! The store backend for SQLite, shared by any number of daemons on one machine.
//!
//! Plain queries are shared with PostgreSQL through `backend.rs`. The other traits are implemented here by subject, in
//! the same files as for PostgreSQL, with the statements in `sql/`.
//!
//! Every write is one transaction that starts with `BEGIN IMMEDIATE`, because upgrading a read transaction fails at
//! once regardless of the busy timeout. A transaction reads the host's wall clock only after it has the write lock, so
//! waiting cannot make the time stale. The database uses WAL with `synchronous = FULL`: with `NORMAL`, a power failure
//! could lose the last commits and a fencing token with them.
//!
//! Writers queue at a gate file for fairness. A process that is suspended during a write stalls every daemon on the
//! database, until their leases run out and their jobs are stopped.

pub(super) mod access;
mod backend;
mod batches;
mod blocked;
pub(crate) mod checkpoint;
mod checkup;
mod claims;
mod decode;
pub(super) mod disk;
mod encoding;
pub(super) mod export;
mod file_locks;
mod gate;
mod holds;
mod hosts;
mod jobs;
mod locks;
pub(super) mod open_files;
mod output;
pub(super) mod owner;
mod pruning;
mod queues;
mod recovery;
mod requests;
mod restores;
mod runs;
mod schema;
mod sql;
mod transaction;
mod view;
mod wakeups;

pub(super) use self::sql::waits;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use sqlx::query::Query;
use sqlx::sqlite::{
    SqliteArguments, SqliteConnectOptions, SqliteConnection, SqliteJournalMode, SqliteRow, SqliteSynchronous,
};
use sqlx::{ConnectOptions, Executor, Sqlite};
use tokio::sync::OnceCell;

use self::owner::Owner;
use self::wakeups::{Topic, Wakeup};
use super::batch::Queues;
use super::pool::{Call, Connections};
use super::{OpenOptions, StoreError};
use crate::fleet::ClusterName;

/// The size in bytes to which the write-ahead log is truncated. Otherwise one large transaction, such as a migration,
/// would leave it as large as the database forever.
const MAX_WAL_BYTES: u32 = 16 << 20;

/// How many rows the driver's thread may read ahead. With few, it keeps stopping for the caller's thread.
const ROW_BUFFER: usize = 4_096;

#[derive(Debug)]
pub(super) struct SqliteStore {
    work: Arc<Connections<SqliteConnection>>,
    heartbeat: Arc<Connections<SqliteConnection>>,
    gate: Arc<gate::Gate>,
    batches: Queues<SqliteRow>,
    new_request: Wakeup,
    lock_release: Wakeup,
    /// The database file, if it should be created when missing.
    file_to_create: Option<PathBuf>,
    /// The cluster that the database must belong to.
    cluster: Option<ClusterName>,
    is_view_checked: OnceCell<()>,
}

impl SqliteStore {
    pub(super) fn new(path: &Path, options: &OpenOptions) -> Result<Self, StoreError> {
        access::refuse_network(path)?;
        view::refuse_mounted_file(path)?;
        if let Some(owner) = Owner::of(path) {
            owner.prepare(path);
        }
        Ok(Self::with_gate(path, options, Arc::new(gate::Gate::new(path))))
    }

    /// Creates a second store that shares this one's write queue.
    pub(super) fn sharing_write_queue(&self, path: &Path, options: &OpenOptions) -> Self {
        Self::with_gate(path, options, self.gate.clone())
    }

    fn with_gate(path: &Path, options: &OpenOptions, gate: Arc<gate::Gate>) -> Self {
        let connect = |timeout: std::time::Duration| {
            SqliteConnectOptions::new()
                .filename(path)
                // `create_file` does this, with a stricter mode.
                .create_if_missing(false)
                .disable_statement_logging()
                .row_buffer_size(ROW_BUFFER)
                .journal_mode(SqliteJournalMode::Wal)
                .synchronous(SqliteSynchronous::Full)
                .pragma("journal_size_limit", MAX_WAL_BYTES.to_string())
                // The driver's thread blocks for this long. It must return before the call times out, or the connection
                // is lost.
                .busy_timeout(timeout * 3 / 4)
        };
        let most = options.max_connections.saturating_sub(1);
        Self {
            work: Connections::new(connect(options.call_timeout), most, options.call_timeout),
            heartbeat: Connections::new(connect(options.heartbeat_timeout), 1, options.heartbeat_timeout),
            gate,
            batches: Queues::new(options.call_timeout),
            new_request: Wakeup::new(path, Topic::Request),
            lock_release: Wakeup::new(path, Topic::Release),
            file_to_create: options.create.then(|| path.to_owned()),
            cluster: options.cluster.clone(),
            is_view_checked: OnceCell::new(),
        }
    }

    /// Begins a call that may be the store's first, and checks that all users of the database have the same view of it.
    async fn first_call(&self, operation: &'static str) -> Result<Call<SqliteConnection>, StoreError> {
        // Other processes change `/proc/locks` while it is read, so the check would take a varying amount of virtual time.
        #[cfg(test)]
        if self.work.link.is_simulated() {
            return self.work.call(operation).await;
        }
        let path = self.work.options().get_filename();
        let check = async || {
            // Even an unused connection would apply a log that belongs to another database when it closes.
            view::refuse_other_views(path).await?;
            // Of two processes that start together, at least one sees the other once it has a connection.
            let _connection = self.work.call(operation).await?;
            view::refuse_other_views(path).await.map(|()| checkpoint::note_use(path))
        };
        self.is_view_checked.get_or_try_init(check).await?;
        self.work.call(operation).await
    }

    /// Runs one read-only statement as a complete call. `operation` names it in errors.
    async fn fetch_all(&self, operation: &'static str, query: Statement<'_>) -> Result<Vec<SqliteRow>, StoreError> {
        run_last(self.work.call(operation).await?, query).await
    }

    async fn fetch_map<T>(
        &self,
        operation: &'static str,
        query: Statement<'_>,
        decode: Decoder<T>,
    ) -> Result<Vec<T>, StoreError> {
        self.fetch_all(operation, query).await?.iter().map(decode).collect()
    }

    /// Wakes the waiters for locks if the row of a release says that it has any.
    fn wake_waiters_of(&self, row: &SqliteRow) -> Result<(), StoreError> {
        if super::rows::column(row, "has_waiters")? {
            self.lock_release.send();
        }
        Ok(())
    }

    /// Creates a missing database file with mode 0600, because it stores job output. SQLite gives its companion files
    /// the same mode. An existing file is never opened: closing it would release this process's locks on it.
    fn create_file(&self) {
        let Some(path) = self.file_to_create.as_deref().filter(|path| matches!(path.try_exists(), Ok(false))) else {
            return;
        };
        let target = owner::follow_trusted_links(path);
        if let Err(error) = owner::run_as(Owner::of(path), || owner::create_file(&target, 0o600, None)) {
            // The next call fails for the same reason and reports it.
            tracing::debug!(path = %path.display(), "Cannot create the database file: {error}");
        }
    }
}

type Statement<'q> = Query<'q, Sqlite, SqliteArguments>;
type Decoder<T> = fn(&SqliteRow) -> Result<T, StoreError>;

/// Runs the last read-only statement of a call and returns the connection to the pool.
async fn run_last(mut call: Call<SqliteConnection>, query: Statement<'_>) -> Result<Vec<SqliteRow>, StoreError> {
    match call.run(|connection| query.fetch_all(connection)).await {
        Ok(rows) => {
            call.done();
            Ok(rows)
        }
        Err(error) => Err(call.failed(error)),
    }
}

/// Runs statements and discards their results.
async fn execute(call: &mut Call<SqliteConnection>, sql: &'static str) -> Result<(), StoreError> {
    call.run(|connection| connection.execute(sql)).await?;
    Ok(())
}
