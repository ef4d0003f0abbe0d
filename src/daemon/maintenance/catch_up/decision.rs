//! Plans what becomes of a job's triggers that have no run. Pure.

mod pauses;

use std::collections::BTreeSet;
use std::time::Duration;

use chrono::{DateTime, SubsecRound, TimeDelta, Utc};

use self::pauses::{EndedPause, last_before};
use super::gaps::{Gaps, gaps};
use crate::daemon::jobs::DefinitionHistory;
use crate::daemon::scheduler::{MAX_DISPATCH_DELAY, start_delay};
use crate::job::schedule::{FormerPeriod, Schedule, ScheduleHistory, TriggerSpan};
use crate::job::{CatchUp, Job};
use crate::store::schedules::RegisteredSchedule;
use crate::store::{CatchUpPlan, FormerSchedule, JobProgress, LateRun, Pause, RangeKind, RestoreGap, TriggerRange};
use crate::trigger::host::Host;
use crate::trigger::waiting::next_due;
use crate::trigger::{Cause, MissedReason, RunId, WaitPolicy};

/// A watermark further in the future than this was written under a wrong clock, and is reset.
const MAX_WATERMARK_LEAD: TimeDelta = TimeDelta::minutes(1);

/// No late run is queued if the next trigger is due sooner than this.
const MIN_WAIT: TimeDelta = TimeDelta::seconds(1);

/// Every scan reads all runs since the watermark. To bound that, the watermark advances after this many runs or this
/// much time even if nothing is missing.
const ADVANCE_AFTER_RUNS: usize = 32;
const ADVANCE_AFTER: TimeDelta = TimeDelta::hours(6);

type Period = (DateTime<Utc>, DateTime<Utc>);

/// Why a job is scanned, which determines how recent a trigger may be and still count as unclaimed.
#[derive(Clone, Copy, Debug)]
pub(super) enum ScanKind {
    /// A host has abandoned a trigger, so no other host will hold it for long.
    Requested,
    /// Hosts may still hold triggers that wait for a slot, until their `start_deadline`.
    Periodic,
    /// No host claims anything that was due by this time. A job with a later trigger due is left to the next scan, so
    /// that an outage is recorded as one range.
    Startup(DateTime<Utc>),
}

/// The triggers that a scan covers.
#[derive(Clone, Copy, Debug)]
pub(super) struct Bounds {
    /// Older triggers are too old to run late.
    since: DateTime<Utc>,
    /// Some host may still be claiming later triggers.
    through: DateTime<Utc>,
    now: DateTime<Utc>,
    /// Whether to skip the job if a trigger is due between `through` and `now`.
    skip_if_due: bool,
    /// Why this host cannot run the job. It then records only the triggers that are too old for any host.
    cannot_run: Option<MissedReason>,
}

impl Bounds {
    pub(super) fn cannot_run(self, cannot_run: Option<MissedReason>) -> Self {
        Self { cannot_run, ..self }
    }

    pub(super) fn of(job: &Job, now: DateTime<Utc>, kind: ScanKind) -> Self {
        let length = |duration| TimeDelta::from_std(duration).unwrap_or(TimeDelta::MAX);
        let back = |by: TimeDelta| now.checked_sub_signed(by).unwrap_or(DateTime::UNIX_EPOCH);
        let due_by = match kind {
            ScanKind::Requested => back(MAX_DISPATCH_DELAY),
            ScanKind::Periodic => back(MAX_DISPATCH_DELAY + length(job.start_deadline)),
            ScanKind::Startup(until) => until,
        };
        let delay = start_delay(job);
        let since = back(length(job.catch_up_max_age).checked_add(&delay).unwrap_or(TimeDelta::MAX));
        let skip_if_due = matches!(kind, ScanKind::Startup(_));
        Self { since, through: (due_by - delay).trunc_subsecs(0), now, skip_if_due, cannot_run: None }
    }
}

/// What the database has on one job and target.
#[derive(Clone, Debug)]
pub(super) struct Records {
    pub progress: JobProgress,
    /// The starts of the pauses that are only windows or planned pauses. The triggers before those still catch up.
    pub holding_pauses: Vec<DateTime<Utc>>,
    /// Set if triggers without a record may be older than [`JobProgress::former`], or the target is retired.
    pub schedules: Option<RegisteredSchedule>,
    /// The times of the former schedules that have a run under another `run_on`, in any state. They need no second record.
    pub with_other_run_on: Vec<DateTime<Utc>>,
}

