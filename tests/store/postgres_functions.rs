//! Checks that `src/store/postgres/functions` matches what the migrations produce, and tests
//! `migrations/copy-functions`, which keeps the two in step.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use regex::Regex;
use sqlx::{AssertSqlSafe, Connection, PgConnection};
use tempfile::TempDir;

use super::database::TestDb;

on_postgres!(
    the_files_match_the_migrations,
    changed_bodies_settings_and_views_are_reported,
    missing_extra_and_unused_definitions_are_reported,
    calls_of_legacy_functions_are_reported,
);

const FUNCTIONS: &str = "src/store/postgres/functions";
const SCRIPT: &str = "migrations/copy-functions";
const NEW_MIGRATION: &str = "migrations/postgres/9000_new.sql";

/// The signature and definition of every function and view.
const CATALOG: &str = "
    SELECT replace(oid::regprocedure::text, 'timestamp with time zone', 'timestamptz'), pg_get_functiondef(oid)
    FROM pg_proc WHERE pronamespace = current_schema()::regnamespace
    UNION ALL
    SELECT oid::regclass::text, concat(reloptions, pg_get_viewdef(oid))
    FROM pg_class WHERE relnamespace = current_schema()::regnamespace AND relkind = 'v'";

const TRIGGER_FUNCTIONS: &str = "SELECT tgname::text, tgfoid::regproc::text FROM pg_trigger WHERE NOT tgisinternal";

/// The inputs of the comparison. Tests edit them in memory.
struct Sources {
    /// The SQL files in [`FUNCTIONS`], by path.
    sql: BTreeMap<String, String>,
    /// The Rust files under `src`, by path.
    rust: BTreeMap<String, String>,
    /// SQL to run after the compiled-in migrations.
    new_migration: String,
}

impl Sources {
    fn read() -> Self {
        Self { sql: read_files(FUNCTIONS, "sql"), rust: read_files("src", "rs"), new_migration: String::new() }
    }

    /// Replaces the first occurrence of `old` in one of the SQL files.
    fn edit(&mut self, file: &str, old: &str, new: &str) {
        let text = self.sql.get_mut(&format!("{FUNCTIONS}/{file}")).unwrap();
        assert!(text.contains(old), "{file} no longer contains {old:?}; choose another edit for this test");
        *text = text.replacen(old, new, 1);
    }

    fn add(&mut self, sql: &str) {
        self.sql.insert(format!("{FUNCTIONS}/added.sql"), sql.to_owned());
    }

    /// Returns each defined name with its SQL, which extends to the next definition.
    fn definitions(&self) -> Vec<(&str, &str)> {
        let start = Regex::new(r"(?m)^CREATE OR REPLACE (?:FUNCTION|VIEW) (\w+)").unwrap();
        let mut definitions = Vec::new();
        for (file, text) in &self.sql {
            let mut end = text.len();
            for found in start.captures_iter(text).collect::<Vec<_>>().iter().rev() {
                let offset = found.get(0).unwrap().start();
                definitions.push((found.get(1).unwrap().as_str(), &text[offset..end]));
                end = offset;
            }
            assert!(words(&text[..end], "--").is_empty(), "{file}: start each definition with CREATE OR REPLACE");
        }
        definitions
    }

    /// Returns the signatures in `legacy.sql`, formatted as in [`CATALOG`].
    fn legacy(&self) -> BTreeSet<String> {
        let signature = Regex::new(r"(?m)^--   (\w+\([^)]*\))").unwrap();
        let listed = signature.captures_iter(&self.sql[&format!("{FUNCTIONS}/legacy.sql")]);
        listed.map(|found| found[1].replace(['-', ' ', '\n'], "")).collect()
    }
}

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

fn name_of(signature: &str) -> &str {
    signature.split('(').next().unwrap()
}

async fn execute(connection: &mut PgConnection, sql: &str) -> sqlx::Result<()> {
    sqlx::raw_sql(AssertSqlSafe(sql.to_owned())).execute(connection).await.map(drop)
}

