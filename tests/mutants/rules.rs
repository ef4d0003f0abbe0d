//! Removes each rule of `docs/internals/run-rules.md`, `on_stop`, restarts and host choice from the simulator's binary,
//! and requires that its tests in CI fail.
#![allow(clippy::print_stdout, reason = "the test reports what detected each mutant")]

use std::path::Path;

use super::program::Program;
use super::rust::{RustMutant, build_unit_tests};
use super::sql::{Backend, Edits, SqlMutant};
use crate::support::output::CommandOutput;

/// As `CI_SEEDS` in the simulator.
const CI_SEEDS: u64 = 100;

enum Removal {
    Rust(RustMutant),
    Sqlite(Edits),
}
use Removal::{Rust, Sqlite};

const fn rust(file: &'static str, rule: &'static str, replacement: &'static str) -> Removal {
    Rust(RustMutant { file, rule, replacement })
}

static RULES: &[(&str, Removal)] = &[
    ("a manual rerun is owed", Sqlite(&[("q.rerun_at IS NOT NULL AS is_rerun", "false AS is_rerun")])),
    (
        "a crash rerun is owed",
        rust(
            "src/store/sqlite/runs.rs",
            "self.apply_policy(rerun, true, None).await?;",
            // A trigger of the schema marks it too, so the mutant has to undo that.
            "self.apply_policy(rerun, true, None).await?;
            let perishable = \"UPDATE runs SET owed = false, wait_until = strftime(
                '%Y-%m-%dT%H:%M:%fZ', created_at, (start_deadline_ms / 1000) || ' seconds') WHERE id = $1\";
            if MUTATED { self.all(sqlx::query(perishable).bind(rerun.to_string())).await?; }",
        ),
    ),
    (
        "a run downstream of a backlog is owed",
        Sqlite(&[("AND (r.backlog OR r.scheduled_at <> f.at)", "AND (r.scheduled_at <> f.at)")]),
    ),
    (
        "owed runs start oldest first",
        Sqlite(&[
            ("AND o.owed AND +o.scheduled_at < ", "AND 0 AND +o.scheduled_at < "),
            ("c.now)\n  AND (NOT r.owed OR f.scheduled_at IS NULL", "c.now) AND (true OR f.scheduled_at IS NULL"),
            ("p.waiter = r.id), r.created_at), r.id LIMIT", "p.waiter = r.id), 0), r.id DESC LIMIT"),
        ]),
    ),
    (
        "one perishable run waits",
        rust(
            "src/store/sqlite/blocked.rs",
            "if self.other_waits(run, &trigger).await? {",
            "if !MUTATED && self.other_waits(run, &trigger).await? {",
        ),
    ),
    (
        "a queued run waits for `wait_for`",
        rust("src/trigger/waiting.rs", "=> Some(wait_for),", "=> Some(wait_for).filter(|_| !MUTATED),"),
    ),
    (
        "the record names the holder",
        rust(
            "src/store/sqlite/blocked.rs",
            "&& !column::<bool>(row, \"has_blocker\")?",
            "&& !MUTATED && !column::<bool>(row, \"has_blocker\")?",
        ),
    ),
    ("a reload leaves an exclusive run alone", Sqlite(&[("AND s.exclusive_token IS NOT s.token", "AND true")])),
    (
        "an exclusive run is not starved on a full host",
        rust(
            "src/daemon/dispatch/waiting.rs",
            "job.lock_limit() < job.lock_slots()",
            "!MUTATED && job.lock_limit() < job.lock_slots()",
        ),
    ),
    (
        "triggers queue behind a backlog",
        Sqlite(&[("SELECT count(*) > 0 AND count(*) FILTER", "SELECT 0 AND count(*) FILTER")]),
    ),
    (
        "a stopping daemon queues its retries",
        rust("src/run/supervisor/lifecycle.rs", "&& self.queue_retry(", "&& !MUTATED && self.queue_retry("),
    ),
    (
        "a retry delay takes no run slot",
        rust("src/run/supervisor/retry.rs", "|slot| slot.release()", "|slot| if !MUTATED { slot.release() }"),
    ),
    (
        "the requested host stays",
        Sqlite(&[
            ("AND coalesce(q.host, $1) = $1 AND (r.not_before", "AND (r.not_before"),
            ("AND q.host <> $2)", "AND false)"),
        ]),
    ),
    (
        "a parameter is inherited",
        rust(
            "src/daemon/dispatch/inheritance.rs",
            "if !particulars.parameters.contains_key(&parameter.name) {",
            "if !MUTATED && !particulars.parameters.contains_key(&parameter.name) {",
        ),
    ),
    ("a past pause still applies", Sqlite(&[(" AND u.paused_until > ", " AND 0 AND '' > ")])),
    (
        "the cluster's downstream jobs count",
        rust(
            "src/store/runs/policies.rs",
            "if result.state != RunState::Succeeded {",
            "if MUTATED { return Ok(known.to_vec()); } if result.state != RunState::Succeeded {",
        ),
    ),
    (
        "a rerun counts for the time that it repeats",
        rust(
            "src/store/outcomes.rs",
            "repeats.unwrap_or(self.scheduled_at)",
            "repeats.filter(|_| !MUTATED).unwrap_or(self.scheduled_at)",
        ),
    ),
    (
        "an older success sends no recovery",
        rust(
            "src/run/notify/decision.rs",
            "true if standing.is_outdated =>",
            "true if !MUTATED && standing.is_outdated =>",
        ),
    ),
    (
        "known results are recorded before recovery",
        rust(
            "src/daemon/maintenance/recovery.rs",
            "deferred_until = self.results_pending_until().await;",
            "deferred_until = self.results_pending_until().await.filter(|_| !MUTATED);",
        ),
    ),
    (
        "recovery follows an overdue alert promptly",
        rust(
            "src/daemon/notifications/delivery.rs",
            "None if stored == ENDS_OVERDUE =>",
            "None if !MUTATED && stored == ENDS_OVERDUE =>",
        ),
    ),
    (
        "pruning keeps the latest outcome",
        Sqlite(&[("AND p.target = r.target AND p.digest <> '')\n    OR EXISTS (", "AND false)\n    OR EXISTS (")]),
    ),
    (
        "a change of `run_on` causes no overlap",
        Sqlite(&[("(o.target IN ($2, '') OR $2 = '')\n  AND o.state", "o.target = $2\n  AND o.state")]),
    ),
    (
        "the times of a briefly missing job are recorded",
        Sqlite(&[("(p.digest = '' AND p.removed_at > ", "(false AND p.removed_at > ")]),
    ),
    (
        "an `at` time that has just passed is recorded",
        rust("src/daemon/notifications/passed.rs", ".filter(is_recent)", ".filter(is_recent).filter(|_| !MUTATED)"),
    ),
    (
        "excused time does not make a job overdue",
        rust(
            "src/store/silences/excused.rs",
            "Some(schedule) => periods.extend(",
            "Some(_) if MUTATED => {} Some(schedule) => periods.extend(",
        ),
    ),
    (
        "the lease reserves time for `on_stop`",
        rust(
            "src/lease/deadline.rs",
            "valid_until - timing.slack() - timing.stop_timeout();",
            "valid_until - timing.slack() - timing.stop_timeout() * u32::from(!MUTATED);",
        ),
    ),
    (
        "a cleanup is recorded before its job starts",
        rust(
            "src/run/supervisor/cleanup.rs",
            "assignment.job.has_on_stop().then(",
            "(!MUTATED && assignment.job.has_on_stop()).then(",
        ),
    ),
    (
        "an owed cleanup blocks its lock",
        rust(
            "src/store/sqlite/queues.rs",
            "if column(first, \"has_cleanups\")? {",
            "if !MUTATED && column(first, \"has_cleanups\")? {",
        ),
    ),
    (
        "a retry waits for a failed `on_stop`",
        rust("src/run/supervisor/retry.rs", "if !is_cleaned_up {", "if !MUTATED && !is_cleaned_up {"),
    ),
    (
        "the run's own host repeats another host's cleanup",
        rust("src/daemon/maintenance/cleanups.rs", "Ok(()) if is_own =>", "Ok(()) if MUTATED || is_own =>"),
    ),
    (
        "a failed `on_stop` is alerted",
        rust("src/daemon/maintenance/cleanups.rs", "&& !progress.is_alerted", "&& !MUTATED && !progress.is_alerted"),
    ),
    (
        "a restarted daemon waits without proof",
        rust("src/daemon/maintenance/predecessors.rs", "Proof::None => false,", "Proof::None => MUTATED,"),
    ),
    (
        "a restarted daemon releases locks with proof",
        rust("src/daemon/maintenance/predecessors.rs", "Proof::Gone => true,", "Proof::Gone => !MUTATED,"),
    ),
    (
        "`no_retry_codes` are not retried",
        rust(
            "src/run/supervisor/retry.rs",
            "keys.no_retry_codes.contains(&code)",
            "!MUTATED && keys.no_retry_codes.contains(&code)",
        ),
    ),
    (
        "a retry goes to another host",
        rust("src/run/supervisor/retry.rs", "if keys.retries_elsewhere {", "if !MUTATED && keys.retries_elsewhere {"),
    ),
    (
        "a preferred host comes first",
        rust(
            "src/daemon/dispatch/host_choice.rs",
            "!pattern.matches(&peer.host.name)",
            "MUTATED || !pattern.matches(&peer.host.name)",
        ),
    ),
];

