//! Restores the databases and the state directory that a release wrote.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use chrono::{TimeDelta, Utc};
use cronlatch::store::SCHEMA_VERSION;
use serde_json::Value;

use super::build::Build;
use super::release::Release;
use super::scenario::{MAIN_HOST, render, socket_of};
use crate::support::client::Endpoint;
use crate::support::database::{Database, parse_timestamp};
use crate::support::fleet::Fleet;
use crate::support::machine::libfaketime;
use crate::support::output::CommandOutput;
use crate::support::receiver::Receiver;
use crate::support::wait::{WAIT_TIMEOUT, eventually_some};

/// How long after the end of the recording a daemon resumes. By then the leases of the scenario's runs have expired and
/// its notifications are due, while its HTTP locks and waiting runs have most of their hour left.
pub const DOWNTIME: TimeDelta = TimeDelta::minutes(10);

/// How far ahead the scenario plans its maintenance window.
pub const WINDOW_DELAY: TimeDelta = TimeDelta::minutes(30);

/// Replaces the hardware addresses in a recorded daemon's identity. No machine matches it.
pub const RECORDED_HARDWARE: &str = r#""hardware":["HARDWARE"]"#;

/// Returns the field of a file in the state directory's `daemons` that identifies the machine.
pub fn hardware_field(record: &str) -> &str {
    let field = regex::Regex::new(r#""hardware":\[.*?\]"#).unwrap();
    field.find(record).expect("a daemon's record starts with its identity").as_str()
}

pub fn copy_directory(from: &Path, to: &Path) {
    assert!(Command::new("cp").args(["-rT", "--no-preserve=mode"]).args([from, to]).status().unwrap().success());
}

/// Copies the release's state directory to where the fleet's main host uses it, and returns that path.
pub fn restore_state_directory(release: &Release, fleet: &Fleet) -> PathBuf {
    let state = fleet.folder().join(format!("{MAIN_HOST}/state-{MAIN_HOST}"));
    fs::create_dir_all(&state).unwrap();
    copy_directory(&release.fixtures.join("state"), &state);
    state
}

/// A private copy of a recorded database, with the configuration and the log that belong to it.
pub struct Restored<'a> {
    pub release: &'a Release,
    pub backend: &'a str,
    pub fleet: Fleet,
    pub database: Database,
    pub config: PathBuf,
    /// The configuration's webhook, which accepts every request.
    pub webhook: Receiver,
}

impl<'a> Restored<'a> {
    /// `backend` is `sqlite` or `postgres`.
    pub fn new(release: &'a Release, backend: &'a str) -> Self {
        let (fleet, source) = (Fleet::new(), release.fixtures.join(backend));
        let database = if backend == "sqlite" {
            fs::write(fleet.folder().join("cronlatch.db"), fs::read(source.join("cronlatch.db")).unwrap()).unwrap();
            Database::empty_sqlite_in(fleet.folder())
        } else {
            let database = Database::empty_postgres();
            database.execute(&release.read("postgres/dump.sql"));
            database
        };
        let webhook = Receiver::start(|_, _| 200);
        let text = render(&release.read("scenario.toml"), &fleet, database.url(), &webhook, MAIN_HOST);
        fleet.configure(MAIN_HOST, &text);
        let config = fleet.config_path(MAIN_HOST);
        fs::copy(source.join("log.jsonl"), config.with_file_name("log.jsonl")).unwrap();
        Self { release, backend, fleet, database, config, webhook }
    }

    /// Reads one of the fixtures that each backend has.
    pub fn json_lines(&self, name: &str) -> Vec<Value> {
        self.release.json_lines(&format!("{}/{name}", self.backend))
    }

    /// When the recording ended.
    pub fn ended_at(&self) -> Value {
        self.json_lines("answers.jsonl")[0]["at"].take()
    }

    fn is_migrated(&self) -> bool {
        self.database.query("SELECT CAST(version AS text) FROM cronlatch_schema") == [SCHEMA_VERSION.to_string()]
    }

    /// Migrates without watching the recording's crashed daemons first, which `waiting.rs` does.
    pub fn migrate(&self) {
        const NEGATE: &str = "UPDATE hosts SET stale_after_ms = -stale_after_ms";
        self.database.execute(NEGATE);
        Build::current().succeed(&self.config, "migrate");
        self.database.execute(NEGATE);
        // The migration takes the scenario's stopped host for one that was stopped for the upgrade.
        self.database.execute("UPDATE host_jobs SET has_died = false WHERE host = 'web-4'");
    }

    /// Starts the current daemon with the database clock set to [`DOWNTIME`] after the recording. That clock decides
    /// every expiry, so the daemon finds the same situation on any day.
    pub fn resume(&mut self) {
        self.resume_after(DOWNTIME);
    }

