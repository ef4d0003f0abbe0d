use std::time::Duration;

use chrono::{DateTime, Utc};
use tokio::sync::watch;

use super::assignment::Assignment;
use super::caught::{caught, panic_on_purpose};
use super::ending::{StopCause, codes, judge};
use super::handover::Phase;
use super::outputs::OnShow;
use super::pump::Pump;
use super::stops::StopTicket;
use super::supervise::{Runner, Stop};
use super::tethered::{Tethered, TreeEvent, reached};
use crate::clock::BootInstant;
use crate::events::{self, RunLabel};
use crate::lease::LeaseState;
use crate::shim::{Child, ChildEvent, Ended, OwnStop};
use crate::store::{Ending, RunKey};

/// A job that runs longer than this is marked as running; a shorter one is written once, at its end.
const MARK_AFTER: Duration = Duration::from_secs(1);

/// The process of a run, and what reads its output.
#[derive(Debug)]
pub(super) struct Process {
    pub(super) child: Child,
    pub(super) pump: Option<Pump>,
    /// By the database's clock.
    pub(super) started_at: DateTime<Utc>,
    pub(super) started: BootInstant,
    /// Whether its row says that it runs.
    pub(super) is_marked: bool,
}

/// What became of a run's process.
pub(super) enum RanOut {
    /// Nothing of it is left.
    Ended(Box<Ending>),
    /// Its shim is gone: nobody will ever say what became of it.
    Vanished,
    /// It goes on, but not in this program: its output rests.
    Resting(Box<Process>),
}

/// What ends the watch over it.
enum Watched {
    Ended(Ended),
    Vanished,
    Resting,
}

/// A run whose process is there.
pub(super) struct Running<'a> {
    runner: &'a Runner,
    assignment: &'a Assignment,
    key: &'a RunKey,
    tree: Tethered,
    pump: Option<Pump>,
    started_at: DateTime<Utc>,
    started: BootInstant,
    is_marked: bool,
    /// Why it was told to end.
    stopping: Option<StopCause>,
    /// Through which it is asked to stop.
    ticket: &'a mut StopTicket,
    /// Dropped with it.
    _on_show: Option<OnShow>,
}

impl<'a> Running<'a> {
    pub(super) fn new(
        runner: &'a Runner,
        assignment: &'a Assignment,
        key: &'a RunKey,
        process: Process,
        lease: watch::Receiver<LeaseState>,
        ticket: &'a mut StopTicket,
    ) -> Self {
        let Process { child, pump, started_at, started, is_marked } = process;
        let tree = Tethered::new(child, lease, assignment.job.timing, assignment.job.on_lease_lost);
        let on_show = pump.as_ref().map(|pump| runner.outputs.show(assignment.run, pump.tail()));
        Self {
            runner,
            assignment,
            key,
            tree,
            pump,
            started_at,
            started,
            is_marked,
            stopping: None,
            ticket,
            _on_show: on_show,
        }
    }

    /// Waits until no process of its tree is left, and stops it when it has to be stopped; or until it is to be let go
    /// of, unless it is being stopped.
    pub(super) async fn run_out(mut self) -> RanOut {
        self.catch_up_with_stops();
        let watched = match caught(self.watch()).await {
            Ok(watched) => watched,
            Err(message) => self.end_after_panic(message).await,
        };
        let ended_at = self.runner.clock.now();
        let ended = match watched {
            Watched::Resting => return RanOut::Resting(Box::new(self.let_go())),
            Watched::Ended(ended) => Some(ended),
            Watched::Vanished => None,
        };
        let output_tail = match self.pump.take() {
            Some(pump) => pump.finish().await,
            None => None,
        };
        match ended {
            Some(ended) => RanOut::Ended(Box::new(self.ending(&ended, ended_at, output_tail))),
            None => RanOut::Vanished,
        }
    }

    fn let_go(self) -> Process {
        let Self { tree, pump, started_at, started, is_marked, .. } = self;
        Process { child: tree.untie(), pump, started_at, started, is_marked }
    }

    fn ending(&mut self, ended: &Ended, finished_at: DateTime<Utc>, output_tail: Option<String>) -> Ending {
        if self.tree.exited_before_stop() {
            self.stopping = None;
        } else if ended.by_itself == Some(OwnStop::Deadline) {
            self.stopping.get_or_insert(StopCause::LeaseEnding);
        }
        let (state, reason) = judge(ended.exit, self.stopping.as_ref(), &self.assignment.job.success_codes);
        let (exit_code, signal) = codes(ended.exit);
        let started_at = Some(self.started_at);
        let (cpu, memory_peak_kib) = (Some(ended.cpu), Some(ended.memory_peak_kib));
        Ending { state, exit_code, signal, reason, started_at, finished_at, output_tail, cpu, memory_peak_kib }
    }

    /// What was asked while the process was being started, which is killed by then.
    fn catch_up_with_stops(&mut self) {
        let asked = *self.runner.stop.borrow();
        if asked >= Stop::Terminate {
            self.drained(asked);
        } else if let Some(asked) = self.ticket.asked_before() {
            self.stop(StopCause::Asked(asked));
        } else if self.tree.is_overdue() {
            self.stop(StopCause::LeaseEnding);
        }
    }

