//! Does the work of a start before its time, so that only one message is left to send when it is due.
//!
//! Every step is optional. What is missing, or has failed, is done by the start itself, which reports any error.

use std::os::fd::BorrowedFd;
use std::time::Duration;

use super::child::ShimHandle;
use super::streams::{OpenStreams, Streams};
use super::{Child, SpawnError, Spawner};
use crate::clock::BootInstant;
use crate::shim::wire::SpawnRequest;

/// A request and what has been prepared for it. No shim knows of it yet, so dropping it starts nothing.
pub(crate) struct PreparedStart {
    pub(super) request: SpawnRequest,
    pub(super) streams: Option<OpenStreams>,
    pub(super) shim: Option<ShimHandle>,
}

impl PreparedStart {
    pub(crate) fn new(request: SpawnRequest) -> Self {
        Self { request, streams: None, shim: None }
    }

    /// Sets the request's `deadline` and `start_within`.
    pub(crate) fn set_time_limits(&mut self, limits: (BootInstant, Duration)) {
        (self.request.deadline, self.request.start_within) = limits;
    }

    pub(crate) fn into_request(self) -> SpawnRequest {
        self.request
    }
}

impl Spawner {
    /// Begins to look up the account, opens the pipes and takes a shim, which is forked if none is idle. Pass the same
    /// `kept` to [`Self::spawn_prepared`]. Cancel safe.
    pub(crate) async fn warm_up(&self, start: &mut PreparedStart, kept: Option<BorrowedFd<'_>>) {
        #[cfg(test)]
        if self.machine.is_some() {
            return;
        }
        self.accounts.refresh(&start.request.setup);
        if let Ok(streams) = Self::open_streams(&start.request, Streams::Pipes { kept }) {
            start.streams = Some(streams);
            start.shim = self.ready_shim(None).await.ok().flatten();
        }
    }

    /// Like [`Self::spawn_keeping`].
    pub(crate) async fn spawn_prepared(
        &self,
        start: &mut PreparedStart,
        kept: Option<BorrowedFd<'_>>,
        cancel: impl Future<Output = ()>,
    ) -> Result<Child, SpawnError> {
        // The rest of a burst is claimed after its time, and is therefore not warmed up.
        self.accounts.refresh(&start.request.setup);
        self.spawn_with_retries(start, Streams::Pipes { kept }, cancel).await
    }
}
