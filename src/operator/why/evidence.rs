//! Reads what the database records about a trigger and selects the findings that explain it.

use chrono::{DateTime, Utc};

use super::{Finding, attempts, daemons, unclaimed};
use crate::fleet::HostRow;
use crate::job::{Job, JobName, RunOn};
use crate::operator::downtime::Uptime;
use crate::operator::orphans::Orphans;
use crate::operator::timestamp;
use crate::store::{Attempt, HostDrain, Outage, RangeAt, Silence, Store, StoreError, StoredJobState};
use crate::trigger::{RangeKind, RunState, TriggerKind};

/// The state of a job and the hosts that could have run it.
#[derive(Clone, Debug)]
pub struct JobContext {
    /// The job's stored state, or `None` if no host has ever registered it.
    pub job: Option<StoredJobState>,
    /// All daemons on record, live or dead.
    pub hosts: Vec<HostRow>,
    /// The targets for which the job is overdue.
    pub overdue: Vec<Silence>,
    /// The database's time, or the local time if the job is not registered.
    pub now: DateTime<Utc>,
}

impl JobContext {
    /// Reads the context of a job. Cancel safe.
    pub async fn gather(store: &Store, name: &JobName) -> Result<Self, StoreError> {
        let job = store.job_standing(name).await?;
        let is_relevant = |silence: &Silence| silence.job == name.as_str() && silence.is_overdue();
        let overdue = store.silences().await?.into_iter().filter(is_relevant).collect();
        let now = job.as_ref().map_or_else(Utc::now, |standing| standing.now);
        Ok(Self { job, hosts: store.known_hosts().await?, overdue, now })
    }
}

/// Everything that the database records about one trigger.
pub struct Evidence {
    /// The scheduled time.
    pub at: DateTime<Utc>,
    /// The current time, from the [`JobContext`].
    pub now: DateTime<Utc>,
    /// The trigger's runs.
    pub attempts: Vec<Attempt>,
    /// The missed, paused or blacked-out ranges that contain the trigger.
    pub ranges: Vec<RangeAt>,
    /// The job's stored state.
    pub standing: Option<StoredJobState>,
    /// All daemons on record, live or dead.
    pub hosts: Vec<HostRow>,
    /// Database outages that hosts reported for that time.
    pub outages: Vec<Outage>,
    /// The drains in effect at that time.
    pub drains: Vec<HostDrain>,
}

impl Evidence {
    /// Reads the ranges, outages and drains at the scheduled time `at`. Cancel safe.
    pub async fn gather(
        store: &Store,
        job: &JobName,
        at: DateTime<Utc>,
        attempts: Vec<Attempt>,
        JobContext { job: standing, hosts, now, .. }: JobContext,
    ) -> Result<Self, StoreError> {
        let ranges = store.ranges_at(job, at).await?;
        let (outages, drains) = (store.outages_at(at).await?, store.drains_at(at).await?);
        Ok(Self { at, now, attempts, ranges, standing, hosts, outages, drains })
    }

    /// Explains the trigger with at least one finding. It is also given the findings about upstream jobs that keep the job
    /// from running, and the times at which daemons ran.
    pub(crate) fn explain(
        &self,
        job: Option<&Job>,
        upstream: Vec<Finding>,
        uptime: &Uptime,
        orphans: &Orphans,
    ) -> Vec<Finding> {
        let is_blocked = !upstream.is_empty();
        let mut findings: Vec<_> =
            self.attempts.iter().map(|attempt| attempts::finding(self, attempt, job, orphans)).collect();
        // A trigger can have both a run and a range: it may have run on one host and been missed on another, and
        // catch-up records a range for the triggers before a late run.
        findings.extend(self.ranges.iter().map(|range| unclaimed::range_finding(range, job)));
        findings.extend(upstream);
        if findings.is_empty() {
            findings = unclaimed::findings(self, job);
        }
        // Host availability is only relevant if the trigger was due to run.
        let was_due = findings.iter().any(|finding| ["missed", "open", "unknown", "ran"].contains(&finding.kind));
        let is_open = findings.iter().any(|finding| ["waiting", "running"].contains(&finding.kind));
        if was_due && self.was_late_or_missed() {
            findings.extend(self.outages.iter().map(outage_finding));
            findings.extend(daemons::unknown_finding(self, uptime));
        }
        let is_scheduled = self.attempts.iter().all(|attempt| attempt.row.kind != TriggerKind::Manual);
        let lacks_host = is_scheduled && !daemons::unaccounted_hosts(self, job).is_empty();
        if is_blocked || (was_due || is_open) && (self.was_late_or_missed() || lacks_host) {
            findings.extend(daemons::downtime_findings(self, job, uptime));
        }
        let drains_matter = was_due || is_open;
        if drains_matter && self.at <= self.now {
            findings.extend(drain_findings(self, job));
        }
        findings
    }

    /// Returns whether the trigger ran late or never, which an outage or a stopped daemon might explain.
    fn was_late_or_missed(&self) -> bool {
        let late =
            |attempt: &Attempt| attempt.row.kind == TriggerKind::CatchUp || attempt.row.state == RunState::Missed;
        let is_past = self.at <= self.now;
        let missed = self.ranges.iter().any(|range| range.range.kind == RangeKind::Missed);
        is_past && (missed || self.attempts.is_empty() && self.ranges.is_empty() || self.attempts.iter().any(late))
    }
}

fn outage_finding(outage: &Outage) -> Finding {
    let (from, to) = (timestamp::display(outage.from), timestamp::display(outage.to));
    let sentence =
        format!("Host {} could not reach the database between {from} and {to}, or was suspended.", outage.host);
    Finding::new("outage", sentence)
        .with("host", outage.host.as_str())
        .with("from", timestamp::json(outage.from))
        .with("to", timestamp::json(outage.to))
}

/// Returns a finding for each drained host that may have been eligible. For a per-host trigger, only its own host is
/// relevant.
fn drain_findings(evidence: &Evidence, job: Option<&Job>) -> Vec<Finding> {
    let mut targets: Vec<&str> = evidence.attempts.iter().map(|attempt| attempt.row.target.as_str()).collect();
    targets.extend(evidence.ranges.iter().map(|range| range.range.target.as_str()));
    let is_any_host = targets.iter().all(|target| target.is_empty());
    // A host whose per-host trigger has no row yet is missing from `targets`.
    let runs_on_every_host = job.is_some_and(|job| job.placement.run_on == RunOn::Every);
    let is_relevant = |drain: &&HostDrain| {
        let admits = evidence.hosts.iter().find(|host| host.name == drain.host).is_none_or(|host| {
            !host.is_lock_service() && job.is_none_or(|job| job.placement.admits(&host.name, &host.labels))
        });
        admits && (is_any_host || runs_on_every_host || targets.contains(&drain.host.as_str()))
    };
    evidence.drains.iter().filter(is_relevant).map(drain_finding).collect()
}

fn drain_finding(drain: &HostDrain) -> Finding {
    let (host, since) = (&drain.host, timestamp::display(drain.from));
    let until = drain.to.map_or_default(|to| format!(" until {}", timestamp::display(to)));
    Finding::new("drained", format!("Host {host} was not available from {since}{until}: it was {}.", drain.describe()))
        .with("host", host.as_str())
        .with("drained_by", drain.by.clone())
        .with("drained_reason", drain.reason.clone())
        .with("from", timestamp::json(drain.from))
        .with("to", drain.to.map(timestamp::json))
}
