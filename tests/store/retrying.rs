//! Retries under one lease: one call records the failed attempt and claims the next, without changing the lock.

use std::assert_matches;
use std::time::Duration;

use cronlatch::lock::FencingToken;
use cronlatch::store::{Acquire, Cancel, Claim, Claimed, Finished, LockAtEnd, Recorded, Retried, RunKey, RunRow};
use cronlatch::trigger::{RunId, RunState, TriggerKind};

use super::database::TestDb;
use super::fixtures::*;

on_both_databases!(
    a_retry_records_the_failure_and_claims_an_attempt_under_the_same_lease,
    a_retry_leaves_the_lock_alone,
    the_next_attempt_starts_ends_and_frees_the_lock,
    a_repeated_retry_is_idempotent,
    concurrent_identical_retries_create_one_attempt,
    a_retry_under_another_token_owner_or_lock_writes_nothing,
    a_retry_under_the_live_lock_of_another_grant_writes_nothing,
    a_finished_or_lost_run_is_not_retried,
    a_retry_whose_lock_has_just_expired_writes_nothing,
    a_retry_is_queued_whatever_became_of_its_lease,
    a_retry_is_not_queued_after_a_cancellation_or_beside_a_rerun,
    a_lost_retry_is_rerun_as_the_next_attempt,
    a_retry_after_a_rerun_gets_the_next_attempt_number,
    a_retry_can_be_requeued_and_taken_by_another_host,
    a_success_of_any_attempt_queues_downstream_jobs_once,
    claims_and_catch_up_consider_only_the_first_attempt,
    a_failed_retry_is_the_jobs_last_run,
);

const SECOND_ATTEMPT: Retried = Retried::Claimed { attempt: 2 };

/// Starts a run that has two reruns left.
async fn running(host: &Host, db: &TestDb, name: &str) -> RunKey {
    let now = db.now().await;
    let run = host.run(&Claim { reruns_left: 2, ..host.claim(name, now) }).await;
    assert!(host.store.start(&run, now).await.unwrap());
    run
}

/// Records a failure and asserts that the next attempt is claimed. There is no retry delay.
async fn try_again(host: &Host, key: &RunKey) -> RunKey {
    let next = next_attempt(key);
    let answer = host.store.retry(key, &failure(), next.run, Duration::ZERO).await.unwrap();
    assert_matches!(answer, Retried::Claimed { .. });
    next
}

async fn attempts(host: &Host) -> Vec<(u32, RunState, TriggerKind)> {
    let mut rows = host.store.history(&everything()).await.unwrap();
    rows.sort_by_key(|row| row.attempt);
    rows.iter().map(|row| (row.attempt, row.state, row.kind)).collect()
}

async fn a_retry_records_the_failure_and_claims_an_attempt_under_the_same_lease(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    let first = running(&host, db, "backup").await;
    let now = noon() + 9 * SECOND;
    db.freeze_clock(now).await;
    let next = next_attempt(&first);
    assert_eq!(host.store.retry(&first, &failure(), next.run, PAUSE).await.unwrap(), SECOND_ATTEMPT);
    let failed = row(&host.store, first.run).await;
    assert_eq!(
        (failed.state, failed.exit_code, failed.finished_at),
        (RunState::Failed, Some(1), Some(noon() + SECOND))
    );
    let retry = row(&host.store, next.run).await;
    let expected = RunRow {
        run: next.run,
        attempt: 2,
        kind: TriggerKind::Retry,
        state: RunState::Claimed,
        claimed_at: Some(now),
        not_before: Some(now + PAUSE),
        started_at: None,
        finished_at: None,
        exit_code: None,
        ..failed
    };
    assert_eq!(retry, expected);
    assert_eq!(lock(&host.store, "job:backup").await.holder.run, Some(next.run));
}

async fn a_retry_leaves_the_lock_alone(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let first = running(&host, db, "backup").await;
    let all = "SELECT * FROM distributed_locks";
    let before = db.sql(all).await;
    try_again(&host, &first).await;
    assert_eq!(db.sql(all).await, before);
}

async fn the_next_attempt_starts_ends_and_frees_the_lock(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let first = running(&host, db, "backup").await;
    let second = try_again(&host, &first).await;
    // The previous attempt has finished and can no longer be changed.
    assert!(!host.store.start(&first, noon()).await.unwrap());
    assert!(host.store.start(&second, noon()).await.unwrap());
    assert_eq!(row(&host.store, second.run).await.state, RunState::Running);
    let third = try_again(&host, &second).await;
    let ended = host.store.finish(&third, &success(), &[]).await.unwrap();
    assert_eq!(ended, Finished { recorded: Recorded::Yes, lock: LockAtEnd::Released, followed: vec![] });
    let expected = [
        (1, RunState::Failed, TriggerKind::Schedule),
        (2, RunState::Failed, TriggerKind::Retry),
        (3, RunState::Succeeded, TriggerKind::Retry),
    ];
    assert_eq!(attempts(&host).await, expected);
    assert_eq!(host.store.recover(None).await.unwrap().lost, []);
}

