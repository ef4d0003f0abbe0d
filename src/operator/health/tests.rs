//! The rules of health, on inputs that would take a real cluster hours or days to produce.

use std::sync::Arc;
use std::time::Duration;

use chrono::TimeDelta;

use super::*;
use crate::fleet::{HostName, HostRow, InstanceId, Label};
use crate::job::outline::{HostJobs, JobOutline};
use crate::job::{ExpectedDuration, JobName, Placement, RunOn};
use crate::lock::FencingToken;
use crate::operator::HostRoster;
use crate::operator::history::Entry;
use crate::operator::history::line::Line;
use crate::operator::lateness::{HungRun, LateJob};
use crate::store::members::AbsentHost;
use crate::store::pause_windows::PauseWindow;
use crate::store::watches::Subject;
use crate::store::{Attempt, HeldBy, MissedRow, PausedJob, TokenCounter};
use crate::trigger::{Origin, RangeKind, RunState, Target, TriggerKind};

const HOUR: i64 = 3_600;

fn ago(seconds: i64) -> DateTime<Utc> {
    DateTime::from_timestamp(1_800_000_000 - seconds, 0).unwrap()
}

fn host(name: &str, digest: &str) -> HostRow {
    HostRow {
        instance: InstanceId::generate(),
        name: HostName::new(name).unwrap(),
        version: "1".to_owned(),
        labels: [Label::new(name).unwrap()].into(),
        schedule_digest: digest.to_owned(),
        clock_offset_ms: None,
        draining: false,
        started_at: ago(HOUR),
        seen_at: ago(0),
        stale_after: Duration::from_secs(90),
    }
}

fn host_jobs(name: &str, outline: JobOutline) -> HostJobs {
    HostJobs {
        host: HostName::new(name).unwrap(),
        schedule_digest: "new".to_owned(),
        jobs: Arc::new([("job".to_owned(), outline)].into()),
        seen_at: ago(0),
        is_forgotten: false,
    }
}

/// A run that was scheduled `age` seconds ago and, unless it is open, took one second.
fn run(age: i64, state: RunState, reason: Option<&str>) -> RunRow {
    RunRow {
        run: RunId::generate(),
        job: "job".to_owned(),
        scheduled_at: ago(age),
        target: Target::fleet(),
        origin: Origin::schedule(),
        attempt: 1,
        kind: TriggerKind::Schedule,
        state,
        host: Some("a".to_owned()),
        resource: "shared".to_owned(),
        token: None,
        claimed_at: Some(ago(age)),
        started_at: Some(ago(age)),
        finished_at: state.is_final().then(|| ago(age - 1)),
        wait_until: None,
        not_before: None,
        exit_code: None,
        signal: None,
        reason: reason.map(str::to_owned),
        blocked_by: None,
        output_tail: None,
        cpu: None,
        memory_peak_kib: None,
    }
}

/// Host `a`, which has one job.
struct Cluster {
    status: ClusterStatus,
    inputs: HealthInputs,
}

impl Cluster {
    fn with(outline: JobOutline) -> Self {
        let status = ClusterStatus {
            hosts: HostRoster { live: vec![host("a", "new")], gone: Vec::new() },
            open: Vec::new(),
            asked: Vec::new(),
            paused: Vec::new(),
            drains: Vec::new(),
            disagreements: Vec::new(),
            counter: TokenCounter {
                identity: String::new(),
                last: FencingToken::new(0),
                told: None,
                noticed: None,
                restored_at: None,
                held_until: None,
            },
            silences: Vec::new(),
        };
        let (names, host_jobs) = (vec![JobName::new("job").unwrap()], vec![host_jobs("a", outline)]);
        Self { status, inputs: HealthInputs { names, host_jobs, ..HealthInputs::default() } }
    }

    fn new() -> Self {
        Self::with(JobOutline::default())
    }

    fn displace(&mut self, ages: &[i64], state: RunState, reason: &str, holder: &RunRow) -> &mut Self {
        let attempt = |age: &i64| Attempt {
            row: RunRow { blocked_by: Some(holder.run), ..run(*age, state, Some(reason)) },
            instance: None,
            created_at: ago(*age),
            held: Some(HeldBy { run: Some(holder.run), job: Some(holder.job.clone()), ..HeldBy::default() }),
        };
        self.inputs.displaced = ages.iter().map(attempt).collect();
        self
    }

    fn skip(&mut self, ages: &[i64]) -> &mut Self {
        let other = RunRow { job: "other".to_owned(), ..run(0, RunState::Running, None) };
        self.displace(ages, RunState::Skipped, "lock_held", &other)
    }

