//! `decline_codes`: a declined trigger goes at once to another host, and is skipped only if none is left.

use super::Check;
use super::host_choice::KNOWN_AFTER;
use super::model::{GRACE, Model};
use crate::simulation::scenario::SECOND;
use crate::simulation::trace::{Row, State};

pub const CHECKS: &[Check] = &[records, no_second_offer, no_host_left_out, promptness];

/// Returns each attempt that follows a declined one, with the hosts that have declined since the trigger last ran.
fn handed_on<'a>(model: &Model<'a>) -> Vec<(&'a Row, Vec<&'a str>)> {
    let mut found = Vec::new();
    for attempts in &model.triggers {
        let mut hosts = Vec::new();
        for row in attempts {
            if !hosts.is_empty() && row.kind == "retry" {
                found.push((*row, hosts.clone()));
            }
            if row.is_declined() {
                hosts.extend(row.host.as_deref());
            } else {
                hosts.clear();
            }
        }
    }
    found
}

fn records(model: &Model<'_>) {
    let handed_on = handed_on(model);
    for row in model.rows().filter(|row| row.is_declined()) {
        let is_true = match row.reason.as_str() {
            "declined" => model.execution(row).is_some_and(|it| it.declined()),
            _ => handed_on.iter().any(|(it, _)| it.id == row.id),
        };
        if !is_true {
            model.report("invented_decline", format!("{} was not declined", row.name()));
        }
    }
}

fn no_second_offer(model: &Model<'_>) {
    for (row, declined_by) in handed_on(model) {
        if model.execution(row).is_some_and(|it| declined_by.contains(&it.host.as_str()))
            && !model.may_be_unaware_of_decline(row)
        {
            model.report("offered_again", format!("{} ran on a host that had declined", row.name()));
        }
    }
}

fn no_host_left_out(model: &Model<'_>) {
    for (row, declined_by) in
        handed_on(model).into_iter().filter(|(row, _)| ["all_declined", "no_host"].contains(&row.reason.as_str()))
    {
        let (from, to) = (row.ended() - SECOND, row.ended());
        let is_left = |host: &&str| {
            !declined_by.contains(host)
                && model.always(&row.job, from, to, |job| model.may_take(job, row, host))
                && model.is_healthy(host, from, to)
                && !model.was(host, State::Drained, from, to)
        };
        if let Some(host) = model.hosts().find(is_left) {
            model.report("dropped_before_all_declined", format!("{} could have run on {host}", row.name()));
        }
    }
}

/// While all hosts are well, the attempt waits only for its lock, a run slot or an older run of its job.
fn promptness(model: &Model<'_>) {
    for (row, _) in handed_on(model) {
        let (from, to) = (row.created, row.created + GRACE);
        let is_open = |it: &Row| it.job == row.job && it.id != row.id && it.created <= to && from + SECOND < it.ended();
        if row.waited_until().min(model.now) > to
            && model.stable(&row.job, from - GRACE, to).is_some()
            && model.hosts().all(|host| model.has_room(host, from - KNOWN_AFTER, to))
            && model.holders(&row.lock, from + SECOND, to).next().is_none()
            && !model.rows().any(is_open)
            && !model.may_wait_for_cleanup(row, from, to)
            && !model.is_held_by_blackout(row, to)
        {
            model.report("slow_hand_on", format!("{} waited although nothing was in its way", row.name()));
        }
    }
}
