//! The transitions of the model of `on_stop`.

use stateright::{Model, Property};

use super::database::{Database, HOSTS, RUNS, Statement};
use super::host::{Daemon, Host, Phase, Purpose, Task};
use super::{CleanupMutant, Cleanups, Reach, properties};
use crate::database::{Ownership, TTL};

/// The external work of a run. It continues until the job completes it or an `on_stop` reaches it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Work {
    host: u8,
    /// Whether the shim's `on_stop` failed, or a power loss prevented it.
    has_survived: bool,
    /// Whether it survived out of the other hosts' reach, and another host got the lock while its own had no live daemon.
    pub(super) is_out_of_reach: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct State {
    pub(super) tables: Database,
    hosts: [Host; HOSTS],
    pub(super) work: [Option<Work>; RUNS],
    /// A statement that will arrive a second time.
    duplicate: Option<Statement>,
    runs: u8,
    /// A run that did not start, and keeps its ID for the next claim.
    requeued: Option<u8>,
    /// The hosts are alike, so they come into use in the order of their numbers.
    hosts_used: u8,
    faults_left: u8,
    /// Whether the last step was a restarted daemon's release of a lock that had not expired.
    pub(super) has_released_early: bool,
}

/// What a daemon does with the database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Call {
    Claim,
    ClaimCleanup {
        run: u8,
    },
    Renew,
    WriteRow,
    RecordEnd,
    /// The next attempt, under the same grant.
    Retry,
    /// Releases the lock of a run that has not started, and returns the run to the queue.
    Requeue,
    Release,
    ReleasePredecessor,
}

/// A transition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    Time,
    Call(u8, Call),
    /// The call's statement is executed now, and again later.
    CallTwice(u8, Call),
    DuplicateArrives,
    Start(u8),
    /// The job completes its external work and exits.
    Exit(u8, Daemon),
    /// The shim kills the job's processes and starts `on_stop`.
    Stop(u8, Daemon),
    OnStopSucceeds(u8, Daemon),
    OnStopFails(u8, Daemon),
    DaemonDies(u8),
    /// The daemon and all shims die, but the external work remains. So it does when systemd kills the whole unit.
    PowerLoss(u8),
    CutOff(u8),
    /// The last heartbeat of a dead daemon becomes too old.
    HeartbeatExpires(u8),
    /// A daemon starts or reconnects.
    Return(u8),
    ForceRelease,
    Clear,
}

impl Step {
    fn is_fault(self) -> bool {
        matches!(
            self,
            Self::CallTwice(..)
                | Self::Call(_, Call::Requeue)
                | Self::OnStopFails(..)
                | Self::DaemonDies(_)
                | Self::PowerLoss(_)
                | Self::CutOff(_)
                | Self::ForceRelease
                | Self::Clear
        )
    }
}

const DAEMONS: [Daemon; 2] = [Daemon::Current, Daemon::Predecessor];

impl State {
    fn host(&mut self, host: u8) -> &mut Host {
        &mut self.hosts[usize::from(host)]
    }

    pub(super) fn tasks_in(&self, phase: Phase) -> impl Iterator<Item = Task> {
        self.hosts.iter().flat_map(Host::tasks).filter(move |task| task.phase == phase)
    }

    fn task_in(&mut self, host: u8, daemon: Daemon, phase: Phase) -> Option<&mut Task> {
        self.host(host).task_of(daemon).as_mut().filter(|task| task.phase == phase)
    }

    fn acquire(&mut self, host: u8) -> Option<Ownership> {
        let token = self.grants().map(|grant| grant.token + 1).max().unwrap_or(0);
        self.tables.acquire(Ownership { host, token })
    }

    fn grants(&mut self) -> impl Iterator<Item = &mut Ownership> {
        let tasks = self.hosts.iter_mut().flat_map(|host| host.task.iter_mut().chain(&mut host.orphan));
        let of_tasks = tasks.flat_map(|task| task.grant.iter_mut().chain([&mut task.of_row]));
        let of_rows = self.tables.rows.iter_mut().flatten().map(|row| &mut row.grant);
        of_tasks.chain(of_rows).chain(&mut self.tables.lock.of).chain(self.duplicate.iter_mut().map(Statement::grant))
    }

