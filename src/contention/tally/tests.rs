//! Tests of reports and lanes.

use super::*;
use crate::contention::{Blocker, HoldOutcome, Lane, LaneHold};

fn at(seconds: i64) -> DateTime<Utc> {
    DateTime::from_timestamp(1_800_000_000 + seconds, 0).expect("in range")
}

fn window(from: i64, to: i64, parts: u32) -> Window {
    Window { from: at(from), to: at(to), parts }
}

/// A hold of run `r<token>` on web-1.
fn hold(token: i64, from: Option<i64>, end: Option<i64>) -> Fact {
    Fact::Held(Hold {
        lock: "shared".to_owned(),
        token,
        host: Some("web-1".to_owned()),
        job: Some("backup".to_owned()),
        command: None,
        run: Some(format!("r{token}")),
        from: from.map(at),
        end: end.map(|end| HoldEnd { at: at(end), held: None }),
    })
}

fn blocked(run: &str, seconds: i64, granted: Option<i64>) -> Fact {
    let by = Blocker { run: Some("r1".to_owned()), host: Some("web-1".to_owned()), ..Blocker::default() };
    Fact::HeldOff(LockConflict {
        lock: "shared".to_owned(),
        run: run.to_owned(),
        job: "report".to_owned(),
        scheduled_at: Some(at(seconds)),
        at: at(seconds),
        by,
        granted_at: granted.map(at),
    })
}

fn closed(run: &str, seconds: i64, reason: &str) -> Fact {
    Fact::Closed { run: run.to_owned(), at: at(seconds), state: RunState::Skipped, reason: reason.to_owned() }
}

fn lost(token: i64, seconds: i64, reason: &str) -> Fact {
    Fact::Lost(Loss {
        lock: "shared".to_owned(),
        token,
        run: format!("r{token}"),
        job: "backup".to_owned(),
        host: Some("web-1".to_owned()),
        at: at(seconds),
        reason: reason.to_owned(),
    })
}

/// Returns the only lock's report, and checks that reordering and duplicating the facts does not change it.
fn report(facts: &[Fact], window: Window) -> LockReport {
    let build = |facts: Vec<Fact>| {
        let mut tally = Tally::default();
        facts.into_iter().for_each(|fact| tally.add(fact));
        tally.reports(window)
    };
    let reports = build(facts.to_vec());
    assert_eq!(build(facts.iter().rev().chain(facts).cloned().collect()), reports);
    let [report] = reports.try_into().expect("one lock");
    report
}

fn seconds(duration: Duration) -> u64 {
    duration.as_secs()
}

#[test]
fn report_counts_grants_and_time_held() {
    let facts = [hold(1, Some(0), Some(10)), hold(2, Some(20), None), hold(2, None, Some(50)), hold(3, Some(60), None)];
    let report = report(&facts, window(0, 100, 4));
    assert_eq!((report.grants, report.held.count), (3, 2));
    assert_eq!([report.held.median, report.held.longest, report.held.total].map(seconds), [10, 30, 40]);
    assert_eq!(report.holder.map(|holder| holder.since), Some(at(60)));
    assert_eq!(report.hosts, [HostShare { host: "web-1".to_owned(), grants: 3, held: Duration::from_secs(80) }]);
    assert!((report.share - 0.8).abs() < 1e-9, "{}", report.share);
    assert_eq!(report.parts.iter().map(|part| (part * 100.0).round()).collect::<Vec<_>>(), [60.0, 100.0, 60.0, 100.0]);
}

#[test]
fn hold_without_an_end_stops_at_the_next_grant() {
    let report = report(&[hold(1, Some(0), None), hold(2, Some(30), Some(40))], window(0, 100, 1));
    assert_eq!([report.held.count, report.grants], [2, 2]);
    assert_eq!([report.held.longest, report.held.total].map(seconds), [30, 40]);
    assert_eq!(report.holder, None);
}

