//! Pruning: old history is deleted in steps, and a pruned trigger cannot run again.

use std::assert_matches;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use cronlatch::job::JobName;
use cronlatch::store::{Claimed, ManualRequest, OutcomeSubject, Pruned, Retention, RunKey, RunResult};
use cronlatch::trigger::{ManualDetails, MissedReason, Origin, RunState, Trigger};

use super::database::{TestDb, text};
use super::fixtures::*;

on_both_databases!(
    runs_older_than_the_retention_are_pruned,
    open_runs_and_runs_within_the_horizon_are_never_pruned,
    a_trigger_whose_run_was_pruned_cannot_be_claimed_again,
    pruning_by_count_keeps_failures_losses_and_the_last_success,
    a_failed_attempt_is_pruned_with_a_later_one_that_did_not_fail,
    a_failure_that_is_still_the_triggers_outcome_is_kept,
    requests_are_closed_when_their_run_ends_and_pruned_with_the_history,
    the_run_limit_applies_per_job,
    old_released_locks_are_pruned_and_tokens_keep_rising,
    old_ranges_are_pruned,
    the_latest_outcome_and_success_are_kept_however_old,
    the_latest_missed_range_is_kept_until_the_job_runs_again,
    a_lost_run_replaces_an_earlier_failure_only_after_a_day,
    an_open_run_keeps_its_request_and_its_earlier_attempts,
    a_pause_is_kept_until_catch_up_has_accounted_for_it,
    a_pruning_step_is_bounded_and_returns_a_cursor,
    concurrent_pruning_causes_no_errors,
);

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

pub fn day(number: i64) -> DateTime<Utc> {
    noon() + TimeDelta::days(number)
}

pub fn keep(days: u32) -> Retention {
    Retention { keep: days * DAY, keep_runs: 1_000_000, horizon: DAY, after: None }
}

/// Claims and finishes a run of `backup` at the given time.
async fn run_at(db: &TestDb, host: &Host, at: DateTime<Utc>, state: RunState) -> RunKey {
    db.freeze_clock(at).await;
    let run = host.run(&host.claim("backup", at)).await;
    host.store.finish(&run, &RunResult { finished_at: at, ..run_result(state) }, &[]).await.unwrap();
    run
}

/// The scheduled times of a job's remaining runs, as day numbers, oldest first.
async fn remaining(host: &Host, name: &str) -> Vec<i64> {
    let rows = host.store.history(&everything()).await.unwrap();
    let of_job = rows.iter().filter(|row| row.job == name);
    let mut days: Vec<_> = of_job.map(|row| (row.scheduled_at - noon()).num_days()).collect();
    days.sort_unstable();
    days
}

async fn runs_older_than_the_retention_are_pruned(db: &TestDb) {
    let host = Host::new(db, "web-1");
    for number in 0..5 {
        run_at(db, &host, day(number), RunState::Failed).await;
    }
    db.freeze_clock(day(5) + MILLISECOND).await;
    assert_eq!(host.store.prune_all(&keep(3)).await.unwrap().runs, 3);
    assert_eq!(remaining(&host, "backup").await, [3, 4]);
    assert_eq!(host.store.prune_all(&keep(3)).await.unwrap(), Pruned::default());
}

async fn open_runs_and_runs_within_the_horizon_are_never_pruned(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(day(0)).await;
    register_long_ago(db, &host, "backup", "digest").await;
    for (name, state) in [("waiting", "waiting"), ("claimed", "claimed"), ("running", "running")] {
        let run = host.run(&host.claim(name, day(0))).await;
        db.sql(format!("UPDATE runs SET state = '{state}' WHERE id = '{}'", run.run)).await;
    }
    db.freeze_clock(day(100)).await;
    run_at(db, &host, day(100), RunState::Succeeded).await;
    run_at(db, &host, day(100) + SECOND, RunState::Succeeded).await;
    db.freeze_clock(day(101)).await;
    let nothing_kept = Retention { keep: Duration::ZERO, keep_runs: 0, horizon: 2 * DAY, after: None };
    assert_eq!(host.store.prune_all(&nothing_kept).await.unwrap().runs, 0);
    assert_eq!(db.count("runs", "1 = 1").await, 5);
}

