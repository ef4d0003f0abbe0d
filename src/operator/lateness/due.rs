//! Finds each job's earliest due time that no start has followed.
//!
//! A job is due at its scheduled times, when its upstream jobs have succeeded, and at the time of a retry or rerun. Each
//! rule applies only to the time in which it was in force, so an edit neither erases nor creates a past due time.

use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};

use crate::clock::Periods;
use crate::job::JobName;
use crate::job::lateness::StartRule;
use crate::job::schedule::Schedule;
use crate::store::watches::{Due, ExcusesByJob, Progress, ProgressByTime, StartedRuns, Subject, Watch};
use crate::store::{Store, StoreError};

/// A late run can start after a few newer ones.
const NEWEST_STARTS: u32 = 3;
const NEWEST_UPSTREAM_RUNS: u32 = 50;

/// This many runs are searched for attempts that follow a decline. A trigger can have one attempt for each host.
const NEWEST_ATTEMPTS: u32 = 100;

const MAX_INTERVAL: Duration = Duration::from_secs(24 * 3_600);

/// How long after its end a success may be recorded, as after an outage, and still make a downstream job due.
const MAX_RESULT_DELAY: Duration = Duration::from_secs(24 * 3_600);

/// A run of a job with `decline_codes` counts as a start once it has ended or has been running this long. Until then, the
/// lock that it holds keeps the job from becoming late.
const DECLINE_WITHIN: Duration = Duration::from_secs(60);

/// Updates `due` in each watch, and plans a check for when it can first be late. Returns the excuses of those that are
/// due. Cancel safe.
pub(super) async fn update(
    records: &Store,
    watches: &mut [Watch],
    now: DateTime<Utc>,
) -> Result<ExcusesByJob, StoreError> {
    watches.iter_mut().for_each(|watch| settle_unwatched(watch, now));
    settle_started(records, watches, Some(now)).await?;
    note_attempts_after_declines(records, watches).await?;
    let upstream: Vec<_> = watches.iter().flat_map(upstream_jobs).collect();
    let upstream = records.started_runs(&upstream, NEWEST_UPSTREAM_RUNS).await?;
    let pending = watches.iter().filter(|watch| !candidates(watch, &upstream, &Periods::default(), now).is_empty());
    let pending: Vec<_> = pending.map(|watch| (watch.subject.clone(), watch.settled_through)).collect();
    let excuses = records.excuses(&pending).await?;
    let (mut found, mut times) = (Vec::new(), Vec::new());
    for watch in watches.iter() {
        let candidates = candidates(watch, &upstream, &excuses.of(&watch.subject).own_pauses(), now);
        for Candidate { due, upstream } in &candidates {
            times.extend(upstream.iter().chain([&watch.subject]).map(|subject| (subject.clone(), due.scheduled_at)));
        }
        found.push(candidates);
    }
    let progress = records.progress_of(&times).await?;
    for (watch, candidates) in watches.iter_mut().zip(found) {
        choose(watch, &candidates, &progress, now);
    }
    Ok(excuses)
}

/// Settles the due times that a start has followed. Without `now`, a run that may yet decline is left to the next check.
/// Cancel safe.
pub(super) async fn settle_started(
    records: &Store,
    watches: &mut [Watch],
    now: Option<DateTime<Utc>>,
) -> Result<(), StoreError> {
    let since: Vec<_> = watches.iter().map(|watch| (watch.subject.clone(), watch.settled_through)).collect();
    let runs = records.started_runs(&since, NEWEST_STARTS).await?;
    for watch in watches {
        let late_since = watch.late_since;
        for run in runs.get(&watch.subject).into_iter().flatten() {
            let is_young = now.is_none_or(|now| now < run.started_at + DECLINE_WITHIN);
            if watch.rule.may_decline && run.finished_at.is_none() && is_young {
                continue;
            }
            // Any success sends the recovery, even that of a run that began before the job was due.
            let recovery =
                run.finished_at.filter(|at| run.has_succeeded && late_since.is_some_and(|since| since < *at));
            settle(watch, recovery.unwrap_or(run.started_at));
        }
    }
    Ok(())
}

