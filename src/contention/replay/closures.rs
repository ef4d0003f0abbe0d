//! What pauses and blackouts do to a run that has not started. This follows `trigger::waiting::decide`.

use super::{Run, Time};
use crate::clock::Periods;
use crate::job::CatchUp;
use crate::trigger::waiting::is_held_by_blackouts;
use crate::trigger::{MissedReason, TriggerKind};

/// The times at which a job starts no runs.
#[derive(Clone, Debug)]
pub(in crate::contention) struct Closures {
    /// The end of the present pause, of whichever kind.
    pub paused_until: Option<Time>,
    /// The maintenance windows and planned pauses, including one that has begun.
    pub windows: Periods,
    pub blackouts: Periods,
    /// Decides on a trigger that waits into a blackout.
    pub catch_up: CatchUp,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Interruption {
    HeldUntil(Time),
    Missed(MissedReason),
}

impl Closures {
    pub(super) fn none() -> Self {
        Self { paused_until: None, windows: Periods::default(), blackouts: Periods::default(), catch_up: CatchUp::None }
    }

    /// Returns the end of a pause that is in effect at this time. Another one can follow at once.
    pub(in crate::contention) fn pause_end(&self, at: Time) -> Option<Time> {
        self.paused_until.filter(|until| at < *until).or_else(|| Some(self.windows.containing(at)?.end))
    }

    /// Returns what keeps the run from starting at this moment.
    pub(super) fn interrupt(&self, run: &Run, now: Time) -> Option<Interruption> {
        let kind = run.request.kind;
        if !run.request.ignores_pauses && self.pause_end(now).is_some() {
            let holding = self.windows.containing(now).filter(|window| match kind {
                TriggerKind::After => run.request.scheduled_at < window.start,
                _ => run.is_owed || kind == TriggerKind::CatchUp,
            });
            return Some(match holding {
                Some(window) => Interruption::HeldUntil(window.end),
                None => Interruption::Missed(MissedReason::Paused),
            });
        }
        let blackout = self.blackouts.containing(now).filter(|_| is_held_by_blackouts(kind))?;
        let is_on_time = kind == TriggerKind::Schedule && !run.is_owed;
        match self.catch_up {
            // With `splay`, a trigger can be due in a blackout.
            _ if is_on_time && blackout.contains(&run.request.arrival) => None,
            CatchUp::None if is_on_time => Some(Interruption::Missed(MissedReason::Blackout)),
            _ => Some(Interruption::HeldUntil(blackout.end)),
        }
    }

    /// Returns when a run that begins to wait now is interrupted, unless it has started by then.
    pub(super) fn next_interruption(&self, run: &Run, now: Time) -> Option<Time> {
        let window = self.windows.next_start(now).filter(|_| !run.request.ignores_pauses);
        let blackout = self.blackouts.next_start(now).filter(|_| is_held_by_blackouts(run.request.kind));
        window.into_iter().chain(blackout).min()
    }

    /// Makes a run that is held a late or an owed one.
    pub(super) fn promote(&self, run: &mut Run) {
        match run.request.kind {
            TriggerKind::After => run.is_owed = true,
            TriggerKind::Schedule if !run.is_owed => {
                let is_backlog = matches!(self.catch_up, CatchUp::All { .. });
                (run.request.kind, run.is_owed, run.is_backlog) = (TriggerKind::CatchUp, is_backlog, is_backlog);
            }
            _ => {}
        }
    }
}
