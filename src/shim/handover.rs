//! Re-executes the daemon for an upgrade. The process keeps its ID and children, and passes on state and descriptors.

use std::collections::HashMap;
use std::env;
use std::ffi::{CString, OsStr};
use std::fs::File;
use std::io::{self, Read, Seek, Write};
use std::os::fd::{AsRawFd, OwnedFd, RawFd};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::{Path, PathBuf};

use nix::fcntl::AtFlags;
use nix::unistd::execveat;
use rustix::fs::{MemfdFlags, Mode, OFlags, Stat, fstat, memfd_create, open, stat};
use rustix::io::{FdFlags, fcntl_setfd};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::sys;

/// Holds `PID:FD`: the process that the handover is for, and the descriptor of its [`Envelope`].
const HANDOVER_VARIABLE: &str = "CRONLATCH_HANDOVER";

/// The number of a descriptor in [`Descriptors`]. It stays the same across `execve`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct DescriptorNumber(RawFd);

/// The descriptors that are passed on during an upgrade. Those that are not taken are closed on drop.
#[derive(Debug, Default)]
pub struct Descriptors(HashMap<DescriptorNumber, OwnedFd>);

/// The state and descriptors that a daemon passes to its successor.
#[derive(Debug)]
pub struct InheritedState<T> {
    /// The serializable state.
    pub state: T,
    /// The descriptors that the state refers to.
    pub descriptors: Descriptors,
}

/// The serialized form of [`InheritedState`].
#[derive(Serialize, Deserialize)]
struct Envelope<T> {
    state: T,
    descriptors: Vec<DescriptorNumber>,
}

/// The binary that is now installed at this process's path: after a package upgrade, the new version.
#[derive(Debug)]
pub struct Successor {
    path: PathBuf,
    file: OwnedFd,
    /// Taken when the file was opened.
    fingerprint: Fingerprint,
}

/// Changes when a file is replaced or modified.
type Fingerprint = (u64, u64, i64, i64, u64);

impl Descriptors {
    /// Takes ownership of inherited descriptors. Fails if one is not open or is listed twice.
    fn inherit(numbers: &[DescriptorNumber]) -> io::Result<Self> {
        let mut inherited = Self::default();
        for number in numbers {
            if number.0 <= 2 || inherited.0.contains_key(number) {
                return Err(io::Error::other(format!("cannot inherit file descriptor {}", number.0)));
            }
            inherited.0.insert(*number, sys::adopt_inherited_descriptor(number.0)?);
        }
        Ok(inherited)
    }

    /// Adds a descriptor, and returns the number under which the successor can take it.
    pub fn keep(&mut self, descriptor: impl Into<OwnedFd>) -> DescriptorNumber {
        let descriptor = descriptor.into();
        let number = DescriptorNumber(descriptor.as_raw_fd());
        self.0.insert(number, descriptor);
        number
    }

    /// Removes and returns a descriptor. Fails if it was never added or has already been taken.
    pub fn take(&mut self, number: DescriptorNumber) -> io::Result<OwnedFd> {
        self.0.remove(&number).ok_or_else(|| {
            io::Error::other(format!("file descriptor {} was not passed on by the previous daemon", number.0))
        })
    }

    fn set_flags(&self, flags: FdFlags) -> io::Result<()> {
        self.0.values().try_for_each(|descriptor| Ok(fcntl_setfd(descriptor, flags)?))
    }
}

impl Successor {
    /// Opens the binary at `argv[0]` or, if that is not an absolute path, at the path of the running executable.
    pub fn on_disk() -> io::Result<Self> {
        let argv0 = env::args_os().next().map(PathBuf::from).filter(|path| path.is_absolute());
        Self::open(argv0.map_or_else(own_path, Ok)?)
    }

    fn open(path: PathBuf) -> io::Result<Self> {
        let opened = open(&path, OFlags::PATH | OFlags::CLOEXEC, Mode::empty());
        match opened.and_then(|file| Ok((fingerprint(&fstat(&file)?), file))) {
            Ok((fingerprint, file)) => Ok(Self { path, file, fingerprint }),
            Err(error) => Err(with_path(&path, &error.into())),
        }
    }

    /// Returns the path of the binary.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns whether the file at the path is unchanged, so that a check run from that path applies to this binary.
    pub fn is_unchanged(&self) -> bool {
        stat(&self.path).is_ok_and(|current| fingerprint(&current) == self.fingerprint)
    }

    /// Executes the binary in this process, with the same arguments and environment. Returns only on failure, and
    /// `state` is then still usable.
    pub fn take_over<T: Serialize>(&self, state: &InheritedState<T>) -> io::Error {
        let result = write_envelope(state).and_then(|envelope| {
            state.descriptors.set_flags(FdFlags::empty())?;
            fcntl_setfd(&envelope, FdFlags::empty())?;
            let error = self.execute(&envelope);
            state.descriptors.set_flags(FdFlags::CLOEXEC)?;
            Ok(error)
        });
        result.unwrap_or_else(|error| error)
    }

