//! A separate database session that holds locks so that store calls block.

use sqlx::{AssertSqlSafe, Connection, PgConnection, SqliteConnection};

/// A session that holds locks in an open transaction.
pub enum Blocker {
    Postgres(PgConnection),
    Sqlite(SqliteConnection),
}

impl From<PgConnection> for Blocker {
    fn from(connection: PgConnection) -> Self {
        Self::Postgres(connection)
    }
}

impl From<SqliteConnection> for Blocker {
    fn from(connection: SqliteConnection) -> Self {
        Self::Sqlite(connection)
    }
}

impl Blocker {
    /// Runs statements that begin a transaction and acquire locks.
    pub async fn begin(connection: impl Into<Self>, sql: &str) -> Self {
        let mut blocker = connection.into();
        blocker.sql(sql).await;
        blocker
    }

    /// Rolls back the transaction, releasing the locks.
    pub async fn end(self) {
        self.close_with("ROLLBACK").await;
    }

    /// Releases the locks and keeps the transaction's changes.
    pub async fn commit(self) {
        self.close_with("COMMIT").await;
    }

    async fn close_with(mut self, sql: &str) {
        self.sql(sql).await;
        match self {
            Self::Postgres(connection) => connection.close().await.unwrap(),
            Self::Sqlite(connection) => connection.close().await.unwrap(),
        }
    }

    async fn sql(&mut self, sql: &str) {
        let statements = sqlx::raw_sql(AssertSqlSafe(sql.to_owned()));
        match self {
            Self::Postgres(connection) => statements.execute(connection).await.map(drop).unwrap(),
            Self::Sqlite(connection) => statements.execute(connection).await.map(drop).unwrap(),
        }
    }
}
