//! A small connection pool in which every call has a deadline, and the classification of driver errors.
//!
//! The sqlx pool is unsuitable for three reasons. A connection whose call timed out must be closed, because its
//! statement may still be running. The wait for a connection must count against the call's deadline. And a ping before
//! each use halves the throughput of short statements.

mod opening;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{fmt, io};

use futures_util::FutureExt;
use parking_lot::Mutex;
use sqlx::{Database, Postgres};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};
use tokio::time::error::Elapsed;
use tokio::time::{Instant, timeout_at};

use super::StoreError;
use super::connect::Connection;
use crate::events::{self, DatabaseFailure};

/// Connections idle for longer are discarded, because firewalls and NAT devices drop idle connections silently.
const MAX_IDLE: Duration = Duration::from_secs(60);

/// A network connection that was idle for longer is pinged before use. The server or a pooler may have closed it
/// (`idle_session_timeout`, `client_idle_timeout`), which is not a failure of the database. The delay exceeds one
/// second so that jobs due every second do not pay an extra round trip for each claim.
const PING_AFTER: Duration = Duration::from_millis(1_500);

/// A pool that opens connections on demand.
pub(super) struct Connections<C: Connection> {
    options: C::Target,
    /// Most recently used last.
    idle: Mutex<Vec<Idle<C>>>,
    /// Notified when a connection becomes idle.
    returned: Notify,
    size: usize,
    permits: Arc<Semaphore>,
    timeout: Duration,
    /// The pool whose idle connections are used if no new one can be opened.
    lender: Option<Arc<Self>>,
    /// Whether the last attempt to connect took most of a call's time.
    is_slow: AtomicBool,
    /// Admits one attempt to connect that no call waits for.
    background: Arc<Semaphore>,
    /// Whether the next call waits for its connection before its own time begins.
    connects_first: AtomicBool,
    #[cfg(test)]
    pub(super) link: super::test_support::Route,
}

struct Idle<C> {
    connection: C,
    /// The index of its server.
    server: usize,
    since: Instant,
}

impl<C: Connection> fmt::Debug for Connections<C> {
    /// Omits the options, which contain the password.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Connections").field("timeout", &self.timeout).finish_non_exhaustive()
    }
}

/// A connection checked out for one operation.
///
/// Once it has been used, dropping it without [`Call::done`] closes the connection, so that the next call cannot receive
/// a stale response.
pub(super) struct Call<C: Connection> {
    pool: Arc<Connections<C>>,
    connection: Option<C>,
    server: usize,
    operation: &'static str,
    deadline: Instant,
    timeout: Duration,
    is_used: bool,
    awaits_answer: bool,
    /// Released after the connection has returned to the pool.
    permits: Vec<OwnedSemaphorePermit>,
}

impl<C: Connection> Connections<C> {
    pub(super) fn new(options: C::Target, size: u32, timeout: Duration) -> Arc<Self> {
        Self::with_lender(options, size, timeout, None)
    }

    pub(super) fn with_lender(
        options: C::Target,
        size: u32,
        timeout: Duration,
        lender: Option<Arc<Self>>,
    ) -> Arc<Self> {
        let size = usize::try_from(size.max(1)).unwrap_or(1);
        Arc::new(Self {
            options,
            idle: Mutex::default(),
            returned: Notify::new(),
            size,
            permits: Arc::new(Semaphore::new(size)),
            timeout,
            lender,
            is_slow: AtomicBool::new(false),
            background: Arc::new(Semaphore::new(1)),
            connects_first: AtomicBool::new(false),
            #[cfg(test)]
            link: super::test_support::Route::current(),
        })
    }

    /// Gives the first call the whole time limit for connecting, for a command that does not try again.
    pub(super) fn wait_for_first_connection(&self) {
        self.connects_first.store(true, Ordering::Relaxed);
    }

    pub(super) fn options(&self) -> &C::Target {
        &self.options
    }

