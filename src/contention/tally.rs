//! Merges facts into holds and computes the statistics of each lock.

use std::cmp::{Ordering, Reverse};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};

use super::fact::{Command, Fact, Hold, HoldEnd, LockConflict, Loss};
use super::refusals::RefusalCounts;
use super::report::{BlockedTrigger, DurationStats, Holder, HostShare, LockReport, WaitOutcome};
use super::sharing::Sharing;
use crate::lock::split_slot;
use crate::trigger::{ReasonCode, RunState};

mod first_holders;
pub(super) mod lanes;
pub(super) mod slots;

/// The time range of a report.
#[derive(Clone, Copy, Debug)]
pub struct Window {
    /// The start of the range.
    pub from: DateTime<Utc>,
    /// The end of the range: now, or the end of the logs.
    pub to: DateTime<Utc>,
    /// The number of equal parts for [`LockReport::parts`]. Zero counts as one.
    pub parts: u32,
}

/// The skip reasons of triggers that never waited.
const SKIPPED_IMMEDIATELY: [&str; 2] = [ReasonCode::LockHeld.as_str(), ReasonCode::AlreadyWaiting.as_str()];

/// A run has at most 1,000 retries. Searching no further keeps the time linear if a log repeats one token.
const MAX_ATTEMPTS: usize = 1_024;

/// Accumulates [`Fact`]s, merging those about the same hold or run.
#[derive(Clone, Debug, Default)]
pub struct Tally {
    /// By lock, then by token. The maps are nested because a few locks can have many holds.
    holds: BTreeMap<String, BTreeMap<i64, HoldRecord>>,
    /// Maps a lock and the new holder's token to the expired holder's token.
    taken_over: BTreeMap<(String, i64), i64>,
    /// By lock and run ID.
    lost: BTreeMap<(String, String), Loss>,
    /// By run ID, as is `closed`.
    blocked: BTreeMap<String, LockConflict>,
    closed: HashMap<String, (DateTime<Utc>, RunState, String)>,
    /// Whether some hosts or periods may be missing.
    is_from_logs: bool,
    pub(crate) sharing: Sharing,
    pub(crate) refusals: RefusalCounts,
}

/// The merged facts about one hold.
#[derive(Clone, Debug, Default)]
struct HoldRecord {
    host: Option<String>,
    job: Option<String>,
    command: Option<Command>,
    /// A run and its retries, so there are few enough for a linear search.
    attempts: Vec<HoldAttempt>,
    requeued: BTreeSet<Option<String>>,
    has_expired: bool,
    force_release_reason: Option<String>,
}

/// The part of a hold that belongs to one run.
#[derive(Clone, Debug)]
struct HoldAttempt {
    run: Option<String>,
    from: Option<DateTime<Utc>>,
    end: Option<HoldEnd>,
}

/// A hold whose start is known.
#[derive(Clone, Copy, Debug)]
struct HoldInterval<'a> {
    lock: &'a str,
    token: i64,
    record: &'a HoldRecord,
    from: DateTime<Utc>,
    /// `None` while the lock is still held.
    to: Option<DateTime<Utc>>,
}

impl Tally {
    pub(crate) fn of_logs() -> Self {
        Self { is_from_logs: true, ..Self::default() }
    }

    /// Adds a fact. Of several reports that a run was lost or blocked, the earliest is kept.
    pub fn add(&mut self, fact: Fact) {
        match fact {
            Fact::Held(hold) => self.add_hold(hold),
            Fact::GivenBack { lock, token, run } => drop(self.record(lock, token).requeued.insert(run)),
            Fact::TakenOver { lock, token, from } => drop(self.taken_over.insert((lock, token), from)),
            Fact::Expired { lock, token } => self.record(lock, token).has_expired = true,
            Fact::TakenAway { lock, token, why } => self.record(lock, token).force_release_reason = Some(why),
            Fact::Lost(loss) => {
                let known = self.lost.entry((loss.lock.clone(), loss.run.clone())).or_insert_with(|| loss.clone());
                if loss.at < known.at {
                    *known = loss;
                }
            }
            Fact::HeldOff(conflict) => {
                let known = self.blocked.entry(conflict.run.clone()).or_insert_with(|| conflict.clone());
                let granted_at = known.granted_at.into_iter().chain(conflict.granted_at).min();
                // The report of a finished wait says less about the holder than that of its beginning.
                let rank = |it: &LockConflict| (it.by.held.is_none() && !it.by.is_waiter(), it.at);
                if rank(&conflict) < rank(known) {
                    *known = conflict;
                }
                known.granted_at = granted_at;
            }
            Fact::Closed { run, at, state, reason } => drop(self.closed.insert(run, (at, state, reason))),
        }
    }

