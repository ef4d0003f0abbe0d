//! Applies a mutant to the SQL that a built program contains, and runs a store case against it.
//!
//! A rule is looked up in the current sources, never in the migrations. For PostgreSQL, those are the files in
//! `src/store/postgres/functions`. `store::postgres_functions` checks that each body there is the one that the
//! migrations leave in the database, so the patch follows a function to whichever migration defines it last.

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
        let mut statements = BTreeMap::new();
        for (rule, replacement) in self.edits {
            let old = self.backend.statement_with(rule).unwrap_or_else(|error| panic!("{error}"));
            let new = statements.entry(old.clone()).or_insert(old);
            *new = new.replace(rule, replacement);
        }
        let patch = |(old, new): (String, String)| Patch { new: fit(new, old.len()), old };
        Program::patched(program.as_ref(), &statements.into_iter().map(patch).collect::<Vec<_>>())
    }

    /// Asserts that a case fails with this mutant. A case of `tests/store` is given as `MODULE::CASE`, and any other
    /// by its full name.
    #[track_caller]
    pub fn assert_fails(&self, case: &str) {
        let (outcome, output) = self.run(case);
        assert_eq!(outcome, Outcome::Detected, "{output}");
    }

    /// Runs a case in a mutated copy of this test binary.
    fn run(&self, case: &str) -> (Outcome, String) {
        let name = match case.split("::").collect::<Vec<_>>()[..] {
            [module, case] => format!("store::{module}::{}::{case}", self.backend.name()),
            _ => case.to_owned(),
        };
        let program = self.apply_to(env::current_exe().unwrap());
        let mut command = program.command();
        command.args(["--exact", &name]).env("RUST_BACKTRACE", "0").env_remove("RUST_TEST_NOCAPTURE");
        let CommandOutput { stdout, stderr, .. } = command.output().unwrap().into();
        (Outcome::of(&stdout), stdout + &stderr)
    }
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

    /// Returns the function body or Rust string literal that contains the only occurrence of `rule`.
    fn statement_with(self, rule: &str) -> Result<String, String> {
        let (directory, extension, quote) = match self {
            Self::Postgres => ("src/store/postgres/functions", "sql", "$$"),
            Self::Sqlite => ("src/store", "rs", "\""),
        };
        let sources = read_sources(&root().join(directory), extension);
        match sources.split(quote).filter(|part| part.contains(rule)).collect::<Vec<_>>()[..] {
            [statement] if statement.matches(rule).count() == 1 => Ok(statement.to_owned()),
            _ => Err(format!("expected 1 occurrence in {directory}, found {}: {rule}", sources.matches(rule).count())),
        }
    }
}

/// Concatenates the files with this extension at any depth.
fn read_sources(path: &Path, extension: &str) -> String {
    if path.is_dir() {
        fs::read_dir(path).unwrap().map(|entry| read_sources(&entry.unwrap().path(), extension)).collect()
    } else if path.extension() == Some(extension.as_ref()) {
        fs::read_to_string(path).unwrap()
    } else {
        String::new()
    }
}

/// Gives SQL an exact length by halving its indentation and appending spaces.
fn fit(sql: String, length: usize) -> String {
    let compact = sql.replace("  ", " ");
    assert!(compact.len() <= length, "shorten the replacement by {} bytes:\n{sql}", compact.len() - length);
    format!("{compact}{}", " ".repeat(length - compact.len()))
}

const RELEASE_CASE: &str = "releasing::a_held_lock_is_free_once_released";

#[test]
fn a_rule_that_only_a_replaced_function_has_is_rejected() {
    let rule = "CREATE FUNCTION cronlatch_claim_v1(";
    assert!(read_sources(&root().join("migrations/postgres"), "sql").contains(rule));
    assert!(Backend::Postgres.statement_with(rule).unwrap_err().contains("found 0"));
}

#[test]
fn an_edit_that_the_case_does_not_execute_is_reported_on_both_databases() {
    let postgres = SqlMutant { backend: Backend::Postgres, edits: &[("RETURN 'superseded';", "RETURN 1 / 0;")] };
    let sqlite = SqlMutant { backend: Backend::Sqlite, edits: &[("AS superseded\nFROM runs r", "FROM nowhere")] };
    for mutant in [postgres, sqlite] {
        let (outcome, output) = mutant.run(RELEASE_CASE);
        assert_eq!(outcome, Outcome::Survived, "{output}");
    }
}

#[test]
fn invalid_sql_does_not_count_as_detected() {
    let edits = &[("AND expires_at > (SELECT now FROM cronlatch_now_v1)\nRETURNING token", "AND AND")];
    let (outcome, output) = SqlMutant { backend: Backend::Sqlite, edits }.run(RELEASE_CASE);
    assert!(outcome == Outcome::Inconclusive && output.contains("syntax error"), "{outcome:?}\n{output}");
}
