//! Tests for the timeline layout.

use proptest::prelude::*;

use super::*;
use crate::contention::{BlockedTrigger, Blocker, Holder, PreviousHolder, WaitOutcome};
use crate::http::ui::data::timeline::tracks::Failure;
use crate::trigger::RunState;

const HOUR: i64 = 3_600;

fn at(seconds: i64) -> DateTime<Utc> {
    DateTime::from_timestamp(1_800_000_000 + seconds, 0).expect("in range")
}

/// A span of 10,000 seconds, so that one position is one second.
fn span() -> Span {
    Span::new(at(0), at(10_000)).expect("a valid length")
}

fn hold(from: i64, to: Option<i64>, host: &str) -> LaneHold {
    let holder = Holder {
        host: Some(host.to_owned()),
        job: Some("backup".to_owned()),
        command: None,
        run: Some(format!("r{from}")),
        since: at(from),
    };
    LaneHold { token: from, holder, to: to.map(at), ended: HoldOutcome::Well, taken_from: None, held_off: Vec::new() }
}

fn blocked_trigger(job: &str, from: i64, waited: u64) -> BlockedTrigger {
    BlockedTrigger {
        run: format!("{job}{from}"),
        job: job.to_owned(),
        scheduled_at: None,
        at: at(from),
        by: Blocker::default(),
        became: WaitOutcome::Over { state: RunState::Skipped, reason: "lock_held".to_owned() },
        waited: Duration::from_secs(waited),
    }
}

fn row(holds: Vec<LaneHold>, held_off: Vec<BlockedTrigger>, brief: Vec<BriefHolds>) -> LaneLayout {
    lay_out(&[&Track { lane: Lane { holds, held_off }, brief, ..Track::default() }], span()).remove(0)
}

fn extents(row: &LaneLayout) -> Vec<(u32, u32)> {
    row.bars.iter().map(|bar| (bar.extent.x, bar.extent.end())).collect()
}

#[test]
fn holds_are_clipped_and_open_holds_reach_the_right_edge() {
    let row =
        row(vec![hold(-50, Some(1_000), "a"), hold(2_000, Some(3_000), "b"), hold(9_000, None, "a")], vec![], vec![]);
    assert_eq!(extents(&row), [(0, 1_000), (2_000, 3_000), (9_000, 10_000)]);
}

#[test]
fn adjacent_thin_holds_are_grouped() {
    let thin = |from| hold(from, Some(from + 5), if from < 1_100 { "a" } else { "b" });
    let holds = [1_000, 1_020, 1_040].map(thin).into_iter().chain([hold(1_050, Some(2_000), "a"), thin(5_000)]);
    let row = row(holds.collect(), vec![], vec![]);
    assert_eq!(extents(&row), [(1_000, 1_050), (1_050, 2_000), (5_000, 5_020)]);
    let BarContent::Group(brief) = &row.bars[0].content else { panic!("{row:?}") };
    assert_eq!((brief.count, brief.host.as_deref(), brief.run.as_deref()), (3, Some("a"), None));
    assert_eq!((brief.held, brief.from, brief.to), (Duration::from_secs(15), at(1_000), at(1_045)));
    assert_eq!(row.bars[2].content, BarContent::Hold(4), "a single thin hold is not grouped");
}

#[test]
fn a_notable_thin_hold_keeps_its_own_bar_if_there_is_space() {
    let lost = |from| LaneHold { ended: HoldOutcome::Expired, ..hold(from, Some(from + 30), "a") };
    let alone = row(vec![hold(1_000, Some(1_005), "b"), lost(1_010), hold(1_040, Some(1_070), "b")], vec![], vec![]);
    assert_eq!(extents(&alone), [(1_000, 1_020), (1_020, 1_040), (1_040, 1_070)]);
    let dense: Vec<_> = (0..10).map(|index| LaneHold { to: Some(at(1_002 + index)), ..lost(1_001 + index) }).collect();
    let dense = row(dense, vec![], vec![]);
    let Some(BarContent::Group(brief)) = dense.bars.last().map(|bar| &bar.content) else { panic!("{dense:?}") };
    assert!(dense.bars.len() < 4 && brief.notable.len() == brief.count, "{dense:?}");
}

#[test]
fn a_new_hold_is_visible_at_the_right_edge() {
    let row = row(vec![hold(5_000, Some(9_999), "a"), hold(9_999, None, "b")], vec![], vec![]);
    assert_eq!(extents(&row), [(5_000, 9_980), (9_980, 10_000)]);
}

#[test]
fn expiries_and_takeovers_are_marked_and_nearby_marks_are_merged() {
    let mut lost = hold(1_000, Some(2_000), "a");
    lost.ended = HoldOutcome::Expired;
    let mut next = hold(2_000, Some(3_000), "b");
    next.taken_from = Some(PreviousHolder { token: 1_000, host: Some("a".to_owned()) });
    let mut second = hold(3_000, Some(3_050), "b");
    second.ended = HoldOutcome::Expired;
    let before = LaneHold { ended: HoldOutcome::Expired, ..hold(-90, Some(-10), "a") };
    let last = LaneHold { ended: HoldOutcome::Expired, ..hold(3_060, Some(3_100), "b") };
    let row = row(vec![before, lost, next, second, last], vec![], vec![]);
    let marks: Vec<_> = row.marks.iter().map(|mark| (mark.x, mark.kind, mark.hold, mark.count)).collect();
    let expected =
        [(2_000, MarkKind::Expired, 1, 1), (2_000, MarkKind::TookOver, 2, 1), (3_050, MarkKind::Expired, 4, 2)];
    assert_eq!(marks, expected);
}

