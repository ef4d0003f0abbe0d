use std::path::Path;

use super::run::{RunLabel, run_event};
use super::wording::{count_of, with_period};
use super::{at, event};
use crate::lock::FencingToken;
use crate::telemetry::OUTPUT;

/// Why a run's output was dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutputDropped {
    /// It came faster than the log takes it.
    LogIsBehind,
    /// The process that writes the job's files took nothing for a while.
    WriterIsStuck,
    /// The process that writes the job's files is not there.
    WriterIsGone,
}

impl OutputDropped {
    /// The value of the `reason` field. Log filters may match it, so it stays as released.
    fn as_str(self) -> &'static str {
        match self {
            Self::LogIsBehind => "the log does not take it that fast",
            Self::WriterIsStuck => "its file takes nothing",
            Self::WriterIsGone => "the writer of its file is gone",
        }
    }

    fn explanation(self) -> &'static str {
        match self {
            Self::LogIsBehind => "the job writes faster than the log can accept",
            Self::WriterIsStuck => "writing to the output file has stalled",
            Self::WriterIsGone => "the process that writes the output file is not running",
        }
    }
}

/// Whether lines of output are logged at all, with the level that is set.
pub fn run_output_is_wanted() -> bool {
    tracing::enabled!(target: OUTPUT, tracing::Level::INFO)
}

/// One line of output. `text` holds no control characters. The log drops it unless
/// [`output_has_room`](crate::telemetry::output_has_room).
pub fn run_output(label: RunLabel<'_>, stream: &'static str, text: &str, cut: bool) {
    let mark = if cut { " [line continues]" } else { "" };
    run_event!(
        info target: OUTPUT, "run.output", label,
        { stream, line = text, cut, }, "{}: {}{mark}", label.trigger.job, text
    );
}

/// Lines of output, of `bytes` in all, went nowhere; at most once a second for a run.
pub fn run_output_dropped(label: RunLabel<'_>, count: u64, bytes: u64, why: OutputDropped) {
    let reason = why.as_str();
    run_event!(
        warn, "run.output_dropped", label, { count, bytes, reason, },
        "Dropped {} ({}) of output from job {}: {}. The job continues.",
        count_of(count, "line"), count_of(bytes, "byte"), label.trigger.job, why.explanation()
    );
}

/// Its output goes to a file, and not to the log.
pub fn run_output_to_file(label: RunLabel<'_>, path: &Path) {
    run_event!(
        info, "run.output_to_file", label, { path = %path.display(), },
        "Job {} writes its output to {}", label.trigger.job, path.display()
    );
}

/// Some or all of its output is not in its file.
pub fn run_output_unwritten(label: RunLabel<'_>, why: &str) {
    run_event!(
        warn, "run.output_unwritten", label, { reason = why, },
        "Output of job {} may be missing from its output file: {}", label.trigger.job, with_period(why)
    );
}
