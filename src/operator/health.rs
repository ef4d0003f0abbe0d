//! The one definition of health, used by `status`, the web UI and the metrics.
//!
//! `HealthInputs::read` reads what [`ClusterStatus`] lacks, and `problems` judges both. To add a check, read its input
//! there and call it here. `local_problems` adds what only the reporting host can know.
//!
//! Pauses, blackouts and drains are intentional and are not problems, unless they leave a job without a host.

mod alerting;
pub(super) mod chains;
mod cleanups;
mod cluster;
mod hosts;
mod inputs;
mod lateness;
pub(crate) mod next_step;
mod notifications;
mod pauses;
mod placement;
mod problem;
mod runs;
mod starvation;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::collections::HashSet;

use chrono::{DateTime, Utc};

use self::alerting::Alerting::{self, After, OwnEvent, Ping, StatusOnly, ThroughJobs};
use self::alerting::Delay::{AlertAfter, Hours};
pub(crate) use self::alerting::{Survey, Surveyor};
pub(crate) use self::cleanups::problem as cleanup_problem;
pub(crate) use self::inputs::HealthInputs;
use self::placement::Definitions;
pub(crate) use self::problem::{Action, Occasion, Problem};
use super::ClusterStatus;
use super::history::failed_upstream;
use crate::clock::counted;
use crate::store::{RunRow, Store, StoreError};
use crate::trigger::RunId;

/// The severity of a finding. The highest one is the severity of the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// Nothing is wrong.
    Ok,
    /// Needs attention, but not urgently.
    Warning,
    /// The state could not be determined.
    Unknown,
    /// Needs attention now.
    Critical,
}

impl Severity {
    /// The highest severity among `problems`.
    pub(crate) fn of(problems: &[Problem]) -> Self {
        problems.iter().map(Problem::severity).max().unwrap_or(Self::Ok)
    }

    pub(crate) fn label(self) -> &'static str {
        match self {
            Self::Ok => "OK",
            Self::Warning => "WARNING",
            Self::Critical => "CRITICAL",
            Self::Unknown => "UNKNOWN",
        }
    }

    /// The exit code of a monitoring plugin, which is also the value of the health metric.
    pub(crate) fn code(self) -> u8 {
        match self {
            Self::Ok => 0,
            Self::Warning => 1,
            Self::Critical => 2,
            Self::Unknown => 3,
        }
    }
}

/// A problem in the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// How urgent the problem is.
    pub severity: Severity,
    /// A short phrase for a one-line summary.
    pub short: String,
    /// The full message.
    pub text: String,
    /// The affected job, if any.
    pub job: Option<String>,
    /// The affected run, if any.
    pub run: Option<RunId>,
}

impl Finding {
    /// Creates a finding that is not about a particular job or run.
    pub fn new(severity: Severity, short: impl Into<String>, text: impl Into<String>) -> Self {
        Self { severity, short: short.into(), text: text.into(), job: None, run: None }
    }
}

macro_rules! kinds {
    ($($variant:ident = $name:literal, $severity:ident, $alerting:expr;)+) => {
        /// The kinds of problem, in the order in which they are listed: by severity, and causes before their effects.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub(crate) enum Kind { $($variant),+ }

        impl Kind {
            pub(crate) const ALL: &[Self] = &[$(Self::$variant),+];

            /// The name in JSON and in metric labels. It is a stable interface.
            pub(crate) fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $name),+ }
            }

            fn severity(self) -> Severity {
                match self { $(Self::$variant => Severity::$severity),+ }
            }

            fn alerting(self) -> Alerting {
                match self { $(Self::$variant => $alerting),+ }
            }
        }
    };
}

// Each kind has its name, its severity, and how it is alerted.
kinds! {
    DiskFull = "disk_full", Critical, OwnEvent;
    ClaimsFailing = "claims_failing", Critical, OwnEvent;
    NoDaemon = "no_daemon", Critical, Ping;
    AllDrained = "all_drained", Critical, ThroughJobs;
    DatabaseBehind = "database_behind", Critical, OwnEvent;
    OnStopFailed = "on_stop_failed", Critical, OwnEvent;
    Overdue = "overdue", Critical, OwnEvent;
    StartsHeld = "starts_held", Warning, ThroughJobs;
    DeadHost = "dead_host", Warning, After(AlertAfter(1));
    StoppedHost = "stopped_host", Warning, After(AlertAfter(5));
    DuplicateHost = "duplicate_host", Warning, After(AlertAfter(5));
    OnStopPending = "on_stop_pending", Warning, After(AlertAfter(5));
    ClockSkew = "clock_skew", Warning, StatusOnly;
    NoHost = "no_host", Warning, ThroughJobs;
    Failed = "failed", Warning, OwnEvent;
    Interrupted = "interrupted", Warning, OwnEvent;
    Missed = "missed", Warning, OwnEvent;
    TooLong = "too_long", Warning, OwnEvent;
    TooShort = "too_short", Warning, OwnEvent;
    BackgroundKilled = "background_killed", Warning, StatusOnly;
    Starved = "starved", Warning, ThroughJobs;
    Late = "late", Warning, OwnEvent;
    Replaced = "replaced", Warning, After(Hours(1));
    Undelivered = "undelivered", Warning, After(AlertAfter(5));
    Disagreement = "disagreement", Warning, After(Hours(1));
    InvalidConfig = "invalid_config", Warning, OwnEvent;
    TokenFile = "token_file", Warning, After(AlertAfter(5));
    UpstreamFailed = "upstream_failed", Warning, ThroughJobs;
    EndlessWindow = "endless_window", Warning, After(Hours(24));
    EndlessPause = "endless_pause", Warning, After(AlertAfter(1));
    PauseWithoutJob = "pause_without_job", Warning, StatusOnly;
}