    /// Closes the gaps between the tokens that are still in use, which keeps their order and makes the model finite.
    fn renumber_tokens(&mut self) {
        let used = self.grants().fold(0_u32, |used, grant| used | 1 << grant.token);
        self.grants().for_each(|grant| grant.token = (used & ((1 << grant.token) - 1)).count_ones() as u8);
    }

    fn next_run(&mut self) -> Option<u8> {
        self.runs += 1;
        (usize::from(self.runs) <= RUNS).then_some(self.runs - 1)
    }

    fn claim(&mut self, rules: &Cleanups, host: u8) -> Option<Task> {
        if self.tables.is_blocked(rules, host) {
            return None;
        }
        for work in self.work.iter_mut().flatten().filter(|work| work.has_survived && work.host != host) {
            work.is_out_of_reach |= rules.reach == Reach::OwnHost && !self.tables.has_live_daemon(work.host);
        }
        let (run, grant) = (self.requeued.take().or_else(|| self.next_run())?, self.acquire(host)?);
        Some(Task::new(Purpose::Run, run, grant, Some(grant)))
    }

    fn claim_cleanup(&mut self, rules: &Cleanups, host: u8, run: u8) -> Option<Task> {
        let row = self.tables.owed(rules, run)?;
        if row.grant.host == host {
            return Some(Task::new(Purpose::OwnCleanup, run, row.grant, self.acquire(host)));
        } else if row.is_for_own_host || self.tables.has_live_daemon(row.grant.host) {
            return None;
        }
        let grant = if rules.has(CleanupMutant::ForeignCleanupWithoutLock) { None } else { Some(self.acquire(host)?) };
        Some(Task::new(Purpose::ForeignCleanup, run, row.grant, grant))
    }

    /// Makes a call. Returns its statement if that may arrive twice; the model of claims covers the others.
    fn call(&mut self, rules: &Cleanups, host: u8, call: Call) -> Option<Option<Statement>> {
        self.hosts_used = self.hosts_used.max(host + 1);
        let (task, statement) = match (call, self.host(host).task) {
            (Call::Claim, None) => (Some(self.claim(rules, host)?), None),
            (Call::ClaimCleanup { run }, None) => (Some(self.claim_cleanup(rules, host, run)?), None),
            (Call::ReleasePredecessor, task) => (task, Some(self.release_predecessor(rules, host)?)),
            (_, task) => self.advance(rules, task?, call)?,
        };
        self.host(host).task = task;
        statement.into_iter().for_each(|statement| self.tables.execute(rules, statement));
        Some(statement)
    }

    /// Returns what becomes of a task after a call, and the statement to execute.
    fn advance(&mut self, rules: &Cleanups, task: Task, call: Call) -> Option<(Option<Task>, Option<Statement>)> {
        let Task { purpose, run, of_row, grant, phase, .. } = task;
        let is_clean = phase == Phase::Clean || phase == Phase::Failed && rules.has(CleanupMutant::DeleteAfterFailure);
        let may_retry =
            phase == Phase::Recorded || phase == Phase::Failed && rules.has(CleanupMutant::RetryAfterFailure);
        match call {
            Call::Renew => self.tables.renew(grant?).map(|()| (Some(Task { left: TTL, ..task }), None)),
            Call::WriteRow if phase == Phase::Granted => {
                Some((Some(Task { phase: Phase::Ready, ..task }), Some(Statement::Insert { run, grant: of_row })))
            }
            Call::RecordEnd if is_clean => {
                let stays = purpose == Purpose::ForeignCleanup && !rules.has(CleanupMutant::ForeignCleanupDeletesRow);
                let statement = if stays {
                    Statement::LeaveToOwnHost { run, grant: of_row }
                } else {
                    Statement::Delete { run, grant: of_row }
                };
                Some((Some(Task { phase: Phase::Recorded, ..task }), Some(statement)))
            }
            Call::Retry if purpose == Purpose::Run && may_retry => {
                Some((Some(Task { run: self.next_run()?, phase: Phase::Granted, ..task }), None))
            }
            Call::Requeue if purpose == Purpose::Run && matches!(phase, Phase::Granted | Phase::Ready) => {
                self.requeued = Some(run);
                self.tables.execute(rules, Statement::Release(of_row));
                Some((None, Some(Statement::Delete { run, grant: of_row })))
            }
            // A daemon may give up at any point without processes, also before it could record a clean end.
            Call::Release if !task.has_processes() => Some((None, grant.map(Statement::Release))),
            _ => None,
        }
    }

