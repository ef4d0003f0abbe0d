//! A lock with slots never has more holders than its limit.

use std::assert_matches;
use std::collections::BTreeSet;

use cronlatch::clock::Expected;
use cronlatch::store::{BlockedOutcome, Claim, Claimed, RunKey, StoreError, Taken, WhenHeld};
use cronlatch::trigger::Target;

use super::database::TestDb;
use super::fixtures::*;

on_both_databases!(
    each_slot_is_an_ordinary_lock,
    concurrent_claims_fill_the_slots_and_no_more,
    a_repeated_claim_or_take_returns_the_same_slot,
    a_job_does_not_overlap_with_itself_or_hold_up_the_queue,
    a_lowered_limit_counts_the_slots_above_it,
    the_lowest_limit_of_the_live_daemons_applies,
    a_holder_without_slots_excludes_everyone,
    a_limit_raised_from_one_applies_while_its_holder_runs,
    a_client_that_knows_no_slots_occupies_the_first,
    free_slots_are_reserved_for_as_many_waiters,
    no_slot_is_granted_beside_one_that_a_clock_step_expired,
    a_holders_limit_ends_with_its_grant,
    a_slot_acquired_by_its_own_name_is_counted,
    an_exclusive_run_is_not_starved_and_stays_alone_through_a_reload,
);

fn shared(host: &Host, job: &str) -> Claim {
    Claim { claimant: host.claimant("db"), ..host.claim(job, noon()) }
}

async fn try_claim(host: &Host, claim: &Claim, slots: u32) -> Option<RunKey> {
    let (answer, resource) = host.store.claim(claim, slots).await.unwrap();
    Some(RunKey { resource, ..key(claim, &answer.grant()?) })
}

async fn try_run(host: &Host, job: &str, slots: u32) -> Option<RunKey> {
    try_claim(host, &shared(host, job), slots).await
}

async fn fill<const N: usize>(db: &TestDb, slots: u32) -> (Host, [RunKey; N]) {
    let (host, mut keys) = (Host::new(db, "web-1"), Vec::new());
    db.freeze_clock(noon()).await;
    for number in 0..N {
        keys.push(try_run(&host, &format!("holder-{number}"), slots).await.unwrap());
    }
    (host, keys.try_into().unwrap())
}

async fn finish(host: &Host, key: &RunKey) {
    host.store.finish(key, &success(), &[]).await.unwrap();
}

async fn each_slot_is_an_ordinary_lock(db: &TestDb) {
    let (host, keys) = fill::<3>(db, 3).await;
    assert_eq!(keys.each_ref().map(|key| key.resource.as_str()), ["db", "db#slot2", "db#slot3"]);
    for key in &keys {
        let holder = lock(&host.store, key.resource.as_str()).await.holder;
        assert_eq!((holder.run, holder.token), (Some(key.run), key.token));
    }
    let (answer, _) = host.store.claim(&shared(&host, "fourth"), 3).await.unwrap();
    assert_matches!(answer, Claimed::Held { holder: Some(_), became: BlockedOutcome::Skipped(_) });

    finish(&host, &keys[1]).await;
    let next = try_run(&host, "fifth", 3).await.unwrap();
    assert!(next.resource == keys[1].resource && next.token > keys[2].token, "{next:?}");
    db.let_expire("db#slot3").await;
    assert_eq!(try_run(&host, "sixth", 3).await.unwrap().resource, keys[2].resource);
}

async fn concurrent_claims_fill_the_slots_and_no_more(db: &TestDb) {
    // The held slot is above the limit, so the rows alone would admit one holder too many.
    let (host, keys) = fill::<4>(db, 4).await;
    for key in &keys[..3] {
        finish(&host, key).await;
    }
    let claim = |(number, store)| async move {
        let host = Host::with_store(store, "web-2");
        let claim = shared(&host, &format!("job-{number}"));
        loop {
            match host.store.claim(&claim, 3).await {
                Err(StoreError::Busy { .. }) => {}
                answer => return answer.unwrap(),
            }
        }
    };
    let stores = warm_stores(db, 4).await;
    let answers = run_concurrently(stores.into_iter().cycle().take(16).enumerate().map(claim)).await;
    let granted: Vec<_> =
        answers.iter().filter(|(answer, _)| answer.is_granted()).map(|(_, slot)| slot.as_str()).collect();
    assert_eq!((granted.len(), BTreeSet::from_iter(granted)), (2, BTreeSet::from(["db", "db#slot2"])));
}

