//! The event of a reload, which names the jobs that it changed.

use super::event;
use crate::clock::counted;

/// How a reload changed this host's jobs.
#[derive(Debug, Default)]
pub(crate) struct JobChanges {
    pub added: Vec<String>,
    pub removed: Vec<String>,
    /// Each job with the names of its changed keys.
    pub changed: Vec<(String, Vec<String>)>,
}

impl JobChanges {
    /// The log names this many jobs of each kind, and counts the rest.
    pub(crate) const MAX_NAMED: usize = 20;
}

pub(crate) fn daemon_reloaded(jobs: usize, schedule_digest: &str, changes: &JobChanges) {
    let with_keys = |(job, keys): &(String, Vec<String>)| match keys.as_slice() {
        [] => job.clone(),
        keys => format!("{job} ({})", keys.join(", ")),
    };
    let (added, removed) = (list(&changes.added), list(&changes.removed));
    let changed = list(&Vec::from_iter(changes.changed.iter().map(with_keys)));
    let lists = [("Added", &added), ("Removed", &removed), ("Changed", &changed)];
    let sentences = lists.iter().filter(|(_, list)| !list.is_empty()).map(|(verb, list)| format!(" {verb}: {list}."));
    let sentences = String::from_iter(sentences);
    event!(info, "daemon.reloaded", {
        jobs, schedule_digest, added, removed, changed,
    }, "Reloaded the configuration with {}.{sentences}", counted(jobs, "job"));
}

fn list(items: &[String]) -> String {
    match items.split_at_checked(JobChanges::MAX_NAMED) {
        Some((named, rest)) if !rest.is_empty() => format!("{} and {} more", named.join(", "), rest.len()),
        _ => items.join(", "),
    }
}
