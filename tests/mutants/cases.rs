//! Cases for the mutants that no case in `tests/store` detects.

use std::pin::pin;
use std::time::Duration;

use chrono::{TimeDelta, Utc};
use cronlatch::fleet::{HostName, InstanceId};
use cronlatch::job::JobName;
use cronlatch::lock::{Owner, Resource, Ttl};
use cronlatch::store::{Claim, Claimant, Claimed, Location, OpenOptions, SharedStore, WhenHeld, open};
use cronlatch::trigger::{RunId, Trigger, TriggerKind};
use futures_util::FutureExt;
use futures_util::future::join;

use crate::support::postgres::Cluster;

const TIMEOUT: Duration = Duration::from_secs(60);

/// Opens a store that has one connection for claims.
fn store(url: &str) -> SharedStore {
    let options = OpenOptions {
        location: Location::Postgres { url: url.to_owned(), password: None, pooler: false, direct_url: None },
        create: true,
        max_connections: 2,
        listens: false,
        call_timeout: TIMEOUT,
        heartbeat_timeout: TIMEOUT,
        cluster: None,
        application: "cronlatch-test".to_owned(),
    };
    open(&options).unwrap()
}

fn claim(job: &str, minutes_ago: i64, lock: &str) -> Claim {
    let (host, instance) = (HostName::new("web-1").unwrap(), InstanceId::generate());
    let (owner, resource) = (Owner::generate(&host, instance), Resource::new(lock).unwrap());
    Claim {
        run: RunId::generate(),
        trigger: Trigger::scheduled(JobName::new(job).unwrap(), Utc::now() - TimeDelta::minutes(minutes_ago)),
        attempt: 1,
        kind: TriggerKind::Schedule,
        claimant: Claimant { host, instance, owner, resource, ttl: Ttl::new(TIMEOUT).unwrap(), expected_now: None },
        when_held: WhenHeld::Skip,
        start_deadline: TIMEOUT,
        reruns_left: 0,
    }
}

/// PostgreSQL grants only jobs' own locks together, so the active run must be the one with a named lock.
#[tokio::test]
async fn a_batched_claim_is_blocked_by_a_run_under_the_jobs_former_lock() {
    let url = Cluster::shared().create_database().await;
    let (old, new) = (store(&url), store(&url));
    old.migrate().await.unwrap();
    assert!(matches!(old.claim(&claim("backup", 2, "storage")).await.unwrap(), Claimed::Granted(_)));

    let (moved, other) = (claim("backup", 1, "job:backup"), claim("report", 1, "job:report"));
    // This call occupies the connection until both claims are queued.
    let mut read = new.locks();
    assert!((&mut read).now_or_never().is_none());
    let mut batch = pin!(join(new.claim(&moved), new.claim(&other)));
    assert!((&mut batch).now_or_never().is_none());
    drop(read);
    let (moved, other) = batch.await;
    let answers = (moved.unwrap(), other.unwrap());
    assert!(matches!(answers, (Claimed::Held { .. }, Claimed::Granted(_))), "{answers:?}");
}
