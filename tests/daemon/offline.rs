//! Offline runs (`when_unreachable = "run"`), and how they are recorded when the database is reachable again.

use std::fs;

use chrono::{DateTime, TimeDelta, Utc};
use cronlatch::clock::BootInstant;
use rustix::fs::{FlockOperation, flock};
use rustix::process::Signal;
use serde_json::Value;

use crate::daemon::accounting::wait_until_accounted;
use crate::daemon::jobs::{first_run_holds, run_of, short, wait_for_beat};
use crate::daemon::upgrade::{launch, upgrade};
use crate::support::cli::run_cli;
use crate::support::database::{Database, Run, parse_timestamp};
use crate::support::fleet::Fleet;
use crate::support::ledger::{Entry, Mark};
use crate::support::postgres::Cluster;
use crate::support::proxy::{Mode, Proxy};
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some};

const OFFLINE: [&str; 2] = ["run_on = \"every\"", "when_unreachable = \"run\""];

/// Returns the start entries of offline runs, which have negative tokens.
fn offline_starts(fleet: &Fleet) -> Vec<Entry> {
    let entries = fleet.ledger().read();
    entries.marked(Mark::Start).filter(|entry| entry.token < 0).cloned().collect()
}

fn scheduled_time(entry: &Entry) -> DateTime<Utc> {
    entry.scheduled_at.parse().unwrap()
}

/// How long after its scheduled time the run started.
fn lateness(entry: &Entry) -> TimeDelta {
    Utc::now() - (BootInstant::now().since_boot() - entry.at) - scheduled_time(entry)
}

/// A job whose first offline run continues until it is killed. Other runs exit at once.
fn first_offline_run_holds(fleet: &Fleet) -> String {
    let holds = "trap '' TERM; while :; do mark beat; sleep 0.02; done";
    format!(
        "{}; mark start; if [ $CRONLATCH_FENCING_TOKEN -lt 0 ] && mkdir alone 2>/dev/null; then {holds}; fi; mark end",
        fleet.ledger().prelude()
    )
}

/// Waits until every offline run has a final row. A lease from before the outage can delay that until it expires,
/// and a daemon that stops sooner leaves the records to its successor.
#[track_caller]
fn wait_until_recorded(fleet: &Fleet, database: &Database) {
    eventually("all offline runs are recorded", WAIT_TIMEOUT, || {
        let rows = database.runs();
        offline_starts(fleet).iter().all(|entry| rows.iter().any(|run| run.id == entry.run && run.is_final()))
    });
}

/// Asserts that each trigger ran once, without overlap, and has one row. The row of an offline run must be final and
/// have a token from the database.
#[track_caller]
fn assert_recorded(fleet: &Fleet, database: &Database) {
    let entries = fleet.ledger().read();
    entries.assert_each_trigger_ran_once();
    assert!(entries.overlaps_per_lock().is_empty(), "{:#?}", entries.overlaps_per_lock());
    let rows = database.runs();
    for entry in entries.marked(Mark::Start) {
        let matching: Vec<&Run> = rows.iter().filter(|run| run.id == entry.run).collect();
        let [run] = matching[..] else { panic!("{entry:?} has these rows: {matching:#?}") };
        let is_recorded = entry.token > 0 || run.is_final() && run.token > Some(0);
        assert!(is_recorded && run.attempt == 1, "{entry:?}: {run:#?}");
    }
}

