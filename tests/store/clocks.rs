//! Lock expiry at millisecond precision, and steps of the database's clock.

use std::time::Duration;

use chrono::TimeDelta;
use cronlatch::store::{Acquire, Acquired, Loss, Released, Renewed};

use super::database::TestDb;
use super::fixtures::*;

on_both_databases!(
    a_lock_is_held_a_millisecond_before_its_expiry,
    a_lock_is_expired_exactly_at_its_expiry,
    a_takeover_is_refused_after_a_clock_step,
    a_takeover_tolerates_a_clock_offset_under_a_second,
    a_clock_step_does_not_block_a_grant_without_a_takeover,
    a_backward_clock_step_does_not_revive_a_released_lock,
    a_backward_clock_step_does_not_revive_the_lock_of_an_ended_run,
    a_backward_clock_step_extends_a_lease,
    locks_do_not_depend_on_the_host_clock,
);

const JUST_BEFORE_EXPIRY: Duration = Duration::from_millis(59_999);

async fn a_lock_is_held_a_millisecond_before_its_expiry(db: &TestDb) {
    let store = db.store();
    db.freeze_clock(noon()).await;
    let grant = acquire(&store, "report", "a").await;
    acquire(&store, "renewed", "a").await;
    acquire(&store, "released", "a").await;
    let now = noon() + JUST_BEFORE_EXPIRY;
    db.freeze_clock(now).await;
    let held = holder("report", "a", &grant, now);
    assert_eq!(held.remaining, MILLISECOND);
    assert_eq!(store.acquire(&attempt("report", "b")).await.unwrap(), Acquired::Held(held.clone()));
    assert_eq!(lock(&store, "report").await.holder, held);
    let renewed = store.renew(&[renewal("renewed", "a", None)], RENEWAL_TIMEOUT).await.unwrap();
    assert!(matches!(renewed[..], [Renewed::Renewed { .. }]), "{renewed:?}");
    assert_eq!(store.release(&resource("released"), &owner("a"), None).await.unwrap(), Released::Released);
    assert_eq!(acquire(&store, "report", "a").await.token, grant.token);
}

async fn a_lock_is_expired_exactly_at_its_expiry(db: &TestDb) {
    let store = db.store();
    db.freeze_clock(noon()).await;
    let grant = acquire(&store, "report", "a").await;
    db.freeze_clock(noon() + TTL).await;
    assert!(!is_held(&store, "report").await);
    assert_eq!(
        store.renew(&[renewal("report", "a", None)], RENEWAL_TIMEOUT).await.unwrap(),
        [Renewed::Lost(Loss::Expired)]
    );
    assert_eq!(store.release(&resource("report"), &owner("a"), None).await.unwrap(), Released::NotFound);
    let taken = acquire(&store, "report", "b").await;
    assert_eq!(taken.taken_from.map(|from| from.token), Some(grant.token));
}

async fn a_takeover_is_refused_after_a_clock_step(db: &TestDb) {
    let store = db.store();
    db.freeze_clock(noon()).await;
    acquire(&store, "report", "a").await;
    let now = noon() + 10 * TTL;
    db.freeze_clock(now).await;
    let before = db.sql("SELECT * FROM distributed_locks").await;
    // The expected time advances with the host's clock while the database's clock is frozen.
    for offset in [TimeDelta::milliseconds(2_500), TimeDelta::milliseconds(-1_001), TimeDelta::hours(-1)] {
        for name in ["a", "b"] {
            let checked = Acquire { expected_now: Some(Expected::new(now - offset)), ..attempt("report", name) };
            let answer = store.acquire(&checked).await.unwrap();
            let Acquired::ClockStepped { off_ms } = answer else { panic!("{answer:?}") };
            assert!((offset.num_milliseconds() - off_ms).abs() < 1_000, "{off_ms}");
        }
    }
    assert_eq!(db.sql("SELECT * FROM distributed_locks").await, before);
    let in_sync = Acquire { expected_now: Some(Expected::new(now)), ..attempt("report", "b") };
    assert!(store.acquire(&in_sync).await.unwrap().granted().taken_from.is_some());
}

