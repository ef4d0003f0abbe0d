//! The schedules that each job has had, which say what was due before an edit.
//!
//! A job's row in `job_progress` has its schedule and the one before. Each registration first copies that one to
//! `former_schedules`, so that an edit does not overwrite it.

use std::time::Duration;

use chrono::{DateTime, Utc};

use super::StoreError;
use super::backend::{Backend, Dialect, Sql};
use super::rows::{Row, column};
use crate::job::JobName;
use crate::job::schedule::{FormerPeriod, Schedule, ScheduleHistory};
use crate::store::Store;
use crate::trigger::Target;

/// The schedules of a job for one target.
#[derive(Clone, Debug)]
pub struct RegisteredSchedule {
    pub job: JobName,
    pub target: Target,
    /// False if the job was removed, or no longer has triggers for this target.
    pub is_active: bool,
    /// Later times may still be claimed or caught up.
    pub caught_up_through: DateTime<Utc>,
    pub(crate) history: ScheduleHistory,
}

/// See [`Store::keep_schedules`].
pub(super) async fn keep(
    store: &Store,
    (for_fleet, for_hosts): (Vec<&str>, Vec<&str>),
    newly_per_host: &[&str],
    known_for: Duration,
) -> Result<(), StoreError> {
    const OPERATION: &str = "keep the former schedules of jobs";
    let query = store.write(OPERATION, KEEP).unprepared().bind(for_fleet).bind(for_hosts).bind(known_for);
    query.bind(newly_per_host).execute().await
}

/// Reads the schedules of these jobs. With `only_unsettled`, it leaves out the targets for which catch-up has passed
/// everything in `former_schedules`.
pub(super) async fn read(
    store: &Store,
    jobs: &[&str],
    only_unsettled: bool,
) -> Result<Vec<RegisteredSchedule>, StoreError> {
    let query = store.read("read schedules", if only_unsettled { UNSETTLED } else { ALL }).unprepared();
    let mut all: Vec<RegisteredSchedule> = Vec::new();
    for row in &query.bind(jobs).rows().await? {
        let (job, target): (JobName, Target) = (column(row, "job")?, column(row, "target")?);
        if all.last().is_none_or(|last| (&last.job, &last.target) != (&job, &target)) {
            all.push(registered(row, job.clone(), target)?);
        }
        if let (Some(until), Some(RegisteredSchedule { history, .. })) = (column(row, "applied_until")?, all.last_mut())
        {
            history.add(FormerPeriod {
                schedule: parse(row, "kept", &job)?,
                since: column(row, "applied_from")?,
                until,
            });
        }
    }
    Ok(all)
}

impl Store {
    /// Returns those unsettled times of a target's former schedules that have a run under the other value of `run_on`.
    pub(crate) async fn times_with_other_run_on(
        &self,
        schedules: &RegisteredSchedule,
    ) -> Result<Vec<DateTime<Utc>>, StoreError> {
        let Some(until) = schedules.history.former_until() else { return Ok(Vec::new()) };
        let query = self.read("read schedules", WITH_OTHER_RUN_ON).unprepared().bind(&schedules.job);
        let query = query.bind(&schedules.target).bind(schedules.caught_up_through).bind(until);
        query.map(|row| column(row, "scheduled_at")).await
    }
}

fn registered(row: &impl Row, job: JobName, target: Target) -> Result<RegisteredSchedule, StoreError> {
    let edited_at = column(row, "edited_at")?;
    let mut history = ScheduleHistory::new(parse(row, "schedule", &job)?, edited_at);
    if let Some(until) = edited_at {
        history.add(FormerPeriod { schedule: parse(row, "former", &job)?, since: column(row, "former_since")?, until });
    }
    let (is_active, caught_up_through) = (row.boolean("is_active")?, column(row, "caught_up_through")?);
    Ok(RegisteredSchedule { job, target, is_active, caught_up_through, history })
}

/// A schedule that this version cannot read counts as unknown.
fn parse(row: &impl Row, name: &'static str, job: &JobName) -> Result<Option<Schedule>, StoreError> {
    Ok(column::<Option<&str>>(row, name)?.and_then(|stored| Schedule::from_stored(stored, job)))
}

