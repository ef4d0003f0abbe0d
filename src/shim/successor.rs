//! How a daemon becomes its next version: the same process, the same children, another program.

use std::env;
use std::ffi::{CString, OsString};
use std::fs::File;
use std::io::{self, Read, Seek, Write};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::{Path, PathBuf};

use nix::fcntl::AtFlags;
use nix::unistd::execveat;
use rustix::fs::{MemfdFlags, Mode, OFlags, Stat, fstat, memfd_create, open, stat};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::descriptors::{Descriptors, Number, own};

/// The variable that tells a program which descriptor holds what it was left.
const VARIABLE: &str = "CRONLATCH_HANDOVER";

/// What the kernel adds to the path of a program whose file is gone (`proc_pid_exe(5)`).
const GONE: &[u8] = b" (deleted)";

/// The program that this process would be if it were started now: of a package that was upgraded, the new version.
#[derive(Debug)]
pub struct Successor {
    path: PathBuf,
    file: std::os::fd::OwnedFd,
    /// As it was when it was opened.
    mark: Mark,
}

/// What tells one state of a file from another.
type Mark = (u64, u64, i64, i64, u64);

/// What a program is left by the one before: words, and descriptors.
#[derive(Debug)]
pub struct Legacy<T> {
    /// What it was told.
    pub told: T,
    /// What it was given.
    pub descriptors: Descriptors,
}

#[derive(Serialize, Deserialize)]
struct Will<T> {
    told: T,
    descriptors: Vec<Number>,
}

impl Successor {
    /// The one on disk: at the path by which this process was started, or, where that is no whole path, that of its own
    /// program.
    ///
    /// # Errors
    /// There is none, or it can't be read.
    pub fn on_disk() -> io::Result<Self> {
        let called = env::args_os().next().map(PathBuf::from).filter(|path| path.is_absolute());
        let path = called.map_or_else(own_path, Ok)?;
        Self::at(path)
    }

    fn at(path: PathBuf) -> io::Result<Self> {
        let opened = open(&path, OFlags::PATH | OFlags::CLOEXEC, Mode::empty());
        let opened = opened.and_then(|file| Ok((mark(&fstat(&file)?), file)));
        match opened {
            Ok((mark, file)) => Ok(Self { path, file, mark }),
            Err(error) => Err(named(&path, &error.into())),
        }
    }

    /// Where it is.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Whether what is at its path is still what it was: what was tried there is what will be executed.
    pub fn is_unchanged(&self) -> bool {
        stat(&self.path).is_ok_and(|there| mark(&there) == self.mark)
    }

    /// Executes it in this process, with the same arguments and environment. Returns only if that fails, with nothing
    /// lost of what it was to be left.
    pub fn take_over<T: Serialize>(&self, legacy: &Legacy<T>) -> io::Error {
        let done = write(legacy).and_then(|will| {
            let keep_open = |stays| rustix::io::fcntl_setfd(&will, flags(stays)).map_err(io::Error::from);
            legacy.descriptors.stay_open(true)?;
            keep_open(true)?;
            let error = self.execute(&will);
            legacy.descriptors.stay_open(false)?;
            Err::<(), _>(error)
        });
        done.expect_err("a program that is executed does not return")
    }

    fn execute(&self, will: &File) -> io::Error {
        use std::os::fd::AsRawFd;
        let text = |text: OsString| CString::new(text.into_vec());
        let arguments: Result<Vec<_>, _> = env::args_os().map(text).collect();
        let others = env::vars_os().filter(|(name, _)| name != VARIABLE);
        let variables = others.map(|(name, value)| {
            let mut variable = name;
            variable.push("=");
            variable.push(value);
            variable
        });
        let own = OsString::from(format!("{VARIABLE}={}:{}", std::process::id(), will.as_raw_fd()));
        let environment: Result<Vec<_>, _> = variables.chain([own]).map(text).collect();
        match (arguments, environment) {
            (Ok(arguments), Ok(environment)) => {
                match execveat(&self.file, c"", &arguments, &environment, AtFlags::AT_EMPTY_PATH) {
                    Ok(never) => match never {},
                    Err(error) => named(&self.path, &error.into()),
                }
            }
            (Err(error), _) | (_, Err(error)) => error.into(),
        }
    }
}

