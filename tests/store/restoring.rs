//! A database restored from a backup: detecting it from the fencing tokens, and repairing it.

use std::assert_matches;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use chrono::DateTime;
use cronlatch::lock::FencingToken;
use cronlatch::store::{
    Acquired, Attribution, Claim, Claimed, HostHeartbeat, ManualRequest, PauseRequest, Restore, RestoreGap, Restored,
    Taken, TriggerRange, WhenHeld,
};
use cronlatch::trigger::{MissedReason, RangeKind, RunState, Target};

use super::database::TestDb;
use super::fixtures::*;
use super::manual_triggers::{manual_request, open, submit_request};

on_both_databases!(
    the_counter_reports_the_last_token_and_the_highest_seen_by_daemons,
    tokens_resume_far_above_the_highest_seen,
    open_runs_are_lost_unless_their_lock_is_live,
    a_run_lost_by_a_restore_is_not_rerun_but_can_still_finish,
    the_restore_gap_is_recorded_as_a_missed_range,
    triggers_in_a_pause_are_recorded_as_paused,
    nothing_is_granted_until_all_earlier_locks_have_expired,
    a_longer_lived_lock_extends_the_hold,
    an_exact_hold_overrides_earlier_holds,
    manual_requests_are_cancelled_unless_they_are_in_the_future,
    dead_daemons_are_deleted,
    a_database_detected_as_behind_grants_nothing_until_it_is_repaired,
    a_detection_from_before_the_repair_does_not_block_grants,
    a_dry_run_returns_the_same_result_and_writes_nothing,
);

/// A restore as the command makes it, except that the judge reports no missed triggers.
pub fn restore() -> Restore<'static> {
    Restore {
        attribution: Attribution { by: "anna@db-1".to_owned(), reason: None },
        above: None,
        hold: Duration::ZERO,
        hold_is_exact: true,
        dry_run: false,
        judge: &|_| None,
    }
}

/// A host at noon, with a job that was registered long ago.
async fn at_noon(db: &TestDb) -> Host {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    register_long_ago(db, &host, "backup", "digest").await;
    host
}

async fn repair(host: &Host) -> Restored {
    host.store.restore(&restore()).await.unwrap()
}

async fn the_counter_reports_the_last_token_and_the_highest_seen_by_daemons(db: &TestDb) {
    let host = at_noon(db).await;
    let before = host.store.counter().await.unwrap();
    assert_eq!((before.last.get(), before.told, before.restored_at, before.held_until), (0, None, None, None));
    let key = host.run(&host.claim("backup", noon())).await;
    let counter = host.store.counter().await.unwrap();
    assert_eq!((counter.last, &counter.identity), (key.token, &before.identity));
    assert_eq!(counter.behind(key.token), None);
    let reported = FencingToken::new(key.token.get() + 7);
    let other = Host::new(db, "web-2");
    other.store.beat(&HostHeartbeat { highest_token: reported, ..beat(&other) }).await.unwrap();
    let after_heartbeat =
        host.store.beat(&HostHeartbeat { highest_token: key.token, ..beat(&host) }).await.unwrap().counter;
    assert_eq!(
        (after_heartbeat.last, after_heartbeat.told, after_heartbeat.behind(key.token)),
        (key.token, Some(reported), Some(reported))
    );
}

async fn tokens_resume_far_above_the_highest_seen(db: &TestDb) {
    let host = at_noon(db).await;
    let drawn = host.run(&host.claim("backup", noon())).await.token.get();
    let reported = drawn + 100;
    host.store.beat(&HostHeartbeat { highest_token: FencingToken::new(reported), ..beat(&host) }).await.unwrap();
    let first = repair(&host).await.tokens;
    assert_eq!((first.0, first.1 - reported), (drawn, 1 << 32));
    assert_eq!(host.run(&host.claim("restore", noon())).await.token.get(), first.1 + 1);
    let above = FencingToken::new(first.1 + 1_000);
    let second = host.store.restore(&Restore { above: Some(above), ..restore() }).await.unwrap().tokens;
    assert!(second.1 > above.get() && second.0 == first.1 + 1, "{second:?}");
    assert_eq!(host.store.counter().await.unwrap().behind(above), None);
}

