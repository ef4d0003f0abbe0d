//! Runs a command under a lock that the caller has acquired, and releases the lock afterwards.

use std::path::PathBuf;
use std::time::Duration;

use tokio::sync::mpsc;

use super::{CommandEvent, CommandOutcome};
use crate::clock::BootInstant;
use crate::job::{Job, OnLeaseLost, ProcessSetup, Umask};
use crate::lease::{Lease, LeaseTerms, RenewerHandle, StoppedLease};
use crate::lock::{FencingToken, LeaseTiming, Owner, Resource};
use crate::run::environment::{START_TIMEOUT, lock_variables};
use crate::run::supervisor::{LeasedTree, ORPHAN_CLEANUP_TIME, StopCause, TreeEvent, limit_to_lease, sleep_until};
use crate::run::{RunIdentity, cleanup};
use crate::shim::{
    CallersStreams, Child, ChildEvent, Program, RunOptions, ShimStopCause, SpawnError, SpawnRequest, Spawner,
    StopReason, VerbatimCommand,
};
use crate::store::{Grant, Released, Store, StoreError};

/// How long a failed release is retried. Short, because the caller is waiting.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(10);
const RELEASE_RETRY_DELAY: Duration = Duration::from_millis(200);

/// The lock and the limits under which an ad hoc command runs.
#[derive(Debug)]
pub struct LockedCommand<'a> {
    /// The database.
    pub store: &'a Store,
    /// Renews the lease.
    pub renewer: &'a RenewerHandle,
    /// Starts the command.
    pub spawner: &'a Spawner,
    /// The name of the lock.
    pub resource: Resource,
    /// The owner to which the lock was granted.
    pub owner: Owner,
    /// The lease's TTL, heartbeat and kill grace period.
    pub timing: LeaseTiming,
    /// Whether the command is stopped if the lease is lost.
    pub on_lease_lost: OnLeaseLost,
    /// The maximum run time, if any.
    pub timeout: Option<Duration>,
}

/// What a [`LockedCommand`] executes.
#[derive(Debug)]
pub struct CommandSpec {
    /// The program.
    pub what: CommandProgram,
    /// The caller's standard streams, which the program inherits.
    pub streams: CallersStreams,
}

/// The program of a [`CommandSpec`]. The lock's name, slot and fencing token are added to its environment.
#[derive(Debug)]
pub enum CommandProgram {
    /// Executed as the caller itself would execute it.
    Called {
        /// The verbatim arguments and environment.
        called: VerbatimCommand,
        /// The working directory.
        directory: PathBuf,
        /// The file mode creation mask.
        umask: Umask,
    },
    /// Executed as a daemon would execute a job. The lease replaces the request's time limits.
    Job(Box<SpawnRequest>),
}

/// What happened to the lock after a [`LockedCommand`] ended.
#[derive(Debug)]
pub enum LockRelease {
    /// The lock was released.
    Free,
    /// The command no longer held the lock.
    Lost,
    /// The lock is left to expire. Contains the error if a release was tried.
    RunsOut(Option<StoreError>),
}

