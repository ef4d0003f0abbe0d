//! The roles in `config/postgresql-roles.sql` have the privileges they need and no others.

use std::path::Path;
use std::process::{Command, Stdio};

use tokio::runtime::Runtime;

use crate::support::daemon::binary;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::output::CommandOutput;
use crate::support::postgres::Cluster;
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::WAIT_TIMEOUT;

const ROLES: &str = include_str!("../../config/postgresql-roles.sql");

/// Read-only commands.
const READ_COMMANDS: [&[&str]; 12] = [
    &["status"],
    &["status", "--json"],
    &["hosts"],
    &["locks"],
    &["runs"],
    &["runs", "--state", "succeeded"],
    &["runs", "show", "works"],
    &["logs", "works"],
    &["why", "works", "today"],
    &["contention"],
    &["next"],
    &["env", "works"],
];

/// Commands to run as the daemon role. The order matters: each depends on the state left by the previous one.
const DAEMON_COMMANDS: [&[&str]; 15] = [
    &["trigger", "by-hand", "--wait"],
    &["trigger", "by-hand", "--at", "24h"],
    &["rerun", "by-hand", "--wait"],
    &["pause", "works", "--reason", "a test"],
    &["resume", "works"],
    &["mute", "works", "--for", "1h"],
    &["unmute", "works"],
    &["hosts", "drain", "a"],
    &["hosts", "undrain", "a"],
    &["run", "by-hand"],
    &["lock", "shared", "--", "true"],
    &["locks", "release", "job:long", "--force", "--reason", "a test"],
    &["migrate"],
    &["doctor"],
    &["status", "--check"],
];

/// A database migrated by its owner, with a login for each role.
struct Fixture {
    cluster: Cluster,
    database: Database,
    runtime: Runtime,
}

impl Fixture {
    fn new(fleet: &Fleet) -> Self {
        let cluster = Cluster::start();
        let database = Database::postgres_in(&cluster);
        fleet.configure("owner", &schedule(fleet, &database).on("owner"));
        let migrated = run_cli(&fleet.config_path("owner"), &["migrate"]);
        assert_eq!(migrated.code, 0, "{migrated:?}");
        let fixture = Self { cluster, database, runtime: Runtime::new().unwrap() };
        let logins =
            "CREATE ROLE web_1 LOGIN IN ROLE cronlatch_daemon; CREATE ROLE anna LOGIN IN ROLE cronlatch_reader";
        // Apply the roles script twice, as happens after an upgrade.
        for script in [ROLES, logins, ROLES] {
            fixture.run(script).unwrap();
        }
        fixture
    }

    fn run(&self, script: &str) -> Result<String, sqlx::Error> {
        let name = self.database.query("SELECT current_database()").concat();
        self.runtime.block_on(self.cluster.try_psql(&name, script))
    }

    fn url_as(&self, role: &str) -> String {
        self.database.url().replacen("postgres@", &format!("{role}@"), 1)
    }
}

fn schedule(fleet: &Fleet, database: &Database) -> Schedule {
    Schedule::new(fleet, database)
        .job("works", EVERY_SECOND, "echo done", &[])
        .job("long", EVERY_SECOND, "exec sleep 600", &["overlap = \"skip\""])
        .job("by-hand", NEVER, "echo asked", &["alert_if_no_success = \"300d\""])
}

fn run_cli(config: &Path, arguments: &[&str]) -> CommandOutput {
    let mut command = Command::new(binary());
    command.args(arguments).env("CRONLATCH_CONFIG", config).stdin(Stdio::null()).output().unwrap().into()
}

