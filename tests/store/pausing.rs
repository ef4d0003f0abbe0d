//! Paused jobs: no trigger is claimed, no waiting run starts, and the pause is reported to catch-up.

use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use cronlatch::store::{
    CatchUpPlan, Claim, Claimed, Pause, PauseRequest, Paused, ProgressQuery, RangeKind, Recorded, Resumed, Retention,
    StoreError, Taken, TriggerRange, WhenHeld,
};
use cronlatch::trigger::{MissedReason, RunState, Target};

use super::database::{TestDb, text};
use super::fixtures::*;

on_both_databases!(
    a_paused_job_is_not_claimed_until_it_is_resumed,
    a_pause_records_the_user_and_the_reason,
    a_pause_closes_waiting_runs_but_not_running_ones,
    a_timed_pause_ends_automatically,
    a_pause_that_ends_in_the_past_changes_nothing,
    an_unregistered_job_cannot_be_paused_or_resumed,
    resuming_an_unpaused_job_changes_nothing,
    a_pause_is_reported_until_the_watermark_reaches_its_end,
    a_pause_is_reported_to_each_target_by_its_own_watermark,
    a_changed_pause_keeps_its_start_time,
    consecutive_pauses_are_recorded_separately,
    old_pauses_are_pruned_but_an_active_one_is_kept,
    a_run_requeued_during_a_pause_is_closed_at_once,
    a_resumed_job_stays_resumed_when_the_clock_steps_back,
    no_run_is_left_waiting_when_a_pause_races_with_claims,
    a_waiting_run_is_either_taken_or_closed_when_a_pause_races_with_a_take,
);

pub fn until(at: DateTime<Utc>) -> PauseRequest {
    PauseRequest { until: Some(at), ..pause_request() }
}

async fn registered(db: &TestDb) -> Host {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    register_long_ago(db, &host, "backup", "digest").await;
    host
}

async fn pause(host: &Host, request: &PauseRequest) -> Paused {
    host.store.pause(&job("backup"), request).await.unwrap()
}

async fn resume(host: &Host) -> Resumed {
    host.store.resume(&job("backup"), &by_anna()).await.unwrap()
}

async fn last_pause(host: &Host, target: Target) -> Option<Pause> {
    let queries = [ProgressQuery { job: job("backup"), target }];
    host.store.progress(&queries).await.unwrap()[0].pauses.last().copied()
}

async fn all_pauses(host: &Host) -> Vec<Pause> {
    let queries = [ProgressQuery { job: job("backup"), target: Target::fleet() }];
    host.store.progress(&queries).await.unwrap().remove(0).pauses
}

async fn a_paused_job_is_not_claimed_until_it_is_resumed(db: &TestDb) {
    let host = registered(db).await;
    assert_eq!(pause(&host, &pause_request()).await, Paused::Paused { from: noon(), closed: 0 });
    db.freeze_clock(noon() + TTL).await;
    let claim = host.claim("backup", noon() + TTL);
    assert_eq!(host.store.claim_single(&claim).await.unwrap(), Claimed::Paused);
    host.run(&host.claim("restore", noon())).await;
    assert_eq!(resume(&host).await, Resumed::Resumed { from: noon(), closed: 0 });
    host.run(&claim).await;
}

async fn a_pause_records_the_user_and_the_reason(db: &TestDb) {
    let host = registered(db).await;
    let request =
        PauseRequest { by: "anna".to_owned(), reason: Some("it's \"moving\"".to_owned()), ..until(noon() + TTL) };
    pause(&host, &request).await;
    let recorded = db.sql("SELECT paused_by, paused_reason FROM jobs WHERE paused").await;
    assert_eq!(recorded, ["anna|it's \"moving\""]);
    let condition = format!("paused_at = '{}' AND paused_until = '{}'", text(noon()), text(noon() + TTL));
    assert_eq!(db.count("jobs", &condition).await, 1);
}

