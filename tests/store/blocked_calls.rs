//! Calls that wait for a row lock or for the SQLite file must use the time after the wait.
//!
//! The waits here are shorter than every timeout. Longer waits are tested in the database-specific files.

use std::time::{Duration, Instant};

use cronlatch::clock::BootInstant;
use cronlatch::store::{Acquire, Recorded, Released, StoreError};
use tokio::task::JoinSet;

use super::database::TestDb;
use super::fixtures::*;
use crate::support::wait::{WAIT_TIMEOUT, eventually_async};

on_both_databases!(
    a_blocked_grant_counts_from_the_end_of_the_wait,
    an_owner_whose_grant_expired_during_the_wait_gets_a_new_one,
    a_release_that_waited_past_the_expiry_finds_nothing,
    a_briefly_blocked_call_completes,
);

const SHORT: Duration = Duration::from_millis(250);

async fn a_blocked_grant_counts_from_the_end_of_the_wait(db: &TestDb) {
    let store = db.store();
    for round in 0.. {
        let name = format!("report-{round}");
        acquire(&store, &name, "a").await;
        db.let_expire(&name).await;
        let blocker = db.block("distributed_locks", &format!("resource = '{name}'")).await;
        let taker = store.clone();
        let short = Acquire { ttl: ttl(SHORT), ..attempt(&name, "b") };
        let mut waiting = JoinSet::new();
        let began = Instant::now();
        let sent = BootInstant::now();
        waiting.spawn(async move { taker.acquire(&short).await });
        eventually_async("the wait is longer than the grant", WAIT_TIMEOUT, async || began.elapsed() > SHORT).await;
        let unblocked_at = db.now().await;
        blocker.end().await;
        let Some(answer) = unless_busy(waiting.join_all().await, round) else { continue };
        let grant = answer.granted();
        assert!(grant.acquired_at >= unblocked_at, "granted at {}, blocked until {unblocked_at}", grant.acquired_at);
        assert_eq!(grant.expires_at, grant.acquired_at + SHORT);
        assert!(grant.valid_until >= sent + SHORT && grant.valid_until <= BootInstant::now() + SHORT);
        return;
    }
}

async fn an_owner_whose_grant_expired_during_the_wait_gets_a_new_one(db: &TestDb) {
    let store = db.store();
    for round in 0.. {
        let name = format!("report-{round}");
        let short = Acquire { ttl: ttl(SHORT), ..attempt(&name, "a") };
        let first = store.acquire(&short).await.unwrap().granted();
        let blocker = db.block("distributed_locks", &format!("resource = '{name}'")).await;
        let (taker, again) = (store.clone(), attempt(&name, "a"));
        let mut waiting = JoinSet::new();
        waiting.spawn(async move { taker.acquire(&again).await });
        eventually_async("the grant expires", WAIT_TIMEOUT, async || db.now().await > first.expires_at).await;
        blocker.end().await;
        let Some(answer) = unless_busy(waiting.join_all().await, round) else { continue };
        let second = answer.granted();
        assert!(second.token > first.token);
        assert_eq!(second.taken_from.map(|from| from.token), Some(first.token));
        return;
    }
}

async fn a_release_that_waited_past_the_expiry_finds_nothing(db: &TestDb) {
    let store = db.store();
    for round in 0.. {
        let name = format!("report-{round}");
        let short = Acquire { ttl: ttl(SHORT), ..attempt(&name, "a") };
        let grant = store.acquire(&short).await.unwrap().granted();
        let blocker = db.block("distributed_locks", &format!("resource = '{name}'")).await;
        let (releaser, lock_name) = (store.clone(), resource(&name));
        let mut waiting = JoinSet::new();
        waiting.spawn(async move { releaser.release(&lock_name, &owner("a"), None).await });
        eventually_async("the grant expires", WAIT_TIMEOUT, async || db.now().await > grant.expires_at).await;
        blocker.end().await;
        let Some(answer) = unless_busy(waiting.join_all().await, round) else { continue };
        assert_eq!(answer, Released::NotFound);
        assert_eq!(db.count("distributed_locks", "released_at IS NOT NULL").await, 0);
        return;
    }
}

async fn a_briefly_blocked_call_completes(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let run = host.run(&host.claim("backup", db.now().await)).await;
    for round in 0.. {
        let blocker = db.block("runs", "true").await;
        let (store, key) = (host.store.clone(), run.clone());
        let mut waiting = JoinSet::new();
        let began = Instant::now();
        waiting.spawn(async move { store.finish(&key, &success(), &[]).await });
        eventually_async("the call has waited", WAIT_TIMEOUT, async || began.elapsed() > 50 * MILLISECOND).await;
        blocker.end().await;
        let Some(answer) = unless_busy(waiting.join_all().await, round) else { continue };
        assert_eq!(answer.recorded, Recorded::Yes);
        assert!(!is_held(&host.store, "job:backup").await);
        return;
    }
}

/// Returns the only result, or `None` if a slow machine made the call return `Busy`. That is tolerated only in the
/// first five rounds.
#[track_caller]
fn unless_busy<T>(mut answers: Vec<Result<T, StoreError>>, round: u32) -> Option<T> {
    match answers.pop().unwrap() {
        Err(StoreError::Busy { .. }) if round < 5 => None,
        answer => Some(answer.unwrap()),
    }
}