    fn kinds(&self) -> Vec<Kind> {
        problems(&self.status, &self.inputs, ago(0)).iter().map(|problem| problem.kind).collect()
    }
}

#[test]
fn kinds_are_ordered_by_severity() {
    assert!(Kind::ALL.is_sorted_by_key(|kind| std::cmp::Reverse(kind.severity())));
}

#[test]
fn a_job_needs_an_eligible_host_unless_it_is_suspended_or_an_older_daemon_may_run_it() {
    let placement = Placement { labels: [Label::new("b").unwrap()].into(), ..Placement::default() };
    let on_b = JobOutline { placement, ..JobOutline::default() };
    let with_host = |name, digest| {
        let mut cluster = Cluster::with(on_b.clone());
        cluster.status.hosts.live.push(host(name, digest));
        cluster
    };
    assert_eq!(with_host("b", "new").kinds(), []);
    assert_eq!(with_host("c", "new").kinds(), [Kind::NoHost]);
    assert_eq!(with_host("c", "unknown").kinds(), []);
    assert_eq!(Cluster::with(JobOutline { disabled: true, ..on_b.clone() }).kinds(), []);

    let mut cluster = with_host("b", "new");
    cluster.status.hosts.live[1].draining = true;
    assert_eq!(cluster.kinds(), [Kind::NoHost]);
    let mut cluster = Cluster::with(on_b.clone());
    cluster.status.hosts.gone.push(host("b", "new"));
    assert_eq!(cluster.kinds(), [Kind::DeadHost, Kind::NoHost]);
    cluster.status.paused.push(PausedJob { job: "job".to_owned(), from: ago(0), until: None, by: None, reason: None });
    assert_eq!(cluster.kinds(), [Kind::DeadHost]);
}

#[test]
fn every_delayed_alert_but_that_of_a_dead_host_can_be_turned_off() {
    let delayed = Kind::ALL.iter().filter(|kind| kind.is_delayed() && **kind != Kind::DeadHost);
    assert_eq!(Vec::from_iter(delayed.map(|kind| kind.as_str())), crate::config::IGNORABLE_PROBLEMS);
}

#[test]
fn a_stopped_host_is_a_problem_only_while_a_watched_job_needs_it() {
    let watched = JobOutline { watched_on_each_host: true, ..JobOutline::default() };
    let beside = |live: JobOutline| {
        let (mut cluster, own) = (Cluster::with(live), host_jobs("b", watched.clone()));
        let name = own.host.clone();
        cluster.inputs.absent.push(AbsentHost { name, since: ago(60), labels: [].into(), has_died: false });
        cluster.inputs.host_jobs.push(HostJobs { schedule_digest: "old".to_owned(), ..own });
        cluster
    };
    assert_eq!(beside(watched.clone()).kinds(), [Kind::StoppedHost]);
    assert_eq!(beside(JobOutline::default()).kinds(), []);
    assert_eq!(beside(JobOutline { disabled: true, ..watched.clone() }).kinds(), []);

    let mut cluster = beside(watched.clone());
    cluster.inputs.host_jobs[0].jobs = Arc::default();
    assert_eq!(cluster.kinds(), [Kind::StoppedHost], "only that host ever had the job");
    cluster.inputs.dependencies.push(("job".to_owned(), "up".to_owned()));
    cluster.status.paused.push(PausedJob { job: "up".to_owned(), from: ago(0), until: None, by: None, reason: None });
    assert_eq!(cluster.kinds(), []);
    cluster.inputs.absent[0].has_died = true;
    assert_eq!(cluster.kinds(), [Kind::DeadHost]);
}

#[test]
fn a_disabled_job_is_shown_as_late_while_a_stopped_host_has_it_enabled() {
    let mut cluster = Cluster::with(JobOutline { disabled: true, ..JobOutline::default() });
    let subject = Subject::new("job", &Target::fleet());
    let cause = "No host can run it".to_owned();
    cluster.inputs.late.push(LateJob { subject, due_at: ago(HOUR), recounted_at: None, cause });
    assert_eq!(cluster.kinds(), []);
    cluster
        .inputs
        .host_jobs
        .push(HostJobs { schedule_digest: "old".to_owned(), ..host_jobs("b", JobOutline::default()) });
    assert_eq!(cluster.kinds(), [Kind::Late]);
    cluster.inputs.host_jobs[1].is_forgotten = true;
    assert_eq!(cluster.kinds(), []);
    cluster.inputs.host_jobs[1].is_forgotten = false;
    cluster.status.paused.push(PausedJob { job: "job".to_owned(), from: ago(0), until: None, by: None, reason: None });
    assert_eq!(cluster.kinds(), []);
}

