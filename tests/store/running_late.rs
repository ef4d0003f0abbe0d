//! Late runs queued by catch-up: they start oldest first, and not before their time.

use std::assert_matches;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use cronlatch::store::{CatchUpPlan, Claim, LateRun, Taken};
use cronlatch::trigger::{RunId, RunState, Target, TriggerKind};

use super::database::{TestDb, text};
use super::fixtures::*;

on_both_databases!(
    each_late_run_has_its_own_start_window,
    a_run_is_neither_listed_nor_taken_before_its_time,
    late_runs_are_taken_oldest_first,
    an_older_late_run_that_is_not_yet_due_blocks_newer_ones,
    an_overdue_late_run_does_not_block_newer_ones,
    late_runs_of_other_jobs_and_targets_do_not_block,
    a_manual_run_does_not_block_a_late_run,
    a_requeued_late_run_is_first_again,
    ten_hosts_racing_for_three_late_runs_take_only_the_oldest,
    a_run_for_one_host_is_listed_only_there,
    late_runs_keep_their_spacing_from_the_previous_start,
    a_late_run_taken_on_time_shifts_no_other_run,
    a_late_run_taken_twice_shifts_later_runs_by_the_time_between,
    a_late_run_shifts_only_the_runs_of_its_plan,
    a_regular_run_does_not_shift_late_runs,
);

fn minute(number: i64) -> DateTime<Utc> {
    noon() + TimeDelta::minutes(number)
}

fn late(number: i64, not_before: Option<Duration>) -> LateRun {
    LateRun {
        run: RunId::generate(),
        scheduled_at: minute(number),
        resource: resource("job:backup"),
        not_before,
        waits: 4 * TTL,
        start_deadline: TTL,
        reruns_left: 1,
    }
}

/// Queues the late runs an hour after noon. Returns the host and that time.
async fn with_late_runs(db: &TestDb, late: Vec<LateRun>) -> (Host, DateTime<Utc>) {
    db.freeze_clock(noon()).await;
    let host = Host::new(db, "web-1");
    host.register("backup", "digest").await;
    catch_up(db, &host, noon(), minute(59), late).await;
    (host, minute(60))
}

async fn catch_up(db: &TestDb, host: &Host, from: DateTime<Utc>, through: DateTime<Utc>, late: Vec<LateRun>) {
    db.freeze_clock(minute(60)).await;
    let plan = CatchUpPlan { late, ..watermark_plan(from, through) };
    assert!(host.store.catch_up(&plan).await.unwrap());
}

async fn listed(host: &Host) -> Vec<RunId> {
    host.store.waiting(&host.name).await.unwrap().into_iter().map(|waiting| waiting.run).collect()
}

async fn try_to_take(host: &Host, run: RunId) -> Taken {
    host.store.take_single(run, &host.claimant("job:backup")).await.unwrap()
}

async fn each_late_run_has_its_own_start_window(db: &TestDb) {
    let runs = vec![late(1, None), LateRun { waits: 9 * TTL, reruns_left: 0, ..late(2, Some(90 * SECOND)) }];
    let (first, second) = (runs[0].run, runs[1].run);
    let (host, now) = with_late_runs(db, runs).await;
    let rows = [row(&host.store, first).await, row(&host.store, second).await];
    for (row, number) in rows.iter().zip(1..) {
        assert_eq!((row.state, row.kind, row.attempt), (RunState::Waiting, TriggerKind::CatchUp, 1));
        assert_eq!((row.scheduled_at, row.reason.as_deref()), (minute(number), Some("catch_up")));
    }
    // Both times count from now.
    assert_eq!((rows[0].not_before, rows[0].wait_until), (None, Some(now + 4 * TTL)));
    assert_eq!((rows[1].not_before, rows[1].wait_until), (Some(now + 90 * SECOND), Some(now + 9 * TTL)));
    for (number, reruns, until) in [(1, 1, now + 4 * TTL), (2, 0, now + 9 * TTL)] {
        let condition = format!(
            "scheduled_at = '{}' AND reruns_left = {reruns} AND start_deadline_ms = 60000 AND start_by = '{}'",
            text(minute(number)),
            text(until)
        );
        assert_eq!(db.count("runs", &condition).await, 1, "{condition}");
    }
}

