//! The schema: it is created once, by whichever host is first, and refused if it is incompatible or belongs to another
//! cluster.

mod catalog;
mod current;

use std::assert_matches;
use std::collections::BTreeSet;

use cronlatch::fleet::ClusterName;
use cronlatch::store::{Migrated, SCHEMA_VERSION, SchemaError, Store, StoreError};

use super::database::TestDb;
use super::fixtures::*;

on_both_databases!(
    an_empty_database_reports_a_missing_schema,
    the_first_migration_creates_the_tables,
    migrating_again_changes_nothing,
    two_concurrent_hosts_migrate_once,
    eight_concurrent_hosts_migrate_once,
    a_compatible_newer_schema_is_accepted,
    an_incompatible_newer_schema_is_refused_with_both_versions,
    an_older_schema_is_refused_until_it_is_migrated,
    a_migration_does_not_write_to_a_refused_schema,
    an_unnamed_database_accepts_any_cluster_and_is_named_once,
    only_one_of_several_concurrent_clusters_names_the_database,
    another_clusters_database_is_neither_used_nor_migrated,
    confirming_the_cluster_name_needs_no_write_privilege,
);

async fn schema_error(db: &TestDb) -> SchemaError {
    match db.store().check_schema().await {
        Err(StoreError::Schema(error)) => error,
        other => panic!("{other:?}"),
    }
}

async fn set_versions(db: &TestDb, version: i64, min_reader: i64) {
    db.sql(format!("UPDATE cronlatch_schema SET version = {version}, min_reader = {min_reader}")).await;
}

async fn an_empty_database_reports_a_missing_schema(db: &TestDb) {
    let empty = db.unmigrated().await;
    assert_eq!(schema_error(&empty).await, SchemaError::Missing);
    empty.remove().await;
}

async fn the_first_migration_creates_the_tables(db: &TestDb) {
    let empty = db.unmigrated().await;
    let store = empty.store();
    assert_eq!(store.migrate().await.unwrap(), Migrated { from: 0, to: SCHEMA_VERSION });
    store.check_schema().await.unwrap();
    acquire(&store, "report", "a").await;
    drop(store);
    empty.remove().await;
}

async fn migrating_again_changes_nothing(db: &TestDb) {
    let store = db.store();
    let grant = acquire(&store, "report", "a").await;
    for _ in 0..2 {
        assert_eq!(store.migrate().await.unwrap(), Migrated { from: SCHEMA_VERSION, to: SCHEMA_VERSION });
    }
    assert_eq!(lock(&store, "report").await.holder.token, grant.token);
    store.check_schema().await.unwrap();
}

async fn two_concurrent_hosts_migrate_once(db: &TestDb) {
    migrate_at_once(db, 2, 6).await;
}

async fn eight_concurrent_hosts_migrate_once(db: &TestDb) {
    migrate_at_once(db, 8, 3).await;
}

async fn migrate_at_once(db: &TestDb, hosts: usize, rounds: usize) {
    for _ in 0..rounds {
        let empty = db.unmigrated().await;
        let migrating = (0..hosts).map(|_| {
            let store = empty.store();
            async move {
                let migrated = store.migrate().await;
                store.check_schema().await.unwrap();
                migrated.unwrap()
            }
        });
        let migrated = run_concurrently(migrating).await;
        let first = migrated.iter().filter(|migrated| migrated.from == 0).count();
        assert_eq!(first, 1, "{migrated:?}");
        assert!(migrated.iter().all(|migrated| migrated.to == SCHEMA_VERSION), "{migrated:?}");
        assert_eq!(empty.count("cronlatch_schema", "1 = 1").await, 1);
        empty.remove().await;
    }
}

async fn a_compatible_newer_schema_is_accepted(db: &TestDb) {
    let store = db.store();
    set_versions(db, SCHEMA_VERSION + 8, SCHEMA_VERSION).await;
    store.check_schema().await.unwrap();
    let newer = SCHEMA_VERSION + 8;
    assert_eq!(store.migrate().await.unwrap(), Migrated { from: newer, to: newer });
    assert_eq!(db.count("cronlatch_schema", &format!("version = {newer}")).await, 1);
}

async fn an_incompatible_newer_schema_is_refused_with_both_versions(db: &TestDb) {
    let (found, min_reader) = (SCHEMA_VERSION + 41, SCHEMA_VERSION + 28);
    set_versions(db, found, min_reader).await;
    let error = schema_error(db).await;
    assert_eq!(error, SchemaError::Newer { found, min_reader, known: SCHEMA_VERSION });
    let message = error.to_string();
    let known = format!("this binary supports version {SCHEMA_VERSION}");
    for part in [format!("version {found}"), format!("version {min_reader}"), known] {
        assert!(message.contains(&part), "{part} is missing in: {message}");
    }
    assert!(!StoreError::from(error).is_transient());
}

async fn an_older_schema_is_refused_until_it_is_migrated(db: &TestDb) {
    set_versions(db, -1, -1).await;
    let error = schema_error(db).await;
    assert_matches!(error, SchemaError::Older { .. } | SchemaError::Missing);
    assert!(error.to_string().contains("cronlatch migrate"), "{error}");
}

async fn a_migration_does_not_write_to_a_refused_schema(db: &TestDb) {
    let newer = SCHEMA_VERSION + 8;
    set_versions(db, newer, newer).await;
    let error = db.store().migrate().await;
    assert_matches!(error, Err(StoreError::Schema(SchemaError::Newer { .. })));
    assert_eq!(db.count("cronlatch_schema", &format!("version = {newer} AND min_reader = {newer}")).await, 1);
}

