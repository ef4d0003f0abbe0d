//! A daemon on host `a` that runs a recipe, with or without systemd.
//!
//! The recipe is the job `report`. The job `next` shares its lock and prints what remains of the work when it gets it.

use std::fs;
use std::time::Duration;

use chrono::{DateTime, Utc};
use rustix::process::{Pid, Signal, kill_process};

use super::recipe::Recipe;
use super::service::Service;
use crate::support::cli::run_cli;
use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;
use crate::support::length::is_long;
use crate::support::machine::children_of;
use crate::support::postgres::Cluster;
use crate::support::proxy::Proxy;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};
use crate::systemd::host::Host;

const LOCK: &str = "work";

/// What starts the daemon.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Manager {
    None,
    /// The supplied unit, in a container.
    Systemd,
}

/// The times that a scenario depends on.
#[derive(Clone, Copy, Debug)]
pub struct Timing {
    pub ttl: Duration,
    pub on_stop_timeout: Duration,
    pub timeout: Duration,
}

impl Timing {
    /// A short `ttl` that leaves a client enough time on a busy machine. Container engines need more than psql.
    pub fn short() -> Self {
        let on_stop_timeout = Duration::from_secs(if is_long() { 10 } else { 4 });
        Self { ttl: on_stop_timeout + Duration::from_secs(8), on_stop_timeout, timeout: Duration::from_secs(600) }
    }
}

/// The fields are dropped in order, so the daemons end before the servers that they use.
pub struct Deployment {
    container: Option<Host>,
    pub fleet: Fleet,
    /// Connects host `a`, and no other, to the database.
    pub proxy: Proxy,
    pub database: Database,
    pub service: Service,
}

impl Deployment {
    /// Starts the daemon of host `a`, and configures host `b`.
    pub fn start(recipe: Recipe, manager: Manager, timing: Timing) -> Self {
        let (service, database, mut fleet) = (Service::start(recipe), Database::postgres(), Fleet::new());
        let proxy = Proxy::to_port(Cluster::shared().port());
        let schedule = with_jobs(Schedule::new(&fleet, &database), &service, timing);
        fleet.configure("b", &schedule.on("b"));
        let config = schedule.url(proxy.url(database.url())).on("a");
        let container = match manager {
            Manager::None => {
                fleet.start(&["a"], |_| config.clone());
                fleet.wait_until_up();
                None
            }
            Manager::Systemd => {
                let shared = [service.directories(), vec![fleet.folder().to_owned()]].concat();
                let host = Host::boot_sharing("a", &config, &shared);
                host.must("systemctl start cronlatch");
                host.wait_for(&["CRONLATCH_EVENT=daemon.started"]);
                Some(host)
            }
        };
        Self { container, fleet, proxy, database, service }
    }

    /// Runs a command with a direct connection to the database.
    #[track_caller]
    pub fn must(&self, arguments: &[&str]) {
        let output = run_cli(&self.fleet.config_path("b"), arguments);
        assert_eq!(output.code, 0, "{output:?}");
    }

    /// Triggers `report`, and returns its run once the work has begun.
    pub fn start_work(&self) -> Run {
        // A crashed run counts as running until it is recorded as lost.
        let earlier = self.database.runs_of("report");
        self.must(&["trigger", "report"]);
        self.service.wait_for_work(1);
        let is_new = |run: &Run| earlier.iter().all(|it| it.id != run.id);
        self.database.wait_for_run("report", "runs", |run| run.state == "running" && is_new(run))
    }

    /// Waits until `next` has run, and asserts that it found nothing.
    #[track_caller]
    pub fn assert_next_finds_nothing(&self) -> Run {
        let what = "the next job gets the lock";
        eventually(what, 2 * WAIT_TIMEOUT, || self.database.runs_of("next").iter().any(Run::is_final));
        let next = self.database.runs_of("next").remove(0);
        assert_eq!(next.state, "succeeded", "{next:?}");
        assert_eq!(fs::read_to_string(self.fleet.folder().join("remains")).unwrap(), "", "{:?}", self.stops());
        next
    }

    /// Asserts that the lock is still granted to `run`.
    #[track_caller]
    pub fn assert_lock_is_held_by(&self, run: &Run) {
        let lock = self.database.lock(LOCK).unwrap();
        assert!(Some(lock.token) == run.token && !lock.is_released && Utc::now() < lock.expires_at, "{lock:?}");
    }

