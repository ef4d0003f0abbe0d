use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::pin::Pin;
use std::sync::Arc;

use rustix::process::Pid;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use super::child::{CarriedChild, Child, Shim};
use super::connections::{CallersStreams, Connections};
use super::descriptors::{Descriptors, Number};
use super::executable::{Executable, Session};
use super::fork_server::FORK;
use super::link::Link;
use super::passwd::{User, current_user};
use super::pool::Pool;
use super::reaper::{Kin, Reaper};
use super::server::{Server, ServerSocket};
use super::shims::Shims;
use super::socket;
use super::start::{SILENT, give_up, wait_for_start};
use super::wire::{self, Cause, NotStarted, SpawnRequest};

/// How many fork servers may die over one start: what kills each of them is no accident.
const MOST_TRIES: u32 = 3;

/// Why nothing was started.
#[derive(Debug, thiserror::Error)]
pub enum SpawnError {
    /// Something of the job is missing or not allowed: trying again won't help.
    #[error("{0}")]
    Job(String),
    /// The same: there is no such program.
    #[error("{0}")]
    NoProgram(String),
    /// The machine, or the daemon, has no process, descriptor or memory left: another host, or later, may do.
    #[error("this host cannot start processes right now: {0}")]
    Exhausted(String),
    /// The deadline passed, or the start was given up, before anything was executed.
    #[error("the lease ended before the process could be started")]
    TooLate,
    /// Its preparation hangs, in the name service or a file system, and was given up. Nothing was executed.
    #[error("{0}")]
    Hung(String),
    /// Nobody knows whether anything was executed: its shim is gone, or was killed. What may be left of it is
    /// being killed.
    #[error("the shim process that supervised the command died; the command may have partly run")]
    Vanished,
}

/// What starts jobs: a fork server, started again when it dies. Dropped, it ends, and with their channels
/// all jobs.
#[derive(Debug)]
pub struct Spawner {
    server: Server,
    /// Shims that are free.
    pool: Pool,
    /// Shims that live.
    shims: Shims,
    /// Who the daemon runs as.
    user: User,
    /// Whose reaper this process is; `None` if it is none.
    kin: Option<watch::Receiver<Kin>>,
}

/// What a spawner leaves to that of the program that comes after this one.
#[derive(Debug, Serialize, Deserialize)]
pub struct CarriedSpawner {
    kin: Kin,
    /// The shims that live, by their numbers.
    shims: Vec<(i32, Number)>,
}

/// What one try came to.
enum Tried {
    Started(Box<Child>),
    /// The fork server died before it forked: nothing was executed.
    Unheard,
}

/// What a child reads and writes.
#[derive(Clone, Copy)]
enum Streams<'a> {
    /// Pipes to this process; beside them its shim keeps a copy of a descriptor.
    Pipes {
        kept: Option<BorrowedFd<'a>>,
    },
    Callers(&'a CallersStreams),
}

impl Spawner {
    /// Starts the fork server, inside a runtime.
    ///
    /// # Errors
    /// When the system gives no process for it.
    pub fn start(executable: Executable) -> io::Result<Self> {
        Self::start_with((executable, Session::Own), Shims::default(), None)
    }

    /// Starts the fork server, inside a runtime of several threads, and makes this process the reaper of all
    /// processes below it, so that also those are killed whose fork server and shim were both killed. Children that
    /// were started in another way are killed as well.
    ///
    /// # Errors
    /// When the system gives no process for it.
    pub fn start_as_reaper(executable: Executable) -> io::Result<Self> {
        let shims = Shims::default();
        let reaper = Reaper::new(shims.clone())?;
        Self::start_with((executable, Session::Own), shims, Some(reaper))
    }

    /// As [`Self::start_as_reaper`], within the session of this process, so that what is
    /// [executed as called](super::Program::AsCalled) can share its terminal.
    ///
    /// # Errors
    /// When the system gives no process for it.
    pub fn start_in_session(executable: Executable) -> io::Result<Self> {
        let shims = Shims::default();
        let reaper = Reaper::new(shims.clone())?;
        Self::start_with((executable, Session::Callers), shims, Some(reaper))
    }

