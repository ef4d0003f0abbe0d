//! When to look for requests: at once when the database says so, else each second, and seldom while nothing goes on here and
//! nothing waits anywhere. And who tells the others that runs wait: whoever may have left them.

use std::sync::atomic::Ordering;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tokio::task::JoinSet;

use super::Shared;
use crate::clock::BootInstant;
use crate::run::Stop;
use crate::store::{AskedFor, Listener, Notified, StoreError};

/// The time between two looks where nobody says when: with the look itself a request is seen within two seconds.
const INTERVAL: Duration = Duration::from_secs(1);

/// The most while nothing goes on: so late is heard what a notification was lost of, and long silence makes firewalls forget a
/// connection.
const LONGEST: Duration = Duration::from_secs(40);

/// The least time between two looks, whatever is heard.
const SHORTEST: Duration = Duration::from_millis(50);

/// All hosts hear at once, and one that looks a little later than another finds that it has taken what was asked for.
const STEP: Duration = Duration::from_millis(10);

/// How long until it is tried again to listen, at first and at last.
const TRY_AGAIN: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(600));

type Tried = Result<Option<Box<dyn Listener>>, StoreError>;

/// Asks for requests, over a connection that listens while there is one.
#[derive(Debug)]
pub(super) struct Listening {
    listener: Option<Box<dyn Listener>>,
    /// A try to have one, beside the looks, for it may take long.
    trying: JoinSet<Tried>,
    /// When to try next, and how long to wait after that.
    try_at: BootInstant,
    pause: Duration,
    /// Whether this host may have left runs to others since it last told them.
    may_have_left: bool,
    /// Tells them, beside the looks.
    telling: JoinSet<Result<(), StoreError>>,
    /// When to look next for runs that nobody will end.
    look_for_stuck_at: BootInstant,
}

/// What ends a wait, or may change it.
enum Event {
    Time,
    Heard(Result<Notified, StoreError>),
    Stirred,
    Tried(Option<Tried>),
}

impl Listening {
    pub(super) fn new() -> Self {
        let now = BootInstant::now();
        Self {
            listener: None,
            trying: JoinSet::new(),
            try_at: now,
            pause: TRY_AGAIN.0,
            // The version before may have.
            may_have_left: true,
            telling: JoinSet::new(),
            look_for_stuck_at: now,
        }
    }

    /// Waits until it is time to look. `is_quiet`: the last look found nothing that has to be followed.
    ///
    /// # Cancel safety
    /// Safe.
    pub(super) async fn wait(&mut self, shared: &Shared, is_quiet: bool) {
        tokio::time::sleep(SHORTEST).await;
        let may_doze = is_quiet && self.listener.is_some() && shared.may_doze();
        let soon = || BootInstant::now() + INTERVAL;
        let mut until = soon();
        if may_doze {
            until = until.max(self.look_for_stuck_at.min(BootInstant::now() + LONGEST));
        }
        loop {
            let event = tokio::select! {
                () = until.reached() => Event::Time,
                heard = heard(&mut self.listener) => Event::Heard(heard),
                () = shared.store.stirred() => Event::Stirred,
                tried = tried(&mut self.trying) => Event::Tried(tried),
            };
            match event {
                Event::Time => return,
                Event::Heard(Ok(Notified::Asked)) => return shared.let_others_look().await,
                Event::Heard(Ok(Notified::RunsWait)) if may_doze => return shared.let_others_look().await,
                // It looks soon enough.
                Event::Heard(Ok(Notified::RunsWait)) => {}
                Event::Heard(Err(error)) => {
                    // Until now the database was there.
                    if shared.health.is_reachable() {
                        shared.health.answered();
                    }
                    return self.lose(&error);
                }
                Event::Stirred => {
                    self.may_have_left = true;
                    until = until.min(soon());
                }
                Event::Tried(tried) => {
                    self.take(tried);
                    // What was asked for in between, nobody has heard.
                    if self.listener.is_some() {
                        return;
                    }
                }
            }
        }
    }

