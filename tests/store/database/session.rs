//! The connection for a case's own SQL. Opening one costs far more than most statements do.

use parking_lot::Mutex;
use sqlx::Connection;

/// By default, each statement has its own connection, which leaves no trace in the server's sessions and statistics or
/// in SQLite's files.
pub struct Session<C> {
    is_kept: bool,
    idle: Mutex<Option<C>>,
}

impl<C: Connection> Session<C> {
    pub fn new() -> Self {
        Self { is_kept: false, idle: Mutex::new(None) }
    }

    /// Reuses the connection from now on.
    pub fn keep_open(&mut self) {
        self.is_kept = true;
    }

    /// Returns the idle connection, or else awaits `connect`. Concurrent statements therefore do not wait for each other.
    pub async fn take_or(&self, connect: impl Future<Output = C>) -> C {
        let idle = self.idle.lock().take();
        match idle {
            Some(connection) => connection,
            None => connect.await,
        }
    }

    /// Closes the connection after a failed statement, which may have left a transaction open.
    pub async fn requeue(&self, connection: C, has_succeeded: bool) -> Result<(), sqlx::Error> {
        if !(self.is_kept && has_succeeded) {
            return connection.close().await;
        }
        *self.idle.lock() = Some(connection);
        Ok(())
    }
}
