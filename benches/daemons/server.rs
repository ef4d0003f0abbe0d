//! A PostgreSQL server that counts its statements.

use crate::support::database::Database;
use crate::support::postgres::{Cluster, Setup};

/// Starts a server sized for many hosts.
pub fn start() -> Cluster {
    Cluster::start_with(setup())
}

/// Like [`start`], with fsync on.
pub fn start_durable() -> Cluster {
    Cluster::start_with(Setup { durable: true, ..setup() })
}

fn setup() -> Setup {
    let settings = [
        ("shared_preload_libraries", "pg_stat_statements"),
        ("pg_stat_statements.track", "top"),
        ("max_connections", "400"),
        ("shared_buffers", "512MB"),
    ];
    let settings = settings.map(|(name, value)| (name.to_owned(), value.to_owned())).to_vec();
    Setup { settings, ..Setup::default() }
}

/// Creates an empty database with `pg_stat_statements`.
pub fn database(cluster: &Cluster) -> Database {
    let database = Database::postgres_in(cluster);
    database.query("CREATE EXTENSION pg_stat_statements");
    database
}

/// Counts the executed statements that match a LIKE pattern, excluding queries of the statistics themselves.
pub fn statements(database: &Database, like: &str) -> f64 {
    let sum = "SELECT coalesce(sum(calls), 0)::text FROM pg_stat_statements s \
               JOIN pg_database d ON d.oid = s.dbid AND d.datname = current_database() \
               WHERE query NOT LIKE '%pg_stat_statements%' AND query LIKE";
    number(database, &format!("{sum} '{like}'"))
}

/// The number of WAL bytes written so far.
pub fn log_bytes(database: &Database) -> f64 {
    number(database, "SELECT (pg_current_wal_insert_lsn() - '0/0'::pg_lsn)::text")
}

pub fn number(database: &Database, sql: &str) -> f64 {
    database.query(sql)[0].parse().unwrap()
}

/// Prints the most expensive statements to standard error.
pub fn explain(database: &Database) {
    let rows = database.query(
        "SELECT format('%s calls, %s ms: %s', calls, round(total_exec_time), left(regexp_replace(query, '\\s+', ' ', 'g'), 120)) \
         FROM pg_stat_statements s JOIN pg_database d ON d.oid = s.dbid AND d.datname = current_database() \
         ORDER BY total_exec_time DESC LIMIT 15",
    );
    rows.iter().for_each(|row| eprintln!("{row}"));
}
