//! The messages between the daemon and its shims.
//!
//! Each message carries a version, because the two ends can be different releases after an upgrade. Field and variant
//! names are part of the format.

use std::ffi::OsString;
use std::io::{self, Read, Seek, Write};
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStringExt;
use std::path::PathBuf;
use std::time::Duration;

use rustix::io::Errno;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::launch::Account;
use super::options::{Remarks, RunOptions, StopReason};
use super::passwd::User;
use super::socket::MAX_MESSAGE_LEN;
use crate::clock::{BootInstant, human};
use crate::job::{Job, OutputRetention, ProcessSetup};
use crate::trigger::TerminationSignal;

/// The version of the shim messages. A daemon with another version cannot adopt running shims.
pub const VERSION: u8 = 2;

/// A signal number that is not delivered (`kill(2)`). It tells a shim that the terminal has already sent the job a
/// signal such as INT, so leftover processes are not waited for.
pub(crate) const STOP_REQUESTED: i32 = 0;

/// The unversioned messages between a shim and a main process that has not yet executed its program. If setup fails,
/// the process sends an encoded [`NotStarted`] instead.
pub(super) mod setup {
    /// The process calls `execve` next. Without this message, it has executed nothing.
    pub const EXECUTING: &[u8] = b"executing";
    /// The process has written the [variables](crate::shim::variables) of `env_file` to its memfd.
    pub const VARIABLES: &[u8] = b"variables";
    /// Setup is complete, but a control message may be pending, so the process waits for [`GO`].
    pub const READY: &[u8] = b"ready";
    /// The shim's permission to execute the program.
    pub const GO: &[u8] = b"go";
    /// The exit code of a process that executed nothing.
    pub const NOT_EXECUTED: i32 = 127;
}

/// A request to start a process.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SpawnRequest {
    /// What the process does.
    pub program: Program,
    /// Default variables, which all other sources override.
    pub base_env: Vec<(String, String)>,
    /// Variables that override the user's (`HOME`, `USER`, `LOGNAME`, `SHELL`) and those of `env_file`.
    pub env: Vec<(String, String)>,
    /// The working directory. `None` selects the user's home directory, or `/` if that cannot be entered.
    pub directory: Option<PathBuf>,
    /// The user, group, resource limits and other process attributes.
    pub setup: ProcessSetup,
    /// When the process tree is killed, unless the deadline is moved. It gets TERM `kill_grace` earlier. If the
    /// deadline has already passed, nothing is started.
    pub deadline: BootInstant,
    /// The time from TERM to KILL.
    pub kill_grace: Duration,
    /// The time limit for setup before the program is executed. The name service or a file system can hang.
    pub start_within: Duration,
    /// What the shim does beyond supervising the process.
    pub options: RunOptions,
}

impl SpawnRequest {
    /// How long other processes may keep running after the main process has exited: the value of
    /// [`Job::LINGER_VARIABLE`] in the program's environment.
    pub(super) fn linger(&self) -> Duration {
        let millis = match &self.program {
            Program::AsCalled(command) => command.env.iter().find_map(|variable| {
                str::from_utf8(variable).ok()?.strip_prefix(Job::LINGER_VARIABLE)?.strip_prefix('=')
            }),
            _ => self.variable(Job::LINGER_VARIABLE),
        };
        let linger = millis.and_then(|millis| millis.parse().ok()).map(Duration::from_millis);
        linger.unwrap_or(Job::DEFAULT_LINGER).min(Job::MAX_LINGER)
    }
}

/// A request together with the context that a shim needs to start it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct SpawnMessage {
    pub(super) request: SpawnRequest,
    pub(super) daemon_user: User,
    /// The account of the request, if the daemon has just looked it up.
    pub(super) account: Option<Account>,
    /// Whether the streams are preceded by a descriptor that the shim keeps open until the process tree is gone.
    pub(super) has_kept_descriptor: bool,
    /// Whether the output pipes were created for this job alone. If so, their two read ends come before the streams.
    pub(super) private_pipes: bool,
}

/// What a spawned process does.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Program {
    /// Executes this non-empty argument list. A program name without `/` is searched for in `PATH`.
    Execute(Vec<String>),
    /// Executes a command exactly as the caller would have.
    AsCalled(Box<VerbatimCommand>),
    /// Copies its standard input to this file, with rotation.
    WriteFiles(PathBuf, OutputRetention),
}

/// A command whose arguments and environment are passed on byte for byte.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct VerbatimCommand {
    /// The non-empty argument list. The program is searched for in the `PATH` of `env`.
    pub argv: Vec<Vec<u8>>,
    /// The complete environment, as `NAME=VALUE` entries.
    pub env: Vec<Vec<u8>>,
    /// The signals that are ignored when the program starts.
    pub ignored: Vec<i32>,
    /// The process group to join in order to share the caller's terminal, or `None` for a new session. Joining requires
    /// [`Spawner::start_in_session`](super::Spawner::start_in_session).
    pub group: Option<i32>,
}

