//! Takes runs that wait in the database: blocked and requeued runs, catch-up runs, reruns and downstream jobs.
//!
//! Each poll takes the runs that [`decide`] allows to start, and asks recovery to store any other decision. It also
//! confirms the places of the first few runs in each lock's queue that this host could start if it had the lock.

mod attempts;

use std::collections::{BTreeSet, HashMap, HashSet};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::future::join_all;

use self::attempts::Attempt;
use super::admission::Admission;
use super::blocked::BlockedRuns;
use super::executor::Execute;
use super::host_choice::HostChoice;
use super::pending_results::PendingResults;
use super::queue_heads::{QueueHeads, Survey};
use crate::clock::BootInstant;
use crate::daemon::context::Context;
use crate::daemon::database::Database;
use crate::daemon::jobs::{JobRegistry, JobSet};
use crate::daemon::membership::Membership;
use crate::daemon::slots::{RunSlots, Slot};
use crate::job::{Job, JobName, Overlap};
use crate::lock::Resource;
use crate::run::StopLevel;
use crate::store::StoreError;
use crate::store::queues::{Place, Turn, confirmed_places};
use crate::trigger::waiting::{Decision, HoldCause, WaitFacts, decide};
use crate::trigger::{RunId, TriggerKind};

/// The polling interval while this host expects a change. Otherwise it polls when woken: by the request poller, each
/// second while any run waits, and by a run that ends here meanwhile, and by the release of a lock that it waits for.
const INTERVAL: Duration = Duration::from_secs(1);

/// The shortest time between two counts of all waiting runs. It is below [`INTERVAL`], so that each regular poll may count.
const COUNT_INTERVAL: Duration = Duration::from_millis(500);

/// How long a poll relies on one reading of the held locks.
const HELD_LIFETIME: Duration = Duration::from_millis(200);

pub(crate) struct WaitingRuns {
    pub ctx: Arc<Context>,
    pub db: Arc<Database>,
    pub jobs: Arc<JobRegistry>,
    pub membership: Arc<Membership>,
    pub slots: Arc<RunSlots>,
    pub admission: Arc<Admission>,
    pub blocked: Arc<BlockedRuns>,
    pub executor: Arc<dyn Execute>,
    pub choice: Arc<HostChoice>,
    pub results: Arc<PendingResults>,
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
    heads: QueueHeads,
    /// When all waiting runs were last counted.
    counted_at: Option<BootInstant>,
    /// The runs whose places the last poll confirmed.
    places: Vec<Place>,
    /// The listed runs for which the database has seen a held lock. Only an attempt tells it that.
    seen_blocked: HashSet<RunId>,
    /// Since when this host has left each listed run to hosts that the job prefers, and how many lock slots were held.
    yielding: HashMap<RunId, (BootInstant, usize)>,
    /// The listed runs whose free lock went to an HTTP client or a command while this host left them to others.
    passed: HashSet<RunId>,
    /// The jobs of the listed runs.
    listed: BTreeSet<JobName>,
    /// Those of them that have a waiting retry, which blocks their perishable runs.
    retrying: BTreeSet<JobName>,
    /// How many slots of their locks were held, and when. Read only if the poll needs it.
    held: Option<(BootInstant, HashMap<Resource, usize>)>,
}

impl PollState {
    /// Adds this host's own grant to the reading, for the runs behind it.
    fn count_as_held(&mut self, lock: &Resource) {
        if let Some((_, held)) = &mut self.held {
            *held.entry(lock.clone()).or_default() += 1;
        }
    }
}

/// What one poll has learned about the locks so far.
#[derive(Default)]
struct Round {
    places: Vec<Place>,
    /// For each lock, how many of those runs are ready and so reserve it.
    reserving: HashMap<Resource, usize>,
    /// The locks that admit no run with this limit.
    full_locks: HashSet<(Resource, u32)>,
}

impl Round {
    fn keep(&mut self, place: Place, is_ready: bool) {
        *self.reserving.entry(place.lock.clone()).or_default() += usize::from(is_ready);
        self.places.push(place);
    }