impl LockedCommand<'_> {
    /// Runs the command and releases the lock when its last process has exited. Forwards `signals` to the main process.
    ///
    /// # Cancel safety
    /// Dropping the future kills the processes and leaves the lock to expire.
    pub(crate) async fn run(
        self,
        grant: &Grant,
        command: CommandSpec,
        job: Option<(&Job, RunIdentity<'_>)>,
        signals: &mut mpsc::Receiver<i32>,
        mut on_event: impl FnMut(CommandEvent),
    ) -> (CommandOutcome, LockRelease) {
        let (resource, owner) = (self.resource.clone(), self.owner.clone());
        let terms = LeaseTerms { resource, owner, timing: self.timing, on_lost: self.on_lease_lost };
        let lease = self.renewer.start_renewing(grant.token, grant.valid_until, terms).await;
        let cleanup = job.map(|(job, identity)| (job, identity.cleanup(&self.resource, grant.token)));
        let spawned = async {
            // A daemon could not tell whether a command that outlives its lock is still running.
            if let Some((job, cleanup)) = cleanup.as_ref().filter(|_| self.on_lease_lost == OnLeaseLost::Kill) {
                let expected = cleanup::expect(self.store, job, cleanup).await;
                expected.map_err(|error| SpawnError::Hung(error.to_string()))?;
            }
            self.spawn(&lease, command).await
        };
        let mut failure = None;
        let outcome = match spawned.await {
            Ok(child) => {
                let (pid, watch) = (child.pid(), lease.watch());
                let mut tree = LeasedTree::new(child, watch, self.timing, self.on_lease_lost);
                let outcome = self.monitor(&lease, &mut tree, pid, signals, &mut on_event).await;
                failure = tree.remarks().on_stop_failure.clone();
                if let Some(failure) = tree.remarks().script_failure {
                    on_event(CommandEvent::ScriptFailed(failure));
                }
                outcome
            }
            Err(SpawnError::Vanished) => CommandOutcome::Vanished,
            Err(error) => CommandOutcome::NotStarted(error),
        };
        if matches!(outcome, CommandOutcome::Vanished) {
            // Keep renewing while the fork server, or this process if that is gone too, kills the orphans. Their exit
            // cannot be confirmed, so the lock is not released.
            tokio::time::sleep(ORPHAN_CLEANUP_TIME).await;
            lease.stop().await;
            return (outcome, LockRelease::RunsOut(None));
        }
        if let Some((job, cleanup)) = &cleanup {
            // After an error the cleanup stays owed, and a daemon runs it.
            cleanup::settle(self.store, job, cleanup, failure.as_ref()).await.ok();
        }
        (outcome, self.release(&lease.stop().await).await)
    }

    /// Closes this process's copies of the streams on return, because their readers wait for end of file.
    async fn spawn(&self, lease: &Lease, CommandSpec { what, streams }: CommandSpec) -> Result<Child, SpawnError> {
        let deadline = lease.watch().borrow().deadline();
        let request = limit_to_lease(self.spawn_request(what, lease.token()), deadline, self.on_lease_lost);
        self.spawner.spawn_with_streams(&request, Some(&streams), deadline.kill_at.reached()).await
    }

    async fn monitor(
        &self,
        lease: &Lease,
        tree: &mut LeasedTree,
        pid: i32,
        signals: &mut mpsc::Receiver<i32>,
        on_event: &mut impl FnMut(CommandEvent),
    ) -> CommandOutcome {
        let mut record_pid = std::pin::pin!(self.store.note_process(lease.token(), pid));
        let timeout_at = self.timeout.map(|timeout| BootInstant::now() + timeout);
        // The first cause of a stop determines the outcome.
        let (mut stop_outcome, mut pid_recorded) = (None, false);
        loop {
            tokio::select! {
                biased;
                event = tree.next() => match event {
                    TreeEvent::Child(ChildEvent::Ended(ended)) if tree.exited_before_stop() => {
                        return CommandOutcome::Ended(ended.exit);
                    }
                    TreeEvent::Child(ChildEvent::Ended(ended)) => {
                        // The shim may have enforced the deadline before this task noticed it.
                        if ended.by_itself == Some(ShimStopCause::Deadline) && stop_outcome.is_none() {
                            stop_outcome = Some(CommandOutcome::Stopped);
                            on_event(CommandEvent::LeaseOver(StopCause::LeaseNotRenewed.reason()));
                        }
                        return stop_outcome.unwrap_or(CommandOutcome::Ended(ended.exit));
                    }
                    TreeEvent::Child(ChildEvent::Vanished) => return CommandOutcome::Vanished,
                    TreeEvent::Child(ChildEvent::LeftBehind(list)) => on_event(CommandEvent::LeftBehind(list)),
                    TreeEvent::Child(ChildEvent::Unkillable(list)) => on_event(CommandEvent::Unkillable(list)),
                    TreeEvent::LeaseEnded(cause) => {
                        stop_outcome.get_or_insert(CommandOutcome::Stopped);
                        on_event(CommandEvent::LeaseOver(cause.reason()));
                    }
                },
                () = sleep_until(timeout_at), if stop_outcome.is_none() => {
                    tree.terminate(StopReason::Timeout);
                    stop_outcome = Some(CommandOutcome::TimedOut);
                    self.timeout.map(CommandEvent::TimedOut).into_iter().for_each(&mut *on_event);
                }
                Some(signal) = signals.recv() => tree.signal(signal),
                // The PID is only shown to operators, so an error is ignored.
                _ = &mut record_pid, if !pid_recorded => pid_recorded = true,
            }
        }
    }

    fn spawn_request(&self, program: CommandProgram, token: FencingToken) -> SpawnRequest {
        let variables = lock_variables(&self.resource, token);
        match program {
            CommandProgram::Called { mut called, directory, umask } => {
                variables.iter().for_each(|(name, value)| called.set_variable(name, value));
                SpawnRequest {
                    program: Program::AsCalled(Box::new(called)),
                    base_env: Vec::new(),
                    env: Vec::new(),
                    directory: Some(directory),
                    setup: ProcessSetup { umask, ..ProcessSetup::default() },
                    deadline: BootInstant::NEVER,
                    kill_grace: self.timing.kill_grace(),
                    start_within: START_TIMEOUT,
                    options: RunOptions::default(),
                }
            }
            CommandProgram::Job(mut request) => {
                request.env.extend(variables.map(|(name, value)| (name.to_owned(), value)));
                *request
            }
        }
    }

    async fn release(&self, lease: &StoppedLease) -> LockRelease {
        let give_up_at = BootInstant::now() + RELEASE_TIMEOUT;
        loop {
            match self.store.release_hold(&lease.resource, &lease.owner, Some(lease.token)).await {
                Ok(Released::Released) => return LockRelease::Free,
                Ok(Released::NotFound | Released::Forbidden(_)) => return LockRelease::Lost,
                Err(error) if give_up_at.has_passed() || !error.is_transient() => {
                    return LockRelease::RunsOut(Some(error));
                }
                Err(_) => tokio::time::sleep(RELEASE_RETRY_DELAY).await,
            }
        }
    }
}
