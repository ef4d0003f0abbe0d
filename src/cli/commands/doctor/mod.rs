//! `cronlatch doctor`: checks everything that a daemon on this host depends on and prints one line per check.
//!
//! Each module reads some state and turns it into findings. The only change to the database is a test lock.

mod database;
mod drift;
mod files;
mod finding;
mod fleet;
mod host;
mod postgres;
mod sqlite;
mod state_directory;
mod time_zones;

use std::cmp::Reverse;
use std::path::Path;
use std::sync::Arc;

use clap::Args;

use self::finding::{Finding, Status, sentence};
use crate::cli::database::display_in_configured_zone;
use crate::cli::database::{IfMissing, open_store};
use crate::cli::table::{Column, Overflow, table, width};
use crate::cli::{Failure, print, print_json};
use crate::clock::counted;
use crate::config::{self, Loaded};
use crate::job::{AlertEvent, Job};

const COLUMNS: [Column<'static>; 3] =
    [("STATE", Overflow::Keep), ("CHECK", Overflow::Keep), ("DETAILS", Overflow::Wrap)];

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
        display_in_configured_zone(&loaded);
        let mut findings = run_checks(path, &loaded);
        if self.json {
            print_json(&findings.iter().map(Finding::to_json).collect::<Vec<_>>())?;
        } else {
            findings.sort_by_key(|finding| Reverse(finding.status));
            print(&table(&COLUMNS, &findings.iter().map(Finding::cells).collect::<Vec<_>>(), width()))?;
        }
        let failed: Vec<_> = findings.iter().filter(|finding| finding.status == Status::Fail).collect();
        match failed.first() {
            None => Ok(()),
            Some(first) => Err(first.to_failure(format!("{} failed", counted(failed.len(), "check")))),
        }
    }
}

fn run_checks(path: &Path, loaded: &Loaded) -> Vec<Finding> {
    let mut findings = check_configuration(path, loaded);
    findings.extend(files::findings(path, loaded));
    if let Some(settings) = &loaded.settings {
        let timings = loaded.jobs.iter().map(|job| job.timing).chain([settings.lock]);
        let timing = timings.min_by_key(|timing| (timing.ttl(), timing.heartbeat())).unwrap_or(settings.lock);
        if let config::DatabaseUrl::Sqlite(file) = &settings.database.url {
            findings.extend(sqlite::check_location(file));
        }
        match open_store(settings, timing.call_timeout(), IfMissing::Fail) {
            Ok(store) => findings.extend(database::findings(&store, settings, timing)),
            // The message includes its own advice, for example for a file on a network file system.
            Err(failure) => findings.push(Finding::fail("database", sentence(failure.message()), "")),
        }
        let has_schema = findings.iter().any(|finding| finding.check == "schema" && finding.status == Status::Ok);
        // Each check needs a new store, because connections belong to the runtime that opened them.
        let new_store =
            || has_schema.then(|| open_store(settings, timing.call_timeout(), IfMissing::Fail).ok()).flatten();
        findings.extend(new_store().and_then(|store| time_zones::check_cluster_rules(&store, loaded)));
        findings.extend(drift::finding(path, settings, new_store()));
        findings.extend(check_alerts(loaded));
        findings.push(state_directory::finding(settings));
        findings.extend(host::findings(loaded, settings));
        findings.push(time_zones::check_host_tzdata(loaded));
    }
    findings.push(host::check_kernel());
    findings
}

fn check_configuration(path: &Path, loaded: &Loaded) -> Vec<Finding> {
    // With only CRONLATCH_DATABASE_URL, a host can run commands such as `lock` and needs no jobs.
    if loaded.settings.is_some() && !path.exists() && !path.with_file_name("jobs.d").exists() {
        let problems = loaded.problems.iter().filter(|problem| problem.file != path);
        let problems = problems.map(|problem| Finding::fail("configuration", problem.to_string(), ""));
        let found = "The settings come from the environment. There are no jobs, so a daemon would not start.";
        return problems.chain([Finding::ok("configuration", found)]).collect();
    }
    let problems = loaded.problems.iter().map(|problem| Finding::fail("configuration", problem.to_string(), ""));
    let mut findings: Vec<_> = problems.collect();
    if !loaded.warnings.is_empty() {
        let found = format!("The configuration has {}.", counted(loaded.warnings.len(), "warning"));
        findings.push(Finding::warn("configuration", found, "Run `cronlatch check` for details."));
    }
    if findings.is_empty() {
        let found = format!("File {} is valid ({}).", path.display(), counted(loaded.jobs.len(), "job"));
        findings.push(Finding::ok("configuration", found));
    }
    findings
}

fn check_alerts(loaded: &Loaded) -> Option<Finding> {
    let alerts = |job: &&Arc<Job>| job.command_for(AlertEvent::Failure).is_some() || !job.notify.is_empty();
    let job = loaded.jobs.iter().find(alerts).filter(|_| loaded.reloadable.alerts.notify.is_empty())?;
    let remedy = match job.notify.first() {
        Some(name) => format!("Set `notify = [\"{name}\"]` in [daemon]."),
        None => "Add a [notify.NAME] webhook, and set `notify = [\"NAME\"]` in [daemon].".to_owned(),
    };
    Some(Finding::warn("alerts", "Jobs send alerts, but nobody is told if the database or a host is lost.", remedy))
}
