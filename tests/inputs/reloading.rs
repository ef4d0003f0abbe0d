//! Changes to the files of a running daemon, and the checks that it makes at startup.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;
use std::process::{Command, Stdio};

use cronlatch::daemon::STATE_VERSION;
use cronlatch::shim::WIRE_VERSION;
use rustix::process::Signal;
use serde_json::{Value, json};

use super::sample;
use crate::support::cli::{command, run_cli};
use crate::support::daemon::{Daemon, binary};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::output::CommandOutput;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// Returns a configuration for host `a` with a number of jobs and additional `[daemon]` keys. The heartbeat is so long
/// that no test can pass by waiting for it.
fn config(fleet: &Fleet, jobs: usize, daemon_keys: &str) -> String {
    let schedule = Schedule::new(fleet, &Database::sqlite_in(fleet.folder())).timing(600_000, 120_000, 5_000);
    let schedule = (0..jobs).fold(schedule, |schedule, index| schedule.job(&format!("j{index}"), NEVER, "true", &[]));
    schedule.on("a").replace("[daemon]", &format!("[daemon]\n{daemon_keys}"))
}

fn start(daemon_keys: &str) -> Fleet {
    let mut fleet = Fleet::new();
    let text = config(&fleet, 1, daemon_keys);
    fleet.start(&["a"], |_| text.clone());
    fleet.wait_until_up();
    fleet
}

fn doctor_check(output: &CommandOutput, check: &str) -> Value {
    output.objects().into_iter().find(|found| found["check"] == check).unwrap_or_else(|| panic!("{output:?}"))
}

fn chmod(path: &Path, mode: u32) {
    fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
}

#[test]
fn watch_follows_a_config_map_through_an_invalid_version() {
    let mut fleet = Fleet::new();
    let volume = fleet.folder().join("a");
    // The steps of the kubelet's atomic writer.
    let publish = |version: &str, text: &str| {
        fs::create_dir_all(volume.join(version)).unwrap();
        fs::write(volume.join(version).join("cronlatch.toml"), text).unwrap();
        symlink(version, volume.join("..data_tmp")).unwrap();
        fs::rename(volume.join("..data_tmp"), volume.join("..data")).unwrap();
    };
    publish("..1", &config(&fleet, 1, "watch = true"));
    symlink("..data/cronlatch.toml", fleet.config_path("a")).unwrap();
    fleet.launch("a");
    fleet.wait_until_up();
    publish("..2", "[");
    fleet["a"].wait_for_event("daemon.reload_refused", |_| true);
    publish("..3", &config(&fleet, 2, "watch = true"));
    fleet["a"].wait_for_event("daemon.reloaded", |event| event["jobs"] == 2);
    fleet.drain_and_keep(WAIT_TIMEOUT);
    assert_eq!(fleet["a"].log().events("config.changed").len(), 2);
}

#[test]
fn a_reload_can_enable_watch() {
    let fleet = start("");
    fleet.configure("a", &config(&fleet, 1, "watch = true"));
    fleet["a"].signal(Signal::HUP);
    fleet["a"].wait_for_event("daemon.reloaded", |_| true);
    let jobs = fleet.config_path("a").with_file_name("jobs.d");
    fs::create_dir(&jobs).unwrap();
    fs::write(jobs.join("new.toml"), format!("[jobs.new]\nschedule = {NEVER:?}\nshell = \"true\"\n")).unwrap();
    fleet["a"].wait_for_event("daemon.reloaded", |event| event["jobs"] == 2);
    assert!(fleet["a"].log().events("daemon.reload_ignored").is_empty());
}

/// The commands cannot find the test daemon's state directory here, so they use the digest in the database.
#[test]
fn status_and_doctor_warn_about_changed_jobs_until_a_reload() {
    let fleet = start("");
    let run = |arguments: &[&str]| run_cli(&fleet.config_path("a"), arguments);
    let drift = || run(&["status", "--json"]).objects()[0]["config_drift"].clone();
    fleet.configure("a", &config(&fleet, 1, "# A comment"));
    assert_eq!(drift(), Value::Null);

    fleet.configure("a", &config(&fleet, 2, ""));
    assert_eq!(drift()["fix"], "reload");
    for arguments in [&["status"][..], &["status", "--check"]] {
        let output = run(arguments);
        assert!(output.code == 0 && output.stdout.contains("`systemctl reload cronlatch`"), "{output:?}");
    }
    assert_eq!(doctor_check(&run(&["doctor", "--json"]), "loaded files")["status"], "warn");

    fleet.configure("b", &config(&fleet, 2, "").replace("host = \"a\"", "host = \"b\""));
    let elsewhere = run_cli(&fleet.config_path("b"), &["status"]);
    assert!(elsewhere.code == 0 && !elsewhere.stdout.contains("on disk"), "{elsewhere:?}");

    fleet["a"].signal(Signal::HUP);
    eventually("the warning ends before the next regular heartbeat", WAIT_TIMEOUT, || drift().is_null());
}

