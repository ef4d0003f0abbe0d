//! Waiting runs get a lock in the order in which they began to wait.

use std::assert_matches;

use chrono::TimeDelta;
use cronlatch::store::{Acquired, BlockedOutcome, Claim, Claimed, RunKey, Taken, WhenHeld};
use cronlatch::trigger::RunId;

use super::database::TestDb;
use super::fixtures::*;
use super::holding::command_holder;

on_both_databases!(
    waiters_are_served_in_order,
    a_new_trigger_does_not_pass_a_waiter,
    a_waiter_that_no_host_confirms_is_passed_over_and_keeps_its_place,
    a_place_confirmed_before_a_backward_clock_step_blocks_nobody,
    a_cancelled_or_expired_waiter_blocks_nobody,
    a_plain_acquisition_ignores_the_queue,
    a_client_is_answered_at_once_unless_the_lock_is_free_and_has_a_waiter,
    a_waiter_that_cannot_start_reserves_nothing_against_a_client,
    a_replacing_run_waits_for_an_earlier_waiter,
    pruning_keeps_the_places_of_waiting_runs,
);

fn shared(host: &Host, job: &str, when_held: WhenHeld) -> Claim {
    Claim { claimant: host.claimant("db"), when_held, ..host.claim(job, noon()) }
}

/// Starts a holder at noon, and queues the jobs behind it a millisecond apart. Their IDs are in the opposite order.
async fn queue<const N: usize>(db: &TestDb, host: &Host, jobs: [&str; N]) -> (RunKey, [RunId; N]) {
    db.freeze_clock(noon()).await;
    let holder = host.run(&shared(host, "holder", WhenHeld::Skip)).await;
    let mut runs = jobs.map(|_| RunId::generate());
    runs.reverse();
    for ((job, run), ms) in jobs.into_iter().zip(runs).zip(1..) {
        db.freeze_clock(noon() + TimeDelta::milliseconds(ms)).await;
        let answer = host.store.claim_single(&Claim { run, ..shared(host, job, WhenHeld::Wait(TTL)) }).await.unwrap();
        assert_matches!(answer, Claimed::Held { became: BlockedOutcome::Waiting { .. }, .. });
    }
    (holder, runs)
}

async fn finish(host: &Host, key: &RunKey) {
    host.store.finish(key, &success(), &[]).await.unwrap();
}

async fn try_take(host: &Host, run: RunId) -> Taken {
    host.store.take_single(run, &host.claimant("db")).await.unwrap()
}

async fn waiters_are_served_in_order(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let (mut holder, runs) = queue(db, &host, ["a", "b", "c"]).await;
    let listed: Vec<_> = host.store.waiting(&host.name).await.unwrap().iter().map(|it| it.run).collect();
    assert_eq!(listed, runs);
    for (index, run) in runs.into_iter().enumerate() {
        finish(&host, &holder).await;
        for later in &runs[index + 1..] {
            assert_eq!(try_take(&host, *later).await, Taken::NotNow);
        }
        holder = host.take(run, "db").await;
    }
    assert_eq!(db.count("lock_waiters", "true").await, 0);
}

async fn a_new_trigger_does_not_pass_a_waiter(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let (holder, [first]) = queue(db, &host, ["a"]).await;
    finish(&host, &holder).await;
    db.freeze_clock(noon() + SECOND).await;
    let skips = shared(&host, "skips", WhenHeld::Skip);
    let second_of_a =
        Claim { trigger: host.claim("a", noon() + SECOND).trigger, ..shared(&host, "a", WhenHeld::Wait(TTL)) };
    for claim in [&skips, &second_of_a] {
        let answer = host.store.claim_single(claim).await.unwrap();
        assert!(
            matches!(answer, Claimed::TooEarly { .. }),
            "it must not be skipped for a lock that is free: {answer:?}"
        );
    }
    let waits = shared(&host, "waits", WhenHeld::Wait(TTL));
    let answer = host.store.claim_single(&waits).await.unwrap();
    assert_matches!(answer, Claimed::Held { holder: None, became: BlockedOutcome::Waiting { .. } });
    assert_eq!(try_take(&host, waits.run).await, Taken::NotNow);

    host.take(first, "db").await;
    let answer = host.store.claim_single(&skips).await.unwrap();
    let Claimed::Held { holder: Some(holder), became: BlockedOutcome::Skipped(_) } = answer else {
        panic!("{answer:?}")
    };
    assert_eq!(holder.run, Some(first));
}

async fn a_waiter_that_no_host_confirms_is_passed_over_and_keeps_its_place(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let (holder, [absent]) = queue(db, &host, ["absent"]).await;
    finish(&host, &holder).await;
    db.freeze_clock(noon() + 4 * SECOND).await;
    let passing = host.run(&shared(&host, "passing", WhenHeld::Skip)).await;
    let later = shared(&host, "later", WhenHeld::Wait(TTL));
    assert!(!host.store.claim_single(&later).await.unwrap().is_granted());
    finish(&host, &passing).await;
    host.take(absent, "db").await;
}

