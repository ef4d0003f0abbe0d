//! Triggers are claimed early and start at their scheduled time.

use crate::daemon::jobs::short;
use crate::support::database::{Database, parse_timestamp};
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, Schedule};

#[test]
#[ignore = "needs PostgreSQL"]
fn a_trigger_is_claimed_early_but_does_not_start_early_on_postgres() {
    assert_claimed_early(Fleet::new(), &Database::postgres());
}

#[test]
fn a_trigger_is_claimed_early_but_does_not_start_early_on_sqlite() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    assert_claimed_early(fleet, &database);
}

fn assert_claimed_early(mut fleet: Fleet, database: &Database) {
    let splayed = ["splay = \"1s\""];
    let schedule = Schedule::new(&fleet, database).job("tick", EVERY_SECOND, &short(&fleet), &[]).job(
        "splayed",
        EVERY_SECOND,
        &short(&fleet),
        &splayed,
    );
    fleet.start(&["a"], |host| schedule.on(host));
    for job in ["tick", "splayed"] {
        let first = database.wait_for_run(job, "succeeds", |run| run.state == "succeeded");
        database.wait_for_run(job, "is the fifth", |run| {
            run.state == "succeeded" && (run.scheduled_at - first.scheduled_at).num_seconds() >= 4
        });
    }
    // A stalled machine claims late, so one early claim is enough.
    database.wait_for_run("tick", "is claimed early", |run| run.claimed_at.is_some_and(|at| at < run.scheduled_at));
    for run in ["tick", "splayed"].iter().flat_map(|job| database.runs_of(job)) {
        if let Some(started) = parse_timestamp(&run.row["started_at"]) {
            assert!(started >= run.scheduled_at, "{run:#?}");
        }
    }
}
