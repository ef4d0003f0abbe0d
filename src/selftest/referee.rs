//! What is true of every trigger, run and lock, whatever has happened, judged from outside: by what jobs wrote themselves and
//! by the rows that the hosts left.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use chrono::{DateTime, Utc};

use super::cast::{AFTERMATH, AT_LEAST_ONCE, takeover, timing};
use super::ledger::{Entries, Mark};
use crate::lock::FencingToken;
use crate::store::{LockUse, MissedRow, RunRow};
use crate::trigger::RunState;

/// A promise that can be seen to be broken.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rule {
    /// Under one lock nothing runs beside another.
    NoOverlap,
    /// Who starts later has the greater fencing token.
    TokensRise,
    /// Each attempt at a trigger is started once at most.
    StartedOnce,
    /// Each trigger has a row, or is among those that are said to be missed.
    NothingLost,
    /// A run has succeeded if, and only if, its job has come to its end; what a crash leaves open is said to be lost.
    RowsAreTrue,
    /// Nobody has a lock before that of a dead host has run out.
    NotTooEarly,
    /// Somebody has it soon after.
    NotTooLate,
    /// In the end nothing is open, and no lock is held.
    AllIsClosed,
}

impl Rule {
    /// All of them.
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

    /// A description for reports.
    pub fn in_words(self) -> &'static str {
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

/// A promise that was broken.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// Which.
    pub rule: Rule,
    /// By what.
    pub what: String,
}

/// When something was broken on purpose: of a host, or, without one, of the database.
#[derive(Clone, Debug)]
pub(super) struct Disturbance {
    pub(super) host: Option<String>,
    /// Whether the host's daemon was killed, at the beginning of it.
    pub(super) is_death: bool,
    pub(super) from: DateTime<Utc>,
    pub(super) to: DateTime<Utc>,
}

/// Everything that is known in the end.
#[derive(Debug, Default)]
pub(super) struct Evidence {
    pub(super) entries: Entries,
    pub(super) runs: Vec<RunRow>,
    pub(super) missed: Vec<MissedRow>,
    pub(super) uses: Vec<LockUse>,
    /// Which jobs had to tick when, each with its period in seconds.
    pub(super) due: BTreeMap<&'static str, (u32, Vec<DateTime<Utc>>)>,
    pub(super) disturbances: Vec<Disturbance>,
    /// The last observed renewal of each lease.
    pub(super) renewals: HashMap<FencingToken, DateTime<Utc>>,
    /// What came from then on is still under way, or waits for ever, for all hosts stop.
    pub(super) to: DateTime<Utc>,
    /// The locks that are still held.
    pub(super) held: Vec<String>,
}

/// What became of it all.
#[derive(Debug, Default)]
pub struct Verdict {
    /// The promises that were broken; none, if all is well.
    pub violations: Vec<Violation>,
    /// How many triggers there were.
    pub triggers: usize,
    /// How many of them have a run that was started.
    pub ran: usize,
    /// How many were held off, or replaced before they began.
    pub held_off: usize,
    /// How many came while nobody could take them, and are said to be missed.
    pub missed: usize,
    /// How long after the death of a host the locks of its runs were somebody else's.
    pub takeovers: Vec<Duration>,
}

impl Evidence {
    pub(super) fn judge(&self) -> Verdict {
        let mut verdict = Verdict::default();
        self.judge_locks(&mut verdict);
        self.judge_triggers(&mut verdict);
        self.judge_rows(&mut verdict);
        self.judge_takeovers(&mut verdict);
        verdict.violations.sort_by_key(|violation| violation.rule);
        verdict.takeovers.sort_unstable();
        verdict
    }

    fn judge_locks(&self, verdict: &mut Verdict) {
        for overlap in self.entries.overlaps_per_lock().into_values().flatten() {
            verdict.broke(Rule::NoOverlap, overlap);
        }
        for wrong in self.entries.tokens_out_of_order() {
            verdict.broke(Rule::TokensRise, wrong);
        }
        for lock in &self.held {
            verdict.broke(Rule::AllIsClosed, format!("Lock {lock} is still held."));
        }
    }

    fn judge_triggers(&self, verdict: &mut Verdict) {
        let mut starts: BTreeMap<_, usize> = BTreeMap::new();
        for start in self.entries.marked(Mark::Start) {
            *starts.entry((&start.job, &start.scheduled_at, &start.attempt)).or_default() += 1;
        }
        for ((job, at, attempt), count) in starts.into_iter().filter(|(_, count)| *count > 1) {
            let what = format!("Attempt {attempt} of job {job}, scheduled at {at}, was started {count} times.");
            verdict.broke(Rule::StartedOnce, what);
        }
        let mut rows: HashMap<(&str, DateTime<Utc>), Vec<&RunRow>> = HashMap::new();
        self.runs.iter().for_each(|run| rows.entry((&run.job, run.scheduled_at)).or_default().push(run));
        for (job, at) in self.due.iter().flat_map(|(job, (_, due))| due.iter().map(move |at| (*job, *at))) {
            verdict.triggers += 1;
            let runs = rows.get(&(job, at)).map(Vec::as_slice).unwrap_or_default();
            let is_said = |range: &MissedRow| range.job == job && range.from <= at && at <= range.to;
            let last = runs.iter().max_by_key(|run| run.attempt);
            if job == AT_LEAST_ONCE && last.is_some_and(|run| run.reason.as_deref() == Some("drained")) {
                let what = format!("Job {job}, scheduled at {at}, was stopped by a shutdown and not rerun.");
                verdict.broke(Rule::NothingLost, what);
            }
            if runs.iter().any(|run| run.started_at.is_some()) {
                verdict.ran += 1;
            } else if runs.iter().any(|run| run.state != RunState::Missed) {
                verdict.held_off += 1;
            } else if !runs.is_empty() || self.missed.iter().any(is_said) {
                verdict.missed += 1;
            } else {
                let what = format!("Job {job}, scheduled at {at}, has no run and is not recorded as missed.");
                verdict.broke(Rule::NothingLost, what);
            }
        }
    }