async fn a_takeover_tolerates_a_clock_offset_under_a_second(db: &TestDb) {
    let store = db.store();
    db.freeze_clock(noon()).await;
    for offset in [-900, -1, 0, 1] {
        let name = format!("report{offset}");
        acquire(&store, &name, "a").await;
        db.let_expire(&name).await;
        let checked = Acquire {
            expected_now: Some(Expected::new(noon() + TimeDelta::milliseconds(offset))),
            ..attempt(&name, "b")
        };
        assert!(store.acquire(&checked).await.unwrap().granted().taken_from.is_some());
    }
}

async fn a_clock_step_does_not_block_a_grant_without_a_takeover(db: &TestDb) {
    let store = db.store();
    db.freeze_clock(noon()).await;
    acquire(&store, "released", "a").await;
    store.release(&resource("released"), &owner("a"), None).await.unwrap();
    let own = acquire(&store, "own", "b").await;
    for name in ["free", "released", "own"] {
        let stepped = Acquire { expected_now: Some(Expected::new(noon() - TimeDelta::hours(1))), ..attempt(name, "b") };
        let grant = store.acquire(&stepped).await.unwrap().granted();
        assert_eq!(grant.taken_from, None);
        assert_eq!(grant.token == own.token, name == "own");
    }
}

async fn a_backward_clock_step_does_not_revive_a_released_lock(db: &TestDb) {
    let store = db.store();
    db.freeze_clock(noon()).await;
    let grant = acquire(&store, "report", "a").await;
    store.release(&resource("report"), &owner("a"), None).await.unwrap();
    for back in [TimeDelta::seconds(30), TimeDelta::hours(1), TimeDelta::days(3650)] {
        db.freeze_clock(noon() - back).await;
        assert!(!is_held(&store, "report").await);
        let answers = store.renew(&[renewal("report", "a", grant.token)], RENEWAL_TIMEOUT).await.unwrap();
        assert_eq!(answers, [Renewed::Lost(Loss::Gone)]);
        assert_eq!(store.release(&resource("report"), &owner("a"), None).await.unwrap(), Released::NotFound);
    }
    assert_eq!(acquire(&store, "report", "b").await.taken_from, None);
}

async fn a_backward_clock_step_does_not_revive_the_lock_of_an_ended_run(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    let finished = host.run(&host.claim("finished", noon())).await;
    host.store.finish(&finished, &success(), &[]).await.unwrap();
    let requeued = host.run(&host.claim("given back", noon())).await;
    host.store.requeue(&requeued, "drain").await.unwrap();
    host.run(&host.claim("lost", noon())).await;
    db.freeze_clock(noon() + 2 * TTL).await;
    assert_eq!(host.store.recover(None).await.unwrap().lost.len(), 1);
    db.freeze_clock(noon() - TimeDelta::hours(1)).await;
    for name in ["job:finished", "job:given back", "job:lost"] {
        assert!(!is_held(&host.store, name).await, "{name}");
        assert_eq!(acquire(&host.store, name, "b").await.taken_from, None);
    }
}

async fn a_backward_clock_step_extends_a_lease(db: &TestDb) {
    let store = db.store();
    db.freeze_clock(noon()).await;
    let grant = acquire(&store, "report", "a").await;
    db.freeze_clock(noon() - TimeDelta::hours(1)).await;
    assert!(!store.acquire(&attempt("report", "b")).await.unwrap().is_granted());
    assert_eq!(lock(&store, "report").await.holder.token, grant.token);
    // The acquisition time is in the future, so the held duration is clamped to zero.
    assert_eq!(lock(&store, "report").await.holder.held, Duration::ZERO);
    let renewed = store.renew(&[renewal("report", "a", grant.token)], RENEWAL_TIMEOUT).await.unwrap();
    assert!(matches!(renewed[..], [Renewed::Renewed { .. }]), "{renewed:?}");
}

async fn locks_do_not_depend_on_the_host_clock(db: &TestDb) {
    let store = db.store();
    for days in [-4000, 4000] {
        db.set_clock(TimeDelta::days(days)).await;
        let name = format!("report{days}");
        let grant = acquire(&store, &name, "a").await;
        assert!((grant.acquired_at - db.now().await).abs() < TimeDelta::minutes(1));
        let left = grant.valid_until.remaining();
        assert!(left <= TTL && left > TTL / 2, "{left:?}");
        assert!(!store.acquire(&attempt(&name, "b")).await.unwrap().is_granted());
    }
}
