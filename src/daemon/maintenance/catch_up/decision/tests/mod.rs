mod bounds;
mod edits;
mod late;
mod pauses;

use std::sync::Arc;

use super::*;
use crate::daemon::jobs::PreviousDefinition;
use crate::daemon::test_support;
use crate::fleet::{HostName, HostPattern};
use crate::job::schedule::Blackout;
use crate::job::{JobName, Placement};
use crate::store::{FormerSchedule, Pause};
use crate::trigger::Target;

const DAY: Duration = Duration::from_secs(24 * 3_600);
const HOURLY: &str = "0 0 * * * *";

fn at(text: &str) -> DateTime<Utc> {
    text.parse().unwrap()
}

/// A time on the first day of 2030.
fn clock(time: &str) -> DateTime<Utc> {
    at(&format!("2030-01-01T{time}Z"))
}

fn job(schedule: &str, max_age: Duration) -> Job {
    Job { catch_up_max_age: max_age, ..test_support::job(schedule) }
}

fn all(max_runs: u32, spacing: u64) -> CatchUp {
    CatchUp::All { max_runs, spacing: Duration::from_secs(spacing) }
}

fn progress(watermark: DateTime<Utc>, with_row: &[&str]) -> JobProgress {
    JobProgress {
        job: JobName::new("job").expect("a name"),
        target: Target::fleet(),
        caught_up_through: watermark,
        settled_through: watermark,
        with_row: with_row.iter().map(|time| clock(time)).collect(),
        pauses: vec![],
        edited_at: None,
        former: None,
    }
}

fn host() -> Host {
    Host { name: HostName::new("web-1").expect("a name"), labels: std::collections::BTreeSet::new() }
}

fn decided(job: &Job, progress: &JobProgress, now: DateTime<Utc>) -> Option<CatchUpPlan> {
    decided_after(job, &DefinitionHistory::since(DateTime::UNIX_EPOCH), progress, now)
}

fn decided_after(
    job: &Job,
    history: &DefinitionHistory,
    progress: &JobProgress,
    now: DateTime<Utc>,
) -> Option<CatchUpPlan> {
    decide(
        &Arc::new(job.clone()),
        history,
        &host(),
        &progress.clone().into(),
        Bounds::of(job, now, ScanKind::Requested),
    )
}

fn late(plan: &CatchUpPlan) -> Vec<DateTime<Utc>> {
    plan.late.iter().map(|late| late.scheduled_at).collect()
}

fn only_range(plan: &CatchUpPlan) -> (RangeKind, DateTime<Utc>, DateTime<Utc>, u64, MissedReason) {
    let [range] = plan.ranges[..] else { panic!("{:#?}", plan.ranges) };
    (range.kind, range.from, range.to, range.count, range.reason)
}
