//! Reaps, lists and signals the descendants of a subreaper (`PR_SET_CHILD_SUBREAPER`, `prctl(2)`).
//!
//! A subreaper inherits every descendant that loses its parent, even one that double-forked or created a session. The
//! whole tree is therefore gone once the subreaper has no children (`ECHILD`, `wait(2)`). Until then, killing is
//! repeated, because one pass can miss a process that is forked during it.

mod kill_loop;
mod procfs;
mod suspended;

use std::collections::HashSet;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::process::ExitStatusExt;
use std::time::Duration;

use nix::libc;
use rustix::process::{Pid, PidfdFlags, Signal, WaitOptions, kill_process, pidfd_open};

use super::sys;
use super::wire::{Exit, Survivors};
pub(super) use kill_loop::KillLoop;
use procfs::{Children, Stat, exists, has_child_lists, listed_children, own_pid, read_stat, session_of};
pub(super) use suspended::{Signalled, Suspended};

const MAX_NAMED_SURVIVORS: usize = 5;

/// Stands for the name of a process that `/proc` hides.
const HIDDEN_NAME: &str = "[hidden]";

#[derive(Clone, Copy, Debug)]
pub(super) struct ExitedChild {
    pub(super) pid: Pid,
    pub(super) exit: Exit,
    pub(super) usage: Usage,
}

/// The resource usage of processes, including the children that they reaped.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Usage {
    /// User and system time.
    pub(super) cpu: Duration,
    /// The peak resident memory of the largest process.
    pub(super) memory_peak_kib: u64,
}

#[derive(Debug)]
pub(super) struct Reaped {
    pub(super) ended: Vec<ExitedChild>,
    /// Children that were stopped by a signal. Each stop is reported once.
    pub(super) stopped: Vec<Pid>,
    pub(super) no_children_left: bool,
}

impl Usage {
    pub(super) fn add(&mut self, other: &Self) {
        self.cpu += other.cpu;
        self.memory_peak_kib = self.memory_peak_kib.max(other.memory_peak_kib);
    }

    fn from_rusage(raw: &libc::rusage) -> Self {
        let time = |time: libc::timeval| {
            let micros = time.tv_sec.saturating_mul(1_000_000).saturating_add(time.tv_usec);
            Duration::from_micros(u64::try_from(micros).unwrap_or_default())
        };
        let memory_peak_kib = u64::try_from(raw.ru_maxrss).unwrap_or_default();
        Self { cpu: time(raw.ru_utime) + time(raw.ru_stime), memory_peak_kib }
    }
}

