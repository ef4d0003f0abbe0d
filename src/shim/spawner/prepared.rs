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
    pub(super) message: Option<Vec<u8>>,
    pub(super) streams: Option<OpenStreams>,
    pub(super) shim: Option<ShimHandle>,
}

impl PreparedStart {
    pub(super) fn unprepared(request: SpawnRequest) -> Self {
        Self { request, message: None, streams: None, shim: None }
    }

    /// Sets the request's `deadline` and `start_within`.
    pub(crate) fn set_time_limits(&mut self, limits: (BootInstant, Duration)) {
        if limits != (self.request.deadline, self.request.start_within) {
            (self.request.deadline, self.request.start_within) = limits;
            self.message = None;
        }
    }

    pub(crate) fn into_request(self) -> SpawnRequest {
        self.request
    }
}

impl Spawner {
    /// Encodes a request. The result holds no descriptor, so a burst can prepare all its starts. Pass the same `kept` to
    /// the later steps; see [`Self::spawn_keeping`].
    pub(crate) fn prepare(&self, request: SpawnRequest, kept: Option<BorrowedFd<'_>>) -> PreparedStart {
        let message = match (Streams::Pipes { kept }).encode(&request, &self.user) {
            Ok((message, None)) => Some(message),
            Ok((_, Some(_))) | Err(_) => None,
        };
        PreparedStart { message, ..PreparedStart::unprepared(request) }
    }

    /// Opens the pipes and takes a shim, which is forked if none is idle. Cancel safe.
    pub(crate) async fn warm_up(&self, start: &mut PreparedStart, kept: Option<BorrowedFd<'_>>) {
        #[cfg(test)]
        if self.machine.is_some() {
            return;
        }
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
        self.spawn_with_retries(start, Streams::Pipes { kept }, cancel).await
    }
}
