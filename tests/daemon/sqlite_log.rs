//! The SQLite file without its write-ahead log: copied, mounted or linked by itself.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread;

use crate::support::cli::run_cli;
use crate::support::daemon::{Daemon, binary};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// Configures a host whose database is in a directory of its own, and returns the path of the file.
fn configure(fleet: &Fleet, host: &str) -> PathBuf {
    let directory = fleet.folder().join(format!("data-{host}"));
    fs::create_dir(&directory).unwrap();
    let schedule = Schedule::new(fleet, &Database::empty_sqlite_in(&directory));
    fleet.configure(host, &schedule.job("tick", EVERY_SECOND, "true", &[]).on(host));
    directory.join("cronlatch.db")
}

fn with_running_daemon() -> (Fleet, PathBuf) {
    let mut fleet = Fleet::new();
    let file = configure(&fleet, "a");
    fleet.launch("a");
    fleet["a"].wait_for_event("run.succeeded", |_| true);
    (fleet, file)
}

fn query_copy(file: &Path, sql: &str) -> Vec<String> {
    let directory = tempfile::tempdir().unwrap();
    fs::copy(file, directory.path().join("cronlatch.db")).unwrap();
    Database::empty_sqlite_in(directory.path()).query(sql)
}

#[track_caller]
fn assert_refuses(mut daemon: Daemon, advice: &str) {
    assert!(!daemon.wait_exit(WAIT_TIMEOUT).success());
    let lines = daemon.log().stray_lines().join("\n");
    assert!(lines.contains(advice), "{lines}");
    assert!(daemon.log().events("run.started").is_empty());
}

#[test]
fn a_copy_is_complete_after_a_stop_and_after_each_command() {
    let (mut fleet, file) = with_running_daemon();
    fleet.drain_and_keep(WAIT_TIMEOUT);
    let successes = fleet["a"].log().events("run.succeeded").len();
    assert_eq!(query_copy(&file, "SELECT id FROM runs WHERE state = 'succeeded'").len(), successes);
    for (command, paused) in [("pause", 1), ("resume", 0)].repeat(5) {
        assert_eq!(run_cli(&fleet.config_path("a"), &[command, "tick"]).code, 0);
        assert_eq!(query_copy(&file, "SELECT name FROM jobs WHERE paused").len(), paused, "after {command}");
    }
}

#[test]
#[ignore = "needs root with namespaces"]
fn a_daemon_refuses_a_file_that_is_mounted_from_another_directory() {
    let (fleet, file) = with_running_daemon();
    let own = configure(&fleet, "b");
    fs::write(&own, "").unwrap();
    let with_mount_from = |source: &Path| {
        let mut command = Command::new("unshare");
        command.args(["--mount", "sh", "-c", "mount --bind \"$1\" \"$2\" && exec \"$0\" daemon --config \"$3\""]);
        Daemon::from_command("b", command.arg(binary()).args([source, &own, &fleet.config_path("b")]))
    };
    assert_refuses(with_mount_from(&file), "mount the directory that contains it");
    with_mount_from(&own).wait_for_event("run.succeeded", |_| true);
}

#[test]
fn a_daemon_refuses_a_hard_link_to_a_file_in_use_but_follows_a_symbolic_one() {
    let (fleet, file) = with_running_daemon();
    fs::hard_link(&file, configure(&fleet, "b")).unwrap();
    let advice = format!("process {} has a different view", fleet["a"].pid());
    assert_refuses(Daemon::start("b", &fleet.config_path("b")), &advice);
    std::os::unix::fs::symlink(&file, configure(&fleet, "c")).unwrap();
    Daemon::start("c", &fleet.config_path("c")).wait_for_event("daemon.started", |_| true);
}

#[test]
fn a_daemon_refuses_a_file_that_has_replaced_one_in_use() {
    let (fleet, file) = with_running_daemon();
    // A new connection would give the first daemon both views.
    Database::empty_sqlite_in(file.parent().unwrap()).stop_between_writes(fleet["a"].pid());
    let copy = file.with_extension("copy");
    fs::copy(&file, &copy).unwrap();
    fs::rename(&copy, &file).unwrap();
    assert_refuses(Daemon::start("b", &fleet.config_path("a")), "has a different view");
}

/// Runs `work` while unrelated locks come and go, which moves the others within the kernel's list.
fn while_other_locks_change(work: impl FnOnce() + Send) {
    let files = [(); 16].map(|()| tempfile::tempfile().unwrap());
    thread::scope(|scope| {
        let worker = scope.spawn(work);
        let mut changes = [File::lock, File::unlock].into_iter().cycle();
        eventually("the work ends", 4 * WAIT_TIMEOUT, || {
            files.iter().try_for_each(changes.next().unwrap()).unwrap();
            worker.is_finished()
        });
    });
}

#[test]
#[ignore = "needs strace"]
fn only_a_hard_link_is_refused_while_the_kernel_lists_its_locks_slowly() {
    let (fleet, file) = with_running_daemon();
    fs::hard_link(&file, configure(&fleet, "b")).unwrap();
    let list_runs = |host: &str| {
        let mut strace = Command::new("strace");
        strace.args(["--follow-forks", "--output=/dev/null", "--trace-path=/proc/locks", "--trace=read"]);
        strace.arg("--inject=read:delay_exit=100ms").arg(binary());
        let output = strace.args(["runs", "--config"]).arg(fleet.config_path(host)).output().unwrap();
        (output.status.success(), String::from_utf8(output.stderr).unwrap())
    };
    while_other_locks_change(|| {
        for _ in 0..4 {
            assert_eq!(list_runs("a"), (true, String::new()));
        }
        let (is_accepted, message) = list_runs("b");
        assert!(!is_accepted && message.contains("has a different view"), "{message}");
    });
}