    fn execute(&self, envelope: &File) -> io::Error {
        let arguments: Result<Vec<_>, _> = env::args_os().map(|argument| CString::new(argument.into_vec())).collect();
        let others = env::vars_os().filter(|(name, _)| name != HANDOVER_VARIABLE);
        let others = others.map(|(name, value)| [name.as_bytes(), b"=", value.as_bytes()].concat());
        let handover = format!("{HANDOVER_VARIABLE}={}:{}", std::process::id(), envelope.as_raw_fd());
        let environment: Result<Vec<_>, _> = others.chain([handover.into_bytes()]).map(CString::new).collect();
        match (arguments, environment) {
            (Ok(arguments), Ok(environment)) => {
                let Err(error) = execveat(&self.file, c"", &arguments, &environment, AtFlags::AT_EMPTY_PATH);
                with_path(&self.path, &error.into())
            }
            (Err(error), _) | (_, Err(error)) => error.into(),
        }
    }
}

/// Returns the state that the previous daemon passed on, or `None` if this process was not started by an upgrade. Call
/// it once, before opening any descriptor or starting any thread.
///
/// # Errors
/// Fails if the state is invalid or comes from an incompatible version.
pub fn take_inherited_state<T: DeserializeOwned>() -> io::Result<Option<InheritedState<T>>> {
    let Some(number) = env::var(HANDOVER_VARIABLE).ok().and_then(|value| parse_variable(&value)) else {
        return Ok(None);
    };
    let mut file = File::from(sys::adopt_inherited_descriptor(number)?);
    // The kernel names a process that was executed through a descriptor after that descriptor's number.
    rustix::thread::set_name(c"cronlatch").ok();
    let mut json = Vec::new();
    file.rewind()?;
    file.read_to_end(&mut json)?;
    let envelope: Envelope<T> = serde_json::from_slice(&json)?;
    Ok(Some(InheritedState { state: envelope.state, descriptors: Descriptors::inherit(&envelope.descriptors)? }))
}

fn write_envelope<T: Serialize>(state: &InheritedState<T>) -> io::Result<File> {
    let mut file = File::from(memfd_create("cronlatch-handover", MemfdFlags::CLOEXEC)?);
    let envelope = Envelope { state: &state.state, descriptors: state.descriptors.0.keys().copied().collect() };
    file.write_all(&serde_json::to_vec(&envelope)?)?;
    Ok(file)
}

/// Returns the descriptor in `PID:FD`, or `None` if the variable was meant for an ancestor of this process.
fn parse_variable(value: &str) -> Option<RawFd> {
    let (pid, number) = value.split_once(':')?;
    (pid.parse() == Ok(std::process::id())).then(|| number.parse().ok())?
}

fn fingerprint(stat: &Stat) -> Fingerprint {
    (stat.st_dev, stat.st_ino, stat.st_size, stat.st_mtime, stat.st_mtime_nsec)
}

fn own_path() -> io::Result<PathBuf> {
    let path = std::fs::read_link("/proc/self/exe")?;
    let bytes = path.as_os_str().as_bytes();
    // The kernel appends this if the file has been removed (`proc_pid_exe(5)`).
    Ok(OsStr::from_bytes(bytes.strip_suffix(b" (deleted)").unwrap_or(bytes)).into())
}

fn with_path(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use rustix::io::fcntl_getfd;

    use super::*;

    #[test]
    fn a_handover_for_another_process_is_ignored() {
        let own = std::process::id();
        assert_eq!(parse_variable(&format!("{own}:7")), Some(7));
        assert_eq!(parse_variable(&format!("{}:7", own + 1)), None);
        assert_eq!(parse_variable("7"), None);
    }

    #[test]
    fn a_replaced_or_modified_binary_is_detected() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("program");
        let successor = || Successor::open(path.clone()).unwrap();
        std::fs::write(&path, "one").unwrap();
        let first = successor();
        assert!(first.is_unchanged());
        std::fs::write(directory.path().join("new"), "one").unwrap();
        std::fs::rename(directory.path().join("new"), &path).unwrap();
        assert!(!first.is_unchanged());
        let second = successor();
        std::fs::write(&path, "other").unwrap();
        assert!(!second.is_unchanged());
    }

    #[test]
    fn a_failed_exec_restores_close_on_exec() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("program");
        std::fs::write(&path, "no program").unwrap();
        let successor = Successor::open(path).unwrap();
        let (reader, _writer) = io::pipe().unwrap();
        let mut state = InheritedState { state: 7, descriptors: Descriptors::default() };
        let number = state.descriptors.keep(reader);
        assert_eq!(successor.take_over(&state).kind(), io::ErrorKind::PermissionDenied);
        let reader = state.descriptors.take(number).unwrap();
        assert_eq!(fcntl_getfd(&reader).unwrap(), FdFlags::CLOEXEC);
    }

    #[test]
    fn a_descriptor_is_taken_once_under_its_own_number() {
        let (reader, writer) = io::pipe().unwrap();
        let mut descriptors = Descriptors::default();
        let number = descriptors.keep(reader);
        descriptors.set_flags(FdFlags::empty()).unwrap();
        descriptors.set_flags(FdFlags::CLOEXEC).unwrap();
        let reader = descriptors.take(number).unwrap();
        assert_eq!(DescriptorNumber(reader.as_raw_fd()), number);
        assert_eq!(fcntl_getfd(&reader).unwrap(), FdFlags::CLOEXEC);
        assert!(descriptors.take(number).is_err());
        drop(writer);
    }

    #[test]
    fn closed_descriptors_and_standard_streams_are_not_inherited() {
        assert!(Descriptors::inherit(&[DescriptorNumber(1_000_000)]).is_err());
        assert!(Descriptors::inherit(&[DescriptorNumber(1)]).is_err());
    }
}