#[cfg(test)]
impl From<JobProgress> for Records {
    fn from(progress: JobProgress) -> Self {
        Self { progress, holding_pauses: Vec::new(), schedules: None, with_other_run_on: Vec::new() }
    }
}

/// Plans the triggers in `(watermark, through]` that have no run. Returns `None` if there is nothing to write.
///
/// An older trigger never runs after a newer one, except with `catch_up = "all"`.
pub(super) fn decide(
    job: &Job,
    history: &DefinitionHistory,
    host: &Host,
    records: &Records,
    bounds: Bounds,
) -> Option<CatchUpPlan> {
    let (progress, watermark) = (&records.progress, records.progress.caught_up_through);
    let cannot_run = (!host.may_run(job)).then_some(MissedReason::NoHost);
    let bounds = Bounds { cannot_run: cannot_run.or(bounds.cannot_run), ..bounds };
    let mut builder =
        PlanBuilder { job, history, host, records, progress, bounds, ranges: Vec::new(), paused_from: None };
    if let Some(retired) = records.schedules.as_ref().filter(|schedules| !schedules.is_active) {
        return builder.plan_retired(&retired.history);
    }
    if watermark - bounds.now > MAX_WATERMARK_LEAD {
        return Some(builder.plan(bounds.through, Vec::new()));
    }
    let is_due = || job.schedule.next_after(bounds.through).is_some_and(|next| next + start_delay(job) <= bounds.now);
    if bounds.skip_if_due && is_due() {
        return None;
    }
    let through = if bounds.cannot_run.is_none() { bounds.through } else { bounds.through.min(bounds.since) };
    let settled = progress.settled_through;
    let edited_at = progress.edited_at.map_or(settled, |at| at.max(settled));
    let through = builder.limit_to_whole_periods(edited_at, through);
    let edited_at = edited_at.min(through);
    let ended = builder.ended_pauses(through);
    builder.account_for_edit(settled, edited_at, &ended);
    builder.account_for_blackouts(&job.schedule, edited_at, through);
    let open = builder.account_for_pauses(&job.schedule, &ended, edited_at, through);
    let late = builder.choose_late_runs(open);
    let should_advance = !builder.ranges.is_empty()
        || !late.is_empty()
        || !ended.is_empty()
        || progress.with_row.len() >= ADVANCE_AFTER_RUNS
        || through - watermark > ADVANCE_AFTER;
    (should_advance && through > watermark).then(|| builder.plan(through, late))
}

/// Returns the job's triggers of which a restored database has no record, if there are any.
pub fn unknown_triggers(job: &Job, unknown: &RestoreGap) -> Option<TriggerRange> {
    let schedule = job.schedule.with_cluster_rules().unwrap_or_else(|| job.schedule.clone());
    let found = gaps(&schedule, unknown.after, unknown.through, &unknown.with_row, 1).filter(|_| job.enabled)?;
    range(&found, 0, RangeKind::Missed, MissedReason::Restored)
}

struct PlanBuilder<'a> {
    job: &'a Job,
    history: &'a DefinitionHistory,
    host: &'a Host,
    records: &'a Records,
    progress: &'a JobProgress,
    bounds: Bounds,
    ranges: Vec<TriggerRange>,
    /// The start of the first pause that the plan stops at, if the job is paused now, and whether that holds earlier times.
    paused_from: Option<(DateTime<Utc>, bool)>,
}

