//! A lock is not granted after its caller has timed out. Otherwise a process that has exited would hold it for the
//! whole TTL.

use std::assert_matches;
use std::time::{Duration, Instant};

use chrono::TimeDelta;
use cronlatch::store::{Acquire, OpenOptions, Store, StoreError};

use super::database::{TestDb, cluster};
use super::fixtures::*;
use super::holding::command_holder;
use super::renewing::is_renewed;
use crate::support::wait::eventually_async;

on_postgres!(
    a_timed_out_acquire_grants_no_lock,
    a_timed_out_hold_grants_no_lock,
    a_timed_out_renewal_does_not_extend_the_lock,
    a_renewal_succeeds_after_a_clock_step,
    a_free_lock_is_granted_despite_a_wrong_expected_time,
    a_hold_with_a_wrong_expected_time_is_recorded_once,
);

// SQLite calls wait in the caller's own process.
on_sqlite!(
    a_free_lock_is_granted_despite_a_wrong_expected_time,
    a_hold_with_a_wrong_expected_time_is_recorded_once,
    calls_that_time_out_on_a_locked_file_grant_nothing,
);

/// The call timeout of [`store_with_short_timeout`].
const TIMEOUT: Duration = Duration::from_secs(4);

/// The longest that a timed-out call may take on a loaded machine.
const MAX_ELAPSED: Duration = Duration::from_secs(10);

/// Identifies the sessions that the tests suspend.
const APPLICATION_NAME: &str = "giving-up";

fn store_with_short_timeout(db: &TestDb) -> Store {
    db.store_with(|options: &mut OpenOptions| {
        options.call_timeout = TIMEOUT;
        options.heartbeat_timeout = TIMEOUT;
        APPLICATION_NAME.clone_into(&mut options.application);
    })
}

/// The PIDs of the backends of [`store_with_short_timeout`].
async fn sessions(db: &TestDb) -> Vec<String> {
    let condition = format!("datname = current_database() AND application_name = '{APPLICATION_NAME}'");
    db.sql(format!("SELECT pid FROM pg_stat_activity WHERE {condition}")).await
}

/// An acquire request whose expected time matches the database's clock.
async fn attempt_with_expected_time(db: &TestDb, name: &str) -> Acquire {
    Acquire { expected_now: Some(Expected::new(db.now().await)), ..attempt(name, "a") }
}

/// Suspends the backend during a call, resumes it after the caller has timed out, and checks that it granted nothing.
async fn assert_timed_out_call_grants_nothing<T: std::fmt::Debug>(
    db: &TestDb,
    call: impl AsyncFn(&Store, &Acquire) -> Result<T, StoreError>,
) {
    let store = store_with_short_timeout(db);
    // Prepare the statement first, so that the next call hangs in execution.
    call(&store, &attempt_with_expected_time(db, "before").await).await.unwrap();
    let session = sessions(db).await.concat().parse().unwrap();
    let request = attempt_with_expected_time(db, "shared").await;
    let paused = cluster().pause_backend(session);
    let began = Instant::now();
    let answer = call(&store, &request).await;
    assert!(matches!(answer, Err(StoreError::TimedOut { .. })) && began.elapsed() < MAX_ELAPSED, "{answer:?}");
    drop(store);
    paused.resume();
    eventually_async("the suspended session has ended", RENEWAL_TIMEOUT, async || sessions(db).await.is_empty()).await;
    assert_eq!(db.count("distributed_locks", "resource = 'shared'").await, 0);
    assert_eq!(db.count("holds", "resource = 'shared'").await, 0);
}

async fn a_timed_out_acquire_grants_no_lock(db: &TestDb) {
    assert_timed_out_call_grants_nothing(db, async |store, request| store.acquire(request).await).await;
}

async fn a_timed_out_hold_grants_no_lock(db: &TestDb) {
    assert_timed_out_call_grants_nothing(db, async |store, request| store.hold(request, &command_holder()).await).await;
}

async fn a_timed_out_renewal_does_not_extend_the_lock(db: &TestDb) {
    let store = store_with_short_timeout(db);
    let grant = acquire(&store, "shared", "a").await;
    let batch = [renewal("shared", "a", grant.token)];
    let renew = async || store.renew(&batch, TIMEOUT).await;
    assert!(is_renewed(&renew().await.unwrap()[0]));
    let before = lock(&store, "shared").await.holder.expires_at;
    // Renewals use a separate session.
    let paused: Vec<_> =
        sessions(db).await.iter().map(|session| cluster().pause_backend(session.parse().unwrap())).collect();
    let answer = renew().await;
    assert_matches!(answer, Err(StoreError::TimedOut { .. }));
    drop(store);
    paused.into_iter().for_each(|paused| paused.resume());
    eventually_async("the suspended sessions have ended", RENEWAL_TIMEOUT, async || sessions(db).await.is_empty())
        .await;
    assert_eq!(lock(&db.store(), "shared").await.holder.expires_at, before);
}

async fn a_renewal_succeeds_after_a_clock_step(db: &TestDb) {
    let store = db.store();
    for hours in [0, 1, -1] {
        db.freeze_clock(noon() + TimeDelta::hours(hours)).await;
        let name = format!("report-{hours}");
        let grant = acquire(&store, &name, "a").await;
        assert!(
            is_renewed(&store.renew(&[renewal(&name, "a", grant.token)], RENEWAL_TIMEOUT).await.unwrap()[0]),
            "{hours}"
        );
    }
}

async fn a_free_lock_is_granted_despite_a_wrong_expected_time(db: &TestDb) {
    let store = db.store();
    for (name, offset) in [("slow", TimeDelta::hours(-1)), ("fast", TimeDelta::hours(1))] {
        let expected_now = Some(Expected::new(db.now().await + offset));
        let answer = store.acquire(&Acquire { expected_now, ..attempt(name, "a") }).await.unwrap();
        assert!(answer.is_granted(), "{name}: {answer:?}");
    }
}

async fn a_hold_with_a_wrong_expected_time_is_recorded_once(db: &TestDb) {
    let store = db.store();
    let expected_now = Some(Expected::new(db.now().await - TimeDelta::hours(1)));
    let grant =
        store.hold(&Acquire { expected_now, ..attempt("shared", "a") }, &command_holder()).await.unwrap().granted();
    assert_eq!(db.count("holds", &format!("token = {}", grant.token)).await, 1);
}

async fn calls_that_time_out_on_a_locked_file_grant_nothing(db: &TestDb) {
    let store = store_with_short_timeout(db);
    store.locks().await.unwrap();
    let blocker = db.block("distributed_locks", "true").await;
    store.acquire(&attempt("shared", "a")).await.unwrap_err();
    store.hold(&attempt("shared", "a"), &command_holder()).await.unwrap_err();
    blocker.end().await;
    // This call queues behind any work that is still pending.
    acquire(&store, "other", "a").await;
    assert_eq!(db.count("distributed_locks", "resource = 'shared'").await, 0);
    assert_eq!(db.count("holds", "1 = 1").await, 0);
}