/// The attempt that follows a decline is due like a retry. It can end within moments, so the poll of open runs misses it.
async fn note_attempts_after_declines(records: &Store, watches: &mut [Watch]) -> Result<(), StoreError> {
    let mut watches = Vec::from_iter(watches.iter_mut().filter(|watch| watch.due.is_none() && is_handed_on(watch)));
    let since = Vec::from_iter(watches.iter().map(|watch| (watch.subject.clone(), watch.settled_through)));
    let attempts = records.attempts_after_declines(&since, NEWEST_ATTEMPTS).await?;
    for watch in &mut watches {
        let own = attempts.iter().filter(|(subject, _)| *subject == watch.subject).map(|(_, due)| *due);
        watch.repeat = own.chain(watch.repeat).filter(|due| due.at > watch.settled_through).min();
    }
    Ok(())
}

/// Whether a trigger may have been declined and passed to another host, which a host's own copy cannot be.
fn is_handed_on(watch: &Watch) -> bool {
    let may_decline = watch.rule.may_decline || watch.unsettled_rules().any(|former| former.rule.may_decline);
    may_decline && watch.subject.target.as_str().is_empty()
}

pub(super) fn settle(watch: &mut Watch, through: DateTime<Utc>) {
    let through = through.max(watch.settled_through);
    watch.settled_through = through;
    watch.drop_settled_rules();
    if watch.due.is_some_and(|due| due.at <= through) {
        (watch.due, watch.counted_from, watch.late_since) = (None, None, None);
        watch.cause.clear();
    }
}

/// Settles the time in which the job was disabled or never late, and starts over if the clock has stepped back.
fn settle_unwatched(watch: &mut Watch, now: DateTime<Utc>) {
    let latest = watch.due.map_or(watch.settled_through, |due| due.at);
    if latest > now + TimeDelta::minutes(1) {
        settle(watch, DateTime::<Utc>::MAX_UTC);
        watch.settled_through = now;
        watch.former_rules.clear();
    }
    let unwatched = versions(watch, now).filter(|version| version.rule.late_after.is_none());
    if let Some(until) = unwatched.map(|version| version.until).max() {
        settle(watch, until);
    }
}

/// A rule, and the unsettled time in which it applied: later than `after`, up to and including `until`.
struct Version<'a> {
    rule: &'a StartRule,
    after: DateTime<Utc>,
    until: DateTime<Utc>,
}

fn versions(watch: &Watch, now: DateTime<Utc>) -> impl Iterator<Item = Version<'_>> {
    let rules = watch.unsettled_rules().map(|former| (former.until, &former.rule)).chain([(now, &watch.rule)]);
    rules.scan(watch.settled_through, move |after, (until, rule)| {
        let version = Version { rule, after: *after, until: until.min(now) };
        *after = version.after.max(version.until);
        Some(version)
    })
}

fn upstream_of(watch: &Watch, rule: &StartRule) -> Vec<Subject> {
    rule.after.iter().map(|job| Subject::new(job.as_str(), &watch.subject.target)).collect()
}

fn upstream_jobs(watch: &Watch) -> Vec<(Subject, DateTime<Utc>)> {
    let rules = watch.unsettled_rules().map(|former| &former.rule).chain([&watch.rule]);
    let subjects = rules.filter(|_| watch.due.is_none()).flat_map(|rule| upstream_of(watch, rule));
    subjects.map(|subject| (subject, watch.settled_through)).collect()
}

/// A possible due time.
struct Candidate {
    due: Due,
    /// If it is the success of an upstream job, all upstream jobs.
    upstream: Vec<Subject>,
}

fn candidates(watch: &Watch, upstream_runs: &StartedRuns, pauses: &Periods, now: DateTime<Utc>) -> Vec<Candidate> {
    let plain = |due| Candidate { due, upstream: Vec::new() };
    if let Some(due) = watch.due {
        return vec![plain(due)];
    }
    let mut found = Vec::from_iter(watch.repeat.filter(|due| due.at > watch.settled_through).map(plain));
    for version in versions(watch, now) {
        let scheduled = first_scheduled(watch, &version, pauses).filter(|at| *at + version.rule.start_delay <= now);
        found.extend(scheduled.map(|at| plain(Due { at, scheduled_at: at })));
        let upstream = upstream_of(watch, version.rule);
        for run in upstream.iter().filter_map(|subject| upstream_runs.get(subject)).flatten() {
            if let Some(at) = run.finished_at.filter(|_| run.has_succeeded)
                && version.after < at
                && at <= version.until
                && pauses.containing(at).is_none()
            {
                found.push(Candidate { due: Due { at, scheduled_at: run.counts_for }, upstream: upstream.clone() });
            }
        }
    }
    found
}

