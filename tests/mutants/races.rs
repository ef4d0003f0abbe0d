//! Removes the locks and checks that order concurrent PostgreSQL transactions, and requires that `store::racing::mixed`
//! reports a broken invariant. It finds one by chance, so these tests need its long form, which stops at the first.
#![allow(clippy::print_stdout, reason = "the test reports what detected each mutant")]

use super::program::{Patch, assert_applicable};
use super::sql::{Backend, Edits, SqlMutant};

const LOCKS: &[(&str, Edits)] = &[
    ("a claim locks its job", &[("uncommitted runs.\n    PERFORM pg_advisory_xact_lock(", "\nPERFORM (")]),
    ("a batch locks its jobs", &[("pg_try_advisory_xact_lock(1668246382, hashtext(p_jobs[n]))", "true")]),
    (
        "a pause locks its job",
        &[(
            "PERFORM pg_advisory_xact_lock(1668246382, hashtext(p_job));\n    t := cronlatch_now();\n    IF p_until",
            "t := cronlatch_now(); IF p_until",
        )],
    ),
    ("a cancellation locks its run", &[("FROM runs WHERE id = p_run FOR UPDATE;", "FROM runs WHERE id = p_run;")]),
    (
        "taking a waiting run locks it",
        &[("p_run AND state = 'waiting' FOR UPDATE SKIP LOCKED;", "p_run AND state = 'waiting';")],
    ),
    (
        "a result locks its run",
        &[("FOR UPDATE;\n    t := cronlatch_now();\n    recorded", "; t := cronlatch_now(); recorded")],
    ),
    (
        "recovery locks the run",
        &[("runs.state IN ('claimed', 'running') FOR UPDATE SKIP LOCKED;", "runs.state IN ('claimed', 'running');")],
    ),
    ("a claim notices pruning", &[("IF j.pruned_through >= p_scheduled_at AND", "IF false AND")]),
];

fn patches(edits: Edits) -> Vec<Patch> {
    SqlMutant { backend: Backend::Postgres, edits }.patches()
}

#[test]
#[ignore = "needs --long, PostgreSQL and Python"]
fn each_missing_lock_breaks_an_invariant() {
    let mut survivors = Vec::new();
    for (name, edits) in LOCKS {
        let output =
            Backend::Postgres.run_case("racing::mixed::racing_operations_keep_the_invariants", &patches(edits));
        let last_line = |start: &str| output.lines().rfind(|line| line.starts_with(start));
        // Without the lock that is taken first, two transactions can deadlock before they break anything else.
        let deadlock = output.contains("deadlock detected").then_some("invariant no deadlock");
        // The database itself enforces this invariant, by refusing the statement.
        let refusal = output.contains("runs_one_waits").then_some("invariant one run of a job waits");
        match last_line("invariant ").or(deadlock).or(refusal).zip(last_line("seed ")) {
            Some((invariant, seed)) => println!("{name}: {seed}: {}", invariant.split(':').next().unwrap()),
            None => survivors.push(format!("{name}:\n{output}")),
        }
    }
    assert!(survivors.is_empty(), "\n{}", survivors.join("\n"));
}

#[test]
#[ignore = "needs Python"]
fn each_mutant_edits_one_statement() {
    assert_applicable(LOCKS.iter().flat_map(|(_, edits)| patches(edits)));
}
