//! Tests of the forecast. `tests/simulation/forecast.rs` also compares it with real daemons.

use std::collections::BTreeSet;

use chrono::TimeDelta;

use super::*;
use crate::contention::forecast::{
    ExpectedRun, Forecast, MAX_PERIOD, Outcome, Pace, Question, Refused, forecast, summarize,
};
use crate::job::Tz;

/// Times are given as `HH:MM` on the first day.
fn at(time: &str) -> DateTime<Utc> {
    format!("2027-03-01T{time}:00Z").parse().unwrap()
}

fn minutes(count: u64) -> Duration {
    Duration::from_secs(60 * count)
}

struct Case {
    jobs: Vec<std::sync::Arc<Job>>,
    situation: Situation,
}

/// Each job is its name, its keys and its duration in minutes. It is 01:00, and there are three hosts.
fn case(slots: u32, jobs: &[(&str, &str, u64)]) -> Case {
    let table = |(name, keys, _): &(&str, &str, u64)| {
        format!("[jobs.{name}]\ncommand = ['true']\n{}\n", keys.replace("; ", "\n"))
    };
    let tables: String = jobs.iter().map(table).collect();
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("cronlatch.toml");
    std::fs::write(&path, format!("[database]\nurl = 'sqlite:///unused'\n[locks.db]\nslots = {slots}\n{tables}"))
        .unwrap();
    let loaded = crate::config::load(&path);
    assert_eq!(loaded.problems, []);
    let host = |name| ForecastHost { name: HostName::new(name).unwrap(), labels: Some(BTreeSet::new()) };
    let durations =
        jobs.iter().filter(|job| job.2 > 0).map(|job| (job.0.to_owned(), Durations::of(vec![minutes(job.2)]).unwrap()));
    let (hosts, durations) = (["a", "b", "c"].map(host).into(), durations.collect());
    Case {
        jobs: loaded.jobs.to_vec(),
        situation: Situation { now: at("01:00"), hosts, durations, ..Situation::default() },
    }
}

impl Case {
    /// Also checks that a summary has the same counts and suggestions as the list.
    fn ask(&self, period: Duration, jobs: &[&str]) -> Result<Forecast, Refused> {
        let names: Vec<_> = jobs.iter().map(|name| JobName::new(*name).unwrap()).collect();
        let question = Question { period, jobs: &names, pace: Pace::Typical, with_advice: true };
        let jobs = Vec::from_iter(self.jobs.iter().map(AsRef::as_ref));
        let (listed, summary) =
            (forecast(&jobs, &self.situation, question)?, summarize(&jobs, &self.situation, question)?);
        assert_eq!((&summary.tally, &summary.slow_tally), (&listed.tally, &listed.slow_tally));
        assert_eq!((&summary.shifts, &summary.durations), (&listed.shifts, &listed.durations));
        Ok(listed)
    }

    fn summary(&self, period: Duration) -> Result<Forecast, Refused> {
        let question = Question { period, jobs: &[], pace: Pace::Typical, with_advice: true };
        summarize(&Vec::from_iter(self.jobs.iter().map(AsRef::as_ref)), &self.situation, question)
    }

    fn day(&self) -> Forecast {
        self.ask(minutes(23 * 60), &[]).unwrap()
    }

    fn shifts(&self) -> Vec<(String, i64)> {
        self.day().shifts.iter().map(|shift| (shift.job.to_string(), shift.by.num_minutes())).collect()
    }

    fn open(&mut self, name: &str, scheduled_at: &str, progress: Progress) {
        self.situation.open.push(OpenWork {
            name: name.to_owned(),
            host: None,
            scheduled_at: at(scheduled_at),
            progress,
            kind: TriggerKind::Manual,
            ignores_pauses: false,
        });
    }
}

fn lines(runs: &[ExpectedRun]) -> Vec<String> {
    let line = |run: &ExpectedRun| {
        let outcome = match run.outcome {
            Outcome::Runs { from, to, .. } => format!("{}-{}", from.format("%H:%M"), to.format("%H:%M")),
            Outcome::Dropped { at, reason, .. } => format!("{reason} {}", at.format("%H:%M")),
        };
        let blocker = run.blocker.as_ref().filter(|_| run.is_clash()).map(|it| format!(" by {}", it.subject));
        format!("{} {outcome}{}", run.subject, blocker.unwrap_or_default())
    };
    runs.iter().map(line).collect()
}

const BACKUP: (&str, &str, u64) = ("backup", "schedule = '0 2 * * *'; lock = 'db'", 40);
const REPORT: (&str, &str, u64) = ("report", "schedule = '30 2 * * *'; lock = 'db'", 5);