    /// Returns the default timeout of a call.
    pub(super) fn timeout(&self) -> Duration {
        self.timeout
    }

    /// Starts a call: waits for a free slot, then reuses an idle connection or opens one.
    pub(super) async fn call(self: &Arc<Self>, operation: &'static str) -> Result<Call<C>, StoreError> {
        if self.connects_first.swap(false, Ordering::Relaxed)
            && let Some(limit) = C::connect_timeout(&self.options)
        {
            let opened = self.open(Instant::now() + limit).await;
            let (connection, server) = opened.map_err(|source| count_failure(not_sent(operation, source)))?;
            self.put_back(connection, server);
        }
        self.call_within(operation, self.timeout).await
    }

    /// Like [`Self::call`], with a specific timeout.
    pub(super) async fn call_within(
        self: &Arc<Self>,
        operation: &'static str,
        timeout: Duration,
    ) -> Result<Call<C>, StoreError> {
        let deadline = Instant::now() + timeout;
        let permit = acquire(&self.permits, operation, deadline).await?;
        self.check_out(operation, deadline, timeout, Some(permit)).await
    }

    /// Like [`Self::call_within`], but only the holders of a permit of `admission` join the pool's queue. Such calls can
    /// use every connection, but other calls overtake those that have not been admitted.
    pub(super) async fn call_through(
        self: &Arc<Self>,
        admission: &Arc<Semaphore>,
        operation: &'static str,
        timeout: Duration,
    ) -> Result<Call<C>, StoreError> {
        let deadline = Instant::now() + timeout;
        let admitted = acquire(admission, operation, deadline).await?;
        let permit = acquire(&self.permits, operation, deadline).await?;
        drop(admitted);
        self.check_out(operation, deadline, timeout, Some(permit)).await
    }

    /// Like [`Self::call`], for callers that often stop waiting. A connection that is being opened or pinged when the
    /// future is dropped still joins the pool.
    #[expect(clippy::disallowed_methods, reason = "the task ends at the call's deadline")]
    pub(super) async fn speculative_call(self: &Arc<Self>, operation: &'static str) -> Result<Call<C>, StoreError> {
        let (pool, timeout, deadline) = (self.clone(), self.timeout, Instant::now() + self.timeout);
        let permit = acquire(&self.permits, operation, deadline).await?;
        let mut call = Box::pin(async move { pool.check_out(operation, deadline, timeout, Some(permit)).await });
        match (&mut call).now_or_never() {
            Some(call) => call,
            None => {
                tokio::spawn(call).await.unwrap_or_else(|error| Err(not_sent(operation, io::Error::from(error).into())))
            }
        }
    }

    /// Like [`Self::call_within`], but does not count against the size of the pool. The caller must limit such calls.
    pub(super) async fn extra_call(
        self: &Arc<Self>,
        operation: &'static str,
        timeout: Duration,
    ) -> Result<Call<C>, StoreError> {
        self.check_out(operation, Instant::now() + timeout, timeout, None).await
    }

    async fn check_out(
        self: &Arc<Self>,
        operation: &'static str,
        deadline: Instant,
        timeout: Duration,
        permit: Option<OwnedSemaphorePermit>,
    ) -> Result<Call<C>, StoreError> {
        #[cfg(test)]
        self.link.reach(operation, deadline, timeout).await?;
        let timed_out = |_| count_failure(StoreError::TimedOut { operation, after: timeout });
        let failed = |source| count_failure(C::explain(&self.options, not_sent(operation, source)));
        let (connection, server, pool) = match self.reuse(deadline).await.map_err(timed_out)? {
            Some((connection, server)) => (connection, server, self.clone()),
            None => self.obtain(deadline).await.map_err(failed)?,
        };
        let connection = Some(connection);
        Ok(Call {
            pool,
            connection,
            server,
            operation,
            deadline,
            timeout,
            is_used: false,
            awaits_answer: false,
            permits: Vec::from_iter(permit),
        })
    }

