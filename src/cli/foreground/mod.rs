//! Runs a process in the foreground for `lock`, `run` and `selftest`.
//!
//! This process acts as the daemon does for a job: it renews the lock, and its shim stops the command's processes
//! before another holder can acquire the lock, even if this process is killed or stopped. The caller sees the command's
//! streams, terminal, signals and exit status, as if it had run the command directly.

mod acquire;
mod locked;
mod nesting;
mod signals;

use std::ffi::OsString;
use std::io;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use nix::sys::signal::{SigSet, Signal, raise};
use rustix::fs::Mode;
use tokio::sync::mpsc;

use self::signals::{ReceivedSignal, SuspendLimit, exit_code_for, forward_signals};
use crate::cli::process::block_on_workers;
use crate::cli::{Failure, internal_error, print_notice};
use crate::job::{Job, Stdin, Umask};
use crate::run::{CommandEvent, CommandOutcome, CommandProgram, run_unlocked};
use crate::shim::{CallersStreams, Executable, Exit, SpawnError, SpawnRequest, Spawner, VerbatimCommand};

pub(super) use acquire::{LockRequest, Wait};
pub(super) use locked::{ForegroundCommand, Payload, describe_event};

/// The command was stopped because its lock was lost.
const LOCK_LOST: u8 = 76;
/// The same code as `timeout(1)` uses.
const TIMED_OUT: u8 = 124;
/// The same codes as shells use.
const NOT_EXECUTABLE: u8 = 126;
const NOT_FOUND: u8 = 127;

/// Runs `command` on a new runtime and returns the exit code, unless this process has to die of SIGINT.
pub(super) fn run_to_exit(command: impl Future<Output = Result<Termination, Failure>>) -> Result<ExitCode, Failure> {
    block_on_workers(2, command).map(Termination::exit)
}

/// Runs `request` under a shim without a lock, forwarding signals to it. `start_error` prefixes a failure to start it.
pub(super) async fn run_without_lock(
    request: &SpawnRequest,
    job: Option<&Job>,
    caller: &Caller,
    executable: Executable,
    start_error: &'static str,
    on_event: impl Fn(CommandEvent),
) -> Result<Termination, Failure> {
    let mut signals = caller.signals(None)?;
    let spawner = Spawner::start_as_reaper(executable).map_err(internal_error(start_error))?;
    let streams = job_streams(request).map_err(internal_error(start_error))?;
    let (sender, mut forwarded) = mpsc::channel(64);
    let mut stop_signal = None;
    let mut has_killed_work = false;
    let on_event = |event| {
        has_killed_work |= kills_work(&event, job);
        on_event(event);
    };
    let timeout = job.and_then(|job| job.timeout);
    let end = tokio::select! {
        end = run_unlocked(&spawner, request, streams, timeout, &mut forwarded, on_event) => end,
        never = forward_signals(&mut signals, &sender, false, &mut stop_signal) => match never {},
    };
    Ok(Termination::new(end, stop_signal).unless_work_was_killed(has_killed_work))
}

/// Whether the event would fail a run of `job` under the daemon.
fn kills_work(event: &CommandEvent, job: Option<&Job>) -> bool {
    let CommandEvent::LeftBehind(killed) = event else { return false };
    job.is_some_and(|job| job.on_background_kill.fails_run(killed.is_in_session))
}

/// Returns the caller's streams, without standard input if the job configures its own.
fn job_streams(request: &SpawnRequest) -> io::Result<CallersStreams> {
    if request.setup.stdin == Stdin::Empty { CallersStreams::own() } else { CallersStreams::own_outputs() }
}

/// The signal dispositions and umask that this process inherited and passes on to the command.
pub(super) struct Caller {
    ignored: Vec<i32>,
    blocked: SigSet,
    umask: Umask,
}

impl Caller {
    /// Records the inherited state and blocks the handled signals. Call this before starting any thread.
    pub(super) fn capture() -> Result<Self, Failure> {
        let ignored = signals::ignored();
        let blocked = signals::block(&ignored).map_err(internal_error("cannot block signals"))?;
        let mask = rustix::process::umask(Mode::from_raw_mode(0o077));
        rustix::process::umask(mask);
        let umask = Umask(u16::try_from(mask.as_raw_mode()).unwrap_or(Umask::default().0));
        Ok(Self { ignored, blocked, umask })
    }

