//! Reviews the open incidents: repeats them, sends the alerts that have outlasted a mute, and closes those whose job is
//! gone.
//!
//! Every host reviews, because each may have other jobs and webhooks, and the database lets one of them take each step.

use super::ending::{ClusterJobs, Ending};
use super::latest_facts::{Facts, latest_facts};
use super::sink::{destinations, selects};
use super::step::{Step, View};
use super::{ClusterProblem, JobProblem};
use crate::alert::Sender;
use crate::alert::deliver::orphans::find_orphans;
use crate::alert::deliver::turn::RETRY_PERIOD;
use crate::alert::message::Message;
use crate::fleet::HostName;
use crate::job::AlertEvent;
use crate::store::StoreError;
use crate::store::members::HostExcuse;
use crate::store::outbox::{Cause, Destination, IncidentRow};

/// Every method is cancel safe.
pub(crate) struct Review<'a> {
    pub sender: Sender<'a>,
}

impl Review<'_> {
    /// Records the incidents that an earlier release has opened for this host's jobs.
    pub(crate) async fn adopt(&self) -> Result<(), StoreError> {
        for problem in self.sender.store.unrecorded_incidents().await? {
            let job = self.sender.jobs.job(&problem.job).filter(|job| job.enabled);
            let Some(job) = job.filter(|job| self.sender.host.target(job) == problem.target) else { continue };
            let name = JobProblem::new(&problem.event, &problem.job, problem.target.as_str()).row_name();
            let message = Message::substitute(&problem);
            for destination in &destinations(job) {
                self.sender
                    .store
                    .adopt_reported_incident(&name, &message.addressed(&problem.job, &problem.target, destination))
                    .await?;
            }
        }
        Ok(())
    }

    pub(crate) async fn open_rows(&self) -> Result<Vec<IncidentRow>, StoreError> {
        let mut rows = self.sender.store.incident_rows(None).await?;
        // Hosts that review at the same time then rarely compete for a row.
        fastrand::shuffle(&mut rows);
        self.excuse_hosts(&mut rows).await?;
        Ok(rows)
    }

    /// A drain or a maintenance window is to a host what a pause is to a job.
    async fn excuse_hosts(&self, rows: &mut [IncidentRow]) -> Result<(), StoreError> {
        let host_of = |row: &IncidentRow| match ClusterProblem::parse(&row.name)? {
            ClusterProblem::Host(host) => HostName::new(host).ok(),
            _ => None,
        };
        if rows.iter().all(|row| host_of(row).is_none()) {
            return Ok(());
        }
        let excuses = self.sender.store.host_excuses().await?;
        let now = self.sender.clock.now();
        for row in rows {
            let Some(host) = host_of(row) else { continue };
            let excused = HostExcuse::periods(&excuses, &host);
            row.is_paused = excused.containing(now).is_some();
            row.since_pause = excused.last_up_to(now).and_then(|end| (now - end).to_std().ok());
        }
        Ok(())
    }

    /// The evidence is read after the rows, so that no incident is ended on evidence from before it began.
    pub(crate) async fn plan<'r>(&self, rows: &'r [IncidentRow]) -> Result<Vec<(Step, &'r IncidentRow)>, StoreError> {
        let Sender { store, ref jobs, ref peers, is_responsible, .. } = self.sender;
        let names = rows.iter().map(|row| row.job.as_str()).collect();
        let orphans = &find_orphans(self.sender.store, &**jobs, names).await?;
        let view = View { jobs: &**jobs, peers, orphans };
        // An incident of a stopped host can last, so only one daemon keeps reading the cluster's jobs for it.
        let needs_cluster =
            rows.iter().any(|row| view.may_have_ended(row) && (is_responsible || row.cause != Cause::Persists));
        let cluster = if needs_cluster { Some(ClusterJobs::read(store).await?) } else { None };
        let plan = |row: &'r IncidentRow| {
            let cluster = cluster.as_ref().filter(|_| view.may_have_ended(row));
            Some((view.step(row, cluster.and_then(|cluster| cluster.ending(&row.job, &row.target)))?, row))
        };
        Ok(rows.iter().filter_map(plan).collect())
    }

    pub(crate) async fn take(&self, step: Step, row: &IncidentRow, all: &[IncidentRow]) -> Result<(), StoreError> {
        match step {
            Step::Remind => self.remind(row).await,
            Step::Release => self.release(row).await,
            Step::End(ending) => self.end(row, ending, all).await,
            Step::Recover => match self.selects(row, AlertEvent::Recovery) {
                None if row.age < RETRY_PERIOD => Ok(()),
                is_wanted => self.settle(row, is_wanted == Some(true)).await,
            },
            Step::Discard => self.settle(row, false).await,
        }
    }

    fn selects(&self, row: &IncidentRow, event: AlertEvent) -> Option<bool> {
        let job = self.sender.definition(&row.job);
        selects(&row.destination, event, job.as_deref(), &self.sender.settings().webhooks)
    }

    /// Deletes the row, and queues its stored alert if `is_wanted`.
    async fn settle(&self, row: &IncidentRow, is_wanted: bool) -> Result<(), StoreError> {
        let payload = if is_wanted { self.sender.store.incident_payload(row).await? } else { None };
        let is_wanted = payload.is_some();
        self.sender.store.settle_incident(row, &Message::stored(row, payload).for_row(row), is_wanted).await.map(drop)
    }

    /// A `late` opens no incident if the job has started meanwhile. The result of that run then closes or replaces it.
    async fn release(&self, row: &IncidentRow) -> Result<(), StoreError> {
        let payload = self.sender.store.incident_payload(row).await?;
        let is_wanted = payload.is_some();
        let message = match AlertEvent::parse(&row.event) {
            Some(AlertEvent::Late) => match latest_facts(&self.sender, row, None).await? {
                Facts::New(_, fields) => Message::new(fields),
                _ if row.since_sent.is_some() => return self.remind(row).await,
                _ => return Ok(()),
            },
            Some(AlertEvent::Overdue) => match latest_facts(&self.sender, row, None).await? {
                Facts::New(AlertEvent::Overdue, fields) => Message::new(fields),
                _ => Message::stored(row, payload),
            },
            _ => Message::stored(row, payload),
        };
        self.sender.store.resend_alert(row, &message.for_row(row), is_wanted).await
    }

    /// If there is nothing to repeat, this only restarts the interval.
    async fn remind(&self, row: &IncidentRow) -> Result<(), StoreError> {
        let payload = self.sender.store.incident_payload(row).await?;
        let reminder = match latest_facts(&self.sender, row, payload.as_deref()).await? {
            Facts::New(event, fields) if self.selects(row, event) == Some(true) => Message::reminder_with(fields, ""),
            Facts::NoLongerLate => Message::reminder_of_past_lateness(row, payload.as_deref()),
            Facts::Ignored => None,
            Facts::New(..) | Facts::AsStored => Message::reminder(row, payload.as_deref()),
        };
        let event = reminder.as_ref().and_then(|reminder| AlertEvent::parse(&reminder.event));
        // The interval of a row from release 0.3.0 starts now.
        let is_wanted = row.since_sent.is_some() && event.and_then(|event| self.selects(row, event)) == Some(true);
        let message = reminder.unwrap_or_else(|| Message::stored(row, None));
        self.sender.store.resend_alert(row, &message.for_row(row), is_wanted).await
    }

    async fn end(&self, row: &IncidentRow, ending: Ending, all: &[IncidentRow]) -> Result<(), StoreError> {
        let recovery = Message::ending(row, ending);
        if matches!(row.cause, Cause::Persists | Cause::Changing) && !concerns_one_run(row) {
            self.sender.store.reset_reported(&row.job, &row.target).await?;
        }
        match row.since_sent.map_or(Some(false), |_| self.selects(row, AlertEvent::Recovery)) {
            Some(is_wanted) => {
                self.sender.store.settle_incident(row, &recovery.for_row(row), is_wanted).await.map(drop)
            }
            None => {
                self.send_to_new_webhooks(row, &recovery, all).await?;
                self.sender.store.defer_recovery(row, &recovery.for_row(row)).await
            }
        }
    }

    /// A webhook that this host does not know may have been renamed. Its recovery therefore also goes to those of the job
    /// that have no part in the incident, as it would after a success.
    async fn send_to_new_webhooks(
        &self,
        row: &IncidentRow,
        recovery: &Message,
        all: &[IncidentRow],
    ) -> Result<(), StoreError> {
        let job = self.sender.definition(&row.job);
        let (Some(job), Destination::Webhook(_)) = (job, &row.destination) else { return Ok(()) };
        for destination in job.notify.iter().cloned().map(Destination::Webhook) {
            let is_wanted =
                selects(&destination, AlertEvent::Recovery, None, &self.sender.settings().webhooks) == Some(true);
            if is_wanted && !all.iter().any(|other| other.name == row.name && other.destination == destination) {
                self.sender.store.queue_notification(&recovery.addressed(&row.job, &row.target, &destination)).await?;
            }
        }
        Ok(())
    }
}

fn concerns_one_run(row: &IncidentRow) -> bool {
    AlertEvent::parse(&row.event).is_some_and(AlertEvent::concerns_one_run)
}
