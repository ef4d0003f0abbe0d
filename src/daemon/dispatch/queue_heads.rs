//! Decides how much of the lock queues a poll reads, so that its cost does not depend on their length.
//!
//! A host needs only the first few runs of a queue that it could start. Usually those are the first of the queue. If they
//! are not, the next poll reads further. A full list now and then finds what the heads cannot show: a run whose lock has
//! changed.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use crate::clock::BootInstant;
use crate::daemon::jobs::JobSet;
use crate::fleet::HostName;
use crate::lock::Resource;
use crate::store::queues::confirmed_places;
use crate::store::waits::Scope;
use crate::trigger::waiting::WaitFacts;

const FULL_LIST_INTERVAL: Duration = Duration::from_secs(60);

/// How many runs are read beyond those that the last poll needed, which allows for the ones that have started since.
const MARGIN: u32 = 2;

/// Enough for a lock with one slot.
const MIN_DEPTH: u32 = 6;

/// How far the next poll reads.
#[derive(Default)]
pub(super) struct QueueHeads {
    depth: u32,
    /// When the last full list was read, and with which jobs.
    full_list: Option<(BootInstant, Weak<JobSet>)>,
}

/// What one poll has found in each queue.
pub(super) struct Survey {
    /// `None` for a full list.
    depth: Option<u32>,
    queues: HashMap<Resource, Head>,
}

#[derive(Default)]
struct Head {
    listed: u32,
    /// How many of the runs so far this host could start, if it had the lock and room.
    startable: usize,
    /// How many runs had been listed when there were enough of those.
    enough_at: Option<u32>,
}

impl QueueHeads {
    pub(super) fn scope<'a>(&self, host: &'a HostName, jobs: &Arc<JobSet>) -> Scope<'a> {
        let is_recent = |(at, with): &(BootInstant, Weak<JobSet>)| {
            !(*at + FULL_LIST_INTERVAL).has_passed() && with.as_ptr() == Arc::as_ptr(jobs)
        };
        match self.full_list.as_ref().is_some_and(is_recent) {
            true => Scope::Heads { host, depth: self.depth.max(MIN_DEPTH) },
            false => Scope::Host(host),
        }
    }

    /// Call it once the list for [`Self::scope`] has been read.
    pub(super) fn begin(&mut self, scope: Scope<'_>, jobs: &Arc<JobSet>) -> Survey {
        let depth = if let Scope::Heads { depth, .. } = scope { Some(depth) } else { None };
        if depth.is_none() {
            self.full_list = Some((BootInstant::now(), Arc::downgrade(jobs)));
        }
        Survey { depth, queues: HashMap::new() }
    }

    /// Sets the depth of the next poll. Returns whether this one has stopped short of runs that it needs.
    pub(super) fn end(&mut self, survey: &Survey) -> bool {
        let is_short = |head: &Head| head.enough_at.is_none() && Some(head.listed) >= survey.depth.or(Some(u32::MAX));
        let needed = |head: &Head| match head.enough_at {
            Some(listed) => listed + MARGIN,
            None if is_short(head) => head.listed.saturating_mul(4),
            None => head.listed + MARGIN,
        };
        self.depth = survey.queues.values().map(needed).max().unwrap_or_default();
        survey.queues.values().any(is_short)
    }
}

impl Survey {
    /// Whether some queue may have runs that are not in this list.
    pub(super) fn is_truncated(&self, runs: &[WaitFacts]) -> bool {
        let mut lengths = HashMap::<&Resource, u32>::new();
        runs.iter().flat_map(|run| &run.queues).for_each(|entry| *lengths.entry(&entry.lock).or_default() += 1);
        self.depth.is_some_and(|depth| lengths.values().any(|length| *length >= depth))
    }

    pub(super) fn is_full(&self) -> bool {
        self.depth.is_none()
    }

    /// Counts the next run of the list. `takes` is the lock under which this host would start it, with its slots.
    pub(super) fn count(&mut self, run: &WaitFacts, takes: Option<(&Resource, u32)>) {
        for entry in &run.queues {
            let head = self.queues.entry(entry.lock.clone()).or_default();
            head.listed += 1;
            if let Some((_, slots)) = takes.filter(|(lock, _)| entry.is_ready && **lock == entry.lock) {
                head.startable += 1;
                head.enough_at = head.enough_at.or((head.startable >= confirmed_places(slots)).then_some(head.listed));
            }
        }
    }

    /// Takes back the count of a run that has left the queue of this lock.
    pub(super) fn granted(&mut self, lock: &Resource) {
        if let Some(head) = self.queues.get_mut(lock) {
            (head.startable, head.enough_at) = (head.startable.saturating_sub(1), None);
        }
    }
}