    /// Returns this process's group if it has a controlling terminal. A group that was created outside this PID
    /// namespace has the ID 0 and cannot be joined.
    fn terminal_group() -> Option<i32> {
        let has_terminal = std::fs::File::open("/dev/tty").is_ok();
        has_terminal.then(|| nix::unistd::getpgrp().as_raw()).filter(|group| *group > 0)
    }

    fn inherit(&self, argv: &[OsString], linger: Option<Duration>) -> CommandProgram {
        let inherited = VerbatimCommand::with_own_environment(argv.iter().cloned());
        let mut called = VerbatimCommand { ignored: self.ignored.clone(), group: Self::terminal_group(), ..inherited };
        if let Some(linger) = linger {
            called.set_variable(Job::LINGER_VARIABLE, &linger.as_millis().to_string());
        }
        CommandProgram::Called {
            called,
            // Going through `/proc` yields the same directory even if it was renamed or removed.
            directory: PathBuf::from(format!("/proc/{}/cwd", std::process::id())),
            umask: self.umask,
        }
    }

    /// Starts receiving signals. See [`signals::spawn_reader`].
    fn signals(&self, limit: Option<SuspendLimit>) -> Result<mpsc::Receiver<ReceivedSignal>, Failure> {
        signals::spawn_reader(&self.blocked, limit).map_err(internal_error("cannot listen for signals"))
    }
}

/// How this process terminates.
pub(super) enum Termination {
    Code(u8),
    /// The command died of Ctrl-C. A shell aborts a running script only if this process also dies of SIGINT.
    Interrupt,
}

impl Termination {
    fn exit(self) -> ExitCode {
        if let Self::Code(code) = self {
            return ExitCode::from(code);
        }
        super::database::checkpoint_before_exit();
        let mut interrupt = SigSet::empty();
        interrupt.add(Signal::SIGINT);
        // This normally does not return. If it does, exit with the equivalent code.
        interrupt.thread_unblock().and_then(|()| raise(Signal::SIGINT)).ok();
        ExitCode::from(exit_code_for(Signal::SIGINT as i32))
    }

    /// `stop_signal` is the last termination signal that this process received.
    fn new(end: CommandOutcome, stop_signal: Option<i32>) -> Self {
        let is_interrupt = |number: i32| number == Signal::SIGINT as i32 && stop_signal == Some(number);
        match (end, stop_signal) {
            (CommandOutcome::Ended(Exit::Code(code)), _) => Self::Code(u8::try_from(code).unwrap_or(u8::MAX)),
            (CommandOutcome::Ended(Exit::Signal(number)), _) if is_interrupt(number) => Self::Interrupt,
            (CommandOutcome::Ended(Exit::Signal(number)), _) => Self::Code(exit_code_for(number)),
            (CommandOutcome::Stopped, _) => Self::Code(LOCK_LOST),
            (CommandOutcome::TimedOut, _) => Self::Code(TIMED_OUT),
            // The signal arrived before the command was executed.
            (CommandOutcome::NotStarted(SpawnError::Job(_)), Some(number)) => Self::from_signal(number),
            (CommandOutcome::NotStarted(error), _) => {
                print_notice(&error.to_string());
                Self::Code(match error {
                    SpawnError::NoProgram(_) => NOT_FOUND,
                    SpawnError::Job(_) => NOT_EXECUTABLE,
                    SpawnError::TooLate => LOCK_LOST,
                    SpawnError::Hung(_) | SpawnError::Exhausted(_) | SpawnError::Vanished => 70,
                })
            }
            (CommandOutcome::Vanished, _) => {
                print_notice(
                    "the shim process that supervised the command was killed; killing the command's remaining \
                     processes",
                );
                Self::Code(70)
            }
        }
    }

    fn unless_work_was_killed(self, has_killed_work: bool) -> Self {
        if !has_killed_work || !matches!(self, Self::Code(0)) {
            return self;
        }
        print_notice("the run failed, because its background processes were killed; increase `linger`");
        Self::Code(1)
    }

    fn from_signal(number: i32) -> Self {
        if number == Signal::SIGINT as i32 { Self::Interrupt } else { Self::Code(exit_code_for(number)) }
    }
}
