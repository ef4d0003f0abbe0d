//! The model's transitions and the properties that every history must satisfy.

use stateright::{Model, Property};

use crate::database::{Answer, Attempt, Database, Ownership, Row, Statement, TRIGGERS};
use crate::host::{Host, Process, Request};
use crate::{Mutant, Protocol};

const HOSTS: usize = 3;

/// The first attempt, and one rerun.
const ATTEMPTS: usize = 2;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct State {
    tables: Database,
    /// What the synchronous standby has while it is cut off.
    standby: Option<Database>,
    hosts: [Host; HOSTS],
    /// A statement whose sender has stopped waiting, but which can still arrive.
    abandoned: Option<(u8, Statement)>,
    faults_left: u8,
    /// How often each attempt was executed.
    executed: [[u8; ATTEMPTS]; TRIGGERS],
    last_started: u8,
    has_token_decreased: bool,
    has_clock_stepped: bool,
    ran_after_lock_lost: bool,
}

/// A transition. Hosts are renumbered after each one, so that symmetric states are merged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Time advances, except on a host whose clock is slow.
    Time {
        but_on: Option<u8>,
    },
    Claim(u8, Attempt),
    Renew(u8),
    Finish(u8),
    /// The result is recorded, and sent again later because the response was lost.
    FinishTwice(u8),
    Arrive(u8),
    Hear(u8),
    /// A host times out and repeats its request.
    AskAgain(u8),
    ArriveAdrift,
    ProcessEnds(u8),
    DaemonDies(u8),
    Recover(u8),
    DatabaseClockSteps,
    ForceRelease,
    StrayRelease,
    StandbyIsCutOff,
    StandbyIsPromoted,
}

impl Step {
    fn is_fault(self) -> bool {
        matches!(
            self,
            Self::Time { but_on: Some(_) }
                | Self::FinishTwice(_)
                | Self::AskAgain(_)
                | Self::DaemonDies(_)
                | Self::DatabaseClockSteps
                | Self::ForceRelease
                | Self::StandbyIsCutOff
        )
    }
}

impl State {
    fn host(&mut self, host: u8) -> &mut Host {
        &mut self.hosts[usize::from(host)]
    }

    fn databases(&mut self) -> impl Iterator<Item = &mut Database> {
        [&mut self.tables].into_iter().chain(&mut self.standby)
    }

    fn arrive(&mut self, rules: &Protocol, host: u8, statement: Statement) -> Answer {
        let is_ahead = self.host(host).is_ahead;
        self.tables.answer(rules, host, is_ahead, statement)
    }

    fn finish(&mut self, rules: &Protocol, host: u8) -> Option<Statement> {
        let Process { of, token, .. } = self.host(host).process.take()?;
        let statement = Statement::Finish { of, token };
        self.arrive(rules, host, statement);
        Some(statement)
    }

    /// Stops waiting for this host's request. If the request has not arrived yet, it still may.
    fn abandon(&mut self, host: u8) -> Option<Request> {
        let request = self.host(host).request.take()?;
        if request.answer.is_none() {
            self.abandoned = Some((host, request.statement));
        }
        Some(request)
    }

