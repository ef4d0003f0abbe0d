//! Shutdown after one SIGTERM, and immediate exit after a second.

use std::time::{Duration, Instant};

use chrono::{DateTime, Timelike, Utc};
use rustix::process::Signal;

use crate::daemon::jobs::{finish_first_runs, first_run_holds, first_run_ignores_term, run_of, short, wait_for_beat};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::ledger::Mark;
use crate::support::machine::{is_alive, uptime};
use crate::support::postgres::{Cluster, Shutdown};
use crate::support::proxy::{Mode, Proxy};
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, stays};

/// The documented two seconds plus three for a loaded machine; far below the drain time of these tests.
const EXIT_BOUND: Duration = Duration::from_secs(5);

#[test]
#[ignore = "needs PostgreSQL"]
fn sigterm_stops_new_runs_then_drains_terminates_and_kills_jobs() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let schedule = Schedule::new(&fleet, &database)
        .timing(12_000, 2_000, 4_000)
        .drain(Duration::from_secs(3))
        .job("stubborn", EVERY_SECOND, &first_run_ignores_term(&fleet, "stubborn"), &[])
        .job("obedient", EVERY_SECOND, &first_run_holds(&fleet, "obedient"), &[])
        .job("tick", EVERY_SECOND, &short(&fleet), &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    let stubborn = wait_for_beat(&fleet, "stubborn");
    let obedient = wait_for_beat(&fleet, "obedient");
    database.wait_for_run("tick", "ends", |run| run.state == "succeeded");

    between_two_ticks();
    let signalled_uptime = uptime();
    fleet["a"].signal(Signal::TERM);
    let logged = fleet["a"].wait_for_event("daemon.draining", |_| true);
    assert_eq!((&logged["signal"], &logged["drain_ms"]), (&"SIGTERM".into(), &3_000.into()));
    assert!(fleet["a"].wait_exit(WAIT_TIMEOUT).success());

    assert!(!is_alive(stubborn.pid) && !is_alive(obedient.pid));
    assert_eq!(database.held_locks(), Vec::<String>::new());
    assert_eq!(database.rows("hosts"), Vec::<serde_json::Value>::new(), "the host has deregistered");
    let entries = fleet.ledger().read();
    let of_stubborn =
        |mark| entries.of_run(&stubborn.run).filter(|entry| entry.mark == mark).map(|entry| entry.at).last();
    let (term, last_beat) = (of_stubborn(Mark::Term).unwrap(), of_stubborn(Mark::Beat).unwrap());
    let drained = term.saturating_sub(signalled_uptime);
    // Allow for the ledger's 10 ms resolution and for the timer's clock.
    assert!(drained + Duration::from_millis(20) >= Duration::from_secs(3), "TERM came after {drained:?}");
    let grace = last_beat.saturating_sub(term);
    assert!(grace >= schedule.kill_grace() / 4, "KILL came after {grace:?}");
    let draining_at: DateTime<Utc> = logged["timestamp"].as_str().unwrap().parse().unwrap();
    let late =
        entries.marked(Mark::Start).find(|entry| entry.scheduled_at.parse::<DateTime<Utc>>().unwrap() > draining_at);
    assert!(late.is_none(), "{late:?} started after the SIGTERM of {draining_at}");
    for (entry, signal) in [(&stubborn, Signal::KILL), (&obedient, Signal::TERM)] {
        let run = run_of(&database, entry);
        assert_eq!((run.state.as_str(), run.reason.as_deref()), ("cancelled", Some("drained")), "{run:#?}");
        assert_eq!(run.signal, Some(i64::from(signal.as_raw())), "{run:#?}");
    }
}

