//! Jobs whose newest trigger replaces the active run: the run is asked to stop, the trigger waits for its lock, and
//! older waiting triggers are superseded.

use std::assert_matches;

use chrono::{DateTime, Utc};
use cronlatch::store::{BlockedOutcome, CancelCause, Claim, Claimed, OpenCancel, OverdueRun, RunKey, Taken, WhenHeld};
use cronlatch::trigger::{Origin, RequestOutcome, RunId, RunState, SkipReason, Target, TriggerKind};

use super::database::TestDb;
use super::fixtures::*;

on_both_databases!(
    the_active_run_is_asked_to_stop_and_the_trigger_waits_for_its_lock,
    a_replaced_runs_lock_goes_to_the_waiting_trigger,
    an_unrelated_holder_is_not_stopped_and_the_trigger_is_skipped,
    a_run_of_the_same_job_under_another_lock_is_replaced_too,
    a_run_for_another_target_is_not_replaced,
    an_older_waiting_trigger_is_superseded,
    an_older_trigger_replaces_neither_a_newer_run_nor_a_waiting_one,
    a_granted_trigger_supersedes_waiting_runs,
    a_run_that_acquires_the_lock_in_between_is_asked_to_stop,
    an_older_run_requeued_in_between_is_skipped,
    an_unrelated_holder_that_acquires_the_lock_in_between_is_waited_for,
    a_retry_of_the_run_is_asked_to_stop,
    a_trigger_that_waits_too_long_is_skipped,
    a_repeated_claim_returns_the_same_outcome,
    of_ten_concurrent_triggers_the_newest_waits,
    a_replaced_run_that_is_requeued_is_cancelled,
);

pub fn replacing(host: &Host, at: DateTime<Utc>) -> Claim {
    Claim { when_held: WhenHeld::Replace(5 * TTL), ..host.claim("backup", at) }
}

async fn blocked_outcome(host: &Host, claim: &Claim) -> BlockedOutcome {
    let answer = host.store.claim_single(claim).await.unwrap();
    let Claimed::Held { became, .. } = answer else { panic!("{answer:?}") };
    became
}

/// Claims a trigger and asserts that it waits for a run that it replaces.
pub async fn wait_to_replace(host: &Host, at: DateTime<Utc>) -> RunId {
    let claim = replacing(host, at);
    let became = blocked_outcome(host, &claim).await;
    assert_matches!(became, BlockedOutcome::Replacing { .. });
    claim.run
}

async fn open_cancels(host: &Host) -> Vec<OpenCancel> {
    host.store.open_cancels(host.instance).await.unwrap()
}

pub async fn state_of(host: &Host, run: RunId) -> (RunState, Option<String>) {
    let row = row(&host.store, run).await;
    (row.state, row.reason)
}

pub fn state_with_reason(state: RunState, reason: &str) -> (RunState, Option<String>) {
    (state, Some(reason.to_owned()))
}

pub async fn stop(host: &Host, run: &RunKey) {
    host.store.finish(run, &run_result(RunState::Cancelled), &[]).await.unwrap();
}

