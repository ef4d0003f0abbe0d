//! Triggers by hand: each is claimed as a trigger of the schedule is, by whoever comes first. [`requests`](super::requests)
//! hears of them.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use chrono::TimeDelta;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use uuid::Uuid;

use super::Shared;
use super::pursuit::{Pursued, Pursuit};
use super::queue::Due;
use crate::events::{self, RunLabel};
use crate::job::{Job, JobName, judge_parameters};
use crate::store::{Claim, Claimed, MissedStart, OpenStart};
use crate::trigger::{MissedReason, Particulars, RequestOutcome, RunId, RunState, TriggerKind};

/// How long before its instant a request is waited for by a task of its own: longer than the time between two looks.
const AHEAD: Duration = Duration::from_secs(3);

/// How long a request of a job that is in no schedule any more is kept for a host that has it.
const NOBODYS: Duration = Duration::from_secs(3_600);

/// What this host is claiming, by request.
type Claiming = HashMap<Uuid, JoinHandle<()>>;

/// Claims triggers by hand until it is dropped; `heard` has those that no host has answered.
///
/// # Cancel safety
/// Safe: claims that were begun are tasks of their own.
pub(super) async fn start_on(shared: &Arc<Shared>, mut heard: watch::Receiver<Vec<OpenStart>>) {
    let mut claiming = Claiming::new();
    // An error means that nobody looks any more: the daemon ends.
    while heard.changed().await.is_ok() {
        shared.wait_until_firm().await;
        let _round = shared.runner.handover.round().await;
        claiming.retain(|_, task| !task.is_finished());
        let open = heard.borrow_and_update().clone();
        for start in open {
            consider(shared, &mut claiming, start).await;
        }
    }
    std::future::pending().await
}

async fn consider(shared: &Arc<Shared>, claiming: &mut Claiming, open: OpenStart) {
    let Ok(name) = JobName::new(open.job.as_str()) else { return };
    let early = (open.at - shared.clock.now()).to_std().unwrap_or_default();
    if early > AHEAD || claiming.contains_key(&open.request) {
        return;
    }
    let plan = shared.plan();
    let known = plan.find(&name);
    if shared.is_too_late(&open, known.map(Arc::as_ref)) {
        let admits = known.is_none_or(|job| admits(job, &open.particulars));
        let reason = if admits { MissedReason::StartDeadline } else { MissedReason::Parameters };
        return shared.miss(&open, &name, known.map(Arc::as_ref), reason).await;
    }
    if known.is_some_and(|job| shared.is_stranded(&open, job)) {
        return shared.miss(&open, &name, known.map(Arc::as_ref), MissedReason::NoHost).await;
    }
    let is_meant = open.host.as_ref().is_none_or(|host| *host == shared.site.host);
    let may_start = !shared.is_stopping() && !shared.is_drained() && shared.runner.exhaustion.remaining().is_zero();
    let Some(job) = plan
        .get(&name)
        .filter(|job| is_meant && may_start && shared.site.may_run(job) && admits(job, &open.particulars))
    else {
        return;
    };
    // Of the schedule's instants it would have started that much later; what is asked for has no splay.
    let due = Due { job: job.clone(), at: open.at - job.start_delay };
    let (request, claimer) = (open.request, shared.clone());
    claiming.insert(request, shared.tasks.spawn(async move { claimer.claim_by_hand(due, open).await }));
}

impl Shared {
    /// Whether nobody is to claim it any more. Nobody's time is over by a clock that is not believed. A job that is
    /// in no schedule here is another's to judge, unless nobody else may have it.
    fn is_too_late(&self, open: &OpenStart, job: Option<&Job>) -> bool {
        let waits = match job {
            Some(job) => job.start_deadline,
            None if self.is_first() => NOBODYS,
            None => return false,
        };
        let waits = TimeDelta::from_std(waits).unwrap_or(TimeDelta::MAX);
        !self.clock.is_doubted() && self.clock.now() - open.at > waits
    }

