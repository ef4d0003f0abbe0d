//! The shim process, which supervises one run at a time.
//!
//! A shim is single-threaded, is the subreaper of the job's process tree, and has its own channel to the daemon. It
//! reports the end of a run only when no process of the tree is left. It depends on neither the daemon nor the fork
//! server: it sends TERM `kill_grace` before the deadline or when the channel closes, and KILL no later than the
//! deadline. Its clock is `CLOCK_BOOTTIME`, which keeps running during suspend.

mod lifetime;
mod on_stop;
mod run_loop;
mod terminating;

use std::io;
use std::os::fd::{AsFd, OwnedFd};

use nix::sys::signalfd::SignalFd;
use rustix::process::{Pid, PidfdFlags, getpid, pidfd_open};

use super::cgroup::{DelegatedCgroup, RunCgroup};
use super::fork_server::Session;
use super::launch::{self, Streams};
use super::options::{Remarks, StopReason};
use super::script::ScriptWatch;
use super::sys::{self, signals};
use super::wire::{self, Ended, Exit, NotStarted, Report, SpawnMessage, ToShim, decode, encode};
use super::{record, socket, variables};
use crate::clock::Timer;
use crate::job::GroupLimits;
use lifetime::Lifetime;
use run_loop::RunLoop;

/// Runs a shim, which serves runs until the daemon closes the channel. Shims are reused, because forking one costs half
/// as much as a short run. After an error, job processes may remain.
pub(super) fn serve(channel: OwnedFd, delegated: Option<&DelegatedCgroup>, session: Session) -> io::Result<()> {
    // The name is only informational.
    rustix::thread::set_name(c"cronlatch-shim").ok();
    match session {
        Session::Own => drop(rustix::process::setsid()?),
        // Leave the foreground process group, whose terminal signals are not meant for the shim.
        Session::Callers => rustix::process::setpgid(None, None)?,
    }
    let sigchld = signals::block_all_and_watch_children()?;
    let timer = Timer::new()?;
    rustix::process::set_child_subreaper(Some(getpid()))?;
    let pidfd = pidfd_open(getpid(), PidfdFlags::empty())?;
    // Exit if this fails: the daemon may have cancelled the start, or concluded that no shim was forked.
    let ready = Report::Ready { pid: getpid().as_raw_pid() };
    socket::send(&channel, &encode(&ready), &[pidfd.as_fd()])?;
    drop(pidfd);
    let variables = FileVariables::default();
    let mut shim = Shim { channel: Some(channel), sigchld, timer, delegated, cgroup: None, variables };
    while let Some(channel) = &shim.channel
        && let Some((message, descriptors)) = socket::receive_blocking(channel)?
    {
        // A control message is ignored here, because it was meant for a run that has since ended.
        if let ToShim::Spawn(spawn) = decode(&message)? {
            shim.run(spawn, descriptors)?;
            shim.variables = FileVariables::default();
        }
    }
    Ok(())
}

/// A main process that has not yet executed its program.
struct MainProcess {
    pid: Pid,
    /// Carries the [`wire::setup`] messages, and closes when the program is executed.
    setup_socket: OwnedFd,
}

/// The state that a shim keeps between runs.
struct Shim<'a> {
    /// `None` once the daemon is gone.
    channel: Option<OwnedFd>,
    sigchld: SignalFd,
    timer: Timer,
    delegated: Option<&'a DelegatedCgroup>,
    cgroup: Option<RunCgroup>,
    variables: FileVariables,
}

/// What the processes of the current run read from `env_file`.
#[derive(Default)]
struct FileVariables {
    /// Where the process that is being set up writes them.
    memfd: Option<std::fs::File>,
    /// Where `on_stop` will write them. The daemon has sent it with the request.
    on_stop_memfd: Option<std::fs::File>,
    known: Vec<(String, String)>,
}

