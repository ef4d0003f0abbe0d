//! Kills the job processes that the daemon inherits when both their fork server and their shim have died.

use std::collections::HashSet;
use std::io;
use std::time::Duration;

use rustix::event::{Timespec, poll};
use rustix::process::{Pid, Signal, WaitOptions, getpid, kill_process, waitpid};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use super::registry::ShimRegistry;
use crate::clock::BootInstant;
use crate::events;
use crate::shim::tree::{self, KillLoop, Suspended};

/// The time limit for killing orphans on drop, and the pause between passes.
const FINAL_KILL_TIMEOUT: Duration = Duration::from_secs(2);
const FINAL_KILL_PAUSE: Timespec = Timespec { tv_sec: 0, tv_nsec: 5_000_000 };

/// The daemon's role as a subreaper.
///
/// When a fork server dies, the daemon inherits its shims. If one of those dies too, the daemon inherits its process
/// tree, which nothing else would kill. As PID 1 of a container, the daemon also reaps unrelated orphans.
#[derive(Debug)]
pub(super) struct Reaper {
    pub(super) shims: ShimRegistry,
    server: Option<Pid>,
    /// No job process can be inherited until a fork server has died.
    has_server_died: bool,
    /// Children that were started by the program that executed the daemon. They are never killed.
    foreign_children: HashSet<Pid>,
    /// Fork servers from before an upgrade, which run until their shims have exited.
    old_servers: HashSet<Pid>,
    /// Publishes the state that an upgrade passes on.
    snapshot: watch::Sender<ReaperSnapshot>,
    /// Present while there are job processes without a shim.
    kill_loop: Option<KillLoop>,
}

/// The state of a [`Reaper`] that is passed on during an upgrade.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct ReaperSnapshot {
    foreign_children: Vec<i32>,
    servers: Vec<i32>,
    has_server_died: bool,
}

impl Reaper {
    /// Makes this process a subreaper (`prctl(2)`). From now on it must start no children other than fork servers.
    pub(super) fn new() -> io::Result<Self> {
        rustix::process::set_child_subreaper(Some(getpid()))?;
        let foreign_children = tree::own_children().into_iter().map(Pid::as_raw_pid).collect();
        Ok(Self::from_snapshot(ShimRegistry::default(), &ReaperSnapshot { foreign_children, ..Default::default() }))
    }

    /// Restores the reaper after an upgrade.
    pub(super) fn resume(shims: ShimRegistry, snapshot: &ReaperSnapshot) -> io::Result<Self> {
        rustix::process::set_child_subreaper(Some(getpid()))?;
        Ok(Self::from_snapshot(shims, snapshot))
    }

    fn from_snapshot(shims: ShimRegistry, snapshot: &ReaperSnapshot) -> Self {
        let pids = |raw: &[i32]| raw.iter().copied().filter_map(Pid::from_raw).collect();
        Self {
            shims,
            server: None,
            has_server_died: snapshot.has_server_died,
            foreign_children: pids(&snapshot.foreign_children),
            old_servers: pids(&snapshot.servers),
            snapshot: watch::Sender::default(),
            kill_loop: None,
        }
    }

    pub(super) fn subscribe(&self) -> watch::Receiver<ReaperSnapshot> {
        self.snapshot.subscribe()
    }

    fn publish(&self) {
        let convert = |pids: &HashSet<Pid>| pids.iter().map(|pid| pid.as_raw_pid()).collect::<Vec<_>>();
        let (foreign_children, servers) = (convert(&self.foreign_children), convert(&self.servers()));
        self.snapshot.send_replace(ReaperSnapshot { foreign_children, servers, has_server_died: self.has_server_died });
    }

    fn servers(&self) -> HashSet<Pid> {
        self.old_servers.iter().chain(&self.server).copied().collect()
    }

    /// Records a new fork server, so that it is not mistaken for an orphan.
    pub(super) fn server_started(&mut self, server: Pid) {
        self.server = Some(server);
        self.publish();
    }

    /// Records that the fork server has died and been reaped.
    pub(super) fn server_died(&mut self) {
        self.server = None;
        self.has_server_died = true;
        self.publish();
    }

    /// Returns when [`Self::sweep`] is next due, or `None` if the regular interval is enough.
    pub(super) fn next_pass_at(&self) -> Option<BootInstant> {
        self.kill_loop.as_ref().map(KillLoop::next_pass_at)
    }

    /// Reaps exited children and kills those that have no shim. This reads `/proc` and blocks longer for larger trees.
    ///
    /// Do not call it immediately after the fork server has died: a new shim that has not yet reported `Ready` would be
    /// killed as an orphan.
    pub(super) fn sweep(&mut self) {
        self.check_old_servers();
        let spared = self.spared();
        if self.has_server_died || getpid().is_init() {
            tree::reap_except(&self.servers());
        }
        if !self.has_server_died {
            return;
        }
        self.shims.resume_all();
        if tree::has_no_children_except(&spared) {
            self.kill_loop = None;
            return;
        }
        let kill_loop = self.kill_loop.get_or_insert_with(|| {
            let survivors = tree::survivors(&spared, None);
            events::orphans_killed(&survivors.names, survivors.count);
            KillLoop::new()
        });
        kill_loop.kill_all_except(&spared);
    }

    /// Reaps the old fork servers that have exited, and sends CONT to the others in case they were stopped. One that
    /// exited abnormally has left its shims to this process.
    fn check_old_servers(&mut self) {
        let before = self.old_servers.len();
        self.old_servers.retain(|server| match waitpid(Some(*server), WaitOptions::NOHANG) {
            Ok(None) => {
                // The PID cannot have been reused, because this child has not been reaped.
                kill_process(*server, Signal::CONT).ok();
                true
            }
            Ok(Some((_, status))) => {
                self.has_server_died |= status.exit_status() != Some(0);
                false
            }
            // The previous daemon reaped it during the handover, so its exit status is unknown.
            Err(_) => {
                self.has_server_died = true;
                false
            }
        });
        if self.old_servers.len() < before {
            self.publish();
        }
    }

    fn spared(&self) -> HashSet<Pid> {
        self.shims.alive().iter().chain(&self.servers()).chain(&self.foreign_children).copied().collect()
    }
}

impl Drop for Reaper {
    /// Kills the remaining orphans, because nothing else will. The time limit is for unkillable processes.
    fn drop(&mut self) {
        let has_died = self.has_server_died || self.servers().into_iter().any(tree::has_exited);
        let until = BootInstant::now() + FINAL_KILL_TIMEOUT;
        while has_died && !until.has_passed() {
            tree::reap_except(&self.servers());
            let spared = self.spared();
            if tree::has_no_children_except(&spared) {
                return;
            }
            Suspended::all_except(&spared).signal(Signal::KILL);
            // An error cuts the pause short.
            poll(&mut [], Some(&FINAL_KILL_PAUSE)).ok();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_old_fork_server_that_was_already_reaped_counts_as_dead() {
        let mut gone = std::process::Command::new("true").spawn().unwrap();
        let pid = Pid::from_child(&gone);
        gone.wait().unwrap();
        let snapshot = ReaperSnapshot { servers: vec![pid.as_raw_pid()], ..Default::default() };
        let mut reaper = Reaper::from_snapshot(ShimRegistry::default(), &snapshot);
        reaper.check_old_servers();
        // The flag is cleared, because dropping the reaper would otherwise kill the children of other tests.
        assert!(std::mem::take(&mut reaper.has_server_died));
        assert!(reaper.old_servers.is_empty());
    }
}
