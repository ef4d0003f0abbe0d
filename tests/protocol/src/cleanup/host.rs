//! A model of a host: what its daemon is doing, and what a killed daemon left behind.

use super::{CleanupMutant, Cleanups};
use crate::database::{Ownership, TTL};

/// `on_stop_timeout`, in steps.
const STOP_TIME: u8 = 1;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Purpose {
    Run,
    /// An owed cleanup of a run of this host.
    OwnCleanup,
    /// An owed cleanup of another host's run.
    ForeignCleanup,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Phase {
    /// The run has its lock, but no row in `cleanups` yet.
    Granted,
    Ready,
    /// The job's processes are running.
    Running,
    /// `on_stop` is running. It ends with the next step of time at the latest.
    Stopping,
    /// The job exited by itself, or `on_stop` succeeded.
    Clean,
    /// `on_stop` failed, or a power loss prevented it.
    Failed,
    /// The database knows that the task ended cleanly.
    Recorded,
}

/// A run or an owed cleanup, from its grant to its release.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Task {
    pub(super) purpose: Purpose,
    pub(super) run: u8,
    /// The grant that is in the run's row.
    pub(super) of_row: Ownership,
    /// The task's own grant.
    pub(super) grant: Option<Ownership>,
    /// Steps until the lease ends.
    pub(super) left: u8,
    pub(super) phase: Phase,
}

impl Task {
    pub(super) fn new(purpose: Purpose, run: u8, of_row: Ownership, grant: Option<Ownership>) -> Self {
        let phase = if purpose == Purpose::Run { Phase::Granted } else { Phase::Ready };
        Self { purpose, run, of_row, grant, left: grant.map_or(0, |_| TTL), phase }
    }

    pub(super) fn has_processes(&self) -> bool {
        matches!(self.phase, Phase::Running | Phase::Stopping)
    }

    /// Whether the job must be stopped now, so that `on_stop` ends within the lease.
    pub(super) fn is_out_of_time(&self, rules: &Cleanups) -> bool {
        self.left <= if rules.has(CleanupMutant::NoTimeForOnStop) { 0 } else { STOP_TIME }
    }

    /// Returns the phase in which its first process runs, if it may start one.
    pub(super) fn first_phase(&self, rules: &Cleanups) -> Option<Phase> {
        let is_ready =
            self.phase == Phase::Ready || self.phase == Phase::Granted && rules.has(CleanupMutant::StartBeforeRow);
        let (has_time, phase) = match self.purpose {
            Purpose::Run => {
                (!self.is_out_of_time(rules) || rules.has(CleanupMutant::StartAfterDeadline), Phase::Running)
            }
            Purpose::OwnCleanup | Purpose::ForeignCleanup => {
                (self.grant.is_none() || self.left >= STOP_TIME, Phase::Stopping)
            }
        };
        (is_ready && has_time).then_some(phase)
    }
}

/// The daemon that a task belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Daemon {
    Current,
    /// The task's shim carries on alone.
    Predecessor,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Host {
    pub(super) is_down: bool,
    pub(super) task: Option<Task>,
    pub(super) orphan: Option<Task>,
}

impl Host {
    pub(super) fn task_of(&mut self, daemon: Daemon) -> &mut Option<Task> {
        match daemon {
            Daemon::Current => &mut self.task,
            Daemon::Predecessor => &mut self.orphan,
        }
    }

    pub(super) fn tasks(&self) -> impl Iterator<Item = Task> + Clone + use<> {
        self.task.into_iter().chain(self.orphan)
    }

    /// Kills the daemon. The model has room for the processes of only one predecessor.
    pub(super) fn kill_daemon(&mut self) -> Option<()> {
        if self.task.is_some() && self.orphan.is_some_and(|orphan| orphan.has_processes()) {
            return None;
        }
        (self.is_down, self.orphan) = (true, self.task.take().or(self.orphan));
        Some(())
    }

    /// Clears state that can no longer affect any transition.
    pub(super) fn forget(&mut self) {
        if let Some(orphan) = self.orphan.filter(|orphan| !orphan.has_processes()) {
            let ended =
                |grant| Task { left: 0, phase: Phase::Failed, ..Task::new(Purpose::Run, 0, grant, Some(grant)) };
            self.orphan = orphan.grant.map(ended);
        }
    }
}
