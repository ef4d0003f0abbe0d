//! One look at the tables for all that look at pages, and only while somebody does.

use std::convert::Infallible;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, timeout};

use crate::clock::DatabaseClock;
use crate::operator::held::Held;
use crate::operator::history::newest;
use crate::operator::{Jobs, Situation};
use crate::store::{LockRow, RunFilter, RunRow, SharedStore, StoreError};
use crate::trigger::RunState;

/// How old a look may be that somebody is shown who asks for a page.
const GOOD_FOR: Duration = Duration::from_secs(1);

/// The time between two looks while somebody goes on watching.
const INTERVAL: Duration = Duration::from_secs(2);

/// How long a page waits for a new look, and is made of an old one then.
const PATIENCE: Duration = Duration::from_millis(700);

/// How long a look may take.
const LOOK_WITHIN: Duration = Duration::from_secs(5);

/// What takes longer the more jobs there are is asked so seldom that it takes this part of the time at most.
const SHARE: u32 = 20;

/// So many triggers that were held off are looked at, of so long.
const HELD_OFF: u32 = 100;
const HELD_OFF_SINCE: TimeDelta = TimeDelta::hours(24);

/// What the tables said at one moment.
#[derive(Debug)]
pub struct Look {
    /// By the database's clock.
    pub at: DateTime<Utc>,
    /// Another one has another number.
    pub number: u64,
    /// How the fleet stands.
    pub situation: Situation,
    /// Locks that somebody holds.
    pub locks: Vec<Held>,
    /// The newest triggers that another run, or somebody else, kept from running.
    pub held_off: Vec<RunRow>,
    /// As they were a while ago, if there are many.
    pub jobs: Arc<Jobs>,
}

/// That the database doesn't answer.
#[derive(Clone, Debug)]
pub struct Away {
    /// Since when, by its clock as it is known here.
    pub since: DateTime<Utc>,
    /// What is said of it.
    pub error: String,
}

/// What is known.
#[derive(Clone, Debug, Default)]
pub struct Seen {
    /// The last look that had an answer.
    pub look: Option<Arc<Look>>,
    /// Whether that is still so, as far as anybody knows.
    pub away: Option<Away>,
    /// When the last try began.
    began: Option<Instant>,
}

/// Who looks, and what was seen.
#[derive(Debug, Default)]
pub struct Looks {
    /// Written by whoever looks on; read by pages.
    seen: watch::Sender<Seen>,
    /// Notified by pages that need a new look.
    wanted: Notify,
    /// How many go on watching. Written by them.
    watching: AtomicUsize,
    /// What was seen before is not good any more: somebody has changed something here.
    stale: Mutex<Option<Instant>>,
}

/// Somebody who goes on watching, until this is dropped.
#[derive(Debug)]
pub struct Watching(Arc<Looks>);

impl Drop for Watching {
    fn drop(&mut self) {
        self.0.watching.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Looks {
    /// What is known, not older than a second if the database answers in time.
    pub async fn fresh(&self) -> Seen {
        let mut seen = self.seen.subscribe();
        let least = Instant::now().checked_sub(GOOD_FOR).max(self.stale());
        let is_good = |seen: &Seen| seen.began.is_some() && seen.began >= least;
        if !is_good(&seen.borrow()) {
            self.wanted.notify_one();
            // Too late, or never: what is known has to do.
            timeout(PATIENCE, seen.wait_for(is_good)).await.map(drop).unwrap_or_default();
        }
        seen.borrow().clone()
    }

    /// Says that what was seen is not so any more.
    pub fn forget(&self) {
        *self.stale.lock().unwrap_or_else(PoisonError::into_inner) = Some(Instant::now());
    }

    /// Watches: there is a new look every two seconds.
    pub fn watch(self: &Arc<Self>) -> (Watching, watch::Receiver<Seen>) {
        self.watching.fetch_add(1, Ordering::Relaxed);
        self.wanted.notify_one();
        (Watching(self.clone()), self.seen.subscribe())
    }

    fn stale(&self) -> Option<Instant> {
        *self.stale.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Looks whenever somebody wants to know.
    ///
    /// # Cancel safety
    /// Dropped, nobody looks any more; pages are made of what is known.
    pub async fn look_on(&self, store: &SharedStore, clock: &DatabaseClock) -> Infallible {
        let (mut number, mut jobs) = (0, Seldom::default());
        loop {
            self.next_wish().await;
            let began = Instant::now();
            number += 1;
            let look = timeout(LOOK_WITHIN, Look::at_all(store, clock, number, &mut jobs)).await;
            let look = look.unwrap_or_else(|_| Err(format!("no response within {}s", LOOK_WITHIN.as_secs())));
            self.seen.send_modify(|seen| seen.learn(look, began, clock.now()));
        }
    }

    async fn next_wish(&self) {
        let wanted = self.wanted.notified();
        if self.watching.load(Ordering::Relaxed) == 0 {
            return wanted.await;
        }
        // Whoever watches may have left by then: one look more.
        timeout(INTERVAL, wanted).await.unwrap_or_default();
    }
}

impl Seen {
    /// Which look it is, for [`Answers`](super::answers::Answers); `None` while the database doesn't answer.
    pub fn number(&self) -> Option<u64> {
        let number = self.look.as_ref().map_or(0, |look| look.number);
        self.away.is_none().then_some(number)
    }

    fn learn(&mut self, look: Result<Look, String>, began: Instant, now: DateTime<Utc>) {
        self.began = Some(began);
        match look {
            Ok(look) => {
                self.look = Some(Arc::new(look));
                self.away = None;
            }
            Err(error) => {
                let since = self.away.as_ref().map_or(now, |away| away.since);
                self.away = Some(Away { since, error });
            }
        }
    }
}

impl Look {
    /// Since when all triggers are here that were held off; `None`: for a day.
    pub fn held_off_since(&self) -> Option<DateTime<Utc>> {
        self.held_off.get(HELD_OFF as usize - 1).map(|oldest| oldest.scheduled_at)
    }

    async fn at_all(
        store: &SharedStore,
        clock: &DatabaseClock,
        number: u64,
        jobs: &mut Seldom,
    ) -> Result<Self, String> {
        Self::read(store, clock, number, jobs).await.map_err(|error| error.to_string())
    }

    async fn read(
        store: &SharedStore,
        clock: &DatabaseClock,
        number: u64,
        jobs: &mut Seldom,
    ) -> Result<Self, StoreError> {
        let situation = Situation::read(store).await?;
        let locks = store.locks().await?.into_iter().filter(LockRow::is_live).collect();
        let locks = Held::of(store, locks).await?;
        let since = Some(clock.now() - HELD_OFF_SINCE);
        let held_off = RunFilter { state: Some(RunState::Skipped), since, ..newest(HELD_OFF) };
        let held_off = store.history(&held_off).await?;
        let jobs = jobs.read(store).await?;
        Ok(Self { at: clock.now(), number, situation, locks, held_off, jobs })
    }
}

/// What is asked seldom if it takes long.
#[derive(Debug, Default)]
struct Seldom {
    known: Arc<Jobs>,
    next: Option<Instant>,
}

impl Seldom {
    async fn read(&mut self, store: &SharedStore) -> Result<Arc<Jobs>, StoreError> {
        let began = Instant::now();
        if self.next.is_none_or(|next| next <= began) {
            self.known = Arc::new(Jobs::read(store).await?);
            self.next = Some(Instant::now() + began.elapsed() * SHARE);
        }
        Ok(self.known.clone())
    }
}
