//! Explains why a job is late. Unlike the decision, this uses the records of runs that did not start.
//!
//! Clients without a token can read the result, so it contains no commands.

use chrono::{DateTime, TimeDelta, Utc};

use super::joins::BlockedJoins;
use crate::job::JobName;
use crate::lock::{HTTP_USER, Resource, split_slot};
use crate::operator::health::{argument, chains, next_step};
use crate::operator::history::failed_upstream;
use crate::operator::redaction::Redact;
use crate::operator::run_details::describe_holder;
use crate::operator::timestamp;
use crate::operator::why::{describe_missed_reason, describe_reason};
use crate::store::watches::{Availability, Watch};
use crate::store::{Attempt, HeldBy, Store, StoreError};
use crate::trigger::{MissedReason, RangeKind, RunState};

const MAX_HOSTS: usize = 5;

/// The start of every explanation that blames the hosts.
const NO_HOST: &str = "No host can run it";

/// Whether the stored explanation blames the hosts although one can run the job again.
pub(super) fn is_outdated(watch: &Watch, hosts: &Availability, now: DateTime<Utc>) -> bool {
    watch.cause.starts_with(NO_HOST) && hosts.without_host_since(&watch.subject, now).is_none()
}

/// Returns sentences without a final period. Cancel safe.
pub(super) async fn explain(
    store: &Store,
    watch: &Watch,
    hosts: &Availability,
    now: DateTime<Utc>,
) -> Result<String, StoreError> {
    if hosts.without_host_since(&watch.subject, now).is_some() {
        return Ok(no_host(watch, hosts));
    }
    let advice = format!("Check `cronlatch why {}`", argument(&watch.subject.job));
    let Some(mut attempt) = due_attempt(store, watch).await? else {
        let blocked = BlockedJoins::read(store, std::slice::from_ref(watch), now).await?;
        return Ok(match blocked.trigger_of(watch).and_then(|line| Some((line, failed_upstream(line)?))) {
            Some((line, cause)) => chains::problem(line, cause).message().trim_end_matches('.').to_owned(),
            None => match missed_reason(store, watch).await? {
                Some(reason) => format!("That run was missed: {}. {advice}", describe_missed_reason(reason)),
                None => format!("No host has claimed that run. {advice}"),
            },
        });
    };
    let holder = current_holder(store, &attempt.row.resource).await?;
    attempt.redact();
    let Attempt { row, held, .. } = attempt;
    let state = match row.state {
        RunState::Waiting | RunState::Claimed => format!("is still {}", row.state),
        RunState::Failed => "failed to start".to_owned(),
        state => format!("was {state}"),
    };
    let in_words = |reason| match MissedReason::from_column(reason).filter(|_| row.state == RunState::Missed) {
        Some(missed) => format!(": {}", describe_missed_reason(missed)),
        None => format!(": {}", describe_reason(reason)),
    };
    let reason = row.reason.as_deref().map_or_default(in_words);
    let blocker = holder.or_else(|| Some(format!("It was blocked by {}. ", name(held?)))).unwrap_or_default();
    Ok(format!("That run {state}{}. {blocker}{advice}", reason.trim_end_matches('.')))
}

fn no_host(watch: &Watch, hosts: &Availability) -> String {
    if let Some(host) = hosts.host_with_invalid_file(&watch.subject) {
        return format!("{NO_HOST}: {host} has an invalid file and did not load it. Run `cronlatch check` there");
    }
    let eligible = hosts.eligible_hosts(&watch.subject);
    if eligible.is_empty() {
        return format!("{NO_HOST}, because none matches its `hosts` and `labels`");
    }
    let states = eligible.iter().take(MAX_HOSTS).map(|(host, is_absent)| match (is_absent, hosts.is_drained(host)) {
        (true, true) => format!("{host} has no running daemon and also needs `cronlatch hosts undrain {host}`"),
        (true, false) => format!("{host} has no running daemon"),
        (false, _) => format!("{host} is drained"),
    });
    let advice = if hosts.has_silent_host(&watch.subject) {
        next_step::CHECK_DAEMON.trim_end_matches('.')
    } else if eligible.iter().any(|(_, is_absent)| *is_absent) {
        "Start a daemon. If a host is gone for good, run `cronlatch hosts forget HOST`; \
         `[daemon] ephemeral` does that at each clean stop"
    } else {
        "Run `cronlatch hosts undrain HOST`"
    };
    format!("{NO_HOST}: {}. {advice}", Vec::from_iter(states).join(", "))
}

async fn due_attempt(store: &Store, watch: &Watch) -> Result<Option<Attempt>, StoreError> {
    let (Some(due), Ok(job)) = (watch.due, JobName::new(&watch.subject.job)) else { return Ok(None) };
    let attempts = store.attempts(&job, &(due.scheduled_at..due.scheduled_at + TimeDelta::milliseconds(1))).await?;
    let is_unstarted =
        |it: &Attempt| it.row.target == watch.subject.target && (it.row.started_at.is_none() || it.row.is_declined());
    Ok(attempts.into_iter().filter(is_unstarted).max_by_key(|it| it.row.attempt))
}

/// Catch-up records the times that it leaves out as ranges, which have no attempts.
async fn missed_reason(store: &Store, watch: &Watch) -> Result<Option<MissedReason>, StoreError> {
    let (Some(due), Ok(job)) = (watch.due, JobName::new(&watch.subject.job)) else { return Ok(None) };
    let mut ranges = store.ranges_at(&job, due.scheduled_at).await?.into_iter().map(|it| it.range);
    let missed = ranges.find(|range| range.target == watch.subject.target && range.kind == RangeKind::Missed);
    Ok(missed.and_then(|range| MissedReason::from_column(&range.reason)))
}

async fn current_holder(store: &Store, lock: &str) -> Result<Option<String>, StoreError> {
    let Ok(lock) = Resource::new(split_slot(lock).0) else { return Ok(None) };
    let Some(row) = store.lock(&lock).await?.filter(|row| row.is_live()) else { return Ok(None) };
    let held = store.holder_of(&lock, row.holder.token).await?;
    let since = timestamp::display(row.holder.acquired_at);
    Ok(held.map(|held| format!("Lock {lock} was taken at {since} by {}. ", name(held))))
}

fn name(held: HeldBy) -> String {
    match (&held.holding, &held.host) {
        (Some(client), Some(label)) if client.user == HTTP_USER && client.command == *label => describe_holder(&held),
        (Some(command), Some(host)) => {
            let pid = command.pid.map_or_default(|pid| format!(" (pid {pid})"));
            format!("{} on {host}{pid}", command.user)
        }
        _ => describe_holder(&HeldBy { holding: None, ..held }),
    }
}
