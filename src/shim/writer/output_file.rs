//! Appends to an output file, reopening and rotating it as needed.

use std::fs::{DirBuilder, File, Metadata, OpenOptions};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt};
use std::path::Path;
use std::time::{Duration, Instant, SystemTime};

use rustix::fs::OFlags;

use super::lock::{FileLock, LockMode};
use super::rotation::{prune, rotate_files, writable_len};
use crate::job::OutputRetention;

/// The wait before retrying a failed open or rotation.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// If other writers keep rotating the file, it is reopened at most this often and then written as it is.
const MAX_REOPENS: u32 = 8;

#[derive(Debug)]
pub(super) struct OutputFile<'a> {
    pub(super) path: &'a Path,
    keep: &'a OutputRetention,
    pub(super) file: Option<File>,
    has_written: bool,
    is_mid_line: bool,
    /// Whether the file ends with an incomplete line that the next write does not continue.
    needs_newline: bool,
    /// Whether old files have been pruned since the last rotation.
    is_pruned: bool,
    retry_open_at: Option<Instant>,
    retry_rotation_at: Option<Instant>,
    /// The last rotation error, until the writer takes it to report it.
    pub(super) rotation_error: Option<io::Error>,
}

impl<'a> OutputFile<'a> {
    pub(super) fn new(path: &'a Path, keep: &'a OutputRetention) -> Self {
        Self {
            path,
            keep,
            file: None,
            has_written: false,
            is_mid_line: false,
            needs_newline: false,
            is_pruned: false,
            retry_open_at: None,
            retry_rotation_at: None,
            rotation_error: None,
        }
    }

    /// Appends a prefix of `bytes` and returns its length, which is zero only for empty input. The call can be repeated
    /// after an error.
    pub(super) fn append(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let appended = self.try_append(bytes);
        match &appended {
            Ok(size) => {
                self.has_written = true;
                self.is_mid_line = bytes[..*size].last().is_some_and(|byte| *byte != b'\n');
            }
            Err(error) => {
                // The rest of this line is lost.
                self.needs_newline |= std::mem::take(&mut self.is_mid_line);
                // Reopening does not help with a full disk, but may fix other errors.
                if !matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded) {
                    self.file = None;
                }
            }
        }
        appended
    }

    fn try_append(&mut self, bytes: &[u8]) -> io::Result<usize> {
        for attempt in 0.. {
            let file = self.take_or_open()?;
            let locked = FileLock::acquire(&file, LockMode::Shared);
            let metadata = file.metadata()?;
            if attempt < MAX_REOPENS && !is_same_file(self.path, &metadata) {
                // Another process has rotated the file.
                continue;
            }
            let may_rotate = attempt < MAX_REOPENS && !is_in_future(self.retry_rotation_at);
            let size = if !may_rotate {
                bytes.len()
            } else if self.keep.rotates_in_run {
                writable_len(bytes, metadata.len(), self.keep.size)
            } else if !self.has_written && metadata.len() >= self.keep.size {
                0
            } else {
                bytes.len()
            };
            if size == 0 {
                drop(locked);
                self.rotate(file);
                continue;
            }
            let written = self.write_to(&file, &bytes[..size]);
            drop(locked);
            self.file = Some(file);
            return written;
        }
        unreachable!("the last iteration always writes")
    }

    fn write_to(&mut self, file: &File, bytes: &[u8]) -> io::Result<usize> {
        if self.needs_newline {
            write(file, b"\n")?;
            self.needs_newline = false;
        }
        write(file, bytes)
    }

    /// Rotates the file, unless another writer already has. If rotation fails, the old file keeps growing.
    fn rotate(&mut self, file: File) {
        let rotated = match FileLock::acquire(&file, LockMode::Exclusive) {
            Some(_locked) => match file.metadata() {
                Ok(metadata) if !is_same_file(self.path, &metadata) => Ok(()),
                Ok(_) => rotate_files(self.path, self.keep.files),
                Err(error) => Err(error),
            },
            None => Err(io::Error::new(io::ErrorKind::WouldBlock, "another process has locked the file")),
        };
        self.is_pruned = false;
        if let Err(error) = rotated {
            self.retry_rotation_at = Some(Instant::now() + RETRY_DELAY);
            self.rotation_error = Some(error);
            self.file = Some(file);
        }
    }

    fn take_or_open(&mut self) -> io::Result<File> {
        if let Some(file) = self.file.take() {
            return Ok(file);
        }
        if is_in_future(self.retry_open_at) {
            return Err(io::Error::new(io::ErrorKind::WouldBlock, "a recent attempt to open the file failed"));
        }
        let opened = open(self.path);
        let file = opened.inspect_err(|_| self.retry_open_at = Some(Instant::now() + RETRY_DELAY))?;
        self.retry_open_at = None;
        if !std::mem::replace(&mut self.is_pruned, true) {
            // Files that cannot be removed are tried again after the next rotation.
            prune(self.path, self.keep, SystemTime::now()).ok();
        }
        self.needs_newline = ends_mid_line(self.path);
        Ok(file)
    }
}

