//! The outcome of a trigger and the job's consecutive failures, as notifications read them.

use chrono::{DateTime, TimeDelta, Utc};
use cronlatch::store::{CatchUpPlan, OutcomeSubject, RangeKind, RunKey, RunResult, TriggerOutcome, TriggerRange};
use cronlatch::trigger::{MissedReason, RunId, RunState, Target, Trigger, TriggerKind};

use super::catching_up::minute;
use super::database::{TestDb, text};
use super::fixtures::*;

on_both_databases!(
    failures_are_counted_back_to_the_last_success_of_the_same_job_and_target,
    a_series_follows_scheduled_times_and_counts_failures_as_they_end,
    a_success_counts_earlier_failures_until_the_recovery_is_notified,
    a_run_that_neither_succeeded_nor_failed_has_no_outcome,
    an_attempt_with_a_pending_rerun_has_no_outcome,
    a_cancelled_retry_leaves_the_previous_attempt_as_the_outcome,
    a_rerun_closed_by_a_pause_leaves_the_loss_as_the_outcome,
    a_late_success_is_the_outcome_of_its_trigger,
    missed_ranges_count_as_failures_depending_on_their_reason,
    the_failure_count_reads_a_bounded_part_of_the_history,
);

async fn host(db: &TestDb) -> Host {
    db.freeze_clock(minute(60)).await;
    Host::new(db, "web-1")
}

fn ending_at(state: RunState, at: DateTime<Utc>) -> RunResult {
    RunResult { finished_at: at, ..run_result(state) }
}

/// Runs the backup scheduled at minute `at`, and finishes it in `state` at minute `ended`.
async fn ended_later(host: &Host, at: i64, state: RunState, ended: i64) -> RunId {
    let run = host.run(&host.claim("backup", minute(at))).await;
    host.store.finish(&run, &ending_at(state, minute(ended)), &[]).await.unwrap();
    run.run
}

async fn ended(host: &Host, at: i64, state: RunState) -> RunId {
    ended_later(host, at, state, at).await
}

fn trigger(at: i64) -> Trigger {
    Trigger::scheduled(job("backup"), minute(at))
}

async fn outcome_of(host: &Host, trigger: Trigger) -> Option<TriggerOutcome> {
    host.store.standing(&OutcomeSubject::Trigger(trigger)).await.unwrap()
}

async fn outcome_at(host: &Host, at: i64) -> TriggerOutcome {
    outcome_of(host, trigger(at)).await.unwrap_or_else(|| panic!("the trigger of minute {at} has no outcome"))
}

/// How many failures there were, and when the success before them ended.
async fn streak(host: &Host, at: i64) -> (u64, Option<DateTime<Utc>>) {
    let outcome = outcome_at(host, at).await;
    (outcome.failures, outcome.last_success)
}

async fn failures_are_counted_back_to_the_last_success_of_the_same_job_and_target(db: &TestDb) {
    use RunState::{Failed, Lost, Succeeded};
    let host = host(db).await;
    for (at, state) in [(1, Failed), (2, Succeeded), (3, Failed), (4, Lost), (5, Failed)] {
        ended(&host, at, state).await;
    }
    let other = host.run(&host.claim("restore", minute(4))).await;
    host.store.finish(&other, &ending_at(Failed, minute(4)), &[]).await.unwrap();
    let mut elsewhere = host.claim("backup", minute(4));
    elsewhere.trigger.target = Target::of_host(&host.name);
    let key = host.run(&elsewhere).await;
    host.store.finish(&key, &ending_at(Failed, minute(4)), &[]).await.unwrap();

    assert_eq!(streak(&host, 1).await, (1, None));
    assert_eq!(streak(&host, 3).await, (1, Some(minute(2))));
    assert_eq!(streak(&host, 5).await, (3, Some(minute(2))));
    let of_host = outcome_of(&host, elsewhere.trigger).await.unwrap();
    assert_eq!((of_host.failures, of_host.last_success, of_host.state), (1, None, Failed));
    assert_eq!(of_host.run, Some(row(&host.store, key.run).await));
}

async fn a_series_follows_scheduled_times_and_counts_failures_as_they_end(db: &TestDb) {
    use RunState::{Failed, Lost, Succeeded};
    let host = host(db).await;
    // The run of minute 1 is marked lost after the run of minute 2 has finished.
    for (at, state, finished) in
        [(0, Succeeded, 10), (2, Failed, 12), (1, Lost, 13), (3, Failed, 14), (4, Succeeded, 15)]
    {
        ended_later(&host, at, state, finished).await;
    }
    assert_eq!(streak(&host, 2).await, (1, Some(minute(10))));
    assert_eq!(streak(&host, 1).await, (2, Some(minute(10))));
    assert_eq!(streak(&host, 3).await, (3, Some(minute(10))));
    ended_later(&host, 6, Succeeded, 16).await;
    ended_later(&host, 5, Succeeded, 17).await;
    ended_later(&host, 7, Failed, 18).await;
    assert_eq!(streak(&host, 7).await, (1, Some(minute(16))));
}