    /// Takes the most recently used connection if it is still open. If not, the older ones are discarded with it.
    async fn reuse(&self, deadline: Instant) -> Result<Option<(C, usize)>, Elapsed> {
        // After a failover, a connection to the old primary may still work, but must not be used beside the new ones.
        let current = C::current_server(&self.options);
        let newest = {
            let mut idle = self.idle.lock();
            idle.retain(|idle| idle.server == current && idle.since.elapsed() < MAX_IDLE);
            idle.pop()
        };
        let Some(Idle { mut connection, server, since }) = newest else { return Ok(None) };
        if C::Database::NAME != Postgres::NAME || since.elapsed() < PING_AFTER {
            return Ok(Some((connection, server)));
        }
        let ping = connection.ping();
        #[cfg(test)]
        let ping = self.link.complete(ping);
        let pinged = timeout_at(deadline, ping).await;
        if matches!(pinged, Ok(Ok(()))) {
            return Ok(Some((connection, server)));
        }
        self.idle.lock().clear();
        pinged.map(|_| None)
    }
}

async fn acquire(
    permits: &Arc<Semaphore>,
    operation: &'static str,
    deadline: Instant,
) -> Result<OwnedSemaphorePermit, StoreError> {
    match timeout_at(deadline, permits.clone().acquire_owned()).await {
        Ok(permit) => Ok(permit.expect("the semaphore is never closed")),
        Err(_) => Err(count_failure(StoreError::Busy { operation, source: Box::new(sqlx::Error::PoolTimedOut) })),
    }
}

