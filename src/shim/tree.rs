//! The descendants of a process that is their reaper: reaping, listing and resuming them.
//!
//! Who has made a session of its own, has forked twice or has lost its parent is still a descendant:
//! a *subreaper* inherits it (`PR_SET_CHILD_SUBREAPER`, `prctl(2)`). When the subreaper has no child any
//! more (`ECHILD`, `wait(2)`), nothing of the tree is left; until then killing is done again, for what
//! forks meanwhile is seen by the next walk.

use std::collections::HashSet;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::time::Duration;

use nix::libc;

use rustix::process::{Pid, PidfdFlags, Signal, WaitOptions, kill_process, pidfd_open};

use super::procfs::{Children, Stat, exists, has_child_lists, listed_children, own_pid, read_stat};
use super::wire::{Exit, Survivors};

/// How many survivors are named.
const NAMED: usize = 5;

/// Stands for the name of a process that `/proc` hides.
const HIDDEN_NAME: &str = "[hidden]";

/// A child that has ended and is reaped.
#[derive(Clone, Copy, Debug)]
pub(super) struct Reaped {
    pub(super) pid: Pid,
    pub(super) exit: Exit,
    pub(super) usage: Usage,
}

/// What processes used, those included that they have reaped themselves.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Usage {
    /// Time of the processor, in user and system mode.
    pub(super) cpu: Duration,
    /// The most memory that one of them had resident.
    pub(super) memory_peak_kib: u64,
}

/// What reaping found.
#[derive(Debug)]
pub(super) struct Reaping {
    pub(super) ended: Vec<Reaped>,
    /// Children that somebody has stopped, each said once a stop.
    pub(super) stopped: Vec<Pid>,
    /// Whether any child is left.
    pub(super) is_alone: bool,
}

impl Usage {
    pub(super) fn add(&mut self, other: &Self) {
        self.cpu += other.cpu;
        self.memory_peak_kib = self.memory_peak_kib.max(other.memory_peak_kib);
    }

    fn of(raw: &libc::rusage) -> Self {
        let time = |time: libc::timeval| {
            let micros = time.tv_sec.saturating_mul(1_000_000).saturating_add(time.tv_usec);
            Duration::from_micros(u64::try_from(micros).unwrap_or_default())
        };
        let memory_peak_kib = u64::try_from(raw.ru_maxrss).unwrap_or_default();
        Self { cpu: time(raw.ru_utime) + time(raw.ru_stime), memory_peak_kib }
    }
}

/// What has become of a child.
enum Change {
    Ended(Reaped),
    Stopped(Pid),
}

