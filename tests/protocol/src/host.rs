//! A model of a host: its daemon, its one outstanding request and the process of its run.

use crate::database::{Answer, Attempt, Statement, TTL};
use crate::{Mutant, Protocol};

/// The number of steps between the deadline and the expiry, which allows for a slow clock.
const SLACK: u8 = 1;

/// The age at which a request is too old for its response to be useful.
const TOO_OLD: u8 = TTL - SLACK;

/// An outstanding request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct Request {
    pub(crate) statement: Statement,
    /// Steps since it was sent, by the host's clock.
    age: u8,
    pub(crate) answer: Option<Answer>,
    /// Whether the sender did not hold the lock when the request was executed.
    pub(crate) is_foreign: bool,
}

impl Request {
    pub(crate) fn new(statement: Statement) -> Self {
        Self { statement, age: 0, answer: None, is_foreign: false }
    }
}

/// The process tree of a run, with its shim.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct Process {
    pub(crate) of: Attempt,
    pub(crate) token: u8,
    /// Steps until its deadline, by the host's clock. Zero once it has exited.
    left: u8,
}

impl Process {
    pub(crate) fn is_alive(&self) -> bool {
        self.left > 0
    }

    pub(crate) fn end(&mut self) {
        self.left = 0;
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct Host {
    /// Whether its daemon was killed.
    pub(crate) is_dead: bool,
    /// Whether its clock is a step ahead of the database's.
    pub(crate) is_ahead: bool,
    /// Whether its clock has lost a step since it sent the claim for its run. The margin covers only one.
    pub(crate) was_slow: bool,
    pub(crate) request: Option<Request>,
    pub(crate) process: Option<Process>,
}

impl Host {
    /// Returns the process if it is alive.
    pub(crate) fn running(&self) -> Option<Process> {
        self.process.filter(Process::is_alive)
    }

    /// Advances the host's clock by one step.
    pub(crate) fn step(&mut self) {
        if let Some(request) = &mut self.request {
            request.age = (request.age + 1).min(TOO_OLD);
        }
        if let Some(process) = &mut self.process {
            process.left = process.left.saturating_sub(1);
        }
    }

    /// Handles the response to the outstanding request. Returns the process that it starts, if any.
    pub(crate) fn hear(&mut self, rules: &Protocol) -> Option<Process> {
        let Request { statement, age, answer, .. } = self.request.take()?;
        match (statement, answer?) {
            (Statement::Claim(of), Answer::Granted { token, left }) => {
                let started = Process { of, token, left: deadline(rules, left, age) };
                // If too little time is left, nothing starts and the run is later recovered as lost.
                self.process = Some(started).filter(Process::is_alive);
                return self.process;
            }
            (_, Answer::Renewed) => {
                if let Some(process) = self.process.as_mut().filter(|process| process.is_alive()) {
                    process.left = process.left.max(deadline(rules, TTL, age));
                }
            }
            (_, Answer::Lost) => self.process.iter_mut().for_each(Process::end),
            (_, Answer::Granted { .. } | Answer::Refused | Answer::Finished) => {}
        }
        None
    }

    /// Clears state that can no longer affect any transition.
    pub(crate) fn forget(&mut self) {
        if self.is_dead {
            self.process = self.running();
        }
        self.was_slow &= self.request.is_some() || self.running().is_some();
    }
}

/// Returns the steps until the deadline, for a grant of `left` steps to a request of the given age.
fn deadline(rules: &Protocol, left: u8, age: u8) -> u8 {
    match rules.mutant {
        Some(Mutant::DeadlineFromReceipt) => left.saturating_sub(SLACK),
        Some(Mutant::DeadlineWithoutSlack) if age < TOO_OLD => left.saturating_sub(age),
        _ => left.saturating_sub(SLACK + age),
    }
}
