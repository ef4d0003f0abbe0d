//! Checks cronlatch's guarantees by comparing the ledger that the jobs wrote with the rows that the daemons wrote.

mod slots;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use chrono::{DateTime, Utc};

use super::ledger::{Entries, Mark};
use super::workload::{AT_LEAST_ONCE, FAULT_RECOVERY_TIME, lease_timing, slots_of, takeover_bounds};
use crate::lock::{FencingToken, split_slot};
use crate::store::{LockUse, MissedRow, RunRow};
use crate::trigger::{RunState, TriggerKind};

/// A guarantee that the self-test checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rule {
    /// Runs that share a lock or a slot never overlap, and a counted lock never has more holders than slots.
    NoOverlap,
    /// Fencing tokens increase in start order.
    TokensRise,
    /// Each attempt of a trigger starts at most once.
    StartedOnce,
    /// Every trigger has a run or is recorded as missed.
    NothingLost,
    /// A run is recorded as succeeded only if its job completed. A completed job is recorded as failed only with a
    /// signal or reason, and a started job is never recorded as skipped or missed.
    RowsAreTrue,
    /// A dead host's lock is not taken over before it expires.
    NotTooEarly,
    /// A dead host's lock is taken over soon after it expires.
    NotTooLate,
    /// No runs, locks or daemons remain active at the end.
    AllIsClosed,
}

impl Rule {
    /// All rules.
    pub const ALL: [Self; 8] = [
        Self::NoOverlap,
        Self::TokensRise,
        Self::StartedOnce,
        Self::NothingLost,
        Self::RowsAreTrue,
        Self::NotTooEarly,
        Self::NotTooLate,
        Self::AllIsClosed,
    ];

    /// Returns a description for reports.
    pub fn describe(self) -> &'static str {
        match self {
            Self::NoOverlap => "runs that share a lock never overlap",
            Self::TokensRise => "fencing tokens increase in start order",
            Self::StartedOnce => "no attempt is started twice",
            Self::NothingLost => "every trigger has a run or is recorded as missed",
            Self::RowsAreTrue => "the run history matches what the jobs did",
            Self::NotTooEarly => "a dead host's lock is not taken over before it expires",
            Self::NotTooLate => "a dead host's lock is taken over soon after it expires",
            Self::AllIsClosed => "no runs, locks or daemons remain active at the end",
        }
    }

    /// The value of `promise` in `selftest --json`. Scripts depend on these strings, so they must not be reworded.
    pub(crate) fn json_id(self) -> &'static str {
        match self {
            Self::NoOverlap => "nothing runs beside another under one lock",
            Self::TokensRise => "who starts later has the greater fencing token",
            Self::StartedOnce => "no attempt is started twice",
            Self::NothingLost => "each trigger has a run, or is said to be missed",
            Self::RowsAreTrue => "the history says what really happened",
            Self::NotTooEarly => "no lock of a dead host is taken before its TTL is over",
            Self::NotTooLate => "each is taken soon after",
            Self::AllIsClosed => "in the end nothing is open or locked",
        }
    }
}

/// A violation of a rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The violated rule.
    pub rule: Rule,
    /// A description of the violation.
    pub what: String,
}

/// The period of an injected fault or an observed outage. Without a host, it affected the database.
#[derive(Clone, Debug)]
pub(super) struct Disturbance {
    pub(super) host: Option<String>,
    /// Whether the host's daemon was killed at `from`.
    pub(super) is_death: bool,
    pub(super) from: DateTime<Utc>,
    pub(super) to: DateTime<Utc>,
}

/// The input of the checks.
#[derive(Debug, Default)]
pub(super) struct Evidence {
    pub(super) entries: Entries,
    pub(super) runs: Vec<RunRow>,
    pub(super) missed: Vec<MissedRow>,
    pub(super) uses: Vec<LockUse>,
    /// The period in seconds and the expected scheduled times of each job.
    pub(super) due: BTreeMap<&'static str, (u32, Vec<DateTime<Utc>>)>,
    pub(super) disturbances: Vec<Disturbance>,
    /// The last observed renewal of each lease.
    pub(super) renewals: HashMap<FencingToken, DateTime<Utc>>,
    /// The end of the test period. Later triggers may remain unfinished, because all hosts are stopping.
    pub(super) to: DateTime<Utc>,
    /// The locks that are still held.
    pub(super) held: Vec<String>,
}

/// The result of checking the rules.
#[derive(Debug, Default)]
pub struct Verdict {
    /// The violations found. Empty if the test passed.
    pub violations: Vec<Violation>,
    /// The number of triggers in the test period.
    pub triggers: usize,
    /// The number of triggers with a started run.
    pub ran: usize,
    /// The number of triggers that were blocked, or replaced before they started.
    pub held_off: usize,
    /// The number of triggers recorded as missed.
    pub missed: usize,
    /// The measured delays between the death of a host and the takeover of its locks, sorted.
    pub takeovers: Vec<Duration>,
}

