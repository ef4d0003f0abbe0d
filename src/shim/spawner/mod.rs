//! The daemon's side: starts jobs through the fork server and controls them through their shims.
//!
//! [`Spawner`] takes an idle shim from the pool or requests a new one, sends it the request and waits for the start. A
//! start is retried only if no shim can have received it, so a job is never executed twice.

mod accounts;
mod channel;
mod child;
mod handshake;
mod monitor;
mod pool;
mod prepared;
mod reaper;
mod registry;
mod streams;
#[cfg(test)]
pub(crate) mod test_support;

use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::pin::Pin;
use std::sync::Arc;

use rustix::process::{Pid, Resource, getrlimit};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use super::fork_server::{FORK_REQUEST, Session};
use super::wire::{self, Cause, NotStarted, SpawnRequest};
use super::{DaemonRecord, DescriptorNumber, Descriptors, Executable, current_user, socket};
use accounts::RecentAccounts;
use channel::ShimChannel;
use child::ShimHandle;
pub use child::{Child, ChildEvent, ChildSnapshot, Output};
use handshake::{CANCEL_TIMEOUT, cancel_start, wait_for_start, wait_until_ready};
use monitor::{ForkServerMonitor, MonitorTask, ServerSocket};
use pool::ShimPool;
pub(crate) use prepared::PreparedStart;
use reaper::{Reaper, ReaperSnapshot};
use registry::ShimRegistry;
pub use streams::CallersStreams;
use streams::{OpenStreams, Streams};

/// Limits the retries of one start. If the fork server dies every time, the cause is not transient.
const MAX_ATTEMPTS: u32 = 3;

/// Enough for a few connections to the database, and the files that a write to SQLite opens.
const SPARE_DESCRIPTORS: u64 = 12;

/// Why a process was not started.
#[derive(Debug, thiserror::Error)]
pub enum SpawnError {
    /// Something that the job needs is missing or not permitted. Retrying will not help.
    #[error("{0}")]
    Job(String),
    /// The program does not exist. Retrying will not help.
    #[error("{0}")]
    NoProgram(String),
    /// The host or the daemon is out of processes, descriptors or memory. Another host, or a later attempt, may
    /// succeed.
    #[error("this host cannot start processes right now: {0}")]
    Exhausted(String),
    /// The deadline passed, or the start was cancelled, before anything was executed.
    #[error("the lease ended before the process could be started")]
    TooLate,
    /// Setup hung in the name service or a file system and was aborted. Nothing was executed.
    #[error("{0}")]
    Hung(String),
    /// The shim died or was killed, so the program may have been executed. Any remaining processes are being killed.
    #[error("the shim process that supervised the command died; the command may have partly run")]
    Vanished,
}

/// Starts jobs through a fork server, which is restarted if it dies. The fork server exits once the spawner has been
/// dropped and all shims have exited.
#[derive(Debug)]
pub struct Spawner {
    server: ForkServerMonitor,
    pool: ShimPool,
    shims: ShimRegistry,
    accounts: RecentAccounts,
    record: Arc<DaemonRecord>,
    /// `None` unless this process is a subreaper.
    reaper_state: Option<watch::Receiver<ReaperSnapshot>>,
    #[cfg(test)]
    machine: Option<Arc<test_support::Machine>>,
}

/// The state that a [`Spawner`] passes on during an upgrade.
#[derive(Debug, Serialize, Deserialize)]
pub struct SpawnerSnapshot {
    reaper_state: ReaperSnapshot,
    /// The PID and pidfd of each live shim.
    shims: Vec<(i32, DescriptorNumber)>,
    /// Whether the daemon has a [`DaemonRecord`].
    is_recorded: bool,
}

impl Spawner {
    /// Starts the fork server. Must be called inside a runtime.
    pub fn start(executable: Executable) -> io::Result<Self> {
        Self::start_with(executable, Session::Own, None, DaemonRecord::default())
    }

    /// Like [`Self::start`], but makes this process a subreaper, so that it can kill jobs whose shim and fork server
    /// were both killed. Children that it starts by other means may be killed too. Requires a multi-threaded runtime.
    pub(crate) fn start_as_reaper(executable: Executable) -> io::Result<Self> {
        Self::start_recorded(executable, DaemonRecord::default())
    }

