//! Sets up a job's main process between `fork` and `execve`.
//!
//! Every step that can hang or fail for a job-specific reason happens here, so that neither the daemon nor the shim
//! waits for it. The order matters, because later steps drop privileges that earlier ones need:
//!
//! 1. Create the session and, unless the daemon has sent the account, look it up, which can be slow.
//! 2. Set the out-of-memory score, and the nice value and resource limits, which only root can raise.
//! 3. Switch groups and user.
//! 4. As that user, set the umask and directory, read `env_file` and open standard input.
//! 5. Check the deadline and the daemon's channel, send [`EXECUTING`] and execute the program.

mod account;
mod environment;
mod limits;
mod oom_score;
mod program;
mod streams;

use std::ffi::CString;
use std::fs::File;
use std::io::{self, Seek, Write};
use std::os::fd::OwnedFd;
use std::path::Path;

use nix::libc::{SIGPIPE, SIGTERM};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use rustix::process::Pid;

use super::passwd::current_user;
use super::script::ScriptWatch;
use super::sys::signals;
use super::wire::setup::{EXECUTING, GO, NOT_EXECUTED, READY, VARIABLES};
use super::wire::{self, Cause, NotStarted, Program, SpawnMessage, SpawnRequest, encode};
use super::writer::write_files;
use super::{socket, variables};
use crate::env_file::EnvFile;
use crate::job::{OutputRetention, Stdin};
pub(super) use account::Account;
pub use environment::{Variable, VariableSource};

/// The job's ends of its standard streams.
#[derive(Debug)]
pub(super) struct Streams {
    /// `None` selects the standard input that the request configures.
    pub(super) stdin: Option<OwnedFd>,
    pub(super) stdout: OwnedFd,
    pub(super) stderr: OwnedFd,
}

impl Streams {
    /// Returns streams that send all output to this standard error.
    pub(super) fn stderr_only(&self) -> io::Result<Self> {
        Ok(Self { stdin: None, stdout: self.stderr.try_clone()?, stderr: self.stderr.try_clone()? })
    }
}

/// A failed setup step, reported as "cannot {action}: {source}".
#[derive(Debug)]
struct SetupError {
    action: String,
    source: io::Error,
}

/// Returns the environment that the request's program would get, in the order in which it is set, or why it could not be
/// started on this host. It also returns the parsed `env_file`, because a pipe can be read only once.
///
/// The calling process reads `env_file` with its own permissions, and may block in the name service.
pub(crate) fn inspect_environment(request: &SpawnRequest) -> Result<(Vec<Variable>, EnvFile), String> {
    let setup = &request.setup;
    let describe = |error: SetupError| classify(request, &error).message;
    let account = Account::look_up(setup.user.as_deref(), setup.group.as_deref(), &current_user()).map_err(describe)?;
    let file = environment::read_env_file(request).map_err(describe)?;
    Ok((environment::variables(request, &account, &file), file))
}

/// Sets up this process and executes the program. Returns an exit code if that fails, or if the process is an output
/// writer and has finished. `memfd` receives the variables of `env_file`, if the request has one.
pub(super) fn main(
    spawn: &SpawnMessage,
    streams: &Streams,
    setup_socket: OwnedFd,
    channel: Option<&OwnedFd>,
    memfd: Option<&File>,
    script: Option<&ScriptWatch>,
) -> i32 {
    match launch(spawn, streams, &setup_socket, channel, memfd, script) {
        Ok((path, keep)) => {
            // The writer ignores TERM and runs until the end of its input, so that no output is lost. It ignores PIPE
            // so that a dead daemon causes only a write error. This cannot fail for valid signals.
            signals::ignore(&[SIGTERM, SIGPIPE]).ok();
            // Closing the socket tells the shim that the program has started.
            drop(setup_socket);
            run_writer(path, keep, &spawn.request.env)
        }
        Err(failure) => give_up(&setup_socket, &failure),
    }
}

/// Tells the shim why nothing was executed, and returns the exit code.
pub(super) fn give_up(setup_socket: &OwnedFd, failure: &NotStarted) -> i32 {
    // If this fails, the shim is gone and this process is about to be killed.
    socket::send(setup_socket, &encode(failure), &[]).ok();
    NOT_EXECUTED
}