    fn add_hold(&mut self, hold: Hold) {
        let record = self.record(hold.lock, hold.token);
        record.host = hold.host.or(record.host.take());
        record.job = hold.job.or(record.job.take());
        record.command = hold.command.or(record.command.take());
        let mut latest = record.attempts.iter_mut().rev().take(MAX_ATTEMPTS);
        let Some(attempt) = latest.find(|attempt| attempt.run == hold.run) else {
            // Most holds have one attempt, and a vector would otherwise allocate four.
            record.attempts.reserve_exact(usize::from(record.attempts.is_empty()));
            return record.attempts.push(HoldAttempt { run: hold.run, from: hold.from, end: hold.end });
        };
        attempt.from = [attempt.from, hold.from].into_iter().flatten().min();
        attempt.end = match (attempt.end, hold.end) {
            // Prefer an end with a measured duration, then the later one.
            (Some(a), Some(b)) if a.held.is_some() == b.held.is_some() => Some(if a.at < b.at { b } else { a }),
            (Some(a), Some(b)) => Some(if a.held.is_some() { a } else { b }),
            (a, b) => a.or(b),
        };
    }

    fn record(&mut self, lock: String, token: i64) -> &mut HoldRecord {
        self.holds.entry(lock).or_default().entry(token).or_default()
    }

    /// Returns whether a fact concerns a run that is already known to have been blocked.
    pub(crate) fn is_about_blocked_run(&self, fact: &Fact) -> bool {
        match fact {
            Fact::Closed { run, .. } | Fact::HeldOff(LockConflict { run, .. }) => self.blocked.contains_key(run),
            _ => false,
        }
    }

    /// Returns the names of all locks that the facts mention, sorted.
    pub fn locks(&self) -> impl Iterator<Item = &str> {
        let locks = self.holds.keys().chain(self.taken_over.keys().map(|(lock, _)| lock));
        let lost = self.lost.keys().map(|(lock, _)| lock);
        let blocked = self.blocked.values().map(|conflict| &conflict.lock);
        locks
            .chain(lost)
            .chain(blocked)
            .chain(self.refusals.locks())
            .map(String::as_str)
            .collect::<BTreeSet<_>>()
            .into_iter()
    }

    /// Returns whether a hold is known to last beyond `at`.
    pub(crate) fn is_held_after(&self, lock: &str, token: i64, at: DateTime<Utc>) -> bool {
        self.intervals(lock).iter().any(|hold| hold.token == token && hold.to.is_none_or(|to| to > at))
    }

    /// Returns a report for each lock with activity in the window, those with the most blocked triggers first.
    pub fn reports(&self, window: Window) -> Vec<LockReport> {
        let mut blocked = self.blocked_triggers(window.to, |at| at >= window.from && at <= window.to);
        let reports =
            self.locks().map(|lock| self.report(lock, &[lock], blocked.remove(lock).unwrap_or_default(), window));
        let mut reports: Vec<_> = reports.filter(has_activity).collect();
        reports.sort_by(by_activity);
        reports
    }

    /// Reports on the holds of `slots` together, under the name `lock`.
    fn report(&self, lock: &str, slots: &[&str], blocked: Vec<BlockedTrigger>, window: Window) -> LockReport {
        let holds: Vec<_> = slots.iter().flat_map(|slot| self.intervals(slot)).collect();
        let granted = || holds.iter().filter(|hold| hold.from >= window.from && hold.from <= window.to);
        let losses = slots.iter().flat_map(|slot| self.losses(slot));
        let mut lost: Vec<Loss> = losses.filter(|loss| loss.at >= window.from).cloned().collect();
        lost.sort_by(|a, b| (a.at, &a.run).cmp(&(b.at, &b.run)));
        let previous_token =
            |hold: &HoldInterval<'_>| self.taken_over.get(&(hold.lock.to_owned(), hold.token)).copied();
        let taken: Vec<i64> = granted().filter_map(previous_token).collect();
        let mut expired: BTreeSet<i64> = taken.iter().copied().collect();
        expired.extend(lost.iter().filter(|loss| loss.is_by_expiry()).map(|loss| loss.token));
        let ended_in_window = holds.iter().filter(|hold| hold.to >= Some(window.from));
        expired.extend(ended_in_window.filter(|hold| hold.record.has_expired).map(|hold| hold.token));
        let waits = blocked.iter().filter(|trigger| has_waited(&trigger.became)).map(|trigger| trigger.waited);
        let parts = utilization(&holds, window);
        let oldest_open = holds.iter().filter(|hold| hold.to.is_none()).min_by_key(|hold| hold.from);
        LockReport {
            lock: lock.to_owned(),
            grants: granted().count(),
            hosts: host_shares(granted(), window.to),
            held: DurationStats::of(granted().filter_map(|hold| Some(elapsed(hold.from, hold.to?))).collect()),
            share: parts.iter().sum::<f64>() / f64::from(window.parts.max(1)),
            parts,
            holder: oldest_open.map(|hold| hold.record.holder(hold.from)),
            waits: DurationStats::of(waits.collect()),
            held_off: blocked,
            expired: expired.len(),
            taken_over: taken.len(),
            lost,
        }
    }