async fn a_success_counts_earlier_failures_until_the_recovery_is_notified(db: &TestDb) {
    use RunState::{Failed, Succeeded};
    let host = host(db).await;
    for (at, state) in [(1, Failed), (2, Succeeded)] {
        ended(&host, at, state).await;
    }
    for at in 3..33 {
        ended(&host, at, Failed).await;
    }
    ended(&host, 33, Succeeded).await;
    assert_eq!(outcome_at(&host, 33).await.failures, 0, "failures are not counted if none was notified");
    super::notification_leases::record_notification(&host, minute(5), true).await;
    assert_eq!(outcome_at(&host, 33).await.failures, 30);
    // The recovery notification for minute 33 was not sent.
    ended(&host, 34, Succeeded).await;
    assert_eq!(outcome_at(&host, 34).await.failures, 30);
    super::notification_leases::record_notification(&host, minute(34), false).await;
    assert_eq!(outcome_at(&host, 34).await.failures, 0);
}

async fn a_run_that_neither_succeeded_nor_failed_has_no_outcome(db: &TestDb) {
    let host = host(db).await;
    let mut outcomes = Vec::new();
    for state in RunState::ALL.iter().filter(|state| state.is_final()) {
        let at = 1 + i64::from(*state as u8);
        ended(&host, at, *state).await;
        outcomes.extend(outcome_of(&host, trigger(at)).await.map(|outcome| outcome.state));
    }
    outcomes.sort_by_key(|state| *state as u8);
    assert_eq!(outcomes, [RunState::Succeeded, RunState::Failed, RunState::Lost, RunState::Missed]);
    let missed = trigger(1 + i64::from(RunState::Missed as u8));
    for (reason, counts) in [("paused", false), ("start_deadline", true), ("edited", true), ("history_pruned", true)] {
        db.sql(format!("UPDATE runs SET reason = '{reason}' WHERE state = 'missed'")).await;
        assert_eq!(outcome_of(&host, missed.clone()).await.is_some(), counts, "{reason}");
    }
    let running = host.run(&host.claim("backup", minute(20))).await;
    host.store.start(&running, minute(20)).await.unwrap();
    assert_eq!(outcome_of(&host, trigger(20)).await, None);
    assert_eq!(outcome_of(&host, trigger(21)).await, None);
}

/// Returns a lost run and its waiting rerun.
async fn lost_with_rerun(host: &Host, at: i64) -> (RunKey, RunId) {
    let mut claim = host.claim("backup", minute(at));
    claim.reruns_left = 1;
    let first = host.run(&claim).await;
    host.store.finish(&first, &ending_at(RunState::Lost, minute(at)), &[]).await.unwrap();
    let rerun = host.store.waiting(&host.name).await.unwrap();
    assert_eq!((rerun.len(), rerun[0].kind), (1, TriggerKind::Rerun));
    (first, rerun[0].run)
}

async fn an_attempt_with_a_pending_rerun_has_no_outcome(db: &TestDb) {
    let host = host(db).await;
    let (_, rerun) = lost_with_rerun(&host, 1).await;
    assert_eq!(outcome_of(&host, trigger(1)).await, None);
    ended(&host, 2, RunState::Failed).await;
    assert_eq!(streak(&host, 2).await, (1, None), "the lost attempt is not counted");
    let second = host.take(rerun, "job:backup").await;
    assert_eq!(outcome_of(&host, trigger(1)).await, None);
    host.store.finish(&second, &success(), &[]).await.unwrap();
    assert_eq!(outcome_at(&host, 1).await.state, RunState::Succeeded);
}

async fn a_cancelled_retry_leaves_the_previous_attempt_as_the_outcome(db: &TestDb) {
    let host = host(db).await;
    let first = host.run(&host.claim("backup", minute(1))).await;
    let second = next_attempt(&first);
    host.store.retry(&first, &ending_at(RunState::Failed, minute(1)), second.run, PAUSE).await.unwrap();
    assert_eq!(outcome_of(&host, trigger(1)).await, None);
    host.store.finish(&second, &ending_at(RunState::Cancelled, minute(2)), &[]).await.unwrap();
    let outcome = outcome_at(&host, 1).await;
    assert_eq!((outcome.state, outcome.ended_at, outcome.failures), (RunState::Failed, minute(1), 1));
    assert_eq!(outcome.run.map(|run| run.run), Some(first.run));
    ended(&host, 3, RunState::Failed).await;
    assert_eq!(streak(&host, 3).await, (2, None));
}