async fn a_trigger_whose_run_was_pruned_cannot_be_claimed_again(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(day(0)).await;
    register_long_ago(db, &host, "backup", "digest").await;
    for number in 0..3 {
        run_at(db, &host, day(number), RunState::Succeeded).await;
    }
    db.freeze_clock(day(4)).await;
    assert_eq!(host.store.prune_all(&keep(2)).await.unwrap().runs, 2);
    for number in [-1, 0, 1] {
        let answer = host.store.claim_single(&host.claim("backup", day(number))).await.unwrap();
        assert_eq!(answer, Claimed::Forgotten, "day {number}");
    }
    let answer = host.store.claim_single(&host.claim("backup", day(2))).await.unwrap();
    assert_matches!(answer, Claimed::AlreadyClaimed { .. });
    host.run(&host.claim("backup", day(3))).await;
}

async fn pruning_by_count_keeps_failures_losses_and_the_last_success(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(day(-1)).await;
    register_long_ago(db, &host, "backup", "digest").await;
    let states = [
        RunState::Succeeded,
        RunState::Failed,
        RunState::Lost,
        RunState::Succeeded,
        RunState::Cancelled,
        RunState::Failed,
        RunState::Failed,
    ];
    for (number, state) in (0..).zip(states) {
        run_at(db, &host, day(number), state).await;
    }
    db.freeze_clock(day(20)).await;
    let two = Retention { keep_runs: 2, ..keep(1000) };
    assert_eq!(host.store.prune_all(&two).await.unwrap().runs, 2);
    assert_eq!(remaining(&host, "backup").await, [1, 2, 3, 5, 6]);
    assert_eq!(host.store.claim_single(&host.claim("backup", day(4))).await.unwrap(), Claimed::Forgotten);
}

/// Records a failed attempt and a retry that ends in `state`.
async fn fail_and_retry(host: &Host, name: &str, at: DateTime<Utc>, state: RunState, reason: Option<&str>) {
    let run = host.run(&host.claim(name, at)).await;
    let next = next_attempt(&run);
    host.store.retry(&run, &RunResult { finished_at: at, ..failure() }, next.run, PAUSE).await.unwrap();
    let result = RunResult { finished_at: at, reason: reason.map(str::to_owned), ..run_result(state) };
    host.store.finish(&next, &result, &[]).await.unwrap();
}

/// The last attempt gives the trigger's outcome. Without it, the earlier attempts would be misleading.
async fn a_failed_attempt_is_pruned_with_a_later_one_that_did_not_fail(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(day(-1)).await;
    register_long_ago(db, &host, "backup", "digest").await;
    for (number, state) in (0..).zip([RunState::Succeeded, RunState::Missed, RunState::Failed, RunState::Succeeded]) {
        db.freeze_clock(day(number)).await;
        fail_and_retry(&host, "backup", day(number), state, Some("start_deadline")).await;
    }
    db.freeze_clock(day(20)).await;
    let none = Retention { keep_runs: 0, ..keep(1000) };
    assert_eq!(host.store.prune_all(&none).await.unwrap().runs, 4);
    // Both failures of day 2, and both attempts of the latest trigger.
    assert_eq!(remaining(&host, "backup").await, [2, 2, 3, 3]);
    assert_eq!(host.store.prune_all(&none).await.unwrap().runs, 0);
    assert_eq!(host.store.claim_single(&host.claim("backup", day(0))).await.unwrap(), Claimed::Forgotten);
}

async fn a_failure_that_is_still_the_triggers_outcome_is_kept(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(day(-1)).await;
    register_long_ago(db, &host, "backup", "digest").await;
    let endings = [(RunState::Cancelled, None), (RunState::Skipped, None), (RunState::Missed, Some("paused"))];
    for (number, (state, reason)) in (0..).zip(endings) {
        db.freeze_clock(day(number)).await;
        fail_and_retry(&host, "backup", day(number), state, reason).await;
    }
    db.freeze_clock(day(20)).await;
    let failure_streak = async || {
        let end = OutcomeSubject::Trigger(Trigger::scheduled(job("backup"), day(2)));
        host.store.standing(&end).await.unwrap().map(|standing| (standing.state, standing.failures))
    };
    assert_eq!(failure_streak().await, Some((RunState::Failed, 3)));
    let none = Retention { keep_runs: 0, ..keep(1000) };
    assert_eq!(host.store.prune_all(&none).await.unwrap().runs, 2);
    assert_eq!(remaining(&host, "backup").await, [0, 1, 2, 2], "the latest trigger is kept whole");
    assert_eq!(failure_streak().await, Some((RunState::Failed, 3)));
}

