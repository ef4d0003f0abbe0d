//! Builders for store requests and shortcuts for inspecting their results.

use std::time::Duration;

use chrono::{DateTime, TimeZone, Utc};
pub use cronlatch::clock::Expected;

use cronlatch::clock::BootInstant;
use cronlatch::fleet::{HostName, InstanceId};
use cronlatch::job::JobName;
use cronlatch::lock::{FencingToken, Owner, PublicOwner, Resource, Ttl};
use cronlatch::store::{
    Acquire, Acquired, Attribution, Cancel, CatchUpPlan, Claim, Claimant, Claimed, DownstreamJob, Grant, Holder,
    HostHeartbeat, JobRegistration, LockRow, LostRun, OpenCancel, OutcomeSubject, OverdueRun, PauseRequest,
    PendingRequests, Pruned, Renewal, Retention, RunFilter, RunKey, RunResult, RunRow, Store, StoreError, Taken,
    TriggerOutcome, WhenHeld,
};
use cronlatch::trigger::{RunId, RunState, Target, Trigger, TriggerKind};
use tokio::sync::Barrier;
use tokio::task::JoinSet;

use super::database::TestDb;

pub const SECOND: Duration = Duration::from_secs(1);
pub const MILLISECOND: Duration = Duration::from_millis(1);

/// How long an owed run waits.
pub const WEEK: Duration = Duration::from_secs(7 * 24 * 3_600);

/// The default TTL.
pub const TTL: Duration = Duration::from_secs(60);

/// The default delay before a retry.
pub const PAUSE: Duration = Duration::from_secs(10);

/// The timeout of renewals.
pub const RENEWAL_TIMEOUT: Duration = Duration::from_secs(20);

/// The time at which tests freeze the database's clock. It is far from any host's clock.
pub fn noon() -> DateTime<Utc> {
    Utc.with_ymd_and_hms(2031, 5, 1, 12, 0, 0).unwrap()
}

pub fn resource(name: &str) -> Resource {
    Resource::new(name).unwrap()
}

pub fn owner(name: &str) -> Owner {
    Owner::new(name).unwrap()
}

pub fn job(name: &str) -> JobName {
    JobName::new(name).unwrap()
}

pub fn ttl(ttl: Duration) -> Ttl {
    Ttl::new(ttl).unwrap()
}

/// A request to acquire a lock for [`TTL`].
pub fn attempt(resource_name: &str, owner_name: &str) -> Acquire {
    Acquire { resource: resource(resource_name), owner: owner(owner_name), ttl: ttl(TTL), expected_now: None }
}

/// A request to renew a lock for [`TTL`].
pub fn renewal(resource_name: &str, owner_name: &str, token: impl Into<Option<FencingToken>>) -> Renewal {
    Renewal { resource: resource(resource_name), owner: owner(owner_name), token: token.into(), ttl: ttl(TTL) }
}

/// The expected holder at `now` of a lock that has no run.
pub fn holder(resource_name: &str, owner_name: &str, grant: &Grant, now: DateTime<Utc>) -> Holder {
    Holder {
        resource: resource(resource_name),
        owner: PublicOwner::of(owner_name),
        token: grant.token,
        acquired_at: grant.acquired_at,
        expires_at: grant.expires_at,
        held: (now - grant.acquired_at).to_std().unwrap(),
        remaining: (grant.expires_at - now).to_std().unwrap(),
        run: None,
    }
}

/// Asserts that `valid_until` is `left` after some time between `before` and now.
#[track_caller]
pub fn assert_counted_from(before: BootInstant, valid_until: BootInstant, left: Duration) {
    let after = BootInstant::now();
    assert!(before + left <= valid_until, "{:?} too early", (before + left).since(valid_until));
    assert!(valid_until <= after + left, "{:?} too late", valid_until.since(after + left));
}

/// A response that may contain a grant.
pub trait MayBeGranted: std::fmt::Debug + Sized {
    fn grant(self) -> Option<Grant>;

