//! The activity log has every operator's action, and tells a consistent story of each job's definition.

use std::collections::BTreeMap;

use super::Check;
use super::model::Model;
use crate::simulation::trace::clock;

pub const CHECKS: &[Check] = &[has_every_action, tells_each_change_once];

fn has_every_action(model: &Model<'_>) {
    let entries = || model.trace.activity.values();
    for request in model.trace.requests.iter().filter(|request| !request.is_backfill) {
        if !model.trace.activity.contains_key(&request.id) {
            model.report("action_not_recorded", format!("the request for {} at {}", request.job, clock(request.made)));
        }
    }
    for run in &model.trace.cancelled {
        let job = model.trace.rows.get(run).map(|row| &row.job);
        let may_cancel = |action: &str| action.starts_with("cancel") || action == "release";
        if !entries().any(|entry| may_cancel(&entry.action) && job.is_none_or(|job| entry.job.as_ref() == Some(job))) {
            model.report("action_not_recorded", format!("the cancellation of {run}"));
        }
    }
    for (at, run) in &model.trace.clears {
        if !entries().any(|entry| entry.action == "clear") {
            model.report("action_not_recorded", format!("the clearing of {run} at {}", clock(*at)));
        }
    }
}

fn tells_each_change_once(model: &Model<'_>) {
    let mut counts: BTreeMap<(&str, &str), usize> = BTreeMap::new();
    for entry in model.trace.activity.values().filter(|entry| entry.by.starts_with("daemon@")) {
        *counts.entry((&entry.object, &entry.action)).or_default() += 1;
    }
    let edits = model.trace.versions.len() - 1;
    for (&(job, action), &count) in &counts {
        let allowed = match action {
            "added" => 1 + counts.get(&(job, "removed")).copied().unwrap_or_default(),
            _ => model.allowed_change_entries(),
        };
        if count > allowed {
            model.report("change_recorded_twice", format!("{job} was {action} {count} times in {edits} edits"));
        }
    }
}