async fn requests_are_closed_when_their_run_ends_and_pruned_with_the_history(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(day(0)).await;
    let mut runs = Vec::new();
    for name in ["ended", "under way", "lost"] {
        let run = host.run(&host.claim(name, day(0))).await;
        host.store.request_cancel(run.run, &cancel()).await.unwrap();
        runs.push(run);
    }
    host.store
        .finish(&runs[0], &RunResult { finished_at: day(0), ..run_result(RunState::Cancelled) }, &[])
        .await
        .unwrap();
    db.sql(format!("UPDATE runs SET state = 'lost', finished_at = created_at WHERE id = '{}'", runs[2].run)).await;
    db.freeze_clock(day(1)).await;
    host.store.prune_all(&keep(3)).await.unwrap();
    assert_eq!(db.count("requests", &format!("outcome = 'over' AND done_at = '{}'", text(day(1)))).await, 2);
    db.freeze_clock(day(4) + SECOND).await;
    host.store.prune_all(&keep(3)).await.unwrap();
    let remaining = db.sql("SELECT run FROM requests").await;
    assert_eq!(remaining, [runs[1].run.to_string()], "the open request is kept");
}

async fn the_run_limit_applies_per_job(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(day(9)).await;
    for name in ["backup", "restore"] {
        register_long_ago(db, &host, name, "digest").await;
    }
    for (name, runs) in [("backup", 5), ("restore", 2)] {
        for number in 0..runs {
            let run = host.run(&host.claim(name, day(number))).await;
            host.store.finish(&run, &run_result(RunState::Skipped), &[]).await.unwrap();
        }
    }
    let three = Retention { keep_runs: 3, ..keep(1000) };
    assert_eq!(host.store.prune_all(&three).await.unwrap(), Pruned { runs: 2, next: None });
    assert_eq!(remaining(&host, "backup").await, [2, 3, 4]);
    assert_eq!(remaining(&host, "restore").await, [0, 1]);
}

async fn old_released_locks_are_pruned_and_tokens_keep_rising(db: &TestDb) {
    let store = db.store();
    db.freeze_clock(day(0)).await;
    let released = acquire(&store, "released", "a").await;
    store.release(&resource("released"), &owner("a"), None).await.unwrap();
    acquire(&store, "expired", "a").await;
    db.freeze_clock(day(9)).await;
    acquire(&store, "released just now", "a").await;
    store.release(&resource("released just now"), &owner("a"), None).await.unwrap();
    acquire(&store, "held", "a").await;
    store.prune_all(&keep(3)).await.unwrap();
    let remaining = db.sql("SELECT resource FROM distributed_locks ORDER BY resource").await;
    // An unreleased lock is kept so that a takeover can report the previous owner.
    assert_eq!(remaining, ["expired", "held", "released just now"]);
    assert!(acquire(&store, "released", "b").await.token > released.token);
}

async fn old_ranges_are_pruned(db: &TestDb) {
    let store = db.store();
    db.freeze_clock(day(9)).await;
    for recorded_at in [day(0), day(8)] {
        let at = text(recorded_at);
        db.sql(format!(
            "INSERT INTO trigger_ranges (job, kind, reason, range_from, range_to, count, recorded_at) \
             VALUES ('backup', 'missed', 'too_old', '{at}', '{at}', 1, '{at}')"
        ))
        .await;
    }
    store.prune_all(&keep(3)).await.unwrap();
    assert_eq!(db.count("trigger_ranges", &format!("recorded_at = '{}'", text(day(8)))).await, 1);
    assert_eq!(db.count("trigger_ranges", "1 = 1").await, 1);
}

