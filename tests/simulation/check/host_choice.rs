//! `no_retry_codes`, `retry_on` and `prefer_hosts`. The other checks show that a preference loses or delays no run.

use super::Check;
use super::model::{GRACE, Model, lock_of};
use crate::simulation::runtime::Time;
use crate::simulation::scenario::{Job, SECOND};
use crate::simulation::trace::{Row, State};

pub const CHECKS: &[Check] = &[final_exit_codes, retries_elsewhere, preferred_hosts];

/// How long the other hosts may take to learn that a host is available: two heartbeats.
pub const KNOWN_AFTER: Time = 30 * SECOND;

/// Returns each retry with the attempt before it.
fn retries<'a>(model: &Model<'a>) -> impl Iterator<Item = (&'a Row, &'a Row)> {
    let pairs = model.triggers.iter().flat_map(|attempts| attempts.windows(2));
    pairs.map(|pair| (pair[0], pair[1])).filter(|(_, next)| next.kind == "retry")
}

fn final_exit_codes(model: &Model<'_>) {
    for (failed, retry) in retries(model).filter(|(failed, _)| failed.state == "failed" && failed.reason.is_empty()) {
        if model.execution(failed).is_some_and(|it| it.forbids_retry(&it.definition)) {
            model.report("retried_final_code", format!("{} follows an exit code of `no_retry_codes`", retry.name()));
        }
    }
}

/// Returns the job and the hosts that could certainly have taken the run, if nothing but a preference decided that.
fn choice<'a>(model: &Model<'a>, row: &Row) -> Option<(&'a Job, Vec<&'a str>)> {
    let claimed = row.claimed?;
    let from = claimed - KNOWN_AFTER;
    let job = model.stable(&row.job, from.min(model.attempts(row)[0].created), claimed)?;
    let is_available = |host: &&str| {
        model.may_take(job, row, host)
            && model.has_room(host, from, claimed + SECOND)
            && !model.was(host, State::Drained, from - GRACE, claimed)
    };
    // Runs that wait for the same lock take it in the order of its queue, on whichever host asks first.
    let is_rival = |it: &Row| {
        it.id != row.id
            && lock_of(&it.lock) == lock_of(&row.lock)
            && it.created < claimed
            && claimed <= it.waited_until()
    };
    let is_race = model.may_be_granted_while_queueing(row) || model.may_be_granted_behind_waiter(row);
    (model.is_calm(from, claimed) && !model.rows().any(is_rival) && !is_race)
        .then(|| (job, model.hosts().filter(is_available).collect()))
}

fn retries_elsewhere(model: &Model<'_>) {
    for (_, retry) in retries(model) {
        let Some((job, hosts)) = choice(model, retry) else { continue };
        let has_failed = |host: &str| {
            let mut earlier = model.attempts(retry).iter().filter(|it| it.attempt < retry.attempt);
            earlier.any(|it| it.host.as_deref() == Some(host) && matches!(it.state, "failed" | "lost"))
        };
        // A host that has declined the trigger comes after those that have failed.
        let has_declined =
            |host: &str| model.attempts(retry).iter().any(|it| it.host.as_deref() == Some(host) && it.is_declined());
        if job.text("retry_on") == "other_host"
            && retry.host.as_deref().is_some_and(has_failed)
            && let Some(other) = hosts.iter().find(|host| !has_failed(host) && !has_declined(host))
        {
            model.report("retried_on_same_host", format!("{} could have run on {other}", retry.name()));
        }
    }
}

fn preferred_hosts(model: &Model<'_>) {
    for row in model.rows().filter(|row| row.attempt == 1) {
        let (Some((job, hosts)), Some(chosen)) = (choice(model, row), &row.host) else { continue };
        let rank =
            |host: &str| job.list("prefer_hosts").iter().take_while(|it| it.trim_end_matches('*') != host).count();
        // A run that is about to miss its deadline goes to any host.
        let patience = job.start_deadline().min(job.wait_for()) / 2 - 4 * SECOND;
        let is_urgent = row.waited_until() - row.created.min(row.at) > patience;
        if let Some(better) = hosts.iter().find(|host| rank(host) < rank(chosen)).filter(|_| !is_urgent) {
            model.report("preference_ignored", format!("{} ran on {chosen} instead of {better}", row.name()));
        }
    }
}
