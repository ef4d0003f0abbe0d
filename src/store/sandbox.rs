//! Tables of their own for a while, in the database that a configuration names, and what may befall them there: for
//! whoever breaks things on purpose.

use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use chrono::{DateTime, Utc};
use sqlx::sqlite::SqliteConnectOptions;
use sqlx::{AssertSqlSafe, ConnectOptions, Connection, Executor, PgConnection};

use super::postgres::Endpoint;
use super::{Location, StoreError};

const OPERATION: &str = "use the temporary schema";

/// How long a connection may take, and how long a statement: a schema with all its tables is dropped by one.
const CONNECTION: Duration = Duration::from_secs(10);
const ANSWER: Duration = Duration::from_secs(60);

/// A schema of PostgreSQL, or a file of SQLite, that nobody else uses.
#[derive(Clone)]
pub struct Sandbox {
    /// The schema, or the file's name without its ending.
    name: String,
    place: Place,
}

#[derive(Clone)]
enum Place {
    /// The URL as it is configured, the password if that has none, and how to connect.
    Postgres(String, Option<String>, Box<Endpoint>),
    Sqlite(PathBuf),
}

/// Where a server of PostgreSQL listens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Server {
    /// A host and a port.
    Tcp(String, u16),
    /// A socket.
    Unix(PathBuf),
}

impl fmt::Debug for Sandbox {
    /// Without the URL, which may hold a password.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sandbox").field("name", &self.name).finish_non_exhaustive()
    }
}

impl Sandbox {
    /// One in the database of a location; of SQLite beside its file. `name` has letters, digits and underscores.
    ///
    /// # Errors
    /// [`StoreError::Unusable`]: the location can't be read, or is behind a pooler and says no way around it.
    pub fn new(location: &Location, name: &str) -> Result<Self, StoreError> {
        let place = match location {
            Location::Sqlite { path } => Place::Sqlite(path.with_file_name(format!("{name}.db"))),
            Location::Postgres { url, password, pooler, direct_url } => {
                let (setting, url) = match (pooler, direct_url) {
                    (_, Some(direct)) => ("database.direct_url", direct),
                    (false, None) => ("database.url", url),
                    (true, None) => {
                        let why =
                            "cannot use a temporary schema through a connection pooler; set `database.direct_url`";
                        return Err(StoreError::Unusable(why.to_owned()));
                    }
                };
                let endpoint = Endpoint::new(setting, url, password.as_deref())?;
                let options = endpoint.options().clone().application_name("cronlatch selftest");
                Place::Postgres(url.clone(), password.clone(), Box::new(endpoint.with_options(options)))
            }
        };
        Ok(Self { name: name.to_owned(), place })
    }

    /// What it is, for people.
    pub fn in_words(&self) -> String {
        match &self.place {
            Place::Postgres(.., endpoint) => {
                let options = endpoint.options();
                let database = options.get_database().unwrap_or(options.get_username());
                format!("schema {} of database {database}", self.name)
            }
            Place::Sqlite(path) => path.display().to_string(),
        }
    }

    /// Makes room for the tables; a file of SQLite is made with them.
    ///
    /// # Errors
    /// [`StoreError`]: the database is away, or its role may not create schemas.
    pub async fn make(&self) -> Result<(), StoreError> {
        self.execute(format!("CREATE SCHEMA {}", self.name)).await
    }

