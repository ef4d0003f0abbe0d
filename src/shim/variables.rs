//! Tells the daemon which variables a process got, so that it can mask their values in the output.
//!
//! Only the main process can read `env_file`, which may be a pipe or be readable only by the job's user. Before it executes
//! the program, it writes the variables to a memfd that it has inherited, and the shim passes that on. The process cannot
//! send a descriptor itself, because its limit on open files also caps those that its user has in transit.

use std::fmt;
use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::FileExt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rustix::fs::{MemfdFlags, memfd_create};

use crate::env_file::EnvFile;

/// More than any `env_file` takes as JSON. The writer runs as the job's user, and is not trusted.
const MAX_BYTES: u64 = 16 << 20;

type Variables = Vec<(String, String)>;

pub(super) fn new_memfd() -> io::Result<File> {
    Ok(memfd_create("variables", MemfdFlags::CLOEXEC)?.into())
}

pub(super) fn write(mut memfd: &File, file: &EnvFile) -> io::Result<()> {
    let variables = Vec::from_iter(file.assignments.iter().map(|one| (&one.name, &one.value)));
    memfd.write_all(&serde_json::to_vec(&variables)?)
}

/// Returns nothing if the contents are invalid.
pub(super) fn from_memfd(memfd: &File) -> Variables {
    let read = || -> io::Result<Variables> {
        let mut bytes = vec![0; memfd.metadata()?.len().min(MAX_BYTES) as usize];
        memfd.read_exact_at(&mut bytes, 0)?;
        Ok(serde_json::from_slice(&bytes)?)
    };
    read().unwrap_or_default()
}

/// The variables of a child's processes so far. `on_stop` reads `env_file` again, and adds to them. Clones share the list,
/// and the `Debug` output omits it.
#[derive(Clone, Default)]
pub(crate) struct ChildVariables(Arc<Mutex<Variables>>);

impl fmt::Debug for ChildVariables {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ChildVariables").finish_non_exhaustive()
    }
}

impl ChildVariables {
    pub(crate) fn add(&self, variables: impl IntoIterator<Item = (String, String)>) {
        self.lock().extend(variables);
    }

    /// Calls `visit` with the variables after the first `seen`, if there are any. Returns the number of all.
    pub(crate) fn visit_after(&self, seen: usize, visit: impl FnOnce(&[(String, String)])) -> usize {
        let variables = self.lock();
        if variables.len() > seen {
            visit(&variables[seen..]);
        }
        variables.len()
    }

    fn lock(&self) -> MutexGuard<'_, Variables> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
