use std::ffi::OsString;
use std::io;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use nix::sys::signal::{SigSet, Signal, raise};
use rustix::fs::Mode;
use tokio::sync::mpsc;

use super::super::Failure;
use super::super::failure::say;
use super::signals::{self, Come, Pausing, code_of, is_end};
use super::waiting::{Applicant, Applied};
use super::words;
use crate::clock::{BootInstant, human};
use crate::job::{Job, OnLeaseLost, Stdin, Umask};
use crate::lease::Keeper;
use crate::lock::{LeaseTiming, Owner, Resource};
use crate::run::{Command, Errand, ErrandEnd, LockAfter, What};
use crate::shim::{Called, CallersStreams, Executable, Exit, STOP_REQUESTED, SpawnError, SpawnRequest, Spawner};
use crate::store::{Grant, Holding, SharedStore};

/// How long the thread that reads signals may lag behind.
const SIGNAL_DELAY: Duration = Duration::from_secs(1);

/// The command was ended because its lock could not be kept.
const LOST: u8 = 76;
/// As `timeout(1)` has it.
const TIMED_OUT: u8 = 124;
/// As shells have it: the program can't be executed, or is not there.
const NOT_EXECUTABLE: u8 = 126;
const NOT_FOUND: u8 = 127;

/// What this process has of its caller, and may change itself later.
pub(in crate::cli) struct Caller {
    ignored: Vec<i32>,
    blocked: SigSet,
    umask: Umask,
}

/// A lock's application and its command, ready to go.
pub(in crate::cli) struct Undertaking<'a> {
    pub(in crate::cli) program: ToRun<'a>,
    /// Until when the lock is waited for.
    pub(in crate::cli) until: BootInstant,
    /// Whether nothing is said where the lock is held.
    pub(in crate::cli) is_quiet: bool,
    pub(in crate::cli) on_lease_lost: OnLeaseLost,
    /// How long the command may take; `None` for as long as it does.
    pub(in crate::cli) timeout: Option<Duration>,
    pub(in crate::cli) resource: Resource,
    pub(in crate::cli) timing: LeaseTiming,
    pub(in crate::cli) owner: Owner,
    pub(in crate::cli) holding: Holding,
    pub(in crate::cli) store: SharedStore,
    pub(in crate::cli) caller: Caller,
}

/// What is run.
pub(in crate::cli) enum ToRun<'a> {
    /// A command, in the caller's place.
    Called { argv: &'a [OsString], linger: Option<Duration> },
    /// A job, as a daemon would, but on the caller's streams.
    Job(Box<SpawnRequest>),
}

/// Runs a command to its end, and this process with it.
///
/// # Errors
/// [`Failure`], as `work` gives it.
pub(in crate::cli) fn in_runtime(work: impl Future<Output = Result<Done, Failure>>) -> Result<ExitCode, Failure> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()
        .map_err(|error| Failure::bug(format!("cannot start the async runtime: {error}")))?;
    let done = runtime.block_on(work);
    runtime.shutdown_timeout(Duration::from_millis(200));
    done.map(Done::end)
}

impl ToRun<'_> {
    fn has_terminal(&self) -> bool {
        matches!(self, Self::Called { .. }) && Caller::group().is_some()
    }

    /// What starts it: a job has a session of its own, as below a daemon.
    fn spawner(&self, executable: Executable) -> io::Result<Spawner> {
        match self {
            Self::Called { .. } => Spawner::start_in_session(executable),
            Self::Job(_) => Spawner::start_as_reaper(executable),
        }
    }

    fn command(&self, caller: &Caller) -> io::Result<Command> {
        Ok(match self {
            Self::Called { argv, linger } => {
                Command { what: caller.called(argv, *linger), streams: CallersStreams::own()? }
            }
            Self::Job(request) => Command { what: What::Job(request.clone()), streams: streams_of(request)? },
        })
    }
}

/// The caller's streams; a job that says what it reads reads that.
///
/// # Errors
/// When no descriptor is left.
pub(in crate::cli) fn streams_of(request: &SpawnRequest) -> io::Result<CallersStreams> {
    if request.setup.stdin == Stdin::Empty { CallersStreams::own() } else { CallersStreams::own_outputs() }
}

