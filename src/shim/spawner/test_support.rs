//! Scripted stand-ins for shims and their jobs, for the simulator. They keep a shim's promises about deadlines
//! and `on_stop`.

use std::sync::Arc;
use std::time::Duration;
use std::{fmt, fs};

use parking_lot::Mutex;
use rustix::process::Pid;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};
use tokio_util::sync::CancellationToken;

use super::child::ShimHandle;
use super::monitor::ForkServerMonitor;
use super::{Child, ChildEvent, ChildSnapshot, SpawnError, Spawner};
use crate::clock::BootInstant;
use crate::shim::wire::Control;
use crate::shim::{
    Descriptors, Ended, Exit, OnStopFailure, Remarks, ScriptFailure, ShimStopCause, SpawnRequest, StopReason,
    Survivors, current_user,
};

/// The time that a process takes to exit after TERM.
const STOP_TIME: Duration = Duration::from_millis(300);

static CURRENT: Mutex<Option<Arc<Machine>>> = Mutex::new(None);

/// What a process does if nothing stops it.
pub(crate) struct Script {
    pub duration: Duration,
    pub exit_code: i32,
    pub ignores_term: bool,
    /// The background processes that are killed when it ends by itself. That takes no time.
    pub leftovers: Option<Survivors>,
    /// Whether the exit code is a failure, and that of a command in the middle of a `shell` script.
    pub fails_midway: bool,
    pub on_exit: OnExit,
}

/// Also gets whether the process was told to stop.
pub(crate) type OnExit = Box<dyn FnOnce(Exit, bool) + Send + Sync>;

/// What starts a process. A shim starts only the `on_stop` of its own run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Caller {
    Daemon,
    Shim,
}

struct Outcome {
    ended: Ended,
    had_term: bool,
    /// Why the process was stopped, if it was.
    reason: Option<StopReason>,
    /// The latest deadline of its lease.
    deadline: BootInstant,
}

type Controls = mpsc::UnboundedReceiver<Control>;
type Author = Box<dyn Fn(&SpawnRequest, Caller) -> Script + Send + Sync>;

/// The processes of one daemon on a simulated host, across its upgrades.
pub(crate) struct Machine {
    author: Author,
    /// The index of a process is its ID minus one.
    processes: Mutex<Vec<Process>>,
    tasks: Mutex<JoinSet<()>>,
    stopped: Mutex<Vec<(String, bool)>>,
    /// Cancelling it separates the shims from their daemon, so they stop their jobs. A power loss implies it.
    pub daemon: CancellationToken,
    /// Cancelling it ends all processes at once, without a report to the daemon.
    pub power: CancellationToken,
}

#[derive(Clone, Debug)]
pub(super) struct Process {
    controls: mpsc::UnboundedSender<Control>,
    end: watch::Receiver<Option<(ChildEvent, Remarks)>>,
    leftovers: Option<Survivors>,
    daemon: CancellationToken,
}

impl fmt::Debug for Machine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Machine").finish_non_exhaustive()
    }
}

impl Machine {
    pub(crate) fn new(author: Author) -> Arc<Self> {
        let (processes, tasks, stopped) = Default::default();
        let power = CancellationToken::new();
        Arc::new(Self { author, processes, tasks, stopped, daemon: power.child_token(), power })
    }

    /// Makes the spawners that this process creates from now on use this machine.
    pub(crate) fn make_current(self: &Arc<Self>) {
        *CURRENT.lock() = Some(self.clone());
    }

    pub(crate) fn current() -> Option<Arc<Self>> {
        CURRENT.lock().clone()
    }

    pub(crate) fn spawner(self: Arc<Self>) -> Spawner {
        let (server, pool, shims) = (ForkServerMonitor::idle(), Default::default(), Default::default());
        Spawner {
            server,
            pool,
            shims,
            accounts: super::RecentAccounts::new(current_user()),
            record: Arc::default(),
            reaper_state: None,
            machine: Some(self),
        }
    }

    /// Whether no shim is left.
    pub(crate) fn is_idle(&self) -> bool {
        self.processes.lock().iter().all(|process| process.end.borrow().is_some())
    }

    /// Returns the runs that have ended without their daemon since the last call, and whether each is cleaned up.
    pub(crate) fn take_stopped(&self) -> Vec<(String, bool)> {
        std::mem::take(&mut self.stopped.lock())
    }

    pub(super) fn spawn(self: &Arc<Self>, request: &SpawnRequest) -> Result<Child, SpawnError> {
        if self.daemon.is_cancelled() {
            return Err(SpawnError::Vanished);
        } else if request.deadline.has_passed() {
            return Err(SpawnError::TooLate);
        }
        let ((controls, received), (report, end)) = (mpsc::unbounded_channel(), watch::channel(None));
        let (script, request, this) = ((self.author)(request, Caller::Daemon), request.clone(), self.clone());
        let leftovers = script.leftovers.clone();
        self.tasks.lock().spawn(async move {
            let ended = this.shim(script, &request, received).await;
            let vanished = (ChildEvent::Vanished, Remarks::default());
            report.send_replace(Some(ended.map_or(vanished, |(ended, remarks)| (ChildEvent::Ended(ended), remarks))));
        });
        self.processes.lock().push(Process { controls, end, leftovers, daemon: self.daemon.clone() });
        let pid = self.processes.lock().len();
        Ok(self.child(pid.try_into().unwrap()))
    }

