//! The actions that request a run.
//!
//! Each rendered form has a random `once` field, which is the idempotency key of its request. A form that is submitted
//! twice, to whichever daemons, therefore makes one run and gets the same answer.

use std::time::Duration;

use tokio::time::{Instant, sleep};
use uuid::Uuid;

use super::{ActionError, Submission, Success, unknown_job};
use crate::fleet::HostName;
use crate::http::ui::paths::run_path;
use crate::job::JobName;
use crate::operator::Interface;
use crate::operator::Refusal;
use crate::operator::manual_run::idempotency::{self, Accepted};
use crate::operator::manual_run::{LocalJob, Repetition, RunRequest, SubmittedTrigger};
use crate::trigger::{ManualDetails, RunId};

/// How long to wait for a host to claim a manual trigger. Hosts poll once per second.
const CLAIM_WAIT: Duration = Duration::from_millis(2_500);

const CLAIM_POLL_INTERVAL: Duration = Duration::from_millis(200);

impl Submission<'_> {
    pub(super) async fn trigger(&self) -> Result<Success, ActionError> {
        let name = self.job()?;
        let host = |name: &str| HostName::new(name).map_err(|error| error.to_string());
        let parameters = self.fields.with_prefix("param.").filter(|(_, value)| !value.is_empty());
        let parameters = parameters.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        let manual = ManualDetails { parameters, rerun_of: None };
        self.request_run(name, self.optional("host", host)?, manual, Vec::new()).await
    }

    /// Repeats a run or, for a missed trigger that has none, a job's scheduled time.
    pub(super) async fn rerun(&self) -> Result<Success, ActionError> {
        let store = &self.ui.store;
        let repetition = match self.optional("at", |at| at.parse().map_err(|_| format!("{at:?} is not a time")))? {
            Some(at) => Repetition::of_time(store, &self.job()?, at, self.fields.get("host")).await??,
            None => Repetition::of_run(store, &self.run_row(RunId::from_uuid(self.id("run")?)).await?).await??,
        };
        let warnings = repetition.warnings(store).await?;
        self.request_run(repetition.job, repetition.host, repetition.manual, warnings).await
    }

    async fn request_run(
        &self,
        job: JobName,
        host: Option<HostName>,
        manual: ManualDetails,
        mut warnings: Vec<String>,
    ) -> Result<Success, ActionError> {
        let store = &self.ui.store;
        let (by, reason, even_if_paused) =
            (self.by.clone(), self.reason()?, self.fields.get("even_if_paused").is_some());
        let request = RunRequest { job, host, by, reason, even_if_paused, at: None, manual };
        let row = store.job(&request.job).await?.ok_or_else(|| unknown_job(&request.job))?;
        let (plan, file) = (self.ui.data.plan(), format!("the configuration of {}", self.ui.host));
        let local = plan.find(&request.job).map(|job| LocalJob { job, file: &file });
        warnings.extend(request.uninherited(plan.jobs()));
        let Some(once) = self.idempotency_key() else {
            return Ok(self.answer(&request.job, &request.submit(store, &row, local).await??, warnings).await);
        };
        let stored = match request.targets(store, &row, local, Interface::WebUi).await? {
            Ok(targets) => once.store(store, &request, targets, warnings).await?.ok_or_else(already_used),
            Err(refusal) => Err(refusal),
        };
        let Accepted { at, receipt, .. } = match stored {
            Ok(accepted) => accepted,
            Err(refusal) => once.find(store).await?.ok_or(refusal)?,
        };
        if !once.matches(&receipt) {
            return Err(already_used().into());
        }
        let requests = Vec::from_iter(receipt.requests.iter().map(|&(request, _)| SubmittedTrigger { request, at }));
        Ok(self.answer(&request.job, &requests, receipt.warnings).await)
    }

    /// The line break keeps the key apart from those of the API.
    fn idempotency_key(&self) -> Option<idempotency::Submission> {
        let key = self.fields.parsed::<Uuid>("once")?;
        let call = serde_json::json!(self.fields.clone().without(&["form", "back"]));
        Some(idempotency::Submission::new(Some(&format!("form\n{key}")), &call.to_string()))
    }

    async fn answer(&self, job: &JobName, requests: &[SubmittedTrigger], warnings: Vec<String>) -> Success {
        let redirect_to = match requests {
            [one] => self.wait_for_claim(job, *one).await.map(run_path),
            _ => None,
        };
        let status =
            if redirect_to.is_some() { "A host has claimed it." } else { "The first available host will run it." };
        let sentences = [vec![format!("Requested a run of {job}. {status}")], warnings];
        Success { text: sentences.concat().join(" "), redirect_to }
    }

    /// Waits briefly for a host to claim the trigger and returns the resulting run.
    async fn wait_for_claim(&self, job: &JobName, request: SubmittedTrigger) -> Option<RunId> {
        let until = Instant::now() + CLAIM_WAIT;
        while Instant::now() < until {
            // Errors can be ignored, because the run appears in the history later anyway.
            if let Ok(Some(run)) = self.ui.store.run_of_start(job, request.at, request.request).await {
                return Some(run);
            }
            sleep(CLAIM_POLL_INTERVAL).await;
        }
        None
    }
}

fn already_used() -> Refusal {
    Refusal::not_applicable("this form has already requested a run; submit it again to request another")
}
