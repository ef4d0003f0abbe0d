//! Turns outcomes, overdue jobs and late jobs into notifications, exactly one host at a time.
//!
//! What has been reported is stored for each job and target, and changed under a lease.

use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use uuid::Uuid;

use super::decision::{Decision, decide};
use super::misses::excuse_miss;
use crate::alert::NotificationEvent;
use crate::alert::deliver::ping::{PingKind, Pings};
use crate::alert::incident::sink::OutboxSink;
use crate::alert::message::{Alert, overdue_reason};
use crate::events::{self, OverdueLabel};
use crate::job::Job;
use crate::operator::definition_change::DefinitionChange;
use crate::operator::lateness::late_jobs;
use crate::store::watches::Subject;
use crate::store::{
    NotificationLease, NotifiedState, OutcomeSubject, RunRow, Silence, SilenceAlert, Store, StoreError,
};
use crate::trigger::{RunState, Target};

/// If the holder dies, other hosts have to wait this long. Queueing is idempotent, so it may end early.
const LEASE: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reported {
    Done,
    /// Another host holds the lease, so the call has to be repeated.
    NotYet,
}

#[derive(Clone, Debug)]
pub(crate) struct Reporter {
    pub(crate) store: Store,
    pub(crate) pings: Arc<Pings>,
}

impl Reporter {
    /// Passes the notifications that an outcome calls for to `sink`. If the call fails, repeating it yields the same ones.
    pub(crate) async fn report_outcome(
        &self,
        job: &Job,
        target: &Target,
        event: &NotificationEvent,
        sink: &OutboxSink<'_>,
    ) -> Result<Reported, StoreError> {
        let subject = match event {
            NotificationEvent::Ended { trigger, .. } => OutcomeSubject::Trigger(trigger.clone()),
            &NotificationEvent::Missed { from, to, .. } => {
                OutcomeSubject::Range { job: job.name.clone(), target: target.clone(), from, to }
            }
        };
        let store = &self.store;
        let Some(standing) = store.standing_of(&subject).await? else { return Ok(Reported::Done) };
        if let Some(series) = standing.series {
            store.keep_series(&job.name, target, series).await?;
        }
        let history = &standing.outcome;
        let decision = decide(&standing, job.notices.as_ref().map_or(1, |notices| notices.failures_before_notice));
        let is_excused = excuse_miss(&self.store, job, target, event, &standing).await?;
        let alert = |change: Option<&DefinitionChange>| match &history.run {
            Some(run) => Some(Alert::outcome(run, standing.rerun_at, history.failures).noting(change)),
            None => Alert::missed_range(&job.name, target, event, history.failures),
        };
        match decision {
            Decision::Nothing => {}
            Decision::CheckAgain => return Ok(Reported::NotYet),
            Decision::Send(_) | Decision::Further if is_excused => {}
            Decision::Further => {
                if let Some(alert) = alert(None) {
                    sink.accept_further_failure(&alert).await?;
                }
            }
            Decision::Send(state) | Decision::Record(state) => {
                let change = match (decision, &history.run) {
                    // The alert matters more than this remark.
                    (Decision::Send(_), Some(run)) => {
                        DefinitionChange::before_run(&self.store, run).await.ok().flatten()
                    }
                    _ => None,
                };
                let lease = new_lease(job, target);
                if !self.store.start_reporting(&lease, history.told, LEASE).await? {
                    return Ok(Reported::NotYet);
                }
                let is_accepted = match (decision, alert(change.as_ref())) {
                    (Decision::Send(_), Some(alert)) => sink.accept(&alert).await?,
                    _ => true,
                };
                if is_accepted && matches!(decision, Decision::Send(_)) && state.recovery_due {
                    store.keep_told_state(&job.name, target, history.state).await?;
                }
                // If another host has taken over the lease meanwhile, it records its own result.
                self.store.stop_reporting(&lease, is_accepted.then_some(state)).await?;
            }
        }
        // The event of an earlier attempt can find the same successful run.
        if let (NotificationEvent::Ended { state: RunState::Succeeded, .. }, Some(run)) = (event, &history.run)
            && run.state == RunState::Succeeded
        {
            report_success(job, run, history.ended_at, sink).await?;
        }
        Ok(Reported::Done)
    }

