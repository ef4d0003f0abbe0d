//! Removes each rule of `docs/internals/run-rules.md`, `on_stop`, restarts and host choice from the simulator's binary,
//! and requires that a saved scenario reports it. CI plays each scenario on the database of its mutant.
//!
//! A rule names a scenario instead of a seed, because every change of the generator gives the seeds other meanings.
#![allow(clippy::print_stdout, reason = "the tests report what detected each mutant")]

mod dropped_triggers;
mod shared;
mod stores;

use std::path::Path;

use super::program::{Patch, Program, assert_applicable};
use super::root;
use super::rust::{RustMutant, build_unit_tests};
use super::sql::{Backend, Edits, SqlMutant};
use crate::simulation::{start_server, unit_tests, use_server};
use crate::support::output::CommandOutput;
use crate::support::postgres::Cluster;
use Removal::{Postgres, Rust, Sqlite};

pub struct Rule {
    name: &'static str,
    /// A file in `tests/simulation/scenarios`, without its extension.
    scenario: &'static str,
    /// What the checker must report, so that a mutant does not count as detected for breaking something else.
    violation: &'static str,
    removals: &'static [Removal],
}

enum Removal {
    /// Runs on SQLite.
    Rust(RustMutant),
    Sqlite(Edits),
    Postgres(Edits),
}

const fn rust(file: &'static str, rule: &'static str, replacement: &'static str) -> Removal {
    Rust(RustMutant { file, rule, replacement })
}

fn mutants() -> impl Iterator<Item = (&'static Rule, &'static Removal)> {
    stores::RULES.iter().chain(shared::RULES).flat_map(|rule| rule.removals.iter().map(move |removal| (rule, removal)))
}

pub fn rust_mutants() -> impl Iterator<Item = &'static RustMutant> {
    mutants()
        .filter_map(|(_, removal)| if let Rust(mutant) = removal { Some(mutant) } else { None })
        .chain(&dropped_triggers::MUTANTS)
}

pub fn scenarios_of_postgres_mutants() -> Vec<&'static str> {
    mutants().filter(|(_, removal)| matches!(removal, Postgres(_))).map(|(rule, _)| rule.scenario).collect()
}

impl Removal {
    fn patches(&self) -> Vec<Patch> {
        match self {
            Rust(mutant) => vec![mutant.patch()],
            Sqlite(edits) => SqlMutant { backend: Backend::Sqlite, edits }.patches(),
            Postgres(edits) => SqlMutant { backend: Backend::Postgres, edits }.patches(),
        }
    }
}

fn scenario_file(name: &str) -> std::path::PathBuf {
    root().join(format!("tests/simulation/scenarios/{name}.json"))
}

/// Plays a saved scenario, and returns its events and violations.
fn replay(scenario: &str, simulator: &Program, server: Option<&Cluster>) -> String {
    let mut command = simulator.command();
    command.args(["--ignored", "--exact", "--nocapture", "simulation::replay"]);
    command.env("CRONLATCH_SIMULATION_REPLAY", scenario_file(scenario));
    if let Some(server) = server {
        use_server(&mut command, server);
    }
    let CommandOutput { stdout, stderr, .. } = command.output().unwrap().into();
    assert!(!violations(&stdout).is_empty() || stdout.contains("1 passed"), "{scenario}: {stdout}{stderr}");
    stdout
}

/// Returns the violations of a replay as `NAME: TEXT`.
fn violations(output: &str) -> Vec<String> {
    output.lines().filter_map(|line| line.strip_prefix("violation ")).map(str::to_owned).collect()
}

fn assert_detected(simulator: &Path, server: Option<&Cluster>, is_selected: impl Fn(&Removal) -> bool) {
    let (original, mut survivors) = (Program::patched(simulator, &[]), Vec::new());
    for (rule, removal) in mutants().filter(|(_, removal)| is_selected(removal)) {
        assert_eq!(
            violations(&replay(rule.scenario, &original, server)),
            [""; 0],
            "{} fails without a mutant",
            rule.scenario
        );
        let violations = violations(&replay(rule.scenario, &Program::patched(simulator, &removal.patches()), server));
        match violations.iter().find(|line| line.starts_with(&format!("{}: ", rule.violation))) {
            Some(violation) => println!("{}: {violation}", rule.name),
            None => survivors.push(format!("{}: expected {}, got {violations:?}", rule.name, rule.violation)),
        }
    }
    assert!(survivors.is_empty(), "\n{}", survivors.join("\n"));
}

#[test]
#[ignore = "needs --long and Python"]
fn each_rust_mutant_is_detected() {
    assert_detected(build_unit_tests(), None, |removal| matches!(removal, Rust(_)));
}

#[test]
#[ignore = "needs --long, Python and the simulator"]
fn each_sqlite_mutant_is_detected() {
    assert_detected(&unit_tests(), None, |removal| matches!(removal, Sqlite(_)));
}

#[test]
#[ignore = "needs --long, PostgreSQL, Python and the simulator"]
fn each_postgres_mutant_is_detected() {
    let server = start_server();
    assert_detected(&unit_tests(), Some(&server), |removal| matches!(removal, Postgres(_)));
    let errors: Vec<_> = server.errors_in_log().into_iter().filter(|line| line.contains("ERROR:")).collect();
    assert_eq!(errors, [""; 0], "the SQL of a mutant is invalid");
}

#[test]
#[ignore = "needs Python"]
fn each_sql_mutant_edits_one_statement() {
    let removals = mutants().map(|(_, removal)| removal).filter(|removal| !matches!(removal, Rust(_)));
    assert_applicable(removals.flat_map(Removal::patches));
}

#[test]
fn each_rule_has_its_scenario_and_each_sqlite_mutant_has_a_twin() {
    for (rule, removal) in mutants() {
        assert!(scenario_file(rule.scenario).exists(), "{}", rule.scenario);
        let is_shared = matches!(removal, Rust(mutant) if !mutant.file.starts_with("src/store/sqlite/"));
        assert!(is_shared || matches!(rule.removals, [Rust(_) | Sqlite(_), Postgres(_)]), "{}", rule.name);
    }
}