    fn is_granted(&self) -> bool;

    #[track_caller]
    fn granted(self) -> Grant {
        assert!(self.is_granted(), "not granted: {self:?}");
        self.grant().unwrap()
    }
}

macro_rules! may_be_granted {
    ($($answer:ident),+) => {
        $(impl MayBeGranted for $answer {
            fn grant(self) -> Option<Grant> {
                match self {
                    Self::Granted(grant) => Some(grant),
                    _ => None,
                }
            }

            fn is_granted(&self) -> bool {
                matches!(self, Self::Granted(_))
            }
        })+
    };
}

may_be_granted!(Acquired, Claimed, Taken);

/// The store's operations with the arguments that most cases need, and only the part of the result that they check.
pub trait Shorthands {
    /// Claims a lock that has no slots.
    fn claim_single(&self, claim: &Claim) -> impl Future<Output = Result<Claimed, StoreError>> + Send;
    fn take_single(&self, run: RunId, claimant: &Claimant) -> impl Future<Output = Result<Taken, StoreError>> + Send;
    fn prune_all(&self, retention: &Retention) -> impl Future<Output = Result<Pruned, StoreError>> + Send;
    async fn requests(&self, instance: InstanceId, check_stuck: bool) -> Result<PendingRequests, StoreError>;
    async fn open_cancels(&self, instance: InstanceId) -> Result<Vec<OpenCancel>, StoreError>;
    async fn standing(&self, subject: &OutcomeSubject) -> Result<Option<TriggerOutcome>, StoreError>;
    async fn last_outcomes(&self) -> Result<Vec<RunRow>, StoreError>;
    /// Does what a daemon's recovery does in one poll.
    fn recover(&self, expected: Option<Expected>) -> impl Future<Output = Result<Recovered, StoreError>> + Send;
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Recovered {
    pub lost: Vec<LostRun>,
    pub overdue: Vec<OverdueRun>,
}

impl Shorthands for Store {
    async fn recover(&self, expected: Option<Expected>) -> Result<Recovered, StoreError> {
        Ok(Recovered { lost: self.lose_runs(expected).await?, overdue: self.close_overdue().await? })
    }

    async fn claim_single(&self, claim: &Claim) -> Result<Claimed, StoreError> {
        Ok(self.claim(claim, 1).await?.0)
    }

    async fn take_single(&self, run: RunId, claimant: &Claimant) -> Result<Taken, StoreError> {
        Ok(self.take(run, claimant, 1).await?.0)
    }

    async fn prune_all(&self, retention: &Retention) -> Result<Pruned, StoreError> {
        let step = self.prune(retention).await;
        step.error.map_or(Ok(step.pruned), Err)
    }

    async fn requests(&self, instance: InstanceId, check_stuck: bool) -> Result<PendingRequests, StoreError> {
        Ok(self.poll(instance, check_stuck).await?.0)
    }

    async fn open_cancels(&self, instance: InstanceId) -> Result<Vec<OpenCancel>, StoreError> {
        Ok(self.requests(instance, false).await?.cancels)
    }

    async fn standing(&self, subject: &OutcomeSubject) -> Result<Option<TriggerOutcome>, StoreError> {
        Ok(self.standing_of(subject).await?.map(|standing| standing.outcome))
    }

