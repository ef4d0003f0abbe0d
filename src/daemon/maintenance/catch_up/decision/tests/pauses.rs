//! Triggers that pauses and blackouts exclude.

use std::sync::Arc;

use super::*;

#[test]
fn triggers_during_a_pause_are_recorded_as_paused_and_never_run() {
    let job = job(HOURLY, DAY);
    let pauses = vec![Pause { from: clock("01:30:00"), until: Some(clock("05:30:00")) }];
    let progress = JobProgress { pauses, ..progress(clock("00:30:00"), &["01:00:00"]) };
    let plan = decided(&job, &progress, clock("05:40:00")).expect("there are gaps");
    assert!(plan.late.is_empty());
    let paused = (RangeKind::Paused, clock("02:00:00"), clock("05:00:00"), 4, MissedReason::Paused);
    assert_eq!(only_range(&plan), paused);
    // Triggers that are missing after it are caught up as usual.
    let plan = decided(&job, &progress, clock("08:10:00")).expect("there are gaps");
    assert_eq!(late(&plan), [clock("08:00:00")]);
    let kinds: Vec<_> = plan.ranges.iter().map(|range| (range.kind, range.count)).collect();
    assert_eq!(kinds, [(RangeKind::Paused, 4), (RangeKind::Missed, 2)]);
}

#[test]
fn triggers_before_a_planned_pause_still_catch_up() {
    let job = Arc::new(Job { catch_up: all(10, 0), ..job(HOURLY, DAY) });
    let pauses = vec![Pause { from: clock("02:30:00"), until: Some(clock("03:30:00")) }];
    let closing = Records::from(JobProgress { pauses, ..progress(clock("00:30:00"), &[]) });
    let holding = Records { holding_pauses: vec![clock("02:30:00")], ..closing.clone() };
    let plan = |records: &Records| {
        let bounds = Bounds::of(&job, clock("04:30:00"), ScanKind::Requested);
        decide(&job, &DefinitionHistory::since(DateTime::UNIX_EPOCH), &host(), records, bounds).expect("there are gaps")
    };
    assert_eq!(late(&plan(&closing)), [clock("04:00:00")]);
    assert_eq!(late(&plan(&holding)), ["01:00:00", "02:00:00", "04:00:00"].map(clock));
    let paused = (RangeKind::Paused, clock("03:00:00"), clock("03:00:00"), 1, MissedReason::Paused);
    assert_eq!(only_range(&plan(&holding)), paused);
}

#[test]
fn a_trigger_at_the_start_of_a_pause_is_part_of_it() {
    let pauses = vec![Pause { from: clock("02:00:00"), until: Some(clock("03:30:00")) }];
    let progress = JobProgress { pauses, ..progress(clock("01:30:00"), &[]) };
    let plan = decided(&job(HOURLY, DAY), &progress, clock("03:45:00")).expect("there are gaps");
    assert_eq!(only_range(&plan), (RangeKind::Paused, clock("02:00:00"), clock("03:00:00"), 2, MissedReason::Paused));
}

#[test]
fn a_trigger_at_the_end_of_a_pause_is_caught_up() {
    let pauses = vec![Pause { from: clock("01:45:00"), until: Some(clock("03:00:00")) }];
    let progress = JobProgress { pauses, ..progress(clock("01:30:00"), &[]) };
    let plan = decided(&job(HOURLY, DAY), &progress, clock("03:45:00")).expect("there are gaps");
    assert_eq!(only_range(&plan), (RangeKind::Paused, clock("02:00:00"), clock("02:00:00"), 1, MissedReason::Paused));
    assert_eq!(Vec::from_iter(plan.late.iter().map(|run| run.scheduled_at)), [clock("03:00:00")]);
}

#[test]
fn each_of_two_pauses_is_a_row_of_its_own() {
    let job = job(HOURLY, DAY);
    let pause = |from, until| Pause { from: clock(from), until: Some(clock(until)) };
    let pauses = vec![pause("01:30:00", "02:30:00"), pause("03:30:00", "05:30:00")];
    let progress = JobProgress { pauses, ..progress(clock("00:30:00"), &["01:00:00", "03:00:00"]) };
    let plan = decided(&job, &progress, clock("05:45:00")).expect("there is something");
    let paused = |from, to, count| (RangeKind::Paused, clock(from), clock(to), count);
    let found: Vec<_> = plan.ranges.iter().map(|range| (range.kind, range.from, range.to, range.count)).collect();
    assert_eq!(found, [paused("02:00:00", "02:00:00", 1), paused("04:00:00", "05:00:00", 2)]);
    assert!(plan.late.is_empty());
}

