//! Locks that commands hold: who holds them is known as long as they do, and for as long as history is kept.

use std::time::Duration;

use chrono::{DateTime, Utc};
use cronlatch::fleet::HostName;
use cronlatch::lock::FencingToken;
use cronlatch::store::{
    Acquired, CommandHolder, ForcedRelease, ForcedReleaseMode, Grant, Released, Retention, SharedStore,
};

use super::database::TestDb;
use super::fixtures::*;
use super::forcing::{force, take_away};

on_both_databases!(
    a_hold_is_asked_for_twice_and_written_down_once,
    a_hold_that_is_asked_for_again_is_found_by_whom_it_held_off,
    whoever_is_refused_leaves_no_hold,
    letting_go_frees_the_lock_and_ends_the_hold,
    letting_go_is_known_again_also_when_another_has_the_lock_since,
    whoever_knows_no_token_lets_go_of_what_it_may_have_been_granted,
    whoever_was_granted_nothing_ends_nothing,
    a_hold_that_ran_out_ends_when_another_takes_the_lock,
    letting_go_of_what_is_anothers_frees_nothing_and_says_lost,
    a_lock_that_was_taken_away_is_free_when_its_command_has_ended,
    a_hold_that_was_taken_away_at_once_ended_then,
    a_hold_is_swept_up_with_its_true_end,
    holds_are_pruned_by_age_and_open_ones_stay,
);

pub fn holding() -> CommandHolder {
    CommandHolder {
        host: HostName::new("web-1").unwrap(),
        user: "anna".to_owned(),
        command: "deploy".to_owned(),
        pid: None,
    }
}

async fn hold(store: &SharedStore, owner: &str) -> Grant {
    match store.hold(&attempt("shared", owner), &holding()).await.unwrap() {
        Acquired::Granted(grant) => grant,
        other => panic!("{other:?}"),
    }
}

async fn let_go(store: &SharedStore, name: &str, token: FencingToken) -> Released {
    store.let_go(&resource("shared"), &owner(name), Some(token)).await.unwrap()
}

async fn a_hold_is_asked_for_twice_and_written_down_once(db: &TestDb) {
    let store = db.store();
    let first = hold(&store, "a").await;
    assert_eq!(hold(&store, "a").await.token, first.token);
    assert_eq!(db.count("holds", "resource = 'shared' AND owner = 'a' AND ended_at IS NULL").await, 1);
    assert_eq!(store.holdings().await.unwrap(), [(first.token, holding())].into());
    store.note_process(first.token, 4242).await.unwrap();
    let noted = CommandHolder { pid: Some(4242), ..holding() };
    assert_eq!(store.holdings().await.unwrap(), [(first.token, noted)].into());
}

async fn a_hold_that_is_asked_for_again_is_found_by_whom_it_held_off(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    hold(&host.store, "a").await;
    db.freeze_clock(noon() + SECOND).await;
    let again = hold(&host.store, "a").await;
    let mut claim = host.claim("backup", noon());
    claim.claimant.resource = resource("shared");
    host.store.claim(&claim).await.unwrap();
    let attempts = host.store.attempts(&job("backup"), &(noon()..noon() + SECOND)).await.unwrap();
    let held = attempts[0].held.as_ref().expect("it was held off");
    assert_eq!((held.since, held.holding.as_ref()), (Some(again.acquired_at), Some(&holding())), "{held:?}");
}

async fn whoever_is_refused_leaves_no_hold(db: &TestDb) {
    let store = db.store();
    acquire(&store, "shared", "b").await;
    let answer = store.hold(&attempt("shared", "a"), &holding()).await.unwrap();
    assert!(matches!(&answer, Acquired::Held(holder) if holder.owner.as_str() == "b"), "{answer:?}");
    assert_eq!(db.count("holds", "1 = 1").await, 0);
}

async fn letting_go_frees_the_lock_and_ends_the_hold(db: &TestDb) {
    let store = db.store();
    let grant = hold(&store, "a").await;
    assert_eq!(let_go(&store, "a", grant.token).await, Released::Released);
    assert!(!is_held(&store, "shared").await);
    assert_eq!(db.count("holds", "ending = 'released' AND ended_at >= acquired_at").await, 1);
    assert!(store.holdings().await.unwrap().is_empty());
}

async fn letting_go_is_known_again_also_when_another_has_the_lock_since(db: &TestDb) {
    let store = db.store();
    let grant = hold(&store, "a").await;
    assert_eq!(let_go(&store, "a", grant.token).await, Released::Released);
    assert_eq!(let_go(&store, "a", grant.token).await, Released::Released, "its answer was lost");
    hold(&store, "b").await;
    assert_eq!(let_go(&store, "a", grant.token).await, Released::Released);
    assert!(is_held(&store, "shared").await, "the next one's is its own");
    assert_eq!(store.holdings().await.unwrap().len(), 1);
}

async fn whoever_knows_no_token_lets_go_of_what_it_may_have_been_granted(db: &TestDb) {
    let store = db.store();
    hold(&store, "a").await;
    let answer = store.let_go(&resource("shared"), &owner("a"), None).await.unwrap();
    assert_eq!(answer, Released::Released);
    assert!(!is_held(&store, "shared").await);
    assert_eq!(endings(db).await, ["released"]);
}

async fn whoever_was_granted_nothing_ends_nothing(db: &TestDb) {
    let store = db.store();
    let answer = store.let_go(&resource("shared"), &owner("a"), None).await.unwrap();
    assert_eq!(answer, Released::NotFound);
    hold(&store, "b").await;
    let answer = store.let_go(&resource("shared"), &owner("a"), None).await.unwrap();
    assert!(matches!(answer, Released::Forbidden(_)), "{answer:?}");
    assert_eq!(store.holdings().await.unwrap().len(), 1);
}