    fn release_predecessor(&mut self, rules: &Cleanups, host: u8) -> Option<Statement> {
        let orphan = self.host(host).orphan.as_mut()?;
        if orphan.has_processes() && !rules.has(CleanupMutant::ReleaseWithoutProof) {
            return None;
        }
        let grant = orphan.grant.take()?;
        self.has_released_early = self.tables.lock.of == Some(grant);
        Some(Statement::ReleaseOfPredecessor(grant))
    }

    fn start(&mut self, rules: &Cleanups, host: u8) -> Option<()> {
        let task = self.host(host).task.as_mut()?;
        task.phase = task.first_phase(rules)?;
        if let Task { purpose: Purpose::Run, run, .. } = *task {
            self.work[usize::from(run)] = Some(Work { host, has_survived: false, is_out_of_reach: false });
        }
        Some(())
    }

    /// Ends the processes of a task that is in this phase, and with them the external work if that is in reach.
    fn succeed(&mut self, rules: &Cleanups, host: u8, daemon: Daemon, phase: Phase) -> Option<()> {
        let task = self.task_in(host, daemon, phase)?;
        task.phase = Phase::Clean;
        let run = task.run;
        // A job that is still running starts more work.
        if !self.tasks_in(Phase::Running).any(|job| job.run == run) {
            self.work[usize::from(run)].take_if(|work| rules.reach == Reach::AnyHost || work.host == host);
        }
        Some(())
    }

    /// Ends the processes of a task that is in this phase, and leaves the external work.
    fn fail(&mut self, host: u8, daemon: Daemon, phase: Phase) -> Option<()> {
        let task = self.task_in(host, daemon, phase)?;
        task.phase = Phase::Failed;
        let run = usize::from(task.run);
        self.work[run].iter_mut().for_each(|work| work.has_survived = true);
        Some(())
    }

    fn pass_time(&mut self, rules: &Cleanups) {
        self.tables.step();
        for (host, daemon) in (0..).take(HOSTS).flat_map(|host| DAEMONS.map(|daemon| (host, daemon))) {
            self.succeed(rules, host, daemon, Phase::Stopping);
            let Some(task) = self.host(host).task_of(daemon) else { continue };
            task.left = task.left.saturating_sub(1);
            if task.phase == Phase::Running && task.is_out_of_time(rules) {
                task.phase = Phase::Stopping;
            }
        }
    }

    fn lose_power(&mut self, host: u8) -> Option<()> {
        for daemon in DAEMONS {
            self.fail(host, daemon, Phase::Running);
            self.fail(host, daemon, Phase::Stopping);
        }
        self.host(host).kill_daemon()
    }

    /// `cronlatch locks clear`, by which the operator takes responsibility for the work of the owed cleanups.
    fn clear(&mut self, rules: &Cleanups) -> Option<()> {
        let owed: Vec<_> = (0..).take(RUNS).filter(|run| self.tables.owed(rules, *run).is_some()).collect();
        for run in owed.iter().copied().map(usize::from) {
            (self.tables.rows[run], self.work[run]) = (None, None);
        }
        (!owed.is_empty()).then_some(())
    }

