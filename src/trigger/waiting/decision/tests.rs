use std::sync::Arc;
use std::time::Duration;

use super::super::facts::{Blocker, PauseSpan, QueueEntry};
use super::*;
use crate::fleet::HostName;
use crate::job::schedule::Blackout;
use crate::job::test_support::job;
use crate::job::{Job, JobName};
use crate::trigger::{ManualDetails, OWED_WAIT, RunId, Target, Trigger};

const MINUTE: Duration = Duration::from_secs(60);

/// Minutes since the scheduled time of the run, which is a midnight.
fn at(minutes: i64) -> DateTime<Utc> {
    "2030-01-01T00:00:00Z".parse::<DateTime<Utc>>().unwrap() + TimeDelta::minutes(minutes)
}

fn daily(catch_up: CatchUp) -> Job {
    Job { catch_up, catch_up_max_age: 20 * 60 * MINUTE, ..job("0 0 0 * * *") }
}

fn all() -> CatchUp {
    CatchUp::All { max_runs: 10, spacing: Duration::ZERO }
}

/// A scheduled run that has been in the queue of its lock since it was due, with a `wait_for` of ten minutes.
fn queued(now: i64) -> WaitFacts {
    let trigger = Trigger::scheduled(JobName::new("job").unwrap(), at(0));
    let lock = trigger.job.own_lock();
    WaitFacts {
        now: at(now),
        run: RunId::generate(),
        trigger,
        attempt: 1,
        kind: TriggerKind::Schedule,
        retries: 0,
        manual: ManualDetails::default(),
        resource: lock.clone(),
        created_at: at(0),
        due_at: at(0),
        chain_began_at: at(0),
        not_before: None,
        wait_until: at(10),
        start_deadline: 5 * MINUTE,
        lock_wait: Some(10 * MINUTE),
        owed_wait: OWED_WAIT,
        is_owed: false,
        is_held: false,
        is_queued: true,
        is_behind: false,
        on_time_runs_ahead: None,
        is_backlog_full: false,
        stands_for: at(0),
        required_host: None,
        declined_by: Vec::new(),
        queues: vec![QueueEntry { lock, slots: 1, since: at(0), is_ready: true }],
        overrides_pause: false,
        pauses: Vec::new(),
    }
}

fn owed(kind: TriggerKind, now: i64) -> WaitFacts {
    WaitFacts { kind, is_owed: true, wait_until: at(0) + OWED_WAIT, ..queued(now) }
}

fn window(from: i64, until: i64) -> PauseSpan {
    PauseSpan { from: at(from), until: Some(at(until)), holds_from: Some(at(from)) }
}

fn definition(job: &Job) -> Definition<'_> {
    Definition { job, loaded_at: at(1), is_agreed: true, upstream_backlog: 0 }
}

fn decided(run: &WaitFacts, job: Job) -> Decision {
    decide(run, Some(definition(&Arc::new(job))), None)
}

/// `holder` is since when the lock has been held.
fn at_end(run: &WaitFacts, job: Job, holder: Option<i64>, has_host: bool) -> Decision {
    let blocker = holder.map(|since| Blocker { since: Some(at(since)), backfill_until: None });
    decide(run, Some(definition(&Arc::new(job))), Some(AtDeadline { has_host, ..AtDeadline::with_host(blocker) }))
}

fn new_terms(until: DateTime<Utc>, promotion: Option<Promotion>) -> Decision {
    Decision::Hold(HoldCause::NewTerms, Some(Terms { until: Some(until), is_held: false, promotion }))
}

#[test]
fn a_run_is_skipped_only_while_it_is_blocked() {
    let (run, job) = (queued(10), || daily(CatchUp::Latest));
    assert_eq!(decided(&queued(9), job()), Decision::Start);
    assert_eq!(decided(&run, job()), Decision::Hold(HoldCause::Deadline, None));
    assert_eq!(at_end(&run, job(), Some(7), true), Decision::Drop(DropCause::WaitTimedOut));
    assert_eq!(at_end(&run, job(), None, true), new_terms(at(15), None));
    let extended = WaitFacts { wait_until: at(15), ..queued(15) };
    assert_eq!(at_end(&extended, daily(CatchUp::None), None, true), Decision::Drop(DropCause::Unclaimed));
    assert_eq!(at_end(&extended, job(), None, true), new_terms(at(20 * 60), Some(Promotion::Late)));
}

fn requeued(claimed: i64, now: i64) -> WaitFacts {
    let run = WaitFacts { is_queued: false, queues: Vec::new(), ..queued(now) };
    WaitFacts { created_at: at(claimed), due_at: at(claimed), wait_until: at(claimed + 5), ..run }
}

