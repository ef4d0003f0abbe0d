//! The limits of a scan, and which runs count.

use std::sync::Arc;

use super::*;

#[test]
fn a_trigger_is_not_late_during_its_splay() {
    let job = Job { start_delay: Duration::from_secs(600), ..job(HOURLY, DAY) };
    let progress = progress(clock("00:30:00"), &["01:00:00"]);
    assert!(decided(&job, &progress, clock("02:09:00")).is_none(), "due at 02:10");
    let plan = decided(&job, &progress, clock("02:11:00")).expect("nobody took it");
    assert_eq!(late(&plan), [clock("02:00:00")]);
    let plan = decided(&job, &progress, clock("03:09:00")).expect("nobody took it");
    assert_eq!(late(&plan), [clock("02:00:00")], "the next one is not due yet");
}

#[test]
fn a_host_that_cannot_run_the_job_records_only_expired_triggers() {
    let hosts = vec![HostPattern::new("db-*").expect("a pattern")];
    let placement = Placement { hosts, ..Placement::default() };
    let job = Job { placement, ..job(HOURLY, Duration::from_secs(2 * 3_600)) };
    let progress = progress(clock("00:30:00"), &[]);
    let plan = decided(&job, &progress, clock("02:20:00"));
    assert!(plan.is_none(), "{plan:?}");
    let plan = decided(&job, &progress, clock("04:30:00")).expect("some are too old");
    assert_eq!((plan.late.len(), plan.through), (0, clock("02:30:00")));
    let missed = (RangeKind::Missed, clock("01:00:00"), clock("02:00:00"), 2, MissedReason::NoHost);
    assert_eq!(only_range(&plan), missed);
}

#[test]
fn a_drained_host_records_only_expired_triggers_with_its_reason() {
    let job = job(HOURLY, Duration::from_secs(2 * 3_600));
    let progress = progress(clock("00:30:00"), &[]);
    let decided = |now| {
        let bounds = Bounds::of(&job, now, ScanKind::Periodic).cannot_run(Some(MissedReason::Drained));
        decide(
            &Arc::new(job.clone()),
            &DefinitionHistory::since(DateTime::UNIX_EPOCH),
            &host(),
            &progress.clone().into(),
            bounds,
        )
    };
    assert!(decided(clock("02:20:00")).is_none());
    let plan = decided(clock("04:30:00")).expect("some are too old");
    assert_eq!((plan.late.len(), plan.through), (0, clock("02:30:00")));
    let missed = (RangeKind::Missed, clock("01:00:00"), clock("02:00:00"), 2, MissedReason::Drained);
    assert_eq!(only_range(&plan), missed);
}

#[test]
fn a_watermark_in_the_future_is_reset() {
    let plan = decided(&job(HOURLY, DAY), &progress(at("2030-01-02T00:00:00Z"), &[]), clock("04:30:00"));
    let plan = plan.expect("it is to be moved");
    assert_eq!((plan.from, plan.through), (at("2030-01-02T00:00:00Z"), clock("04:29:55")));
    assert!(plan.ranges.is_empty() && plan.late.is_empty() && plan.rows_seen == 0);
    let nearly = progress(clock("04:30:20"), &[]);
    assert!(decided(&job(HOURLY, DAY), &nearly, clock("04:30:00")).is_none(), "clocks differ by so much");
}

#[test]
fn runs_of_another_schedule_hide_no_gap() {
    let progress = progress(clock("00:30:00"), &["01:30:00", "02:30:00", "03:30:00"]);
    let plan = decided(&job(HOURLY, DAY), &progress, clock("03:40:00")).expect("there are gaps");
    assert!(plan.late.is_empty(), "a newer one has run");
    let missed = (RangeKind::Missed, clock("01:00:00"), clock("03:00:00"), 3, MissedReason::Superseded);
    assert_eq!(only_range(&plan), missed);
}

#[test]
fn a_splayed_trigger_ages_from_its_due_time() {
    let job = Job { start_delay: Duration::from_secs(2_400), ..job(HOURLY, Duration::from_secs(1_800)) };
    let plan = decided(&job, &progress(clock("09:30:00"), &[]), clock("10:41:00")).expect("nobody took it");
    assert_eq!(late(&plan), [clock("10:00:00")], "due at 10:40");
}

#[test]
fn a_periodic_scan_skips_triggers_that_may_be_waiting_for_a_slot() {
    let job = Job { start_deadline: Duration::from_secs(300), ..job(HOURLY, DAY) };
    let progress = progress(clock("03:30:00"), &[]);
    let looking = |now: &str| {
        decide(
            &Arc::new(job.clone()),
            &DefinitionHistory::since(DateTime::UNIX_EPOCH),
            &host(),
            &progress.clone().into(),
            Bounds::of(&job, clock(now), ScanKind::Periodic),
        )
    };
    assert!(looking("04:04:00").is_none());
    assert_eq!(looking("04:05:10").map(|plan| late(&plan)), Some(vec![clock("04:00:00")]));
}

#[test]
fn a_late_run_waits_only_until_the_next_trigger() {
    let job = Job { start_deadline: Duration::from_secs(3_600), ..job(HOURLY, DAY) };
    let plan = decided(&job, &progress(clock("03:30:00"), &[]), clock("04:50:00")).expect("there is a gap");
    assert_eq!(plan.late[0].waits, Duration::from_secs(600));
    assert!(plan.only_newest);
}

#[test]
fn runs_in_the_future_supersede_nothing() {
    let mut progress = progress(clock("12:30:00"), &[]);
    progress.with_row = vec![at("2030-01-02T13:00:00Z")];
    let plan = decided(&job(HOURLY, DAY), &progress, clock("13:10:00")).expect("there is a gap");
    assert_eq!(late(&plan), [clock("13:00:00")]);
}

#[test]
fn the_watermark_advances_even_if_nothing_is_missing() {
    let minutes: Vec<_> = (1..=40).map(|minute| format!("00:{minute:02}:00")).collect();
    let rows: Vec<_> = minutes.iter().map(String::as_str).collect();
    let every_minute = job("* * * * *", DAY);
    let plan = decided(&every_minute, &progress(clock("00:00:30"), &rows), clock("00:40:30")).expect("it moves");
    assert_eq!((plan.through, plan.rows_seen, plan.ranges.len()), (clock("00:40:25"), 40, 0));
    assert!(decided(&every_minute, &progress(clock("00:30:30"), &rows[30..]), clock("00:40:30")).is_none());
    let daily = job("0 0 23 * * *", DAY);
    assert!(decided(&daily, &progress(clock("00:00:30"), &[]), clock("05:00:00")).is_none());
    assert!(decided(&daily, &progress(clock("00:00:30"), &[]), clock("07:00:00")).is_some());
}

#[test]
fn a_startup_scan_skips_a_job_that_was_just_due() {
    let job = job(HOURLY, DAY);
    let alone = |now: DateTime<Utc>| {
        let bounds = Bounds::of(&job, now, ScanKind::Startup(now - TimeDelta::seconds(5)));
        decide(
            &Arc::new(job.clone()),
            &DefinitionHistory::since(DateTime::UNIX_EPOCH),
            &host(),
            &progress(clock("00:30:00"), &[]).into(),
            bounds,
        )
    };
    assert!(alone(clock("04:00:03")).is_none());
    assert_eq!(alone(clock("04:00:06")).map(|plan| late(&plan)), Some(vec![clock("04:00:00")]));
}