impl VerbatimCommand {
    /// Creates a command that has this process's environment and runs in a new session.
    pub(crate) fn with_own_environment(argv: impl IntoIterator<Item = OsString>) -> Self {
        let variable = |(name, value): (OsString, OsString)| [name.into_vec(), value.into_vec()].join(b"=".as_slice());
        Self {
            argv: argv.into_iter().map(OsStringExt::into_vec).collect(),
            env: std::env::vars_os().map(variable).collect(),
            ignored: Vec::new(),
            group: None,
        }
    }

    /// Sets a variable, replacing any inherited value.
    pub(crate) fn set_variable(&mut self, name: &str, value: &str) {
        let prefix = format!("{name}=").into_bytes();
        self.env.retain(|variable| !variable.starts_with(&prefix));
        self.env.push([prefix, value.as_bytes().to_vec()].concat());
    }
}

/// A message from the daemon to a shim.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum ToShim {
    /// Starts this request or, if it is `None`, the one in the first descriptor. The next descriptors are those that
    /// [`SpawnMessage`] announces, then standard output, standard error and, optionally, standard input.
    Spawn(Option<Box<SpawnMessage>>),
    Control(Control),
}

/// A control message for the shim's current run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Control {
    /// Moves the deadline, because the lease was renewed.
    Deadline(BootInstant),
    /// Sends TERM now, and KILL at this time or at the deadline, whichever is earlier.
    Terminate(BootInstant),
    /// Sends KILL now.
    Kill,
    /// Sends this signal to the main process only.
    Signal(i32),
    /// Explains the next stop. It is sent only for a job with `on_stop`.
    Reason(StopReason),
}

/// A message from a shim to the daemon.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Report {
    /// The first message of a new shim, which carries its pidfd. If the channel closes without it, no shim ran.
    Ready { pid: i32 },
    /// Carries a memfd with the [variables](super::variables) of `env_file`. It is sent before the program starts.
    Variables,
    /// The main process has executed its program.
    Started { pid: i32 },
    /// Nothing was executed. This is the last report of the run.
    NotStarted(NotStarted),
    /// Processes outlived the main process and its linger time. They are sent TERM.
    LeftBehind(Survivors),
    /// Processes have survived KILL. The shim keeps waiting for them.
    Unkillable(Survivors),
    /// The main process exited before any stop, so a later stop affected only leftover processes. Sent right before
    /// `Ended`, so that a daemon need not remember it across an upgrade.
    ExitedBeforeStop,
    /// Like `ExitedBeforeStop`, this is sent right before `Ended`, and only if there is something to say.
    Remarks(Remarks),
    /// No process of the tree is left. This is the last report of the run.
    Ended(Ended),
}

/// How a job's processes ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ended {
    /// How the main process ended.
    pub exit: Exit,
    /// Why the shim stopped the job without a request from the daemon, if it did.
    pub by_itself: Option<ShimStopCause>,
    /// The user and system CPU time of the whole process tree.
    pub cpu: Duration,
    /// The peak resident memory of its largest process or, with cgroup limits, of the whole tree, in KiB.
    pub memory_peak_kib: u64,
}

impl Ended {
    /// Describes why a command other than a job has failed, or returns `None` if it has not. `timeout` is its limit.
    pub(crate) fn failure(&self, timeout: Duration) -> Option<String> {
        match self.exit {
            _ if self.by_itself.is_some() => Some(format!("timed out after {}", human(timeout))),
            Exit::Code(0) => None,
            Exit::Code(code) => Some(format!("exit code {code}")),
            Exit::Signal(signal) => Some(format!("terminated by {}", TerminationSignal(signal))),
        }
    }
}

/// Why a shim stopped a job without a request from the daemon.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ShimStopCause {
    /// The deadline was not moved in time.
    Deadline,
    /// The channel to the daemon was closed.
    DaemonGone,
}

/// How a process ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Exit {
    /// It exited with this code.
    Code(i32),
    /// It was terminated by this signal.
    Signal(i32),
}

/// Processes that are still running although they should have exited.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Survivors {
    /// The number of processes.
    pub count: usize,
    /// The names of the first few.
    pub names: Vec<String>,
    /// Whether one of them is still in the job's session. A program that means to outlive its caller leaves that.
    pub is_in_session: bool,
}

/// Why nothing was executed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct NotStarted {
    pub(super) cause: Cause,
    /// The operation that failed and the reason, with the path or name involved.
    pub(super) message: String,
}

/// Classifies a failed start. See [`SpawnError`](super::SpawnError) for the meaning of each variant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Cause {
    Job,
    NoProgram,
    Exhausted,
    TooLate,
    Hung,
}

impl NotStarted {
    /// Truncates `message`, which can contain a path of any length, so that the report can be sent.
    pub(super) fn new(cause: Cause, mut message: String) -> Self {
        if message.len() > MAX_MESSAGE_LEN / 4 {
            message.truncate(message.floor_char_boundary(MAX_MESSAGE_LEN / 4));
            message.push_str("...");
        }
        Self { cause, message }
    }

    pub(super) fn too_late() -> Self {
        Self { cause: Cause::TooLate, message: "the lease ended before the process could be started".to_owned() }
    }

