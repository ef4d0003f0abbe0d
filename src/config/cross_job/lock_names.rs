//! Refuses the uses of a lock name that seem to exclude each other but do not.
//!
//! Names are compared exactly, so `db` and `DB` are two locks. So are `db` and `db@HOST`, which is what a job takes that
//! runs on every host.

use std::collections::{BTreeMap, HashMap, HashSet};

use super::{Entry, JobIndex};
use crate::config::document::Location;
use crate::config::problem::Problem;
use crate::job::JobName;
use crate::lock::Resource;

/// The lock names of a configuration.
#[derive(Debug, Default)]
pub(crate) struct LockNames {
    /// The first spelling of each name, by its [`folded`] form.
    spellings: HashMap<String, String>,
    /// The own locks of jobs whose names differ only in case from an earlier job's.
    other_spellings: HashSet<String>,
    /// The locks that each host takes separately, each with one job that does so.
    per_host: HashMap<Resource, JobName>,
}

fn folded(name: &str) -> String {
    name.trim().to_lowercase()
}

impl LockNames {
    /// Explains why a command or client that takes `lock` would not exclude the jobs that it seems to.
    pub(crate) fn objection(&self, lock: &Resource) -> Option<String> {
        if let Some(known) = self.other_spelling(lock.as_str()) {
            return Some(format!(
                "the configuration spells this lock {known:?}, which is a different lock; use that name"
            ));
        }
        let job = self.per_host.get(lock)?;
        Some(format!(
            "job {job} takes this lock separately on each host; lock \"{lock}@HOST\" to exclude it on one host, or give \
             it `lock_scope = \"cluster\"`"
        ))
    }

    fn other_spelling(&self, name: &str) -> Option<&String> {
        self.spellings.get(&folded(name)).filter(|known| *known != name && !self.other_spellings.contains(name))
    }

    fn add(&mut self, name: &str, location: &Location) -> Option<Problem> {
        self.spellings.entry(folded(name)).or_insert_with(|| name.to_owned());
        let known = self.other_spelling(name)?;
        let message = format!("This differs from the lock {known:?} only in case or spaces, but is a separate lock.");
        Some(location.problem(message, format!("Write {known:?}, or use a clearly different name.")).cross_key())
    }
}

impl JobIndex {
    /// Collects the lock names, and the problems with them. `tables` are the `[locks.NAME]` tables.
    pub(crate) fn lock_names(&self, tables: &BTreeMap<String, Location>) -> (LockNames, Vec<Problem>) {
        let mut names = LockNames::default();
        let mut jobs = Vec::from_iter(self.jobs.iter().filter(|(_, entry)| entry.enabled));
        jobs.sort_by_key(|(_, entry)| entry.order);
        for (job, _) in jobs.iter().filter(|(_, entry)| entry.lock.is_none()) {
            let lock = job.own_lock().to_string();
            if *names.spellings.entry(folded(&lock)).or_insert_with(|| lock.clone()) != lock {
                names.other_spellings.insert(lock);
            }
        }
        let of_tables = tables.iter().map(|(name, location)| (name.as_str(), location));
        let of_jobs =
            jobs.iter().filter_map(|(_, entry)| entry.lock.as_ref()).map(|it| (it.value.as_str(), &it.location));
        let mut named = Vec::from_iter(of_tables.chain(of_jobs));
        // Of two spellings, the one with spaces is the mistake.
        named.sort_by_key(|(name, _)| name.trim() != *name);
        let mut problems = Vec::from_iter(named.into_iter().filter_map(|(name, at)| names.add(name, at)));

        jobs.retain(|(_, entry)| entry.run_on.is_some());
        let (per_host, shared): (Vec<_>, Vec<_>) = jobs.into_iter().partition(|(_, entry)| entry.has_host_lock());
        names.per_host = per_host.iter().map(|&(job, entry)| (lock_of(job, entry), job.clone())).collect();
        if !per_host.is_empty() {
            problems.extend(split_locks(&per_host, &shared));
        }
        (names, problems)
    }
}

fn lock_of(job: &JobName, entry: &Entry) -> Resource {
    entry.lock.as_ref().map_or_else(|| job.own_lock(), |lock| lock.value.clone())
}

/// Reports each job of `per_host` whose lock a job of `shared` takes too. If it is the job's own lock, which has no key,
/// the jobs that name it are reported instead.
fn split_locks(per_host: &[(&JobName, &Entry)], shared: &[(&JobName, &Entry)]) -> Vec<Problem> {
    let mut users: HashMap<Resource, Vec<(&JobName, &Entry)>> = HashMap::new();
    for &(job, entry) in shared {
        users.entry(lock_of(job, entry)).or_default().push((job, entry));
    }
    let mut problems = Vec::new();
    for &(every, own) in per_host {
        let lock = lock_of(every, own);
        let reported = if own.lock.is_some() { 1 } else { usize::MAX };
        for (one, other) in users.get(&lock).into_iter().flatten().take(reported) {
            let message = format!(
                "Jobs {one} and {every} name the same lock but do not exclude each other: {every} runs on every host \
                 and takes \"{lock}@HOST\", while {one} takes \"{lock}\"."
            );
            let remedy = format!("Set `lock_scope = \"cluster\"` for {every}, or use separate locks.");
            let key = own.lock.as_ref().or(other.lock.as_ref());
            problems.extend(key.map(|key| key.location.problem(message, remedy).cross_key()));
        }
    }
    problems
}
