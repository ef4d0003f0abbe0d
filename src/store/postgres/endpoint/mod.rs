//! Opens every connection to PostgreSQL: chooses a server, a password and a transport, as libpq does.
//!
//! A URL can list several servers. Each new connection tries the one that worked last, then the others, and checks the
//! session against `target_session_attrs`. This follows a promotion, but cannot tell which of two writable servers is
//! the right one; the failover tooling must stop the old primary.

mod failure;
mod password;
mod race;
mod relay;
mod session;
mod stall;
mod tls;
mod transport;

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use nix::unistd::{User, geteuid};
use parking_lot::Mutex;
use sqlx::postgres::{PgConnectOptions, PgRow, PgSslMode};
use sqlx::{ConnectOptions, Executor, PgConnection, Row};
use tokio::time::{Instant, timeout_at};

use self::password::Passwords;
use self::race::first_success;
use self::stall::StallGuard;
use self::transport::Target;
use super::sql;
use crate::config::libpq::{Address, ConnectionSettings, Server, SessionAttributes, TlsMode};
use crate::store::StoreError;

/// Enough for TLS and a password with a round trip of one second.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// The servers and the settings for connecting to them. Not `Debug`, because it holds the password.
#[derive(Clone)]
pub(in crate::store) struct Endpoint {
    /// Without an address or a password. The driver's own TLS is always disabled.
    options: PgConnectOptions,
    /// Whether `database.pooler` says that the sessions are shared.
    is_pooled: bool,
    shared: Arc<Shared>,
}

struct Shared {
    settings: ConnectionSettings,
    passwords: Passwords,
    epoch: Epoch,
    stalls: StallGuard,
    /// The index of the server that accepted the last connection, and the address at which it did.
    current: Mutex<(usize, Option<Target>)>,
}

/// Rises with each new connection, because that connection may have reached a different server.
pub(super) struct Epoch(AtomicU64);

impl Epoch {
    pub(super) fn get(&self) -> u64 {
        self.0.load(Ordering::Acquire)
    }

    /// Returns the new value.
    pub(super) fn advance(&self) -> u64 {
        self.0.fetch_add(1, Ordering::AcqRel) + 1
    }
}

/// One of the driver's connection types.
pub(super) trait Session: Send + Sized + 'static {
    /// Connects once. The options are not valid for a second connection.
    fn start(options: PgConnectOptions) -> BoxFuture<'static, Result<Self, sqlx::Error>>;

    /// Uses the simple query protocol, which every pooler supports.
    fn fetch_row(&mut self, sql: &'static str) -> BoxFuture<'_, Result<PgRow, sqlx::Error>>;
}

impl Session for PgConnection {
    fn start(options: PgConnectOptions) -> BoxFuture<'static, Result<Self, sqlx::Error>> {
        async move { options.connect().await }.boxed()
    }

    fn fetch_row(&mut self, sql: &'static str) -> BoxFuture<'_, Result<PgRow, sqlx::Error>> {
        self.fetch_one(sqlx::raw_sql(sql))
    }
}

impl Endpoint {
    /// Reads a URL and the `PG*` environment variables. `setting` is the configuration key that errors name.
    ///
    /// `password` overrides the URL's. If it came from `password_file`, the file is read again for each connection.
    pub(in crate::store) fn new(
        setting: &'static str,
        url: &str,
        password: Option<&str>,
        password_file: Option<PathBuf>,
    ) -> Result<Self, StoreError> {
        let mut settings =
            ConnectionSettings::new(setting, url).map_err(|why| StoreError::Unusable(why.to_string()))?;
        if settings.shuffles_servers {
            fastrand::shuffle(&mut settings.servers);
        }
        // A URL is the driver's only way to accept `options`. The password stops it from reading `.pgpass`.
        let options = PgConnectOptions::from_str(&format!("postgres://:unused@unused?{}", settings.driver_query));
        let mut options = options
            .map_err(|_| {
                StoreError::Unusable(format!("`{setting}` is not a valid PostgreSQL URL; check its parameters"))
            })?
            .ssl_mode(PgSslMode::Disable)
            .disable_statement_logging();
        if let Some(user) = settings.user.clone().or_else(|| Some(User::from_uid(geteuid()).ok()??.name)) {
            options = options.username(&user);
        }
        let database = settings.database.clone().unwrap_or_else(|| options.get_username().to_owned());
        let passwords = Passwords::new(&settings, password, password_file);
        let (epoch, stalls) = (Epoch(AtomicU64::new(1)), StallGuard::default());
        let shared = Shared { settings, passwords, epoch, stalls, current: Mutex::default() };
        Ok(Self { options: options.database(&database), is_pooled: false, shared: Arc::new(shared) })
    }

    /// The driver's options for the session. They cannot be used to connect.
    pub(in crate::store) fn options(&self) -> &PgConnectOptions {
        &self.options
    }

    /// Modifies the options.
    pub(in crate::store) fn with_options(self, change: impl FnOnce(PgConnectOptions) -> PgConnectOptions) -> Self {
        Self { options: change(self.options), ..self }
    }

    /// Poolers refuse startup parameters that they don't know, and may not keep prepared statements.
    pub(super) fn behind_pooler(self) -> Self {
        Self {
            is_pooled: true,
            ..self.with_options(|session| session.statement_cache_capacity(0).extra_float_digits(None))
        }
    }

    pub(in crate::store) fn verifies_host_name(&self) -> bool {
        self.shared.settings.tls.mode == TlsMode::VerifyFull
    }

    /// The time limit for connecting to any of the servers. The URL's `connect_timeout` can raise it.
    pub(in crate::store) fn connect_timeout(&self) -> Duration {
        self.shared.settings.connect_timeout.unwrap_or_default().max(CONNECT_TIMEOUT)
    }