#[test]
fn catch_up_decides_on_a_requeued_run_at_its_deadline() {
    let decision = |catch_up| at_end(&requeued(0, 5), daily(catch_up), None, true);
    assert_eq!(decision(all()), new_terms(at(5) + OWED_WAIT, Some(Promotion::Backlog)));
    assert_eq!(decision(CatchUp::Latest), new_terms(at(20 * 60), Some(Promotion::Late)));
    assert_eq!(decision(CatchUp::None), Decision::Drop(DropCause::Unclaimed));
}

#[test]
fn a_late_claim_does_not_move_the_deadline() {
    for kind in [TriggerKind::Schedule, TriggerKind::Manual] {
        let decision = |now| decided(&WaitFacts { kind, ..requeued(3, now) }, daily(CatchUp::None));
        assert_eq!(decision(4), Decision::Start);
        assert_eq!(decision(6), new_terms(at(5), None));
    }
    let splayed = Job { start_delay: 3 * MINUTE, ..daily(CatchUp::None) };
    assert_eq!(decided(&requeued(3, 6), splayed), Decision::Start);
}

#[test]
fn without_a_host_a_run_catches_up_unless_one_holder_was_there_throughout() {
    let (run, late) = (queued(10), new_terms(at(20 * 60), Some(Promotion::Late)));
    assert_eq!(at_end(&run, daily(CatchUp::Latest), Some(-1), false), Decision::Drop(DropCause::WaitTimedOut));
    assert_eq!(at_end(&run, daily(CatchUp::Latest), Some(7), false), late);
    assert_eq!(at_end(&run, daily(all()), None, false), new_terms(at(10) + OWED_WAIT, Some(Promotion::Backlog)));
    assert_eq!(at_end(&queued(60), daily(CatchUp::Latest), None, true), late, "no daemon was there at the deadline");
    assert_eq!(at_end(&queued(60), daily(CatchUp::None), None, true), Decision::Drop(DropCause::Unclaimed));
    assert_eq!(at_end(&queued(21 * 60), daily(CatchUp::Latest), None, true), Decision::Drop(DropCause::TooOld));
    assert_eq!(at_end(&queued(25 * 60), daily(CatchUp::Latest), None, true), Decision::Drop(DropCause::Superseded));
}

#[test]
fn a_downstream_run_without_wait_for_is_missed_behind_its_holder() {
    let run = WaitFacts { kind: TriggerKind::After, lock_wait: None, ..queued(10) };
    assert_eq!(at_end(&run, daily(CatchUp::Latest), Some(0), true), Decision::Drop(DropCause::BlockedAtDeadline));
}

#[test]
fn a_run_that_only_a_backfill_blocks_becomes_owed() {
    let blocker = Some(Blocker { since: Some(at(8)), backfill_until: Some(at(70)) });
    let decision = decide(&queued(10), None, Some(AtDeadline::with_host(blocker)));
    assert_eq!(decision, new_terms(at(10) + OWED_WAIT, Some(Promotion::BehindBackfill(at(70)))));
}

#[test]
fn a_pause_closes_everything_but_retries_and_overrides_even_if_it_has_ended() {
    let pauses = vec![PauseSpan { holds_from: None, ..window(2, 3) }];
    for kind in [TriggerKind::CatchUp, TriggerKind::Manual, TriggerKind::Rerun, TriggerKind::After] {
        let run = WaitFacts { pauses: pauses.clone(), ..owed(kind, 5) };
        assert_eq!(decide(&run, None, None), Decision::Drop(DropCause::Paused));
        assert_eq!(decide(&WaitFacts { overrides_pause: true, ..run.clone() }, None, None), Decision::Start);
        assert_eq!(decide(&WaitFacts { due_at: at(3), ..run }, None, None), Decision::Start);
    }
    assert_eq!(decide(&WaitFacts { pauses, ..owed(TriggerKind::Retry, 5) }, None, None), Decision::Start);
}

#[test]
fn a_window_holds_owed_work_and_closes_a_trigger() {
    let (pauses, cause) = (vec![window(2, 30)], HoldCause::Pause(Some(at(30))));
    let trigger = WaitFacts { pauses: pauses.clone(), ..queued(5) };
    assert_eq!(decide(&trigger, None, None), Decision::Drop(DropCause::Paused));
    let rerun = WaitFacts { pauses, ..owed(TriggerKind::Rerun, 5) };
    assert_eq!(decide(&rerun, None, None), Decision::Hold(cause, Some(Terms { is_held: true, ..Terms::default() })));
    let held = WaitFacts { is_held: true, ..rerun };
    assert_eq!(decide(&held, None, None), Decision::Hold(cause, None));
    let job = Job { on_crash: OnCrash::Rerun { max: 1 }, ..daily(CatchUp::Latest) };
    let released = decided(&WaitFacts { now: at(30), ..held }, job);
    assert_eq!(released, Decision::Hold(HoldCause::NewTerms, Some(Terms::default())));
}