#[test]
fn an_ended_pause_is_recorded_while_another_continues() {
    let job = job(HOURLY, DAY);
    let over = Pause { from: clock("01:30:00"), until: Some(clock("02:30:00")) };
    let pauses = vec![over, Pause { from: clock("03:30:00"), until: None }];
    let progress = JobProgress { pauses, ..progress(clock("00:30:00"), &["01:00:00"]) };
    let plan = decided(&job, &progress, clock("05:45:00")).expect("there is something");
    let found: Vec<_> = plan.ranges.iter().map(|range| (range.kind, range.from, range.reason)).collect();
    let missed = (RangeKind::Missed, clock("03:00:00"), MissedReason::Paused);
    assert_eq!(found, [(RangeKind::Paused, clock("02:00:00"), MissedReason::Paused), missed]);
    assert!(plan.late.is_empty() && plan.through <= clock("03:30:00"), "{plan:?}");
}

#[test]
fn only_the_triggers_before_an_open_pause_are_recorded() {
    let job = job(HOURLY, DAY);
    for until in [None, Some(clock("09:00:00"))] {
        let pauses = vec![Pause { from: clock("03:10:00"), until }];
        let progress = JobProgress { pauses, ..progress(clock("01:30:00"), &[]) };
        let plan = decided(&job, &progress, clock("06:10:00")).expect("there are gaps");
        assert_eq!((plan.through, plan.late.len()), (clock("03:10:00"), 0));
        let missed = (RangeKind::Missed, clock("02:00:00"), clock("03:00:00"), 2, MissedReason::Paused);
        assert_eq!(only_range(&plan), missed);
    }
}

#[test]
fn a_pause_does_not_excuse_triggers_that_were_lost_before_it() {
    let no_catch_up = Job { catch_up: CatchUp::None, ..job(HOURLY, DAY) };
    let short_lived = job(HOURLY, Duration::from_secs(600));
    for (job, reason) in [(no_catch_up, MissedReason::NoCatchUp), (short_lived, MissedReason::TooOld)] {
        for until in [None, Some(clock("03:20:00"))] {
            let pauses = vec![Pause { from: clock("03:00:10"), until }];
            let progress = JobProgress { pauses, ..progress(clock("00:30:00"), &[]) };
            let plan = decided(&job, &progress, clock("03:30:00")).expect("there are gaps");
            let found: Vec<_> = plan.ranges.iter().map(|range| (range.to, range.count, range.reason)).collect();
            assert_eq!(found, [(clock("02:00:00"), 2, reason), (clock("03:00:00"), 1, MissedReason::Paused)]);
        }
    }
}

#[test]
fn triggers_in_a_blackout_are_recorded_and_never_run() {
    let blackout = Blackout::between(clock("02:00:00"), clock("04:00:00"));
    let mut job = job(HOURLY, DAY);
    job.schedule = job.schedule.with_blackouts(vec![blackout]).expect("it leaves some");
    let progress = progress(clock("00:30:00"), &["01:00:00", "04:00:00"]);
    let plan = decided(&job, &progress, clock("04:30:00")).expect("there is something");
    assert!(plan.late.is_empty());
    let left_out = (RangeKind::Blackout, clock("02:00:00"), clock("03:00:00"), 2, MissedReason::Blackout);
    assert_eq!(only_range(&plan), left_out);
}

#[test]
fn the_watermark_passes_an_ended_pause_without_triggers() {
    let daily = job("0 0 23 * * *", DAY);
    let pauses = vec![Pause { from: clock("01:00:00"), until: Some(clock("02:00:00")) }];
    let progress = JobProgress { pauses, ..progress(clock("00:30:00"), &[]) };
    let plan = decided(&daily, &progress, clock("02:10:00")).expect("the watermark passes it");
    assert!(plan.ranges.is_empty() && plan.through > clock("02:00:00"));
}

