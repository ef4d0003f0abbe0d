//! Lists the scheduled times of a job within a period, each with what has become of it.

use std::collections::BTreeSet;
use std::ops::Range;

use chrono::{DateTime, TimeDelta, Utc};

use crate::fleet::HostName;
use crate::job::JobName;
use crate::operator::Refusal;
use crate::operator::history::chain::{Graph, Outcome, Records};
use crate::store::schedules::RegisteredSchedule;
use crate::store::{RunRow, Store, StoreError};
use crate::trigger::{MissedReason, RangeKind, ReasonCode, RunId, RunState, Target};

/// Enough for a month of a job that runs every minute.
const MAX_TIMES: usize = 50_000;
/// How many scheduled times one query reads.
pub(super) const BATCH: usize = 1_000;

/// What has become of a scheduled time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Standing {
    Succeeded,
    /// A run or a rerun is requested, waiting or active.
    Open,
    /// It has a record but no success. The text is the state that `runs` shows.
    Unsuccessful(&'static str),
    /// An upstream job has not succeeded.
    Blocked,
    /// It has no record yet, and a daemon may still start it.
    Undecided,
    /// The job did not exist, was disabled or had another schedule.
    Unrecorded,
    /// Its record may have been pruned, or lost in a restore.
    Unknown,
}

impl Standing {
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Succeeded => "succeeded",
            Self::Open => "open",
            Self::Unsuccessful(state) => state,
            Self::Blocked => "blocked",
            Self::Undecided => "undecided",
            Self::Unrecorded => "unrecorded",
            Self::Unknown => "unknown",
        }
    }
}

/// One scheduled time on one target.
#[derive(Clone, Debug)]
pub(crate) struct DueTime {
    pub at: DateTime<Utc>,
    pub target: Target,
    /// The only host that may take a rerun. The survey sets it only to a target.
    pub host: Option<HostName>,
    pub standing: Standing,
    /// The run that gives the standing.
    pub run: Option<RunId>,
}

/// Returns the job's scheduled times within `period`, oldest first. They are the recorded ones and those of the current
/// schedule. A downstream job has the times of its upstream jobs. Cancel safe.
pub(crate) async fn survey(
    store: &Store,
    graph: &Graph,
    job: &JobName,
    period: &Range<DateTime<Utc>>,
) -> Result<Result<Vec<DueTime>, Refusal>, StoreError> {
    let jobs = Vec::from_iter(&graph.ancestors([job.as_str()]) | &BTreeSet::from([job.as_str()]));
    let mut registered = store.schedules(&jobs).await?;
    registered.retain(|row| row.is_active);
    let times = scheduled_times(store, &jobs, &registered, period).await?;
    if times.len() > MAX_TIMES {
        return Ok(Err(Refusal::invalid(format!(
            "job {job} has more than {MAX_TIMES} scheduled times in this period; choose a shorter one"
        ))));
    }

    let targets = registered.iter().filter(|row| row.job == *job).map(|row| row.target.as_str()).collect();
    let paused = store.paused_times(job).await?;
    let mut judge = Judge { job: job.as_str(), graph, targets, paused, schedules: &registered, pruned_through: None };
    let mut found = Vec::new();
    for batch in times.chunks(BATCH) {
        let within = batch[0]..batch[batch.len() - 1] + TimeDelta::milliseconds(1);
        let mut records = Records::read(store, &jobs, &within).await?;
        let triggers: Vec<_> = batch.iter().flat_map(|at| jobs.iter().map(|job| (*job, *at))).collect();
        records.load_runs(store, &triggers).await?;
        // Read after the runs, so that one of the two reads shows a success that is pruned meanwhile.
        judge.pruned_through = store.job_standing(job).await?.and_then(|state| state.pruned_through);
        found.extend(batch.iter().flat_map(|at| judge.due_times(&records, *at)));
    }
    Ok(Ok(found))
}

