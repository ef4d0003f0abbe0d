//! `cronlatch doctor`: a check-up of everything that a daemon on this host stands on, one line a check.
//!
//! What is judged is pure: each file makes findings of what was read. Nothing is changed but a lock of the doctor's own.

mod configuration;
mod database;
mod files;
mod finding;
mod fleet;
mod host;
mod postgres;
mod sqlite;
mod time_zones;

use std::path::Path;

use clap::Args;

use super::store::{Missing, open_store};
use super::table::{Column, Fit, table, width};
use super::{Failure, print, print_json};
use crate::clock::counted;
use crate::config::{self, Loaded};
use finding::{Finding, Status, sentence};

const COLUMNS: [Column<'static>; 3] = [("STATE", Fit::Whole), ("CHECK", Fit::Whole), ("DETAILS", Fit::Wraps)];

#[derive(Args, Debug)]
#[command(after_help = "\
Run this command as the user that the daemon runs as.

Exit codes:
  0   No check failed (there may be warnings)
  69  A database check failed
  71  A host check failed
  78  A configuration check failed

Examples:
  cronlatch doctor
  cronlatch doctor --config ./cronlatch.toml
  cronlatch doctor --json | jq '.[] | select(.status != \"ok\")'")]
pub(super) struct Doctor {
    /// Print the checks as a JSON array instead of a table
    #[arg(long)]
    json: bool,
}

impl Doctor {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        let loaded = config::check(path);
        let findings = check_up(path, &loaded);
        if self.json {
            print_json(&findings.iter().map(Finding::object).collect::<Vec<_>>())?;
        } else {
            print(&table(&COLUMNS, &findings.iter().map(Finding::cells).collect::<Vec<_>>(), width()))?;
        }
        let failed: Vec<_> = findings.iter().filter(|finding| finding.status == Status::Fail).collect();
        match failed.first() {
            None => Ok(()),
            Some(first) => Err(first.area().failure(format!("{} failed", counted(failed.len(), "check")))),
        }
    }
}

fn check_up(path: &Path, loaded: &Loaded) -> Vec<Finding> {
    let mut findings = configuration::findings(path, loaded);
    findings.extend(files::findings(path, loaded));
    if let Some(settings) = &loaded.settings {
        let timings = loaded.jobs.iter().map(|job| job.timing).chain([settings.lock]);
        let timing = timings.min_by_key(|timing| (timing.ttl(), timing.heartbeat())).unwrap_or(settings.lock);
        if let config::DatabaseUrl::Sqlite(file) = &settings.database.url {
            findings.extend(sqlite::place(file));
        }
        match open_store(settings, timing.call_timeout(), Missing::IsRefused) {
            Ok(store) => findings.extend(database::findings(&store, settings, timing)),
            // It says what to do, as for a file on a network file system.
            Err(failure) => findings.push(Finding::fail("database", sentence(failure.message()), "")),
        }
        if findings.iter().any(|finding| finding.check == "schema" && finding.status == Status::Ok) {
            // A store of its own, because connections belong to the runtime that opened them.
            let store = open_store(settings, timing.call_timeout(), Missing::IsRefused);
            findings.extend(store.ok().and_then(|store| time_zones::shared(&store, loaded)));
        }
        findings.extend(host::findings(loaded, settings));
        findings.push(time_zones::installed(loaded));
    }
    findings
}
