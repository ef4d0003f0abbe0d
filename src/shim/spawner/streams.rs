//! Sets up the standard streams of a new child, and the spawn message that carries them.

use std::fs::File;
use std::io;
use std::os::fd::{BorrowedFd, OwnedFd};

use tokio::net::unix::pipe;

use super::accounts::RecentAccounts;
use super::child::Output;
use crate::shim::variables;
use crate::shim::wire::{self, Program, SpawnMessage, SpawnRequest};

/// Copies of this process's standard streams, for a program that runs in its place.
#[derive(Debug)]
pub struct CallersStreams {
    /// `None` selects the standard input that the request configures.
    stdin: Option<OwnedFd>,
    stdout: OwnedFd,
    stderr: OwnedFd,
}

impl CallersStreams {
    /// Duplicates all three standard streams.
    pub fn own() -> io::Result<Self> {
        Ok(Self { stdin: Some(duplicate(rustix::stdio::stdin())?), ..Self::own_outputs()? })
    }

    /// Duplicates standard output and standard error only.
    pub fn own_outputs() -> io::Result<Self> {
        use rustix::stdio::{stderr, stdout};
        Ok(Self { stdin: None, stdout: duplicate(stdout())?, stderr: duplicate(stderr())? })
    }
}

fn duplicate(stream: BorrowedFd<'_>) -> io::Result<OwnedFd> {
    Ok(rustix::io::fcntl_dupfd_cloexec(stream, 3)?)
}

/// The standard streams of a new child.
#[derive(Clone, Copy)]
pub(super) enum Streams<'a> {
    /// New pipes to this process. The shim also keeps a copy of `kept` open.
    Pipes { kept: Option<BorrowedFd<'a>> },
    /// The caller's own streams.
    Callers(&'a CallersStreams),
}

impl Streams<'_> {
    /// Encodes the spawn message for a child with these streams. See [`wire::encode_spawn`].
    pub(super) fn encode(
        self,
        request: &SpawnRequest,
        accounts: &RecentAccounts,
    ) -> io::Result<(Vec<u8>, Option<OwnedFd>)> {
        wire::encode_spawn(SpawnMessage {
            request: request.clone(),
            daemon_user: accounts.daemon_user.clone(),
            account: accounts.get(&request.setup),
            has_kept_descriptor: matches!(self, Self::Pipes { kept: Some(_) }),
            private_pipes: self.has_private_pipes(request),
        })
    }

    fn has_private_pipes(self, request: &SpawnRequest) -> bool {
        matches!(self, Self::Pipes { .. }) && !is_writer(request)
    }
}

fn is_writer(request: &SpawnRequest) -> bool {
    matches!(request.program, Program::WriteFiles(..))
}

/// Both ends of a new child's streams.
pub(super) struct OpenStreams {
    /// Sent with the message, in the order that the shim expects.
    pub(super) descriptors: Vec<OwnedFd>,
    /// `None` if the child uses the caller's streams.
    pub(super) output: Option<Output>,
    pub(super) input: Option<pipe::Sender>,
    /// Receives the [`variables`] of `on_stop`.
    pub(super) on_stop_memfd: Option<File>,
}

impl OpenStreams {
    pub(super) fn new(request: &SpawnRequest, streams: Streams<'_>) -> io::Result<Self> {
        let mut descriptors = Vec::new();
        let on_stop_memfd = variables::are_read_again(request).then(variables::new_memfd).transpose()?;
        if let Some(memfd) = &on_stop_memfd {
            descriptors.push(memfd.try_clone()?.into());
        }
        let kept = match streams {
            Streams::Pipes { kept } => kept,
            Streams::Callers(CallersStreams { stdin, stdout, stderr }) => {
                for stream in [stdout, stderr].into_iter().chain(stdin) {
                    descriptors.push(stream.try_clone()?);
                }
                return Ok(Self { descriptors, output: None, input: None, on_stop_memfd });
            }
        };
        descriptors.extend(kept.map(|kept| kept.try_clone_to_owned()).transpose()?);
        let (stdout, stdout_writer) = io::pipe()?;
        let (stderr, stderr_writer) = io::pipe()?;
        if streams.has_private_pipes(request) {
            descriptors.extend([stdout.try_clone()?.into(), stderr.try_clone()?.into()]);
        }
        descriptors.extend([stdout_writer.into(), stderr_writer.into()]);
        let mut input = None;
        if is_writer(request) {
            let (reader, writer) = io::pipe()?;
            descriptors.push(reader.into());
            input = Some(pipe::Sender::from_owned_fd(writer.into())?);
        }
        let stdout = pipe::Receiver::from_owned_fd(stdout.into())?;
        let stderr = pipe::Receiver::from_owned_fd(stderr.into())?;
        Ok(Self { descriptors, output: Some(Output { stdout, stderr }), input, on_stop_memfd })
    }
}