/// A store configured with the given cluster name.
fn store_for_cluster(db: &TestDb, name: &str) -> Store {
    db.store_with(|options| {
        options.location = db.owners_location();
        options.cluster = Some(ClusterName::new(name).unwrap());
    })
}

fn cluster_mismatch<T: std::fmt::Debug>(answer: Result<T, StoreError>) -> (String, String) {
    match answer {
        Err(StoreError::Schema(SchemaError::OtherCluster { found, wanted })) => (found, wanted.to_string()),
        other => panic!("{other:?}"),
    }
}

async fn an_unnamed_database_accepts_any_cluster_and_is_named_once(db: &TestDb) {
    let (staging, production) = (store_for_cluster(db, "staging"), store_for_cluster(db, "production"));
    for store in [&staging, &production] {
        store.check_schema().await.unwrap();
        store.migrate().await.unwrap();
    }
    // A host without a configured cluster name does not name the database.
    db.store().name_cluster().await.unwrap();
    assert_eq!(staging.cluster().await.unwrap(), None);
    production.name_cluster().await.unwrap();
    production.name_cluster().await.unwrap();
    let refusal = ("production".to_owned(), "staging".to_owned());
    assert_eq!(cluster_mismatch(staging.name_cluster().await), refusal);
    assert_eq!(staging.cluster().await.unwrap().as_deref(), Some("production"));
    for store in [production, db.store()] {
        store.check_schema().await.unwrap();
        store.name_cluster().await.unwrap();
    }
}

async fn only_one_of_several_concurrent_clusters_names_the_database(db: &TestDb) {
    for _ in 0..5 {
        db.sql("UPDATE cronlatch_schema SET cluster = NULL").await;
        let stores = ["a", "b", "c", "d"].map(|name| store_for_cluster(db, name));
        // Open each store's connection before the race.
        for store in &stores {
            store.check_schema().await.unwrap();
        }
        let answers = run_concurrently(stores.map(|store| async move { store.name_cluster().await.is_ok() })).await;
        assert_eq!(answers.iter().filter(|is_named| **is_named).count(), 1, "{answers:?}");
    }
}

async fn another_clusters_database_is_neither_used_nor_migrated(db: &TestDb) {
    store_for_cluster(db, "production").name_cluster().await.unwrap();
    let staging = store_for_cluster(db, "staging");
    let refusal = ("production".to_owned(), "staging".to_owned());
    // The cluster is checked before the version, so that no operator is told to migrate another cluster's database.
    for version in [SCHEMA_VERSION, 1] {
        set_versions(db, version, 1).await;
        assert_eq!(cluster_mismatch(staging.check_schema().await), refusal);
        assert_eq!(cluster_mismatch(staging.migrate().await), refusal);
        assert_eq!(db.count("cronlatch_schema", &format!("version = {version} AND cluster = 'production'")).await, 1);
    }
    let error = staging.check_schema().await.unwrap_err();
    assert!(!error.is_transient());
    for part in ["\"production\"", "\"staging\"", "database.url", "database.cluster"] {
        assert!(error.to_string().contains(part), "{part} is missing in: {error}");
    }
}

/// Only the migrating role may write the schema row. SQLite has no privileges, so a trigger rejects the write instead.
async fn confirming_the_cluster_name_needs_no_write_privilege(db: &TestDb) {
    let production = store_for_cluster(db, "production");
    production.name_cluster().await.unwrap();
    let forbid = match db {
        TestDb::Postgres(_) => {
            "CREATE FUNCTION no() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'no'; END $$; \
             CREATE TRIGGER no BEFORE UPDATE ON cronlatch_schema FOR EACH STATEMENT EXECUTE FUNCTION no()"
        }
        TestDb::Sqlite(_) => "CREATE TRIGGER no BEFORE UPDATE ON cronlatch_schema BEGIN SELECT RAISE(ABORT, 'no'); END",
    };
    db.sql(forbid).await;
    production.name_cluster().await.unwrap();
    assert_eq!(cluster_mismatch(store_for_cluster(db, "staging").name_cluster().await).0, "production");
}

/// The same names let people, reports and other programs read either database. `job_definitions` is a table in SQLite
/// and a view over two tables in PostgreSQL.
#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn both_databases_have_the_same_tables_and_columns() {
    let (postgres, sqlite) = (TestDb::postgres().await, TestDb::sqlite().await);
    let in_postgres = postgres
        .sql(
            "SELECT c.table_name, c.column_name FROM information_schema.columns c \
             JOIN information_schema.tables t ON t.table_name = c.table_name AND t.table_schema = c.table_schema \
             WHERE c.table_schema = 'public' AND t.table_name NOT IN ('scheduled_jobs', 'schedules_read') \
               AND (t.table_type = 'BASE TABLE' OR t.table_name = 'job_definitions')",
        )
        .await;
    let in_sqlite = sqlite
        .sql(
            "SELECT t.name, c.name FROM sqlite_schema t JOIN pragma_table_info(t.name) c \
             WHERE t.type = 'table' AND t.name NOT LIKE 'sqlite_%' AND t.name <> 'fencing_tokens'",
        )
        .await;
    let (in_postgres, in_sqlite): (BTreeSet<_>, BTreeSet<_>) =
        (in_postgres.into_iter().collect(), in_sqlite.into_iter().collect());
    assert!(in_postgres.contains("distributed_locks|expires_at"), "{in_postgres:?}");
    assert_eq!(in_postgres, in_sqlite);
    postgres.remove().await;
}
