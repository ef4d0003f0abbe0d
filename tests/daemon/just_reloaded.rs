//! A deployment script reloads the daemon and at once acts on a job that the reload adds.

use std::thread;
use std::time::Duration;

use rustix::process::Signal;

use crate::support::cli::run_cli;
use crate::support::client::Endpoint;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, stays};

#[test]
fn commands_and_requests_wait_until_the_daemon_has_registered_the_job() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let socket = fleet.folder().join("http.sock");
    // The hosts must stay alive while their heartbeats are blocked.
    let base = Schedule::new(&fleet, &database).timing(60_000, 10_000, 500).job("idle", NEVER, "true", &[]);
    let with = |jobs: &[&str]| {
        let schedule = jobs.iter().fold(base.clone(), |all, job| all.job(job, NEVER, "true", &[]));
        format!("{}\n[http]\nlisten = \"unix:{}\"\n", schedule.on("a"), socket.display())
    };
    fleet.start(&["a"], |_| with(&["restored"]));
    fleet.start(&["b"], |host| base.clone().job("spread", NEVER, "true", &[]).on(host));
    fleet.wait_until_up();
    let reload = |jobs: &[&str]| {
        let mark = fleet["a"].log().mark();
        fleet.configure("a", &with(jobs));
        fleet["a"].signal(Signal::HUP);
        fleet["a"].wait_for_event_after(mark, "daemon.reloaded", |_| true);
    };
    let is_registered = || database.rows("job_definitions").iter().any(|row| row["job"] == "restored");
    assert!(is_registered());
    reload(&[]);
    eventually("the removal is registered", WAIT_TIMEOUT, || !is_registered());

    let writers = database.hold_writers();
    reload(&["new", "restored", "spread", "paused", "posted", "paused-by-api"]);
    let (config, endpoint) = (&fleet.config_path("a"), &Endpoint::Unix(socket.clone()));
    let commands: [&[&str]; 4] =
        [&["trigger", "new"], &["trigger", "restored"], &["trigger", "spread", "--host", "a"], &["pause", "paused"]];
    let paths = ["/api/v1/jobs/posted/trigger", "/api/v1/jobs/paused-by-api/pause"];
    thread::scope(|scope| {
        let commands = commands.map(|arguments| scope.spawn(move || run_cli(config, arguments)));
        let requests = paths.map(|path| scope.spawn(move || endpoint.ask("POST", path, None)));
        let all_wait = || commands.iter().all(|it| !it.is_finished()) && requests.iter().all(|it| !it.is_finished());
        stays("nothing is refused while the daemon cannot write", Duration::from_secs(1), all_wait);
        drop(writers);
        for answer in commands.map(|command| command.join().unwrap()) {
            assert_eq!(answer.code, 0, "{answer:?}");
        }
        assert_eq!(requests.map(|request| request.join().unwrap().status), [202, 200]);
    });
    for job in ["new", "restored", "spread", "posted"] {
        let run = database.wait_for_run(job, "succeeds", |run| run.state == "succeeded");
        assert_eq!(run.host.as_deref(), Some("a"));
    }
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_job_for_every_host_also_runs_on_the_host_that_reloads_last() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let base = Schedule::new(&fleet, &database).job("idle", NEVER, "true", &[]);
    fleet.start(&["a", "b"], |host| base.on(host));
    fleet.wait_until_up();
    let schedule = base.job("everywhere", NEVER, "true", &["run_on = \"every\""]);
    let reload = |host: &str| {
        fleet.configure(host, &schedule.on(host));
        fleet[host].signal(Signal::HUP);
    };
    reload("a");
    let is_registered = || database.rows("job_definitions").iter().any(|row| row["job"] == "everywhere");
    eventually("the first host has registered the job", WAIT_TIMEOUT, is_registered);
    let config = &fleet.config_path("a");
    thread::scope(|scope| {
        let command = scope.spawn(|| run_cli(config, &["trigger", "everywhere"]));
        stays("the command waits for the other host", Duration::from_secs(1), || database.rows("requests").is_empty());
        reload("b");
        let answer = command.join().unwrap();
        assert_eq!(answer.code, 0, "{answer:?}");
    });
    for host in ["a", "b"] {
        database.wait_for_run("everywhere", host, |run| run.state == "succeeded" && run.host.as_deref() == Some(host));
    }
}
