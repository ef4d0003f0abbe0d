//! Signals a whole process tree so that no process can react to the death of another.
//!
//! If a command dies before its shell, or the writer of a pipeline before the reader, the script runs its next command.
//! No order of delivery prevents both. So the tree is first suspended with STOP, and each process resumes only with the
//! real signal already pending.
//!
//! - Parents are suspended first and resumed last. A shell with job control therefore never sees a stopped child, and a
//!   process group does not lose its parent while it is stopped, which would make the kernel send it HUP (`_exit(2)`).
//! - A process group that the job created is signalled as a whole. That also reaches a child that is being forked at
//!   that moment, and members that `/proc` hides.
//!
//! A process that the caller has no permission to signal is neither suspended nor signalled.

use std::collections::HashSet;
use std::os::fd::OwnedFd;

use nix::unistd::{self, getpgid, getsid};
use rustix::process::{Pid, PidfdFlags, Signal, kill_process_group, pidfd_open, pidfd_send_signal};

use super::procfs::{Children, listed_children, own_pid, read_stat};

/// A walk misses the children of a process that exits during it, so it is repeated while it finds new processes. The
/// limit is for trees that never stop changing, such as one that the caller may not signal.
const MAX_WALKS: usize = 4;

/// The descendants of this process, suspended.
#[derive(Debug, Default)]
#[must_use = "the processes stay suspended until they are signalled"]
pub(in crate::shim) struct Suspended {
    /// Each after its parent.
    members: Vec<Member>,
    signalled: Signalled,
}

/// The processes and process groups that were signalled.
#[derive(Debug, Default)]
pub(in crate::shim) struct Signalled {
    pub(in crate::shim) pids: HashSet<i32>,
    groups: HashSet<Pid>,
    /// Whether `/proc` hides one of the processes, whose descendants may therefore have been missed.
    pub(in crate::shim) has_hidden: bool,
}

#[derive(Debug)]
struct Member {
    pid: i32,
    parent: i32,
    /// Its process group, if it was the first member found.
    group: Option<Pid>,
}

impl Suspended {
    /// Suspends every descendant except the children in `spared` and their descendants.
    pub(in crate::shim) fn all_except(spared: &HashSet<Pid>) -> Self {
        let mut tree = Self::default();
        for _ in 0..MAX_WALKS {
            let known = tree.members.len();
            tree.walk(spared);
            if tree.members.len() == known {
                break;
            }
        }
        tree
    }

    /// Sends `signal` to each process once and resumes it.
    pub(in crate::shim) fn signal(self, signal: Signal) -> Signalled {
        // Errors are ignored: the target is gone (ESRCH) or belongs to another user (EPERM).
        let signals: &[Signal] = if signal == Signal::KILL { &[signal] } else { &[signal, Signal::CONT] };
        for member in self.members.iter().rev() {
            if !self.signalled.has_group_of(member.pid)
                && let Some(process) = self.open(member.pid, member.parent)
            {
                signals.iter().for_each(|signal| pidfd_send_signal(&process, *signal).unwrap_or_default());
            }
            if let Some(group) = member.group {
                signals.iter().for_each(|signal| kill_process_group(group, *signal).unwrap_or_default());
            }
        }
        self.signalled
    }

    fn walk(&mut self, spared: &HashSet<Pid>) {
        let (own, children) = (own_pid(), Children::new());
        let is_spared = |pid: i32| Pid::from_raw(pid).is_some_and(|pid| spared.contains(&pid));
        let mut pending: Vec<_> = children.of(own).into_iter().map(|pid| (pid, own)).collect();
        let mut visited = HashSet::new();
        while let Some((pid, parent)) = pending.pop() {
            if !is_spared(pid) && visited.insert(pid) && (self.signalled.pids.contains(&pid) || self.add(pid, parent)) {
                pending.extend(children.of(pid).into_iter().map(|child| (child, pid)));
            }
        }
    }

    /// Suspends a process and its group. Returns false if it is no longer a descendant.
    fn add(&mut self, pid: i32, parent: i32) -> bool {
        let Some(process) = self.open(pid, parent) else { return false };
        pidfd_send_signal(&process, Signal::STOP).ok();
        let group = group_created_by_job(pid).filter(|group| self.signalled.groups.insert(*group));
        if let Some(group) = group {
            kill_process_group(group, Signal::STOP).ok();
        }
        self.signalled.has_hidden |= read_stat(pid).is_none();
        self.signalled.pids.insert(pid);
        self.members.push(Member { pid, parent, group });
        true
    }

    /// Opens a pidfd, then checks that the process is a descendant, because its ID may have been reused. Pidfds are
    /// not kept, as a tree can have more processes than the caller may open files.
    fn open(&self, pid: i32, parent: i32) -> Option<OwnedFd> {
        let process = pidfd_open(Pid::from_raw(pid)?, PidfdFlags::empty()).ok()?;
        let own = own_pid();
        let is_descendant = match read_stat(pid) {
            Some(stat) => stat.parent == own || self.signalled.pids.contains(&stat.parent),
            None => [parent, own].into_iter().filter_map(listed_children).any(|children| children.contains(&pid)),
        };
        is_descendant.then_some(process)
    }
}

impl Signalled {
    /// Whether the process was signalled, by itself or with its group.
    pub(in crate::shim) fn includes(&self, pid: i32) -> bool {
        self.pids.contains(&pid) || self.has_group_of(pid)
    }

    pub(in crate::shim) fn extend(&mut self, other: Self) {
        self.pids.extend(other.pids);
        self.groups.extend(other.groups);
        self.has_hidden |= other.has_hidden;
    }

    fn has_group_of(&self, pid: i32) -> bool {
        group_created_by_job(pid).is_some_and(|group| self.groups.contains(&group))
    }
}

/// Returns the process group of a descendant, unless it is in this process's session. `cronlatch lock` shares that
/// session with its caller, so its groups can contain unrelated processes. These calls also work for hidden processes.
fn group_created_by_job(pid: i32) -> Option<Pid> {
    let pid = Some(unistd::Pid::from_raw(pid));
    // The session is read first: a process can leave ours between the two calls, but cannot join it.
    let is_foreign = getsid(pid).ok()? != getsid(None).ok()?;
    let group = getpgid(pid).ok()?.as_raw();
    // `kill(-1, ..)` would signal every process.
    Pid::from_raw(group).filter(|_| is_foreign && group > 1)
}