/// The second part ends the schedule of a watermark that the registration is about to retire, because `run_on` has
/// changed. A schedule is deleted once the history of its time is.
///
/// The first host to load `run_on = "every"` retires the shared watermark, even if it gets no copy of the job. Until some
/// host has one, each further reload (`$4`) extends the shared schedule, or no target would have the times in between.
/// A host that restarts with the new definition does not know its former one, and leaves those times unrecorded.
const KEEP: Sql = Sql::Composed(|dialect| {
    let (for_fleet, for_hosts, is_active) = (dialect.in_list("$1"), dialect.in_list("$2"), watermark_is_active!("p"));
    let ended_at = retired_at(dialect);
    let is_extended = format!(
        "p.target = '' AND p.job {} AND p.removed_at IS NULL
  AND NOT EXISTS (SELECT 1 FROM job_progress k WHERE k.job = p.job AND k.target <> '' AND {})",
        dialect.in_list("$4"),
        watermark_is_active!("k")
    );
    let prune = "DELETE FROM former_schedules AS f
WHERE NOT EXISTS (
    SELECT 1 FROM job_progress p JOIN jobs j ON j.name = p.job
    WHERE p.job = f.job AND p.target = f.target
      AND (p.caught_up_through < f.applied_until OR coalesce(j.pruned_through < f.applied_until, true)))
  AND NOT EXISTS (SELECT 1 FROM trigger_ranges g WHERE g.job = f.job AND g.range_from <= f.applied_until)";
    let keep = format!(
        "INSERT INTO former_schedules (job, target, schedule, applied_from, applied_until)
SELECT p.job, p.target, p.former_schedule, p.former_since, p.edited_at FROM job_progress p JOIN jobs j ON j.name = p.job
WHERE p.edited_at IS NOT NULL AND (p.caught_up_through < p.edited_at OR coalesce(j.pruned_through < p.edited_at, true)
    OR EXISTS (SELECT 1 FROM trigger_ranges g WHERE g.job = p.job AND g.range_from <= p.edited_at))
UNION ALL
SELECT p.job, p.target, p.schedule, p.edited_at, {ended_at} FROM job_progress p
WHERE {is_active} AND (p.target = '' AND p.job {for_hosts} OR p.target <> '' AND p.job {for_fleet})
   OR {is_extended}
ORDER BY 1, 2, 5
ON CONFLICT DO NOTHING"
    );
    dialect.pick(format!("WITH pruned AS ({prune})\n{keep}"), format!("{prune};\n{keep}"))
});

/// When the schedule of the watermark `p` ended, which is when the daemon loaded the job.
///
/// Between two tries of a registration, a host with the old `run_on` can bring the watermark back. Its schedule then ends
/// just after the known ones. The same end would store no row, and the watermark's next return would skip unrecorded times.
fn retired_at(dialect: Dialect) -> String {
    let loaded = dialect.plus_millis("cronlatch_now()", "(0 - $3)");
    let last_end = "(SELECT max(f.applied_until) FROM former_schedules f WHERE f.job = p.job AND f.target = p.target)";
    let [after_edit, after_last_end] = ["p.edited_at", last_end].map(|time| dialect.plus_millis(time, "1"));
    let (greatest, least) = (dialect.greatest(), dialect.least());
    let end = format!("{greatest}({loaded}, coalesce({after_edit}, {loaded}), coalesce({after_last_end}, {loaded}))");
    format!("{least}({end}, cronlatch_now())")
}

fn select(condition: &str) -> String {
    format!(
        "SELECT p.job, p.target, {} AS is_active, p.caught_up_through, p.schedule, p.edited_at,
       p.former_schedule AS former, p.former_since, f.schedule AS kept, f.applied_from, f.applied_until
FROM job_progress p LEFT JOIN former_schedules f ON f.job = p.job AND f.target = p.target
WHERE {condition} ORDER BY p.job, p.target",
        watermark_is_active!("p")
    )
}

const ALL: Sql = Sql::Composed(|dialect| select(&format!("p.job {}", dialect.in_list("$1"))));

const UNSETTLED: Sql = Sql::Composed(|dialect| {
    select(&format!("f.job {} AND f.applied_until > p.caught_up_through", dialect.in_list("$1")))
});

/// Any host's copy does the work of the fleet, but a host's own work is done only by a run on that host.
const WITH_OTHER_RUN_ON: Sql = Sql::Same(
    "SELECT DISTINCT scheduled_at FROM runs
WHERE job = $1 AND scheduled_at > $3 AND scheduled_at <= $4 AND origin = 'schedule'
  AND CASE WHEN $2 = '' THEN target <> '' ELSE target = '' AND host = $2 END",
);