async fn open_runs_are_lost_unless_their_lock_is_live(db: &TestDb) {
    let host = at_noon(db).await;
    let old = host.claim("old", noon());
    host.run(&old).await;
    let held = host.run(&host.claim("report", noon())).await;
    let waits = Claim { when_held: WhenHeld::Wait(SECOND * 600), ..host.claim("report", noon() + SECOND) };
    db.freeze_clock(noon() + TTL / 2).await;
    assert_matches!(host.store.claim_single(&waits).await.unwrap(), Claimed::Held { .. });
    let renewal = cronlatch::store::Renewal {
        resource: held.resource.clone(),
        owner: held.owner.clone(),
        token: Some(held.token),
        ttl: ttl(TTL),
    };
    host.store.renew(&[renewal], RENEWAL_TIMEOUT).await.unwrap();
    db.freeze_clock(noon() + TTL).await;
    let restored = repair(&host).await;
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

async fn a_run_lost_by_a_restore_is_not_rerun_but_can_still_finish(db: &TestDb) {
    let host = at_noon(db).await;
    let claim = Claim { reruns_left: 2, ..host.claim("backup", noon()) };
    let key = host.run(&claim).await;
    db.freeze_clock(noon() + TTL).await;
    repair(&host).await;
    assert_eq!(host.store.recover(None).await.unwrap().lost, []);
    assert_eq!(db.count("runs", "true").await, 1);
    host.store.finish(&key, &success(), &[]).await.unwrap();
    assert_eq!(row(&host.store, key.run).await.state, RunState::Succeeded);
}

async fn the_restore_gap_is_recorded_as_a_missed_range(db: &TestDb) {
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
    let gaps = Arc::new(Mutex::new(Vec::<RestoreGap>::new()));
    let judge = |unknown: &RestoreGap| {
        gaps.lock().unwrap().push(unknown.clone());
        Some(range)
    };
    let restored = host.store.restore(&Restore { judge: &judge, ..restore() }).await.unwrap();
    assert_eq!((restored.at, restored.newest_run), (now, Some(noon())));
    assert_eq!(restored.unknown, [("backup".to_owned(), Target::fleet(), range)]);
    let gap = gaps.lock().unwrap().remove(0);
    assert_eq!((gap.job.as_str(), gap.through, gap.with_row), ("backup", now, vec![noon()]));
    assert!(gap.after < DateTime::UNIX_EPOCH + Duration::from_secs(1_000_000_000), "{}", gap.after);
    let ranges = host.store.ranges_at(&job("backup"), noon() + TTL * 2).await.unwrap();
    assert_eq!((ranges.len(), ranges[0].range.count, ranges[0].range.reason.as_str()), (1, 60, "restored"));
    assert_eq!(host.store.claim_single(&host.claim("backup", now)).await.unwrap(), Claimed::Settled);
    db.freeze_clock(now + SECOND).await;
    host.run(&host.claim("backup", now + SECOND)).await;
}

async fn triggers_in_a_pause_are_recorded_as_paused(db: &TestDb) {
    let host = at_noon(db).await;
    repair(&host).await;
    let at = |seconds: u32| noon() + SECOND * seconds;
    for (from, until) in [(10, Some(at(20))), (30, None)] {
        db.freeze_clock(at(from)).await;
        let request = PauseRequest { until, ..super::pausing::until(at(from)) };
        host.store.pause(&job("backup"), &request).await.unwrap();
    }
    db.freeze_clock(at(45)).await;
    let every_second = |gap: &RestoreGap| {
        let (kind, reason) = (RangeKind::Missed, MissedReason::Restored);
        let count = (gap.through - gap.after).num_seconds().unsigned_abs();
        Some(TriggerRange { kind, from: gap.after + SECOND, to: gap.through, count, reason })
    };
    let restored = host.store.restore(&Restore { judge: &every_second, ..restore() }).await.unwrap();
    let unknown: Vec<_> = restored.unknown.iter().map(|(_, _, range)| (range.from, range.to)).collect();
    assert_eq!(unknown, [(at(1), at(10)), (at(21), at(30))]);
    assert_eq!(
        db.sql("SELECT kind || ' ' || reason || ' ' || count FROM trigger_ranges ORDER BY range_from").await,
        ["missed restored 10", "paused paused 10", "missed restored 10", "paused paused 15"]
    );
}

async fn nothing_is_granted_until_all_earlier_locks_have_expired(db: &TestDb) {
    let host = at_noon(db).await;
    let waits = host.claim("report", noon());
    host.store.requeue(&host.run(&waits).await, "drain").await.unwrap();
    let restored = host.store.restore(&Restore { hold: TTL, ..restore() }).await.unwrap();
    assert_eq!(restored.held_until, noon() + TTL);
    db.sql(format!("UPDATE runs SET state = 'waiting' WHERE id = '{}'", waits.run)).await;
    let almost = noon() + TTL - MILLISECOND;
    db.freeze_clock(almost).await;
    let claim = host.claim("backup", almost);
    assert_eq!(host.store.claim_single(&claim).await.unwrap(), Claimed::Restored);
    assert_eq!(host.store.take_single(waits.run, &host.claimant("job:report")).await.unwrap(), Taken::NotNow);
    let Acquired::Held(holder) = host.store.acquire(&attempt("tool", "anna")).await.unwrap() else { panic!("granted") };
    assert_eq!((holder.owner.as_str(), holder.expires_at), ("restored", noon() + TTL));
    assert_eq!(host.store.counter().await.unwrap().held_until, Some(noon() + TTL));
    db.freeze_clock(noon() + TTL).await;
    assert_eq!(host.store.counter().await.unwrap().held_until, None);
    host.run(&claim).await;
    acquire(&host.store, "tool", "anna").await;
}

async fn a_longer_lived_lock_extends_the_hold(db: &TestDb) {
    let host = at_noon(db).await;
    acquire(&host.store, "tool", "anna").await;
    let hold = |hold, hold_is_exact| Restore { hold, hold_is_exact, dry_run: true, ..restore() };
    let until = |restore| async move { Host::new(db, "db-1").store.restore(&restore).await.unwrap().held_until };
    assert_eq!(until(hold(SECOND, false)).await, noon() + TTL);
    assert_eq!(until(hold(TTL * 2, false)).await, noon() + TTL * 2);
    assert_eq!(until(hold(SECOND, true)).await, noon() + SECOND);
}

async fn an_exact_hold_overrides_earlier_holds(db: &TestDb) {
    let host = at_noon(db).await;
    host.store.restore(&Restore { hold: TTL * 1_000, hold_is_exact: false, ..restore() }).await.unwrap();
    assert!(!host.store.acquire(&attempt("tool", "anna")).await.unwrap().is_granted());
    host.store.restore(&Restore { hold: TTL, hold_is_exact: false, ..restore() }).await.unwrap();
    assert_eq!(
        host.store.counter().await.unwrap().held_until,
        Some(noon() + TTL * 1_000),
        "only an exact hold shortens an earlier one"
    );
    repair(&host).await;
    assert_eq!(host.store.counter().await.unwrap().held_until, None);
    acquire(&host.store, "tool", "anna").await;
}

async fn manual_requests_are_cancelled_unless_they_are_in_the_future(db: &TestDb) {
    let host = at_noon(db).await;
    submit_request(&host, &manual_request("backup")).await;
    let later = submit_request(&host, &ManualRequest { at: Some(noon() + TTL), ..manual_request("backup") }).await;
    assert_eq!(repair(&host).await.starts, 1);
    let remaining: Vec<_> = open(&host).await.into_iter().map(|open| open.request).collect();
    assert_eq!(remaining, [later.request]);
    assert_eq!(db.count("requests", "outcome = 'restored'").await, 1);
}

async fn dead_daemons_are_deleted(db: &TestDb) {
    let (host, gone) = (at_noon(db).await, Host::new(db, "web-2"));
    gone.beat().await;
    db.freeze_clock(noon() + TTL).await;
    host.beat().await;
    assert_eq!(repair(&host).await.hosts, 1);
    assert_eq!(db.count("hosts", "name = 'web-1'").await, 1);
    assert_eq!(db.count("hosts", "true").await, 1);
    assert_eq!(host.store.job_names().await.unwrap(), [job("backup")]);
}

async fn a_database_detected_as_behind_grants_nothing_until_it_is_repaired(db: &TestDb) {
    let host = at_noon(db).await;
    let seen = FencingToken::new(100);
    host.store.note_behind(seen, None).await.unwrap();
    host.store.note_behind(FencingToken::new(50), None).await.unwrap();
    let counter = host.store.counter().await.unwrap();
    assert_eq!((counter.noticed, counter.behind(FencingToken::new(0))), (Some(seen), Some(seen)));
    let claim = host.claim("backup", noon());
    assert_eq!(host.store.claim_single(&claim).await.unwrap(), Claimed::Restored);
    assert!(!host.store.acquire(&attempt("tool", "anna")).await.unwrap().is_granted());
    let restored = repair(&host).await;
    assert!(restored.tokens.1 > seen.get() + (1 << 31), "{restored:?}");
    assert_eq!(host.store.counter().await.unwrap().behind(seen), None);
    assert_eq!(db.count("restores", "seen_token = 100 AND made_by = 'anna@db-1'").await, 1);
    assert_eq!(db.count("restores", "true").await, 1);
    acquire(&host.store, "tool", "anna").await;
}

/// A daemon reads the counter, an operator repairs the database, and only then does the daemon report what it read.
async fn a_detection_from_before_the_repair_does_not_block_grants(db: &TestDb) {
    let host = at_noon(db).await;
    for round in 1..=2 {
        let seen = FencingToken::new(i64::MAX / 2);
        let observed = host.store.counter().await.unwrap();
        assert_eq!(observed.behind(seen), Some(seen));
        db.freeze_clock(noon() + round * SECOND).await;
        repair(&host).await;
        host.store.note_behind(seen, observed.restored_at).await.unwrap();
        assert_eq!(host.store.counter().await.unwrap().noticed, None);
        acquire(&host.store, "tool", "anna").await;
    }
}

async fn a_dry_run_returns_the_same_result_and_writes_nothing(db: &TestDb) {
    let host = at_noon(db).await;
    host.run(&host.claim("backup", noon())).await;
    submit_request(&host, &manual_request("backup")).await;
    db.freeze_clock(noon() + TTL).await;
    let before = host.store.counter().await.unwrap();
    let predicted = host.store.restore(&Restore { dry_run: true, hold: TTL, ..restore() }).await.unwrap();
    assert_eq!(host.store.counter().await.unwrap(), before);
    assert_eq!(db.count("runs", "state = 'claimed'").await, 1);
    assert_eq!((db.count("restores", "true").await, open(&host).await.len()), (0, 1));
    assert_eq!(host.store.restore(&Restore { hold: TTL, ..restore() }).await.unwrap(), predicted);
    assert_eq!(db.count("restores", "made_by = 'anna@db-1'").await, 1);
}
