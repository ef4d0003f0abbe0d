//! What daemon, fork server and shims say to one another. Every message carries the version of its
//! meaning: after an upgrade the two ends may be of different versions.

use std::ffi::OsString;
use std::io::{self, Read, Seek, Write};
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStringExt;
use std::path::PathBuf;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::passwd::User;
use super::socket::LONGEST;
use crate::clock::BootInstant;
use crate::job::{Job, OutputKeep, ProcessSetup};

/// The version of all messages below: a program that speaks another one can't take over shims at work.
pub const VERSION: u8 = 1;

/// A signal number that is not delivered (`kill(2)`). It tells a shim that the terminal has already sent the job a
/// signal such as INT, so leftover processes are not waited for.
pub(crate) const STOP_REQUESTED: i32 = 0;

/// What to start.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SpawnRequest {
    /// What is executed.
    pub program: Program,
    /// Variables that everything else overrides.
    pub base_env: Vec<(String, String)>,
    /// Variables that override the user's (`HOME`, `USER`, `LOGNAME`, `SHELL`) and those of `env_file`.
    pub env: Vec<(String, String)>,
    /// Where it starts; `None` for the home directory of its user, or `/` if that cannot be entered.
    pub directory: Option<PathBuf>,
    /// User, group, limits and the like.
    pub setup: ProcessSetup,
    /// When its tree is dead unless the deadline is moved: it gets TERM `kill_grace` earlier. A request
    /// whose deadline has passed starts nothing.
    pub deadline: BootInstant,
    /// The time from TERM to KILL.
    pub kill_grace: Duration,
    /// How long the preparation may take, before the program is executed: the name service and the
    /// file systems of its user's files may hang.
    pub start_within: Duration,
}

impl SpawnRequest {
    /// How long other processes may keep running after the main process has exited: the value of
    /// [`Job::LINGER_VARIABLE`] in the program's environment.
    pub(super) fn linger(&self) -> Duration {
        let millis = match &self.program {
            Program::AsCalled(called) => called.env.iter().find_map(|variable| {
                str::from_utf8(variable).ok()?.strip_prefix(Job::LINGER_VARIABLE)?.strip_prefix('=')
            }),
            _ => self.env.iter().find(|(name, _)| name == Job::LINGER_VARIABLE).map(|(_, value)| value.as_str()),
        };
        let linger = millis.and_then(|millis| millis.parse().ok()).map(Duration::from_millis);
        linger.unwrap_or(Job::DEFAULT_LINGER).min(Job::MAX_LINGER)
    }
}

/// What a shim is handed.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Handed {
    pub(super) request: SpawnRequest,
    /// Who the daemon runs as.
    pub(super) daemon: User,
    /// Whether a descriptor comes before the streams, to be kept until nothing of the tree is left.
    #[serde(default)]
    pub(super) keeps: bool,
    /// Whether the output pipes were created for this job alone. If so, their two read ends come before the streams.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) private_pipes: bool,
}

/// What a process is made for.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Program {
    /// To execute a program, searched for in `PATH` if its name has no `/`. Not empty.
    Execute(Vec<String>),
    /// To execute a program in the place of whoever asked for it.
    AsCalled(Box<Called>),
    /// To write its standard input to files.
    WriteFiles(PathBuf, OutputKeep),
}

/// A program as its caller would execute it: all bytes as they are, nothing added and nothing left out.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Called {
    /// Searched for in the `PATH` of `env`. Not empty.
    pub argv: Vec<Vec<u8>>,
    /// Its whole environment, each `NAME=VALUE`.
    pub env: Vec<Vec<u8>>,
    /// The signals that it starts with ignored.
    pub ignored: Vec<i32>,
    /// The process group that it joins, so that the caller's terminal is its own; `None` for a session of its own. Only
    /// with a spawner that was [started in the caller's session](super::Spawner::start_in_session).
    pub group: Option<i32>,
}

