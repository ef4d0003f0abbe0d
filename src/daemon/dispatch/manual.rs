//! Claims manual triggers. They are claimed like scheduled ones, but the first host wins unless the job has a preference.
//!
//! A request stays open in the database until a host answers it, so returning early leaves it to the next poll or to
//! another host. On a full host it does not wait for a run slot in memory: it becomes a waiting run, so that the
//! waiting policy applies to it.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use chrono::TimeDelta;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinHandle;
use uuid::Uuid;

use super::admission::{Admission, Admitted};
use super::claim::{ClaimOutcome, Claimer, label, new_claim, when_held};
use super::executor::Execute;
use super::host_choice::HostChoice;
use crate::daemon::context::Context;
use crate::daemon::database::Database;
use crate::daemon::jobs::{JobRegistry, accepts_parameters};
use crate::daemon::membership::Membership;
use crate::daemon::scheduler::DueTrigger;
use crate::events::{self, RunLabel};
use crate::job::{Job, JobName};
use crate::run::{GrantedTo, NotificationEvent, Notifier};
use crate::store::{Claim, Claimed, MissedStart, OpenStart};
use crate::trigger::{Cause, MissedReason, OWED_WAIT, RequestOutcome, RunId, RunState, TriggerKind, WaitPolicy};

/// How long before its start time a request gets a task. Longer than the interval between polls.
const LEAD: Duration = Duration::from_secs(3);

/// How long a request for a job that this host does not have is left to a host that does.
const UNKNOWN_JOB_DEADLINE: Duration = Duration::from_secs(3_600);

/// How long a full host leaves a request to the hosts that have a free run slot. Longer than the interval between polls.
const FULL_HOST_DELAY: Duration = Duration::from_secs(3);

/// Makes a host claim the requests for one job in their order.
struct ClaimOrder {
    /// Completes when the previous request has been claimed or given up.
    previous: Option<oneshot::Receiver<()>>,
    /// Dropped when this one has.
    done: oneshot::Sender<()>,
}

pub(crate) struct ManualTriggers {
    pub ctx: Arc<Context>,
    pub db: Arc<Database>,
    pub jobs: Arc<JobRegistry>,
    pub membership: Arc<Membership>,
    pub admission: Arc<Admission>,
    pub claimer: Arc<Claimer>,
    pub executor: Arc<dyn Execute>,
    pub notifier: Notifier,
    pub choice: Arc<HostChoice>,
}

impl ManualTriggers {
    /// Handles each new list of open requests. Cancel safe: claims run in their own tasks.
    pub(crate) async fn run(self: &Arc<Self>, mut requests: watch::Receiver<Vec<OpenStart>>) {
        let mut claims: HashMap<Uuid, JoinHandle<()>> = HashMap::new();
        let mut last_claims: HashMap<JobName, oneshot::Receiver<()>> = HashMap::new();
        while requests.changed().await.is_ok() {
            self.db.restore.until_may_claim().await;
            let _work = self.ctx.handover.begin_work().await;
            claims.retain(|_, task| !task.is_finished());
            let open = requests.borrow_and_update().clone();
            for request in open {
                if !claims.contains_key(&request.request)
                    && let Some(due) = self.evaluate(&request).await
                {
                    let (done, next) = oneshot::channel();
                    let order = ClaimOrder { previous: last_claims.insert(due.job.name.clone(), next), done };
                    claims
                        .insert(request.request, self.ctx.tasks.spawn(self.clone().claim_and_run(due, request, order)));
                }
            }
        }
    }

    /// Returns the trigger if this host should claim it now. Records the request as missed if no host will.
    async fn evaluate(&self, request: &OpenStart) -> Option<DueTrigger> {
        let name = JobName::new(request.job.as_str()).ok()?;
        if (request.at - self.ctx.clock.now()).to_std().unwrap_or_default() > LEAD {
            return None;
        }
        let jobs = self.jobs.current();
        let job = jobs.find(&name).map(Arc::as_ref);
        if let Some(reason) = self.why_missed(request, job) {
            self.record_missed(request, &name, job, reason).await;
            return None;
        }
        let job = jobs.enabled(&name)?;
        let may_claim = request.host.as_ref().is_none_or(|host| *host == self.ctx.host.name)
            && !self.ctx.is_stopping()
            && self.admission.can_spawn()
            && self.membership.may_take(job)
            && accepts_parameters(job, &request.manual);
        // A manual trigger has no splay, so subtract what `DueTrigger` will add.
        may_claim.then(|| DueTrigger { job: job.clone(), scheduled_at: request.at - job.start_delay })
    }

