//! The queries behind the reports: who held each lock, which triggers it blocked, and the outcome of a trigger.

use std::assert_matches;

use chrono::TimeDelta;
use cronlatch::lock::Resource;
use cronlatch::store::{
    Attempt, CatchUpPlan, Claim, Claimed, LockUse, MissedRow, Outage, RunFilter, RunRow, TriggerRange, WhenHeld,
};
use cronlatch::trigger::{MissedReason, RangeKind, RunId, RunState, Target};

use super::database::{TestDb, text};
use super::fixtures::*;

on_both_databases!(
    a_blocked_trigger_records_the_holder_and_remaining_time_but_no_secret,
    a_trigger_that_waited_keeps_its_blocker_after_it_has_run,
    a_holder_without_a_run_is_identified_by_its_owner,
    a_takeover_records_the_previous_token,
    lock_uses_include_runs_in_the_window_and_open_runs,
    the_attempts_of_a_trigger_are_listed_in_order,
    a_paused_range_records_who_paused_the_job,
    an_outage_is_recorded_once_and_found_by_any_time_within_it,
    an_outage_extends_only_the_start_deadline_of_a_downstream_run,
    filtered_history_pages_have_no_gaps_or_duplicates,
    missed_ranges_are_paginated_with_the_runs,
);

async fn at_noon(db: &TestDb) -> Host {
    db.freeze_clock(noon()).await;
    Host::new(db, "web-1")
}

fn shared(host: &Host, name: &str) -> Claim {
    let claim = host.claim(name, noon());
    Claim { claimant: host.claimant("shared"), ..claim }
}

async fn uses(host: &Host) -> Vec<LockUse> {
    let mut rows = host.store.lock_uses(noon() - TimeDelta::hours(1), None).await.unwrap();
    rows.sort_by_key(|row| row.created_at);
    rows
}

async fn use_of(host: &Host, run: RunId) -> LockUse {
    uses(host).await.into_iter().find(|row| row.run == run).unwrap()
}

async fn attempts(host: &Host, name: &str) -> Vec<Attempt> {
    host.store.attempts(&job(name), &(noon()..noon() + TimeDelta::milliseconds(1))).await.unwrap()
}

async fn a_blocked_trigger_records_the_holder_and_remaining_time_but_no_secret(db: &TestDb) {
    let host = at_noon(db).await;
    let holder = host.run(&shared(&host, "backup")).await;
    db.freeze_clock(noon() + 10 * SECOND).await;
    let claim = shared(&host, "report");
    assert_matches!(host.store.claim_single(&claim).await.unwrap(), Claimed::Held { .. });
    let held = use_of(&host, claim.run).await.held.unwrap();
    assert_eq!(
        (held.run, held.job.as_deref(), held.host.as_deref()),
        (Some(holder.run), Some("backup"), Some("web-1"))
    );
    assert_eq!((held.resource.as_deref(), held.since, held.left), (Some("shared"), Some(noon()), Some(50 * SECOND)));
    let reported = db.sql(format!("SELECT held_by FROM runs WHERE id = '{}'", claim.run)).await.remove(0);
    assert_eq!(reported, holder.owner.public().as_str());
    assert_eq!(attempts(&host, "report").await[0].held, Some(held));
    assert_eq!(use_of(&host, holder.run).await.held, None);
}

async fn a_trigger_that_waited_keeps_its_blocker_after_it_has_run(db: &TestDb) {
    let host = at_noon(db).await;
    let holder = host.run(&shared(&host, "backup")).await;
    let claim = Claim { when_held: WhenHeld::Wait(TTL), ..shared(&host, "report") };
    host.store.claim_single(&claim).await.unwrap();
    host.store.finish(&holder, &success(), &[]).await.unwrap();
    db.freeze_clock(noon() + 5 * SECOND).await;
    let key = host.take(claim.run, "shared").await;
    host.store.finish(&key, &success(), &[]).await.unwrap();
    let row = use_of(&host, claim.run).await;
    assert_eq!(row.held.unwrap().run, Some(holder.run));
    assert_eq!((row.created_at, row.claimed_at, row.token), (noon(), Some(noon() + 5 * SECOND), Some(key.token)));
}

