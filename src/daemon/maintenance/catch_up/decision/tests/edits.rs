//! Triggers before an edit.

use super::*;

#[test]
fn triggers_before_an_edit_are_missed_and_never_run_late() {
    let progress = JobProgress { edited_at: Some(clock("04:00:05")), ..progress(clock("03:59:55"), &[]) };
    let plan = decided(&job(HOURLY, DAY), &progress, clock("04:10:00")).expect("there is something");
    assert!(plan.late.is_empty());
    let missed = (RangeKind::Missed, clock("04:00:00"), clock("04:00:00"), 1, MissedReason::Edited);
    assert_eq!(only_range(&plan), missed);
}

/// Edited at `at`, after the previous definition had applied since `from`.
fn edit_of(former: Option<Job>, from: &str, at: &str) -> DefinitionHistory {
    DefinitionHistory {
        since: clock(at),
        previous: former
            .map(|job| PreviousDefinition { job: std::sync::Arc::new(job), since: clock(from) })
            .into_iter()
            .collect(),
    }
}

#[test]
fn the_new_schedule_has_no_missed_triggers_before_the_edit() {
    let progress = JobProgress { edited_at: Some(clock("04:00:05")), ..progress(clock("03:59:55"), &[]) };
    let at_50 = || Some(job("0 50 * * * *", DAY));
    let decided = |history| decided_after(&job(HOURLY, DAY), &history, &progress, clock("04:10:00"));
    for former in [at_50(), None] {
        assert!(decided(edit_of(former, "00:00:00", "04:00:05")).is_none());
    }
}

#[test]
fn triggers_of_the_old_schedule_before_the_edit_are_missed() {
    let progress = JobProgress { edited_at: Some(clock("04:00:05")), ..progress(clock("03:59:55"), &[]) };
    let decided = |history| decided_after(&job("0 50 * * * *", DAY), &history, &progress, clock("04:10:00"));
    let hourly = || Some(job(HOURLY, DAY));
    let plan = decided(edit_of(hourly(), "00:00:00", "04:00:05")).expect("it was due");
    let missed = (RangeKind::Missed, clock("04:00:00"), clock("04:00:00"), 1, MissedReason::Edited);
    assert_eq!(only_range(&plan), missed);
    assert!(plan.late.is_empty());
    assert!(decided(edit_of(hourly(), "04:00:02", "04:00:05")).is_none(), "it came with an edit just before this one");
}

#[test]
fn triggers_between_a_reload_and_its_registration_are_missed() {
    let progress = JobProgress { edited_at: Some(clock("04:00:05")), ..progress(clock("03:59:55"), &[]) };
    let history = edit_of(None, "00:00:00", "03:59:58");
    let plan = decided_after(&job(HOURLY, DAY), &history, &progress, clock("04:10:00")).expect("it was due");
    let missed = (RangeKind::Missed, clock("04:00:00"), clock("04:00:00"), 1, MissedReason::Edited);
    assert_eq!(only_range(&plan), missed);
}

#[test]
fn blackouts_and_pauses_before_an_edit_use_the_old_schedule() {
    let history = || edit_of(None, "00:00:00", "04:00:05");
    let blackout = Blackout::between(clock("03:30:00"), clock("04:30:00"));
    let hourly = job(HOURLY, DAY);
    let with_dark =
        Job { schedule: hourly.schedule.clone().with_blackouts(vec![blackout]).expect("it ticks"), ..hourly.clone() };
    let edited = JobProgress { edited_at: Some(clock("04:00:05")), ..progress(clock("03:59:55"), &["05:00:00"]) };
    assert!(decided_after(&with_dark, &history(), &edited, clock("05:10:00")).is_none());
    let pauses = vec![Pause { from: clock("03:00:00"), until: Some(clock("04:05:00")) }];
    let paused = JobProgress { pauses, ..edited };
    let plan = decided_after(&hourly, &history(), &paused, clock("05:10:00")).expect("the watermark passes it");
    assert_eq!(plan.ranges, []);
}

#[test]
fn an_outage_before_a_restart_with_an_edit_uses_the_stored_schedule() {
    let former = FormerSchedule { schedule: job(HOURLY, DAY).schedule.to_stored(), since: Some(clock("01:30:00")) };
    let edited = JobProgress { edited_at: Some(clock("04:00:05")), ..progress(clock("00:59:55"), &["02:00:00"]) };
    let progress = JobProgress { former: Some(former), ..edited };
    let history = edit_of(None, "00:00:00", "04:00:02");
    let plan = decided_after(&job("0 50 * * * *", DAY), &history, &progress, clock("04:10:00")).expect("some were due");
    let missed = (RangeKind::Missed, clock("03:00:00"), clock("04:00:00"), 2, MissedReason::Edited);
    assert_eq!(only_range(&plan), missed);
    assert!(plan.late.is_empty());
}