#[test]
fn a_name_is_duplicated_only_by_daemons_that_run_side_by_side() {
    let beside = |seen, draining| {
        let mut cluster = Cluster::new();
        let older = HostRow { started_at: ago(HOUR), seen_at: ago(seen), draining, ..host("a", "new") };
        cluster.status.hosts.live = vec![older, HostRow { started_at: ago(5), seen_at: ago(0), ..host("a", "new") }];
        cluster.kinds()
    };
    assert_eq!(beside(1, false), [Kind::DuplicateHost]);
    assert_eq!(beside(6, false), [], "a crashed predecessor");
    assert_eq!(beside(-HOUR, false), [], "the same after a clock step");
    assert_eq!(beside(1, true), [], "a predecessor that is shutting down");
}

#[test]
fn a_window_is_a_problem_after_a_day_without_an_end() {
    let kinds = |hours: i64, until| {
        let (mut cluster, from) = (Cluster::new(), ago(hours * HOUR));
        cluster.inputs.pause_windows.push(PauseWindow {
            job: None,
            from,
            until,
            by: None,
            reason: None,
            has_started: true,
        });
        cluster.kinds()
    };
    assert_eq!(kinds(23, None), []);
    assert_eq!(kinds(24, None), [Kind::EndlessWindow]);
    assert_eq!(kinds(24, Some(ago(-HOUR))), []);
}

#[test]
fn only_the_last_stopped_host_of_a_job_is_expected_back() {
    let former = [JobName::new("job").unwrap()];
    let blamed = |hosts: &[HostJobs]| -> Vec<String> {
        let found = placement::jobs_of_stopped_hosts(&former, hosts, &[host("a", "new")]);
        found.iter().map(|(_, jobs)| jobs.host.to_string()).collect()
    };
    let last = host_jobs("c", JobOutline::default());
    let earlier = HostJobs { seen_at: ago(HOUR), ..host_jobs("b", JobOutline::default()) };
    assert_eq!(blamed(&[last.clone(), earlier.clone()]), ["c"]);
    assert!(blamed(&[HostJobs { is_forgotten: true, ..last }, earlier]).is_empty());
    let placement = Placement { run_on: RunOn::Every, ..Placement::default() };
    assert!(blamed(&[host_jobs("b", JobOutline { placement, ..JobOutline::default() })]).is_empty());
}

fn missed_range(age: i64, recorded: i64, reason: &str) -> MissedRow {
    MissedRow {
        job: "job".to_owned(),
        target: Target::fleet(),
        kind: RangeKind::Missed,
        from: ago(age + 30),
        to: ago(age),
        count: 2,
        reason: reason.to_owned(),
        recorded_at: ago(recorded),
    }
}

#[test]
fn a_miss_counts_until_it_is_repaired_or_the_job_succeeds_again() {
    let kinds = |lines: &[&Line]| {
        let mut cluster = Cluster::new();
        cluster.inputs.set_outcomes(&Vec::from_iter(lines.iter().copied().cloned()));
        cluster.kinds()
    };
    let success = |age| Line::from(run(age, RunState::Succeeded, None));
    let rerun_for = |age| Line { repeats: Some(ago(age)), ..success(10) };
    let range = Line::from(Entry::Range(missed_range(60, 40, "too_old")));
    let expired =
        Line::from(RunRow { finished_at: Some(ago(40)), ..run(60, RunState::Missed, Some("start_deadline")) });
    for miss in [&range, &expired] {
        assert_eq!(kinds(&[&success(120), miss]), [Kind::Missed]);
        assert_eq!(kinds(&[miss, &rerun_for(90)]), [Kind::Missed]);
        assert_eq!(kinds(&[miss, &rerun_for(60)]), []);
        assert_eq!(kinds(&[miss, &success(30)]), []);
        // The later trigger had already succeeded when the miss was recorded.
        assert_eq!(kinds(&[miss, &success(50)]), [Kind::Missed]);
        assert_eq!(kinds(&[miss, &success(50), &rerun_for(60)]), []);
    }
    assert_eq!(kinds(&[&Entry::Range(missed_range(60, 40, "superseded")).into()]), []);
}

#[test]
fn skips_are_starvation_if_they_are_many_or_last_long() {
    for (ages, is_starved) in [
        (&[1, 2, 3, 4][..], false),
        (&[1, 2, 3, 4, 5], true),
        (&[23 * HOUR], false),
        (&[1, 24 * HOUR], true),
        (&[27 * HOUR], true),
    ] {
        assert_eq!(Cluster::new().skip(ages).kinds() == [Kind::Starved], is_starved, "{ages:?}");
    }
}