async fn a_holder_without_a_run_is_identified_by_its_owner(db: &TestDb) {
    let host = at_noon(db).await;
    acquire(&host.store, "shared", "deploy/42").await;
    let claim = shared(&host, "report");
    host.store.claim_single(&claim).await.unwrap();
    let held = use_of(&host, claim.run).await.held.unwrap();
    assert_eq!((held.run, held.host.as_deref(), held.left), (None, Some("deploy/42"), Some(TTL)));
}

async fn a_takeover_records_the_previous_token(db: &TestDb) {
    let host = at_noon(db).await;
    let lost = host.run(&shared(&host, "backup")).await;
    db.freeze_clock(noon() + TTL + SECOND).await;
    let claim = shared(&host, "report");
    let key = host.run(&claim).await;
    assert_eq!(use_of(&host, claim.run).await.taken_from, Some(lost.token));
    host.store.finish(&key, &success(), &[]).await.unwrap();
    let claim = Claim { trigger: cronlatch::trigger::Trigger::scheduled(job("next"), noon()), ..shared(&host, "next") };
    host.run(&claim).await;
    assert_eq!(use_of(&host, claim.run).await.taken_from, None);
}

async fn lock_uses_include_runs_in_the_window_and_open_runs(db: &TestDb) {
    db.freeze_clock(noon() - TimeDelta::days(9)).await;
    let host = Host::new(db, "web-1");
    let claim = |name: &str, days: i64| host.claim(name, noon() - TimeDelta::days(days));
    let (open, old, long) = (claim("open", 9), claim("old", 9), claim("long", 0));
    host.run(&open).await;
    let finished = host.run(&old).await;
    let ended = |at| cronlatch::store::RunResult { finished_at: at, ..success() };
    host.store.finish(&finished, &ended(noon() - TimeDelta::days(9)), &[]).await.unwrap();
    // Created before the window and finished inside it.
    db.freeze_clock(noon() - TimeDelta::hours(20)).await;
    let long =
        Claim { trigger: cronlatch::trigger::Trigger::scheduled(job("long"), noon() - TimeDelta::days(1)), ..long };
    let key = host.run(&long).await;
    host.store.finish(&key, &ended(noon()), &[]).await.unwrap();
    db.freeze_clock(noon()).await;
    let new = claim("new", 0);
    host.run(&new).await;
    let found: Vec<_> = uses(&host).await.into_iter().map(|row| row.run).collect();
    assert_eq!(found, [open.run, long.run, new.run]);
    let of = async |name: &str| {
        let rows = host.store.lock_uses(noon() - TimeDelta::hours(1), Some(&Resource::new(name).unwrap())).await;
        rows.unwrap().into_iter().map(|row| row.run).collect::<Vec<_>>()
    };
    assert_eq!(of("job:new").await, [new.run]);
    assert_eq!(of("job:other").await, []);
}

async fn the_attempts_of_a_trigger_are_listed_in_order(db: &TestDb) {
    let host = at_noon(db).await;
    let first = host.run(&host.claim("backup", noon())).await;
    let next = next_attempt(&first);
    host.store.retry(&first, &failure(), next.run, PAUSE).await.unwrap();
    host.store.finish(&next, &success(), &[]).await.unwrap();
    let reported: Vec<_> = attempts(&host, "backup").await;
    let reported: Vec<_> =
        reported.iter().map(|attempt| (attempt.row.attempt, attempt.row.state, attempt.instance)).collect();
    let instance = Some(host.instance);
    assert_eq!(reported, [(1, RunState::Failed, instance), (2, RunState::Succeeded, instance)]);
    assert_eq!(attempts(&host, "other").await, []);
}