impl PlanBuilder<'_> {
    /// Records the triggers of a target that a change of `run_on` has retired. None of them runs late.
    fn plan_retired(mut self, schedules: &ScheduleHistory) -> Option<CatchUpPlan> {
        let (settled, retired_at) = (self.progress.settled_through, schedules.former_until()?);
        let through = self.limit_to_whole_periods(settled, self.bounds.through).min(retired_at);
        let ended = self.ended_pauses(self.bounds.through);
        for (schedule, after, until) in schedules.former() {
            self.account_as_edited(schedule, (after.max(settled), until.min(through)), &ended);
        }
        (through > self.progress.caught_up_through).then(|| self.plan(through, Vec::new()))
    }

    /// Records the triggers before an edit as missed. They are computed from the schedules that applied at the time: those
    /// that this host loaded and, for earlier times, those that the database kept.
    fn account_for_edit(&mut self, settled: DateTime<Utc>, edited_at: DateTime<Utc>, pauses: &[EndedPause]) {
        let (history, progress) = (self.history, self.progress);
        let mut stored = self.records.schedules.as_ref().map_or_default(|schedules| schedules.history.clone());
        if let (Some(FormerSchedule { schedule, since }), Some(until)) = (&progress.former, progress.edited_at) {
            stored.add(FormerPeriod {
                schedule: Schedule::from_stored(schedule, &self.job.name),
                since: *since,
                until,
            });
        }
        let kept_through = history.known_since().min(edited_at);
        let kept =
            stored.former().map(|(schedule, after, until)| (schedule, after.max(settled), until.min(kept_through)));
        // This target was retired while the job had another `run_on` or left this host out.
        let (job, host) = (self.job, self.host);
        let is_own = |loaded: &Job| loaded.placement.run_on == job.placement.run_on && host.accounts_for(loaded);
        let loaded = history.periods(job, settled, edited_at).filter(|(loaded, ..)| is_own(loaded));
        let loaded = loaded.map(|(loaded, after, through)| (&loaded.schedule, after, through));
        for (schedule, after, through) in kept.chain(loaded) {
            self.account_as_edited(schedule, (after, through), pauses);
        }
    }

    fn account_as_edited(&mut self, schedule: &Schedule, (after, through): Period, pauses: &[EndedPause]) {
        if after >= through {
            return;
        }
        self.account_for_blackouts(schedule, after, through);
        for (after, through) in self.account_for_pauses(schedule, pauses, after, through) {
            self.account(schedule, after, through, RangeKind::Missed, MissedReason::Edited);
        }
    }

    fn account(
        &mut self,
        schedule: &Schedule,
        after: DateTime<Utc>,
        through: DateTime<Utc>,
        kind: RangeKind,
        reason: MissedReason,
    ) {
        let claimed = BTreeSet::from_iter(self.progress.with_row.iter().chain(&self.records.with_other_run_on));
        let found = gaps(schedule, after, through, &Vec::from_iter(claimed.into_iter().copied()), 1);
        self.ranges.extend(found.and_then(|gaps| range(&gaps, 0, kind, reason)));
    }

    fn account_for_blackouts(&mut self, schedule: &Schedule, after: DateTime<Utc>, through: DateTime<Utc>) {
        let (kind, reason) = (RangeKind::Blackout, MissedReason::Blackout);
        let blackout = schedule.count_between(after, through.max(after)).blacked_out;
        let range = |blackout: TriggerSpan| TriggerRange {
            kind,
            from: blackout.first,
            to: blackout.last,
            count: blackout.count,
            reason,
        };
        self.ranges.extend(blackout.map(range));
    }

    /// Returns the triggers of these periods to run late, oldest first. The newest are preferred.
    fn choose_late_runs(&mut self, mut open: Vec<Period>) -> Vec<DateTime<Utc>> {
        if let (Some((from, holds)), None) = (self.paused_from, self.bounds.cannot_run) {
            let from = if holds { last_before(self.job, from) } else { from };
            open = self.reach_pause(&self.job.schedule, from, holds, open);
        }
        let most = match self.job.catch_up {
            CatchUp::None => 0,
            CatchUp::Latest => 1,
            CatchUp::All { max_runs, .. } => usize::try_from(max_runs).unwrap_or(usize::MAX),
        };
        let mut late = Vec::new();
        for period in open.into_iter().rev() {
            late.extend(self.choose_within(period, most - late.len()));
        }
        late.into_iter().rev().collect()
    }

    /// Returns up to `most` triggers of a period to run late, newest first, and records the others as one range.
    fn choose_within(&mut self, (settled, through): Period, most: usize) -> Vec<DateTime<Utc>> {
        let with_row = &self.progress.with_row;
        let Some(found) = gaps(&self.job.schedule, settled, through, with_row, most.saturating_add(1)) else {
            return Vec::new();
        };
        let recent: Vec<_> = found.newest.iter().copied().filter(|at| *at > self.bounds.since).collect();
        let late: Vec<_> = recent.iter().copied().rev().take(most).filter(|at| self.may_be_late(*at)).collect();
        // With `latest`, `most` is 0 once a later period has supplied the late run.
        let is_replaced = most == 0 || found.newest.iter().all(|at| self.has_newer_run(*at));
        let reason = match (self.bounds.cannot_run, self.job.catch_up) {
            (Some(why), _) => why,
            (None, CatchUp::None) => MissedReason::NoCatchUp,
            (None, CatchUp::Latest) if recent.is_empty() && !is_replaced => MissedReason::TooOld,
            (None, CatchUp::Latest) => MissedReason::Superseded,
            (None, CatchUp::All { .. }) if recent.len() > late.len() => MissedReason::TooMany,
            (None, CatchUp::All { .. }) => MissedReason::TooOld,
        };
        self.ranges.extend(range(&found, late.len(), RangeKind::Missed, reason));
        late
    }

    /// With `catch_up = "latest"`, a trigger does not run late once a newer one has a run, whatever its result.
    fn may_be_late(&self, at: DateTime<Utc>) -> bool {
        self.bounds.cannot_run.is_none()
            && (matches!(self.job.catch_up, CatchUp::All { .. })
                || !self.has_newer_run(at) && self.until_next(at).is_none_or(|left| left > MIN_WAIT))
    }

    fn has_newer_run(&self, at: DateTime<Utc>) -> bool {
        // Runs scheduled in the future were written under a wrong clock.
        self.progress.with_row.iter().rfind(|row| **row <= self.bounds.now).is_some_and(|newest| *newest > at)
    }

    /// Returns the time until the next trigger after `at` is due that no pause stops.
    fn until_next(&self, at: DateTime<Utc>) -> Option<TimeDelta> {
        let period = |pause: &Pause| pause.from..pause.until.unwrap_or(DateTime::<Utc>::MAX_UTC);
        next_due(self.job, at, &self.progress.pauses.iter().map(period).collect()).map(|due| due - self.bounds.now)
    }

    fn plan(self, through: DateTime<Utc>, late: Vec<DateTime<Utc>>) -> CatchUpPlan {
        let late = (0_u32..).zip(late).map(|(index, at)| late_run(self.job, self.host, self.until_next(at), index, at));
        let late = late.collect();
        let Self { job, progress, ranges, .. } = self;
        let rows_since = progress.settled_through.min(through);
        let is_seen = |at: &&DateTime<Utc>| **at > rows_since && **at <= through;
        CatchUpPlan {
            job: job.name.clone(),
            target: progress.target.clone(),
            from: progress.caught_up_through,
            through,
            rows_seen: u64::try_from(progress.with_row.iter().filter(is_seen).count()).unwrap_or(u64::MAX),
            rows_since,
            ranges,
            only_newest: job.catch_up == CatchUp::Latest,
            late,
        }
    }
}

