//! One round of a daemon's pruning reaches every job, however much an earlier job has to prune and even if that fails.

use std::fs;

use super::history::History;
use super::{execute, history_before};
use crate::job::JobName;
use crate::operator::history::newest;
use crate::simulation::cluster::{open_options, play_unobserved};
use crate::simulation::scenario::{SECOND, Scenario};
use crate::simulation::search::{Template, block_on, enter_child};
use crate::store::RunFilter;
use crate::store::test_support::{Database, Link};
use crate::trigger::RunState;

/// Long enough for one round, and too short for a second.
const SCENARIO: &str = r#"{"seed": 1, "start": "2027-03-01T10:00:20Z", "hosts": {"a":{}},
 "files": {"history": {"keep_runs":10}, "jobs": {}}, "steps": [{"at":0,"wait":{"lasts":850000}}]}"#;

/// More than two steps' worth of jobs, which sort between `busy` and `manual`.
const MORE_JOBS: &str = "INSERT INTO jobs (name, digest) SELECT 'job-' || n, '' FROM numbers WHERE n <= 120";

#[test]
fn a_round_prunes_every_job_that_it_can() {
    let (left, log) = Template::new().run_child::<[usize; 3]>("simulation::aged::rounds::child", "");
    let [busy, extract, manual] = left.unwrap_or_else(|| panic!("{log}"));
    assert!(busy <= 10, "{busy} of 3,800 successes are left");
    assert!(extract == 600 && manual == 10, "{extract} of 600 and {manual} of 100 runs are left");
    assert!(log.matches("database.pruning_failed").count() == 1 && !log.contains("database.lost"), "{log}");
}

#[test]
#[ignore = "subprocess of another test"]
fn child() {
    let (directory, location, _) = enter_child();
    tracing_subscriber::fmt().with_writer(std::io::stderr).try_init().ok();
    let scenario: Scenario = serde_json::from_str(SCENARIO).unwrap();
    // Recent runs are never pruned, because their triggers could still be claimed.
    let mut history = history_before(&scenario, &location, 100);
    history.end -= 30 * 86_400 * SECOND;
    block_on(execute(&location, &format!("{}; {MORE_JOBS}; {}", history.script(), refuse_to_prune_extract(&history))));
    play_unobserved(scenario, location.clone(), &directory);
    let link = Link { is_instant: true, ..Link::default() };
    let store = Database::default().open(&open_options(location), link.into());
    let left = ["busy", "extract", "manual"].map(|job| {
        let filter = RunFilter { job: JobName::new(job).ok(), state: Some(RunState::Succeeded), ..newest(10_000) };
        block_on(store.history(&filter)).unwrap().len()
    });
    fs::write(directory.join("report.json"), serde_json::to_vec(&left).unwrap()).unwrap();
}

fn refuse_to_prune_extract(history: &History) -> &'static str {
    if history.is_postgres {
        "CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE query_canceled; END'; \
         CREATE TRIGGER refuse BEFORE DELETE ON runs FOR EACH ROW WHEN (OLD.job = 'extract') EXECUTE FUNCTION refuse()"
    } else {
        "CREATE TRIGGER refuse BEFORE DELETE ON runs WHEN OLD.job = 'extract' BEGIN SELECT RAISE(ABORT, 'no'); END"
    }
}