    /// Whether it is meant for this host, where no daemon may run its job: nobody will.
    fn is_stranded(&self, open: &OpenStart, job: &Job) -> bool {
        let Some(host) = open.host.as_ref().filter(|host| **host == self.site.host) else { return false };
        !self.live().iter().any(|peer| peer.site.host == *host && peer.site.may_run(job))
    }

    /// Claims a trigger by hand, if there is room here before another host has it, and runs it. Whatever is not
    /// answered here leaves the request open, for the next look or another host's.
    async fn claim_by_hand(self: Arc<Self>, mut due: Due, open: OpenStart) {
        let early = (open.at - self.clock.now()).to_std().unwrap_or_default();
        let room = async { if self.until_due(&due, early).await { self.find_room(&due).await } else { None } };
        let room = tokio::select! {
            biased;
            // The next version finds the request.
            () = self.runner.handover.quiet() => None,
            room = room => room,
        };
        let Some(room) = room else { return };
        let trigger = open.trigger(&due.job.name, self.site.target(&due.job));
        let claim = Claim { trigger, kind: TriggerKind::Manual, ..self.new_claim(&due) };
        let mut pursuit = Pursuit::new(claim, self.tokens.highest());
        let Pursued::Answered(answer) = pursuit.pursue(&self, &mut due).await else { return };
        match answer {
            Claimed::Paused => return self.miss(&open, &due.job.name, Some(&due.job), MissedReason::Paused).await,
            Claimed::TooEarly { .. }
            | Claimed::TooLate
            | Claimed::Forgotten
            | Claimed::Settled
            | Claimed::Drained
            | Claimed::Restored => {
                return;
            }
            Claimed::AlreadyClaimed { .. } => {}
            Claimed::Granted(_) | Claimed::Held { .. } => {
                events::run_requested(label(&pursuit.claim), &open.by, open.reason.as_deref());
            }
        }
        let answered = self.answer_start(open.request);
        let before = pursuit.before;
        let Some((mut assignment, grant)) = self.heed(&due, pursuit.claim, answer) else { return answered.await };
        if !self.admits(&assignment, &grant, before).await {
            return;
        }
        assignment.particulars = open.particulars;
        let run = self.run_in(room, assignment, grant);
        // The run waits for no answer.
        tokio::join!(run, answered);
    }

    /// Closes a request whose trigger has a run. One that stays open is closed by whoever claims in vain.
    async fn answer_start(&self, request: Uuid) {
        if let Err(error) = self.store.answer_request(request, self.instance, RequestOutcome::Claimed).await {
            self.health.failed(&error);
        }
    }

    /// Records a trigger by hand as missed, and says so, unless another host was faster.
    async fn miss(&self, open: &OpenStart, name: &JobName, job: Option<&Job>, reason: MissedReason) {
        let missed = MissedStart {
            request: open.request,
            trigger: open.trigger(name, open.target(job)),
            run: RunId::generate(),
            reason,
            resource: open.resource(name, job),
            start_deadline: job.map_or(NOBODYS, |job| job.start_deadline),
        };
        match self.store.miss_start(&missed, self.instance).await {
            Ok(true) => self.say_missed(&missed),
            Ok(false) => {}
            Err(error) => self.health.failed(&error),
        }
    }

    fn say_missed(&self, missed: &MissedStart) {
        let MissedStart { trigger, run, resource, reason, .. } = missed;
        let label = RunLabel { trigger, run: *run, attempt: 1, lock: resource, token: None };
        events::run_missed(label, reason.as_str());
        self.notice(trigger, RunState::Missed, reason.as_str());
    }
}

/// Whether a host with this definition of a job can run it so; another may have a newer one.
pub(super) fn admits(job: &Job, particulars: &Particulars) -> bool {
    judge_parameters(&job.parameters, &particulars.parameters).is_ok()
}

fn label(claim: &Claim) -> RunLabel<'_> {
    RunLabel {
        trigger: &claim.trigger,
        run: claim.run,
        attempt: claim.attempt,
        lock: &claim.claimant.resource,
        token: None,
    }
}
