//! Jobs of every host that run though the database is away (`when_unreachable = "run"`), and what the tables are told
//! when it is back.

use std::fs;

use chrono::{DateTime, TimeDelta, Utc};
use cronlatch::clock::BootInstant;
use rustix::fs::{FlockOperation, flock};
use rustix::process::Signal;

use crate::daemon::accounting::wait_until_accounted;
use crate::daemon::jobs::short;
use crate::daemon::upgrade::{launch, upgrade};
use crate::support::asking::ask;
use crate::support::fleet::Fleet;
use crate::support::ledger::{Entry, Mark};
use crate::support::postgres::Cluster;
use crate::support::proxy::{Mode, Proxy};
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::tables::{Database, Run};
use crate::support::wait::{PATIENCE, eventually, eventually_some};

const ALONE: [&str; 2] = ["run_on = \"every\"", "when_unreachable = \"run\""];

/// Runs that began without the database: their token is none that it has drawn.
fn begun_alone(fleet: &Fleet) -> Vec<Entry> {
    let entries = fleet.ledger().read();
    entries.marked(Mark::Start).filter(|entry| entry.token < 0).cloned().collect()
}

fn instant_of(entry: &Entry) -> DateTime<Utc> {
    entry.scheduled_at.parse().unwrap()
}

/// How long after its instant it began.
fn lateness(entry: &Entry) -> TimeDelta {
    Utc::now() - (BootInstant::now().since_boot() - entry.at) - instant_of(entry)
}

/// A job whose first run without the database goes on until it is killed; the others end at once.
fn first_run_alone_holds(fleet: &Fleet) -> String {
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
    eventually("all offline runs are recorded", PATIENCE, || {
        let rows = database.runs();
        begun_alone(fleet).iter().all(|entry| rows.iter().any(|run| run.id == entry.run && run.is_final()))
    });
}

/// Whatever ran did so once for each trigger, never beside another, and has one row. Of what ran without the database that
/// says how it ended, and has a token that it has drawn.
#[track_caller]
fn assert_told(fleet: &Fleet, database: &Database) {
    let entries = fleet.ledger().read();
    entries.assert_each_trigger_ran_once();
    assert!(entries.overlaps_per_lock().is_empty(), "{:#?}", entries.overlaps_per_lock());
    let rows = database.runs();
    for entry in entries.marked(Mark::Start) {
        let of_it: Vec<&Run> = rows.iter().filter(|run| run.id == entry.run).collect();
        let [run] = of_it[..] else { panic!("{entry:?} has these rows: {of_it:#?}") };
        let is_told = entry.token > 0 || run.is_final() && run.token > Some(0);
        assert!(is_told && run.attempt == 1, "{entry:?}: {run:#?}");
    }
}

#[test]
fn they_run_once_for_each_trigger_and_the_tables_know_it_when_they_are_back() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let proxy = Proxy::to_port(Cluster::shared().port());
    let schedule = Schedule::new(&fleet, &database)
        .url(proxy.url(database.url()))
        .job("rotate", EVERY_SECOND, &short(&fleet), &ALONE)
        .job("tick", EVERY_SECOND, &short(&fleet), &["run_on = \"every\""]);
    fleet.start(&["a"], |host| schedule.on(host));
    database.wait_for_run("rotate", "ends", |run| run.state == "succeeded");
    proxy.set(Mode::Reset);
    eventually("it goes on alone", PATIENCE, || begun_alone(&fleet).len() >= 4);
    proxy.set(Mode::Ok);
    let alone = begun_alone(&fleet);
    assert!(alone.iter().all(|entry| entry.job == "rotate"), "{alone:#?}");
    let run = database.wait_for_run("rotate", "is told", |run| run.id == alone[0].run && run.is_final());
    assert_eq!((run.state.as_str(), run.exit_code, run.trigger.as_str()), ("succeeded", Some(0), "schedule"));
    let last = instant_of(alone.last().unwrap());
    let next = database.wait_for_run("rotate", "runs as before", |run| run.scheduled_at > last && run.is_final());
    wait_until_accounted(&database, "rotate", next.scheduled_at);
    let why = || ask(&fleet.config_path("a"), &["why", "rotate", &alone[1].scheduled_at]);
    eventually("the outage is told", PATIENCE, || why().stdout.contains("while the database was unreachable"));
    wait_until_recorded(&fleet, &database);
    fleet.drain(PATIENCE);
    assert_told(&fleet, &database);
}