async fn a_pause_closes_waiting_runs_but_not_running_ones(db: &TestDb) {
    let host = registered(db).await;
    let requeued = host.claim("backup", noon());
    host.requeue_as_owed(db, &host.run(&requeued).await).await;
    let mut on_host = host.claim("backup", noon());
    on_host.trigger.target = Target::from_column("web-1");
    on_host.claimant.resource = resource("job:backup@web-1");
    host.store.requeue(&host.run(&on_host).await, "drain").await.unwrap();
    let running = host.run(&host.claim("backup", noon() - SECOND)).await;
    let waits = Claim { when_held: WhenHeld::Wait(TTL), ..host.claim("backup", noon() - 2 * SECOND) };
    host.store.claim_single(&waits).await.unwrap();
    let other = host.claim("restore", noon());
    host.store.requeue(&host.run(&other).await, "drain").await.unwrap();

    db.freeze_clock(noon() + SECOND).await;
    assert_eq!(pause(&host, &pause_request()).await, Paused::Paused { from: noon() + SECOND, closed: 3 });
    for run in [requeued.run, waits.run, on_host.run] {
        let closed = row(&host.store, run).await;
        assert_eq!((closed.state, closed.reason.as_deref()), (RunState::Missed, Some("paused")));
        assert_eq!(closed.finished_at, Some(noon() + SECOND));
    }
    assert_eq!(row(&host.store, other.run).await.state, RunState::Waiting);
    assert_eq!(host.store.finish(&running, &success(), &[]).await.unwrap().recorded, Recorded::Yes);
}

async fn a_timed_pause_ends_automatically(db: &TestDb) {
    let host = registered(db).await;
    pause(&host, &until(noon() + TTL)).await;
    let claim = host.claim("backup", noon());
    db.freeze_clock(noon() + TTL - MILLISECOND).await;
    assert_eq!(host.store.claim_single(&claim).await.unwrap(), Claimed::Paused);
    assert_eq!(last_pause(&host, Target::fleet()).await, Some(Pause { from: noon(), until: Some(noon() + TTL) }));
    db.freeze_clock(noon() + TTL).await;
    assert_eq!(resume(&host).await, Resumed::NotPaused);
    assert_eq!(last_pause(&host, Target::fleet()).await, Some(Pause { from: noon(), until: Some(noon() + TTL) }));
    host.run(&host.claim("backup", noon() + TTL)).await;
}

async fn a_pause_that_ends_in_the_past_changes_nothing(db: &TestDb) {
    let host = registered(db).await;
    let waiting = host.claim("backup", noon());
    host.store.requeue(&host.run(&waiting).await, "drain").await.unwrap();
    for at in [noon(), noon() - TTL] {
        assert_eq!(pause(&host, &until(at)).await, Paused::Over);
    }
    assert_eq!(row(&host.store, waiting.run).await.state, RunState::Waiting);
    assert_eq!(last_pause(&host, Target::fleet()).await, None);
    assert_eq!(db.count("jobs", "paused_at IS NULL AND paused_by IS NULL").await, 1);
}

async fn an_unregistered_job_cannot_be_paused_or_resumed(db: &TestDb) {
    let host = Host::new(db, "web-1");
    assert_eq!(pause(&host, &pause_request()).await, Paused::Unknown);
    assert_eq!(resume(&host).await, Resumed::Unknown);
    host.run(&host.claim("backup", db.now().await)).await;
}

async fn resuming_an_unpaused_job_changes_nothing(db: &TestDb) {
    let host = registered(db).await;
    let waiting = host.claim("backup", noon());
    host.store.requeue(&host.run(&waiting).await, "drain").await.unwrap();
    assert_eq!(resume(&host).await, Resumed::NotPaused);
    assert_eq!(row(&host.store, waiting.run).await.state, RunState::Waiting);
    assert_eq!(last_pause(&host, Target::fleet()).await, None);
}

async fn watermark(host: &Host) -> DateTime<Utc> {
    let queries = [ProgressQuery { job: job("backup"), target: Target::fleet() }];
    host.store.progress(&queries).await.unwrap()[0].caught_up_through
}

async fn account_through(host: &Host, through: DateTime<Utc>) {
    assert!(host.store.catch_up(&watermark_plan(watermark(host).await, through)).await.unwrap());
}

async fn a_pause_is_reported_until_the_watermark_reaches_its_end(db: &TestDb) {
    let host = registered(db).await;
    assert_eq!(last_pause(&host, Target::fleet()).await, None);
    pause(&host, &pause_request()).await;
    assert_eq!(last_pause(&host, Target::fleet()).await, Some(Pause { from: noon(), until: None }));
    account_through(&host, noon() + SECOND).await;
    assert_eq!(last_pause(&host, Target::fleet()).await, Some(Pause { from: noon(), until: None }));
    let end = noon() + TTL;
    db.freeze_clock(end).await;
    resume(&host).await;
    db.freeze_clock(end + TTL).await;
    for through in [end - MILLISECOND, end] {
        assert_eq!(last_pause(&host, Target::fleet()).await, Some(Pause { from: noon(), until: Some(end) }));
        account_through(&host, through).await;
    }
    assert_eq!(last_pause(&host, Target::fleet()).await, None);
}

