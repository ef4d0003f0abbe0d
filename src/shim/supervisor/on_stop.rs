//! Runs a job's `on_stop` after its process tree has been stopped, with or without the daemon.

use std::io;
use std::os::fd::OwnedFd;

use rustix::event::{PollFd, PollFlags, Timespec, poll};

use super::Shim;
use crate::clock::BootInstant;
use crate::job::GroupLimits;
use crate::shim::launch::Streams;
use crate::shim::options::{OnStopFailure, StopReason};
use crate::shim::wire::SpawnMessage;

/// The largest pipe that Linux allows by default (`pipe(7)`).
const PIPE_SIZE: usize = 1024 * 1024;

impl Shim<'_> {
    /// `deadline` is that of the job. The lease reserves the time limit of `on_stop` after it.
    pub(super) fn run_on_stop(
        &mut self,
        job: &SpawnMessage,
        streams: Streams,
        reason: StopReason,
        deadline: BootInstant,
    ) -> io::Result<Option<OnStopFailure>> {
        let reason = reason.name();
        let Some(request) = job.request.on_stop(&reason, None, deadline.min(BootInstant::now())) else {
            return Ok(None);
        };
        self.variables.memfd = self.variables.on_stop_memfd.take();
        // The job may have filled the pipe while the daemon was not reading. Other kinds of stream refuse this.
        rustix::pipe::fcntl_setpipe_size(&streams.stderr, PIPE_SIZE).ok();
        let timeout = request.start_within;
        // The account may have changed while the job ran.
        let spawn = SpawnMessage { request, account: None, ..job.clone() };
        announce(&streams.stderr, &format!("running on_stop ({reason})"));
        let error = match self.supervise(&spawn, streams.stderr_only()?, None, GroupLimits::default(), true)? {
            Ok((ended, _)) => ended.failure(timeout),
            Err(failure) => Some(failure.message),
        };
        if let Some(error) = &error {
            announce(&streams.stderr, &format!("on_stop failed: {error}"));
        }
        Ok(error.map(|error| OnStopFailure { reason, error }))
    }
}

/// Adds a line to the run's output, unless that would block.
fn announce(stream: &OwnedFd, text: &str) {
    if poll(&mut [PollFd::new(stream, PollFlags::OUT)], Some(&Timespec::default())) == Ok(1) {
        rustix::io::write(stream, format!("cronlatch: {text}\n").as_bytes()).ok();
    }
}
