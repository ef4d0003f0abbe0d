//! Finds the hosts that have reached `max_running_jobs`, and the triggers that wait for them.
//!
//! Such a trigger waits in the memory of each daemon and has no row. It is inferred from the schedule.

use std::collections::BTreeMap;

use chrono::{DateTime, TimeDelta, Utc};

use super::downtime::splay;
use super::health::argument;
use super::history::open_runs;
use super::orphans::Orphans;
use crate::fleet::HostName;
use crate::job::{Job, RunOn};
use crate::store::watches::Subject;
use crate::store::{RunRow, Store, StoreError};
use crate::trigger::{RunState, Target, TriggerKind};

/// A message names this many hosts, and this many runs of each.
const MAX_NAMED: usize = 3;

/// The limit of each full host, and the runs that have its slots.
#[derive(Debug, Default)]
pub(crate) struct FullHosts(BTreeMap<HostName, (i64, Vec<RunRow>)>);

impl FullHosts {
    /// Cancel safe.
    pub(super) async fn read(store: &Store) -> Result<Self, StoreError> {
        let mut open = open_runs(store, None).await?;
        // A retry has no slot during its delay.
        open.retain(|run| {
            run.state == RunState::Running || run.state == RunState::Claimed && run.kind != TriggerKind::Retry
        });
        let orphans = Orphans::read(store, &Vec::from_iter(&open)).await?;
        open.retain(|run| !orphans.includes(run));
        let mut full = BTreeMap::new();
        for (host, limit) in store.run_limits().await? {
            let runs = Vec::from_iter(open.extract_if(.., |run| run.host.as_deref() == Some(host.as_str())));
            if usize::try_from(limit).is_ok_and(|limit| runs.len() >= limit) {
                full.insert(host, (limit, runs));
            }
        }
        Ok(Self(full))
    }

    /// Says what occupies the hosts. Returns `None` unless there are some, and all are full.
    pub(super) fn describe(&self, hosts: &[&HostName]) -> Option<String> {
        let describe = |host: &&HostName| {
            let (limit, runs) = self.0.get(*host)?;
            let runs = Vec::from_iter(runs.iter().map(|run| format!("{} (run {})", run.job, run.run.short())));
            Some(format!("{host} is full (`max_running_jobs = {limit}`) with {}", first_few(runs, ", ")))
        };
        let hosts: Vec<_> = hosts.iter().map(describe).collect::<Option<_>>()?;
        (!hosts.is_empty()).then(|| first_few(hosts, "; "))
    }
}

fn first_few(mut items: Vec<String>, separator: &str) -> String {
    let others = items.len().saturating_sub(MAX_NAMED);
    items.truncate(MAX_NAMED);
    items.extend((others > 0).then(|| format!("and {others} more")));
    items.join(separator)
}

/// A scheduled trigger that is due, and that no host has room for.
#[derive(Clone, Debug)]
pub(crate) struct SlotWait {
    pub scheduled_at: DateTime<Utc>,
    pub target: Target,
    job: String,
    cause: String,
}

impl SlotWait {
    /// Returns the job's waiting triggers, oldest first for each target. Cancel safe.
    pub(crate) async fn read(store: &Store, job: Option<&Job>) -> Result<Vec<Self>, StoreError> {
        let mut waits = Vec::new();
        let full = FullHosts::read(store).await?;
        let Some(job) = job.filter(|job| job.enabled && !full.0.is_empty()) else { return Ok(waits) };
        let Some(standing) = store.job_standing(&job.name).await?.filter(|it| !it.is_paused) else { return Ok(waits) };
        let availability = store.availability(standing.now).await?;
        let live = store.hosts().await?;
        let patience = TimeDelta::from_std(job.start_deadline).unwrap_or_default();
        for (target, decided_through) in &standing.caught_up_through {
            if target.as_str().is_empty() != (job.placement.run_on == RunOn::One) {
                continue;
            }
            let subject = Subject::new(job.name.as_str(), target);
            let hosts = live.iter().filter(|it| !it.draining && availability.can_run(&it.name, &subject, standing.now));
            let Some(cause) = full.describe(&Vec::from_iter(hosts.map(|host| &host.name))) else { continue };
            let delay = splay(Some(job), target.as_str());
            let newest = standing.now - delay;
            let resumed_at = standing.pause.as_ref().and_then(|pause| pause.until).unwrap_or_default();
            let due =
                (newest - patience).max(resumed_at - delay).max(*decided_through + TimeDelta::milliseconds(1))..newest;
            let attempts = store.attempts(&job.name, &due).await?;
            for scheduled_at in job.schedule.times_within(due) {
                if !attempts.iter().any(|it| it.row.scheduled_at == scheduled_at && it.row.target == *target) {
                    waits.push(Self {
                        scheduled_at,
                        target: target.clone(),
                        job: job.name.to_string(),
                        cause: cause.clone(),
                    });
                }
            }
        }
        Ok(waits)
    }

    /// Returns the text that follows the subject of a sentence.
    pub(crate) fn describe(&self) -> String {
        format!(
            "waits for a run slot, because {}. To make room, cancel a run there. The trigger does not start while the job \
             is paused with `cronlatch pause {}`.",
            self.cause,
            argument(&self.job)
        )
    }
}
