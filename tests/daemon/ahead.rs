//! Triggers are claimed ahead of their instants, and run at them.

use crate::daemon::jobs::short;
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::tables::{Database, instant};
use crate::support::wait::{PATIENCE, eventually};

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

#[test]
fn of_many_jobs_at_one_instant_the_first_is_claimed_so_early_that_the_last_may_be_in_time() {
    let (mut fleet, database) = (Fleet::new(), Database::postgres());
    let mut schedule = Schedule::new(&fleet, &database);
    for job in 0..300 {
        schedule = schedule.table(&format!("job-{job}"), "*/4 * * * * *", &["command = [\"true\"]"]);
    }
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    let earliest = "SELECT coalesce(max(extract(epoch FROM scheduled_at - claimed_at)), 0)::text FROM runs";
    // A machine that stands still claims later.
    eventually("a claim is made sooner than that of one job", PATIENCE, || {
        database.query(earliest)[0].parse::<f64>().is_ok_and(|ahead| ahead > 0.15)
    });
}

#[test]
fn a_host_that_has_many_jobs_at_an_instant_leaves_others_their_share_of_those_that_they_have_in_common() {
    const INSTANTS: &str = "*/5 * * * * *";
    let (mut fleet, database) = (Fleet::new(), Database::postgres());
    let mut schedule = Schedule::new(&fleet, &database);
    // They hurry its claims by half a second, twice the time that it leaves to those that go first.
    for job in 0..500 {
        schedule = schedule.table(&format!("own-{job}"), INSTANTS, &["command = [\"true\"]", "hosts = [\"a\"]"]);
    }
    for job in 0..10 {
        schedule = schedule.job(&format!("common-{job}"), INSTANTS, &short(&fleet), &[]);
    }
    // Else they would leave it no room for others.
    let roomy = "[daemon]\nmax_running_jobs = 1000\n";
    fleet.start(&["a", "b"], |host| schedule.on(host).replacen("[daemon]\n", roomy, 1));
    fleet.wait_until_up();
    // The first instant may have come too soon after the start for anything to be early.
    let by_the_other = "SELECT count(*)::text FROM runs WHERE host = 'b' AND state = 'succeeded' \
                        AND scheduled_at > (SELECT min(scheduled_at) FROM runs)";
    eventually("the other host has some of them", PATIENCE, || database.query(by_the_other)[0] != "0");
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
