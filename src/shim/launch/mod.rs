//! What happens in the job's own process before its program is executed: everything that may hang or
//! fail for the job's own reasons, and nothing that a daemon or a guard should wait for.
//!
//! In this order, since each step needs what the one after it takes away: session, account (the name
//! service may be far away), limits and niceness (only root may raise them), groups and user, then as that
//! user umask, directory, `env_file`, standard input. Right before the program it looks at the deadline and at the
//! daemon's channel; then it says that it executes, and does. What has not said so has executed nothing.

mod account;
mod direct;
mod environment;
mod limits;
mod program;
mod streams;

use std::ffi::CString;
use std::io::{self, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::path::Path;

use nix::libc::{SIGPIPE, SIGTERM};
use rustix::event::{PollFd, PollFlags, poll};
use rustix::process::Pid;

use super::passwd::current_user;
use super::signals;
use super::socket::{self, Received};
use super::wire::{self, Cause, Handed, NotStarted, Program, SpawnRequest, encode};
use super::writer::write_files;
use crate::job::{OutputKeep, Stdin};
use account::Account;
pub(super) use direct::{AGAIN, Plan};

pub use environment::{Variable, VariableFrom};

/// What a job's process says to its shim: that it executes its program next, or that the shim has to say whether, for
/// the daemon has ordered something meanwhile; and the shim's answer.
pub(super) const EXECUTING: &[u8] = b"executing";
pub(super) const READY: &[u8] = b"ready";
pub(super) const GO: &[u8] = b"go";

/// The exit code of a process that executed nothing; its guard hears why.
const NOT_EXECUTED: i32 = 127;

/// The job's ends of its streams.
#[derive(Debug)]
pub(super) struct Streams {
    /// Its standard input; `None` for what the request says.
    pub(super) stdin: Option<OwnedFd>,
    pub(super) stdout: OwnedFd,
    pub(super) stderr: OwnedFd,
}

/// What a step could not do.
#[derive(Debug)]
struct Failed {
    what: String,
    error: io::Error,
}

/// A program that is ready to be executed.
struct Prepared {
    argv: Vec<CString>,
    env: Vec<CString>,
}

/// The environment that a request's program would have, in the order in which it is set. It is found out in this
/// process, which reads the `env_file` as whoever it is, and may hang in the name service.
///
/// # Errors
/// A sentence: what keeps the program from being started here.
pub fn environment_of(request: &SpawnRequest) -> Result<Vec<Variable>, String> {
    let setup = &request.setup;
    Account::of(setup.user.as_deref(), setup.group.as_deref(), &current_user())
        .and_then(|account| environment::variables(request, &account))
        .map_err(|failed| not_started(request, &failed).message)
}

/// The whole life of the job's process up to its program. Returns its exit code if that was not executed.
pub(super) fn main(handed: &Handed, streams: &Streams, guard: OwnedFd, channel: Option<&OwnedFd>) -> i32 {
    match launch(handed, streams, &guard, channel) {
        Ok(Launched::Writer(path, keep)) => {
            // It ends with its input, whoever tells it to, so that none of that is lost; and a daemon that doesn't listen any
            // more is an error of a write. Neither can fail for a signal that exists.
            signals::ignore(&[SIGTERM, SIGPIPE]).ok();
            // The guard takes its end for the execution of a program.
            drop(guard);
            write_to(path, keep)
        }
        Err(failure) => {
            // A guard that is gone has killed us, or will.
            socket::send(&guard, &encode(&failure), &[]).ok();
            NOT_EXECUTED
        }
    }
}

/// What goes on in this process; an executed program doesn't.
enum Launched<'a> {
    Writer(&'a Path, &'a OutputKeep),
}

fn launch<'a>(
    handed: &'a Handed,
    streams: &Streams,
    guard: &OwnedFd,
    channel: Option<&OwnedFd>,
) -> Result<Launched<'a>, NotStarted> {
    let request = &handed.request;
    let prepared = prepare(handed, streams).map_err(|failed| not_started(request, &failed))?;
    let is_quiet = channel.is_some_and(|channel| !has_something(channel));
    if !is_quiet && !wait_for_go(guard) || request.deadline.has_passed() {
        return Err(NotStarted::too_late());
    }
    if socket::send(guard, EXECUTING, &[]).is_err() {
        return Err(NotStarted::too_late());
    }
    match &request.program {
        Program::Execute(_) | Program::AsCalled(_) => {
            let failed = program::execute(&prepared.argv, &prepared.env);
            let not_started = not_started(request, &failed);
            let is_absent = failed.error.kind() == io::ErrorKind::NotFound;
            Err(if is_absent { NotStarted { cause: Cause::NoProgram, ..not_started } } else { not_started })
        }
        Program::WriteFiles(path, keep) => Ok(Launched::Writer(path, keep)),
    }
}

