//! Runs the recipes of `docs/tasks.md` for a framework's scheduler, a second lock, a sandbox and a single instance.
//!
//! Only the paths, users and schedules are replaced. `tests/real_work` has the recipes for work that runs elsewhere.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use regex::Regex;
use rustix::process::Signal;

use super::{block, page};
use crate::support::cli::run_cli;
use crate::support::daemon::{Daemon, binary};
use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;
use crate::support::machine::write_script;
use crate::support::output::CommandOutput;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, stays};

/// A host named `a`, whose `/srv` and `/usr/bin` are in the test's directory.
struct Host {
    fleet: Fleet,
    database: Database,
}

impl Host {
    fn new() -> Self {
        let fleet = Fleet::new();
        let host = Self { database: Database::sqlite_in(fleet.folder()), fleet };
        fs::create_dir_all(host.path("usr/bin")).unwrap();
        symlink(binary(), host.path("usr/bin/cronlatch")).unwrap();
        host.fleet.configure("a", &host.settings());
        host
    }

    fn settings(&self) -> String {
        Schedule::new(&self.fleet, &self.database).timing(12_000, 1_200, 3_000).on("a")
    }

    fn path(&self, name: &str) -> PathBuf {
        self.fleet.folder().join(name)
    }

    fn recipe(&self, heading: &str, language: &str) -> String {
        let page = page("docs/tasks.md");
        let text = block(&page, &format!("## {heading}\n"), language);
        Regex::new("/srv/|/usr/bin/").unwrap().replace_all(text, format!("{}$0", self.fleet.folder().display())).into()
    }

    /// Starts a daemon with the recipe's jobs, which run only on request. `keys` are added to the last one.
    fn start(&mut self, heading: &str, keys: &str) {
        let jobs = self.recipe(heading, "toml");
        let jobs = Regex::new("(?m)^schedule = .*").unwrap().replace_all(&jobs, format!("schedule = {NEVER:?}"));
        let jobs = Regex::new("(?m)^user = .*").unwrap().replace_all(&jobs, "");
        let defaults = "pass_env = [\"PATH\", \"CRONLATCH_CONFIG\"]";
        self.fleet.configure("a", &format!("{}{defaults}\n{jobs}{keys}\n", self.settings()));
        let path = format!("{}:{}", self.path("usr/bin").display(), std::env::var("PATH").unwrap());
        let config = self.fleet.config_path("a");
        self.fleet.launch_with("a", &[("PATH", &path), ("CRONLATCH_CONFIG", config.to_str().unwrap())]);
    }

    fn install(&self, name: &str, script: &str) {
        fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        write_script(&self.path(name), script);
    }

    fn ask(&self, arguments: &[&str]) -> CommandOutput {
        run_cli(&self.fleet.config_path("a"), arguments)
    }

    /// Starts a command line in the test's directory. It is killed when the result is dropped.
    fn spawn(&self, line: &str) -> Daemon {
        let mut command = Command::new("sh");
        command.args(["-c", &format!("exec {line}")]).current_dir(self.fleet.folder());
        Daemon::from_command(line, command.env("CRONLATCH_CONFIG", self.fleet.config_path("a")))
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap_or_default()
    }

    #[track_caller]
    fn wait_for(&self, name: &str, text: &str) {
        eventually(format!("{name} contains {text:?}"), WAIT_TIMEOUT, || self.read(name) == text);
    }

    #[track_caller]
    fn wait_for_waiter(&self, lock: &str) {
        eventually("a waiter", WAIT_TIMEOUT, || self.ask(&["locks", lock]).stdout.contains("WAITING FOR"));
    }

    /// Whether no process holds a file lock on `name`. Unlike a process ID, that also works across PID namespaces.
    fn is_unlocked(&self, name: &str) -> bool {
        fs::File::open(self.path(name)).unwrap().try_lock().is_ok()
    }
}

#[test]
fn a_schedulers_background_task_finishes_and_the_next_minute_follows_it() {
    const DEFAULT_LINGER: Duration = Duration::from_secs(5);
    let mut host = Host::new();
    // This is the shell line that Laravel's `CommandBuilder` builds for `runInBackground()`.
    let task = "sh -c 'until test -e go; do sleep 0.05; done'";
    host.install(
        "usr/bin/php",
        &format!("echo minute >> log; ({task} > /dev/null 2>&1 ; echo $? >> log) > /dev/null 2>&1 &"),
    );
    host.start("Run a framework's scheduler", "");
    host.fleet.trigger("a", "scheduler");
    host.wait_for("log", "minute\n");
    host.fleet.trigger("a", "scheduler");
    stays("the next minute waits for the task", DEFAULT_LINGER + Duration::from_secs(1), || {
        host.read("log") == "minute\n"
    });
    fs::write(host.path("go"), "").unwrap();
    host.wait_for("log", "minute\n0\nminute\n0\n");
    let succeeded = || host.database.runs_of("scheduler").iter().filter(|run| run.state == "succeeded").count();
    eventually("both runs succeed", WAIT_TIMEOUT, || succeeded() == 2);
}