async fn a_pause_is_reported_to_each_target_by_its_own_watermark(db: &TestDb) {
    let host = registered(db).await;
    db.sql(format!(
        "INSERT INTO job_progress (job, target, digest, caught_up_through, seen_at) VALUES ('backup', 'web-1', 'digest', '{0}', '{0}'), ('backup', 'web-2', 'digest', '{1}', '{1}')",
        text(noon()),
        text(noon() + TTL)
    ))
    .await;
    pause(&host, &pause_request()).await;
    db.freeze_clock(noon() + TTL).await;
    resume(&host).await;
    assert!(last_pause(&host, Target::from_column("web-1")).await.is_some());
    assert_eq!(last_pause(&host, Target::from_column("web-2")).await, None);
}

async fn a_changed_pause_keeps_its_start_time(db: &TestDb) {
    let host = registered(db).await;
    pause(&host, &pause_request()).await;
    db.freeze_clock(noon() + TTL).await;
    account_through(&host, noon() + TTL).await;
    assert_eq!(pause(&host, &until(noon() + 2 * TTL)).await, Paused::Paused { from: noon(), closed: 0 });
    db.freeze_clock(noon() + 2 * TTL).await;
    host.run(&host.claim("backup", noon() + 2 * TTL)).await;
}

async fn consecutive_pauses_are_recorded_separately(db: &TestDb) {
    let host = registered(db).await;
    let by = |name: &str| PauseRequest { by: name.to_owned(), reason: Some(format!("{name} moves it")), until: None };
    let at = |seconds: u32| noon() + seconds * SECOND;
    pause(&host, &by("anna")).await;
    db.freeze_clock(at(1)).await;
    assert_eq!(resume(&host).await, Resumed::Resumed { from: noon(), closed: 0 });
    db.freeze_clock(at(2)).await;
    // The triggers of the first pause are not accounted for yet.
    assert_eq!(pause(&host, &by("bert")).await, Paused::Paused { from: at(2), closed: 0 });
    let first = Pause { from: noon(), until: Some(at(1)) };
    assert_eq!(all_pauses(&host).await, [first, Pause { from: at(2), until: None }]);
    db.freeze_clock(at(3)).await;
    assert_eq!(resume(&host).await, Resumed::Resumed { from: at(2), closed: 0 });
    assert_eq!(all_pauses(&host).await, [first, Pause { from: at(2), until: Some(at(3)) }]);

    let paused = |from, to| TriggerRange { kind: RangeKind::Paused, from, to, count: 1, reason: MissedReason::Paused };
    let ranges = vec![paused(at(1), at(1)), paused(at(3), at(3))];
    let plan = CatchUpPlan { ranges, ..watermark_plan(watermark(&host).await, at(3)) };
    assert!(host.store.catch_up(&plan).await.unwrap());
    assert_eq!(all_pauses(&host).await, []);
    for (instant, name) in [(at(1), "anna"), (at(3), "bert")] {
        let found = host.store.ranges_at(&job("backup"), instant).await.unwrap();
        let [range] = &found[..] else { panic!("{found:?}") };
        let reason = format!("{name} moves it");
        assert_eq!((range.paused_by.as_deref(), range.paused_reason.as_deref()), (Some(name), Some(reason.as_str())));
    }
    let rows = "SELECT paused_by, paused_reason FROM pauses ORDER BY paused_from";
    assert_eq!(db.sql(rows).await, ["anna|anna moves it", "bert|bert moves it"]);
}

async fn old_pauses_are_pruned_but_an_active_one_is_kept(db: &TestDb) {
    let host = registered(db).await;
    pause(&host, &until(noon() + SECOND)).await;
    let week = Duration::from_secs(7 * 24 * 60 * 60);
    db.freeze_clock(noon() + week).await;
    pause(&host, &pause_request()).await;
    let retention = Retention { keep: TTL, keep_runs: 1, horizon: TTL, after: None };
    host.store.prune_all(&retention).await.unwrap();
    assert_eq!(db.count("pauses", "1 = 1").await, 2, "catch-up may still need the old pause");
    db.freeze_clock(noon() + 3 * week).await;
    host.store.prune_all(&retention).await.unwrap();
    assert_eq!(db.count("pauses", "1 = 1").await, 2, "catch-up has not accounted for the old pause");
    assert!(host.store.catch_up(&watermark_plan(watermark(&host).await, noon() + SECOND)).await.unwrap());
    host.store.prune_all(&retention).await.unwrap();
    assert_eq!(db.count("pauses", "paused_until IS NULL").await, 1);
    assert_eq!(db.count("pauses", "1 = 1").await, 1);
}