impl Called {
    /// A program with the environment of this process, in a session of its own.
    pub fn with_own_environment(argv: impl IntoIterator<Item = OsString>) -> Self {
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

/// What the daemon tells a shim.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum ToShim {
    /// Starts this request or, if it is `None`, the one in the first descriptor. The next descriptors are those that
    /// [`Handed`] announces, then standard output, standard error and, optionally, standard input.
    Spawn(Option<Box<Handed>>),
    /// About what was started.
    Order(Order),
}

/// What the daemon tells a shim about its run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Order {
    /// The lease was renewed.
    Deadline(BootInstant),
    /// TERM now, KILL then, or at the deadline.
    Terminate(BootInstant),
    /// KILL now.
    Kill,
    /// This signal, to the job's own process alone.
    Signal(i32),
}

/// What a shim tells the daemon.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Report {
    /// The shim is there; a descriptor of its process comes along. Said once; a channel that closes without it had
    /// none.
    Ready {
        /// Its number.
        pid: i32,
    },
    /// The program is executed.
    Started {
        /// The job's own process.
        pid: i32,
    },
    /// Nothing was executed. The last report.
    NotStarted(NotStarted),
    /// Processes outlived the main process and its linger time. They are sent TERM.
    LeftBehind(Survivors),
    /// Killed processes don't die; they are waited for.
    Unkillable(Survivors),
    /// The main process exited before any stop, so a later stop affected only leftover processes. Sent right before
    /// `Ended`, so that a daemon need not remember it across an upgrade. Older daemons ignore it.
    ExitedBeforeStop,
    /// No process of the tree is left. The last report.
    Ended(Ended),
}

/// How a job's processes ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ended {
    /// How its own process ended.
    pub exit: Exit,
    /// Why its shim, on its own, told it to end: the daemon was gone or stopped.
    pub by_itself: Option<OwnStop>,
    /// The processor time of all processes of its tree, in user and system mode.
    pub cpu: Duration,
    /// The most memory that one of them had resident, in KiB.
    pub memory_peak_kib: u64,
}

/// Why a shim stopped a job without being told.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OwnStop {
    /// The deadline was not moved in time.
    Deadline,
    /// The daemon is gone.
    DaemonGone,
}

/// How a process ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Exit {
    /// It exited with this code.
    Code(i32),
    /// This signal ended it.
    Signal(i32),
}

/// Processes that are there when they should not be.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Survivors {
    /// How many.
    pub count: usize,
    /// What the first of them are called.
    pub names: Vec<String>,
}

/// Why nothing was executed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NotStarted {
    /// What kind of cause it is.
    pub cause: Cause,
    /// What could not be done and why, with the path or the name.
    pub message: String,
}

/// Kinds of causes, by what may help.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cause {
    /// Something of the job is missing or not allowed: trying again won't help.
    Job,
    /// The same: there is no such program.
    NoProgram,
    /// The machine has no process, descriptor or memory left: another host, or later, may do.
    Exhausted,
    /// The deadline has passed, or it was told to end, before it could be started.
    TooLate,
    /// Its preparation hangs.
    Hung,
}

impl NotStarted {
    /// A message that is fit to be sent, however long the path or the name is that it holds.
    pub(super) fn new(cause: Cause, mut message: String) -> Self {
        if message.len() > LONGEST / 4 {
            message.truncate(message.floor_char_boundary(LONGEST / 4));
            message.push_str("...");
        }
        Self { cause, message }
    }

    /// The deadline has passed.
    pub(super) fn too_late() -> Self {
        Self { cause: Cause::TooLate, message: "the lease ended before the process could be started".to_owned() }
    }

    /// The machine has nothing left for it.
    pub(super) fn exhausted(what: &str, error: &io::Error) -> Self {
        Self { cause: Cause::Exhausted, message: format!("cannot {what}: {}", in_words(error)) }
    }
}

/// An error of a start, with the remedy where it is not for the machine to mend.
pub(super) fn in_words(error: &io::Error) -> String {
    match error.raw_os_error().map(rustix::io::Errno::from_raw_os_error) {
        Some(rustix::io::Errno::MFILE) => {
            format!(
                "{error}; the daemon reached its open file limit, so raise `LimitNOFILE` in its systemd unit or \
                 `ulimit -n`"
            )
        }
        _ => error.to_string(),
    }
}

