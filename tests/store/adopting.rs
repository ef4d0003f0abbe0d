//! Adopting offline runs, which a host started while the database was unreachable.

use std::assert_matches;

use cronlatch::store::{Claim, Claimed, Retried, Taken};
use cronlatch::trigger::{RunId, RunState};

use super::database::TestDb;
use super::fixtures::*;

on_both_databases!(
    a_run_that_was_lost_and_adopted_can_be_rerun_and_retried,
    an_adopted_run_is_running_and_holds_its_lock_from_its_start,
    adoption_ignores_pauses_and_the_watermark,
    adoption_reuses_the_run_of_an_unanswered_claim,
    adoption_writes_nothing_while_the_lock_is_held,
    adoption_cancels_a_waiting_rerun_of_the_same_trigger,
);

async fn an_adopted_run_is_running_and_holds_its_lock_from_its_start(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon() + 60 * SECOND).await;
    let claim = host.claim("rotate", noon());
    let grant = host.store.adopt(&claim, noon()).await.unwrap().granted();
    let stored = row(&host.store, claim.run).await;
    assert_eq!((stored.state, stored.attempt, stored.host.as_deref()), (RunState::Running, 1, Some("web-1")));
    assert_eq!((stored.claimed_at, stored.started_at, stored.token), (Some(noon()), Some(noon()), Some(grant.token)));
    assert_eq!(lock(&host.store, "job:rotate").await.holder.held, 60 * SECOND);

    let next = host.claim("rotate", noon() + 30 * SECOND);
    let Claimed::Held { holder: Some(holder), .. } = host.store.claim_single(&next).await.unwrap() else {
        panic!("not held")
    };
    assert_eq!(holder.run, Some(claim.run), "an adopted run blocks other triggers");

    let key = key(&claim, &grant);
    host.store.finish(&key, &success(), &[]).await.unwrap();
    assert!(!is_held(&host.store, "job:rotate").await);
    assert!(matches!(host.store.adopt(&claim, noon()).await, Ok(Taken::Gone)), "a finished run is not adopted again");
    assert_eq!(row(&host.store, claim.run).await.state, RunState::Succeeded);
}

async fn adoption_ignores_pauses_and_the_watermark(db: &TestDb) {
    let host = Host::new(db, "web-1");
    host.register("rotate", "digest").await;
    db.freeze_clock(noon()).await;
    db.sql("UPDATE job_progress SET caught_up_through = '2031-05-01T12:00:00.000Z'").await;
    host.store.pause(&job("rotate"), &pause_request()).await.unwrap();
    let refused = host.claim("rotate", noon());
    assert_matches!(host.store.claim_single(&refused).await, Ok(Claimed::Paused));
    host.store.adopt(&refused, noon()).await.unwrap().granted();
    assert_eq!(row(&host.store, refused.run).await.state, RunState::Running);
}

async fn adoption_reuses_the_run_of_an_unanswered_claim(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let claim = host.claim("rotate", freeze_at_noon(db).await);
    let granted = host.run(&claim).await;
    let adopted = host.store.adopt(&claim, noon()).await.unwrap().granted();
    assert_eq!(adopted.token, granted.token);

    // The lock expires and recovery marks the run as lost.
    db.freeze_clock(noon() + 2 * TTL).await;
    assert_eq!(host.store.recover(None).await.unwrap().lost.len(), 1);
    let adopted = host.store.adopt(&claim, noon()).await.unwrap().granted();
    assert!(adopted.token > granted.token);
    let stored = row(&host.store, claim.run).await;
    assert_eq!((stored.state, stored.reason, stored.finished_at), (RunState::Running, None, None));
    assert_eq!(db.count("runs", "1 = 1").await, 1);
}

async fn adoption_writes_nothing_while_the_lock_is_held(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let before = host.run(&host.claim("rotate", freeze_at_noon(db).await)).await;
    let claim = host.claim("rotate", noon() + SECOND);
    let Taken::Held(holder) = host.store.adopt(&claim, noon()).await.unwrap() else { panic!("not held") };
    assert_eq!(holder.run, Some(before.run));
    assert_eq!(db.count("runs", "1 = 1").await, 1);
    host.store.finish(&before, &success(), &[]).await.unwrap();
    host.store.adopt(&claim, noon()).await.unwrap().granted();
}

async fn adoption_cancels_a_waiting_rerun_of_the_same_trigger(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let mut lost = host.claim("rotate", freeze_at_noon(db).await);
    lost.reruns_left = 1;
    host.run(&lost).await;
    db.freeze_clock(noon() + 2 * TTL).await;
    let rerun = host.store.recover(None).await.unwrap().lost[0].rerun.unwrap();
    let other = host.claim("rotate", noon());
    host.store.adopt(&other, noon()).await.unwrap().granted();
    let state = async |run: RunId| row(&host.store, run).await;
    assert_eq!((state(other.run).await.state, state(other.run).await.attempt), (RunState::Running, 3));
    let cancelled = state(rerun).await;
    assert_eq!((cancelled.state, cancelled.reason.as_deref()), (RunState::Cancelled, Some("late_success")));
}

/// Freezes the database's clock at noon and returns that time.
async fn freeze_at_noon(db: &TestDb) -> chrono::DateTime<chrono::Utc> {
    db.freeze_clock(noon()).await;
    noon()
}

async fn a_run_that_was_lost_and_adopted_can_be_rerun_and_retried(db: &TestDb) {
    db.freeze_clock(noon()).await;
    let host = Host::new(db, "a");
    let claim = Claim { reruns_left: 1, ..host.claim("backup", noon()) };
    let mut own = host.run(&claim).await;
    for attempt in [2, 3] {
        db.freeze_clock(noon() + TTL * attempt).await;
        let rerun = host.store.recover(None).await.unwrap().lost[0].rerun.unwrap();
        own = key(&claim, &host.store.adopt(&claim, noon()).await.unwrap().granted());
        let rerun = row(&host.store, rerun).await;
        assert_eq!((rerun.attempt, rerun.state), (attempt, RunState::Cancelled));
    }
    let next = next_attempt(&own).run;
    for _ in 0..2 {
        assert_eq!(host.store.retry(&own, &failure(), next, PAUSE).await.unwrap(), Retried::Claimed { attempt: 4 });
    }
}