    /// Like [`Self::start_as_reaper`], and keeps `record` for this daemon's successor.
    pub(crate) fn start_recorded(executable: Executable, record: DaemonRecord) -> io::Result<Self> {
        Self::start_with(executable, Session::Own, Some(Reaper::new()?), record)
    }

    /// Like [`Self::start_as_reaper`], but shims stay in this process's session, so that a
    /// [`Program::AsCalled`](super::Program::AsCalled) can share its terminal.
    pub(crate) fn start_in_session(executable: Executable) -> io::Result<Self> {
        Self::start_with(executable, Session::Callers, Some(Reaper::new()?), DaemonRecord::default())
    }

    /// Becomes the reaper again after an upgrade, and continues `record`. The old fork servers stay until their shims have
    /// exited, and new runs use a new one. Also fails if a descriptor is missing from `from`.
    pub(crate) fn resume(
        executable: Executable,
        snapshot: &SpawnerSnapshot,
        from: &mut Descriptors,
        record: DaemonRecord,
    ) -> io::Result<Self> {
        let shims = ShimRegistry::default();
        for (pid, number) in &snapshot.shims {
            if let Some(pid) = Pid::from_raw(*pid) {
                shims.add(pid, Arc::new(from.take(*number)?));
            }
        }
        let reaper = Reaper::resume(shims, &snapshot.reaper_state)?;
        let spawner = Self::start_with(executable, Session::Own, Some(reaper), record)?;
        spawner.record.end_upgrade(snapshot.is_recorded);
        Ok(spawner)
    }

    /// Returns the state for [`Self::resume`]. Call it only when no start is in progress.
    pub(crate) fn snapshot(&self, to: &mut Descriptors) -> io::Result<SpawnerSnapshot> {
        let reaper_state = self.reaper_state.as_ref().map_or_default(|state| state.borrow().clone());
        let pidfds = self.shims.duplicate_pidfds()?.into_iter();
        let shims = pidfds.map(|(pid, pidfd)| (pid.as_raw_pid(), to.keep(pidfd))).collect();
        Ok(SpawnerSnapshot { reaper_state, shims, is_recorded: self.record.begin_upgrade() })
    }

    /// Adopts a child that was running before the upgrade.
    ///
    /// # Errors
    /// Fails if its channel is missing or cannot be registered. The shim then stops the job by itself.
    pub fn adopt(&self, snapshot: &ChildSnapshot, from: &mut Descriptors) -> io::Result<Child> {
        let channel = from.take(snapshot.channel)?;
        #[cfg(test)]
        if let Some(machine) = &self.machine {
            return Ok(machine.child(snapshot.pid));
        }
        let pids = Pid::from_raw(snapshot.pid).zip(Pid::from_raw(snapshot.shim));
        let (pid, shim) = pids.ok_or_else(|| io::Error::other("the inherited run has an invalid process ID"))?;
        let channel = ShimChannel::inherited(channel, shim, self.shims.clone())?;
        if let Some(number) = snapshot.on_stop_memfd {
            channel.variables.watch_on_stop_memfd(from.take(number)?.into());
        }
        let shim = ShimHandle::new(channel, None, self.pool.clone());
        let mut child = Child::new(shim, pid, None, None);
        child.left_behind.clone_from(&snapshot.left_behind);
        Ok(child)
    }

    fn start_with(
        executable: Executable,
        session: Session,
        reaper: Option<Reaper>,
        record: DaemonRecord,
    ) -> io::Result<Self> {
        #[cfg(test)]
        if let Some(machine) = test_support::Machine::current() {
            return Ok(machine.spawner());
        }
        let (pool, record) = (ShimPool::default(), Arc::new(record));
        let shims = reaper.as_ref().map_or_default(|reaper| reaper.shims.clone());
        let reaper_state = reaper.as_ref().map(Reaper::subscribe);
        let server = MonitorTask {
            executable,
            session,
            record: record.clone(),
            pool: pool.clone(),
            shims: shims.clone(),
            reaper,
        }
        .start()?;
        Ok(Self {
            server,
            pool,
            shims,
            accounts: RecentAccounts::new(current_user()),
            record,
            reaper_state,
            #[cfg(test)]
            machine: None,
        })
    }

