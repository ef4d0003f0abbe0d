//! Concurrent calls from one host, which share statements and commits.

use std::pin::pin;

use cronlatch::store::{Acquire, BlockedOutcome, Claim, Claimed, Recorded, Released, Server, Store, WhenHeld};
use cronlatch::trigger::SkipReason;
use futures_util::FutureExt;
use futures_util::future::join_all;

use super::database::{TestDb, cluster};
use super::fixtures::*;
use super::holding::command_holder;
use crate::support::proxy::{Mode, Proxy};
use crate::support::wait::{WAIT_TIMEOUT, eventually_async};

on_both_databases!(
    each_batched_claim_gets_its_own_run_lock_and_response,
    concurrent_batches_grant_each_trigger_exactly_once,
    concurrent_calls_share_a_commit,
    a_cancelled_call_does_not_affect_the_rest_of_its_batch,
);

/// A store with one work connection, which is not open yet.
pub fn cold_store(db: &TestDb) -> Store {
    db.store_with(|options| options.max_connections = 2)
}

/// Keeps all calls to a [`cold_store`] waiting for their turn until the result is dropped.
async fn take_turn(db: &TestDb, store: &Store) -> impl Sized {
    let mut read = matches!(db, TestDb::Postgres(_)).then(|| Box::pin(store.locks()));
    // It occupies the connection, and is never polled again.
    assert!(read.as_mut().is_none_or(|read| read.now_or_never().is_none()));
    (read, store.between_writes().await)
}

/// Runs calls to a [`cold_store`] so that they all join one batch.
pub async fn as_one_batch<T>(
    db: &TestDb,
    store: &Store,
    calls: impl IntoIterator<Item = impl Future<Output = T>>,
) -> Vec<T> {
    let (turn, mut calls) = (take_turn(db, store).await, pin!(join_all(calls)));
    assert!(tokio::task::unconstrained(&mut calls).now_or_never().is_none());
    drop(turn);
    calls.await
}

/// Returns one future per claim, to run concurrently.
fn claims(host: &Host, claims: Vec<Claim>) -> impl IntoIterator<Item = impl Future<Output = Claimed> + Send + 'static> {
    let store = host.store.clone();
    claims.into_iter().map(move |claim| {
        let store = store.clone();
        async move { store.claim_single(&claim).await.unwrap() }
    })
}

async fn each_batched_claim_gets_its_own_run_lock_and_response(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let mut batch: Vec<_> = (0..120).map(|number| host.claim(&format!("job-{number}"), now)).collect();
    // Two jobs that share a lock, one that waits for that lock, a duplicate trigger and one that is far too early.
    let shared = |name: &str| Claim { claimant: host.claimant("shared"), ..host.claim(name, now) };
    batch.extend([shared("one"), shared("two")]);
    batch.push(Claim { when_held: WhenHeld::Wait(TTL), ..shared("three") });
    batch.extend([host.claim("twice", now), host.claim("twice", now), host.claim("early", now + 60 * SECOND)]);
    let runs: Vec<_> = batch.iter().map(|claim| claim.run).collect();
    let answers = run_concurrently(claims(&host, batch)).await;

    let (own, special) = answers.split_at(120);
    let mut tokens: Vec<_> = own.iter().map(|answer| answer.clone().grant().expect("the lock is free").token).collect();
    tokens.sort();
    tokens.dedup();
    assert_eq!(tokens.len(), 120);
    for (number, answer) in own.iter().enumerate() {
        let held = lock(&host.store, &format!("job:job-{number}")).await.holder;
        assert_eq!((held.run, Some(held.token)), (Some(runs[number]), answer.clone().grant().map(|grant| grant.token)));
    }
    let classify = |answer: &Claimed| match answer {
        Claimed::Granted(_) => "granted",
        Claimed::Held { became: BlockedOutcome::Skipped(SkipReason::LockHeld), .. } => "skipped",
        Claimed::Held { became: BlockedOutcome::Waiting { .. }, .. } => "waits",
        Claimed::AlreadyClaimed { .. } => "is another's",
        Claimed::TooEarly { .. } => "is early",
        _ => "is odd",
    };
    let mut special: Vec<_> = special.iter().map(classify).collect();
    assert_eq!(special.pop(), Some("is early"));
    let mut twice = special.split_off(3);
    twice.sort_unstable();
    assert_eq!(twice, ["granted", "is another's"]);
    assert_eq!(special.iter().filter(|answer| **answer == "granted").count(), 1, "{special:?}");
    assert!(special[..2].iter().all(|answer| ["granted", "skipped"].contains(answer)), "{special:?}");
    assert!(["granted", "waits"].contains(&special[2]), "{special:?}");
    assert_eq!(db.errors_logged(), [""; 0]);
}

async fn concurrent_batches_grant_each_trigger_exactly_once(db: &TestDb) {
    let hosts: Vec<_> = warm_stores(db, 4).await.into_iter().map(|store| Host::with_store(store, "web")).collect();
    let now = db.now().await;
    let batch = |host: &Host| (0..60).map(|number| host.claim(&format!("job-{number}"), now)).collect::<Vec<_>>();
    let claims: Vec<_> = hosts.iter().flat_map(|host| claims(host, batch(host))).collect();
    let answers = run_concurrently(claims).await;
    for number in 0..60 {
        let for_trigger = answers.iter().skip(number).step_by(60);
        assert_eq!(for_trigger.filter(|answer| matches!(answer, Claimed::Granted(_))).count(), 1, "job-{number}");
    }
    assert_eq!(db.count("runs", "state = 'claimed'").await, 60);
    assert_eq!(db.errors_logged(), [""; 0]);
}