#[derive(Serialize, Deserialize)]
struct Versioned<T> {
    version: u8,
    message: T,
}

/// A message as bytes.
pub(super) fn encode(message: &impl Serialize) -> Vec<u8> {
    let versioned = Versioned { version: VERSION, message };
    serde_json::to_vec(&versioned).expect("shim messages serialize to JSON")
}

/// The way back.
pub(super) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> io::Result<T> {
    let versioned: Versioned<T> = serde_json::from_slice(bytes)?;
    if versioned.version != VERSION {
        let text = format!("received a shim message of version {}, but expected version {VERSION}", versioned.version);
        return Err(io::Error::new(io::ErrorKind::InvalidData, text));
    }
    Ok(versioned.message)
}

/// What a shim, a daemon and whoever opens a long request read in these bytes, each written again; `None`: it takes
/// them for none of its own.
pub fn read_again(bytes: &[u8]) -> [Option<Vec<u8>>; 3] {
    let again = |message: io::Result<Vec<u8>>| message.ok();
    [
        again(decode::<ToShim>(bytes).map(|message| encode(&message))),
        again(decode::<Report>(bytes).map(|message| encode(&message))),
        again(decode::<Handed>(bytes).map(|message| encode(&message))),
    ]
}

/// A spawn as one message, or as a message and a descriptor that comes before all others: environments may be longer
/// than any socket takes at once.
pub(super) fn spawn(handed: Handed) -> io::Result<(Vec<u8>, Option<OwnedFd>)> {
    let message = encode(&ToShim::Spawn(Some(Box::new(handed.clone()))));
    if message.len() <= LONGEST {
        return Ok((message, None));
    }
    let memory = rustix::fs::memfd_create("spawn-request", rustix::fs::MemfdFlags::CLOEXEC)?;
    let mut file = std::fs::File::from(memory);
    file.write_all(&encode(&handed))?;
    Ok((encode(&ToShim::Spawn(None)), Some(file.into())))
}

/// What such a descriptor holds.
pub(super) fn read(memory: OwnedFd) -> io::Result<Handed> {
    let mut file = std::fs::File::from(memory);
    let mut bytes = Vec::new();
    file.rewind()?;
    file.read_to_end(&mut bytes)?;
    decode(&bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_of_another_version_is_refused() {
        let order = Order::Kill;
        assert_eq!(decode::<Order>(&encode(&order)).unwrap(), order);
        assert!(decode::<Order>(br#"{"version":2,"message":"Kill"}"#).is_err());
    }

    #[test]
    fn too_many_open_files_are_the_daemons_own_limit() {
        let why = |errno: rustix::io::Errno| NotStarted::exhausted("fork", &errno.into()).message;
        assert!(
            why(rustix::io::Errno::MFILE)
                .contains("(os error 24); the daemon reached its open file limit, so raise `LimitNOFILE`")
        );
        assert!(why(rustix::io::Errno::NFILE).ends_with("(os error 23)"));
    }

    #[test]
    fn a_request_of_any_length_comes_through() {
        let long = "x".repeat(1 << 20);
        let request = SpawnRequest {
            program: Program::Execute(vec!["/bin/true".to_owned(), long.clone()]),
            base_env: Vec::new(),
            env: vec![("LONG".to_owned(), long)],
            directory: None,
            setup: ProcessSetup::default(),
            deadline: BootInstant::now(),
            kill_grace: Duration::from_secs(1),
            start_within: Duration::from_secs(1),
        };
        let daemon = User { name: "root".to_owned(), home: "/root".into() };
        let (message, memory) =
            spawn(Handed { request: request.clone(), daemon, keeps: false, private_pipes: false }).unwrap();
        assert!(matches!(decode(&message).unwrap(), ToShim::Spawn(None)));
        let back = read(memory.unwrap()).unwrap().request;
        assert_eq!(back.env, request.env);
        assert_eq!(back.deadline, request.deadline);
    }
}