impl Evidence {
    pub(super) fn check(&self) -> Verdict {
        let mut verdict = Verdict::default();
        self.check_locks(&mut verdict);
        self.check_triggers(&mut verdict);
        self.check_history(&mut verdict);
        self.check_takeovers(&mut verdict);
        verdict.violations.sort_by_key(|violation| violation.rule);
        verdict.takeovers.sort_unstable();
        verdict
    }

    fn check_locks(&self, verdict: &mut Verdict) {
        for overlap in self.entries.overlaps_per_lock().into_values().flatten().chain(slots::violations(&self.entries))
        {
            verdict.add_violation(Rule::NoOverlap, overlap);
        }
        for problem in self.entries.tokens_out_of_order() {
            verdict.add_violation(Rule::TokensRise, problem);
        }
        for lock in &self.held {
            verdict.add_violation(Rule::AllIsClosed, format!("Lock {lock} is still held."));
        }
    }

    fn check_triggers(&self, verdict: &mut Verdict) {
        let mut starts: BTreeMap<_, usize> = BTreeMap::new();
        for start in self.entries.marked(Mark::Start) {
            *starts.entry((&start.job, &start.scheduled_at, &start.attempt)).or_default() += 1;
        }
        for ((job, at, attempt), count) in starts.into_iter().filter(|(_, count)| *count > 1) {
            let what = format!("Attempt {attempt} of job {job}, scheduled at {at}, was started {count} times.");
            verdict.add_violation(Rule::StartedOnce, what);
        }
        let mut rows: HashMap<(&str, DateTime<Utc>), Vec<&RunRow>> = HashMap::new();
        self.runs.iter().for_each(|run| rows.entry((&run.job, run.scheduled_at)).or_default().push(run));
        for (job, at) in self.due.iter().flat_map(|(job, (_, due))| due.iter().map(move |at| (*job, *at))) {
            verdict.triggers += 1;
            let runs = rows.get(&(job, at)).map_or_default(Vec::as_slice);
            let contains_trigger = |range: &MissedRow| range.job == job && range.from <= at && at <= range.to;
            let last = runs.iter().max_by_key(|run| run.attempt);
            if job == AT_LEAST_ONCE && last.is_some_and(|run| run.reason.as_deref() == Some("drained")) {
                let what = format!("Job {job}, scheduled at {at}, was stopped by a shutdown and not rerun.");
                verdict.add_violation(Rule::NothingLost, what);
            }
            if runs.iter().any(|run| run.started_at.is_some()) {
                verdict.ran += 1;
            } else if runs.iter().any(|run| run.state != RunState::Missed) {
                verdict.held_off += 1;
            } else if !runs.is_empty() || self.missed.iter().any(contains_trigger) {
                verdict.missed += 1;
            } else {
                let what = format!("Job {job}, scheduled at {at}, has no run and is not recorded as missed.");
                verdict.add_violation(Rule::NothingLost, what);
            }
        }
    }

    fn check_history(&self, verdict: &mut Verdict) {
        let runs_with = |mark| self.entries.marked(mark).map(|entry| entry.run.clone()).collect::<BTreeSet<_>>();
        let (started, ended) = (runs_with(Mark::Start), runs_with(Mark::End));
        let mut unknown = started.clone();
        for run in &self.runs {
            let name = run.run.to_string();
            unknown.remove(&name);
            let message = |fact: &str| {
                format!("Run {name} ({} at {}) is recorded as {}, but {fact}.", run.job, run.scheduled_at, run.state)
            };
            let has_ended = ended.contains(&name);
            match run.state {
                state if !state.is_final() && run.scheduled_at >= self.to => {}
                state if !state.is_final() => {
                    verdict.add_violation(Rule::AllIsClosed, message("no host will finish it"))
                }
                RunState::Succeeded if !has_ended => {
                    verdict.add_violation(Rule::RowsAreTrue, message("its job did not complete"))
                }
                // A job can be killed after writing its end mark, so a failure with a signal or reason is valid.
                RunState::Failed if has_ended && run.signal.is_none() && run.reason.is_none() => {
                    verdict.add_violation(Rule::RowsAreTrue, message("its job completed"));
                }
                RunState::Skipped | RunState::Missed if started.contains(&name) => {
                    verdict.add_violation(Rule::RowsAreTrue, message("it was started"));
                }
                _ => {}
            }
        }
        for run in unknown {
            verdict.add_violation(Rule::RowsAreTrue, format!("Run {run} was started but is missing from the history."));
        }
    }

