//! `cronlatch doctor`: each check detects its problem, tested with the real binary and real databases.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::Value;

use crate::support::daemon::binary;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::output::CommandOutput;
use crate::support::pgbouncer::Pgbouncer;
use crate::support::postgres::{Cluster, Shutdown};
use crate::support::schedule::{NEVER, Schedule};

/// A configuration with one job, and its database.
struct Fixture {
    fleet: Fleet,
    database: Database,
}

impl Fixture {
    fn new(fleet: Fleet, database: Database) -> Self {
        let fixture = Self { fleet, database };
        fixture.configure(&fixture.schedule().on("a"));
        assert_eq!(fixture.ask(&["migrate"]).code, 0);
        fixture
    }

    fn sqlite() -> Self {
        let fleet = Fleet::new();
        let database = Database::empty_sqlite_in(fleet.folder());
        Self::new(fleet, database)
    }

    fn postgres(cluster: &Cluster) -> Self {
        Self::new(Fleet::new(), Database::postgres_in(cluster))
    }

    /// Uses timeouts that are long enough for a busy machine.
    fn schedule(&self) -> Schedule {
        Schedule::new(&self.fleet, &self.database).timing(60_000, 15_000, 5_000).job("tick", NEVER, "true", &[])
    }

    fn configure(&self, text: &str) {
        self.fleet.configure("a", text);
    }

    fn ask(&self, arguments: &[&str]) -> CommandOutput {
        let mut command = Command::new(binary());
        command.arg("--config").arg(self.fleet.config_path("a")).args(arguments).stdin(Stdio::null());
        command.output().unwrap().into()
    }

    /// Returns the exit code and the checks that did not pass.
    #[track_caller]
    fn problems(&self) -> (i32, Vec<(String, String, String)>) {
        let answer = self.ask(&["doctor", "--json"]);
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        // Ignore checks that depend on this machine or on a running daemon.
        let is_relevant = |object: &&Value| {
            let about_machine = ["clock", "cgroup", "limits", "time zones", "tzdata", "space", "hosts", "latency"];
            object["status"] != "ok" && !about_machine.contains(&object["check"].as_str().unwrap())
        };
        let objects = answer.objects();
        let found = objects.iter().filter(is_relevant).map(|object| {
            (
                text(&object["check"]),
                text(&object["status"]),
                format!("{} {}", text(&object["found"]), text(&object["remedy"])),
            )
        });
        (answer.code, found.collect())
    }