    /// Waits until the task that restarts the fork server has exited, which is a bug. No job can be started after that.
    /// Cancel safe.
    pub(crate) async fn exited(&self) {
        self.server.exited().await;
    }

    /// Starts a process under a shim. The start is cancelled if `cancel` completes first; a process that had already
    /// started by then is returned, and is being killed.
    ///
    /// # Errors
    /// Nothing was executed, except after [`SpawnError::Vanished`].
    ///
    /// # Cancel safety
    /// If the future is dropped, any process that was started is killed.
    pub async fn spawn(&self, request: &SpawnRequest, cancel: impl Future<Output = ()>) -> Result<Child, SpawnError> {
        self.spawn_keeping(request, None, cancel).await
    }

    /// Like [`Self::spawn`], but the shim keeps a copy of `kept` open until the process tree is gone, even if this
    /// process dies. A file lock on it therefore lasts as long as the job.
    pub(crate) async fn spawn_keeping(
        &self,
        request: &SpawnRequest,
        kept: Option<BorrowedFd<'_>>,
        cancel: impl Future<Output = ()>,
    ) -> Result<Child, SpawnError> {
        self.spawn_prepared(&mut PreparedStart::new(request.clone()), kept, cancel).await
    }

    /// Like [`Self::spawn`], but uses `streams`, if given, instead of pipes.
    pub(crate) async fn spawn_with_streams(
        &self,
        request: &SpawnRequest,
        streams: Option<&CallersStreams>,
        cancel: impl Future<Output = ()>,
    ) -> Result<Child, SpawnError> {
        let streams = streams.map_or(Streams::Pipes { kept: None }, Streams::Callers);
        self.spawn_with_retries(&mut PreparedStart::new(request.clone()), streams, cancel).await
    }

    async fn spawn_with_retries(
        &self,
        start: &mut PreparedStart,
        streams: Streams<'_>,
        cancel: impl Future<Output = ()>,
    ) -> Result<Child, SpawnError> {
        #[cfg(test)]
        if let Some(machine) = &self.machine {
            return machine.spawn(&start.request);
        }
        let mut cancel = std::pin::pin!(cancel);
        for attempt in 1..=MAX_ATTEMPTS {
            // The descriptors of shims that have exited may be what is missing.
            match self.try_spawn(start, streams, cancel.as_mut()).await.inspect_err(|_| self.shims.remove_exited())? {
                Some(child) => return Ok(child),
                // Other idle shims may have died too.
                None if attempt < MAX_ATTEMPTS => self.pool.clear(),
                None => {}
            }
        }
        Err(SpawnError::Exhausted("cannot fork a shim process".to_owned()))
    }

    /// Returns `None` if no shim received the request, for example because the fork server died before it forked.
    async fn try_spawn(
        &self,
        start: &mut PreparedStart,
        streams: Streams<'_>,
        mut cancel: Pin<&mut impl Future<Output = ()>>,
    ) -> Result<Option<Child>, SpawnError> {
        let request = &start.request;
        let (message, memfd) = streams.encode(request, &self.accounts).map_err(exhausted)?;
        let mut prepared = match start.streams.take() {
            Some(prepared) => prepared,
            None => Self::open_streams(request, streams).map_err(exhausted)?,
        };
        prepared.descriptors.splice(..0, memfd);
        let mut ready_shim = std::pin::pin!(self.ready_shim(start.shim.take()));
        let shim = tokio::select! {
            biased;
            shim = &mut ready_shim => shim?,
            () = &mut cancel => return Err(match tokio::time::timeout(CANCEL_TIMEOUT, ready_shim).await {
                Ok(_) => SpawnError::TooLate,
                Err(_) => SpawnError::Exhausted("the fork server is not responding".to_owned()),
            }),
        };
        let Some(mut shim) = shim else { return Ok(None) };
        let Some(channel) = &mut shim.channel else { return Ok(None) };
        if !channel.send_spawn(&message, &prepared.descriptors).map_err(exhausted)? {
            return Ok(None);
        }
        drop(prepared.descriptors);
        channel.variables.add(request.env.iter().cloned());
        if let Some(memfd) = prepared.on_stop_memfd {
            channel.variables.watch_on_stop_memfd(memfd);
        }

        let started = tokio::select! {
            biased;
            started = wait_for_start(channel) => started,
            () = cancel => cancel_start(channel).await,
        };
        let pid = Pid::from_raw(started.inspect_err(|_| shim.return_to_pool())?).ok_or(SpawnError::Vanished)?;
        Ok(Some(Child::new(shim, pid, prepared.output, prepared.input)))
    }

