//! Looks at a lasting problem again, so that its reminder has today's duration, cause and next step.

use serde_json::Value;

use super::ClusterProblem;
use crate::alert::Sender;
use crate::alert::detect::hosts::host_down;
use crate::alert::detect::lasting::alert_about;
use crate::alert::message::{Alert, run_of};
use crate::job::{AlertEvent, JobName};
use crate::operator::HostRoster;
use crate::operator::health::{Kind, Surveyor};
use crate::operator::lateness::{hung_runs, late_job_now};
use crate::store::outbox::IncidentRow;
use crate::store::watches::Subject;
use crate::store::{Silence, SilenceAlert, StoreError};
use crate::trigger::RunId;

pub(super) enum Facts {
    New(AlertEvent, Value),
    AsStored,
    /// The incident stays open until the job succeeds.
    NoLongerLate,
    /// The problem has just ended, is excused, or has been added to `ignore_problems`.
    Ignored,
}

/// `stored` is the payload of the row. Cancel safe.
pub(super) async fn latest_facts(
    sender: &Sender<'_>,
    row: &IncidentRow,
    stored: Option<&str>,
) -> Result<Facts, StoreError> {
    if let Some(problem) = ClusterProblem::parse(&row.name) {
        return of_cluster(sender, problem).await;
    }
    let alert = match AlertEvent::parse(&row.event) {
        _ if !row.is_lasting => None,
        Some(AlertEvent::TooLong) => of_long_run(sender, run_of(stored)).await?,
        Some(AlertEvent::OnStopFailed) => {
            let owed = sender.store.owed_cleanups().await?;
            owed.iter().find(|owed| Some(owed.cleanup.run) == run_of(stored)).map(Alert::on_stop_failed)
        }
        _ => of_idle_job(sender, &Subject::new(&row.job, &row.target)).await?,
    };
    if alert.is_none() && row.event == AlertEvent::Late.as_str() {
        return Ok(Facts::NoLongerLate);
    }
    Ok(alert.map_or(Facts::AsStored, |alert| Facts::New(alert.event, alert.payload)))
}

async fn of_long_run(sender: &Sender<'_>, run: Option<RunId>) -> Result<Option<Alert>, StoreError> {
    let runs = sender.store.rows_of(run.as_slice()).await?;
    let now = sender.clock.now();
    if let Some(hung) = hung_runs(sender.store, &runs, now).await?.first() {
        return Ok(Some(Alert::hung(hung)));
    }
    Ok(runs.first().and_then(|run| Alert::unexpected_duration(run, sender.jobs.job(&run.job)?.expect_duration?, now)))
}

async fn of_idle_job(sender: &Sender<'_>, subject: &Subject) -> Result<Option<Alert>, StoreError> {
    let Ok(job) = JobName::new(&subject.job) else { return Ok(None) };
    let silence = sender.store.silence_of(&job, &subject.target).await?;
    if let Some(silence) = silence.filter(Silence::is_overdue) {
        return Ok(Some(Alert::silence(&silence, SilenceAlert::Alert)));
    }
    let Some(late) = late_job_now(sender.store, subject, sender.clock.now()).await? else { return Ok(None) };
    Ok(Some(Alert::late(&late, sender.store.last_success(subject).await?)))
}

async fn of_cluster(sender: &Sender<'_>, problem: ClusterProblem<'_>) -> Result<Facts, StoreError> {
    let now = sender.clock.now();
    let replaced = match problem {
        ClusterProblem::Host(host) => {
            let gone = HostRoster::read(sender.store).await?.gone;
            if let Some(row) = gone.iter().filter(|row| row.name.as_str() == host).max_by_key(|row| row.seen_at) {
                return Ok(Facts::New(AlertEvent::HostDown, host_down(row, now).payload));
            }
            None
        }
        ClusterProblem::Problem(kind, job) => (kind == Kind::Replaced).then_some(job),
        ClusterProblem::Database(_) | ClusterProblem::Config(_) | ClusterProblem::LostCommits => {
            return Ok(Facts::AsStored);
        }
    };
    let survey = Surveyor::default().survey(sender.store, replaced.as_slice(), now).await?;
    let found = survey.active.iter().find(|it| ClusterProblem::of(it).name() == problem.name());
    Ok(match found {
        Some(found) if sender.settings().alerts.ignored.contains(found.kind.as_str()) => Facts::Ignored,
        Some(found) => {
            let alert = alert_about(found, &survey);
            Facts::New(alert.event, alert.payload)
        }
        None if matches!(problem, ClusterProblem::Host(_)) => Facts::AsStored,
        None => Facts::Ignored,
    })
}
