//! A dispatcher with a scripted database and an executor that only records runs.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use parking_lot::Mutex;

use crate::clock::BootInstant;
use crate::daemon::context::Context;
use crate::daemon::database::Database;
use crate::daemon::dispatch::HostChoice;
use crate::daemon::dispatch::admission::Admitted;
use crate::daemon::dispatch::claim_calls::ClaimCalls;
use crate::daemon::dispatch::executor::Execute;
use crate::daemon::dispatch::held_locks::LockLookup;
use crate::daemon::dispatch::{Admission, Claimer, Dispatcher, PendingResults};
use crate::daemon::jobs::{JobRegistry, ZoneRules};
use crate::daemon::membership::Membership;
use crate::daemon::scheduler::DueTrigger;
use crate::daemon::slots::RunSlots;
use crate::daemon::test_support::{at_ms, context, database, job_set, ms_of, sleep_until};
use crate::job::{Job, JobName};
use crate::lock::{FencingToken, Resource};
use crate::run::{Assignment, GrantedTo, SpawnBackoff};
use crate::store::*;
use crate::trigger::Trigger;

/// How long every job runs.
pub(super) const RUN_TIME: Duration = Duration::from_secs(1);

pub(super) struct Fixture {
    pub ctx: Arc<Context>,
    pub db: Arc<Database>,
    pub jobs: Arc<JobRegistry>,
    pub membership: Arc<Membership>,
    pub slots: Arc<RunSlots>,
    pub dispatcher: Arc<Dispatcher>,
    fake: Arc<Fake>,
}

impl Fixture {
    /// Returns a host with one run slot.
    pub(super) fn new(jobs: impl IntoIterator<Item = Job>) -> Self {
        Self::with_slots(1, jobs)
    }

    pub(super) fn with_slots(slots: u32, jobs: impl IntoIterator<Item = Job>) -> Self {
        let ctx = context();
        let (db, jobs) = (database(&ctx), Arc::new(JobRegistry::new(ctx.clone(), job_set(jobs))));
        let (membership, slots) = (Arc::new(Membership::new(ctx.clone())), Arc::new(RunSlots::new(slots)));
        let fake = Arc::new(Fake { ctx: ctx.clone(), script: Mutex::default() });
        let claimer = Claimer {
            ctx: ctx.clone(),
            db: db.clone(),
            runs: fake.clone(),
            jobs: jobs.clone(),
            zones: Arc::new(ZoneRules::new(ctx.clone(), db.clone(), jobs.clone())),
            mutexes: Arc::default(),
            blocked: Arc::default(),
            results: Arc::new(PendingResults::new(ctx.clone(), db.clone(), fake.clone(), slots.clone())),
            resumed_at: Arc::default(),
        };
        let admission =
            Admission::new(ctx.clone(), db.health.clone(), fake.clone(), slots.clone(), SpawnBackoff::default());
        let dispatcher = Dispatcher::new(
            ctx.clone(),
            db.clone(),
            membership.clone(),
            HostChoice::new(ctx.clone(), db.clone(), membership.clone(), slots.clone()).into(),
            admission.into(),
            claimer.into(),
            fake.clone(),
        );
        Self { ctx, db, jobs, membership, slots, dispatcher: Arc::new(dispatcher), fake }
    }

    pub(super) fn script(&self) -> parking_lot::MutexGuard<'_, Script> {
        self.fake.script.lock()
    }

    pub(super) fn trigger(&self, job: &str, scheduled_ms: i64) -> DueTrigger {
        let job = self.jobs.current().find(&JobName::new(job).unwrap()).unwrap().clone();
        DueTrigger { job, scheduled_at: at_ms(scheduled_ms) }
    }

    pub(super) fn dispatch(&self, job: &str, scheduled_ms: i64) {
        self.dispatcher.dispatch(vec![self.trigger(job, scheduled_ms)]);
    }

    pub(super) async fn until(&self, ms: i64) {
        sleep_until(&self.ctx, ms).await;
    }

    /// Waits for all dispatch tasks, and returns what was executed, such as `run job@1000 at 1250`.
    pub(super) async fn finish(&self) -> Vec<String> {
        self.ctx.tasks.close();
        tokio::time::timeout(Duration::from_secs(3_600), self.ctx.tasks.wait()).await.expect("the tasks end");
        self.script().executed.clone()
    }

    pub(super) fn claim_times(&self) -> Vec<i64> {
        self.script().claims.iter().map(|(at, _)| *at).collect()
    }

    pub(super) fn needs_catch_up(&self) -> Vec<String> {
        self.ctx.wakeups.catch_up.outstanding().iter().map(ToString::to_string).collect()
    }
}

