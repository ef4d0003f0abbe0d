//! A SQLite database whose files belong to another user, or were deleted.

use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown, lchown, symlink};
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use rustix::process::Signal;

use crate::support::cli::run_cli;
use crate::support::daemon::{Daemon, binary};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::output::CommandOutput;
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, stays};

const OTHER_USER: u32 = 54321;

/// Returns a fleet whose database root has created in a directory that is shared like /tmp.
fn created_by_root(job_keys: &[&str]) -> Fleet {
    let fleet = Fleet::new();
    fs::set_permissions(fleet.folder(), fs::Permissions::from_mode(0o1777)).unwrap();
    let database = Database::empty_sqlite_in(fleet.folder());
    fleet.configure("a", &Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, "true", job_keys).on("a"));
    fleet.install("a", binary().as_ref());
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
    assert_explains(&fleet, "cronlatch.db", event["message"].as_str().unwrap());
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

const FILES: [&str; 4] = ["cronlatch.db", "cronlatch.db-gate", "cronlatch.db-wal", "cronlatch.db-shm"];

/// Returns a fleet without a database, in a directory of the other user.
fn in_directory_of_other_user() -> Fleet {
    let fleet = Fleet::new();
    let database = Database::empty_sqlite_in(fleet.folder());
    fleet.configure("a", &Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, "true", &[]).on("a"));
    fleet.install("a", binary().as_ref());
    chown(fleet.folder(), Some(OTHER_USER), Some(OTHER_USER)).unwrap();
    fleet
}