/// How the holds ended, in their order.
async fn endings(db: &TestDb) -> Vec<String> {
    db.sql("SELECT coalesce(ending, 'open') FROM holds ORDER BY id").await
}

/// When the first hold ended.
async fn ended_at(store: &SharedStore) -> DateTime<Utc> {
    store.lock_holds(DateTime::UNIX_EPOCH, None).await.unwrap()[0].ended_at.unwrap()
}

async fn a_lock_that_was_taken_away_is_free_when_its_command_has_ended(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let grant = hold(&host.store, "a").await;
    take_away(&host, "shared").await;
    assert!(is_held(&host.store, "shared").await);
    let answer = let_go(&host.store, "a", grant.token).await;
    assert!(!matches!(answer, Released::Released), "{answer:?}");
    assert!(!is_held(&host.store, "shared").await);
    assert_eq!(endings(db).await, ["forced"]);
    let next = hold(&host.store, "b").await;
    let_go(&host.store, "a", grant.token).await;
    assert!(is_held(&host.store, "shared").await && next.token > grant.token, "the next one's is its own");
}

async fn a_hold_that_was_taken_away_at_once_ended_then(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    let grant = hold(&host.store, "a").await;
    db.freeze_clock(noon() + SECOND).await;
    host.store.force_release(&ForcedRelease { when: ForcedReleaseMode::Now, ..force("shared") }).await.unwrap();
    hold(&host.store, "b").await;
    db.freeze_clock(noon() + 2 * SECOND).await;
    let_go(&host.store, "a", grant.token).await;
    assert_eq!(endings(db).await, ["forced", "open"]);
    assert_eq!(ended_at(&host.store).await, noon() + SECOND);
}

/// What becomes of holds whose commands are gone.
async fn a_hold_is_swept_up_with_its_true_end(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let store = &host.store;
    let minute = Duration::from_secs(60);
    let retention = Retention { keep: 60 * minute, keep_runs: 1, horizon: minute, after: None };

    db.freeze_clock(noon()).await;
    hold(store, "released").await;
    store.release(&resource("shared"), &owner("released"), None).await.unwrap();
    db.freeze_clock(noon() + SECOND).await;
    store.prune(&retention).await.unwrap();
    assert_eq!((endings(db).await, ended_at(store).await), (vec!["released".to_owned()], noon()));
    db.sql("DELETE FROM holds").await;

    hold(store, "forced").await;
    take_away(&host, "shared").await;
    store.prune(&retention).await.unwrap();
    assert_eq!(endings(db).await, ["open"], "its command may still be stopping");
    db.freeze_clock(noon() + SECOND + TTL).await;
    store.prune(&retention).await.unwrap();
    assert_eq!((endings(db).await, ended_at(store).await), (vec!["forced".to_owned()], noon() + SECOND + TTL));
    db.sql("DELETE FROM holds").await;

    hold(store, "expired").await;
    db.freeze_clock(noon() + 5 * TTL).await;
    store.prune(&retention).await.unwrap();
    let expired = noon() + SECOND + 2 * TTL;
    assert_eq!((endings(db).await, ended_at(store).await), (vec!["expired".to_owned()], expired));
    db.sql("DELETE FROM holds").await;

    hold(store, "taken over").await;
    db.freeze_clock(noon() + 7 * TTL).await;
    acquire(store, "shared", "b").await;
    db.freeze_clock(noon() + 8 * TTL).await;
    store.prune(&retention).await.unwrap();
    assert_eq!((endings(db).await, ended_at(store).await), (vec!["expired".to_owned()], noon() + 7 * TTL));
}

async fn a_hold_that_ran_out_ends_when_another_takes_the_lock(db: &TestDb) {
    let store = db.store();
    hold(&store, "a").await;
    db.let_expire("shared").await;
    let second = hold(&store, "b").await;
    assert_eq!(db.count("holds", "owner = 'a' AND ending = 'expired' AND ended_at IS NOT NULL").await, 1);
    assert_eq!(store.holdings().await.unwrap().keys().copied().collect::<Vec<_>>(), [second.token]);
}

async fn letting_go_of_what_is_anothers_frees_nothing_and_says_lost(db: &TestDb) {
    let store = db.store();
    let first = hold(&store, "a").await;
    db.let_expire("shared").await;
    acquire(&store, "shared", "b").await;
    assert!(matches!(let_go(&store, "a", first.token).await, Released::Forbidden(_)));
    assert!(is_held(&store, "shared").await);
    assert_eq!(endings(db).await, ["expired"]);
}

async fn holds_are_pruned_by_age_and_open_ones_stay(db: &TestDb) {
    let store = db.store();
    let old = hold(&store, "a").await;
    let_go(&store, "a", old.token).await;
    db.sql("UPDATE holds SET acquired_at = '2020-01-01T00:00:00.000Z', ended_at = '2020-01-01T00:01:00.000Z'").await;
    let open = hold(&store, "b").await;
    let minute = Duration::from_secs(60);
    let retention = Retention { keep: minute, keep_runs: 1, horizon: minute, after: None };
    store.prune(&retention).await.unwrap();
    assert_eq!(db.count("holds", "1 = 1").await, 1);
    assert_eq!(store.holdings().await.unwrap().keys().copied().collect::<Vec<_>>(), [open.token]);
    db.let_expire("shared").await;
    store.prune(&retention).await.unwrap();
    assert!(store.holdings().await.unwrap().is_empty(), "its command is gone");
}