#[derive(Default)]
pub(super) struct Script {
    /// The answers to the next claims. Later claims are granted.
    pub answers: VecDeque<Result<Claimed, StoreError>>,
    /// While set, every call fails without reaching the database.
    pub is_down: bool,
    /// Whether the lookup finds every trigger claimed.
    pub is_claimed: bool,
    pub claim_latency: Duration,
    pub held_lock: Option<Resource>,
    /// How long every job runs, instead of [`RUN_TIME`].
    pub run_time: Option<Duration>,
    pub rejects_grants: bool,
    pub refuses_offline_runs: bool,
    pub claims: Vec<(i64, Claim)>,
    pub lookups: usize,
    /// The locks that each query asked about.
    pub lock_lookups: Vec<Vec<String>>,
    pub executed: Vec<String>,
}

struct Fake {
    ctx: Arc<Context>,
    script: Mutex<Script>,
}

impl Fake {
    fn connect(&self) -> Result<parking_lot::MutexGuard<'_, Script>, StoreError> {
        Some(self.script.lock()).filter(|script| !script.is_down).ok_or_else(|| StoreError::Unusable("down".to_owned()))
    }

    fn note(&self, how: &str, trigger: &Trigger, remark: &str) {
        let (scheduled, now) = (ms_of(trigger.scheduled_at), ms_of(self.ctx.clock.now()));
        self.script.lock().executed.push(format!("{how} {}@{scheduled} at {now}{remark}", trigger.job));
    }

    async fn execute(&self, how: &str, trigger: &Trigger, admitted: Admitted) {
        self.note(how, trigger, if matches!(admitted, Admitted::LockHeld) { " without a slot" } else { "" });
        let run_time = self.script.lock().run_time;
        tokio::time::sleep(run_time.unwrap_or(RUN_TIME)).await;
        drop(admitted);
    }
}

#[async_trait]
impl Execute for Fake {
    async fn verify(&self, _: &Assignment, _: &Grant, _: FencingToken) -> bool {
        !self.script.lock().rejects_grants
    }

    async fn run(
        &self,
        assignment: Assignment,
        _: Grant,
        admitted: Admitted,
        _: GrantedTo<chrono::DateTime<chrono::Utc>>,
    ) {
        self.execute("run", &assignment.trigger, admitted).await;
    }

    async fn run_offline(&self, _: &DueTrigger, claim: &Claim, admitted: Admitted) -> bool {
        if self.script.lock().refuses_offline_runs {
            return false;
        }
        self.execute("offline", &claim.trigger, admitted).await;
        true
    }

    fn has_run_offline(&self, _: &Trigger) -> bool {
        false
    }

    fn awaits_adoption(&self, _: &Resource) -> bool {
        false
    }
}

#[async_trait]
impl ClaimCalls for Fake {
    async fn claim(&self, claim: &Claim, _slots: u32) -> Result<(Claimed, Resource), StoreError> {
        let (now, latency) = (self.ctx.clock.now(), self.script.lock().claim_latency);
        if !latency.is_zero() {
            tokio::time::sleep(latency).await;
        }
        let mut script = self.connect()?;
        script.claims.push((ms_of(now), claim.clone()));
        let (token, valid_until) = (FencingToken::new(1), BootInstant::NEVER);
        let grant = Grant { token, acquired_at: now, expires_at: now, valid_until, taken_from: None };
        Ok((script.answers.pop_front().unwrap_or(Ok(Claimed::Granted(grant)))?, claim.claimant.resource.clone()))
    }

    async fn unclaimed(&self, triggers: &[Trigger]) -> Result<Vec<Trigger>, StoreError> {
        let mut script = self.connect()?;
        script.lookups += 1;
        Ok(if script.is_claimed { Vec::new() } else { triggers.to_vec() })
    }

    async fn may_be_committing(&self, _: &JobName) -> Result<bool, StoreError> {
        Ok(false)
    }

    async fn history(&self, _: &RunFilter) -> Result<Vec<RunRow>, StoreError> {
        self.connect().map(|_| Vec::new())
    }
}

#[async_trait]
impl LockLookup for Fake {
    async fn held_among(&self, locks: &[&Resource]) -> Vec<Resource> {
        let Ok(mut script) = self.connect() else { return Vec::new() };
        script.lock_lookups.push(locks.iter().map(ToString::to_string).collect());
        script.held_lock.iter().filter(|held| locks.contains(held)).cloned().collect()
    }
}