/// Opens a regular file for appending, creating it and its directories if necessary.
fn open(path: &Path) -> io::Result<File> {
    // Without `O_NONBLOCK`, opening a named pipe that has no reader would hang.
    let flags = OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
    let mut options = OpenOptions::new();
    options.append(true).create(true).mode(0o640).custom_flags(flags.bits().cast_signed());
    let file = match options.open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let directory = path.parent().unwrap_or(Path::new("/"));
            DirBuilder::new().recursive(true).mode(0o755).create(directory)?;
            options.open(path)?
        }
        Err(_) if path.is_symlink() => {
            let message = "the path is a symbolic link, which is not followed; use the path of the file itself";
            return Err(io::Error::new(io::ErrorKind::InvalidInput, message));
        }
        opened => opened?,
    };
    if file.metadata()?.is_file() {
        Ok(file)
    } else {
        Err(io::Error::new(io::ErrorKind::InvalidInput, "not a regular file"))
    }
}

/// Returns whether `path` still refers to the open file.
fn is_same_file(path: &Path, open: &Metadata) -> bool {
    let named = path.symlink_metadata();
    named.is_ok_and(|named| (named.dev(), named.ino()) == (open.dev(), open.ino()))
}

/// Returns whether the file ends with an incomplete line, or false if it cannot be read.
fn ends_mid_line(path: &Path) -> bool {
    let last = || -> io::Result<u8> {
        let flags = OFlags::NOFOLLOW | OFlags::NONBLOCK;
        let mut file = OpenOptions::new().read(true).custom_flags(flags.bits().cast_signed()).open(path)?;
        file.seek(SeekFrom::End(-1))?;
        let mut last = [0];
        file.read_exact(&mut last)?;
        Ok(last[0])
    };
    last().is_ok_and(|last| last != b'\n')
}

/// Makes one write, retrying on `EINTR`. Writing zero bytes is an error.
fn write(mut file: &File, bytes: &[u8]) -> io::Result<usize> {
    loop {
        match file.write(bytes) {
            Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            written => return written,
        }
    }
}

fn is_in_future(time: Option<Instant>) -> bool {
    time.is_some_and(|time| Instant::now() < time)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::super::rotation::numbered;
    use super::*;

    #[test]
    fn a_concurrent_rotation_is_not_repeated() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("job.log");
        let keep = OutputRetention { size: 10, files: 3, age: None, rotates_in_run: true };
        let mut first = OutputFile::new(&path, &keep);
        first.append(b"123456789\n").unwrap();
        let mut second = OutputFile::new(&path, &keep);
        let file = second.take_or_open().unwrap();
        first.append(b"new\n").unwrap();
        second.rotate(file);
        assert_eq!(fs::read_to_string(&path).unwrap(), "new\n");
        assert!(!numbered(&path, 2).exists());
    }
}
