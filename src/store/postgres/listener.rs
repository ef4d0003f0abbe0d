//! Wakes daemons through `LISTEN` and `NOTIFY` when there is a new request, and waiters when a lock is released.
//!
//! Correctness does not depend on notifications: a lost one only delays the request until the next poll.
//! [`listen`](crate::store::Store::listen) detects setups that deliver none, such as a pooler, a proxy or a server
//! that only emulates PostgreSQL.
//!
//! Each notification is sent in its own transaction. A transaction that also writes would block every other sender on
//! the server until its commit is flushed and replicated (`PreCommit_Notify` in the server's `async.c`).

use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fmt, io};

use futures_util::future::BoxFuture;
use sqlx::postgres::{PgConnectOptions, PgConnection, PgListener, PgPoolOptions, PgRow};
use sqlx::{Executor, PgPool, Postgres, Row};
use tokio::sync::Notify;
use tokio::time::timeout;
use uuid::Uuid;

use super::endpoint::Session;
use super::{Endpoint, PostgresStore, Statement, run_first, sql};
use crate::fleet::InstanceId;
use crate::store::pool::{Call, classify, server_changed};
use crate::store::requests::Polled;
use crate::store::{Notified, StoreError, rows};

const OPERATION: &str = "listen for requests";

/// How long the probe notification may take to arrive.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

const CLOSE_TIMEOUT: Duration = Duration::from_millis(500);

/// The payload for the release of a lock that has waiters.
const RELEASED: &str = "released";

/// Waits for notifications from the database.
pub struct Listener {
    session: ListenSession,
    endpoint: Endpoint,
    /// The index of the server that the session is on.
    server: usize,
    /// Notifications for other schemas are ignored.
    schema: String,
    /// The timeout of a poll.
    timeout: Duration,
    released: Arc<Notify>,
}

struct ListenSession {
    listener: PgListener,
    /// The driver's listener requires a pool, so it gets a dedicated one.
    pool: PgPool,
}

impl fmt::Debug for Listener {
    /// Omits the connection options, which contain the password.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Listener").finish_non_exhaustive()
    }
}

impl Drop for Listener {
    /// Closes the pool, so that the returned connection is closed instead of staying idle forever.
    fn drop(&mut self) {
        drop(self.session.pool.close());
    }
}

impl PostgresStore {
    /// Opens the listener connection and checks that notifications reach it.
    pub(super) async fn start_listening(&self) -> Result<Option<Listener>, StoreError> {
        if !self.listens {
            return Ok(None);
        }
        let within = self.work.timeout();
        let timed_out = |_| StoreError::TimedOut { operation: OPERATION, after: within };
        let connected =
            timeout(within, connect(self.work.options(), within, self.released.clone())).await.map_err(timed_out)?;
        let Some(mut listener) = connected.map_err(|error| classify(OPERATION, error))? else { return Ok(None) };
        *self.listener_pool.lock() = Some(listener.session.pool.clone());
        self.probe(&mut listener).await?;
        Ok(Some(listener))
    }

    pub(super) fn is_listening(&self) -> bool {
        self.listener_pool.lock().as_ref().is_some_and(|pool| !pool.is_closed())
    }

    /// Makes the waiters of all locks try again.
    pub(super) async fn wake_waiters(&self) {
        if let Err(error) = self.fetch_all("wake the waiters of a lock", self.query(sql::NOTIFY).bind(RELEASED)).await {
            tracing::debug!("The waiters will find their lock free at their next poll: {error}");
        }
    }

    /// Sends a unique notification on another connection and waits for it to arrive.
    async fn probe(&self, listener: &mut Listener) -> Result<(), StoreError> {
        let probe_id = Uuid::now_v7().to_string();
        self.fetch_all(OPERATION, self.query(sql::NOTIFY).bind(&probe_id)).await?;
        let received = async {
            while listener.next().await?.as_deref() != Some(&probe_id) {}
            Ok(())
        };
        timeout(PROBE_TIMEOUT, received)
            .await
            .unwrap_or(Err(StoreError::TimedOut { operation: OPERATION, after: PROBE_TIMEOUT }))
    }

    /// Waits until the connection of a dropped listener has closed cleanly. Otherwise the server would keep sending it
    /// notifications and log a lost connection whenever all hosts restart.
    pub async fn close_listener_pool(&self) {
        let pool = self.listener_pool.lock().take();
        if let Some(pool) = pool
            && timeout(CLOSE_TIMEOUT, pool.close()).await.is_err()
        {
            tracing::debug!("Timed out closing the LISTEN connection.");
        }
    }

    /// Runs a statement, then wakes the daemons on the same connection so that they see its effect.
    pub(super) async fn fetch_and_notify(
        &self,
        operation: &'static str,
        query: Statement<'_>,
    ) -> Result<Vec<PgRow>, StoreError> {
        let (call, rows) = self.run_first(self.work.call(operation).await?, query).await?;
        if let Err(error) = self.notify(call, Notified::Asked).await {
            tracing::debug!("Cannot notify the daemons, so they will see the change at their next poll: {error}");
        }
        Ok(rows)
    }

    /// Runs a statement that may release a lock, then wakes the waiters if its column `has_waiters` is true.
    pub(super) async fn release_and_notify(
        &self,
        call: Call<PgConnection>,
        query: Statement<'_>,
    ) -> Result<PgRow, StoreError> {
        let (call, rows) = self.run_first(call, query).await?;
        notify_waiters(self.begin.as_deref(), call, &rows).await;
        rows.into_iter().next().ok_or_else(rows::missing)
    }