/// A plan that accounts for the hour before noon with one range.
fn range(kind: RangeKind, reason: MissedReason) -> CatchUpPlan {
    let (from, to) = (noon() - TimeDelta::hours(1), noon());
    let range = TriggerRange { kind, from, to, count: 60, reason };
    CatchUpPlan { ranges: vec![range], ..watermark_plan("2001-01-01T00:00:00Z".parse().unwrap(), noon()) }
}

async fn a_paused_range_records_who_paused_the_job(db: &TestDb) {
    let host = at_noon(db).await;
    register_long_ago(db, &host, "backup", "digest").await;
    host.store.pause(&job("backup"), &pause_request()).await.unwrap();
    host.store.resume(&job("backup"), &by_anna()).await.unwrap();
    assert!(host.store.catch_up(&range(RangeKind::Paused, MissedReason::Paused)).await.unwrap());
    // A different user makes the next pause.
    let other = cronlatch::store::PauseRequest { by: "bert".to_owned(), ..pause_request() };
    host.store.pause(&job("backup"), &other).await.unwrap();
    let found = host.store.ranges_at(&job("backup"), noon() - TimeDelta::minutes(30)).await.unwrap();
    let reported: Vec<_> = found.iter().map(|at| (at.paused_by.as_deref(), at.paused_reason.as_deref())).collect();
    assert_eq!(reported, [(Some("anna"), Some("a test"))]);
    assert_eq!(found[0].range.count, 60);
    let beyond = host.store.ranges_at(&job("backup"), noon() + TimeDelta::minutes(1)).await.unwrap();
    assert_eq!(beyond, []);
    let standing = host.store.job_standing(&job("backup")).await.unwrap().unwrap();
    assert_eq!((standing.is_paused, standing.now), (true, noon()));
    assert_eq!(standing.pause.unwrap().by.as_deref(), Some("bert"));
    assert_eq!(standing.caught_up_through, [(Target::fleet(), noon())]);
    assert_eq!(host.store.job_standing(&job("other")).await.unwrap(), None);
}

async fn an_outage_is_recorded_once_and_found_by_any_time_within_it(db: &TestDb) {
    let host = at_noon(db).await;
    let outage = |host: &Host, to| Outage { host: host.name.clone(), instance: host.instance, from: noon(), to };
    let recorded = outage(&host, noon() + TTL);
    for _ in 0..2 {
        host.store.note_outage(&recorded).await.unwrap();
    }
    let at = |seconds| host.store.outages_at(noon() + seconds * SECOND);
    assert_eq!(at(30).await.unwrap(), [recorded]);
    assert_eq!(at(61).await.unwrap(), []);
    db.freeze_clock(noon() + TimeDelta::days(91)).await;
    host.store.note_outage(&outage(&host, noon() + TimeDelta::days(91))).await.unwrap();
    assert_eq!(db.count("outages", "1 = 1").await, 1);
}

async fn an_outage_extends_only_the_start_deadline_of_a_downstream_run(db: &TestDb) {
    let host = at_noon(db).await;
    let held = host.run(&host.claim("held", noon() - SECOND)).await;
    let awaiting_lock = Claim { when_held: WhenHeld::Wait(90 * SECOND), ..host.claim("held", noon()) };
    host.store.claim_single(&awaiting_lock).await.unwrap();
    let claim = Claim { start_deadline: 90 * SECOND, ..host.claim("backup", noon()) };
    let awaiting_start = host.run(&claim).await;
    host.store.requeue(&awaiting_start, "drain").await.unwrap();
    let downstream = [downstream_job("load", &["extract"])];
    host.store.finish(&host.run(&host.claim("extract", noon())).await, &success(), &downstream).await.unwrap();
    // Two hosts record the outage a second apart, the second one twice.
    for (name, from, to) in [("web-1", 30, 600), ("web-2", 31, 601), ("web-2", 31, 601)] {
        let (from, to) = (noon() + from * SECOND, noon() + to * SECOND);
        let outage = Outage { host: Host::new(db, name).name, instance: host.instance, from, to };
        host.store.note_outage(&outage).await.unwrap();
    }
    let waits_until = async |run| row(&host.store, run).await.wait_until;
    assert_eq!(waits_until(downstream[0].run).await, Some(noon() + (90 + 570) * SECOND));
    assert_eq!(waits_until(awaiting_start.run).await, Some(noon() + 90 * SECOND));
    assert_eq!(waits_until(awaiting_lock.run).await, Some(noon() + 90 * SECOND));
    assert_eq!(row(&host.store, held.run).await.state, RunState::Claimed);
}