    /// Returns `RUN REASON HOST` for each start of `on_stop`.
    pub fn stops(&self) -> Vec<String> {
        let text = fs::read_to_string(self.fleet.folder().join("stops")).unwrap_or_default();
        text.lines().map(str::to_owned).collect()
    }

    fn daemon(&self) -> i32 {
        match &self.container {
            Some(host) => children_of(host.init()).into_iter().find(|pid| name_of(*pid) == "cronlatch").unwrap(),
            None => self.fleet["a"].pid(),
        }
    }

    pub fn kill_daemon(&self) {
        signal(self.daemon(), Signal::KILL);
    }

    /// Kills the daemon, its fork server and its shims. They are suspended first, so that none sees another die.
    pub fn kill_all(&self) {
        let helpers = |parents: &[i32], name: &str| -> Vec<i32> {
            parents.iter().flat_map(|pid| children_of(*pid)).filter(|pid| name_of(*pid) == name).collect()
        };
        let daemon = vec![self.daemon()];
        let fork_servers = helpers(&daemon, "cronlatch-fork");
        let shims = helpers(&fork_servers, "cronlatch-shim");
        assert!(!shims.is_empty(), "no shim is below {fork_servers:?}");
        let all = [shims, fork_servers, daemon].concat();
        all.iter().rev().for_each(|pid| signal(*pid, Signal::STOP));
        all.iter().for_each(|pid| signal(*pid, Signal::KILL));
    }

    /// Starts the daemon of host `a` again, unless systemd does.
    pub fn restart(&mut self) {
        if self.container.is_none() {
            self.fleet.launch("a");
        }
    }

    /// The time at which systemd began to start the daemon for the second time.
    pub fn restarted_at(&self) -> DateTime<Utc> {
        const UNIT_STARTING: &str = "MESSAGE_ID=7d4958e842da4a758f6c1cdc7b36dcc5";
        let starts = self.container.as_ref().unwrap().journal(&[UNIT_STARTING, "UNIT=cronlatch.service"]);
        assert_eq!(starts.len(), 2, "{starts:#?}");
        DateTime::from_timestamp_micros(starts[1]["__REALTIME_TIMESTAMP"].as_str().unwrap().parse().unwrap()).unwrap()
    }
}

impl Drop for Deployment {
    #[expect(clippy::print_stderr, reason = "shown with the test that fails")]
    fn drop(&mut self) {
        if let Some(host) = self.container.as_ref().filter(|_| std::thread::panicking()) {
            eprintln!("{}", host.run(["journalctl", "-u", "cronlatch", "-n", "60"]).stdout);
        }
    }
}

fn with_jobs(schedule: Schedule, service: &Service, timing: Timing) -> Schedule {
    let job = service.job();
    let variables: Vec<_> = job.env.iter().map(|(name, value)| format!("{name} = {value:?}")).collect();
    let shared = format!("lock = {LOCK:?}\noverlap = 'wait'\nenv = {{ {} }}", variables.join(", "));
    let mut keys = vec![shared.clone(), format!("timeout = '{}s'", timing.timeout.as_secs())];
    keys.extend(job.shell.map(|shell| format!("shell = {shell:?}")));
    keys.extend(job.command.map(|command| format!("command = {command:?}")));
    if let Some(on_stop) = job.on_stop {
        let on_stop = format!("echo $CRONLATCH_RUN_ID $CRONLATCH_STOP_REASON $CRONLATCH_STOP_HOST >>stops\n{on_stop}");
        keys.push(format!("on_stop = {on_stop:?}\non_stop_timeout = '{}s'", timing.on_stop_timeout.as_secs()));
        keys.push(format!("on_stop_local = {}", job.on_stop_local));
    }
    schedule
        .timing(timing.ttl.as_millis().try_into().unwrap(), 1_200, 500)
        .table("report", NEVER, &[&keys.join("\n")])
        .job("next", NEVER, &format!("({}) >remains", service.list_remains()), &[&shared])
}

fn name_of(pid: i32) -> String {
    fs::read_to_string(format!("/proc/{pid}/comm")).unwrap_or_default().trim_end().to_owned()
}

fn signal(pid: i32, signal: Signal) {
    kill_process(Pid::from_raw(pid).unwrap(), signal).unwrap();
}