async fn a_run_requeued_during_a_pause_is_closed_at_once(db: &TestDb) {
    let host = registered(db).await;
    let requeued = host.run(&host.claim("backup", noon() - SECOND)).await;
    pause(&host, &pause_request()).await;
    host.store.requeue(&requeued, "drain").await.unwrap();
    assert_eq!(host.store.take_single(requeued.run, &host.claimant("job:backup")).await.unwrap(), Taken::Gone);
    let closed = row(&host.store, requeued.run).await;
    assert_eq!((closed.state, closed.reason.as_deref()), (RunState::Missed, Some("paused")));
}

async fn a_resumed_job_stays_resumed_when_the_clock_steps_back(db: &TestDb) {
    let host = registered(db).await;
    pause(&host, &pause_request()).await;
    db.freeze_clock(noon() + TTL).await;
    resume(&host).await;
    db.freeze_clock(noon() + SECOND).await;
    host.run(&host.claim("backup", noon())).await;
}

async fn no_run_is_left_waiting_when_a_pause_races_with_claims(db: &TestDb) {
    db.look_for_deadlocks().await;
    let hosts: Vec<_> = warm_stores(db, 4).await.into_iter().map(|store| Host::with_store(store, "web")).collect();
    let now = db.now().await;
    for round in 0..15 {
        let name = format!("backup-{round}");
        register_long_ago(db, &hosts[0], &name, "digest").await;
        acquire(&hosts[0].store, &format!("job:{name}"), "by hand").await;
        let claims = (0_u32..).zip(&hosts).map(|(number, host)| {
            let claim = Claim { when_held: WhenHeld::Wait(TTL), ..host.claim(&name, now - number * SECOND) };
            let (host, name) = (host.clone(), name.clone());
            async move {
                loop {
                    let answer = match number {
                        0 => host.store.pause(&job(&name), &pause_request()).await.map(|_| None),
                        _ => host.store.claim_single(&claim).await.map(Some),
                    };
                    match answer {
                        Ok(answer) => return answer,
                        Err(StoreError::Busy { .. }) => {}
                        Err(error) => panic!("{error}"),
                    }
                }
            }
        });
        let answers: Vec<_> = run_concurrently(claims).await.into_iter().flatten().collect();
        let is_answer = |answer: &Claimed| matches!(answer, Claimed::Held { .. } | Claimed::Paused);
        assert!(answers.iter().all(is_answer), "{answers:?}");
        assert_eq!(db.count("runs", "state = 'waiting'").await, 0, "round {round}: {answers:?}");
    }
    assert_eq!(db.deadlocks_logged(), [""; 0]);
}

async fn a_waiting_run_is_either_taken_or_closed_when_a_pause_races_with_a_take(db: &TestDb) {
    db.look_for_deadlocks().await;
    let hosts: Vec<_> = warm_stores(db, 2).await.into_iter().map(|store| Host::with_store(store, "web")).collect();
    let now = db.now().await - TimeDelta::seconds(1);
    for round in 0..15 {
        let name = format!("backup-{round}");
        register_long_ago(db, &hosts[0], &name, "digest").await;
        let waiting = hosts[0].run(&hosts[0].claim(&name, now)).await;
        hosts[0].store.requeue(&waiting, "drain").await.unwrap();
        let both = [true, false].into_iter().zip(&hosts).map(|(pauses, host)| {
            let (host, name, run) = (host.clone(), name.clone(), waiting.run);
            async move {
                if pauses {
                    let paused = host.store.pause(&job(&name), &pause_request()).await.unwrap();
                    return matches!(paused, Paused::Paused { closed: 1, .. });
                }
                host.store.take_single(run, &host.claimant(&format!("job:{name}"))).await.unwrap().is_granted()
            }
        });
        let answers = run_concurrently(both).await;
        assert_eq!(answers.iter().filter(|done| **done).count(), 1, "round {round}: {answers:?}");
    }
    assert_eq!(db.deadlocks_logged(), [""; 0]);
}