    /// Nobody watches over the tree as its job wants it any more, so it is killed; its lock is free once it is gone.
    async fn end_after_panic(&mut self, message: String) -> Watched {
        self.stopping.get_or_insert(StopCause::Panicked(message));
        self.tree.kill();
        loop {
            match self.tree.next().await {
                TreeEvent::Child(ChildEvent::Ended(ended)) => return Watched::Ended(ended),
                TreeEvent::Child(ChildEvent::Vanished) => return Watched::Vanished,
                TreeEvent::Child(ChildEvent::Unkillable(survivors)) => {
                    events::run_unkillable(self.label(), &survivors.names, survivors.count);
                }
                TreeEvent::Child(ChildEvent::LeftBehind(_)) | TreeEvent::LeaseOver(_) => {}
            }
        }
    }

    /// Everything that can happen while the tree lives.
    async fn watch(&mut self) -> Watched {
        let mut stop = self.runner.stop.clone();
        let mut phase = self.runner.handover.watch();
        let (mut calm, mut resting) = (None, None);
        let timeout_at = self.assignment.job.timeout.map(|timeout| self.started + timeout);
        let mut mark = std::pin::pin!(mark_as_running(self.runner, self.key, self.started_at));
        let mut killed = false;
        loop {
            let told = self.stopping.is_some();
            calm = if told { None } else { calm.or_else(|| Some(self.runner.handover.calm())) };
            tokio::select! {
                biased;
                event = self.tree.next() => match event {
                    TreeEvent::Child(ChildEvent::Ended(ended)) => return Watched::Ended(ended),
                    TreeEvent::Child(ChildEvent::Vanished) => return Watched::Vanished,
                    TreeEvent::Child(ChildEvent::LeftBehind(survivors)) if told || self.tree.is_lease_ending() => {
                        events::run_left_behind_at_stop(self.label(), &survivors.names, survivors.count);
                    }
                    TreeEvent::Child(ChildEvent::LeftBehind(survivors)) => {
                        events::run_left_behind(self.label(), &survivors.names, survivors.count);
                    }
                    TreeEvent::Child(ChildEvent::Unkillable(survivors)) => {
                        events::run_unkillable(self.label(), &survivors.names, survivors.count);
                    }
                    TreeEvent::LeaseOver(cause) => drop(self.stopping.get_or_insert(cause)),
                },
                () = reached(timeout_at), if !told => self.stop(StopCause::Timeout),
                asked = self.ticket.asked(), if !told => self.stop(StopCause::Asked(asked)),
                asked = wait_for_stop(&mut stop, told), if !killed => {
                    killed = asked == Stop::Kill;
                    self.drained(asked);
                }
                step = rest(&mut phase, self.pump.as_mut(), told, resting.is_some()) => match step {
                    Step::Rests => resting = Some(self.runner.handover.rest()),
                    Step::GoesOn => resting = None,
                    Step::LetGo => return Watched::Resting,
                },
                () = &mut mark, if !self.is_marked => {
                    self.is_marked = true;
                    panic_on_purpose("while it runs");
                }
            }
        }
    }

    /// The first cause stands.
    fn stop(&mut self, cause: StopCause) {
        if self.stopping.is_none() {
            self.tree.terminate();
            self.stopping = Some(cause);
        }
    }

    /// The daemon doesn't let jobs go on any more, or not for another moment.
    fn drained(&mut self, asked: Stop) {
        if asked == Stop::Kill {
            self.tree.kill();
            self.stopping.get_or_insert(StopCause::Drained);
        } else {
            self.stop(StopCause::Drained);
        }
    }

    fn label(&self) -> RunLabel<'_> {
        self.assignment.label(Some(self.key.token))
    }
}

/// Waits until the daemon tells its runs to stop, or, once one is told, to be killed.
async fn wait_for_stop(stop: &mut watch::Receiver<Stop>, told: bool) -> Stop {
    let least = if told { Stop::Kill } else { Stop::Terminate };
    let asked = stop.wait_for(|stop| *stop >= least).await.map(|stop| *stop);
    match asked {
        Ok(asked) => asked,
        // The daemon's end of the channel is gone, and with it whoever waits for this run.
        Err(_) => Stop::Kill,
    }
}

/// What a run does while the daemon comes to rest.
enum Step {
    /// Its output is not read any more.
    Rests,
    /// It is again.
    GoesOn,
    /// Whoever watches over it has to let go of it.
    LetGo,
}

/// Waits for the next step of a run towards its rest, or back.
async fn rest(phase: &mut watch::Receiver<Phase>, mut pump: Option<&mut Pump>, is_stopped: bool, rests: bool) -> Step {
    loop {
        let now = *phase.borrow_and_update();
        let is_to_rest = now >= Phase::Rest && !is_stopped;
        match now {
            Phase::LetGo if rests && is_to_rest => return Step::LetGo,
            _ if rests && !is_to_rest => return Step::GoesOn,
            _ => {}
        }
        let pumped = async {
            match &mut pump {
                _ if rests => std::future::pending().await,
                Some(pump) => pump.rested(is_to_rest).await,
                None if is_to_rest => {}
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            () = pumped => return Step::Rests,
            // The daemon's end of the channel is there as long as the run.
            Ok(()) = phase.changed() => {}
        }
    }
}

/// Marks a run as running once it has been for a while. An error is no matter: the end is written
/// with everything that this would write.
async fn mark_as_running(runner: &Runner, key: &RunKey, started_at: DateTime<Utc>) {
    tokio::time::sleep(MARK_AFTER).await;
    if let Err(error) = runner.store.start(key, started_at).await {
        tracing::debug!(run = %key.run, "Cannot mark the run as running: {error}");
    }
}
