//! Opens a connection to either database.

use sqlx::sqlite::SqliteConnectOptions;
use sqlx::{ConnectOptions, PgConnection, SqliteConnection};

use super::postgres::Endpoint;
use super::sqlite::access;

/// The primary result code for a file that cannot be opened.
const SQLITE_CANTOPEN: i32 = 14;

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
        target.connect().await.map_err(|error| {
            let code = error.as_database_error().and_then(|error| error.code()?.parse::<i32>().ok());
            let cannot_open = code.is_some_and(|code| code & 0xff == SQLITE_CANTOPEN);
            cannot_open.then(|| access::diagnose(target.get_filename())).flatten().map_or(error, sqlx::Error::Io)
        })
    }
}
