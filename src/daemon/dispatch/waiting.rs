//! Takes runs that wait in the database: blocked and requeued runs, catch-up runs, reruns and downstream jobs.
//!
//! Each poll also confirms the place in its lock's queue of every run that this host could start if it had the lock.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use futures_util::future::join_all;

use super::admission::{Admission, Admitted};
use super::blocked::BlockedRuns;
use super::claim::{assignment, new_claim};
use super::executor::Execute;
use super::host_choice::HostChoice;
use crate::clock::BootInstant;
use crate::daemon::context::Context;
use crate::daemon::database::Database;
use crate::daemon::jobs::{JobRegistry, ZoneRules, accepts_parameters};
use crate::daemon::membership::Membership;
use crate::daemon::slots::{RunSlots, Slot};
use crate::job::{JobName, Overlap, TypedJob};
use crate::lock::FencingToken;
use crate::run::{Assignment, GrantedTo, StopLevel, TypedAssignment};
use crate::store::queues::{Place, Turn};
use crate::store::{BlockedOutcome, Cancel, Claim, Grant, StoreError, Taken, WaitingRun};
use crate::trigger::{Origin, RunId};

/// The polling interval while this host expects a change. Otherwise it polls when woken: by the request poller, each
/// second while any run waits, and by a run that ends here meanwhile, and by the release of a lock that it waits for.
const INTERVAL: Duration = Duration::from_secs(1);

/// How long a poll relies on one reading of the held locks.
const HELD_LIFETIME: Duration = Duration::from_millis(200);

/// Allows for the error in this host's estimate of the database clock.
const CLOCK_ERROR: TimeDelta = TimeDelta::seconds(1);

pub(crate) struct WaitingRuns {
    pub ctx: Arc<Context>,
    pub db: Arc<Database>,
    pub jobs: Arc<JobRegistry>,
    pub zones: Arc<ZoneRules>,
    pub membership: Arc<Membership>,
    pub slots: Arc<RunSlots>,
    pub admission: Arc<Admission>,
    pub blocked: Arc<BlockedRuns>,
    pub executor: Arc<dyn Execute>,
    pub choice: Arc<HostChoice>,
    /// Receives the number of waiting runs at each poll.
    pub waiting_runs: Arc<AtomicUsize>,
}

#[derive(Default)]
struct PollState {
    /// Attempts that may have been granted without an answer. Each keeps its slot and is repeated with the same owner.
    in_doubt: Vec<Attempt>,
    /// A place in the queue for slots, kept across polls so that new triggers cannot starve waiting runs.
    queued: Option<Pin<Box<dyn Future<Output = Slot> + Send>>>,
    /// A slot for the next attempt of this poll.
    spare: Option<Slot>,
    /// The runs that the last poll left in the queue of a lock.
    places: Vec<Place>,
    /// The listed runs for which the database has seen a held lock. Only an attempt tells it that.
    seen_blocked: HashSet<RunId>,
    /// Since when this host has left each listed run to hosts that the job prefers, and how many lock slots were held.
    yielding: HashMap<RunId, (BootInstant, usize)>,
    /// The jobs of the listed runs.
    listed: BTreeSet<JobName>,
    /// How many slots of their locks were held, and when. Read only if the poll needs it.
    held: Option<(BootInstant, HashMap<JobName, usize>)>,
}

struct Attempt {
    waiting: WaitingRun,
    job: Arc<TypedJob>,
    claim: Claim,
    /// `None` on a full host, if the attempt only puts the run into the queue of its held lock.
    slot: Option<Slot>,
    token_floor: FencingToken,
    first_sent: BootInstant,
    /// An unanswered call may still be in flight, so a later error settles nothing.
    is_in_doubt: bool,
}

