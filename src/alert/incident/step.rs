//! Decides what this host does about one row of `incidents`. Pure.

use std::collections::BTreeSet;

use super::ending::Ending;
use super::sink::{destinations, reminders};
use super::{Incident, JobProblem};
use crate::alert::LoadedJobs;
use crate::job::{AlertEvent, CLUSTER, Job, RunOn};
use crate::store::outbox::{Cause, Destination, IncidentRow};
use crate::trigger::host::Peer;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    Remind,
    /// Send the alert that a mute has held back.
    Release,
    End(Ending),
    /// Send the recovery that another host could not.
    Recover,
    /// Delete the row without a notification.
    Discard,
}

/// What this host knows without reading the jobs of the others.
pub(crate) struct View<'a> {
    pub jobs: &'a dyn LoadedJobs,
    pub peers: &'a [Peer],
    pub orphans: &'a BTreeSet<String>,
}

impl View<'_> {
    fn job(&self, row: &IncidentRow) -> Option<&Job> {
        self.jobs.job(&row.job).map(AsRef::as_ref)
    }

    /// Whether the row is left to the live hosts that have its job.
    fn is_foreign(&self, row: &IncidentRow) -> bool {
        row.job != CLUSTER && self.job(row).is_none() && !self.orphans.contains(&row.job)
    }

    /// Whether the row's job may be gone, so that [`Self::step`] needs to know its ending.
    pub(crate) fn may_have_ended(&self, row: &IncidentRow) -> bool {
        let target = row.target.as_str();
        if row.job == CLUSTER || row.event == AlertEvent::Recovery.as_str() || self.is_foreign(row) && target.is_empty()
        {
            return false;
        }
        let has_triggers = |job: &Job| match job.placement.run_on {
            RunOn::One => target.is_empty(),
            RunOn::Every => self.peers.iter().any(|peer| peer.host.name.as_str() == target && peer.host.may_run(job)),
        };
        row.cause != Cause::Persists || !self.job(row).is_some_and(|job| job.enabled && has_triggers(job))
    }

    pub(crate) fn step(&self, row: &IncidentRow, ending: Option<Ending>) -> Option<Step> {
        let event = AlertEvent::parse(&row.event);
        if event == Some(AlertEvent::Recovery) {
            return Some(Step::Recover);
        }
        if event.is_some_and(AlertEvent::concerns_one_run) {
            return self.step_for_run(row, ending);
        }
        if let Some(ending) = ending {
            return Some(Step::End(ending));
        }
        match row.cause {
            Cause::Changing => None,
            Cause::Unwatched => Some(Step::End(Ending::Unwatched)),
            Cause::Over if self.is_foreign(row) => None,
            // An earlier release has sent the recovery, but only to the job's own destinations.
            Cause::Over if self.is_own_destination(row) => Some(Step::Discard),
            Cause::Over => Some(Step::End(Ending::Resolved)),
            Cause::Persists if self.is_unwatched(row) => Some(Step::End(Ending::Unwatched)),
            Cause::Persists => self.repeat(row),
        }
    }

    /// A run can hang, and its `on_stop` can block a lock, after its job was removed.
    fn step_for_run(&self, row: &IncidentRow, ending: Option<Ending>) -> Option<Step> {
        // Release 0.4.0 names a held alert after its run. If the problem lasts, this release finds it again.
        if row.name != JobProblem::new(&row.event, &row.job, row.target.as_str()).row_name() {
            return Some(Step::Discard);
        }
        match (row.is_lasting, row.since_sent) {
            (true, _) => self.repeat(row),
            (false, None) => Some(Step::Discard),
            (false, Some(_)) => ending.or_else(|| self.is_unwatched(row).then_some(Ending::Unwatched)).map(Step::End),
        }
    }

    fn is_own_destination(&self, row: &IncidentRow) -> bool {
        self.job(row).is_some_and(|job| destinations(job).contains(&row.destination))
    }

    /// Whether all hosts have turned off the alert. Without any alerts, no success would close the incident.
    fn is_unwatched(&self, row: &IncidentRow) -> bool {
        let is_late = row.event == AlertEvent::Late.as_str();
        row.event != AlertEvent::Overdue.as_str()
            && self.job(row).is_some_and(|job| !job.has_alerts() || is_late && job.late_after().is_none())
            && self.peers.iter().all(|peer| peer.is_lock_service() || peer.schedule_digest == self.jobs.digest())
    }

    fn repeat(&self, row: &IncidentRow) -> Option<Step> {
        let incident = Incident::of(row);
        if row.is_held {
            let is_obsolete = row.event == AlertEvent::Late.as_str() && !row.is_lasting && row.since_sent.is_none();
            return (!incident.is_excused && !is_obsolete).then_some(Step::Release);
        }
        let settings = self.jobs.settings();
        let reminders = reminders(&row.destination, &settings.webhooks);
        let is_in_use = self.is_own_destination(row)
            || matches!(&row.destination, Destination::Webhook(name) if settings.alerts.notify.contains(name))
            || reminders.is_some() && self.orphans.contains(&row.job);
        (is_in_use && !row.is_undelivered && incident.needs_reminder(reminders, settings.alerts.after))
            .then_some(Step::Remind)
    }
}