    /// Reports that the job is overdue or late, if it is and no open alert covers that.
    pub(crate) async fn report_inactivity(
        &self,
        job: &Job,
        target: &Target,
        sink: &OutboxSink<'_>,
    ) -> Result<Reported, StoreError> {
        let store = &self.store;
        let subject = Subject::new(job.name.as_str(), target);
        let silence = store.silence_of(&job.name, target).await?;
        if let Some(silence) = silence.filter(|silence| silence.due() == Some(SilenceAlert::Alert)) {
            return self.report_silence(job, &silence, SilenceAlert::Alert, sink).await.map(|()| Reported::Done);
        }
        let Some((subject, told)) = store.unreported(&[subject]).await?.pop() else {
            return Ok(Reported::Done);
        };
        // The lease comes before the check, because it makes the database queue any later success for the recovery.
        let lease = new_lease(job, target);
        if !self.store.start_reporting(&lease, told, LEASE).await? {
            return Ok(Reported::NotYet);
        }
        let mut state = None;
        if let Some(late) = late_jobs(&self.store, Some(&subject)).await?.pop()
            && sink.accept(&Alert::late(&late, store.last_success(&subject).await?)).await?
        {
            // No failure has this state, so the next one is still reported.
            store.keep_told_state(&job.name, target, RunState::Waiting).await?;
            state = Some(NotifiedState { through: told.through.max(Some(late.due_at)), recovery_due: true });
        }
        self.store.stop_reporting(&lease, state).await.map(|_| Reported::Done)
    }

    /// Ends the job's overdue alert if it has succeeded since.
    pub(crate) async fn report_end_of_silence(
        &self,
        job: &Job,
        target: &Target,
        sink: &OutboxSink<'_>,
    ) -> Result<Reported, StoreError> {
        let silence = self.store.silence_of(&job.name, target).await?;
        match silence.filter(|silence| silence.due() == Some(SilenceAlert::End)) {
            None => Ok(Reported::Done),
            Some(silence) if silence.is_being_told => Ok(Reported::NotYet),
            Some(silence) => self.report_silence(job, &silence, SilenceAlert::End, sink).await.map(|()| Reported::Done),
        }
    }

    /// Logs, pings and passes on that a job is overdue or has succeeded again, unless another host does. After a failure
    /// the lease is left to expire, and the alert is due again.
    pub(crate) async fn report_silence(
        &self,
        job: &Job,
        silence: &Silence,
        mut due: SilenceAlert,
        sink: &OutboxSink<'_>,
    ) -> Result<(), StoreError> {
        // The repair of an older time restarts the timer, but is no recovery while the job is failing.
        let store = &self.store;
        if due == SilenceAlert::End && store.was_failing(&job.name, &silence.target, silence.since).await? {
            if !silence.is_overdue() {
                return Ok(());
            }
            due = SilenceAlert::Alert;
        }
        let lease = new_lease(job, &silence.target);
        if !self.store.start_alert(&lease, silence, LEASE).await? {
            return Ok(());
        }
        let Silence { last_success, quiet, alert_after, .. } = *silence;
        let label = OverdueLabel { job: &job.name, target: &silence.target, last_success, quiet, alert_after };
        match due {
            SilenceAlert::Alert => {
                events::job_overdue(label);
                self.pings.enqueue(job, None, PingKind::Failure, &overdue_reason(silence, due));
            }
            // The successful run has sent its own ping.
            SilenceAlert::End => events::job_recovered(label),
        }
        let is_redundant = due == SilenceAlert::End && silence.recovery_was_told;
        if is_redundant || sink.accept(&Alert::silence(silence, due)).await? {
            self.store.stop_alert(&lease, (due == SilenceAlert::Alert).then_some(silence.since)).await?;
        }
        Ok(())
    }
}

async fn report_success(
    job: &Job,
    run: &RunRow,
    ended_at: DateTime<Utc>,
    sink: &OutboxSink<'_>,
) -> Result<(), StoreError> {
    let output = Alert::output(run).filter(|_| job.alert_on_output);
    let duration = Alert::unexpected_duration(run, job.expect_duration.unwrap_or_default(), ended_at);
    let problems = Vec::from_iter(output.into_iter().chain(duration));
    sink.close_run_incidents(run, &problems).await?;
    sink.accept(&Alert::success(run)).await?;
    for alert in &problems {
        sink.accept(alert).await?;
    }
    Ok(())
}

fn new_lease(job: &Job, target: &Target) -> NotificationLease {
    NotificationLease { job: job.name.clone(), target: target.clone(), teller: Uuid::now_v7() }
}
