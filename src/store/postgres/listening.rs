//! Wakes daemons through `LISTEN` and `NOTIFY` when there is a new request.
//!
//! Correctness does not depend on notifications: a lost one only delays the request until the next poll.
//! [`listen`](crate::store::Requests::listen) detects setups that deliver none, such as a pooler, a proxy or a server
//! that only emulates PostgreSQL.
//!
//! Each notification is sent in its own transaction. A transaction that also writes would block every other sender on
//! the server until its commit is flushed and replicated (`PreCommit_Notify` in the server's `async.c`).

use std::fmt;
use std::io;
use std::sync::PoisonError;
use std::time::{Duration, Instant};

use async_trait::async_trait;
use sqlx::postgres::{PgConnectOptions, PgConnection, PgListener, PgPoolOptions};
use sqlx::{Executor, PgPool, Postgres, Row};
use tokio::time::timeout;
use uuid::Uuid;

use super::requests::read_asked_for;
use super::{Endpoint, PostgresStore, sql};
use crate::fleet::InstanceId;
use crate::store::connections::{Call, classify};
use crate::store::{AskedFor, Listener, Notified, StoreError};

const OPERATION: &str = "listen for requests";

/// How long the probe notification may take to arrive.
const PROOF: Duration = Duration::from_secs(1);

const GOODBYE: Duration = Duration::from_millis(500);

struct Listening {
    listener: PgListener,
    /// Owns the listener's connection.
    pool: PgPool,
    /// Notifications for other schemas are ignored.
    schema: String,
    /// The timeout of a poll.
    timeout: Duration,
}

impl fmt::Debug for Listening {
    /// Omits the connection options, which contain the password.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Listening").finish_non_exhaustive()
    }
}

impl Drop for Listening {
    /// Closes the pool, so that the returned connection is closed instead of staying idle forever.
    fn drop(&mut self) {
        drop(self.pool.close());
    }
}

impl PostgresStore {
    /// Opens the listener connection and checks that notifications reach it.
    pub(super) async fn begin_listening(&self) -> Result<Option<Box<dyn Listener>>, StoreError> {
        if !self.listens {
            return Ok(None);
        }
        let within = self.work.timeout();
        let late = |_| StoreError::TimedOut { operation: OPERATION, after: within };
        let connected = timeout(within, connect(self.work.options(), within)).await.map_err(late)?;
        let Some((listener, schema, pool)) = connected.map_err(|error| classify(OPERATION, error))? else {
            return Ok(None);
        };
        *self.of_listener.lock().unwrap_or_else(PoisonError::into_inner) = Some(pool.clone());
        let mut listening = Listening { listener, pool, schema, timeout: within };
        self.prove(&mut listening).await?;
        Ok(Some(Box::new(listening)))
    }

    /// Sends a unique notification on another connection and waits for it to arrive.
    async fn prove(&self, listening: &mut Listening) -> Result<(), StoreError> {
        let proof = Uuid::now_v7().to_string();
        let call = self.work.call(OPERATION).await?;
        self.all(call, self.query(sql::NOTIFY).bind(&proof)).await?;
        let heard = async {
            while listening.next().await?.as_deref() != Some(&proof) {}
            Ok(())
        };
        timeout(PROOF, heard).await.unwrap_or(Err(StoreError::TimedOut { operation: OPERATION, after: PROOF }))
    }

    /// Waits until the connection of a dropped listener has closed cleanly. Otherwise the server would keep sending it
    /// notifications and log a lost connection whenever all hosts restart.
    pub(super) async fn end_listening(&self) {
        let pool = self.of_listener.lock().unwrap_or_else(PoisonError::into_inner).take();
        if let Some(pool) = pool
            && timeout(GOODBYE, pool.close()).await.is_err()
        {
            tracing::debug!("Timed out closing the LISTEN connection.");
        }
    }

    /// Runs a statement, then wakes the daemons on the same connection so that they see its effect.
    pub(super) async fn notify_after(&self, call: Call<'_, PgConnection>, of: Notified) {
        if let Err(error) = self.notify(call, of).await {
            tracing::debug!("Cannot notify the daemons, so they will see the change at their next poll: {error}");
        }
    }

