//! Reads the database with the tests' own SQL, independently of the store.

use std::fs;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use chrono::{DateTime, Utc};
use rustix::fs::{FlockOperation, flock};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use sqlx::sqlite::{SqliteConnectOptions, SqliteConnection};
use sqlx::{AssertSqlSafe, ConnectOptions, Connection, PgConnection, SqlSafeStr};
use tokio::runtime::Runtime;

use super::machine::is_stopped;
use super::postgres::Cluster;
use super::template;
use super::wait::{WAIT_TIMEOUT, eventually, eventually_some};

const SQLITE_FILE: &str = "cronlatch.db";

/// A database and a connection for inspecting it. Calls block, so do not use it in async tests.
#[derive(Debug)]
pub struct Database {
    url: String,
    runtime: Runtime,
    /// `None` before the first use and after a failed query.
    connection: Mutex<Option<DbConnection>>,
}

#[derive(Debug)]
enum DbConnection {
    Postgres(PgConnection),
    Sqlite(SqliteConnection),
}

/// A row of `runs`.
#[derive(Clone, Debug)]
pub struct Run {
    /// The whole row, by column.
    pub row: Value,
    pub id: String,
    pub job: String,
    pub scheduled_at: DateTime<Utc>,
    pub attempt: i64,
    /// The target host, or empty for the whole fleet.
    pub target: String,
    /// The kind of trigger.
    pub trigger: String,
    pub state: String,
    pub reason: Option<String>,
    /// The host that owns the run.
    pub host: Option<String>,
    /// The fencing token.
    pub token: Option<i64>,
    /// When the lock was granted.
    pub claimed_at: Option<DateTime<Utc>>,
    pub finished_at: Option<DateTime<Utc>>,
    pub started_at: Option<DateTime<Utc>>,
    pub exit_code: Option<i64>,
    /// The signal that terminated the process.
    pub signal: Option<i64>,
    /// The run that held the lock and blocked this one.
    pub blocked_by: Option<String>,
}

/// A row of `distributed_locks`.
#[derive(Clone, Debug)]
pub struct LockRow {
    /// The fencing token.
    pub token: i64,
    pub acquired_at: DateTime<Utc>,
    pub renewed_at: DateTime<Utc>,
    pub expires_at: DateTime<Utc>,
    pub is_released: bool,
}

/// A row of `trigger_ranges`.
#[derive(Clone, Debug)]
pub struct MissedRange {
    /// The target host, or empty for the whole fleet.
    pub target: String,
    /// `missed`, `paused` or `blackout`.
    pub kind: String,
    /// The first scheduled time.
    pub from: DateTime<Utc>,
    /// The last scheduled time.
    pub to: DateTime<Utc>,
    /// The number of triggers in the range that have no run.
    pub count: i64,
    pub reason: String,
}

impl Database {
    /// Creates a migrated database in the shared cluster.
    pub fn postgres() -> Self {
        Self::at(runtime().block_on(template::copy_postgres()))
    }

    /// Creates an empty database in the shared cluster.
    pub fn empty_postgres() -> Self {
        Self::postgres_in(Cluster::shared())
    }

    /// Creates an empty database in `cluster`.
    pub fn postgres_in(cluster: &Cluster) -> Self {
        let runtime = runtime();
        let url = runtime.block_on(cluster.create_database());
        Self { url, runtime, connection: Mutex::default() }
    }

    /// Uses an existing database.
    pub fn at(url: String) -> Self {
        Self { url, runtime: runtime(), connection: Mutex::default() }
    }

    /// Uses the SQLite database in `folder`, and creates a migrated one if there is none.
    pub fn sqlite_in(folder: &Path) -> Self {
        let (database, path) = (Self::empty_sqlite_in(folder), folder.join(SQLITE_FILE));
        if !path.exists() {
            database.runtime.block_on(template::copy_sqlite(&path));
        }
        database
    }

    /// Names a SQLite file in `folder`. The first daemon or `cronlatch migrate` creates it.
    pub fn empty_sqlite_in(folder: &Path) -> Self {
        Self::at(format!("sqlite://{}", folder.join(SQLITE_FILE).display()))
    }

    /// The URL to use in a configuration.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Returns all rows of a table as objects, or none if the schema does not exist yet.
    pub fn rows(&self, table: &str) -> Vec<Value> {
        self.rows_where(table, "true")
    }

    fn rows_where(&self, table: &str, condition: &str) -> Vec<Value> {
        if !self.has_tables() {
            return Vec::new();
        }
        let query = if self.is_postgres() {
            format!("SELECT row_to_json(t)::text FROM {table} t WHERE {condition}")
        } else {
            let columns = self.query(&format!("SELECT name FROM pragma_table_info('{table}')"));
            let pairs: Vec<_> = columns.iter().map(|name| format!("'{name}', {name}")).collect();
            format!("SELECT json_object({}) FROM {table} WHERE {condition}", pairs.join(", "))
        };
        let parse = |text: &String| serde_json::from_str(text).expect("the database writes JSON");
        self.query(&query).iter().map(parse).collect()
    }

