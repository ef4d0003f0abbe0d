//! On SQLite, a write wakes the processes that wait for it through the file system.

use std::time::Duration;

use cronlatch::store::{Claim, CommandHolder, WhenHeld};
use tokio::time::timeout;

use super::database::TestDb;
use super::fixtures::*;
use super::manual_triggers::manual_request;
use crate::support::wait::WAIT_TIMEOUT;

on_sqlite!(a_release_wakes_others_only_if_its_lock_has_waiters, requests_wake_the_daemons);

/// Whether the write that has just returned sent a wake-up, given whether it should have.
async fn is_woken(wait: impl Future<Output = ()>, expected: bool) -> bool {
    timeout(if expected { WAIT_TIMEOUT } else { Duration::from_millis(300) }, wait).await.is_ok()
}

async fn a_release_wakes_others_only_if_its_lock_has_waiters(db: &TestDb) {
    db.freeze_clock(noon()).await;
    let (host, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    let on = |lock: &str, job: &str| Claim { claimant: host.claimant(lock), ..host.claim(job, noon()) };
    let command = CommandHolder { host: host.name.clone(), user: "root".into(), command: "deploy".into(), pid: None };
    let (alone, blocker) = (host.run(&on("quiet", "a")).await, host.run(&on("busy", "b")).await);
    host.store.hold(&attempt("held", "me"), &command).await.unwrap();
    for (lock, job) in [("busy", "c"), ("held", "d")] {
        host.store.claim_single(&Claim { when_held: WhenHeld::Wait(TTL), ..on(lock, job) }).await.unwrap();
    }
    other.store.until_released().await;

    host.store.finish(&alone, &success(), &[]).await.unwrap();
    assert!(!is_woken(other.store.until_released(), false).await);
    host.store.finish(&blocker, &success(), &[]).await.unwrap();
    assert!(is_woken(other.store.until_released(), true).await);
    host.store.release_hold(&resource("held"), &owner("me"), None).await.unwrap();
    assert!(is_woken(other.store.until_released(), true).await);
}

async fn requests_wake_the_daemons(db: &TestDb) {
    db.freeze_clock(noon()).await;
    let (host, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    host.register("backup", "digest").await;
    other.store.requested().await;

    let run = host.run(&host.claim("other", noon())).await;
    assert!(!is_woken(other.store.requested(), false).await);
    host.store.request_start(&manual_request("backup")).await.unwrap();
    assert!(is_woken(other.store.requested(), true).await);
    host.store.request_cancel(run.run, &cancel()).await.unwrap();
    assert!(is_woken(other.store.requested(), true).await);
}
