//! Runs do not overlap when a daemon is killed or stopped: the job's whole process tree is gone before another host can
//! acquire the lock.

use nix::sys::ptrace;
use nix::sys::wait::{Id, WaitPidFlag, WaitStatus, waitid, waitpid};
use rustix::process::Signal;

use crate::daemon::accounting::unexpected_runs;
use crate::daemon::jobs::wait_for_beat;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::ledger::{Entry, Mark};
use crate::support::machine::parent_of;
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, stays};

/// A script whose first run has three children: one in its own session, one double-forked, and one under `nohup`. All
/// four processes record SIGTERM and keep running, so only SIGKILL ends them. They write no output, because the
/// daemon's death would break the pipe.
fn stubborn_tree(fleet: &Fleet) -> String {
    format!(
        "{prelude}; mark start; if mkdir first 2>/dev/null; then exec >/dev/null 2>&1; offspring; (offspring &); \
         nohup setsid /bin/sh -c '. ./ledger.sh; endure' & endure; fi; mark end",
        prelude = fleet.ledger().prelude()
    )
}

/// The processes of a run that have written to the ledger.
fn pids_of(fleet: &Fleet, run: &str) -> Vec<i32> {
    let mut pids: Vec<i32> = fleet.ledger().read().of_run(run).map(|entry| entry.pid).collect();
    pids.sort_unstable();
    pids.dedup();
    pids
}

fn wait_for_tree(fleet: &Fleet) -> Entry {
    let first = wait_for_beat(fleet, "job");
    eventually("all four processes have started", WAIT_TIMEOUT, || pids_of(fleet, &first.run).len() >= 4);
    first
}

fn wait_for_successor(database: &Database, held: &Entry) -> chrono::DateTime<chrono::Utc> {
    let next = database.wait_for_run("job", "after the takeover", |run| run.token > Some(held.token));
    next.claimed_at.unwrap()
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_killed_daemons_job_is_gone_before_its_lock_expires() {
    let fleet = Fleet::new();
    check_killed_daemon(fleet, &Database::postgres());
}

#[test]
fn a_killed_daemons_job_is_gone_before_its_lock_expires_on_sqlite() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    check_killed_daemon(fleet, &database);
}