#[test]
fn a_window_holds_only_a_chain_that_began_before_it() {
    let run = WaitFacts { kind: TriggerKind::After, due_at: at(4), pauses: vec![window(2, 30)], ..queued(5) };
    let terms = Terms { until: Some(at(5) + OWED_WAIT), is_held: true, promotion: Some(Promotion::Owed) };
    assert_eq!(decide(&run, None, None), Decision::Hold(HoldCause::Pause(Some(at(30))), Some(terms)));
    let unattended = WaitFacts { now: at(40), ..run.clone() };
    assert_eq!(decide(&unattended, None, None), new_terms(at(40) + OWED_WAIT, Some(Promotion::Owed)));
    assert_eq!(decide(&WaitFacts { chain_began_at: at(2), ..run }, None, None), Decision::Drop(DropCause::Paused));
}

#[test]
fn a_window_after_the_deadline_does_not_excuse_a_run() {
    let run = WaitFacts { pauses: vec![window(20, 30)], ..queued(60) };
    let late = new_terms(at(20 * 60 + 10), Some(Promotion::Late));
    assert_eq!(at_end(&run, daily(CatchUp::Latest), None, true), late);
}

#[test]
fn held_time_does_not_count_toward_the_week_of_an_owed_run() {
    let run = WaitFacts { pauses: vec![window(2, 62)], ..owed(TriggerKind::Manual, 7 * 24 * 60) };
    assert_eq!(at_end(&run, daily(all()), None, true), new_terms(run.now + 60 * MINUTE, None));
    let run = WaitFacts { now: run.now + 60 * MINUTE, wait_until: run.now + 60 * MINUTE, ..run };
    assert_eq!(at_end(&run, daily(all()), None, true), Decision::Drop(DropCause::Unclaimed));
}

#[test]
fn a_blackout_holds_what_nobody_has_asked_for() {
    let in_blackout = |catch_up| {
        let job = Job { on_crash: OnCrash::Rerun { max: 1 }, ..daily(catch_up) };
        Job { schedule: job.schedule.clone().with_blackouts(vec![Blackout::between(at(2), at(30))]).unwrap(), ..job }
    };
    for kind in [TriggerKind::CatchUp, TriggerKind::Rerun, TriggerKind::Retry, TriggerKind::Schedule] {
        let held = Decision::Hold(HoldCause::Blackout(at(30)), Some(Terms { is_held: true, ..Terms::default() }));
        assert_eq!(decided(&owed(kind, 5), in_blackout(all())), held);
    }
    assert_eq!(decided(&owed(TriggerKind::Manual, 5), in_blackout(all())), Decision::Start);
    for (requested, starts) in [(1, false), (3, true)] {
        let mut retry = owed(TriggerKind::Retry, 5);
        retry.trigger =
            Trigger { scheduled_at: at(requested), origin: Origin::from_column("a request"), ..retry.trigger };
        assert_eq!(decided(&retry, in_blackout(all())) == Decision::Start, starts);
    }
    assert_eq!(decided(&queued(5), in_blackout(CatchUp::None)), Decision::Drop(DropCause::Blackout));
    let late = WaitFacts { kind: TriggerKind::CatchUp, is_held: true, ..queued(30) };
    assert_eq!(decided(&late, in_blackout(CatchUp::Latest)), new_terms(at(20 * 60 + 28), None));
    let next_is_due = WaitFacts { now: at(24 * 60), ..late };
    assert_eq!(decided(&next_is_due, in_blackout(CatchUp::Latest)), Decision::Drop(DropCause::Superseded));
}

#[test]
fn an_edit_of_the_schedule_drops_nothing() {
    assert_eq!(decided(&queued(5), job("0 30 12 * * *")), Decision::Start);
}

#[test]
fn a_host_that_has_not_reloaded_leaves_the_times_of_a_new_schedule_to_others() {
    let job = Arc::new(job("0 30 12 * * *"));
    let older = Definition { loaded_at: at(-1), ..definition(&job) };
    assert_eq!(decide(&queued(5), Some(older), None), Decision::Hold(HoldCause::Definition, None));
}

#[test]
fn an_edit_that_rules_a_run_out_drops_it_once_all_hosts_agree() {
    let mut copy = queued(5);
    copy.trigger.target = Target::of_host(&HostName::new("a").unwrap());
    let job = Arc::new(daily(CatchUp::Latest));
    for run in [copy, owed(TriggerKind::Rerun, 5)] {
        assert_eq!(decide(&run, Some(definition(&job)), None), Decision::Drop(DropCause::Edited));
        let loaded_earlier = Definition { loaded_at: at(-1), ..definition(&job) };
        for definition in [loaded_earlier, Definition { is_agreed: false, ..definition(&job) }] {
            assert_eq!(decide(&run, Some(definition), None), Decision::Hold(HoldCause::Definition, None));
        }
    }
}