/// Reaps every child that has exited.
pub(super) fn reap() -> io::Result<Reaped> {
    let mut reaped = Reaped { ended: Vec::new(), stopped: Vec::new(), no_children_left: false };
    loop {
        match sys::try_wait_any() {
            Ok(Some((pid, status, _))) if status.stopped_signal().is_some() => reaped.stopped.push(pid),
            Ok(Some((pid, status, usage))) => {
                let exit = status.code().map_or_else(|| Exit::Signal(status.signal().unwrap_or_default()), Exit::Code);
                reaped.ended.push(ExitedChild { pid, exit, usage: Usage::from_rusage(&usage) });
            }
            Ok(None) => return Ok(reaped),
            Err(error) if error.raw_os_error() == Some(libc::ECHILD) => {
                return Ok(Reaped { no_children_left: true, ..reaped });
            }
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
}

/// Reaps the children that have exited, except those in `spared`, which other code waits for.
pub(super) fn reap_except(spared: &HashSet<Pid>) {
    for pid in own_children().difference(spared) {
        // An error means that the child no longer exists.
        rustix::process::waitpid(Some(*pid), WaitOptions::NOHANG).ok();
    }
}

/// Returns true if this process certainly has no descendants other than the children in `spared` and theirs. Call it
/// after reaping.
///
/// Any other descendant implies another direct child, alive or a zombie, because an orphan is reparented at the moment
/// its parent exits. The list of children is reliable only if none is reaped while it is read
/// (`proc_pid_task_tid_children(5)`), and only this process reaps them.
pub(super) fn has_no_children_except(spared: &HashSet<Pid>) -> bool {
    let is_spared = |pid: i32| Pid::from_raw(pid).is_some_and(|pid| spared.contains(&pid));
    // Without the kernel's lists, only `ECHILD` is conclusive.
    has_child_lists() && listed_children(own_pid()).is_some_and(|children| children.into_iter().all(is_spared))
}

/// Returns the live descendants, except the children in `spared` and their descendants. `session` is that of the job.
pub(super) fn survivors(spared: &HashSet<Pid>, session: Option<Pid>) -> Survivors {
    summarize(spared, session, |stat| !stat.is_zombie)
}

/// All descendants, including zombies: one that a debugger holds, or whose other threads hang, cannot be reaped.
pub(super) fn unreaped() -> Survivors {
    summarize(&HashSet::new(), None, |_| true)
}

fn summarize(spared: &HashSet<Pid>, session: Option<Pid>, includes: impl Fn(&Stat) -> bool) -> Survivors {
    let name = |pid: i32| match read_stat(pid) {
        Some(stat) => includes(&stat).then_some(stat.name),
        None => exists(pid).then(|| HIDDEN_NAME.to_owned()),
    };
    let found: Vec<_> = descendants(spared).into_iter().filter_map(|pid| Some((pid, name(pid)?))).collect();
    let is_in_session =
        session.is_some_and(|session| found.iter().any(|(pid, _)| session_of(*pid) == Some(session.as_raw_pid())));
    let names = found.iter().take(MAX_NAMED_SURVIVORS).map(|(_, name)| name.clone()).collect();
    Survivors { count: found.len(), names, is_in_session }
}

/// Sends CONT to every descendant that is stopped.
pub(super) fn resume_stopped() {
    let is_stopped = |pid: &i32| read_stat(*pid).is_some_and(|stat| stat.is_stopped);
    for pid in descendants(&HashSet::new()).into_iter().filter(is_stopped).filter_map(Pid::from_raw) {
        // A stopped process does not exit by itself, so the ID is still its own.
        kill_process(pid, Signal::CONT).ok();
    }
}

/// Returns the pidfd, name and parent's name of each live descendant of `root`.
pub(super) fn live_descendants_of(root: i32) -> Vec<(OwnedFd, String, String)> {
    let children = Children::new();
    let name_of = |pid| read_stat(pid).map(|stat| stat.name);
    let (mut found, mut pending) = (Vec::new(), vec![(root, name_of(root).unwrap_or_default())]);
    while let Some((parent, parent_name)) = pending.pop() {
        for pid in children.of(parent) {
            let pidfd = Pid::from_raw(pid).and_then(|pid| pidfd_open(pid, PidfdFlags::empty()).ok());
            // Checked after opening the pidfd, because the PID may have been reused.
            let stat = read_stat(pid).filter(|stat| stat.parent == parent && !stat.is_zombie);
            if let Some((pidfd, stat)) = pidfd.zip(stat) {
                found.push((pidfd, stat.name.clone(), parent_name.clone()));
                pending.push((pid, stat.name));
            }
        }
    }
    found
}

/// Returns whether each of the processes is this one or descends from it.
pub(super) fn are_own(processes: &[i32]) -> bool {
    let descendants = descendants(&HashSet::new());
    processes.iter().all(|pid| *pid == own_pid() || descendants.contains(pid))
}

fn descendants(spared: &HashSet<Pid>) -> HashSet<i32> {
    let children = Children::new();
    let mut found = HashSet::new();
    let mut pending = children.of(own_pid());
    pending.retain(|pid| Pid::from_raw(*pid).is_none_or(|pid| !spared.contains(&pid)));
    while let Some(pid) = pending.pop() {
        if found.insert(pid) {
            pending.extend(children.of(pid));
        }
    }
    found
}

/// Returns the children of this process, including zombies.
pub(super) fn own_children() -> HashSet<Pid> {
    Children::new().of(own_pid()).into_iter().filter_map(Pid::from_raw).collect()
}

/// Returns whether an unreaped child has exited.
pub(super) fn has_exited(child: Pid) -> bool {
    read_stat(child.as_raw_pid()).is_none_or(|stat| stat.is_zombie)
}
