//! `kill -9` of the daemon that holds a lock while its job runs.

use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};

use crate::daemon::jobs::{first_run_ignores_term, run_of, short, wait_for_beat};
use crate::support::daemon::Daemon;
use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;
use crate::support::ledger::Mark;
use crate::support::machine::is_alive;
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule, once_in};
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some};

/// How soon a job dies with its daemon, even on a loaded machine. Its lease would expire later than this.
const KILL_BOUND: Duration = Duration::from_secs(5);

#[test]
#[ignore = "needs PostgreSQL"]
fn a_killed_daemons_lock_is_taken_over_only_after_its_ttl() {
    let fleet = Fleet::new();
    take_over(fleet, &Database::postgres());
}

#[test]
fn a_killed_daemons_lock_is_taken_over_only_after_its_ttl_on_sqlite() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    take_over(fleet, &database);
}

fn take_over(mut fleet: Fleet, database: &Database) {
    let schedule =
        Schedule::new(&fleet, database).job("job", EVERY_SECOND, &first_run_ignores_term(&fleet, "job"), &[]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    let held = wait_for_beat(&fleet, "job");

    fleet[&*held.host].kill9();
    let killed_at = Utc::now();
    let row = database.lock("job:job").unwrap();
    assert_eq!((row.token, row.is_released), (held.token, false));
    eventually("the job has died with its daemon", KILL_BOUND, || !is_alive(held.pid));
    // A renewal may have been in flight when the daemon died.
    let renewed = database.lock("job:job").filter(|lock| lock.token == held.token && !lock.is_released);
    let expires_at = renewed.map_or(row.expires_at, |lock| lock.expires_at);

    let next = database.wait_for_run("job", "after the takeover", |run| run.token > Some(held.token));
    let taken_at = next.claimed_at.unwrap();
    assert!(taken_at >= expires_at, "taken at {taken_at}, but it was held until {expires_at}");
    let bound = schedule.ttl() + 2 * schedule.heartbeat() + Duration::from_secs(1) + WAIT_TIMEOUT / 10;
    let took = taken_at - killed_at;
    assert!(took <= TimeDelta::from_std(bound).unwrap(), "taken over {took} after the kill");

    let lost = database.wait_for_run("job", "is lost", |run| run.state == "lost");
    assert_eq!((&lost.id, lost.reason.as_deref()), (&held.run, Some("lease_expired")));
    assert!(lost.finished_at.unwrap() >= expires_at, "lost before its lock had expired: {lost:#?}");
    // The lock can expire between the moment at which a claim finds it held and the record of the skip.
    let began_at = |run: &Run| run.row["created_at"].as_str().unwrap().parse::<DateTime<Utc>>().unwrap();
    let is_late = |run: &Run| run.blocked_by.as_ref() == Some(&held.run) && began_at(run) > expires_at;
    let late: Vec<_> = database.runs_of("job").into_iter().filter(is_late).collect();
    assert!(late.is_empty(), "blocked by a lock that expired at {expires_at}: {late:#?}");
    let attempts = attempts_of(database, &lost);
    assert_eq!(attempts.len(), 1, "the run must not be rerun: {attempts:#?}");
    let survivor = if held.host == "a" { "b" } else { "a" };
    let event = fleet[survivor].wait_for_event("run.lost", |event| event["run"] == lost.id.as_str());
    assert_eq!((&event["holder_host"], &event["rerun"]), (&held.host.as_str().into(), &serde_json::Value::Null));

    fleet[survivor].signal(rustix::process::Signal::TERM);
    assert!(fleet[survivor].wait_exit(WAIT_TIMEOUT).success());
    fleet.ledger().read().assert_locks_held();
    fleet.ledger().read().assert_each_trigger_ran_once();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_lost_run_is_rerun_on_another_host_up_to_max_reruns() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    // Attempts of the first trigger run until killed. Other triggers exit at once.
    let line = format!(
        "{}; mark start; if mkdir first 2>/dev/null || test $CRONLATCH_ATTEMPT != 1; then endure; fi; mark end",
        fleet.ledger().prelude()
    );
    let keys = ["on_crash = \"rerun\"", "max_reruns = 1"];
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, &line, &keys);
    fleet.start(&["a", "b", "c"], |host| schedule.on(host));

    let first = wait_for_beat(&fleet, "job");
    fleet[&*first.host].kill9();
    let expires_at = database.lock("job:job").unwrap().expires_at;
    let again = || fleet.ledger().read().marked(Mark::Beat).find(|entry| entry.attempt == "2").cloned();
    let second = eventually_some("the second attempt beats", WAIT_TIMEOUT, again);
    let rerun = run_of(&database, &second);
    assert_eq!((rerun.scheduled_at, rerun.trigger.as_str()), (run_of(&database, &first).scheduled_at, "rerun"));
    assert_ne!(first.host, second.host);
    assert!(second.token > first.token);
    assert!(rerun.claimed_at.unwrap() >= expires_at, "run again before {expires_at}: {rerun:#?}");

    fleet[&*second.host].kill9();
    let lost = |run: &Run| run.attempt == 2 && run.state == "lost";
    let lost = database.wait_for_run("job", "lost again", lost);
    let attempts = attempts_of(&database, &lost);
    assert_eq!(attempts.len(), 2, "max_reruns is 1: {attempts:#?}");
    let logs_limit = |daemon: &Daemon| {
        let logged = daemon.log().events("run.lost").into_iter().find(|event| event["run"] == lost.id.as_str())?;
        logged["message"]
            .as_str()
            .map(|text| text.contains("It will not be rerun, because `max_reruns` (1) was reached"))
    };
    assert!(eventually_some("the loss is logged", WAIT_TIMEOUT, || fleet.daemons().find_map(logs_limit)));
    assert!(attempts.iter().all(|run| run.state == "lost"), "{attempts:#?}");
    database.wait_for_run("job", "of a later trigger", |run| run.scheduled_at > lost.finished_at.unwrap());
    fleet.ledger().read().assert_locks_held();
}

