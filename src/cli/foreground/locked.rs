//! Acquires a lock, runs a command while renewing it, and releases it.

use std::ffi::OsString;
use std::io;
use std::time::Duration;

use nix::sys::signal::Signal;
use tokio::sync::mpsc;

use super::acquire::{AcquireOutcome, LockRequest};
use super::signals::{ReceivedSignal, SuspendLimit, forward_signals};
use super::{Caller, Termination, job_streams, kills_work};
use crate::cli::{Failure, print_notice, timestamp};
use crate::clock::human;
use crate::job::{Job, OnLeaseLost};
use crate::lease::LeaseRenewer;
use crate::lock::{Resource, split_slot};
use crate::operator::history::run_by_id;
use crate::operator::restored;
use crate::operator::run_details::describe_command;
use crate::run::{CommandEvent, CommandOutcome, CommandProgram, CommandSpec, LockRelease, LockedCommand, RunIdentity};
use crate::shim::{CallersStreams, Executable, Exit, SpawnRequest, Spawner, Survivors};
use crate::store::activity::NewEntry;
use crate::store::{Grant, Holder, Store};

/// How long to wait for the signal reader thread to deliver a signal that has already arrived.
const SIGNAL_DELAY: Duration = Duration::from_secs(1);

/// A command and the lock to run it under.
pub(in crate::cli) struct ForegroundCommand<'a> {
    pub(in crate::cli) payload: Payload<'a>,
    pub(in crate::cli) lock: LockRequest,
    /// What to add to the activity log once the lock is granted.
    pub(in crate::cli) entry: Option<NewEntry>,
    /// Suppresses the error message if the lock is already held.
    pub(in crate::cli) is_quiet: bool,
    pub(in crate::cli) on_lease_lost: OnLeaseLost,
    pub(in crate::cli) timeout: Option<Duration>,
    pub(in crate::cli) caller: Caller,
}

pub(in crate::cli) enum Payload<'a> {
    /// A command line that runs in the caller's session, directory and environment.
    CommandLine { argv: &'a [OsString], linger: Option<Duration> },
    /// A job that runs as under the daemon, but with the caller's streams.
    Job(Box<SpawnRequest>, &'a Job, RunIdentity<'a>),
}

impl Payload<'_> {
    fn has_terminal(&self) -> bool {
        matches!(self, Self::CommandLine { .. }) && Caller::terminal_group().is_some()
    }

    /// A job gets its own session, as under the daemon.
    fn spawner(&self, executable: Executable) -> io::Result<Spawner> {
        match self {
            Self::CommandLine { .. } => Spawner::start_in_session(executable),
            Self::Job(..) => Spawner::start_as_reaper(executable),
        }
    }

    fn command(&self, caller: &Caller) -> io::Result<CommandSpec> {
        Ok(match self {
            Self::CommandLine { argv, linger } => {
                CommandSpec { what: caller.inherit(argv, *linger), streams: CallersStreams::own()? }
            }
            Self::Job(request, ..) => {
                CommandSpec { what: CommandProgram::Job(request.clone()), streams: job_streams(request)? }
            }
        })
    }
}

impl ForegroundCommand<'_> {
    pub(in crate::cli) async fn run(&self, executable: Executable) -> Result<Termination, Failure> {
        let LockRequest { store, resource, timing, .. } = &self.lock;
        let within = (timing.ttl().get() - timing.slack() - timing.stop_time()).saturating_sub(timing.heartbeat());
        let mut signals = self.caller.signals(Some(SuspendLimit { within, store: store.clone() }))?;
        match self.lock.acquire(&mut signals).await {
            AcquireOutcome::Granted(slot, grant) => {
                // The lease has begun, so its renewal must not wait for the entry.
                tokio::join!(self.supervise(executable, &slot, &grant, &mut signals), self.record()).0
            }
            AcquireOutcome::Interrupted(number) => Ok(Termination::from_signal(number)),
            AcquireOutcome::Failed(error) => Err(error.into()),
            _ if self.is_quiet => Err(Failure::lock_held("")),
            AcquireOutcome::HeldByEnclosing => Err(Failure::lock_held(describe_self_wait(&self.lock))),
            AcquireOutcome::Reserved => Err(Failure::lock_held(format!(
                "lock {resource} is reserved for earlier waiters; `cronlatch locks` shows the queue"
            ))),
            AcquireOutcome::Held(holder) => Err(Failure::lock_held(describe_holder(store, resource, &holder).await)),
            AcquireOutcome::ClockStepped => Err(Failure::lock_held(format!(
                "cannot acquire lock {resource}: the database clock jumped, so lock expiry times are unreliable; try \
                 again in {}",
                human(timing.ttl().get())
            ))),
        }
    }

    async fn record(&self) {
        if let Some(entry) = &self.entry
            && let Err(error) = self.lock.store.record_activity(entry).await
        {
            print_notice(&format!("warning: this run may be missing from `cronlatch activity`: {error}"));
        }
    }

    async fn supervise(
        &self,
        executable: Executable,
        resource: &Resource,
        grant: &Grant,
        signals: &mut mpsc::Receiver<ReceivedSignal>,
    ) -> Result<Termination, Failure> {
        let LockRequest { store, owner, timing, command: name, .. } = &self.lock;
        let renewer = LeaseRenewer::start(store.clone());
        let handle = renewer.handle();
        let prepared =
            self.payload.spawner(executable).and_then(|spawner| Ok((spawner, self.payload.command(&self.caller)?)));
        let (spawner, command) = match prepared {
            Ok(prepared) => prepared,
            Err(error) => {
                store.release_hold(resource, owner, Some(grant.token)).await.ok();
                return Err(Failure::bug(format!("cannot start a process: {error}")));
            }
        };
        let locked = LockedCommand {
            store,
            renewer: &handle,
            spawner: &spawner,
            resource: resource.clone(),
            owner: owner.clone(),
            timing: *timing,
            on_lease_lost: self.on_lease_lost,
            timeout: self.timeout,
        };
        let has_terminal = self.payload.has_terminal();
        let mut stop_signal = None;
        let (sender, mut forwarded) = mpsc::channel(64);
        let job = match self.payload {
            Payload::Job(_, job, identity) => Some((job, identity)),
            Payload::CommandLine { .. } => None,
        };
        let definition = job.as_ref().map(|(job, _)| *job);
        let mut has_killed_work = false;
        let on_event = |event| {
            has_killed_work |= kills_work(&event, definition);
            print_notice(&describe_event(resource, name, &event));
        };
        let job = job.filter(|(job, _)| job.has_on_stop());
        let (end, after) = tokio::select! {
            result = locked.run(grant, command, job, &mut forwarded, on_event) => result,
            never = forward_signals(signals, &sender, has_terminal, &mut stop_signal) => match never {},
        };
        self.report_release(resource, &after);
        if has_terminal
            && stop_signal.is_none()
            && matches!(end, CommandOutcome::Ended(Exit::Signal(n)) if n == Signal::SIGINT as i32)
        {
            // Ctrl-C reaches both processes, but on a busy machine the command's exit can be seen first.
            stop_signal =
                tokio::time::timeout(SIGNAL_DELAY, signals.recv()).await.ok().flatten().map(|signal| signal.number);
        }
        Ok(Termination::new(end, stop_signal).unless_work_was_killed(has_killed_work))
    }

    fn report_release(&self, resource: &Resource, after: &LockRelease) {
        let message = match after {
            LockRelease::Free => return,
            LockRelease::Lost => format!("lock {resource} was lost before the command ended"),
            LockRelease::RunsOut(cause) => {
                let cause = cause.as_ref().map_or_default(|error| format!(": {error}"));
                let within = human(self.lock.timing.ttl().get());
                format!("cannot release lock {resource}{cause}; it expires within {within}")
            }
        };
        print_notice(&message);
    }
}

