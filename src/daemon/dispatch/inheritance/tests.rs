use std::sync::Arc;
use std::time::Duration;

use tempfile::TempDir;
use uuid::Uuid;

use super::*;
use crate::daemon::context::Context;
use crate::daemon::dispatch::claim::new_claim;
use crate::daemon::test_support::{at_ms, context};
use crate::job::JobName;
use crate::run::Assignment;
use crate::store::{self, Claim, Claimed, Location, ManualRequest, OpenOptions, RunKey, RunResult};
use crate::trigger::{ManualDetails, RerunOf, RunId, Trigger};

const JOBS: &str = r#"[jobs]
    up = { shell = "true", schedule = "0 * * * *", parameters.day.default = "1" }
    side = { shell = "true", schedule = "0 * * * *", parameters.day.default = "1" }
    plain = { shell = "true", schedule = "0 * * * *" }
    middle = { shell = "true", after = ["up", "plain"], parameters.day = { inherit = true, default = "2" } }
    last = { shell = "true", after = ["middle"], parameters.day = { inherit = true, pattern = '\d' } }
    join = { shell = "true", after = ["middle", "side"], parameters.day.inherit = true }"#;

struct Fixture {
    ctx: Arc<Context>,
    store: Store,
    jobs: JobSet,
    _directory: TempDir,
}

/// A time that the schedules include.
fn scheduled() -> DateTime<Utc> {
    at_ms(0) - Duration::from_secs(20 * 365 * 86_400)
}

fn day(value: Option<&str>, rerun_of: Option<DateTime<Utc>>) -> ManualDetails {
    let parameters = value.map(|value| ("day".to_owned(), value.to_owned())).into_iter().collect();
    ManualDetails { parameters, rerun_of: rerun_of.map(RerunOf::without_run) }
}

impl Fixture {
    async fn new() -> Self {
        let directory = TempDir::new().unwrap();
        let options = OpenOptions {
            location: Location::Sqlite { path: directory.path().join("cronlatch.db") },
            create: true,
            max_connections: 1,
            listens: false,
            call_timeout: Duration::from_secs(60),
            heartbeat_timeout: Duration::from_secs(60),
            cluster: None,
            application: "test".to_owned(),
        };
        let store = store::open(&options).unwrap();
        store.migrate().await.unwrap();
        let loaded = crate::config::load_jobs("jobs.toml".as_ref(), JOBS.to_owned());
        let jobs = JobSet::new(loaded.into_jobs().map(|(job, _)| (job, String::new())), String::new());
        Self { ctx: context(), store, jobs, _directory: directory }
    }

    fn job(&self, name: &str) -> &Arc<Job> {
        self.jobs.find(&JobName::new(name).unwrap()).unwrap()
    }

    fn claim(&self, name: &str, scheduled_at: DateTime<Utc>, origin: Origin, kind: TriggerKind) -> Claim {
        let job = self.job(name);
        let trigger = Trigger { job: job.name.clone(), scheduled_at, target: Target::fleet(), origin };
        let mut claim = new_claim(&self.ctx, job, trigger, kind);
        claim.claimant.expected_now = None;
        claim
    }

    fn downstream(&self, name: &str, at: DateTime<Utc>) -> Claim {
        self.claim(name, at, Origin::from_column(RunId::generate().to_string()), TriggerKind::After)
    }

    async fn request(&self, name: &str, manual: ManualDetails) -> Claim {
        let (request, job, by) = (Uuid::now_v7(), self.job(name).name.clone(), "anna".to_owned());
        let row = ManualRequest { request, job, host: None, by, reason: None, even_if_paused: false, at: None, manual };
        // Two requests must not get the same scheduled time.
        tokio::time::sleep(Duration::from_millis(2)).await;
        let at = self.store.request_start(&row).await.unwrap();
        self.claim(name, at, Origin::from_column(request.to_string()), TriggerKind::Manual)
    }

