//! Scripted stand-ins for shims and their jobs, for the simulator. They keep a shim's promises about deadlines.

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
use crate::shim::{Descriptors, Ended, Exit, ShimStopCause, SpawnRequest, current_user};

/// The time that a process takes to exit after TERM.
const STOP_TIME: Duration = Duration::from_millis(300);

static CURRENT: Mutex<Option<Arc<Machine>>> = Mutex::new(None);

/// What a process does if nothing stops it.
pub(crate) struct Script {
    pub duration: Duration,
    pub exit_code: i32,
    pub ignores_term: bool,
    /// Also gets whether the process was told to stop.
    pub on_exit: Box<dyn FnOnce(Exit, bool) + Send + Sync>,
}

type Author = Box<dyn Fn(&SpawnRequest) -> Script + Send + Sync>;

/// One boot of a simulated host.
pub(crate) struct Machine {
    author: Author,
    /// The index of a process is its ID minus one.
    processes: Mutex<Vec<Process>>,
    tasks: Mutex<JoinSet<()>>,
    /// Cancelling it ends all processes at once, without a report to the daemon.
    pub power: CancellationToken,
}

#[derive(Clone, Debug)]
pub(super) struct Process {
    controls: mpsc::UnboundedSender<Control>,
    end: watch::Receiver<Option<ChildEvent>>,
}

impl fmt::Debug for Machine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Machine").finish_non_exhaustive()
    }
}

impl Machine {
    pub(crate) fn new(author: Author) -> Arc<Self> {
        Arc::new(Self { author, processes: Mutex::default(), tasks: Mutex::default(), power: CancellationToken::new() })
    }

    /// Makes the spawners that this process creates from now on use this machine.
    pub(crate) fn make_current(self: &Arc<Self>) {
        *CURRENT.lock() = Some(self.clone());
    }

    pub(crate) fn current() -> Option<Arc<Self>> {
        CURRENT.lock().clone()
    }

    pub(super) fn spawner(self: Arc<Self>) -> Spawner {
        let (server, pool, shims) = (ForkServerMonitor::idle(), Default::default(), Default::default());
        Spawner {
            server,
            pool,
            shims,
            user: current_user(),
            record: Arc::default(),
            reaper_state: None,
            machine: Some(self),
        }
    }

    pub(super) fn spawn(&self, request: &SpawnRequest) -> Result<Child, SpawnError> {
        if self.power.is_cancelled() {
            return Err(SpawnError::Vanished);
        } else if request.deadline.has_passed() {
            return Err(SpawnError::TooLate);
        }
        let ((controls, received), (report, end)) = (mpsc::unbounded_channel(), watch::channel(None));
        let (script, request, power) = ((self.author)(request), request.clone(), self.power.clone());
        self.tasks.lock().spawn(async move {
            let (ended, had_term) = power.run_until_cancelled(supervise(&script, &request, received)).await.unzip();
            (script.on_exit)(ended.map_or(Exit::Signal(9), |ended| ended.exit), had_term == Some(true));
            report.send_replace(Some(ended.map_or(ChildEvent::Vanished, ChildEvent::Ended)));
        });
        self.processes.lock().push(Process { controls, end });
        let pid = self.processes.lock().len();
        Ok(self.child(pid.try_into().unwrap()))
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

    pub(super) async fn end(&mut self) -> ChildEvent {
        let end = self.end.wait_for(Option::is_some).await;
        end.ok().and_then(|end| end.clone()).unwrap_or(ChildEvent::Vanished)
    }
}

pub(super) fn snapshot(pid: i32, to: &mut Descriptors) -> ChildSnapshot {
    ChildSnapshot { pid, shim: pid, channel: to.keep(fs::File::open("/dev/null").unwrap()) }
}

/// Also returns whether the process got TERM.
async fn supervise(
    script: &Script,
    request: &SpawnRequest,
    mut controls: mpsc::UnboundedReceiver<Control>,
) -> (Ended, bool) {
    let (mut exit_at, mut exit) = (Instant::now() + script.duration, Exit::Code(script.exit_code));
    let (mut kill_at, mut has_term, mut by_itself) = (request.deadline, false, None);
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
            Some(control) = controls.recv() => match control {
                Control::Deadline(at) if !has_term => kill_at = kill_at.max(at),
                Control::Terminate(at) => (kill_at, has_term) = (kill_at.min(at), true),
                Control::Kill => kill_at = BootInstant::now(),
                Control::Deadline(_) | Control::Signal(_) | Control::Reason(_) => {}
            },
            () = until(kill_at - request.kill_grace), if !has_term => {
                (has_term, by_itself) = (true, Some(ShimStopCause::Deadline));
            }
        }
        if has_term && !had_term && !script.ignores_term && Instant::now() + STOP_TIME < exit_at {
            (exit_at, exit) = (Instant::now() + STOP_TIME, Exit::Signal(15));
        }
    }
    (Ended { exit, by_itself, cpu: Duration::ZERO, memory_peak_kib: 0 }, has_term)
}