#[test]
fn a_blackout_in_a_pause_is_recorded_once_it_has_ended() {
    let mut job = job(HOURLY, DAY);
    let blackout = Blackout::between(clock("02:00:00"), clock("04:00:00"));
    job.schedule = job.schedule.with_blackouts(vec![blackout]).expect("it leaves some");
    let pauses = vec![Pause { from: clock("00:40:00"), until: Some(clock("05:30:00")) }];
    let paused = JobProgress { pauses, ..progress(clock("00:30:00"), &[]) };
    let plan = decided(&job, &paused, clock("06:10:00")).expect("there is something");
    let found: Vec<_> = plan.ranges.iter().map(|range| (range.kind, range.count)).collect();
    assert_eq!(found, [(RangeKind::Blackout, 2), (RangeKind::Paused, 3)], "01, 04 and 05 in the pause");
    assert_eq!(late(&plan), [clock("06:00:00")]);
    let dark_now = progress(clock("00:30:00"), &["01:00:00"]);
    assert!(decided(&job, &dark_now, clock("03:10:00")).is_none());
}

#[test]
fn a_pause_that_ends_in_an_open_blackout_is_recorded_once_with_it() {
    let mut job = job(HOURLY, DAY);
    let blackout = [("02:00:00", "03:30:00"), ("05:00:00", "09:00:00")];
    let blackout = blackout.map(|(from, until)| Blackout::between(clock(from), clock(until)));
    job.schedule = job.schedule.with_blackouts(blackout.into()).expect("they leave some");
    let pauses = vec![Pause { from: clock("01:30:00"), until: Some(clock("06:30:00")) }];
    let before = JobProgress { pauses, ..progress(clock("00:30:00"), &["01:00:00"]) };
    let early = decided(&job, &before, clock("07:10:00"));
    assert!(early.is_none(), "{early:?}");
    let plan = decided(&job, &before, clock("09:10:00")).expect("all is over");
    let found: Vec<_> = plan.ranges.iter().map(|range| (range.kind, range.count)).collect();
    assert_eq!(found, [(RangeKind::Blackout, 6), (RangeKind::Paused, 1)], "02, 03, 05 to 08; 04 in the pause");
    assert_eq!(late(&plan), [clock("09:00:00")]);
}

#[test]
fn a_paused_trigger_is_recorded_as_paused_in_every_order_of_pauses_and_blackouts() {
    const HOURS: u32 = 5;
    let hour = |number: u32| clock("01:00:00") + TimeDelta::hours(number.into());
    let margin = TimeDelta::minutes(20);
    // Each digit of `order` in base 3 says whether that hour's trigger is due, paused or in a blackout.
    for order in 0..3_u32.pow(HOURS) {
        let hours_with = |digit| (0..HOURS).filter(move |number| order / 3_u32.pow(*number) % 3 == digit).map(hour);
        let (paused, blacked_out) = (Vec::from_iter(hours_with(1)), hours_with(2));
        let mut job = Job { catch_up: all(10, 0), ..job(HOURLY, DAY) };
        let blackouts = blacked_out.map(|at| Blackout::between(at - margin, at + margin));
        job.schedule = job.schedule.with_blackouts(blackouts.collect()).expect("they leave some");
        let pauses = paused.iter().map(|at| Pause { from: *at - margin, until: Some(*at + margin) });
        let progress = JobProgress { pauses: pauses.collect(), ..progress(clock("00:30:00"), &[]) };

        for now in [hour(HOURS - 1) + margin / 2, hour(HOURS) + margin] {
            let plan = decided(&job, &progress, now);
            let through = plan.as_ref().map_or(progress.caught_up_through, |plan| plan.through);
            assert!(now < hour(HOURS) || through > hour(HOURS), "all periods have ended: {plan:?}");
            let ranges = plan.iter().flat_map(|plan| &plan.ranges).filter(|range| range.kind == RangeKind::Paused);
            let passed = Vec::from_iter(paused.iter().copied().filter(|at| *at <= through));
            assert_eq!(Vec::from_iter(ranges.map(|range| range.from)), passed, "order {order}: {plan:?}");
        }
    }
}