    /// Whether the runs so far reserve every slot of the lock, so that a later one can neither get it nor be passed.
    fn has_enough(&self, lock: &Resource, job: &Job) -> bool {
        self.reserving.get(lock).is_some_and(|count| *count >= confirmed_places(job.lock_slots()))
    }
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
            let awaits_results = self.db.health.delays_results_since().is_some();
            let expects_change =
                has_failed || awaits_results || !state.in_doubt.is_empty() || has_places || !self.blocked.is_empty();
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
        tokio::join!(self.db.store.until_released(), tokio::time::sleep(poll_duration * 2));
    }

    async fn keep_places(&self, places: &[Place]) -> Result<(), StoreError> {
        if places.is_empty() {
            return Ok(());
        }
        self.db.store.keep_places(places).await.or_else(|error| match error {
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
        let jobs = self.jobs.current();
        let scope = state.heads.scope(&self.ctx.host.name, &jobs);
        let listed = self.db.store.wait_facts(scope).await?;
        let mut survey = state.heads.begin(scope, &jobs);
        let ids: HashSet<RunId> = listed.iter().map(|run| run.run).collect();
        state.seen_blocked.retain(|run| ids.contains(run));
        state.yielding.retain(|run, _| ids.contains(run));
        state.passed.retain(|run| ids.contains(run));
        let own = Vec::from_iter(listed.iter().filter(|run| run.is_for(&self.ctx.host.name)));
        (state.listed, state.held) = (own.iter().map(|run| run.trigger.job.clone()).collect(), None);
        let retries = own.iter().filter(|run| run.kind == TriggerKind::Retry && !run.is_held && !run.has_expired());
        state.retrying = retries.map(|run| run.trigger.job.clone()).collect();
        self.admission.set_waiting_jobs(state.listed.clone());
        if !survey.is_truncated(&listed) {
            self.waiting_runs.store(own.iter().filter(|run| run.is_next()).count(), Ordering::Relaxed);
        }
        let runs = Vec::from_iter(listed.iter().map(|run| (run, self.startable(&jobs, run, survey.is_full()))));
        let mut result = Ok(());
        if !self.membership.is_drained() && self.admission.can_spawn() {
            result = self.take_in_order(runs, &earlier_places, &mut survey, state).await;
            if state.heads.end(&survey) && result.is_ok() && !self.is_winding_down() {
                self.ctx.wakeups.waiting_runs.notify_one();
            }
        }
        result?;
        if survey.is_truncated(&listed) || self.blocked.has_others_than(&ids) {
            self.count_unlisted(&own, state).await?;
        }
        Ok(())
    }

    /// Returns the job if this host may try to take the run. Requests any decision that has to be stored.
    fn startable(&self, jobs: &JobSet, run: &WaitFacts, is_full_list: bool) -> Option<Arc<Job>> {
        let (decision, requests) = (decide(run, self.jobs.definition(jobs, run), None), &self.ctx.wakeups.decisions);
        let is_downstream = || jobs.enabled(&run.trigger.job).is_some_and(|job| !job.after.is_empty());
        match decision {
            // Until its wait has ended, it keeps the job's next trigger from waiting.
            Decision::Hold(HoldCause::Deadline, _) => requests.request_expired(),
            _ if decision.needs_write() => requests.request(&run.trigger.job),
            // A host that has declined the trigger watches whether any other is left.
            _ if run.declined_by.iter().any(|host| host == self.ctx.host.name.as_str()) => {
                requests.request(&run.trigger.job);
            }
            // Only all runs of the job show whether too many are waiting behind this one, which may be a retry.
            _ if is_full_list && run.is_owed && is_downstream() => requests.request(&run.trigger.job),
            _ => {}
        }
        let host = &self.ctx.host;
        let job = jobs.enabled(&run.trigger.job).filter(|_| decision == Decision::Start && run.is_for(&host.name))?;
        (host.may_run(job) && run.has_valid_parameters(job)).then(|| job.clone())
    }

    /// Keeps the number of waiting runs, and the log of their ends, up to date although the list omits some.
    async fn count_unlisted(&self, listed: &[&WaitFacts], state: &mut PollState) -> Result<(), StoreError> {
        if state.counted_at.is_some_and(|at| !(at + COUNT_INTERVAL).has_passed()) {
            return Ok(());
        }
        state.counted_at = Some(BootInstant::now());
        let all = self.db.store.waiting_ids(&self.ctx.host.name).await?;
        let unqueued = listed.iter().filter(|run| !run.is_queued && run.is_next()).count();
        self.waiting_runs.store(unqueued + all.iter().filter(|(_, is_queued)| *is_queued).count(), Ordering::Relaxed);
        self.blocked.log_ended(&self.db, &self.ctx.host.name, &all.into_iter().map(|(run, _)| run).collect()).await
    }

    /// Tries the runs that come with a job, and confirms the places of the first ones that are refused.
    async fn take_in_order(
        &self,
        runs: Vec<(&WaitFacts, Option<Arc<Job>>)>,
        earlier_places: &[Place],
        survey: &mut Survey,
        state: &mut PollState,
    ) -> Result<(), StoreError> {
        let (mut result, mut round) = (Ok(()), Round::default());
        let mut confirm_at = BootInstant::now() + INTERVAL / 2;
        for (run, job) in runs.into_iter().take_while(|_| !self.is_winding_down()) {
            // The places must not lapse during a long poll.
            if confirm_at.has_passed() {
                self.keep_places(earlier_places).await?;
                confirm_at = BootInstant::now() + INTERVAL;
            }
            let takes = job.map(|job| (job.resource_on(&self.ctx.host.name), job));
            survey.count(run, takes.as_ref().map(|(lock, job)| (lock, job.lock_slots())));
            let Some((lock, job)) = takes else {
                state.yielding.remove(&run.run);
                continue;
            };
            match self.consider(run, job, &lock, &mut round, state).await {
                Ok(true) => {
                    survey.granted(&lock);
                    state.count_as_held(&lock);
                }
                Ok(false) => {}
                // One error may concern only its run; a second one points to the database.
                Err(error) if result.is_err() => return Err(error),
                Err(error) => result = Err(error),
            }
        }
        // A trigger must not wait for the spare slot during the next call.
        (state.places, state.spare) = (round.places, None);
        self.keep_places(&state.places).await.and(result)
    }

    /// Takes one run, or keeps its place. Returns whether it was granted.
    async fn consider(
        &self,
        run: &WaitFacts,
        job: Arc<Job>,
        lock: &Resource,
        round: &mut Round,
        state: &mut PollState,
    ) -> Result<bool, StoreError> {
        let entry = run.queues.iter().find(|entry| entry.lock == *lock).filter(|_| run.is_queued);
        if entry.is_some() && round.has_enough(lock, &job) {
            return Ok(false);
        }
        let is_ready = entry.is_some_and(|entry| entry.is_ready);
        let place = Place { run: run.run, lock: lock.clone(), slots: job.lock_limit() };
        if self.results.may_be_in_way(&job, run.run).await != Some(false) {
            if entry.is_some() {
                round.keep(place, is_ready);
            }
            return Ok(false);
        }
        let Some(attempt) = self.prepare(run, job.clone(), state).await else {
            state.yielding.remove(&run.run);
            return Ok(false);
        };
        let is_seen = state.seen_blocked.contains(&run.run);
        let yields = run.required_host.is_none() && self.yields(run, &job, state).await;
        // An attempt of a replacing run also requests the cancellation of the holder.
        let needs_attempt = entry.is_none() || !is_seen || matches!(job.overlap, Overlap::Replace(_));
        let is_full = round.full_locks.contains(&(lock.clone(), place.slots));
        if yields || attempt.slot.is_none() && is_seen || is_full && !needs_attempt {
            state.spare = attempt.slot;
            if is_seen {
                round.keep(place, is_ready);
            }
            return Ok(false);
        }
        let may_reserve = attempt.slot.is_some() || is_exclusive(&job);
        let turn = self.send(attempt, &mut state.in_doubt, &mut state.spare).await;
        if matches!(turn, Ok(Turn::Full | Turn::Behind | Turn::Granted(_))) {
            state.seen_blocked.insert(run.run);
            state.yielding.remove(&run.run);
        }
        match turn {
            Ok(Turn::Granted(_)) => return Ok(true),
            // This host could not start the run, so it must not reserve the lock for it.
            Ok(_) if !may_reserve => {}
            Ok(Turn::Full) => {
                round.full_locks.insert((lock.clone(), place.slots));
                round.keep(place, is_ready);
            }
            Ok(Turn::Behind) | Err(StoreError::Busy { .. }) => round.keep(place, is_ready),
            Ok(Turn::Absent) => {}
            Err(error) => return Err(error),
        }
        Ok(false)
    }

    /// Whether this host still leaves a run to others. While the run keeps its place in the queue of a held lock or
    /// behind a retry, the time starts anew. An HTTP client waits less long for it, so it would pass the run each time.
    async fn yields(&self, waiting: &WaitFacts, job: &Job, state: &mut PollState) -> bool {
        if !HostChoice::applies(job, waiting.attempt) || state.passed.contains(&waiting.run) {
            return false;
        }
        let (now, held) = (BootInstant::now(), self.held_slots(job, state).await);
        let is_behind_retry = !waiting.is_owed && state.retrying.contains(&job.name);
        if is_behind_retry || job.lock_limit() == 1 && held > 0 {
            if state.yielding.remove(&waiting.run).is_some() && self.is_held_without_run(job).await {
                state.passed.insert(waiting.run);
            }
            // The first attempt puts the run into the queue, and those of a replacing run cancel the holder.
            return state.seen_blocked.contains(&waiting.run)
                && !matches!(job.overlap, Overlap::Replace(_))
                && !self.choice.is_urgent(waiting.wait_until);
        }
        let delay = self.choice.delay(job, &waiting.trigger, waiting.attempt).await;
        if !delay.is_zero() && self.awaits_cleanup(job).await {
            state.yielding.remove(&waiting.run);
            return state.seen_blocked.contains(&waiting.run) && !self.choice.is_urgent(waiting.wait_until);
        }
        let (since, held_then) = state.yielding.entry(waiting.run).or_insert((now, held));
        // Only an attempt shows whether a lock with slots is full, so the others may have had no chance until this release.
        if held < *held_then {
            (*since, *held_then) = (now, held);
        }
        now.since(*since) < delay && !self.choice.is_urgent(waiting.wait_until)
    }

    /// An owed `on_stop` blocks a lock without holding a lease.
    async fn awaits_cleanup(&self, job: &Job) -> bool {
        let lock = job.resource_on(&self.ctx.host.name);
        job.lock_limit() == 1 && matches!(self.db.store.cleanup_holder(&lock).await, Ok(Some(_)))
    }

    async fn is_held_without_run(&self, job: &Job) -> bool {
        let lock = self.db.store.lock(&job.resource_on(&self.ctx.host.name)).await;
        lock.ok().flatten().is_some_and(|lock| lock.holder.run.is_none())
    }

    /// Asks for all listed jobs at once, because the poll considers their runs one after another.
    async fn held_slots(&self, job: &Job, state: &mut PollState) -> usize {
        let host = &self.ctx.host.name;
        if state.held.as_ref().is_none_or(|(read_at, _)| (*read_at + HELD_LIFETIME).has_passed()) {
            let jobs = self.jobs.current();
            let listed = Vec::from_iter(state.listed.iter().filter_map(|name| jobs.enabled(name)));
            let answers = join_all(listed.iter().map(|job| self.admission.held_slots(job))).await;
            let held = listed.iter().zip(answers).map(|(job, count)| (job.resource_on(host), count));
            state.held = Some((BootInstant::now(), held.collect()));
        }
        state.held.as_ref().and_then(|(_, held)| held.get(&job.resource_on(host)).copied()).unwrap_or(0)
    }

    fn is_winding_down(&self) -> bool {
        self.ctx.is_stopping() || self.ctx.is_quiescing()
    }
}

/// A full host keeps the place of such a run while its lock is held. The holders may be what fills the host, and each
/// one that ends would otherwise be followed by another.
fn is_exclusive(job: &Job) -> bool {
    job.lock_limit() < job.lock_slots()
}
