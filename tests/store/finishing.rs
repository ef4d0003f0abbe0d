//! Finishing a run: its owner records the result once and releases the lock in the same transaction.

use chrono::TimeDelta;
use cronlatch::lock::FencingToken;
use cronlatch::store::{Claim, Finished, LockAtEnd, Recorded, RunKey, RunResult};
use cronlatch::trigger::{RunState, TriggerKind};

use super::database::{TestDb, text};
use super::fixtures::*;

on_both_databases!(
    finishing_records_the_result_and_releases_the_lock,
    every_final_state_can_be_recorded,
    a_late_release_of_an_old_token_does_not_free_the_new_grant,
    a_result_with_a_stale_token_is_not_recorded,
    a_result_from_another_owner_is_not_recorded,
    a_repeated_result_is_acknowledged_and_changes_nothing,
    a_different_result_for_a_finished_run_is_not_recorded,
    a_late_result_replaces_the_lost_state,
    a_loss_found_by_recovery_is_kept_and_distinct_from_a_reported_loss,
    finishing_frees_an_expired_lock_and_reports_the_expiry,
    finishing_after_a_takeover_leaves_the_lock_to_its_new_holder,
    finishing_reports_a_deleted_lock_as_gone,
    finishing_as_lost_queues_a_rerun,
    a_late_result_does_not_affect_the_rerun,
    a_job_records_its_last_run_and_last_success,
    finishing_records_a_missing_start_time,
);

const RECORDED: Finished = Finished { recorded: Recorded::Yes, lock: LockAtEnd::Released, followed: Vec::new() };
const NOT_RECORDED: Finished = Finished { recorded: Recorded::No, lock: LockAtEnd::Gone, followed: Vec::new() };

async fn finishing_records_the_result_and_releases_the_lock(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    let run = host.run(&host.claim("backup", noon())).await;
    host.store.start(&run, noon()).await.unwrap();
    db.freeze_clock(noon() + 9 * SECOND).await;
    let result = RunResult {
        state: RunState::Failed,
        exit_code: Some(3),
        signal: Some(9),
        reason: Some("timed_out".to_owned()),
        started_at: Some(noon() + SECOND),
        finished_at: noon() + 8 * SECOND,
        output_tail: Some("disk full\n\u{fffd} 'quoted' 🦀".to_owned()),
        cpu: Some(1_234 * MILLISECOND),
        memory_peak_kib: Some(5_678),
    };
    assert_eq!(host.store.finish(&run, &result, &[]).await.unwrap(), RECORDED);
    let ended = row(&host.store, run.run).await;
    assert_eq!((ended.state, ended.exit_code, ended.signal), (result.state, result.exit_code, result.signal));
    assert_eq!((ended.reason, ended.output_tail), (result.reason, result.output_tail));
    assert_eq!((ended.cpu, ended.memory_peak_kib), (result.cpu, result.memory_peak_kib));
    // The start time that was recorded earlier is kept.
    assert_eq!((ended.started_at, ended.finished_at), (Some(noon()), Some(noon() + 8 * SECOND)));
    assert!(!is_held(&host.store, "job:backup").await);
    assert_eq!(acquire(&host.store, "job:backup", "b").await.taken_from, None);
}

async fn every_final_state_can_be_recorded(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    for state in RunState::ALL.iter().copied().filter(|state| state.is_final()) {
        let run = host.run(&host.claim(state.as_str(), now)).await;
        assert_eq!(host.store.finish(&run, &run_result(state), &[]).await.unwrap(), RECORDED);
        assert_eq!(row(&host.store, run.run).await.state, state);
    }
}