#[test]
fn a_host_with_its_own_trigger_leaves_a_shared_retry_to_others_for_a_limited_time() {
    let mut job = job("0 * * * * *");
    job.placement.run_on = RunOn::Every;
    let job = Arc::new(job);
    let definition = Some(Definition { loaded_at: at(-1), ..definition(&job) });
    assert_eq!(decide(&owed(TriggerKind::Retry, 0), definition, None), Decision::Hold(HoldCause::Definition, None));
    assert_eq!(decide(&owed(TriggerKind::Retry, 120), definition, None), Decision::Start);
}

#[test]
fn on_time_triggers_of_a_backlog_owe_no_more_downstream_runs_than_it_has() {
    let job = Arc::new(daily(CatchUp::Latest));
    let definition = Some(Definition { upstream_backlog: 3, ..definition(&job) });
    let run = |on_time_runs_ahead| WaitFacts { on_time_runs_ahead, ..owed(TriggerKind::After, 5) };
    assert_eq!(decide(&run(Some(3)), definition, None), Decision::Drop(DropCause::TooMany));
    assert_eq!([None, Some(2)].map(|ahead| decide(&run(ahead), definition, None)), [Decision::Start; 2]);
}

#[test]
fn a_full_backlog_takes_no_further_trigger() {
    let (full, too_many) =
        (|now| WaitFacts { is_backlog_full: true, ..queued(now) }, Decision::Drop(DropCause::TooMany));
    assert_eq!(at_end(&full(10), daily(all()), None, false), too_many);
    let schedule = daily(all()).schedule.with_blackouts(vec![Blackout::between(at(2), at(30))]).unwrap();
    assert_eq!(decided(&full(5), Job { schedule, ..daily(all()) }), too_many);
}

#[test]
fn the_run_of_a_removed_job_is_excused_only_if_the_job_stays_away() {
    let without_job = |run: &WaitFacts, how| {
        decide(run, None, Some(AtDeadline { switched_off: Some(how), ..AtDeadline::with_host(None) }))
    };
    assert_eq!(without_job(&queued(10), SwitchedOff::Disabled), Decision::Drop(DropCause::Disabled));
    let terms = Terms { until: Some(at(70)), is_held: true, promotion: None };
    assert_eq!(without_job(&queued(10), SwitchedOff::Removed), Decision::Hold(HoldCause::Definition, Some(terms)));

    let held = |now| WaitFacts { is_held: true, wait_until: at(70), queues: Vec::new(), ..queued(now) };
    assert_eq!(without_job(&held(70), SwitchedOff::Removed), Decision::Drop(DropCause::Disabled));
    assert_eq!(decided(&held(20), daily(CatchUp::Latest)), new_terms(at(20 * 60), Some(Promotion::Late)));
    for kind in [TriggerKind::Manual, TriggerKind::After] {
        let run = WaitFacts { kind, ..held(20) };
        assert_eq!(decided(&run, daily(CatchUp::Latest)), Decision::Drop(DropCause::Unclaimed));
    }
}

#[test]
fn the_start_deadline_counts_from_the_end_of_an_expected_drain() {
    let run = WaitFacts { kind: TriggerKind::After, queues: Vec::new(), ..queued(10) };
    let drained_until =
        |end| decide(&run, None, Some(AtDeadline { drained_until: Some(at(end)), ..AtDeadline::with_host(None) }));
    assert_eq!(drained_until(10), new_terms(at(15), None));
    assert_eq!(drained_until(8), new_terms(at(13), None));
    assert_eq!(drained_until(5), Decision::Drop(DropCause::Unclaimed));
}

#[test]
fn a_declined_trigger_waits_for_an_unavailable_host_until_its_deadline_or_the_next_trigger() {
    let (daily, minutely) = (daily(CatchUp::Latest), job("0 * * * * *"));
    let cause = |seconds, job, remaining| {
        let run = WaitFacts { now: at(0) + TimeDelta::seconds(seconds), ..owed(TriggerKind::Retry, 0) };
        after_decline(&run, Some(job), remaining)
    };
    assert_eq!(cause(0, &daily, RemainingHosts::None), Some(DropCause::Declined));
    assert_eq!(cause(3_600, &minutely, RemainingHosts::Available), None);
    for (job, last_second) in [(&daily, 299), (&minutely, 56)] {
        assert_eq!(cause(last_second, job, RemainingHosts::Unavailable), None);
        assert_eq!(cause(last_second + 1, job, RemainingHosts::Unavailable), Some(DropCause::NoHost));
    }
}