    /// Runs a query with one text column and returns its values.
    pub fn query(&self, sql: &str) -> Vec<String> {
        let mut connection = self.connection.lock().unwrap_or_else(PoisonError::into_inner);
        // Retry once, because the server may have restarted since the last query.
        let answer = self.try_query(&mut connection, sql).or_else(|_| self.try_query(&mut connection, sql));
        answer.unwrap_or_else(|error| panic!("{sql}: {error}"))
    }

    /// Executes a script on a connection of its own.
    pub fn execute(&self, script: &str) {
        let script = sqlx::raw_sql(AssertSqlSafe(script.to_owned()));
        let result = self.runtime.block_on(async {
            match self.connect().await? {
                DbConnection::Postgres(mut connection) => script.execute(&mut connection).await.map(drop),
                DbConnection::Sqlite(mut connection) => script.execute(&mut connection).await.map(drop),
            }
        });
        result.expect("the script succeeds");
    }

    /// Returns all runs in creation order.
    pub fn runs(&self) -> Vec<Run> {
        let mut runs: Vec<_> = self.rows("runs").into_iter().map(Run::of).collect();
        runs.sort_by(|a, b| a.id.cmp(&b.id));
        runs
    }

    /// Returns a job's runs, ordered by scheduled time and attempt.
    pub fn runs_of(&self, job: &str) -> Vec<Run> {
        let rows = self.rows_where("runs", &format!("job = '{}'", job.replace('\'', "''")));
        let mut runs: Vec<_> = rows.into_iter().map(Run::of).collect();
        runs.sort_by_key(|run| (run.scheduled_at, run.attempt, run.id.clone()));
        runs
    }

    /// Waits for a run of a job for which `pred` is true.
    #[track_caller]
    pub fn wait_for_run(&self, job: &str, what: &str, pred: impl Fn(&Run) -> bool) -> Run {
        let found = || self.runs_of(job).into_iter().find(&pred);
        eventually_some(format!("a run of {job} {what}; {}", self.inspection_hint()), WAIT_TIMEOUT, found)
    }

    /// Waits until no daemon of a host has sent a heartbeat for long enough that it counts as dead.
    #[track_caller]
    pub fn wait_until_dead(&self, host: &str) {
        let is_stale = |row: &Value| {
            let silence = Utc::now() - parse_timestamp(&row["seen_at"]).expect("not null");
            silence.num_milliseconds() > row["stale_after_ms"].as_i64().expect("not null")
        };
        eventually(format!("{host} counts as dead"), WAIT_TIMEOUT, || {
            let daemons = self.rows_where("hosts", &format!("name = '{host}'"));
            !daemons.is_empty() && daemons.iter().all(is_stale)
        });
    }

    /// The row of a lock.
    pub fn lock(&self, resource: &str) -> Option<LockRow> {
        let row = self.rows("distributed_locks").into_iter().find(|row| row["resource"] == resource)?;
        Some(LockRow {
            token: row["token"].as_i64().expect("a lock has a token"),
            acquired_at: parse_timestamp(&row["acquired_at"]).expect("not null"),
            renewed_at: parse_timestamp(&row["renewed_at"]).expect("not null"),
            expires_at: parse_timestamp(&row["expires_at"]).expect("not null"),
            is_released: !row["released_at"].is_null(),
        })
    }

    /// Returns the locks that have not been released.
    pub fn held_locks(&self) -> Vec<String> {
        let held = self.rows("distributed_locks").into_iter().filter(|row| row["released_at"].is_null());
        held.map(|row| row["resource"].to_string()).collect()
    }

    /// Returns the ranges of a job's triggers that were recorded without individual runs.
    pub fn missed_ranges(&self, job: &str) -> Vec<MissedRange> {
        let rows = self.rows("trigger_ranges").into_iter().filter(|row| row["job"] == job);
        let range = |row: Value| MissedRange {
            target: row["target"].as_str().expect("not null").to_owned(),
            kind: row["kind"].as_str().expect("not null").to_owned(),
            from: parse_timestamp(&row["range_from"]).expect("not null"),
            to: parse_timestamp(&row["range_to"]).expect("not null"),
            count: row["count"].as_i64().expect("not null"),
            reason: row["reason"].as_str().expect("not null").to_owned(),
        };
        rows.map(range).collect()
    }

    /// Sends SIGSTOP to a process. On SQLite, first waits for any write to finish, because a stopped writer would block
    /// all others.
    #[track_caller]
    pub fn stop_between_writes(&self, pid: i32) {
        let gate = self.hold_writers();
        kill_process(Pid::from_raw(pid).expect("not zero"), Signal::STOP).expect("the process is a child of the test");
        eventually("the process is stopped", WAIT_TIMEOUT, || is_stopped(pid));
        drop(gate);
    }