#[test]
#[ignore = "needs PostgreSQL"]
fn offline_runs_happen_once_per_trigger_and_are_recorded_after_the_outage() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let proxy = Proxy::to_port(Cluster::shared().port());
    let schedule = Schedule::new(&fleet, &database)
        .url(proxy.url(database.url()))
        .job("rotate", EVERY_SECOND, &short(&fleet), &OFFLINE)
        .job("tick", EVERY_SECOND, &short(&fleet), &["run_on = \"every\""]);
    fleet.start(&["a"], |host| schedule.on(host));
    database.wait_for_run("rotate", "ends", |run| run.state == "succeeded");
    proxy.set(Mode::Reset);
    eventually("offline runs start", WAIT_TIMEOUT, || offline_starts(&fleet).len() >= 4);
    proxy.set(Mode::Ok);
    let offline = offline_starts(&fleet);
    assert!(offline.iter().all(|entry| entry.job == "rotate"), "{offline:#?}");
    let run = database.wait_for_run("rotate", "is recorded", |run| run.id == offline[0].run && run.is_final());
    assert_eq!((run.state.as_str(), run.exit_code, run.trigger.as_str()), ("succeeded", Some(0), "schedule"));
    let last = scheduled_time(offline.last().unwrap());
    let next = database.wait_for_run("rotate", "runs normally again", |run| run.scheduled_at > last && run.is_final());
    wait_until_accounted(&database, "rotate", next.scheduled_at);
    let why = || run_cli(&fleet.config_path("a"), &["why", "rotate", &offline[1].scheduled_at]);
    eventually("`why` reports the outage", WAIT_TIMEOUT, || {
        why().stdout.contains("while the database was unreachable")
    });
    wait_until_recorded(&fleet, &database);
    fleet.drain(WAIT_TIMEOUT);
    assert_recorded(&fleet, &database);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn an_active_offline_run_is_adopted_and_the_triggers_it_blocked_are_recorded() {
    let fleet = Fleet::new();
    let database = Database::postgres();
    let proxy = Proxy::to_port(Cluster::shared().port());
    let schedule = Schedule::new(&fleet, &database).url(proxy.url(database.url()));
    let schedule = schedule.job("long", EVERY_SECOND, &first_offline_run_holds(&fleet), &OFFLINE);
    let mut a = launch(&fleet, "a", &schedule.on("a"));
    database.wait_for_run("long", "ends", |run| run.state == "succeeded");
    proxy.set(Mode::Reset);
    let holder = eventually_some("a run starts offline", WAIT_TIMEOUT, || offline_starts(&fleet).into_iter().next());
    // On a busy machine, a run from before the outage can block a trigger too.
    let is_later = |event: &Value| parse_timestamp(&event["scheduled_at"]) > Some(scheduled_time(&holder));
    let skip_event = a.wait_for_event("run.skipped", |event| event["reason"] == "lock_held" && is_later(event));
    // No lease from before the outage would have let it run this long.
    let beats = || fleet.ledger().read().of_run(&holder.run).last().unwrap().at - holder.at;
    eventually("the run outlives a lease", WAIT_TIMEOUT, || beats() > schedule.ttl());
    proxy.set(Mode::Ok);
    let run = database.wait_for_run("long", "is adopted", |run| run.id == holder.run && run.state == "running");
    assert!(database.lock("job:long@a").is_some_and(|lock| Some(lock.token) == run.token && !lock.is_released));
    let skipped = database.wait_for_run("long", "is skipped", |run| skip_event["run"] == run.id.as_str());
    assert_eq!((skipped.state.as_str(), skipped.reason.as_deref()), ("skipped", Some("lock_held")));
    assert_eq!(skipped.blocked_by.as_ref(), Some(&run.id));
    assert_eq!(upgrade(&fleet, &a)["runs"], 1, "the upgraded daemon inherits the run");
    let cancelled = run_cli(&fleet.config_path("a"), &["cancel", "long", "--reason", "enough"]);
    assert_eq!(cancelled.code, 0, "{cancelled:?}");
    let run = database.wait_for_run("long", "is cancelled", |run| run.id == holder.run && run.is_final());
    assert_eq!(run.state, "cancelled", "{run:#?}");
    a.signal(Signal::TERM);
    assert!(a.wait_exit(WAIT_TIMEOUT).success());
    assert_recorded(&fleet, &database);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_restarted_daemon_continues_offline_and_records_its_predecessors_runs() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let proxy = Proxy::to_port(Cluster::shared().port());
    // The killed daemon's job survives for longer than the next daemon takes to start.
    let schedule = Schedule::new(&fleet, &database).url(proxy.url(database.url())).timing(12_000, 2_000, 4_500);
    let schedule = schedule.job("long", EVERY_SECOND, &first_offline_run_holds(&fleet), &OFFLINE);
    let schedule = schedule.job("rotate", EVERY_SECOND, &short(&fleet), &OFFLINE);
    fleet.start(&["a"], |host| schedule.on(host));
    database.wait_for_run("long", "ends", |run| run.state == "succeeded");
    proxy.set(Mode::Reset);
    let killed = eventually_some("both jobs have started offline", WAIT_TIMEOUT, || {
        let offline = offline_starts(&fleet);
        let rotate_started = offline.iter().any(|entry| entry.job == "rotate");
        fleet.ledger().read().marked(Mark::Beat).find(|entry| rotate_started && entry.token < 0).cloned()
    });
    fleet["a"].kill9();
    let before = offline_starts(&fleet).len();
    fleet.launch("a");
    eventually("the new daemon runs jobs without ever reaching the database", WAIT_TIMEOUT, || {
        offline_starts(&fleet)[before..].iter().filter(|entry| entry.job == "long").count() >= 2
    });
    // At least one run must be punctual, however busy the machine is.
    eventually("a run starts on time", WAIT_TIMEOUT, || {
        offline_starts(&fleet)[before..].iter().any(|entry| lateness(entry) < TimeDelta::milliseconds(500))
    });
    assert!(fleet["a"].log().events("daemon.started").is_empty());
    proxy.set(Mode::Ok);
    let run = database.wait_for_run("long", "is recorded", |run| run.id == killed.run && run.is_final());
    assert_eq!((run.state.as_str(), run.reason.as_deref()), ("lost", Some("not_seen_out")));
    fleet["a"].wait_for_event("daemon.started", |_| true);
    let last = scheduled_time(offline_starts(&fleet).last().unwrap());
    database.wait_for_run("rotate", "runs normally again", |run| run.scheduled_at > last && run.is_final());
    wait_until_recorded(&fleet, &database);
    fleet.drain(WAIT_TIMEOUT);
    assert_recorded(&fleet, &database);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_daemon_that_has_never_reached_the_database_applies_each_reload_at_its_own_time() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let proxy = Proxy::to_port(Cluster::shared().port());
    let config = |offline_job: &str, edited: &str| {
        let schedule = Schedule::new(&fleet, &database).url(proxy.url(database.url()));
        schedule.job(offline_job, EVERY_SECOND, &short(&fleet), &OFFLINE).job("edited", edited, "true", &[])
    };
    let before = config("removed", EVERY_SECOND).on("a");
    let first = config("added", NEVER).on("a");
    let second = config("added", NEVER).job("unrelated", NEVER, "true", &[]).on("a");
    fleet.start(&["a"], |_| before.clone());
    database.wait_for_run("edited", "ends", |run| run.state == "succeeded");
    fleet.drain(WAIT_TIMEOUT);
    proxy.set(Mode::Reset);
    fleet.launch("a");
    eventually("offline runs start", WAIT_TIMEOUT, || offline_starts(&fleet).len() >= 2);

    fleet.configure("a", &first);
    fleet["a"].signal(Signal::HUP);
    let count_added = |fleet: &Fleet| offline_starts(fleet).iter().filter(|it| it.job == "added").count();
    eventually("the first reload applies", WAIT_TIMEOUT, || count_added(&fleet) >= 5);
    fleet.configure("a", &second);
    fleet["a"].signal(Signal::HUP);

    let times_of =
        |job: &str| Vec::from_iter(offline_starts(&fleet).iter().filter(|it| it.job == job).map(scheduled_time));
    // The first scan for missed times leaves out the last five seconds, and must still reach beyond the reload.
    eventually("the added job runs offline", WAIT_TIMEOUT, || count_added(&fleet) >= 10);
    assert_eq!(fleet["a"].log().events("daemon.reloaded").len(), 2);
    assert!(times_of("removed").iter().max() <= times_of("added").iter().min());
    assert!(fleet["a"].log().events("daemon.started").is_empty());
    proxy.set(Mode::Ok);
    fleet["a"].wait_for_event("daemon.started", |_| true);
    let last = scheduled_time(offline_starts(&fleet).last().unwrap());
    database.wait_for_run("added", "runs normally", |run| run.scheduled_at > last && run.is_final());
    let missed_until = eventually_some("the times before the edit are recorded", WAIT_TIMEOUT, || {
        let ranges = database.missed_ranges("edited");
        ranges.iter().filter(|range| range.reason == "edited").map(|range| range.to).max()
    });
    assert!(missed_until <= times_of("added")[1], "the edit applies from its own reload on: {missed_until}");
    wait_until_recorded(&fleet, &database);
    fleet.drain(WAIT_TIMEOUT);
    assert_recorded(&fleet, &database);
}

