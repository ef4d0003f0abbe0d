//! Test fixture for running `cronlatch selftest`.

use std::fs;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};

use serde_json::Value;

use cronlatch::selftest::ledger::{Entries, Mark};

use crate::support::daemon::binary;
use crate::support::database::Database;
use crate::support::scratch::{CleanupSignal, Scratch};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// A database and a temporary directory that holds the configuration and all of the self-test's files.
pub struct Fixture {
    pub scratch: Scratch,
    pub database: Database,
}

impl Fixture {
    pub fn new(database: impl FnOnce(&Path) -> Database) -> Self {
        let scratch = Scratch::new("selftest", CleanupSignal::Kill);
        let corner = Self { database: database(scratch.path()), scratch };
        corner.lead_to(corner.database.url());
        corner
    }

    /// Writes a configuration with the given database URL.
    pub fn lead_to(&self, url: &str) {
        fs::write(self.scratch.path().join("cronlatch.toml"), format!("[database]\nurl = {url:?}\n")).unwrap();
    }

    pub fn start(&self, arguments: &[&str], env: &[(&str, &str)]) -> Child {
        let folder = self.scratch.path();
        let mut command = Command::new(binary());
        command.args(["selftest", "--config", "cronlatch.toml"]).args(arguments);
        command.env("TMPDIR", folder).envs(env.iter().copied()).current_dir(folder).process_group(0);
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
    }

    /// Returns the directories and schemas that the self-test has created and not removed.
    pub fn left(&self) -> Vec<String> {
        let mut left = self.folders();
        if self.database.url().starts_with("postgres") {
            let schemas = self.database.query("SELECT nspname::text FROM pg_namespace").into_iter();
            left.extend(schemas.filter(|name| name.starts_with("cronlatch_selftest_")));
        }
        left
    }

    /// Returns the number of bytes that jobs have written to the ledger.
    pub fn written(&self) -> u64 {
        self.ledgers().filter_map(|ledger| Some(fs::metadata(ledger).ok()?.len())).sum()
    }

    /// Waits until jobs write more to the ledger.
    #[track_caller]
    pub fn wait_for_work(&self) {
        let before = self.written();
        eventually("jobs write to the ledger", WAIT_TIMEOUT, || self.written() > before + 1_000);
    }

    /// Waits until each of the three hosts has started a job. The test period begins only when all are up.
    #[track_caller]
    pub fn wait_for_all_hosts(&self) {
        eventually("every host starts a job", WAIT_TIMEOUT, || self.entries().runs_by_host().len() == 3);
    }

    /// Waits until `count` triggers have started whose times are later than any in the ledger.
    #[track_caller]
    pub fn wait_for_new_triggers(&self, count: usize) {
        let newest = self.entries().marked(Mark::Start).map(|start| start.scheduled_at.clone()).max().unwrap();
        for started in 0..count {
            eventually("another trigger starts", WAIT_TIMEOUT, || {
                self.entries().runs_per_trigger().keys().filter(|(_, time)| *time > newest).count() > started
            });
        }
    }

    /// Waits until a job has run in the second slot of the workload's counted lock.
    #[track_caller]
    pub fn wait_for_second_slot(&self) {
        let is_used = |ledger: PathBuf| fs::read_to_string(ledger).is_ok_and(|text| text.contains("\tcounted#slot2\t"));
        eventually("a job runs in slot 2", WAIT_TIMEOUT, || self.ledgers().any(is_used));
    }

    fn entries(&self) -> Entries {
        fs::read_to_string(self.ledgers().next().unwrap()).unwrap().parse().unwrap()
    }

    fn ledgers(&self) -> impl Iterator<Item = PathBuf> {
        self.folders().into_iter().map(|folder| self.scratch.path().join(folder).join("ledger"))
    }

    fn folders(&self) -> Vec<String> {
        let names = fs::read_dir(self.scratch.path()).unwrap().map(|file| file.unwrap().file_name());
        let names = names.map(|name| name.into_string().unwrap());
        names.filter(|name| name.starts_with("cronlatch_selftest_")).collect()
    }
}

/// Asserts that a self-test with `--json` found no violations, and returns its report.
#[track_caller]
pub fn assert_passed(output: &Output) -> Value {
    let [stdout, stderr] = [&output.stdout, &output.stderr].map(|stream| String::from_utf8_lossy(stream).into_owned());
    assert!(output.status.success(), "{stdout}\n{stderr}");
    let outcome = serde_json::from_str::<Value>(&stdout).unwrap()[0].take();
    assert_eq!(outcome["broken"], serde_json::json!([]));
    assert!(outcome["ran"].as_u64().unwrap() > 10, "{outcome:#}");
    outcome
}
