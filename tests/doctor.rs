//! `cronlatch doctor`: each check fails where it has to, held by the real binary and real databases.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::Value;

use crate::support::answer::Answer;
use crate::support::daemon::BINARY;
use crate::support::fleet::Fleet;
use crate::support::pgbouncer::Pgbouncer;
use crate::support::postgres::{Cluster, Shutdown};
use crate::support::schedule::{NEVER, Schedule};
use crate::support::tables::Database;

/// A configuration of one job, and a database.
struct Patient {
    fleet: Fleet,
    database: Database,
}

impl Patient {
    fn new(fleet: Fleet, database: Database) -> Self {
        let patient = Self { fleet, database };
        patient.configure(&patient.schedule().on("a"));
        assert_eq!(patient.ask(&["migrate"]).code, 0);
        patient
    }

    fn sqlite() -> Self {
        let fleet = Fleet::new();
        let database = Database::sqlite_in(fleet.folder());
        Self::new(fleet, database)
    }

    fn postgres(cluster: &Cluster) -> Self {
        Self::new(Fleet::new(), Database::postgres_in(cluster))
    }

    /// With time enough for calls that a busy machine makes slow.
    fn schedule(&self) -> Schedule {
        Schedule::new(&self.fleet, &self.database).timing(60_000, 15_000, 5_000).job("tick", NEVER, "true", &[])
    }

    fn configure(&self, text: &str) {
        self.fleet.configure("a", text);
    }

    fn ask(&self, arguments: &[&str]) -> Answer {
        let mut command = Command::new(BINARY);
        command.arg("--config").arg(self.fleet.config_path("a")).args(arguments).stdin(Stdio::null());
        command.output().unwrap().into()
    }

    /// The exit code, and the checks that are not well.
    #[track_caller]
    fn complaints(&self) -> (i32, Vec<(String, String, String)>) {
        let answer = self.ask(&["doctor", "--json"]);
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        // What this machine is like, and that no daemon runs, is not what these tests are about.
        let is_ours = |object: &&Value| {
            let about_machine = ["clock", "cgroup", "limits", "time zones", "tzdata", "space", "hosts", "latency"];
            object["status"] != "ok" && !about_machine.contains(&object["check"].as_str().unwrap())
        };
        let objects = answer.objects();
        let found = objects.iter().filter(is_ours).map(|object| {
            (
                text(&object["check"]),
                text(&object["status"]),
                format!("{} {}", text(&object["found"]), text(&object["remedy"])),
            )
        });
        (answer.code, found.collect())
    }

    /// Asserts that one check alone complains, and how.
    #[track_caller]
    fn assert_complaint(&self, code: i32, check: &str, status: &str, part: &str) {
        let (found_code, found) = self.complaints();
        assert_eq!(found_code, code, "{found:?}");
        let [(found_check, found_status, text)] = found.as_slice() else { panic!("{found:?}") };
        assert_eq!((found_check.as_str(), found_status.as_str()), (check, status), "{found:?}");
        assert!(text.contains(part), "{part} is missing in {text}");
    }
}

#[test]
fn a_healthy_host_has_a_line_a_check_and_exit_code_0() {
    for patient in [Patient::sqlite(), Patient::postgres(Cluster::shared())] {
        assert_eq!(patient.complaints(), (0, Vec::new()));
        let table = patient.ask(&["doctor"]);
        assert_eq!(table.code, 0, "{table:?}");
        assert!(table.stdout.starts_with("STATE  CHECK "), "{table:?}");
        let checks =
            ["configuration", "permissions", "database", "schema", "latency", "clock offset", "hosts", "users"];
        for check in checks {
            assert!(table.stdout.lines().any(|line| line.contains(&format!("  {check}  "))), "{check}: {table:?}");
        }
        assert!(table.stdout.contains("No daemon is running."), "{table:?}");
        assert_eq!(patient.ask(&["locks"]).stdout, "No locks are held.\n", "its own is free again");
    }
}

#[test]
fn a_configuration_that_cannot_be_read_fails_with_78() {
    let patient = Patient::sqlite();
    patient.configure("[database]\nurl = \"odd\"\n");
    let (code, found) = patient.complaints();
    assert_eq!(code, 78, "{found:?}");
    assert!(found.iter().any(|(check, status, _)| check == "configuration" && status == "fail"), "{found:?}");
}

