//! A temporary database for the self-test, with operations that inject faults into it.

use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use chrono::{DateTime, Utc};
use sqlx::sqlite::SqliteConnectOptions;
use sqlx::{AssertSqlSafe, ConnectOptions, Connection, Executor, PgConnection};

use super::postgres::Endpoint;
use super::{Location, StoreError};
use crate::config::libpq::{Address, redact};

const OPERATION: &str = "use the temporary schema";

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Long enough for the statement that drops the whole schema.
const STATEMENT_TIMEOUT: Duration = Duration::from_secs(60);

/// A temporary PostgreSQL schema or SQLite file.
#[derive(Clone)]
pub struct Sandbox {
    /// The schema's name, or the file's name without its extension.
    name: String,
    backend: Backend,
}

#[derive(Clone)]
enum Backend {
    /// The configured URL, the separately configured password, and the parsed endpoint.
    Postgres(String, Option<String>, Box<Endpoint>),
    Sqlite(PathBuf),
}

/// The address of a PostgreSQL server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Server {
    /// A host and port.
    Tcp(String, u16),
    /// The path of a Unix socket.
    Unix(PathBuf),
}

impl fmt::Debug for Sandbox {
    /// Omits the URL, which may contain a password.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sandbox").field("name", &self.name).finish_non_exhaustive()
    }
}

impl Sandbox {
    /// Describes a sandbox in the PostgreSQL database at `location`, or next to its SQLite file, without creating it.
    /// `name` is used in SQL unquoted and must contain only letters, digits and underscores.
    ///
    /// # Errors
    /// Returns [`StoreError::Unusable`] if the URL is invalid, or points to a pooler and there is no direct URL.
    pub fn new(location: &Location, name: &str) -> Result<Self, StoreError> {
        let backend = match location {
            Location::Sqlite { path } => Backend::Sqlite(path.with_file_name(format!("{name}.db"))),
            Location::Postgres { url, password, pooler, direct_url } => {
                let (setting, url) = match (pooler, direct_url) {
                    (_, Some(direct)) => ("database.direct_url", direct),
                    (false, None) => ("database.url", url),
                    (true, None) => {
                        let message =
                            "cannot use a temporary schema through a connection pooler; set `database.direct_url`";
                        return Err(StoreError::Unusable(message.to_owned()));
                    }
                };
                let endpoint = Endpoint::new(setting, url, password.as_deref(), None)?;
                let endpoint = endpoint.with_options(|options| options.application_name("cronlatch selftest"));
                Backend::Postgres(url.clone(), password.clone(), Box::new(endpoint))
            }
        };
        Ok(Self { name: name.to_owned(), backend })
    }

    /// Describes the sandbox for a message.
    pub fn describe(&self) -> String {
        match &self.backend {
            Backend::Postgres(.., endpoint) => {
                let database = endpoint.options().get_database().unwrap_or_default();
                format!("schema {} of database {database}", self.name)
            }
            Backend::Sqlite(path) => path.display().to_string(),
        }
    }

    /// Creates the empty schema, which requires the `CREATE` privilege. An SQLite file is created on first use instead.
    pub async fn create(&self) -> Result<(), StoreError> {
        self.execute(format!("CREATE SCHEMA {}", self.name)).await
    }

    /// Returns the database's current time.
    pub async fn now(&self) -> Result<DateTime<Utc>, StoreError> {
        let Backend::Postgres(.., endpoint) = &self.backend else { return Ok(Utc::now()) };
        let mut connection = connect(endpoint).await?;
        let now =
            with_timeout(STATEMENT_TIMEOUT, sqlx::query_scalar("SELECT clock_timestamp()").fetch_one(&mut connection))
                .await?;
        close(connection).await.map(|()| now)
    }

    /// Drops the schema or deletes the files. After an error, [`Self::describe`] names what is left.
    pub async fn remove(&self) -> Result<(), StoreError> {
        if let Backend::Sqlite(path) = &self.backend {
            for suffix in ["", "-wal", "-shm", "-gate"] {
                let mut path = path.clone().into_os_string();
                path.push(suffix);
                // The file may not exist.
                tokio::fs::remove_file(path).await.ok();
            }
        }
        self.execute(format!("DROP SCHEMA IF EXISTS {} CASCADE", self.name)).await
    }

    /// Returns the location with which to open a store in the sandbox.
    pub fn location(&self) -> Location {
        match &self.backend {
            Backend::Sqlite(path) => Location::Sqlite { path: path.clone() },
            Backend::Postgres(_, password, _) => {
                Location::Postgres { url: self.url(None), password: password.clone(), pooler: false, direct_url: None }
            }
        }
    }

