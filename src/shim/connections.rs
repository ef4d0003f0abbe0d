use std::io::{self, PipeReader, PipeWriter};
use std::os::fd::{BorrowedFd, OwnedFd};

use tokio::net::unix::pipe;

use super::child::Output;
use super::passwd::User;
use super::wire::{self, Handed, Program, SpawnRequest};

/// The streams of somebody who has a program executed in their place.
#[derive(Debug)]
pub struct CallersStreams {
    /// `None` for what the request says.
    stdin: Option<OwnedFd>,
    stdout: OwnedFd,
    stderr: OwnedFd,
}

impl CallersStreams {
    /// Those of this process.
    ///
    /// # Errors
    /// When no descriptor is left.
    pub fn own() -> io::Result<Self> {
        Ok(Self { stdin: Some(copy(rustix::stdio::stdin())?), ..Self::own_outputs()? })
    }

    /// Those of this process but for its standard input.
    ///
    /// # Errors
    /// When no descriptor is left.
    pub fn own_outputs() -> io::Result<Self> {
        use rustix::stdio::{stderr, stdout};
        Ok(Self { stdin: None, stdout: copy(stdout())?, stderr: copy(stderr())? })
    }
}

fn copy(stream: std::os::fd::BorrowedFd<'_>) -> io::Result<OwnedFd> {
    Ok(rustix::io::fcntl_dupfd_cloexec(stream, 3)?)
}

/// Both ends of what a child is connected by.
pub(super) struct Connections {
    /// What the shim is told, and the descriptors that come along.
    pub(super) message: Vec<u8>,
    pub(super) theirs: Vec<OwnedFd>,
    /// `None` if it has the streams of a caller.
    pub(super) output: Option<Output>,
    pub(super) input: Option<pipe::Sender>,
}

impl Connections {
    pub(super) fn new(request: &SpawnRequest, user: &User, kept: Option<BorrowedFd<'_>>) -> io::Result<Self> {
        let (stdout, stdout_theirs) = io::pipe()?;
        let (stderr, stderr_theirs) = io::pipe()?;
        let private_pipes = !matches!(request.program, Program::WriteFiles(..));
        let handed = Handed { request: request.clone(), daemon: user.clone(), keeps: kept.is_some(), private_pipes };
        let (message, memory) = wire::spawn(handed)?;
        let mut theirs: Vec<OwnedFd> = memory.into_iter().collect();
        if let Some(kept) = kept {
            theirs.push(kept.try_clone_to_owned()?);
        }
        if private_pipes {
            theirs.extend([stdout.try_clone()?.into(), stderr.try_clone()?.into()]);
        }
        theirs.extend([stdout_theirs.into(), stderr_theirs.into()]);
        let input = match request.program {
            Program::Execute(_) | Program::AsCalled(_) => None,
            Program::WriteFiles(..) => {
                let (reader, ours): (PipeReader, PipeWriter) = io::pipe()?;
                theirs.push(reader.into());
                Some(pipe::Sender::from_owned_fd(ours.into())?)
            }
        };
        let output = Output {
            stdout: pipe::Receiver::from_owned_fd(stdout.into())?,
            stderr: pipe::Receiver::from_owned_fd(stderr.into())?,
        };
        Ok(Self { message, theirs, output: Some(output), input })
    }

    pub(super) fn given(request: &SpawnRequest, user: &User, streams: &CallersStreams) -> io::Result<Self> {
        let handed = Handed { request: request.clone(), daemon: user.clone(), keeps: false, private_pipes: false };
        let (message, memory) = wire::spawn(handed)?;
        let CallersStreams { stdin, stdout, stderr } = streams;
        let mut theirs: Vec<OwnedFd> = memory.into_iter().collect();
        for stream in [Some(stdout), Some(stderr), stdin.as_ref()].into_iter().flatten() {
            theirs.push(stream.try_clone()?);
        }
        Ok(Self { message, theirs, output: None, input: None })
    }
}
