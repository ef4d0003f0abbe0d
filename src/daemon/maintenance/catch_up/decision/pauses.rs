//! How pauses and blackouts divide the triggers of a plan.

use chrono::{DateTime, TimeDelta, Utc};

use super::{Bounds, Period, PlanBuilder, ScanKind};
use crate::daemon::scheduler::start_delay;
use crate::job::schedule::Schedule;
use crate::job::{CatchUp, Job};
use crate::store::{Pause, RangeKind};
use crate::trigger::MissedReason;

/// The triggers `(after, through]` of a pause that has ended.
#[derive(Clone, Copy)]
pub(super) struct EndedPause {
    period: Period,
    holds: bool,
}

impl PlanBuilder<'_> {
    fn holds(&self, pause: &Pause) -> bool {
        self.records.holding_pauses.contains(&pause.from)
    }

    pub(super) fn ended_pauses(&self, through: DateTime<Utc>) -> Vec<EndedPause> {
        let ended = |pause: &Pause| {
            let until = pause.until.filter(|until| *until <= through)?;
            let period = (last_before(self.job, pause.from), last_before(self.job, until));
            Some(EndedPause { period, holds: self.holds(pause) })
        };
        self.progress.pauses.iter().filter_map(ended).collect()
    }

    /// Limits `through` so that it does not split a pause or blackout, which is recorded as one range when it has ended.
    ///
    /// The last trigger before a blackout can be in a pause, and the reverse, so both limits apply until neither moves it.
    pub(super) fn limit_to_whole_periods(&mut self, settled: DateTime<Utc>, through: DateTime<Utc>) -> DateTime<Utc> {
        let continues_at = |at| move |pause: &&Pause| pause.until.is_none_or(|until| until > at);
        let current = self.progress.pauses.iter().find(continues_at(self.bounds.now));
        let mut limit = self.limit_to_before_blackout(settled, through);
        while let Some(pause) = self.progress.pauses.iter().find(continues_at(limit)) {
            self.paused_from = current.map(|current| (pause.from, self.holds(pause) && self.holds(current)));
            let before_pause = last_before(self.job, pause.from);
            if limit <= before_pause {
                break;
            }
            limit = self.limit_to_before_blackout(settled, before_pause);
        }
        limit
    }

    /// Limits `through` to the last trigger before a blackout that has not ended. It has ended if no trigger follows.
    fn limit_to_before_blackout(&self, settled: DateTime<Utc>, through: DateTime<Utc>) -> DateTime<Utc> {
        let passed = self.job.schedule.count_between(settled, through.max(settled));
        let Some(blackout) = passed.blacked_out else { return through };
        let last_live = passed.live.map_or(settled, |live| live.last);
        let continues = blackout.last > last_live && self.job.schedule.next_after(blackout.last).is_some();
        if continues { last_live } else { through }
    }

    /// Records one range for each pause. Returns the periods whose triggers are still to be accounted for, in order.
    pub(super) fn account_for_pauses(
        &mut self,
        schedule: &Schedule,
        pauses: &[EndedPause],
        mut after: DateTime<Utc>,
        through: DateTime<Utc>,
    ) -> Vec<Period> {
        let mut open = Vec::new();
        for &EndedPause { period: (from, until), holds } in pauses {
            let (from, until) = (from.min(until), until.min(through));
            open.push((after, from.min(through)));
            open = self.reach_pause(schedule, from, holds, open);
            self.account(schedule, from.max(after), until, RangeKind::Paused, MissedReason::Paused);
            after = until.max(after);
        }
        open.push((after, through));
        open
    }

    /// Records the triggers of these periods that a later pause closes, and returns the periods of the others. One that
    /// holds earlier times closes only those that `splay` delays into it.
    pub(super) fn reach_pause(
        &mut self,
        schedule: &Schedule,
        from: DateTime<Utc>,
        holds: bool,
        open: Vec<Period>,
    ) -> Vec<Period> {
        let due_before = from - start_delay(self.job);
        let mut left = Vec::new();
        for (after, through) in open {
            if holds && self.job.catch_up != CatchUp::None {
                self.account(schedule, due_before.max(after), through, RangeKind::Missed, MissedReason::Paused);
                left.push((after, through.min(due_before)));
            } else {
                self.account_before_pause(schedule, from, holds, (after, through));
            }
        }
        left
    }

    /// Records the triggers before a pause as missed. The pause excuses only those that could still have started.
    fn account_before_pause(
        &mut self,
        schedule: &Schedule,
        paused_from: DateTime<Utc>,
        holds: bool,
        (after, through): Period,
    ) {
        let then = Bounds::of(self.job, paused_from, ScanKind::Periodic);
        let (lost_through, reason) = match self.job.catch_up {
            // What was due before this daemon started was not waiting when a window began. The outage lost it.
            CatchUp::None if holds => {
                let down_through = self.history.known_since().min(paused_from) - start_delay(self.job);
                (then.through.max(down_through), MissedReason::NoCatchUp)
            }
            CatchUp::None => (then.through, MissedReason::NoCatchUp),
            CatchUp::Latest | CatchUp::All { .. } => (then.since.min(then.through), MissedReason::TooOld),
        };
        self.account(schedule, after, lost_through.min(through), RangeKind::Missed, reason);
        self.account(schedule, lost_through.max(after), through, RangeKind::Missed, MissedReason::Paused);
    }
}

/// Returns the time up to which triggers precede the start or end of a pause. Both often fall on a trigger: the one at
/// the start is paused, and the one at the end runs.
pub(super) fn last_before(job: &Job, edge: DateTime<Utc>) -> DateTime<Utc> {
    let before = edge - TimeDelta::milliseconds(1);
    if job.schedule.next_after(before) == Some(edge) { before } else { edge }
}