    fn check_takeovers(&self, verdict: &mut Verdict) {
        let mut by_lock: BTreeMap<&str, Vec<&LockUse>> = BTreeMap::new();
        let holders = self.uses.iter().filter(|row| row.token.is_some() && row.claimed_at.is_some());
        holders.for_each(|row| by_lock.entry(&row.resource).or_default().push(row));
        for (lock, mut uses) in by_lock {
            uses.sort_by_key(|row| row.token);
            let period = uses.iter().filter_map(|row| self.due.get(row.job.as_str())).map(|(period, _)| *period).min();
            let bounds = takeover_bounds(period.unwrap_or(1));
            let is_counted = slots_of(split_slot(lock).0) > 1;
            for (row, next) in uses.iter().zip(uses.iter().skip(1)) {
                let (Some(death), Some(taken_at)) = (self.death_of(row), next.claimed_at) else { continue };
                let took = taken_at - death.from;
                if !self.is_undisturbed(death, death.from + bounds.end) {
                    continue;
                }
                // `bounds` assumes timely renewals. If the host missed some, its lease expires before `bounds.start`.
                let renewed_at = row.token.and_then(|token| self.renewals.get(&token));
                let remaining = renewed_at.map(|at| *at + lease_timing().ttl().get() - death.from);
                let earliest = remaining.map_or(bounds.start, |remaining| remaining.min(bounds.start));
                let what = format!(
                    "Host {} died at {}, and lock {lock} of its run {} was taken over {} ms later. \
                     The allowed range is {} to {} ms.",
                    death.host.as_deref().unwrap_or_default(),
                    death.from,
                    row.run,
                    took.num_milliseconds(),
                    earliest.num_milliseconds(),
                    bounds.end.num_milliseconds(),
                );
                match took {
                    took if took < earliest => verdict.add_violation(Rule::NotTooEarly, what),
                    // While another slot is free, no job needs this one.
                    _ if is_counted => continue,
                    took if took > bounds.end && self.has_slow_claims(death.from, death.from + bounds.end) => continue,
                    took if took > bounds.end => verdict.add_violation(Rule::NotTooLate, what),
                    _ => {}
                }
                verdict.takeovers.extend(took.to_std());
            }
        }
    }

    /// Returns whether all attempts under a grant have a result. The transaction that records the last result also
    /// releases the lock, however slow the machine is.
    pub(super) fn has_ended(&self, token: FencingToken) -> bool {
        let mut attempts = self.uses.iter().filter(|row| row.token == Some(token)).peekable();
        attempts.peek().is_some() && attempts.all(|row| row.state.is_final())
    }

    /// Returns the host's death if the run was lost because its host was killed while it held the lock.
    fn death_of(&self, row: &LockUse) -> Option<&Disturbance> {
        let same_host = |death: &&Disturbance| death.is_death && death.host == row.host;
        let during = |death: &&Disturbance| {
            row.claimed_at < Some(death.from) && row.finished_at.is_none_or(|finished_at| death.from < finished_at)
        };
        self.disturbances.iter().filter(same_host).find(during).filter(|_| row.state == RunState::Lost)
    }

    /// Returns whether any trigger in the period took longer to reach the database than `takeover_bounds` allows for.
    fn has_slow_claims(&self, from: DateTime<Utc>, to: DateTime<Utc>) -> bool {
        let is_slow = |row: &&LockUse| row.created_at > row.scheduled_at + 2 * lease_timing().heartbeat();
        let mut slow = self.uses.iter().filter(is_slow).filter(|row| from < row.created_at && row.scheduled_at < to);
        // Retries, reruns and catch-up runs are late by design.
        slow.any(|row| self.runs.iter().any(|run| run.run == row.run && run.kind == TriggerKind::Schedule))
    }

    /// Returns whether there was no other disturbance from one lease TTL before the death until `until`.
    fn is_undisturbed(&self, death: &Disturbance, until: DateTime<Utc>) -> bool {
        let since = death.from - FAULT_RECOVERY_TIME;
        let mut others = self.disturbances.iter().filter(|other| !std::ptr::eq(*other, death));
        !others.any(|other| other.from < until && since < other.to)
    }
}

impl Verdict {
    /// Returns the number of violations that recovery and catch-up may still resolve.
    pub(super) fn unsettled(&self) -> usize {
        self.violations.iter().filter(|it| matches!(it.rule, Rule::AllIsClosed | Rule::NothingLost)).count()
    }

    pub(super) fn add_stuck_hosts(&mut self, hosts: &[String]) {
        hosts
            .iter()
            .for_each(|host| self.add_violation(Rule::AllIsClosed, format!("The daemon on {host} did not stop.")));
    }

    fn add_violation(&mut self, rule: Rule, what: String) {
        self.violations.push(Violation { rule, what });
    }
}

#[cfg(test)]
mod tests;
