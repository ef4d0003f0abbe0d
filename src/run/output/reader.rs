//! The loop that reads both output streams of a process and feeds the tail, the recording and the sink.

use std::io;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::net::unix::pipe;
use tokio::sync::watch;
use tokio::task::yield_now;
use tokio::time::{sleep, timeout};

use super::lines::unread_len;
use super::sink::{Sink, SinkSnapshot};
use super::stream::{Destinations, Stream, StreamSnapshot};
use super::tail::{SharedTail, TAIL_SIZE, Tail};
use super::{LiveOutputs, Masker, OutputSource, Recorder, STDERR, STDOUT};
use crate::job::secrets::Secrets;
use crate::shim::Descriptors;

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
    masker: Masker,
    pub(super) tail: SharedTail,
    pub(super) recorder: Option<Recorder>,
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
    secrets: Secrets,
    /// Whether this reader makes the run's recording.
    is_recording: bool,
}

impl Reader {
    pub(super) fn new(stdout: pipe::Receiver, stderr: Option<pipe::Receiver>, sink: Sink, masker: Masker) -> Self {
        Self {
            stdout: Stream::new(STDOUT, Some(stdout)),
            stderr: Stream::new(STDERR, stderr),
            sink,
            masker,
            tail: SharedTail::default(),
            recorder: None,
        }
    }

    /// The run's recording is continued too, if this reader has made it.
    pub(super) fn restore(
        snapshot: ReaderSnapshot,
        source: OutputSource,
        outputs: &LiveOutputs,
        mut masker: Masker,
        from: &mut Descriptors,
    ) -> io::Result<Self> {
        masker.restore(snapshot.secrets);
        Ok(Self {
            masker,
            recorder: snapshot
                .is_recording
                .then(|| outputs.recordings.resume(&source.assignment, &snapshot.tail))
                .flatten(),
            stdout: Stream::restore(STDOUT, snapshot.stdout, from)?,
            stderr: Stream::restore(STDERR, snapshot.stderr, from)?,
            sink: Sink::restore(snapshot.sink, source, from)?,
            tail: SharedTail::new(snapshot.tail.into()),
        })
    }

    pub(super) fn into_snapshot(mut self, to: &mut Descriptors) -> io::Result<ReaderSnapshot> {
        let (stdout, stderr) = (self.stdout.into_snapshot(to)?, self.stderr.into_snapshot(to)?);
        let sink = self.sink.into_snapshot(to)?;
        let secrets = self.masker.secrets().clone();
        let is_recording = self.recorder.is_some();
        Ok(ReaderSnapshot { stdout, stderr, sink, secrets, is_recording, tail: std::mem::take(&mut self.tail.lock()) })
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

    /// Masks the tail once more, because it can have output from before a secret was known, such as that which a release
    /// without masking has read.
    pub(super) fn final_tail(&mut self) -> Option<String> {
        let mut bytes = self.tail.lock().text()?.into_bytes();
        self.masker.secrets().mask(&mut bytes, 0, true);
        let mut text = String::from_utf8_lossy(&bytes).into_owned();
        // A mask can be longer than its secret.
        text.drain(..text.ceil_char_boundary(text.len().saturating_sub(TAIL_SIZE)));
        Some(text)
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
            self.forward(if is_stderr { STDERR } else { STDOUT }).await;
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
            self.forward(STDOUT).await;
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
        }
        for name in [STDOUT, STDERR] {
            timeout(FLUSH_TIMEOUT, self.forward(name)).await.unwrap_or_default();
        }
    }

    /// Passes on the next block of a stream. The tail and the recorder have it as soon as the future is polled.
    async fn forward(&mut self, name: &'static str) {
        let Self { stdout, stderr, sink, masker, tail, recorder } = self;
        let is_writer_error = name == STDERR && matches!(sink, Sink::Writer(..));
        let recorder = recorder.as_ref().filter(|_| !is_writer_error);
        let sink_is_unmasked = matches!(sink, Sink::File(_));
        let stream = if name == STDERR { stderr } else { stdout };
        let block = stream.take_block(&Destinations { secrets: masker.secrets(), tail, recorder, sink_is_unmasked });
        sink.write(name, block).await;
    }
}