impl<C: Connection> Call<C> {
    /// Runs one statement within the call's deadline. The call must not be used for another after an error.
    pub(super) async fn run<'c, T, F>(&'c mut self, statement: impl FnOnce(&'c mut C) -> F) -> Result<T, StoreError>
    where
        F: Future<Output = Result<T, sqlx::Error>> + 'c,
    {
        (self.is_used, self.awaits_answer) = (true, true);
        let connection = self.connection.as_mut().expect("a failed call is never reused");
        let statement = statement(connection);
        #[cfg(test)]
        let statement = self.pool.link.execute(self.operation, statement);
        let answer = timeout_at(self.deadline, statement).await;
        self.awaits_answer = answer.is_err();
        match answer {
            // The new primary may lack what this statement did, and the check for lost commits may have run already.
            Ok(Ok(_)) if self.server != C::current_server(&self.pool.options) => {
                Err(count_failure(server_changed(self.operation)))
            }
            Ok(Ok(value)) => Ok(value),
            Ok(Err(source)) => Err(count_failure(C::explain(&self.pool.options, classify(self.operation, source)))),
            Err(_) => Err(count_failure(StoreError::TimedOut { operation: self.operation, after: self.timeout })),
        }
    }

    /// Sets the deadline to `timeout` from now, for work that is known to be slow.
    pub(super) fn extend(&mut self, timeout: Duration) {
        self.deadline = Instant::now() + timeout;
        self.timeout = timeout;
    }

    /// Keeps a permit until the call ends.
    pub(super) fn holding(mut self, permit: Option<OwnedSemaphorePermit>) -> Self {
        self.permits.extend(permit);
        self
    }

    pub(super) fn deadline(&self) -> Instant {
        self.deadline
    }

    /// Ends the call and returns the connection to the pool.
    pub(super) fn done(mut self) {
        self.is_used = false;
    }

    /// Ends a call whose only statement failed. The connection is reused if the database was merely busy. If it broke,
    /// the idle connections to the same server are probably broken too, and are discarded.
    pub(super) fn failed(self, error: StoreError) -> StoreError {
        match &error {
            StoreError::Busy { .. } => self.done(),
            StoreError::Unavailable { .. } | StoreError::TimedOut { .. } | StoreError::ReadOnly { .. } => {
                self.pool.idle.lock().clear();
            }
            _ => {}
        }
        error
    }
}

impl<C: Connection> Drop for Call<C> {
    fn drop(&mut self) {
        if self.awaits_answer {
            C::note_abandoned_call(&self.pool.options);
        }
        if let Some(connection) = self.connection.take().filter(|_| !self.is_used) {
            self.pool.put_back(connection, self.server);
        }
    }
}

/// Counts a failure in the metrics. Doing so here counts each one once, however callers handle it.
fn count_failure(error: StoreError) -> StoreError {
    let failure = match &error {
        StoreError::Busy { .. } => DatabaseFailure::Busy,
        StoreError::Unavailable { .. } | StoreError::NotSent { .. } => DatabaseFailure::Unreachable,
        StoreError::TimedOut { .. } => DatabaseFailure::TimedOut,
        StoreError::ReadOnly { .. } => DatabaseFailure::ReadOnly,
        StoreError::Refused { .. } => DatabaseFailure::Refused,
        StoreError::Schema(_) | StoreError::Malformed { .. } | StoreError::Unusable(_) => return error,
    };
    events::database_failed(failure);
    error
}

/// The error for a connection to a server that newer connections no longer use.
pub(super) fn server_changed(operation: &'static str) -> StoreError {
    classify(operation, io::Error::other("another server has become the primary").into())
}

/// Classifies a failure to connect, which guarantees that no statement was sent.
fn not_sent(operation: &'static str, source: sqlx::Error) -> StoreError {
    match classify(operation, source) {
        StoreError::Unavailable { operation, source } => StoreError::NotSent { operation, source },
        other => other,
    }
}

/// Converts a driver error to a [`StoreError`].
pub(super) fn classify(operation: &'static str, source: sqlx::Error) -> StoreError {
    let code = source.as_database_error().and_then(|error| error.code()).map(|code| code.into_owned());
    let kind = code.as_deref().map_or(ErrorKind::Unavailable, error_kind);
    if let (sqlx::Error::ColumnDecode { .. } | sqlx::Error::ColumnNotFound(_), None) = (&source, &code) {
        return StoreError::Malformed { operation, what: source.to_string() };
    }
    let source = Box::new(source);
    match kind {
        ErrorKind::Busy => StoreError::Busy { operation, source },
        ErrorKind::ReadOnly => StoreError::ReadOnly { operation, source },
        ErrorKind::Refused => StoreError::Refused { operation, source },
        ErrorKind::Unavailable => StoreError::Unavailable { operation, source },
    }
}

enum ErrorKind {
    Busy,
    ReadOnly,
    Refused,
    Unavailable,
}

/// Classifies a five-character SQLSTATE (PostgreSQL manual, appendix A) or an SQLite extended result code, whose lowest
/// byte is the primary code.
fn error_kind(code: &str) -> ErrorKind {
    if code.len() == 5 {
        return match code {
            // lock_not_available, serialization_failure, deadlock_detected
            "55P03" | "40001" | "40P01" => ErrorKind::Busy,
            // read_only_sql_transaction; disk_full
            "25006" | "53100" => ErrorKind::ReadOnly,
            // 08 connection, 53 resources, 57P shutdown, 58 system, XX internal
            _ if ["08", "53", "57", "58", "XX"].iter().any(|class| code.starts_with(class)) => ErrorKind::Unavailable,
            _ => ErrorKind::Refused,
        };
    }
    match code.parse::<i64>().map(|code| code & 0xff) {
        // SQLITE_BUSY, SQLITE_LOCKED
        Ok(5 | 6) => ErrorKind::Busy,
        // SQLITE_READONLY, SQLITE_FULL
        Ok(8 | 13) => ErrorKind::ReadOnly,
        // SQLITE_IOERR, SQLITE_CORRUPT, SQLITE_CANTOPEN, SQLITE_PROTOCOL
        Ok(10 | 11 | 14 | 15) => ErrorKind::Unavailable,
        _ => ErrorKind::Refused,
    }
}
