//! What `why` and `contention` blame for a wait, and when they let it begin.

use std::assert_matches;
use std::time::Duration;

use chrono::TimeDelta;
use cronlatch::contention::{BlockedTrigger, Window};
use cronlatch::store::{BackfillRun, Claim, RunResult, Taken, WhenHeld, tally};
use cronlatch::trigger::{RerunOf, RunId, Target};

use super::database::TestDb;
use super::fixtures::*;
use super::waiting_policy::{ago, host_with, request, succeed};

on_both_databases!(
    a_backfill_is_blocked_by_others_but_not_by_itself,
    a_retry_waits_from_the_end_of_its_delay,
    an_exclusive_waiter_is_the_blocker_only_while_a_slot_is_free,
    a_wait_that_times_out_is_reported_with_its_first_holder,
);

const UP: (&str, &str) = ("up", "schedule = '* * * * *'");

async fn blocked(db: &TestDb, host: &Host) -> Vec<BlockedTrigger> {
    let window = Window { from: ago(60), to: db.now().await, parts: 1 };
    let uses = host.store.lock_uses(window.from, None).await.unwrap();
    tally(uses, Vec::new()).reports(window).into_iter().flat_map(|report| report.held_off).collect()
}

async fn advance(db: &TestDb, seconds: i64) {
    db.freeze_clock(db.now().await + TimeDelta::seconds(seconds)).await;
}

async fn next_waiting(host: &Host) -> RunId {
    host.store.waiting(&host.name).await.unwrap()[0].run
}

/// Lets a client block a waiting run of `up` for five seconds, and then starts the run.
async fn start_after_five_seconds(db: &TestDb, host: &Host, run: RunId) {
    assert_matches!(host.store.take_single(run, &host.claimant("job:up")).await.unwrap(), Taken::Held(_));
    advance(db, 5).await;
    host.store.release(&resource("job:up"), &owner("client"), None).await.unwrap();
    host.take(run, "job:up").await;
}

async fn a_backfill_is_blocked_by_others_but_not_by_itself(db: &TestDb) {
    let host = host_with(db, &[UP]).await;
    let rerun = |age| BackfillRun {
        of: RerunOf { run: RunId::from_uuid(uuid::Uuid::nil()), scheduled_at: ago(age) },
        target: Target::fleet(),
        host: None,
    };
    host.store.queue_backfill(&request(), &[30, 20, 10].map(rerun), false).await.unwrap();
    for _ in 0..2 {
        let running = host.take(next_waiting(&host).await, "job:up").await;
        let next = next_waiting(&host).await;
        let (taken, _, earlier) = host.store.take(next, &host.claimant("job:up"), 1).await.unwrap();
        assert!(matches!(taken, Taken::Held(_)) && earlier.has_blocker, "the daemon would log contention");
        advance(db, 20).await;
        succeed(&host, &running).await;
    }
    assert_eq!(blocked(db, &host).await, []);

    acquire(&host.store, "job:up", "client").await;
    start_after_five_seconds(db, &host, next_waiting(&host).await).await;
    advance(db, 1).await;
    host.store.claim_single(&host.claim("up", noon())).await.unwrap();
    let blocked = blocked(db, &host).await;
    assert_eq!(Vec::from_iter(blocked.iter().map(|it| it.by.describe())), ["client", "up on web-1"]);
    assert_eq!(blocked[0].waited, Duration::from_secs(5));
}

async fn a_retry_waits_from_the_end_of_its_delay(db: &TestDb) {
    let host = host_with(db, &[UP]).await;
    let (failed, retry) = (host.run(&host.claim("up", ago(9))).await, RunId::generate());
    host.store.queue_retry(&failed, &failure(), retry, Duration::from_secs(20), "other_host").await.unwrap();
    acquire(&host.store, "job:up", "client").await;
    advance(db, 20).await;
    start_after_five_seconds(db, &host, retry).await;
    assert_eq!(Vec::from_iter(blocked(db, &host).await.iter().map(|it| it.waited)), [Duration::from_secs(5)]);
    let attempts = host.store.attempts(&job("up"), &(ago(9)..ago(8))).await.unwrap();
    assert_eq!(attempts[1].row.claimed_at, Some(attempts[1].created_at + TimeDelta::seconds(5)));
}

async fn an_exclusive_waiter_is_the_blocker_only_while_a_slot_is_free(db: &TestDb) {
    const EXCLUSIVE: u32 = 0;
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    let claim = async |job: &str, when_held, slots| {
        db.freeze_clock(db.now().await + TimeDelta::milliseconds(1)).await;
        let claim = Claim { claimant: host.claimant("db"), when_held, ..host.claim(job, noon()) };
        host.store.claim(&claim, slots).await.unwrap();
    };
    claim("backup", WhenHeld::Skip, 2).await;
    claim("prune", WhenHeld::Wait(TTL), EXCLUSIVE).await;
    claim("skips", WhenHeld::Skip, 2).await;
    claim("waits", WhenHeld::Wait(TTL), 2).await;
    acquire(&host.store, "db#slot2", "client").await;
    claim("finds-no-slot", WhenHeld::Skip, 2).await;
    let blockers = blocked(db, &host).await.into_iter().map(|it| format!("{}: {}", it.job, it.by.describe()));
    let expected = [
        "prune: backup on web-1",
        "skips: prune (waiting for all slots)",
        "waits: prune (waiting for all slots)",
        "finds-no-slot: backup on web-1",
    ];
    assert_eq!(Vec::from_iter(blockers), expected);
}

/// The run's record names the last holder. A report describes the start of a wait, as `lock.contended` does.
async fn a_wait_that_times_out_is_reported_with_its_first_holder(db: &TestDb) {
    let host = host_with(db, &[UP]).await;
    let when_held = WhenHeld::Wait(10 * SECOND);
    let [earlier, first, last, waiter] = ["earlier", "first", "last", "waiter"].map(|job| Claim {
        claimant: host.claimant("db"),
        when_held,
        ..host.claim(job, noon())
    });
    succeed(&host, &host.run(&earlier).await).await;
    let running = host.run(&first).await;
    for claim in [&last, &waiter] {
        advance(db, 1).await;
        assert!(!host.store.claim_single(claim).await.unwrap().is_granted());
    }
    advance(db, 4).await;
    host.store.finish(&running, &RunResult { finished_at: db.now().await, ..success() }, &[]).await.unwrap();
    host.take(last.run, "db").await;
    advance(db, 7).await;
    assert_eq!(host.store.recover(None).await.unwrap().overdue.len(), 1);

    assert_eq!(row(&host.store, waiter.run).await.blocked_by, Some(last.run));
    let BlockedTrigger { by, waited, .. } = blocked(db, &host).await.pop().unwrap();
    assert_eq!((by.describe().as_str(), by.held, waited), ("first on web-1", Some(2 * SECOND), 11 * SECOND));
    assert_eq!(by.run, Some(first.run.to_string()));
}