#[test]
fn jobs_run_offline_behind_a_stalled_sqlite_writer() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("rotate", EVERY_SECOND, &short(&fleet), &OFFLINE);
    fleet.start(&["a"], |host| schedule.on(host));
    database.wait_for_run("rotate", "ends", |run| run.state == "succeeded");
    let gate = fs::File::open(fleet.folder().join("cronlatch.db-gate")).unwrap();
    flock(&gate, FlockOperation::LockExclusive).unwrap();
    eventually("offline runs start", WAIT_TIMEOUT, || offline_starts(&fleet).len() >= 2);
    let offline = offline_starts(&fleet);
    drop(gate);
    for entry in &offline {
        let run = database.wait_for_run("rotate", "is recorded", |run| run.id == entry.run && run.is_final());
        assert_eq!(run.state, "succeeded", "{run:#?}");
    }
    wait_until_recorded(&fleet, &database);
    fleet.drain(WAIT_TIMEOUT);
    assert_recorded(&fleet, &database);
}

/// The reload cannot be registered, which otherwise holds the job's triggers back.
#[test]
fn a_job_that_is_added_behind_a_stalled_sqlite_writer_runs_offline() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("other", EVERY_SECOND, "true", &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    database.wait_for_run("other", "ends", |run| run.state == "succeeded");
    let gate = database.hold_writers();
    fleet.configure("a", &schedule.job("rotate", EVERY_SECOND, &short(&fleet), &OFFLINE).on("a"));
    fleet["a"].signal(Signal::HUP);
    eventually("an offline run starts", WAIT_TIMEOUT, || !offline_starts(&fleet).is_empty());
    drop(gate);
    wait_until_recorded(&fleet, &database);
    fleet.drain(WAIT_TIMEOUT);
    assert_recorded(&fleet, &database);
}

