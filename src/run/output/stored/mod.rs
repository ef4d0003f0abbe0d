//! Stores the output of runs in the database, and reads it on any host.
//!
//! ```text
//!  reader --> recording (one for each run) --> uploader (one for the daemon) --> database --> transcript
//! ```
//! Both streams are merged, line by line, into one sequence of bytes. A *chunk* is a compressed range of it. A recording
//! keeps the head, the tail and the end of standard error, and a reader derives the size of each omission from the
//! offsets. Neither the job nor its result ever waits for the uploader, so the last chunk can arrive after the result.
//!
//! Output that has not reached the database is held only in memory. It survives an in-place upgrade, but not a restart.

mod chunk;
mod recording;
mod transcript;
mod uploader;

pub(crate) use transcript::{Transcript, missing_output};
pub(in crate::run) use uploader::Recorder;
pub(crate) use uploader::{Recordings, RecordingsSnapshot};

#[cfg(test)]
mod tests;