async fn query_map(connection: &mut PgConnection, sql: &'static str) -> BTreeMap<String, String> {
    sqlx::query_as(sql).fetch_all(connection).await.unwrap().into_iter().collect()
}

/// Migrates an empty database, applies the files to it and describes every disagreement.
async fn compare(db: &TestDb, sources: &Sources) -> Vec<String> {
    let db = db.unmigrated().await;
    // A schema other than `public` exposes a hard-coded search_path.
    db.sql(format!("CREATE SCHEMA custom; ALTER DATABASE {} SET search_path = custom", db.as_postgres().name())).await;
    db.store().migrate().await.unwrap();
    let mut connection = db.as_postgres().connect().await;
    execute(&mut connection, &sources.new_migration).await.unwrap();
    let migrated = query_map(&mut connection, CATALOG).await;
    let triggers = query_map(&mut connection, TRIGGER_FUNCTIONS).await;

    let mut problems = Vec::new();
    for (name, sql) in sources.definitions() {
        if let Err(error) = execute(&mut connection, sql).await {
            problems.push(format!("{name} cannot be applied ({error}): fix it, or run {SCRIPT} if it needs new SQL"));
        }
    }
    for (signature, definition) in query_map(&mut connection, CATALOG).await {
        let problem = match migrated.get(&signature) {
            Some(original) if *original == definition => continue,
            Some(_) => "differs from the migrations",
            None => "is in no migration",
        };
        let name = name_of(&signature);
        problems.push(format!("{name} {problem}: run `{SCRIPT} NEW_MIGRATION`, or correct its definition"));
    }
    connection.close().await.unwrap();
    db.remove().await;

    problems.extend(check_coverage(sources, &migrated));
    problems.extend(check_calls(sources, &triggers));
    problems
}

/// Requires each function and view in the database to be either defined once or listed as legacy.
fn check_coverage(sources: &Sources, migrated: &BTreeMap<String, String>) -> Vec<String> {
    let (definitions, legacy) = (sources.definitions(), sources.legacy());
    let mut problems = Vec::new();
    let mut current = BTreeSet::new();
    for signature in migrated.keys() {
        let name = name_of(signature);
        let defined = definitions.iter().filter(|(defined, _)| *defined == name).count();
        match defined + usize::from(legacy.contains(signature)) {
            0 => problems.push(format!("{signature} is only in the migrations: define it, or list it in legacy.sql")),
            1 if current.insert(name) || defined == 0 => {}
            1 => problems.push(format!("{name} is overloaded: give each signature its own _vN suffix")),
            _ => problems.push(format!("{name} is defined or listed more than once: keep one")),
        }
    }
    let dropped = legacy.iter().filter(|signature| !migrated.contains_key(*signature));
    problems.extend(dropped.map(|signature| format!("{signature} is not in the database: remove it from legacy.sql")));
    problems
}

/// Requires every definition to have a caller, and no legacy function to have one.
fn check_calls(sources: &Sources, triggers: &BTreeMap<String, String>) -> Vec<String> {
    let definitions = sources.definitions();
    let mut callers: Vec<_> = definitions.iter().map(|(name, sql)| (*name, words(sql, "--"))).collect();
    callers.extend(sources.rust.iter().map(|(file, code)| (file.as_str(), words(code, "//"))));
    callers.extend(triggers.iter().map(|(trigger, function)| (trigger.as_str(), BTreeSet::from([function.as_str()]))));
    let callers_of = |name: &str| -> Vec<&str> {
        let calling = callers.iter().filter(|(caller, words)| *caller != name && words.contains(name));
        calling.map(|(caller, _)| *caller).collect()
    };

    let mut problems = Vec::new();
    for signature in sources.legacy() {
        let name = name_of(&signature);
        for caller in callers_of(name) {
            problems.push(format!("{name} is legacy, but {caller} calls it: call its successor, or define it again"));
        }
    }
    let unused = definitions.iter().filter(|(name, _)| callers_of(name).is_empty());
    problems.extend(unused.map(|(name, _)| format!("{name} is unused: replace it with its signature in legacy.sql")));
    problems
}

