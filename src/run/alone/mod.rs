//! Runs that this host begins by itself while it doesn't reach the database, for jobs that say so
//! (`when_unreachable = "run"`).
//!
//! What keeps such a run from running twice is its host's own lock ([`HostLocks`](super::HostLocks)), which every run of
//! such a job has, whoever granted it. The tables hear of it later, from the page that was written before it began:
//!
//! ```text
//!  begun -- the database is back --> adopted: a row and a lock, renewed as any other
//!    |                                 |
//!    +----------- ended ---------------+--> recorded, and forgotten here
//! ```
//! A page is its daemon's as long as that lives. What a daemon that was killed leaves is recorded by the next one: as it
//! ended, or, if nobody knows, as lost.
//!
//! It does *not* know what was changed in the database meanwhile: a job that somebody paused there runs on.

mod page;
mod recording;
mod running;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::time::timeout;

use self::page::Page;
use super::assignment::Assignment;
use crate::events::{self, RunLabel};
use crate::job::JobName;
use crate::lease::Lease;
use crate::lock::{FencingToken, Resource};
use crate::store::{Claim, Ending, Follower, WhenHeld};
use crate::trigger::{RunId, SkipReason, Trigger};

pub use self::running::BegunAlone;

/// How long the disk is waited for.
const PATIENCE: Duration = Duration::from_secs(2);

/// What a host has run by itself, until the tables know of it.
#[derive(Debug)]
pub struct Alone {
    /// Where the pages are; `None` if there is no such place.
    folder: Option<PathBuf>,
    /// Written by runs that begin and end, and by whoever records them; sorted by their ids, and so by time.
    entries: Mutex<BTreeMap<RunId, Entry>>,
    /// Changed with the entries.
    changed: watch::Sender<()>,
}

/// A run as it began.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Begun {
    claim: Claim,
    since: DateTime<Utc>,
    followers: Vec<Follower>,
}

/// One of them.
#[derive(Debug)]
struct Entry {
    begun: Begun,
    /// `None` if a daemon before this one began it.
    assignment: Option<Arc<Assignment>>,
    page: Arc<Page>,
    /// Triggers that came meanwhile, and found its lock held.
    held_off: Vec<Claim>,
    ending: Option<Ending>,
    standing: Standing,
}

/// What the tables know of a run.
#[derive(Debug)]
enum Standing {
    Nothing,
    /// That it is under way.
    Adopted(Lease),
    /// The same, but nobody renews its lock any more.
    Ending(FencingToken),
}

fn warn_unreadable(cause: &str) {
    tracing::warn!("Cannot read the files of earlier offline runs. They stay unrecorded until the next start: {cause}");
}

impl Alone {
    /// Those of a state directory.
    pub fn new(state_dir: Option<&Path>) -> Self {
        let folder = state_dir.map(|folder| folder.join("unrecorded"));
        Self { folder, entries: Mutex::default(), changed: watch::Sender::default() }
    }

    /// Takes on what daemons before this one have left. Those that another daemon of this host has are its own.
    ///
    /// # Cancel safety
    /// Dropped, some are not taken on until the next start.
    pub async fn take_on(&self) {
        let Some(folder) = self.folder.clone() else { return };
        let reading = tokio::task::spawn_blocking(move || Page::all_in(&folder));
        let left = match timeout(PATIENCE, reading).await {
            Ok(Ok(left)) => left,
            Ok(Err(panic)) => return warn_unreadable(&panic.to_string()),
            Err(_) => return warn_unreadable("reading the state directory timed out"),
        };
        for (page, begun, ending) in left {
            let page = Arc::new(page);
            let entry =
                Entry { begun, assignment: None, page, held_off: Vec::new(), ending, standing: Standing::Nothing };
            self.change(|entries| drop(entries.insert(entry.begun.claim.run, entry)));
        }
    }

    /// Whether some run of a job has no row yet: what seems to be missing may have run.
    pub fn concerns(&self, job: &JobName) -> bool {
        let has_no_row = |entry: &Entry| matches!(entry.standing, Standing::Nothing);
        self.entries().values().any(|entry| has_no_row(entry) && entry.begun.claim.trigger.job == *job)
    }

    /// Whether a trigger has run here that is not recorded yet.
    pub fn has_run(&self, trigger: &Trigger) -> bool {
        self.entries().values().any(|entry| entry.begun.claim.trigger == *trigger)
    }

    /// What changes when there is something to record.
    pub fn watch(&self) -> watch::Receiver<()> {
        self.changed.subscribe()
    }

    /// Waits until a run is recorded.
    ///
    /// # Cancel safety
    /// Safe.
    pub async fn is_recorded(&self, run: RunId) {
        let mut changed = self.changed.subscribe();
        while self.entries().contains_key(&run) {
            // The sender is our own, so the wait can't fail.
            changed.changed().await.unwrap_or_default();
        }
    }

    /// Notes that a run held a trigger off, which is skipped; false if none that the tables don't know of has its lock.
    fn hold_off(&self, claim: &Claim) -> bool {
        let lock = &claim.claimant.resource;
        let is_noted = self.entries().values_mut().find(|entry| entry.holds(lock)).is_some_and(|holder| {
            holder.held_off.push(Claim { when_held: WhenHeld::Skip, ..claim.clone() });
            true
        });
        if is_noted {
            let label = RunLabel { trigger: &claim.trigger, run: claim.run, attempt: claim.attempt, lock, token: None };
            events::run_skipped(label, SkipReason::LockHeld);
        }
        is_noted
    }

    /// The run has ended, and nothing of it is left.
    async fn ended(&self, run: RunId, ending: Ending) {
        let page = self.entries().get(&run).map(|entry| entry.page.clone());
        if let Some(page) = page {
            page.write_end(&ending).await;
        }
        self.change(|entries| {
            if let Some(entry) = entries.get_mut(&run) {
                entry.ending = Some(ending);
            }
        });
    }

    /// Forgets a run: it is recorded, or was none.
    async fn forget(&self, run: RunId) -> Option<Entry> {
        let entry = self.entries().remove(&run);
        if let Some(entry) = &entry {
            entry.page.clone().remove().await;
        }
        self.changed.send_replace(());
        entry
    }

    fn change<T>(&self, change: impl FnOnce(&mut BTreeMap<RunId, Entry>) -> T) -> T {
        let changed = change(&mut self.entries());
        self.changed.send_replace(());
        changed
    }

    fn entries(&self) -> MutexGuard<'_, BTreeMap<RunId, Entry>> {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Entry {
    /// Whether it is under way under this lock, and the tables don't know.
    fn holds(&self, lock: &Resource) -> bool {
        let is_unknown = matches!(self.standing, Standing::Nothing);
        is_unknown && self.ending.is_none() && self.begun.claim.claimant.resource == *lock
    }
}
