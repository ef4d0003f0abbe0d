//! Tests that a violation of each rule is detected.

use chrono::TimeDelta;

use super::*;
use crate::trigger::{Origin, RangeKind, RunId, Target, TriggerKind};

const JOB: &str = "short";

fn at(seconds: i64) -> DateTime<Utc> {
    DateTime::UNIX_EPOCH + TimeDelta::seconds(seconds)
}

/// A job that is scheduled every second. It starts with three successful runs.
struct Case {
    evidence: Evidence,
    ledger: Vec<String>,
}

impl Case {
    fn new() -> Self {
        let mut case = Self { evidence: Evidence::default(), ledger: Vec::new() };
        case.evidence.to = at(3);
        case.evidence.due = BTreeMap::from([(JOB, (1, (0..3).map(at).collect()))]);
        for second in 0..3 {
            let run = case.run(second, RunState::Succeeded);
            case.mark("start", second, run);
            case.mark("end", second, run);
        }
        case
    }

    fn run(&mut self, second: i64, state: RunState) -> RunId {
        let (run, token) = (RunId::generate(), FencingToken::new(second + 1));
        self.evidence.runs.push(RunRow {
            run,
            job: JOB.to_owned(),
            scheduled_at: at(second),
            target: Target::fleet(),
            origin: Origin::schedule(),
            attempt: 1,
            kind: TriggerKind::Schedule,
            state,
            host: Some("a".to_owned()),
            resource: format!("job:{JOB}"),
            token: Some(token),
            claimed_at: Some(at(second)),
            started_at: Some(at(second)),
            finished_at: Some(at(second)),
            wait_until: None,
            not_before: None,
            exit_code: None,
            signal: None,
            reason: None,
            blocked_by: None,
            output_tail: None,
            cpu: None,
            memory_peak_kib: None,
        });
        run
    }

    fn mark(&mut self, mark: &str, second: i64, run: RunId) {
        let token = second + 1;
        self.ledger.push(format!("{mark}\tjob:{JOB}\t{token}\t{JOB}\t{}\t1\t{run}\ta\t1.00\t7\t\n", at(second)));
    }

    /// Adds a host that dies while holding the lock, and a takeover `after` milliseconds later.
    fn takeover(&mut self, after: i64) {
        let died = at(10);
        let holder = |token: i64, claimed_at, state| LockUse {
            run: RunId::generate(),
            job: JOB.to_owned(),
            scheduled_at: claimed_at,
            resource: format!("job:{JOB}"),
            token: Some(FencingToken::new(token)),
            host: Some("a".to_owned()),
            state,
            created_at: claimed_at,
            claimed_at: Some(claimed_at),
            finished_at: Some(died + TimeDelta::seconds(20)),
            expired_at: None,
            reason: None,
            taken_from: None,
            held: None,
        };
        let taken = died + TimeDelta::milliseconds(after);
        self.evidence.uses = vec![holder(7, at(9), RunState::Lost), holder(8, taken, RunState::Succeeded)];
        let death = Disturbance { host: Some("a".to_owned()), is_death: true, from: died, to: at(12) };
        self.evidence.disturbances.push(death);
    }

    fn violated_rules(mut self) -> Vec<Rule> {
        self.evidence.entries = self.ledger.concat().parse().expect("a ledger");
        let mut rules: Vec<_> = self.evidence.check().violations.into_iter().map(|violation| violation.rule).collect();
        rules.dedup();
        rules
    }
}

#[test]
fn valid_history_has_no_violations() {
    assert_eq!(Case::new().violated_rules(), []);
    let mut case = Case::new();
    case.takeover(4_000);
    assert_eq!(case.violated_rules(), []);
}

#[test]
fn at_least_once_run_stopped_by_a_shutdown_must_be_rerun() {
    let drained = |attempts: u32| {
        let mut case = Case::new();
        case.evidence.due.insert(AT_LEAST_ONCE, (1, vec![at(0)]));
        for attempt in 1..=attempts {
            case.run(0, if attempt == 1 { RunState::Cancelled } else { RunState::Lost });
            let run = case.evidence.runs.last_mut().expect("it was just added");
            (run.job, run.attempt) = (AT_LEAST_ONCE.to_owned(), attempt);
            run.reason = (attempt == 1).then(|| "drained".to_owned());
        }
        case.violated_rules()
    };
    assert_eq!((drained(1), drained(2)), (vec![Rule::NothingLost], vec![]));
}