async fn the_active_run_is_asked_to_stop_and_the_trigger_waits_for_its_lock(db: &TestDb) {
    let (one, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    db.freeze_clock(noon()).await;
    let first = one.run(&replacing(&one, noon())).await;
    let now = noon() + SECOND;
    db.freeze_clock(now).await;
    let second = replacing(&other, now);
    assert_eq!(blocked_outcome(&other, &second).await, BlockedOutcome::Replacing { until: now + 5 * TTL });
    let waiting = row(&one.store, second.run).await;
    assert_eq!((waiting.state, waiting.reason.as_deref()), (RunState::Waiting, Some("replacing")));
    assert_eq!((waiting.host, waiting.token, waiting.blocked_by), (None, None, Some(first.run)));
    let cancels = open_cancels(&one).await;
    assert_eq!(
        (cancels.len(), cancels[0].run, &cancels[0].asked),
        (1, first.run, &CancelCause::Replaced { by: second.run })
    );
    assert_eq!(open_cancels(&other).await, []);
    assert!(is_held(&one.store, "job:backup").await, "the lock is held until the run has stopped");
}

async fn a_replaced_runs_lock_goes_to_the_waiting_trigger(db: &TestDb) {
    let (one, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    let now = db.now().await;
    let first = one.run(&replacing(&one, now - SECOND)).await;
    let second = wait_to_replace(&other, now).await;
    let claimant = other.claimant("job:backup");
    for _ in 0..2 {
        let answer = other.store.take_single(second, &claimant).await.unwrap();
        assert_matches!(answer, Taken::Held(_));
    }
    let cancels = open_cancels(&one).await;
    assert_eq!(cancels.len(), 1, "only one cancellation is requested");
    one.store.answer_request(cancels[0].request, one.instance, RequestOutcome::Told).await.unwrap();
    other.store.take_single(second, &claimant).await.unwrap();
    assert_eq!(open_cancels(&one).await, [], "an acknowledged cancellation is not requested again");
    stop(&one, &first).await;
    assert!(other.take(second, "job:backup").await.token > first.token);
}

async fn an_unrelated_holder_is_not_stopped_and_the_trigger_is_skipped(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    acquire(&host.store, "job:backup", "by hand").await;
    let held = BlockedOutcome::Skipped(SkipReason::LockHeld);
    assert_eq!(blocked_outcome(&host, &replacing(&host, now - SECOND)).await, held);
    let mut restore = host.claim("restore", now);
    restore.claimant.resource = resource("shared");
    host.run(&restore).await;
    let mut claim = replacing(&host, now);
    claim.claimant.resource = resource("shared");
    assert_eq!(blocked_outcome(&host, &claim).await, held);
    assert_eq!(state_of(&host, claim.run).await, state_with_reason(RunState::Skipped, "lock_held"));
    assert_eq!(db.count("requests", "1 = 1").await, 0);
}

async fn a_run_of_the_same_job_under_another_lock_is_replaced_too(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let mut before_the_reload = replacing(&host, now - SECOND);
    before_the_reload.claimant.resource = resource("another");
    let first = host.run(&before_the_reload).await;
    let second = wait_to_replace(&host, now).await;
    assert_eq!(open_cancels(&host).await[0].run, first.run);
    stop(&host, &first).await;
    host.take(second, "job:backup").await;
}

async fn a_run_for_another_target_is_not_replaced(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let on = |target: &str, at| {
        let mut claim = replacing(&host, at);
        claim.trigger.target = Target::from_column(target);
        claim
    };
    host.run(&on("web-1", now - SECOND)).await;
    let other = on("web-2", now);
    assert_eq!(blocked_outcome(&host, &other).await, BlockedOutcome::Skipped(SkipReason::LockHeld));
    assert_eq!(db.count("requests", "1 = 1").await, 0);
}

async fn an_older_waiting_trigger_is_superseded(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    host.run(&replacing(&host, noon() - 9 * SECOND)).await;
    let older = wait_to_replace(&host, noon() - SECOND).await;
    let newer = wait_to_replace(&host, noon()).await;
    let closed = row(&host.store, older).await;
    assert_eq!((closed.state, closed.reason.as_deref()), (RunState::Skipped, Some("superseded")));
    assert_eq!((closed.blocked_by, closed.finished_at), (Some(newer), Some(noon())));
    assert_eq!(closed.host, None, "no host is recorded for a superseded run");
    assert_eq!(state_of(&host, newer).await, state_with_reason(RunState::Waiting, "replacing"));
    assert_eq!(host.store.take_single(older, &host.claimant("job:backup")).await.unwrap(), Taken::Gone);
    assert_eq!(open_cancels(&host).await.len(), 1);
}

async fn an_older_trigger_replaces_neither_a_newer_run_nor_a_waiting_one(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let superseded = BlockedOutcome::Skipped(SkipReason::Superseded);
    let run = host.run(&replacing(&host, now - 5 * SECOND)).await;
    assert_eq!(blocked_outcome(&host, &replacing(&host, now - 6 * SECOND)).await, superseded);
    assert_eq!(open_cancels(&host).await, []);
    let waiting_run = wait_to_replace(&host, now - SECOND).await;
    assert_eq!(blocked_outcome(&host, &replacing(&host, now - 2 * SECOND)).await, superseded);
    assert_eq!(state_of(&host, waiting_run).await, state_with_reason(RunState::Waiting, "replacing"));
    stop(&host, &run).await;
    host.take(waiting_run, "job:backup").await;
}

async fn a_granted_trigger_supersedes_waiting_runs(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let run = host.run(&replacing(&host, now - 9 * SECOND)).await;
    let older = wait_to_replace(&host, now - 5 * SECOND).await;
    stop(&host, &run).await;
    db.let_places_lapse().await;
    let newest = host.run(&replacing(&host, now - 3 * SECOND)).await;
    assert_eq!(state_of(&host, older).await, state_with_reason(RunState::Skipped, "superseded"));
    stop(&host, &newest).await;
    // A requeued run is superseded too, by a trigger that waits to replace a run and is then taken.
    let requeued = host.run(&replacing(&host, now - 2 * SECOND)).await;
    host.store.requeue(&requeued, "no_room").await.unwrap();
    let run = host.run(&Claim { kind: TriggerKind::Manual, ..manual(&host, now - SECOND) }).await;
    let waiting_run = wait_to_replace(&host, now).await;
    assert_eq!(state_of(&host, requeued.run).await, state_with_reason(RunState::Skipped, "superseded"));
    stop(&host, &run).await;
    host.take(waiting_run, "job:backup").await;
}

/// A claim of a manual trigger.
pub fn manual(host: &Host, at: DateTime<Utc>) -> Claim {
    let mut claim = Claim { kind: TriggerKind::Manual, ..host.claim("backup", at) };
    claim.trigger.origin = Origin::from_column("a request");
    claim
}

async fn a_run_that_acquires_the_lock_in_between_is_asked_to_stop(db: &TestDb) {
    let (one, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    let now = db.now().await;
    let first = one.run(&replacing(&one, now - 9 * SECOND)).await;
    let waiting_run = wait_to_replace(&one, now).await;
    stop(&one, &first).await;
    db.let_places_lapse().await;
    // A delayed claim of an older trigger gets the lock in between.
    let second = other.run(&replacing(&other, now - SECOND)).await;
    let answer = one.store.take_single(waiting_run, &one.claimant("job:backup")).await.unwrap();
    assert_matches!(answer, Taken::Held(_));
    assert_eq!(open_cancels(&other).await[0].run, second.run);
}

async fn an_older_run_requeued_in_between_is_skipped(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let first = host.run(&replacing(&host, now - 9 * SECOND)).await;
    let waiting_run = wait_to_replace(&host, now).await;
    stop(&host, &first).await;
    db.let_places_lapse().await;
    let second = host.run(&replacing(&host, now - SECOND)).await;
    assert!(host.store.requeue(&second, "no_room").await.unwrap());
    assert_eq!(state_of(&host, second.run).await, state_with_reason(RunState::Skipped, "already_waiting"));
    host.take(waiting_run, "job:backup").await;
}

async fn an_unrelated_holder_that_acquires_the_lock_in_between_is_waited_for(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let first = host.run(&replacing(&host, now - SECOND)).await;
    let waiting_run = wait_to_replace(&host, now).await;
    stop(&host, &first).await;
    let grant = acquire(&host.store, "job:backup", "by hand").await;
    let claimant = host.claimant("job:backup");
    let answer = host.store.take_single(waiting_run, &claimant).await.unwrap();
    assert_matches!(&answer, Taken::Held(holder) if holder.token == grant.token);
    assert_eq!(state_of(&host, waiting_run).await, state_with_reason(RunState::Waiting, "replacing"));
    host.store.release(&resource("job:backup"), &owner("by hand"), None).await.unwrap();
    host.take(waiting_run, "job:backup").await;
}

async fn a_retry_of_the_run_is_asked_to_stop(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let first = host.run(&replacing(&host, now - SECOND)).await;
    let second = next_attempt(&first);
    host.store.retry(&first, &failure(), second.run, PAUSE).await.unwrap();
    let waiting_run = wait_to_replace(&host, now).await;
    assert_eq!(open_cancels(&host).await[0].run, second.run);
    stop(&host, &second).await;
    host.take(waiting_run, "job:backup").await;
}

async fn a_trigger_that_waits_too_long_is_skipped(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    let first = host.run(&replacing(&host, noon() - SECOND)).await;
    let waiting_run = wait_to_replace(&host, noon()).await;
    db.sql(format!(
        "UPDATE distributed_locks SET expires_at = '2032-01-01T00:00:00.000Z' WHERE token = {}",
        first.token
    ))
    .await;
    db.freeze_clock(noon() + 5 * TTL).await;
    let overdue = host.store.recover(None).await.unwrap().overdue;
    let expected = |overdue: &OverdueRun| (overdue.run, overdue.state, overdue.reason.clone());
    let reason = SkipReason::WaitTimedOut.to_string();
    assert_eq!(overdue.iter().map(expected).collect::<Vec<_>>(), [(waiting_run, RunState::Skipped, reason)]);
}

async fn a_repeated_claim_returns_the_same_outcome(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    host.run(&replacing(&host, now - 9 * SECOND)).await;
    let older = replacing(&host, now - SECOND);
    let first = blocked_outcome(&host, &older).await;
    assert_eq!(blocked_outcome(&host, &older).await, first);
    wait_to_replace(&host, now).await;
    assert_eq!(
        blocked_outcome(&host, &older).await,
        BlockedOutcome::Skipped(SkipReason::Superseded),
        "the run has since been superseded"
    );
}

async fn of_ten_concurrent_triggers_the_newest_waits(db: &TestDb) {
    let hosts: Vec<_> = warm_stores(db, 10).await.into_iter().map(|store| Host::with_store(store, "web")).collect();
    let at = db.now().await - 30 * SECOND;
    hosts[0].run(&replacing(&hosts[0], at)).await;
    let claims: Vec<_> = (1..=10).map(|number: u32| replacing(&hosts[0], at + number * SECOND)).collect();
    let newest = claims[9].run;
    let claims = hosts.iter().cloned().zip(claims).map(|(host, claim)| async move {
        host.store.claim_single(&claim).await.unwrap();
    });
    run_concurrently(claims).await;
    assert_eq!(db.count("runs", "state = 'skipped' AND reason = 'superseded'").await, 9);
    assert_eq!(state_of(&hosts[0], newest).await, state_with_reason(RunState::Waiting, "replacing"));
    assert_eq!(db.count("requests", "1 = 1").await, 1);
}

async fn a_replaced_run_that_is_requeued_is_cancelled(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let run = host.run(&replacing(&host, now - SECOND)).await;
    let waiting_run = wait_to_replace(&host, now).await;
    assert!(host.store.requeue(&run, "draining").await.unwrap());
    assert_eq!(state_of(&host, run.run).await, state_with_reason(RunState::Cancelled, "replaced"));
    host.take(waiting_run, "job:backup").await;
}
