//! The loop that reads both output streams of a process and feeds the tail, the recording and the sink.

use std::io;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::net::unix::pipe;
use tokio::sync::watch;
use tokio::task::yield_now;
use tokio::time::{sleep, timeout};

use super::lines::{Block, LineBuffer, unread_len};
use super::sink::{Sink, SinkSnapshot};
use super::tail::{SharedTail, Tail};
use super::{LiveOutputs, OutputSource, Recorder, STDERR, STDOUT};
use crate::shim::{DescriptorNumber, Descriptors};

/// How long reading continues after the process has exited. End of file normally comes at once, unless another process
/// holds a pipe open or the sink is slow.
pub(super) const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

/// How long the sink may then take for the rest of each stream.
const FLUSH_TIMEOUT: Duration = Duration::from_millis(50);

/// Reads both streams in one task, taking whichever is ready, so that neither waits for the other.
#[derive(Debug)]
pub(super) struct Reader {
    stdout: Stream,
    stderr: Stream,
    sink: Sink,
    pub(super) tail: SharedTail,
    pub(super) recorder: Option<Recorder>,
}

#[derive(Debug)]
struct Stream {
    name: &'static str,
    /// `None` after end of file.
    pipe: Option<pipe::Receiver>,
    buffer: LineBuffer,
    /// How much of the incomplete line in `buffer` the recorder already has.
    recorded: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ReaderControl {
    Read,
    /// Return after the current block.
    Pause,
    /// Read the remaining output, for at most [`DRAIN_TIMEOUT`].
    ProcessExited,
}

/// A reader that has either paused or finished.
#[derive(Debug)]
pub(super) struct StoppedReader {
    pub(super) reader: Reader,
    pub(super) is_paused: bool,
}

/// The handover state of a [`Reader`].
#[derive(Debug, Serialize, Deserialize)]
pub(in crate::run) struct ReaderSnapshot {
    stdout: StreamSnapshot,
    stderr: StreamSnapshot,
    sink: SinkSnapshot,
    tail: Tail,
}

#[derive(Debug, Serialize, Deserialize)]
struct StreamSnapshot {
    pipe: Option<DescriptorNumber>,
    buffer: LineBuffer,
    #[serde(default)]
    recorded: usize,
}

impl Reader {
    pub(super) fn new(stdout: pipe::Receiver, stderr: Option<pipe::Receiver>, sink: Sink) -> Self {
        Self {
            stdout: Stream { name: STDOUT, pipe: Some(stdout), buffer: LineBuffer::default(), recorded: 0 },
            stderr: Stream { name: STDERR, pipe: stderr, buffer: LineBuffer::default(), recorded: 0 },
            sink,
            tail: SharedTail::default(),
            recorder: None,
        }
    }

    /// With `outputs`, the run's recording is continued too.
    pub(super) fn restore(
        snapshot: ReaderSnapshot,
        source: OutputSource,
        outputs: Option<&LiveOutputs>,
        from: &mut Descriptors,
    ) -> io::Result<Self> {
        Ok(Self {
            recorder: outputs.and_then(|outputs| outputs.recordings.resume(&source.assignment, &snapshot.tail)),
            stdout: Stream::restore(STDOUT, snapshot.stdout, from)?,
            stderr: Stream::restore(STDERR, snapshot.stderr, from)?,
            sink: Sink::restore(snapshot.sink, source, from)?,
            tail: SharedTail::new(snapshot.tail.into()),
        })
    }

    pub(super) fn into_snapshot(self, to: &mut Descriptors) -> io::Result<ReaderSnapshot> {
        let (stdout, stderr) = (self.stdout.into_snapshot(to)?, self.stderr.into_snapshot(to)?);
        let sink = self.sink.into_snapshot(to)?;
        Ok(ReaderSnapshot { stdout, stderr, sink, tail: std::mem::take(&mut self.tail.lock()) })
    }

    /// Reads until both streams end, a pause is requested, or [`DRAIN_TIMEOUT`] has passed since the process exited.
    pub(super) async fn run(mut self, mut control: watch::Receiver<ReaderControl>) -> StoppedReader {
        let mut exit = control.clone();
        let drain_timeout = async {
            // A closed channel counts as an exit, because nothing waits for the process any more.
            exit.wait_for(|control| *control == ReaderControl::ProcessExited).await.map(drop).ok();
            sleep(DRAIN_TIMEOUT).await;
        };
        let is_paused = tokio::select! {
            is_paused = self.read(&mut control) => is_paused,
            () = drain_timeout => {
                self.close_and_flush().await;
                false
            }
        };
        self.sink.report_dropped();
        StoppedReader { reader: self, is_paused }
    }