async fn a_repeated_retry_is_idempotent(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let first = running(&host, db, "backup").await;
    let second = try_again(&host, &first).await;
    for _ in 0..2 {
        assert_eq!(host.store.retry(&first, &failure(), second.run, PAUSE).await.unwrap(), SECOND_ATTEMPT);
    }
    // A recorded failure cannot get a second retry.
    assert_eq!(host.store.retry(&first, &failure(), RunId::generate(), PAUSE).await.unwrap(), Retried::Gone);
    assert_eq!(db.count("runs", "1 = 1").await, 2);
    // The result is the same after the lease has expired. The renewer detects the expiry separately.
    db.let_expire("job:backup").await;
    assert_eq!(host.store.retry(&first, &failure(), second.run, PAUSE).await.unwrap(), SECOND_ATTEMPT);
    host.store.finish(&second, &success(), &[]).await.unwrap();
    assert_eq!(host.store.retry(&first, &failure(), second.run, PAUSE).await.unwrap(), Retried::Gone);
}

async fn concurrent_identical_retries_create_one_attempt(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let stores = warm_stores(db, 4).await;
    for round in 0..5 {
        let first = running(&host, db, &format!("backup-{round}")).await;
        let next = next_attempt(&first).run;
        let tries = stores.iter().cloned().map(|store| {
            let first = first.clone();
            async move { store.retry(&first, &failure(), next, PAUSE).await.unwrap() }
        });
        assert_eq!(run_concurrently(tries).await, [SECOND_ATTEMPT; 4]);
        assert_eq!(db.count("runs", &format!("job = 'backup-{round}'")).await, 2);
    }
}