async fn the_latest_outcome_and_success_are_kept_however_old(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let others = [(RunState::Failed, None), (RunState::Lost, None), (RunState::Cancelled, Some("drained"))];
    let others = others.into_iter().chain([(RunState::Cancelled, Some("replaced")), (RunState::Skipped, None)]);
    let misses = MissedReason::ALL.iter().map(|reason| (RunState::Missed, Some(reason.as_str())));
    for (state, reason) in others.chain(misses) {
        db.sql("DELETE FROM runs; UPDATE jobs SET pruned_through = NULL, last_success_at = NULL").await;
        db.freeze_clock(day(-1)).await;
        register_long_ago(db, &host, "backup", "digest").await;
        let states = [RunState::Succeeded, RunState::Succeeded, RunState::Failed, state, RunState::Skipped];
        for (number, state) in (0..).zip(states) {
            run_at(db, &host, day(number), state).await;
        }
        let (reason, at) = (reason.unwrap_or_default(), text(day(3)));
        db.sql(format!("UPDATE runs SET reason = '{reason}' WHERE scheduled_at = '{at}'")).await;
        db.freeze_clock(day(400)).await;
        let outcomes = host.store.last_outcomes().await.unwrap();
        host.store.prune_all(&Retention { keep_runs: 0, ..keep(90) }).await.unwrap();
        assert_eq!(host.store.last_outcomes().await.unwrap(), outcomes, "{state} {reason}");
        let outcome = (outcomes[0].scheduled_at - noon()).num_days();
        assert_eq!(remaining(&host, "backup").await, [1, outcome, 4], "{state} {reason}");
    }
    db.sql("UPDATE job_progress SET digest = ''").await;
    assert_eq!(host.store.prune_all(&keep(90)).await.unwrap().runs, 3, "a removed job keeps nothing");
}

async fn the_latest_missed_range_is_kept_until_the_job_runs_again(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(day(-1)).await;
    register_long_ago(db, &host, "backup", "digest").await;
    for (number, kind, reason) in [(0, "missed", "too_old"), (1, "missed", "no_host"), (2, "paused", "paused")] {
        db.sql(format!(
            "INSERT INTO trigger_ranges (job, kind, reason, range_from, range_to, count, recorded_at) \
             VALUES ('backup', '{kind}', '{reason}', '{at}', '{at}', 1, '{at}')",
            at = text(day(number))
        ))
        .await;
    }
    db.freeze_clock(day(400)).await;
    host.store.prune_all(&keep(90)).await.unwrap();
    assert_eq!(db.sql("SELECT reason FROM trigger_ranges").await, ["no_host"]);
    run_at(db, &host, day(400), RunState::Succeeded).await;
    host.store.prune_all(&keep(90)).await.unwrap();
    assert_eq!(db.count("trigger_ranges", "true").await, 0);
}

/// Its host may still report that it was declined or cancelled, and the failure is then the latest outcome again.
async fn a_lost_run_replaces_an_earlier_failure_only_after_a_day(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(day(400)).await;
    register_long_ago(db, &host, "backup", "digest").await;
    run_at(db, &host, day(0), RunState::Failed).await;
    run_at(db, &host, day(400), RunState::Lost).await;
    host.store.prune_all(&keep(90)).await.unwrap();
    assert_eq!(remaining(&host, "backup").await, [0, 400]);
    db.freeze_clock(day(401) + SECOND).await;
    host.store.prune_all(&keep(90)).await.unwrap();
    assert_eq!(remaining(&host, "backup").await, [400]);
}

async fn an_open_run_keeps_its_request_and_its_earlier_attempts(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(day(0)).await;
    let request = ManualRequest {
        request: uuid::Uuid::now_v7(),
        job: job("backup"),
        host: Some(host.name.clone()),
        by: "anna".to_owned(),
        reason: None,
        even_if_paused: false,
        at: None,
        manual: ManualDetails::default(),
    };
    let mut claim = host.claim("backup", host.store.request_start(&request).await.unwrap());
    claim.trigger.origin = Origin::from_column(request.request.to_string());
    let first = host.run(&claim).await;
    let retry = next_attempt(&first);
    host.store.retry(&first, &failure(), retry.run, PAUSE).await.unwrap();
    host.store.request_cancel(retry.run, &cancel()).await.unwrap();
    db.sql("UPDATE requests SET done_at = made_at").await;
    db.freeze_clock(day(6)).await;
    host.store.prune_all(&keep(3)).await.unwrap();
    assert_eq!([db.count("runs", "true").await, db.count("requests", "true").await], [2, 2]);
    db.sql("UPDATE runs SET state = 'failed', finished_at = created_at").await;
    host.store.prune_all(&keep(3)).await.unwrap();
    assert_eq!([db.count("runs", "true").await, db.count("requests", "true").await], [0, 0]);
}

