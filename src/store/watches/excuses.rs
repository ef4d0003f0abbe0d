//! The time in which a job was not meant to run, which makes it neither late nor overdue.
//!
//! That is the time in a pause, in a blackout or outside the active period, of the job or of any job upstream of it.
//! [`Availability`](super::Availability) adds the drains.

use std::collections::{BTreeSet, HashMap};

use chrono::{DateTime, Utc};

use super::{Subject, subjects, subjects_table};
use crate::clock::{Period, Periods};
use crate::job::JobName;
use crate::job::schedule::Schedule;
use crate::store::backend::{Backend, Sql};
use crate::store::rows::{Row, column};
use crate::store::{Store, StoreError};

/// The excuses of one job and target.
#[derive(Default)]
pub(crate) struct Excuses {
    /// The upstream jobs at any depth.
    upstream: BTreeSet<String>,
    own_pauses: Vec<Period>,
    upstream_pauses: Vec<Period>,
    /// The schedules of the chain, each with the period in which it applied.
    schedules: Vec<(Schedule, Period)>,
}

/// The excuses of several jobs.
#[derive(Default)]
pub struct ExcusesByJob {
    found: HashMap<Subject, Excuses>,
    none: Excuses,
}

impl ExcusesByJob {
    pub(crate) fn of(&self, subject: &Subject) -> &Excuses {
        self.found.get(subject).unwrap_or(&self.none)
    }
}

impl Excuses {
    pub(crate) fn own_pauses(&self) -> Periods {
        self.own_pauses.iter().cloned().collect()
    }

    /// Returns the excused time. It is complete only within `bounds`.
    pub(crate) fn periods(&self, bounds: &Period) -> Periods {
        let idle = self.schedules.iter().flat_map(|(schedule, applies)| {
            schedule.idle_periods(applies.start.max(bounds.start)..applies.end.min(bounds.end))
        });
        self.own_pauses.iter().chain(&self.upstream_pauses).cloned().chain(idle).collect()
    }

    /// Returns the job and those upstream of it. A drain that holds up any of them excuses the job.
    pub(crate) fn chain(&self, subject: &Subject) -> Vec<Subject> {
        self.upstream.iter().chain([&subject.job]).map(|job| Subject::new(job, &subject.target)).collect()
    }

    fn add(&mut self, row: &impl Row) -> Result<(), StoreError> {
        let bound = |name, otherwise| column::<Option<_>>(row, name).map(|at| at.unwrap_or(otherwise));
        let period = bound("starts_at", DateTime::<Utc>::MIN_UTC)?..bound("ends_at", DateTime::<Utc>::MAX_UTC)?;
        let member = row.text("member")?;
        match row.text("kind")? {
            "pause" if member == row.text("job")? => self.own_pauses.push(period),
            "pause" => self.upstream_pauses.push(period),
            "schedule" => {
                // A schedule that this version cannot read excuses nothing.
                let stored = row.text("schedule")?;
                let schedule = JobName::new(member).ok().and_then(|name| Schedule::from_stored(stored, &name));
                self.schedules.extend(schedule.map(|schedule| (schedule, period)));
            }
            _ => {
                self.upstream.insert(member.to_owned());
            }
        }
        Ok(())
    }
}

pub(super) async fn read(store: &Store, since: &[(Subject, DateTime<Utc>)]) -> Result<ExcusesByJob, StoreError> {
    let mut excuses = ExcusesByJob::default();
    if !since.is_empty() {
        for row in &store.read("read the pauses of jobs", EXCUSES).unprepared().bind(subjects(since)).rows().await? {
            excuses.found.entry(Subject::read(row)?).or_default().add(row)?;
        }
    }
    Ok(excuses)
}

/// The former schedule applies until the last edit, so that deleting a past blackout does not make a job overdue. Most
/// schedules have no idle periods, and are not worth parsing. An upstream job without a stored schedule is disabled,
/// which counts as a pause.
const EXCUSES: Sql = Sql::Composed(|dialect| {
    format!(
        "WITH RECURSIVE chain (job, target, since, member) AS (
    SELECT i.job, i.target, i.at, i.job FROM {}
    UNION
    SELECT c.job, c.target, c.since, u.upstream FROM chain c JOIN job_upstreams u ON u.job = c.member
), schedules AS (
    SELECT c.*, p.edited_at AS starts_at, NULL AS ends_at, p.schedule
    FROM chain c JOIN job_progress p ON p.job = c.member AND p.target = c.target
    UNION ALL
    SELECT c.*, NULL, p.edited_at, p.former_schedule
    FROM chain c JOIN job_progress p ON p.job = c.member AND p.target = c.target
)
SELECT 'schedule' AS kind, s.* FROM schedules s WHERE schedule LIKE '%blackout%' OR schedule LIKE '%active%'
UNION ALL
SELECT 'pause', c.*, u.paused_from, u.paused_until, NULL
FROM chain c CROSS JOIN pauses u WHERE u.job = c.member AND (u.paused_until IS NULL OR u.paused_until > c.since)
UNION ALL
SELECT 'pause', c.*, w.starts_at, w.ends_at, NULL FROM chain c JOIN pause_windows w ON w.job = c.member AND NOT w.is_applied
UNION ALL
SELECT 'pause', c.*, CASE WHEN p.schedule IS NOT NULL THEN p.former_since END,
       CASE WHEN p.schedule IS NOT NULL THEN p.edited_at END, NULL
FROM chain c JOIN job_progress p ON p.job = c.member AND p.target = c.target
WHERE c.member <> c.job AND p.schedule_of = p.digest
  AND (p.schedule IS NULL OR p.former_schedule IS NULL AND p.edited_at IS NOT NULL)
UNION ALL
SELECT 'upstream', c.*, NULL, NULL, NULL FROM chain c WHERE c.member <> c.job",
        subjects_table(dialect, 1)
    )
});