    /// As [`Self::start_as_reaper`], in a process that was the reaper of these already when it was another program.
    /// Their fork servers stay for those of their shims that are at work; whatever is started from now on has one
    /// of its own.
    ///
    /// # Errors
    /// When the system gives no process for it, or a descriptor was not handed over.
    pub fn start_again(executable: Executable, carried: &CarriedSpawner, from: &mut Descriptors) -> io::Result<Self> {
        let shims = Shims::default();
        for (pid, number) in &carried.shims {
            if let Some(pid) = Pid::from_raw(*pid) {
                shims.add(pid, Arc::new(from.take(*number)?));
            }
        }
        let reaper = Reaper::again(shims.clone(), &carried.kin)?;
        Self::start_with((executable, Session::Own), shims, Some(reaper))
    }

    /// What the spawner of the program that comes after this one has to know. To be called when nothing is being
    /// started any more.
    ///
    /// # Errors
    /// When no descriptor is left.
    pub fn leave(&self, to: &mut Descriptors) -> io::Result<CarriedSpawner> {
        let kin = self.kin.as_ref().map(|kin| kin.borrow().clone()).unwrap_or_default();
        let copies = self.shims.copies()?.into_iter();
        let shims = copies.map(|(pid, itself)| (pid.as_raw_nonzero().get(), to.keep(itself))).collect();
        Ok(CarriedSpawner { kin, shims })
    }

    /// Takes on a child that a program before this one has left.
    ///
    /// # Errors
    /// Its channel was not handed over, or can't be listened to: its shim ends it by itself.
    pub fn adopt(&self, carried: &CarriedChild, from: &mut Descriptors) -> io::Result<Child> {
        let channel = from.take(carried.channel())?;
        let [pid, shim] =
            carried.pids().ok_or_else(|| io::Error::other("the inherited run has an invalid process ID"))?;
        let link = Link::inherited(channel, shim, self.shims.clone())?;
        let shim = Shim { link: Some(link), server: None, pool: self.pool.clone() };
        Ok(Child { shim, pid, output: None, input: None, exited_before_stop: false })
    }

    fn start_with(executable: (Executable, Session), shims: Shims, reaper: Option<Reaper>) -> io::Result<Self> {
        let pool = Pool::default();
        let kin = reaper.as_ref().map(Reaper::kin);
        let server = Server::start(executable, pool.clone(), shims.clone(), reaper)?;
        Ok(Self { server, pool, shims, user: current_user(), kin })
    }

    /// Waits until fork servers are not started any more, which is a bug: no job can be started then.
    ///
    /// # Cancel safety
    /// Safe.
    pub async fn gone(&self) {
        self.server.gone().await;
    }

    /// Starts a job's process, below a shim of its own. Given up when `given_up` comes first.
    ///
    /// # Errors
    /// [`SpawnError`]: nothing runs. After [`SpawnError::Vanished`] something of it may have run, and may
    /// take a moment to be gone.
    ///
    /// What had started when it was given up is handed out, and is being killed.
    ///
    /// # Cancel safety
    /// Dropped, whatever was started is told to end.
    pub async fn spawn(&self, request: &SpawnRequest, given_up: impl Future<Output = ()>) -> Result<Child, SpawnError> {
        self.start_on(request, Streams::Pipes { kept: None }, given_up).await
    }

    /// As [`Self::spawn`], with a copy of a descriptor that its shim keeps until no process of its tree is left, whatever
    /// becomes of this process: a lock on a file lives as long, then.
    ///
    /// # Errors
    /// As [`Self::spawn`].
    ///
    /// # Cancel safety
    /// As [`Self::spawn`].
    pub async fn spawn_keeping(
        &self,
        request: &SpawnRequest,
        kept: Option<BorrowedFd<'_>>,
        given_up: impl Future<Output = ()>,
    ) -> Result<Child, SpawnError> {
        self.start_on(request, Streams::Pipes { kept }, given_up).await
    }

    /// As [`Self::spawn`]; with streams that a caller has, where there are some, instead of pipes.
    ///
    /// # Errors
    /// As [`Self::spawn`].
    ///
    /// # Cancel safety
    /// As [`Self::spawn`].
    pub async fn spawn_on(
        &self,
        request: &SpawnRequest,
        streams: Option<&CallersStreams>,
        given_up: impl Future<Output = ()>,
    ) -> Result<Child, SpawnError> {
        self.start_on(request, streams.map_or(Streams::Pipes { kept: None }, Streams::Callers), given_up).await
    }