    /// Runs a process and, if it was stopped, its `on_stop`. Returns `None` after a power loss.
    async fn shim(&self, script: Script, request: &SpawnRequest, controls: Controls) -> Option<(Ended, Remarks)> {
        let fails_midway = script.fails_midway;
        let Outcome { ended, reason, deadline, .. } = self.execute(script, request, controls, &self.daemon).await?;
        let script_failure = match ended.exit {
            Exit::Code(code) if fails_midway && reason.is_none() => {
                Some(ScriptFailure { line: 1, code: code.try_into().unwrap() })
            }
            _ => None,
        };
        let (reason, mut on_stop_failure) = (reason.map(StopReason::name), None);
        if let Some(reason) = reason
            && let Some(on_stop) = request.on_stop(&reason, None, deadline.min(BootInstant::now()))
        {
            // Neither the daemon nor its death affects `on_stop`.
            let (script, controls) = ((self.author)(&on_stop, Caller::Shim), mpsc::unbounded_channel().1);
            let outcome = self.execute(script, &on_stop, controls, &CancellationToken::new()).await?;
            on_stop_failure = outcome.ended.failure(on_stop.start_within).map(|error| OnStopFailure { reason, error });
        }
        let run = request.variable("CRONLATCH_FENCING_TOKEN").and(request.variable("CRONLATCH_RUN_ID"));
        if let Some(run) = run.filter(|_| self.daemon.is_cancelled()) {
            let is_cleaned_up = request.options.on_stop.is_some() && on_stop_failure.is_none();
            self.stopped.lock().push((run.to_owned(), is_cleaned_up));
        }
        Some((ended, Remarks { on_stop_failure, script_failure, ..Remarks::default() }))
    }

    async fn execute(
        &self,
        script: Script,
        request: &SpawnRequest,
        controls: Controls,
        daemon: &CancellationToken,
    ) -> Option<Outcome> {
        let outcome = self.power.run_until_cancelled(supervise(&script, request, controls, daemon)).await;
        let (exit, had_term) = outcome.as_ref().map_or((Exit::Signal(9), false), |it| (it.ended.exit, it.had_term));
        (script.on_exit)(exit, had_term);
        outcome
    }

    pub(super) fn child(&self, pid: i32) -> Child {
        let stand_in = Some(self.processes.lock()[usize::try_from(pid - 1).unwrap()].clone());
        let shim = ShimHandle { channel: None, server: None, pool: Default::default(), stand_in };
        Child::new(shim, Pid::from_raw(pid).unwrap(), None, None)
    }
}

impl Process {
    pub(super) fn send(&self, control: Control) {
        self.controls.send(control).ok();
    }

    pub(super) fn left_behind(&self, end: &ChildEvent) -> Option<Survivors> {
        let has_exited = matches!(end, ChildEvent::Ended(Ended { exit: Exit::Code(_), .. }));
        self.leftovers.clone().filter(|_| has_exited)
    }

    pub(super) async fn end(&mut self) -> (ChildEvent, Remarks) {
        let end = self.daemon.run_until_cancelled(self.end.wait_for(Option::is_some)).await;
        end.and_then(|end| end.ok()?.clone()).unwrap_or((ChildEvent::Vanished, Remarks::default()))
    }
}

pub(super) fn snapshot(pid: i32, to: &mut Descriptors) -> ChildSnapshot {
    ChildSnapshot {
        pid,
        shim: pid,
        channel: to.keep(fs::File::open("/dev/null").unwrap()),
        left_behind: None,
        on_stop_memfd: None,
    }
}

async fn supervise(
    script: &Script,
    request: &SpawnRequest,
    mut controls: Controls,
    daemon: &CancellationToken,
) -> Outcome {
    let (mut exit_at, mut exit) = (Instant::now() + script.duration, Exit::Code(script.exit_code));
    let (mut kill_at, mut has_term, mut by_itself) = (request.deadline, false, None);
    let (mut deadline, mut reason) = (request.deadline, None);
    let until = |at: BootInstant| sleep(at.remaining().min(script.duration + STOP_TIME));
    loop {
        let had_term = has_term;
        tokio::select! {
            biased;
            () = until(kill_at) => {
                exit = Exit::Signal(9);
                break;
            }
            () = sleep_until(exit_at) => break,
            () = daemon.cancelled(), if !has_term => {
                (has_term, by_itself) = (true, Some(ShimStopCause::DaemonGone));
                kill_at = kill_at.min(BootInstant::now() + request.kill_grace);
                reason.get_or_insert(StopReason::DaemonLost);
            }
            Some(control) = controls.recv(), if !daemon.is_cancelled() => match control {
                _ if daemon.is_cancelled() => {}
                Control::Deadline(at) => {
                    deadline = deadline.max(at);
                    kill_at = if has_term { kill_at } else { deadline };
                }
                Control::Terminate(at) => (kill_at, has_term) = (kill_at.min(at), true),
                Control::Kill => kill_at = BootInstant::now(),
                Control::Reason(given) => _ = reason.get_or_insert(given),
                Control::Signal(_) => {}
            },
            () = until(kill_at - request.kill_grace), if !has_term => {
                (has_term, by_itself) = (true, Some(ShimStopCause::Deadline));
                reason.get_or_insert(StopReason::LeaseLost);
            }
        }
        if has_term && !had_term && !script.ignores_term && Instant::now() + STOP_TIME < exit_at {
            (exit_at, exit) = (Instant::now() + STOP_TIME, Exit::Signal(15));
        }
    }
    let reason = reason.or((has_term || matches!(exit, Exit::Signal(_))).then_some(StopReason::Cancelled));
    let ended = Ended { exit, by_itself, cpu: Duration::ZERO, memory_peak_kib: 0 };
    Outcome { ended, had_term: has_term, reason, deadline }
}