    /// Returns the scheduled time.
    async fn succeed(&self, claim: Claim) -> DateTime<Utc> {
        let Claimed::Granted(grant) = self.store.claim(&claim, 1).await.unwrap().0 else { panic!("the lock is free") };
        let Claim { run, claimant, trigger, .. } = claim;
        let result = RunResult {
            state: RunState::Succeeded,
            exit_code: Some(0),
            signal: None,
            reason: None,
            started_at: None,
            finished_at: Utc::now(),
            output_tail: None,
            cpu: None,
            memory_peak_kib: None,
        };
        let key = RunKey { run, owner: claimant.owner, resource: claimant.resource, token: grant.token };
        self.store.finish(&key, &result, &[]).await.unwrap();
        trigger.scheduled_at
    }

    /// Returns the value that the run gets, or the reason why it fails.
    async fn value(&self, claim: Claim) -> String {
        let Claim { run, trigger, attempt, kind, claimant, .. } = claim;
        let manual = self.store.started_by(&trigger.origin).await.unwrap().map(|by| by.manual);
        let job = self.job(trigger.job.as_str());
        let assignment = Assignment {
            run,
            job: job.clone(),
            trigger,
            attempt,
            kind,
            owner: claimant.owner,
            resource: claimant.resource,
            retries: 0,
            manual: manual.unwrap_or_default(),
            downstream: Vec::new(),
            start_by: None,
        };
        let mut run = assignment;
        match inherit(&self.store, &self.jobs, &mut run).await {
            Ok(()) => run.manual.parameters["day"].clone(),
            Err(NotInherited::Refused(reason)) => reason.replace("cannot inherit parameter day: ", ""),
            Err(NotInherited::Store(error)) => panic!("{error}"),
        }
    }
}

#[tokio::test]
async fn a_value_passes_through_a_chain_and_reaches_reruns() {
    let it = Fixture::new().await;
    for (given, expected) in [(Some("5"), "5"), (None, "1"), (Some("x"), "the value from job up is not accepted")] {
        let at = it.succeed(it.request("up", day(given, None)).await).await;
        it.succeed(it.downstream("middle", at)).await;
        assert_eq!(it.value(it.downstream("last", at)).await, expected);
        assert_eq!(it.value(it.request("last", day(None, Some(at))).await).await, expected);
    }
}

#[tokio::test]
async fn a_job_that_is_triggered_itself_inherits_nothing() {
    let it = Fixture::new().await;
    for (given, expected) in [(Some("5"), "5"), (None, "2")] {
        let claim = it.request("middle", day(given, None)).await;
        let at = it.succeed(claim.clone()).await;
        assert_eq!(it.value(claim).await, expected);
        assert_eq!(it.value(it.downstream("last", at)).await, expected);
        assert_eq!(it.value(it.request("middle", day(given, Some(at))).await).await, expected);
    }
}

#[tokio::test]
async fn the_upstream_jobs_of_a_join_must_agree() {
    let it = Fixture::new().await;
    let hour = Duration::from_secs(3_600);
    for (at, side, expected) in
        [(scheduled(), None, "1"), (scheduled() + hour, Some("5"), "jobs up and side had different values")]
    {
        it.succeed(it.claim("up", at, Origin::schedule(), TriggerKind::Schedule)).await;
        it.succeed(it.downstream("middle", at)).await;
        it.succeed(it.request("side", day(side, Some(at))).await).await;
        assert_eq!(it.value(it.downstream("join", at)).await, expected);
    }
}

#[tokio::test]
async fn without_upstream_history_only_a_scheduled_time_has_a_value() {
    let it = Fixture::new().await;
    assert_eq!(it.value(it.downstream("last", scheduled())).await, "1");
    let requested = scheduled() + Duration::from_secs(7);
    assert_eq!(it.value(it.downstream("last", requested)).await, "the history of job up has been pruned");
}