    fn losses(&self, lock: &str) -> impl Iterator<Item = &Loss> {
        let losses = self.lost.range((lock.to_owned(), String::new())..).map(|(_, loss)| loss);
        losses.take_while(move |loss| loss.lock == lock)
    }

    /// Returns the holds of a lock in token order. Each is cut off where the next begins, even if it ended later.
    fn intervals(&self, lock: &str) -> Vec<HoldInterval<'_>> {
        let Some((lock, records)) = self.holds.get_key_value(lock) else { return Vec::new() };
        let mut holds: Vec<_> = records.iter().filter_map(|(token, record)| record.interval(lock, *token)).collect();
        for index in 1..holds.len() {
            let next = holds[index].from;
            let to = &mut holds[index - 1].to;
            *to = Some(to.map_or(next, |to| to.min(next)));
        }
        holds
    }

    /// Groups by lock, oldest first, the triggers that were blocked at a time that `include` accepts.
    fn blocked_triggers(
        &self,
        now: DateTime<Utc>,
        include: impl Fn(DateTime<Utc>) -> bool,
    ) -> BTreeMap<&str, Vec<BlockedTrigger>> {
        let mut by_lock: BTreeMap<&str, Vec<BlockedTrigger>> = BTreeMap::new();
        let (grants, jobs) = (self.first_grants(), self.blocking_jobs());
        for conflict in self.blocked.values().filter(|conflict| include(conflict.at)) {
            let mut trigger = self.trigger(conflict, grants.get(conflict.run.as_str()), now);
            if let (None, Some(run)) = (&conflict.by.job, conflict.by.run.as_deref()) {
                trigger.by.job = jobs.get(&(split_slot(&conflict.lock).0, run)).copied().flatten().map(str::to_owned);
            }
            by_lock.entry(&conflict.lock).or_default().push(trigger);
        }
        by_lock.values_mut().for_each(|triggers| triggers.sort_by(|a, b| (a.at, &a.run).cmp(&(b.at, &b.run))));
        by_lock
    }

    /// Returns when each blocked run first got a lock, if it ever did.
    fn first_grants(&self) -> HashMap<&str, DateTime<Utc>> {
        let reported = self.blocked.values().filter_map(|conflict| Some((conflict.run.as_str(), conflict.granted_at?)));
        let attempts = self.holds.values().flat_map(BTreeMap::values).flat_map(|record| &record.attempts);
        let observed = attempts.filter_map(|attempt| Some((attempt.run.as_deref()?, attempt.from?)));
        let mut grants = HashMap::new();
        for (run, at) in reported.chain(observed.filter(|(run, _)| self.blocked.contains_key(*run))) {
            grants.entry(run).and_modify(|first| *first = at.min(*first)).or_insert(at);
        }
        grants
    }

    fn trigger(&self, conflict: &LockConflict, granted: Option<&DateTime<Utc>>, now: DateTime<Utc>) -> BlockedTrigger {
        // Another host can get the lock for the run before this one has logged the conflict.
        let granted = granted.copied().filter(|at| *at >= conflict.at).or(conflict.granted_at.map(|_| conflict.at));
        let (outcome, until) = match (granted, self.closed.get(&conflict.run)) {
            (Some(at), _) => (WaitOutcome::Ran, at),
            (None, Some((at, state, reason))) => (WaitOutcome::Over { state: *state, reason: reason.clone() }, *at),
            (None, None) => (WaitOutcome::Waiting, now),
        };
        BlockedTrigger {
            run: conflict.run.clone(),
            job: conflict.job.clone(),
            scheduled_at: conflict.scheduled_at,
            at: conflict.at,
            by: conflict.by.clone(),
            waited: if has_waited(&outcome) { elapsed(conflict.at, until) } else { Duration::ZERO },
            became: outcome,
        }
    }

    /// Maps the lock and run ID of each blocking run to the job of its latest hold, in any slot of that lock.
    fn blocking_jobs(&self) -> BlockingJobs<'_> {
        let blockers = self
            .blocked
            .values()
            .filter_map(|conflict| Some((split_slot(&conflict.lock).0, conflict.by.run.as_deref()?)));
        let mut jobs: BlockingJobs<'_> = blockers.map(|blocker| (blocker, None)).collect();
        for (lock, record) in self.holds.iter().flat_map(|(lock, holds)| holds.values().map(move |hold| (lock, hold))) {
            for run in record.attempts.iter().filter_map(|attempt| attempt.run.as_deref()) {
                jobs.entry((split_slot(lock).0, run)).and_modify(|job| *job = record.job.as_deref().or(*job));
            }
        }
        jobs
    }
}

