//! Reads the release's fixtures and restores its databases.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

use super::build::{Build, RELEASE};
use super::scenario::{MAIN_HOST, render};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::machine::libfaketime;
use crate::support::output::CommandOutput;

pub fn directory() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/compat").join(RELEASE)
}

pub fn read(name: &str) -> String {
    fs::read_to_string(directory().join(name)).unwrap_or_else(|error| panic!("fixture {name}: {error}"))
}

pub fn copy_directory(from: &Path, to: &Path) {
    assert!(Command::new("cp").args(["-rT", "--no-preserve=mode"]).args([from, to]).status().unwrap().success());
}

/// A private copy of a recorded database, with the configuration and the log that belong to it.
pub struct Restored {
    pub fleet: Fleet,
    pub database: Database,
    pub config: PathBuf,
}

impl Restored {
    /// `backend` is `sqlite` or `postgres`.
    pub fn new(fixtures: &Path, backend: &str) -> Self {
        let (fleet, source) = (Fleet::new(), fixtures.join(backend));
        let database = if backend == "sqlite" {
            fs::write(fleet.folder().join("cronlatch.db"), fs::read(source.join("cronlatch.db")).unwrap()).unwrap();
            Database::sqlite_in(fleet.folder())
        } else {
            let database = Database::postgres();
            database.execute(&fs::read_to_string(source.join("dump.sql")).unwrap());
            database
        };
        let template = fs::read_to_string(fixtures.join("scenario.toml")).unwrap();
        fleet.configure(MAIN_HOST, &render(&template, &fleet, database.url(), MAIN_HOST));
        let config = fleet.config_path(MAIN_HOST);
        fs::copy(source.join("log.jsonl"), config.with_file_name("log.jsonl")).unwrap();
        Self { fleet, database, config }
    }

    /// Runs a `--json` command with the host and database clocks stopped, so its output is the same on any day.
    pub fn query(&self, build: &Build, at: &str, arguments: &str) -> Value {
        self.freeze_database_clock(at);
        let mut command = build.command(&self.config, arguments);
        command.env("LD_PRELOAD", libfaketime()).env("FAKETIME", at.replace('T', " ").trim_end_matches('Z'));
        let answer =
            CommandOutput::from(command.env("FAKETIME_DONT_FAKE_MONOTONIC", "1").env("TZ", "UTC").output().unwrap());
        assert_eq!(answer.code, 0, "cronlatch {arguments}: {answer:?}");
        answer.objects().into()
    }

    fn freeze_database_clock(&self, at: &str) {
        self.database.execute(&if self.database.is_postgres() {
            format!(
                "CREATE OR REPLACE FUNCTION cronlatch_now_v1() RETURNS timestamptz LANGUAGE sql VOLATILE \
                 AS $$ SELECT timestamptz '{at}' $$"
            )
        } else {
            format!("DROP VIEW cronlatch_now_v1; CREATE VIEW cronlatch_now_v1(now) AS SELECT '{at}'")
        });
    }
}
