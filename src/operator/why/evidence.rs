use chrono::{DateTime, Utc};

use super::finding::Finding;
use super::{attempts, drained, unclaimed};
use crate::fleet::HostRow;
use crate::job::{Job, JobName};
use crate::operator::when;
use crate::store::{Attempt, HostDrain, JobStanding, Outage, RangeAt, SharedStore, Silence, StoreError};

/// How a job stands, and who could have run it.
#[derive(Clone, Debug)]
pub struct Standing {
    /// `None` if no host has ever registered it.
    pub job: Option<JobStanding>,
    /// Daemons that are known, whether they live or not.
    pub hosts: Vec<HostRow>,
    /// Whether it has not succeeded for longer than it may, for whom.
    pub overdue: Vec<Silence>,
    /// The database's.
    pub now: DateTime<Utc>,
}

impl Standing {
    /// Asks the tables.
    ///
    /// # Errors
    /// [`StoreError`].
    ///
    /// # Cancel safety
    /// Safe: it only reads.
    pub async fn gather(store: &SharedStore, name: &JobName) -> Result<Self, StoreError> {
        let job = store.job_standing(name).await?;
        let is_meant = |silence: &Silence| silence.job == name.as_str() && silence.is_overdue();
        let overdue = store.silences().await?.into_iter().filter(is_meant).collect();
        let now = job.as_ref().map_or_else(Utc::now, |standing| standing.now);
        Ok(Self { job, hosts: store.known_hosts().await?, overdue, now })
    }
}

/// All that the tables know of one trigger.
pub struct Evidence {
    /// The instant.
    pub at: DateTime<Utc>,
    /// The database's.
    pub now: DateTime<Utc>,
    /// Its runs.
    pub attempts: Vec<Attempt>,
    /// What took it without one.
    pub ranges: Vec<RangeAt>,
    /// How its job stands.
    pub standing: Option<JobStanding>,
    /// Daemons that are known, whether they live or not.
    pub hosts: Vec<HostRow>,
    /// When hosts did not reach the database.
    pub outages: Vec<Outage>,
    /// Hosts that were drained then.
    pub drains: Vec<HostDrain>,
}

impl Evidence {
    /// Asks the tables for what the attempts at an instant don't tell.
    ///
    /// # Errors
    /// [`StoreError`].
    ///
    /// # Cancel safety
    /// Safe: it only reads.
    pub async fn gather(
        store: &SharedStore,
        job: &JobName,
        at: DateTime<Utc>,
        attempts: Vec<Attempt>,
        Standing { job: standing, hosts, now, .. }: Standing,
    ) -> Result<Self, StoreError> {
        let ranges = store.ranges_at(job, at).await?;
        let (outages, drains) = (store.outages_at(at).await?, store.drains_at(at).await?);
        Ok(Self { at, now, attempts, ranges, standing, hosts, outages, drains })
    }

    /// Whether nobody has ever heard of the job.
    pub fn is_empty(&self) -> bool {
        self.attempts.is_empty() && self.ranges.is_empty() && self.standing.is_none()
    }

    /// What became of the trigger; never nothing.
    pub fn findings(&self, job: Option<&Job>) -> Vec<Finding> {
        self.findings_with_upstream(job, &[])
    }

    /// Like [`Self::findings`], but uses the attempts of the job's upstream jobs at the same scheduled time to explain
    /// why a downstream job has no run.
    pub(crate) fn findings_with_upstream(&self, job: Option<&Job>, upstream: &[Attempt]) -> Vec<Finding> {
        let mut findings: Vec<_> =
            self.attempts.iter().flat_map(|attempt| attempts::findings(self, attempt, job)).collect();
        // What runs late has a range for those before it; one that ran on some host may be missed on another.
        findings.extend(self.ranges.iter().map(|range| unclaimed::of_range(range, job)));
        if findings.is_empty() {
            findings = unclaimed::findings(self, job, upstream);
        }
        // Of a trigger that never was to run, nobody asks who could have.
        let was_due = findings.iter().any(|finding| ["missed", "open", "unknown", "ran"].contains(&finding.kind));
        if was_due && self.was_left_undone() {
            findings.extend(self.outages.iter().map(outage));
            findings.extend(unclaimed::nobody_up(self));
        }
        let concerns = was_due || findings.iter().any(|finding| ["waiting", "running"].contains(&finding.kind));
        if concerns && self.at <= self.now {
            findings.extend(drained::findings(self, job));
        }
        findings
    }

    /// Whether an outage, or no daemon, may be the cause: it ran late, or never.
    fn was_left_undone(&self) -> bool {
        use crate::trigger::{RangeKind, RunState, TriggerKind};
        let late =
            |attempt: &Attempt| attempt.row.kind == TriggerKind::CatchUp || attempt.row.state == RunState::Missed;
        let is_past = self.at <= self.now;
        let missed = self.ranges.iter().any(|range| range.range.kind == RangeKind::Missed);
        is_past && (missed || self.attempts.is_empty() && self.ranges.is_empty() || self.attempts.iter().any(late))
    }
}

fn outage(outage: &Outage) -> Finding {
    let (from, to) = (when::people(outage.from), when::people(outage.to));
    let sentence = format!("Host {} could not reach the database between {from} and {to}.", outage.host);
    Finding::new("outage", sentence)
        .with("host", outage.host.as_str())
        .with("from", when::json(outage.from))
        .with("to", when::json(outage.to))
}