/// With what this process ends.
pub(in crate::cli) enum Done {
    Code(u8),
    /// An interrupt of the terminal ended the command: a shell that runs a script only stops, too, if this process says
    /// so in the same way.
    Interrupt,
}

impl Done {
    fn end(self) -> ExitCode {
        if let Self::Code(code) = self {
            return ExitCode::from(code);
        }
        let mut interrupt = SigSet::empty();
        interrupt.add(Signal::SIGINT);
        // It ends here, unless the system refuses, and then as if it had.
        interrupt.thread_unblock().and_then(|()| raise(Signal::SIGINT)).ok();
        ExitCode::from(code_of(Signal::SIGINT as i32))
    }

    /// `ended_by`: by which signal the caller wanted an end.
    pub(in crate::cli) fn of(end: ErrandEnd, ended_by: Option<i32>) -> Self {
        let is_interrupt = |number: i32| number == Signal::SIGINT as i32 && ended_by == Some(number);
        match (end, ended_by) {
            (ErrandEnd::Ended(Exit::Code(code)), _) => Self::Code(u8::try_from(code).unwrap_or(u8::MAX)),
            (ErrandEnd::Ended(Exit::Signal(number)), _) if is_interrupt(number) => Self::Interrupt,
            (ErrandEnd::Ended(Exit::Signal(number)), _) => Self::Code(code_of(number)),
            (ErrandEnd::Stopped, _) => Self::Code(LOST),
            (ErrandEnd::TimedOut, _) => Self::Code(TIMED_OUT),
            // It has had the signal before it could be executed.
            (ErrandEnd::NotStarted(SpawnError::Job(_)), Some(number)) => Self::by_signal(number),
            (ErrandEnd::NotStarted(error), _) => {
                say(&error.to_string());
                Self::Code(match error {
                    SpawnError::NoProgram(_) => NOT_FOUND,
                    SpawnError::Job(_) => NOT_EXECUTABLE,
                    SpawnError::TooLate => LOST,
                    SpawnError::Hung(_) | SpawnError::Exhausted(_) | SpawnError::Vanished => 70,
                })
            }
            (ErrandEnd::Vanished, _) => {
                say("the shim process that supervised the command was killed; killing the command's remaining \
                     processes");
                Self::Code(70)
            }
        }
    }

    fn by_signal(number: i32) -> Self {
        if number == Signal::SIGINT as i32 { Self::Interrupt } else { Self::Code(code_of(number)) }
    }
}

impl Caller {
    pub(in crate::cli) fn take() -> io::Result<Self> {
        let ignored = signals::ignored();
        let blocked = signals::block(&ignored)?;
        let mask = rustix::process::umask(Mode::from_raw_mode(0o077));
        rustix::process::umask(mask);
        let umask = Umask(u16::try_from(mask.as_raw_mode()).unwrap_or(Umask::default().0));
        Ok(Self { ignored, blocked, umask })
    }

    /// The process group of its terminal's job, if it has a terminal.
    fn group() -> Option<i32> {
        let has_terminal = std::fs::File::open("/dev/tty").is_ok();
        has_terminal.then(|| rustix::process::getpgrp().as_raw_nonzero().get())
    }

    fn called(&self, argv: &[OsString], linger: Option<Duration>) -> What {
        let inherited = Called::with_own_environment(argv.iter().cloned());
        let mut called = Called { ignored: self.ignored.clone(), group: Self::group(), ..inherited };
        if let Some(linger) = linger {
            called.set_variable(Job::LINGER_VARIABLE, &linger.as_millis().to_string());
        }
        What::Called {
            called,
            // By way of this process, so that a folder that was removed or renamed is the same one.
            directory: PathBuf::from(format!("/proc/{}/cwd", std::process::id())),
            umask: self.umask,
        }
    }

    /// The signals that come from now on; `pausing` as [`signals::read`] has it.
    pub(in crate::cli) fn signals(&self, pausing: Option<Pausing>) -> Result<mpsc::Receiver<Come>, Failure> {
        let signals = signals::read(&self.blocked, pausing);
        signals.map_err(|error| Failure::bug(format!("cannot listen for signals: {error}")))
    }
}

