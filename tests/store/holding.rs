//! Holds: the records of locks held by ad hoc commands, kept while the command runs and then as history.

use std::assert_matches;
use std::time::Duration;

use chrono::{DateTime, Utc};
use cronlatch::fleet::HostName;
use cronlatch::lock::FencingToken;
use cronlatch::store::{Acquired, CommandHolder, ForcedRelease, ForcedReleaseMode, Grant, Released, Retention, Store};

use super::database::TestDb;
use super::fixtures::*;
use super::forced_release::{force, force_release};

on_both_databases!(
    a_repeated_hold_is_recorded_once,
    a_blocked_trigger_reports_a_reacquired_hold,
    a_refused_hold_is_not_recorded,
    releasing_frees_the_lock_and_ends_the_hold,
    a_repeated_release_succeeds_even_after_another_owner_acquires,
    a_hold_can_be_released_without_its_token,
    a_release_without_a_grant_ends_no_hold,
    an_expired_hold_ends_on_takeover,
    releasing_after_a_takeover_is_forbidden_and_frees_nothing,
    a_force_released_lock_is_freed_when_its_command_ends,
    an_immediate_forced_release_ends_the_hold_at_that_time,
    pruning_closes_abandoned_holds_with_their_actual_end_time,
    holds_are_pruned_by_age_and_open_holds_are_kept,
);

pub fn command_holder() -> CommandHolder {
    CommandHolder {
        host: HostName::new("web-1").unwrap(),
        user: "anna".to_owned(),
        command: "deploy".to_owned(),
        pid: None,
    }
}

async fn hold(store: &Store, owner: &str) -> Grant {
    match store.hold(&attempt("shared", owner), &command_holder()).await.unwrap() {
        Acquired::Granted(grant) => grant,
        other => panic!("{other:?}"),
    }
}

async fn release_hold(store: &Store, name: &str, token: FencingToken) -> Released {
    store.release_hold(&resource("shared"), &owner(name), Some(token)).await.unwrap()
}

async fn a_repeated_hold_is_recorded_once(db: &TestDb) {
    let store = db.store();
    let first = hold(&store, "a").await;
    assert_eq!(hold(&store, "a").await.token, first.token);
    assert_eq!(db.count("holds", "resource = 'shared' AND owner = 'a' AND ended_at IS NULL").await, 1);
    assert_eq!(store.holdings().await.unwrap(), [(first.token, command_holder())].into());
    store.note_process(first.token, 4242).await.unwrap();
    let noted = CommandHolder { pid: Some(4242), ..command_holder() };
    assert_eq!(store.holdings().await.unwrap(), [(first.token, noted)].into());
}

async fn a_blocked_trigger_reports_a_reacquired_hold(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    hold(&host.store, "a").await;
    db.freeze_clock(noon() + SECOND).await;
    let again = hold(&host.store, "a").await;
    let mut claim = host.claim("backup", noon());
    claim.claimant.resource = resource("shared");
    host.store.claim_single(&claim).await.unwrap();
    let attempts = host.store.attempts(&job("backup"), &(noon()..noon() + SECOND)).await.unwrap();
    let held = attempts[0].held.as_ref().expect("the trigger was blocked");
    assert_eq!((held.since, held.holding.as_ref()), (Some(again.acquired_at), Some(&command_holder())), "{held:?}");
}

async fn a_refused_hold_is_not_recorded(db: &TestDb) {
    let store = db.store();
    acquire(&store, "shared", "b").await;
    let answer = store.hold(&attempt("shared", "a"), &command_holder()).await.unwrap();
    assert_matches!(&answer, Acquired::Held(holder) if holder.owner.as_str() == "b");
    assert_eq!(db.count("holds", "1 = 1").await, 0);
}

async fn releasing_frees_the_lock_and_ends_the_hold(db: &TestDb) {
    let store = db.store();
    let grant = hold(&store, "a").await;
    assert_eq!(release_hold(&store, "a", grant.token).await, Released::Released);
    assert!(!is_held(&store, "shared").await);
    assert_eq!(db.count("holds", "ending = 'released' AND ended_at >= acquired_at").await, 1);
    assert!(store.holdings().await.unwrap().is_empty());
}

async fn a_repeated_release_succeeds_even_after_another_owner_acquires(db: &TestDb) {
    let store = db.store();
    let grant = hold(&store, "a").await;
    assert_eq!(release_hold(&store, "a", grant.token).await, Released::Released);
    assert_eq!(
        release_hold(&store, "a", grant.token).await,
        Released::Released,
        "a release can be repeated after a lost response"
    );
    hold(&store, "b").await;
    assert_eq!(release_hold(&store, "a", grant.token).await, Released::Released);
    assert!(is_held(&store, "shared").await, "the next holder keeps its lock");
    assert_eq!(store.holdings().await.unwrap().len(), 1);
}

async fn a_hold_can_be_released_without_its_token(db: &TestDb) {
    let store = db.store();
    hold(&store, "a").await;
    let answer = store.release_hold(&resource("shared"), &owner("a"), None).await.unwrap();
    assert_eq!(answer, Released::Released);
    assert!(!is_held(&store, "shared").await);
    assert_eq!(endings(db).await, ["released"]);
}

async fn a_release_without_a_grant_ends_no_hold(db: &TestDb) {
    let store = db.store();
    let answer = store.release_hold(&resource("shared"), &owner("a"), None).await.unwrap();
    assert_eq!(answer, Released::NotFound);
    hold(&store, "b").await;
    let answer = store.release_hold(&resource("shared"), &owner("a"), None).await.unwrap();
    assert_matches!(answer, Released::Forbidden(_));
    assert_eq!(store.holdings().await.unwrap().len(), 1);
}