    fn judge_rows(&self, verdict: &mut Verdict) {
        let runs_with = |mark| self.entries.marked(mark).map(|entry| entry.run.clone()).collect::<BTreeSet<_>>();
        let (started, ended) = (runs_with(Mark::Start), runs_with(Mark::End));
        let mut unknown = started.clone();
        for run in &self.runs {
            let name = run.run.to_string();
            unknown.remove(&name);
            let what = |said: &str| {
                format!("Run {name} ({} at {}) is recorded as {}, but {said}.", run.job, run.scheduled_at, run.state)
            };
            let has_ended = ended.contains(&name);
            match run.state {
                state if !state.is_final() && run.scheduled_at >= self.to => {}
                state if !state.is_final() => verdict.broke(Rule::AllIsClosed, what("no host will finish it")),
                RunState::Succeeded if !has_ended => verdict.broke(Rule::RowsAreTrue, what("its job did not complete")),
                // Killed between its last act and its end.
                RunState::Failed if has_ended && run.signal.is_none() && run.reason.is_none() => {
                    verdict.broke(Rule::RowsAreTrue, what("its job completed"));
                }
                RunState::Skipped | RunState::Missed if started.contains(&name) => {
                    verdict.broke(Rule::RowsAreTrue, what("it was started"));
                }
                _ => {}
            }
        }
        for run in unknown {
            verdict.broke(Rule::RowsAreTrue, format!("Run {run} was started but is missing from the history."));
        }
    }

    fn judge_takeovers(&self, verdict: &mut Verdict) {
        let mut by_lock: BTreeMap<&str, Vec<&LockUse>> = BTreeMap::new();
        let holders = self.uses.iter().filter(|row| row.token.is_some() && row.claimed_at.is_some());
        holders.for_each(|row| by_lock.entry(&row.resource).or_default().push(row));
        for (lock, mut uses) in by_lock {
            uses.sort_by_key(|row| row.token);
            let period = uses.iter().filter_map(|row| self.due.get(row.job.as_str())).map(|(period, _)| *period).min();
            let bounds = takeover(period.unwrap_or(1));
            for (row, next) in uses.iter().zip(uses.iter().skip(1)) {
                let (Some(death), Some(taken_at)) = (self.death_of(row), next.claimed_at) else { continue };
                let took = taken_at - death.from;
                if !self.is_undisturbed(death, death.from + bounds.end) {
                    continue;
                }
                // `bounds` assumes timely renewals. If the host missed some, its lease expires before `bounds.start`.
                let renewed_at = row.token.and_then(|token| self.renewals.get(&token));
                let remaining = renewed_at.map(|at| *at + timing().ttl().get() - death.from);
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
                    took if took < earliest => verdict.broke(Rule::NotTooEarly, what),
                    took if took > bounds.end => verdict.broke(Rule::NotTooLate, what),
                    _ => {}
                }
                verdict.takeovers.extend(took.to_std());
            }
        }
    }

    /// The death of a run's host while it had its lock, if that is how it lost it.
    fn death_of(&self, row: &LockUse) -> Option<&Disturbance> {
        let of_host = |death: &&Disturbance| death.is_death && death.host == row.host;
        let during = |death: &&Disturbance| {
            row.claimed_at < Some(death.from) && row.finished_at.is_none_or(|finished_at| death.from < finished_at)
        };
        self.disturbances.iter().filter(of_host).find(during).filter(|_| row.state == RunState::Lost)
    }

    /// Whether nothing else was disturbed from a lease before a death until an instant.
    fn is_undisturbed(&self, death: &Disturbance, until: DateTime<Utc>) -> bool {
        let since = death.from - AFTERMATH;
        let mut others = self.disturbances.iter().filter(|other| !std::ptr::eq(*other, death));
        !others.any(|other| other.from < until && since < other.to)
    }
}

impl Verdict {
    /// Whether nothing is left for a daemon to put in order.
    pub(super) fn is_settled(&self) -> bool {
        !self.violations.iter().any(|violation| matches!(violation.rule, Rule::AllIsClosed | Rule::NothingLost))
    }

    pub(super) fn did_not_stop(&mut self, hosts: &[String]) {
        hosts.iter().for_each(|host| self.broke(Rule::AllIsClosed, format!("The daemon on {host} did not stop.")));
    }

    fn broke(&mut self, rule: Rule, what: String) {
        self.violations.push(Violation { rule, what });
    }
}

#[cfg(test)]
mod tests;