    async fn start_on(
        &self,
        request: &SpawnRequest,
        streams: Streams<'_>,
        given_up: impl Future<Output = ()>,
    ) -> Result<Child, SpawnError> {
        let mut given_up = std::pin::pin!(given_up);
        let mut tries = 0;
        loop {
            tries += 1;
            match self.try_to_spawn(request, streams, given_up.as_mut()).await? {
                Tried::Started(child) => return Ok(*child),
                // Others may have died with it.
                Tried::Unheard if tries < MOST_TRIES => self.pool.clear(),
                Tried::Unheard => return Err(SpawnError::Exhausted("cannot fork a shim process".to_owned())),
            }
        }
    }

    async fn try_to_spawn(
        &self,
        request: &SpawnRequest,
        streams: Streams<'_>,
        mut given_up: Pin<&mut impl Future<Output = ()>>,
    ) -> Result<Tried, SpawnError> {
        let connections = match streams {
            Streams::Pipes { kept } => Connections::new(request, &self.user, kept),
            Streams::Callers(streams) => Connections::given(request, &self.user, streams),
        };
        let connections = connections.map_err(exhausted)?;
        let mut shim = tokio::select! {
            biased;
            shim = self.shim() => shim.map_err(exhausted)?,
            () = &mut given_up => return Err(SpawnError::Exhausted(SILENT.to_owned())),
        };
        let Some(link) = &mut shim.link else { return Ok(Tried::Unheard) };
        if !link.hand_over(&connections.message, &connections.theirs).map_err(exhausted)? {
            // A fork server that can't fork says why before it closes the channel.
            return match wait_for_start(link).await {
                Err(error @ SpawnError::Exhausted(_)) => Err(error),
                _ => Ok(Tried::Unheard),
            };
        }
        drop(connections.theirs);
        let started = tokio::select! {
            biased;
            started = wait_for_start(link) => started,
            () = given_up => give_up(link).await.map(Some),
        };
        match started {
            Ok(Some(pid)) => {
                let pid = Pid::from_raw(pid).ok_or(SpawnError::Vanished)?;
                let Connections { output, input, .. } = connections;
                Ok(Tried::Started(Box::new(Child { shim, pid, output, input, exited_before_stop: false })))
            }
            Ok(None) => {
                shim.link = None;
                Ok(Tried::Unheard)
            }
            Err(not_started) => {
                shim.give_back();
                Err(not_started)
            }
        }
    }

    /// A free shim, or a new one from the fork server that lives.
    async fn shim(&self) -> io::Result<Shim> {
        let pool = self.pool.clone();
        loop {
            let Some(server) = self.server.socket().await else {
                return Err(io::Error::other("the fork server has exited"));
            };
            if let Some(link) = pool.take(&server) {
                return Ok(Shim { link: Some(link), server: Some(server), pool });
            }
            let (ours, theirs) = socket::pair()?;
            if send(&server, &theirs).await? {
                let link = Link::new(ours, self.shims.clone())?;
                return Ok(Shim { link: Some(link), server: Some(server), pool });
            }
            self.server.wait_for_another(&server).await;
        }
    }
}

/// Sends a shim's end of its channel to the fork server; false if that is gone.
async fn send(server: &ServerSocket, channel: &OwnedFd) -> io::Result<bool> {
    loop {
        let mut ready = server.writable().await?;
        match socket::send(ready.get_inner(), FORK, &[channel.as_fd()]) {
            Ok(()) => return Ok(true),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => ready.clear_ready(),
            Err(error) if matches!(error.kind(), io::ErrorKind::BrokenPipe | io::ErrorKind::ConnectionReset) => {
                return Ok(false);
            }
            Err(error) => return Err(error),
        }
    }
}

pub(super) fn exhausted(error: io::Error) -> SpawnError {
    SpawnError::Exhausted(wire::in_words(&error))
}

impl From<NotStarted> for SpawnError {
    fn from(why: NotStarted) -> Self {
        match why.cause {
            Cause::Job => Self::Job(why.message),
            Cause::NoProgram => Self::NoProgram(why.message),
            Cause::Exhausted => Self::Exhausted(why.message),
            Cause::TooLate => Self::TooLate,
            Cause::Hung => Self::Hung(why.message),
        }
    }
}