#[test]
fn attempts_with_one_token_form_one_hold() {
    let part = |run: &str, from, end| {
        let Fact::Held(hold) = hold(1, from, end) else { unreachable!() };
        Fact::Held(Hold { run: Some(run.to_owned()), ..hold })
    };
    let first = part("r1", Some(0), Some(10));
    let open = report(&[first.clone(), part("r1b", Some(10), None)], window(0, 100, 1));
    assert_eq!((open.grants, open.held.count), (1, 0));
    assert_eq!(open.holder.and_then(|holder| holder.run).as_deref(), Some("r1b"));
    let over = report(&[first, part("r1b", Some(12), Some(30))], window(0, 100, 1));
    assert_eq!((over.grants, over.held.count, seconds(over.held.longest)), (1, 1, 30));
}

#[test]
fn a_run_that_got_the_lock_before_its_conflict_was_logged_has_run() {
    let report = report(&[hold(1, Some(0), Some(19)), blocked("quick", 20, Some(19))], window(0, 100, 1));
    assert_eq!((report.held_off[0].became.as_str(), seconds(report.held_off[0].waited)), ("ran", 0));
}

#[test]
fn blocked_triggers_have_an_outcome_and_a_wait_time() {
    let facts = [
        hold(1, Some(0), Some(50)),
        blocked("skipped", 10, None),
        closed("skipped", 11, "lock_held"),
        blocked("patient", 20, None),
        Fact::Held(Hold { run: Some("patient".to_owned()), ..into_hold(hold(2, Some(50), Some(55))) }),
        blocked("in_vain", 25, None),
        closed("in_vain", 40, "wait_timed_out"),
        blocked("still", 70, None),
        blocked("before", -5, None),
    ];
    let report = report(&facts, window(0, 100, 1));
    let actual: Vec<_> = report
        .held_off
        .iter()
        .map(|trigger| (trigger.run.as_str(), trigger.became.as_str(), seconds(trigger.waited)))
        .collect();
    let expected =
        [("skipped", "skipped", 0), ("patient", "ran", 30), ("in_vain", "skipped", 15), ("still", "waiting", 30)];
    assert_eq!(actual, expected);
    assert_eq!((report.waits.count, seconds(report.waits.longest)), (3, 30));
    assert!(report.held_off.iter().all(|trigger| trigger.by.job.as_deref() == Some("backup")), "{:?}", report.held_off);
}

fn into_hold(fact: Fact) -> Hold {
    let Fact::Held(hold) = fact else { unreachable!() };
    hold
}

#[test]
fn expiry_is_counted_once_for_a_loss_and_a_takeover() {
    let taken = Fact::TakenOver { lock: "shared".to_owned(), token: 2, from: 1 };
    let facts = [
        hold(1, Some(0), Some(60)),
        lost(1, 60, "lease_expired"),
        lost(1, 90, "lease_taken_over"),
        hold(2, Some(50), Some(55)),
        taken,
        hold(3, Some(60), Some(70)),
        lost(3, 70, "lease_not_renewed"),
    ];
    let report = report(&facts, window(0, 100, 1));
    assert_eq!((report.expired, report.taken_over), (1, 1));
    let reasons: Vec<_> = report.lost.iter().map(|loss| loss.reason.as_str()).collect();
    assert_eq!(reasons, ["lease_expired", "lease_not_renewed"]);
}

#[test]
fn requeued_runs_and_earlier_holds_are_not_grants() {
    let requeued = Fact::GivenBack { lock: "shared".to_owned(), token: 2, run: Some("r2".to_owned()) };
    let facts = [hold(1, Some(-50), Some(50)), hold(2, Some(60), None), requeued];
    let report = report(&facts, window(0, 100, 2));
    assert_eq!((report.grants, report.holder), (0, None));
    assert!((report.share - 0.5).abs() < 1e-9);
}

#[test]
fn requeued_retry_keeps_the_hold_of_the_previous_attempt() {
    let Fact::Held(next) = hold(1, Some(10), None) else { unreachable!() };
    let requeued = Fact::GivenBack { lock: "shared".to_owned(), token: 1, run: Some("r1b".to_owned()) };
    let facts = [hold(1, Some(0), Some(10)), Fact::Held(Hold { run: Some("r1b".to_owned()), ..next }), requeued];
    let report = report(&facts, window(0, 100, 1));
    assert_eq!((report.grants, seconds(report.held.total), report.holder), (1, 10, None));
}