/// Returns the problems that the database shows, most severe first. `now` is by the database's clock.
pub(crate) fn problems(status: &ClusterStatus, inputs: &HealthInputs, now: DateTime<Utc>) -> Vec<Problem> {
    let definitions = Definitions::new(status, inputs);
    let mut of_jobs = definitions.jobs_without_host();
    of_jobs.extend(runs::problems(status, inputs, &definitions, now));
    of_jobs.extend(lateness::problems(inputs));
    // An operator who paused or disabled a job does not expect it to run. A run that hangs still needs attention.
    let paused = paused_jobs(status);
    let is_suspended = |job: &str| paused.contains(job) || definitions.is_disabled(job);
    let needs_attention = |problem: &Problem| match (problem.kind, problem.job.as_deref()) {
        (Kind::TooLong, _) | (_, None) => true,
        // As for the alert, the definitions of stopped hosts count too.
        (Kind::Late, Some(job)) if inputs.is_enabled_somewhere(job) => !paused.contains(job),
        (_, Some(job)) => !is_suspended(job),
    };
    of_jobs.retain(needs_attention);
    let muted: HashSet<_> = inputs.mutes.iter().map(|mute| mute.job.as_str()).collect();
    for blocked in inputs.blocked.iter().filter(|blocked| !is_suspended(&blocked.job)) {
        let cause = failed_upstream(blocked).filter(|cause| !is_suspended(cause) && !muted.contains(cause));
        of_jobs.extend(cause.map(|cause| chains::problem(blocked, cause)));
    }
    // A job for each host is not held up on a host without a daemon.
    for owed in inputs.cleanups.iter().filter(|owed| owed.has_daemon || owed.cleanup.target.as_str().is_empty()) {
        of_jobs.push(cleanups::problem(owed));
    }
    of_jobs.extend(pauses::problems(inputs));
    of_jobs.extend(pauses::endless_window(inputs, pauses::FORGOTTEN_AFTER, now));
    of_jobs.extend(pauses::endless_pauses(inputs, now));
    let disabled = inputs.dependencies.iter().map(|(_, job)| job.as_str()).filter(|job| definitions.is_disabled(job));
    let idle = pauses::with_downstream(paused.iter().copied().chain(disabled).collect(), inputs);
    of_jobs.extend(hosts::problems(status, inputs, |job| idle.contains(job) || muted.contains(job), now));
    of_jobs.extend(notifications::problems(&inputs.undelivered, now));
    let mut all = with(cluster::problems(status, inputs.full_disk.as_deref(), now), of_jobs);
    all.retain(|problem| problem.job.as_deref().is_none_or(|job| !muted.contains(job)));
    all
}

/// Returns the severity of the cluster and a headline for it.
pub(crate) fn verdict(problems: &[Problem]) -> (Severity, String) {
    let headline = match problems.len() {
        0 => "No problems".to_owned(),
        count => format!("{} found", counted(count, "problem")),
    };
    (Severity::of(problems), headline)
}

/// Merges two lists of problems, most severe first.
pub(crate) fn with(mut problems: Vec<Problem>, more: Vec<Problem>) -> Vec<Problem> {
    // The reporting host's invalid files usually also explain why daemons have refused theirs.
    if more.iter().any(|problem| problem.kind == Kind::InvalidConfig && problem.host.is_none()) {
        problems.retain(|problem| problem.kind != Kind::InvalidConfig);
    }
    problems.extend(more);
    problems.sort_by_key(|problem| problem.kind);
    problems
}

/// The state of the reporting host's configuration files.
#[derive(Clone, Copy, Debug)]
pub(crate) enum LocalFiles {
    /// A command read the files and found this many problems.
    Read { problems: usize },
    /// A daemon has loaded the files, or refused to.
    Loaded { is_valid: bool },
}

/// Returns the latest outcome of each job and target, as health sees them. For the store's tests.
pub async fn latest_outcomes(store: &Store) -> Result<Vec<RunRow>, StoreError> {
    Ok(HealthInputs::read(store).await?.outcomes)
}

/// Returns the problems of the reporting host's files.
pub(crate) fn local_problems(files: LocalFiles) -> Vec<Problem> {
    let invalid = match files {
        LocalFiles::Read { problems: 0 } | LocalFiles::Loaded { is_valid: true } => None,
        LocalFiles::Read { problems } => Some(counted(problems, "problem")),
        LocalFiles::Loaded { is_valid: false } => Some("problems".to_owned()),
    };
    let invalid = invalid.map(|problems| {
        let opening = format!("The configuration on this host has {problems}");
        Problem::new(Kind::InvalidConfig, format!("configuration has {problems}"), opening, "")
            .advising("Run `cronlatch check` on this host for details.")
    });
    invalid.into_iter().collect()
}

fn paused_jobs(status: &ClusterStatus) -> HashSet<&str> {
    status.paused.iter().map(|paused| paused.job.as_str()).collect()
}

/// Names the job, and the host if the job runs on every host.
fn subject(job: &str, target: &str) -> String {
    if target.is_empty() { job.to_owned() } else { format!("{job} on {target}") }
}

/// Quotes a name for a suggested command, so that pasting it into a shell passes exactly that name.
pub(crate) fn argument(name: &str) -> Cow<'_, str> {
    if name.chars().all(|c| c.is_alphanumeric() || "-_.:/".contains(c)) {
        return name.into();
    }
    format!("'{}'", name.replace('\'', r"'\''")).into()
}
