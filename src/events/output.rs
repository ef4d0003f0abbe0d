//! Events about the output of jobs.

use std::path::Path;

use super::run::{RunLabel, run_event};
use super::wording::{count_of, with_period};
use super::{at, event};
use crate::job::JobName;
use crate::lock::FencingToken;
use crate::telemetry::OUTPUT_TARGET;
use crate::trigger::RunId;

/// Why a run's output was dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutputDropped {
    /// The job writes faster than the log can accept.
    LogIsBehind,
    /// The process that writes the output file has stalled.
    WriterIsStuck,
    /// The process that writes the output file is not running.
    WriterIsGone,
}

/// Returns whether job output is logged at the configured level.
pub fn run_output_enabled() -> bool {
    tracing::enabled!(target: OUTPUT_TARGET, tracing::Level::INFO)
}

/// Logs one line of job output. `text` must not contain control characters. The line is dropped unless
/// [`output_has_room`](crate::telemetry::output_has_room) is true.
pub fn run_output(label: RunLabel<'_>, stream: &'static str, text: &str, cut: bool) {
    let mark = if cut { " [line continues]" } else { "" };
    run_event!(
        info target: OUTPUT_TARGET, "run.output", label,
        { stream, line = text, cut, }, "{}: {}{mark}", label.trigger.job, text
    );
}

/// `count` lines of output, `bytes` in total, were dropped. Callers log this at most once a second for each run.
pub fn run_output_dropped(label: RunLabel<'_>, count: u64, bytes: u64, why: OutputDropped) {
    use OutputDropped::{LogIsBehind, WriterIsGone, WriterIsStuck};
    // Log filters may match the `reason` field, so its values stay as released.
    let (reason, explanation) = match why {
        LogIsBehind => ("the log does not take it that fast", "the job writes faster than the log can accept"),
        WriterIsStuck => ("its file takes nothing", "writing to the output file has stalled"),
        WriterIsGone => ("the writer of its file is gone", "the process that writes the output file is not running"),
    };
    run_event!(
        warn, "run.output_dropped", label, { count, bytes, reason, },
        "Dropped {} ({}) of output from job {}: {}. The job continues.",
        count_of(count, "line"), count_of(bytes, "byte"), label.trigger.job, explanation
    );
}

/// The run's output goes to a file instead of the log.
pub fn run_output_to_file(label: RunLabel<'_>, path: &Path) {
    run_event!(
        info, "run.output_to_file", label, { path = %path.display(), },
        "Job {} writes its output to {}", label.trigger.job, path.display()
    );
}

/// Some or all of the run's output could not be written to its file.
pub fn run_output_unwritten(label: RunLabel<'_>, why: &str) {
    run_event!(
        warn, "run.output_unwritten", label, { reason = why, },
        "Output of job {} may be missing from its output file: {}", label.trigger.job, with_period(why)
    );
}

/// Some or all of the run's output has not reached the database.
pub(crate) fn run_output_unstored(job: &JobName, run: RunId, why: &str) {
    event!(
        warn, "run.output_unstored", { job = job.as_str(), run = %run, reason = why, },
        "Cannot store the output of job {job} in the database: {}", with_period(why)
    );
}
