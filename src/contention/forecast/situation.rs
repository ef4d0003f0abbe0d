//! The state of the cluster from which a forecast starts.

use std::collections::{BTreeSet, HashMap};
use std::ops::Range;
use std::time::Duration;

use chrono::{DateTime, Utc};

use crate::contention::replay::Closures;
use crate::fleet::{HostName, Label};
use crate::job::Job;
use crate::trigger::{Cause, TriggerKind};

/// The duration of a job about which nothing is known. It is enough to show a collision in the same second.
const UNKNOWN_DURATION: Duration = Duration::from_millis(500);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Pace {
    Typical,
    Slow,
}

/// How long a job holds its lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Durations {
    pub typical: Duration,
    pub slow: Duration,
    /// The number of past runs that these come from.
    pub samples: usize,
}

impl Durations {
    /// Takes the median and the 90th percentile, by nearest rank.
    pub(crate) fn of(mut samples: Vec<Duration>) -> Option<Self> {
        samples.sort_unstable();
        let percentile = |percent: usize| samples.get((samples.len() * percent).div_ceil(100).checked_sub(1)?).copied();
        Some(Self { typical: percentile(50)?, slow: percentile(90)?, samples: samples.len() })
    }

    pub(super) fn at(self, pace: Pace) -> Duration {
        match pace {
            Pace::Typical => self.typical,
            Pace::Slow => self.slow,
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct ForecastHost {
    pub name: HostName,
    /// `None` if the host stands in for unknown ones, and may therefore run every job.
    pub labels: Option<BTreeSet<Label>>,
}

/// A run, request or command that has not ended.
#[derive(Clone, Debug)]
pub(crate) struct OpenWork {
    /// The job, or a description of the command.
    pub name: String,
    /// The host that the run is for, if it is for one.
    pub host: Option<String>,
    /// The time that the run counts for.
    pub scheduled_at: DateTime<Utc>,
    pub progress: Progress,
    pub kind: TriggerKind,
    /// Whether it is a retry, or was requested with `--even-if-paused`.
    pub ignores_pauses: bool,
}

#[derive(Clone, Debug)]
pub(crate) enum Progress {
    Requested {
        at: DateTime<Utc>,
        cause: Cause,
    },
    /// It has waited for its lock `since` then, and may start `from` then.
    Waiting {
        since: DateTime<Utc>,
        from: DateTime<Utc>,
        until: DateTime<Utc>,
        is_owed: bool,
        is_backlog: bool,
    },
    /// `lock` is the name of the slot. A holder of unknown duration is assumed to stay until `expires_at`.
    Holding {
        lock: String,
        since: DateTime<Utc>,
        expires_at: DateTime<Utc>,
        is_exclusive: bool,
        holder: HolderKind,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HolderKind {
    Run { is_backlog: bool },
    Command,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Situation {
    pub now: DateTime<Utc>,
    /// The hosts that take new runs.
    pub hosts: Vec<ForecastHost>,
    /// The paused jobs, each with the end of its pause if it has one.
    pub pauses: HashMap<String, Option<DateTime<Utc>>>,
    /// The maintenance windows and planned pauses of each job, including one that has begun.
    pub planned_pauses: HashMap<String, Vec<Range<DateTime<Utc>>>>,
    pub durations: HashMap<String, Durations>,
    /// Waiting runs are in the order of their queues.
    pub open: Vec<OpenWork>,
    /// Recent successes, each as its job, its host if the job runs on every host, and its scheduled time.
    pub successes: Vec<(String, Option<String>, DateTime<Utc>)>,
}

impl Situation {
    /// A job without history is assumed to take as long as its `expect_duration` allows, if it has one.
    pub(super) fn durations_of(&self, job: &Job) -> Durations {
        self.durations.get(job.name.as_str()).copied().unwrap_or_else(|| {
            let expected = job.expect_duration.and_then(|it| it.max.or(it.min));
            let assumed = expected.unwrap_or(UNKNOWN_DURATION);
            Durations { typical: assumed, slow: assumed, samples: 0 }
        })
    }

    pub(super) fn hosts_of(&self, job: &Job) -> impl Iterator<Item = &HostName> {
        let admits = |host: &&ForecastHost| host.labels.as_ref().is_none_or(|it| job.placement.admits(&host.name, it));
        self.hosts.iter().filter(admits).map(|host| &host.name)
    }

    /// Returns the job's pauses, and its blackouts that begin by `until`.
    pub(super) fn closures_of(&self, job: &Job, until: DateTime<Utc>) -> Closures {
        let (name, end) = (job.name.as_str(), job.schedule.blackout_end(until).unwrap_or(until));
        Closures {
            paused_until: self.pauses.get(name).map(|until| until.unwrap_or(DateTime::<Utc>::MAX_UTC)),
            windows: self.planned_pauses.get(name).into_iter().flatten().cloned().collect(),
            blackouts: job.schedule.blackout_periods(self.now..end).into_iter().collect(),
            catch_up: job.catch_up,
        }
    }
}