/// Requires one problem for each prefix, and no others.
#[track_caller]
fn assert_problems(problems: &[String], prefixes: &[&str]) {
    let is_reported = |prefix: &&str| problems.iter().any(|problem| problem.starts_with(prefix));
    assert!(problems.len() == prefixes.len() && prefixes.iter().all(is_reported), "{problems:#?}");
}

async fn the_files_match_the_migrations(db: &TestDb) {
    let problems = compare(db, &Sources::read()).await;
    assert!(problems.is_empty(), "see {FUNCTIONS}/README.md\n{}", problems.join("\n"));
}

async fn changed_bodies_settings_and_views_are_reported(db: &TestDb) {
    let mut sources = Sources::read();
    sources.edit("claims.sql", "interval '90 days'", "interval '91 days'");
    sources.edit("locks.sql", "-- The token is drawn here", "-- The token is assigned here");
    sources.edit("grant_log.sql", "search_path = %I", "search_path = public");
    sources.edit("views.sql", "ELSE 'expired'", "ELSE 'lost'");
    let expected = [
        "cronlatch_drain_v1 differs from the migrations: run `migrations/copy-functions",
        "cronlatch_grant_v1 differs",
        "cronlatch_log_grant_v1 differs",
        "cronlatch_hold_ends_v1 differs",
    ];
    assert_problems(&compare(db, &sources).await, &expected);
}

async fn missing_extra_and_unused_definitions_are_reported(db: &TestDb) {
    let mut sources = Sources::read();
    sources.new_migration = "CREATE VIEW unlisted AS SELECT 1;
        CREATE FUNCTION cronlatch_drain_v1() RETURNS integer LANGUAGE sql AS 'SELECT 1'"
        .to_owned();
    sources.edit("legacy.sql", "--   ", "--   dropped_function(uuid)\n--   ");
    sources.add(
        "CREATE OR REPLACE VIEW added_view AS SELECT 1;\n\
         CREATE OR REPLACE FUNCTION cronlatch_now_v1() RETURNS integer LANGUAGE sql AS 'SELECT 1';",
    );
    let expected = [
        "unlisted is only in the migrations",
        "cronlatch_drain_v1 is overloaded",
        "dropped_function(uuid) is not in the database",
        "added_view is in no migration",
        "added_view is unused",
        "cronlatch_now_v1 cannot be applied",
        "cronlatch_now_v1 is defined or listed more than once",
    ];
    assert_problems(&compare(db, &sources).await, &expected);
}

async fn calls_of_legacy_functions_are_reported(db: &TestDb) {
    let mut sources = Sources::read();
    sources.edit("locks.sql", "g := cronlatch_acquire_v2(", "g := cronlatch_acquire_v1(");
    let code = "// Unlike cronlatch_lose_v2().\nconst LOSE: &str = \"SELECT cronlatch_lose_v1($1, $2)\";";
    sources.rust.insert("src/old.rs".to_owned(), code.to_owned());
    let expected = [
        "cronlatch_hold_v1 differs",
        "cronlatch_acquire_v1 is legacy, but cronlatch_hold_v1 calls it",
        "cronlatch_lose_v1 is legacy, but src/old.rs calls it",
    ];
    assert_problems(&compare(db, &sources).await, &expected);
}

/// A temporary copy of the script, the migrations and the function files.
struct Checkout(TempDir);

impl Checkout {
    fn new(sources: &Sources) -> Self {
        let checkout = Self(TempDir::new().unwrap());
        for (file, text) in read_files("migrations", "sql").iter().chain(&sources.sql) {
            fs::create_dir_all(checkout.path(file).parent().unwrap()).unwrap();
            fs::write(checkout.path(file), text).unwrap();
        }
        fs::copy(root().join(SCRIPT), checkout.path(SCRIPT)).unwrap();
        checkout
    }