async fn a_pause_is_kept_until_catch_up_has_accounted_for_it(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(day(0)).await;
    host.register("backup", "digest").await;
    let (from, until) = (text(day(1)), text(day(2)));
    db.sql(format!("INSERT INTO pauses (job, paused_from, paused_until) VALUES ('backup', '{from}', '{until}')")).await;
    db.freeze_clock(day(30)).await;
    for expected in [1, 0] {
        host.store.prune_all(&keep(3)).await.unwrap();
        assert_eq!(db.count("pauses", "true").await, expected);
        db.sql(format!("UPDATE job_progress SET caught_up_through = '{until}'")).await;
    }
}

/// Inserts `runs` finished runs, an hour apart, for each of `jobs` jobs.
async fn make_history(db: &TestDb, jobs: usize, runs: i64) -> Vec<JobName> {
    let names: Vec<_> = (0..jobs).map(|number| job(&format!("job-{number:03}"))).collect();
    let rows = names.iter().map(|name| format!("('{name}', 'digest')"));
    let rows = rows.collect::<Vec<_>>().join(", ");
    db.sql(format!("INSERT INTO jobs (name, digest) VALUES {rows}")).await;
    for number in 0..runs {
        let at = text(noon() + TimeDelta::hours(number));
        let rows = names.iter().map(|name| {
            let id = cronlatch::trigger::RunId::generate();
            format!("('{id}', '{name}', '{at}', 'schedule', 'succeeded', '{at}', '{at}', 'r', 0, '{at}')")
        });
        let rows = rows.collect::<Vec<_>>().join(", ");
        db.sql(format!(
            "INSERT INTO runs (id, job, scheduled_at, trigger, state, created_at, finished_at, resource, \
             start_deadline_ms, start_by) VALUES {rows}"
        ))
        .await;
    }
    names
}

async fn a_pruning_step_is_bounded_and_returns_a_cursor(db: &TestDb) {
    let store = db.store();
    db.freeze_clock(day(30)).await;
    let names = make_history(db, 60, 30).await;
    let ten = Retention { keep_runs: 10, ..keep(1000) };
    let first = store.prune_all(&ten).await.unwrap();
    assert_eq!(first, Pruned { runs: 50 * 20, next: Some(names[49].clone()) });
    let second = store.prune_all(&Retention { after: first.next, ..ten }).await.unwrap();
    assert_eq!(second, Pruned { runs: 10 * 20, next: None });
    assert_eq!(db.count("runs", "1 = 1").await, 600);
    db.sql("DELETE FROM runs; DELETE FROM jobs").await;
    make_history(db, 100, 12).await;
    assert_eq!(store.prune_all(&keep(3)).await.unwrap().runs, 1000);
    assert_eq!(store.prune_all(&keep(3)).await.unwrap().runs, 200);
}

async fn concurrent_pruning_causes_no_errors(db: &TestDb) {
    let stores = warm_stores(db, 4).await;
    db.freeze_clock(day(30)).await;
    make_history(db, 100, 60).await;
    let pruning = stores.into_iter().map(|store| async move {
        let mut runs = 0;
        for _ in 0..4 {
            runs += store.prune_all(&keep(3)).await.unwrap().runs;
        }
        runs
    });
    let pruned: u64 = run_concurrently(pruning).await.into_iter().sum();
    assert_eq!(pruned + db.count("runs", "1 = 1").await, 6000);
    assert_eq!(db.count("jobs", "pruned_through IS NOT NULL").await, 100);
    assert_eq!(db.errors_logged(), [""; 0]);
}