impl Undertaking<'_> {
    pub(in crate::cli) async fn go(&self, executable: Executable) -> Result<Done, Failure> {
        let within = (self.timing.ttl().get() - self.timing.slack() - self.timing.kill_grace())
            .saturating_sub(self.timing.heartbeat());
        let mut signals = self.caller.signals(Some(Pausing { within, store: self.store.clone() }))?;
        let applied = self.applicant().apply(&mut signals).await;
        match applied {
            Applied::Granted(grant) => self.run(executable, &grant, &mut signals).await,
            Applied::Interrupted(number) => Ok(Done::by_signal(number)),
            Applied::Failed(error) => Err(error.into()),
            Applied::Held(_) | Applied::ClockStepped if self.is_quiet => Err(Failure::held("")),
            Applied::Held(holder) => Err(Failure::held(words::held(&self.store, &self.resource, &holder).await)),
            Applied::ClockStepped => Err(Failure::held(format!(
                "cannot acquire lock {}: the database clock jumped, so lock expiry times are unreliable; try again in \
                 {}",
                self.resource,
                human(self.timing.ttl().get())
            ))),
        }
    }

    fn applicant(&self) -> Applicant<'_> {
        Applicant {
            store: &self.store,
            resource: &self.resource,
            owner: &self.owner,
            timing: self.timing,
            holding: &self.holding,
            until: self.until,
        }
    }

    async fn run(
        &self,
        executable: Executable,
        grant: &Grant,
        signals: &mut mpsc::Receiver<Come>,
    ) -> Result<Done, Failure> {
        let keeper = Keeper::start(self.store.clone());
        let handle = keeper.handle();
        let prepared =
            self.program.spawner(executable).and_then(|spawner| Ok((spawner, self.program.command(&self.caller)?)));
        let (spawner, command) = match prepared {
            Ok(prepared) => prepared,
            Err(error) => {
                self.store.let_go(&self.resource, &self.owner, Some(grant.token)).await.ok();
                return Err(Failure::bug(format!("cannot start a process: {error}")));
            }
        };
        let errand = Errand {
            store: &self.store,
            keeper: &handle,
            spawner: &spawner,
            resource: self.resource.clone(),
            owner: self.owner.clone(),
            timing: self.timing,
            on_lease_lost: self.on_lease_lost,
            timeout: self.timeout,
        };
        let has_terminal = self.program.has_terminal();
        let mut ended_by = None;
        let (to, mut handed_on) = mpsc::channel(64);
        let news = |news| say(&words::news(&self.resource, &self.holding.command, &news));
        let (end, after) = tokio::select! {
            done = errand.run(grant, command, &mut handed_on, news) => done,
            () = hand_on(signals, &to, has_terminal, &mut ended_by) => unreachable!("signal forwarding never returns"),
        };
        self.say_lock(&after);
        if has_terminal
            && ended_by.is_none()
            && matches!(end, ErrandEnd::Ended(Exit::Signal(n)) if n == Signal::SIGINT as i32)
        {
            // Ctrl-C reaches both processes, but on a busy machine the command's exit can be seen first.
            ended_by = tokio::time::timeout(SIGNAL_DELAY, signals.recv()).await.ok().flatten().map(|come| come.number);
        }
        Ok(Done::of(end, ended_by))
    }

    fn say_lock(&self, after: &LockAfter) {
        let said = match after {
            LockAfter::Free => return,
            LockAfter::Lost => format!("lock {} was lost before the command ended", self.resource),
            LockAfter::RunsOut(why) => {
                let why = why.as_ref().map(|error| format!(": {error}")).unwrap_or_default();
                let within = human(self.timing.ttl().get());
                format!("cannot release lock {}{why}; it expires within {within}", self.resource)
            }
        };
        say(&said);
    }
}

/// Hands signals on, for ever, and notes by which the caller wants an end. Those of a terminal the command has got
/// itself.
pub(in crate::cli) async fn hand_on(
    signals: &mut mpsc::Receiver<Come>,
    to: &mpsc::Sender<i32>,
    has_terminal: bool,
    ended_by: &mut Option<i32>,
) {
    while let Some(come) = signals.recv().await {
        if is_end(come.number) {
            *ended_by = Some(come.number);
        }
        if !(come.from_terminal && has_terminal) {
            // As a process that doesn't read them, a full queue loses some.
            to.try_send(come.number).ok();
        } else if is_end(come.number) {
            to.try_send(STOP_REQUESTED).ok();
        }
    }
    std::future::pending().await
}
