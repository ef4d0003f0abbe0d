//! The store backend for PostgreSQL 13 and later, connected directly or through a transaction-mode pooler.
//!
//! Each store trait is implemented in the file named after it, and `sql/` has the statements. Decisions that must take
//! one round trip run in versioned stored functions (`..._v1`). These rely on `READ COMMITTED`, where each statement
//! sees everything committed before it. The isolation level is a startup parameter. Poolers refuse those, so behind one
//! each statement runs in an explicit transaction. A serialization failure is reported as a lock conflict, which
//! callers retry.
//!
//! The only session state is the optional `LISTEN` connection, on which correctness does not depend. All advisory locks
//! (per job, per host, per schedule, for registration and for the first migration) are transaction-scoped.

mod checkup;
mod claims;
mod decode;
mod drains;
mod encoding;
mod endpoint;
mod fleet;
mod forcing;
mod holds;
mod jobs;
mod listening;
mod locks;
mod notices;
mod pruning;
mod recovery;
mod reports;
mod requests;
mod restores;
mod rows;
mod runs;
mod schema;
mod silences;
mod sql;
mod starts;
mod timeline;
mod tls;

use std::sync::Mutex;

use chrono::{DateTime, Utc};
use sqlx::postgres::{PgArguments, PgConnection, PgRow};
use sqlx::query::Query;
use sqlx::{Executor, PgPool, Postgres};
use tokio::sync::Notify;
use tokio::time::Instant;
use tokio_stream::StreamExt;

pub(super) use self::endpoint::Endpoint;
use super::connections::{Call, Connections};
use super::{Location, OpenOptions, StoreError};
use crate::clock::{BootInstant, Expected};
use crate::fleet::ClusterName;

type Statement<'q> = Query<'q, Postgres, PgArguments>;

/// The smallest connection limit that leaves one for `LISTEN`, besides two for work and one for renewals.
const LEAST_TO_LISTEN: u32 = 4;

/// Wakes this process's request poller when dropped, however the call ends. Held during calls that may start a run or
/// leave one waiting.
struct Stirs<'a>(&'a Notify);

impl Stirs<'_> {
    /// Skips the wake-up, for a call that changed nothing.
    fn never_mind(self) {
        std::mem::forget(self);
    }
}

impl Drop for Stirs<'_> {
    fn drop(&mut self) {
        self.0.notify_one();
    }
}

#[derive(Debug)]
pub(super) struct PostgresStore {
    work: Connections<PgConnection>,
    heartbeat: Connections<PgConnection>,
    /// The database time at the last renewal, from which the next renewal computes its deadline.
    heartbeat_clock: Mutex<Option<Expected>>,
    claims: claims::Desk,
    /// Bypasses the pooler if `database.direct_url` is set.
    direct: Connections<PgConnection>,
    pooler: bool,
    listens: bool,
    /// The pool of the `LISTEN` connection, if any. Closing it waits for that connection to end.
    of_listener: Mutex<Option<PgPool>>,
    /// Notified by [`WakeOnDrop`].
    stirred: Notify,
    /// The cluster that the database must belong to.
    cluster: Option<ClusterName>,
}

