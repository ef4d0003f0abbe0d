//! The store backend for PostgreSQL 13 and later, connected directly or through a transaction-mode pooler.
//!
//! Plain queries are shared with SQLite through `backend.rs`. The other calls are implemented here by subject, with the
//! statements in `sql/` and the current source of the stored functions in `functions/`.
//!
//! Decisions that must take one round trip run in stored functions. These rely on `READ
//! COMMITTED`, where each statement sees everything committed before it. The isolation level is a startup parameter.
//! Poolers refuse those, so behind one each statement runs in an explicit transaction. A serialization failure is
//! reported as a lock conflict, which callers retry.
//!
//! The only session state is the optional `LISTEN` connection, on which correctness does not depend. All advisory locks
//! (per job, per lock, per host, per schedule, for registration and for the first migration) are transaction-scoped.
//!
//! A server or proxy may close idle connections, but not sooner than after two seconds.

mod activity;
mod backend;
mod batches;
mod checkup;
mod claims;
mod decode;
mod encoding;
mod endpoint;
mod holds;
mod hosts;
mod import;
mod jobs;
mod listener;
mod locks;
mod output;
mod pruning;
mod queues;
mod recovery;
mod requests;
mod restores;
mod runs;
mod schema;
mod sequences;
mod sql;
mod table_locks;

use std::sync::Arc;

use chrono::{DateTime, Utc};
use parking_lot::Mutex;
use sqlx::postgres::{PgArguments, PgConnection, PgRow};
use sqlx::query::Query;
use sqlx::{AssertSqlSafe, Executor, PgPool, Postgres};
use tokio::sync::Notify;
use tokio::time::Instant;

pub(super) use self::endpoint::Endpoint;
pub use self::listener::Listener;
use super::batch::Queues;
use super::pool::{Call, Connections};
use super::{Location, OpenOptions, PostgresOptions, StoreError, rows};
use crate::clock::{BootInstant, Expected};
use crate::config::SchemaName;
use crate::fleet::ClusterName;

type Statement<'q> = Query<'q, Postgres, PgArguments>;
type Decoder<T> = fn(&PgRow) -> Result<T, StoreError>;

/// The smallest connection limit that leaves one for `LISTEN`, besides two for work and one for renewals.
const MIN_CONNECTIONS_TO_LISTEN: u32 = 4;

/// Wakes this process's request poller when dropped, however the call ends. Held during calls that may start a run or
/// leave one waiting.
struct WakeOnDrop<'a>(&'a Notify);

impl WakeOnDrop<'_> {
    /// Skips the wake-up, for a call that changed nothing.
    fn disarm(self) {
        std::mem::forget(self);
    }
}

impl Drop for WakeOnDrop<'_> {
    fn drop(&mut self) {
        self.0.notify_one();
    }
}

#[derive(Debug)]
pub(super) struct PostgresStore {
    work: Arc<Connections<PgConnection>>,
    heartbeat: Arc<Connections<PgConnection>>,
    /// The database time at the last renewal, from which the next renewal computes its deadline.
    heartbeat_clock: Mutex<Option<Expected>>,
    batches: Queues<PgRow>,
    /// Bypasses the pooler if `database.direct_url` is set.
    direct: Arc<Connections<PgConnection>>,
    pooler: bool,
    /// Behind a pooler, the statement that begins each transaction.
    begin: Option<String>,
    /// The schema that holds the tables, if it is not left to the role's `search_path`.
    schema: Option<SchemaName>,
    listens: bool,
    /// The pool of the `LISTEN` connection, if any. Closing it waits for that connection to end.
    listener_pool: Mutex<Option<PgPool>>,
    /// Notified by [`WakeOnDrop`].
    stirred: Notify,
    /// Notified by the listener when a lock that has waiters is released.
    released: Arc<Notify>,
    /// The cluster that the database must belong to.
    cluster: Option<ClusterName>,
}