fn describe_self_wait(LockRequest { resource, nesting, .. }: &LockRequest) -> String {
    let place = nesting.run.as_ref().map_or_default(|it| format!(" (in job {}, run {})", it.job, it.run));
    format!(
        "lock {resource} is already held by this command's own run or by an enclosing `cronlatch lock`{place}, so the \
         command would wait for itself\n  run the command without taking the lock again, or use another lock; \
         a process that has left its run, as through `at`, must unset CRONLATCH_LOCK"
    )
}

/// Describes the holder of a lock. Details that need another query are omitted if that query fails.
async fn describe_holder(store: &Store, resource: &Resource, holder: &Holder) -> String {
    if let Some(reason) = restore_in_progress(store, holder).await {
        return format!("cannot acquire lock {resource}: {reason}");
    }
    let by = match holder.run {
        Some(run) => run_by_id(store, run).await.ok().flatten().map(|row| format!("job {}, run {run}", row.job)),
        None => {
            store.holdings().await.ok().and_then(|mut all| all.remove(&holder.token)).as_ref().map(describe_command)
        }
    };
    let host = holder.owner.describe();
    let by = by.map_or_default(|by| format!(" ({by})"));
    let subject = match count_holders(store, resource).await {
        ..=1 => format!("lock {} is", holder.resource),
        count => format!("lock {resource} has {count} holders and no free slot; {} is", holder.resource),
    };
    let end = match holder.remaining {
        // An owed cleanup does not expire.
        Duration::ZERO => "`cronlatch locks` has details".to_owned(),
        remaining => format!("expires in {} unless renewed", human(remaining)),
    };
    format!(
        "{subject} held by {host}{by}\n  since {}, {} ago; {end}",
        timestamp::display(holder.acquired_at),
        human(holder.held)
    )
}

async fn count_holders(store: &Store, lock: &Resource) -> usize {
    let rows = store.locks().await.unwrap_or_default();
    rows.iter().filter(|row| row.is_live() && split_slot(row.holder.resource.as_str()).0 == lock.as_str()).count()
}

/// A database that needs or has just had a repair refuses every lock, and reports a placeholder holder with token 0.
async fn restore_in_progress(store: &Store, holder: &Holder) -> Option<String> {
    if holder.token.get() != 0 {
        return None;
    }
    restored::refusal(&store.counter().await.ok()?)
}

/// Describes an event that occurs while the command runs or stops.
pub(in crate::cli) fn describe_event(resource: &Resource, command: &str, event: &CommandEvent) -> String {
    let list = |survivors: &Survivors| format!("{} ({} in total)", survivors.names.join(", "), survivors.count);
    match event {
        CommandEvent::LeaseOver(reason) => format!("lost lock {resource} ({reason}); terminating {command}"),
        CommandEvent::TimedOut(timeout) => {
            format!("{command} exceeded its `timeout` of {}; terminating it", human(*timeout))
        }
        CommandEvent::LeftBehind(survivors) => {
            format!("terminating the processes that {command} left running: {}", list(survivors))
        }
        CommandEvent::ScriptFailed(failure) => format!("a command in the script failed: {failure}"),
        CommandEvent::Unkillable(survivors) => {
            format!("holding lock {resource} until the processes that survived SIGKILL exit: {}", list(survivors))
        }
    }
}
