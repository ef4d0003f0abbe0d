//! Forced release: the evicted holder gets time to stop and cannot affect a later holder.

use std::assert_matches;

use cronlatch::lock::Owner;
use cronlatch::store::{
    Acquired, Cancel, CancelCause, Claim, Claimed, Evicted, Forced, ForcedRelease, ForcedReleaseMode, LockAtEnd, Loss,
    Recorded, Released, Renewed, Retried, RunKey, RunResult, Taken,
};
use cronlatch::trigger::{RunId, RunState};
use uuid::Uuid;

use super::database::TestDb;
use super::fixtures::*;
use super::replacing::{replacing, state_of, state_with_reason, stop, wait_to_replace};

on_both_databases!(
    a_forced_release_keeps_the_expiry_and_refuses_every_owner,
    the_next_holder_after_a_forced_release_has_a_higher_token,
    the_evicted_run_is_cancelled_and_finishing_frees_the_lock,
    an_evicted_runs_result_records_the_requester_and_reason,
    finishing_another_run_does_not_free_the_lock,
    a_late_result_does_not_free_the_next_holders_lock,
    requeuing_an_evicted_run_cancels_it_and_frees_the_lock,
    an_abandoned_evicted_run_is_lost_at_expiry_and_not_rerun,
    an_evicted_run_still_blocks_its_job_under_another_lock,
    a_replacing_trigger_keeps_waiting_for_the_evicted_run,
    forcing_a_free_or_already_forced_lock_changes_nothing,
    an_immediate_forced_release_frees_the_lock_at_once,
    a_forced_release_is_recorded_without_the_owner_secret,
    an_expired_tombstone_is_pruned,
    a_forced_release_wins_against_a_concurrent_renewal,
    a_concurrent_finish_and_forced_release_leave_the_lock_free,
    a_forced_release_racing_with_a_retry_cancels_the_active_attempt,
);

pub fn force(name: &str) -> ForcedRelease {
    ForcedRelease {
        request: Uuid::now_v7(),
        resource: resource(name),
        by: "anna@laptop".to_owned(),
        reason: "the host hangs".to_owned(),
        tombstone: Owner::forced("anna@laptop"),
        when: ForcedReleaseMode::AfterItsHolder,
    }
}

/// The reason recorded for the release that [`force`] builds.
fn forced_reason() -> String {
    CancelCause::Forced(Cancel { by: "anna@laptop".to_owned(), reason: Some("the host hangs".to_owned()) }).describe()
}

pub async fn force_release(host: &Host, name: &str) -> Evicted {
    match host.store.force_release(&force(name)).await.unwrap() {
        Forced::Forced(evicted) => evicted,
        other => panic!("{name} was not force-released: {other:?}"),
    }
}

/// Claims a new trigger. Triggers are identified by their millisecond, and a round of a test can take less than that.
async fn running(host: &Host, db: &TestDb) -> RunKey {
    tokio::time::sleep(MILLISECOND).await;
    let now = db.now().await;
    host.run(&Claim { reruns_left: 2, ..host.claim("backup", now) }).await
}

fn renewal_of(key: &RunKey) -> cronlatch::store::Renewal {
    cronlatch::store::Renewal {
        resource: key.resource.clone(),
        owner: key.owner.clone(),
        token: Some(key.token),
        ttl: ttl(TTL),
    }
}

