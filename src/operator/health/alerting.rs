//! How each kind of problem is alerted, and the survey of those that `[daemon] notify` gets once they have lasted.
//!
//! The survey judges with [`problems`], as `status` does, but reads only what those kinds depend on. A new kind with
//! [`Alerting::After`] needs its input in [`Surveyor::survey`], and a [`Sign`](crate::store::problems::Sign) of it.

use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};

use super::hosts::live_jobs;
use super::starvation::STREAK;
use super::{HealthInputs, Kind, Problem, pauses, problems};
use crate::fleet::{HostName, HostRow};
use crate::job::JobName;
use crate::operator::history::chain::Graph;
use crate::operator::{ClusterStatus, HostRoster};
use crate::store::members::AbsentHost;
use crate::store::{Disagreement, Store, StoreError};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Alerting {
    /// The code that detects the cause sends an event of its own.
    OwnEvent,
    /// The affected jobs become late, or their upstream job has an alert.
    ThroughJobs,
    /// `[daemon] notify` gets an alert once the problem has lasted this long.
    After(Delay),
    /// No daemon is left to send an alert, so only `[daemon] ping_url` notices.
    Ping,
    StatusOnly,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Delay {
    /// A multiple of `[daemon] alert_after`.
    AlertAfter(u32),
    Hours(u64),
}

impl Kind {
    /// Whether it has an [alert delay](Self::alert_delay).
    pub(crate) fn is_delayed(self) -> bool {
        matches!(self.alerting(), Alerting::After(_))
    }

    /// Returns how long a problem must last until `[daemon] notify` gets it, or `None` if it is not alerted that way.
    pub(crate) fn alert_delay(self, alert_after: Duration) -> Option<Duration> {
        match self.alerting() {
            Alerting::After(Delay::AlertAfter(times)) => Some(alert_after.saturating_mul(times)),
            Alerting::After(Delay::Hours(hours)) => Some(Duration::from_secs(hours * 3_600)),
            Alerting::OwnEvent | Alerting::ThroughJobs | Alerting::Ping | Alerting::StatusOnly => None,
        }
    }
}

/// The problems with an [alert delay](Kind::alert_delay), except dead daemons that have not been pruned.
pub(crate) struct Survey {
    /// Includes the problems of paused and muted jobs, which have not ended.
    pub existing: Vec<Problem>,
    /// Those that need attention, unless a drain or maintenance window excuses their host.
    pub active: Vec<Problem>,
    pub absent: Vec<AbsentHost>,
}

/// Keeps the inputs that grow with the number of jobs, and reads them again only when a host or its jobs have changed.
#[derive(Default)]
pub(crate) struct Surveyor {
    live: Vec<(HostName, String)>,
    absent: Vec<(HostName, DateTime<Utc>)>,
    definitions: HealthInputs,
    disagreements: Vec<Disagreement>,
}

impl Surveyor {
    /// Only the runs of the jobs in `replaced` are read. Cancel safe.
    pub(crate) async fn survey(
        &mut self,
        store: &Store,
        replaced: &[&str],
        now: DateTime<Utc>,
    ) -> Result<Survey, StoreError> {
        let (absent, live) = (store.absent_hosts().await?, store.hosts().await?);
        self.refresh(store, &live, &absent).await?;
        let mut inputs = HealthInputs {
            absent,
            token_errors: store.token_errors().await?,
            cleanups: store.owed_cleanups().await?,
            undelivered: store.undelivered().await?,
            pause_windows: store.pause_windows().await?,
            ..self.definitions.clone()
        };
        if !replaced.is_empty() {
            let defined = live_jobs(&live, &self.definitions);
            let current = replaced.iter().filter(|job| defined.iter().any(|jobs| jobs.contains_key(**job)));
            inputs.names = current.filter_map(|job| JobName::new(*job).ok()).collect();
            inputs.names.sort();
            inputs = inputs.with_runs(store, store.latest_runs_of(replaced, STREAK).await?).await?;
        }
        let mut status = ClusterStatus {
            hosts: HostRoster { live, gone: Vec::new() },
            open: Vec::new(),
            asked: Vec::new(),
            paused: Vec::new(),
            drains: Vec::new(),
            disagreements: self.disagreements.clone(),
            counter: store.counter().await?,
            silences: Vec::new(),
        };
        // An `on_stop` that has failed has its own alert, but is still owed.
        let cleanups = inputs.cleanups.clone();
        inputs.cleanups.iter_mut().for_each(|owed| owed.error = None);
        let existing = delayed_problems(&status, &inputs, now);
        (inputs.cleanups, inputs.mutes) = (cleanups, store.mutes().await?);
        // In a maintenance window this lists every job, so it is read only for the kinds that a pause excuses.
        if existing.iter().any(|problem| matches!(problem.kind, Kind::StoppedHost | Kind::Replaced)) {
            status.paused = store.paused_jobs().await?;
        }
        let active = delayed_problems(&status, &inputs, now);
        Ok(Survey { existing, active, absent: inputs.absent })
    }

    async fn refresh(&mut self, store: &Store, live: &[HostRow], absent: &[AbsentHost]) -> Result<(), StoreError> {
        let live = Vec::from_iter(live.iter().map(|row| (row.name.clone(), row.schedule_digest.clone())));
        let absent = Vec::from_iter(absent.iter().map(|host| (host.name.clone(), host.since)));
        if live == self.live && absent == self.absent {
            return Ok(());
        }
        let mut definitions = HealthInputs { host_jobs: store.host_jobs().await?.0, ..Default::default() };
        if !absent.is_empty() {
            definitions.dependencies.extend(Graph::read(store).await?.pairs());
        }
        *self = Self { live, absent, definitions, disagreements: store.disagreements().await? };
        Ok(())
    }
}

fn delayed_problems(status: &ClusterStatus, inputs: &HealthInputs, now: DateTime<Utc>) -> Vec<Problem> {
    let mut found = problems(status, inputs, now);
    // The timer of a window starts before `status` counts it as a problem.
    found.extend(pauses::endless_window(inputs, TimeDelta::zero(), now));
    found.retain(|problem| problem.kind.is_delayed());
    found
}
