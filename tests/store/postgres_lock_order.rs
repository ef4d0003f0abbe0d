//! The rules of `migrations/postgres/0008_lock_order.sql`, which prevent deadlocks and races with pruning.
//!
//! `hosts_that_do_everything_at_once_never_deadlock` finds a violation only by chance. These tests stop a transaction at
//! the point that matters.

use std::assert_matches;
use std::sync::atomic::{AtomicBool, Ordering};

use chrono::{DateTime, TimeDelta, Utc};
use cronlatch::store::{CatchUpPlan, Claimed};
use cronlatch::trigger::RunState;

use super::catching_up::{claimed_and_finished, plan};
use super::database::{Blocker, TestDb, text};
use super::fixtures::*;
use crate::support::wait::{WAIT_TIMEOUT, eventually_async};

on_postgres!(
    a_claim_does_not_wait_for_a_run_that_is_finishing,
    a_trigger_is_not_granted_again_while_its_run_is_being_pruned,
    a_claim_notices_pruning_that_commits_between_its_reads,
    a_downstream_run_is_not_queued_again_when_pruning_commits_between_the_reads,
    catch_up_does_not_wait_for_a_run_that_is_being_changed,
    a_finish_locks_its_downstream_jobs_before_its_run,
);

const PRUNE: &str = "SELECT cronlatch_prune_count('backup', 1, 1000, '{}')";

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
    let answer = host.store.claim_single(&host.claim("backup", now)).await;
    assert_matches!(answer, Ok(Claimed::AlreadyClaimed { run, .. }) if run == first.run);
    finishing.end().await;
}

/// Two finished runs of `backup`. Returns the scheduled time of the older one, which `PRUNE` deletes.
async fn prunable_run(db: &TestDb, host: &Host) -> DateTime<Utc> {
    db.wait_for_rows_at_length().await;
    host.register("backup", "digest").await;
    db.sql("UPDATE job_progress SET caught_up_through = 'epoch'").await;
    let old = db.now().await - TimeDelta::hours(2);
    for at in [old, old + TimeDelta::hours(1)] {
        claimed_and_finished(host, &host.claim("backup", at)).await;
    }
    old
}

/// Starts a call, and commits the transaction once the call has returned or is waiting for a lock.
async fn commit_during<T>(db: &TestDb, transaction: Blocker, call: impl Future<Output = T>) -> T {
    let has_returned = AtomicBool::new(false);
    let call = async {
        let answer = call.await;
        has_returned.store(true, Ordering::Relaxed);
        answer
    };
    let commit = async {
        let is_due = async || has_returned.load(Ordering::Relaxed) || is_a_session_waiting(db).await;
        eventually_async("the call returns or waits", WAIT_TIMEOUT, is_due).await;
        transaction.commit().await;
    };
    tokio::join!(call, commit).0
}

async fn a_trigger_is_not_granted_again_while_its_run_is_being_pruned(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let claim = host.claim("backup", prunable_run(db, &host).await);
    let pruning = uncommitted(db, PRUNE).await;
    let answer = commit_during(db, pruning, host.store.claim_single(&claim)).await;
    assert_matches!(answer, Ok(Claimed::AlreadyClaimed { .. }));
    assert_eq!(db.count("runs", "true").await, 1);
}

/// The table lock stops the claim at its first read of `runs`. It must read `pruned_through` after that.
async fn a_claim_notices_pruning_that_commits_between_its_reads(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let claim = host.claim("backup", prunable_run(db, &host).await);
    let pruning = uncommitted(db, &format!("{PRUNE}; LOCK TABLE runs")).await;
    let answer = commit_during(db, pruning, host.store.claim_single(&claim)).await;
    assert_matches!(answer, Ok(Claimed::Forgotten));
}

/// A finish reads `runs` before it queues anything, so the test calls the function that queues a downstream run.
async fn a_downstream_run_is_not_queued_again_when_pruning_commits_between_the_reads(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let old = prunable_run(db, &host).await;
    db.sql("UPDATE runs SET trigger = 'after', origin = gen_random_uuid()").await;
    let follow = format!(
        "BEGIN; SELECT cronlatch_follow(gen_random_uuid(), '{}', '', gen_random_uuid(), 'backup', '{{}}', \
         'job:backup', 60000, 0)",
        text(old)
    );
    let connection = db.as_postgres().connect().await;
    let pruning = uncommitted(db, &format!("{PRUNE}; LOCK TABLE runs")).await;
    commit_during(db, pruning, async move { Blocker::begin(connection, &follow).await.commit().await }).await;
    assert_eq!(db.count("runs", "true").await, 1);
}

async fn catch_up_does_not_wait_for_a_run_that_is_being_changed(db: &TestDb) {
    db.freeze_clock(noon()).await;
    let host = Host::new(db, "web-1");
    host.register("backup", "digest").await;
    // The late run lies beyond `through`, so the count of known runs does not reject the second plan.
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
    let resuming = uncommitted(db, "SELECT cronlatch_resume('load')").await;
    let (success, downstream) = (success(), [downstream_job("load", &["extract"])]);
    let inspect = async {
        eventually_async("the finish waits", WAIT_TIMEOUT, async || is_a_session_waiting(db).await).await;
        assert_eq!(db.sql("SELECT state FROM runs FOR UPDATE SKIP LOCKED").await, ["claimed"]);
        resuming.end().await;
    };
    let (finished, ()) = tokio::join!(host.store.finish(&key, &success, &downstream), inspect);
    assert_eq!(finished.unwrap().followed.len(), 1);
    assert_eq!(row(&host.store, key.run).await.state, RunState::Succeeded);
}
