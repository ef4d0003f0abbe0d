//! Checks that the chaos self-test detects mutants, and that the unmutated binary passes the same self-test.
#![allow(clippy::print_stderr)]

use std::collections::BTreeMap;
use std::fs;
use std::sync::{Arc, Mutex, OnceLock};

use cronlatch::selftest::Rule;

use super::program::Program;
use super::rust::{self, RustMutant};
use super::sql::{Backend, SqlMutant};
use super::{postgres, sqlite};
use crate::support::daemon::binary;
use crate::support::database::Database;
use crate::support::output::CommandOutput;
use crate::support::scratch::{CleanupSignal, Scratch};

/// Generates a test for each mutant, which names the guarantee that must be violated. Others may be violated too.
macro_rules! mutants {
    ($($name:ident: $mutant:expr => $guarantee:ident,)+) => {
        $(#[test]
        #[ignore = "needs --long, PostgreSQL and Python"]
        fn $name() {
            assert_detected(&$mutant, Rule::$guarantee);
        })+
    };
}

mutants! {
    postgres_locks_expire_early: postgres::LOCKS_EXPIRE_EARLY => NotTooEarly,
    postgres_claims_do_not_deduplicate_triggers: postgres::CLAIMS_DO_NOT_DEDUPLICATE => StartedOnce,
    postgres_finishing_releases_the_lock_of_another_owner: postgres::FINISHING_RELEASES_ANY_LOCK => NoOverlap,
    postgres_a_batch_does_not_deduplicate_triggers: postgres::BATCHES_DO_NOT_DEDUPLICATE => StartedOnce,
    sqlite_a_claim_ignores_the_holder_of_its_lock: sqlite::CLAIMS_IGNORE_THE_HOLDER => NoOverlap,
    sqlite_finishing_keeps_the_lock: sqlite::FINISHING_KEEPS_THE_LOCK => AllIsClosed,
    sqlite_a_batch_grants_a_held_lock: sqlite::BATCHES_GRANT_HELD_LOCKS => NoOverlap,
    sqlite_a_batch_does_not_deduplicate_triggers: sqlite::BATCHES_DO_NOT_DEDUPLICATE => StartedOnce,
    a_run_ends_when_its_main_process_exits: rust::RUN_ENDS_WITH_MAIN_PROCESS => NoOverlap,
    runs_of_dead_hosts_are_not_recovered: rust::NO_RECOVERY => AllIsClosed,
    missed_triggers_are_not_scanned_for: rust::NO_CATCH_UP_SCAN => NothingLost,
    failed_runs_are_recorded_as_succeeded: rust::FAILURES_SUCCEED => RowsAreTrue,
}

/// The self-test sees this only if it happens to suspend a daemon for longer than the TTL during a long job. A process
/// test always does so.
#[test]
#[ignore = "needs --long, PostgreSQL and Python"]
fn the_shim_has_no_lease_deadline() {
    let case = "daemon::process_trees::a_stopped_daemon_loses_its_job_and_overwrites_no_successor_on_sqlite";
    let output = rust::NO_LEASE_DEADLINE.build().run_process_test(case);
    assert!(output.contains("runs overlapped") && output.contains("0 passed; 1 failed"), "{output}");
}

/// Seeds and durations. The self-test reports only at its end, so a short one comes first. Each seed injects different
/// faults, and a rule may matter for only one of them.
const ROUNDS: [(u32, &str); 6] = [(1, "30s"), (2, "1m"), (3, "2m"), (4, "2m"), (5, "2m"), (6, "2m")];

trait Mutant {
    fn program(&self) -> Program;
    fn backends(&self) -> Vec<Backend>;
}

impl Mutant for SqlMutant {
    fn program(&self) -> Program {
        self.apply_to(binary())
    }

    fn backends(&self) -> Vec<Backend> {
        vec![self.backend]
    }
}

impl Mutant for RustMutant {
    fn program(&self) -> Program {
        self.build()
    }

    /// SQLite fails differently from PostgreSQL, because all hosts stall at once.
    fn backends(&self) -> Vec<Backend> {
        vec![Backend::Postgres, Backend::Sqlite]
    }
}

/// Runs the rounds until one detects the mutant.
fn assert_detected(mutant: &impl Mutant, guarantee: Rule) {
    let program = mutant.program();
    for (seed, duration) in ROUNDS {
        for backend in mutant.backends() {
            let trial = Trial { backend, seed, duration };
            let report = trial.run(&program);
            if is_violated(&report, guarantee) {
                let control = trial.control();
                assert!(!is_violated(&control, guarantee), "{trial:?} also fails without the mutant:\n{control}");
                return eprintln!("{}: detected by {trial:?}", std::thread::current().name().unwrap_or_default());
            }
            eprintln!("not detected by {trial:?}:\n{report}");
        }
    }
    panic!("no self-test reported a violation of: {}", guarantee.describe());
}

/// Reads the table of guarantees, because the list below it shows only the first violations.
fn is_violated(report: &str, guarantee: Rule) -> bool {
    let result = report.lines().find_map(|line| line.strip_prefix(guarantee.describe()));
    result.unwrap_or_else(|| panic!("the self-test reached no verdict:\n{report}")).contains("FAILED")
}

/// One run of the self-test.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Trial {
    backend: Backend,
    seed: u32,
    duration: &'static str,
}

impl Trial {
    /// Returns the self-test's report, followed by its progress messages.
    fn run(self, program: &Program) -> String {
        let scratch = Scratch::new("mutant", CleanupSignal::Kill);
        let database = match self.backend {
            Backend::Postgres => Database::empty_postgres(),
            Backend::Sqlite => Database::empty_sqlite_in(scratch.path()),
        };
        let config = scratch.path().join("cronlatch.toml");
        fs::write(&config, format!("[database]\nurl = {:?}\n", database.url())).unwrap();
        let mut command = program.command();
        command.args(["selftest", "--chaos", "--for", self.duration, "--seed", &self.seed.to_string(), "--config"]);
        command.arg(config).env("TMPDIR", scratch.path());
        let CommandOutput { stdout, stderr, .. } = command.output().unwrap().into();
        stdout + &stderr
    }

    /// Returns the report of the unmutated binary. All mutants share one run of each trial.
    fn control(self) -> String {
        static REPORTS: Mutex<BTreeMap<Trial, Arc<OnceLock<String>>>> = Mutex::new(BTreeMap::new());
        let report = REPORTS.lock().unwrap().entry(self).or_default().clone();
        report.get_or_init(|| self.run(&Program::patched(binary().as_ref(), &[]))).clone()
    }
}