/// The server completes a statement even after the client has stopped waiting for it.
#[test]
#[ignore = "needs PostgreSQL"]
fn an_in_flight_heartbeat_does_not_mark_a_stopped_host_as_alive() {
    const IN_FLIGHT: &str =
        "SELECT pid::text FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'PgSleep'";
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let schedule = Schedule::new(&fleet, &database).timing(16_000, 3_000, 500).job("report", NEVER, "true", &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    database.query(
        "CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(0.5); RETURN new; END'",
    );
    database.query("CREATE TRIGGER slow BEFORE INSERT ON hosts FOR EACH ROW EXECUTE FUNCTION slow()");
    eventually("a heartbeat is in flight", WAIT_TIMEOUT, || !database.query(IN_FLIGHT).is_empty());
    fleet["a"].signal(Signal::TERM);
    assert!(fleet["a"].wait_exit(WAIT_TIMEOUT).success());
    eventually("the heartbeat has completed", WAIT_TIMEOUT, || database.query(IN_FLIGHT).is_empty());
    assert_eq!(database.rows("hosts"), Vec::<serde_json::Value>::new(), "the host has deregistered");
}

#[test]
fn a_job_that_ends_during_the_drain_succeeds() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).drain(2 * WAIT_TIMEOUT).job(
        "job",
        EVERY_SECOND,
        &first_run_holds(&fleet, "job"),
        &[],
    );
    fleet.start(&["a"], |host| schedule.on(host));
    let running = wait_for_beat(&fleet, "job");
    fleet["a"].signal(Signal::TERM);
    fleet["a"].wait_for_event("daemon.draining", |_| true);
    let beats = || fleet.ledger().read().of_run(&running.run).count();
    let before = beats();
    eventually("the job keeps running", WAIT_TIMEOUT, || beats() > before + 10);
    finish_first_runs(&fleet);
    assert!(fleet["a"].wait_exit(WAIT_TIMEOUT).success());
    let run = run_of(&database, &running);
    assert_eq!((run.state.as_str(), run.reason.as_deref(), run.exit_code), ("succeeded", None, Some(0)));
    assert_eq!(database.held_locks(), Vec::<String>::new());
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_second_sigterm_ends_daemon_and_job_within_five_seconds() {
    let fleet = Fleet::new();
    let database = Database::postgres();
    let schedule = Schedule::new(&fleet, &database);
    stop_with_two_sigterms(fleet, schedule, || {});
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_second_sigterm_ends_daemon_and_job_in_time_while_the_database_hangs() {
    let cluster = Cluster::shared();
    let proxy = Proxy::to_port(cluster.port());
    let fleet = Fleet::new();
    let database = Database::postgres();
    let schedule = Schedule::new(&fleet, &database).url(proxy.url(database.url())).timing(60_000, 10_000, 5_000);
    stop_with_two_sigterms(fleet, schedule, || proxy.set(Mode::Stall));
}

fn stop_with_two_sigterms(mut fleet: Fleet, schedule: Schedule, fault: impl FnOnce()) {
    let schedule =
        schedule.drain(2 * WAIT_TIMEOUT).job("job", EVERY_SECOND, &first_run_ignores_term(&fleet, "job"), &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    let running = wait_for_beat(&fleet, "job");
    fleet["a"].signal(Signal::TERM);
    fleet["a"].wait_for_event("daemon.draining", |_| true);
    assert!(is_alive(running.pid));
    fault();
    let signalled = Instant::now();
    fleet["a"].signal(Signal::TERM);
    let status = fleet["a"].wait_exit(WAIT_TIMEOUT);
    let took = signalled.elapsed();
    assert!(status.success(), "{status}");
    assert!(took < EXIT_BOUND, "it took {took:?}");
    fleet["a"].wait_for_event("daemon.hurried", |_| true);
    assert!(!is_alive(running.pid));
    let terms = fleet.ledger().read().marked(Mark::Term).count();
    assert_eq!(terms, 0, "KILL at once, without TERM");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn shutdown_completes_while_the_database_is_unreachable() {
    let mut cluster = Cluster::start();
    let mut fleet = Fleet::new();
    let database = Database::postgres_in(&cluster);
    // The lease outlasts the drain, so the job is stopped by the shutdown and not by lease expiry.
    let schedule = Schedule::new(&fleet, &database).timing(60_000, 10_000, 500).drain(Duration::from_millis(500)).job(
        "job",
        EVERY_SECOND,
        &first_run_ignores_term(&fleet, "job"),
        &[],
    );
    fleet.start(&["a"], |host| schedule.on(host));
    let running = wait_for_beat(&fleet, "job");
    cluster.stop(Shutdown::Immediate);
    fleet["a"].wait_for_event("database.lost", |_| true);
    fleet["a"].signal(Signal::TERM);
    assert!(fleet["a"].wait_exit(WAIT_TIMEOUT).success());
    assert!(!is_alive(running.pid));
    assert!(fleet.ledger().read().marked(Mark::Term).next().is_some());
    fleet["a"].wait_for_event("run.unrecorded", |event| event["run"] == running.run.as_str());
}

#[test]
#[ignore = "needs PostgreSQL"]
fn sigterm_is_obeyed_while_the_database_hangs() {
    let proxy = Proxy::to_port(Cluster::shared().port());
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let schedule = Schedule::new(&fleet, &database)
        .url(proxy.url(database.url()))
        .timing(20_000, 2_000, 500)
        .drain(Duration::from_millis(500))
        .job("job", EVERY_SECOND, &first_run_ignores_term(&fleet, "job"), &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    let running = wait_for_beat(&fleet, "job");
    proxy.set(Mode::Stall);
    // By then every periodic call is in flight, and none has timed out.
    stays("the daemon waits for answers", 3 * schedule.heartbeat(), || fleet["a"].is_running());
    fleet["a"].signal(Signal::TERM);
    fleet["a"].wait_for_event("run.cancelled", |event| event["run"] == running.run.as_str());
    assert!(!is_alive(running.pid));
    // Without a second signal, the daemon would keep trying to record the result.
    fleet["a"].signal(Signal::TERM);
    assert!(fleet["a"].wait_exit(WAIT_TIMEOUT).success());
}

#[test]
#[ignore = "needs PostgreSQL"]
fn an_infinite_drain_ends_while_the_database_is_unreachable() {
    let mut cluster = Cluster::start();
    let mut fleet = Fleet::new();
    let database = Database::postgres_in(&cluster);
    let schedule = Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, &short(&fleet), &[]);
    let for_ever = |host: &str| schedule.on(host).replace("drain = \"2000ms\"", "drain = \"infinite\"");
    fleet.start(&["a"], for_ever);
    database.wait_for_run("tick", "ends", |run| run.state == "succeeded");
    cluster.stop(Shutdown::Immediate);
    fleet["a"].wait_for_event("database.lost", |_| true);
    fleet["a"].signal(Signal::TERM);
    let logged = fleet["a"].wait_for_event("daemon.draining", |_| true);
    assert!(logged["drain_ms"].is_null(), "{logged}");
    assert!(fleet["a"].wait_exit(WAIT_TIMEOUT).success());
    fleet["a"].wait_for_event("daemon.stopped", |_| true);
}

/// Waits for the middle of a second, when no claim is in flight.
fn between_two_ticks() {
    let is_mid_second = || (400..600).contains(&(Utc::now().nanosecond() / 1_000_000));
    eventually("the middle of a second", WAIT_TIMEOUT, is_mid_second);
}

#[test]
fn quit_stops_the_daemon_as_term_does() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let script = first_run_holds(&fleet, "job");
    let schedule = Schedule::new(&fleet, &database).drain(WAIT_TIMEOUT).job("job", EVERY_SECOND, &script, &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    let running = wait_for_beat(&fleet, "job");
    fleet["a"].signal(Signal::QUIT);
    fleet["a"].wait_for_event("daemon.draining", |event| event["signal"] == "SIGQUIT");
    finish_first_runs(&fleet);
    assert!(fleet["a"].wait_exit(WAIT_TIMEOUT).success());
    assert_eq!(run_of(&database, &running).state, "succeeded");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_success_in_an_outage_is_recorded_after_a_restart() {
    let mut cluster = Cluster::start();
    let mut fleet = Fleet::new();
    let database = Database::postgres_in(&cluster);
    let schedule = Schedule::new(&fleet, &database)
        .timing(60_000, 1_000, 500)
        .job("job", NEVER, &first_run_holds(&fleet, "job"), &["on_crash = 'rerun'"])
        .bare("next", "true", &["after = ['job']"]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.trigger("a", "job");
    let running = wait_for_beat(&fleet, "job");
    cluster.stop(Shutdown::Fast);
    fleet["a"].wait_for_event("database.lost", |_| true);
    finish_first_runs(&fleet);
    eventually("the job has ended", WAIT_TIMEOUT, || !is_alive(running.pid));
    fleet["a"].signal(Signal::TERM);
    assert!(fleet["a"].wait_exit(WAIT_TIMEOUT).success());
    cluster.start_again();
    fleet.launch("a");
    database.wait_for_run("next", "succeeds", |run| run.state == "succeeded");
    assert_eq!(Vec::from_iter(database.runs_of("job").into_iter().map(|run| run.state)), ["succeeded"]);
}
