//! `config/postgresql-roles.sql`: what its roles may do suffices, and is no more.

use std::path::Path;
use std::process::{Command, Stdio};

use tokio::runtime::Runtime;

use crate::support::answer::Answer;
use crate::support::daemon::BINARY;
use crate::support::fleet::Fleet;
use crate::support::postgres::Cluster;
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::tables::Database;
use crate::support::wait::PATIENCE;

const ROLES: &str = include_str!("../../config/postgresql-roles.sql");

/// All that only tells.
const LOOKING: [&[&str]; 12] = [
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

/// All that does something; each finds what the one before has left.
const ACTING: [&[&str]; 13] = [
    &["trigger", "by-hand", "--wait"],
    &["trigger", "by-hand", "--at", "24h"],
    &["rerun", "by-hand", "--wait"],
    &["pause", "works", "--reason", "a test"],
    &["resume", "works"],
    &["hosts", "drain", "a"],
    &["hosts", "undrain", "a"],
    &["run", "by-hand"],
    &["lock", "shared", "--", "true"],
    &["locks", "release", "job:long", "--force", "--reason", "a test"],
    &["migrate"],
    &["doctor"],
    &["status", "--check"],
];

/// The tables, made by their owner, and a login of each role.
struct Tables {
    cluster: Cluster,
    database: Database,
    runtime: Runtime,
}

impl Tables {
    fn new(fleet: &Fleet) -> Self {
        let cluster = Cluster::start();
        let database = Database::postgres_in(&cluster);
        fleet.configure("owner", &schedule(fleet, &database).on("owner"));
        let made = ask(&fleet.config_path("owner"), &["migrate"]);
        assert_eq!(made.code, 0, "{made:?}");
        let tables = Self { cluster, database, runtime: Runtime::new().unwrap() };
        let logins =
            "CREATE ROLE web_1 LOGIN IN ROLE cronlatch_daemon; CREATE ROLE anna LOGIN IN ROLE cronlatch_reader";
        // Twice, as after an upgrade.
        for script in [ROLES, logins, ROLES] {
            tables.run(script).unwrap();
        }
        tables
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

fn ask(config: &Path, arguments: &[&str]) -> Answer {
    let mut command = Command::new(BINARY);
    command.args(arguments).env("CRONLATCH_CONFIG", config).stdin(Stdio::null()).output().unwrap().into()
}

#[test]
fn daemons_and_all_commands_work_as_the_one_role_and_those_that_look_as_the_other() {
    let mut fleet = Fleet::new();
    let tables = Tables::new(&fleet);
    let schedule = schedule(&fleet, &tables.database);
    fleet.start(&["a"], |host| schedule.clone().url(tables.url_as("web_1")).on(host));
    fleet.configure("anna", &schedule.url(tables.url_as("anna")).on("anna"));
    tables.database.wait_for_run("works", "ends", |run| run.state == "succeeded");
    tables.database.wait_for_run("long", "starts", |run| run.state == "running");

    let (of_daemon, of_reader) = (fleet.config_path("a"), fleet.config_path("anna"));
    for (config, arguments) in [&of_daemon, &of_reader].into_iter().flat_map(|config| LOOKING.map(|one| (config, one)))
    {
        let said = ask(config, arguments);
        assert_eq!(said.code, 0, "{arguments:?}: {said:?}");
    }
    for arguments in ACTING {
        let said = ask(&of_daemon, arguments);
        assert_eq!(said.code, 0, "{arguments:?}: {said:?}");
    }
    let refused = ask(&of_reader, &["pause", "works"]);
    assert_eq!(refused.code, 69, "{refused:?}");
    assert!(refused.stderr.contains("refused the request: permission denied for table"), "{refused:?}");

    fleet.drain_and_keep(PATIENCE);
    let refusals = tables.cluster.errors_in_log().into_iter().filter(|line| line.contains("permission denied"));
    assert_eq!(refusals.count(), 1, "but for the one above: {:?}", tables.cluster.errors_in_log());
}

#[test]
fn neither_role_changes_the_tables_their_version_or_what_is_not_its_own() {
    let tables = Tables::new(&Fleet::new());
    let refused = |role: &str, statement: &str| {
        let answer = tables.run(&format!("SET ROLE {role}; {statement}"));
        let error = answer.expect_err(&format!("{role} may: {statement}"));
        let code = error.as_database_error().and_then(|error| error.code().map(|code| code.into_owned()));
        // insufficient_privilege
        assert_eq!(code.as_deref(), Some("42501"), "{role}: {statement}: {error}");
    };
    let of_nobody_else = [
        "DROP TABLE runs",
        "ALTER TABLE runs ADD COLUMN a integer",
        "TRUNCATE runs",
        "CREATE TABLE mine (a integer)",
        "CREATE INDEX mine ON runs (job)",
        "CREATE OR REPLACE FUNCTION cronlatch_now_v1() RETURNS timestamptz LANGUAGE sql AS 'SELECT now()'",
        "UPDATE cronlatch_schema SET version = 99",
        "UPDATE database_identity SET identity = 'a'",
        "DELETE FROM restores",
        "SELECT setval('fencing_tokens', 1)",
        "CREATE ROLE mine",
    ];
    for statement in of_nobody_else {
        refused("web_1", statement);
        refused("anna", statement);
    }
    for statement in [
        "INSERT INTO requests (id, kind, made_at) VALUES (gen_random_uuid(), 'start', now())",
        "UPDATE distributed_locks SET owner = 'anna'",
        "DELETE FROM runs",
        "SELECT nextval('fencing_tokens')",
        "SELECT cronlatch_acquire_v1('shared', 'anna', 1000, NULL)",
    ] {
        refused("anna", statement);
    }
}

/// A daemon that may not bring the tables to its version says who does.
#[test]
fn a_daemon_without_tables_and_without_the_right_to_make_them_says_so() {
    let mut fleet = Fleet::new();
    let cluster = Cluster::start();
    let database = Database::postgres_in(&cluster);
    database.query("REVOKE CREATE ON SCHEMA public FROM PUBLIC");
    database.query("CREATE ROLE web_1 LOGIN");
    let url = database.url().replacen("postgres@", "web_1@", 1);
    let schedule = schedule(&fleet, &database).url(url);
    fleet.configure("a", &schedule.on("a"));
    let refused = ask(&fleet.config_path("a"), &["migrate"]);
    assert_eq!(refused.code, 69, "{refused:?}");
    assert!(refused.stderr.contains("run `cronlatch migrate` as the role that owns the tables"), "{refused:?}");
    fleet.launch("a");
    let is_told = |reason: &str| reason.contains("as the role that owns the tables");
    fleet["a"].wait_for_event("database.not_reached", |event| is_told(event["reason"].as_str().unwrap()));
}