    /// Returns the value for `database.url`. With `proxy_port`, connections go to a proxy on that local port.
    pub fn url(&self, proxy_port: Option<u16>) -> String {
        match &self.backend {
            Backend::Sqlite(path) => format!("sqlite://{}", path.display()),
            Backend::Postgres(url, ..) => {
                // A password may contain a question mark.
                let separator = if redact(url).contains('?') { '&' } else { '?' };
                let url = format!("{url}{separator}options[search_path]={}", self.name);
                proxy_port.map_or(url.clone(), |port| format!("{url}&host=127.0.0.1&hostaddr=127.0.0.1&port={port}"))
            }
        }
    }

    /// Returns the address to which a proxy should forward: of several servers, the one that was last reached. Returns `None` for SQLite, and if clients verify the host
    /// name in the server's certificate, which rules out a proxy.
    pub fn server(&self) -> Option<Server> {
        let Backend::Postgres(.., endpoint) = &self.backend else { return None };
        if endpoint.verifies_host_name() {
            return None;
        }
        let (_, server) = endpoint.current_server();
        Some(match server.address() {
            Address::Socket(directory) => Server::Unix(server.socket_path(&directory).into()),
            Address::Tcp(host) => Server::Tcp(host, server.port),
        })
    }

    /// Returns whether [`Self::end_sessions`] has any effect.
    pub fn has_sessions(&self) -> bool {
        matches!(self.backend, Backend::Postgres(..))
    }

    /// Blocks claims, renewals and results for `duration`, as another client's open transaction would. Locks all rows
    /// of `distributed_locks`, or the whole SQLite file.
    ///
    /// If the future is dropped, the block lasts until the database notices the closed connection.
    pub async fn block_locks(&self, duration: Duration) -> Result<(), StoreError> {
        match &self.backend {
            Backend::Postgres(.., endpoint) => {
                let mut connection = connect(endpoint).await?;
                let rows = format!("BEGIN; SELECT FROM {}.distributed_locks FOR UPDATE", self.name);
                with_timeout(STATEMENT_TIMEOUT, connection.execute(AssertSqlSafe(rows))).await?;
                tokio::time::sleep(duration).await;
                close(connection).await
            }
            Backend::Sqlite(path) => {
                let options = SqliteConnectOptions::new().filename(path).busy_timeout(Duration::from_secs(5));
                let mut connection = options.connect().await.map_err(store_error)?;
                connection.execute("BEGIN EXCLUSIVE").await.map_err(store_error)?;
                tokio::time::sleep(duration).await;
                connection.execute("ROLLBACK").await.map_err(store_error)?;
                connection.close().await.map_err(store_error)
            }
        }
    }

    /// Terminates the sessions of all daemons whose host name is one character followed by `host_suffix`.
    pub async fn end_sessions(&self, host_suffix: &str) -> Result<(), StoreError> {
        self.execute(format!(
            "SELECT pg_terminate_backend(pid) FROM pg_stat_activity \
             WHERE regexp_replace(application_name, ' listening$', '') LIKE 'cronlatch _{host_suffix}'"
        ))
        .await
    }

    /// Executes `sql` on PostgreSQL. Does nothing on SQLite.
    async fn execute(&self, sql: String) -> Result<(), StoreError> {
        let Backend::Postgres(.., endpoint) = &self.backend else { return Ok(()) };
        let mut connection = connect(endpoint).await?;
        with_timeout(STATEMENT_TIMEOUT, connection.execute(AssertSqlSafe(sql))).await?;
        close(connection).await
    }
}

async fn connect(endpoint: &Endpoint) -> Result<PgConnection, StoreError> {
    Ok(endpoint.connect(tokio::time::Instant::now() + CONNECT_TIMEOUT).await.map_err(store_error)?.0)
}

async fn close(connection: PgConnection) -> Result<(), StoreError> {
    with_timeout(CONNECT_TIMEOUT, connection.close()).await
}

/// Applies a timeout. Every wait needs one, because the caller may be unable to handle signals in the meantime.
async fn with_timeout<T>(after: Duration, work: impl Future<Output = Result<T, sqlx::Error>>) -> Result<T, StoreError> {
    let result = tokio::time::timeout(after, work).await;
    result.map_err(|_| StoreError::TimedOut { operation: OPERATION, after })?.map_err(store_error)
}

fn store_error(error: sqlx::Error) -> StoreError {
    let is_refused = error.as_database_error().is_some();
    let (operation, source) = (OPERATION, Box::new(error));
    if is_refused { StoreError::Refused { operation, source } } else { StoreError::Unavailable { operation, source } }
}