async fn a_forced_release_keeps_the_expiry_and_refuses_every_owner(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    let grant = acquire(&host.store, "report", "a").await;
    db.freeze_clock(noon() + SECOND).await;
    let evicted = force_release(&host, "report").await;
    assert_eq!((evicted.owner.as_str(), &evicted.run), ("a", &None));
    assert_eq!((evicted.acquired_at, evicted.free_at, evicted.now), (noon(), grant.expires_at, noon() + SECOND));
    let held = lock(&host.store, "report").await;
    assert_eq!((held.holder.owner.forced_by(), held.holder.expires_at), (Some("anna@laptop"), grant.expires_at));
    assert!(held.holder.token > grant.token && held.released_at.is_none());
    let renewed =
        host.store.renew(&[renewal("report", "a", grant.token), renewal("report", "a", None)], RENEWAL_TIMEOUT).await;
    for renewed in renewed.unwrap() {
        let Renewed::Lost(Loss::TakenOver(by)) = renewed else { panic!("{renewed:?}") };
        assert_eq!(by.forced_by(), Some("anna@laptop"));
    }
    let released = host.store.release(&resource("report"), &owner("a"), None).await.unwrap();
    assert_matches!(released, Released::Forbidden(_));
    for name in ["a", "b", held.holder.owner.as_str()] {
        let answer = host.store.acquire(&attempt("report", name)).await.unwrap();
        assert_matches!(answer, Acquired::Held(_));
    }
    assert_eq!(lock(&host.store, "report").await, held);
}

async fn the_next_holder_after_a_forced_release_has_a_higher_token(db: &TestDb) {
    let host = Host::new(db, "web-1");
    acquire(&host.store, "report", "a").await;
    force_release(&host, "report").await;
    let tombstone = lock(&host.store, "report").await.holder.token;
    db.let_expire("report").await;
    let next = acquire(&host.store, "report", "b").await;
    assert!(next.token > tombstone);
    assert_eq!(next.taken_from.unwrap().owner.forced_by(), Some("anna@laptop"));
}