    fn apply(&mut self, rules: &Cleanups, step: Step) -> Option<()> {
        match step {
            Step::Time => self.pass_time(rules),
            Step::Call(host, call) => drop(self.call(rules, host, call)?),
            Step::CallTwice(host, call) => self.duplicate = Some(self.call(rules, host, call)??),
            Step::DuplicateArrives => self.tables.execute(rules, self.duplicate.take()?),
            Step::Start(host) => self.start(rules, host)?,
            Step::Exit(host, daemon) => self.succeed(rules, host, daemon, Phase::Running)?,
            Step::Stop(host, daemon) => self.task_in(host, daemon, Phase::Running)?.phase = Phase::Stopping,
            Step::OnStopSucceeds(host, daemon) => self.succeed(rules, host, daemon, Phase::Stopping)?,
            Step::OnStopFails(host, daemon) => self.fail(host, daemon, Phase::Stopping)?,
            Step::DaemonDies(host) => self.host(host).kill_daemon()?,
            Step::PowerLoss(host) => self.lose_power(host)?,
            Step::CutOff(host) | Step::HeartbeatExpires(host) => self.tables.is_silent[usize::from(host)] = true,
            Step::Return(host) => (self.host(host).is_down, self.tables.is_silent[usize::from(host)]) = (false, false),
            Step::ForceRelease => self.tables.lock.forced = true,
            Step::Clear => self.clear(rules)?,
        }
        Some(())
    }

    fn steps_of(&self, number: u8, host: &Host, steps: &mut Vec<Step>) {
        for daemon in DAEMONS.into_iter().filter(|_| host.tasks().any(|task| task.has_processes())) {
            let ends = [Step::Exit, Step::Stop, Step::OnStopSucceeds, Step::OnStopFails];
            steps.extend(ends.map(|step| step(number, daemon)));
        }
        let is_connected = !host.is_down && self.tables.has_live_daemon(number);
        if number < self.hosts_used {
            steps.extend([Step::Start, Step::DaemonDies, Step::PowerLoss].map(|step| step(number)));
            steps.push(if host.is_down { Step::HeartbeatExpires(number) } else { Step::CutOff(number) });
        }
        if !is_connected {
            // A host that reconnects may claim before its first heartbeat has arrived.
            steps.extend((!host.is_down).then_some(Step::Call(number, Call::Claim)));
            return steps.push(Step::Return(number));
        }
        let repeatable = [Call::WriteRow, Call::RecordEnd, Call::Requeue, Call::Release, Call::ReleasePredecessor];
        let cleanups = (0..self.runs).map(|run| Call::ClaimCleanup { run });
        let calls = [Call::Claim, Call::Renew, Call::Retry].into_iter().chain(repeatable).chain(cleanups);
        steps.extend(calls.map(|call| Step::Call(number, call)));
        if self.duplicate.is_none() {
            steps.extend(repeatable.map(|call| Step::CallTwice(number, call)));
        }
    }
}

impl Model for Cleanups {
    type State = State;
    type Action = Step;

    fn init_states(&self) -> Vec<State> {
        vec![State { faults_left: self.faults, ..State::default() }]
    }

    fn actions(&self, state: &State, steps: &mut Vec<Step>) {
        steps.extend([Step::Time, Step::DuplicateArrives]);
        // A rule must be necessary even if no operator overrides the others.
        steps.extend(self.mutant.is_none().then_some(Step::Clear));
        steps.extend(state.tables.lock.of.filter(|_| !state.tables.lock.forced).map(|_| Step::ForceRelease));
        for (number, host) in (0..self.hosts.min(state.hosts_used + 1)).zip(&state.hosts) {
            state.steps_of(number, host, steps);
        }
        steps.retain(|step| state.faults_left > 0 || !step.is_fault());
    }

    fn next_state(&self, last: &State, step: Step) -> Option<State> {
        let mut state = State { has_released_early: false, ..last.clone() };
        state.apply(self, step)?;
        state.hosts.iter_mut().for_each(Host::forget);
        state.renumber_tokens();
        if state == *last {
            return None;
        }
        state.faults_left -= u8::from(step.is_fault());
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        properties::all()
    }
}