    /// Like [`Self::resume`], with another downtime. No daemon may be running.
    pub fn resume_after(&mut self, downtime: TimeDelta) {
        let offset = (parse_timestamp(&self.ended_at()).unwrap() + downtime - Utc::now()).num_seconds();
        let on_postgres = format!("clock_timestamp() + interval '{offset} seconds'");
        let on_sqlite = format!("strftime('%Y-%m-%dT%H:%M:%fZ', 'now', '{offset} seconds')");
        self.set_database_clock(&on_postgres, &on_sqlite);
        if !self.is_migrated() {
            self.migrate();
            // The migration has installed the real clock.
            self.set_database_clock(&on_postgres, &on_sqlite);
        }
        self.fleet.launch(MAIN_HOST);
        self.fleet.wait_until_up();
    }

    /// Starts the current daemon on another host of the scenario, after [`Self::resume`].
    pub fn start_host(&mut self, host: &str) {
        let config = render(&self.release.read("scenario.toml"), &self.fleet, self.database.url(), &self.webhook, host);
        self.fleet.configure(host, &config);
        self.fleet.launch(host);
        self.fleet.wait_until_up();
    }

    /// Returns the bodies that the webhook has received about an incident, up to the first with the event `last`.
    #[track_caller]
    pub fn wait_for_alerts(&self, incident: &str, last: &str) -> Vec<Value> {
        eventually_some(format!("the webhook receives {last} for {incident}"), WAIT_TIMEOUT, || {
            let bodies = self.webhook.accepted().into_iter().map(|request| request.json());
            let mut alerts: Vec<_> = bodies.filter(|body| body["incident"] == incident).collect();
            // Delivery is at least once.
            alerts.dedup_by_key(|body| body["notification_id"].clone());
            alerts.truncate(alerts.iter().position(|body| body["event"] == last)? + 1);
            Some(alerts)
        })
    }

    /// The listener of the daemon that [`Self::resume`] started.
    pub fn http(&self) -> Endpoint {
        socket_of(&self.fleet, MAIN_HOST)
    }

    /// Runs a `--json` command with the host and database clocks stopped, so its output is the same on any day.
    pub fn query(&self, build: &Build, at: &str, arguments: &str) -> Value {
        let answer = CommandOutput::from(self.command_at(build, at, arguments).output().unwrap());
        assert_eq!(answer.code, 0, "cronlatch {arguments}: {answer:?}");
        answer.objects().into()
    }

    /// Stops the database clock, and returns a command whose own clock is stopped at the same time.
    pub fn command_at(&self, build: &Build, at: &str, arguments: &str) -> Command {
        self.set_database_clock(&format!("timestamptz '{at}'"), &format!("'{at}'"));
        let mut command = build.command(&self.config, arguments);
        command.env("LD_PRELOAD", libfaketime()).env("FAKETIME", at.replace('T', " ").trim_end_matches('Z'));
        command.env("FAKETIME_DONT_FAKE_MONOTONIC", "1").env("TZ", "UTC");
        command
    }

    /// Takes the expression for the current time in each dialect.
    fn set_database_clock(&self, postgres: &str, sqlite: &str) {
        let clock = if self.is_migrated() { "cronlatch_now" } else { "cronlatch_now_v1" };
        self.database.execute(&if self.database.is_postgres() {
            format!(
                "CREATE OR REPLACE FUNCTION {clock}() RETURNS timestamptz LANGUAGE sql VOLATILE \
                 AS $$ SELECT {postgres} $$"
            )
        } else {
            format!("DROP VIEW {clock}; CREATE VIEW {clock}(now) AS SELECT {sqlite}")
        });
    }

    /// The names of all tables except the one that holds the schema version.
    pub fn tables(&self) -> Vec<String> {
        let mut tables = self.database.query(if self.database.is_postgres() {
            "SELECT tablename::text FROM pg_tables WHERE schemaname = 'public'"
        } else {
            "SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT LIKE 'sqlite%'"
        });
        tables.retain(|table| table != "cronlatch_schema");
        tables
    }

    /// Like [`Database::rows`], but also for a table with binary values, which SQLite's JSON functions reject.
    pub fn rows(&self, table: &str) -> Vec<Value> {
        if self.database.is_postgres() {
            return self.database.rows(table);
        }
        let columns = self.database.query(&format!("SELECT name FROM pragma_table_info('{table}')"));
        let pair = |name: &String| format!("'{name}', iif(typeof({name}) = 'blob', hex({name}), {name})");
        let pairs: Vec<_> = columns.iter().map(pair).collect();
        let rows = self.database.query(&format!("SELECT json_object({}) FROM {table}", pairs.join(", ")));
        rows.iter().map(|row| serde_json::from_str(row).unwrap()).collect()
    }
}
