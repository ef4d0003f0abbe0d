//! Checks each backend's `schema` directory and the page on the data model against what the migrations build.

use std::collections::{BTreeMap, BTreeSet};

use regex::Regex;

use super::catalog::{self, Catalog};
use crate::store::database::TestDb;
use crate::store::postgres_functions::read_files;

on_both_databases!(
    the_files_match_the_migrations,
    each_kind_of_change_is_reported_with_its_file,
    missing_extra_and_reordered_definitions_are_reported,
    the_page_describes_every_table_and_trigger,
);

const PAGE: &str = include_str!("../../../docs/internals/data-model.md");

/// One backend's current schema. Tests edit it in memory.
struct SchemaFiles {
    directory: &'static str,
    /// By path, which is also the order in which they are executed.
    files: BTreeMap<String, String>,
}

impl SchemaFiles {
    fn read(db: &TestDb) -> Self {
        let directory = match db {
            TestDb::Postgres(_) => "src/store/postgres/schema",
            TestDb::Sqlite(_) => "src/store/sqlite/schema",
        };
        Self { directory, files: read_files(directory, "sql") }
    }

    /// Replaces the first match of a regular expression in one of the files.
    fn edit(&mut self, file: &str, pattern: &str, replacement: &str) {
        let text = self.files.get_mut(&format!("{}/{file}", self.directory)).unwrap();
        let pattern = Regex::new(pattern).unwrap();
        assert!(pattern.is_match(text), "{file} no longer matches {pattern}; choose another edit for this test");
        *text = pattern.replace(text, replacement).into_owned();
    }

    async fn catalog(&self, db: &TestDb) -> Catalog {
        catalog::built_by(db, &self.files.values().map(String::as_str).collect::<String>()).await
    }

    /// Returns the file that creates an object, or the directory if none names it.
    fn location_of(&self, object: &str) -> &str {
        let statement = Regex::new(&format!(r"(?im)^CREATE (UNIQUE )?{object}\b")).unwrap();
        self.files.iter().find(|(_, text)| statement.is_match(text)).map_or(self.directory, |(path, _)| path)
    }

    /// Describes each object that differs from the migrated database, in the order of their kinds and names.
    async fn compare(&self, db: &TestDb) -> Vec<String> {
        let (migrated, written) = (catalog::migrated(db).await, self.catalog(db).await);
        let mut problems = Vec::new();
        for object in migrated.keys().chain(written.keys()).collect::<BTreeSet<_>>() {
            let (migrated, written) = (migrated.get(object), written.get(object));
            if migrated == written {
                continue;
            }
            let file = self.location_of(object);
            problems.push(match (migrated, written) {
                (_, None) => format!("{object} is only in the migrations: add it to a file in {file}"),
                (None, _) => format!("{object} is in no migration: add one, or remove it from {file}"),
                (Some(migrated), Some(written)) => {
                    format!("{object} differs: edit {file}, or add a migration\n{}", difference(migrated, written))
                }
            });
        }
        problems
    }
}

fn difference(migrated: &[String], written: &[String]) -> String {
    let mut lines = Vec::new();
    for (source, own, other) in [("migrations", migrated, written), ("file", written, migrated)] {
        let unmatched = own.iter().filter(|part| !other.contains(part));
        lines.extend(unmatched.map(|part| format!("  only in the {source}: {part}")));
    }
    if lines.is_empty() {
        lines.push(format!("  the migrations have this order: {}", migrated.join(", ")));
    }
    lines.join("\n")
}

async fn the_files_match_the_migrations(db: &TestDb) {
    let problems = SchemaFiles::read(db).compare(db).await;
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

async fn each_kind_of_change_is_reported_with_its_file(db: &TestDb) {
    let mut edits = vec![
        // The name, type, nullability and default of a column.
        ("table incidents", "alerts.sql", "is_dismissed", "is_closed"),
        ("table holds", "locks.sql", r"pid +\w+", "pid text"),
        ("table run_outputs", "runs.sql", r"(written +\w+) +NOT NULL", "$1"),
        ("table cleanups", "locks.sql", "DEFAULT 'lost'", "DEFAULT 'Lost'"),
        // A constraint.
        ("table requests", "runs.sql", "'start', 'cancel'", "'start', 'stop'"),
        ("index runs_one_waits", "runs.sql", "UNIQUE INDEX runs_one_waits", "INDEX runs_one_waits"),
        ("index holds_open", "locks.sql", "WHERE ended_at IS NULL", "WHERE ended_at IS NOT NULL"),
        ("trigger silences_queue_end", "alerts.sql", "NEW.told_for <", "NEW.told_for <="),
    ];
    edits.extend(match db {
        TestDb::Postgres(_) => [
            ("table hosts", "cluster.sql", "fillfactor = 50", "fillfactor = 60"),
            ("type cronlatch_grant", "locks.sql", "off_ms +bigint", "off_ms integer"),
            ("sequence fencing_tokens", "locks.sql", "AS bigint", "AS bigint CACHE 20"),
        ],
        TestDb::Sqlite(_) => [
            ("table outages", "cluster.sql", r"UNIQUE \(instance, ", "UNIQUE (host, "),
            ("trigger hosts_keep_daemon", "cluster.sql", "OR IGNORE", "OR REPLACE"),
            ("view cronlatch_hold_ends", "locks.sql", "ELSE 'expired'", "ELSE 'lost'"),
        ],
    });
    edits.sort_unstable();
    let mut schema = SchemaFiles::read(db);
    for (_, file, pattern, replacement) in &edits {
        schema.edit(file, pattern, replacement);
    }
    let problems = schema.compare(db).await;
    assert_eq!(problems.len(), edits.len(), "{problems:#?}");
    for (problem, (object, file, ..)) in problems.iter().zip(edits) {
        assert!(problem.starts_with(&format!("{object} differs: edit {}/{file}", schema.directory)), "{problem}");
        assert!(problem.contains("only in the migrations: ") && problem.contains("only in the file: "), "{problem}");
    }
}

async fn missing_extra_and_reordered_definitions_are_reported(db: &TestDb) {
    db.sql("CREATE TABLE added (id integer); ALTER TABLE jobs ADD COLUMN note text; DROP INDEX pauses_by_age").await;
    let mut schema = SchemaFiles::read(db);
    schema.edit("runs.sql", r"(exit_code +\w+,)\s+(signal +\w+,)", "$2 $1");
    let problems = schema.compare(db).await;
    let expected = [
        "index pauses_by_age is in no migration",
        "table added is only in the migrations",
        "only in the migrations: note text",
        "the migrations have this order",
    ];
    assert_eq!(problems.len(), expected.len(), "{problems:#?}");
    for (problem, part) in problems.iter().zip(expected) {
        assert!(problem.contains(part), "{problem}");
    }
}

/// A mention in passing is not enough: the name must be in the first cell of a row.
async fn the_page_describes_every_table_and_trigger(db: &TestDb) {
    let first_cells: String = PAGE.lines().filter_map(|line| line.strip_prefix('|')?.split('|').next()).collect();
    let catalog = catalog::migrated(db).await;
    for kind in ["table ", "trigger "] {
        let mut names: Vec<_> = catalog.keys().filter_map(|object| object.strip_prefix(kind)).collect();
        assert!(!names.is_empty(), "the catalog lists each {kind}");
        names.retain(|name| !first_cells.contains(&format!("`{name}`")));
        assert!(names.is_empty(), "add a row to docs/internals/data-model.md for each {kind}in {names:?}");
    }
}
