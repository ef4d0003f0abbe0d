//! One output stream of a process: its pipe, and the bytes that have not been passed on.
//!
//! Secrets are masked in place, so that the tail, the recording and the log never see them. The job's own output file gets
//! a second, unchanged copy, which is made only if the job has secrets.

use std::io;

use serde::{Deserialize, Serialize};
use tokio::net::unix::pipe;

use super::Recorder;
use super::lines::{Block, LineBuffer};
use super::tail::SharedTail;
use crate::job::secrets::Secrets;
use crate::shim::{DescriptorNumber, Descriptors};

#[derive(Debug)]
pub(super) struct Stream {
    name: &'static str,
    /// `None` after end of file.
    pub(super) pipe: Option<pipe::Receiver>,
    pub(super) buffer: LineBuffer,
    /// How much of the incomplete line in `buffer` the recorder already has.
    recorded: usize,
    masking: MaskingState,
}

/// The positions count from the first pending byte of the stream's buffer.
#[derive(Debug, Default, Serialize, Deserialize)]
struct MaskingState {
    /// The bytes up to here have been masked. The rest may be the start of a secret.
    masked: usize,
    /// The bytes up to here have been copied to `original`.
    copied: usize,
    original: LineBuffer,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct StreamSnapshot {
    pipe: Option<DescriptorNumber>,
    buffer: LineBuffer,
    recorded: usize,
    masking: Option<MaskingState>,
}

/// Where the output of both streams goes, apart from the sink.
pub(super) struct Destinations<'a> {
    pub secrets: &'a Secrets,
    pub tail: &'a SharedTail,
    pub recorder: Option<&'a Recorder>,
    /// Whether the sink takes the output as the job wrote it.
    pub sink_is_unmasked: bool,
}

impl Stream {
    pub(super) fn new(name: &'static str, pipe: Option<pipe::Receiver>) -> Self {
        Self { name, pipe, buffer: LineBuffer::default(), recorded: 0, masking: MaskingState::default() }
    }

    pub(super) fn restore(name: &'static str, snapshot: StreamSnapshot, from: &mut Descriptors) -> io::Result<Self> {
        let StreamSnapshot { pipe, buffer, recorded, masking } = snapshot;
        let pipe = pipe.map(|number| pipe::Receiver::from_owned_fd(from.take(number)?)).transpose()?;
        Ok(Self { name, pipe, buffer, recorded, masking: masking.unwrap_or_default() })
    }

    pub(super) fn into_snapshot(self, to: &mut Descriptors) -> io::Result<StreamSnapshot> {
        let pipe = self.pipe.map(pipe::Receiver::into_nonblocking_fd).transpose()?.map(|fd| to.keep(fd));
        Ok(StreamSnapshot { pipe, buffer: self.buffer, recorded: self.recorded, masking: Some(self.masking) })
    }

    /// Waits for data or end of file, and forever after that. A read error counts as end of file. Cancel safe.
    pub(super) async fn fill(&mut self) {
        let Some(pipe) = &self.pipe else { return std::future::pending().await };
        if !matches!(self.buffer.fill(pipe).await, Ok(1..)) {
            self.pipe = None;
        }
    }

    /// Returns the next block for the sink. The tail and the recorder have it even if the sink drops it.
    pub(super) fn take_block(&mut self, to: &Destinations<'_>) -> Block<'_> {
        let (is_last, state) = (self.pipe.is_none(), &mut self.masking);
        let keeps_original = to.sink_is_unmasked && !to.secrets.is_empty();
        if keeps_original {
            state.original.push(&self.buffer.pending()[state.copied..]);
        }
        let ready = self.buffer.mask(to.secrets, state.masked, is_last);
        let pending = self.buffer.pending();
        if let Some(recorder) = to.recorder {
            recorder.push(self.name, pending.get(self.recorded..ready).unwrap_or_default());
        }
        let pending = pending.len();
        let block = self.buffer.take_within(ready, is_last);
        state.masked = ready - block.bytes.len();
        self.recorded = to.recorder.map_or(0, |_| state.masked);
        to.tail.lock().push(self.name, block.bytes);
        if !keeps_original {
            return block;
        }
        state.copied = pending - block.bytes.len();
        state.original.take(is_last)
    }
}
