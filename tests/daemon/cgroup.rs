//! In a delegated cgroup, each run gets its own cgroup, which the kernel kills as a whole.

use std::fs;
use std::os::unix::fs::chown;
use std::path::{Path, PathBuf};
use std::process::Command;

use cronlatch::shim::is_cgroup_delegated;
use rustix::mount::{MountFlags, UnmountFlags, mount, unmount};
use rustix::process::Signal;

use crate::daemon::jobs::wait_for_beat;
use crate::daemon::on_stop::{ON_STOP, WORK, kill_all, tree, wait_for_line};
use crate::daemon::predecessors::{assert_stays_held, long_lease, wait_until_freed};
use crate::support::cli::run_cli;
use crate::support::daemon::{Daemon, binary};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::length::is_long;
use crate::support::machine::is_alive;
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// A cgroup marked as delegated, as by systemd's `Delegate=yes`. Removed on drop.
struct Cgroup {
    mounted: Option<PathBuf>,
    path: PathBuf,
}

impl Cgroup {
    fn new(folder: &Path) -> Self {
        let unified = Path::new("/sys/fs/cgroup");
        let (mounted, root) = if unified.join("cgroup.procs").exists() {
            (None, unified.to_owned())
        } else {
            let point = folder.join("cgroup2");
            fs::create_dir(&point).unwrap();
            mount("none", &point, "cgroup2", MountFlags::empty(), None).unwrap();
            (Some(point.clone()), point)
        };
        let path = root.join(format!("cronlatch-test-{}", folder.file_name().unwrap().display()));
        fs::create_dir(&path).unwrap();
        rustix::fs::setxattr(&path, "user.delegate", b"1", rustix::fs::XattrFlags::empty()).unwrap();
        Self { mounted, path }
    }

    fn start_daemon(&self, fleet: &Fleet, schedule: &Schedule) -> Daemon {
        fleet.configure("a", &schedule.on("a"));
        let (procs, config) = (self.path.join("cgroup.procs"), fleet.config_path("a"));
        let script = format!("echo $$ > {} && exec {} daemon --config {}", procs.display(), binary(), config.display());
        Daemon::from_command("a", Command::new("/bin/sh").args(["-c", &script]).current_dir(fleet.folder()))
    }

    /// Returns the names of the shims' cgroups.
    fn groups(&self) -> Vec<String> {
        let entries = fs::read_dir(&self.path).unwrap().filter_map(Result::ok);
        entries.map(|entry| entry.file_name().into_string().unwrap()).filter(|name| name.starts_with("shim-")).collect()
    }
}

impl Drop for Cgroup {
    fn drop(&mut self) {
        // Remaining processes are killed with the test's directory. A private mount can be detached before that.
        fs::remove_dir(&self.path).ok();
        if let Some(point) = &self.mounted {
            unmount(point, UnmountFlags::DETACH).ok();
        }
    }
}

#[test]
#[ignore = "needs root with containers"]
fn each_run_has_a_cgroup_that_is_removed_when_the_daemon_exits() {
    let fleet = Fleet::new();
    let cgroup = Cgroup::new(fleet.folder());
    let database = Database::sqlite_in(fleet.folder());
    let line = format!("{}; mark start; offspring; endure", fleet.ledger().prelude());
    let schedule = Schedule::new(&fleet, &database).job(
        "job",
        EVERY_SECOND,
        &line,
        &["timeout = \"1s\"", "kill_grace = \"200ms\""],
    );
    let mut daemon = cgroup.start_daemon(&fleet, &schedule);
    let running = wait_for_beat(&fleet, "job");
    let group = fs::read_to_string(format!("/proc/{}/cgroup", running.pid)).unwrap();
    assert!(group.contains("/shim-"), "{group}");
    let ended = database.wait_for_run("job", "is stopped", |run| run.id == running.run && run.is_final());
    assert_eq!((ended.reason.as_deref(), ended.signal), (Some("timeout"), Some(9)));
    assert!(!is_alive(running.pid));
    // If the shim is killed, the fork server kills the processes in its cgroup.
    let next = || fleet.ledger().read().iter().find(|entry| entry.run != running.run && is_alive(entry.pid)).cloned();
    let next = crate::support::wait::eventually_some("another run", WAIT_TIMEOUT, next);
    let shim = fs::read_to_string(format!("/proc/{}/cgroup", next.pid)).unwrap();
    let shim = shim.trim().rsplit_once("shim-").unwrap().1.parse().unwrap();
    rustix::process::kill_process(rustix::process::Pid::from_raw(shim).unwrap(), Signal::KILL).unwrap();
    eventually("its tree is dead", WAIT_TIMEOUT, || !is_alive(next.pid));
    daemon.signal(Signal::TERM);
    assert!(daemon.wait_exit(WAIT_TIMEOUT).success());
    eventually("the cgroups are removed", WAIT_TIMEOUT, || cgroup.groups().is_empty());
}