impl WaitingRuns {
    /// Polls until the daemon stops and no attempt is in doubt. Not cancel safe: a run may have been granted.
    pub(crate) async fn run(self: Arc<Self>) {
        let mut state = PollState::default();
        loop {
            let level = self.ctx.stop_level();
            if level != StopLevel::No {
                // There is no point in waiting for an answer about a lock that has expired.
                state.in_doubt.retain(|it| BootInstant::now().since(it.first_sent) < it.claim.claimant.ttl.get());
                if level >= StopLevel::Terminate || state.in_doubt.is_empty() {
                    return;
                }
            }
            if self.ctx.is_quiescing() && state.in_doubt.is_empty() {
                if self.ctx.handover.pause().await {
                    return;
                }
                continue;
            }
            let began = BootInstant::now();
            let has_failed = self.db.health.observe(self.poll(&mut state).await).is_none();
            let (has_places, took) = (!state.places.is_empty(), BootInstant::now().since(began));
            let expects_change = has_failed || !state.in_doubt.is_empty() || has_places || !self.blocked.is_empty();
            state.spare = None;
            tokio::select! {
                Some(slot) = async { Some(state.queued.as_mut()?.await) } => {
                    (state.spare, state.queued) = (Some(slot), None);
                }
                () = tokio::time::sleep(INTERVAL), if expects_change => {}
                () = self.until_released(took), if has_places => {}
                () = self.ctx.wakeups.waiting_runs.notified() => {}
                () = self.ctx.handover.quiescing(), if state.in_doubt.is_empty() => {}
                () = self.ctx.stop_level_reached(|new| new != level) => {}
            }
        }
    }

    /// Releases are not reported by lock, so the pause keeps the polls that they cause to a third of the time.
    async fn until_released(&self, poll_duration: Duration) {
        tokio::join!(self.db.extensions().queues().released(), tokio::time::sleep(poll_duration * 2));
    }

    async fn keep_places(&self, places: &[Place]) -> Result<(), StoreError> {
        if places.is_empty() {
            return Ok(());
        }
        self.db.extensions().queues().keep_places(places).await.or_else(|error| match error {
            StoreError::Busy { .. } => Ok(()),
            error => Err(error),
        })
    }

    async fn poll(&self, state: &mut PollState) -> Result<(), StoreError> {
        let earlier_places = std::mem::take(&mut state.places);
        // These come first and regardless of the list: a run that was granted to this host is no longer listed.
        let mut result = Ok(());
        for attempt in std::mem::take(&mut state.in_doubt) {
            result = self.send(attempt, &mut state.in_doubt, &mut None).await.map(drop).and(result);
        }
        result?;
        if self.is_winding_down() || !self.db.restore.may_claim() {
            return Ok(());
        }
        let waiting = self.db.store.waiting(&self.ctx.host.name).await?;
        self.waiting_runs.store(waiting.len(), Ordering::Relaxed);
        (state.listed, state.held) = (waiting.iter().map(|it| it.trigger.job.clone()).collect(), None);
        self.admission.set_waiting_jobs(state.listed.clone());
        state.seen_blocked = waiting.iter().map(|it| it.run).filter(|run| state.seen_blocked.contains(run)).collect();
        state.yielding.retain(|run, _| waiting.iter().any(|it| it.run == *run));
        self.blocked.log_ended(&self.db, &self.ctx.host.name, &waiting).await?;
        self.cancel_obsolete(&waiting).await?;
        if self.membership.is_drained() || !self.admission.can_spawn() {
            return Ok(());
        }
        let (mut result, mut places, mut full_locks) = (Ok(()), Vec::new(), HashSet::new());
        let mut confirm_at = BootInstant::now() + INTERVAL / 2;
        for run in waiting.into_iter().take_while(|_| !self.is_winding_down()) {
            // The places must not lapse during a long poll.
            if confirm_at.has_passed() {
                self.keep_places(&earlier_places).await?;
                confirm_at = BootInstant::now() + INTERVAL;
            }
            let id = run.run;
            let Some(attempt) = self.prepare(run, state).await else {
                state.yielding.remove(&id);
                continue;
            };
            let Attempt { claim, job, .. } = &attempt;
            let place = Place { run: claim.run, lock: claim.claimant.resource.clone(), slots: job.lock_limit() };
            if self.yields(&attempt, state).await {
                places.extend(state.seen_blocked.contains(&place.run).then_some(place));
                state.spare = attempt.slot;
                continue;
            }
            // An attempt of a replacing run also requests the cancellation of the holder.
            let needs_attempt = !state.seen_blocked.contains(&place.run) || matches!(job.overlap, Overlap::Replace(_));
            let is_only_kept = attempt.slot.is_none() && state.seen_blocked.contains(&place.run);
            if is_only_kept || full_locks.contains(&(place.lock.clone(), place.slots)) && !needs_attempt {
                state.spare = attempt.slot;
                places.push(place);
                continue;
            }
            let may_reserve = attempt.slot.is_some() || is_exclusive(job);
            let turn = self.send(attempt, &mut state.in_doubt, &mut state.spare).await;
            if matches!(turn, Ok(Turn::Full | Turn::Behind | Turn::Granted(_))) {
                state.seen_blocked.insert(place.run);
                state.yielding.remove(&place.run);
            }
            match turn {
                // This host could not start the run, so it must not reserve the lock for it.
                Ok(_) if !may_reserve => {}
                Ok(Turn::Full) => {
                    full_locks.insert((place.lock.clone(), place.slots));
                    places.push(place);
                }
                Ok(Turn::Behind) | Err(StoreError::Busy { .. }) => places.push(place),
                Ok(Turn::Granted(_) | Turn::Absent) => {}
                // One error may concern only its run; a second one points to the database.
                Err(error) if result.is_err() => return Err(error),
                Err(error) => result = Err(error),
            }
        }
        // A trigger must not wait for the spare slot during the next call.
        (state.places, state.spare) = (places, None);
        self.keep_places(&state.places).await.and(result)
    }