    /// Returns true if a pause was requested, or false at the end of both streams.
    async fn read(&mut self, control: &mut watch::Receiver<ReaderControl>) -> bool {
        while self.stdout.pipe.is_some() || self.stderr.pipe.is_some() {
            let is_stderr = tokio::select! {
                () = self.stdout.fill() => false,
                () = self.stderr.fill() => true,
                () = self.sink.report_due() => {
                    self.sink.report_dropped();
                    continue;
                }
                // A closed channel counts as an exit, after which reading continues.
                Ok(_) = control.wait_for(|control| *control == ReaderControl::Pause) => return true,
            };
            if is_stderr {
                self.catch_up_with_stdout().await;
            }
            let stream = if is_stderr { &mut self.stderr } else { &mut self.stdout };
            self.sink.write(stream.name, stream.take_block(&self.tail, self.recorder.as_ref())).await;
            // Let lease renewal run after each block, however much output is waiting.
            yield_now().await;
        }
        false
    }

    /// Forwards what is in the pipe of standard output. That pipe is usually the fuller one, so its content was most
    /// likely written before the error message that has just been read.
    async fn catch_up_with_stdout(&mut self) {
        let mut backlog = self.stdout.pipe.as_ref().map_or(0, unread_len);
        while backlog > 0 && self.stdout.pipe.is_some() {
            let before = self.stdout.buffer.pending().len();
            // The wait is bounded in case another process has read the bytes meanwhile.
            let Ok(()) = timeout(FLUSH_TIMEOUT, self.stdout.fill()).await else { return };
            backlog = backlog.saturating_sub(self.stdout.buffer.pending().len() - before);
            self.sink.write(STDOUT, self.stdout.take_block(&self.tail, self.recorder.as_ref())).await;
            yield_now().await;
        }
    }

    /// Forwards what a slow sink has left in the pipes, and the unterminated last lines of streams that another process
    /// still holds open.
    async fn close_and_flush(&mut self) {
        for stream in [&mut self.stdout, &mut self.stderr] {
            if let Some(pipe) = stream.pipe.take() {
                stream.buffer.fill_now(&pipe);
            }
            let write = self.sink.write(stream.name, stream.take_block(&self.tail, self.recorder.as_ref()));
            timeout(FLUSH_TIMEOUT, write).await.unwrap_or_default();
        }
    }
}

impl Stream {
    fn restore(name: &'static str, snapshot: StreamSnapshot, from: &mut Descriptors) -> io::Result<Self> {
        let pipe = snapshot.pipe.map(|number| pipe::Receiver::from_owned_fd(from.take(number)?)).transpose()?;
        Ok(Self { name, pipe, buffer: snapshot.buffer, recorded: snapshot.recorded })
    }

    fn into_snapshot(self, to: &mut Descriptors) -> io::Result<StreamSnapshot> {
        let pipe = self.pipe.map(pipe::Receiver::into_nonblocking_fd).transpose()?.map(|fd| to.keep(fd));
        Ok(StreamSnapshot { pipe, buffer: self.buffer, recorded: self.recorded })
    }

    /// Waits for data or end of file, and forever after that. A read error counts as end of file. Cancel safe.
    async fn fill(&mut self) {
        let Some(pipe) = &self.pipe else { return std::future::pending().await };
        if !matches!(self.buffer.fill(pipe).await, Ok(1..)) {
            self.pipe = None;
        }
    }

    /// Returns the next block for the sink. The tail and the recorder have it even if the sink drops it.
    fn take_block(&mut self, tail: &SharedTail, recorder: Option<&Recorder>) -> Block<'_> {
        let pending = self.buffer.pending().len();
        if let Some(recorder) = recorder {
            recorder.push(self.name, self.buffer.pending().get(self.recorded..).unwrap_or_default());
        }
        let block = self.buffer.take(self.pipe.is_none());
        self.recorded = recorder.map_or(0, |_| pending - block.bytes.len());
        tail.lock().push(self.name, block.bytes);
        block
    }
}