    /// Asserts that exactly one check reports a problem, with the given status and text.
    #[track_caller]
    fn assert_problem(&self, code: i32, check: &str, status: &str, part: &str) {
        let (found_code, found) = self.problems();
        assert_eq!(found_code, code, "{found:?}");
        let [(found_check, found_status, text)] = found.as_slice() else { panic!("{found:?}") };
        assert_eq!((found_check.as_str(), found_status.as_str()), (check, status), "{found:?}");
        assert!(text.contains(part), "{part} is missing in {text}");
    }
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_healthy_host_prints_one_line_per_check_and_exits_with_0() {
    for fixture in [Fixture::sqlite(), Fixture::postgres(Cluster::shared())] {
        assert_eq!(fixture.problems(), (0, Vec::new()));
        let table = fixture.ask(&["doctor"]);
        assert_eq!(table.code, 0, "{table:?}");
        assert!(table.stdout.starts_with("STATE  CHECK "), "{table:?}");
        let checks =
            ["configuration", "permissions", "database", "schema", "latency", "clock offset", "hosts", "users"];
        for check in checks {
            assert!(table.stdout.lines().any(|line| line.contains(&format!("  {check}  "))), "{check}: {table:?}");
        }
        assert!(table.stdout.contains("No daemon is running."), "{table:?}");
        assert_eq!(fixture.ask(&["locks"]).stdout, "No locks are held.\n", "doctor released its own lock");
    }
}

#[test]
fn a_configuration_that_cannot_be_read_fails_with_78() {
    let fixture = Fixture::sqlite();
    fixture.configure("[database]\nurl = \"odd\"\n");
    let (code, found) = fixture.problems();
    assert_eq!(code, 78, "{found:?}");
    assert!(found.iter().any(|(check, status, _)| check == "configuration" && status == "fail"), "{found:?}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_world_readable_password_fails() {
    let fixture = Fixture::postgres(Cluster::shared());
    let text = fixture.schedule().on("a").replace("postgres@127", "postgres:hunter2@127");
    fixture.configure(&text);
    let path = fixture.fleet.config_path("a");
    fs::set_permissions(&path, fs::Permissions::from_mode(0o644)).unwrap();
    fixture.assert_problem(78, "permissions", "fail", "contains a password and is world-readable (mode 0644)");
    assert!(!fixture.ask(&["doctor"]).stdout.contains("hunter2"));
    fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).unwrap();
    assert_eq!(fixture.problems(), (0, Vec::new()));
}

#[test]
fn unsafe_permissions_are_reported_with_the_fix() {
    let fixture = Fixture::sqlite();
    let folder = fixture.fleet.folder();
    let (state, run) = (folder.join("state"), folder.join("run"));
    let text = fixture.schedule().on("a").replace("[daemon]", &format!("[daemon]\nstate_dir = {state:?}"));
    fixture.configure(&format!("{text}\n[http]\nlisten = \"unix:{}\"\n", run.join("http.sock").display()));
    fs::create_dir_all(&state).unwrap();
    fs::create_dir_all(&run).unwrap();
    let database = fixture.database.url().strip_prefix("sqlite://").unwrap();
    assert_eq!(fixture.problems(), (0, Vec::new()));
    let config = fixture.fleet.config_path("a");
    for (path, unsafe_mode, safe_mode, (code, status), part) in [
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
        fs::set_permissions(path, fs::Permissions::from_mode(unsafe_mode)).unwrap();
        fixture.assert_problem(code, "permissions", status, &format!("{part} {}`", path.display()));
        fs::set_permissions(path, fs::Permissions::from_mode(safe_mode)).unwrap();
    }
    // A world-writable configuration file also makes a root daemon refuse to run, so other checks may fail too.
    fs::set_permissions(&config, fs::Permissions::from_mode(0o646)).unwrap();
    let (code, found) = fixture.problems();
    assert_eq!(code, 78, "{found:?}");
    assert!(
        found.iter().any(|(check, _, text)| check == "permissions" && text.contains("change which jobs run")),
        "{found:?}"
    );
}

#[test]
fn an_unusable_state_directory_is_reported() {
    let fixture = Fixture::sqlite();
    let state = fixture.fleet.config_path("a").join("state");
    fixture.configure(&fixture.schedule().on("a").replace("[daemon]", &format!("[daemon]\nstate_dir = {state:?}")));
    fixture.assert_problem(0, "state directory", "warn", "cronlatch.toml is not a directory");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn an_unreachable_or_unmigrated_database_fails_with_69() {
    let mut cluster = Cluster::start();
    let fixture = Fixture::postgres(&cluster);
    cluster.stop(Shutdown::Fast);
    fixture.assert_problem(69, "database", "fail", "Check that the database is running");
    cluster.start_again();
    let empty = Database::postgres_in(&cluster);
    fixture.configure(&fixture.schedule().url(empty.url()).on("a"));
    fixture.assert_problem(69, "schema", "fail", "run `cronlatch migrate`");
    let sqlite = Database::empty_sqlite_in(fixture.fleet.folder());
    fixture.configure(&fixture.schedule().url(sqlite.url()).on("a"));
    fixture.assert_problem(69, "database", "fail", "does not exist");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn harmful_role_settings_are_reported() {
    let cluster = Cluster::start();
    let fixture = Fixture::postgres(&cluster);
    let set = |setting: &str| fixture.database.query(&format!("ALTER ROLE postgres {setting}"));
    set("SET statement_timeout = '1s'");
    fixture.assert_problem(0, "statement timeout", "warn", "`statement_timeout` is 1000 ms");
    set("RESET statement_timeout");
    set("SET default_transaction_read_only = on");
    let (code, found) = fixture.problems();
    assert_eq!(code, 69, "{found:?}");
    assert!(found[0].2.contains("`default_transaction_read_only` is on"), "{found:?}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn missing_privileges_are_reported() {
    let cluster = Cluster::start();
    let fixture = Fixture::postgres(&cluster);
    let sql = |sql: &str| fixture.database.query(sql);
    sql("CREATE ROLE weak LOGIN");
    sql("GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO weak");
    sql("GRANT USAGE ON ALL SEQUENCES IN SCHEMA public TO weak");
    fixture.configure(&fixture.schedule().on("a").replace("postgres@127", "weak@127"));
    assert_eq!(fixture.problems(), (0, Vec::new()));
    sql("REVOKE UPDATE ON requests FROM weak");
    let expected = "lacks these privileges: UPDATE on requests. Connect as the owner of the tables and `GRANT` them.";
    fixture.assert_problem(69, "rights", "fail", expected);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_cached_token_sequence_fails() {
    let fixture = Fixture::postgres(Cluster::shared());
    fixture.database.query("ALTER SEQUENCE fencing_tokens CACHE 20");
    fixture.assert_problem(69, "token cache", "fail", "ALTER SEQUENCE fencing_tokens CACHE 1");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn unexpected_readers_are_listed() {
    let cluster = Cluster::start();
    let fixture = Fixture::postgres(&cluster);
    fixture.database.execute(include_str!("../config/postgresql-roles.sql"));
    fixture.database.execute(
        "CREATE ROLE web LOGIN IN ROLE cronlatch_daemon; CREATE ROLE anon; CREATE ROLE shop;
         CREATE TABLE orders (id serial); GRANT SELECT ON orders TO shop",
    );
    assert_eq!(fixture.problems(), (0, Vec::new()));
    fixture.database.execute("GRANT SELECT ON runs, jobs TO anon; GRANT SELECT ON run_output_chunks TO PUBLIC");
    for user in ["postgres@127", "web@127"] {
        fixture.configure(&fixture.schedule().on("a").replace("postgres@127", user));
        fixture.assert_problem(0, "readers", "warn", "job output: PUBLIC, anon.");
    }
}

#[test]
#[ignore = "needs PostgreSQL and PgBouncer"]
fn the_isolation_level_is_reported_only_if_it_takes_effect() {
    let cluster = Cluster::start();
    let fixture = Fixture::postgres(&cluster);
    fixture.database.query("ALTER ROLE postgres SET default_transaction_isolation = 'repeatable read'");
    assert_eq!(fixture.problems(), (0, Vec::new()));
    let settings = "pool_mode = session\nignore_startup_parameters = extra_float_digits,options\n";
    let pooler = Pgbouncer::before_with(&cluster, 10, settings);
    let text = fixture.schedule().url(pooler.url(fixture.database.url(), &cluster)).on("a");
    fixture.configure(&text);
    fixture.assert_problem(0, "isolation", "warn", "is repeatable read");
    fixture.configure(&text.replace("[daemon]", "pooler = true\n[daemon]"));
    assert_eq!(fixture.problems(), (0, Vec::new()));
}

#[test]
#[ignore = "needs PostgreSQL and PgBouncer"]
fn any_command_names_the_key_for_a_session_pooler() {
    let cluster = Cluster::shared();
    let fixture = Fixture::postgres(cluster);
    let pooler = Pgbouncer::before_with(cluster, 10, "pool_mode = session\n");
    let text = fixture.schedule().url(pooler.url(fixture.database.url(), cluster)).on("a");
    fixture.configure(&text);
    for command in [&["status"][..], &["migrate"], &["runs"], &["lock", "deploy", "--", "true"]] {
        let answer = fixture.ask(command);
        assert_eq!(answer.stderr.matches("set `pooler = true`").count(), 1, "{answer:?}");
    }
    fixture.configure(&text.replace("[daemon]", "pooler = true\n[daemon]"));
    assert_eq!(fixture.ask(&["runs"]).code, 0);
}

#[test]
#[ignore = "needs PostgreSQL and PgBouncer"]
fn an_undeclared_pooler_is_detected() {
    let cluster = Cluster::start();
    let fixture = Fixture::postgres(&cluster);
    let pooler = Pgbouncer::before(&cluster, 5);
    let url = pooler.url(fixture.database.url(), &cluster);
    fixture.configure(&fixture.schedule().url(url.clone()).on("a"));
    fixture.assert_problem(69, "pooler", "fail", "pooler = true");
    let with_pooler = fixture.schedule().url(url).on("a").replace("[daemon]", "pooler = true\n[daemon]");
    fixture.configure(&with_pooler);
    assert_eq!(fixture.problems(), (0, Vec::new()));
}

#[test]
#[ignore = "needs PostgreSQL and PgBouncer"]
fn a_pooler_that_accepts_all_settings_is_detected_by_its_sessions() {
    let cluster = Cluster::start();
    let fixture = Fixture::postgres(&cluster);
    let pooler = Pgbouncer::before_with(&cluster, 5, "ignore_startup_parameters = extra_float_digits,options\n");
    fixture.configure(&fixture.schedule().url(pooler.url(fixture.database.url(), &cluster)).on("a"));
    let (code, found) = fixture.problems();
    assert_eq!(code, 69, "{found:?}");
    assert!(found.iter().any(|(check, _, text)| check == "pooler" && text.contains("switches sessions")), "{found:?}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_clock_offset_is_reported() {
    let fixture = Fixture::postgres(Cluster::shared());
    let clock = "clock_timestamp() + interval ''10 seconds''";
    let sql = format!(
        "CREATE OR REPLACE FUNCTION cronlatch_now() RETURNS timestamptz LANGUAGE sql VOLATILE AS 'SELECT {clock}'"
    );
    fixture.database.query(&sql);
    fixture.assert_problem(0, "clock offset", "warn", "behind the database's");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn duplicate_host_names_and_differing_schedules_are_reported() {
    let mut fixture = Fixture::postgres(Cluster::shared());
    let text = fixture.schedule().timing(8_000, 1_200, 500).on("a");
    fixture.configure(&text);
    fixture.fleet.configure("b", &text.replace("\"true\"", "\"false\""));
    fixture.fleet.launch("a");
    fixture.fleet.launch("b");
    fixture.fleet.wait_until_up();
    crate::support::wait::eventually("both warnings are reported", crate::support::wait::WAIT_TIMEOUT, || {
        let (code, found) = fixture.problems();
        let checks: Vec<_> = found.iter().map(|(check, status, _)| (check.as_str(), status.as_str())).collect();
        code == 0 && checks == [("host names", "warn"), ("schedules", "warn")]
    });
}

#[test]
fn a_world_writable_directory_is_reported() {
    let fixture = Fixture::sqlite();
    let folder = fixture.fleet.folder();
    fs::set_permissions(folder, fs::Permissions::from_mode(0o777)).unwrap();
    fixture.assert_problem(0, "folder", "warn", "is world-writable");
}

#[test]
fn alerts_for_jobs_without_alerts_for_the_daemon_are_a_warning() {
    let fixture = Fixture::sqlite();
    let config = fixture.schedule().on("a") + "notify = ['ops']\n[notify.ops]\nurl = 'http://127.0.0.1:9/'\n";
    fixture.configure(&config);
    fixture.assert_problem(0, "alerts", "warn", "Set `notify = [\"ops\"]` in [daemon].");
    fixture.configure(&config.replacen("[daemon]\n", "[daemon]\nnotify = ['ops']\n", 1));
    assert_eq!(fixture.problems(), (0, vec![]));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn missing_statistics_and_an_old_snapshot_are_reported_once_they_affect_many_runs() {
    // The open transactions of other tests would count too.
    let cluster = Cluster::start();
    let fixture = Fixture::postgres(&cluster);
    let add_runs = |job: &str| {
        fixture.database.execute(&format!(
            "INSERT INTO runs (id, job, scheduled_at, trigger, state, created_at, resource, start_deadline_ms, start_by) \
             SELECT gen_random_uuid(), '{job}', to_timestamp(n), 'schedule', 'succeeded', now(), 'job:x', 0, now() \
             FROM generate_series(1, 600) n"
        ));
    };
    fixture.database.execute("ALTER TABLE runs SET (autovacuum_enabled = false)");
    let report = Database::at(format!("{}&application_name=report", fixture.database.url()));
    report.query("BEGIN ISOLATION LEVEL REPEATABLE READ");
    let pid = report.query("SELECT pg_backend_pid()::text").concat();
    add_runs("first");
    assert_eq!(fixture.problems(), (0, Vec::new()));
    add_runs("second");
    let (_, found) = fixture.problems();
    assert!(found.iter().any(|(check, _, text)| check == "statistics" && text.contains("Run `ANALYZE`")), "{found:?}");
    fixture.database.execute("ANALYZE");
    fixture.assert_problem(
        0,
        "snapshots",
        "warn",
        &format!("Session {pid} (role \"postgres\", application \"report\")"),
    );
    report.query("COMMIT");
    assert_eq!(fixture.problems(), (0, Vec::new()));

    let neighbor = Database::postgres_in(&cluster);
    neighbor.query("BEGIN");
    let pid = neighbor.query("SELECT pg_backend_pid()::text FROM txid_current()").concat();
    fixture.database.execute("UPDATE runs SET host = 'a'");
    fixture.assert_problem(0, "snapshots", "warn", &format!("Session {pid} "));
}