/// Twelve runs of two jobs, a minute apart and oldest first. Every third is cancelled.
async fn twelve_runs(db: &TestDb, host: &Host) -> Vec<RunRow> {
    for number in 0..12 {
        let at = noon() + TimeDelta::minutes(number);
        db.freeze_clock(at).await;
        let run = host.run(&host.claim(["backup", "report"][usize::try_from(number % 2).unwrap()], at)).await;
        let state = if number % 3 == 0 { RunState::Cancelled } else { RunState::Succeeded };
        host.store.finish(&run, &run_result(state), &[]).await.unwrap();
    }
    let mut rows = host.store.history(&everything()).await.unwrap();
    rows.reverse();
    rows
}

async fn filtered_history_pages_have_no_gaps_or_duplicates(db: &TestDb) {
    let host = at_noon(db).await;
    let rows = twelve_runs(db, &host).await;
    let since = Some(noon() + TimeDelta::minutes(3));
    let filters = [
        RunFilter { job: Some(job("backup")), ..everything() },
        RunFilter { job: Some(job("backup")), since, ..everything() },
        RunFilter { state: Some(RunState::Cancelled), ..everything() },
        RunFilter { state: Some(RunState::Cancelled), since, ..everything() },
        RunFilter { state: Some(RunState::Cancelled), job: Some(job("report")), ..everything() },
        RunFilter { state: Some(RunState::Succeeded), since, ..everything() },
        RunFilter { state: Some(RunState::Running), ..everything() },
        RunFilter { since, ..everything() },
    ];
    for filter in filters {
        let wanted = |row: &&RunRow| {
            filter.job.as_ref().is_none_or(|job| job.as_str() == row.job)
                && filter.state.is_none_or(|state| state == row.state)
                && filter.since.is_none_or(|since| row.scheduled_at >= since)
        };
        let expected: Vec<_> = rows.iter().filter(wanted).rev().map(|row| row.run).collect();
        let mut found = Vec::new();
        loop {
            let page = RunFilter { before: found.last().copied(), limit: 2, ..filter.clone() };
            let page = host.store.history(&page).await.unwrap();
            if page.is_empty() {
                break;
            }
            found.extend(page.into_iter().map(|row| row.run));
        }
        assert_eq!(found, expected, "{filter:?}");
    }
}

async fn missed_ranges_are_paginated_with_the_runs(db: &TestDb) {
    let host = at_noon(db).await;
    let run = host.run(&host.claim("backup", noon())).await.run;
    for hours in [-1, 1] {
        let at = text(noon() + TimeDelta::hours(hours));
        db.sql(format!(
            "INSERT INTO trigger_ranges (job, kind, reason, range_from, range_to, count, recorded_at) \
             VALUES ('backup', 'missed', 'too_old', '{at}', '{at}', 1, '{at}')"
        ))
        .await;
    }
    let missed = async |before| {
        let rows = host.store.missed(&RunFilter { before, ..everything() }).await.unwrap();
        rows.iter().map(|range: &MissedRow| (range.to - noon()).num_hours()).collect::<Vec<_>>()
    };
    assert_eq!(missed(None).await, [1, -1]);
    assert_eq!(missed(Some(run)).await, [-1]);
}