/// The test holds the host locks, as a run that has outlived its lease does.
#[test]
fn a_held_host_lock_skips_only_a_trigger_that_cannot_be_owed() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let config = |fleet: &Fleet, catch_up: &str| {
        let schedule = Schedule::new(fleet, &database).slow_heartbeat().job("plain", EVERY_SECOND, "true", &OFFLINE);
        let keys = [OFFLINE[0], OFFLINE[1], "start_deadline = \"10m\"", &format!("catch_up = \"{catch_up}\"")];
        schedule.job("backlog", EVERY_SECOND, "true", &keys).on("a")
    };
    fleet.configure("a", &config(&fleet, "all"));
    fleet.launch("a");
    for job in ["plain", "backlog"] {
        database.wait_for_run(job, "ends", |run| run.state == "succeeded");
    }
    let files = fs::read_dir(fleet.config_path("a").with_file_name("state-a/host-locks")).unwrap();
    let locks = Vec::from_iter(files.map(|file| fs::File::open(file.unwrap().path()).unwrap()));
    locks.iter().for_each(|lock| flock(lock, FlockOperation::LockExclusive).unwrap());

    // Only a run that was granted its lock has a token.
    let is_skipped_by_host = |run: &Run| run.state == "skipped" && run.token.is_some();
    database.wait_for_run("plain", "is skipped", is_skipped_by_host);
    let is_requeued = |event: &serde_json::Value| event["job"] == "backlog" && event["reason"] == "offline_run";
    let requeued = fleet["a"].wait_for_event("run.given_back", is_requeued);

    // A run that was already waiting may be owed under any settings.
    fleet.configure("a", &config(&fleet, "latest"));
    fleet["a"].signal(Signal::HUP);
    fleet["a"].wait_for_event("daemon.reloaded", |_| true);
    let is_again = |event: &serde_json::Value| event["run"] == requeued["run"] && is_requeued(event);
    for _ in 0..2 {
        fleet["a"].wait_for_event_after(fleet["a"].log().mark(), "run.given_back", is_again);
    }
    drop(locks);
    let run = database.wait_for_run("backlog", "ends", |run| requeued["run"] == run.id && run.is_final());
    assert_eq!(run.state, "succeeded", "{run:#?}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_run_that_outlives_its_lease_holds_its_lock_again_and_can_be_cancelled() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let proxy = Proxy::to_port(Cluster::shared().port());
    let keys = [&OFFLINE[..], &["on_stop = 'true'", "on_stop_timeout = '1s'"]].concat();
    let schedule = Schedule::new(&fleet, &database).url(proxy.url(database.url())).timing(6_000, 1_000, 500);
    let schedule = schedule.job("rotate", EVERY_SECOND, &first_run_holds(&fleet, "rotate"), &keys);
    fleet.start(&["a"], |host| schedule.on(host));
    let first = wait_for_beat(&fleet, "rotate");
    let lock = || database.lock("job:rotate@a").unwrap();
    database.wait_for_run("rotate", "is running", |run| run.state == "running");
    proxy.set(Mode::Reset);
    eventually("the lock expires", WAIT_TIMEOUT, || lock().expires_at < Utc::now());
    proxy.set(Mode::Ok);
    eventually("the run has its lock again", WAIT_TIMEOUT, || {
        lock().expires_at > Utc::now() && run_of(&database, &first).token == Some(lock().token)
    });
    assert_eq!(run_cli(&fleet.config_path("a"), &["cancel", &first.run]).code, 0);
    database.wait_for_run("rotate", "is cancelled", |run| run.id == first.run && run.state == "cancelled");
    database.wait_for_run("rotate", "runs again", |run| run.state == "succeeded");
    assert!(fleet["a"].log().events("run.lost").iter().all(|event| event["run"] != first.run.as_str()));
}