async fn the_evicted_run_is_cancelled_and_finishing_frees_the_lock(db: &TestDb) {
    let (host, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    let run = running(&host, db).await;
    let evicted = force_release(&other, "job:backup").await;
    assert_eq!((evicted.run, evicted.owner.host()), (Some((run.run, "backup".to_owned())), Some("web-1")));
    let asked = host.store.open_cancels(host.instance).await.unwrap();
    let [asked] = &asked[..] else { panic!("{asked:?}") };
    assert!(asked.run == run.run && matches!(&asked.asked, CancelCause::Forced(_)), "{asked:?}");
    assert_eq!(asked.asked.describe(), "its lock was released by force by anna@laptop: the host hangs");
    let held = lock(&host.store, "job:backup").await;
    assert_eq!(held.holder.run, Some(run.run), "the lock identifies the evicted run");
    // Only the run's host ends the run, whether or not its process has started yet.
    assert!(host.store.start(&run, noon()).await.unwrap());
    let ended = host.store.finish(&run, &run_result(RunState::Cancelled), &[]).await.unwrap();
    assert_eq!((ended.recorded, ended.lock), (Recorded::Yes, LockAtEnd::Forced(forced_reason())));
    assert_eq!(host.store.locks().await.unwrap(), []);
    let again = host.store.finish(&run, &run_result(RunState::Cancelled), &[]).await.unwrap();
    assert_eq!((again.recorded, again.lock), (Recorded::Yes, LockAtEnd::ForcedBefore(forced_reason())));
    let next = acquire(&other.store, "job:backup", "b").await;
    assert!(next.token > held.holder.token && next.taken_from.is_none());
}

async fn an_evicted_runs_result_records_the_requester_and_reason(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let partial_reason = "its lock was released by force by anna@laptop";
    for (state, reason, expected_reason) in [
        (RunState::Lost, "lease_gone", forced_reason()),
        (RunState::Cancelled, partial_reason, forced_reason()),
        (RunState::Cancelled, "drained", "drained".to_owned()),
    ] {
        let run = running(&host, db).await;
        force_release(&host, "job:backup").await;
        let ending = RunResult { reason: Some(reason.to_owned()), ..run_result(state) };
        host.store.finish(&run, &ending, &[]).await.unwrap();
        assert_eq!(row(&host.store, run.run).await.reason, Some(expected_reason));
    }
}

async fn a_late_result_does_not_free_the_next_holders_lock(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let run = running(&host, db).await;
    force_release(&host, "job:backup").await;
    db.let_expire("job:backup").await;
    let next = acquire(&host.store, "job:backup", "b").await;
    let ended = host.store.finish(&run, &run_result(RunState::Cancelled), &[]).await.unwrap();
    assert_eq!(ended.lock, LockAtEnd::ForcedBefore(forced_reason()));
    assert_eq!(lock(&host.store, "job:backup").await.holder.token, next.token);
}

async fn requeuing_an_evicted_run_cancels_it_and_frees_the_lock(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let run = running(&host, db).await;
    force_release(&host, "job:backup").await;
    assert!(host.store.requeue(&run, "draining").await.unwrap());
    let cancelled = row(&host.store, run.run).await;
    assert_eq!(cancelled.state, RunState::Cancelled);
    assert!(!is_held(&host.store, "job:backup").await);
    assert_eq!(host.store.waiting(&host.name).await.unwrap(), []);
}

async fn an_abandoned_evicted_run_is_lost_at_expiry_and_not_rerun(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let run = running(&host, db).await;
    force_release(&host, "job:backup").await;
    let none = host.store.recover(None).await.unwrap();
    assert_eq!(none.lost, [], "the evicted run has time to stop");
    db.let_expire("job:backup").await;
    let lost = host.store.recover(None).await.unwrap().lost;
    assert_eq!((lost.len(), lost[0].run, lost[0].rerun), (1, run.run, None));
    assert_eq!((&lost[0].reason, lost[0].is_forced), (&forced_reason(), true));
    assert_eq!(row(&host.store, run.run).await.reason, Some(forced_reason()));
    assert_eq!(host.store.locks().await.unwrap(), []);
    assert!(acquire(&host.store, "job:backup", "b").await.taken_from.is_none());
}

async fn an_evicted_run_still_blocks_its_job_under_another_lock(db: &TestDb) {
    let (host, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    let run = running(&host, db).await;
    force_release(&other, "job:backup").await;
    let claim_with_new_lock = |at| {
        let mut claim = other.claim("backup", at);
        claim.claimant.resource = resource("storage");
        claim
    };
    let now = db.now().await;
    let answer = other.store.claim_single(&claim_with_new_lock(now - SECOND)).await.unwrap();
    let Claimed::Held { holder: Some(held), .. } = answer else { panic!("{answer:?}") };
    assert_eq!((held.resource, held.run), (resource("job:backup"), Some(run.run)));
    db.let_expire("job:backup").await;
    other.run(&claim_with_new_lock(now - 2 * SECOND)).await;
}

async fn a_replacing_trigger_keeps_waiting_for_the_evicted_run(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let first = host.run(&replacing(&host, now - 2 * SECOND)).await;
    let second = wait_to_replace(&host, now - SECOND).await;
    force_release(&host, "job:backup").await;
    let answer = host.store.take_single(second, &host.claimant("job:backup")).await.unwrap();
    assert_matches!(answer, Taken::Held { .. });
    assert_eq!(state_of(&host, second).await, state_with_reason(RunState::Waiting, "replacing"));
    let third = wait_to_replace(&host, now).await;
    stop(&host, &first).await;
    host.take(third, "job:backup").await;
}

async fn forcing_a_free_or_already_forced_lock_changes_nothing(db: &TestDb) {
    let host = Host::new(db, "web-1");
    for name in ["never", "expired", "released"] {
        if name != "never" {
            acquire(&host.store, name, "a").await;
        }
        if name == "released" {
            host.store.release(&resource(name), &owner("a"), None).await.unwrap();
        }
    }
    db.let_expire("expired").await;
    for name in ["never", "expired", "released"] {
        assert_eq!(host.store.force_release(&force(name)).await.unwrap(), Forced::Free, "{name}");
    }
    let grant = acquire(&host.store, "report", "a").await;
    force_release(&host, "report").await;
    let before = lock(&host.store, "report").await;
    match host.store.force_release(&force("report")).await.unwrap() {
        Forced::Before { owner, free_at } => {
            assert_eq!((owner.forced_by(), free_at), (Some("anna@laptop"), grant.expires_at));
        }
        other => panic!("{other:?}"),
    }
    assert_eq!(lock(&host.store, "report").await.holder.token, before.holder.token);
    assert_eq!(db.count("forced_releases", "1 = 1").await, 1);
}

async fn an_immediate_forced_release_frees_the_lock_at_once(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let run = running(&host, db).await;
    let now = ForcedRelease { when: ForcedReleaseMode::Now, ..force("job:backup") };
    let answer = host.store.force_release(&now).await.unwrap();
    assert_matches!(&answer, Forced::Forced(evicted) if evicted.free_at == evicted.now);
    let next = acquire(&host.store, "job:backup", "b").await;
    assert!(next.token > run.token);
    let ended = host.store.finish(&run, &run_result(RunState::Cancelled), &[]).await.unwrap();
    assert_eq!((ended.recorded, ended.lock), (Recorded::Yes, LockAtEnd::ForcedBefore(forced_reason())));
    assert_eq!(lock(&host.store, "job:backup").await.holder.token, next.token);
    // An immediate release also frees a lock that was already force-released.
    acquire(&host.store, "report", "a").await;
    force_release(&host, "report").await;
    let now = ForcedRelease { when: ForcedReleaseMode::Now, ..force("report") };
    assert_matches!(host.store.force_release(&now).await.unwrap(), Forced::Before { .. });
    assert!(!is_held(&host.store, "report").await);
}

async fn a_forced_release_is_recorded_without_the_owner_secret(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let run = running(&host, db).await;
    force_release(&host, "job:backup").await;
    let rows = db.sql("SELECT resource, owner, run, made_by, reason, from_token FROM forced_releases").await;
    let public = run.owner.public();
    let expected = format!("job:backup|{public}|{}|anna@laptop|the host hangs|{}", run.run, run.token);
    assert_eq!(rows, [expected]);
}

async fn an_expired_tombstone_is_pruned(db: &TestDb) {
    let host = Host::new(db, "web-1");
    for name in ["report", "young", "foreign"] {
        acquire(&host.store, name, "a").await;
    }
    force_release(&host, "report").await;
    force_release(&host, "young").await;
    db.let_expire("report").await;
    db.let_expire("foreign").await;
    let retention = cronlatch::store::Retention { keep: TTL, keep_runs: 10, horizon: TTL, after: None };
    host.store.prune_all(&retention).await.unwrap();
    let remaining = host.store.locks().await.unwrap();
    let remaining: Vec<_> = remaining.iter().map(|row| row.holder.resource.as_str()).collect();
    assert_eq!(remaining, ["foreign", "young"]);
    assert_eq!(db.count("forced_releases", "1 = 1").await, 2, "the record is kept for a week");
    db.sql("UPDATE forced_releases SET made_at = '2001-01-01T00:00:00.000Z' WHERE resource = 'report'").await;
    host.store.prune_all(&retention).await.unwrap();
    assert_eq!(db.count("forced_releases", "1 = 1").await, 1);
}

async fn a_forced_release_wins_against_a_concurrent_renewal(db: &TestDb) {
    let stores = warm_stores(db, 2).await;
    let (holder, other) = (Host::with_store(stores[0].clone(), "a"), Host::with_store(stores[1].clone(), "b"));
    for _ in 0..20 {
        let run = running(&holder, db).await;
        let (batch, release_request) = ([renewal_of(&run)], force("job:backup"));
        let (renewed, forced) =
            tokio::join!(holder.store.renew(&batch, RENEWAL_TIMEOUT), other.store.force_release(&release_request));
        let Forced::Forced(evicted) = forced.unwrap() else { panic!("the lock should have been held") };
        let row = lock(&holder.store, "job:backup").await;
        assert!(row.holder.owner.forced_by().is_some(), "{row:?}");
        assert_eq!(row.holder.expires_at, evicted.free_at, "the lock is not renewed after a forced release");
        match &renewed.unwrap()[0] {
            Renewed::Renewed { expires_at, .. } => assert_eq!(*expires_at, evicted.free_at),
            Renewed::Unknown | Renewed::Lost(Loss::TakenOver(_)) => {}
            other => panic!("{other:?}"),
        }
        let after = holder.store.renew(&batch, RENEWAL_TIMEOUT).await.unwrap();
        assert!(matches!(after[..], [Renewed::Lost(Loss::TakenOver(_))]), "{after:?}");
        holder.store.finish(&run, &run_result(RunState::Cancelled), &[]).await.unwrap();
    }
    assert_eq!(db.deadlocks_logged(), Vec::<String>::new());
}

async fn a_concurrent_finish_and_forced_release_leave_the_lock_free(db: &TestDb) {
    db.look_for_deadlocks().await;
    let stores = warm_stores(db, 2).await;
    let (holder, other) = (Host::with_store(stores[0].clone(), "a"), Host::with_store(stores[1].clone(), "b"));
    for _ in 0..20 {
        let run = running(&holder, db).await;
        let (end, release_request) = (success(), force("job:backup"));
        let (ended, forced) =
            tokio::join!(holder.store.finish(&run, &end, &[]), other.store.force_release(&release_request));
        match (ended.unwrap().lock, forced.unwrap()) {
            (LockAtEnd::Released, Forced::Free) | (LockAtEnd::Forced(_), Forced::Forced(_)) => {}
            both => panic!("{both:?}"),
        }
        assert!(!is_held(&holder.store, "job:backup").await);
        assert_eq!(row(&holder.store, run.run).await.state, RunState::Succeeded);
    }
    assert_eq!(db.deadlocks_logged(), Vec::<String>::new());
}

async fn a_forced_release_racing_with_a_retry_cancels_the_active_attempt(db: &TestDb) {
    db.look_for_deadlocks().await;
    let stores = warm_stores(db, 2).await;
    let (holder, other) = (Host::with_store(stores[0].clone(), "a"), Host::with_store(stores[1].clone(), "b"));
    for _ in 0..20 {
        let run = running(&holder, db).await;
        let (failed, next, release_request) = (failure(), RunId::generate(), force("job:backup"));
        let (retried, forced) =
            tokio::join!(holder.store.retry(&run, &failed, next, PAUSE), other.store.force_release(&release_request));
        let Forced::Forced(evicted) = forced.unwrap() else { panic!("the lock should have been held") };
        let open = match retried.unwrap() {
            Retried::Claimed { .. } => RunKey { run: next, ..run },
            Retried::Cancelled | Retried::Gone => run,
        };
        assert_eq!(evicted.run.unwrap().0, open.run, "the active attempt is cancelled");
        assert_eq!(holder.store.open_cancels(holder.instance).await.unwrap().len(), 1);
        let ended = holder.store.finish(&open, &run_result(RunState::Cancelled), &[]).await.unwrap();
        assert_eq!(ended.lock, LockAtEnd::Forced(forced_reason()));
    }
    assert_eq!(db.deadlocks_logged(), Vec::<String>::new());
}

async fn finishing_another_run_does_not_free_the_lock(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let key = host.run(&host.claim("backup", noon() - chrono::TimeDelta::days(3_650))).await;
    force_release(&host, "job:backup").await;
    for wrong in [RunKey { run: RunId::generate(), ..key.clone() }, RunKey { owner: owner("other"), ..key.clone() }] {
        assert_eq!(host.store.finish(&wrong, &success(), &[]).await.unwrap().recorded, Recorded::No);
        assert!(!host.store.requeue(&wrong, "draining").await.unwrap());
        let answer = host.store.release_hold(&key.resource, &owner("other"), Some(key.token)).await.unwrap();
        assert_matches!(answer, Released::Forbidden(_));
        assert!(is_held(&host.store, "job:backup").await);
    }
}