impl PostgresStore {
    pub(super) fn new(options: &OpenOptions, postgres: &PostgresOptions) -> Result<Self, StoreError> {
        let Location::Postgres { url, password, pooler, direct_url } = &options.location else {
            return Err(StoreError::Unusable("the database location is not a PostgreSQL URL".to_owned()));
        };
        let connect = |setting: &'static str, url: &str, pooler: bool| -> Result<Endpoint, StoreError> {
            let endpoint = Endpoint::new(setting, url, password.as_deref(), postgres.password_file.clone())?;
            let endpoint = endpoint.with_options(|session| session.application_name(&options.application));
            if pooler {
                return Ok(endpoint.behind_pooler());
            }
            // These queries finish faster than JIT compilation or parallel workers can start, but the planner
            // overestimates their cost when the history is large. A bitmap scan reads every match although a few are
            // wanted, and visits the index entries of finished runs again each time, until a vacuum removes them.
            let settings = [
                ("default_transaction_isolation", "read committed"),
                ("lock_timeout", sql::LOCK_TIMEOUT),
                ("jit", "off"),
                ("enable_bitmapscan", "off"),
                ("max_parallel_workers_per_gather", "0"),
            ];
            let search_path = postgres.schema.iter().map(|schema| ("search_path", schema));
            Ok(endpoint.with_options(|session| session.options(settings).options(search_path)))
        };
        let endpoint = connect("database.url", url, *pooler)?;
        let listens = options.listens && !pooler && options.max_connections >= MIN_CONNECTIONS_TO_LISTEN;
        let work_connections = options.max_connections.saturating_sub(1 + u32::from(listens));
        let direct = match direct_url {
            Some(url) => connect("database.direct_url", url, false)?,
            None => endpoint.clone(),
        };
        let work = Connections::new(endpoint.clone(), work_connections, options.call_timeout);
        if postgres.waits_to_connect {
            work.wait_for_first_connection();
        }
        Ok(Self {
            // A process that has a connection for claims can then renew, even if the server allows no other.
            heartbeat: Connections::with_lender(endpoint, 1, options.heartbeat_timeout, Some(work.clone())),
            work,
            heartbeat_clock: Mutex::default(),
            batches: Queues::new(options.call_timeout),
            direct: Connections::new(direct, 1, schema::MIGRATION_TIMEOUT),
            pooler: *pooler,
            begin: pooler.then(|| sql::begin(postgres.schema.as_ref())),
            schema: postgres.schema.clone(),
            listens,
            listener_pool: Mutex::default(),
            stirred: Notify::new(),
            released: Arc::default(),
            cluster: options.cluster.clone(),
        })
    }

    fn wake_on_drop(&self) -> WakeOnDrop<'_> {
        WakeOnDrop(&self.stirred)
    }

    /// Builds a statement that is prepared by name, except behind a pooler.
    fn query(&self, sql: &'static str) -> Statement<'static> {
        sqlx::query(sql).persistent(!self.pooler)
    }

    /// Runs one statement as a complete call. `operation` names it in errors.
    async fn fetch_all(&self, operation: &'static str, query: Statement<'_>) -> Result<Vec<PgRow>, StoreError> {
        self.run_last(self.work.call(operation).await?, query).await
    }

    async fn fetch_one(&self, operation: &'static str, query: Statement<'_>) -> Result<PgRow, StoreError> {
        self.fetch_all(operation, query).await?.into_iter().next().ok_or_else(rows::missing)
    }

    async fn fetch_map<T>(
        &self,
        operation: &'static str,
        query: Statement<'_>,
        decode: Decoder<T>,
    ) -> Result<Vec<T>, StoreError> {
        self.fetch_all(operation, query).await?.iter().map(decode).collect()
    }

    /// Runs the last statement of a call and returns the connection to the pool.
    async fn run_last(&self, call: Call<PgConnection>, query: Statement<'_>) -> Result<Vec<PgRow>, StoreError> {
        let (call, rows) = self.run_first(call, query).await?;
        call.done();
        Ok(rows)
    }

    /// Runs a statement and keeps the call open. On failure, ends the call.
    async fn run_first(
        &self,
        call: Call<PgConnection>,
        query: Statement<'_>,
    ) -> Result<(Call<PgConnection>, Vec<PgRow>), StoreError> {
        run_first(self.begin.as_deref(), call, query).await
    }

    async fn run(&self, call: &mut Call<PgConnection>, query: Statement<'_>) -> Result<Vec<PgRow>, StoreError> {
        run(self.begin.as_deref(), call, query).await
    }
}

/// Runs one statement of a call. Behind a pooler it gets its own transaction, which starts with `begin`, because the
/// driver prepares and executes in two steps that could otherwise reach different sessions.
async fn run(
    begin: Option<&str>,
    call: &mut Call<PgConnection>,
    query: Statement<'_>,
) -> Result<Vec<PgRow>, StoreError> {
    let Some(begin) = begin else { return call.run(|connection| query.fetch_all(connection)).await };
    call.run(|connection| connection.execute(AssertSqlSafe(begin))).await?;
    let rows = call.run(|connection| query.fetch_all(connection)).await?;
    call.run(|connection| connection.execute(sql::COMMIT)).await?;
    Ok(rows)
}

async fn run_first(
    begin: Option<&str>,
    mut call: Call<PgConnection>,
    query: Statement<'_>,
) -> Result<(Call<PgConnection>, Vec<PgRow>), StoreError> {
    match run(begin, &mut call, query).await {
        Ok(rows) => Ok((call, rows)),
        // The connection is in an aborted transaction and cannot be reused.
        Err(error) if begin.is_some() => Err(error),
        Err(error) => Err(call.failed(error)),
    }
}

/// The time checks sent with a request: the expected database time, and the caller's deadline on the database clock.
#[derive(Clone, Copy)]
struct Timing {
    /// Read before the request is sent.
    sent: BootInstant,
    expected_now: Option<DateTime<Utc>>,
    give_up_at: Option<DateTime<Utc>>,
}

impl Timing {
    /// Must be called immediately before the request is sent.
    fn new(expected: Option<Expected>, call: &Call<PgConnection>) -> Self {
        let sent = BootInstant::now();
        let expected_now = expected.map(|expected| expected.at(sent));
        let left = call.deadline().saturating_duration_since(Instant::now());
        Self { sent, expected_now, give_up_at: expected_now.map(|now| now + left) }
    }

    /// Recomputes the deadline from the time that the database reported, for a second attempt.
    fn corrected(mut self, read_at: DateTime<Utc>, call: &Call<PgConnection>) -> Self {
        self.sent = BootInstant::now();
        self.give_up_at = Some(read_at + call.deadline().saturating_duration_since(Instant::now()));
        self
    }
}
