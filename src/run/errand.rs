use std::path::PathBuf;
use std::time::Duration;

use tokio::sync::mpsc;

use super::ending::StopCause;
use super::environment::START_WITHIN;
use super::tethered::{Tethered, TreeEvent, reached};
use crate::clock::BootInstant;
use crate::job::{OnLeaseLost, ProcessSetup, Umask};
use crate::lease::{Deadline, KeeperHandle, Lease, StoppedLease, Terms};
use crate::lock::{FencingToken, LeaseTiming, Owner, Resource};
use crate::shim::{
    Called, CallersStreams, Child, ChildEvent, Exit, OwnStop, Program, SpawnError, SpawnRequest, Spawner, Survivors,
};
use crate::store::{Grant, Released, SharedStore, StoreError};

/// How long the lock is tried to be freed while its owner waits for that.
const RELEASE_WITHIN: Duration = Duration::from_secs(10);

/// The pause between two tries.
const RELEASE_PAUSE: Duration = Duration::from_millis(200);

/// A command that somebody runs under a lock, and that no schedule knows.
#[derive(Debug)]
pub struct Errand<'a> {
    /// The tables.
    pub store: &'a SharedStore,
    /// The heartbeat.
    pub keeper: &'a KeeperHandle,
    /// What starts processes.
    pub spawner: &'a Spawner,
    /// Its lock.
    pub resource: Resource,
    /// For whom that was granted.
    pub owner: Owner,
    /// For how long, and how much time there is to end.
    pub timing: LeaseTiming,
    /// What becomes of it without its lease.
    pub on_lease_lost: OnLeaseLost,
    /// How long it may take; `None` for as long as it does.
    pub timeout: Option<Duration>,
}

/// What is executed.
#[derive(Debug)]
pub struct Command {
    /// The program.
    pub what: What,
    /// The caller's.
    pub streams: CallersStreams,
}

/// The program of a [`Command`].
#[derive(Debug)]
pub enum What {
    /// As its caller would execute it.
    Called {
        /// The program; `CRONLATCH_LOCK` and `CRONLATCH_FENCING_TOKEN` are added.
        called: Called,
        /// Where.
        directory: PathBuf,
        /// Which permissions its files don't get.
        umask: Umask,
    },
    /// As a daemon would execute a job: `request` but for what is the lease's.
    Job(Box<SpawnRequest>),
}

/// What its caller may want to know meanwhile.
#[derive(Debug)]
pub enum ErrandNews {
    /// It was told to end, since its lock can't be kept; why, in one word of the history.
    LeaseOver(String),
    /// It was told to end, since it took longer than this.
    TimedOut(Duration),
    /// It has ended, and these that it left are told to.
    LeftBehind(Survivors),
    /// It was killed, and these don't die: the lock is kept until they have.
    Unkillable(Survivors),
}

/// What came of it.
#[derive(Debug)]
pub enum ErrandEnd {
    /// It ended by itself.
    Ended(Exit),
    /// It was told to end, since its lock could not be kept.
    Stopped,
    /// It was told to end, since it took too long.
    TimedOut,
    /// Nothing was executed.
    NotStarted(SpawnError),
    /// Its shim is gone without a word: its lock runs out by itself.
    Vanished,
}

/// What became of its lock.
#[derive(Debug)]
pub enum LockAfter {
    /// Somebody else can have it.
    Free,
    /// It was not its own any more.
    Lost,
    /// It could not be freed, and runs out.
    RunsOut(Option<StoreError>),
}

/// How long what a dead shim leaves may take to be found and killed.
const ORPHANS_DIE: Duration = Duration::from_secs(3);