#[test]
fn a_password_that_everybody_can_read_fails() {
    let patient = Patient::postgres(Cluster::shared());
    let text = patient.schedule().on("a").replace("postgres@127", "postgres:hunter2@127");
    patient.configure(&text);
    let path = patient.fleet.config_path("a");
    fs::set_permissions(&path, fs::Permissions::from_mode(0o644)).unwrap();
    patient.assert_complaint(78, "permissions", "fail", "contains a password and is world-readable (mode 0644)");
    assert!(!patient.ask(&["doctor"]).stdout.contains("hunter2"));
    fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).unwrap();
    assert_eq!(patient.complaints(), (0, Vec::new()));
}

#[test]
fn what_everybody_can_write_or_read_is_named_with_the_remedy() {
    let patient = Patient::sqlite();
    let folder = patient.fleet.folder();
    let (state, run) = (folder.join("state"), folder.join("run"));
    let text = patient.schedule().on("a").replace("[daemon]", &format!("[daemon]\nstate_dir = {state:?}"));
    patient.configure(&format!("{text}\n[http]\nlisten = \"unix:{}\"\n", run.join("http.sock").display()));
    fs::create_dir_all(&state).unwrap();
    fs::create_dir_all(&run).unwrap();
    let database = patient.database.url().strip_prefix("sqlite://").unwrap();
    assert_eq!(patient.complaints(), (0, Vec::new()));
    let config = patient.fleet.config_path("a");
    for (path, open, shut, (code, status), part) in [
        (
            config.parent().unwrap(),
            0o777,
            0o755,
            (78, "fail"),
            "can change which jobs run on this host. Run `chmod o-w",
        ),
        (Path::new(database), 0o602, 0o600, (78, "fail"), "can release locks and start jobs. Run `chmod o-w"),
        (Path::new(database), 0o644, 0o600, (0, "warn"), "can read the run history and job output. Run `chmod o-r"),
        (&run, 0o777, 0o755, (78, "fail"), "can impersonate the daemon and capture API tokens. Run `chmod o-w"),
        (&state, 0o777, 0o755, (78, "fail"), "treat its database as a restored backup. Run `chmod o-w"),
    ] {
        fs::set_permissions(path, fs::Permissions::from_mode(open)).unwrap();
        patient.assert_complaint(code, "permissions", status, &format!("{part} {}`", path.display()));
        fs::set_permissions(path, fs::Permissions::from_mode(shut)).unwrap();
    }
    // The schedule itself puts a daemon of root out of work, and then says more.
    fs::set_permissions(&config, fs::Permissions::from_mode(0o646)).unwrap();
    let (code, found) = patient.complaints();
    assert_eq!(code, 78, "{found:?}");
    assert!(
        found.iter().any(|(check, _, text)| check == "permissions" && text.contains("change which jobs run")),
        "{found:?}"
    );
}

#[test]
fn a_database_that_is_away_or_has_no_tables_fails_with_69() {
    let mut cluster = Cluster::start();
    let patient = Patient::postgres(&cluster);
    cluster.stop(Shutdown::Fast);
    patient.assert_complaint(69, "database", "fail", "Check that the database is running");
    cluster.start_again();
    let empty = Database::postgres_in(&cluster);
    patient.configure(&patient.schedule().url(empty.url()).on("a"));
    patient.assert_complaint(69, "schema", "fail", "run `cronlatch migrate`");
    let sqlite = Database::sqlite_in(patient.fleet.folder());
    patient.configure(&patient.schedule().url(sqlite.url()).on("a"));
    patient.assert_complaint(69, "database", "fail", "does not exist");
}

