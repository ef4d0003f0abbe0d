//! The adapter for PostgreSQL 13 and later, also through a transaction-mode pooler.
//!
//! What has to be decided in one round trip are versioned functions of the schema (`..._v1`), each
//! of whose statements sees what was committed before it. `READ COMMITTED` is set at connecting;
//! behind a pooler, which refuses that, a serialisation failure is an error like any other lock
//! conflict, and tried again. No session state but for a connection that listens, on which nothing
//! rests; the advisory locks, one a job, one a host, one a schedule, one for registrations and one for
//! the first migration, are of a transaction.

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

/// So many connections let one of them listen: two for work and one for the heartbeat are needed besides.
const LEAST_TO_LISTEN: u32 = 4;

/// A call that may leave a run waiting, or begins one. However it ends, its drop says so.
struct Stirs<'a>(&'a Notify);

impl Stirs<'_> {
    /// It has left all as it was.
    fn never_mind(self) {
        std::mem::forget(self);
    }
}

impl Drop for Stirs<'_> {
    fn drop(&mut self) {
        self.0.notify_one();
    }
}

/// The shared tables in PostgreSQL.
#[derive(Debug)]
pub(super) struct PostgresStore {
    work: Connections<PgConnection>,
    heartbeat: Connections<PgConnection>,
    /// Written and read by renewals: when the database's clock says that nobody waits for one any more.
    heartbeat_clock: Mutex<Option<Expected>>,
    /// Claims that have no connection yet.
    claims: claims::Desk,
    /// Past any pooler.
    direct: Connections<PgConnection>,
    pooler: bool,
    listens: bool,
    /// Lets the one connection that listens, if any does: who closes it has waited for that connection's end.
    of_listener: Mutex<Option<PgPool>>,
    /// Notified by [`Stirs`].
    stirred: Notify,
    /// Whose tables they have to be.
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
            // What is asked here is over before it would be compiled, or before others came to help: of a large history the
            // server expects more work than there is.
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

    /// A statement; named only where no pooler stands between.
    fn query(&self, sql: &'static str) -> Statement<'_> {
        sqlx::query(sql).persistent(!self.pooler)
    }

    /// A statement whose best plan depends on what is asked for. Of one that is kept the server soon makes a plan for
    /// whatever may be asked, and takes the history of a job for a few rows, which it reads whole to sort them.
    fn query_anew(&self, sql: &'static str) -> Statement<'_> {
        sqlx::query(sql).persistent(false)
    }
}

impl PostgresStore {
    /// Runs one statement that gives one row, on a connection that serves again if it went well.
    async fn one(&self, call: Call<'_, PgConnection>, query: Statement<'_>) -> Result<PgRow, StoreError> {
        let rows = self.all(call, query).await?;
        rows.into_iter().next().ok_or_else(|| decode::malformed("the query returned no rows"))
    }

    /// Runs one statement that gives any number of rows.
    async fn all(&self, call: Call<'_, PgConnection>, query: Statement<'_>) -> Result<Vec<PgRow>, StoreError> {
        let (call, rows) = self.begun(call, query).await?;
        call.done();
        Ok(rows)
    }

    /// Runs the first statement of a call that may go on after it.
    async fn begun<'a>(
        &self,
        mut call: Call<'a, PgConnection>,
        query: Statement<'_>,
    ) -> Result<(Call<'a, PgConnection>, Vec<PgRow>), StoreError> {
        match self.run(&mut call, query).await {
            Ok(rows) => Ok((call, rows)),
            // Inside a transaction, the connection can't be used any more.
            Err(error) if self.pooler => Err(error),
            Err(error) => Err(call.failed(error)),
        }
    }

    /// Runs one statement whose rows may be many: each is read while the server makes the next ones, and none is kept.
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

    /// Runs one of several statements of a call. Behind a pooler each is a transaction: the driver
    /// prepares and executes in two steps, which may meet two sessions otherwise.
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

/// What a request says of time: what the database's clock should show, and when nobody waits for an
/// answer any more.
#[derive(Clone, Copy)]
struct Timeliness {
    /// Before the request is sent.
    sent: BootInstant,
    expected_now: Option<DateTime<Utc>>,
    give_up_at: Option<DateTime<Utc>>,
}

impl Timeliness {
    /// To be made right before the request is sent.
    fn of(expected: Option<Expected>, call: &Call<'_, PgConnection>) -> Self {
        let sent = BootInstant::now();
        let expected_now = expected.map(|expected| expected.at(sent));
        let left = call.deadline().saturating_duration_since(Instant::now());
        Self { sent, expected_now, give_up_at: expected_now.map(|now| now + left) }
    }

    /// The same for a second try, after the database said what its clock shows: an answer that came in
    /// time was not late, whatever this host expected.
    fn corrected(mut self, read_at: DateTime<Utc>, call: &Call<'_, PgConnection>) -> Self {
        self.sent = BootInstant::now();
        self.give_up_at = Some(read_at + call.deadline().saturating_duration_since(Instant::now()));
        self
    }
}
