//! `cronlatch check`: validates the configuration and describes each job.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::json;

use crate::cli::database::display_in_configured_zone;
use crate::cli::{Failure, escape, print};
use crate::clock::{counted, human};
use crate::config::{self, Loaded, Problem, ScheduleSummary, Settings};
use crate::job::OnLeaseLost;
use crate::operator::timestamp;

#[derive(Args, Debug)]
#[command(after_help = "Examples:
  cronlatch check
  cronlatch check --config ./cronlatch.toml --contents-only
  cronlatch check --json")]
pub(super) struct Check {
    /// Print errors, warnings and job schedule descriptions as a JSON array
    #[arg(long)]
    json: bool,
    /// Report only the problems for which a daemon running as this user refuses a reload. For ExecReload in systemd
    #[arg(long)]
    reload: bool,
    /// Check only the text of the files, not their owners or this host's secrets, programs and users. For a checkout or CI
    #[arg(long, conflicts_with = "reload")]
    contents_only: bool,
}

impl Check {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        let daemons_path = self.reload.then(main_process_config).flatten();
        let path = daemons_path.as_deref().unwrap_or(path);
        // A full check reads the secret files, but systemd may hide the unit's credentials from `ExecReload`.
        let loaded = match self {
            Self { reload: true, .. } => config::load_to_run(path),
            Self { contents_only: true, .. } => config::check_contents(path),
            _ => config::check(path),
        };
        if self.json {
            let problems = loaded.problems.iter().map(|problem| problem_json(problem, "error"));
            let warnings = loaded.warnings.iter().map(|warning| problem_json(warning, "warning"));
            let descriptions = loaded.words.iter().map(description_json);
            print_rows(problems.chain(warnings).chain(descriptions))?;
        } else {
            let problems = loaded.problems.iter().map(|problem| format!("{problem}\n"));
            display_in_configured_zone(&loaded);
            let warnings = loaded.warnings.iter().map(|warning| format!("warning: {}\n", with_local_times(warning)));
            // Descriptions of valid jobs would bury the problems.
            let descriptions = loaded.words.iter().filter(|_| loaded.problems.is_empty());
            let descriptions = descriptions.map(|description| format!("{}: {}\n", description.job, description.words));
            print(&problems.chain(warnings).chain(descriptions).collect::<String>())?;
        }
        if !loaded.problems.is_empty() {
            let problems = counted(loaded.problems.len(), "problem");
            return Err(Failure::config(format!("found {problems} in the configuration")));
        }
        match &loaded.settings {
            Some(settings) if !self.json && !self.reload => print(&summary(path, &loaded, settings)),
            _ => Ok(()),
        }
    }
}

/// Returns the `--config` of the systemd unit's main process, which a drop-in may have added to `ExecStart`.
fn main_process_config() -> Option<PathBuf> {
    let pid: u32 = std::env::var("MAINPID").ok()?.parse().ok()?;
    let command_line = std::fs::read(format!("/proc/{pid}/cmdline")).ok()?;
    let mut arguments = command_line.split(|byte| *byte == 0);
    let value = match arguments.find_map(|argument| argument.strip_prefix(b"--config"))? {
        [b'=', value @ ..] => value,
        _ => arguments.next()?,
    };
    Some(OsStr::from_bytes(value).into())
}

/// Prints a JSON array in pieces, because the rows of 100,000 jobs would take more memory than the jobs.
fn print_rows(rows: impl Iterator<Item = serde_json::Value>) -> Result<(), Failure> {
    const PIECE_BYTES: usize = 64 * 1024;
    let (mut text, mut separator) = ("[".to_owned(), "");
    for row in rows {
        text.push_str(separator);
        text.push_str(&escape::json(&format!("\n{row:#}")).replace('\n', "\n  "));
        separator = ",";
        if text.len() >= PIECE_BYTES {
            print(&std::mem::take(&mut text))?;
        }
    }
    print(&format!("{text}{}]\n", if separator.is_empty() { "" } else { "\n" }))
}

fn summary(path: &Path, loaded: &Loaded, settings: &Settings) -> String {
    let jobs = counted(loaded.jobs.len(), "job");
    let warnings = match loaded.warnings.len() {
        0 => String::new(),
        number => format!(", {}", counted(number, "warning")),
    };
    let outlook = if loaded.jobs.is_empty() {
        "A daemon with this configuration runs no jobs, and serves only HTTP. One that is running with jobs needs a \
         restart, because it refuses this reload."
            .to_owned()
    } else {
        outage_tolerance(loaded, settings)
    };
    format!("{}: {jobs}, no problems{warnings}\n{outlook}\n", path.display())
}

/// States the longest database outage that every job survives. Names the limiting job if it overrides the timing.
fn outage_tolerance(loaded: &Loaded, settings: &Settings) -> String {
    let stoppable = loaded
        .jobs
        .iter()
        .filter(|job| job.enabled && job.on_lease_lost == OnLeaseLost::Kill && !job.may_run_offline());
    let weakest = stoppable.min_by_key(|job| job.timing.survived_outage());
    let timing = weakest.map_or(settings.lock, |job| job.timing);
    let limit = weakest.filter(|_| timing != settings.lock).map(|job| format!(" (limited by {})", job.name));
    let outage = human(timing.survived_outage());
    format!("Running jobs survive a database outage of up to {outage}{}.", limit.unwrap_or_default())
}

/// The value from the user's file stays as it was written.
fn with_local_times(problem: &Problem) -> Problem {
    let mut problem = problem.clone();
    problem.wrong = timestamp::display_within(&problem.wrong);
    problem
}

fn problem_json(problem: &Problem, severity: &str) -> serde_json::Value {
    json!({
        "severity": severity,
        "file": problem.file.display().to_string(),
        "line": problem.position.map(|position| position.line),
        "column": problem.position.map(|position| position.column),
        "key": problem.key,
        "value": problem.value,
        "wrong": problem.wrong,
        "remedy": problem.remedy,
        "problem": problem.to_string(),
    })
}

fn description_json(description: &ScheduleSummary) -> serde_json::Value {
    json!({
        "severity": "info",
        "file": description.file.display().to_string(),
        "line": description.position.map(|position| position.line),
        "column": description.position.map(|position| position.column),
        "key": description.key,
        "value": description.value,
        "job": description.job.as_str(),
        "words": description.words,
    })
}