#[test]
#[ignore = "needs root with containers"]
fn killing_a_cgroup_never_lets_a_script_run_its_next_command() {
    let (jobs, stops) = if is_long() { (40, 1_000) } else { (10, 20) };
    let fleet = Fleet::new();
    let cgroup = Cgroup::new(fleet.folder());
    let database = Database::sqlite_in(fleet.folder());
    let script = "trap '' TERM; sleep 600 | cat | { read -r line; echo >> next; }; echo >> next";
    let schedule = (0..jobs).fold(Schedule::new(&fleet, &database), |schedule, job| {
        schedule.job(&format!("job{job}"), EVERY_SECOND, script, &["timeout = \"1s\"", "kill_grace = \"50ms\""])
    });
    let mut daemon = cgroup.start_daemon(&fleet, &schedule);
    let stopped = || daemon.log().events("run.timed_out").len();
    eventually("enough runs have timed out", 10 * WAIT_TIMEOUT, || stopped() >= stops);
    assert!(!cgroup.groups().is_empty());
    let continued = fs::read(fleet.folder().join("next")).unwrap_or_default().len();
    assert_eq!(continued, 0, "commands that ran after {} stops", stopped());
    daemon.signal(Signal::TERM);
    assert!(daemon.wait_exit(WAIT_TIMEOUT).success());
    eventually("the cgroups are removed", WAIT_TIMEOUT, || cgroup.groups().is_empty());
}

#[test]
#[ignore = "needs root with containers"]
fn an_empty_cgroup_proves_that_a_predecessors_jobs_are_gone() {
    let fleet = Fleet::new();
    let cgroup = Cgroup::new(fleet.folder());
    let database = Database::sqlite_in(fleet.folder());
    let schedule = long_lease(&fleet, &database).job("job", NEVER, WORK, &ON_STOP);
    let first = cgroup.start_daemon(&fleet, &schedule);
    first.wait_for_event("daemon.started", |_| true);
    fleet.trigger("a", "job");
    let run = wait_for_line(&fleet, "starts", 0);
    let job: i32 = wait_for_line(&fleet, "pid", 0).parse().unwrap();
    kill_all(&Vec::from_iter(tree(first.pid()).into_iter().filter(|pid| *pid != job)));

    let mut second = cgroup.start_daemon(&fleet, &schedule);
    second.wait_for_event("daemon.started", |_| true);
    assert_stays_held(&database, "job");
    kill_all(&[job]);
    wait_until_freed(&database, "job");
    assert_eq!(wait_for_line(&fleet, "stops", 0), format!("lost a a {run}"));
    second.signal(Signal::TERM);
    assert!(second.wait_exit(WAIT_TIMEOUT).success());
    cgroup.groups().iter().for_each(|group| fs::remove_dir(cgroup.path.join(group)).unwrap_or_default());
}

#[test]
#[ignore = "needs root with containers"]
fn an_unmarked_cgroup_is_delegated_if_a_user_owns_only_some_of_its_files() {
    let fleet = Fleet::new();
    let cgroup = Cgroup::new(fleet.folder());
    let give_away = |path: PathBuf| chown(path, Some(977), None).unwrap();
    rustix::fs::removexattr(&cgroup.path, "user.delegate").unwrap();
    assert_eq!(is_cgroup_delegated(&cgroup.path), Some(false));

    for file in [".", "cgroup.procs", "cgroup.subtree_control", "cgroup.threads"] {
        give_away(cgroup.path.join(file));
    }
    assert_eq!(is_cgroup_delegated(&cgroup.path), Some(true));

    // This is how an unprivileged container sees its top cgroup.
    chown(cgroup.path.join("cgroup.subtree_control"), Some(0), None).unwrap();
    give_away(cgroup.path.join("cgroup.kill"));
    assert_eq!(is_cgroup_delegated(&cgroup.path), Some(false));

    // This is how a user's own service manager leaves the cgroup of a terminal.
    fs::read_dir(&cgroup.path).unwrap().for_each(|entry| give_away(entry.unwrap().path()));
    assert_eq!(is_cgroup_delegated(&cgroup.path), Some(false));
}

#[test]
fn a_limit_that_cannot_be_enforced_is_reported_and_the_job_runs() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, "true", &["limits = { memory_max = \"64M\" }"]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.trigger("a", "job");
    database.wait_for_run("job", "succeeds", |run| run.state == "succeeded");
    let problem = "`limits.memory_max` cannot be enforced";
    fleet["a"].wait_for_event("run.limit_unenforced", |event| event["reason"].as_str().unwrap().starts_with(problem));
    assert!(run_cli(&fleet.config_path("a"), &["doctor", "--json"]).stdout.contains(problem));
    assert!(run_cli(&fleet.config_path("a"), &["run", "job"]).stderr.contains(problem));
}
