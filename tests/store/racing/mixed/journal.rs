//! The answers that the hosts received, in the order of their arrival.

use std::cell::{Cell, Ref, RefCell};
use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use cronlatch::store::{LockAtEnd, Recorded, RunKey};
use cronlatch::trigger::{RunId, RunState};

/// What must happen with each seed.
const REQUIRED_EFFECTS: [&str; 18] = [
    "single claim",
    "batched claim",
    "duplicate refused",
    "pruned trigger refused",
    "paused trigger refused",
    "waiting run taken",
    "takeover",
    "single result",
    "batched result",
    "late result",
    "renewal",
    "loss",
    "rerun",
    "pause closed a run",
    "resume",
    "waiting run cancelled",
    "cancellation requested",
    "pruning",
];

#[derive(Clone, Debug)]
pub struct Lease {
    pub job: &'static str,
    pub key: RunKey,
}

#[derive(Debug)]
pub enum Event {
    /// A claim inserted the run for this scheduled time, in this state.
    Created(RunId, DateTime<Utc>, RunState),
    Granted(RunKey),
    /// The test made the run's lease expire at about this moment.
    Shortened(RunId),
    Renewed(RunId),
    Finished(RunId, RunState, Recorded, LockAtEnd),
    Lost {
        run: RunId,
        rerun: Option<RunId>,
    },
    Cancelled(RunId),
    CancelRequested(RunId),
    Paused,
    Resumed,
    Pruned(u64),
}

/// The event took effect between the ticks `sent` and `answered`.
#[derive(Debug)]
pub struct Entry {
    pub sent: u64,
    pub answered: u64,
    pub job: &'static str,
    pub event: Event,
}

impl Entry {
    pub fn run(&self) -> Option<RunId> {
        match self.event {
            Event::Created(run, ..)
            | Event::Granted(RunKey { run, .. })
            | Event::Shortened(run)
            | Event::Renewed(run)
            | Event::Finished(run, ..)
            | Event::Lost { run, .. }
            | Event::Cancelled(run)
            | Event::CancelRequested(run) => Some(run),
            Event::Paused | Event::Resumed | Event::Pruned(_) => None,
        }
    }
}

#[derive(Default)]
pub struct Journal {
    ticks: Cell<u64>,
    entries: RefCell<Vec<Entry>>,
    effects: RefCell<BTreeMap<&'static str, usize>>,
}

impl Journal {
    pub fn tick(&self) -> u64 {
        self.ticks.replace(self.ticks.get() + 1)
    }

    pub fn record(&self, sent: u64, job: &'static str, event: Event) {
        self.entries.borrow_mut().push(Entry { sent, answered: self.tick(), job, event });
    }

    pub fn entries(&self) -> Ref<'_, Vec<Entry>> {
        self.entries.borrow()
    }

    pub fn count(&self, effect: &'static str) {
        self.count_if(true, effect);
    }

    pub fn count_if(&self, has_happened: bool, effect: &'static str) {
        *self.effects.borrow_mut().entry(effect).or_default() += usize::from(has_happened);
    }

    pub fn effects(&self) -> BTreeMap<&'static str, usize> {
        self.effects.borrow().clone()
    }

    pub fn missing_effects(&self) -> Vec<&'static str> {
        let effects = self.effects.borrow();
        REQUIRED_EFFECTS.into_iter().filter(|effect| effects.get(effect).is_none_or(|count| *count == 0)).collect()
    }

    /// The grants whose result has not been sent, including those that have expired.
    pub fn leases(&self) -> Vec<Lease> {
        let mut leases = Vec::new();
        for entry in self.entries().iter() {
            match &entry.event {
                Event::Granted(key) => leases.push(Lease { job: entry.job, key: key.clone() }),
                Event::Finished(run, ..) => leases.retain(|lease| lease.key.run != *run),
                _ => {}
            }
        }
        leases
    }

    pub fn was_shortened(&self, run: RunId) -> bool {
        self.entries().iter().any(|entry| matches!(entry.event, Event::Shortened(shortened) if shortened == run))
    }

    /// Whether the job was certainly paused during all of the time between two ticks.
    pub fn was_paused(&self, job: &str, from: u64, to: u64) -> bool {
        let entries = self.entries();
        let mut changes =
            entries.iter().filter(|it| it.job == job && matches!(it.event, Event::Paused | Event::Resumed));
        changes.rfind(|it| it.sent < to).is_some_and(|last| matches!(last.event, Event::Paused) && last.answered < from)
    }

    pub fn is_paused(&self, job: &str) -> bool {
        self.was_paused(job, u64::MAX, u64::MAX)
    }

    /// The scheduled times of the job that have had a run.
    pub fn claimed_times(&self, job: &str) -> Vec<DateTime<Utc>> {
        let time = |entry: &Entry| if let Event::Created(_, at, _) = entry.event { Some(at) } else { None };
        self.entries().iter().filter(|entry| entry.job == job).filter_map(time).collect()
    }
}