    /// Looks for requests. Where listening fails, it asks as anybody would: only that speaks of the database.
    ///
    /// # Errors
    /// [`StoreError`].
    pub(super) async fn look(&mut self, shared: &Shared) -> Result<AskedFor, StoreError> {
        let for_stuck = self.look_for_stuck_at.has_passed();
        let mut asked = None;
        if let Some(listener) = &mut self.listener {
            match listener.asked_for(shared.instance, for_stuck).await {
                Ok(found) => asked = Some(found),
                Err(error) => self.lose(&error),
            }
        }
        let asked = match asked {
            Some(asked) => asked,
            None => shared.store.asked_for(shared.instance, for_stuck).await?,
        };
        if for_stuck {
            // Once a heartbeat or a little less often, and not all hosts at once: the first of them finds it.
            self.look_for_stuck_at = BootInstant::now() + shared.options.heartbeat.mul_f64(1.0 + fastrand::f64() / 4.0);
        }
        if self.listener.is_none() && self.trying.is_empty() && self.try_at.has_passed() {
            let store = shared.store.clone();
            self.trying.spawn(async move { store.listen().await });
        }
        Ok(asked)
    }

    /// Tells the other hosts that runs wait, if they may not know it.
    pub(super) fn tell_others(&mut self, shared: &Shared, runs_wait: bool) {
        while let Some(told) = self.telling.try_join_next() {
            if let Ok(Err(error)) = told {
                tracing::debug!("Cannot notify other hosts of waiting runs: {error}");
                self.may_have_left = true;
            }
        }
        if self.telling.is_empty() && std::mem::take(&mut self.may_have_left) && runs_wait {
            let store = shared.store.clone();
            self.telling.spawn(async move { store.notify_of_waiting().await });
        }
    }

    fn take(&mut self, tried: Option<Tried>) {
        match tried {
            Some(Ok(Some(listener))) => {
                self.listener = Some(listener);
                self.pause = TRY_AGAIN.0;
            }
            // What lies between is most likely as it is for good.
            Some(Ok(None)) => self.pause = TRY_AGAIN.1,
            Some(Err(error)) => tracing::debug!("Cannot listen for database notifications and will retry: {error}"),
            // A panic, which was said already.
            None => {}
        }
        self.try_at = BootInstant::now() + self.pause;
        self.pause = (self.pause * 2).min(TRY_AGAIN.1);
    }

    fn lose(&mut self, error: &StoreError) {
        tracing::debug!("Stopped listening for database notifications: {error}");
        self.listener = None;
    }
}

/// Whether nothing has to be followed of what a look has found. What is planned for later has time until the look before it.
pub(super) fn is_quiet(asked: &AskedFor, now: DateTime<Utc>) -> bool {
    let soon = now + TimeDelta::from_std(LONGEST * 2).unwrap_or_default();
    !asked.runs_wait && asked.cancels.is_empty() && asked.starts.iter().all(|start| start.at > soon)
}

/// What a listener hears; nothing ever without one.
async fn heard(listener: &mut Option<Box<dyn Listener>>) -> Result<Notified, StoreError> {
    match listener {
        Some(listener) => listener.notified().await,
        None => std::future::pending().await,
    }
}

/// What a try came to; nothing ever without one.
async fn tried(trying: &mut JoinSet<Tried>) -> Option<Tried> {
    match trying.join_next().await {
        Some(tried) => tried.ok(),
        None => std::future::pending().await,
    }
}

impl Shared {
    /// Whether this host may look seldom: nothing goes on here, and all others tell it what waits.
    fn may_doze(&self) -> bool {
        self.running() == 0 && *self.stop.borrow() == Stop::No && !self.fleet_is_mixed.load(Ordering::Relaxed)
    }

    async fn let_others_look(&self) {
        let others = u32::try_from(self.live().len().saturating_sub(1)).unwrap_or(u32::MAX);
        tokio::time::sleep(STEP.saturating_mul(others).min(INTERVAL).mul_f64(fastrand::f64())).await;
    }
}