/// How each hold ended, oldest first.
async fn endings(db: &TestDb) -> Vec<String> {
    db.sql("SELECT coalesce(ending, 'open') FROM holds ORDER BY id").await
}

/// When the first hold ended.
async fn ended_at(store: &Store) -> DateTime<Utc> {
    store.lock_holds(DateTime::UNIX_EPOCH, None).await.unwrap()[0].ended_at.unwrap()
}

async fn a_force_released_lock_is_freed_when_its_command_ends(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let grant = hold(&host.store, "a").await;
    force_release(&host, "shared").await;
    assert!(is_held(&host.store, "shared").await);
    let answer = release_hold(&host.store, "a", grant.token).await;
    assert!(!matches!(answer, Released::Released), "{answer:?}");
    assert!(!is_held(&host.store, "shared").await);
    assert_eq!(endings(db).await, ["forced"]);
    let next = hold(&host.store, "b").await;
    release_hold(&host.store, "a", grant.token).await;
    assert!(is_held(&host.store, "shared").await && next.token > grant.token, "the next holder keeps its lock");
}

async fn an_immediate_forced_release_ends_the_hold_at_that_time(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    let grant = hold(&host.store, "a").await;
    db.freeze_clock(noon() + SECOND).await;
    host.store.force_release(&ForcedRelease { when: ForcedReleaseMode::Now, ..force("shared") }).await.unwrap();
    hold(&host.store, "b").await;
    db.freeze_clock(noon() + 2 * SECOND).await;
    release_hold(&host.store, "a", grant.token).await;
    assert_eq!(endings(db).await, ["forced", "open"]);
    assert_eq!(ended_at(&host.store).await, noon() + SECOND);
}

async fn pruning_closes_abandoned_holds_with_their_actual_end_time(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let store = &host.store;
    let minute = Duration::from_secs(60);
    let retention = Retention { keep: 60 * minute, keep_runs: 1, horizon: minute, after: None };

    db.freeze_clock(noon()).await;
    hold(store, "released").await;
    store.release(&resource("shared"), &owner("released"), None).await.unwrap();
    db.freeze_clock(noon() + SECOND).await;
    store.prune_all(&retention).await.unwrap();
    assert_eq!((endings(db).await, ended_at(store).await), (vec!["released".to_owned()], noon()));
    db.sql("DELETE FROM holds").await;

    hold(store, "forced").await;
    force_release(&host, "shared").await;
    store.prune_all(&retention).await.unwrap();
    assert_eq!(endings(db).await, ["open"], "its command may still be stopping");
    db.freeze_clock(noon() + SECOND + TTL).await;
    store.prune_all(&retention).await.unwrap();
    assert_eq!((endings(db).await, ended_at(store).await), (vec!["forced".to_owned()], noon() + SECOND + TTL));
    db.sql("DELETE FROM holds").await;

    hold(store, "expired").await;
    db.freeze_clock(noon() + 5 * TTL).await;
    store.prune_all(&retention).await.unwrap();
    let expired = noon() + SECOND + 2 * TTL;
    assert_eq!((endings(db).await, ended_at(store).await), (vec!["expired".to_owned()], expired));
    db.sql("DELETE FROM holds").await;

    hold(store, "taken over").await;
    db.freeze_clock(noon() + 7 * TTL).await;
    acquire(store, "shared", "b").await;
    db.freeze_clock(noon() + 8 * TTL).await;
    store.prune_all(&retention).await.unwrap();
    assert_eq!((endings(db).await, ended_at(store).await), (vec!["expired".to_owned()], noon() + 7 * TTL));
}

async fn an_expired_hold_ends_on_takeover(db: &TestDb) {
    let store = db.store();
    hold(&store, "a").await;
    db.let_expire("shared").await;
    let second = hold(&store, "b").await;
    assert_eq!(db.count("holds", "owner = 'a' AND ending = 'expired' AND ended_at IS NOT NULL").await, 1);
    assert_eq!(store.holdings().await.unwrap().keys().copied().collect::<Vec<_>>(), [second.token]);
}

async fn releasing_after_a_takeover_is_forbidden_and_frees_nothing(db: &TestDb) {
    let store = db.store();
    let first = hold(&store, "a").await;
    db.let_expire("shared").await;
    acquire(&store, "shared", "b").await;
    assert_matches!(release_hold(&store, "a", first.token).await, Released::Forbidden(_));
    assert!(is_held(&store, "shared").await);
    assert_eq!(endings(db).await, ["expired"]);
}

async fn holds_are_pruned_by_age_and_open_holds_are_kept(db: &TestDb) {
    let store = db.store();
    let old = hold(&store, "a").await;
    release_hold(&store, "a", old.token).await;
    db.sql("UPDATE holds SET acquired_at = '2020-01-01T00:00:00.000Z', ended_at = '2020-01-01T00:01:00.000Z'").await;
    let open = hold(&store, "b").await;
    let minute = Duration::from_secs(60);
    let retention = Retention { keep: minute, keep_runs: 1, horizon: minute, after: None };
    store.prune_all(&retention).await.unwrap();
    assert_eq!(db.count("holds", "1 = 1").await, 1);
    assert_eq!(store.holdings().await.unwrap().keys().copied().collect::<Vec<_>>(), [open.token]);
    db.let_expire("shared").await;
    store.prune_all(&retention).await.unwrap();
    assert!(store.holdings().await.unwrap().is_empty(), "the expired hold is closed");
}