    /// Makes the daemons poll the database.
    pub(super) async fn notify(&self, mut call: Call<PgConnection>, kind: Notified) -> Result<(), StoreError> {
        self.run(&mut call, self.query(sql::NOTIFY).bind(payload_of(kind))).await?;
        call.done();
        Ok(())
    }
}

/// Ends a call, after waking the waiters for locks if one of its `rows` has a column `has_waiters` that is true.
pub(super) async fn notify_waiters(begin: Option<&str>, call: Call<PgConnection>, rows: &[PgRow]) {
    if !rows.iter().any(|row| row.try_get("has_waiters").unwrap_or(false)) {
        return call.done();
    }
    match run_first(begin, call, sqlx::query(sql::NOTIFY).persistent(begin.is_none()).bind(RELEASED)).await {
        Ok((call, _)) => call.done(),
        Err(error) => {
            tracing::debug!(
                "Cannot notify the waiters of a lock, so they will find it free at their next poll: {error}"
            );
        }
    }
}

/// Opens a connection and runs `LISTEN`. Returns `None` if the session is older than the connection, which indicates a
/// pooler. Its other clients would get the notifications.
async fn connect(
    endpoint: &Endpoint,
    within: Duration,
    released: Arc<Notify>,
) -> Result<Option<Listener>, sqlx::Error> {
    let started = Instant::now();
    let (mut session, server) = endpoint.establish::<ListenSession>((started + within).into()).await?;
    let row = session.fetch_row(sql::LISTENER_SESSION).await?;
    let age = Duration::from_micros(u64::try_from(row.try_get::<i64, _>("age_us")?).unwrap_or_default());
    if age > started.elapsed() {
        return Ok(None);
    }
    session.listener.listen(sql::CHANNEL).await?;
    let schema = row.try_get("schema")?;
    Ok(Some(Listener { session, endpoint: endpoint.clone(), server, schema, timeout: within, released }))
}

impl Session for ListenSession {
    fn start(options: PgConnectOptions) -> BoxFuture<'static, Result<Self, sqlx::Error>> {
        Box::pin(async move {
            let name = format!("{} listening", options.get_application_name().unwrap_or("cronlatch"));
            let pool = PgPoolOptions::new().max_connections(1).idle_timeout(None).max_lifetime(None);
            let pool = pool.connect_lazy_with(options.application_name(&name));
            let mut listener = PgListener::connect_with(&pool).await?;
            listener.eager_reconnect(false);
            // The pool must not reconnect with these options. No socket can exist below this path.
            pool.set_connect_options(PgConnectOptions::new_without_pgpass().socket("/dev/null"));
            Ok(Self { listener, pool })
        })
    }

    fn fetch_row(&mut self, sql: &'static str) -> BoxFuture<'_, Result<PgRow, sqlx::Error>> {
        self.listener.fetch_one(sqlx::raw_sql(sql))
    }
}

fn payload_of(kind: Notified) -> &'static str {
    match kind {
        Notified::Asked => "asked",
        Notified::RunsWait => "waiting",
    }
}

impl Listener {
    /// Receives the next notification and returns its payload, or `None` if it is for another schema.
    async fn next(&mut self) -> Result<Option<String>, StoreError> {
        let next = self.session.listener.try_recv().await.map_err(|error| classify(OPERATION, error))?;
        let closed = || classify(OPERATION, io::Error::from(io::ErrorKind::UnexpectedEof).into());
        let next = next.ok_or_else(closed)?;
        let payload = next.payload().split_once(' ').filter(|(_, schema)| *schema == self.schema);
        Ok(payload.map(|(payload, _)| payload.to_owned()))
    }

    /// Waits for one wake-up notification.
    async fn next_wake_up(&mut self) -> Result<Notified, StoreError> {
        loop {
            let payload = self.next().await?;
            if payload.as_deref() == Some(RELEASED) {
                self.released.notify_one();
            }
            // Any other payload is another host's probe.
            let known = [Notified::Asked, Notified::RunsWait];
            if let Some(received) = known.into_iter().find(|known| payload.as_deref() == Some(payload_of(*known))) {
                return Ok(received);
            }
        }
    }
}

impl Listener {
    /// Waits for a notification. Fails if the connection is lost. Cancel safe.
    pub async fn notified(&mut self) -> Result<Notified, StoreError> {
        let mut received = self.next_wake_up().await?;
        // Drain the notifications that have already arrived, without waiting: one poll covers hundreds of requests.
        loop {
            tokio::select! {
                biased;
                next = self.next_wake_up() => if next? == Notified::Asked { received = Notified::Asked },
                () = std::future::ready(()) => return Ok(received),
            }
        }
    }

    /// Polls on the listening connection, which also proves that the connection is alive.
    ///
    /// Not cancel safe: if the future is dropped, drop the listener too.
    pub async fn poll(&mut self, instance: InstanceId, for_stuck: bool) -> Result<Polled, StoreError> {
        if self.server != self.endpoint.current_server().0 {
            return Err(server_changed(OPERATION));
        }
        let query = sqlx::query::<Postgres>(sql::PENDING_REQUESTS).bind(*instance.as_uuid()).bind(for_stuck);
        let rows = timeout(self.timeout, query.fetch_all(&mut self.session.listener)).await;
        let rows = rows.map_err(|_| StoreError::TimedOut { operation: OPERATION, after: self.timeout })?;
        rows::pending_requests(&rows.map_err(|error| classify(OPERATION, error))?)
    }
}