#[test]
fn overlap_decides_what_a_blocked_trigger_does() {
    for (keys, expected) in [
        ("", "report lock_held 02:30 by backup"),
        ("overlap = 'replace'", "report lock_held 02:30 by backup"),
        ("overlap = 'wait'", "report wait_timed_out 02:35 by backup"),
        ("overlap = 'wait'; wait_for = '1h'", "report 02:40-02:45 by backup"),
    ] {
        let forecast = case(1, &[BACKUP, ("report", &format!("{}; {keys}", REPORT.1), 5)]).day();
        assert_eq!(lines(&forecast.runs), ["backup 02:00-02:40", expected]);
    }
    assert_eq!(lines(&case(2, &[BACKUP, REPORT]).day().runs), ["backup 02:00-02:40", "report 02:30-02:35"]);
}

#[test]
fn a_wait_that_times_out_names_the_last_holder_and_a_served_one_the_first() {
    let vacuum = ("vacuum", "schedule = '10 2 * * *'; lock = 'db'; overlap = 'wait'; wait_for = '1h'", 20);
    for (wait_for, expected) in
        [("15m", "report wait_timed_out 02:45 by vacuum"), ("1h", "report 03:00-03:05 by backup")]
    {
        let keys = format!("{}; overlap = 'wait'; wait_for = '{wait_for}'", REPORT.1);
        let forecast = case(1, &[BACKUP, vacuum, ("report", &keys, 5)]).day();
        assert_eq!(lines(&forecast.runs), ["backup 02:00-02:40", "vacuum 02:40-03:00 by backup", expected]);
    }
}

#[test]
fn a_job_never_overlaps_with_itself() {
    let runs = |keys: &str| {
        lines(&case(3, &[("j", &format!("schedule = '0,10,20 2 * * *'; lock = 'db'; {keys}"), 25)]).day().runs)
    };
    assert_eq!(
        runs("overlap = 'wait'; wait_for = '1h'"),
        ["j 02:00-02:25", "j 02:25-02:50 by j", "j already_waiting 02:20 by j"]
    );
    assert_eq!(runs("overlap = 'replace'"), ["j 02:00-02:10", "j 02:10-02:20", "j 02:20-02:45"]);
}

#[test]
fn all_hosts_back_up_two_at_a_time_and_one_prunes_alone() {
    let waits = "lock = 'db'; overlap = 'wait'; wait_for = '2h'";
    let jobs = [
        ("backup", &*format!("schedule = '0 2 * * *'; run_on = 'every'; lock_scope = 'cluster'; {waits}"), 10),
        ("prune", &format!("schedule = '5 2 * * *'; lock_mode = 'exclusive'; {waits}"), 5),
        ("report", &format!("schedule = '15 2 * * *'; {waits}"), 1),
    ];
    let expected = [
        "backup on a 02:00-02:10",
        "backup on b 02:00-02:10",
        "backup on c 02:10-02:20 by backup on a",
        "prune 02:20-02:25 by backup on a",
        "report 02:25-02:26 by prune",
    ];
    assert_eq!(lines(&case(2, &jobs).day().runs), expected);
}

#[test]
fn a_chain_follows_successes_only() {
    let chain = |keys: &str| {
        let jobs = [
            ("a", &*format!("schedule = '0 2 * * *'; {keys}"), 10),
            ("b", "schedule = '0 2 * * *'", 20),
            ("c", "after = ['a', 'b']", 1),
        ];
        lines(&case(1, &jobs).day().runs)
    };
    assert_eq!(chain(""), ["a 02:00-02:10", "b 02:00-02:20", "c 02:20-02:21"]);
    assert_eq!(chain("timeout = '5m'"), ["a 02:00-02:05", "b 02:00-02:20"]);
    let blocked = case(1, &[BACKUP, ("a", "schedule = '0 2 * * *'", 10), ("c", "after = 'a'; lock = 'db'", 1)]);
    assert_eq!(lines(&blocked.day().runs)[2], "c start_deadline 02:15 by backup");
    assert_eq!(blocked.shifts(), [("a".to_owned(), -12)]);
}

#[test]
fn a_planned_pause_ends_a_wait() {
    let mut case = case(1, &[BACKUP, ("j", "schedule = '30 2 * * *'; lock = 'db'; overlap = 'wait'", 5)]);
    case.situation.planned_pauses.insert("j".to_owned(), vec![at("02:35")..at("03:00")]);
    let forecast = case.day();
    assert_eq!(lines(&forecast.runs)[1], "j paused 02:35 by backup");
    let summary = wording::describe_clashes(&forecast.tally, Tz::UTC);
    assert!(summary[0].starts_with("j waits into a pause and does not run once because of backup"), "{summary:?}");
    assert!(!forecast.loses_runs());
}