impl Shim<'_> {
    /// Starts a request and supervises it until its process tree is gone.
    fn run(&mut self, spawn: Option<Box<SpawnMessage>>, descriptors: Vec<OwnedFd>) -> io::Result<()> {
        let mut descriptors = descriptors.into_iter();
        let mut next =
            || descriptors.next().ok_or_else(|| io::Error::other("the request is missing a file descriptor"));
        let spawn = match spawn {
            Some(spawn) => *spawn,
            None => wire::read_spawn(next()?)?,
        };
        if variables::are_read_again(&spawn.request) {
            self.variables.on_stop_memfd = Some(next()?.into());
        }
        let _kept = if spawn.has_kept_descriptor { Some(next()?) } else { None };
        // Held so that a daemon that dies does not break the pipes. SIGPIPE would end a script's current command before
        // TERM reaches its shell, which would then run the next one.
        let read_ends = if spawn.private_pipes { vec![next()?, next()?] } else { Vec::new() };
        let (stdout, stderr) = (next()?, next()?);
        let streams = Streams { stdin: next().ok(), stdout, stderr };
        let options = spawn.request.options.clone();
        let for_on_stop = options.on_stop.as_ref().map(|_| streams.stderr_only()).transpose();
        let for_on_stop = for_on_stop.map_err(|error| NotStarted::exhausted("keep the output for `on_stop`", &error));
        let script = options.script.map(ScriptWatch::new).transpose();
        let script = script.map_err(|error| NotStarted::exhausted("watch the script for failures", &error));
        let (for_on_stop, script) = match (for_on_stop, script) {
            (Ok(for_on_stop), Ok(script)) => (for_on_stop, script),
            (Err(failure), _) | (_, Err(failure)) => {
                self.report(&Report::NotStarted(failure));
                return Ok(());
            }
        };
        let (mut ended, lifetime) = match self.supervise(&spawn, streams, script.as_ref(), options.limits, false)? {
            Ok(outcome) => outcome,
            Err(failure) => {
                self.report(&Report::NotStarted(failure));
                return Ok(());
            }
        };
        // A stop makes commands fail.
        let has_ended_by_itself = lifetime.exited_before_stop() || !lifetime.is_stopping();
        let script_failure = script.filter(|_| has_ended_by_itself).and_then(|script| script.apply(&mut ended.exit));
        let (peak_kib, is_out_of_memory) = self.cgroup.as_ref().map_or_default(RunCgroup::memory_use);
        ended.memory_peak_kib = peak_kib.unwrap_or(ended.memory_peak_kib);
        let reason = (lifetime.stop_reason()).or(is_out_of_memory.then_some(StopReason::OutOfMemory)).or(matches!(
            ended.exit,
            Exit::Signal(_)
        )
        .then_some(StopReason::Signal));
        let on_stop_failure = match for_on_stop.zip(reason) {
            Some((streams, reason)) => self.run_on_stop(&spawn, streams, reason, lifetime.deadline())?,
            None => None,
        };
        let has_on_stop = options.on_stop.is_some();
        let is_cleaned_up = has_on_stop && on_stop_failure.is_none();
        // A stop that the daemon has requested during `on_stop` must not change the result.
        if lifetime.exited_before_stop() || has_on_stop && !lifetime.is_stopping() {
            self.report(&Report::ExitedBeforeStop);
        }
        let remarks = Remarks { is_out_of_memory, on_stop_failure, script_failure };
        if remarks != Remarks::default() {
            self.report(&Report::Remarks(remarks));
        }
        if !self.try_report(&Report::Ended(ended)) {
            record::run_stopped(&spawn.request, &self.variables.known, is_cleaned_up, &read_ends);
        }
        Ok(())
    }

    /// Runs one process tree to its end. With `is_fixed`, only its deadline can stop it.
    fn supervise(
        &mut self,
        spawn: &SpawnMessage,
        streams: Streams,
        script: Option<&ScriptWatch>,
        limits: GroupLimits,
        is_fixed: bool,
    ) -> io::Result<Result<(Ended, Lifetime), NotStarted>> {
        let process = match self.prepare_cgroup(limits).and_then(|()| self.start(spawn, &streams, script)) {
            Ok(process) => process,
            Err(failure) => return Ok(Err(failure)),
        };
        drop(streams);
        let mut run_loop = RunLoop::new(self, spawn, process);
        run_loop.lifetime.is_fixed = is_fixed;
        let (outcome, lifetime) = run_loop.run()?;
        Ok(outcome.map(|ended| (ended, lifetime)))
    }

    /// If no cgroup can be created for a run without limits, its tree is killed only by walking it.
    fn prepare_cgroup(&mut self, limits: GroupLimits) -> Result<(), NotStarted> {
        // The peak and the kills of a cgroup cannot be reset, so a run with limits gets a new one.
        if limits.is_empty() && self.cgroup.as_ref().is_some_and(RunCgroup::is_reusable) {
            return Ok(());
        }
        // Remove the old cgroup first, because the new one has the same name.
        self.cgroup = None;
        self.cgroup = match self.delegated.map(|delegated| delegated.create(getpid(), limits)).transpose() {
            Err(error) if !limits.is_empty() => return Err(NotStarted::unlimited(&error)),
            created => created.unwrap_or_default(),
        };
        Ok(())
    }

    /// Forks the main process.
    fn start(
        &mut self,
        spawn: &SpawnMessage,
        streams: &Streams,
        script: Option<&ScriptWatch>,
    ) -> Result<MainProcess, NotStarted> {
        if spawn.request.deadline.has_passed() {
            return Err(NotStarted::too_late());
        }
        let forked = socket::pair().and_then(|(setup_socket, theirs)| {
            if spawn.request.setup.env_file.is_some() && self.variables.memfd.is_none() {
                self.variables.memfd = Some(variables::new_memfd()?);
            }
            // The shim's other descriptors are closed when the child executes its program.
            let cgroup = self.cgroup.as_ref().map(AsFd::as_fd);
            let pid = sys::fork(cgroup, || match self.cgroup.as_ref().map_or(Ok(()), RunCgroup::enter_if_limited) {
                Ok(()) => {
                    launch::main(spawn, streams, theirs, self.channel.as_ref(), self.variables.memfd.as_ref(), script)
                }
                Err(error) => launch::give_up(&theirs, &NotStarted::unlimited(&error)),
            })?;
            Ok(MainProcess { pid, setup_socket })
        });
        forked.map_err(|error| NotStarted::exhausted("start a process", &error))
    }

    /// Sends a report to the daemon. Errors are ignored: the shim must not wait for a daemon that does not read, and it
    /// detects a closed channel when receiving.
    fn report(&self, report: &Report) {
        self.try_report(report);
    }

    fn pass_on_variables(&mut self) {
        let Some(memfd) = self.variables.memfd.take() else { return };
        self.variables.known.extend(variables::from_memfd(&memfd).unwrap_or_default());
        if let Some(channel) = &self.channel {
            // If the daemon is gone, it reads no output either.
            socket::send(channel, &encode(&Report::Variables), &[memfd.as_fd()]).ok();
        }
    }

    /// Returns false if the daemon is gone.
    fn try_report(&self, report: &Report) -> bool {
        let Some(channel) = &self.channel else { return false };
        !socket::send(channel, &encode(report), &[]).is_err_and(|error| socket::is_disconnected(&error))
    }
}