async fn a_rerun_closed_by_a_pause_leaves_the_loss_as_the_outcome(db: &TestDb) {
    let host = host(db).await;
    let (first, rerun) = lost_with_rerun(&host, 1).await;
    ended(&host, 2, RunState::Failed).await;
    assert_eq!(streak(&host, 2).await, (1, None));
    host.register("backup", "digest").await;
    host.store.pause(&job("backup"), &pause_request()).await.unwrap();
    let closed = row(&host.store, rerun).await;
    assert_eq!((closed.state, closed.reason.as_deref()), (RunState::Missed, Some("paused")));
    assert_eq!(outcome_at(&host, 1).await.run.map(|run| run.run), Some(first.run));
    assert_eq!(streak(&host, 2).await, (2, None));
    db.sql(format!(
        "UPDATE runs SET reason = 'start_deadline', finished_at = '{}' WHERE id = '{rerun}'",
        text(minute(9))
    ))
    .await;
    let outcome = outcome_at(&host, 1).await;
    assert_eq!((outcome.state, outcome.ended_at, outcome.failures), (RunState::Missed, minute(9), 2));
}

async fn a_late_success_is_the_outcome_of_its_trigger(db: &TestDb) {
    let host = host(db).await;
    let (first, _) = lost_with_rerun(&host, 1).await;
    // The late success cancels the waiting rerun.
    host.store.finish(&first, &success(), &[]).await.unwrap();
    assert_eq!(host.store.waiting(&host.name).await.unwrap().len(), 0);
    let outcome = outcome_at(&host, 1).await;
    assert_eq!((outcome.state, outcome.run.map(|run| run.run)), (RunState::Succeeded, Some(first.run)));
}

async fn missed_ranges_count_as_failures_depending_on_their_reason(db: &TestDb) {
    db.freeze_clock(noon()).await;
    let host = Host::new(db, "web-1");
    host.register("backup", "digest").await;
    db.freeze_clock(minute(60)).await;
    ended(&host, 1, RunState::Succeeded).await;
    let range =
        |from, to, count, kind, reason| TriggerRange { kind, from: minute(from), to: minute(to), count, reason };
    let ranges = vec![
        range(2, 4, 3, RangeKind::Missed, MissedReason::TooOld),
        range(5, 5, 1, RangeKind::Missed, MissedReason::Superseded),
        range(6, 6, 1, RangeKind::Paused, MissedReason::Paused),
        range(7, 7, 1, RangeKind::Missed, MissedReason::NoHost),
    ];
    let plan = CatchUpPlan { ranges, rows_seen: 1, ..watermark_plan(noon(), minute(10)) };
    assert!(host.store.catch_up(&plan).await.unwrap());
    let of_range = async |from, to| {
        let (job, target) = (job("backup"), Target::fleet());
        host.store.standing(&OutcomeSubject::Range { job, target, from: minute(from), to: minute(to) }).await.unwrap()
    };
    let outcome = of_range(2, 4).await.unwrap();
    assert_eq!((outcome.state, outcome.failures, outcome.last_success), (RunState::Missed, 3, Some(minute(1))));
    assert_eq!((outcome.ended_at, outcome.run), (minute(60), None), "a range ends when it is recorded");
    assert_eq!(of_range(5, 5).await, None);
    assert_eq!(of_range(6, 6).await, None);
    assert_eq!(of_range(7, 7).await.unwrap().failures, 4);
    ended_later(&host, 11, RunState::Failed, 61).await;
    assert_eq!(streak(&host, 11).await, (5, Some(minute(1))));
}

/// About ten thousand skipped triggers follow one failure.
async fn the_failure_count_reads_a_bounded_part_of_the_history(db: &TestDb) {
    let host = host(db).await;
    let failed = ended(&host, 0, RunState::Failed).await;
    let skipped = ended(&host, 1, RunState::Skipped).await;
    copy_runs(db, skipped, 9_997).await;
    db.freeze_clock(minute(400)).await;
    ended(&host, 300, RunState::Failed).await;
    assert_eq!(streak(&host, 300).await, (2, None));
    let early = text(noon() - TimeDelta::days(1));
    db.sql(format!("UPDATE runs SET scheduled_at = '{early}' WHERE id = '{failed}'")).await;
    ended(&host, 301, RunState::Skipped).await;
    assert_eq!(streak(&host, 300).await, (1, None));
}

/// Copies of a run, a second apart.
async fn copy_runs(db: &TestDb, template: RunId, count: u32) {
    let columns = "job, target, origin, attempt, trigger, state, created_at, resource, start_deadline_ms, start_by";
    let (id, at, numbers) = match db {
        TestDb::Postgres(_) => (
            "gen_random_uuid()",
            "scheduled_at + n.value * interval '1 second'",
            format!("generate_series(1, {count}) AS n (value)"),
        ),
        TestDb::Sqlite(_) => (
            "lower(hex(randomblob(16)))",
            "strftime('%Y-%m-%dT%H:%M:%fZ', scheduled_at, '+' || n.value || ' seconds')",
            format!(
                "(WITH RECURSIVE n (value) AS (SELECT 1 UNION ALL SELECT value + 1 FROM n WHERE value < {count}) \
                 SELECT value FROM n) n"
            ),
        ),
    };
    db.sql(format!(
        "INSERT INTO runs (id, scheduled_at, {columns}) SELECT {id}, {at}, {columns} FROM runs, {numbers} \
         WHERE id = '{template}'"
    ))
    .await;
}