    fn open_streams(request: &SpawnRequest, streams: Streams<'_>) -> io::Result<OpenStreams> {
        let streams = OpenStreams::new(request, streams)?;
        streams.descriptors.iter().try_for_each(leave_spare_descriptors)?;
        Ok(streams)
    }

    /// Returns a shim that has reported `Ready`, or `None` if none was forked. Cancel safe.
    async fn ready_shim(&self, warm: Option<ShimHandle>) -> Result<Option<ShimHandle>, SpawnError> {
        let mut shim = self.acquire_shim(warm).await.map_err(exhausted)?;
        let is_ready = match &mut shim.channel {
            Some(channel) => wait_until_ready(channel).await?,
            None => false,
        };
        Ok(is_ready.then_some(shim))
    }

    /// Returns `warm` or an idle shim, if it is of the current fork server. Otherwise requests a new one.
    async fn acquire_shim(&self, mut warm: Option<ShimHandle>) -> io::Result<ShimHandle> {
        let pool = self.pool.clone();
        loop {
            let Some(server) = self.server.socket().await else {
                return Err(io::Error::other("the fork server has exited"));
            };
            if let Some(shim) =
                warm.take().filter(|shim| shim.server.as_ref().is_some_and(|it| Arc::ptr_eq(it, &server)))
            {
                return Ok(shim);
            }
            if let Some(channel) = pool.take(&server) {
                return Ok(ShimHandle::new(channel, Some(server), pool));
            }
            let (ours, theirs) = socket::pair()?;
            leave_spare_descriptors(&ours)?;
            if request_shim(&server, &theirs).await? {
                let channel = ShimChannel::new(ours, self.shims.clone())?;
                return Ok(ShimHandle::new(channel, Some(server), pool));
            }
            self.server.wait_for_replacement(&server).await;
        }
    }
}

/// Sends a shim's end of its channel to the fork server. Returns false if the fork server is gone.
async fn request_shim(server: &ServerSocket, channel: &OwnedFd) -> io::Result<bool> {
    loop {
        let mut ready = server.writable().await?;
        match socket::send(ready.get_inner(), FORK_REQUEST, &[channel.as_fd()]) {
            Ok(()) => return Ok(true),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => ready.clear_ready(),
            Err(error) if socket::is_disconnected(&error) => return Ok(false),
            Err(error) => return Err(error),
        }
    }
}

/// Fails if a run would take one of the last descriptors. Renewals need those, so running jobs would be killed without
/// them. A new descriptor always gets the lowest free number (`open(2)`).
fn leave_spare_descriptors(new: &OwnedFd) -> io::Result<()> {
    let limit = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    if u64::from(new.as_raw_fd().unsigned_abs()) >= limit - SPARE_DESCRIPTORS.min(limit / 5) {
        return Err(rustix::io::Errno::MFILE.into());
    }
    Ok(())
}

fn exhausted(error: io::Error) -> SpawnError {
    SpawnError::Exhausted(wire::describe_error(&error))
}

impl From<NotStarted> for SpawnError {
    fn from(failure: NotStarted) -> Self {
        match failure.cause {
            Cause::Job => Self::Job(failure.message),
            Cause::NoProgram => Self::NoProgram(failure.message),
            Cause::Exhausted => Self::Exhausted(failure.message),
            Cause::TooLate => Self::TooLate,
            Cause::Hung => Self::Hung(failure.message),
        }
    }
}