#[test]
fn reports_are_sorted_by_blocked_triggers() {
    let mut tally = Tally::default();
    for (lock, grants) in [("busy", 3), ("quiet", 1)] {
        for token in 0..grants {
            let hold = Hold { lock: lock.to_owned(), ..into_hold(hold(token, Some(token), Some(token + 1))) };
            tally.add(Fact::Held(hold));
        }
    }
    tally.add(blocked("r", 5, None));
    let locks: Vec<_> = tally.reports(window(0, 100, 1)).into_iter().map(|report| report.lock).collect();
    assert_eq!(locks, ["shared", "busy", "quiet"]);
}

/// Returns the only lock's lane, and checks that reordering the facts does not change it.
fn lane(facts: &[Fact], window: Window) -> Lane {
    let build = |facts: Vec<Fact>| {
        let mut tally = Tally::default();
        facts.into_iter().for_each(|fact| tally.add(fact));
        tally.lanes(window).remove("shared").expect("the lock")
    };
    let lane = build(facts.to_vec());
    assert_eq!(build(facts.iter().rev().cloned().collect()), lane);
    lane
}

#[test]
fn lane_has_the_holds_in_its_window_without_overlap() {
    // Hold 2 was taken over before its loss was detected. Hold 4 begins after the window.
    let holds = [
        hold(1, Some(-20), Some(-10)),
        hold(2, Some(-5), Some(40)),
        hold(3, Some(30), None),
        hold(4, Some(200), None),
        lost(2, 40, "lease_expired"),
        Fact::TakenOver { lock: "shared".to_owned(), token: 3, from: 2 },
    ];
    let lane = lane(&holds, window(0, 100, 1));
    let actual: Vec<_> = lane.holds.iter().map(|hold| (hold.token, hold.holder.since, hold.to)).collect();
    assert_eq!(actual, [(2, at(-5), Some(at(30))), (3, at(30), Some(at(200)))]);
    assert_eq!((&lane.holds[0].ended, &lane.holds[1].ended), (&HoldOutcome::Expired, &HoldOutcome::Well));
    let from = lane.holds[1].taken_from.as_ref().map(|from| (from.token, from.host.as_deref()));
    assert_eq!(from, Some((2, Some("web-1"))));
}

#[test]
fn lane_shows_how_each_hold_ended() {
    let (lock, why) = ("shared".to_owned(), "it hangs".to_owned());
    let facts = [
        hold(1, Some(0), Some(10)),
        Fact::Expired { lock: lock.clone(), token: 1 },
        hold(2, Some(10), Some(20)),
        Fact::TakenAway { lock, token: 2, why: why.clone() },
        lost(2, 20, "lease_taken_over"),
        hold(3, Some(20), Some(30)),
        lost(3, 30, "lease_not_renewed"),
        hold(4, Some(30), Some(40)),
    ];
    let ended: Vec<_> = lane(&facts, window(0, 100, 1)).holds.into_iter().map(|hold| hold.ended).collect();
    let lost = HoldOutcome::Lost { reason: "lease_not_renewed".to_owned() };
    assert_eq!(ended, [HoldOutcome::Expired, HoldOutcome::TakenAway { why }, lost, HoldOutcome::Well]);
    assert_eq!(report(&facts, window(0, 100, 1)).expired, 1);
}

#[test]
fn lane_links_triggers_to_blockers_and_keeps_earlier_waits() {
    let Fact::HeldOff(by_run) = blocked("by_run", 15, None) else { unreachable!() };
    let of_command = LockConflict { run: "by_time".to_owned(), by: Blocker::default(), ..by_run.clone() };
    let facts = [
        hold(1, Some(-50), Some(10)),
        hold(2, Some(10), Some(60)),
        blocked("patient", -20, Some(10)),
        blocked("before", -30, None),
        closed("before", -30, "lock_held"),
        // Its timestamp is just before its blocker's hold, so only the run ID links the two.
        Fact::HeldOff(LockConflict {
            at: at(9),
            by: Blocker { run: Some("r2".to_owned()), ..Blocker::default() },
            ..by_run
        }),
        Fact::HeldOff(of_command),
    ];
    let lane = lane(&facts, window(0, 100, 1));
    let runs =
        |hold: &LaneHold| hold.held_off.iter().map(|index| lane.held_off[*index].run.clone()).collect::<Vec<_>>();
    assert_eq!(lane.holds.iter().map(runs).collect::<Vec<_>>(), [vec!["patient"], vec!["by_run", "by_time"]]);
}