/// Reaps every child that has ended.
pub(super) fn reap() -> io::Result<Reaping> {
    let mut reaping = Reaping { ended: Vec::new(), stopped: Vec::new(), is_alone: false };
    loop {
        match wait_any() {
            Ok(Some(Change::Ended(reaped))) => reaping.ended.push(reaped),
            Ok(Some(Change::Stopped(pid))) => reaping.stopped.push(pid),
            Ok(None) => return Ok(reaping),
            Err(error) if error.raw_os_error() == Some(libc::ECHILD) => {
                return Ok(Reaping { is_alone: true, ..reaping });
            }
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
}

/// Reaps the children that have ended, but for `spared`, which another part waits for. For a process whose children are
/// not all its own affair; an error means that a child is not there any more.
pub(super) fn reap_but(spared: &HashSet<Pid>) {
    for pid in own_children() {
        if !spared.contains(&pid) {
            rustix::process::waitpid(Some(pid), WaitOptions::NOHANG).ok();
        }
    }
}

/// One child that has ended, with what it used, or was stopped (`wait4(2)`); `None` if none has.
fn wait_any() -> io::Result<Option<Change>> {
    let mut status = 0;
    let mut usage = std::mem::MaybeUninit::<libc::rusage>::zeroed();
    // SAFETY: both pointers lead to values of the right type that outlive the call, and all zeros are a
    // valid `rusage`.
    #[expect(unsafe_code, reason = "no safe call tells what a child used")]
    let (pid, usage) = unsafe {
        let pid = libc::wait4(-1, &raw mut status, libc::WNOHANG | libc::WUNTRACED, usage.as_mut_ptr());
        (pid, usage.assume_init())
    };
    match pid {
        -1 => Err(io::Error::last_os_error()),
        0 => Ok(None),
        _ => {
            let status = ExitStatus::from_raw(status);
            let pid = Pid::from_raw(pid).ok_or_else(|| io::Error::other("the child has an invalid process ID"))?;
            if status.stopped_signal().is_some() {
                return Ok(Some(Change::Stopped(pid)));
            }
            let exit = status.code().map_or_else(|| Exit::Signal(status.signal().unwrap_or_default()), Exit::Code);
            Ok(Some(Change::Ended(Reaped { pid, exit, usage: Usage::of(&usage) })))
        }
    }
}

/// Whether this process has surely no descendant but those below `spared`, which are its own children. To be asked when
/// all who have ended are reaped.
///
/// Of any other one at least would be its own child, dead or alive: who loses its parent is inherited in the moment in
/// which that ends. Its own children are only listed reliably where nobody else takes any from the list while it is
/// read (`proc_pid_task_tid_children(5)`), and only this process does.
pub(super) fn is_alone_but_for(spared: &HashSet<Pid>) -> bool {
    let is_spared = |pid: i32| Pid::from_raw(pid).is_some_and(|pid| spared.contains(&pid));
    // Without the kernel's lists nothing is sure but `ECHILD`.
    has_child_lists() && listed_children(own_pid()).is_some_and(|children| children.into_iter().all(is_spared))
}

/// The descendants that live, but those below `spared`, which are its own children.
pub(super) fn survivors(spared: &HashSet<Pid>) -> Survivors {
    summarize(spared, |stat| !stat.is_zombie)
}

/// All descendants, including zombies: one that a debugger holds, or whose other threads hang, cannot be reaped.
pub(super) fn unreaped() -> Survivors {
    summarize(&HashSet::new(), |_| true)
}

fn summarize(spared: &HashSet<Pid>, counts: impl Fn(&Stat) -> bool) -> Survivors {
    let name = |pid: i32| match read_stat(pid) {
        Some(stat) => counts(&stat).then_some(stat.name),
        None => exists(pid).then(|| HIDDEN_NAME.to_owned()),
    };
    let names: Vec<_> = descendants(spared).into_iter().filter_map(name).collect();
    Survivors { count: names.len(), names: names.into_iter().take(NAMED).collect() }
}

/// Sends CONT to every descendant that is stopped.
pub(super) fn resume_stopped() {
    let is_stopped = |pid: &i32| read_stat(*pid).is_some_and(|stat| stat.is_stopped);
    for pid in descendants(&HashSet::new()).into_iter().filter(is_stopped).filter_map(Pid::from_raw) {
        // A stopped process does not exit by itself, so the ID is still its own.
        kill_process(pid, Signal::CONT).ok();
    }
}

/// The living processes below another one, each with a descriptor, its name and its parent's.
pub(super) fn below(root: i32) -> Vec<(OwnedFd, String, String)> {
    let children = Children::new();
    let name_of = |pid| read_stat(pid).map(|stat| stat.name);
    let (mut found, mut left) = (Vec::new(), vec![(root, name_of(root).unwrap_or_default())]);
    while let Some((parent, parent_name)) = left.pop() {
        for pid in children.of(parent) {
            let descriptor = Pid::from_raw(pid).and_then(|pid| pidfd_open(pid, PidfdFlags::empty()).ok());
            // Read once the descriptor is there: its number may have become another's meanwhile.
            let stat = read_stat(pid).filter(|stat| stat.parent == parent && !stat.is_zombie);
            if let Some((descriptor, stat)) = descriptor.zip(stat) {
                found.push((descriptor, stat.name.clone(), parent_name.clone()));
                left.push((pid, stat.name));
            }
        }
    }
    found
}

fn descendants(spared: &HashSet<Pid>) -> HashSet<i32> {
    let children = Children::new();
    let mut found = HashSet::new();
    let mut left = children.of(own_pid());
    left.retain(|pid| Pid::from_raw(*pid).is_none_or(|pid| !spared.contains(&pid)));
    while let Some(pid) = left.pop() {
        if found.insert(pid) {
            left.extend(children.of(pid));
        }
    }
    found
}

/// The children of this process, dead or alive.
pub(super) fn own_children() -> HashSet<Pid> {
    Children::new().of(own_pid()).into_iter().filter_map(Pid::from_raw).collect()
}

/// Whether a child of this process that is not reaped has ended.
pub(super) fn has_ended(child: Pid) -> bool {
    read_stat(child.as_raw_nonzero().get()).is_none_or(|stat| stat.is_zombie)
}
