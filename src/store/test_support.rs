//! Connects the real stores to the simulator: each statement takes no virtual time, and each host has a link that can
//! fail.
//!
//! Tokio advances a paused clock whenever no task can run, which includes waiting for the database driver. A simulated
//! statement therefore blocks the runtime until it is complete.

pub(crate) mod meter;

use std::io;
use std::pin::pin;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, Wake, Waker};
use std::thread::{self, Thread};
use std::time::Duration;

use chrono::Utc;
use parking_lot::Mutex;
use sqlx::{AssertSqlSafe, Connection, Executor, PgConnection};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, sleep_until};

use super::sqlite::SqliteStore;
use super::{Location, OpenOptions, Store, StoreError};

/// The link of the store that is being opened.
static OPENING: Mutex<Option<Arc<Link>>> = Mutex::new(None);

static POSTGRES: OnceLock<PostgresClock> = OnceLock::new();

/// Notified shortly before a daemon prunes the history.
pub(crate) static PRUNING: Notify = Notify::const_new();

/// Notified shortly before a daemon records a result.
static FINISHING: Notify = Notify::const_new();

/// The condition of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum LinkFault {
    /// Calls fail at once.
    Refused,
    /// Calls fail at their deadline.
    Silent,
    /// Some statements take effect, but their replies are lost.
    LostReplies,
    /// Calls take up to a second.
    Slow,
}

/// A host's way to the database.
#[derive(Debug, Default)]
pub(crate) struct Link {
    /// The first one applies.
    pub faults: Mutex<Vec<LinkFault>>,
    /// Whether calls take no time at all, so that several of them see the same state.
    pub is_instant: bool,
}

/// The link that a pool uses. Outside the simulator it has none.
pub(super) struct Route(Option<Arc<Link>>);

impl Route {
    pub(super) fn current() -> Self {
        Self(OPENING.lock().clone())
    }

    fn fault(&self) -> Option<LinkFault> {
        self.0.as_ref()?.faults.lock().first().copied()
    }

    /// Takes the time that a call needs to reach the database.
    pub(super) async fn reach(
        &self,
        operation: &'static str,
        deadline: Instant,
        timeout: Duration,
    ) -> Result<(), StoreError> {
        if self.0.as_ref().is_none_or(|link| link.is_instant) {
            return Ok(());
        }
        match operation {
            "prune the history" => PRUNING.notify_one(),
            "record a run's result" => FINISHING.notify_waiters(),
            _ => {}
        }
        let most = if self.fault() == Some(LinkFault::Slow) { 1_000 } else { 4 };
        sleep(Duration::from_millis(fastrand::u64(1..=most))).await;
        match self.fault() {
            Some(LinkFault::Refused) => {
                Err(StoreError::NotSent { operation, source: Box::new(error(io::ErrorKind::ConnectionRefused)) })
            }
            fault if fault == Some(LinkFault::Silent) || deadline <= Instant::now() => {
                sleep_until(deadline).await;
                Err(StoreError::TimedOut { operation, after: timeout })
            }
            _ => Ok(()),
        }
    }

    /// Wake-ups through the file system would arrive in real time, so a simulated store does not wait for them.
    pub(super) fn is_simulated(&self) -> bool {
        self.0.is_some()
    }

    pub(super) async fn complete<T>(&self, work: impl Future<Output = T>) -> T {
        if self.0.is_some() { block_on(work) } else { work.await }
    }

    pub(super) async fn execute<T>(
        &self,
        operation: &'static str,
        statement: impl Future<Output = Result<T, sqlx::Error>>,
    ) -> Result<T, sqlx::Error> {
        if let Some(clock) = POSTGRES.get() {
            clock.update();
        }
        let result = self.complete(statement).await;
        meter::charge(operation);
        let is_lost = self.fault() == Some(LinkFault::LostReplies) && fastrand::u8(..5) == 0;
        if is_lost { Err(error(io::ErrorKind::ConnectionReset)) } else { result }
    }
}

/// Leaves out the polls of a lock's queue between two results, which would take half of a simulation's time. The daemons
/// still poll each second.
pub(super) async fn until_release_is_possible() {
    FINISHING.notified().await;
}

fn error(kind: io::ErrorKind) -> sqlx::Error {
    io::Error::from(kind).into()
}

struct Unparker(Thread);

impl Wake for Unparker {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

fn block_on<T>(work: impl Future<Output = T>) -> T {
    let _sockets = POSTGRES.get().map(|clock| clock.sockets.enter());
    let (mut work, waker) =
        (pin!(tokio::task::unconstrained(work)), Waker::from(Arc::new(Unparker(thread::current()))));
    loop {
        match work.as_mut().poll(&mut Context::from_waker(&waker)) {
            Poll::Ready(output) => return output,
            Poll::Pending => thread::park(),
        }
    }
}

/// Opens the stores of all simulated hosts.
#[derive(Default)]
pub(crate) struct Database {
    /// Owns the write queue that all SQLite stores share, because waiting for the gate's file lock takes real time.
    sqlite: OnceLock<SqliteStore>,
}

impl Database {
    pub(crate) fn open(&self, options: &OpenOptions, link: Arc<Link>) -> Store {
        *OPENING.lock() = Some(link);
        let Location::Sqlite { path } = &options.location else { return super::open(options).unwrap() };
        let first = self.sqlite.get_or_init(|| SqliteStore::new(path, options).unwrap());
        first.sharing_write_queue(path, options).into()
    }
}

/// Keeps `cronlatch_now` at this process's time of day.
struct PostgresClock {
    /// Drives the sockets in real time.
    sockets: Runtime,
    connection: Mutex<PgConnection>,
    millis: AtomicI64,
}

impl PostgresClock {
    fn update(&self) {
        let now = Utc::now().timestamp_millis();
        if self.millis.swap(now, Ordering::Relaxed) != now {
            let query = sqlx::query("SELECT setval('simulated_time', $1)").bind(now);
            block_on(query.execute(&mut *self.connection.lock())).unwrap();
        }
    }
}

/// Makes a migrated PostgreSQL database follow this process's clock. Call it outside a runtime.
pub(crate) fn control_postgres_clock(url: &str) {
    const CLOCK: &str = "
CREATE SEQUENCE simulated_time;
CREATE OR REPLACE FUNCTION cronlatch_now() RETURNS timestamptz LANGUAGE plpgsql VOLATILE AS $$
BEGIN
    RETURN to_timestamp(pg_sequence_last_value('simulated_time') / 1000.0);
END $$";
    let sockets = Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let mut connection = sockets.block_on(PgConnection::connect(url)).unwrap();
    sockets.block_on(connection.execute(CLOCK)).unwrap();
    POSTGRES.get_or_init(|| PostgresClock { sockets, connection: connection.into(), millis: AtomicI64::new(0) });
}

/// Runs a statement such as `CREATE DATABASE`.
pub(crate) async fn administer_postgres(url: &str, statement: &str) {
    PgConnection::connect(url).await.unwrap().execute(AssertSqlSafe(statement)).await.unwrap();
}