/// Returns all attempts of the run's trigger.
fn attempts_of(database: &Database, run: &Run) -> Vec<Run> {
    database.runs_of(&run.job).into_iter().filter(|other| other.scheduled_at == run.scheduled_at).collect()
}

#[test]
#[ignore = "needs PostgreSQL"]
fn every_trigger_runs_although_the_highest_ranked_hosts_just_died() {
    const HOSTS: [&str; 7] = ["a", "b", "c", "d", "e", "f", "g"];
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    // Dead hosts count as alive for 30 seconds.
    let schedule = Schedule::new(&fleet, &database).timing(40_000, 10_000, 2_000).job("idle", NEVER, "true", &[]);
    fleet.start(&HOSTS, |host| schedule.on(host));
    fleet.wait_until_up();
    let count_refreshed = "SELECT count(*)::text FROM hosts WHERE seen_at > (SELECT max(started_at) FROM hosts)";
    eventually("every host has seen all the others", WAIT_TIMEOUT, || database.query(count_refreshed)[0] == "7");
    let (survivors, dead) = HOSTS.split_at(2);
    dead.iter().for_each(|host| fleet[*host].kill9());

    let (once, at) = once_in(Duration::from_secs(3));
    let names: Vec<_> = (0..12).map(|job| format!("job-{job}")).collect();
    let add = |schedule: Schedule, name: &String| schedule.job(name, &once, &short(&fleet), &["catch_up = \"none\""]);
    let schedule = names.iter().fold(schedule, add);
    for host in survivors {
        fleet.configure(host, &schedule.on(host));
        fleet[*host].signal(rustix::process::Signal::HUP);
    }
    for name in &names {
        let run = database.wait_for_run(name, "is run", |run| run.state == "succeeded");
        assert_eq!(run.scheduled_at, at);
    }
    fleet.ledger().read().assert_each_trigger_ran_once();
}