/// Returns the sorted times of `jobs`. If there are more than [`MAX_TIMES`], it returns only enough to show that.
async fn scheduled_times(
    store: &Store,
    jobs: &[&str],
    schedules: &[RegisteredSchedule],
    period: &Range<DateTime<Utc>>,
) -> Result<Vec<DateTime<Utc>>, StoreError> {
    let limit = MAX_TIMES + 1;
    let of_runs = store.scheduled_runs(jobs, period, limit as u32).await?;
    let mut times = BTreeSet::from_iter(of_runs);
    let records = Records::read(store, jobs, period).await?;
    for at in records.unrun_times(period) {
        if times.insert(at) && times.len() >= limit {
            break;
        }
    }
    for RegisteredSchedule { history, caught_up_through, .. } in schedules {
        times.extend(history.current().into_iter().flat_map(|it| it.times_within(period.clone())).take(limit));
        // Those of an earlier schedule have no record before catch-up reaches them.
        let unsettled = history.former_times(period.start.max(*caught_up_through)..period.end);
        times.extend(unsettled.filter(|at| at > caught_up_through).take(limit));
    }
    Ok(times.into_iter().collect())
}

/// What decides the standing of a time, besides its records.
struct Judge<'a> {
    job: &'a str,
    graph: &'a Graph,
    /// The targets that the job has now.
    targets: BTreeSet<&'a str>,
    schedules: &'a [RegisteredSchedule],
    paused: Vec<(Target, Range<DateTime<Utc>>)>,
    pruned_through: Option<DateTime<Utc>>,
}

impl Judge<'_> {
    fn due_times(&self, records: &Records, at: DateTime<Utc>) -> Vec<DueTime> {
        let mut targets = &records.targets(self.job, at) | &self.targets;
        if targets.is_empty() {
            targets.insert("");
        }
        let due_time = |target: &str| {
            let outcome = records.outcome(self.job, at, target);
            let standing = match outcome {
                Outcome::Succeeded(_) if has_open_run(records, self.job, at, target) => Standing::Open,
                Outcome::Succeeded(_) => Standing::Succeeded,
                Outcome::Active(_) | Outcome::Requested => Standing::Open,
                Outcome::Ended(run) if is_pruned_record(run) => Standing::Unknown,
                // Pruning keeps a success for as long as the trigger's own record, but not for a failed rerun.
                Outcome::Ended(_) if self.is_pruned(at) && !records.has_own_record(self.job, at, target) => {
                    Standing::Unknown
                }
                Outcome::Ended(run) => Standing::Unsuccessful(RunState::as_str(run.state)),
                Outcome::Unrun(range) if range.reason == MissedReason::Restored.as_str() => Standing::Unknown,
                Outcome::Unrun(range) => Standing::Unsuccessful(range.kind.as_str()),
                Outcome::Absent => self.without_record(records, at, target),
            };
            let (host, run) = (HostName::new(target).ok(), outcome.run().map(|run| run.run));
            DueTime { at, target: Target::from_column(target), host, standing, run }
        };
        targets.into_iter().map(due_time).collect()
    }

    fn is_pruned(&self, at: DateTime<Utc>) -> bool {
        self.pruned_through.is_some_and(|through| through >= at)
    }

    fn without_record(&self, records: &Records, at: DateTime<Utc>, target: &str) -> Standing {
        let causes = self.graph.causes(records, self.job, at);
        let is_pending = |row: &RegisteredSchedule| {
            row.target.as_str() == target && row.caught_up_through < at && row.history.was_due(at)
        };
        if self.is_pruned(at) {
            Standing::Unknown
        } else if causes.iter().flatten().any(|cause| cause.target == target) {
            Standing::Blocked
        } else if !self.schedules.iter().any(is_pending) {
            Standing::Unrecorded
        } else if self.paused.iter().any(|(of, times)| of.as_str() == target && times.contains(&at)) {
            Standing::Unsuccessful(RangeKind::Paused.as_str())
        } else {
            Standing::Undecided
        }
    }
}

/// Whether the run only records that pruning has made it unknown whether the job ran.
pub(super) fn is_pruned_record(run: &RunRow) -> bool {
    run.reason_code() == Some(ReasonCode::HistoryPruned)
}

fn has_open_run(records: &Records, job: &str, at: DateTime<Utc>, target: &str) -> bool {
    records.runs(job, at).iter().any(|run| run.target.as_str() == target && !run.state.is_final())
}
