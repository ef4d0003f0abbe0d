//! An HTTP client that releases a lock and acquires it again does not pass the jobs and commands that wait for it.

use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};

use crate::http::fixtures::{Fixture, idle};
use crate::support::daemon::{Daemon, binary};
use crate::support::schedule::NEVER;
use crate::support::wait::{WAIT_TIMEOUT, eventually, stays};

crate::http::fixtures::on_both!(
    a_job_on_another_host_comes_first,
    a_job_is_not_starved_while_its_host_leaves_it_to_a_preferred_one,
    a_command_comes_first_after_a_release_or_an_expiry,
    a_waiter_that_does_not_take_the_lock_is_passed,
);

fn release(stage: &Fixture) {
    assert_eq!(stage.release("db", "client").status, 204);
}

fn expire(stage: &Fixture) {
    stage.database.execute("UPDATE distributed_locks SET expires_at = acquired_at WHERE owner = 'client'");
}

/// Frees the lock `db`, acquires it again, and returns the owner that came first. On a busy machine, a waiter can need
/// more than its half second, so it has three chances.
#[track_caller]
fn next_owner(stage: &Fixture, free: fn(&Fixture)) -> String {
    let mut answers = (0..3).map(|_| {
        free(stage);
        stage.acquire("db", "client", 600).json()
    });
    let refusal = answers.find(|answer| answer["acquired"] == false).expect("the client passed the queue");
    refusal["owner"].as_str().unwrap().to_owned()
}

/// Starts the host `web-2` with a job that waits for `db`, which the client holds.
fn queue_job(stage: &Fixture, database_keys: &str, job_keys: &str) -> Daemon {
    let keys = ["lock = \"db\"", "overlap = \"wait\"", "wait_for = \"5m\"", job_keys];
    let schedule = idle(&stage.fleet, &stage.database).job("report", NEVER, "sleep 600", &keys);
    stage
        .fleet
        .configure("web-2", &schedule.on("web-2").replace("[database]", &format!("[database]\n{database_keys}")));
    let daemon = Daemon::start("web-2", &stage.fleet.config_path("web-2"));
    daemon.wait_for_event("daemon.started", |_| true);
    stage.take("db", "client", 600);
    stage.fleet.trigger("web-2", "report");
    daemon.wait_for_event("lock.contended", |_| true);
    daemon
}

fn a_job_on_another_host_comes_first(stage: &Fixture) {
    let _daemon = queue_job(stage, "", "");
    assert!(next_owner(stage, release).starts_with("web-2/"));
}

/// The preferred host lacks the job. The client works for longer than a poll, so the other host sees each of its holds.
fn a_job_is_not_starved_while_its_host_leaves_it_to_a_preferred_one(stage: &Fixture) {
    let _daemon = queue_job(stage, "", "prefer_hosts = \"web-1\"");
    eventually("the job gets the lock", WAIT_TIMEOUT, || {
        stays("the client works", Duration::from_millis(1_200), || true);
        release(stage);
        stage.acquire("db", "client", 600).json()["acquired"] == false
    });
}

/// A command that waits for `db`, and then holds it until it is dropped.
struct Waiter(Child);

impl Waiter {
    fn start(stage: &Fixture) -> Self {
        let mut command = Command::new(binary());
        command.env("CRONLATCH_CONFIG", stage.fleet.config_path("web-1")).stdin(Stdio::null());
        let waiter = Self(command.args(["lock", "db", "--wait", "infinite", "--", "sleep", "600"]).spawn().unwrap());
        eventually("the command waits", WAIT_TIMEOUT, || !stage.database.rows("lock_waiters").is_empty());
        waiter
    }
}

impl Drop for Waiter {
    fn drop(&mut self) {
        for signal in [Signal::CONT, Signal::TERM] {
            kill_process(Pid::from_child(&self.0), signal).ok();
        }
        self.0.wait().ok();
    }
}

fn a_command_comes_first_after_a_release_or_an_expiry(stage: &Fixture) {
    for free in [release, expire] {
        stage.take("db", "client", 600);
        let _waiter = Waiter::start(stage);
        assert!(next_owner(stage, free).starts_with("web-1/"));
    }
}

fn a_waiter_that_does_not_take_the_lock_is_passed(stage: &Fixture) {
    stage.take("db", "client", 600);
    let waiter = Waiter::start(stage);
    stage.database.stop_between_writes(Pid::from_child(&waiter.0).as_raw_pid());
    release(stage);
    stage.take("db", "client", 600);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_job_whose_daemon_gets_no_notifications_comes_first() {
    let stage = Fixture::postgres();
    // The fourth connection would listen.
    let _daemon = queue_job(&stage, "max_connections = 3", "");
    assert!(next_owner(&stage, release).starts_with("web-2/"));
}
