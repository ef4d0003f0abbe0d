//! The kernel's limits on the arguments and environment of a program; see `execve(2)`.

use std::fmt;

use nix::unistd::{SysconfVar, sysconf};
use rustix::process::{Resource, getrlimit};

/// The limit for one string, in pages (`MAX_ARG_STRLEN`).
const PAGES_PER_STRING: usize = 32;

/// The limit for all strings is a quarter of the stack size limit, within these bounds.
const MIN_TOTAL: usize = 128 << 10;
const MAX_TOTAL: usize = 6 << 20;

/// A limit that is exceeded. Sizes include the terminating NUL, and totals also include the pointers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Excess {
    String { index: usize, bytes: usize, limit: usize },
    Total { bytes: usize, limit: usize },
}

impl Excess {
    pub(crate) const REMEDY: &str = "Pass large data in a file, and put the file's path in a variable.";

    /// Compares strings of these lengths with the limits of this process.
    pub(crate) fn of(lengths: impl Iterator<Item = usize>) -> Option<Self> {
        let page = sysconf(SysconfVar::PAGE_SIZE).ok().flatten().and_then(|size| usize::try_from(size).ok());
        let limit = PAGES_PER_STRING * page.unwrap_or(4096);
        let mut total = 0;
        for (index, bytes) in lengths.map(|length| length + 1).enumerate() {
            if bytes > limit {
                return Some(Self::String { index, bytes, limit });
            }
            total += bytes + size_of::<usize>();
        }
        let stack = getrlimit(Resource::Stack).current.and_then(|size| usize::try_from(size).ok());
        let limit = stack.map_or(MAX_TOTAL, |stack| (stack / 4).clamp(MIN_TOTAL, MAX_TOTAL));
        (total > limit).then_some(Self::Total { bytes: total, limit })
    }

    /// Whether the limit is also exceeded in a process with a higher stack size limit, which the daemon may have.
    pub(crate) fn is_certain(self) -> bool {
        match self {
            Self::String { .. } => true,
            Self::Total { bytes, .. } => bytes > MAX_TOTAL,
        }
    }
}

/// Completes a sentence such as "The variables take ...".
impl fmt::Display for Excess {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::String { bytes, limit, .. } => write!(f, "{bytes} bytes, but the kernel's limit is {limit} for each"),
            Self::Total { bytes, limit } => write!(
                f,
                "{bytes} bytes, but the kernel's limit is {limit} in total, which is a quarter of the stack size \
                 limit and at most 6 MiB"
            ),
        }
    }
}
