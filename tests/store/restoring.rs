//! Tables that came from a backup: what is known of the tokens, and how the tables are put right.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use chrono::DateTime;
use cronlatch::lock::FencingToken;
use cronlatch::store::{
    Acquired, Claim, Claimed, HostHeartbeat, ManualRequest, Restore, RestoreGap, Restored, Taken, TriggerRange,
    WhenHeld,
};
use cronlatch::trigger::{MissedReason, RangeKind, RunState, Target};

use super::by_hand::{ask, open, wish};
use super::database::TestDb;
use super::fixtures::*;

on_both_databases!(
    where_the_tokens_stand_and_what_daemons_tell_of_them_is_known,
    tokens_go_on_far_above_all_that_anybody_has_seen,
    what_was_open_is_lost_and_what_is_renewed_goes_on,
    what_was_lost_so_is_not_run_again_and_its_end_is_still_recorded,
    every_job_is_accounted_for_and_what_nobody_knows_of_is_a_range,
    nothing_is_granted_until_every_lock_from_before_is_over,
    a_lock_that_lives_for_longer_holds_everything_back_for_longer,
    whoever_says_how_long_nothing_is_granted_has_the_last_word,
    what_was_asked_for_is_taken_back_unless_it_is_yet_to_come,
    daemons_that_are_not_alive_are_forgotten,
    tables_that_were_noticed_to_be_older_grant_nothing_until_they_are_put_right,
    what_was_noticed_before_the_tables_were_put_right_holds_nothing_back_after_it,
    a_dry_run_says_the_same_and_writes_nothing,
);

/// As the command does it, but for the judge: nothing is unknown.
pub fn restore() -> Restore<'static> {
    Restore {
        by: "anna@db-1".to_owned(),
        above: None,
        hold: Duration::ZERO,
        hold_is_exact: true,
        dry_run: false,
        judge: &|_| None,
    }
}

/// A host at noon, with a job that is known since long ago.
async fn at_noon(db: &TestDb) -> Host {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    register_long_ago(db, &host, "backup", "digest").await;
    host
}

async fn put_right(host: &Host) -> Restored {
    host.store.restore(&restore()).await.unwrap()
}

async fn where_the_tokens_stand_and_what_daemons_tell_of_them_is_known(db: &TestDb) {
    let host = at_noon(db).await;
    let before = host.store.counter().await.unwrap();
    assert_eq!((before.last.get(), before.told, before.restored_at, before.held_until), (0, None, None, None));
    let key = host.run(&host.claim("backup", noon())).await;
    let counter = host.store.counter().await.unwrap();
    assert_eq!((counter.last, &counter.identity), (key.token, &before.identity));
    assert_eq!(counter.behind(key.token), None);
    let told = FencingToken::new(key.token.get() + 7);
    let other = Host::new(db, "web-2");
    other.store.beat(&HostHeartbeat { highest_token: told, ..beat(&other) }).await.unwrap();
    let heard = host.store.beat(&HostHeartbeat { highest_token: key.token, ..beat(&host) }).await.unwrap().counter;
    assert_eq!((heard.last, heard.told, heard.behind(key.token)), (key.token, Some(told), Some(told)));
}

async fn tokens_go_on_far_above_all_that_anybody_has_seen(db: &TestDb) {
    let host = at_noon(db).await;
    let drawn = host.run(&host.claim("backup", noon())).await.token.get();
    let told = drawn + 100;
    host.store.beat(&HostHeartbeat { highest_token: FencingToken::new(told), ..beat(&host) }).await.unwrap();
    let first = put_right(&host).await.tokens;
    assert_eq!((first.0, first.1 - told), (drawn, 1 << 32));
    assert_eq!(host.run(&host.claim("restore", noon())).await.token.get(), first.1 + 1);
    let above = FencingToken::new(first.1 + 1_000);
    let second = host.store.restore(&Restore { above: Some(above), ..restore() }).await.unwrap().tokens;
    assert!(second.1 > above.get() && second.0 == first.1 + 1, "{second:?}");
    assert_eq!(host.store.counter().await.unwrap().behind(above), None);
}

async fn what_was_open_is_lost_and_what_is_renewed_goes_on(db: &TestDb) {
    let host = at_noon(db).await;
    let old = host.claim("old", noon());
    host.run(&old).await;
    let held = host.run(&host.claim("report", noon())).await;
    let waits = Claim { when_held: WhenHeld::Wait(SECOND * 600), ..host.claim("report", noon() + SECOND) };
    db.freeze_clock(noon() + TTL / 2).await;
    assert!(matches!(host.store.claim(&waits).await.unwrap(), Claimed::Held { .. }));
    let renewal = cronlatch::store::Renewal {
        resource: held.resource.clone(),
        owner: held.owner.clone(),
        token: Some(held.token),
        ttl: ttl(TTL),
    };
    host.store.renew(&[renewal], WITHIN).await.unwrap();
    db.freeze_clock(noon() + TTL).await;
    let restored = put_right(&host).await;
    let mut lost: Vec<_> = restored.lost.iter().map(|(run, job, at)| (*run, job.as_str(), *at)).collect();
    lost.sort_by_key(|(_, job, _)| *job);
    assert_eq!(lost, [(old.run, "old", noon()), (waits.run, "report", noon() + SECOND)]);
    for run in [old.run, waits.run] {
        let row = row(&host.store, run).await;
        assert_eq!((row.state, row.reason.as_deref()), (RunState::Lost, Some("restored")), "{row:?}");
    }
    assert_eq!(row(&host.store, held.run).await.state, RunState::Claimed);
    assert!(is_held(&host.store, "job:report").await);
    assert_eq!(db.count("distributed_locks", "released_at IS NULL").await, 1);
}

