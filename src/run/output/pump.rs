//! Owns the task that reads a process's output, and pauses, resumes or finishes it.

use std::io;

use tokio::net::unix::pipe;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::reader::{Reader, ReaderControl, StoppedReader};
use super::sink::Sink;
use super::tail::SharedTail;
use super::{FileOutput, LiveOutputs, Masker, OutputSource, ReaderSnapshot, Recorder};
use crate::job::OutputTo;
use crate::shim::{Descriptors, Output};

/// A handle to a [`Reader`] that runs in its own task, so that heavy output cannot delay the run's deadlines. Dropping
/// the pump stops the reading.
#[derive(Debug)]
pub(in crate::run) struct Pump {
    /// Holds at most one task.
    task: JoinSet<StoppedReader>,
    control: watch::Sender<ReaderControl>,
    /// The reader, once its task has been joined.
    stopped: Option<StoppedReader>,
    tail: SharedTail,
    recorder: Option<Recorder>,
}

impl Pump {
    /// Starts forwarding a job's output. `file` is the input of the job's file writer, if it has one.
    pub(in crate::run) fn start(
        output: Output,
        source: OutputSource,
        file: Option<FileOutput>,
        masker: Masker,
        outputs: &LiveOutputs,
    ) -> Self {
        let job = &source.assignment.job;
        let lacks_file = file.is_none() && matches!(job.output, OutputTo::File(_));
        let recorder = outputs.recordings.start(&source.assignment, lacks_file || job.output == OutputTo::Log);
        let mut reader = Reader::new(output.stdout, Some(output.stderr), Sink::for_job(source, file), masker);
        reader.recorder = recorder;
        Self::spawn(reader)
    }

    /// Starts reading one stream only to keep its last lines.
    pub(in crate::run) fn tail_only(stream: pipe::Receiver, masker: Masker) -> Self {
        Self::spawn(Reader::new(stream, None, Sink::Discard, masker))
    }

    /// Starts logging the error messages of a file writer, and the output that it could not write.
    pub(super) fn of_writer(output: Output, source: OutputSource, masker: Masker, recorder: Option<Recorder>) -> Self {
        let mut reader = Reader::new(output.stdout, Some(output.stderr), Sink::for_writer(source), masker);
        reader.recorder = recorder;
        Self::spawn(reader)
    }

    /// Continues reading where the previous daemon version paused.
    pub(in crate::run) fn restore(
        snapshot: ReaderSnapshot,
        source: OutputSource,
        outputs: &LiveOutputs,
        masker: Masker,
        from: &mut Descriptors,
    ) -> io::Result<Self> {
        Reader::restore(snapshot, source, outputs, masker, from).map(Self::spawn)
    }

    fn spawn(reader: Reader) -> Self {
        let (control, tail) = (watch::Sender::new(ReaderControl::Read), reader.tail.clone());
        let mut pump = Self { task: JoinSet::new(), control, stopped: None, tail, recorder: reader.recorder.clone() };
        pump.spawn_task(reader);
        pump
    }

    fn spawn_task(&mut self, reader: Reader) {
        self.task.spawn(reader.run(self.control.subscribe()));
    }

    pub(in crate::run) fn tail(&self) -> SharedTail {
        self.tail.clone()
    }

    pub(in crate::run) fn recorder(&self) -> Option<Recorder> {
        self.recorder.clone()
    }

    /// Waits until the reader has stopped. Unread output stays in the pipes.
    ///
    /// If the future is dropped, the reader may still pause. Call this again, or call [`Self::keep_reading`].
    pub(in crate::run) async fn pause(&mut self) {
        if self.stopped.is_none() {
            self.control.send_replace(ReaderControl::Pause);
            self.stopped = self.join().await;
        }
    }

    /// Resumes reading, and does so again if the task still stops for an earlier pause. Never completes. Cancel safe.
    pub(in crate::run) async fn keep_reading(&mut self) {
        loop {
            self.resume();
            let Some(stopped) = self.join().await else { return std::future::pending().await };
            self.stopped = Some(stopped);
        }
    }

    /// Withdraws a pause request, and restarts the reader if it is known to have paused.
    pub(super) fn resume(&mut self) {
        if *self.control.borrow() == ReaderControl::Pause {
            self.control.send_replace(ReaderControl::Read);
        }
        if let Some(stopped) = self.stopped.take_if(|stopped| stopped.is_paused) {
            self.spawn_task(stopped.reader);
        }
    }

    /// Converts a paused pump for the next daemon version. Returns `None` if there is no reader to pass on.
    pub(in crate::run) fn into_snapshot(self, to: &mut Descriptors) -> io::Result<Option<ReaderSnapshot>> {
        self.stopped.map(|stopped| stopped.reader.into_snapshot(to)).transpose()
    }

    /// Reads the remaining output and returns the last lines. Call this after the process has exited. Takes at most 1.1
    /// seconds. If the future is dropped, the remaining output is not read.
    pub(in crate::run) async fn finish(mut self) -> Option<String> {
        // A paused reader sees this when it is restarted below.
        self.control.send_replace(ReaderControl::ProcessExited);
        loop {
            match self.stopped.take() {
                Some(StoppedReader { reader, is_paused: true }) => self.spawn_task(reader),
                Some(StoppedReader { mut reader, is_paused: false }) => return reader.final_tail(),
                None => {}
            }
            self.stopped = Some(self.join().await?);
        }
    }

    /// Returns `None` if there is no task or it panicked. The panic hook has already logged the panic.
    async fn join(&mut self) -> Option<StoppedReader> {
        self.task.join_next().await?.ok()
    }
}

#[cfg(test)]
mod tests;