async fn a_retry_under_another_token_owner_or_lock_writes_nothing(db: &TestDb) {
    let (host, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    let first = running(&host, db, "backup").await;
    let keys = [
        RunKey { token: FencingToken::new(first.token.get() + 1), ..first.clone() },
        RunKey { owner: other.claimant("job:backup").owner, ..first.clone() },
        RunKey { resource: resource("job:another"), ..first.clone() },
        RunKey { run: RunId::generate(), ..first.clone() },
    ];
    for key in keys {
        assert_eq!(
            host.store.retry(&key, &failure(), RunId::generate(), PAUSE).await.unwrap(),
            Retried::Gone,
            "{key:?}"
        );
    }
    assert_eq!(attempts(&host).await, [(1, RunState::Running, TriggerKind::Schedule)]);
}

/// In both cases the lock is live and matches the key, but it was not granted to this run.
async fn a_retry_under_the_live_lock_of_another_grant_writes_nothing(db: &TestDb) {
    let (host, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    let first = running(&host, db, "backup").await;
    db.let_expire("job:backup").await;
    let mine_again = Acquire { owner: first.owner.clone(), ..attempt("job:backup", "a") };
    let token = host.store.acquire(&mine_again).await.unwrap().granted().token;
    let newer = RunKey { token, ..first.clone() };
    assert_eq!(host.store.retry(&newer, &failure(), RunId::generate(), PAUSE).await.unwrap(), Retried::Gone);
    db.let_expire("job:backup").await;
    let mut restore = other.claim("restore", db.now().await);
    restore.claimant.resource = resource("job:backup");
    let theirs = RunKey { run: first.run, ..other.run(&restore).await };
    db.sql(format!("UPDATE runs SET token = {} WHERE id = '{}'", theirs.token, first.run)).await;
    assert_eq!(host.store.retry(&theirs, &failure(), RunId::generate(), PAUSE).await.unwrap(), Retried::Gone);
    assert_eq!(row(&host.store, first.run).await.state, RunState::Running);
}

async fn a_finished_or_lost_run_is_not_retried(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let first = running(&host, db, "backup").await;
    db.let_expire("job:backup").await;
    let rerun = host.store.recover(None).await.unwrap().lost[0].rerun.unwrap();
    assert_eq!(host.store.retry(&first, &failure(), RunId::generate(), PAUSE).await.unwrap(), Retried::Gone);
    let rerun = host.take(rerun, "job:backup").await;
    host.store.finish(&rerun, &success(), &[]).await.unwrap();
    assert_eq!(host.store.retry(&rerun, &failure(), RunId::generate(), PAUSE).await.unwrap(), Retried::Gone);
    let expected = [(1, RunState::Lost, TriggerKind::Schedule), (2, RunState::Succeeded, TriggerKind::Rerun)];
    assert_eq!(attempts(&host).await, expected);
}

async fn a_retry_whose_lock_has_just_expired_writes_nothing(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    let early = running(&host, db, "early").await;
    let late = running(&host, db, "late").await;
    db.freeze_clock(noon() + TTL - MILLISECOND).await;
    try_again(&host, &early).await;
    db.freeze_clock(noon() + TTL).await;
    assert_eq!(host.store.retry(&late, &failure(), RunId::generate(), PAUSE).await.unwrap(), Retried::Gone);
    assert_eq!(row(&host.store, late.run).await.state, RunState::Running);
    // The host can still record the run's result.
    assert_eq!(host.store.finish(&late, &failure(), &[]).await.unwrap().recorded, Recorded::Yes);
}

async fn a_retry_is_queued_whatever_became_of_its_lease(db: &TestDb) {
    let (host, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    for (hour, case) in (0..).zip(["held", "claimed", "expired", "taken", "lost"]) {
        let now = noon() + 3_600 * hour * SECOND;
        db.freeze_clock(now).await;
        let (first, next, name) = (host.run(&host.claim(case, now)).await, RunId::generate(), format!("job:{case}"));
        match case {
            "held" => {}
            "claimed" => assert_eq!(host.store.retry(&first, &failure(), next, PAUSE).await.unwrap(), SECOND_ATTEMPT),
            _ => db.let_expire(&name).await,
        }
        match case {
            "taken" => drop(acquire(&other.store, &name, "client").await),
            "lost" => assert_eq!(other.store.recover(None).await.unwrap().lost.len(), 1),
            _ => {}
        }
        for _ in 0..2 {
            let answer = host.store.queue_retry(&first, &failure(), next, PAUSE, "draining").await.unwrap();
            assert_eq!(answer, SECOND_ATTEMPT, "{case}");
        }
        assert_eq!(row(&host.store, first.run).await.state, RunState::Failed, "{case}");
        let queued = row(&host.store, next).await;
        assert_eq!((queued.state, queued.not_before), (RunState::Waiting, Some(now + PAUSE)), "{case}");
        assert_eq!(db.count("distributed_locks", "released_at IS NULL AND owner = 'client'").await > 0, hour >= 3);
        db.freeze_clock(now + PAUSE).await;
        if case != "taken" {
            other.store.finish(&other.take(next, &name).await, &success(), &[]).await.unwrap();
        }
    }
}

async fn a_retry_is_not_queued_after_a_cancellation_or_beside_a_rerun(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let (cancelled, lost) = (running(&host, db, "cancelled").await, running(&host, db, "lost").await);
    host.store.request_cancel(cancelled.run, &Cancel { by: "anna".to_owned(), reason: None }).await.unwrap();
    db.let_expire("job:lost").await;
    assert!(host.store.recover(None).await.unwrap().lost[0].rerun.is_some());
    for (key, expected) in [(cancelled, Retried::Cancelled), (lost, Retried::Gone)] {
        let answer = host.store.queue_retry(&key, &failure(), RunId::generate(), PAUSE, "draining").await.unwrap();
        assert_eq!(answer, expected);
    }
    assert_eq!(db.count("runs", "trigger = 'retry' OR state = 'failed'").await, 0);
}

async fn a_lost_retry_is_rerun_as_the_next_attempt(db: &TestDb) {
    let (dead, alive) = (Host::new(db, "dead"), Host::new(db, "alive"));
    let first = running(&dead, db, "backup").await;
    let second = try_again(&dead, &first).await;
    db.let_expire("job:backup").await;
    let lost = alive.store.recover(None).await.unwrap().lost;
    assert_eq!((lost.len(), lost[0].run, lost[0].attempt), (1, second.run, 2));
    let waiting = alive.store.waiting(&alive.name).await.unwrap();
    assert_eq!((waiting[0].run, waiting[0].attempt), (lost[0].rerun.unwrap(), 3));
    assert_eq!((waiting[0].kind, waiting[0].retries), (TriggerKind::Rerun, 1), "the retry count carries over");
    let third = alive.take(waiting[0].run, "job:backup").await;
    assert!(third.token > second.token);
    let fourth = try_again(&alive, &third).await;
    db.let_expire("job:backup").await;
    // One of the two reruns is left.
    let fifth = alive.store.recover(None).await.unwrap().lost[0].rerun.unwrap();
    assert_eq!(row(&alive.store, fourth.run).await.attempt, 4);
    alive.take(fifth, "job:backup").await;
    db.let_expire("job:backup").await;
    assert_eq!(alive.store.recover(None).await.unwrap().lost[0].rerun, None);
}

async fn a_retry_after_a_rerun_gets_the_next_attempt_number(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let first = running(&host, db, "backup").await;
    assert_eq!(host.store.finish(&first, &run_result(RunState::Lost), &[]).await.unwrap().recorded, Recorded::Yes);
    let rerun = host.store.waiting(&host.name).await.unwrap()[0].run;
    let second = host.take(rerun, "job:backup").await;
    let third = next_attempt(&second);
    let answer = host.store.retry(&second, &failure(), third.run, PAUSE).await.unwrap();
    assert_eq!(answer, Retried::Claimed { attempt: 3 });
    // A late result of the first attempt is recorded and leaves the others alone.
    assert_eq!(host.store.finish(&first, &success(), &[]).await.unwrap().recorded, Recorded::AfterLoss);
    let expected = [
        (1, RunState::Succeeded, TriggerKind::Schedule),
        (2, RunState::Failed, TriggerKind::Rerun),
        (3, RunState::Claimed, TriggerKind::Retry),
    ];
    assert_eq!(attempts(&host).await, expected);
}

async fn a_retry_can_be_requeued_and_taken_by_another_host(db: &TestDb) {
    let (one, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    let first = running(&one, db, "backup").await;
    let second = try_again(&one, &first).await;
    assert!(one.store.requeue(&second, "draining").await.unwrap());
    assert!(!is_held(&one.store, "job:backup").await);
    let waiting = other.store.waiting(&other.name).await.unwrap();
    assert_eq!((waiting[0].attempt, waiting[0].kind, waiting[0].retries), (2, TriggerKind::Retry, 1));
    let taken = other.take(second.run, "job:backup").await;
    assert!(taken.token > first.token);
    assert_eq!(one.store.retry(&first, &failure(), second.run, PAUSE).await.unwrap(), Retried::Gone);
    try_again(&other, &taken).await;
}

async fn a_success_of_any_attempt_queues_downstream_jobs_once(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let load = downstream_job("load", &["extract"]);
    let first = running(&host, db, "extract").await;
    let second = try_again(&host, &first).await;
    assert_eq!(host.store.waiting(&host.name).await.unwrap(), [], "a retried failure queues no downstream job");
    let ended = host.store.finish(&second, &success(), std::slice::from_ref(&load)).await.unwrap();
    assert_eq!(ended.followed, [(load.job.clone(), load.run)]);
    // The downstream run can be retried too, and is not queued a second time.
    let downstream = host.take(load.run, "job:load").await;
    let again = try_again(&host, &downstream).await;
    let same = host.store.finish(&second, &success(), &[downstream_job("load", &["extract"])]).await.unwrap();
    assert_eq!(same.followed, [(load.job, load.run)]);
    host.store.finish(&again, &success(), &[]).await.unwrap();
    assert_eq!(db.count("runs", "job = 'load'").await, 2);
}

async fn claims_and_catch_up_consider_only_the_first_attempt(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    register_long_ago(db, &host, "backup", "digest").await;
    let claim = host.claim("backup", noon());
    let first = host.run(&claim).await;
    let second = try_again(&host, &first).await;
    assert_eq!(host.store.unclaimed(std::slice::from_ref(&claim.trigger)).await.unwrap(), []);
    let answer = host.store.claim_single(&host.claim("backup", noon())).await.unwrap();
    let Claimed::AlreadyClaimed { run, state, .. } = answer else { panic!("{answer:?}") };
    assert_eq!((run, state), (first.run, RunState::Failed));
    host.store.finish(&second, &success(), &[]).await.unwrap();
    // The attempts count as one row, so a plan based on that count is accepted.
    let queries = [cronlatch::store::ProgressQuery { job: job("backup"), target: claim.trigger.target.clone() }];
    let progress = host.store.progress(&queries).await.unwrap().remove(0);
    assert_eq!(progress.with_row, [noon()]);
    let plan = cronlatch::store::CatchUpPlan { rows_seen: 1, ..watermark_plan(progress.caught_up_through, noon()) };
    assert!(host.store.catch_up(&plan).await.unwrap());
}

async fn a_failed_retry_is_the_jobs_last_run(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    register_long_ago(db, &host, "backup", "digest").await;
    let first = running(&host, db, "backup").await;
    try_again(&host, &first).await;
    assert_eq!(db.count("jobs", "last_run_at IS NOT NULL AND last_success_at IS NULL").await, 1);
}
