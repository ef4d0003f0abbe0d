//! Sends output to the file writer process.
//!
//! A slow writer blocks the job as `>> file` would. If it accepts nothing for ten seconds, output is dropped until it
//! accepts some again.

use std::io;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::net::unix::pipe;
use tokio::time::timeout;

use super::dropped::{Amount, DropCounter};
use super::lines::Block;
use super::{OutputSource, STDERR, STDOUT};
use crate::events::OutputDropped;
use crate::shim::{DescriptorNumber, Descriptors};

/// Long enough for a busy disk to recover.
/// Output that has not been written by then is dropped, so that the job can continue.
const STUCK_AFTER: Duration = if cfg!(test) { Duration::from_millis(300) } else { Duration::from_secs(10) };

#[derive(Debug)]
pub(super) struct FileSink {
    source: OutputSource,
    pub(super) dropped: DropCounter,
    /// The writer's standard input, or `None` if the writer is gone.
    stdin: Option<pipe::Sender>,
    /// Set after a write has timed out. Writes then do not wait until one succeeds.
    is_stuck: bool,
    /// The stream whose line has been written only in part, if any.
    partial_line_of: Option<&'static str>,
}

/// The handover state of a [`FileSink`].
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct FileSinkSnapshot {
    stdin: Option<DescriptorNumber>,
    is_stuck: bool,
    partial_line_of: Option<String>,
}

impl FileSink {
    pub(super) fn new(source: OutputSource, stdin: Option<pipe::Sender>) -> Self {
        Self { source, dropped: DropCounter::default(), stdin, is_stuck: false, partial_line_of: None }
    }

    pub(super) fn restore(
        snapshot: FileSinkSnapshot,
        source: OutputSource,
        from: &mut Descriptors,
    ) -> io::Result<Self> {
        let stdin = snapshot.stdin.map(|number| pipe::Sender::from_owned_fd(from.take(number)?)).transpose()?;
        let partial_line_of =
            [STDOUT, STDERR].into_iter().find(|name| snapshot.partial_line_of.as_deref() == Some(name));
        Ok(Self { is_stuck: snapshot.is_stuck, partial_line_of, ..Self::new(source, stdin) })
    }

    pub(super) fn into_snapshot(self, to: &mut Descriptors) -> io::Result<FileSinkSnapshot> {
        let stdin = self.stdin.map(pipe::Sender::into_nonblocking_fd).transpose()?.map(|fd| to.keep(fd));
        Ok(FileSinkSnapshot {
            stdin,
            is_stuck: self.is_stuck,
            partial_line_of: self.partial_line_of.map(str::to_owned),
        })
    }

    pub(super) async fn write(&mut self, stream: &'static str, block: Block<'_>) {
        if self.dropped.is_report_due() {
            self.report_dropped();
        }
        self.dropped.pending.add(block.amount());
        // Output that follows a gap, or a partial line of the other stream, must start on a new line.
        let needs_newline = self.partial_line_of.is_some_and(|partial| self.is_stuck || partial != stream);
        let is_ready =
            !needs_newline || block.bytes.is_empty() || self.write_all(stream, b"\n", Amount::default()).await;
        if !is_ready || !self.write_all(stream, block.bytes, block.amount()).await {
            self.dropped.drop_pending();
        }
    }

    pub(super) fn report_dropped(&mut self) {
        let reason = if self.stdin.is_none() { OutputDropped::WriterIsGone } else { OutputDropped::WriterIsStuck };
        self.dropped.report(&self.source, reason);
    }

    /// Returns whether the writer accepted all `bytes`, which account for `amount` of the pending output.
    async fn write_all(&mut self, stream: &'static str, mut bytes: &[u8], mut amount: Amount) -> bool {
        while let Some(last) = bytes.last() {
            let Some(stdin) = &self.stdin else { return false };
            match timeout(if self.is_stuck { Duration::ZERO } else { STUCK_AFTER }, write_some(stdin, bytes)).await {
                Ok(Some(size)) => {
                    let (written, rest) = bytes.split_at(size);
                    let ends_line = rest.is_empty() && *last == b'\n';
                    self.partial_line_of = (!ends_line).then_some(stream);
                    self.is_stuck = false;
                    // Counting line feeds would miss an unterminated last line.
                    let written = if rest.is_empty() { amount } else { Amount::of(written) };
                    self.dropped.pending.subtract(written);
                    amount.subtract(written);
                    bytes = rest;
                }
                Ok(None) => self.stdin = None,
                Err(_) => {
                    self.is_stuck = true;
                    return false;
                }
            }
        }
        true
    }
}

/// Writes at least one byte and returns the count, or `None` if the pipe is closed.
async fn write_some(stdin: &pipe::Sender, bytes: &[u8]) -> Option<usize> {
    loop {
        stdin.writable().await.ok()?;
        match stdin.try_write(bytes) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            Ok(0) | Err(_) => return None,
            Ok(size) => return Some(size),
        }
    }
}
