//! `after`: jobs that run when others have succeeded.

use std::collections::BTreeSet;

use chrono::{DateTime, Utc};

use crate::daemon::jobs::short;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// Fails when the scheduled second is a multiple of three.
const FAILS_SOMETIMES: &str = "s=${CRONLATCH_SCHEDULED_AT%Z}; s=${s##*:}; s=${s#0}; test $((s % 3)) -ne 0";

fn scheduled_times(database: &Database, job: &str, state: &str) -> BTreeSet<DateTime<Utc>> {
    let runs = database.runs_of(job).into_iter().filter(|run| run.state == state);
    runs.map(|run| run.scheduled_at).collect()
}

#[test]
fn a_downstream_job_runs_once_after_each_success_and_never_after_a_failure() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let extract = format!("{}; mark start; {FAILS_SOMETIMES}", fleet.ledger().prelude());
    let schedule = Schedule::new(&fleet, &database).job("extract", EVERY_SECOND, &extract, &[]).bare(
        "load",
        &short(&fleet),
        &["after = [\"extract\"]"],
    );
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    let enough = || {
        scheduled_times(&database, "load", "succeeded").len() >= 6
            && scheduled_times(&database, "extract", "failed").len() >= 2
    };
    eventually("there were successes and failures", WAIT_TIMEOUT, enough);
    // A draining daemon claims no new triggers, but still claims downstream runs while its last runs finish.
    fleet.drain(WAIT_TIMEOUT);
    fleet.launch("a");
    fleet.wait_until_up();
    let all_followed = || {
        scheduled_times(&database, "load", "succeeded").is_superset(&scheduled_times(&database, "extract", "succeeded"))
    };
    eventually("each success has a downstream run", WAIT_TIMEOUT, all_followed);
    fleet.drain(WAIT_TIMEOUT);
    let failed = scheduled_times(&database, "extract", "failed");
    let downstream = database.runs_of("load");
    assert!(
        downstream.iter().all(|run| run.trigger == "after" && !failed.contains(&run.scheduled_at)),
        "{downstream:#?}"
    );
    let distinct: BTreeSet<_> = downstream.iter().map(|run| run.scheduled_at).collect();
    assert_eq!(distinct.len(), downstream.len(), "one downstream run per trigger");
    fleet.ledger().read().assert_each_trigger_ran_once();
}

#[test]
fn a_job_with_two_upstreams_runs_when_both_succeed_for_the_same_time() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let often_fails = format!("{}; mark start; {FAILS_SOMETIMES}", fleet.ledger().prelude());
    let schedule = Schedule::new(&fleet, &database)
        .job("one", EVERY_SECOND, &short(&fleet), &[])
        .job("two", EVERY_SECOND, &often_fails, &[])
        .bare("both", &short(&fleet), &["after = [\"one\", \"two\"]"]);
    fleet.start(&["a"], |host| schedule.on(host));
    eventually("both have succeeded often", WAIT_TIMEOUT, || {
        scheduled_times(&database, "both", "succeeded").len() >= 5
    });
    fleet.drain(WAIT_TIMEOUT);
    let one = scheduled_times(&database, "one", "succeeded");
    let two = scheduled_times(&database, "two", "succeeded");
    let runs = database.runs_of("both");
    assert!(runs.iter().all(|run| one.contains(&run.scheduled_at) && two.contains(&run.scheduled_at)), "{runs:#?}");
    let both: BTreeSet<_> = one.intersection(&two).copied().collect();
    let made: BTreeSet<_> = runs.iter().map(|run| run.scheduled_at).collect();
    assert_eq!(made, both);
}
