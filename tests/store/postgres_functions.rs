//! Checks that a migrated database has exactly the functions and views of `src/store/postgres/functions`, and that each
//! has a caller.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use regex::Regex;

use super::database::TestDb;

on_postgres!(the_database_has_exactly_the_defined_functions, every_function_has_a_caller);

const NAMES: &str = "
SELECT proname::text FROM pg_proc WHERE pronamespace = current_schema()::regnamespace
UNION ALL SELECT relname::text FROM pg_class WHERE relnamespace = current_schema()::regnamespace AND relkind = 'v'";

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// Reads the files with this extension at any depth. Paths are relative to the repository.
pub(super) fn read_files(directory: impl AsRef<Path>, extension: &str) -> BTreeMap<String, String> {
    let mut files = BTreeMap::new();
    for entry in fs::read_dir(root().join(&directory)).unwrap() {
        let path = directory.as_ref().join(entry.unwrap().file_name());
        if root().join(&path).is_dir() {
            files.extend(read_files(path, extension));
        } else if path.extension() == Some(extension.as_ref()) {
            files.insert(path.display().to_string(), fs::read_to_string(root().join(path)).unwrap());
        }
    }
    files
}

/// Returns the identifiers in `code`, ignoring lines that start with `comment`.
fn words<'a>(code: &'a str, comment: &str) -> BTreeSet<&'a str> {
    let lines = code.lines().filter(|line| !line.trim_start().starts_with(comment));
    lines.flat_map(|line| line.split(|c: char| !c.is_alphanumeric() && c != '_')).filter(|w| !w.is_empty()).collect()
}

/// Returns each defined name with its SQL.
fn definitions() -> Vec<(String, String)> {
    let start = Regex::new(r"(?m)^CREATE OR REPLACE (?:FUNCTION|VIEW) ").unwrap();
    let text = String::from_iter(read_files("src/store/postgres/functions", "sql").into_values());
    let name = |sql: &str| sql.split(['(', ' ']).next().unwrap().to_owned();
    start.split(&text).skip(1).map(|sql| (name(sql), sql.to_owned())).collect()
}

/// A changed signature or a deleted definition needs a `DROP` in the migration.
async fn the_database_has_exactly_the_defined_functions(db: &TestDb) {
    let db = db.unmigrated().await;
    db.sql(format!("CREATE SCHEMA custom; ALTER DATABASE {} SET search_path = custom", db.as_postgres().name())).await;
    db.store().migrate().await.unwrap();
    let mut migrated = db.sql(NAMES).await;
    let mut defined = Vec::from_iter(definitions().into_iter().map(|(name, _)| name));
    migrated.sort();
    defined.sort();
    assert_eq!(migrated, defined);
    assert_eq!(
        db.count("pg_proc", "pronamespace = 'custom'::regnamespace AND proconfig::text LIKE '%public%'").await,
        0
    );
    db.remove().await;
}

async fn every_function_has_a_caller(db: &TestDb) {
    let definitions = definitions();
    let rust = String::from_iter(read_files("src", "rs").into_values());
    let of_triggers = db.sql("SELECT tgfoid::regproc::text FROM pg_trigger WHERE NOT tgisinternal").await;
    let mut called = words(&rust, "//");
    called.extend(of_triggers.iter().map(String::as_str));
    for (name, sql) in &definitions {
        called.extend(words(sql, "--").into_iter().filter(|word| word != name));
    }
    let unused = definitions.iter().map(|(name, _)| name.as_str()).filter(|name| !called.contains(name));
    assert_eq!(Vec::from_iter(unused), [""; 0]);
}
