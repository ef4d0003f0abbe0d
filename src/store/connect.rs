//! Opens a connection to either database.

use std::time::Duration;

use sqlx::sqlite::SqliteConnectOptions;
use sqlx::{ConnectOptions, PgConnection, SqliteConnection};
use tokio::time::{Instant, timeout_at};

use super::StoreError;
use super::postgres::Endpoint;
use super::sqlite::owner::poll_as_owner;
use super::sqlite::{access, disk, open_files};

/// The primary result code for a file that cannot be opened.
const SQLITE_CANTOPEN: i32 = 14;

/// A driver connection that the store can open.
pub(super) trait Connection: sqlx::Connection + Sized + 'static {
    /// Where and how to connect.
    type Target: Send + Sync;

    /// Returns a connection and the index of the server that it leads to.
    fn open(
        target: &Self::Target,
        deadline: Instant,
    ) -> impl Future<Output = Result<(Self, usize), sqlx::Error>> + Send;

    /// Returns the index of the server that the newest connection leads to.
    fn current_server(target: &Self::Target) -> usize;

    /// Returns the time limit for connecting, if that uses the network.
    fn connect_timeout(_target: &Self::Target) -> Option<Duration> {
        None
    }

    /// Called when a connection is closed before its statement was answered.
    fn note_abandoned_call(_target: &Self::Target) {}

    /// Adds what this host knows about the cause of an error.
    fn explain(_target: &Self::Target, error: StoreError) -> StoreError {
        error
    }
}

impl Connection for PgConnection {
    type Target = Endpoint;

    async fn open(target: &Endpoint, deadline: Instant) -> Result<(Self, usize), sqlx::Error> {
        target.connect(deadline).await
    }

    fn current_server(target: &Endpoint) -> usize {
        target.current_server().0
    }

    fn connect_timeout(target: &Endpoint) -> Option<Duration> {
        Some(target.connect_timeout())
    }

    fn note_abandoned_call(target: &Endpoint) {
        target.note_abandoned_call();
    }
}

impl Connection for SqliteConnection {
    type Target = SqliteConnectOptions;

    fn current_server(_: &SqliteConnectOptions) -> usize {
        0
    }

    fn explain(target: &SqliteConnectOptions, error: StoreError) -> StoreError {
        disk::explain(target.get_filename(), open_files::explain(target.get_filename(), error))
    }

    async fn open(target: &SqliteConnectOptions, deadline: Instant) -> Result<(Self, usize), sqlx::Error> {
        let path = target.get_filename();
        open_files::refuse_if_replaced(path)?;
        let connecting = poll_as_owner(path, async {
            let mut connection = target.connect().await.map_err(|error| {
                let code = error.as_database_error().and_then(|error| error.code()?.parse::<i32>().ok());
                let cannot_open = code.is_some_and(|code| code & 0xff == SQLITE_CANTOPEN);
                cannot_open.then(|| access::diagnose(path)).flatten().map_or(error, sqlx::Error::Io)
            })?;
            open_files::guard(&mut connection, path).await.map(|()| connection)
        });
        let connection = timeout_at(deadline, connecting).await.map_err(|_| sqlx::Error::PoolTimedOut)??;
        #[cfg(test)]
        let connection = super::test_support::meter::count_steps(connection).await;
        Ok((connection, 0))
    }
}