fn as_root(fleet: &Fleet, umask: &str, arguments: &[&str]) -> CommandOutput {
    let mut command = Command::new("sh");
    command.args(["-c", r#"umask "$0" && exec "$@""#, umask, binary()]).args(arguments);
    command.env("CRONLATCH_CONFIG", fleet.config_path("a")).current_dir(fleet.folder()).output().unwrap().into()
}

/// `migrate` opens every file for writing, even if there is nothing to migrate.
fn migrate_as_other_user(fleet: &Fleet) -> CommandOutput {
    as_other_user(fleet, "migrate").output().unwrap().into()
}

#[test]
#[ignore = "needs root"]
fn root_creates_every_file_for_the_owner_of_the_directory_under_any_umask() {
    let fleet = in_directory_of_other_user();
    assert_eq!(as_root(&fleet, "0777", &["migrate"]).code, 0);
    for umask in ["0000", "0277"] {
        fs::remove_file(fleet.folder().join("cronlatch.db-gate")).unwrap();
        // The files are listed while they are open. The command itself must remain root's, with the caller's umask.
        let script = format!("umask; id -u; stat -c '%u:%g %a' {}", FILES.join(" "));
        let output = as_root(&fleet, umask, &["lock", "deploy", "--", "sh", "-c", &script]);
        assert_eq!(output.stdout, format!("{umask}\n0\n{}", "54321:54321 600\n".repeat(4)), "{output:?}");
    }
    assert_eq!(migrate_as_other_user(&fleet).code, 0);
}

#[test]
#[ignore = "needs root"]
fn any_root_command_repairs_the_files_that_root_left_and_the_error_says_so() {
    let fleet = created_by_root(&[]);
    chown_to_other_user(&fleet, &["cronlatch.db"]);
    let refused = CommandOutput::from(as_other_user(&fleet, "daemon").output().unwrap());
    assert_explains(&fleet, "cronlatch.db-gate", &refused.stderr);
    assert!(refused.stderr.contains("run `cronlatch status` once as root"), "{refused:?}");

    // The files that root left keep the mode that the database had then.
    fs::set_permissions(fleet.folder().join("cronlatch.db"), fs::Permissions::from_mode(0o640)).unwrap();
    assert_eq!(as_root(&fleet, "022", &["status"]).code, 0);
    let repaired = migrate_as_other_user(&fleet);
    assert!(repaired.stdout.contains("up to date"), "{repaired:?}");
}

#[test]
#[ignore = "needs root"]
fn the_gate_of_a_database_that_is_shared_with_a_group_is_shared_too() {
    let fleet = created_by_root(&[]);
    for file in FILES.map(|name| fleet.folder().join(name)).iter().filter(|file| !file.ends_with(FILES[1])) {
        if file.exists() {
            chown(file, None, Some(OTHER_USER)).unwrap();
            fs::set_permissions(file, fs::Permissions::from_mode(0o660)).unwrap();
        }
    }
    assert_eq!(as_root(&fleet, "077", &["migrate"]).code, 0);
    let output = migrate_as_other_user(&fleet);
    assert_eq!(output.code, 0, "{output:?}");
}

#[test]
#[ignore = "needs root"]
fn root_still_uses_a_database_whose_owner_cannot_reach_it() {
    let fleet = created_by_root(&[]);
    chown_to_other_user(&fleet, &["cronlatch.db"]);
    for mode in [0o755, 0o770] {
        fs::set_permissions(fleet.folder(), fs::Permissions::from_mode(mode)).unwrap();
        let output = as_root(&fleet, "022", &["lock", "deploy", "--", "true"]);
        assert_eq!(output.code, 0, "{output:?}");
    }
}

#[test]
#[ignore = "needs root"]
fn root_changes_no_file_through_a_link_beside_the_database() {
    let fleet = in_directory_of_other_user();
    assert_eq!(as_root(&fleet, "022", &["migrate"]).code, 0);
    let saved: Vec<_> =
        FILES.iter().filter_map(|name| Some((name, fs::read(fleet.folder().join(name)).ok()?))).collect();
    let (private, missing) = (fleet.folder().join("a/private"), fleet.folder().join("a/missing"));
    fs::write(&private, "").unwrap();
    fs::set_permissions(&private, fs::Permissions::from_mode(0o600)).unwrap();
    let soft =
        |target: &PathBuf, link: &PathBuf| symlink(target, link).and_then(|()| lchown(link, Some(OTHER_USER), None));
    for (name, kind) in FILES.iter().flat_map(|name| ["symbolic", "dangling", "hard"].map(|kind| (name, kind))) {
        FILES.iter().for_each(|name| drop(fs::remove_file(fleet.folder().join(name))));
        for (other, contents) in saved.iter().filter(|(other, _)| *other != name) {
            let path = fleet.folder().join(other);
            fs::write(&path, contents).unwrap();
            fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).unwrap();
            chown(&path, Some(OTHER_USER), Some(OTHER_USER)).unwrap();
        }
        let link = fleet.folder().join(name);
        match kind {
            "symbolic" => soft(&private, &link).unwrap(),
            "dangling" => soft(&missing, &link).unwrap(),
            _ => fs::hard_link(&private, &link).unwrap(),
        }
        let output = as_root(&fleet, "022", &["migrate"]);
        let found = fs::metadata(&private).unwrap();
        let state = (found.uid(), found.gid(), found.mode() & 0o777, found.len(), missing.exists());
        assert_eq!(state, (0, 0, 0o600, 0, false), "{kind} link as {name}: {output:?}");
        assert!([0, 69].contains(&output.code), "{kind} link as {name}: {output:?}");
    }
}

#[test]
fn a_deleted_database_is_reported_as_such_and_the_suggested_command_repairs_it() {
    let mut fleet = Fleet::new();
    let database = Database::empty_sqlite_in(fleet.folder());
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
    let lock = Command::new(binary()).args(["lock", "deploy", "--", "true"]).env("CRONLATCH_CONFIG", &config).output();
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

#[test]
fn a_daemon_claims_nothing_once_one_of_its_files_is_deleted_or_replaced() {
    let changes =
        ["rm cronlatch.db*", "rm cronlatch.db-wal", "rm cronlatch.db-shm", "cp cronlatch.db new; mv new cronlatch.db"];
    for change in changes {
        let mut fleet = Fleet::new();
        let database = Database::empty_sqlite_in(fleet.folder());
        let schedule = Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, "true", &[]);
        drop(database);
        fleet.start(&["a"], |host| schedule.on(host));
        fleet["a"].wait_for_event("run.succeeded", |_| true);
        assert!(Command::new("sh").args(["-c", change]).current_dir(fleet.folder()).status().unwrap().success());
        let is_named =
            |event: &serde_json::Value| event["message"].as_str().unwrap().contains("was deleted or replaced");
        fleet["a"].wait_for_event("database.lost", is_named);
        // A run that was claimed just before may still start.
        let started = || fleet["a"].log().events("run.started").len();
        let limit = started() + 1;
        stays("no run starts", Duration::from_secs(4), || {
            started() <= limit && fleet["a"].log().events("database.recovered").is_empty()
        });
    }
}