type BlockingJobs<'a> = HashMap<(&'a str, &'a str), Option<&'a str>>;

impl HoldRecord {
    /// Returns the attempts that were not requeued.
    fn started(&self) -> impl Iterator<Item = &HoldAttempt> {
        self.attempts.iter().filter(|attempt| !self.requeued.contains(&attempt.run))
    }

    fn interval<'a>(&'a self, lock: &'a str, token: i64) -> Option<HoldInterval<'a>> {
        let start = |attempt: &HoldAttempt| {
            let held = |end: &HoldEnd| end.held.and_then(|held| TimeDelta::from_std(held).ok()).unwrap_or_default();
            attempt.from.or_else(|| attempt.end.map(|end| end.at - held(&end)))
        };
        let from = self.started().filter_map(start).min()?;
        let newest = self.started().max_by_key(|attempt| start(attempt))?;
        let to = self.started().filter_map(|attempt| Some(attempt.end?.at)).max();
        // The hold continues while its newest attempt is running, even if earlier attempts have ended.
        Some(HoldInterval { lock, token, record: self, from, to: newest.end.and(to) })
    }

    fn holder(&self, since: DateTime<Utc>) -> Holder {
        let run = self.started().max_by_key(|attempt| attempt.from).and_then(|attempt| attempt.run.clone());
        Holder { host: self.host.clone(), job: self.job.clone(), command: self.command.clone(), run, since }
    }
}

/// Orders reports by their blocked triggers and then by their grants, most first.
fn by_activity(a: &LockReport, b: &LockReport) -> Ordering {
    (b.held_off.len(), b.grants, &a.lock).cmp(&(a.held_off.len(), a.grants, &b.lock))
}

fn has_activity(report: &LockReport) -> bool {
    report.grants + report.held_off.len() + report.lost.len() > 0 || report.holder.is_some() || report.share > 0.0
}

fn has_waited(outcome: &WaitOutcome) -> bool {
    !matches!(outcome, WaitOutcome::Over { reason, .. } if SKIPPED_IMMEDIATELY.contains(&reason.as_str()))
}

pub(super) fn elapsed(from: DateTime<Utc>, to: DateTime<Utc>) -> Duration {
    (to - from).to_std().unwrap_or_default()
}

/// Sums the grants and the time held for each host, most grants first.
fn host_shares<'a>(holds: impl Iterator<Item = &'a HoldInterval<'a>>, now: DateTime<Utc>) -> Vec<HostShare> {
    let mut by_host: BTreeMap<&str, (usize, Duration)> = BTreeMap::new();
    for hold in holds {
        let (grants, held) = by_host.entry(hold.record.host.as_deref().unwrap_or("unknown")).or_default();
        *grants += 1;
        *held += elapsed(hold.from, hold.to.unwrap_or(now));
    }
    let share = |(host, (grants, held)): (&str, _)| HostShare { host: host.to_owned(), grants, held };
    let mut shares: Vec<_> = by_host.into_iter().map(share).collect();
    shares.sort_by_key(|share| Reverse((share.grants, share.held)));
    shares
}

/// Returns the fraction of each part of the window in which the lock had any holder.
fn utilization(holds: &[HoldInterval<'_>], window: Window) -> Vec<f64> {
    let count = window.parts.max(1);
    let window_seconds = elapsed(window.from, window.to).as_secs_f64();
    let part_seconds = window_seconds / f64::from(count);
    let mut held = vec![0.0; usize::try_from(count).unwrap_or(1)];
    if window_seconds <= 0.0 {
        return held;
    }
    let mut spans: Vec<_> = holds.iter().map(|hold| (hold.from, hold.to.unwrap_or(window.to))).collect();
    spans.sort_unstable();
    let mut counted_until = window.from;
    for (from, to) in spans {
        let from = elapsed(window.from, from.max(counted_until)).as_secs_f64();
        counted_until = counted_until.max(to);
        let to = elapsed(window.from, to).as_secs_f64();
        for (part, held) in (0_u32..).zip(&mut held) {
            let begin = f64::from(part) * part_seconds;
            *held += (to.min(begin + part_seconds) - from.max(begin)).max(0.0) / part_seconds;
        }
    }
    // Rounding errors can add up to slightly more than a whole part.
    held.iter_mut().for_each(|share| *share = share.min(1.0));
    held
}

#[cfg(test)]
mod tests;
