//! SQLite test databases in temporary directories.

use std::path::{Path, PathBuf};
use std::time::Duration;

use chrono::{DateTime, Utc};
use cronlatch::store::Location;
use sqlx::sqlite::{SqliteConnectOptions, SqliteRow};
use sqlx::{AssertSqlSafe, ConnectOptions, Row, SqliteConnection, TypeInfo, ValueRef};
use tempfile::TempDir;

use super::session::Session;

/// A database file in its own temporary directory.
pub struct SqliteDatabase {
    path: PathBuf,
    pub(super) session: Session<SqliteConnection>,
    _folder: TempDir,
}

impl SqliteDatabase {
    /// Chooses a path without creating the file.
    pub fn empty() -> Self {
        let folder = TempDir::new().unwrap();
        Self { path: folder.path().join("cronlatch.db"), session: Session::new(), _folder: folder }
    }

    pub fn location(&self) -> Location {
        Location::Sqlite { path: self.path.clone() }
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    pub async fn connect(&self) -> SqliteConnection {
        connect(&self.path).await
    }

    pub async fn sql(&self, sql: &str) -> Result<Vec<String>, sqlx::Error> {
        let mut connection = self.session.take_or(self.connect()).await;
        let rows = sqlx::raw_sql(AssertSqlSafe(sql.to_owned())).fetch_all(&mut connection).await;
        self.session.requeue(connection, rows.is_ok()).await?;
        Ok(rows?.iter().map(format_row).collect())
    }

    pub async fn now(&self) -> DateTime<Utc> {
        self.sql("SELECT now FROM cronlatch_now").await.unwrap().concat().parse().unwrap()
    }

    /// `now` is an SQL expression.
    pub async fn set_clock(&self, now: &str) {
        // Earlier schemas have another name for it.
        let name = self.sql("SELECT name FROM sqlite_schema WHERE name LIKE 'cronlatch_now%'").await.unwrap().concat();
        let sql = format!("BEGIN IMMEDIATE; DROP VIEW {name}; CREATE VIEW {name}(now) AS SELECT {now}; COMMIT");
        self.sql(&sql).await.unwrap();
    }
}

/// Connects as an external program would: it does not create the file, and waits if the file is locked.
pub async fn connect(path: &Path) -> SqliteConnection {
    let options = SqliteConnectOptions::new().filename(path).busy_timeout(Duration::from_secs(20));
    options.connect().await.unwrap()
}

fn format_row(row: &SqliteRow) -> String {
    let column = |index| {
        let value = row.try_get_raw(index).unwrap();
        match value.type_info().name() {
            _ if value.is_null() => String::new(),
            "INTEGER" => row.get_unchecked::<i64, _>(index).to_string(),
            "REAL" => row.get_unchecked::<f64, _>(index).to_string(),
            _ => row.get_unchecked(index),
        }
    };
    (0..row.len()).map(column).collect::<Vec<_>>().join("|")
}
