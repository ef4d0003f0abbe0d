//! Plans what becomes of a job's triggers that have no run. Pure.

use std::time::Duration;

use chrono::{DateTime, SubsecRound, TimeDelta, Utc};

use super::gaps::{Gaps, gaps};
use crate::daemon::host::Host;
use crate::daemon::jobs::DefinitionHistory;
use crate::daemon::scheduler::{MAX_DISPATCH_DELAY, start_delay};
use crate::job::schedule::{Schedule, TriggerSpan};
use crate::job::{CatchUp, Job, TypedJob};
use crate::store::{CatchUpPlan, JobProgress, LateRun, Pause, RangeKind, RestoreGap, TriggerRange};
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

/// Plans the triggers in `(watermark, through]` that have no run. Returns `None` if there is nothing to write.
///
/// An older trigger never runs after a newer one, except with `catch_up = "all"`.
pub(super) fn decide(
    job: &TypedJob,
    history: &DefinitionHistory,
    host: &Host,
    progress: &JobProgress,
    bounds: Bounds,
) -> Option<CatchUpPlan> {
    let watermark = progress.caught_up_through;
    let cannot_run = (!host.may_run(job)).then_some(MissedReason::NoHost);
    let bounds = Bounds { cannot_run: cannot_run.or(bounds.cannot_run), ..bounds };
    let mut builder = PlanBuilder { job, history, host, progress, bounds, ranges: Vec::new(), paused_from: None };
    if watermark - bounds.now > MAX_WATERMARK_LEAD {
        return Some(builder.plan(bounds.through, Vec::new()));
    }
    let is_due = || until_next(job, bounds.through, bounds.now).is_some_and(|left| left <= TimeDelta::zero());
    if bounds.skip_if_due && is_due() {
        return None;
    }
    let through = if bounds.cannot_run.is_none() { bounds.through } else { bounds.through.min(bounds.since) };
    let settled = progress.settled_through;
    let edited_at = progress.edited_at.map_or(settled, |at| at.max(settled));
    let through = builder.limit_to_whole_periods(edited_at, through);
    let edited_at = edited_at.min(through);
    let over = |pause: &Pause| {
        let until = pause.until.filter(|until| *until <= through)?;
        Some((last_before(job, pause.from), last_before(job, until)))
    };
    let ended: Vec<_> = progress.pauses.iter().filter_map(over).collect();
    builder.account_for_edit(settled, edited_at, &ended);
    builder.account_for_blackouts(&job.schedule, edited_at, through);
    let settled = builder.account_for_pauses(&job.schedule, &ended, edited_at, through);
    let late = builder.choose_late_runs(settled, through);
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
    job: &'a TypedJob,
    history: &'a DefinitionHistory,
    host: &'a Host,
    progress: &'a JobProgress,
    bounds: Bounds,
    ranges: Vec<TriggerRange>,
    /// The start of the first pause that the plan stops at, if the job is paused now.
    paused_from: Option<DateTime<Utc>>,
}

