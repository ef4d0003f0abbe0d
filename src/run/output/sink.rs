//! Selects the destination of a run's output and dispatches to it.

use std::io;

use serde::{Deserialize, Serialize};

use super::escape::escape_line;
use super::file_sink::{FileSink, FileSinkSnapshot};
use super::lines::Block;
use super::log_sink::LogSink;
use super::{FileOutput, OutputSource, STDOUT};
use crate::events;
use crate::job::OutputTo;
use crate::shim::Descriptors;

#[derive(Debug)]
pub(super) enum Sink {
    Log(LogSink),
    File(FileSink),
    Discard,
    /// Takes the streams of the run's file writer: the output that it could not write, and its own error messages.
    Writer(Box<OutputSource>, LogSink),
}

/// The handover state of a [`Sink`]. It is taken between two blocks, after dropped output has been reported.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum SinkSnapshot {
    Log,
    File(FileSinkSnapshot),
    Discard,
    Writer,
}

impl Sink {
    /// Returns the sink that the job configures. If its file writer is missing, the output is logged.
    pub(super) fn for_job(source: OutputSource, file: Option<FileOutput>) -> Self {
        match (&source.assignment.job.output, file) {
            (OutputTo::Log | OutputTo::File(_), None) => Self::Log(LogSink::new(source)),
            (OutputTo::Discard, None) => Self::Discard,
            (_, Some(file)) => {
                events::run_output_to_file(source.label(), &file.path);
                Self::File(FileSink::new(source, Some(file.stdin)))
            }
        }
    }

    pub(super) fn for_writer(source: OutputSource) -> Self {
        Self::Writer(Box::new(source.clone()), LogSink::new(source))
    }

    pub(super) fn restore(snapshot: SinkSnapshot, source: OutputSource, from: &mut Descriptors) -> io::Result<Self> {
        Ok(match snapshot {
            SinkSnapshot::Log => Self::Log(LogSink::new(source)),
            SinkSnapshot::File(file) => Self::File(FileSink::restore(file, source, from)?),
            SinkSnapshot::Discard => Self::Discard,
            SinkSnapshot::Writer => Self::for_writer(source),
        })
    }

    pub(super) fn into_snapshot(self, to: &mut Descriptors) -> io::Result<SinkSnapshot> {
        Ok(match self {
            Self::Log(_) => SinkSnapshot::Log,
            Self::File(file) => SinkSnapshot::File(file.into_snapshot(to)?),
            Self::Discard => SinkSnapshot::Discard,
            Self::Writer(..) => SinkSnapshot::Writer,
        })
    }

    /// Writes a block and drops whatever the destination does not accept in time. If the future is dropped, the next
    /// [`Self::report_dropped`] includes the unwritten part.
    pub(super) async fn write(&mut self, stream: &'static str, block: Block<'_>) {
        match self {
            Self::Log(log) => log.write(stream, block).await,
            Self::File(file) => file.write(stream, block).await,
            Self::Discard => {}
            Self::Writer(_, log) if stream == STDOUT => log.write(stream, block).await,
            Self::Writer(source, _) => {
                block.lines().for_each(|line| events::run_output_unwritten(source.label(), &escape_line(line.bytes)))
            }
        }
    }

    /// Waits until it is time to call [`Self::report_dropped`]. Cancel safe.
    pub(super) async fn report_due(&self) {
        match self {
            Self::Log(log) | Self::Writer(_, log) => log.dropped.report_due().await,
            Self::File(file) => file.dropped.report_due().await,
            Self::Discard => std::future::pending().await,
        }
    }

    pub(super) fn report_dropped(&mut self) {
        match self {
            Self::Log(log) | Self::Writer(_, log) => log.report_dropped(),
            Self::File(file) => file.report_dropped(),
            Self::Discard => {}
        }
    }
}
