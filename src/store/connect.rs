//! How each adapter opens a connection.

use sqlx::sqlite::SqliteConnectOptions;
use sqlx::{ConnectOptions, PgConnection, SqliteConnection};

use super::postgres::Endpoint;

/// A driver connection that the store can open.
pub(super) trait Connection: sqlx::Connection + Sized {
    /// Where and how to connect.
    type Target;

    fn open(target: &Self::Target) -> impl Future<Output = Result<Self, sqlx::Error>> + Send;
}

impl Connection for PgConnection {
    type Target = Endpoint;

    async fn open(target: &Endpoint) -> Result<Self, sqlx::Error> {
        target.connect().await
    }
}

impl Connection for SqliteConnection {
    type Target = SqliteConnectOptions;

    async fn open(target: &SqliteConnectOptions) -> Result<Self, sqlx::Error> {
        target.connect().await
    }
}