#[test]
fn a_planned_pause_starts_none_of_the_waiters_that_it_ends() {
    let waits =
        |minute, mode| format!("schedule = '{minute} 2 * * *'; lock = 'db'; overlap = 'wait'; lock_mode = '{mode}'");
    let mut case = case(2, &[BACKUP, ("alone", &waits(30, "exclusive"), 5), ("behind", &waits(31, "shared"), 5)]);
    for job in ["alone", "behind"] {
        case.situation.planned_pauses.insert(job.to_owned(), vec![at("02:35")..at("03:00")]);
    }
    assert_eq!(lines(&case.day().runs)[1..], ["alone paused 02:35 by backup", "behind paused 02:35 by alone"]);
}

#[test]
fn a_planned_pause_holds_an_owed_run_unless_it_is_exempt() {
    for (from, ignores_pauses, expected) in [
        ("02:30", false, "j 03:00-03:05"),
        ("02:35", false, "j 03:00-03:05"),
        ("04:00", false, "j 04:00-04:05"),
        ("02:30", true, "j 02:40-02:45 by backup"),
        ("02:50", true, "j 02:50-02:55"),
    ] {
        let mut case = case(1, &[BACKUP, ("j", "schedule = []; lock = 'db'", 5)]);
        case.situation.planned_pauses.insert("j".to_owned(), vec![at("02:35")..at("03:00")]);
        let (from, until) = (at(from), at("23:00"));
        case.open("j", "00:30", Progress::Waiting { since: from, from, until, is_owed: true, is_backlog: false });
        case.situation.open[0].ignores_pauses = ignores_pauses;
        assert_eq!(lines(&case.day().runs)[1], expected);
    }
}

#[test]
fn a_window_holds_the_rest_of_a_chain_that_began_before_it() {
    for (window, expected) in [
        (at("02:10")..at("04:00"), &["upload 04:00-04:05"][..]),
        (at("01:50")..at("04:00"), &[]),
        (at("02:10")..DateTime::<Utc>::MAX_UTC, &[]),
    ] {
        let mut case = case(1, &[BACKUP, ("upload", "after = 'backup'", 5)]);
        case.situation.planned_pauses.insert("upload".to_owned(), vec![window]);
        assert_eq!(lines(&case.day().runs)[1..], *expected);
    }
}

#[test]
fn catch_up_decides_on_a_trigger_that_waits_into_a_blackout() {
    for (catch_up, end, expected) in [
        ("none", "03:00", ["j blackout 02:35 by backup", "j 04:30-04:35"]),
        ("latest", "03:00", ["j 03:00-03:05", "j 04:30-04:35"]),
        ("latest", "04:30", ["j superseded 04:30", "j 04:30-04:35"]),
        ("all", "04:30", ["j 04:30-04:35", "j 04:35-04:40 by j"]),
    ] {
        let keys = format!(
            "schedule = '30 2,4 * * *'; lock = 'db'; overlap = 'wait'; wait_for = '1h'; catch_up = '{catch_up}'; \
             blackouts = [{{ from = '2027-03-01T02:35:00Z', until = '2027-03-01T{end}:00Z' }}]"
        );
        let forecast = case(1, &[BACKUP, ("j", &keys, 5)]).day();
        assert_eq!(lines(&forecast.runs)[1..], expected);
        assert!(!forecast.loses_runs());
    }
}

#[test]
fn a_waiting_retry_blocks_the_triggers_of_its_job() {
    for (keys, expected) in [
        ("", ["j lock_held 02:00 by j", "j 02:10-02:15"]),
        ("overlap = 'wait'; wait_for = '1h'", ["j 02:15-02:20 by j", "j 02:10-02:15"]),
        ("overlap = 'replace'", ["j 02:00-02:05", "j superseded 02:00"]),
    ] {
        let mut case = case(1, &[("j", &format!("schedule = '0 2 * * *'; {keys}"), 5)]);
        let (from, until) = (at("02:10"), at("23:00"));
        case.open("j", "00:30", Progress::Waiting { since: from, from, until, is_owed: true, is_backlog: false });
        case.situation.open[0].kind = TriggerKind::Retry;
        assert_eq!(lines(&case.day().runs), expected);
    }
}