#[test]
fn one_that_goes_on_is_under_way_in_the_tables_and_has_held_off_what_came_meanwhile() {
    let fleet = Fleet::new();
    let database = Database::postgres();
    let proxy = Proxy::to_port(Cluster::shared().port());
    let schedule = Schedule::new(&fleet, &database).url(proxy.url(database.url()));
    let schedule = schedule.job("long", EVERY_SECOND, &first_run_alone_holds(&fleet), &ALONE);
    let mut a = launch(&fleet, "a", &schedule.on("a"));
    database.wait_for_run("long", "ends", |run| run.state == "succeeded");
    proxy.set(Mode::Reset);
    let held_off = a.wait_for_event("run.skipped", |event| event["reason"] == "lock_held");
    let holder = begun_alone(&fleet).remove(0);
    // Longer than any lease from before would have let it live.
    let beats = || fleet.ledger().read().of_run(&holder.run).last().unwrap().at - holder.at;
    eventually("it goes on for longer than a lease", PATIENCE, || beats() > schedule.ttl());
    proxy.set(Mode::Ok);
    let run = database.wait_for_run("long", "is taken up", |run| run.id == holder.run && run.state == "running");
    assert!(database.lock("job:long@a").is_some_and(|lock| Some(lock.token) == run.token && !lock.is_released));
    let skipped = database.wait_for_run("long", "is skipped", |run| held_off["run"] == run.id.as_str());
    assert_eq!((skipped.state.as_str(), skipped.reason.as_deref()), ("skipped", Some("lock_held")));
    assert_eq!(skipped.blocked_by.as_ref(), Some(&run.id));
    assert_eq!(upgrade(&fleet, &a)["runs"], 1, "the next version has it, too");
    let cancelled = ask(&fleet.config_path("a"), &["cancel", "long", "--reason", "enough"]);
    assert_eq!(cancelled.code, 0, "{cancelled:?}");
    let run = database.wait_for_run("long", "is cancelled", |run| run.id == holder.run && run.is_final());
    assert_eq!(run.state, "cancelled", "{run:#?}");
    a.signal(Signal::TERM);
    assert!(a.wait_exit(PATIENCE).success());
    assert_told(&fleet, &database);
}

#[test]
fn of_a_daemon_that_was_killed_meanwhile_the_next_one_tells_what_is_known_and_goes_on_alone() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let proxy = Proxy::to_port(Cluster::shared().port());
    // What the daemon leaves lives for longer than the next one takes to start.
    let schedule = Schedule::new(&fleet, &database).url(proxy.url(database.url())).timing(12_000, 2_000, 4_500);
    let schedule = schedule.job("long", EVERY_SECOND, &first_run_alone_holds(&fleet), &ALONE);
    let schedule = schedule.job("rotate", EVERY_SECOND, &short(&fleet), &ALONE);
    fleet.start(&["a"], |host| schedule.on(host));
    database.wait_for_run("long", "ends", |run| run.state == "succeeded");
    proxy.set(Mode::Reset);
    let killed = eventually_some("one is under way, others have ended", PATIENCE, || {
        let alone = begun_alone(&fleet);
        let is_told = alone.iter().any(|entry| entry.job == "rotate");
        fleet.ledger().read().marked(Mark::Beat).find(|entry| is_told && entry.token < 0).cloned()
    });
    fleet["a"].kill9();
    let before = begun_alone(&fleet).len();
    fleet.launch("a");
    eventually("the next daemon goes on, though it has never reached the database", PATIENCE, || {
        begun_alone(&fleet)[before..].iter().filter(|entry| entry.job == "long").count() >= 2
    });
    // One at least, however busy the machine is.
    eventually("it begins one at its instant", PATIENCE, || {
        begun_alone(&fleet)[before..].iter().any(|entry| lateness(entry) < TimeDelta::milliseconds(500))
    });
    assert!(fleet["a"].log().events("daemon.started").is_empty());
    proxy.set(Mode::Ok);
    let run = database.wait_for_run("long", "is told", |run| run.id == killed.run && run.is_final());
    assert_eq!((run.state.as_str(), run.reason.as_deref()), ("lost", Some("not_seen_out")));
    fleet["a"].wait_for_event("daemon.started", |_| true);
    let last = instant_of(begun_alone(&fleet).last().unwrap());
    database.wait_for_run("rotate", "runs as before", |run| run.scheduled_at > last && run.is_final());
    wait_until_recorded(&fleet, &database);
    fleet.drain(PATIENCE);
    assert_told(&fleet, &database);
}

#[test]
fn behind_a_writer_of_sqlite_that_stands_still_they_run_too() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("rotate", EVERY_SECOND, &short(&fleet), &ALONE);
    fleet.start(&["a"], |host| schedule.on(host));
    database.wait_for_run("rotate", "ends", |run| run.state == "succeeded");
    let gate = fs::File::open(fleet.folder().join("cronlatch.db-gate")).unwrap();
    flock(&gate, FlockOperation::LockExclusive).unwrap();
    eventually("it goes on alone", PATIENCE, || begun_alone(&fleet).len() >= 2);
    let alone = begun_alone(&fleet);
    drop(gate);
    for entry in &alone {
        let run = database.wait_for_run("rotate", "is told", |run| run.id == entry.run && run.is_final());
        assert_eq!(run.state, "succeeded", "{run:#?}");
    }
    wait_until_recorded(&fleet, &database);
    fleet.drain(PATIENCE);
    assert_told(&fleet, &database);
}