async fn a_late_release_of_an_old_token_does_not_free_the_new_grant(db: &TestDb) {
    let (one, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    let now = db.now().await;
    let old = one.run(&one.claim("backup", now - SECOND)).await;
    db.let_expire("job:backup").await;
    let new = other.run(&other.claim("backup", now)).await;
    for _ in 0..2 {
        assert_eq!(one.store.finish(&old, &success(), &[]).await.unwrap().lock, LockAtEnd::Gone);
        let held = lock(&one.store, "job:backup").await.holder;
        assert_eq!((held.token, held.run), (new.token, Some(new.run)));
    }
}

async fn a_result_with_a_stale_token_is_not_recorded(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let run = host.run(&host.claim("backup", db.now().await)).await;
    let stale = RunKey { token: FencingToken::new(run.token.get() - 1), ..run.clone() };
    assert_eq!(host.store.finish(&stale, &success(), &[]).await.unwrap(), NOT_RECORDED);
    assert_eq!(row(&host.store, run.run).await.state, RunState::Claimed);
    assert!(is_held(&host.store, "job:backup").await);
}

async fn a_result_from_another_owner_is_not_recorded(db: &TestDb) {
    let (host, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    let run = host.run(&host.claim("backup", db.now().await)).await;
    let foreign = RunKey { owner: other.claimant("job:backup").owner, ..run.clone() };
    assert_eq!(host.store.finish(&foreign, &success(), &[]).await.unwrap(), NOT_RECORDED);
    assert_eq!(row(&host.store, run.run).await.state, RunState::Claimed);
    assert!(is_held(&host.store, "job:backup").await);
}

async fn a_repeated_result_is_acknowledged_and_changes_nothing(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let run = host.run(&host.claim("backup", db.now().await)).await;
    assert_eq!(host.store.finish(&run, &success(), &[]).await.unwrap(), RECORDED);
    let first = row(&host.store, run.run).await;
    let again = host.store.finish(&run, &success(), &[]).await.unwrap();
    assert_eq!(again, Finished { lock: LockAtEnd::Gone, ..RECORDED });
    assert_eq!(row(&host.store, run.run).await, first);
}

async fn a_different_result_for_a_finished_run_is_not_recorded(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let run = host.run(&host.claim("backup", db.now().await)).await;
    host.store.finish(&run, &success(), &[]).await.unwrap();
    let first = row(&host.store, run.run).await;
    for state in [RunState::Failed, RunState::Lost, RunState::Cancelled] {
        assert_eq!(host.store.finish(&run, &run_result(state), &[]).await.unwrap(), NOT_RECORDED);
        assert_eq!(row(&host.store, run.run).await, first);
    }
}

async fn a_late_result_replaces_the_lost_state(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let run = host.run(&host.claim("backup", db.now().await)).await;
    db.let_expire("job:backup").await;
    host.store.recover(None).await.unwrap();
    assert_eq!(row(&host.store, run.run).await.state, RunState::Lost);
    let answer = host.store.finish(&run, &success(), &[]).await.unwrap();
    let late = Finished { recorded: Recorded::AfterLoss, lock: LockAtEnd::Gone, ..RECORDED };
    assert_eq!(answer, late);
    let ended = row(&host.store, run.run).await;
    assert_eq!((ended.state, ended.reason), (RunState::Succeeded, None));
}

/// The host that found the loss has already reported it. Repeating a self-reported loss must not look like that case.
async fn a_loss_found_by_recovery_is_kept_and_distinct_from_a_reported_loss(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let run = host.run(&host.claim("backup", now)).await;
    db.let_expire("job:backup").await;
    host.store.recover(None).await.unwrap();
    let found = row(&host.store, run.run).await;
    let own =
        RunResult { signal: Some(15), reason: Some("lease_not_renewed".to_owned()), ..run_result(RunState::Lost) };
    for _ in 0..2 {
        let answer = host.store.finish(&run, &own, &[]).await.unwrap();
        assert_eq!(answer.recorded, Recorded::AfterLoss);
    }
    let after = row(&host.store, run.run).await;
    assert_eq!(after, cronlatch::store::RunRow { signal: Some(15), ..found });
    let other = host.run(&host.claim("report", now)).await;
    for _ in 0..2 {
        assert_eq!(host.store.finish(&other, &own, &[]).await.unwrap().recorded, Recorded::Yes);
    }
    assert_eq!(row(&host.store, other.run).await.reason, own.reason);
}

async fn finishing_frees_an_expired_lock_and_reports_the_expiry(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let run = host.run(&host.claim("backup", db.now().await)).await;
    db.let_expire("job:backup").await;
    let answer = host.store.finish(&run, &success(), &[]).await.unwrap();
    assert_eq!(answer, Finished { lock: LockAtEnd::Expired, ..RECORDED });
    assert_eq!(acquire(&host.store, "job:backup", "b").await.taken_from, None);
}

async fn finishing_after_a_takeover_leaves_the_lock_to_its_new_holder(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let run = host.run(&host.claim("backup", db.now().await)).await;
    db.let_expire("job:backup").await;
    let taker = acquire(&host.store, "job:backup", "b").await;
    let answer = host.store.finish(&run, &success(), &[]).await.unwrap();
    assert_eq!(answer, Finished { lock: LockAtEnd::Gone, ..RECORDED });
    assert_eq!(lock(&host.store, "job:backup").await.holder.token, taker.token);
}

async fn finishing_reports_a_deleted_lock_as_gone(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let run = host.run(&host.claim("backup", db.now().await)).await;
    db.sql("DELETE FROM distributed_locks").await;
    let answer = host.store.finish(&run, &success(), &[]).await.unwrap();
    assert_eq!(answer, Finished { lock: LockAtEnd::Gone, ..RECORDED });
}

async fn finishing_as_lost_queues_a_rerun(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let run = host.run(&Claim { reruns_left: 1, ..host.claim("backup", now) }).await;
    assert_eq!(host.store.finish(&run, &run_result(RunState::Lost), &[]).await.unwrap(), RECORDED);
    // Neither a repeated result nor recovery queues a second rerun.
    assert_eq!(host.store.finish(&run, &run_result(RunState::Lost), &[]).await.unwrap().recorded, Recorded::Yes);
    assert_eq!(host.store.recover(None).await.unwrap().lost, []);
    let waiting = host.store.waiting(&host.name).await.unwrap();
    assert_eq!(waiting.len(), 1);
    assert_eq!((waiting[0].attempt, waiting[0].kind), (2, TriggerKind::Rerun));
    assert_eq!(waiting[0].trigger.scheduled_at, now);
    let rerun = host.take(waiting[0].run, "job:backup").await;
    assert_eq!(host.store.finish(&rerun, &run_result(RunState::Lost), &[]).await.unwrap(), RECORDED);
    assert_eq!(host.store.waiting(&host.name).await.unwrap(), []);
}

async fn a_late_result_does_not_affect_the_rerun(db: &TestDb) {
    let (one, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    let run = one.run(&Claim { reruns_left: 1, ..one.claim("backup", db.now().await) }).await;
    db.let_expire("job:backup").await;
    let lost = other.store.recover(None).await.unwrap().lost;
    let rerun = other.take(lost[0].rerun.unwrap(), "job:backup").await;
    assert_eq!(one.store.finish(&run, &success(), &[]).await.unwrap().lock, LockAtEnd::Gone);
    assert_eq!(row(&one.store, rerun.run).await.state, RunState::Claimed);
    assert_eq!(lock(&one.store, "job:backup").await.holder.run, Some(rerun.run));
    assert_eq!(other.store.finish(&rerun, &run_result(RunState::Failed), &[]).await.unwrap(), RECORDED);
    assert_eq!(row(&one.store, run.run).await.state, RunState::Succeeded);
}

async fn a_job_records_its_last_run_and_last_success(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    register_long_ago(db, &host, "backup", "digest").await;
    // The last column is the job's expected last run and last success after that run, in minutes.
    let runs = [
        (3, RunState::Failed, (3, None)),
        (1, RunState::Succeeded, (3, Some(1))),
        (5, RunState::Succeeded, (5, Some(5))),
        (6, RunState::Failed, (6, Some(5))),
        (2, RunState::Succeeded, (6, Some(5))),
    ];
    let minute = |number| noon() - TimeDelta::minutes(10) + TimeDelta::minutes(number);
    for (number, state, (last_run, last_success)) in runs {
        let run = host.run(&host.claim("backup", minute(number))).await;
        host.store.finish(&run, &run_result(state), &[]).await.unwrap();
        let success = last_success.map_or("last_success_at IS NULL".to_owned(), |number| {
            format!("last_success_at = '{}'", text(minute(number)))
        });
        let condition = format!("last_run_at = '{}' AND {success}", text(minute(last_run)));
        assert_eq!(db.count("jobs", &condition).await, 1, "after minute {number}: {condition}");
    }
}

async fn finishing_records_a_missing_start_time(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    let run = host.run(&host.claim("backup", noon())).await;
    let result = RunResult { started_at: Some(noon() + SECOND), ..success() };
    host.store.finish(&run, &result, &[]).await.unwrap();
    assert_eq!(row(&host.store, run.run).await.started_at, Some(noon() + SECOND));
}
