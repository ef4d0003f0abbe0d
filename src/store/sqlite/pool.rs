//! The connection pool, with connections that use the database as its [`Owner`].

use std::future::poll_fn;
use std::pin::pin;
use std::time::Duration;

use sqlx::sqlite::{SqliteConnectOptions, SqliteConnection};

use super::owner::{Owner, run_as};
use crate::store::StoreError;
use crate::store::pool::{Call, Connections};

#[derive(Debug)]
pub(super) struct Pool(Connections<SqliteConnection>);

impl Pool {
    pub(super) fn new(options: SqliteConnectOptions, size: u32, timeout: Duration) -> Self {
        Self(Connections::new(options, size, timeout))
    }

    pub(super) fn timeout(&self) -> Duration {
        self.0.timeout()
    }

    pub(super) async fn call(&self, operation: &'static str) -> Result<Call<'_, SqliteConnection>, StoreError> {
        self.call_within(operation, self.timeout()).await
    }

    /// Starts a call. The driver does all file access of a connection in a thread that it starts while this future is
    /// polled, so that thread inherits the owner's IDs.
    pub(super) async fn call_within(
        &self,
        operation: &'static str,
        timeout: Duration,
    ) -> Result<Call<'_, SqliteConnection>, StoreError> {
        let owner = Owner::of(self.0.options().get_filename());
        let mut call = pin!(self.0.call_within(operation, timeout));
        poll_fn(|context| run_as(owner, || call.as_mut().poll(context))).await
    }
}