    /// Makes the daemons poll the database.
    pub(super) async fn notify(&self, mut call: Call<'_, PgConnection>, of: Notified) -> Result<(), StoreError> {
        self.run(&mut call, self.query(sql::NOTIFY).bind(word(of))).await?;
        call.done();
        Ok(())
    }
}

/// Opens a connection and runs `LISTEN`. Returns `None` if the session is older than the connection, which indicates a
/// pooler: its other clients would receive unexpected notifications and treat their connections as broken.
async fn connect(endpoint: &Endpoint, within: Duration) -> Result<Option<(PgListener, String, PgPool)>, sqlx::Error> {
    let begun = Instant::now();
    let (mut listener, pool) = endpoint.establish(|options| open_listener(options, within)).await?;
    listener.eager_reconnect(false);
    let session = listener.fetch_one(sqlx::raw_sql(sql::LISTENING)).await?;
    let age = Duration::from_micros(u64::try_from(session.try_get::<i64, _>("age_us")?).unwrap_or_default());
    if age > begun.elapsed() {
        return Ok(None);
    }
    listener.listen(sql::CHANNEL).await?;
    Ok(Some((listener, session.try_get("schema")?, pool)))
}

async fn open_listener(options: PgConnectOptions, within: Duration) -> Result<(PgListener, PgPool), sqlx::Error> {
    let name = format!("{} listening", options.get_application_name().unwrap_or("cronlatch"));
    // The driver's listener requires a pool, so it gets a dedicated one.
    let pool = PgPoolOptions::new().max_connections(1).idle_timeout(None).max_lifetime(None).acquire_timeout(within);
    let pool = pool.connect_lazy_with(options.application_name(&name));
    let listener = PgListener::connect_with(&pool).await?;
    // The options are valid for one connection, so the pool must not reconnect. No socket can exist below this path.
    pool.set_connect_options(PgConnectOptions::new_without_pgpass().socket("/dev/null"));
    Ok((listener, pool))
}

fn word(of: Notified) -> &'static str {
    match of {
        Notified::Asked => "asked",
        Notified::RunsWait => "waiting",
    }
}

impl Listening {
    /// Receives the next notification and returns its payload, or `None` if it is for another schema.
    async fn next(&mut self) -> Result<Option<String>, StoreError> {
        let next = self.listener.try_recv().await.map_err(|error| classify(OPERATION, error))?;
        let closed = || classify(OPERATION, io::Error::from(io::ErrorKind::UnexpectedEof).into());
        let next = next.ok_or_else(closed)?;
        let said = next.payload().split_once(' ').filter(|(_, schema)| *schema == self.schema);
        Ok(said.map(|(said, _)| said.to_owned()))
    }

    /// Waits for one wake-up notification.
    async fn next_word(&mut self) -> Result<Notified, StoreError> {
        loop {
            let said = self.next().await?;
            // Any other payload is another host's probe.
            let known = [Notified::Asked, Notified::RunsWait].into_iter();
            if let Some(heard) = known.into_iter().find(|known| said.as_deref() == Some(word(*known))) {
                return Ok(heard);
            }
        }
    }
}

#[async_trait]
impl Listener for Listening {
    async fn notified(&mut self) -> Result<Notified, StoreError> {
        let mut heard = self.next_word().await?;
        // Drain the notifications that have already arrived, without waiting: one poll covers hundreds of requests.
        loop {
            tokio::select! {
                biased;
                next = self.next_word() => if next? == Notified::Asked { heard = Notified::Asked },
                () = std::future::ready(()) => return Ok(heard),
            }
        }
    }

    async fn asked_for(&mut self, of: InstanceId, for_stuck: bool) -> Result<AskedFor, StoreError> {
        let query = sqlx::query::<Postgres>(sql::ASKED_FOR).bind(*of.as_uuid()).bind(for_stuck);
        let rows = timeout(self.timeout, query.fetch_all(&mut self.listener)).await;
        let rows = rows.map_err(|_| StoreError::TimedOut { operation: OPERATION, after: self.timeout })?;
        read_asked_for(&rows.map_err(|error| classify(OPERATION, error))?)
    }
}