#[test]
fn a_job_waits_for_its_second_lock_and_frees_both_when_it_is_cancelled() {
    let mut host = Host::new();
    host.install("srv/export/run", "echo $CRONLATCH_LOCK > log; exec sleep 600");
    let other = host.spawn("usr/bin/cronlatch lock archive -- sh -c 'echo other > log; exec sleep 600'");
    host.wait_for("log", "other\n");
    host.start("Take a second lock", "");
    host.fleet.trigger("a", "export");
    host.wait_for_waiter("archive");
    other.signal(Signal::TERM);
    host.wait_for("log", "archive\n");
    assert!(["archive", "warehouse"].iter().all(|lock| !host.database.lock(lock).unwrap().is_released));
    assert_eq!(host.ask(&["cancel", "export", "--wait"]).code, 0);
    eventually("both locks are free", WAIT_TIMEOUT, || host.database.held_locks().is_empty());
}

/// Starts work in the sandbox that takes a moment to handle TERM, and then continues.
fn sandbox(keys: &str) -> Host {
    let mut host = Host::new();
    let probe = format!(
        "echo $$ $(grep -c : /proc/net/dev) $(ls -A /run) $(touch {} 2>/dev/null && echo wrote) > seen",
        PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("outside-the-sandbox").display()
    );
    let work =
        "exec 9> alive; flock 9; trap 'sleep 0.1; echo term > log' TERM; echo up > log; while :; do sleep 0.05; done";
    host.install("srv/report/run", &format!("{probe}; {work}"));
    host.start("Run a job in a sandbox", keys);
    host.fleet.trigger("a", "report");
    eventually("the work starts", WAIT_TIMEOUT, || !host.read("srv/report/log").is_empty());
    assert_eq!(
        host.read("srv/report/seen"),
        "2 1\n",
        "its own PID namespace, only a loopback interface, and no writes"
    );
    host
}

#[track_caller]
fn assert_stopped_gracefully(host: &Host) -> Run {
    let run = host.database.wait_for_run("report", "ends", Run::is_final);
    assert!(host.is_unlocked("srv/report/alive"), "the work outlived its run");
    assert_eq!(host.read("srv/report/log"), "term\n");
    run
}

#[test]
#[ignore = "needs root with namespaces and bubblewrap"]
fn a_timeout_stops_sandboxed_work() {
    let run = assert_stopped_gracefully(&sandbox("timeout = \"4s\""));
    assert!(run.reason.as_ref().is_some_and(|reason| reason.starts_with("timeout")), "{run:?}");
}

#[test]
#[ignore = "needs root with namespaces and bubblewrap"]
fn a_cancellation_stops_sandboxed_work() {
    let host = sandbox("");
    assert!(!host.is_unlocked("srv/report/alive"));
    assert_eq!(host.ask(&["cancel", "report"]).code, 0);
    assert_eq!(assert_stopped_gracefully(&host).state, "cancelled");
}

#[test]
#[ignore = "needs root with namespaces and bubblewrap"]
fn sandboxed_work_ends_before_the_lock_of_a_frozen_or_killed_daemon_is_granted_again() {
    for signal in [Signal::STOP, Signal::KILL] {
        let host = sandbox("ttl = \"5s\"\nheartbeat = \"1s\"\nkill_grace = \"500ms\"");
        host.database.stop_between_writes(host.fleet["a"].pid());
        host.fleet["a"].signal(signal);
        let mut next = host.spawn("usr/bin/cronlatch lock job:report --wait 30s -- flock -n srv/report/alive true");
        assert!(next.wait_exit(WAIT_TIMEOUT).success(), "{signal:?}");
    }
}

#[test]
fn one_instance_runs_at_a_time_and_a_standby_takes_over() {
    let host = Host::new();
    host.install("srv/app/consume", "exec 9> alive; flock -n 9 || echo overlap >> log; echo up >> log; exec sleep 600");
    let unit = host.recipe("Keep one instance running", "ini");
    let line = unit.lines().find_map(|line| line.strip_prefix("ExecStart=")).unwrap();
    let line = line.replace("--ttl 30s", "--ttl 5s");
    let (mut active, mut log) = (host.spawn(&line), "up\n".to_owned());
    host.wait_for("log", &log);
    for signal in [Signal::TERM, Signal::KILL] {
        let standby = host.spawn(&line);
        host.wait_for_waiter("consumer");
        assert_eq!(host.read("log"), log);
        active.signal(signal);
        log += "up\n";
        host.wait_for("log", &log);
        active = standby;
    }
}

#[test]
#[ignore = "needs systemd"]
fn systemd_accepts_the_unit_for_one_instance() {
    let host = Host::new();
    fs::write(host.path("consumer.service"), host.recipe("Keep one instance running", "ini")).unwrap();
    let verify =
        Command::new("systemd-analyze").args(["verify", "--man=no"]).arg(host.path("consumer.service")).output();
    let verify = CommandOutput::from(verify.unwrap());
    assert!(verify.code == 0 && !verify.stderr.contains("consumer.service"), "{verify:?}");
}
