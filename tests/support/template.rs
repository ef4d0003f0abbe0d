//! Migrated databases that tests copy, which is much cheaper than migrating.
//!
//! Where each test has its own process, `tests/lane.rs` makes the templates for the whole lane. Any other process makes
//! its own. No template outlives a test run, so none can have an outdated schema.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{env, fs};

use cronlatch::store::{Location, OpenOptions, open};
use sqlx::sqlite::{SqliteConnectOptions, SqliteConnection};
use sqlx::{ConnectOptions, Connection, Executor, PgConnection};
use tokio::sync::OnceCell;

use super::postgres::Cluster;
use super::scratch::{CleanupSignal, Scratch};

/// The variable with the URL of the lane's PostgreSQL template.
pub const LANE_POSTGRES: &str = "CRONLATCH_TEST_LANE_POSTGRES";

/// The variable with the path of the lane's SQLite template.
pub const LANE_SQLITE: &str = "CRONLATCH_TEST_LANE_SQLITE";

const TIMEOUT: Duration = Duration::from_secs(60);

// The migrations give a database an identity and record when its history starts. Each copy gets its own values.
const RENEW_POSTGRES: &str = "
UPDATE database_identity SET identity = gen_random_uuid()::text;
UPDATE former_daemons SET removed_at = now(), started_at = now(), seen_at = now()";
const RENEW_SQLITE: &str = "
PRAGMA synchronous = OFF;
UPDATE database_identity SET identity = lower(hex(randomblob(16)));
UPDATE former_daemons SET removed_at = now, started_at = now, seen_at = now FROM cronlatch_now";

/// Creates a migrated database in the shared cluster and returns its URL.
pub async fn copy_postgres() -> String {
    let url = Cluster::shared().create_database_from(&postgres().await).await;
    let mut connection = PgConnection::connect(&url).await.expect("connect to the copy");
    connection.execute(RENEW_POSTGRES).await.expect("update the copy");
    connection.close().await.expect("close the copy");
    url
}

/// Creates a migrated SQLite database.
pub async fn copy_sqlite(path: &Path) {
    fs::copy(sqlite().await, path).expect("the test directory is writable");
    let mut connection = connect(path).await;
    connection.execute(RENEW_SQLITE).await.expect("update the copy");
    connection.close().await.expect("close the copy");
}

/// The URL of the template in the shared cluster.
pub async fn postgres() -> String {
    static OWN: OnceCell<String> = OnceCell::const_new();
    if let Ok(url) = env::var(LANE_POSTGRES) {
        return url;
    }
    let create = async || {
        let url = Cluster::shared().create_database().await;
        migrate(Location::Postgres { url: url.clone(), password: None, pooler: false, direct_url: None }).await;
        url
    };
    OWN.get_or_init(create).await.clone()
}

/// The path of the SQLite template.
pub async fn sqlite() -> PathBuf {
    const FILE: &str = "template.db";
    static OWN: OnceCell<Scratch> = OnceCell::const_new();
    if let Some(path) = env::var_os(LANE_SQLITE) {
        return path.into();
    }
    let create = async || {
        let scratch = Scratch::new("template", CleanupSignal::Kill);
        let path = scratch.path().join(FILE);
        // The store closes its file in the background. That file is not the template, which must never change.
        let migrated = scratch.path().join("migrated.db");
        migrate(Location::Sqlite { path: migrated.clone() }).await;
        let mut connection = connect(&migrated).await;
        let checkpoint = sqlx::query_scalar("PRAGMA wal_checkpoint(TRUNCATE)").fetch_one(&mut connection);
        let is_blocked: bool = checkpoint.await.expect("move the write-ahead log into the file");
        assert!(!is_blocked, "the template is still in use");
        fs::copy(migrated, path).expect("the test directory is writable");
        scratch
    };
    OWN.get_or_init(create).await.path().join(FILE)
}

/// Applies all migrations.
pub async fn migrate(location: Location) {
    let options = OpenOptions {
        location,
        create: true,
        max_connections: 2,
        listens: false,
        call_timeout: TIMEOUT,
        heartbeat_timeout: TIMEOUT,
        cluster: None,
        application: "cronlatch-test-template".to_owned(),
    };
    open(&options).expect("open the template").migrate().await.expect("migrate the template");
}

async fn connect(path: &Path) -> SqliteConnection {
    SqliteConnectOptions::new().filename(path).busy_timeout(TIMEOUT).connect().await.expect("open the file")
}
