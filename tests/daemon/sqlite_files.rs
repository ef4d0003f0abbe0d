//! A SQLite database whose files belong to another user, or were deleted.

use std::fs;
use std::os::unix::fs::{PermissionsExt, chown};
use std::process::Command;

use rustix::process::Signal;

use crate::support::cli::run_cli;
use crate::support::daemon::{BINARY, Daemon};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::output::CommandOutput;
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

const OTHER_USER: u32 = 54321;

/// Returns a fleet whose database root has created in a directory that is shared like /tmp.
fn created_by_root(job_keys: &[&str]) -> Fleet {
    let fleet = Fleet::new();
    fs::set_permissions(fleet.folder(), fs::Permissions::from_mode(0o1777)).unwrap();
    let database = Database::sqlite_in(fleet.folder());
    fleet.configure("a", &Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, "true", job_keys).on("a"));
    fleet.install("a", BINARY.as_ref());
    assert_eq!(run_cli(&fleet.config_path("a"), &["migrate"]).code, 0);
    fleet
}

fn as_other_user(fleet: &Fleet, subcommand: &str) -> Command {
    let mut command = Command::new("setpriv");
    command.args([format!("--reuid={OTHER_USER}"), format!("--regid={OTHER_USER}")]).arg("--clear-groups");
    command.arg(fleet.program("a")).args([subcommand, "--config"]).arg(fleet.config_path("a"));
    command.current_dir(fleet.folder());
    command
}

fn chown_to_other_user(fleet: &Fleet, names: &[&str]) {
    for file in names.iter().map(|name| fleet.folder().join(name)).filter(|file| file.exists()) {
        chown(file, Some(OTHER_USER), None).unwrap();
    }
}

#[track_caller]
fn assert_explains(fleet: &Fleet, name: &str, text: &str) {
    let file = format!("{}: Permission denied", fleet.folder().join(name).display());
    for part in [&file, "belongs to root", "runs as user ID 54321", "`database.url`"] {
        assert!(text.contains(part), "{part} is missing in: {text}");
    }
}

#[test]
#[ignore = "needs root"]
fn a_daemon_refuses_to_start_on_files_of_another_user_and_names_the_file() {
    let fleet = created_by_root(&[]);
    let status = CommandOutput::from(as_other_user(&fleet, "status").output().unwrap());
    assert_eq!(status.code, 69, "{status:?}");
    assert_explains(&fleet, "cronlatch.db", &status.stderr);

    for name in ["cronlatch.db", "cronlatch.db-gate"] {
        let mut daemon = Daemon::from_command("a", &as_other_user(&fleet, "daemon"));
        assert_eq!(daemon.wait_exit(WAIT_TIMEOUT).code(), Some(78));
        assert_explains(&fleet, name, &daemon.log().stray_lines().join("\n"));
        chown_to_other_user(&fleet, &[name, "cronlatch.db-wal", "cronlatch.db-shm"]);
    }
    Daemon::from_command("a", &as_other_user(&fleet, "daemon")).wait_for_event("run.succeeded", |_| true);
}

#[test]
#[ignore = "needs root"]
fn a_daemon_with_offline_jobs_runs_them_and_logs_which_file_it_cannot_open() {
    let fleet = created_by_root(&["run_on = \"every\"", "when_unreachable = \"run\""]);
    let daemon = Daemon::from_command("a", &as_other_user(&fleet, "daemon"));
    let event = daemon.wait_for_event("database.not_reached", |_| true);
    assert_explains(&fleet, "cronlatch.db-gate", event["message"].as_str().unwrap());
    daemon.wait_for_event("run.succeeded", |_| true);

    chown_to_other_user(&fleet, &["cronlatch.db", "cronlatch.db-gate", "cronlatch.db-wal", "cronlatch.db-shm"]);
    daemon.wait_for_event("daemon.started", |_| true);
}

#[test]
#[ignore = "needs root"]
fn a_daemon_waits_for_an_unwritable_directory_which_may_be_a_mount_point() {
    let fleet = created_by_root(&[]);
    let mount_point = fleet.folder().join("mount");
    fs::create_dir(&mount_point).unwrap();
    let config = fs::read_to_string(fleet.config_path("a")).unwrap();
    fleet.configure("a", &config.replace("/cronlatch.db", "/mount/cronlatch.db"));
    let daemon = Daemon::from_command("a", &as_other_user(&fleet, "daemon"));
    let event = daemon.wait_for_event("database.not_reached", |_| true);
    assert_explains(&fleet, "mount", event["message"].as_str().unwrap());

    chown_to_other_user(&fleet, &["mount"]);
    daemon.wait_for_event("run.succeeded", |_| true);
}

#[test]
fn a_deleted_database_is_reported_as_such_and_the_suggested_command_repairs_it() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, "true", &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet["a"].wait_for_event("run.succeeded", |_| true);
    fleet["a"].signal(Signal::TERM);
    assert!(fleet["a"].wait_exit(WAIT_TIMEOUT).success());
    let last_token = fleet["a"].log().events("run.started").last().unwrap()["token"].as_i64().unwrap();
    drop(database);
    for suffix in ["", "-wal", "-shm"] {
        fs::remove_file(fleet.folder().join(format!("cronlatch.db{suffix}"))).ok();
    }

    let config = fleet.config_path("a");
    let daemon = Daemon::start("a", &config);
    let logged = daemon.wait_for_event("database.behind", |_| true)["message"].as_str().unwrap().to_owned();
    eventually("status reports it", WAIT_TIMEOUT, || run_cli(&config, &["status"]).stdout.starts_with("BEHIND"));
    let lock = Command::new(BINARY).args(["lock", "deploy", "--", "true"]).env("CRONLATCH_CONFIG", &config).output();
    let refused = CommandOutput::from(lock.unwrap());
    assert_eq!(refused.code, 75, "{refused:?}");
    for text in [logged, refused.stderr, run_cli(&config, &["status"]).stdout, run_cli(&config, &["doctor"]).stdout] {
        assert!(text.contains("deleted") && text.contains("cronlatch migrate --after-restore"), "{text}");
        assert!(!text.contains("backup"), "{text}");
    }

    let repaired = run_cli(&config, &["migrate", "--after-restore", "--hold", "0s"]);
    assert!(repaired.code == 0 && !repaired.stdout.contains("backup"), "{repaired:?}");
    assert!(daemon.wait_for_event("run.started", |_| true)["token"].as_i64().unwrap() > last_token);
}
