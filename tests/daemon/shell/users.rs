//! Jobs that a root daemon starts as another user.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use crate::support::daemon::{Daemon, binary};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::output::CommandOutput;
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// Configures the job `job` without the `directory` that other tests set in `[defaults]`.
fn configure(fleet: &Fleet, database: &Database, script: &str, keys: &[&str]) {
    let text = Schedule::new(fleet, database).job("job", NEVER, script, keys).on("a");
    fleet.configure("a", &text.replace(&format!("directory = {:?}\n", fleet.folder()), ""));
}

/// Runs the job under a root daemon and returns its sorted output lines.
fn output_as_nobody(script: &str, keys: &[&str]) -> Vec<String> {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    configure(&fleet, &database, script, &[keys, &["user = \"nobody\""]].concat());
    fleet.launch("a");
    fleet.trigger("a", "job");
    let run = database.wait_for_run("job", "ends", |run| run.is_final());
    assert_eq!(run.state, "succeeded", "{run:#?}");
    let mut lines: Vec<_> = run.row["output_tail"].as_str().unwrap().lines().map(str::to_owned).collect();
    lines.sort();
    lines
}

#[test]
#[ignore = "needs root"]
fn a_job_can_reopen_its_standard_streams() {
    let script = "set -e; echo a >/dev/stderr; echo b >/dev/stdout; echo c >>/dev/fd/2; echo d 1<>/proc/self/fd/1; \
                  cat /dev/stdin";
    assert_eq!(output_as_nobody(script, &["directory = \"/\"", "stdin = \"e\\n\""]), ["a", "b", "c", "d", "e"]);
}

#[test]
#[ignore = "needs root"]
fn cronlatch_run_lets_a_job_reopen_the_callers_pipes_only_in_their_own_direction() {
    let fleet = Fleet::new();
    let script = "cat /dev/stdin >/dev/stdout; echo b >/dev/stderr; ! test -w /dev/stdin && ! test -r /dev/stdout";
    configure(&fleet, &Database::sqlite_in(fleet.folder()), script, &["user = \"nobody\"", "directory = \"/\""]);
    let mut command = Command::new("sh");
    command.args(["-c", "echo a | \"$0\" run --no-lock job", binary()]).env("CRONLATCH_CONFIG", fleet.config_path("a"));
    let answer = CommandOutput::from(command.output().unwrap());
    assert_eq!((answer.code, answer.stdout.as_str()), (0, "a\n"), "{answer:?}");
    assert!(answer.stderr.ends_with("\nb\n"), "{answer:?}");
}

#[test]
#[ignore = "needs root"]
fn a_user_without_a_home_directory_starts_in_the_root_directory() {
    assert_eq!(output_as_nobody("echo $(pwd) $HOME", &[]), ["/ /nonexistent"]);
}

/// The daemon's own user is not looked up. For a user ID without an account, the home directory is `$HOME`.
#[test]
#[ignore = "needs root"]
fn the_home_directory_is_used_only_while_it_can_be_entered() {
    let fleet = Fleet::new();
    let set_mode = |path, mode| fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
    let home = fleet.folder().join("home");
    fs::create_dir(&home).unwrap();
    set_mode(fleet.folder(), 0o777);
    let database = Database::empty_sqlite_in(fleet.folder());
    configure(&fleet, &database, "pwd", &[]);
    fleet.install("a", binary().as_ref());
    let mut command = Command::new("setpriv");
    command.args(["--reuid=54321", "--regid=54321", "--clear-groups"]).arg(fleet.program("a"));
    command.args(["daemon", "--config"]).arg(fleet.config_path("a")).env("HOME", &home).current_dir(fleet.folder());
    let daemon = Daemon::from_command("a", &command);
    daemon.wait_for_event("daemon.started", |_| true);
    for (mode, directory) in [(0o755, home.to_str().unwrap()), (0o700, "/")] {
        set_mode(&home, mode);
        let mark = daemon.log().mark();
        fleet.trigger("a", "job");
        assert_eq!(daemon.wait_for_event_after(mark, "run.output", |_| true)["line"], directory);
        let is_released = || database.lock("job:job").is_some_and(|lock| lock.is_released);
        eventually("the lock is released", WAIT_TIMEOUT, is_released);
    }
}

#[test]
#[ignore = "needs root with namespaces"]
fn a_changed_group_membership_applies_without_a_reload() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let keys = ["user = 'nobody'", "directory = '/'"];
    fleet.configure("a", &Schedule::new(&fleet, &database).job("job", EVERY_SECOND, "id -G", &keys).on("a"));
    let groups = fleet.folder().join("group");
    fs::write(&groups, "").unwrap();
    let mut command = Command::new("unshare");
    command.args(["--mount", "sh", "-c", "mount --bind \"$1\" /etc/group && exec \"$0\" daemon --config \"$2\""]);
    let daemon = Daemon::from_command("a", command.arg(binary()).arg(&groups).arg(fleet.config_path("a")));
    for group in [54321, 54322] {
        fs::write(&groups, format!("extra:x:{group}:nobody\n")).unwrap();
        daemon.wait_for_event("run.output", |event| event["line"] == format!("65534 {group}"));
    }
}
