//! Finds the triggers of a schedule that have no run, in bounded time and memory. Pure.

use std::collections::VecDeque;

use chrono::{DateTime, TimeDelta, Utc};

use crate::job::schedule::Schedule;

/// The newest gaps are searched in a window that starts at this length and doubles.
const FIRST_WINDOW: TimeDelta = TimeDelta::seconds(64);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Gaps {
    pub(super) first: DateTime<Utc>,
    /// The newest gaps, oldest first, up to the requested number.
    pub(super) newest: VecDeque<DateTime<Utc>>,
    /// A lower bound if the schedule is too irregular to count exactly.
    pub(super) count: u64,
}

/// Returns the gaps in `(after, through]`, if any. `with_row` must be sorted, and `newest` at least 1.
pub(super) fn gaps(
    schedule: &Schedule,
    after: DateTime<Utc>,
    through: DateTime<Utc>,
    with_row: &[DateTime<Utc>],
    newest: usize,
) -> Option<Gaps> {
    let live = schedule.count_between(after, through).live?;
    let has_row = |at: &DateTime<Utc>| with_row.binary_search(at).is_ok();
    // A host with another version of the job may have runs at other times.
    let is_trigger = |at: &DateTime<Utc>| schedule.next_after(*at - TimeDelta::seconds(1)) == Some(*at);
    let inside = with_row.iter().filter(|at| (live.first..=live.last).contains(at));
    let rows = u64::try_from(inside.filter(|at| is_trigger(at)).count()).unwrap_or(u64::MAX);
    let mut first = live.first;
    while has_row(&first) {
        first = schedule.next_after(first).filter(|next| *next <= live.last)?;
    }
    let newest = newest_gaps(schedule, (first - TimeDelta::seconds(1), live.last), has_row, newest);
    let seen = u64::try_from(newest.len()).unwrap_or(u64::MAX);
    Some(Gaps { first, count: live.count.saturating_sub(rows).max(seen), newest })
}

fn newest_gaps(
    schedule: &Schedule,
    (after, through): (DateTime<Utc>, DateTime<Utc>),
    has_row: impl Fn(&DateTime<Utc>) -> bool,
    limit: usize,
) -> VecDeque<DateTime<Utc>> {
    let mut window = FIRST_WINDOW;
    loop {
        let from = (through - window).max(after);
        let mut found = VecDeque::with_capacity(limit.min(64));
        let triggers = std::iter::successors(schedule.next_after(from), |at| schedule.next_after(*at));
        for at in triggers.take_while(|at| *at <= through).filter(|at| !has_row(at)) {
            if found.len() == limit {
                found.pop_front();
            }
            found.push_back(at);
        }
        if found.len() == limit || from == after {
            return found;
        }
        window = window * 2;
    }
}
