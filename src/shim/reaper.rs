use std::collections::HashSet;
use std::io;
use std::time::Duration;

use rustix::event::{Timespec, poll};
use rustix::process::{Pid, Signal, WaitOptions, getpid, kill_process, waitpid};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use super::killing::Killing;
use super::shims::Shims;
use super::suspended::Suspended;
use super::tree;
use crate::clock::BootInstant;
use crate::events;

/// How long the last walks may take, and the pause between two.
const LAST_WALKS: Duration = Duration::from_secs(2);
const PAUSE: Timespec = Timespec { tv_sec: 0, tv_nsec: 5_000_000 };

/// The daemon as the reaper of what a fork server that died has left: it inherits the shims, and of a shim that dies
/// then, the tree, which nobody else would kill. A daemon that is process 1 of a container inherits whoever loses its
/// parent there, too.
#[derive(Debug)]
pub(super) struct Reaper {
    shims: Shims,
    /// The fork server that lives.
    server: Option<Pid>,
    /// Whether one has died: before that nobody of ours is inherited.
    inherits: bool,
    /// Children that were there before: a program that executes this one may have started them.
    others: HashSet<Pid>,
    /// Fork servers of programs before this one, which stay until their shims are gone.
    former: HashSet<Pid>,
    /// What of this a program that comes after this one has to know. Written here, read by who hands over.
    kin: watch::Sender<Kin>,
    /// While there are processes that no shim looks after.
    killing: Option<Killing>,
}

/// Whose reaper a program is, for the one that comes after it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Kin {
    others: Vec<i32>,
    servers: Vec<i32>,
    inherits: bool,
}

impl Reaper {
    /// Makes this process the reaper of its descendants (`PR_SET_CHILD_SUBREAPER`, `prctl(2)`). It must start no
    /// children but fork servers from now on.
    pub(super) fn new(shims: Shims) -> io::Result<Self> {
        rustix::process::set_child_subreaper(Some(getpid()))?;
        Ok(Self::of(shims, tree::own_children(), HashSet::new(), false))
    }

    /// The reaper that this process was already before it became this program.
    pub(super) fn again(shims: Shims, kin: &Kin) -> io::Result<Self> {
        rustix::process::set_child_subreaper(Some(getpid()))?;
        let all = |pids: &[i32]| pids.iter().copied().filter_map(Pid::from_raw).collect();
        Ok(Self::of(shims, all(&kin.others), all(&kin.servers), kin.inherits))
    }

    fn of(shims: Shims, others: HashSet<Pid>, former: HashSet<Pid>, inherits: bool) -> Self {
        Self { shims, server: None, inherits, others, former, kin: watch::Sender::default(), killing: None }
    }

    /// Whose reaper this is, as it changes.
    pub(super) fn kin(&self) -> watch::Receiver<Kin> {
        self.kin.subscribe()
    }

    fn publish(&self) {
        let all = |pids: &HashSet<Pid>| pids.iter().map(|pid| pid.as_raw_nonzero().get()).collect::<Vec<_>>();
        let (others, servers) = (all(&self.others), all(&self.servers()));
        self.kin.send_replace(Kin { others, servers, inherits: self.inherits });
    }

    fn servers(&self) -> HashSet<Pid> {
        self.former.iter().chain(&self.server).copied().collect()
    }

    /// A fork server has been started, and is not to be taken for what another one left.
    pub(super) fn server_started(&mut self, server: Pid) {
        self.server = Some(server);
        self.publish();
    }

    /// The fork server has died, and was reaped.
    pub(super) fn server_died(&mut self) {
        self.server = None;
        self.inherits = true;
        self.publish();
    }

    /// When to look again; `None` if that can wait for the next time.
    pub(super) fn again_at(&self) -> Option<BootInstant> {
        self.killing.as_ref().map(Killing::again_at)
    }

    /// Reaps who has ended, and kills whom no shim looks after.
    ///
    /// It reads `/proc`, and may take as long as the tree is large. A shim that was forked and has not been heard of is
    /// killed as well, if its fork server died: so this is not to be called in the moment of that.
    pub(super) fn look(&mut self) {
        self.look_after_former();
        let spared = self.spared();
        if self.inherits || getpid().is_init() {
            tree::reap_but(&self.servers());
        }
        if !self.inherits {
            return;
        }
        self.shims.let_go_on();
        if tree::is_alone_but_for(&spared) {
            self.killing = None;
            return;
        }
        let killing = self.killing.get_or_insert_with(|| {
            let survivors = tree::survivors(&spared);
            events::orphans_killed(&survivors.names, survivors.count);
            Killing::new()
        });
        killing.walk(&spared);
    }

    /// Lets fork servers of former programs go on, in case somebody has stopped them, and reaps those that have ended. One
    /// that did not end by itself has left its shims to this process.
    fn look_after_former(&mut self) {
        let before = self.former.len();
        let inherits = &mut self.inherits;
        self.former.retain(|server| match waitpid(Some(*server), WaitOptions::NOHANG) {
            Ok(None) => {
                // Our own child, not reaped: the number is its own.
                kill_process(*server, Signal::CONT).ok();
                true
            }
            Ok(Some((_, status))) => {
                *inherits |= status.exit_status() != Some(0);
                false
            }
            // The program before has reaped it when this was under way already, and how it ended is not known.
            Err(_) => {
                *inherits = true;
                false
            }
        });
        if self.former.len() < before {
            self.publish();
        }
    }

    fn spared(&self) -> HashSet<Pid> {
        let mut spared = self.shims.alive();
        spared.extend(self.server);
        spared.extend(&self.others);
        spared.extend(&self.former);
        spared
    }
}

impl Drop for Reaper {
    /// Nobody comes after it, so it waits until nobody is left, but not for what can't be killed.
    fn drop(&mut self) {
        let has_died = self.inherits || self.server.iter().chain(&self.former).any(|server| tree::has_ended(*server));
        let until = BootInstant::now() + LAST_WALKS;
        while has_died && !until.has_passed() {
            tree::reap_but(&self.servers());
            let spared = self.spared();
            if tree::is_alone_but_for(&spared) {
                return;
            }
            Suspended::all_except(&spared).signal(Signal::KILL);
            // An error cuts the pause short.
            poll(&mut [], Some(&PAUSE)).ok();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_former_fork_server_that_is_reaped_already_may_have_left_its_shims() {
        let mut gone = std::process::Command::new("true").spawn().unwrap();
        let pid = Pid::from_child(&gone);
        gone.wait().unwrap();
        let mut reaper = Reaper::of(Shims::default(), HashSet::new(), HashSet::from([pid]), false);
        reaper.look_after_former();
        // Taken back, for its end would kill the children of other tests.
        assert!(std::mem::take(&mut reaper.inherits));
        assert!(reaper.former.is_empty());
    }
}
