//! A model of the database: one lock, and a row for the newest attempt of each trigger.

use crate::{Mutant, Protocol};

pub(crate) const TRIGGERS: usize = 2;

/// Steps that a grant lasts.
pub(crate) const TTL: u8 = 3;

/// An attempt at a trigger.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Attempt {
    pub(crate) trigger: u8,
    pub(crate) number: u8,
}

/// A lock's holder and fencing token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct Ownership {
    pub(crate) host: u8,
    pub(crate) token: u8,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct Lock {
    /// The current or expired holder, or `None` once released.
    pub(crate) of: Option<Ownership>,
    /// Steps until it expires, by the database's clock.
    pub(crate) left: u8,
    /// Whether it was released by force: it cannot be renewed, and stays blocked until its owner finishes or it expires.
    pub(crate) forced: bool,
}

/// The newest row of a trigger.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) enum Row {
    #[default]
    None,
    Claimed {
        number: u8,
        by: Ownership,
    },
    Lost {
        number: u8,
    },
    Done,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct Database {
    pub(crate) lock: Lock,
    pub(crate) rows: [Row; TRIGGERS],
    last_token: u8,
}

/// A statement sent to the database.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) enum Statement {
    Claim(Attempt),
    Renew { token: u8 },
    Finish { of: Attempt, token: u8 },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) enum Answer {
    Granted { token: u8, left: u8 },
    Refused,
    Renewed,
    Lost,
    Finished,
}

impl Database {
    /// Returns the current holder of the lock.
    pub(crate) fn holder(&self) -> Option<Ownership> {
        self.lock.of.filter(|_| self.lock.left > 0 && !self.lock.forced)
    }

    /// A release with the right token from a caller that is not the owner.
    pub(crate) fn stray_release(&mut self, rules: &Protocol) {
        if self.lock.forced && rules.mutant == Some(Mutant::ForcedReleaseWithoutOwner) {
            self.lock = Lock::default();
        }
    }

    /// Executes a host's statement. `is_ahead` is whether that host's clock is ahead.
    pub(crate) fn answer(&mut self, rules: &Protocol, host: u8, is_ahead: bool, statement: Statement) -> Answer {
        match statement {
            Statement::Claim(attempt) => self.claim(rules, host, is_ahead, attempt),
            Statement::Renew { token } => self.renew(rules, Ownership { host, token }),
            Statement::Finish { of, token } => self.finish(rules, of, Ownership { host, token }),
        }
    }

    fn claim(&mut self, rules: &Protocol, host: u8, is_ahead: bool, attempt: Attempt) -> Answer {
        let row = &mut self.rows[usize::from(attempt.trigger)];
        let is_free = match *row {
            // The host is repeating a claim whose response was lost.
            Row::Claimed { number, by } if number == attempt.number && by.host == host => {
                let is_held = self.holder() == Some(by);
                return if is_held {
                    Answer::Granted { token: by.token, left: self.lock.left }
                } else {
                    Answer::Refused
                };
            }
            Row::None => attempt.number == 0,
            Row::Lost { number } => attempt.number == number + 1,
            Row::Claimed { .. } | Row::Done => rules.mutant == Some(Mutant::LockOnlyClaim),
        };
        let early = u8::from(is_ahead && rules.mutant == Some(Mutant::HostClockForExpiry));
        if !is_free || self.lock.of.is_some() && self.lock.left > early {
            return Answer::Refused;
        }
        self.last_token += 1;
        let by = Ownership { host, token: self.last_token };
        self.lock = Lock { of: Some(by), left: TTL, forced: false };
        *row = Row::Claimed { number: attempt.number, by };
        Answer::Granted { token: by.token, left: TTL }
    }

    fn renew(&mut self, rules: &Protocol, by: Ownership) -> Answer {
        let is_renewed = match rules.mutant {
            Some(Mutant::RenewWithoutOwner) => self.holder().is_some(),
            _ => self.holder() == Some(by),
        };
        if !is_renewed {
            return Answer::Lost;
        }
        self.lock.left = TTL;
        Answer::Renewed
    }

    fn finish(&mut self, rules: &Protocol, of: Attempt, by: Ownership) -> Answer {
        let row = &mut self.rows[usize::from(of.trigger)];
        // A result may arrive after its run was marked as lost.
        if *row == (Row::Claimed { number: of.number, by }) || *row == (Row::Lost { number: of.number }) {
            *row = Row::Done;
        }
        let is_freed = |lock: Ownership| match rules.mutant {
            Some(Mutant::ReleaseWithoutToken) => lock.host == by.host,
            _ => lock == by,
        };
        if self.lock.of.is_some_and(is_freed) {
            self.lock = Lock::default();
        }
        Answer::Finished
    }

    /// Marks a run as lost if it no longer holds its lock. Returns whether it did so.
    pub(crate) fn recover(&mut self, trigger: u8) -> bool {
        let row = &mut self.rows[usize::from(trigger)];
        let Row::Claimed { number, by } = *row else { return false };
        if self.lock.of.filter(|_| self.lock.left > 0) == Some(by) {
            return false;
        }
        *row = Row::Lost { number };
        if self.lock.of == Some(by) {
            self.lock = Lock::default();
        }
        true
    }
}
