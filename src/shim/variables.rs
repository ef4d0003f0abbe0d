//! Tells the daemon which variables a process got, so that it can mask their values in the output.
//!
//! Only the main process can read `env_file`, which may be a pipe or be readable only by the job's user. Before it executes
//! the program, it writes the variables to a memfd that it has inherited, and the shim passes that on. The process cannot
//! send a descriptor itself, because its limit on open files also caps those that its user has in transit.
//!
//! `on_stop` reads the file again while the daemon is already reading the run's output, so its output can overtake the
//! shim's report. The daemon therefore creates the memfd of `on_stop` itself, sends it with the request, and looks into it
//! before it masks each block of output.
//!
//! If `env_file` is a pipe, it must be written a second time for `on_stop`.

use std::fmt;
use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::FileExt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rustix::fs::{MemfdFlags, memfd_create};

use super::wire::SpawnRequest;
use crate::env_file::EnvFile;

/// More than any `env_file` takes as JSON. The writer runs as the job's user, and is not trusted.
const MAX_BYTES: u64 = 16 << 20;

type Variables = Vec<(String, String)>;

/// Whether the request has an `on_stop` that reads `env_file`, and so comes with a memfd for it.
pub(super) fn are_read_again(request: &SpawnRequest) -> bool {
    request.setup.env_file.is_some() && request.options.on_stop.is_some()
}

pub(super) fn new_memfd() -> io::Result<File> {
    Ok(memfd_create("variables", MemfdFlags::CLOEXEC)?.into())
}

pub(super) fn write(mut memfd: &File, file: &EnvFile) -> io::Result<()> {
    let variables = Vec::from_iter(file.assignments.iter().map(|one| (&one.name, &one.value)));
    memfd.write_all(&serde_json::to_vec(&variables)?)
}

/// Returns `None` if the contents are invalid, as they are until the process has written all of them.
pub(super) fn from_memfd(memfd: &File) -> Option<Variables> {
    let mut bytes = vec![0; memfd.metadata().ok()?.len().min(MAX_BYTES) as usize];
    memfd.read_exact_at(&mut bytes, 0).ok()?;
    serde_json::from_slice(&bytes).ok()
}

/// The variables of a child's processes so far. `on_stop` reads `env_file` again, and adds to them. Clones share the list,
/// and the `Debug` output omits it.
#[derive(Clone, Default)]
pub(crate) struct ChildVariables(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    known: Variables,
    /// Where `on_stop` will write its variables. `None` once they have been read.
    on_stop_memfd: Option<File>,
}

impl fmt::Debug for ChildVariables {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ChildVariables").finish_non_exhaustive()
    }
}

impl ChildVariables {
    pub(crate) fn add(&self, variables: impl IntoIterator<Item = (String, String)>) {
        self.lock().known.extend(variables);
    }

    pub(super) fn watch_on_stop_memfd(&self, memfd: File) {
        self.lock().on_stop_memfd = Some(memfd);
    }

    /// Gives up the memfd for an upgrade.
    pub(super) fn take_on_stop_memfd(&self) -> Option<File> {
        self.lock().on_stop_memfd.take()
    }

    /// Calls `visit` with the variables after the first `seen`, if there are any. Returns the number of all. They include
    /// those of every process whose output the caller has read.
    pub(crate) fn visit_after(&self, seen: usize, visit: impl FnOnce(&[(String, String)])) -> usize {
        let mut state = self.lock();
        if let Some(written) = state.on_stop_memfd.as_ref().and_then(from_memfd) {
            state.known.extend(written);
            state.on_stop_memfd = None;
        }
        if state.known.len() > seen {
            visit(&state.known[seen..]);
        }
        state.known.len()
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_variables_of_on_stop_are_known_as_soon_as_they_are_written() {
        let variables = ChildVariables::default();
        let mut memfd = new_memfd().unwrap();
        variables.watch_on_stop_memfd(memfd.try_clone().unwrap());
        for part in [r#"[["PASSWORD","ro"#, r#"tated"]]"#] {
            assert_eq!(variables.visit_after(0, |_| {}), 0);
            memfd.write_all(part.as_bytes()).unwrap();
        }
        assert_eq!(variables.visit_after(0, |new| assert_eq!(new[0].1, "rotated")), 1);
        assert_eq!(variables.visit_after(1, |_| {}), 1, "they are added once");
    }
}