#[test]
fn pauses_and_missing_hosts_remove_runs_and_are_named() {
    let mut case =
        case(1, &[BACKUP, REPORT, ("j", "schedule = '0 2,4 * * *'", 0), ("k", "every = '1h'; hosts = 'x'", 1)]);
    case.situation.pauses.extend([("backup".to_owned(), None), ("j".to_owned(), Some(at("04:00")))]);
    let forecast = case.day();
    assert_eq!(lines(&forecast.runs), ["report 02:30-02:35", "j 04:00-04:00"]);
    assert_eq!((forecast.paused.len(), forecast.without_host[0].as_str()), (2, "k"));
    assert!(forecast.loses_runs());
    assert_eq!(
        Vec::from_iter(forecast.durations.iter().map(|(job, it)| (job.as_str(), it.samples))),
        [("j", 0), ("report", 1)]
    );
}

#[test]
fn open_work_comes_first_and_suggests_no_shift() {
    let mut case =
        case(1, &[("backup", "schedule = []; lock = 'db'", 100), ("vacuum", "schedule = []; lock = 'db'", 5), REPORT]);
    let (lock, holder) = ("db".to_owned(), HolderKind::Run { is_backlog: false });
    case.open(
        "backup",
        "00:50",
        Progress::Holding { lock, since: at("00:50"), expires_at: at("01:02"), is_exclusive: false, holder },
    );
    case.open("vacuum", "00:55", Progress::Requested { at: at("01:10"), cause: Cause::Rerun });
    let expected = ["backup 00:50-02:30", "vacuum 02:30-02:35 by backup", "report lock_held 02:30 by backup"];
    assert_eq!(lines(&case.day().runs), expected);
    assert_eq!(case.shifts(), []);
}

#[test]
fn slow_runs_add_clashes_and_lengthen_the_shift() {
    let mut case = case(1, &[BACKUP, REPORT]);
    case.situation
        .durations
        .insert("backup".to_owned(), Durations::of([20, 20, 21, 22, 45].map(minutes).into()).unwrap());
    let forecast = case.day();
    assert_eq!(
        (forecast.counts(), lines(&forecast.slow_clashes)),
        ((2, 0, 0), vec!["report lock_held 02:30 by backup".to_owned()])
    );
    assert_eq!(case.shifts(), [("report".to_owned(), 16)]);
}

#[test]
fn the_shift_is_the_smallest_that_blocks_no_other_job() {
    assert_eq!(case(1, &[BACKUP, REPORT]).shifts(), [("report".to_owned(), 11)]);
    let later = ("later", "schedule = '42 2 * * *'; lock = 'db'", 60);
    assert_eq!(case(1, &[BACKUP, REPORT, later]).shifts(), [("backup".to_owned(), -11)]);
    let always = ("always", "every = '10m'; lock = 'db'", 9);
    assert_eq!(case(1, &[always, REPORT]).shifts(), []);
}

#[test]
fn a_shift_allows_for_a_job_just_after_the_period() {
    let mut case = case(1, &[BACKUP, REPORT, ("later", "schedule = '42 2 * * *'; lock = 'db'", 60)]);
    case.situation.now = at("02:35") - TimeDelta::hours(23);
    assert_eq!(case.shifts(), [("backup".to_owned(), -11)]);
}

#[test]
fn naming_a_job_plays_only_the_jobs_that_can_affect_it() {
    let case = case(1, &[BACKUP, REPORT, ("tick", "every = '1s'", 0)]);
    assert_eq!(case.ask(minutes(7 * 24 * 60), &[]).unwrap_err(), Refused::TooManyRuns);
    let forecast = case.ask(minutes(7 * 24 * 60), &["report"]).unwrap();
    assert_eq!(lines(&forecast.runs), ["report lock_held 02:30 by backup"; 7]);
    for period in [Duration::ZERO, MAX_PERIOD * 2, Duration::MAX] {
        assert_eq!(case.ask(period, &["report"]).unwrap_err(), Refused::Period);
    }
}

#[test]
fn a_race_shows_the_skip_that_it_can_cause_whatever_the_names_are() {
    for name in ["a", "z"] {
        let jobs = [(name, BACKUP.1, 1), ("m", &format!("{}; overlap = 'wait'", BACKUP.1), 1)];
        assert_eq!(lines(&case(1, &jobs).day().runs)[1], format!("{name} lock_held 02:00 by m"));
    }
}