/// Returns `Ok` only for an output writer, which runs in this process instead of executing a program.
fn launch<'a>(
    spawn: &'a SpawnMessage,
    streams: &Streams,
    setup_socket: &OwnedFd,
    channel: Option<&OwnedFd>,
    memfd: Option<&File>,
    script: Option<&ScriptWatch>,
) -> Result<(&'a Path, &'a OutputRetention), NotStarted> {
    let request = &spawn.request;
    let (argv, env) = prepare(spawn, streams, memfd, script).map_err(|error| classify(request, &error))?;
    if memfd.is_some() && socket::send(setup_socket, VARIABLES, &[]).is_err() {
        return Err(NotStarted::too_late());
    }
    // The shim answers only after it has passed on the variables, so they are sent before any output is written.
    let is_quiet = memfd.is_none() && channel.is_some_and(|channel| !has_pending_message(channel));
    if !is_quiet && !wait_for_go(setup_socket) || request.deadline.has_passed() {
        return Err(NotStarted::too_late());
    }
    if socket::send(setup_socket, EXECUTING, &[]).is_err() {
        return Err(NotStarted::too_late());
    }
    match &request.program {
        Program::Execute(_) | Program::AsCalled(_) => {
            let error = program::execute(&argv, &env, script.and_then(|script| script.descriptor(&argv)));
            let failure = classify(request, &error);
            let is_missing = error.source.kind() == io::ErrorKind::NotFound;
            Err(if is_missing { NotStarted { cause: Cause::NoProgram, ..failure } } else { failure })
        }
        Program::WriteFiles(path, keep) => Ok((path, keep)),
    }
}

fn run_writer(path: &Path, keep: &OutputRetention, env: &[(String, String)]) -> i32 {
    let run = env.iter().find(|(name, _)| name == super::WRITER_RUN_VARIABLE).map(|(_, run)| run.as_str());
    match write_files(io::stdin().lock(), path, keep, run) {
        Ok(_) => 0,
        Err(error) => {
            // The daemon reads standard error. If it is gone, there is nowhere to report to.
            writeln!(io::stderr(), "{}: {error}", path.display()).ok();
            1
        }
    }
}

/// Runs the setup steps, and returns the program's arguments and environment.
fn prepare(
    spawn: &SpawnMessage,
    streams: &Streams,
    memfd: Option<&File>,
    script: Option<&ScriptWatch>,
) -> Result<(Vec<CString>, Vec<CString>), SetupError> {
    let SpawnMessage { request, daemon_user, .. } = spawn;
    let setup = &request.setup;
    enter_session(&request.program)?;
    let account = match &spawn.account {
        Some(account) => account,
        None => &Account::look_up(setup.user.as_deref(), setup.group.as_deref(), daemon_user)?,
    };
    if matches!(request.program, Program::Execute(_)) {
        oom_score::drop_protection();
    }
    limits::set_nice(setup.nice)?;
    limits::set_all_except_memory(&setup.limits)?;
    if let Some(user) = account.other_user() {
        streams::allow_reopening(streams, user, spawn.private_pipes);
    }
    account.switch_to()?;
    limits::set_memory(&setup.limits)?;
    rustix::process::umask(rustix::fs::Mode::from_raw_mode(setup.umask.0.into()));
    enter_directory(request.directory.as_deref(), &account.home)?;
    let (mut argv, mut env) = match &request.program {
        Program::Execute(argv) => {
            let file = environment::read_env_file(request)?;
            memfd
                .map(|memfd| variables::write(memfd, &file))
                .transpose()
                .context("report the variables of env_file")?;
            (environment::c_strings(argv)?, environment::build(request, account, &file)?)
        }
        Program::AsCalled(command) => (environment::c_strings(&command.argv)?, environment::c_strings(&command.env)?),
        Program::WriteFiles(..) => (Vec::new(), Vec::new()),
    };
    if let Some(script) = script {
        script.install(&mut argv, &mut env).context("prepare the script")?;
    }
    redirect_streams(streams, &setup.stdin)?;
    if let Program::AsCalled(command) = &request.program {
        signals::ignore(&command.ignored).context("restore the caller's ignored signals")?;
    }
    signals::unblock().context("unblock signals")?;
    Ok((argv, env))
}

/// Enters the configured directory. Without one, enters the home directory or, if that fails, `/`, as `login(1)` does.
fn enter_directory(configured: Option<&Path>, home: &Path) -> Result<(), SetupError> {
    let enter = |path: &Path| rustix::process::chdir(path).with_context(|| format!("change to directory {path:?}"));
    match configured {
        Some(directory) => enter(directory),
        None => enter(home).or_else(|_| enter(Path::new("/"))),
    }
}

/// Creates a session, or joins the caller's process group if the request names one.
fn enter_session(program: &Program) -> Result<(), SetupError> {
    if let Program::AsCalled(command) = program
        && let Some(group) = command.group.and_then(Pid::from_raw)
    {
        return rustix::process::setpgid(None, Some(group)).context("join the caller's process group");
    }
    rustix::process::setsid().map(drop).context("create a session")
}