fn write_to(path: &Path, keep: &OutputKeep) -> i32 {
    match write_files(io::stdin().lock(), path, keep) {
        Ok(_) => 0,
        Err(error) => {
            // Standard error is the daemon's to read; without a reader there is nobody to tell.
            writeln!(io::stderr(), "{}: {error}", path.display()).ok();
            1
        }
    }
}

fn prepare(handed: &Handed, streams: &Streams) -> Result<Prepared, Failed> {
    let Handed { request, daemon, .. } = handed;
    let setup = &request.setup;
    enter_session(&request.program)?;
    let account = Account::of(setup.user.as_deref(), setup.group.as_deref(), daemon)?;
    limits::nice(setup.nice)?;
    limits::set(&setup.limits)?;
    if let Some(user) = account.other_user() {
        streams::allow_reopening(streams, user, handed.private_pipes);
    }
    account.assume()?;
    limits::set_memory(&setup.limits)?;
    rustix::process::umask(rustix::fs::Mode::from_raw_mode(setup.umask.0.into()));
    enter_directory(request.directory.as_deref(), &account.home)?;
    let (argv, env) = match &request.program {
        Program::Execute(argv) => (environment::c_strings(argv)?, environment::merge(request, &account)?),
        Program::AsCalled(called) => (environment::c_strings(&called.argv)?, environment::c_strings(&called.env)?),
        Program::WriteFiles(..) => (Vec::new(), Vec::new()),
    };
    connect(streams, &setup.stdin)?;
    if let Program::AsCalled(called) = &request.program {
        signals::ignore(&called.ignored).or_failed("restore the caller's ignored signals")?;
    }
    signals::unblock().or_failed("unblock signals")?;
    Ok(Prepared { argv, env })
}

/// Enters the configured directory. Without one, enters the home directory or, if that fails, `/`, as `login(1)` does.
fn enter_directory(configured: Option<&Path>, home: &Path) -> Result<(), Failed> {
    let enter = |path: &Path| rustix::process::chdir(path).or_failed_with(|| format!("change to directory {path:?}"));
    match configured {
        Some(directory) => enter(directory),
        None => enter(home).or_else(|_| enter(Path::new("/"))),
    }
}

/// A session of its own, or the process group of a caller in the session that is theirs.
fn enter_session(program: &Program) -> Result<(), Failed> {
    if let Program::AsCalled(called) = program
        && let Some(group) = called.group.and_then(Pid::from_raw)
    {
        return rustix::process::setpgid(None, Some(group)).or_failed("join the caller's process group");
    }
    rustix::process::setsid().map(drop).or_failed("create a session")
}

/// Puts the streams where a program looks for them.
fn connect(streams: &Streams, stdin: &Stdin) -> Result<(), Failed> {
    let made = match (&streams.stdin, stdin) {
        (Some(_), _) => None,
        (None, Stdin::Empty) => Some(open_to_read(Path::new("/dev/null"))?),
        (None, Stdin::File(path)) => Some(open_to_read(path)?),
        (None, Stdin::Text(text)) => Some(in_memory(text).or_failed("buffer standard input in memory")?),
    };
    if let Some(input) = streams.stdin.as_ref().or(made.as_ref()) {
        rustix::stdio::dup2_stdin(input).or_failed("redirect standard input")?;
    }
    rustix::stdio::dup2_stdout(&streams.stdout).or_failed("redirect standard output")?;
    rustix::stdio::dup2_stderr(&streams.stderr).or_failed("redirect standard error")?;
    Ok(())
}

fn open_to_read(path: &Path) -> Result<OwnedFd, Failed> {
    let file = std::fs::File::open(path).or_failed_with(|| format!("open {path:?} as standard input"))?;
    Ok(file.into())
}