async fn a_run_is_neither_listed_nor_taken_before_its_time(db: &TestDb) {
    let runs = vec![late(1, Some(TTL))];
    let run = runs[0].run;
    let (host, now) = with_late_runs(db, runs).await;
    db.freeze_clock(now + TTL - MILLISECOND).await;
    assert_eq!(listed(&host).await, []);
    assert_eq!(try_to_take(&host, run).await, Taken::NotNow);
    assert!(!is_held(&host.store, "job:backup").await);
    db.freeze_clock(now + TTL).await;
    assert_eq!(listed(&host).await, [run]);
    host.take(run, "job:backup").await;
}

async fn late_runs_are_taken_oldest_first(db: &TestDb) {
    let runs = vec![late(1, None), late(2, None), late(3, None)];
    let ids: Vec<_> = runs.iter().map(|late| late.run).collect();
    let (host, _) = with_late_runs(db, runs).await;
    for index in 0..3 {
        assert_eq!(listed(&host).await, ids[index..=index]);
        for younger in &ids[index + 1..] {
            assert_eq!(try_to_take(&host, *younger).await, Taken::NotNow);
        }
        let run = host.take(ids[index], "job:backup").await;
        if let Some(next) = ids.get(index + 1) {
            // The next run now waits for the lock like any other run.
            assert_matches!(try_to_take(&host, *next).await, Taken::Held(_));
        }
        host.store.finish(&run, &run_result(RunState::Failed), &[]).await.unwrap();
    }
}

async fn an_older_late_run_that_is_not_yet_due_blocks_newer_ones(db: &TestDb) {
    let older = vec![late(1, Some(TTL))];
    let first = older[0].run;
    let (host, now) = with_late_runs(db, older).await;
    // A second outage follows immediately.
    let younger = late(61, None);
    let second = younger.run;
    db.freeze_clock(minute(60)).await;
    catch_up(db, &host, minute(59), minute(61), vec![younger]).await;
    assert_eq!(listed(&host).await, []);
    assert_eq!(try_to_take(&host, second).await, Taken::NotNow);
    db.freeze_clock(now + TTL).await;
    assert_eq!(listed(&host).await, [first]);
    let run = host.take(first, "job:backup").await;
    host.store.finish(&run, &success(), &[]).await.unwrap();
    host.take(second, "job:backup").await;
}

async fn an_overdue_late_run_does_not_block_newer_ones(db: &TestDb) {
    let runs = vec![LateRun { waits: TTL, ..late(1, None) }, late(2, None)];
    let (first, second) = (runs[0].run, runs[1].run);
    let (host, now) = with_late_runs(db, runs).await;
    db.freeze_clock(now + TTL - MILLISECOND).await;
    assert_eq!(listed(&host).await, [first]);
    assert_eq!(try_to_take(&host, second).await, Taken::NotNow);
    db.freeze_clock(now + TTL).await;
    // The overdue run stays listed until recovery closes it.
    assert_eq!(listed(&host).await, [first, second]);
    assert_eq!(try_to_take(&host, first).await, Taken::Gone);
    host.take(second, "job:backup").await;
}

async fn late_runs_of_other_jobs_and_targets_do_not_block(db: &TestDb) {
    let runs = vec![late(2, None)];
    let run = runs[0].run;
    let (host, now) = with_late_runs(db, runs).await;
    let others = [("restore", ""), ("backup", "web-1")];
    for (name, target) in others {
        db.sql(format!(
            "INSERT INTO runs (id, job, scheduled_at, target, trigger, state, reason, created_at, wait_until, resource, \
             start_deadline_ms, start_by) VALUES ('{}', '{name}', '{at}', '{target}', 'catch_up', 'waiting', 'catch_up', \
             '{at}', '{until}', 'r', 0, '{until}')",
            RunId::generate(),
            at = text(minute(1)),
            until = text(now + TTL)
        ))
        .await;
    }
    assert!(listed(&host).await.contains(&run));
    host.take(run, "job:backup").await;
}

