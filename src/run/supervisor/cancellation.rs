//! Delivers cancellation requests to the runs that are active on this host.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::watch;

use crate::store::CancelCause;
use crate::trigger::RunId;

/// A registry through which active runs can be cancelled. Clones share the registry.
#[derive(Clone, Debug, Default)]
pub struct Cancellations {
    runs: Arc<Mutex<HashMap<RunId, watch::Sender<Option<CancelCause>>>>>,
}

/// Receives the cancellation of one run. Dropping it unregisters the run.
#[derive(Debug)]
pub struct CancelListener {
    run: RunId,
    cause: watch::Receiver<Option<CancelCause>>,
    registry: Cancellations,
}

impl Cancellations {
    /// Makes a run cancellable. Each attempt has its own run ID and registers separately.
    pub fn register(&self, run: RunId) -> CancelListener {
        let (sender, cause) = watch::channel(None);
        self.runs.lock().insert(run, sender);
        CancelListener { run, cause, registry: self.clone() }
    }

    pub(crate) fn is_active(&self, run: RunId) -> bool {
        self.runs.lock().contains_key(&run)
    }

    /// Cancels a run, keeping the first cause if there are several. Returns false if the run is not active here.
    pub fn cancel(&self, run: RunId, cause: CancelCause) -> bool {
        let runs = self.runs.lock();
        let Some(sender) = runs.get(&run) else { return false };
        sender.send_if_modified(|current| {
            let is_first = current.is_none();
            current.get_or_insert(cause);
            is_first
        });
        true
    }
}

impl CancelListener {
    /// Waits until the run is cancelled, or returns at once if it already is. Cancel safe.
    pub async fn cancelled(&mut self) -> CancelCause {
        loop {
            if let Some(cause) = self.cause() {
                return cause;
            }
            if self.cause.changed().await.is_err() {
                // A newer registration of the same run has replaced this one.
                std::future::pending::<()>().await;
            }
        }
    }

    pub(super) fn cause(&mut self) -> Option<CancelCause> {
        self.cause.borrow_and_update().clone()
    }
}

impl Drop for CancelListener {
    fn drop(&mut self) {
        let mut runs = self.registry.runs.lock();
        // A run that was requeued and claimed again has a newer registration, which must stay.
        if runs.get(&self.run).is_some_and(|sender| sender.subscribe().same_channel(&self.cause)) {
            runs.remove(&self.run);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::Cancel;

    fn cancelled(by: &str) -> CancelCause {
        CancelCause::Cancelled(Cancel { by: by.to_owned(), reason: None })
    }

    #[tokio::test]
    async fn the_first_cancellation_cause_is_kept() {
        let (registry, run) = (Cancellations::default(), RunId::generate());
        assert!(!registry.cancel(run, cancelled("anna")));
        let mut listener = registry.register(run);
        assert!(!registry.cancel(RunId::generate(), cancelled("anna")));
        assert!(registry.cancel(run, cancelled("anna")));
        assert!(registry.cancel(run, CancelCause::Replaced { by: RunId::generate() }));
        assert_eq!(listener.cancelled().await, cancelled("anna"));
        assert_eq!(listener.cancelled().await, cancelled("anna"), "the cause is kept");
        drop(listener);
        assert!(!registry.cancel(run, cancelled("anna")));
    }

    #[tokio::test]
    async fn a_dropped_wait_does_not_lose_a_cancellation() {
        let (registry, run) = (Cancellations::default(), RunId::generate());
        let mut listener = registry.register(run);
        assert!(tokio::time::timeout(std::time::Duration::ZERO, listener.cancelled()).await.is_err());
        registry.cancel(run, cancelled("anna"));
        assert_eq!(listener.cancelled().await, cancelled("anna"));
    }

    #[tokio::test]
    async fn dropping_an_old_listener_keeps_the_newer_registration() {
        let (registry, run) = (Cancellations::default(), RunId::generate());
        let old = registry.register(run);
        let mut new = registry.register(run);
        drop(old);
        assert!(registry.cancel(run, cancelled("anna")));
        assert_eq!(new.cancelled().await, cancelled("anna"));
        drop(new);
        assert!(!registry.cancel(run, cancelled("anna")));
    }
}