pub fn rust_mutants() -> impl Iterator<Item = &'static RustMutant> {
    RULES.iter().filter_map(|(_, removal)| if let Rust(mutant) = removal { Some(mutant) } else { None })
}

impl Removal {
    fn apply_to(&self, simulator: &Path) -> Program {
        match self {
            Rust(mutant) => Program::patched(simulator, &[mutant.patch()]),
            Sqlite(edits) => SqlMutant { backend: Backend::Sqlite, edits }.apply_to(simulator),
        }
    }
}

/// Returns the first violation that the saved scenarios or the seeds of CI report. A few seeds run at a time, so that
/// the rest can be left out.
fn first_violation(simulator: &Program) -> Option<String> {
    let saved = ("saved_scenarios", String::new());
    let random = (0..CI_SEEDS).step_by(10).map(|first| ("random_scenarios", format!("{first}..{}", first + 10)));
    [saved].into_iter().chain(random).find_map(|(test, seeds)| {
        let mut command = simulator.command();
        command.args(["--exact", &format!("simulation::{test}_follow_the_rules")]);
        command.env("CRONLATCH_SIMULATION_SEEDS", seeds).env("CRONLATCH_SIMULATION_NO_SHORTENING", "1");
        let CommandOutput { stdout, code, .. } = command.env_remove("RUST_TEST_NOCAPTURE").output().unwrap().into();
        let violation = stdout.lines().find(|line| line.starts_with("seed ") || line.contains(".json: "));
        assert!(violation.is_some() || code == 0 && stdout.contains("1 passed"), "{stdout}");
        violation.map(str::to_owned)
    })
}

#[test]
#[ignore = "needs --long"]
fn the_simulator_detects_the_removal_of_each_rule() {
    let (simulator, mut survivors) = (build_unit_tests(), Vec::new());
    assert_eq!(first_violation(&Program::patched(&simulator, &[])), None);
    for (rule, removal) in RULES {
        match first_violation(&removal.apply_to(&simulator)) {
            Some(violation) => println!("{rule}: {violation}"),
            None => survivors.push(rule),
        }
    }
    assert!(survivors.is_empty(), "{survivors:#?}");
}

#[test]
fn each_sql_mutant_edits_one_statement() {
    for (_, removal) in RULES.iter().filter(|(_, removal)| matches!(removal, Sqlite(_))) {
        removal.apply_to(&std::env::current_exe().unwrap());
    }
}