async fn a_manual_run_does_not_block_a_late_run(db: &TestDb) {
    let runs = vec![late(50, None)];
    let run = runs[0].run;
    let (host, now) = with_late_runs(db, runs).await;
    let manual = Claim {
        trigger: cronlatch::trigger::Trigger {
            origin: cronlatch::trigger::Origin::from_column("request-1"),
            ..host.claim("backup", now - TTL * 30).trigger
        },
        kind: TriggerKind::Manual,
        ..host.claim("backup", now)
    };
    host.store.requeue(&host.run(&manual).await, "drain").await.unwrap();
    assert_eq!(listed(&host).await, [run, manual.run]);
    let late = host.take(run, "job:backup").await;
    host.store.finish(&late, &success(), &[]).await.unwrap();
    // Late runs do not block the manual run either.
    host.take(manual.run, "job:backup").await;
}

async fn a_requeued_late_run_is_first_again(db: &TestDb) {
    let runs = vec![late(1, Some(SECOND)), late(2, None)];
    let (first, second) = (runs[0].run, runs[1].run);
    let (host, now) = with_late_runs(db, runs).await;
    db.freeze_clock(now + SECOND).await;
    let run = host.take(first, "job:backup").await;
    host.store.requeue(&run, "drain").await.unwrap();
    assert_eq!(listed(&host).await, [first]);
    assert_eq!(try_to_take(&host, second).await, Taken::NotNow);
    assert_eq!(row(&host.store, first).await.wait_until, Some(now + SECOND + WEEK));
    host.take(first, "job:backup").await;
}

async fn ten_hosts_racing_for_three_late_runs_take_only_the_oldest(db: &TestDb) {
    let runs: Vec<_> = [1, 2, 3].map(|number| late(number, None)).into();
    let ids: Vec<_> = runs.iter().map(|late| late.run).collect();
    with_late_runs(db, runs).await;
    let takers = warm_stores(db, 10).await.into_iter().zip(ids.iter().cycle().copied()).map(|(store, run)| {
        let host = Host::with_store(store, "web");
        async move { (run, host.store.take_single(run, &host.claimant("job:backup")).await.unwrap()) }
    });
    let answers = run_concurrently(takers).await;
    let granted: Vec<_> = answers.iter().filter(|(_, answer)| answer.is_granted()).map(|(run, _)| *run).collect();
    assert_eq!(granted, [ids[0]], "{answers:?}");
    assert_eq!(db.errors_logged(), [""; 0]);
}