    /// What its clock shows.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn now(&self) -> Result<DateTime<Utc>, StoreError> {
        let Place::Postgres(.., options) = &self.place else { return Ok(Utc::now()) };
        let mut connection = connect(options).await?;
        let now = in_time(ANSWER, sqlx::query_scalar("SELECT clock_timestamp()").fetch_one(&mut connection)).await?;
        end(connection).await.map(|()| now)
    }

    /// Removes everything.
    ///
    /// # Errors
    /// [`StoreError`]; what is left has the name that [`Self::in_words`] says.
    pub async fn remove(&self) -> Result<(), StoreError> {
        if let Place::Sqlite(path) = &self.place {
            for ending in ["", "-wal", "-shm", "-gate"] {
                let mut path = path.clone().into_os_string();
                path.push(ending);
                // It may not have been made.
                tokio::fs::remove_file(path).await.ok();
            }
        }
        self.execute(format!("DROP SCHEMA IF EXISTS {} CASCADE", self.name)).await
    }

    /// Where the tables are.
    pub fn location(&self) -> Location {
        match &self.place {
            Place::Sqlite(path) => Location::Sqlite { path: path.clone() },
            Place::Postgres(_, password, _) => {
                Location::Postgres { url: self.url(None), password: password.clone(), pooler: false, direct_url: None }
            }
        }
    }

    /// As `[database] url` has it; with a port, through whoever listens there on this machine.
    pub fn url(&self, through: Option<u16>) -> String {
        match &self.place {
            Place::Sqlite(path) => format!("sqlite://{}", path.display()),
            Place::Postgres(url, ..) => {
                let join = if url.contains('?') { '&' } else { '?' };
                let url = format!("{url}{join}options[search_path]={}", self.name);
                through.map_or(url.clone(), |port| format!("{url}&host=127.0.0.1&port={port}"))
            }
        }
    }

    /// The server, if its clients can be led there by another way: not if they ask it for the name in its certificate.
    pub fn server(&self) -> Option<Server> {
        let Place::Postgres(.., endpoint) = &self.place else { return None };
        if endpoint.verifies_host_name() {
            return None;
        }
        let options = endpoint.options();
        let port = options.get_port();
        let socket = options.get_socket().cloned().or_else(|| {
            let host = options.get_host();
            host.starts_with('/').then(|| PathBuf::from(host))
        });
        Some(match socket {
            Some(folder) => Server::Unix(folder.join(format!(".s.PGSQL.{port}"))),
            None => Server::Tcp(options.get_host().to_owned(), port),
        })
    }

    /// Whether [`Self::end_sessions`] does anything.
    pub fn has_sessions(&self) -> bool {
        matches!(self.place, Place::Postgres(..))
    }

    /// Holds what each claim, renewal and end needs, as an open transaction of somebody else would: all rows of locks, or
    /// the whole file.
    ///
    /// # Errors
    /// [`StoreError`]: nothing was held, or not for as long.
    ///
    /// # Cancel safety
    /// Dropped, it may be held until the database notices.
    pub async fn obstruct(&self, duration: Duration) -> Result<(), StoreError> {
        match &self.place {
            Place::Postgres(.., options) => {
                let mut connection = connect(options).await?;
                let rows = format!("BEGIN; SELECT FROM {}.distributed_locks FOR UPDATE", self.name);
                in_time(ANSWER, connection.execute(AssertSqlSafe(rows))).await?;
                tokio::time::sleep(duration).await;
                end(connection).await
            }
            Place::Sqlite(path) => {
                let options = SqliteConnectOptions::new().filename(path).busy_timeout(Duration::from_secs(5));
                let mut connection = options.connect().await.map_err(failed)?;
                connection.execute("BEGIN EXCLUSIVE").await.map_err(failed)?;
                tokio::time::sleep(duration).await;
                connection.execute("ROLLBACK").await.map_err(failed)?;
                connection.close().await.map_err(failed)
            }
        }
    }

    /// Ends all sessions of daemons whose hosts' names are a letter and this ending, as an administrator would.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn end_sessions(&self, hosts_end: &str) -> Result<(), StoreError> {
        self.execute(format!(
            "SELECT pg_terminate_backend(pid) FROM pg_stat_activity \
             WHERE regexp_replace(application_name, ' listening$', '') LIKE 'cronlatch _{hosts_end}'"
        ))
        .await
    }

    /// Does something on PostgreSQL.
    async fn execute(&self, sql: String) -> Result<(), StoreError> {
        let Place::Postgres(.., options) = &self.place else { return Ok(()) };
        let mut connection = connect(options).await?;
        in_time(ANSWER, connection.execute(AssertSqlSafe(sql))).await?;
        end(connection).await
    }
}

async fn connect(endpoint: &Endpoint) -> Result<PgConnection, StoreError> {
    in_time(CONNECTION, endpoint.connect()).await
}

async fn end(connection: PgConnection) -> Result<(), StoreError> {
    in_time(CONNECTION, connection.close()).await
}

/// Whoever calls may hear no signal meanwhile, so nothing is waited for without an end.
async fn in_time<T>(after: Duration, work: impl Future<Output = Result<T, sqlx::Error>>) -> Result<T, StoreError> {
    let answer = tokio::time::timeout(after, work).await;
    answer.map_err(|_| StoreError::TimedOut { operation: OPERATION, after })?.map_err(failed)
}

fn failed(error: sqlx::Error) -> StoreError {
    let is_refused = error.as_database_error().is_some();
    let (operation, source) = (OPERATION, Box::new(error));
    if is_refused { StoreError::Refused { operation, source } } else { StoreError::Unavailable { operation, source } }
}