    fn why_missed(&self, request: &OpenStart, job: Option<&Job>) -> Option<MissedReason> {
        let cause = Cause::of_request(&request.manual);
        let wait = job.map(|job| WaitPolicy::of(job).wait(cause));
        // Only the leader expires the requests for a job that it does not have.
        let unknown_job_deadline = if cause == Cause::Rerun { OWED_WAIT } else { UNKNOWN_JOB_DEADLINE };
        let deadline =
            wait.map(|wait| wait.for_host).or_else(|| self.membership.is_leader().then_some(unknown_job_deadline))?;
        let deadline = TimeDelta::from_std(deadline).unwrap_or(TimeDelta::MAX);
        if !self.ctx.clock.is_untrusted() && self.ctx.clock.now() - request.at > deadline {
            let is_accepted = job.is_none_or(|job| accepts_parameters(job, &request.manual));
            return Some(if is_accepted { MissedReason::StartDeadline } else { MissedReason::Parameters });
        }
        let (job, host) = (job?, request.host.as_ref().filter(|host| **host == self.ctx.host.name)?);
        let has_daemon = self.membership.live().iter().any(|peer| peer.host.name == *host && peer.host.may_run(job));
        (!has_daemon && !wait?.is_owed).then_some(MissedReason::NoHost)
    }

    /// Waits until the request is due and it is its turn to be claimed; `None` if it is given up. Cancel safe.
    async fn admit(
        &self,
        due: &DueTrigger,
        request: &OpenStart,
        previous: Option<oneshot::Receiver<()>>,
    ) -> Option<Admitted> {
        if !self.admission.until_due(due, due.time_until_due(self.ctx.clock.now())).await {
            return None;
        }
        if request.host.is_none() && !self.choice.is_urgent(request.at + due.job.start_deadline / 2) {
            let trigger = request.trigger(&due.job.name, request.target(Some(&due.job)));
            let delay = self.choice.delay(&due.job, &trigger, 1).await;
            if !delay.is_zero() {
                tokio::time::sleep(delay).await;
            }
        }
        let patience = tokio::time::sleep(FULL_HOST_DELAY);
        if let Some(previous) = previous {
            previous.await.ok();
        }
        tokio::select! {
            biased;
            admitted = self.admission.admit(due) => admitted,
            () = patience => Some(Admitted::LockHeld),
        }
    }

    async fn claim_and_run(self: Arc<Self>, mut due: DueTrigger, request: OpenStart, order: ClaimOrder) {
        let admitted = tokio::select! {
            biased;
            // The next version finds the open request.
            () = self.ctx.handover.quiescing() => None,
            admitted = self.admit(&due, &request, order.previous) => admitted,
        };
        let Some(admitted) = admitted else { return };
        let trigger = request.trigger(&due.job.name, request.target(Some(&due.job)));
        let when_held = when_held(&due.job, Cause::of_request(&request.manual));
        let claim = Claim { when_held, ..new_claim(&self.ctx, &due.job, trigger, TriggerKind::Manual) };
        let mut pending = self.claimer.begin(claim);
        let ClaimOutcome::Answered(answer) = self.claimer.send_until_answered(&mut pending, &mut due).await else {
            return;
        };
        drop(order.done);
        match answer {
            Claimed::Granted(_) | Claimed::Held { .. } => {
                events::run_requested(label(&pending.claim), &request.by, request.reason.as_deref());
            }
            Claimed::AlreadyClaimed { .. } => {}
            Claimed::Paused => {
                return self.record_missed(&request, &due.job.name, Some(&due.job), MissedReason::Paused).await;
            }
            Claimed::TooEarly { .. } | Claimed::TooLate | Claimed::Forgotten | Claimed::Settled => return,
            Claimed::Drained | Claimed::Restored => return,
        }
        let close = self.close_request(request.request);
        let Some((mut assignment, grant)) = self.claimer.handle_answer(&due, &pending.claim, answer).await else {
            return close.await;
        };
        if self.executor.verify(&assignment, &grant, pending.token_floor).await {
            assignment.manual = request.manual;
            tokio::join!(self.executor.run(assignment.without_wait(), grant, admitted, GrantedTo::Claim), close);
        }
    }

    /// If this fails, the next host to claim the trigger finds its run and closes the request.
    async fn close_request(&self, request: Uuid) {
        self.db
            .health
            .on_error(self.db.store.answer_request(request, self.ctx.instance, RequestOutcome::Claimed).await);
    }

    async fn record_missed(&self, request: &OpenStart, name: &JobName, job: Option<&Job>, reason: MissedReason) {
        let missed = MissedStart {
            request: request.request,
            trigger: request.trigger(name, request.target(job)),
            run: RunId::generate(),
            reason,
            resource: request.resource(name, job),
            start_deadline: job.map_or(UNKNOWN_JOB_DEADLINE, |job| job.start_deadline),
        };
        // False means that another host was faster, and reports it.
        if self.db.health.on_error(self.db.store.miss_start(&missed, self.ctx.instance).await) != Some(true) {
            return;
        }
        let MissedStart { trigger, run, resource, .. } = &missed;
        events::run_missed(RunLabel { trigger, run: *run, attempt: 1, lock: resource, token: None }, reason.as_str());
        if let Some(job) = self.jobs.current().enabled(name) {
            let reason = Some(reason.as_str().to_owned());
            let event = NotificationEvent::Ended { trigger: trigger.clone(), state: RunState::Missed, reason };
            self.notifier.notify_detected_failure(job, &trigger.target, event);
        }
    }
}
