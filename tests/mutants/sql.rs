//! Applies a mutant to the SQL that a built program contains, and runs a store case against it.
//!
//! A rule is looked up in the sources of the store, never in the migrations. The PostgreSQL functions are in
//! `src/store/postgres/functions`.

use std::collections::BTreeMap;
use std::path::Path;
use std::{env, fs};

use super::program::{Patch, Program};
use super::root;
use crate::support::output::CommandOutput;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Backend {
    Postgres,
    Sqlite,
}

/// Pairs of a rule and its replacement. A rule with several safeguards needs an edit for each.
pub type Edits = &'static [(&'static str, &'static str)];

pub struct SqlMutant {
    pub backend: Backend,
    pub edits: Edits,
}

impl SqlMutant {
    pub fn apply_to(&self, program: impl AsRef<Path>) -> Program {
        Program::patched(program.as_ref(), &self.patches())
    }

    pub fn patches(&self) -> Vec<Patch> {
        patches(self.backend.sources(), self.edits)
    }

    /// Asserts that a case fails with this mutant. It is a case of `tests/store`, given as `MODULE::CASE`.
    #[track_caller]
    pub fn assert_fails(&self, case: &str) {
        let (outcome, output) = self.run(case);
        assert_eq!(outcome, Outcome::Detected, "{output}");
    }

    fn run(&self, case: &str) -> (Outcome, String) {
        let output = self.backend.run_case(case, &self.patches());
        (Outcome::of(&output), output)
    }
}

/// Turns edits into patches. Each rule must occur once in these files and directories.
pub fn patches(sources: &[&str], edits: &[(&str, &str)]) -> Vec<Patch> {
    let mut statements = BTreeMap::new();
    for (rule, replacement) in edits {
        let old = statement_with(sources, rule).unwrap_or_else(|error| panic!("{error}"));
        let new = statements.entry(old.clone()).or_insert(old);
        *new = new.replace(rule, replacement);
    }
    statements.into_iter().map(|(old, new)| Patch { new: fit(new, old.len()), old }).collect()
}

#[derive(Debug, PartialEq, Eq)]
enum Outcome {
    /// The case got a wrong answer from the store.
    Detected,
    /// The case passed: the mutated SQL is not executed, or the case does not depend on the rule.
    Survived,
    /// The case does not exist, could not set up its database, or failed because the database returned an error.
    Inconclusive,
}

impl Outcome {
    fn of(libtest_output: &str) -> Self {
        let has = |text| libtest_output.contains(text);
        let is_setup_failure = has("panicked at tests/support/") || has("panicked at tests/store/database/");
        let is_database_error = has("on an `Err` value") || has("ERROR: ");
        if has("test result: ok. 1 passed") {
            Self::Survived
        } else if has("panicked at tests/") && !is_setup_failure && !is_database_error {
            Self::Detected
        } else {
            Self::Inconclusive
        }
    }
}

impl Backend {
    fn name(self) -> &'static str {
        match self {
            Self::Postgres => "postgres",
            Self::Sqlite => "sqlite",
        }
    }

    fn sources(self) -> &'static [&'static str] {
        match self {
            Self::Postgres => &["src/store/postgres/functions", "src/store/postgres/sql"],
            Self::Sqlite => &["src/store/sqlite/sql"],
        }
    }

    /// Runs a case of `tests/store`, given as `MODULE::CASE`, in a patched copy of this test binary. Returns its output.
    pub fn run_case(self, case: &str, patches: &[Patch]) -> String {
        let (module, case) = case.rsplit_once("::").unwrap();
        let program = Program::patched(&env::current_exe().unwrap(), patches);
        let mut command = program.command();
        command.args(["--include-ignored", "--exact", &format!("store::{module}::{}::{case}", self.name())]);
        command.env("RUST_BACKTRACE", "0").env_remove("RUST_TEST_NOCAPTURE");
        let CommandOutput { stdout, stderr, .. } = command.output().unwrap().into();
        stdout + &stderr
    }
}

/// Returns the function body or Rust string literal that contains the only occurrence of `rule`.
fn statement_with(sources: &[&str], rule: &str) -> Result<String, String> {
    let parts = sources.iter().flat_map(|source| split_at_quotes(&root().join(source)));
    let mut found: Vec<_> = parts.filter(|part| part.contains(rule)).collect();
    match found.iter().map(|part| part.matches(rule).count()).sum::<usize>() {
        1 => Ok(found.remove(0)),
        count => Err(format!("expected 1 occurrence in {sources:?}, found {count}: {rule}")),
    }
}

/// Reads the SQL and Rust files at any depth.
fn split_at_quotes(path: &Path) -> Vec<String> {
    if path.is_dir() {
        return fs::read_dir(path).unwrap().flat_map(|entry| split_at_quotes(&entry.unwrap().path())).collect();
    }
    let quote = match path.extension().and_then(|extension| extension.to_str()) {
        Some("sql") => "$$",
        Some("rs") => "\"",
        _ => return Vec::new(),
    };
    fs::read_to_string(path).unwrap().split(quote).map(str::to_owned).collect()
}

/// Gives SQL an exact length by halving its indentation and appending spaces.
fn fit(sql: String, length: usize) -> String {
    let compact = sql.replace("  ", " ");
    assert!(compact.len() <= length, "shorten the replacement by {} bytes:\n{sql}", compact.len() - length);
    format!("{compact}{}", " ".repeat(length - compact.len()))
}

const RELEASE_CASE: &str = "releasing::a_held_lock_is_free_once_released";

#[test]
#[ignore = "needs PostgreSQL and Python"]
fn an_edit_that_the_case_does_not_execute_is_reported_on_both_databases() {
    let postgres = SqlMutant { backend: Backend::Postgres, edits: &[("RETURN 'superseded';", "RETURN 1 / 0;")] };
    let sqlite = SqlMutant { backend: Backend::Sqlite, edits: &[("AS superseded\nFROM runs r", "FROM nowhere")] };
    for mutant in [postgres, sqlite] {
        let (outcome, output) = mutant.run(RELEASE_CASE);
        assert_eq!(outcome, Outcome::Survived, "{output}");
    }
}

#[test]
#[ignore = "needs Python"]
fn invalid_sql_does_not_count_as_detected() {
    let edits = &[("AND expires_at > (SELECT now FROM cronlatch_now)\nRETURNING token", "AND AND")];
    let (outcome, output) = SqlMutant { backend: Backend::Sqlite, edits }.run(RELEASE_CASE);
    assert!(outcome == Outcome::Inconclusive && output.contains("syntax error"), "{outcome:?}\n{output}");
}