/// What this program was left by the one that it was before; `None` if it is the first. To be called once, before it
/// opens any descriptor.
///
/// # Errors
/// It can't be read: it is another version's, or none.
pub fn inherited<T: DeserializeOwned>() -> io::Result<Option<Legacy<T>>> {
    let Some(number) = env::var(VARIABLE).ok().and_then(|variable| number_in(&variable)) else { return Ok(None) };
    let will = own(number)?;
    // The kernel calls a program that is executed by its descriptor by the number of that.
    rustix::thread::set_name(c"cronlatch").ok();
    let mut text = Vec::new();
    let mut file = File::from(will);
    file.rewind()?;
    file.read_to_end(&mut text)?;
    let will: Will<T> = serde_json::from_slice(&text)?;
    Ok(Some(Legacy { told: will.told, descriptors: Descriptors::inherit(&will.descriptors)? }))
}

fn write<T: Serialize>(legacy: &Legacy<T>) -> io::Result<File> {
    let mut file = File::from(memfd_create("cronlatch-handover", MemfdFlags::CLOEXEC)?);
    let will = Will { told: &legacy.told, descriptors: legacy.descriptors.numbers() };
    serde_json::to_writer(io::BufWriter::new(&mut file), &will)?;
    file.flush()?;
    Ok(file)
}

/// The number in `PID:NUMBER`; `None` if another process is meant, which has started this one.
fn number_in(variable: &str) -> Option<std::os::fd::RawFd> {
    let (process, number) = variable.split_once(':')?;
    (process.parse() == Ok(std::process::id())).then(|| number.parse().ok())?
}

fn mark(stat: &Stat) -> Mark {
    (stat.st_dev, stat.st_ino, stat.st_size, stat.st_mtime, stat.st_mtime_nsec)
}

fn flags(stays: bool) -> rustix::io::FdFlags {
    if stays { rustix::io::FdFlags::empty() } else { rustix::io::FdFlags::CLOEXEC }
}

fn own_path() -> io::Result<PathBuf> {
    let path = std::fs::read_link("/proc/self/exe")?;
    let bytes = path.as_os_str().as_bytes();
    let bytes = bytes.strip_suffix(GONE).unwrap_or(bytes);
    Ok(PathBuf::from(OsString::from_vec(bytes.to_vec())))
}

fn named(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `tests/compat` checks the state inside; the envelope is private to this module.
    #[test]
    fn the_released_handover_envelope_is_readable() {
        let released = include_str!("../../tests/compat/238661b/handover.json");
        let envelope: Will<serde_json::Value> = serde_json::from_str(released).unwrap();
        assert!(envelope.told.is_object() && !envelope.descriptors.is_empty());
    }

    #[test]
    fn what_another_process_was_left_is_not_this_ones() {
        let own = std::process::id();
        assert_eq!(number_in(&format!("{own}:7")), Some(7));
        assert_eq!(number_in(&format!("{}:7", own + 1)), None);
        assert_eq!(number_in("7"), None);
    }

    #[test]
    fn a_file_that_was_replaced_or_written_is_not_what_was_tried() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("program");
        let successor = || Successor::at(path.clone()).unwrap();
        std::fs::write(&path, "one").unwrap();
        let first = successor();
        assert!(first.is_unchanged());
        std::fs::write(folder.path().join("new"), "one").unwrap();
        std::fs::rename(folder.path().join("new"), &path).unwrap();
        assert!(!first.is_unchanged());
        let second = successor();
        std::fs::write(&path, "other").unwrap();
        assert!(!second.is_unchanged());
    }

    #[test]
    fn a_program_that_can_not_be_executed_leaves_all_as_it_was() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("program");
        std::fs::write(&path, "no program").unwrap();
        let successor = Successor::at(path).unwrap();
        let (reader, _writer) = io::pipe().unwrap();
        let mut legacy = Legacy { told: 7, descriptors: Descriptors::default() };
        let number = legacy.descriptors.keep(reader);
        assert_eq!(successor.take_over(&legacy).kind(), io::ErrorKind::PermissionDenied);
        let reader = legacy.descriptors.take(number).unwrap();
        assert_eq!(rustix::io::fcntl_getfd(&reader).unwrap(), rustix::io::FdFlags::CLOEXEC);
    }
}
