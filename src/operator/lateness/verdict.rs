//! Decides whether too much time has passed since a job was due. Pure.

use std::time::Duration;

use chrono::{DateTime, Utc};

use super::due::check_interval;
use crate::clock::Periods;
use crate::store::watches::Watch;

/// The most time that a held lock excuses.
const MAX_HELD: Duration = Duration::from_secs(24 * 3_600);

/// How often a job is checked while it is late or excused, unless its limit is shorter.
const RECHECK: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub(super) struct Circumstances {
    /// Pauses, blackouts, inactive periods and expected drains.
    pub excused: Periods,
    /// When a run that was not hung held the job's lock.
    pub lock_held: Periods,
    pub without_host_since: Option<DateTime<Utc>>,
    pub is_left_to_host_down: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// No alert is due for at least this long.
    Wait(Duration),
    LeftToHostDown,
    BecomesLate,
    StaysLate,
}

/// Whether the job would be late under the worst circumstances.
pub(super) fn may_be_late(watch: &Watch, now: DateTime<Utc>) -> bool {
    let soonest = watch.due.zip(watch.rule.late_without_host()).map(|(due, limit)| due.at + limit);
    watch.late_since.is_some() || soonest.is_some_and(|soonest| soonest <= now)
}

pub(super) fn judge(watch: &Watch, circumstances: &Circumstances, now: DateTime<Utc>) -> Verdict {
    if circumstances.is_left_to_host_down {
        return Verdict::LeftToHostDown;
    }
    let is_excused = circumstances.excused.containing(now).is_some();
    // The excuse can end at any moment, and a short limit must not be overrun by a whole minute.
    let while_excused = RECHECK.min(check_interval(&watch.rule) / 4);
    match time_left(watch, circumstances, now).unwrap_or(RECHECK) {
        // A host that returns does not end the problem. Only a start does.
        _ if watch.late_since.is_some() && !is_excused => Verdict::StaysLate,
        _ if watch.late_since.is_some() => Verdict::Wait(while_excused),
        left if is_excused => Verdict::Wait(left.max(while_excused)),
        Duration::ZERO => Verdict::BecomesLate,
        left => Verdict::Wait(left),
    }
}

fn time_left(watch: &Watch, circumstances: &Circumstances, now: DateTime<Utc>) -> Option<Duration> {
    let Circumstances { excused, lock_held, without_host_since, .. } = circumstances;
    let counted_since = |since: DateTime<Utc>| {
        let unexcused = excused.time_outside(&(since..now));
        let with_free_lock = excused.union(lock_held).time_outside(&(since..now));
        with_free_lock.max(unexcused.saturating_sub(MAX_HELD))
    };
    let (rule, due_at) = (&watch.rule, watch.due?.at);
    let since = due_at.max(watch.counted_from.unwrap_or(due_at));
    let left = rule.late_after?.saturating_sub(counted_since(since));
    // If the job has a host, it can lose it at any moment.
    let without_host = without_host_since.unwrap_or(now).max(since).max(due_at + rule.start_delay);
    let start_deadline = rule.start_deadline.max(Duration::from_secs(1));
    Some(left.min(start_deadline.saturating_sub(counted_since(without_host))))
}

/// Records a verdict and plans the next check.
pub(super) fn apply(watch: &mut Watch, verdict: Verdict, now: DateTime<Utc>) {
    let longest = check_interval(&watch.rule);
    let delay = match verdict {
        Verdict::Wait(left) => left,
        Verdict::LeftToHostDown => longest,
        Verdict::BecomesLate | Verdict::StaysLate => RECHECK,
    };
    watch.check_at = now + delay.min(longest);
    match verdict {
        Verdict::BecomesLate => watch.late_since = Some(now),
        // The host may return just before the next check, and then needs time to catch up.
        Verdict::LeftToHostDown => watch.counted_from = Some(watch.check_at),
        Verdict::Wait(_) | Verdict::StaysLate => {}
    }
}