async fn what_was_lost_so_is_not_run_again_and_its_end_is_still_recorded(db: &TestDb) {
    let host = at_noon(db).await;
    let claim = Claim { reruns_left: 2, ..host.claim("backup", noon()) };
    let key = host.run(&claim).await;
    db.freeze_clock(noon() + TTL).await;
    put_right(&host).await;
    assert_eq!(host.store.recover(None).await.unwrap().lost, []);
    assert_eq!(db.count("runs", "true").await, 1);
    host.store.finish(&key, &success(), &[]).await.unwrap();
    assert_eq!(row(&host.store, key.run).await.state, RunState::Succeeded);
}

async fn every_job_is_accounted_for_and_what_nobody_knows_of_is_a_range(db: &TestDb) {
    let host = at_noon(db).await;
    let key = host.run(&host.claim("backup", noon())).await;
    host.store.finish(&key, &success(), &[]).await.unwrap();
    let now = noon() + TTL * 60;
    db.freeze_clock(now).await;
    let range = TriggerRange {
        kind: RangeKind::Missed,
        from: noon() + TTL,
        to: now,
        count: 60,
        reason: MissedReason::Restored,
    };
    let asked = Arc::new(Mutex::new(Vec::<RestoreGap>::new()));
    let judge = |unknown: &RestoreGap| {
        asked.lock().unwrap().push(unknown.clone());
        Some(range)
    };
    let restored = host.store.restore(&Restore { judge: &judge, ..restore() }).await.unwrap();
    assert_eq!((restored.at, restored.newest_run), (now, Some(noon())));
    assert_eq!(restored.unknown, [("backup".to_owned(), Target::fleet(), range)]);
    let asked = asked.lock().unwrap().remove(0);
    assert_eq!((asked.job.as_str(), asked.through, asked.with_row), ("backup", now, vec![noon()]));
    assert!(asked.after < DateTime::UNIX_EPOCH + Duration::from_secs(1_000_000_000), "{}", asked.after);
    let told = host.store.ranges_at(&job("backup"), noon() + TTL * 2).await.unwrap();
    assert_eq!((told.len(), told[0].range.count, told[0].range.reason.as_str()), (1, 60, "restored"));
    assert_eq!(host.store.claim(&host.claim("backup", now)).await.unwrap(), Claimed::Settled);
    db.freeze_clock(now + SECOND).await;
    host.run(&host.claim("backup", now + SECOND)).await;
}

async fn nothing_is_granted_until_every_lock_from_before_is_over(db: &TestDb) {
    let host = at_noon(db).await;
    let waits = host.claim("report", noon());
    host.store.give_back(&host.run(&waits).await, "drain").await.unwrap();
    let restored = host.store.restore(&Restore { hold: TTL, ..restore() }).await.unwrap();
    assert_eq!(restored.held_until, noon() + TTL);
    db.sql(format!("UPDATE runs SET state = 'waiting' WHERE id = '{}'", waits.run)).await;
    let almost = noon() + TTL - MILLISECOND;
    db.freeze_clock(almost).await;
    let claim = host.claim("backup", almost);
    assert_eq!(host.store.claim(&claim).await.unwrap(), Claimed::Restored);
    assert_eq!(host.store.take(waits.run, &host.claimant("job:report")).await.unwrap(), Taken::NotNow);
    let Acquired::Held(holder) = host.store.acquire(&attempt("tool", "anna")).await.unwrap() else { panic!("granted") };
    assert_eq!((holder.owner.as_str(), holder.expires_at), ("restored", noon() + TTL));
    assert_eq!(host.store.counter().await.unwrap().held_until, Some(noon() + TTL));
    db.freeze_clock(noon() + TTL).await;
    assert_eq!(host.store.counter().await.unwrap().held_until, None);
    host.run(&claim).await;
    acquire(&host.store, "tool", "anna").await;
}

async fn a_lock_that_lives_for_longer_holds_everything_back_for_longer(db: &TestDb) {
    let host = at_noon(db).await;
    acquire(&host.store, "tool", "anna").await;
    let hold = |hold, hold_is_exact| Restore { hold, hold_is_exact, dry_run: true, ..restore() };
    let until = |restore| async move { Host::new(db, "db-1").store.restore(&restore).await.unwrap().held_until };
    assert_eq!(until(hold(SECOND, false)).await, noon() + TTL);
    assert_eq!(until(hold(TTL * 2, false)).await, noon() + TTL * 2);
    assert_eq!(until(hold(SECOND, true)).await, noon() + SECOND);
}

