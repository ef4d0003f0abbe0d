//! `CRONLATCH_DATABASE_URL` and `CRONLATCH_HOST_NAME`.

use std::process::{Command, Stdio};

use crate::support::daemon::binary;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::output::CommandOutput;
use crate::support::schedule::{EVERY_SECOND, Schedule};

const URL: &str = "CRONLATCH_DATABASE_URL";
const HOST: &str = "CRONLATCH_HOST_NAME";

fn run(mut command: Command, arguments: &[&str], environment: &[(&str, &str)]) -> CommandOutput {
    command.args(arguments).env_remove("CRONLATCH_CONFIG").envs(environment.iter().copied()).stdin(Stdio::null());
    command.output().unwrap().into()
}

#[test]
fn the_variables_replace_the_keys_of_the_file() {
    let mut fleet = Fleet::new();
    let database = Database::empty_sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).url("${DATABASE_URL}").job("tick", EVERY_SECOND, "true", &[]);
    fleet.configure("a", &schedule.on("a"));
    fleet.launch_with("a", &[(URL, &format!("{}\n", database.url())), (HOST, "pod-7")]);
    let finished = database.wait_for_run("tick", "succeeds", |run| run.state == "succeeded");
    assert_eq!(finished.host.as_deref(), Some("pod-7"));

    let config = fleet.config_path("a");
    let check =
        |environment| run(Command::new(binary()), &["check", "--config", config.to_str().unwrap()], environment);
    for (environment, expected) in [
        (&[(URL, "")][..], "This is not a PostgreSQL or SQLite URL"),
        (&[(URL, "mysql://u:hunter2@h/d")], "CRONLATCH_DATABASE_URL: This is not a PostgreSQL or SQLite URL"),
        (&[(URL, "postgres://u:hunter2@h/d?sslmode=on")], "CRONLATCH_DATABASE_URL: `sslmode`"),
        (&[(URL, "sqlite:///a.db"), (HOST, "a b")], "CRONLATCH_HOST_NAME: "),
        (&[(URL, "sqlite:///a.db"), ("CRONLATCH_EPHEMERAL", "yes")], "CRONLATCH_EPHEMERAL: "),
    ] {
        let output = check(environment);
        assert!(output.code == 78 && output.stdout.contains(expected), "{output:?}");
        assert!(!format!("{output:?}").contains("hunter2"), "{output:?}");
    }
}

#[test]
#[ignore = "needs root with namespaces and PostgreSQL"]
fn lock_and_status_need_no_file() {
    let database = Database::empty_postgres();
    let environment = [(URL, database.url()), (HOST, "pod-7")];
    let without_file = || {
        let script = r#"{ [ ! -d /etc/cronlatch ] || mount -t tmpfs none /etc/cronlatch; } && exec "$0" "$@""#;
        let mut command = Command::new("unshare");
        command.args(["--mount", "sh", "-c", script, binary()]);
        command
    };
    for arguments in [&["migrate"][..], &["status"], &["status", "--json"], &["runs"], &["hosts"]] {
        let output = run(without_file(), arguments, &environment);
        assert_eq!((output.code, output.stderr.as_str()), (0, ""), "{arguments:?}: {output:?}");
    }
    let doctor = run(without_file(), &["doctor"], &environment).stdout;
    assert!(
        doctor.contains("The settings come from the environment") && !doctor.contains("No jobs are defined"),
        "{doctor}"
    );
    let output = run(without_file(), &["lock", "deploy", "--", binary(), "locks"], &environment);
    assert!(output.code == 0 && output.stdout.contains("deploy") && output.stdout.contains("pod-7"), "{output:?}");

    for (arguments, environment, expected) in [
        (&["status"][..], &[][..], "Cannot read the file"),
        (&["status", "--config", "/etc/cronlatch/typo.toml"], &environment, "Cannot read the file"),
        (&["daemon"], &environment, "No jobs are defined"),
    ] {
        let output = run(without_file(), arguments, environment);
        assert!(output.code == 78 && output.stderr.contains(expected), "{arguments:?}: {output:?}");
    }
}

#[test]
fn the_self_test_keeps_its_daemons_out_of_the_real_database() {
    let fleet = Fleet::new();
    let database = Database::empty_sqlite_in(fleet.folder());
    fleet.configure("a", "");
    let config = fleet.config_path("a");
    let arguments = ["selftest", "--for", "5s", "--hosts", "2", "--config", config.to_str().unwrap()];
    let output = run(Command::new(binary()), &arguments, &[(URL, database.url()), (HOST, "pod-7")]);
    assert_eq!(output.code, 0, "{output:?}");
    assert!(!fleet.folder().join("cronlatch.db").exists());
}

#[test]
#[ignore = "needs PostgreSQL"]
fn the_direct_url_of_an_overridden_url_is_not_migrated() {
    let (fleet, in_file, wanted) = (Fleet::new(), Database::empty_postgres(), Database::empty_postgres());
    fleet.configure("a", &format!("[database]\nurl = {0:?}\npooler = true\ndirect_url = {0:?}\n", in_file.url()));
    let config = fleet.config_path("a");
    let output =
        run(Command::new(binary()), &["migrate", "--config", config.to_str().unwrap()], &[(URL, wanted.url())]);
    assert_eq!(output.code, 0, "{output:?}");
    assert_eq!([in_file, wanted].map(|database| database.rows("cronlatch_schema").len()), [0, 1]);
}