impl Errand<'_> {
    /// Runs a command from its grant to its end, and frees the lock when no process of it is left. Signals go to its
    /// own process.
    ///
    /// # Cancel safety
    /// Dropped, its processes are killed and its lock runs out.
    pub async fn run(
        self,
        grant: &Grant,
        command: Command,
        signals: &mut mpsc::Receiver<i32>,
        mut news: impl FnMut(ErrandNews),
    ) -> (ErrandEnd, LockAfter) {
        let terms = Terms {
            resource: self.resource.clone(),
            owner: self.owner.clone(),
            timing: self.timing,
            on_lost: self.on_lease_lost,
        };
        let lease = self.keeper.hold(grant.token, grant.valid_until, terms).await;
        let end = self.execute(&lease, command, signals, &mut news).await;
        if matches!(end, ErrandEnd::Vanished) {
            // Its fork server, or this process if that is gone as well, kills what is left: not without the lease.
            tokio::time::sleep(ORPHANS_DIE).await;
        }
        let stopped = lease.stop().await;
        // Nobody knows when the last of its processes will be gone.
        let after = match end {
            ErrandEnd::Vanished => LockAfter::RunsOut(None),
            _ => self.release(&stopped).await,
        };
        (end, after)
    }

    async fn execute(
        &self,
        lease: &Lease,
        command: Command,
        signals: &mut mpsc::Receiver<i32>,
        news: &mut impl FnMut(ErrandNews),
    ) -> ErrandEnd {
        let deadline = lease.watch().borrow().deadline();
        let Command { what, streams } = command;
        let request = self.request(what, lease.token(), deadline);
        let child = match self.spawner.spawn_on(&request, Some(&streams), deadline.kill_at.reached()).await {
            Ok(child) => child,
            Err(SpawnError::Vanished) => return ErrandEnd::Vanished,
            Err(error) => return ErrandEnd::NotStarted(error),
        };
        // Whoever reads them waits for the end of file.
        drop(streams);
        self.see_out(lease, child, signals, news).await
    }

    /// From the start of its processes to their end.
    async fn see_out(
        &self,
        lease: &Lease,
        child: Child,
        signals: &mut mpsc::Receiver<i32>,
        news: &mut impl FnMut(ErrandNews),
    ) -> ErrandEnd {
        let mut noted = std::pin::pin!(self.store.note_process(lease.token(), child.pid()));
        let mut tree = Tethered::new(child, lease.watch(), self.timing, self.on_lease_lost);
        let timeout_at = self.timeout.map(|timeout| BootInstant::now() + timeout);
        // The first cause stands.
        let (mut stopping, mut is_noted) = (None, false);
        loop {
            tokio::select! {
                biased;
                event = tree.next() => match event {
                    TreeEvent::Child(ChildEvent::Ended(ended)) if tree.exited_before_stop() => {
                        return ErrandEnd::Ended(ended.exit);
                    }
                    TreeEvent::Child(ChildEvent::Ended(ended)) => {
                        // Its shim, which acts by itself, may have been first.
                        if ended.by_itself == Some(OwnStop::Deadline) && stopping.is_none() {
                            stopping = Some(ErrandEnd::Stopped);
                            news(ErrandNews::LeaseOver(StopCause::LeaseEnding.reason().into_owned()));
                        }
                        return stopping.unwrap_or(ErrandEnd::Ended(ended.exit));
                    }
                    TreeEvent::Child(ChildEvent::Vanished) => return ErrandEnd::Vanished,
                    TreeEvent::Child(ChildEvent::LeftBehind(left)) => news(ErrandNews::LeftBehind(left)),
                    TreeEvent::Child(ChildEvent::Unkillable(left)) => news(ErrandNews::Unkillable(left)),
                    TreeEvent::LeaseOver(cause) => {
                        stopping.get_or_insert(ErrandEnd::Stopped);
                        news(ErrandNews::LeaseOver(StopCause::reason(&cause).into_owned()));
                    }
                },
                () = reached(timeout_at), if stopping.is_none() => {
                    tree.terminate();
                    stopping = Some(ErrandEnd::TimedOut);
                    self.timeout.map(ErrandNews::TimedOut).into_iter().for_each(&mut *news);
                }
                Some(signal) = signals.recv() => tree.signal(signal),
                // An error is no matter: it is for people who look.
                _ = &mut noted, if !is_noted => is_noted = true,
            }
        }
    }

    fn request(&self, what: What, token: FencingToken, deadline: Deadline) -> SpawnRequest {
        let lock =
            [("CRONLATCH_LOCK", self.resource.as_str().to_owned()), ("CRONLATCH_FENCING_TOKEN", token.to_string())];
        let request = match what {
            What::Called { mut called, directory, umask } => {
                lock.iter().for_each(|(name, value)| called.set_variable(name, value));
                SpawnRequest {
                    program: Program::AsCalled(Box::new(called)),
                    base_env: Vec::new(),
                    env: Vec::new(),
                    directory: Some(directory),
                    setup: ProcessSetup { umask, ..ProcessSetup::default() },
                    deadline: BootInstant::NEVER,
                    kill_grace: self.timing.kill_grace(),
                    start_within: START_WITHIN,
                }
            }
            What::Job(mut request) => {
                request.env.extend(lock.map(|(name, value)| (name.to_owned(), value)));
                *request
            }
        };
        let term_at = deadline.term_at;
        let deadline = match self.on_lease_lost {
            OnLeaseLost::Kill => deadline.kill_at,
            OnLeaseLost::Continue => BootInstant::NEVER,
        };
        let start_within = START_WITHIN.min(term_at.remaining());
        SpawnRequest { deadline, start_within, ..request }
    }

    /// Tries to free the lock, as long as its owner can be expected to wait for that.
    async fn release(&self, lease: &StoppedLease) -> LockAfter {
        let give_up = BootInstant::now() + RELEASE_WITHIN;
        loop {
            match self.store.let_go(&lease.resource, &lease.owner, Some(lease.token)).await {
                Ok(Released::Released) => return LockAfter::Free,
                Ok(Released::NotFound | Released::Forbidden(_)) => return LockAfter::Lost,
                Err(error) if give_up.has_passed() || !error.is_transient() => {
                    return LockAfter::RunsOut(Some(error));
                }
                Err(_) => tokio::time::sleep(RELEASE_PAUSE).await,
            }
        }
    }
}
