//! PostgreSQL test databases, created in a dedicated cluster.

use std::sync::OnceLock;

use chrono::{DateTime, Utc};
use cronlatch::store::Location;
use sqlx::{AssertSqlSafe, Connection, PgConnection};
use tokio::sync::OnceCell;

use super::session::Session;
use crate::support::postgres::{Cluster, Setup, format_row};
use crate::support::template::migrate;

/// Grants the minimum privileges for hosts, so the whole suite checks that they are sufficient.
const ROLES: &str = include_str!("../../../config/postgresql-roles.sql");

/// The role that hosts use to connect to an already migrated database.
const HOST: &str = "a_host";

/// A database of [`cluster`].
pub struct PostgresDatabase {
    /// The URL for connecting as the owner.
    url: String,
    /// The role that hosts connect as. With `None` they connect as the owner, because they must create the tables.
    user: Option<&'static str>,
    pub(super) session: Session<PgConnection>,
}

/// A dedicated cluster, because the log must identify each database and fifty concurrent hosts need many connections.
pub fn cluster() -> &'static Cluster {
    static CLUSTER: OnceLock<Cluster> = OnceLock::new();
    CLUSTER.get_or_init(|| {
        let settings = [("log_line_prefix", "%m [%p] <%d> "), ("max_connections", "600")];
        let settings = settings.map(|(name, value)| (name.to_owned(), value.to_owned())).to_vec();
        Cluster::start_with(Setup { settings, ..Setup::default() })
    })
}

impl PostgresDatabase {
    /// Creates a database without tables.
    pub async fn empty() -> Self {
        Self { url: cluster().create_database().await, user: None, session: Session::new() }
    }

    /// Copies a template database that is migrated once for all tests.
    pub async fn migrated() -> Self {
        static TEMPLATE: OnceCell<String> = OnceCell::const_new();
        let template = TEMPLATE
            .get_or_init(|| async {
                let template = Self::empty().await;
                migrate(template.location()).await;
                template.sql(&format!("{ROLES}; CREATE ROLE {HOST} LOGIN IN ROLE cronlatch_daemon")).await.unwrap();
                template.url
            })
            .await;
        Self { url: cluster().create_database_from(template).await, user: Some(HOST), session: Session::new() }
    }

    /// The location for hosts. Schema changes use the direct URL, which connects as the owner.
    pub fn location(&self) -> Location {
        let url = self.user.map_or_else(|| self.url.clone(), |user| self.url_as(user));
        Location::Postgres { url, password: None, pooler: false, direct_url: Some(self.url.clone()) }
    }

    /// The location for connecting as the owner.
    pub fn owners_location(&self) -> Location {
        Location::Postgres { url: self.url.clone(), password: None, pooler: false, direct_url: None }
    }

    /// The URL for connecting as `user`.
    pub fn url_as(&self, user: &str) -> String {
        self.url.replacen("postgres@", &format!("{user}@"), 1)
    }

    pub fn name(&self) -> &str {
        let path = self.url.split('?').next().unwrap();
        path.rsplit('/').next().unwrap()
    }

    pub async fn connect(&self) -> PgConnection {
        PgConnection::connect(&self.url).await.unwrap()
    }

    pub async fn sql(&self, sql: &str) -> Result<Vec<String>, sqlx::Error> {
        let mut connection = self.session.take_or(self.connect()).await;
        let rows = sqlx::raw_sql(AssertSqlSafe(sql.to_owned())).fetch_all(&mut connection).await;
        self.session.requeue(connection, rows.is_ok()).await?;
        let rows = rows?.iter().map(format_row).collect::<Vec<_>>().join("\n");
        Ok(rows.lines().map(str::to_owned).collect())
    }

    pub async fn now(&self) -> DateTime<Utc> {
        serde_json::from_str(&self.sql("SELECT to_json(cronlatch_now())").await.unwrap().concat()).unwrap()
    }

    /// `now` is an SQL expression, escaped for use inside a string literal.
    pub async fn set_clock(&self, now: &str) {
        // Earlier schemas have another name for it.
        let name =
            self.sql("SELECT proname::text FROM pg_proc WHERE proname LIKE 'cronlatch_now%'").await.unwrap().concat();
        let sql =
            format!("CREATE OR REPLACE FUNCTION {name}() RETURNS timestamptz LANGUAGE sql VOLATILE AS 'SELECT {now}'");
        self.sql(&sql).await.unwrap();
    }

    pub fn errors_logged(&self) -> Vec<String> {
        let log_prefix = format!("<{}>", self.name());
        cluster().errors_in_log().into_iter().filter(|line| line.contains(&log_prefix)).collect()
    }

    pub fn deadlocks_logged(&self) -> Vec<String> {
        let log = cluster().log();
        let heading = format!("<{}> ERROR:  deadlock detected", self.name());
        let report = |rest: &str| rest.split(" STATEMENT: ").next().unwrap_or(rest).to_owned();
        log.split(&heading).skip(1).map(report).collect()
    }

    pub async fn remove(self) {
        let sql = format!("DROP DATABASE {} WITH (FORCE)", self.name());
        cluster().psql("postgres", &sql).await;
    }
}