/// A single late run waits only until the next trigger is due, which it must not follow. The runs of a series are
/// owed.
fn late_run(job: &Job, host: &Host, until_next: Option<TimeDelta>, index: u32, scheduled_at: DateTime<Utc>) -> LateRun {
    let for_host = WaitPolicy::of(job).wait(Cause::CatchUp).for_host;
    let (not_before, waits) = match job.catch_up {
        CatchUp::All { spacing, .. } => (spacing * index, for_host),
        CatchUp::Latest | CatchUp::None => {
            let left = until_next.map(|left| left.to_std().unwrap_or_default());
            (Duration::ZERO, left.map_or(for_host, |left| left.min(for_host)))
        }
    };
    LateRun {
        run: RunId::generate(),
        scheduled_at,
        resource: job.resource_on(&host.name),
        not_before: (!not_before.is_zero()).then_some(not_before),
        waits: waits + not_before,
        start_deadline: job.start_deadline,
        reruns_left: job.max_reruns(),
    }
}

/// Returns the range to record: all gaps except the newest `run_late`.
fn range(gaps: &Gaps, run_late: usize, kind: RangeKind, reason: MissedReason) -> Option<TriggerRange> {
    let count = gaps.count.saturating_sub(u64::try_from(run_late).unwrap_or(u64::MAX));
    let to = gaps.newest.len().checked_sub(run_late + 1).and_then(|index| gaps.newest.get(index))?;
    (count > 0).then_some(TriggerRange { kind, from: gaps.first, to: *to, count, reason })
}

#[cfg(test)]
mod tests;