#[test]
#[ignore = "needs PostgreSQL"]
fn the_daemon_role_runs_all_commands_and_the_reader_role_only_reads() {
    let mut fleet = Fleet::new();
    let fixture = Fixture::new(&fleet);
    let schedule = schedule(&fleet, &fixture.database);
    fleet.start(&["a"], |host| schedule.clone().url(fixture.url_as("web_1")).on(host));
    fleet.configure("anna", &schedule.url(fixture.url_as("anna")).on("anna"));
    fixture.database.wait_for_run("works", "ends", |run| run.state == "succeeded");
    fixture.database.wait_for_run("long", "starts", |run| run.state == "running");

    let (daemon_config, reader_config) = (fleet.config_path("a"), fleet.config_path("anna"));
    for (config, arguments) in
        [&daemon_config, &reader_config].into_iter().flat_map(|config| READ_COMMANDS.map(|one| (config, one)))
    {
        let output = run_cli(config, arguments);
        assert_eq!(output.code, 0, "{arguments:?}: {output:?}");
    }
    for arguments in DAEMON_COMMANDS {
        let output = run_cli(&daemon_config, arguments);
        assert_eq!(output.code, 0, "{arguments:?}: {output:?}");
    }
    let refused = run_cli(&reader_config, &["pause", "works"]);
    assert_eq!(refused.code, 69, "{refused:?}");
    assert!(refused.stderr.contains("refused the request: permission denied for table"), "{refused:?}");

    fleet.drain_and_keep(WAIT_TIMEOUT);
    let refusals = fixture.cluster.errors_in_log().into_iter().filter(|line| line.contains("permission denied"));
    assert_eq!(refusals.count(), 1, "only the reader's pause is denied: {:?}", fixture.cluster.errors_in_log());
}

#[test]
#[ignore = "needs PostgreSQL"]
fn neither_role_can_change_the_schema_or_write_protected_data() {
    let fixture = Fixture::new(&Fleet::new());
    let refused = |role: &str, statement: &str| {
        let answer = fixture.run(&format!("SET ROLE {role}; {statement}"));
        let error = answer.expect_err(&format!("{role} was allowed to run: {statement}"));
        let code = error.as_database_error().and_then(|error| error.code().map(|code| code.into_owned()));
        // insufficient_privilege
        assert_eq!(code.as_deref(), Some("42501"), "{role}: {statement}: {error}");
    };
    let owner_only = [
        "DROP TABLE runs",
        "ALTER TABLE runs ADD COLUMN a integer",
        "TRUNCATE runs",
        "CREATE TABLE mine (a integer)",
        "CREATE INDEX mine ON runs (job)",
        "CREATE OR REPLACE FUNCTION cronlatch_now() RETURNS timestamptz LANGUAGE sql AS 'SELECT now()'",
        "UPDATE cronlatch_schema SET version = 99",
        "UPDATE database_identity SET identity = 'a'",
        "DELETE FROM restores",
        "SELECT setval('fencing_tokens', 1)",
        "CREATE ROLE mine",
    ];
    for statement in owner_only {
        refused("web_1", statement);
        refused("anna", statement);
    }
    for statement in [
        "INSERT INTO requests (id, kind, made_at) VALUES (gen_random_uuid(), 'start', now())",
        "UPDATE distributed_locks SET owner = 'anna'",
        "DELETE FROM runs",
        "SELECT nextval('fencing_tokens')",
        "SELECT cronlatch_acquire('shared', 'anna', 1000, NULL, 'infinity')",
    ] {
        refused("anna", statement);
    }
}

/// The error must say which role can run the migration.
#[test]
#[ignore = "needs PostgreSQL"]
fn a_daemon_without_the_privilege_to_migrate_reports_the_fix() {
    let mut fleet = Fleet::new();
    let cluster = Cluster::start();
    let database = Database::postgres_in(&cluster);
    database.query("REVOKE CREATE ON SCHEMA public FROM PUBLIC");
    database.query("CREATE ROLE web_1 LOGIN");
    let url = database.url().replacen("postgres@", "web_1@", 1);
    let schedule = schedule(&fleet, &database).url(url);
    fleet.configure("a", &schedule.on("a"));
    let refused = run_cli(&fleet.config_path("a"), &["migrate"]);
    assert_eq!(refused.code, 69, "{refused:?}");
    assert!(refused.stderr.contains("run `cronlatch migrate` as the role that owns the tables"), "{refused:?}");
    fleet.launch("a");
    let names_fix = |reason: &str| reason.contains("as the role that owns the tables");
    fleet["a"].wait_for_event("database.not_reached", |event| names_fix(event["reason"].as_str().unwrap()));
}