#[test]
fn a_failure_inside_a_group_is_marked_at_its_own_position() {
    let holds = (0..100).map(|index| hold(1_000 + 20 * index, Some(1_005 + 20 * index), "a")).collect();
    let failure = Failure { kind: FailureKind::TimedOut, run: "r2000".to_owned(), at: at(2_005), reason: None };
    let lane = Lane { holds, held_off: Vec::new() };
    let row = lay_out(
        &[&Track { lane, brief: Vec::new(), failures: [(50, vec![failure])].into(), ..Track::default() }],
        span(),
    )
    .remove(0);
    let [Bar { content: BarContent::Group(group), .. }] = &row.bars[..] else { panic!("{row:?}") };
    assert_eq!(group.failed, [50]);
    assert_eq!(row.marks, [Mark { x: 2_005, kind: MarkKind::Failure(FailureKind::TimedOut), hold: 50, count: 1 }]);
}

#[test]
fn blocked_triggers_have_one_row_per_job_and_span_their_wait() {
    let held_off = vec![
        blocked_trigger("a", 100, 0),
        blocked_trigger("b", 500, 1_000),
        blocked_trigger("b", 8_000, 0),
        blocked_trigger("c", 600, 0),
        blocked_trigger("d", 700, 0),
    ];
    let row = row(vec![], held_off, vec![]);
    let lines: Vec<_> = row.blocked.iter().map(|line| (line.jobs.join(" "), line.count)).collect();
    assert_eq!(lines, [("b".to_owned(), 2), ("a".to_owned(), 1), ("c d".to_owned(), 2)]);
    let waits: Vec<_> =
        row.blocked[0].segments.iter().map(|segment| (segment.extent.x, segment.extent.end())).collect();
    assert_eq!(waits, [(500, 1_500), (8_000, 8_000)]);
}

/// Generates lanes of consecutive holds, some of them short, with blocked triggers.
fn any_lanes() -> impl Strategy<Value = Vec<Track>> {
    let steps = prop::collection::vec((0..400_i64, 0..3_i64, any::<bool>()), 0..300);
    let lane = (steps, -HOUR..HOUR).prop_map(|(steps, begin)| {
        let mut now = begin;
        let (mut holds, mut held_off, mut brief) = (Vec::new(), Vec::new(), Vec::new());
        for (length, pause, is_counted) in steps {
            let (from, to) = (now, now + if is_counted { length.min(19) } else { length * length / 50 });
            if is_counted {
                let (lock, host, held) = (String::new(), None, Duration::ZERO);
                brief.push(BriefHolds {
                    lock,
                    count: 3,
                    host,
                    what: None,
                    run: None,
                    from: at(from),
                    to: at(to),
                    held,
                });
            } else {
                let ended = if length % 3 == 0 { HoldOutcome::Expired } else { HoldOutcome::Well };
                holds.push(LaneHold { ended, ..hold(from, Some(to), "a") });
                held_off.push(blocked_trigger(["a", "b", "c", "d", "e"][(length % 5) as usize], from, length as u64));
            }
            now = to + pause * pause * 10;
        }
        holds.retain(|hold| hold.to >= Some(at(0)) && hold.holder.since < at(10_000));
        brief.retain(|brief| brief.to >= at(0) && brief.from < at(10_000));
        Track { lane: Lane { holds, held_off }, brief, ..Track::default() }
    });
    prop::collection::vec(lane, 1..12)
}

proptest! {
    #[test]
    fn the_layout_is_complete_bounded_and_free_of_overlaps(lanes in any_lanes()) {
        let rows = lay_out(&lanes.iter().collect::<Vec<_>>(), span());
        prop_assert!(rows.iter().map(LaneLayout::element_count).sum::<usize>() <= MAX_ELEMENTS);
        for (Track { lane, brief, .. }, row) in lanes.iter().zip(rows) {
            let counted = |bar: &Bar| match &bar.content { BarContent::Hold(_) => 1, BarContent::Group(brief) => brief.count };
            let all = lane.holds.len() + brief.iter().map(|brief| brief.count).sum::<usize>();
            prop_assert_eq!(row.bars.iter().map(counted).sum::<usize>(), all);
            let places = extents(&row);
            prop_assert!(places.iter().all(|(from, to)| to - from >= MIN_BAR_WIDTH && *to <= CHART_WIDTH), "{:?}", places);
            prop_assert!(places.windows(2).all(|two| two[0].1 <= two[1].0), "{:?}", places);
            let triggers: usize = row.blocked.iter().flat_map(|line| &line.segments).map(|segment| segment.triggers.len()).sum();
            prop_assert_eq!(triggers, lane.held_off.len());
            for line in &row.blocked {
                prop_assert!(line.segments.windows(2).all(|two| two[0].extent.end() < two[1].extent.x));
            }
        }
    }
}
