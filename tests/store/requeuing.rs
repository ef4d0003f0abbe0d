//! Requeuing a claimed run that its host cannot start.

use cronlatch::lock::FencingToken;
use cronlatch::store::{Claim, Finished, LockAtEnd, Recorded, RunKey, WaitingRun, WhenHeld};
use cronlatch::trigger::{ManualDetails, RunState, TriggerKind};

use super::database::TestDb;
use super::fixtures::*;

on_both_databases!(
    a_requeued_run_has_no_owner_and_its_lock_is_free,
    the_start_deadline_counts_from_the_first_grant_after_a_long_wait,
    another_host_takes_a_requeued_run,
    requeuing_twice_changes_nothing,
    a_run_is_not_requeued_with_the_wrong_token_or_owner,
    a_started_run_is_not_requeued_and_keeps_its_lock,
    requeuing_after_a_takeover_does_not_free_the_lock,
    waiting_runs_are_listed_oldest_first,
    a_requeued_retry_is_owed,
);

async fn a_requeued_run_has_no_owner_and_its_lock_is_free(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    let claim = Claim { start_deadline: 90 * SECOND, ..host.claim("backup", noon()) };
    let run = host.run(&claim).await;
    let now = noon() + SECOND;
    db.freeze_clock(now).await;
    assert!(host.store.requeue(&run, "drain").await.unwrap());
    let waiting = row(&host.store, run.run).await;
    assert_eq!((waiting.state, waiting.reason.as_deref()), (RunState::Waiting, Some("drain")));
    assert_eq!((waiting.host, waiting.token, waiting.claimed_at), (None, None, None));
    // The deadline counts from the claim, however often the run is requeued.
    assert_eq!(waiting.wait_until, Some(noon() + 90 * SECOND));
    assert_eq!(db.count("runs", "owner IS NULL AND instance IS NULL").await, 1);
    assert_eq!(acquire(&host.store, "job:backup", "b").await.taken_from, None);
}

async fn the_start_deadline_counts_from_the_first_grant_after_a_long_wait(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    let first = host.run(&host.claim("backup", noon() - SECOND)).await;
    let claim = host.claim("backup", noon());
    let waits = Claim { start_deadline: 90 * SECOND, when_held: WhenHeld::Wait(3_600 * SECOND), ..claim };
    host.store.claim_single(&waits).await.unwrap();
    host.store.finish(&first, &success(), &[]).await.unwrap();
    let taken_at = noon() + 1_800 * SECOND;
    for later in [0, 60] {
        db.freeze_clock(taken_at + later * SECOND).await;
        let run = host.take(waits.run, "job:backup").await;
        assert!(host.store.requeue(&run, "drain").await.unwrap());
        // The deadline counts from the first grant of the lock, however often the run is requeued.
        assert_eq!(row(&host.store, waits.run).await.wait_until, Some(taken_at + 90 * SECOND));
    }
}

async fn another_host_takes_a_requeued_run(db: &TestDb) {
    let (one, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    let mine = one.run(&one.claim("backup", db.now().await)).await;
    assert!(one.store.requeue(&mine, "drain").await.unwrap());
    let theirs = other.take(mine.run, "job:backup").await;
    assert!(theirs.token > mine.token);
    let answer = one.store.finish(&mine, &success(), &[]).await.unwrap();
    assert_eq!(answer, Finished { recorded: Recorded::No, lock: LockAtEnd::Gone, followed: vec![] });
    assert_eq!(other.store.finish(&theirs, &success(), &[]).await.unwrap().recorded, Recorded::Yes);
    let ended = row(&one.store, mine.run).await;
    assert_eq!((ended.host.as_deref(), ended.attempt, ended.token), (Some("web-2"), 1, Some(theirs.token)));
}

async fn requeuing_twice_changes_nothing(db: &TestDb) {
    let (one, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    let mine = one.run(&one.claim("backup", db.now().await)).await;
    assert!(one.store.requeue(&mine, "drain").await.unwrap());
    assert!(!one.store.requeue(&mine, "drain").await.unwrap());
    let theirs = other.take(mine.run, "job:backup").await;
    assert!(!one.store.requeue(&mine, "drain").await.unwrap());
    assert_eq!(lock(&one.store, "job:backup").await.holder.token, theirs.token);
    assert_eq!(row(&one.store, mine.run).await.state, RunState::Claimed);
}

async fn a_run_is_not_requeued_with_the_wrong_token_or_owner(db: &TestDb) {
    let (host, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    let run = host.run(&host.claim("backup", db.now().await)).await;
    let stale = RunKey { token: FencingToken::new(run.token.get() - 1), ..run.clone() };
    let foreign = RunKey { owner: other.claimant("job:backup").owner, ..run.clone() };
    for key in [stale, foreign] {
        assert!(!host.store.requeue(&key, "drain").await.unwrap());
    }
    assert_eq!(row(&host.store, run.run).await.state, RunState::Claimed);
    assert!(is_held(&host.store, "job:backup").await);
}

/// Its process may be running, so freeing the lock could allow an overlap.
async fn a_started_run_is_not_requeued_and_keeps_its_lock(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let run = host.run(&host.claim("backup", now)).await;
    host.store.start(&run, now).await.unwrap();
    assert!(!host.store.requeue(&run, "drain").await.unwrap());
    assert_eq!(row(&host.store, run.run).await.state, RunState::Running);
    assert_eq!(lock(&host.store, "job:backup").await.holder.run, Some(run.run));
}

async fn requeuing_after_a_takeover_does_not_free_the_lock(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let run = host.run(&host.claim("backup", db.now().await)).await;
    db.let_expire("job:backup").await;
    let taker = acquire(&host.store, "job:backup", "b").await;
    assert!(host.store.requeue(&run, "drain").await.unwrap());
    assert_eq!(lock(&host.store, "job:backup").await.holder.token, taker.token);
    assert_eq!(row(&host.store, run.run).await.state, RunState::Waiting);
}

async fn waiting_runs_are_listed_oldest_first(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    let mut expected = Vec::new();
    for name in ["c", "a", "b"] {
        let claim = host.claim(name, noon());
        host.store.requeue(&host.run(&claim).await, "drain").await.unwrap();
        expected.push(WaitingRun {
            run: claim.run,
            trigger: claim.trigger,
            attempt: 1,
            kind: TriggerKind::Schedule,
            since: noon(),
            wait_until: noon() + TTL,
            retries: 0,
            manual: ManualDetails::default(),
        });
    }
    host.run(&host.claim("running", noon())).await;
    assert_eq!(host.store.waiting(&host.name).await.unwrap(), expected);
}

async fn a_requeued_retry_is_owed(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    for (name, reruns_left, reason) in [("a", 1, "draining"), ("b", 0, "upgrading"), ("c", 0, "no_room")] {
        let key = host.run(&cronlatch::store::Claim { reruns_left, ..host.claim(name, noon()) }).await;
        let retry = next_attempt(&key);
        host.store.retry(&key, &failure(), retry.run, PAUSE).await.unwrap();
        assert!(host.store.requeue(&retry, reason).await.unwrap());
        assert_eq!(row(&host.store, retry.run).await.wait_until, Some(noon() + PAUSE + WEEK), "{name}");
    }
}
