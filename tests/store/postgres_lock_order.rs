//! The rules that keep PostgreSQL functions from deadlocking: job locks come before run rows, and inserting a run
//! never waits for a transaction that changes an existing one.
//!
//! `hosts_that_do_everything_at_once_never_deadlock` finds a violation only by chance. These tests stop a transaction at
//! the point that matters.

use chrono::TimeDelta;
use cronlatch::store::{CatchUpPlan, Claimed};
use cronlatch::trigger::RunState;

use super::catching_up::{claimed_and_finished, plan};
use super::database::{Blocker, TestDb};
use super::fixtures::*;
use crate::support::wait::{PATIENCE, eventually_async};

on_postgres!(
    a_claim_does_not_wait_for_a_run_that_is_finishing,
    a_trigger_is_not_granted_again_while_its_run_is_being_pruned,
    catch_up_does_not_wait_for_a_run_that_is_being_changed,
    a_finish_locks_its_downstream_jobs_before_its_run,
);

async fn uncommitted(db: &TestDb, sql: &str) -> Blocker {
    Blocker::begin(db.as_postgres().connect().await, &format!("BEGIN; {sql}")).await
}

async fn is_a_session_waiting(db: &TestDb) -> bool {
    db.count("pg_stat_activity", "datname = current_database() AND wait_event_type = 'Lock'").await > 0
}

async fn a_claim_does_not_wait_for_a_run_that_is_finishing(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let first = host.run(&host.claim("backup", now)).await;
    let finishing = uncommitted(db, "UPDATE runs SET state = 'succeeded', finished_at = now()").await;
    let answer = host.store.claim(&host.claim("backup", now)).await;
    assert!(matches!(answer, Ok(Claimed::AlreadyClaimed { run, .. }) if run == first.run), "{answer:?}");
    finishing.end().await;
}

async fn a_trigger_is_not_granted_again_while_its_run_is_being_pruned(db: &TestDb) {
    db.wait_for_rows_at_length().await;
    let host = Host::new(db, "web-1");
    host.register("backup", "digest").await;
    db.sql("UPDATE job_progress SET caught_up_through = 'epoch'").await;
    let old = db.now().await - TimeDelta::hours(2);
    for at in [old, old + TimeDelta::hours(1)] {
        claimed_and_finished(&host, &host.claim("backup", at)).await;
    }
    let pruning = uncommitted(db, "SELECT cronlatch_prune_count_v3('backup', 1, 1000, '{}')").await;

    let (store, claim) = (host.store.clone(), host.claim("backup", old));
    let claiming = tokio::spawn(async move { store.claim(&claim).await });
    let has_met_pruning = async || claiming.is_finished() || is_a_session_waiting(db).await;
    eventually_async("the claim returns or waits", PATIENCE, has_met_pruning).await;
    pruning.commit().await;

    let answer = claiming.await.unwrap().unwrap();
    assert!(matches!(answer, Claimed::AlreadyClaimed { .. }), "{answer:?}");
    assert_eq!(db.count("runs", "true").await, 1);
    assert_eq!(host.store.claim(&host.claim("backup", old)).await.unwrap(), Claimed::Forgotten);
}

async fn catch_up_does_not_wait_for_a_run_that_is_being_changed(db: &TestDb) {
    db.freeze_clock(noon()).await;
    let host = Host::new(db, "web-1");
    host.register("backup", "digest").await;
    let plan = || CatchUpPlan { through: noon(), ..plan(noon()) };
    assert!(host.store.catch_up(&plan()).await.unwrap());
    for change in ["UPDATE runs SET state = 'cancelled', finished_at = now()", "DELETE FROM runs"] {
        let changing = uncommitted(db, change).await;
        let answer = host.store.catch_up(&plan()).await;
        assert!(matches!(answer, Ok(true)), "{change}: {answer:?}");
        changing.end().await;
        assert_eq!(db.count("runs", "true").await, 1);
    }
}

async fn a_finish_locks_its_downstream_jobs_before_its_run(db: &TestDb) {
    db.wait_for_rows_at_length().await;
    let host = Host::new(db, "web-1");
    host.register("load", "digest").await;
    let key = host.run(&host.claim("extract", db.now().await)).await;
    let (store, run) = (host.store.clone(), key.run);
    let resuming = uncommitted(db, "SELECT cronlatch_resume_v1('load')").await;

    let finishing =
        tokio::spawn(async move { store.finish(&key, &success(), &[follower("load", &["extract"])]).await });
    eventually_async("the finish waits for the downstream job", PATIENCE, async || is_a_session_waiting(db).await)
        .await;
    assert_eq!(db.sql("SELECT state FROM runs FOR UPDATE SKIP LOCKED").await, ["claimed"]);
    resuming.end().await;

    assert_eq!(finishing.await.unwrap().unwrap().followed.len(), 1);
    assert_eq!(row(&host.store, run).await.state, RunState::Succeeded);
}