    /// On SQLite, blocks all writers until the returned file is dropped. They wait up to their timeout.
    pub fn hold_writers(&self) -> Option<fs::File> {
        let path = self.url.strip_prefix("sqlite://")?;
        let mut options = fs::OpenOptions::new();
        let gate = options.create(true).truncate(false).write(true).open(format!("{path}-gate"));
        let gate = gate.expect("the test directory is writable");
        flock(&gate, FlockOperation::LockExclusive).expect("lock the SQLite gate file");
        Some(gate)
    }

    fn has_tables(&self) -> bool {
        match self.url.strip_prefix("sqlite://") {
            // A daemon may have created the file but not yet its tables.
            Some(path) => {
                Path::new(path).exists() && !self.query("SELECT name FROM pragma_table_info('runs')").is_empty()
            }
            None => self.query("SELECT to_regclass('runs')::text WHERE to_regclass('runs') IS NOT NULL").len() == 1,
        }
    }

    /// Whether this is PostgreSQL rather than SQLite.
    pub fn is_postgres(&self) -> bool {
        self.url.starts_with("postgres")
    }

    /// A hint for inspecting the database, if the test directories are kept.
    fn inspection_hint(&self) -> String {
        format!("see {}", self.url)
    }

    fn try_query(&self, connection: &mut Option<DbConnection>, sql: &str) -> Result<Vec<String>, sqlx::Error> {
        let answer = self.runtime.block_on(async {
            let link = match connection.take() {
                Some(link) => link,
                None => self.connect().await?,
            };
            let (link, answer) = link.query(sql).await?;
            *connection = Some(link);
            Ok::<_, sqlx::Error>(answer)
        })?;
        Ok(answer)
    }

    async fn connect(&self) -> Result<DbConnection, sqlx::Error> {
        match self.url.strip_prefix("sqlite://") {
            Some(path) => Ok(DbConnection::Sqlite(SqliteConnectOptions::new().filename(path).connect().await?)),
            None => Ok(DbConnection::Postgres(PgConnection::connect(&self.url).await?)),
        }
    }
}

impl DbConnection {
    async fn query(self, sql: &str) -> Result<(Self, Vec<String>), sqlx::Error> {
        let sql = AssertSqlSafe(sql.to_owned()).into_sql_str();
        match self {
            Self::Postgres(mut connection) => {
                let rows = sqlx::query_scalar(sql).persistent(false).fetch_all(&mut connection).await?;
                Ok((Self::Postgres(connection), rows))
            }
            Self::Sqlite(mut connection) => {
                let rows = sqlx::query_scalar(sql).persistent(false).fetch_all(&mut connection).await?;
                Ok((Self::Sqlite(connection), rows))
            }
        }
    }
}

impl Run {
    /// Whether the run is in a final state.
    pub fn is_final(&self) -> bool {
        !["waiting", "claimed", "running"].contains(&self.state.as_str())
    }

    /// Whether the run is in a final state other than skipped.
    pub fn has_run(&self) -> bool {
        self.is_final() && self.state != "skipped"
    }

    /// Whether the run was skipped because of another run of the same job, which happens when the machine stalls across
    /// several scheduled times.
    pub fn is_behind_itself(&self, all: &[Run]) -> bool {
        let is_holder = |run: &Run| Some(&run.id) == self.blocked_by.as_ref() && run.job == self.job;
        self.state == "skipped" && all.iter().any(is_holder)
    }

    fn of(row: Value) -> Self {
        let text = |name: &str| row[name].as_str().map(str::to_owned);
        let required = |name: &str| text(name).unwrap_or_else(|| panic!("{name} of {row}"));
        Self {
            id: required("id"),
            job: required("job"),
            scheduled_at: parse_timestamp(&row["scheduled_at"]).expect("not null"),
            attempt: row["attempt"].as_i64().expect("not null"),
            target: required("target"),
            trigger: required("trigger"),
            state: required("state"),
            reason: text("reason"),
            host: text("host"),
            token: row["token"].as_i64(),
            claimed_at: parse_timestamp(&row["claimed_at"]),
            finished_at: parse_timestamp(&row["finished_at"]),
            started_at: parse_timestamp(&row["started_at"]),
            exit_code: row["exit_code"].as_i64(),
            signal: row["signal"].as_i64(),
            blocked_by: text("blocked_by"),
            row,
        }
    }
}

/// Parses a timestamp from either database or from a log event.
pub fn parse_timestamp(value: &Value) -> Option<DateTime<Utc>> {
    let text = value.as_str()?;
    let at = DateTime::parse_from_rfc3339(text).unwrap_or_else(|error| panic!("{text}: {error}"));
    Some(at.to_utc())
}

fn runtime() -> Runtime {
    tokio::runtime::Builder::new_current_thread().enable_all().build().expect("build a runtime")
}