async fn a_run_for_one_host_is_listed_only_there(db: &TestDb) {
    let (one, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    let now = db.now().await;
    let for_all = one.claim("backup", now);
    one.store.requeue(&one.run(&for_all).await, "drain").await.unwrap();
    let mut for_one = one.claim("rotate", now);
    for_one.trigger.target = Target::from_column("web-1");
    one.store.requeue(&one.run(&for_one).await, "drain").await.unwrap();
    assert_eq!(listed(&one).await, [for_all.run, for_one.run]);
    assert_eq!(listed(&other).await, [for_all.run]);
}

/// The earliest start time and the wait deadline of a run.
async fn times(host: &Host, run: RunId) -> (Option<DateTime<Utc>>, Option<DateTime<Utc>>) {
    let row = row(&host.store, run).await;
    (row.not_before, row.wait_until)
}

/// Three late runs, a minute apart.
fn spaced() -> Vec<LateRun> {
    let late = |number: u32, not_before| LateRun { waits: (4 + number) * TTL, ..late(number.into(), not_before) };
    vec![late(1, None), late(2, Some(TTL)), late(3, Some(2 * TTL))]
}

fn run_ids(runs: &[LateRun]) -> [RunId; 3] {
    [runs[0].run, runs[1].run, runs[2].run]
}

async fn late_runs_keep_their_spacing_from_the_previous_start(db: &TestDb) {
    let runs = spaced();
    let [first, second, third] = run_ids(&runs);
    let (host, now) = with_late_runs(db, runs).await;
    let late = now + 90 * SECOND + 7 * MILLISECOND;
    db.freeze_clock(late).await;
    let run = host.take(first, "job:backup").await;
    host.store.finish(&run, &success(), &[]).await.unwrap();
    assert_eq!(times(&host, second).await, (Some(late + TTL), Some(late + 6 * TTL)));
    assert_eq!(times(&host, third).await, (Some(late + 2 * TTL), Some(late + 7 * TTL)));
    assert_eq!(db.count("runs", "wait_until = start_by").await, 2);
    // Taking the second run shifts the third again.
    let later = late + 4 * TTL;
    db.freeze_clock(later).await;
    host.take(second, "job:backup").await;
    assert_eq!(times(&host, third).await, (Some(later + TTL), Some(later + 6 * TTL)));
}

async fn a_late_run_taken_on_time_shifts_no_other_run(db: &TestDb) {
    let runs = spaced();
    let [first, second, third] = run_ids(&runs);
    let (host, now) = with_late_runs(db, runs).await;
    let run = host.take(first, "job:backup").await;
    host.store.finish(&run, &success(), &[]).await.unwrap();
    db.freeze_clock(now + TTL).await;
    host.take(second, "job:backup").await;
    assert_eq!(times(&host, third).await, (Some(now + 2 * TTL), Some(now + 7 * TTL)));
}

async fn a_late_run_taken_twice_shifts_later_runs_by_the_time_between(db: &TestDb) {
    let runs = spaced();
    let [first, second, third] = run_ids(&runs);
    let (host, now) = with_late_runs(db, runs).await;
    for late in [10 * SECOND, 30 * SECOND] {
        db.freeze_clock(now + late).await;
        let run = host.take(first, "job:backup").await;
        assert_eq!(times(&host, second).await, (Some(now + late + TTL), Some(now + late + 6 * TTL)));
        assert_eq!(times(&host, third).await, (Some(now + late + 2 * TTL), Some(now + late + 7 * TTL)));
        assert!(host.store.requeue(&run, "drain").await.unwrap());
        assert_eq!(times(&host, first).await.1, Some(now + late + WEEK));
    }
}

async fn a_late_run_shifts_only_the_runs_of_its_plan(db: &TestDb) {
    let runs = vec![late(1, None)];
    let first = runs[0].run;
    let (host, now) = with_late_runs(db, runs).await;
    let until = text(now + 8 * TTL);
    let others = [
        ("restore", "", "catch_up", minute(2), now, TTL),
        ("backup", "web-1", "catch_up", minute(2), now, TTL),
        ("backup", "", "rerun", minute(2), now, TTL),
        // A run of another plan, which has its own spacing.
        ("backup", "", "catch_up", minute(3), now - SECOND, TTL),
        // An older run.
        ("backup", "", "catch_up", minute(-1), now, TTL),
    ];
    for (name, target, trigger, at, created_at, not_before) in others {
        db.sql(format!(
            "INSERT INTO runs (id, job, scheduled_at, target, trigger, state, reason, created_at, not_before, \
             wait_until, resource, start_deadline_ms, start_by) VALUES ('{}', '{name}', '{}', '{target}', '{trigger}', \
             'waiting', 'catch_up', '{}', '{}', '{until}', 'r', 0, '{until}')",
            RunId::generate(),
            text(at),
            text(created_at),
            text(now + not_before)
        ))
        .await;
    }
    // Make the older run overdue, so that it keeps its row but does not block.
    db.sql(format!("UPDATE runs SET wait_until = '{}' WHERE scheduled_at = '{}'", text(now), text(minute(-1)))).await;
    let before =
        db.sql("SELECT not_before, wait_until, start_by FROM runs WHERE not_before IS NOT NULL ORDER BY id").await;
    db.freeze_clock(now + 10 * SECOND).await;
    host.take(first, "job:backup").await;
    let after =
        db.sql("SELECT not_before, wait_until, start_by FROM runs WHERE not_before IS NOT NULL ORDER BY id").await;
    assert_eq!((after, before.len()), (before, 5));
}

async fn a_regular_run_does_not_shift_late_runs(db: &TestDb) {
    let runs = vec![late(50, Some(TTL))];
    let run = runs[0].run;
    let (host, now) = with_late_runs(db, runs).await;
    let claim = host.claim("backup", now);
    host.store.requeue(&host.run(&claim).await, "drain").await.unwrap();
    db.sql(format!("UPDATE runs SET scheduled_at = '{}' WHERE id = '{}'", text(minute(40)), claim.run)).await;
    db.freeze_clock(now + 30 * SECOND).await;
    host.take(claim.run, "job:backup").await;
    assert_eq!(times(&host, run).await, (Some(now + TTL), Some(now + 4 * TTL)));
}
