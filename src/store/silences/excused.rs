//! The time that does not count towards `alert_if_no_success`, because the job was not meant to run.
//!
//! That is the time in a pause, in a blackout or outside the active period, of the job or of any job upstream of it.

use std::collections::HashMap;
use std::ops::Range;
use std::time::Duration;

use chrono::{DateTime, Utc};

use crate::job::JobName;
use crate::job::schedule::Schedule;
use crate::store::backend::{Backend, Sql};
use crate::store::rows::{Row, between, column};
use crate::store::{Silence, StoreError};
use crate::trigger::Target;

type Period = Range<DateTime<Utc>>;

/// A pause, or a schedule and the period in which it applied.
struct Excuse {
    period: Period,
    schedule: Option<Schedule>,
}

/// The excuses of each watched job and target.
pub(super) struct Excuses(HashMap<(String, Target), Vec<Excuse>>);

impl Excuses {
    pub(super) async fn read(backend: &impl Backend, job: Option<&JobName>) -> Result<Self, StoreError> {
        let mut by_job: HashMap<_, Vec<_>> = HashMap::new();
        for (key, excuse) in backend.read("check for overdue jobs", EXCUSES).bind(job).map(excuse).await? {
            by_job.entry(key).or_default().extend(excuse);
        }
        Ok(Self(by_job))
    }

    /// Returns how much of a silence counts by `now`. Time that is excused twice is deducted once.
    pub(super) fn quiet(&self, silence: &Silence, now: DateTime<Utc>) -> Duration {
        let mut periods = Vec::new();
        for Excuse { period, schedule } in
            self.0.get(&(silence.job.clone(), silence.target.clone())).into_iter().flatten()
        {
            let period = period.start.max(silence.since)..period.end.min(now);
            match schedule {
                Some(schedule) => periods.extend(schedule.idle_periods(period)),
                None => periods.push(period),
            }
        }
        periods.retain(|period| !period.is_empty());
        periods.sort_by_key(|period| period.start);
        let (mut quiet, mut counted_to) = (Duration::ZERO, silence.since);
        for period in periods {
            quiet += between(counted_to, period.start);
            counted_to = counted_to.max(period.end);
        }
        quiet + between(counted_to, now)
    }
}

/// A schedule that this version cannot read excuses nothing.
fn excuse(row: &impl Row) -> Result<((String, Target), Option<Excuse>), StoreError> {
    let bound = |name, otherwise| column::<Option<_>>(row, name).map(|at| at.unwrap_or(otherwise));
    let period = bound("starts_at", DateTime::<Utc>::MIN_UTC)?..bound("ends_at", DateTime::<Utc>::MAX_UTC)?;
    let excuse = match column(row, "schedule")? {
        None => Some(Excuse { period, schedule: None }),
        Some(stored) => {
            let schedule = JobName::new(row.text("member")?).ok().and_then(|name| Schedule::from_stored(stored, &name));
            schedule.is_some().then_some(Excuse { period, schedule })
        }
    };
    Ok(((column(row, "job")?, column(row, "target")?), excuse))
}

/// The former schedule applies until the last edit, so that deleting a past blackout does not make a job overdue. Most
/// schedules have no idle periods, and are not worth parsing.
const EXCUSES: Sql = Sql::Same(
    "WITH RECURSIVE chain (job, target, member) AS (
    SELECT job, target, job FROM silences WHERE job = $1 OR $1 IS NULL
    UNION
    SELECT c.job, c.target, u.upstream FROM chain c JOIN job_upstreams u ON u.job = c.member
), schedules AS (
    SELECT c.*, p.edited_at AS starts_at, NULL AS ends_at, p.schedule
    FROM chain c JOIN job_progress p ON p.job = c.member AND p.target = c.target
    UNION ALL
    SELECT c.*, NULL, p.edited_at, p.former_schedule
    FROM chain c JOIN job_progress p ON p.job = c.member AND p.target = c.target
)
SELECT * FROM schedules WHERE schedule LIKE '%blackout%' OR schedule LIKE '%active%'
UNION ALL
SELECT c.*, u.paused_from, u.paused_until, NULL FROM chain c JOIN pauses u ON u.job = c.member
UNION ALL
SELECT c.*, w.starts_at, w.ends_at, NULL FROM chain c JOIN pause_windows w ON w.job = c.member AND NOT w.is_applied",
);
