//! The user, standard input and resource limits of a job's process.

use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The attributes applied to a job's process before its program is executed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProcessSetup {
    /// The login name of the user to run as. `None` means the daemon's user.
    pub user: Option<String>,
    /// The group to run as. `None` means the user's group.
    pub group: Option<String>,
    /// The file mode creation mask.
    pub umask: Umask,
    /// A file of `NAME=VALUE` lines, read as the job's user just before the start.
    pub env_file: Option<PathBuf>,
    /// The standard input.
    pub stdin: Stdin,
    /// The niceness, from -20 to 19. Negative values require root.
    pub nice: i8,
    /// The resource limits.
    pub limits: Limits,
}

/// A file mode creation mask of nine bits; see `umask(2)`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Umask(pub u16);

impl Default for Umask {
    fn default() -> Self {
        Self(0o022)
    }
}

/// The standard input of a job, which is never inherited from the daemon.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stdin {
    /// `/dev/null`.
    #[default]
    Empty,
    /// This text.
    Text(String),
    /// A file, opened as the job's user.
    File(PathBuf),
}

/// Per-process resource limits; see `setrlimit(2)`. Each sets both the soft and the hard limit. `None` keeps the
/// daemon's limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Limits {
    /// Address space, in bytes (`RLIMIT_AS`).
    pub memory: Option<u64>,
    /// CPU time in whole seconds (`RLIMIT_CPU`). The process gets SIGXCPU at the limit and SIGKILL five CPU seconds
    /// later.
    pub cpu_time: Option<Duration>,
    /// Open file descriptors (`RLIMIT_NOFILE`).
    pub open_files: Option<u64>,
    /// Processes of the job's user (`RLIMIT_NPROC`). The kernel does not enforce this for root.
    pub processes: Option<u64>,
}

/// The limits of a run as a whole, which its cgroup enforces.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GroupLimits {
    /// In bytes.
    pub memory_max: Option<u64>,
    /// In percent of one CPU.
    pub cpu_quota: Option<u64>,
    /// Processes and threads.
    pub tasks: Option<u64>,
}

impl GroupLimits {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}