    fn apply(&mut self, rules: &Protocol, step: Step) -> Option<()> {
        match step {
            Step::Time { but_on } => {
                self.databases().for_each(|tables| tables.lock.left = tables.lock.left.saturating_sub(1));
                for (number, host) in (0..).zip(&mut self.hosts) {
                    if but_on == Some(number) {
                        host.was_slow = true;
                    } else {
                        host.step();
                    }
                }
            }
            Step::Claim(host, attempt) => {
                let host = self.host(host);
                (host.was_slow, host.request) = (false, Some(Request::new(Statement::Claim(attempt))));
            }
            Step::Renew(host) => {
                let token = self.host(host).process?.token;
                self.host(host).request = Some(Request::new(Statement::Renew { token }));
            }
            Step::Finish(host) => drop(self.finish(rules, host)?),
            Step::FinishTwice(host) => self.abandoned = Some((host, self.finish(rules, host)?)),
            Step::Arrive(host) => {
                let statement = self.host(host).request?.statement;
                let of = self.tables.holder();
                let before = self.tables;
                let answer = self.arrive(rules, host, statement);
                let has_written = match answer {
                    Answer::Granted { .. } if self.tables == before => {
                        rules.mutant != Some(Mutant::RepeatedClaimOnlyReads)
                    }
                    answer => !matches!(answer, Answer::Refused | Answer::Lost),
                };
                if has_written && self.standby.is_some() {
                    // There is no answer, but a restart of the primary makes the commit visible. The host asks again.
                    self.host(host).request = Some(Request::new(statement));
                    return Some(());
                }
                let request = self.host(host).request.as_mut()?;
                request.answer = Some(answer);
                request.is_foreign =
                    matches!(statement, Statement::Renew { token } if of != Some(Ownership { host, token }));
                if answer == Answer::Refused {
                    self.host(host).request = None;
                }
            }
            Step::Hear(host) => {
                let is_foreign = self.host(host).request?.is_foreign;
                if let Some(started) = self.host(host).hear(rules) {
                    self.executed[usize::from(started.of.trigger)][usize::from(started.of.number)] += 1;
                    self.has_token_decreased |= started.token <= self.last_started;
                    self.last_started = self.last_started.max(started.token);
                }
                self.ran_after_lock_lost |= is_foreign && self.host(host).running().is_some();
            }
            Step::AskAgain(host) => {
                let statement = self.abandon(host)?.statement;
                self.host(host).request = Some(Request::new(statement));
            }
            Step::ArriveAdrift => {
                let (host, statement) = self.abandoned.take()?;
                self.arrive(rules, host, statement);
            }
            Step::ProcessEnds(host) => self.host(host).process.as_mut()?.end(),
            Step::DaemonDies(host) => {
                self.abandon(host);
                self.host(host).is_dead = true;
            }
            Step::Recover(trigger) => return self.tables.recover(trigger).then_some(()),
            Step::DatabaseClockSteps => (self.tables.lock.left, self.has_clock_stepped) = (0, true),
            Step::ForceRelease => self.tables.lock.forced = true,
            Step::StrayRelease => self.tables.stray_release(rules),
            Step::StandbyIsCutOff => self.standby = Some(self.tables),
            Step::StandbyIsPromoted => self.tables = self.standby.take()?,
        }
        Some(())
    }

    /// Returns the representative of all states that differ only in how their hosts are numbered.
    fn canonical(mut self) -> Self {
        self.hosts.iter_mut().for_each(Host::forget);
        let mut order: Vec<_> = (0..).zip(self.hosts).collect();
        order.sort_by_key(|(number, host)| (*host, self.references_to(*number)));
        let new =
            |old: &mut u8| *old = (0..).zip(&order).find(|(_, (number, _))| number == old).map_or(*old, |(new, _)| new);
        for tables in self.databases() {
            tables.lock.of.iter_mut().for_each(|of| new(&mut of.host));
            for row in &mut tables.rows {
                if let Row::Claimed { by, .. } = row {
                    new(&mut by.host);
                }
            }
        }
        self.abandoned.iter_mut().for_each(|(host, _)| new(host));
        self.hosts.iter_mut().zip(&order).for_each(|(host, (_, now))| *host = *now);
        self
    }

    /// Returns the parts of the state that refer to a host.
    fn references_to(&self, host: u8) -> (bool, [bool; TRIGGERS], bool) {
        let is_claimed = |row: &Row| matches!(row, Row::Claimed { by, .. } if by.host == host);
        let has_lock = self.tables.lock.of.is_some_and(|of| of.host == host);
        (has_lock, self.tables.rows.each_ref().map(is_claimed), self.abandoned.is_some_and(|(of, _)| of == host))
    }
}