    pub(super) fn epoch(&self) -> &Epoch {
        &self.shared.epoch
    }

    /// Notes that a connection was closed before its statement was answered, so that its session may still exist.
    pub(in crate::store) fn note_abandoned_call(&self) {
        self.shared.stalls.arm();
    }

    /// The index and address of the server that accepted the last connection, or else of the first one.
    pub(in crate::store) fn current_server(&self) -> (usize, &Server) {
        let index = self.shared.current.lock().0;
        (index, &self.shared.settings.servers[index])
    }

    /// Returns a connection and the index of its server.
    pub(in crate::store) async fn connect(&self, deadline: Instant) -> Result<(PgConnection, usize), sqlx::Error> {
        self.establish(deadline).await
    }

    /// Like [`Self::connect`], for any type of connection. It is boxed to keep the callers' futures small.
    pub(super) fn establish<T: Session>(&self, deadline: Instant) -> BoxFuture<'_, Result<(T, usize), sqlx::Error>> {
        Box::pin(async move {
            let wanted = self.shared.settings.session;
            let (session, index, target) = match self.try_servers(wanted, deadline).await {
                Err(_) if wanted == SessionAttributes::PreferStandby => {
                    self.try_servers(SessionAttributes::Any { among_several: true }, deadline).await?
                }
                result => result?,
            };
            *self.shared.current.lock() = (index, Some(target));
            self.shared.epoch.advance();
            Ok((session, index))
        })
    }

    /// Returns the server and address to try first. If any server is accepted, the last one may be a standby that was
    /// chosen during a restart of the primary, so the listed order applies.
    fn preferred(&self, wanted: SessionAttributes) -> (usize, Option<Target>) {
        match wanted {
            SessionAttributes::Any { .. } => (0, None),
            _ => self.shared.current.lock().clone(),
        }
    }

    async fn try_servers<T: Session>(
        &self,
        wanted: SessionAttributes,
        deadline: Instant,
    ) -> Result<(T, usize, Target), sqlx::Error> {
        let servers = &self.shared.settings.servers;
        let mut order: Vec<_> = (0..servers.len()).collect();
        order[..=self.preferred(wanted).0].rotate_right(1);
        let mut attempts = Vec::new();
        for &index in &order {
            let attempt = self.try_addresses::<T>(&servers[index], wanted, deadline);
            attempts.push(attempt.map(move |result| result.map(|(session, target)| (session, index, target))).boxed());
        }
        let errors = match first_success(attempts).await {
            Ok(connected) => return Ok(connected),
            Err(errors) => errors,
        };
        Err(failure::combine(order.iter().map(|index| servers[*index].describe()).zip(errors).collect()))
    }

    async fn try_addresses<T: Session>(
        &self,
        server: &Server,
        wanted: SessionAttributes,
        deadline: Instant,
    ) -> Result<(T, Target), sqlx::Error> {
        let mut targets = before(deadline, resolve(server)).await?;
        let (_, last) = self.preferred(wanted);
        targets.sort_by_key(|target| Some(target) != last.as_ref());
        let mut attempts = Vec::new();
        for target in targets {
            attempts.push(Box::pin(async move {
                let own_deadline = self.shared.settings.connect_timeout.map(|timeout| Instant::now() + timeout);
                let attempt = self.try_address::<T>(server, &target, wanted);
                let session = before(own_deadline.map_or(deadline, |own| own.min(deadline)), attempt).await?;
                Ok((session, target))
            }) as BoxFuture<'_, Result<(T, Target), sqlx::Error>>);
        }
        first_success(attempts).await.map_err(failure::most_informative)
    }

    async fn try_address<T: Session>(
        &self,
        server: &Server,
        target: &Target,
        wanted: SessionAttributes,
    ) -> Result<T, sqlx::Error> {
        let Shared { settings, stalls, .. } = &*self.shared;
        stalls.check_recent(target)?;
        let password = self.shared.passwords.get(server, &self.options).await;
        let options = self.options.clone().password(&password.value);
        let result = transport::connect::<T>(settings, server, target, options).await;
        let mut session = result.map_err(|error| failure::explain_authentication(error, &password.advice))?;
        if !matches!(wanted, SessionAttributes::Any { .. }) {
            let row = session.fetch_row(sql::SESSION_ATTRIBUTES).await?;
            if let Some(mismatch) = wanted.mismatch(row.try_get("is_standby")?, row.try_get("is_read_only")?) {
                return Err(io::Error::other(mismatch).into());
            }
        }
        session::prepare(&mut session, self.options.get_options().unwrap_or_default(), self.is_pooled).await?;
        stalls.check(&mut session, target).await?;
        Ok(session)
    }
}

/// Host names are looked up for each connection, because a failover may change their addresses.
async fn resolve(server: &Server) -> Result<Vec<Target>, sqlx::Error> {
    Ok(match server.address() {
        Address::Socket(directory) => vec![Target::Socket(directory)],
        Address::Tcp(host) => {
            let addresses: Vec<SocketAddr> = tokio::net::lookup_host((host, server.port)).await?.collect();
            addresses.into_iter().map(Target::Tcp).collect()
        }
    })
}

/// The deadline applies to each attempt, not to the whole race, so that the error keeps the other servers' failures.
async fn before<T>(deadline: Instant, work: impl Future<Output = Result<T, sqlx::Error>>) -> Result<T, sqlx::Error> {
    let timed_out = |_| Err(io::Error::new(io::ErrorKind::TimedOut, "timed out waiting for a connection").into());
    timeout_at(deadline, work).await.unwrap_or_else(timed_out)
}