    pub(super) fn unlimited(error: &io::Error) -> Self {
        Self { cause: Cause::Job, message: format!("cannot apply the job's `limits` to its cgroup: {error}") }
    }

    pub(super) fn exhausted(action: &str, error: &io::Error) -> Self {
        Self { cause: Cause::Exhausted, message: format!("cannot {action}: {}", describe_error(error)) }
    }
}

/// Formats a start error, adding the fix if the cause is the daemon's own limit.
pub(super) fn describe_error(error: &io::Error) -> String {
    if Errno::from_io_error(error) != Some(Errno::MFILE) {
        return error.to_string();
    }
    format!(
        "{error}; the daemon reached its open file limit, so raise `LimitNOFILE` in its systemd unit or `ulimit -n`"
    )
}

#[derive(Serialize, Deserialize)]
struct Versioned<T> {
    version: u8,
    message: T,
}

pub(super) fn encode(message: &impl Serialize) -> Vec<u8> {
    let versioned = Versioned { version: VERSION, message };
    serde_json::to_vec(&versioned).expect("shim messages serialize to JSON")
}

pub(super) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> io::Result<T> {
    let versioned: Versioned<T> = serde_json::from_slice(bytes)?;
    if versioned.version != VERSION {
        let text = format!("received a shim message of version {}, but expected version {VERSION}", versioned.version);
        return Err(io::Error::new(io::ErrorKind::InvalidData, text));
    }
    Ok(versioned.message)
}

/// Decodes `bytes` as a message to a shim, a report and an oversized request, in this order, and encodes each result
/// again. An entry is `None` if decoding failed. For fuzzing and compatibility tests.
pub fn reencode_message(bytes: &[u8]) -> [Option<Vec<u8>>; 3] {
    fn reencode<T: Serialize + DeserializeOwned>(bytes: &[u8]) -> Option<Vec<u8>> {
        decode::<T>(bytes).ok().map(|message| encode(&message))
    }
    [reencode::<ToShim>(bytes), reencode::<Report>(bytes), reencode::<SpawnMessage>(bytes)]
}

/// Encodes a spawn message. An environment can exceed the message size limit; the request is then written to a memfd,
/// which must be sent as the first descriptor.
pub(super) fn encode_spawn(spawn: SpawnMessage) -> io::Result<(Vec<u8>, Option<OwnedFd>)> {
    let whole = ToShim::Spawn(Some(Box::new(spawn)));
    let message = encode(&whole);
    let spawn = match whole {
        ToShim::Spawn(Some(spawn)) if message.len() > MAX_MESSAGE_LEN => spawn,
        _ => return Ok((message, None)),
    };
    let memfd = rustix::fs::memfd_create("spawn-request", rustix::fs::MemfdFlags::CLOEXEC)?;
    let mut file = std::fs::File::from(memfd);
    file.write_all(&encode(&spawn))?;
    Ok((encode(&ToShim::Spawn(None)), Some(file.into())))
}

/// Reads a request from the memfd that [`encode_spawn`] created.
pub(super) fn read_spawn(memfd: OwnedFd) -> io::Result<SpawnMessage> {
    let mut file = std::fs::File::from(memfd);
    let mut bytes = Vec::new();
    file.rewind()?;
    file.read_to_end(&mut bytes)?;
    decode(&bytes)
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn a_message_of_another_version_is_refused() {
        let control = Control::Kill;
        assert_eq!(decode::<Control>(&encode(&control)).unwrap(), control);
        assert!(decode::<Control>(br#"{"version":1,"message":"Kill"}"#).is_err());
    }

    #[test]
    fn emfile_mentions_the_open_file_limit() {
        let message = |errno: Errno| NotStarted::exhausted("fork", &errno.into()).message;
        assert!(
            message(Errno::MFILE)
                .contains("(os error 24); the daemon reached its open file limit, so raise `LimitNOFILE`")
        );
        assert!(message(Errno::NFILE).ends_with("(os error 23)"));
    }

    #[test]
    fn an_oversized_request_is_sent_through_a_memfd() {
        let long = "x".repeat(1 << 20);
        let request = SpawnRequest {
            options: RunOptions::default(),
            program: Program::Execute(vec!["/bin/true".to_owned(), long.clone()]),
            base_env: Vec::new(),
            env: vec![("LONG".to_owned(), long)],
            directory: None,
            setup: ProcessSetup::default(),
            deadline: BootInstant::now(),
            kill_grace: Duration::from_secs(1),
            start_within: Duration::from_secs(1),
        };
        let daemon_user = User { name: "root".to_owned(), home: "/root".into() };
        let (message, memfd) = encode_spawn(SpawnMessage {
            request: request.clone(),
            daemon_user,
            account: None,
            has_kept_descriptor: false,
            private_pipes: false,
        })
        .unwrap();
        assert_matches!(decode(&message).unwrap(), ToShim::Spawn(None));
        let decoded = read_spawn(memfd.unwrap()).unwrap().request;
        assert_eq!(decoded.env, request.env);
        assert_eq!(decoded.deadline, request.deadline);
    }
}
