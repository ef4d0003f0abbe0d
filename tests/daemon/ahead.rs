//! Triggers are claimed ahead of their instants, and run at them.

use crate::daemon::jobs::short;
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::tables::{Database, instant};

#[test]
fn a_trigger_is_claimed_before_its_instant_and_runs_no_sooner_than_then_on_postgres() {
    claimed_ahead(Fleet::new(), &Database::postgres());
}

#[test]
fn a_trigger_is_claimed_before_its_instant_and_runs_no_sooner_than_then_on_sqlite() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    claimed_ahead(fleet, &database);
}

fn claimed_ahead(mut fleet: Fleet, database: &Database) {
    let splayed = ["splay = \"1s\""];
    let schedule = Schedule::new(&fleet, database).job("tick", EVERY_SECOND, &short(&fleet), &[]).job(
        "splayed",
        EVERY_SECOND,
        &short(&fleet),
        &splayed,
    );
    fleet.start(&["a"], |host| schedule.on(host));
    for job in ["tick", "splayed"] {
        let begun = database.wait_for_run(job, "succeeds", |run| run.state == "succeeded");
        database.wait_for_run(job, "is the fifth", |run| {
            run.state == "succeeded" && (run.scheduled_at - begun.scheduled_at).num_seconds() >= 4
        });
    }
    // A machine that stands still claims later.
    database.wait_for_run("tick", "is claimed ahead", |run| run.claimed_at.is_some_and(|at| at < run.scheduled_at));
    for run in ["tick", "splayed"].iter().flat_map(|job| database.runs_of(job)) {
        if let Some(started) = instant(&run.row["started_at"]) {
            assert!(started >= run.scheduled_at, "{run:#?}");
        }
    }
}