async fn whoever_says_how_long_nothing_is_granted_has_the_last_word(db: &TestDb) {
    let host = at_noon(db).await;
    host.store.restore(&Restore { hold: TTL * 1_000, hold_is_exact: false, ..restore() }).await.unwrap();
    assert!(!host.store.acquire(&attempt("tool", "anna")).await.unwrap().is_granted());
    host.store.restore(&Restore { hold: TTL, hold_is_exact: false, ..restore() }).await.unwrap();
    assert_eq!(host.store.counter().await.unwrap().held_until, Some(noon() + TTL * 1_000), "nobody said how long");
    put_right(&host).await;
    assert_eq!(host.store.counter().await.unwrap().held_until, None);
    acquire(&host.store, "tool", "anna").await;
}

async fn what_was_asked_for_is_taken_back_unless_it_is_yet_to_come(db: &TestDb) {
    let host = at_noon(db).await;
    ask(&host, &wish("backup")).await;
    let later = ask(&host, &ManualRequest { at: Some(noon() + TTL), ..wish("backup") }).await;
    assert_eq!(put_right(&host).await.starts, 1);
    let left: Vec<_> = open(&host).await.into_iter().map(|open| open.request).collect();
    assert_eq!(left, [later.request]);
    assert_eq!(db.count("requests", "outcome = 'restored'").await, 1);
}

async fn daemons_that_are_not_alive_are_forgotten(db: &TestDb) {
    let (host, gone) = (at_noon(db).await, Host::new(db, "web-2"));
    gone.beat().await;
    db.freeze_clock(noon() + TTL).await;
    host.beat().await;
    assert_eq!(put_right(&host).await.hosts, 1);
    assert_eq!(db.count("hosts", "name = 'web-1'").await, 1);
    assert_eq!(db.count("hosts", "true").await, 1);
    assert_eq!(host.store.job_names().await.unwrap(), [job("backup")]);
}

async fn tables_that_were_noticed_to_be_older_grant_nothing_until_they_are_put_right(db: &TestDb) {
    let host = at_noon(db).await;
    let seen = FencingToken::new(100);
    host.store.note_behind(seen, None).await.unwrap();
    host.store.note_behind(FencingToken::new(50), None).await.unwrap();
    let counter = host.store.counter().await.unwrap();
    assert_eq!((counter.noticed, counter.behind(FencingToken::new(0))), (Some(seen), Some(seen)));
    let claim = host.claim("backup", noon());
    assert_eq!(host.store.claim(&claim).await.unwrap(), Claimed::Restored);
    assert!(!host.store.acquire(&attempt("tool", "anna")).await.unwrap().is_granted());
    let restored = put_right(&host).await;
    assert!(restored.tokens.1 > seen.get() + (1 << 31), "{restored:?}");
    assert_eq!(host.store.counter().await.unwrap().behind(seen), None);
    assert_eq!(db.count("restores", "seen_token = 100 AND made_by = 'anna@db-1'").await, 1);
    assert_eq!(db.count("restores", "true").await, 1);
    acquire(&host.store, "tool", "anna").await;
}

/// A daemon has looked, somebody puts the tables right, and the daemon says what it has seen.
async fn what_was_noticed_before_the_tables_were_put_right_holds_nothing_back_after_it(db: &TestDb) {
    let host = at_noon(db).await;
    for round in 1..=2 {
        let seen = FencingToken::new(i64::MAX / 2);
        let looked = host.store.counter().await.unwrap();
        assert_eq!(looked.behind(seen), Some(seen));
        db.freeze_clock(noon() + round * SECOND).await;
        put_right(&host).await;
        host.store.note_behind(seen, looked.restored_at).await.unwrap();
        assert_eq!(host.store.counter().await.unwrap().noticed, None);
        acquire(&host.store, "tool", "anna").await;
    }
}

async fn a_dry_run_says_the_same_and_writes_nothing(db: &TestDb) {
    let host = at_noon(db).await;
    host.run(&host.claim("backup", noon())).await;
    ask(&host, &wish("backup")).await;
    db.freeze_clock(noon() + TTL).await;
    let before = host.store.counter().await.unwrap();
    let would = host.store.restore(&Restore { dry_run: true, hold: TTL, ..restore() }).await.unwrap();
    assert_eq!(host.store.counter().await.unwrap(), before);
    assert_eq!(db.count("runs", "state = 'claimed'").await, 1);
    assert_eq!((db.count("restores", "true").await, open(&host).await.len()), (0, 1));
    assert_eq!(host.store.restore(&Restore { hold: TTL, ..restore() }).await.unwrap(), would);
    assert_eq!(db.count("restores", "made_by = 'anna@db-1'").await, 1);
}
