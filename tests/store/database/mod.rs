//! A private database for each test, with test-only controls: raw SQL, a replaceable clock and row locks held by
//! another session.

mod blocker;
mod postgres;
mod released;
mod session;
mod sqlite;

use std::time::Duration;

use chrono::{DateTime, SecondsFormat, SubsecRound, TimeDelta, Utc};
use cronlatch::store::{Location, OpenOptions, Store, open};

use crate::support::template::copy_sqlite;

pub use blocker::Blocker;
use postgres::PostgresDatabase;
pub use postgres::cluster;
pub use released::RELEASED;
use sqlite::SqliteDatabase;
pub use sqlite::connect as connect_to_file;

/// One test's database.
pub enum TestDb {
    Postgres(PostgresDatabase),
    Sqlite(SqliteDatabase),
}

impl TestDb {
    /// Creates a migrated database in the test process's PostgreSQL cluster.
    pub async fn postgres() -> Self {
        Self::Postgres(PostgresDatabase::migrated().await)
    }

    /// Creates a migrated SQLite database.
    pub async fn sqlite() -> Self {
        let database = SqliteDatabase::empty();
        copy_sqlite(database.path()).await;
        Self::Sqlite(database)
    }

    /// Makes [`Self::sql`] reuse its connection.
    pub fn keeping_its_session(mut self) -> Self {
        match &mut self {
            Self::Postgres(database) => database.session.keep_open(),
            Self::Sqlite(database) => database.session.keep_open(),
        }
        self
    }

    /// Creates an empty database of the same kind.
    pub async fn unmigrated(&self) -> Self {
        match self {
            Self::Postgres(_) => Self::Postgres(PostgresDatabase::empty().await),
            Self::Sqlite(_) => Self::Sqlite(SqliteDatabase::empty()),
        }
    }

    /// Drops the database.
    pub async fn remove(self) {
        if let Self::Postgres(database) = self {
            database.remove().await;
        }
    }

    /// Opens an independent store, as another host would.
    pub fn store(&self) -> Store {
        self.store_with(|_| {})
    }

    /// Like [`Self::store`], with modified options. The default timeouts allow for a loaded machine.
    pub fn store_with(&self, change: impl FnOnce(&mut OpenOptions)) -> Store {
        let mut options = OpenOptions {
            location: self.location(),
            create: true,
            max_connections: 3,
            listens: false,
            call_timeout: Duration::from_secs(20),
            heartbeat_timeout: Duration::from_secs(20),
            cluster: None,
            application: "cronlatch-test".to_owned(),
        };
        change(&mut options);
        open(&options).unwrap()
    }

    /// Opens a store that connects to PostgreSQL through a proxy, with further URL parameters.
    pub fn store_behind(&self, proxy: &crate::support::proxy::Proxy, parameters: &str) -> Store {
        self.store_with(|options| {
            let Location::Postgres { url, .. } = &mut options.location else { panic!("SQLite has no connections") };
            *url = proxy.url(url);
            if !parameters.is_empty() {
                *url += &format!("{}{parameters}", if url.contains('?') { '&' } else { '?' });
            }
        })
    }

    /// The location that hosts connect to.
    pub fn location(&self) -> Location {
        match self {
            Self::Postgres(database) => database.location(),
            Self::Sqlite(database) => database.location(),
        }
    }

    /// The location for connecting as the owner of the tables.
    pub fn owners_location(&self) -> Location {
        match self {
            Self::Postgres(database) => database.owners_location(),
            Self::Sqlite(database) => database.location(),
        }
    }

    /// Runs statements and returns their rows, with columns separated by `|` and NULL as an empty string. Panics if a
    /// statement fails.
    pub async fn sql(&self, sql: impl AsRef<str>) -> Vec<String> {
        let sql = sql.as_ref();
        self.try_sql(sql).await.unwrap_or_else(|e| panic!("{sql}: {e}"))
    }

    /// Like [`Self::sql`], but returns the error.
    pub async fn try_sql(&self, sql: impl AsRef<str>) -> Result<Vec<String>, sqlx::Error> {
        match self {
            Self::Postgres(database) => database.sql(sql.as_ref()).await,
            Self::Sqlite(database) => database.sql(sql.as_ref()).await,
        }
    }

    /// Counts the rows of a table that match a condition.
    pub async fn count(&self, table: &str, condition: &str) -> u64 {
        let rows = self.sql(format!("SELECT count(*) FROM {table} WHERE {condition}")).await;
        rows.concat().parse().unwrap()
    }

    /// The database's current time, truncated to milliseconds.
    pub async fn now(&self) -> DateTime<Utc> {
        let now = match self {
            Self::Postgres(database) => database.now().await,
            Self::Sqlite(database) => database.now().await,
        };
        now.trunc_subsecs(3)
    }