    fn path(&self, file: &str) -> PathBuf {
        self.0.path().join(file)
    }

    /// Runs a program without the user's Git configuration, and without access to an enclosing repository.
    fn run(&self, program: &str, arguments: &[&str]) -> Output {
        let mut command = Command::new(program);
        command.args(arguments).current_dir(&self.0).env_clear().env("PATH", std::env::var_os("PATH").unwrap());
        command.env("GIT_CEILING_DIRECTORIES", self.0.path().parent().unwrap());
        command.output().unwrap_or_else(|error| panic!("cannot run {program}: {error}"))
    }

    fn commit(&self) {
        for arguments in ["init", "add .", "-c user.name=test -c user.email=test@example.com commit -m test"] {
            let output = self.run("git", &arguments.split(' ').collect::<Vec<_>>());
            assert!(output.status.success(), "{output:?}");
        }
    }

    /// Returns the script's standard output, or its standard error if it fails.
    fn copy_functions(&self, migration: &str) -> Result<String, String> {
        let Output { status, stdout, stderr } = self.run("python3", &[SCRIPT, migration]);
        if status.success() { Ok(String::from_utf8(stdout).unwrap()) } else { Err(String::from_utf8(stderr).unwrap()) }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL, Python and Git"]
async fn the_script_writes_a_migration_that_matches_the_files() {
    let db = TestDb::postgres().await;
    let mut sources = Sources::read();
    // The first has a search_path to restore. The second now depends on a view that a later file defines.
    sources.edit("grant_log.sql", "LIMIT 256", "LIMIT 512");
    sources.edit("grant_log.sql", "'SELECT 100000::bigint'", "'SELECT span FROM added_view'");
    sources.edit(
        "views.sql",
        "",
        "-- A comment.\nCREATE OR REPLACE VIEW added_view AS SELECT 1::bigint AS span, ';' AS s;\n\n",
    );
    let checkout = Checkout::new(&sources);
    checkout.commit();
    fs::write(checkout.path(NEW_MIGRATION), "CREATE TABLE kept ();\n").unwrap();

    let copied = "copied added_view\ncopied cronlatch_grant_log_span_v1\ncopied cronlatch_log_grant_v1\n";
    assert_eq!(checkout.copy_functions(NEW_MIGRATION).unwrap(), copied);
    assert!(checkout.copy_functions(NEW_MIGRATION).unwrap().starts_with("nothing to copy"));
    sources.new_migration = fs::read_to_string(checkout.path(NEW_MIGRATION)).unwrap();
    assert!(sources.new_migration.starts_with("CREATE TABLE kept ();\n\n-- A comment.\n"), "{}", sources.new_migration);
    assert_problems(&compare(&db, &sources).await, &[]);
    db.remove().await;
}

#[test]
#[ignore = "needs Python and Git"]
fn the_script_writes_only_to_a_new_migration() {
    let mut sources = Sources::read();
    sources.add("CREATE OR REPLACE VIEW added_view AS SELECT 1;\n");
    let checkout = Checkout::new(&sources);
    let assert_refused = |migration: &str, reason: &str| {
        let before = fs::read(checkout.path(migration)).ok();
        let error = checkout.copy_functions(migration).unwrap_err();
        assert!(error.contains(reason), "{error}");
        assert_eq!(fs::read(checkout.path(migration)).ok(), before);
    };
    assert_refused(NEW_MIGRATION, "cannot check whether 9000_new.sql is committed");
    checkout.commit();
    assert_refused("migrations/postgres/0001_initial.sql", "is already committed");
    assert_refused("migrations/postgres/0002_other.sql", "must have a higher number");
    assert_refused("migrations/sqlite/9000_new.sql", "is not a PostgreSQL migration");

    assert_eq!(checkout.copy_functions(NEW_MIGRATION).unwrap(), "copied added_view\n");
    checkout.commit();
    assert_refused(NEW_MIGRATION, "is already committed");
}
