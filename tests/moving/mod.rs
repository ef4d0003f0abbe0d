//! Moving a cluster to another database: from SQLite to PostgreSQL, and between PostgreSQL servers.

mod from_sqlite;
mod replication;