async fn a_repeated_claim_or_take_returns_the_same_slot(db: &TestDb) {
    let (host, _) = fill::<1>(db, 2).await;
    let claim = shared(&host, "claimed");
    let (first, again) = (try_claim(&host, &claim, 2).await.unwrap(), try_claim(&host, &claim, 2).await.unwrap());
    assert_eq!((again.resource.as_str(), again.token), ("db#slot2", first.token));

    let waits = Claim { when_held: WhenHeld::Wait(TTL), ..shared(&host, "taken") };
    assert!(try_claim(&host, &waits, 2).await.is_none());
    finish(&host, &first).await;
    let (taken, turn, _) = host.store.take(waits.run, &waits.claimant, 2).await.unwrap();
    let (retaken, same_turn, _) = host.store.take(waits.run, &waits.claimant, 2).await.unwrap();
    assert_eq!((retaken.granted().token, same_turn), (taken.granted().token, turn));
    assert_eq!(lock(&host.store, "db#slot2").await.holder.run, Some(waits.run));
}

async fn a_job_does_not_overlap_with_itself_or_hold_up_the_queue(db: &TestDb) {
    let (host, [running]) = fill::<1>(db, 2).await;
    db.freeze_clock(noon() + SECOND).await;
    let trigger = host.claim("holder-0", noon() + SECOND).trigger;
    let next = Claim { trigger, when_held: WhenHeld::Wait(TTL), ..shared(&host, "holder-0") };
    assert!(try_claim(&host, &next, 2).await.is_none());
    let (taken, ..) = host.store.take(next.run, &next.claimant, 2).await.unwrap();
    assert_matches!(&taken, Taken::Held(holder) if holder.run == Some(running.run));
    assert!(try_run(&host, "other", 2).await.is_some());
    finish(&host, &running).await;
    assert!(host.store.take(next.run, &next.claimant, 2).await.unwrap().0.is_granted());
}

async fn a_lowered_limit_counts_the_slots_above_it(db: &TestDb) {
    let (host, [first, second, third]) = fill(db, 3).await;
    finish(&host, &first).await;
    assert!(try_run(&host, "a", 2).await.is_none());
    finish(&host, &second).await;
    assert!(try_run(&host, "b", 1).await.is_none());
    let beside = try_run(&host, "c", 2).await.unwrap();
    assert!(try_run(&host, "d", 2).await.is_none());
    finish(&host, &beside).await;
    finish(&host, &third).await;
    assert!(try_run(&host, "e", 1).await.is_some());
}

async fn the_lowest_limit_of_the_live_daemons_applies(db: &TestDb) {
    let (host, _) = fill::<2>(db, 5).await;
    let other = Host::new(db, "web-2");
    other.beat().await;
    let set_limit = async |slots| {
        other.store.set_lock_limits(other.instance, &[(resource("db"), slots)].into()).await.unwrap();
    };
    set_limit(2).await;
    assert!(try_run(&host, "a", 5).await.is_none());
    set_limit(3).await;
    assert!(try_run(&host, "b", 5).await.is_some());
    assert!(try_run(&host, "c", 5).await.is_none());
    // The other daemon now counts as dead, and the leases are still valid.
    db.freeze_clock(noon() + 31 * SECOND).await;
    assert_eq!(try_run(&host, "d", 5).await.unwrap().resource.as_str(), "db#slot4");
}

async fn a_holder_without_slots_excludes_everyone(db: &TestDb) {
    let (host, [alone]) = fill(db, 1).await;
    assert!(try_run(&host, "a", 3).await.is_none());
    finish(&host, &alone).await;
    assert!(try_run(&host, "b", 3).await.is_some() && try_run(&host, "c", 3).await.is_some());
}

async fn a_limit_raised_from_one_applies_while_its_holder_runs(db: &TestDb) {
    let (host, _) = fill::<1>(db, 1).await;
    let other = Host::new(db, "web-2");
    let reload = async |host: &Host, lock, slots| {
        host.store.set_lock_limits(host.instance, &[(resource(lock), slots)].into()).await.unwrap();
    };
    reload(&other, "db", 2).await;
    reload(&host, "db", 1).await;
    reload(&host, "unrelated", 2).await;
    assert!(try_run(&other, "a", 2).await.is_none());
    reload(&host, "db", 2).await;
    assert!(try_run(&other, "b", 2).await.is_some() && try_run(&other, "c", 2).await.is_none());

    let per_host = |job| {
        let mut claim = Claim { claimant: host.claimant("disk@web-1"), ..host.claim(job, noon()) };
        claim.trigger.target = Target::of_host(&host.name);
        claim
    };
    assert!(try_claim(&host, &per_host("d"), 1).await.is_some());
    reload(&host, "disk", 2).await;
    assert!(try_claim(&host, &per_host("e"), 2).await.is_some());
}