/// A text of any length, which no pipe would take before somebody reads.
fn in_memory(text: &str) -> io::Result<OwnedFd> {
    use std::io::Seek;
    let memory = rustix::fs::memfd_create("stdin", rustix::fs::MemfdFlags::CLOEXEC)?;
    let mut file = std::fs::File::from(memory);
    file.write_all(text.as_bytes())?;
    file.rewind()?;
    Ok(file.into())
}

/// Whether the daemon has ordered something that the shim may not have seen yet, or is gone.
fn has_something(channel: impl AsFd) -> bool {
    const AT_ONCE: rustix::fs::Timespec = rustix::fs::Timespec { tv_sec: 0, tv_nsec: 0 };
    let mut readable = [PollFd::new(&channel, PollFlags::IN)];
    !matches!(poll(&mut readable, Some(&AT_ONCE)), Ok(0))
}

/// Tells the guard that all is prepared and waits for its word; false if there will be none.
fn wait_for_go(guard: &OwnedFd) -> bool {
    if socket::send(guard, READY, &[]).is_err() {
        return false;
    }
    loop {
        match socket::receive(guard) {
            Ok(Received::Message(message, _)) => return message == GO,
            Ok(Received::Nothing) => {
                let mut readable = [PollFd::new(guard, PollFlags::IN)];
                if poll(&mut readable, None).is_err_and(|error| error != rustix::io::Errno::INTR) {
                    return false;
                }
            }
            Ok(Received::Closed) | Err(_) => return false,
        }
    }
}

/// Whether something of the job is to blame, or the machine.
fn not_started(request: &SpawnRequest, failed: &Failed) -> NotStarted {
    let limits = &request.setup.limits;
    let cause = match failed.error.raw_os_error().map(rustix::io::Errno::from_raw_os_error) {
        // Its own limit of processes or memory, or its own size.
        Some(rustix::io::Errno::AGAIN) if limits.processes.is_some() => Cause::Job,
        Some(rustix::io::Errno::NOMEM) if limits.memory.is_some() => Cause::Job,
        Some(rustix::io::Errno::MFILE) if limits.open_files.is_some() => Cause::Job,
        Some(errno) if is_exhaustion(errno) => Cause::Exhausted,
        _ => Cause::Job,
    };
    let why = if cause == Cause::Job { failed.error.to_string() } else { wire::in_words(&failed.error) };
    NotStarted::new(cause, format!("cannot {}: {why}", failed.what))
}

/// fork(2), open(2), execve(2): no process, descriptor or memory left.
pub(super) fn is_exhaustion(errno: rustix::io::Errno) -> bool {
    use rustix::io::Errno;
    [Errno::AGAIN, Errno::MFILE, Errno::NFILE, Errno::NOMEM].contains(&errno)
}

/// Names the step that failed.
trait OrFailed<T> {
    fn or_failed_with(self, what: impl FnOnce() -> String) -> Result<T, Failed>;

    fn or_failed(self, what: &str) -> Result<T, Failed>
    where
        Self: Sized,
    {
        self.or_failed_with(|| what.to_owned())
    }
}

impl<T, E: Into<io::Error>> OrFailed<T> for Result<T, E> {
    fn or_failed_with(self, what: impl FnOnce() -> String) -> Result<T, Failed> {
        self.map_err(|error| Failed { what: what(), error: error.into() })
    }
}

/// A step that failed by its own judgement.
fn refused(what: String, why: &str) -> Failed {
    Failed { what, error: io::Error::other(why.to_owned()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_the_jobs_own_limits_refuse_is_not_the_machines_fault() {
        let mut request = SpawnRequest {
            program: Program::Execute(vec!["true".to_owned()]),
            base_env: Vec::new(),
            env: Vec::new(),
            directory: None,
            setup: crate::job::ProcessSetup::default(),
            deadline: crate::clock::BootInstant::NEVER,
            kill_grace: std::time::Duration::ZERO,
            start_within: std::time::Duration::ZERO,
        };
        let again = || Failed { what: "execute".to_owned(), error: rustix::io::Errno::AGAIN.into() };
        assert_eq!(not_started(&request, &again()).cause, Cause::Exhausted);
        request.setup.limits.processes = Some(1);
        assert_eq!(not_started(&request, &again()).cause, Cause::Job);
    }

    #[test]
    fn a_text_is_read_from_its_start() {
        let mut text = String::new();
        io::Read::read_to_string(&mut std::fs::File::from(in_memory("one\ntwo").unwrap()), &mut text).unwrap();
        assert_eq!(text, "one\ntwo");
    }
}
