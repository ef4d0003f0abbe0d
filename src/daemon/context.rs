//! What every component needs: this daemon's identity and clock, and the signals to stop or wake up.

use std::sync::Arc;

use tokio::sync::watch;
use tokio_util::task::TaskTracker;

use super::options::Options;
use super::wakeups::Wakeups;
use crate::clock::DatabaseClock;
use crate::fleet::InstanceId;
use crate::run::{Handover, HandoverPhase, StopLevel};
use crate::trigger::host::Host;

#[derive(Debug)]
pub(crate) struct Context {
    pub host: Host,
    pub instance: InstanceId,
    pub options: Options,
    pub clock: Arc<DatabaseClock>,
    pub wakeups: Wakeups,
    /// The tasks that claim or supervise runs. Shutdown and upgrades wait for them.
    pub tasks: TaskTracker,
    /// Pauses all work for an in-place upgrade.
    pub handover: Handover,
    stop: watch::Sender<StopLevel>,
}

impl Context {
    pub(crate) fn new(options: Options, instance: InstanceId, clock: DatabaseClock) -> Self {
        Self {
            host: Host { name: options.host.clone(), labels: options.labels.clone() },
            instance,
            options,
            clock: Arc::new(clock),
            wakeups: Wakeups::default(),
            tasks: TaskTracker::new(),
            handover: Handover::default(),
            stop: watch::Sender::default(),
        }
    }

    pub(crate) fn stop_level(&self) -> StopLevel {
        *self.stop.borrow()
    }

    pub(crate) fn set_stop_level(&self, level: StopLevel) {
        self.stop.send_replace(level);
    }

    pub(crate) fn watch_stop_level(&self) -> watch::Receiver<StopLevel> {
        self.stop.subscribe()
    }

    /// Waits until the stop level satisfies `reached`. Cancel safe.
    pub(crate) async fn stop_level_reached(&self, reached: impl Fn(StopLevel) -> bool) {
        self.stop.subscribe().wait_for(|level| reached(*level)).await.map(drop).ok();
    }

    /// Waits until shutdown has begun. Cancel safe.
    pub(crate) async fn stopping(&self) {
        self.stop_level_reached(|level| level != StopLevel::No).await;
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.stop_level() != StopLevel::No
    }

    /// Whether an upgrade is waiting for work in progress to finish.
    pub(crate) fn is_quiescing(&self) -> bool {
        self.handover.phase() != HandoverPhase::No
    }
}
