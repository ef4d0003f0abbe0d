//! Reads a job's output and forwards it to the log or to a file, and to the database.
//!
//! ```text
//!  stdout, stderr --> reader --> lines --+--> tail       the last 8 KiB, kept for every destination
//!                (task owned by pump)    +--> stored     head and tail in the database, whatever the sink drops
//!                                        +--> sink --+--> log_sink
//!                                                    +--> file_sink --> file_writer (a separate process)
//! ```
//! Output moves in *blocks*: whole lines of one stream, at most 32 KiB. Memory use is bounded, and the daemon never
//! waits for a sink. A job that writes faster than its sink accepts is first slowed down and then loses output, which
//! is counted and logged as `run.output_dropped` once a second. Each sink documents its limits.
//!
//! The `stream` masks secrets for every destination except the file.
//!
//! Lines that are written to the two streams at about the same time may be reordered.

mod bytes_as_string;
mod dropped;
mod escape;
mod file_sink;
mod file_writer;
mod lines;
mod log_sink;
mod masker;
mod pump;
mod reader;
mod sink;
mod stderr_end;
mod stored;
mod stream;
mod tail;

use super::Assignment;
use crate::events::RunLabel;
use crate::lock::FencingToken;
pub(crate) use crate::text::styled::{Style, StyledText, Styler};
pub(crate) use crate::text::tail::unescape_tail;
pub(crate) use escape::take_plain_text;
pub(super) use file_writer::{FileOutput, FileWriter, WriterSnapshot, finish_writing};
pub(super) use masker::Masker;
pub(super) use pump::Pump;
pub(super) use reader::ReaderSnapshot;
pub(super) use stored::Recorder;
pub(crate) use stored::{RecordingsSnapshot, Transcript, missing_output};
pub use tail::LiveOutputs;
pub(crate) use tail::{STDOUT_OMITTED, TAIL_SIZE, is_whole_tail};

const STDOUT: &str = "stdout";
const STDERR: &str = "stderr";

/// The run that some output belongs to.
#[derive(Clone, Debug)]
pub(super) struct OutputSource {
    assignment: Assignment,
    token: FencingToken,
}

impl OutputSource {
    pub(super) fn new(assignment: &Assignment, token: FencingToken) -> Self {
        Self { assignment: assignment.clone(), token }
    }

    fn label(&self) -> RunLabel<'_> {
        self.assignment.label(Some(self.token))
    }
}