fn check_killed_daemon(mut fleet: Fleet, database: &Database) {
    // Leave enough time between SIGTERM and SIGKILL for every process to write to the ledger.
    let schedule = Schedule::new(&fleet, database).timing(12_000, 2_000, 4_000);
    let schedule = schedule.job("job", EVERY_SECOND, &stubborn_tree(&fleet), &[]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    let held = wait_for_tree(&fleet);
    fleet[&*held.host].kill9();
    wait_for_successor(database, &held);
    let entries = fleet.ledger().read();
    let terms = entries.of_run(&held.run).filter(|entry| entry.mark == Mark::Term).count();
    assert!(terms >= 4, "every process must get SIGTERM, but only {terms} did");
    let survivor = if held.host == "a" { "b" } else { "a" };
    fleet[survivor].signal(Signal::TERM);
    assert!(fleet[survivor].wait_exit(WAIT_TIMEOUT).success());
    fleet.ledger().read().assert_locks_held();
    fleet.ledger().read().assert_each_trigger_ran_once();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_stopped_daemon_loses_its_job_and_overwrites_no_successor() {
    let fleet = Fleet::new();
    check_stopped_daemon(fleet, &Database::postgres());
}

#[test]
fn a_stopped_daemon_loses_its_job_and_overwrites_no_successor_on_sqlite() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    check_stopped_daemon(fleet, &database);
}

fn check_stopped_daemon(mut fleet: Fleet, database: &Database) {
    let schedule = Schedule::new(&fleet, database).job("job", EVERY_SECOND, &stubborn_tree(&fleet), &[]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    let held = wait_for_tree(&fleet);
    let row = database.lock("job:job").unwrap();
    database.stop_between_writes(fleet[&*held.host].pid());
    let taken_at = wait_for_successor(database, &held);
    assert!(taken_at >= row.expires_at, "taken at {taken_at}, but it was held until {}", row.expires_at);
    // Three TTLs in all.
    stays("the lock stays with newer runs", 2 * schedule.ttl(), || {
        database.lock("job:job").unwrap().token > held.token
    });
    let before = database.runs_of("job").len();
    fleet[&*held.host].signal(Signal::CONT);
    let mark = fleet[&*held.host].log().mark();
    // The resumed daemon runs triggers again, with newer tokens.
    fleet[&*held.host].wait_for_event_after(mark, "run.started", |event| event["token"].as_i64() > Some(held.token));
    database.wait_for_run("job", "after it came back", |run| {
        run.token > Some(held.token) && run.state == "succeeded" && run.host.as_deref() == Some(&held.host)
    });
    assert!(database.runs_of("job").len() > before);
    let lost = database.runs_of("job").into_iter().find(|run| run.id == held.run).unwrap();
    assert_eq!(lost.state, "lost", "{lost:#?}");
    let odd: Vec<_> = database
        .runs_of("job")
        .into_iter()
        .filter(|run| {
            run.is_final() && run.id != held.run && !["succeeded", "skipped", "missed"].contains(&&*run.state)
        })
        .collect();
    assert!(odd.is_empty(), "{odd:#?}");
    fleet.drain(WAIT_TIMEOUT);
    fleet.ledger().read().assert_locks_held();
    fleet.ledger().read().assert_each_trigger_ran_once();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_frozen_shim_is_killed_with_its_tree_before_its_lock_expires() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let schedule =
        Schedule::new(&fleet, &database).job("job", EVERY_SECOND, &stubborn_tree(&fleet), &["timeout = \"2s\""]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    let held = wait_for_tree(&fleet);
    let shim = nix::unistd::Pid::from_raw(shim_of(held.pid));
    // Freeze the shim as a debugger would. A shim that is merely stopped is resumed by the fork server.
    ptrace::seize(shim, ptrace::Options::empty()).unwrap();
    ptrace::interrupt(shim).unwrap();
    // The frozen shim cannot enforce the timeout. The daemon must not renew the lock of such a run forever.
    let logged = fleet[&*held.host].wait_for_event("run.abandoned", |event| event["run"] == held.run.as_str());
    assert_eq!(logged["job"], "job");
    // The parent can reap the shim only after the tracer has waited for it.
    while !matches!(waitpid(shim, None).unwrap(), WaitStatus::Signaled(..)) {}
    wait_for_successor(&database, &held);
    fleet.drain(WAIT_TIMEOUT);
    fleet.ledger().read().assert_locks_held();
    fleet.ledger().read().assert_each_trigger_ran_once();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_run_keeps_its_lock_until_an_unkillable_process_is_gone() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let line = crate::daemon::jobs::first_run_ignores_term(&fleet, "job");
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, &line, &["timeout = \"2s\""]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    let held = wait_for_beat(&fleet, "job");
    // The tracer is notified of the exit first. Until it waits, the parent cannot reap the process.
    let process = nix::unistd::Pid::from_raw(held.pid);
    ptrace::seize(process, ptrace::Options::empty()).unwrap();
    let flags = WaitPidFlag::WNOWAIT | WaitPidFlag::WEXITED | WaitPidFlag::WSTOPPED | WaitPidFlag::__WALL;
    while !matches!(waitid(Id::Pid(process), flags).unwrap(), WaitStatus::Signaled(..)) {
        waitpid(process, None).unwrap();
        ptrace::cont(process, None).unwrap();
    }
    let host = &fleet[&*held.host];
    let unkillable = host.wait_for_event("run.unkillable", |event| event["run"] == held.run.as_str());
    assert_eq!((&unkillable["processes"], &unkillable["names"]), (&1.into(), &"bash".into()), "{unkillable}");
    // Long after an unresponsive shim would have been killed.
    let renewed = chrono::Utc::now() + schedule.ttl() + std::time::Duration::from_secs(6);
    let is_renewed =
        || database.lock("job:job").is_some_and(|lock| lock.token == held.token && lock.expires_at > renewed);
    eventually("its lock is renewed", WAIT_TIMEOUT, is_renewed);
    assert!(host.log().events("run.abandoned").is_empty());
    waitpid(process, None).unwrap();
    let ended = database.wait_for_run("job", "ends", |run| run.id == held.run && run.is_final());
    assert_eq!((ended.state.as_str(), ended.reason.as_deref()), ("failed", Some("timeout")), "{ended:#?}");
    wait_for_successor(&database, &held);
    fleet.drain(WAIT_TIMEOUT);
    fleet.ledger().read().assert_locks_held();
}

#[test]
fn a_killed_fork_server_loses_no_running_job_and_no_trigger() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let line = crate::daemon::jobs::first_run_holds(&fleet, "long");
    let short = crate::daemon::jobs::short(&fleet);
    let schedule =
        Schedule::new(&fleet, &database).job("long", EVERY_SECOND, &line, &[]).job("short", EVERY_SECOND, &short, &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    let long = wait_for_beat(&fleet, "long");
    let server = parent_of(shim_of(long.pid));
    rustix::process::kill_process(rustix::process::Pid::from_raw(server).unwrap(), Signal::KILL).unwrap();
    fleet["a"].wait_for_event("fork_server.died", |_| true);
    let died_at = chrono::Utc::now();
    database.wait_for_run("short", "runs again", |run| run.scheduled_at > died_at && run.state == "succeeded");
    crate::daemon::jobs::finish_first_runs(&fleet);
    let ended = database.wait_for_run("long", "ends", |run| run.id == long.run && run.is_final());
    assert_eq!(ended.state, "succeeded", "{ended:#?}");
    fleet.drain(WAIT_TIMEOUT);
    fleet.ledger().read().assert_each_trigger_ran_once();
    let runs = database.runs_of("short");
    // The shutdown requeues a trigger that was claimed but not yet due.
    let last = runs.last().unwrap();
    let odd = unexpected_runs(&runs, |run| run.state != "succeeded" && !(run.id == last.id && run.state == "waiting"));
    assert!(odd.is_empty(), "{odd:#?}");
}

/// Calls `kill` to kill a run's fork server and shim, then checks that the daemon cleans up the orphans.
fn check_orphans_are_killed(kill: impl FnOnce(&Fleet, &Entry, [rustix::process::Pid; 2])) {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, &stubborn_tree(&fleet), &[]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    let held = wait_for_tree(&fleet);
    let shim = shim_of(held.pid);
    kill(&fleet, &held, [parent_of(shim), shim].map(|pid| rustix::process::Pid::from_raw(pid).unwrap()));
    let host = &fleet[&*held.host];
    host.wait_for_event("run.abandoned", |event| event["run"] == held.run.as_str());
    let logged = host.wait_for_event("orphans.killed", |_| true);
    assert!(logged["processes"].as_i64().unwrap() >= 4, "{logged}");
    wait_for_successor(&database, &held);
    // The daemon keeps running and leaves no zombies.
    eventually("all are reaped", WAIT_TIMEOUT, || pids_of(&fleet, &held.run).into_iter().all(|pid| !exists(pid)));
    fleet.drain(WAIT_TIMEOUT);
    fleet.ledger().read().assert_locks_held();
    fleet.ledger().read().assert_each_trigger_ran_once();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_shim_that_is_killed_after_its_fork_server_leaves_no_process() {
    check_orphans_are_killed(|fleet, held, [server, shim]| {
        rustix::process::kill_process(server, Signal::KILL).unwrap();
        fleet[&*held.host].wait_for_event("fork_server.died", |_| true);
        rustix::process::kill_process(shim, Signal::KILL).unwrap();
    });
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_fork_server_that_is_killed_right_after_a_shim_leaves_no_process() {
    check_orphans_are_killed(|_, _, [server, shim]| {
        // Stop the fork server first, so that it cannot clean up the shim's processes.
        rustix::process::kill_process(server, Signal::STOP).unwrap();
        rustix::process::kill_process(shim, Signal::KILL).unwrap();
        rustix::process::kill_process(server, Signal::KILL).unwrap();
    });
}

/// Returns the shim that is an ancestor of `pid`.
fn shim_of(pid: i32) -> i32 {
    let is_shim = |pid: i32| std::fs::read_to_string(format!("/proc/{pid}/comm")).unwrap() == "cronlatch-shim\n";
    std::iter::successors(Some(pid), |pid| Some(parent_of(*pid))).find(|pid| is_shim(*pid)).unwrap()
}

fn exists(pid: i32) -> bool {
    std::path::Path::new(&format!("/proc/{pid}")).exists()
}
