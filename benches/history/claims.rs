//! Measures the queries that a daemon makes for each run and periodically.

use std::assert_matches;
use std::time::{Duration, Instant};

use chrono::Utc;
use cronlatch::fleet::{HostName, InstanceId};
use cronlatch::job::JobName;
use cronlatch::lock::{Owner, Resource, Ttl};
use cronlatch::store::{
    self, Claim, Claimant, Claimed, Location, OpenOptions, Retention, RunKey, RunResult, Store, WhenHeld,
};
use cronlatch::trigger::{RunId, RunState, Trigger, TriggerKind};
use tokio::runtime::Runtime;

use crate::report;
use crate::rows::kind;
use crate::support::database::Database;

const MINUTE: Duration = Duration::from_secs(60);

/// The default retention, for jobs whose triggers are all accounted for.
const RETENTION: Retention = Retention {
    keep: Duration::from_secs(90 * 86_400),
    keep_runs: 10_000,
    horizon: Duration::from_secs(3_600),
    after: None,
};

/// A daemon as the database sees it.
struct Host {
    name: HostName,
    instance: InstanceId,
    store: Store,
    runtime: Runtime,
}

pub fn measure(database: &Database) {
    let host = Host::new(database);
    let Host { store, runtime, .. } = &host;
    for job in ["often-0", "daily-0"] {
        report(database, &format!("claiming a run of {job}"), || {
            let claim = host.claim(job);
            let (took, key) = timed(|| host.granted(&claim));
            host.finish(&key);
            took
        });
    }
    report(database, "recording a result", || {
        let key = host.granted(&host.claim("often-0"));
        timed(|| host.finish(&key)).0
    });
    report(database, "a claim that another host has won", || {
        let claim = host.claim("often-0");
        host.finish(&host.granted(&claim));
        let second = Claim { run: RunId::generate(), ..claim };
        let (took, answer) = timed(|| runtime.block_on(store.claim(&second, 1)).unwrap().0);
        assert_matches!(answer, Claimed::AlreadyClaimed { .. });
        took
    });
    report(database, "listing the waiting runs", || timed(|| runtime.block_on(store.waiting(&host.name)).unwrap()).0);
    report(database, "looking for lost runs", || timed(|| runtime.block_on(store.lose_runs(None)).unwrap()).0);
    report(database, "polling for requests", || {
        timed(|| runtime.block_on(store.poll(host.instance, false)).unwrap()).0
    });
    // One step prunes 50 jobs, each in its own transaction.
    report(database, "a step of pruning", || {
        timed(|| runtime.block_on(store.prune(&RETENTION)).error.map_or(Ok(()), Err).unwrap()).0
    });
}

fn timed<T>(what: impl FnOnce() -> T) -> (Duration, T) {
    let started = Instant::now();
    let answer = what();
    (started.elapsed(), answer)
}

impl Host {
    fn new(database: &Database) -> Self {
        let url = database.url().to_owned();
        let location = match kind(database) {
            "PostgreSQL" => Location::Postgres { url, password: None, pooler: false, direct_url: None },
            _ => Location::Sqlite { path: url.trim_start_matches("sqlite://").into() },
        };
        let options = OpenOptions {
            location,
            create: false,
            max_connections: 2,
            listens: false,
            call_timeout: MINUTE,
            heartbeat_timeout: MINUTE,
            cluster: None,
            application: "million".to_owned(),
        };
        Self {
            name: HostName::new("web-0").unwrap(),
            instance: InstanceId::generate(),
            store: store::open(&options).unwrap(),
            runtime: tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap(),
        }
    }

    /// Builds a claim for a new trigger that is due now.
    fn claim(&self, job: &str) -> Claim {
        // Scheduled times are stored in milliseconds, and a whole run can take less than one.
        self.runtime.block_on(async { tokio::time::sleep(Duration::from_millis(1)).await });
        Claim {
            run: RunId::generate(),
            trigger: Trigger::scheduled(JobName::new(job).unwrap(), Utc::now()),
            attempt: 1,
            kind: TriggerKind::Schedule,
            claimant: Claimant {
                host: self.name.clone(),
                instance: self.instance,
                owner: Owner::generate(&self.name, self.instance),
                resource: Resource::new(format!("job:{job}")).unwrap(),
                ttl: Ttl::new(MINUTE).unwrap(),
                expected_now: None,
            },
            when_held: WhenHeld::Skip,
            start_deadline: MINUTE,
            reruns_left: 0,
        }
    }

    fn granted(&self, claim: &Claim) -> RunKey {
        let answer = self.runtime.block_on(self.store.claim(claim, 1)).unwrap().0;
        let Claimed::Granted(grant) = answer else { panic!("{answer:?}") };
        let Claimant { owner, resource, .. } = claim.claimant.clone();
        RunKey { run: claim.run, owner, resource, token: grant.token }
    }

    fn finish(&self, key: &RunKey) {
        let result = RunResult {
            state: RunState::Succeeded,
            exit_code: Some(0),
            signal: None,
            reason: None,
            started_at: Some(Utc::now()),
            finished_at: Utc::now(),
            output_tail: None,
            cpu: None,
            memory_peak_kib: None,
        };
        self.runtime.block_on(self.store.finish(key, &result, &[])).unwrap();
    }
}