#[test]
fn a_changed_setting_is_reported_until_it_is_applied() {
    let mut fleet = start("");
    let (path, state) = (fleet.config_path("a"), fleet.folder().join("a/state-a"));
    let drift = || {
        let output = command(&path, &["status", "--json"]).env("STATE_DIRECTORY", &state).output().unwrap();
        CommandOutput::from(output).objects()[0]["config_drift"].clone()
    };
    // The test daemon's environment overrides `log.format`.
    let changed = config(&fleet, 2, "labels = [\"gpu\"]").replace("[log]", "[log]\nformat = \"text\"");
    fleet.configure("a", &config(&fleet, 1, "labels = [\"gpu\"]"));
    eventually("a reload is advised", WAIT_TIMEOUT, || drift()["fix"] == "reload");
    fleet.configure("a", &changed);
    fleet["a"].signal(Signal::HUP);
    eventually("the reload has applied everything", WAIT_TIMEOUT, || drift().is_null());
    fleet.configure("a", &changed.replace("host = \"a\"", "host = \"renamed\""));
    fleet["a"].signal(Signal::HUP);
    fleet["a"].wait_for_event("daemon.reload_ignored", |_| true);
    eventually("a restart is advised", WAIT_TIMEOUT, || drift()["fix"] == "restart");
    assert_eq!(drift()["settings"], json!(["daemon.host"]));
    fleet.drain(WAIT_TIMEOUT);
    fleet.launch("a");
    fleet.wait_until_up();
    assert_eq!(drift(), Value::Null);
}

/// Runs a command while a system call fails, optionally with `uname` reporting Linux 2.6.
fn run_with_failing_call(fleet: &Fleet, failure: [&str; 2], is_old: bool, arguments: &[&str]) -> CommandOutput {
    let mut command = Command::new("python3");
    command.arg(sample("fail-system-call.py")).args(failure);
    if is_old {
        command.args(["setarch", "--uname-2.6"]);
    }
    command.args([binary(), "--config"]).arg(fleet.config_path("a")).args(arguments);
    command.current_dir(fleet.folder()).stdin(Stdio::null()).output().unwrap().into()
}

#[test]
#[ignore = "needs Python"]
fn a_missing_system_call_is_explained() {
    let fleet = Fleet::new();
    fleet.configure("a", &config(&fleet, 1, ""));
    assert_eq!(run_cli(&fleet.config_path("a"), &["migrate"]).code, 0);
    let (run, lock) = (&["run", "j0"][..], &["lock", "name", "--", "true"][..]);
    let versions = [format!("--state={STATE_VERSION}"), format!("--wire={WIRE_VERSION}")];
    let handover = &["check-handover", &versions[0], &versions[1], "--database=any", "--host=a"][..];
    for (failure, is_old, arguments, cause) in [
        (["pidfd_open_flags", "EINVAL"], true, &["daemon"][..], "too old and lacks the system call pidfd_open with"),
        (["pidfd_open", "ENOSYS"], true, &["doctor"][..], "too old and lacks the system call pidfd_open;"),
        (["pidfd_open", "ENOSYS"], false, run, "seccomp filter blocks the system call pidfd_open"),
        (["pidfd_send_signal", "EPERM"], false, handover, "seccomp filter blocks the system call pidfd_send_signal"),
        (["pidfd_send_signal", "EPERM"], false, lock, "seccomp filter blocks the system call pidfd_send_signal"),
    ] {
        let output = run_with_failing_call(&fleet, failure, is_old, arguments);
        let text = format!("{}{}", output.stdout, output.stderr);
        assert!(output.code == 71 && text.contains(cause) && text.contains("Linux 5.10 or later"), "{output:?}");
    }
    // Neither the version nor an optional call matters.
    for call in ["clone3", "close_range"] {
        let output = run_with_failing_call(&fleet, [call, "ENOSYS"], true, run);
        assert_eq!(output.code, 0, "{call}: {output:?}");
    }
}

#[test]
fn a_world_writable_ancestor_is_reported_by_doctor_and_a_root_daemon() {
    let fleet = Fleet::new();
    let (path, ancestor) = (fleet.config_path("open/a"), fleet.folder().join("open"));
    fleet.configure("open/a", &config(&fleet, 1, ""));
    chmod(&ancestor, 0o777);
    let daemon = Daemon::start("a", &path);
    daemon.wait_for_event("daemon.started", |_| true);
    let warned: Vec<_> = daemon.log().events("config.exposed").iter().map(|event| event["directory"].clone()).collect();
    assert_eq!(warned, Vec::from_iter(rustix::process::geteuid().is_root().then(|| json!(ancestor))));
    let finding = doctor_check(&run_cli(&path, &["doctor", "--json"]), "permissions");
    assert_eq!(finding["status"], "warn");
    assert!(finding["remedy"].as_str().unwrap().contains(&format!("chmod o-w {}`", ancestor.display())), "{finding}");
}

#[test]
#[ignore = "needs root with namespaces"]
fn a_world_writable_directory_on_a_read_only_mount_is_accepted() {
    let fleet = Fleet::new();
    fleet.configure("a", &config(&fleet, 1, ""));
    let volume = fleet.folder().join("a");
    chmod(&volume, 0o777);
    let with_mount = |arguments: &[&str]| {
        let script = r#"mount --bind "$0" "$0" && mount -o remount,bind,ro "$0" && exec "$@""#;
        let mut command = Command::new("unshare");
        command.args(["--mount", "sh", "-c", script]).arg(&volume).arg(binary()).args(arguments);
        command.arg("--config").arg(fleet.config_path("a")).current_dir(fleet.folder());
        command
    };
    let daemon = Daemon::from_command("a", &with_mount(&["daemon"]));
    daemon.wait_for_event("daemon.started", |_| true);
    assert!(daemon.log().events("config.exposed").is_empty());
    let doctor = with_mount(&["doctor", "--json"]).output().unwrap().into();
    assert_eq!(doctor_check(&doctor, "permissions")["status"], "ok");
}