    async fn last_outcomes(&self) -> Result<Vec<RunRow>, StoreError> {
        cronlatch::operator::latest_outcomes(self).await
    }
}

/// Acquires a lock for [`TTL`]. Panics if it is not granted.
pub async fn acquire(store: &Store, resource: &str, owner: &str) -> Grant {
    store.acquire(&attempt(resource, owner)).await.unwrap().granted()
}

/// Reads a lock's row. Panics if the lock is not held.
pub async fn lock(store: &Store, name: &str) -> LockRow {
    store.lock(&resource(name)).await.unwrap().unwrap_or_else(|| panic!("{name} is not held"))
}

pub async fn is_held(store: &Store, name: &str) -> bool {
    store.lock(&resource(name)).await.unwrap().is_some()
}

/// Reads a run's row from the history.
pub async fn row(store: &Store, run: RunId) -> RunRow {
    let rows = store.history(&everything()).await.unwrap();
    rows.into_iter().find(|row| row.run == run).unwrap_or_else(|| panic!("no row of {run}"))
}

/// A filter that matches all runs.
pub fn everything() -> RunFilter {
    RunFilter { job: None, state: None, since: None, before: None, id_end: None, limit: 10_000 }
}

/// One daemon on one host.
#[derive(Clone)]
pub struct Host {
    pub name: HostName,
    pub instance: InstanceId,
    pub store: Store,
}

impl Host {
    /// Creates a host with its own store.
    pub fn new(db: &TestDb, name: &str) -> Self {
        Self::with_store(db.store(), name)
    }

    pub fn with_store(store: Store, name: &str) -> Self {
        Self { name: HostName::new(name).unwrap(), instance: InstanceId::generate(), store }
    }

    /// A claimant for this host with a newly generated owner.
    pub fn claimant(&self, resource_name: &str) -> Claimant {
        Claimant {
            host: self.name.clone(),
            instance: self.instance,
            owner: Owner::generate(&self.name, self.instance),
            resource: resource(resource_name),
            ttl: ttl(TTL),
            expected_now: None,
        }
    }

    /// A claim for a scheduled trigger with the lock `job:NAME`. It does not wait for the lock, can be requeued for a
    /// minute and has no reruns.
    pub fn claim(&self, name: &str, at: DateTime<Utc>) -> Claim {
        Claim {
            run: RunId::generate(),
            trigger: Trigger::scheduled(job(name), at),
            attempt: 1,
            kind: TriggerKind::Schedule,
            claimant: self.claimant(&format!("job:{name}")),
            when_held: WhenHeld::Skip,
            start_deadline: TTL,
            reruns_left: 0,
        }
    }

    /// Claims a trigger. Panics if it is not granted.
    pub async fn run(&self, claim: &Claim) -> RunKey {
        let grant = self.store.claim_single(claim).await.unwrap().granted();
        key(claim, &grant)
    }

    /// Requeues a run as an owed one.
    pub async fn requeue_as_owed(&self, db: &TestDb, key: &RunKey) {
        db.sql(format!("UPDATE runs SET owed = true WHERE id = '{}'", key.run)).await;
        assert!(self.store.requeue(key, "draining").await.unwrap());
    }

    /// Takes a waiting run. Panics if it is not granted.
    pub async fn take(&self, run: RunId, resource: &str) -> RunKey {
        let claimant = self.claimant(resource);
        let grant = self.store.take_single(run, &claimant).await.unwrap().granted();
        RunKey { run, owner: claimant.owner, resource: claimant.resource, token: grant.token }
    }

    /// Registers a job so that it has a row.
    pub async fn register(&self, name: &str, digest: &str) {
        self.store.register(self.instance, &[job_registration(name, digest)], Duration::ZERO).await.unwrap();
    }