impl Protocol {
    fn steps_of(&self, state: &State, number: u8, host: &Host, steps: &mut Vec<Step>) {
        let may_fail = state.faults_left > 0 && !self.clock_steps && !self.fails_over;
        let is_busy = host.request.is_some() || host.process.is_some();
        if may_fail && is_busy && !host.was_slow {
            steps.push(Step::Time { but_on: Some(number) });
        }
        if host.running().is_some() {
            steps.push(Step::ProcessEnds(number));
        }
        if host.is_dead {
            return;
        }
        if may_fail && is_busy {
            steps.push(Step::DaemonDies(number));
        }
        let may_repeat = may_fail && state.abandoned.is_none();
        match (host.request, host.process) {
            (Some(request), _) => {
                steps.push(if request.answer.is_none() { Step::Arrive(number) } else { Step::Hear(number) });
                steps.extend(may_repeat.then_some(Step::AskAgain(number)));
            }
            (None, Some(process)) if process.is_alive() => steps.push(Step::Renew(number)),
            (None, Some(_)) => {
                steps.push(Step::Finish(number));
                steps.extend(may_repeat.then_some(Step::FinishTwice(number)));
            }
            (None, None) => {
                // Claims for any other attempt would change nothing.
                let number_of = |row: &Row| match row {
                    Row::None => Some(0),
                    Row::Lost { number: 0 } => Some(1),
                    Row::Lost { .. } | Row::Claimed { .. } | Row::Done => None,
                };
                let attempts = (0..).zip(&state.tables.rows);
                let attempts = attempts.filter_map(|(trigger, row)| Some(Attempt { trigger, number: number_of(row)? }));
                steps.extend(attempts.map(|attempt| Step::Claim(number, attempt)));
            }
        }
    }
}

impl Model for Protocol {
    type State = State;
    type Action = Step;

    fn init_states(&self) -> Vec<State> {
        let mut state = State { faults_left: self.faults, ..State::default() };
        state.hosts[0].is_ahead = self.mutant == Some(Mutant::HostClockForExpiry);
        vec![state.canonical()]
    }

    fn actions(&self, state: &State, steps: &mut Vec<Step>) {
        steps.push(Step::Time { but_on: None });
        for (number, host) in (0..).zip(&state.hosts) {
            self.steps_of(state, number, host, steps);
        }
        steps.extend(state.abandoned.map(|_| Step::ArriveAdrift));
        steps.extend((0..).zip(&state.tables.rows).map(|(trigger, _)| Step::Recover(trigger)));
        steps.extend(state.standby.map(|_| Step::StandbyIsPromoted));
        if state.faults_left > 0 && self.fails_over {
            steps.push(Step::StandbyIsCutOff);
        } else if state.faults_left > 0 && state.tables.holder().is_some() {
            steps.push(if self.clock_steps { Step::DatabaseClockSteps } else { Step::ForceRelease });
        }
        steps.extend(state.tables.lock.forced.then_some(Step::StrayRelease));
    }

    fn next_state(&self, last: &State, step: Step) -> Option<State> {
        let mut state = last.clone();
        state.apply(self, step)?;
        state.faults_left -= u8::from(step.is_fault());
        let state = state.canonical();
        (state != *last).then_some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("no two processes run under one lock", |_, state: &State| {
                state.has_clock_stepped || state.hosts.iter().filter_map(Host::running).count() <= 1
            }),
            Property::always("each attempt is executed once at most", |_, state: &State| {
                state.executed.iter().flatten().all(|times| *times <= 1)
            }),
            Property::always("tokens rise in the order of starts", |_, state: &State| {
                state.has_clock_stepped || !state.has_token_decreased
            }),
            Property::always("who has lost its lock stops at the next answer", |_, state: &State| {
                !state.ran_after_lock_lost
            }),
            Property::sometimes("a lost run is run again", |_, state: &State| state.executed.contains(&[1, 1])),
            Property::sometimes("all triggers are done", |_, state: &State| state.tables.rows == [Row::Done; TRIGGERS]),
        ]
    }
}