#[test]
fn detects_overlapping_runs() {
    let mut case = Case::new();
    let first = case.evidence.runs[0].run;
    case.mark("beat", 0, first);
    assert_eq!(case.violated_rules(), [Rule::NoOverlap]);
}

#[test]
fn detects_a_decreasing_token() {
    let mut case = Case::new();
    case.ledger.swap(0, 2);
    case.ledger.swap(1, 3);
    assert_eq!(case.violated_rules(), [Rule::TokensRise]);
}

#[test]
fn detects_a_duplicate_start() {
    let mut case = Case::new();
    let last = case.evidence.runs[2].run;
    case.mark("start", 2, last);
    assert_eq!(case.violated_rules(), [Rule::StartedOnce]);
}

#[test]
fn detects_a_trigger_without_a_run_or_missed_range() {
    let without_second = || {
        let mut case = Case::new();
        case.evidence.runs.remove(1);
        case.ledger.drain(2..4);
        case
    };
    assert_eq!(without_second().violated_rules(), [Rule::NothingLost]);
    let mut case = without_second();
    case.evidence.missed.push(MissedRow {
        job: JOB.to_owned(),
        target: Target::fleet(),
        kind: RangeKind::Missed,
        from: at(1),
        to: at(1),
        count: 1,
        reason: "too_old".to_owned(),
        recorded_at: at(2),
    });
    assert_eq!(case.violated_rules(), []);
}

#[test]
fn detects_history_that_contradicts_the_ledger() {
    let mut case = Case::new();
    case.ledger.remove(5);
    assert_eq!(case.violated_rules(), [Rule::RowsAreTrue], "the job did not complete");
    for state in [RunState::Failed, RunState::Skipped] {
        let mut case = Case::new();
        case.evidence.runs[1].state = state;
        assert_eq!(case.violated_rules(), [Rule::RowsAreTrue], "{state}");
    }
    let mut case = Case::new();
    case.mark("start", 3, RunId::generate());
    assert_eq!(case.violated_rules(), [Rule::RowsAreTrue], "the run is missing from the history");
}

#[test]
fn detects_early_and_late_takeovers_unless_another_fault_overlaps() {
    for (after, rule) in [(2_000, Rule::NotTooEarly), (7_000, Rule::NotTooLate)] {
        let mut case = Case::new();
        case.takeover(after);
        assert_eq!(case.violated_rules(), [rule]);
        let mut case = Case::new();
        case.takeover(after);
        case.evidence.disturbances.push(Disturbance { host: None, is_death: false, from: at(11), to: at(13) });
        assert_eq!(case.violated_rules(), []);
    }
}

#[test]
fn slow_claims_excuse_a_late_takeover_but_not_an_early_one() {
    for (after, second, delay, kind, expected) in [
        (7_000, 11, 1_700, TriggerKind::Schedule, vec![]),
        (7_000, 11, 1_500, TriggerKind::Schedule, vec![Rule::NotTooLate]),
        (7_000, 11, 1_700, TriggerKind::CatchUp, vec![Rule::NotTooLate]),
        (2_000, 11, 1_700, TriggerKind::Schedule, vec![Rule::NotTooEarly]),
        // The takeover was already late when this claim was due.
        (20_000, 25, 1_700, TriggerKind::Schedule, vec![Rule::NotTooLate]),
    ] {
        let mut case = Case::new();
        case.takeover(after);
        let run = case.run(second, RunState::Skipped);
        case.evidence.runs[3].kind = kind;
        let (scheduled_at, created_at) = (at(second), at(second) + TimeDelta::milliseconds(delay));
        let blocked = LockUse { run, scheduled_at, created_at, token: None, ..case.evidence.uses[1].clone() };
        case.evidence.uses.push(blocked);
        assert_eq!(case.violated_rules(), expected, "taken after {after} ms, {kind:?} claimed after {delay} ms");
    }
}

#[test]
fn a_grant_has_ended_once_all_its_attempts_have_a_result() {
    let mut case = Case::new();
    case.takeover(4_000);
    let first =
        LockUse { token: Some(FencingToken::new(99)), state: RunState::Failed, ..case.evidence.uses[0].clone() };
    let mut has_ended = |attempts: &[LockUse]| {
        case.evidence.uses = attempts.to_vec();
        case.evidence.has_ended(FencingToken::new(99))
    };
    assert!(!has_ended(&[]), "the holder is unknown");
    assert!(has_ended(std::slice::from_ref(&first)));
    assert!(!has_ended(&[LockUse { state: RunState::Claimed, ..first.clone() }, first]), "a retry keeps the lock");
}