impl PostgresStore {
    pub(super) fn new(options: &OpenOptions) -> Result<Self, StoreError> {
        let Location::Postgres { url, password, pooler, direct_url } = &options.location else {
            return Err(StoreError::Unusable("the database location is not a PostgreSQL URL".to_owned()));
        };
        let connect = |setting: &'static str, url: &str, pooler: bool| -> Result<Endpoint, StoreError> {
            let endpoint = Endpoint::new(setting, url, password.as_deref())?;
            let connect = endpoint.options().clone().application_name(&options.application);
            if pooler {
                // Poolers refuse startup parameters that they don't know.
                return Ok(endpoint.with_options(connect.statement_cache_capacity(0).extra_float_digits(None)));
            }
            // These queries finish faster than JIT compilation or parallel workers can start, but the planner
            // overestimates their cost when the history is large.
            Ok(endpoint.with_options(connect.options([
                ("default_transaction_isolation", "read committed"),
                ("lock_timeout", sql::LOCK_TIMEOUT),
                ("jit", "off"),
                ("max_parallel_workers_per_gather", "0"),
            ])))
        };
        let through = connect("database.url", url, *pooler)?;
        let listens = options.listens && !pooler && options.max_connections >= LEAST_TO_LISTEN;
        let kept = 1 + u32::from(listens);
        let direct = match direct_url {
            Some(url) => connect("database.direct_url", url, false)?,
            None => through.clone(),
        };
        Ok(Self {
            work: Connections::new(through.clone(), options.max_connections.saturating_sub(kept), options.call_timeout),
            heartbeat: Connections::new(through, 1, options.heartbeat_timeout),
            heartbeat_clock: Mutex::default(),
            claims: claims::Desk::default(),
            direct: Connections::new(direct, 1, schema::MIGRATION_TIMEOUT),
            pooler: *pooler,
            listens,
            of_listener: Mutex::default(),
            stirred: Notify::new(),
            cluster: options.cluster.clone(),
        })
    }

    fn stirs(&self) -> Stirs<'_> {
        Stirs(&self.stirred)
    }

    /// Builds a statement that is prepared by name, except behind a pooler.
    fn query(&self, sql: &'static str) -> Statement<'_> {
        sqlx::query(sql).persistent(!self.pooler)
    }

    /// Builds a statement that is planned for its parameters on every execution. A cached statement soon gets a generic
    /// plan, which underestimates a job's history and reads all of it in order to sort it.
    fn query_anew(&self, sql: &'static str) -> Statement<'_> {
        sqlx::query(sql).persistent(false)
    }
}

impl PostgresStore {
    /// Like `run_last`, for a statement that returns one row.
    async fn one(&self, call: Call<'_, PgConnection>, query: Statement<'_>) -> Result<PgRow, StoreError> {
        let rows = self.all(call, query).await?;
        rows.into_iter().next().ok_or_else(|| decode::malformed("the query returned no rows"))
    }

    /// Runs the last statement of a call and returns the connection to the pool.
    async fn all(&self, call: Call<'_, PgConnection>, query: Statement<'_>) -> Result<Vec<PgRow>, StoreError> {
        let (call, rows) = self.begun(call, query).await?;
        call.done();
        Ok(rows)
    }

    /// Runs a statement and keeps the call open. On failure, ends the call.
    async fn begun<'a>(
        &self,
        mut call: Call<'a, PgConnection>,
        query: Statement<'_>,
    ) -> Result<(Call<'a, PgConnection>, Vec<PgRow>), StoreError> {
        match self.run(&mut call, query).await {
            Ok(rows) => Ok((call, rows)),
            // The connection is in an aborted transaction and cannot be reused.
            Err(error) if self.pooler => Err(error),
            Err(error) => Err(call.failed(error)),
        }
    }

    /// Like `fetch_map`, for large results: decodes each row as it arrives instead of buffering them all.
    async fn each<T>(
        &self,
        mut call: Call<'_, PgConnection>,
        query: Statement<'_>,
        read: fn(&PgRow) -> Result<T, StoreError>,
    ) -> Result<Vec<T>, StoreError> {
        if self.pooler {
            return self.all(call, query).await?.iter().map(read).collect();
        }
        let found = call.run(|connection| async move {
            let (mut rows, mut found) = (query.fetch(connection), Vec::new());
            while let Some(row) = rows.next().await {
                found.push(read(&row?));
            }
            Ok(found)
        });
        match found.await {
            Ok(found) => {
                call.done();
                found.into_iter().collect()
            }
            Err(error) => Err(call.failed(error)),
        }
    }

    /// Runs one statement of a call. Behind a pooler it gets its own transaction, because the driver prepares and
    /// executes in two steps that could otherwise reach different sessions.
    async fn run(&self, call: &mut Call<'_, PgConnection>, query: Statement<'_>) -> Result<Vec<PgRow>, StoreError> {
        if !self.pooler {
            return call.run(|connection| query.fetch_all(connection)).await;
        }
        call.run(|connection| connection.execute(sql::BEGIN)).await?;
        let rows = call.run(|connection| query.fetch_all(connection)).await?;
        call.run(|connection| connection.execute(sql::COMMIT)).await?;
        Ok(rows)
    }
}

/// The time checks sent with a request: the expected database time, and the caller's deadline on the database clock.
#[derive(Clone, Copy)]
struct Timeliness {
    /// Read before the request is sent.
    sent: BootInstant,
    expected_now: Option<DateTime<Utc>>,
    give_up_at: Option<DateTime<Utc>>,
}

impl Timeliness {
    /// Must be called immediately before the request is sent.
    fn of(expected: Option<Expected>, call: &Call<'_, PgConnection>) -> Self {
        let sent = BootInstant::now();
        let expected_now = expected.map(|expected| expected.at(sent));
        let left = call.deadline().saturating_duration_since(Instant::now());
        Self { sent, expected_now, give_up_at: expected_now.map(|now| now + left) }
    }

    /// Recomputes the deadline from the time that the database reported, for a second attempt.
    fn corrected(mut self, read_at: DateTime<Utc>, call: &Call<'_, PgConnection>) -> Self {
        self.sent = BootInstant::now();
        self.give_up_at = Some(read_at + call.deadline().saturating_duration_since(Instant::now()));
        self
    }
}