impl PlanBuilder<'_> {
    /// Limits `through` so that it does not split a pause or blackout, which is recorded as one range when it has ended.
    fn limit_to_whole_periods(&mut self, settled: DateTime<Utc>, through: DateTime<Utc>) -> DateTime<Utc> {
        let before_blackout = self.limit_to_before_blackout(settled, through);
        let continues_at = |at| move |pause: &&Pause| pause.until.is_none_or(|until| until > at);
        let Some(pause) = self.progress.pauses.iter().find(continues_at(before_blackout)) else {
            return before_blackout;
        };
        // A paused job gets no late runs.
        let is_paused = self.progress.pauses.iter().any(|pause| continues_at(self.bounds.now)(&pause));
        self.paused_from = is_paused.then_some(pause.from);
        self.limit_to_before_blackout(settled, before_blackout.min(last_before(self.job, pause.from)))
    }

    /// Limits `through` to the last trigger before a blackout that has not ended. It has ended if no trigger follows.
    fn limit_to_before_blackout(&self, settled: DateTime<Utc>, through: DateTime<Utc>) -> DateTime<Utc> {
        let passed = self.job.schedule.count_between(settled, through.max(settled));
        let Some(blackout) = passed.blacked_out else { return through };
        let last_live = passed.live.map_or(settled, |live| live.last);
        let continues = blackout.last > last_live && self.job.schedule.next_after(blackout.last).is_some();
        if continues { last_live } else { through }
    }

    /// Records one range for each pause. Triggers that were missing before a pause are missed, not run after it. Returns
    /// the time up to which triggers are accounted for.
    fn account_for_pauses(
        &mut self,
        schedule: &Schedule,
        pauses: &[Period],
        after: DateTime<Utc>,
        through: DateTime<Utc>,
    ) -> DateTime<Utc> {
        pauses.iter().fold(after, |after, pause| self.account_for_pause(schedule, *pause, after, through))
    }

    fn account_for_pause(
        &mut self,
        schedule: &Schedule,
        (from, until): Period,
        after: DateTime<Utc>,
        through: DateTime<Utc>,
    ) -> DateTime<Utc> {
        let (from, until) = (from.min(until), until.min(through));
        self.account_before_pause(schedule, from, after, from.min(through));
        self.account(schedule, from.max(after), until, RangeKind::Paused, MissedReason::Paused);
        until.max(after)
    }

    /// Records the triggers before a pause as missed. The pause excuses only those that could still have started.
    fn account_before_pause(
        &mut self,
        schedule: &Schedule,
        paused_from: DateTime<Utc>,
        after: DateTime<Utc>,
        through: DateTime<Utc>,
    ) {
        let then = Bounds::of(self.job, paused_from, ScanKind::Periodic);
        let (lost_through, reason) = match self.job.catch_up {
            CatchUp::None => (then.through, MissedReason::NoCatchUp),
            CatchUp::Latest | CatchUp::All { .. } => (then.since.min(then.through), MissedReason::TooOld),
        };
        self.account(schedule, after, lost_through.min(through), RangeKind::Missed, reason);
        self.account(schedule, lost_through.max(after), through, RangeKind::Missed, MissedReason::Paused);
    }

    /// Records the triggers before an edit as missed. They are computed from the schedules that applied at the time: those
    /// that this host loaded and, for earlier times, the one that the database kept.
    fn account_for_edit(&mut self, settled: DateTime<Utc>, edited_at: DateTime<Utc>, pauses: &[Period]) {
        let history = self.history;
        let kept = self.progress.former.as_ref().and_then(|former| {
            let since = former.since.map_or(settled, |since| since.max(settled));
            Some((
                Schedule::from_stored(&former.schedule, &self.job.name)?,
                since,
                history.known_since().min(edited_at),
            ))
        });
        let kept = kept.iter().map(|(schedule, after, through)| (schedule, *after, *through));
        let kept = kept.filter(|(_, after, through)| after < through);
        for (schedule, after, through) in kept.chain(history.periods(&self.job.schedule, settled, edited_at)) {
            self.account_for_blackouts(schedule, after, through);
            let rest = self.account_for_pauses(schedule, pauses, after, through);
            self.account(schedule, rest, through, RangeKind::Missed, MissedReason::Edited);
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
        let found = gaps(schedule, after, through, &self.progress.with_row, 1);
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

    /// Returns the triggers to run late, oldest first, and records the others as one range.
    fn choose_late_runs(&mut self, settled: DateTime<Utc>, through: DateTime<Utc>) -> Vec<DateTime<Utc>> {
        if let (Some(paused_from), None) = (self.paused_from, self.bounds.cannot_run) {
            self.account_before_pause(&self.job.schedule, paused_from, settled, through);
            return Vec::new();
        }
        let most = match self.job.catch_up {
            CatchUp::None => 0,
            CatchUp::Latest => 1,
            CatchUp::All { max_runs, .. } => usize::try_from(max_runs).unwrap_or(usize::MAX),
        };
        let with_row = &self.progress.with_row;
        let Some(found) = gaps(&self.job.schedule, settled, through, with_row, most.saturating_add(1)) else {
            return Vec::new();
        };
        let recent: Vec<_> = found.newest.iter().copied().filter(|at| *at > self.bounds.since).collect();
        let late: Vec<_> = recent.iter().copied().rev().take(most).filter(|at| self.may_be_late(*at)).collect();
        let reason = match (self.bounds.cannot_run, self.job.catch_up) {
            (Some(why), _) => why,
            (None, CatchUp::None) => MissedReason::NoCatchUp,
            (None, CatchUp::Latest) if recent.is_empty() => MissedReason::TooOld,
            (None, CatchUp::Latest) => MissedReason::Superseded,
            (None, CatchUp::All { .. }) if recent.len() > late.len() => MissedReason::TooMany,
            (None, CatchUp::All { .. }) => MissedReason::TooOld,
        };
        self.ranges.extend(range(&found, late.len(), RangeKind::Missed, reason));
        late.into_iter().rev().collect()
    }

    /// With `catch_up = "latest"`, a trigger does not run late once a newer one has a run, whatever its result.
    fn may_be_late(&self, at: DateTime<Utc>) -> bool {
        let has_newer = || {
            let mut rows = self.progress.with_row.iter().rev();
            // Runs scheduled in the future were written under a wrong clock.
            rows.find(|row| **row <= self.bounds.now).is_some_and(|newest| *newest > at)
        };
        self.bounds.cannot_run.is_none()
            && (matches!(self.job.catch_up, CatchUp::All { .. })
                || !has_newer() && until_next(self.job, at, self.bounds.now).is_none_or(|left| left > MIN_WAIT))
    }

    fn plan(self, through: DateTime<Utc>, late: Vec<DateTime<Utc>>) -> CatchUpPlan {
        let Self { job, host, progress, bounds, ranges, .. } = self;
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
            late: (0_u32..).zip(late).map(|(index, at)| late_run(job, host, bounds.now, index, at)).collect(),
        }
    }
}

/// Returns the time up to which triggers precede the start or end of a pause. Both often fall on a trigger: the one at
/// the start is paused, and the one at the end runs.
fn last_before(job: &Job, edge: DateTime<Utc>) -> DateTime<Utc> {
    let before = edge - TimeDelta::milliseconds(1);
    if job.schedule.next_after(before) == Some(edge) { before } else { edge }
}

/// Returns the time until the trigger after `at` is due.
fn until_next(job: &Job, at: DateTime<Utc>, now: DateTime<Utc>) -> Option<TimeDelta> {
    job.schedule.next_after(at).map(|next| next + start_delay(job) - now)
}

/// A single late run waits only until the next trigger is due, which it must not follow. The runs of a series are
/// owed.
fn late_run(job: &TypedJob, host: &Host, now: DateTime<Utc>, index: u32, scheduled_at: DateTime<Utc>) -> LateRun {
    let for_host = WaitPolicy::of(job).wait(Cause::CatchUp).for_host;
    let (not_before, waits) = match job.catch_up {
        CatchUp::All { spacing, .. } => (spacing * index, for_host),
        CatchUp::Latest | CatchUp::None => {
            let left = until_next(job, scheduled_at, now).map(|left| left.to_std().unwrap_or_default());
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
