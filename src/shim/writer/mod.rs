//! The output writer: a process that copies a job's output to files.
//!
//! It runs as the job's user, so a hung file system or a maliciously prepared directory cannot affect the daemon. It is
//! synchronous and single-threaded, and guarantees the following:
//! - It reads its input to the end even if writing fails, so a full disk never blocks the job. What the file lacks goes
//!   to standard output, errors are reported on standard error, and writing resumes when space is available.
//! - Lines of up to 64 KiB stay whole, even if two runs write to the same file.
//! - A file that has reached its size limit is rotated before the run's first write: `FILE` becomes `FILE.1`, and `FILE.1`
//!   becomes `FILE.2`. With `rotates_in_run`, that happens whenever the file would exceed the limit, and between lines
//!   unless a line is longer than the limit.
//!
//! It does not remove files with other names, such as yesterday's if the pattern contains `{date}`. It does not write
//! through a symbolic link, or to anything but a regular file.

mod lock;
mod output_file;
mod rotation;
mod spans;

use std::io::{self, Read, Write};
use std::path::Path;

use crate::job::OutputRetention;
use output_file::OutputFile;
pub(crate) use spans::{Span, spans_of};

/// The entry of a writer's [`SpawnRequest::env`](super::SpawnRequest::env) that holds the run ID.
pub(crate) const WRITER_RUN_VARIABLE: &str = "CRONLATCH_RUN_ID";

/// The longest line that is guaranteed to be written in one piece.
const MAX_LINE_LEN: usize = 64 * 1024;

/// How many bytes of the input were written, and how many were lost.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Written {
    bytes: u64,
    lost: u64,
}

struct Writer<'a, W> {
    file: OutputFile<'a>,
    /// The run to which the written bytes are attributed.
    run: Option<&'a str>,
    written: Written,
    first_error: Option<String>,
    has_reported_rotation_error: bool,
    stdout: W,
    stderr: W,
}

/// Appends all of `input` to `path`, rotating and pruning according to `keep`. Creates missing directories with mode
/// 0755 and the file with mode 0640.
///
/// # Errors
/// Fails only if the input cannot be read. Bytes that cannot be written are counted as lost.
pub(super) fn write_files(
    input: impl Read,
    path: &Path,
    keep: &OutputRetention,
    run: Option<&str>,
) -> io::Result<Written> {
    let mut stdout = io::stdout();
    let mut stderr = io::stderr();
    Writer { run, ..Writer::<&mut dyn Write>::new(path, keep, &mut stdout, &mut stderr) }.drain(input)
}

impl<'a, W: Write> Writer<'a, W> {
    fn new(path: &'a Path, keep: &'a OutputRetention, stdout: W, stderr: W) -> Self {
        Self {
            file: OutputFile::new(path, keep),
            run: None,
            written: Written::default(),
            first_error: None,
            has_reported_rotation_error: false,
            stdout,
            stderr,
        }
    }

    fn drain(mut self, mut input: impl Read) -> io::Result<Written> {
        let mut buffer = vec![0; MAX_LINE_LEN];
        let mut buffered = 0;
        loop {
            let size = match input.read(&mut buffer[buffered..]) {
                Ok(0) => break,
                Ok(size) => size,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(error) => return Err(error),
            };
            buffered += size;
            let complete = match buffer[..buffered].iter().rposition(|byte| *byte == b'\n') {
                Some(at) => at + 1,
                None if buffered == buffer.len() => buffered,
                None => 0,
            };
            self.write(&buffer[..complete]);
            buffer.copy_within(complete..buffered, 0);
            buffered -= complete;
        }
        self.write(&buffer[..buffered]);
        if let Some(first_error) = self.first_error.take() {
            // An empty span tells readers that the bytes before it are missing.
            self.attribute(0);
            self.report(&format!("the file lacks {} bytes of output: {first_error}", self.written.lost));
        }
        Ok(self.written)
    }

    fn write(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            match self.file.append(bytes) {
                Ok(size) => {
                    self.attribute(size);
                    self.written.bytes += size as u64;
                    bytes = &bytes[size..];
                }
                Err(error) => {
                    if self.first_error.is_none() {
                        self.report(&format!("cannot write the output, so it goes to the log: {error}"));
                        self.first_error = Some(error.to_string());
                    }
                    self.pass_back(bytes);
                    break;
                }
            }
        }
        if let Some(error) = self.file.rotation_error.take()
            && !std::mem::replace(&mut self.has_reported_rotation_error, true)
        {
            self.report(&format!("cannot rotate the file, so it will exceed its size limit: {error}"));
        }
    }

    /// Returns bytes that the file lacks to the daemon. If that is gone, there is nowhere else to put them.
    fn pass_back(&mut self, bytes: &[u8]) {
        if self.written.lost == 0 && self.written.bytes > 0 {
            writeln!(self.stdout, "cronlatch: the earlier output is in {}", self.file.path.display()).ok();
        }
        self.written.lost += bytes.len() as u64;
        self.stdout.write_all(bytes).and_then(|()| self.stdout.flush()).ok();
    }

    /// Attributes the last `size` bytes that were appended to the run.
    fn attribute(&self, size: usize) {
        if let (Some(run), Some(file)) = (self.run, &self.file.file) {
            // Readers report bytes that are not attributed as missing.
            spans::record(file, run, self.written.bytes + self.written.lost, size as u64).ok();
        }
    }

    fn report(&mut self, message: &str) {
        // There is nowhere else to report to.
        writeln!(self.stderr, "{}: {message}", self.file.path.display()).ok();
    }
}

#[cfg(test)]
mod tests;