    /// Whether this host still leaves a run to others. While the run keeps its place in the queue of a held lock, the
    /// time starts anew.
    async fn yields(&self, Attempt { waiting, job, .. }: &Attempt, state: &mut PollState) -> bool {
        if !HostChoice::applies(job, waiting.attempt) {
            return false;
        }
        let (now, held) = (BootInstant::now(), self.held_slots(job, state).await);
        if job.lock_limit() == 1 && held > 0 {
            state.yielding.remove(&waiting.run);
            // The first attempt puts the run into the queue, and those of a replacing run cancel the holder.
            return state.seen_blocked.contains(&waiting.run)
                && !matches!(job.overlap, Overlap::Replace(_))
                && !self.choice.is_urgent(waiting.wait_until);
        }
        let delay = self.choice.delay(job, &waiting.trigger, waiting.attempt).await;
        let (since, held_then) = state.yielding.entry(waiting.run).or_insert((now, held));
        // Only an attempt shows whether a lock with slots is full, so the others may have had no chance until this release.
        if held < *held_then {
            (*since, *held_then) = (now, held);
        }
        now.since(*since) < delay && !self.choice.is_urgent(waiting.wait_until)
    }

    /// Asks for all listed jobs at once, because the poll considers their runs one after another.
    async fn held_slots(&self, job: &TypedJob, state: &mut PollState) -> usize {
        if state.held.as_ref().is_none_or(|(read_at, _)| (*read_at + HELD_LIFETIME).has_passed()) {
            let jobs = self.jobs.current();
            let listed = Vec::from_iter(state.listed.iter().filter_map(|name| jobs.enabled(name)));
            let answers = join_all(listed.iter().map(|job| self.admission.held_slots(job))).await;
            let held = listed.iter().zip(answers).map(|(job, count)| (job.name.clone(), count));
            state.held = Some((BootInstant::now(), held.collect()));
        }
        state.held.as_ref().and_then(|(_, held)| held.get(&job.name).copied()).unwrap_or(0)
    }

    fn is_winding_down(&self) -> bool {
        self.ctx.is_stopping() || self.ctx.is_quiescing()
    }

    /// Returns an attempt if the run has not expired, this host may run its job, and a slot is free or the lock is
    /// held. For a held lock on a full host, it does so only once unless the run is exclusive.
    async fn prepare(&self, waiting: WaitingRun, state: &mut PollState) -> Option<Attempt> {
        if waiting.wait_until <= self.ctx.clock.now() {
            // Until recovery ends it, it keeps the job's next trigger from waiting.
            self.ctx.wakeups.expired_run.notify_one();
            return None;
        }
        let may_run = |job: &&Arc<TypedJob>| {
            self.jobs.why_obsolete(&waiting).is_none()
                && self.ctx.host.may_run(job)
                && (waiting.trigger.origin == Origin::schedule() || accepts_parameters(job, &waiting.particulars))
        };
        let job = self.jobs.current().enabled(&waiting.trigger.job).filter(may_run).cloned()?;
        // A grant could not be used, and would keep the offline run from getting its lock.
        if self.executor.awaits_adoption(&job.resource_on(&self.ctx.host.name)) {
            return None;
        }
        let slot = state.spare.take().or_else(|| self.slots.try_acquire());
        if slot.is_none() {
            let place = self.slots.enqueue();
            state.queued.get_or_insert_with(|| Box::pin(place));
            if state.seen_blocked.contains(&waiting.run) && !is_exclusive(&job)
                || self.held_slots(&job, state).await == 0
            {
                return None;
            }
        }
        let claim = new_claim(&self.ctx, &job, waiting.trigger.clone(), waiting.kind);
        let claim = Claim { run: waiting.run, attempt: waiting.attempt, ..claim };
        let (token_floor, first_sent) = (self.db.restore.highest_token(), BootInstant::now());
        Some(Attempt { waiting, job, claim, slot, token_floor, first_sent, is_in_doubt: false })
    }