    /// Sends a heartbeat, which marks the host as live for 30 s.
    pub async fn beat(&self) {
        self.store.beat(&beat(self)).await.unwrap();
    }
}

/// The registration of a job that runs on any one host, with no start delay.
pub fn job_registration(name: &str, digest: &str) -> JobRegistration {
    JobRegistration {
        job: job(name),
        digest: digest.to_owned(),
        target: Target::fleet(),
        serves: true,
        start_delay: Duration::ZERO,
        schedule: None,
    }
}

/// A downstream job of `upstreams`, with the lock `job:NAME`.
pub fn downstream_job(name: &str, upstreams: &[&str]) -> DownstreamJob {
    DownstreamJob {
        run: RunId::generate(),
        job: job(name),
        upstreams: upstreams.iter().map(|name| job(name)).collect(),
        resource: resource(&format!("job:{name}")),
        start_deadline: 90 * SECOND,
        reruns_left: 2,
    }
}

/// A request for an indefinite pause.
pub fn pause_request() -> PauseRequest {
    PauseRequest { by: "anna".to_owned(), reason: Some("a test".to_owned()), until: None }
}

/// A heartbeat for `host`.
pub fn beat(host: &Host) -> HostHeartbeat {
    HostHeartbeat {
        instance: host.instance,
        name: host.name.clone(),
        version: "0.1.0".to_owned(),
        labels: vec!["ssd".to_owned(), "rack=7".to_owned()],
        schedule_digest: "digest".to_owned(),
        clock_offset_ms: None,
        draining: false,
        stale_after: 30 * SECOND,
        highest_token: FencingToken::new(0),
    }
}

/// Registers a job with a watermark earlier than every trigger in these tests.
pub async fn register_long_ago(db: &TestDb, host: &Host, name: &str, digest: &str) {
    host.register(name, digest).await;
    db.sql(format!("UPDATE job_progress SET caught_up_through = '2001-01-01T00:00:00.000Z' WHERE job = '{name}'"))
        .await;
}

/// The key that proves ownership of a claimed run.
pub fn key(claim: &Claim, grant: &Grant) -> RunKey {
    RunKey {
        run: claim.run,
        owner: claim.claimant.owner.clone(),
        resource: claim.claimant.resource.clone(),
        token: grant.token,
    }
}

/// A run result with no details.
pub fn run_result(state: RunState) -> RunResult {
    RunResult {
        state,
        exit_code: None,
        signal: None,
        reason: None,
        started_at: None,
        finished_at: noon() + SECOND,
        output_tail: None,
        cpu: None,
        memory_peak_kib: None,
    }
}

/// The result of a successful run.
pub fn success() -> RunResult {
    RunResult { exit_code: Some(0), ..run_result(RunState::Succeeded) }
}

/// Opens one store per host and connects it in advance, so that concurrent calls really overlap.
pub async fn warm_stores(db: &TestDb, hosts: usize) -> Vec<Store> {
    db.wait_for_rows_at_length().await;
    let stores: Vec<_> = (0..hosts).map(|_| db.store()).collect();
    for store in &stores {
        store.locks().await.unwrap();
    }
    stores
}

/// Starts all futures at the same time and returns their results in order.
pub async fn run_concurrently<F>(contenders: impl IntoIterator<Item = F>) -> Vec<F::Output>
where
    F: Future + Send + 'static,
    F::Output: Send + 'static,
{
    let contenders: Vec<_> = contenders.into_iter().collect();
    let barrier = std::sync::Arc::new(Barrier::new(contenders.len()));
    let mut set = JoinSet::new();
    for (index, contender) in contenders.into_iter().enumerate() {
        let barrier = barrier.clone();
        set.spawn(async move {
            barrier.wait().await;
            (index, contender.await)
        });
    }
    let mut answers = set.join_all().await;
    answers.sort_by_key(|(index, _)| *index);
    answers.into_iter().map(|(_, answer)| answer).collect()
}

/// A catch-up plan that only moves the watermark to `through`.
pub fn watermark_plan(from: DateTime<Utc>, through: DateTime<Utc>) -> CatchUpPlan {
    CatchUpPlan {
        job: job("backup"),
        target: Target::fleet(),
        from,
        through,
        rows_seen: 0,
        rows_since: from,
        only_newest: false,
        ranges: vec![],
        late: vec![],
    }
}

/// The result of a run whose process failed.
pub fn failure() -> RunResult {
    RunResult { exit_code: Some(1), ..run_result(RunState::Failed) }
}

/// The key of the next attempt under the same lease.
pub fn next_attempt(key: &RunKey) -> RunKey {
    RunKey { run: RunId::generate(), ..key.clone() }
}

/// A cancellation request.
pub fn cancel() -> Cancel {
    Cancel { by: "anna@laptop".to_owned(), reason: Some("it hangs".to_owned()) }
}

pub fn by_anna() -> Attribution {
    Attribution { by: "anna".to_owned(), reason: None }
}