#[test]
fn settings_of_the_role_that_hurt_are_named() {
    let cluster = Cluster::start();
    let patient = Patient::postgres(&cluster);
    let set = |setting: &str| patient.database.query(&format!("ALTER ROLE postgres {setting}"));
    set("SET statement_timeout = '1s'");
    patient.assert_complaint(0, "statement timeout", "warn", "`statement_timeout` is 1000 ms");
    set("RESET statement_timeout");
    set("SET synchronous_commit = off");
    patient.assert_complaint(0, "durability", "warn", "`synchronous_commit` is off");
    set("RESET synchronous_commit");
    set("SET default_transaction_read_only = on");
    let (code, found) = patient.complaints();
    assert_eq!(code, 69, "{found:?}");
    assert!(found[0].2.contains("`default_transaction_read_only` is on"), "{found:?}");
}

#[test]
fn rights_that_are_missing_are_named() {
    let cluster = Cluster::start();
    let patient = Patient::postgres(&cluster);
    let sql = |sql: &str| patient.database.query(sql);
    sql("CREATE ROLE weak LOGIN");
    sql("GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO weak");
    sql("GRANT USAGE ON ALL SEQUENCES IN SCHEMA public TO weak");
    patient.configure(&patient.schedule().on("a").replace("postgres@127", "weak@127"));
    assert_eq!(patient.complaints(), (0, Vec::new()));
    sql("REVOKE UPDATE ON requests FROM weak");
    let expected = "lacks these privileges: UPDATE on requests. Connect as the owner of the tables and `GRANT` them.";
    patient.assert_complaint(69, "rights", "fail", expected);
}

#[test]
fn a_pooler_that_nobody_was_told_of_is_found() {
    let cluster = Cluster::start();
    let patient = Patient::postgres(&cluster);
    let pooler = Pgbouncer::before(&cluster, 5);
    let url = pooler.url(patient.database.url(), &cluster);
    patient.configure(&patient.schedule().url(url.clone()).on("a"));
    patient.assert_complaint(69, "pooler", "fail", "pooler = true");
    let told = patient.schedule().url(url).on("a").replace("[daemon]", "pooler = true\n[daemon]");
    patient.configure(&told);
    assert_eq!(patient.complaints(), (0, Vec::new()));
}

#[test]
fn a_pooler_that_takes_all_settings_is_found_by_its_sessions() {
    let cluster = Cluster::start();
    let patient = Patient::postgres(&cluster);
    let pooler = Pgbouncer::before_with(&cluster, 5, "ignore_startup_parameters = extra_float_digits,options\n");
    patient.configure(&patient.schedule().url(pooler.url(patient.database.url(), &cluster)).on("a"));
    let (code, found) = patient.complaints();
    assert_eq!(code, 69, "{found:?}");
    assert!(found.iter().any(|(check, _, text)| check == "pooler" && text.contains("switches sessions")), "{found:?}");
}

#[test]
fn a_clock_that_is_off_is_named() {
    let patient = Patient::postgres(Cluster::shared());
    let clock = "clock_timestamp() + interval ''10 seconds''";
    let sql = format!(
        "CREATE OR REPLACE FUNCTION cronlatch_now_v1() RETURNS timestamptz LANGUAGE sql VOLATILE AS 'SELECT {clock}'"
    );
    patient.database.query(&sql);
    patient.assert_complaint(0, "clock offset", "warn", "behind the database's");
}

#[test]
fn two_daemons_of_one_name_and_those_that_disagree_are_named() {
    let mut patient = Patient::postgres(Cluster::shared());
    let text = patient.schedule().timing(8_000, 1_200, 500).on("a");
    patient.configure(&text);
    patient.fleet.configure("b", &text.replace("\"true\"", "\"false\""));
    patient.fleet.launch("a");
    patient.fleet.launch("b");
    patient.fleet.wait_until_up();
    crate::support::wait::eventually("both are seen", crate::support::wait::PATIENCE, || {
        let (code, found) = patient.complaints();
        let checks: Vec<_> = found.iter().map(|(check, status, _)| (check.as_str(), status.as_str())).collect();
        code == 0 && checks == [("host names", "warn"), ("schedules", "warn")]
    });
}

#[test]
fn a_folder_that_others_can_write_to_is_named() {
    let patient = Patient::sqlite();
    let folder = patient.fleet.folder();
    fs::set_permissions(folder, fs::Permissions::from_mode(0o777)).unwrap();
    patient.assert_complaint(0, "folder", "warn", "is world-writable");
}