/// Returns the first scheduled time that is not paused, and whose delayed start is not either.
fn first_scheduled(watch: &Watch, version: &Version<'_>, pauses: &Periods) -> Option<DateTime<Utc>> {
    let schedule = Schedule::from_stored(&version.rule.schedule, &JobName::new(&watch.subject.job).ok()?)?;
    let mut after = version.after;
    loop {
        let at = schedule.next_after(after).filter(|at| *at <= version.until)?;
        let resumes = |delay: Duration| Some(pauses.containing(at + delay)?.end - delay);
        match resumes(Duration::ZERO).max(resumes(version.rule.start_delay)) {
            None => return Some(at),
            Some(end) if end > version.until => return None,
            Some(end) => after = end - TimeDelta::nanoseconds(1),
        }
    }
}

/// Makes the earliest real candidate the watch's due time.
fn choose(watch: &mut Watch, candidates: &[Candidate], progress: &ProgressByTime, now: DateTime<Utc>) {
    let may_decline = watch.rule.may_decline;
    let progress_of = |subject: &Subject, due: Due| -> Progress {
        let found = progress.get(&(subject.clone(), due.scheduled_at)).copied().unwrap_or_default();
        if may_decline { Progress { last_start: found.last_ended_start, ..found } } else { found }
    };
    // A downstream job runs once for each scheduled time, when the last of its upstream jobs first succeeds.
    let is_real = |Candidate { due, upstream }: &&Candidate| {
        let successes: Option<Vec<_>> = upstream.iter().map(|job| progress_of(job, *due).first_success).collect();
        let own = progress_of(&watch.subject, *due);
        let is_open = own.last_start.is_none() && !own.is_cancelled_by_operator;
        upstream.is_empty() || is_open && successes.and_then(|ends| ends.into_iter().max()) == Some(due.at)
    };
    let earliest = candidates.iter().filter(is_real).map(|candidate| candidate.due).min();
    let last_start = candidates.iter().filter_map(|it| progress_of(&watch.subject, it.due).last_start).max();
    let cancelled = earliest.filter(|due| progress_of(&watch.subject, *due).is_cancelled_by_operator);
    watch.due = earliest;
    if let Some(through) = last_start.max(cancelled.map(|due| due.at)) {
        settle(watch, through);
    }
    watch.check_at = match (earliest, watch.due) {
        (_, Some(due)) => due.at + check_interval(&watch.rule),
        // A later time may be due.
        (Some(_), None) => now,
        (None, None) => {
            settle(watch, now - undecided_time(watch, now));
            next_check(watch, now)
        }
    };
}

/// How far back a time can still turn out to be due.
fn undecided_time(watch: &Watch, now: DateTime<Utc>) -> Duration {
    let delay = |rule: &StartRule| if rule.after.is_empty() { rule.start_delay } else { MAX_RESULT_DELAY };
    versions(watch, now).map(|version| delay(version.rule)).max().unwrap_or_default()
}

/// The longest time for which a job that may become due can go unchecked.
pub(super) fn check_interval(rule: &StartRule) -> Duration {
    rule.late_without_host().unwrap_or(MAX_INTERVAL).clamp(Duration::from_secs(1), MAX_INTERVAL)
}

fn next_check(watch: &Watch, now: DateTime<Utc>) -> DateTime<Utc> {
    let (rule, latest) = (&watch.rule, now + MAX_INTERVAL);
    if !rule.after.is_empty() || is_handed_on(watch) || watch.unsettled_rules().next().is_some() {
        return now + check_interval(rule);
    }
    let future = Version { rule, after: watch.settled_through, until: latest };
    let next = first_scheduled(watch, &future, &Periods::default()).zip(rule.late_without_host());
    next.map_or(latest, |(at, limit)| latest.min(at + limit))
}

#[cfg(test)]
mod tests;