/// An HTTP client and a daemon of an older release both acquire only the row with the lock's own name.
async fn a_client_that_knows_no_slots_occupies_the_first(db: &TestDb) {
    let (host, [first, _]) = fill(db, 2).await;
    assert!(!host.store.acquire(&attempt("db", "client")).await.unwrap().is_granted());
    finish(&host, &first).await;
    acquire(&host.store, "db", "client").await;
    assert!(try_run(&host, "a", 2).await.is_none());
    assert_eq!(try_run(&host, "b", 3).await.unwrap().resource.as_str(), "db#slot3");
}

async fn free_slots_are_reserved_for_as_many_waiters(db: &TestDb) {
    let (host, keys) = fill::<2>(db, 2).await;
    let mut waiters = Vec::new();
    for job in ["a", "b", "c"] {
        let claim = Claim { when_held: WhenHeld::Wait(TTL), ..shared(&host, job) };
        assert!(try_claim(&host, &claim, 2).await.is_none());
        waiters.push(claim);
    }
    for key in &keys {
        finish(&host, key).await;
    }
    for (index, is_granted) in [(2, false), (1, true), (2, false), (0, true), (2, false)] {
        let (taken, ..) = host.store.take(waiters[index].run, &waiters[index].claimant, 2).await.unwrap();
        assert_eq!(taken.is_granted(), is_granted, "{index}: {taken:?}");
    }
}

async fn no_slot_is_granted_beside_one_that_a_clock_step_expired(db: &TestDb) {
    let (host, [first, _]) = fill(db, 2).await;
    finish(&host, &first).await;
    db.freeze_clock(noon() + 2 * TTL).await;
    for (job, slots) in [("holder-1", 2), ("alone", 1)] {
        let mut claim = Claim { trigger: host.claim(job, noon() + SECOND).trigger, ..shared(&host, job) };
        claim.claimant.expected_now = Some(Expected::new(noon() + SECOND));
        let (answer, _) = host.store.claim(&claim, slots).await.unwrap();
        assert_matches!(answer, Claimed::Held { holder: None, became: BlockedOutcome::Waiting { .. } });
    }
}

async fn a_holders_limit_ends_with_its_grant(db: &TestDb) {
    let (host, [alone]) = fill(db, 1).await;
    finish(&host, &alone).await;
    acquire(&host.store, "db", "client").await;
    assert!(try_run(&host, "a", 2).await.is_some());
}

async fn a_slot_acquired_by_its_own_name_is_counted(db: &TestDb) {
    let (host, keys) = fill::<2>(db, 2).await;
    for key in &keys {
        finish(&host, key).await;
    }
    host.run(&Claim { claimant: host.claimant("db#slot2"), ..host.claim("by-name", noon()) }).await;
    assert!(try_run(&host, "alone", 1).await.is_none());
    assert!(try_run(&host, "a", 2).await.is_some() && try_run(&host, "b", 2).await.is_none());
}

async fn an_exclusive_run_is_not_starved_and_stays_alone_through_a_reload(db: &TestDb) {
    const EXCLUSIVE: u32 = 0;
    let (host, [first, second]) = fill(db, 3).await;
    let reload = async || {
        host.store.set_lock_limits(host.instance, &[(resource("db"), 3)].into()).await.unwrap();
    };
    finish(&host, &first).await;
    let waits = Claim { when_held: WhenHeld::Wait(TTL), ..shared(&host, "prune") };
    assert!(try_claim(&host, &waits, EXCLUSIVE).await.is_none());
    assert!(try_run(&host, "later", 3).await.is_none());
    finish(&host, &second).await;
    let (taken, _, earlier) = host.store.take(waits.run, &waits.claimant, EXCLUSIVE).await.unwrap();
    assert_eq!((earlier.queued_at, earlier.has_blocker), (Some(noon()), true));
    reload().await;
    assert!(try_run(&host, "beside-taken", 3).await.is_none());
    finish(&host, &key(&waits, &taken.granted())).await;

    let claimed = try_run(&host, "claimed", EXCLUSIVE).await.unwrap();
    reload().await;
    assert!(try_run(&host, "beside-claimed", 3).await.is_none());
    let holder = host.store.holder_of(&claimed.resource, claimed.token).await.unwrap().unwrap();
    assert_eq!((holder.run, holder.job.as_deref()), (Some(claimed.run), Some("claimed")));
    assert_eq!(host.store.shared_uses(noon(), true).await.unwrap().len(), 2);
    finish(&host, &claimed).await;
    assert!(try_run(&host, "a", 3).await.is_some() && try_run(&host, "b", 3).await.is_some());
}