/// Runs calls that each write one lock, and asserts that they share one commit.
async fn in_one_commit<T>(
    db: &TestDb,
    store: &Store,
    calls: impl IntoIterator<Item = impl Future<Output = T>>,
) -> Vec<T> {
    let TestDb::Sqlite(sqlite) = db else {
        let answers = as_one_batch(db, store, calls).await;
        assert_eq!(db.sql("SELECT count(DISTINCT xmin::text) FROM distributed_locks").await, ["1"]);
        return answers;
    };
    db.sql("PRAGMA wal_checkpoint(TRUNCATE)").await;
    let answers = as_one_batch(db, store, calls).await;
    // The log has a 32-byte header. Each frame has a 24-byte header, whose second field is zero unless it is a commit.
    let log = std::fs::read(format!("{}-wal", sqlite.path().display())).unwrap();
    let commits = log[32..].chunks(24 + 4096).filter(|frame| frame[4..8] != [0; 4]).count();
    assert_eq!(commits, 1);
    answers
}

async fn concurrent_calls_share_a_commit(db: &TestDb) {
    let (host, now) = (Host::new(db, "web-1"), db.now().await);
    let [claimer, finisher, holder, releaser] = [(); 4].map(|()| cold_store(db));
    let claims: Vec<_> = (0..40).map(|number| host.claim(&format!("job-{number}"), now)).collect();
    let answers = in_one_commit(db, &claimer, claims.iter().map(|claim| claimer.claim_single(claim))).await;
    let keys: Vec<_> = claims.iter().zip(answers).map(|(claim, it)| key(claim, &it.unwrap().granted())).collect();

    let result = success();
    for finished in in_one_commit(db, &finisher, keys.iter().map(|key| finisher.finish(key, &result, &[]))).await {
        assert_eq!(finished.unwrap().recorded, Recorded::Yes);
    }

    let (expected_now, command) = (Some(Expected::new(db.now().await)), command_holder());
    let requests = keys.iter().map(|key| Acquire { expected_now, ..attempt(key.resource.as_str(), "a") });
    let requests: Vec<_> = requests.collect();
    let answers = in_one_commit(db, &holder, requests.iter().map(|request| holder.hold(request, &command))).await;
    assert!(answers.into_iter().all(|answer| answer.unwrap().is_granted()));

    let releases = requests.iter().map(|request| releaser.release_hold(&request.resource, &request.owner, None));
    assert!(
        in_one_commit(db, &releaser, releases).await.into_iter().all(|answer| answer.unwrap() == Released::Released)
    );
}

async fn a_cancelled_call_does_not_affect_the_rest_of_its_batch(db: &TestDb) {
    let (host, now) = (Host::with_store(cold_store(db), "web-1"), db.now().await);
    let claims: Vec<_> = (0..10).map(|number| host.claim(&format!("job-{number}"), now)).collect();
    let turn = take_turn(db, &host.store).await;
    let mut leader = Box::pin(host.store.claim_single(&claims[0]));
    let mut cancelled_early = Box::pin(host.store.claim_single(&claims[1]));
    let mut others = pin!(join_all(claims[2..].iter().map(|claim| host.store.claim_single(claim))));
    assert!((&mut leader).now_or_never().is_none() && (&mut cancelled_early).now_or_never().is_none());
    assert!((&mut others).now_or_never().is_none());
    // The first call is next in turn, so another has to lead the batch.
    drop((cancelled_early, leader, turn));
    assert!(others.await.into_iter().all(|answer| answer.unwrap().is_granted()));
    assert_eq!(db.count("runs", "job IN ('job-0', 'job-1')").await, 0);
}

/// Starts a read that keeps one of the store's connections busy until it is awaited.
fn occupy_connection(store: &Store, proxy: &Proxy) -> impl Future<Output: Sized> {
    proxy.set(Mode::StallDown);
    let store = store.clone();
    let mut read = Box::pin(async move { store.locks().await });
    assert!((&mut read).now_or_never().is_none());
    proxy.set(Mode::Ok);
    read.map(Result::unwrap)
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn a_connection_is_kept_if_a_batch_answers_the_call_that_was_opening_it_on_postgres() {
    let db = TestDb::postgres().await;
    let proxy = Proxy::to_port(cluster().port());
    let store = db.store_behind(&proxy, "");
    let command = command_holder();
    let expected_now = Some(Expected::new(db.now().await));
    let hold = async |lock| {
        store.hold(&Acquire { expected_now, ..attempt(lock, "a") }, &command).await.unwrap().granted();
    };
    hold("warm-up").await;

    // The second connection cannot finish opening while this proxy stalls.
    let stalling = Proxy::to_port(cluster().port());
    stalling.set(Mode::Stall);
    proxy.redirect(Server::Tcp("127.0.0.1".to_owned(), stalling.address().port()));
    let read = occupy_connection(&store, &proxy);
    let leader = async {
        eventually_async("a second connection", WAIT_TIMEOUT, async || stalling.connections() == 1).await;
        read.await;
        hold("leader").await;
    };
    tokio::join!(hold("follower"), leader);

    // No third connection can be opened, so the last call succeeds only on the second.
    proxy.redirect(Server::Unix("/nonexistent".into()));
    let read = occupy_connection(&store, &proxy);
    stalling.set(Mode::Ok);
    hold("last").await;
    read.await;
    db.remove().await;
}