fn redirect_streams(streams: &Streams, stdin: &Stdin) -> Result<(), SetupError> {
    let opened = match (&streams.stdin, stdin) {
        (Some(_), _) => None,
        (None, Stdin::Empty) => Some(open_to_read(Path::new("/dev/null"))?),
        (None, Stdin::File(path)) => Some(open_to_read(path)?),
        (None, Stdin::Text(text)) => Some(memfd_with(text).context("buffer standard input in memory")?),
    };
    if let Some(input) = streams.stdin.as_ref().or(opened.as_ref()) {
        rustix::stdio::dup2_stdin(input).context("redirect standard input")?;
    }
    rustix::stdio::dup2_stdout(&streams.stdout).context("redirect standard output")?;
    rustix::stdio::dup2_stderr(&streams.stderr).context("redirect standard error")?;
    Ok(())
}

fn open_to_read(path: &Path) -> Result<OwnedFd, SetupError> {
    Ok(File::open(path).with_context(|| format!("open {path:?} as standard input"))?.into())
}

/// Uses a memfd, because writing a long text to a pipe would block until the program reads it.
fn memfd_with(text: &str) -> io::Result<OwnedFd> {
    let mut file = File::from(rustix::fs::memfd_create("stdin", rustix::fs::MemfdFlags::CLOEXEC)?);
    file.write_all(text.as_bytes())?;
    file.rewind()?;
    Ok(file.into())
}

/// Returns whether the channel is closed or holds a control message that the shim has not yet read.
fn has_pending_message(channel: &OwnedFd) -> bool {
    poll(&mut [PollFd::new(channel, PollFlags::IN)], Some(&Timespec::default())) != Ok(0)
}

/// Asks the shim for permission to execute the program, and waits for the answer.
fn wait_for_go(setup_socket: &OwnedFd) -> bool {
    socket::send(setup_socket, READY, &[]).is_ok()
        && matches!(socket::receive_blocking(setup_socket), Ok(Some((message, _))) if message == GO)
}

/// Attributes a failure to the job or to the host.
fn classify(request: &SpawnRequest, error: &SetupError) -> NotStarted {
    let limits = &request.setup.limits;
    let cause = match error.source.raw_os_error().map(Errno::from_raw_os_error) {
        // The job ran into one of its own limits.
        Some(Errno::AGAIN) if limits.processes.is_some() => Cause::Job,
        Some(Errno::NOMEM) if limits.memory.is_some() => Cause::Job,
        Some(Errno::MFILE) if limits.open_files.is_some() => Cause::Job,
        Some(Errno::AGAIN | Errno::MFILE | Errno::NFILE | Errno::NOMEM) => Cause::Exhausted,
        _ => Cause::Job,
    };
    let reason = if cause == Cause::Job { error.source.to_string() } else { wire::describe_error(&error.source) };
    NotStarted::new(cause, format!("cannot {}: {reason}", error.action))
}

/// Adds the name of the failed step to an error.
trait Context<T>: Sized {
    fn with_context(self, action: impl FnOnce() -> String) -> Result<T, SetupError>;

    fn context(self, action: &str) -> Result<T, SetupError> {
        self.with_context(|| action.to_owned())
    }
}

impl<T, E: Into<io::Error>> Context<T> for Result<T, E> {
    fn with_context(self, action: impl FnOnce() -> String) -> Result<T, SetupError> {
        self.map_err(|error| SetupError { action: action(), source: error.into() })
    }
}

/// Creates an error that does not come from a system call.
fn setup_error(action: String, reason: &str) -> SetupError {
    SetupError { action, source: io::Error::other(reason.to_owned()) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shim::RunOptions;

    #[test]
    fn hitting_a_job_limit_is_not_host_exhaustion() {
        let mut request = SpawnRequest {
            program: Program::Execute(vec!["true".to_owned()]),
            base_env: Vec::new(),
            env: Vec::new(),
            directory: None,
            setup: crate::job::ProcessSetup::default(),
            deadline: crate::clock::BootInstant::NEVER,
            kill_grace: std::time::Duration::ZERO,
            start_within: std::time::Duration::ZERO,
            options: RunOptions::default(),
        };
        let eagain = || SetupError { action: "execute".to_owned(), source: Errno::AGAIN.into() };
        assert_eq!(classify(&request, &eagain()).cause, Cause::Exhausted);
        request.setup.limits.processes = Some(1);
        assert_eq!(classify(&request, &eagain()).cause, Cause::Job);
    }

    #[test]
    fn stdin_text_is_read_from_the_start() {
        let mut text = String::new();
        io::Read::read_to_string(&mut File::from(memfd_with("one\ntwo").unwrap()), &mut text).unwrap();
        assert_eq!(text, "one\ntwo");
    }
}