    /// Freezes the database's clock.
    pub async fn freeze_clock(&self, at: DateTime<Utc>) {
        match self {
            Self::Postgres(database) => database.set_clock(&format!("''{}''::timestamptz", text(at))).await,
            Self::Sqlite(database) => database.set_clock(&format!("'{}'", text(at))).await,
        }
    }

    /// Offsets the database's clock from this machine's. A positive offset puts it ahead.
    pub async fn set_clock(&self, offset: TimeDelta) {
        let ms = offset.num_milliseconds();
        match self {
            Self::Postgres(database) => {
                database.set_clock(&format!("clock_timestamp() + {ms} * interval ''1 millisecond''")).await;
            }
            Self::Sqlite(database) => {
                #[expect(clippy::cast_precision_loss, reason = "years in milliseconds fit")]
                let seconds = ms as f64 / 1000.0;
                let modifier = format!("'{seconds:+.3} seconds'");
                database.set_clock(&format!("strftime('%Y-%m-%dT%H:%M:%fZ', 'now', {modifier})")).await;
            }
        }
    }

    /// Backdates a lock so that it expired a second ago without being released.
    pub async fn let_expire(&self, resource: &str) {
        let now = self.now().await;
        let (began, ended) = (text(now - TimeDelta::hours(1)), text(now - TimeDelta::seconds(1)));
        self.sql(format!(
            "UPDATE distributed_locks SET acquired_at = '{began}', renewed_at = '{began}', expires_at = '{ended}' \
             WHERE resource = '{resource}'"
        ))
        .await;
    }

    /// Makes all waiters look as if no host had confirmed their places, so that others can pass them.
    pub async fn let_places_lapse(&self) {
        self.sql("UPDATE lock_waiters SET seen_at = '2001-01-01T00:00:00.000Z'").await;
    }

    /// Locks the matching rows (PostgreSQL) or the whole file (SQLite) from another session until the blocker ends.
    pub async fn block(&self, table: &str, condition: &str) -> Blocker {
        match self {
            Self::Postgres(database) => {
                let sql = format!("BEGIN; SELECT FROM {table} WHERE {condition} FOR UPDATE");
                Blocker::begin(database.connect().await, &sql).await
            }
            Self::Sqlite(database) => Blocker::begin(database.connect().await, "BEGIN IMMEDIATE").await,
        }
    }

    /// The errors that the server logged for this database. SQLite has no log.
    pub fn errors_logged(&self) -> Vec<String> {
        match self {
            Self::Postgres(database) => database.errors_logged(),
            Self::Sqlite(_) => Vec::new(),
        }
    }

    /// Raises the SQL functions' lock timeouts to the call timeout. Under contention, a stalled machine can exceed the
    /// normal 500 ms, which `postgres_locking` tests separately.
    ///
    /// The 5 ms timeout of renewals is unchanged, because it keeps two batches from deadlocking.
    pub async fn wait_for_rows_at_length(&self) {
        if let Self::Postgres(_) = self {
            self.sql(
                r"DO $$ DECLARE f text; BEGIN
                  FOR f IN SELECT pg_get_functiondef(oid) FROM pg_proc
                  WHERE proname LIKE 'cronlatch%' AND prosrc LIKE '%''lock_timeout''%' LOOP
                      EXECUTE regexp_replace(f, '(''lock_timeout'', )''(500ms|2s)''', '\1''20s''');
                  END LOOP; END $$",
            )
            .await;
        }
    }

    /// Lowers `deadlock_timeout` so that the server detects a deadlock before the lock waits time out. Sessions that
    /// are already open are unaffected.
    pub async fn look_for_deadlocks(&self) {
        if let Self::Postgres(database) = self {
            let name = database.name();
            self.sql(format!("ALTER DATABASE {name} SET deadlock_timeout = '20ms'")).await;
        }
    }

    /// The server's report of each deadlock, which names the statements involved.
    pub fn deadlocks_logged(&self) -> Vec<String> {
        match self {
            Self::Postgres(database) => database.deadlocks_logged(),
            Self::Sqlite(_) => Vec::new(),
        }
    }

    /// The PostgreSQL database, for PostgreSQL-only cases.
    pub fn as_postgres(&self) -> &PostgresDatabase {
        let Self::Postgres(database) = self else { panic!("this case requires PostgreSQL") };
        database
    }

    /// The SQLite database, for SQLite-only cases.
    pub fn as_sqlite(&self) -> &SqliteDatabase {
        let Self::Sqlite(database) = self else { panic!("this case requires SQLite") };
        database
    }
}

/// Formats a time as SQL text that both databases accept.
pub fn text(time: DateTime<Utc>) -> String {
    time.to_rfc3339_opts(SecondsFormat::Millis, true)
}
