//! A model of the database: one lock, the table `cleanups`, and which hosts send heartbeats.

use super::{CleanupMutant, Cleanups};
use crate::database::{Lock, Ownership, TTL};

pub(super) const HOSTS: usize = 3;

/// A run, and a later one that must not overlap with it.
pub(super) const RUNS: usize = 2;

/// A row of `cleanups`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Row {
    pub(super) grant: Ownership,
    /// Whether another host has run the cleanup, so that only the run's own host still owes it.
    pub(super) is_for_own_host: bool,
}

/// A statement that is repeated if its response is lost, and can therefore arrive again at any later time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Statement {
    Insert { run: u8, grant: Ownership },
    Delete { run: u8, grant: Ownership },
    LeaveToOwnHost { run: u8, grant: Ownership },
    Release(Ownership),
    ReleaseOfPredecessor(Ownership),
}

impl Statement {
    pub(super) fn grant(&mut self) -> &mut Ownership {
        match self {
            Self::Insert { grant, .. }
            | Self::Delete { grant, .. }
            | Self::LeaveToOwnHost { grant, .. }
            | Self::Release(grant)
            | Self::ReleaseOfPredecessor(grant) => grant,
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Database {
    /// An expired lock has no holder here.
    pub(super) lock: Lock,
    pub(super) rows: [Option<Row>; RUNS],
    /// The hosts whose heartbeats have stopped for so long that they count as having no live daemon.
    pub(super) is_silent: [bool; HOSTS],
}

impl Database {
    pub(super) fn step(&mut self) {
        self.lock = if self.lock.left > 1 { Lock { left: self.lock.left - 1, ..self.lock } } else { Lock::default() };
    }

    /// Returns the run's row if its cleanup is owed.
    pub(super) fn owed(&self, rules: &Cleanups, run: u8) -> Option<Row> {
        let is_evicted = self.lock.forced && rules.has(CleanupMutant::CleanupDuringEviction);
        self.rows[usize::from(run)].filter(|row| self.lock.of != Some(row.grant) || is_evicted)
    }

    pub(super) fn has_live_daemon(&self, host: u8) -> bool {
        !self.is_silent[usize::from(host)]
    }

    /// Whether an owed cleanup keeps this host's run from getting the lock.
    pub(super) fn is_blocked(&self, rules: &Cleanups, host: u8) -> bool {
        let blocks = |row: Row| match rules.mutant {
            Some(CleanupMutant::GrantDespiteOwedCleanup) => false,
            Some(CleanupMutant::GrantDespiteReturnedHost) => !row.is_for_own_host,
            Some(CleanupMutant::GrantBeforeHeartbeat) => !row.is_for_own_host || self.has_live_daemon(row.grant.host),
            _ => !row.is_for_own_host || self.has_live_daemon(row.grant.host) || row.grant.host == host,
        };
        (0..).take(RUNS).filter_map(|run| self.owed(rules, run)).any(blocks)
    }

    pub(super) fn acquire(&mut self, grant: Ownership) -> Option<Ownership> {
        self.lock.of.is_none().then(|| {
            self.lock = Lock { of: Some(grant), left: TTL, forced: false };
            grant
        })
    }

    pub(super) fn renew(&mut self, grant: Ownership) -> Option<()> {
        (self.lock.of == Some(grant) && !self.lock.forced).then(|| self.lock.left = TTL)
    }

    pub(super) fn execute(&mut self, rules: &Cleanups, statement: Statement) {
        match statement {
            Statement::Insert { run, grant } => {
                let row = &mut self.rows[usize::from(run)];
                row.take_if(|row| match rules.mutant {
                    Some(CleanupMutant::InsertKeepsEarlierRow) => false,
                    Some(CleanupMutant::InsertReplacesLaterRow) => true,
                    _ => row.grant.token < grant.token,
                });
                row.get_or_insert(Row { grant, is_for_own_host: false });
            }
            Statement::Delete { run, grant } => {
                for (of, row) in (0..).zip(&mut self.rows) {
                    let is_of_run = of == run || rules.has(CleanupMutant::DeleteWithoutRunId);
                    row.take_if(|row| {
                        is_of_run && (row.grant == grant || rules.has(CleanupMutant::DeleteWithoutToken))
                    });
                }
            }
            Statement::LeaveToOwnHost { run, grant } => {
                let row = self.rows[usize::from(run)].iter_mut().filter(|row| row.grant == grant);
                row.for_each(|row| row.is_for_own_host = true);
            }
            Statement::ReleaseOfPredecessor(grant) if rules.has(CleanupMutant::ReleaseWithoutToken) => {
                self.release_if(|holder| holder.host == grant.host);
            }
            Statement::Release(grant) | Statement::ReleaseOfPredecessor(grant) => {
                self.release_if(|holder| holder == grant);
            }
        }
    }

    fn release_if(&mut self, matches: impl Fn(Ownership) -> bool) {
        if self.lock.of.is_some_and(matches) {
            self.lock = Lock::default();
        }
    }
}
