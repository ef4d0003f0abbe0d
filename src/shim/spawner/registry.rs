//! Tracks the live shims, so that the daemon can tell them from orphaned job processes.

use std::collections::{HashMap, HashSet};
use std::io;
use std::os::fd::OwnedFd;
use std::sync::Arc;

use parking_lot::Mutex;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::process::{Pid, Signal, pidfd_send_signal};

/// The pidfd of each shim that has reported `Ready`.
#[derive(Clone, Debug, Default)]
pub(super) struct ShimRegistry(Arc<Mutex<HashMap<Pid, Arc<OwnedFd>>>>);

impl ShimRegistry {
    pub(super) fn add(&self, pid: Pid, pidfd: Arc<OwnedFd>) {
        self.0.lock().insert(pid, pidfd);
    }

    pub(super) fn remove_exited(&self) {
        self.0.lock().retain(|_, pidfd| !has_exited(pidfd));
    }

    pub(super) fn alive(&self) -> HashSet<Pid> {
        self.remove_exited();
        self.0.lock().keys().copied().collect()
    }

    pub(super) fn get(&self, pid: Pid) -> Option<Arc<OwnedFd>> {
        self.0.lock().get(&pid).cloned()
    }

    pub(super) fn duplicate_pidfds(&self) -> io::Result<Vec<(Pid, OwnedFd)>> {
        self.remove_exited();
        self.0.lock().iter().map(|(pid, pidfd)| Ok((*pid, pidfd.try_clone()?))).collect()
    }

    /// Sends CONT to every shim, in case it has been stopped.
    pub(super) fn resume_all(&self) {
        for pidfd in self.0.lock().values() {
            // An error means that the shim is gone.
            pidfd_send_signal(&**pidfd, Signal::CONT).ok();
        }
    }
}

/// A pidfd becomes readable when its process exits (`pidfd_open(2)`).
fn has_exited(process: &OwnedFd) -> bool {
    // After an error the process counts as alive, and is polled again later.
    poll(&mut [PollFd::new(process, PollFlags::IN)], Some(&Timespec::default())).is_ok_and(|ready| ready > 0)
}

#[cfg(test)]
mod tests {
    use std::process::{Command, Stdio};

    use rustix::process::{PidfdFlags, getpid, pidfd_open};

    use super::*;

    #[test]
    fn only_exited_shims_are_removed() {
        let shims = ShimRegistry::default();
        let add = |pid: Pid| shims.add(pid, Arc::new(pidfd_open(pid, PidfdFlags::empty()).unwrap()));
        let mut other = Command::new("cat").stdin(Stdio::piped()).spawn().unwrap();
        add(getpid());
        add(Pid::from_child(&other));
        assert_eq!(shims.alive().len(), 2);
        drop(other.stdin.take());
        other.wait().unwrap();
        assert_eq!(shims.alive(), HashSet::from([getpid()]));
    }
}
