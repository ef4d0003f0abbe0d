//! A daemon's components on SQLite, with stand-ins for processes and a captured log.

use std::fs::{self, File};
use std::sync::Arc;
use std::time::Duration;

use chrono::{SubsecRound, Utc};
use parking_lot::Mutex;
use tempfile::TempDir;
use tracing::subscriber::DefaultGuard;

use crate::clock::DatabaseClock;
use crate::daemon::context::Context;
use crate::daemon::lifecycle::components::Components;
use crate::daemon::options::Options;
use crate::daemon::test_support::{context, job_set, set_clock};
use crate::fleet::InstanceId;
use crate::job::Job;
use crate::lease::LeaseRenewer;
use crate::lock::Owner;
use crate::run::Assignment;
use crate::shim::SpawnRequest;
use crate::shim::test_support::{Machine, Script};
use crate::store::{self, Claim, Claimant, Claimed, Grant, Location, OpenOptions, RunRow, WhenHeld};
use crate::trigger::{RunId, Trigger, TriggerKind};

const HOUR: Duration = Duration::from_secs(60 * 60);

pub(super) struct Fixture {
    pub parts: Components,
    /// The processes that were started. Each runs until the test ends.
    pub spawned: Arc<Mutex<Vec<SpawnRequest>>>,
    directory: TempDir,
    _renewer: LeaseRenewer,
    _log: DefaultGuard,
}

impl Fixture {
    pub(super) async fn new(jobs: impl IntoIterator<Item = Job>) -> Self {
        let directory = TempDir::new().unwrap();
        let log = File::create(directory.path().join("log")).unwrap();
        let log = tracing::subscriber::set_default(tracing_subscriber::fmt().json().with_writer(log).finish());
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

        let spawned = Arc::new(Mutex::new(Vec::new()));
        let requests = spawned.clone();
        let machine = Machine::new(Box::new(move |request, _| {
            requests.lock().push(request.clone());
            Script {
                duration: HOUR,
                exit_code: 0,
                ignores_term: false,
                leftovers: None,
                fails_midway: false,
                on_exit: Box::new(|_, _| {}),
            }
        }));

        let options = Options { state_dir: Some(directory.path().to_owned()), ..context().options.clone() };
        let ctx = Context::new(options, InstanceId::generate(), DatabaseClock::new());
        set_clock(&ctx, Utc::now());
        let renewer = LeaseRenewer::start(store.clone());
        let parts = Components::new(ctx, store, job_set(jobs), machine.spawner(), renewer.handle(), Default::default());
        Self { parts, spawned, directory, _renewer: renewer, _log: log }
    }

    /// Returns a run that is due now, and the claim for it.
    pub(super) fn assign(&self, job: Job) -> (Arc<Assignment>, Claim) {
        let (host, instance) = (self.parts.ctx.host.name.clone(), self.parts.ctx.instance);
        let (owner, resource) = (Owner::generate(&host, instance), job.resource.clone());
        let claim = Claim {
            run: RunId::generate(),
            trigger: Trigger::scheduled(job.name.clone(), Utc::now().trunc_subsecs(0)),
            attempt: 1,
            kind: TriggerKind::Schedule,
            claimant: Claimant { host, instance, owner, resource, ttl: job.timing.ttl(), expected_now: None },
            when_held: WhenHeld::Skip,
            start_deadline: HOUR,
            reruns_left: 0,
        };
        let assignment = Assignment {
            run: claim.run,
            job: Arc::new(job),
            trigger: claim.trigger.clone(),
            attempt: claim.attempt,
            kind: claim.kind,
            owner: claim.claimant.owner.clone(),
            resource: claim.claimant.resource.clone(),
            retries: 0,
            particulars: Default::default(),
            followers: Vec::new(),
        };
        (Arc::new(assignment), claim)
    }

    pub(super) async fn grant(&self, job: Job) -> (Arc<Assignment>, Grant) {
        let (assignment, claim) = self.assign(job);
        match self.parts.db.store.claim(&claim).await.unwrap() {
            Claimed::Granted(grant) => (assignment, grant),
            other => panic!("the lock is not free: {other:?}"),
        }
    }

    /// Writes the file that a daemon leaves if it is killed during an offline run.
    pub(super) fn leave_offline_run(&self, job: Job) -> Arc<Assignment> {
        let (assignment, claim) = self.assign(job);
        let start = serde_json::json!({ "claim": claim, "since": Utc::now(), "followers": [] });
        let directory = self.directory.path().join("unrecorded");
        fs::create_dir_all(&directory).unwrap();
        fs::write(directory.join(claim.run.to_string()), format!("{start}\n")).unwrap();
        assignment
    }

    pub(super) async fn row(&self, Assignment { trigger, .. }: &Assignment) -> RunRow {
        let times = trigger.scheduled_at..trigger.scheduled_at + HOUR;
        self.parts.db.store.attempts(&trigger.job, &times).await.unwrap().remove(0).row
    }

    /// Returns the number of log entries that contain all of `texts`.
    pub(super) fn logged(&self, texts: &[&str]) -> usize {
        let log = fs::read_to_string(self.directory.path().join("log")).unwrap();
        log.lines().filter(|line| texts.iter().all(|text| line.contains(text))).count()
    }
}

pub(super) async fn eventually(condition: impl Fn() -> bool) {
    let wait = async {
        while !condition() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), wait).await.expect("the condition holds in time");
}