#[test]
fn starvation_ends_when_a_run_gets_the_lock() {
    let mut cluster = Cluster::new();
    cluster.skip(&[11, 12, 13, 14, 15]).status.open = vec![run(20, RunState::Waiting, Some("lock_held"))];
    assert_eq!(cluster.kinds(), [Kind::Starved]);
    cluster.status.open = vec![RunRow { claimed_at: Some(ago(5)), ..run(20, RunState::Running, None) }];
    assert_eq!(cluster.kinds(), []);
    let waited = RunRow { state: RunState::Succeeded, ..cluster.status.open.remove(0) };
    cluster.inputs.outcomes = vec![waited];
    assert_eq!(cluster.kinds(), []);
}

#[test]
fn a_job_that_is_always_replaced_is_reported_while_it_runs() {
    let (mut cluster, newest) = (Cluster::new(), run(0, RunState::Running, None));
    cluster.status.open = vec![newest.clone()];
    assert_eq!(cluster.displace(&[1, 2], RunState::Cancelled, "replaced", &newest).kinds(), []);
    assert_eq!(cluster.displace(&[1, 2, 3, 4, 5], RunState::Cancelled, "replaced", &newest).kinds(), [Kind::Replaced]);
}

#[test]
fn a_job_is_not_starved_by_its_own_run() {
    let kinds = |age, max: Option<u64>| {
        let expect_duration = ExpectedDuration { min: None, max: max.map(Duration::from_secs) };
        let mut cluster = Cluster::with(JobOutline { expect_duration, ..JobOutline::default() });
        let (active, success) = (run(age, RunState::Running, None), run(9 * HOUR, RunState::Succeeded, None));
        cluster.inputs.outcomes = vec![success];
        cluster.status.open = vec![active.clone()];
        cluster.displace(&[1, 2, 3, 4, 5], RunState::Skipped, "lock_held", &active).kinds()
    };
    assert_eq!(kinds(600, None), []);
    assert_eq!(kinds(2 * HOUR, Some(10_000)), []);
    assert_eq!(kinds(2 * HOUR, Some(60)), [Kind::TooLong]);
}

#[test]
fn a_success_is_too_short_only_below_the_minimum() {
    for (min_ms, expected) in [(1_000, &[][..]), (1_001, &[Kind::TooShort])] {
        let expect_duration = ExpectedDuration { min: Some(Duration::from_millis(min_ms)), max: None };
        let mut cluster = Cluster::with(JobOutline { expect_duration, ..JobOutline::default() });
        cluster.inputs.outcomes = vec![run(60, RunState::Succeeded, None)];
        assert_eq!(cluster.kinds(), expected);
    }
}

#[test]
fn a_failure_is_listed_before_the_jobs_that_it_blocks() {
    let mut cluster = Cluster::new();
    let upstream = RunRow { job: "upstream".to_owned(), ..run(60, RunState::Failed, None) };
    cluster.inputs.outcomes = vec![upstream];
    cluster.inputs.blocked = vec![missed_range(60, 59, "upstream_failed; upstream")];
    assert_eq!(cluster.kinds(), [Kind::Failed, Kind::UpstreamFailed]);
    let pause = PausedJob { job: "upstream".to_owned(), from: ago(0), until: None, by: None, reason: None };
    cluster.status.paused.push(pause);
    assert_eq!(cluster.kinds(), []);
}

#[test]
fn a_downstream_job_that_hangs_is_reported() {
    let mut cluster = Cluster::new();
    let hung = run(30 * HOUR, RunState::Running, None);
    cluster.displace(&[HOUR, 2 * HOUR], RunState::Skipped, "already_waiting", &hung);
    cluster.inputs.displaced.iter_mut().for_each(|run| (run.held, run.row.blocked_by) = (None, None));
    let texts = |cluster: &Cluster| -> String {
        problems(&cluster.status, &cluster.inputs, ago(0)).into_iter().map(|problem| problem.message()).collect()
    };
    assert!(texts(&cluster).contains("an earlier run was still waiting"));
    cluster.status.open = vec![hung.clone()];
    cluster.inputs.hung.push(HungRun { run: hung, elapsed: Duration::from_secs(30 * 3_600), longest_success: None });
    assert_eq!(cluster.kinds(), [Kind::TooLong]);
    assert!(texts(&cluster).contains("has been running for"));
}

#[test]
fn held_starts_are_a_problem() {
    let mut cluster = Cluster::new();
    cluster.status.counter.held_until = Some(ago(0) + TimeDelta::minutes(3));
    assert_eq!(cluster.kinds(), [Kind::StartsHeld]);
}

#[test]
fn names_in_suggested_commands_are_quoted() {
    assert_eq!(argument("job:db-1.backup"), "job:db-1.backup");
    assert_eq!(argument("it's $(odd)"), r"'it'\''s $(odd)'");
}
