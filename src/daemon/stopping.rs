//! How a daemon ends: by the first signal it drains, by the second it is gone.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc::Receiver;
use tokio::time::Instant;

use super::handover::Departure;
use super::{Order, Shared};
use crate::events;
use crate::run::{Phase, Stop};

/// How long the daemon waits, after the last signal, for what can't be stopped any faster, its
/// goodbye included.
pub(super) const LAST_WAIT: Duration = Duration::from_millis(1_500);

/// How long notices and pings may take that are on their way when all runs have ended.
pub(super) const NOTICES: Duration = Duration::from_secs(5);

/// How long a run may take to end and to be written, once its `kill_grace` is over.
pub(super) const AFTER_GRACE: Duration = Duration::from_secs(10);

/// What the orders have come to.
pub(super) enum Obeyed {
    /// The daemon stops.
    Stop,
    /// Its next version takes over.
    Depart(Box<Departure>),
}

impl Shared {
    /// What the runs are told.
    pub(super) fn stop_asked(&self) -> Stop {
        *self.stop.borrow()
    }

    /// Whether nothing new is to be started.
    pub(super) fn is_stopping(&self) -> bool {
        self.stop_asked() != Stop::No
    }

    /// Whether nothing new is to be begun: the daemon stops, or comes to rest.
    pub(super) fn begins_nothing(&self) -> bool {
        self.is_stopping() || self.runner.handover.phase() != Phase::No
    }

    /// Obeys until the first order to stop, or until the next version can take over.
    pub(super) async fn obey(self: &Arc<Self>, orders: &mut Receiver<Order>) -> Obeyed {
        loop {
            match self.next_order(orders).await {
                Order::State => self.say_state(),
                Order::Stop(signal) => {
                    self.begin_to_stop(signal);
                    return Obeyed::Stop;
                }
                Order::Upgrade => match self.upgrade_unless_stopped(orders).await {
                    Some(obeyed) => return obeyed,
                    None => self.go_on(),
                },
            }
        }
    }

    /// Makes way for the next version; `None` if it doesn't come to that.
    async fn upgrade_unless_stopped(self: &Arc<Self>, orders: &mut Receiver<Order>) -> Option<Obeyed> {
        let signal = tokio::select! {
            biased;
            signal = self.obey_until_next_stop(orders) => signal,
            made = self.upgrade() => match made {
                Ok(departure) => return Some(Obeyed::Depart(Box::new(departure))),
                Err(reason) => {
                    events::daemon_upgrade_refused(&reason);
                    return None;
                }
            },
        };
        self.go_on();
        events::daemon_upgrade_refused("the daemon is shutting down");
        self.begin_to_stop(signal);
        Some(Obeyed::Stop)
    }

    fn begin_to_stop(&self, signal: &str) {
        events::daemon_draining(signal, self.running(), self.options.drain);
        self.stop.send_replace(Stop::Draining);
    }

    /// Obeys until the first order to stop, while there is nothing yet that could be handed over.
    pub(super) async fn obey_until_stop(&self, orders: &mut Receiver<Order>) {
        let signal = self.obey_until_next_stop(orders).await;
        self.begin_to_stop(signal);
    }

    async fn next_order(&self, orders: &mut Receiver<Order>) -> Order {
        match orders.recv().await {
            Some(order) => order,
            // Nobody is left who could order anything.
            None => std::future::pending().await,
        }
    }

    /// Waits for all runs: as long as they may, then as long as their kill takes, then no longer.
    /// Gives the instant by which the daemon is to be gone.
    pub(super) async fn drain(&self, orders: &mut Receiver<Order>) -> Instant {
        self.tasks.close();
        self.report_ending(self.options.drain);
        let patience = async {
            match self.options.drain {
                Some(drain) => tokio::time::sleep(drain).await,
                None => match self.report_endless_drain().await {},
            }
            self.terminate().await;
        };
        tokio::select! {
            biased;
            () = self.tasks.wait() => return Instant::now() + LAST_WAIT,
            signal = self.obey_until_next_stop(orders) => events::daemon_hurried(signal, self.running()),
            () = patience => {}
        }
        self.kill().await
    }

    /// Ends all runs of a daemon that can't go on, as a drain that is over does.
    pub(super) async fn give_up(&self) -> Instant {
        self.tasks.close();
        self.report_ending(Some(Duration::ZERO));
        tokio::select! {
            biased;
            () = self.tasks.wait() => return Instant::now() + LAST_WAIT,
            () = self.terminate() => {}
        }
        self.kill().await
    }

    /// Tells all runs to end, and waits as long as that may take.
    async fn terminate(&self) {
        self.stop.send_replace(Stop::Terminate);
        let bound = *self.longest_grace.borrow() + AFTER_GRACE;
        tokio::time::sleep(bound).await;
        events::daemon_overstayed(self.running(), bound);
    }

    async fn kill(&self) -> Instant {
        self.stop.send_replace(Stop::Kill);
        let gone_by = Instant::now() + LAST_WAIT;
        tokio::time::timeout_at(gone_by, self.tasks.wait()).await.ok();
        gone_by
    }

    /// Obeys until the next order to stop, at a time when there can be no upgrade.
    async fn obey_until_next_stop(&self, orders: &mut Receiver<Order>) -> &'static str {
        loop {
            match self.next_order(orders).await {
                Order::State => self.say_state(),
                Order::Stop(signal) => return signal,
                Order::Upgrade => {
                    events::daemon_upgrade_refused("the daemon is starting, shutting down or already being upgraded")
                }
            }
        }
    }

    /// Lets those be told who are told how jobs fared; a little longer than the goodbye, but not past another order.
    pub(super) async fn tell_the_last(&self, orders: &mut Receiver<Order>, gone_by: Instant) {
        let is_hurried = self.stop_asked() == Stop::Kill;
        let until = if is_hurried { gone_by } else { gone_by + NOTICES };
        tokio::select! {
            told = tokio::time::timeout_at(until, self.runner.notices.finish()) => {
                if told.is_err() {
                    tracing::debug!("Some notifications were not sent before shutdown.");
                }
            }
            signal = self.obey_until_next_stop(orders), if !is_hurried => events::daemon_hurried(signal, 0),
        }
    }

    fn say_state(&self) {
        let database = match (self.health.is_reachable(), self.tokens.is_behind()) {
            (false, _) => "away",
            (true, true) => "behind",
            (true, false) => "reachable",
        };
        let offset = self.clock.offset().map(|offset| offset.num_milliseconds());
        events::daemon_state(self.running(), *self.queued.borrow(), self.live().len(), database, offset);
    }
}