#[test]
fn a_wait_in_progress_counts_from_its_beginning() {
    let mut case =
        case(1, &[("backup", "schedule = []; lock = 'db'", 30), ("vacuum", "schedule = []; lock = 'db'", 5)]);
    let (lock, holder, since) = ("db".to_owned(), HolderKind::Run { is_backlog: false }, at("00:40"));
    case.open(
        "backup",
        "00:40",
        Progress::Holding { lock, since, expires_at: at("01:02"), is_exclusive: false, holder },
    );
    let (since, from, until) = (at("00:45"), at("01:00"), at("02:00"));
    case.open("vacuum", "00:45", Progress::Waiting { since, from, until, is_owed: false, is_backlog: false });
    assert_eq!(case.day().runs[1].waited(), minutes(25));
}

#[test]
fn a_downstream_run_is_created_before_a_waiter_gets_the_lock() {
    let waits = "lock = 'db'; overlap = 'wait'; wait_for = '1h'";
    let jobs = [("a", &*format!("schedule = '0,5 2 * * *'; {waits}"), 10), ("b", &format!("after = 'a'; {waits}"), 1)];
    let expected = ["a 02:00-02:10", "a 02:10-02:20 by a", "b 02:20-02:21 by a", "b already_waiting 02:20 by b"];
    assert_eq!(lines(&case(1, &jobs).day().runs), expected);
}

#[test]
fn jobs_that_cannot_clash_are_counted_however_many_runs_they_have() {
    let shared = "schedule = '* * * * *'; lock = 'db'";
    let jobs = [
        ("tick", "every = '1s'", 0),
        ("a", shared, 0),
        ("b", "schedule = '* * * * *'; run_on = 'every'", 0),
        ("c", shared, 0),
    ];
    let mut case = case(2, &jobs);
    let (lock, holder) = ("db".to_owned(), HolderKind::Run { is_backlog: false });
    case.open(
        "a",
        "01:00",
        Progress::Holding { lock, since: at("01:00"), expires_at: at("01:02"), is_exclusive: false, holder },
    );
    let runs = |job: &str| case.summary(MAX_PERIOD).unwrap().tally.jobs[job].runs;
    let minutes = 366 * 24 * 60;
    assert_eq!(["tick", "a", "b", "c"].map(runs), [60 * minutes, minutes + 1, 3 * minutes, minutes]);
}

#[test]
fn a_job_that_overlaps_with_itself_is_played_and_so_has_a_limit() {
    assert_eq!(case(1, &[("tick", "every = '1s'", 1)]).summary(MAX_PERIOD).unwrap_err(), Refused::TooMuchWork);
    for (duration, skips) in [(3, 0), (4, 23)] {
        assert_eq!(case(1, &[("j", "schedule = '*/7 * * * *'", duration)]).day().counts().2, skips);
    }
}

#[test]
fn counted_runs_leave_out_pauses_blackouts_and_claimed_triggers() {
    let keys =
        "every = '10m'; splay = '5m'; blackouts = [{ from = '2027-03-01T10:00:00Z', until = '2027-03-01T11:00:00Z' }]";
    let mut case = case(1, &[("j", keys, 1), ("k", "every = '10m'", 1)]);
    case.situation.pauses.insert("j".to_owned(), Some(at("02:00")));
    let windows = vec![at("04:00")..at("05:00"), at("23:00")..DateTime::<Utc>::MAX_UTC];
    case.situation.planned_pauses.insert("j".to_owned(), windows);
    let (lock, holder) = ("job:k".to_owned(), HolderKind::Run { is_backlog: false });
    case.open(
        "k",
        "01:10",
        Progress::Holding { lock, since: at("01:00"), expires_at: at("01:02"), is_exclusive: false, holder },
    );
    let tally = case.day().tally;
    assert_eq!((tally.jobs["j"].runs, tally.jobs["k"].runs), (19 * 6, 23 * 6));
}

#[test]
fn the_clashes_of_a_job_are_one_sentence() {
    let keys = Vec::from_iter((2..7).map(|hour| format!("schedule = '0 {hour},{} * * *'; lock = 'db'", hour.max(6))));
    let mut jobs = Vec::from_iter(["a", "b", "c", "d"].into_iter().zip(&keys).map(|(name, keys)| (name, &**keys, 40)));
    jobs.push(("report", "schedule = '30 * * * *'; lock = 'db'", 5));
    let sentences = wording::describe_clashes(&case(1, &jobs).day().tally, Tz::UTC);
    let first = "report is skipped 5 times because of a, b, c and 1 more on lock db, first on 2027-03-01 02:30:00Z.";
    assert_eq!((sentences.len(), sentences[0].as_str()), (4, first));
}