async fn a_place_confirmed_before_a_backward_clock_step_blocks_nobody(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let (holder, _) = queue(db, &host, ["a"]).await;
    finish(&host, &holder).await;
    let earlier = noon() - 600 * SECOND;
    db.freeze_clock(earlier).await;
    host.run(&Claim { claimant: host.claimant("db"), ..host.claim("b", earlier) }).await;
}

async fn a_cancelled_or_expired_waiter_blocks_nobody(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let (holder, [cancelled, expired, last]) = queue(db, &host, ["a", "b", "c"]).await;
    finish(&host, &holder).await;
    host.store.request_cancel(cancelled, &cancel()).await.unwrap();
    assert_eq!(try_take(&host, last).await, Taken::NotNow);
    db.sql(format!("UPDATE runs SET wait_until = created_at WHERE id = '{expired}'")).await;
    host.take(last, "db").await;
}

async fn a_plain_acquisition_ignores_the_queue(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let (holder, [waiter]) = queue(db, &host, ["a"]).await;
    finish(&host, &holder).await;
    acquire(&host.store, "db", "client").await;
    assert_matches!(try_take(&host, waiter).await, Taken::Held(_));
}

async fn try_hold(host: &Host, owner: &str) -> Option<Acquired> {
    host.store.hold_unless_reserved(&attempt("db", owner), &command_holder()).await.unwrap()
}

async fn a_client_is_answered_at_once_unless_the_lock_is_free_and_has_a_waiter(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let (holder, [waiter]) = queue(db, &host, ["a"]).await;
    let refusal = host.store.hold(&attempt("db", "client"), &command_holder()).await.unwrap();
    assert_matches!(&refusal, Acquired::Held(by) if by.run == Some(holder.run));
    assert_eq!(try_hold(&host, "client").await, Some(refusal));
    finish(&host, &holder).await;
    assert_eq!(try_hold(&host, "client").await, None);

    let passed = host.store.hold(&attempt("db", "client"), &command_holder()).await.unwrap().granted();
    assert_eq!(try_hold(&host, "client").await.unwrap().granted().token, passed.token);
    db.let_expire("db").await;
    assert_eq!(try_hold(&host, "client").await, None, "its own expired lock is free");
    host.take(waiter, "db").await;
    assert_matches!(try_hold(&host, "client").await, Some(Acquired::Held(by)) if by.run == Some(waiter));
}

async fn a_waiter_that_cannot_start_reserves_nothing_against_a_client(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let (holder, [cancelled, unconfirmed]) = queue(db, &host, ["a", "b"]).await;
    finish(&host, &holder).await;
    host.store.request_cancel(cancelled, &cancel()).await.unwrap();
    assert_eq!(try_hold(&host, "client").await, None);
    let long_ago = "2000-01-01T00:00:00.000Z";
    db.sql(format!("UPDATE lock_waiters SET seen_at = '{long_ago}' WHERE waiter = '{unconfirmed}'")).await;
    try_hold(&host, "client").await.unwrap().granted();
    assert_eq!(db.count("holds", "owner = 'client'").await, 1);
}

async fn a_replacing_run_waits_for_an_earlier_waiter(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let (holder, [earlier]) = queue(db, &host, ["a"]).await;
    db.freeze_clock(noon() + SECOND).await;
    let trigger = host.claim("holder", noon() + SECOND).trigger;
    let replaces = Claim { trigger, ..shared(&host, "holder", WhenHeld::Replace(TTL)) };
    let answer = host.store.claim_single(&replaces).await.unwrap();
    assert_matches!(answer, Claimed::Held { became: BlockedOutcome::Replacing { .. }, .. });
    finish(&host, &holder).await;
    assert_eq!(try_take(&host, replaces.run).await, Taken::NotNow);
    let between = host.take(earlier, "db").await;
    assert_matches!(try_take(&host, replaces.run).await, Taken::Held(_));
    assert_eq!(db.count("requests", &format!("run = '{earlier}'")).await, 0);
    finish(&host, &between).await;
    host.take(replaces.run, "db").await;
}

async fn pruning_keeps_the_places_of_waiting_runs(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let (_, [cancelled, waiting]) = queue(db, &host, ["a", "b"]).await;
    host.store.request_cancel(cancelled, &cancel()).await.unwrap();
    db.freeze_clock(noon() + 3_600 * SECOND).await;
    host.store.set_lock_limits(host.instance, &[(resource("db"), 2)].into()).await.unwrap();
    host.store.prune_queues().await.unwrap();
    assert_eq!(db.sql("SELECT CAST(waiter AS text) FROM lock_waiters").await, [waiting.to_string()]);
    assert_eq!((db.count("lock_slots", "true").await, db.count("lock_limits", "true").await), (1, 0));
    db.sql("DELETE FROM distributed_locks").await;
    host.store.prune_queues().await.unwrap();
    assert_eq!(db.count("lock_slots", "true").await, 0);
}