#[test]
fn detects_open_runs_and_held_locks_at_the_end() {
    let mut case = Case::new();
    case.evidence.runs[2].state = RunState::Running;
    assert_eq!(case.violated_rules(), [Rule::AllIsClosed]);
    let mut case = Case::new();
    case.evidence.held.push("job:short".to_owned());
    assert_eq!(case.violated_rules(), [Rule::AllIsClosed]);
}

#[test]
fn the_ttl_counts_from_the_last_renewal_before_a_death() {
    // The host dies at second 10 and the TTL is four seconds.
    for (renewed, after, expected) in
        [(7, 1_000, vec![]), (7, 999, vec![Rule::NotTooEarly]), (10, 2_000, vec![Rule::NotTooEarly])]
    {
        let mut case = Case::new();
        case.takeover(after);
        case.evidence.renewals.insert(FencingToken::new(7), at(renewed));
        assert_eq!(case.violated_rules(), expected, "renewed at {renewed} s, taken {after} ms after the death");
    }
}

/// Checks a ledger of the counted lock. Each line is `MARK JOB SLOT TOKEN`, and optionally what the job was told.
fn slot_violations(lines: &[&str]) -> Vec<(Rule, String)> {
    let line = |line: &&str| {
        let words: Vec<_> = line.split(' ').collect();
        let [mark, job, slot, token, ref told @ ..] = words[..] else { panic!("{line}") };
        let lock = if slot == "1" { "counted".to_owned() } else { format!("counted#slot{slot}") };
        let told = told.first().unwrap_or(&slot);
        format!("{mark}\t{lock}\t{token}\t{job}\tat-{token}\t1\t{job}{token}\ta\t1.00\t7\t{told}\t\n")
    };
    let entries = lines.iter().map(line).collect::<String>().parse().expect("a ledger");
    let mut verdict = Verdict::default();
    Evidence { entries, ..Evidence::default() }.check_locks(&mut verdict);
    verdict.violations.into_iter().map(|violation| (violation.rule, violation.what)).collect()
}

#[test]
fn runs_in_different_slots_may_overlap_and_start_in_any_token_order() {
    let lines = ["start b 2 2", "start a 1 1", "end b 2 2", "start c 2 3", "end a 1 1", "end c 2 3"];
    assert_eq!(slot_violations(&lines), []);
    assert_eq!(slot_violations(&["start a 1 1 ", "end a 1 1 ", "start b 1 2 "]), [], "without a slot number");
}

#[test]
fn detects_each_violation_of_a_counted_lock() {
    let cases: [(&[&str], _, _); 7] = [
        (&["start a 1 1", "start b 2 2", "start c 2 3", "end a 1 1", "end b 2 2"], Rule::NoOverlap, "all 2 slots"),
        (&["start a 2 1", "start b 2 2", "beat a 2 1"], Rule::NoOverlap, "was still alive"),
        (&["start a 1 1", "start a 2 2", "beat a 1 1"], Rule::NoOverlap, "of the same job"),
        (&["start a 3 1"], Rule::NoOverlap, "allows only 2"),
        (&["start a 2 1 1"], Rule::NoOverlap, "told that it had slot 1"),
        (&["start a 1 1 2"], Rule::NoOverlap, "told that it had slot 2"),
        (&["start a 2 5", "end a 2 5", "start b 2 4"], Rule::TokensRise, "higher fencing token"),
    ];
    for (lines, rule, text) in cases {
        let found = slot_violations(lines);
        assert!(found.iter().any(|(broken, what)| *broken == rule && what.contains(text)), "{lines:?}: {found:?}");
    }
}

#[test]
fn a_slot_may_be_taken_over_late_but_not_early() {
    for (after, expected) in [(2_000, vec![Rule::NotTooEarly]), (7_000, vec![])] {
        let mut case = Case::new();
        case.takeover(after);
        case.evidence.uses.iter_mut().for_each(|row| row.resource = "counted#slot2".to_owned());
        assert_eq!(case.violated_rules(), expected);
    }
}