    /// Tries to take a run. An unanswered attempt goes to `in_doubt`. The slot of a refused one goes to `spare`, so that
    /// the runs behind it do not lose their place in the queue.
    async fn send(
        &self,
        mut attempt: Attempt,
        in_doubt: &mut Vec<Attempt>,
        spare: &mut Option<Slot>,
    ) -> Result<Turn, StoreError> {
        attempt.claim.claimant.expected_now = self.ctx.clock.expected();
        let Attempt { claim, job, .. } = &attempt;
        let result = match self.db.store.take_slot(claim.run, &claim.claimant, job.requested_slots()).await {
            Ok((Taken::Granted(grant), turn, earlier)) => {
                if let Turn::Granted(slot) = &turn {
                    attempt.claim.claimant.resource = slot.clone();
                }
                self.start(attempt, grant, earlier.queued_at);
                return Ok(turn);
            }
            Err(error) if attempt.is_in_doubt || error.may_have_committed() => {
                in_doubt.push(Attempt { is_in_doubt: true, ..attempt });
                return Err(error);
            }
            // The run waited to replace another, and a newer trigger has overtaken it.
            Ok((Taken::Skipped(reason, holder), ..)) => {
                self.blocked.log(&self.db, claim, job, Some(&holder), BlockedOutcome::Skipped(reason)).await;
                Ok(Turn::Absent)
            }
            // The run was waiting for a host, and this is the first attempt to find its lock held.
            Ok((Taken::Held(holder), turn, earlier)) if !earlier.has_blocker => {
                let waits = BlockedOutcome::Waiting { until: attempt.waiting.wait_until };
                self.blocked.log(&self.db, claim, job, Some(&holder), waits).await;
                Ok(turn)
            }
            Ok((Taken::Held(_) | Taken::NotNow | Taken::Gone, turn, _)) => Ok(turn),
            Err(error) => Err(error),
        };
        *spare = attempt.slot;
        result
    }

    fn start(
        &self,
        Attempt { waiting, job, claim, slot, token_floor, .. }: Attempt,
        grant: Grant,
        queued_at: Option<DateTime<Utc>>,
    ) {
        self.blocked.forget(claim.run);
        let WaitingRun { retries, particulars, .. } = waiting;
        let assignment = Assignment { retries, particulars, ..assignment(&self.ctx, &self.jobs, &job, &claim) };
        let executor = self.executor.clone();
        self.ctx.tasks.spawn(async move {
            if executor.verify(&assignment, &grant, token_floor).await {
                let admitted = slot.map_or(Admitted::LockHeld, Admitted::WithSlot);
                executor
                    .run(TypedAssignment::new(assignment, &job), grant, admitted, GrantedTo::Waiter(queued_at))
                    .await;
            }
        });
    }

    /// Cancels obsolete runs, which would otherwise block newer triggers from waiting. While hosts disagree about a job,
    /// its runs are left to the hosts whose definition still wants them.
    async fn cancel_obsolete(&self, waiting: &[WaitingRun]) -> Result<(), StoreError> {
        for run in waiting.iter().filter(|run| self.jobs.why_obsolete(run).is_some()) {
            let (jobs, name) = (self.jobs.current(), &run.trigger.job);
            let (Some(job), Some(digest)) = (jobs.enabled(name), jobs.digest_of(name)) else { continue };
            // A run scheduled since this host loaded the job comes from another definition, even if the database does not
            // show one: its host may not have registered it yet, or may look dead after an outage.
            if run.trigger.scheduled_at > self.jobs.history(name).since + CLOCK_ERROR {
                continue;
            }
            // Another host may have scheduled the run by time zone rules that this one has not read yet.
            if self.zones.has_final_triggers(job, run.trigger.scheduled_at).await
                && self.db.store.all_hosts_have(name, digest).await?
                && Arc::ptr_eq(&jobs, &self.jobs.current())
                && let Some(why) = self.jobs.why_obsolete(run)
            {
                let cancel = Cancel { by: self.ctx.host.name.to_string(), reason: Some(why.to_owned()) };
                self.db.store.request_cancel(run.run, &cancel).await?;
            }
        }
        Ok(())
    }
}

/// A full host keeps the place of such a run while its lock is held. The holders may be what fills the host, and each
/// one that ends would otherwise be followed by another.
fn is_exclusive(job: &TypedJob) -> bool {
    job.lock_limit() < job.lock_slots()
}
