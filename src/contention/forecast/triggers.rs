//! Produces the scheduled triggers of a plan one at a time, and counts those that need not be played.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::time::Duration;

use chrono::{DateTime, Utc};

use super::plan::Plan;
use super::situation::Pace;
use crate::contention::replay::{Actor, Entry, Request};
use crate::trigger::TriggerKind;

/// Makes an exclusive bound inclusive.
const INSTANT: Duration = Duration::from_nanos(1);

/// Triggers are ordered as they are played.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Trigger {
    pub arrival: DateTime<Utc>,
    pub actor: usize,
    pub scheduled_at: DateTime<Utc>,
}

impl Trigger {
    pub(super) fn request(self) -> Request {
        let Self { arrival, actor, scheduled_at } = self;
        let (entry, kind) = (Entry::Scheduled, TriggerKind::Schedule);
        Request { actor, entry, scheduled_at, arrival, duration: None, kind, ignores_pauses: false }
    }
}

impl Plan<'_> {
    /// Returns the triggers of `actors` in order of arrival.
    pub(super) fn triggers(&self, actors: impl Iterator<Item = usize>) -> impl Iterator<Item = Trigger> {
        let mut next: BinaryHeap<_> = actors.filter_map(|actor| self.first_trigger(actor)).map(Reverse).collect();
        std::iter::from_fn(move || {
            let Reverse(trigger) = next.pop()?;
            next.extend(self.trigger_after(trigger.actor, trigger.arrival).map(Reverse));
            Some(trigger)
        })
    }

    pub(super) fn first_trigger(&self, actor: usize) -> Option<Trigger> {
        self.trigger_after(actor, self.now)
    }

    /// Returns the next trigger that arrives after `after`, outside the pauses, and has no run yet.
    fn trigger_after(&self, actor: usize, mut after: DateTime<Utc>) -> Option<Trigger> {
        let ((job, _), delay) = (self.jobs[actor]?, self.start_delays[actor]);
        while after < self.until {
            let scheduled_at = job.schedule.next_after(after - delay)?;
            let arrival = Some(scheduled_at + delay).filter(|arrival| *arrival <= self.until)?;
            after = match self.actors[actor].closures.pause_end(arrival) {
                // A trigger that is due exactly at the end of a pause runs.
                Some(end) => end - INSTANT,
                None if self.claimed.contains(&(actor, scheduled_at)) => arrival,
                None => return Some(Trigger { arrival, actor, scheduled_at }),
            };
        }
        None
    }

    /// Counts the triggers from the first one on, without producing them. Returns `None` if the count is not exact.
    pub(super) fn count_triggers(&self, actor: usize) -> Option<usize> {
        let (Some((job, _)), delay) = (self.jobs[actor], self.start_delays[actor]) else { return Some(0) };
        let (mut count, mut next) = (0, self.first_trigger(actor));
        while let Some(Trigger { arrival, scheduled_at, .. }) = next {
            let pause = self.actors[actor].closures.windows.next_start(arrival);
            let through = pause.map_or(self.until, |start| self.until.min(start - INSTANT));
            count +=
                job.schedule.count_between(scheduled_at - INSTANT, through - delay).live.filter(|it| it.exact)?.count;
            next = self.trigger_after(actor, through);
        }
        usize::try_from(count).ok()
    }

    /// Returns for each actor whether its triggers all start on time, and make no difference to any other run.
    ///
    /// That is so if its lock has a slot for every job that uses it, it is not part of a chain, and each of its runs ends
    /// before the next is due.
    pub(super) fn cannot_clash(&self, pace: Pace) -> Vec<bool> {
        let (mut users, mut limits) = (vec![0; self.locks.len()], vec![u32::MAX; self.locks.len()]);
        for actor in &self.actors {
            users[actor.lock] += 1;
            limits[actor.lock] = limits[actor.lock].min(actor.limit);
        }
        let mut busy_until = vec![self.now; self.actors.len()];
        for request in &self.open {
            let (own_lock, busy_until) = (self.actors[request.actor].lock, &mut busy_until[request.actor]);
            let Entry::Holding { lock, limit, .. } = request.entry else {
                *busy_until = DateTime::<Utc>::MAX_UTC;
                continue;
            };
            users[lock] += u32::from(lock != own_lock);
            limits[lock] = limits[lock].min(limit);
            let (due, end) = (
                request.scheduled_at + self.start_delays[request.actor],
                request.arrival + self.length_of(request, pace),
            );
            *busy_until = due.max(end).max(*busy_until);
        }
        let cannot_clash = |(number, actor): (usize, &Actor)| {
            let (Some((job, _)), Some(first)) = (self.jobs[number], self.first_trigger(number)) else { return false };
            users[actor.lock] <= limits[actor.lock]
                && actor.downstream.is_empty()
                && actor.upstreams == 0
                && busy_until[number] < first.arrival
                && self.hold_of(number, pace).0 < job.schedule.min_spacing(first.scheduled_at..self.until)
        };
        self.actors.iter().enumerate().map(cannot_clash).collect()
    }
}
