//! Copies the write-ahead log into the database file before this process exits, so that the file alone is complete.
//!
//! SQLite does that when the last connection closes. But the driver closes connections in threads for which an exiting
//! process does not wait, and of two connections that close at once, each can take the other for the last.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use parking_lot::Mutex;
use sqlx::sqlite::{SqliteConnectOptions, SqliteSynchronous};
use sqlx::{ConnectOptions, Connection as _, Executor, Row, SqliteConnection};
use tokio::time::{Instant, sleep, timeout_at};

use super::access::companion;
use crate::store::StoreError;
use crate::store::connect::Connection;
use crate::store::pool::classify;

const OPERATION: &str = "copy the -wal file into the database file";
const TIMEOUT: Duration = Duration::from_secs(10);

/// How long the checkpoint yields to other connections. One that is in its way for longer is not about to exit.
const PATIENCE: Duration = Duration::from_millis(250);
const RETRY_DELAY: Duration = Duration::from_millis(5);

static USED: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());

/// Notes that this process may write to a database.
pub(super) fn note_use(database: &Path) {
    USED.lock().extend(database.canonicalize());
}

/// Returns the databases that this process has used since the last call, and that still have a log.
pub(crate) fn take_databases() -> Vec<PathBuf> {
    let has_log = |database: &PathBuf| companion(database, "-wal").exists() && database.exists();
    std::mem::take(&mut *USED.lock()).into_iter().filter(has_log).collect()
}

/// It blocks neither readers nor writers. After an error, the commits are still in the log.
pub(crate) async fn run(database: &Path) -> Result<(), StoreError> {
    let deadline = Instant::now() + TIMEOUT;
    match timeout_at(deadline, copy_log(database, deadline)).await {
        Ok(result) => result.map_err(|source| classify(OPERATION, source)),
        Err(_) => Err(StoreError::TimedOut { operation: OPERATION, after: TIMEOUT }),
    }
}

async fn copy_log(database: &Path, deadline: Instant) -> Result<(), sqlx::Error> {
    let options =
        SqliteConnectOptions::new().filename(database).synchronous(SqliteSynchronous::Full).disable_statement_logging();
    let (mut connection, _) = SqliteConnection::open(&options, deadline).await?;
    let give_up_at = Instant::now() + PATIENCE;
    loop {
        let row = connection.fetch_one("PRAGMA wal_checkpoint(PASSIVE)").await?;
        let is_busy: bool = row.try_get("busy")?;
        let is_complete = !is_busy && row.try_get::<i64, _>("log")? == row.try_get::<i64, _>("checkpointed")?;
        if is_complete || Instant::now() >= give_up_at {
            return connection.close().await;
        }
        sleep(RETRY_DELAY).await;
    }
}
