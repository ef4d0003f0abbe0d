//! Warns if more jobs are due at the same time than their lock has slots, so that some can be skipped.
//!
//! Downstream jobs are left out: they have no predictable start, and wait for their lock whatever their `overlap` is.
//!
//! The search looks at least ten years ahead, but its work is limited. It can miss a rare collision among very frequent
//! schedules, or among thousands of shared locks.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use chrono::{DateTime, Utc};
use wildmatch::WildMatch;

use super::{JobIndex, MAX_LISTED};
use crate::clock::counted;
use crate::config::problem::Problem;
use crate::contention::times;
use crate::job::schedule::collisions::{Collisions, Frequency, Series, find};
use crate::job::schedule::join_list;
use crate::job::{Job, JobName, Overlap};

/// The search steps that all locks share, and the most that one lock gets. A step takes about a microsecond.
const SHARED_STEPS: usize = 400_000;
const MAX_STEPS: usize = 100_000;

/// The steps that each job adds to those of its lock.
const STEPS_PER_JOB: usize = 32;

/// The collisions on one lock.
struct Finding<'a> {
    collisions: Collisions,
    /// The jobs of each series that the collisions refer to.
    jobs: Vec<Vec<&'a Job>>,
}

impl JobIndex {
    /// Returns at most one warning for each lock, and one for each job that collides with itself. `jobs` are the valid jobs.
    pub fn collision_warnings<'a>(&self, jobs: impl Iterator<Item = &'a Job>, now: DateTime<Utc>) -> Vec<Problem> {
        let mut locks: BTreeMap<_, Vec<&Job>> = BTreeMap::new();
        for job in jobs.filter(|job| job.enabled && !job.schedule.is_manual()) {
            locks.entry(&job.resource).or_default().push(job);
        }
        let fleets = locks.values().flatten().filter_map(|job| self.fleet_collision(job));
        let mut warnings: Vec<_> = fleets.collect();
        locks.retain(|_, jobs| jobs.len() > 1 && jobs.iter().any(|job| skips(job)));
        let share = (SHARED_STEPS / locks.len().max(1)).min(MAX_STEPS);
        let warning = |jobs: Vec<&'a Job>| {
            let steps = share + STEPS_PER_JOB * jobs.len();
            // `LOCK@HOST` is a different lock.
            let (per_host, shared): (Vec<_>, Vec<_>) = jobs.iter().partition(|job| job.has_host_lock());
            let shared = search(&shared, now, &mut { steps });
            self.describe(&shared.or_else(|| search_each_host(&per_host, now, steps))?)
        };
        warnings.extend(locks.into_values().filter_map(warning));
        warnings
    }

    /// Warns about a job that does not wait, although all its hosts ask for one lock in the same second.
    fn fleet_collision(&self, job: &Job) -> Option<Problem> {
        let limit = job.lock_limit();
        (job.cluster_lock && !job.splay_by_host && skips(job)).then_some(())?;
        let message = format!(
            "Job {} is due on all its hosts at once and they share one lock, so it is skipped on all but {}.",
            job.name,
            counted(limit as usize, "host")
        );
        let remedy = "Set `overlap = \"wait\"`, and a `wait_for` that allows for the other hosts' runs.";
        Some(self.jobs.get(&job.name)?.location.problem(message, remedy))
    }

    fn describe(&self, Finding { collisions, jobs }: &Finding<'_>) -> Option<Problem> {
        let jobs_of = |series: &BTreeSet<usize>| {
            let mut jobs: Vec<&Job> = series.iter().flat_map(|index| &jobs[*index]).copied().collect();
            jobs.sort_by_key(|job| &job.name);
            jobs
        };
        let due = jobs_of(&collisions.due_next);
        let others = jobs_of(&(&collisions.involved - &collisions.due_next));
        let skipping: Vec<_> = due.iter().copied().filter(|job| skips(job)).collect();
        let last = skipping.last()?;
        let slots = last.lock_slots() as usize;
        let lock = match slots {
            1 => format!("{:?}", last.resource.as_str()),
            _ => format!("{:?}, which has {slots} slots,", last.resource.as_str()),
        };
        let has_exclusive = due.iter().any(|job| weight(job) > 1);
        let outcome = match due.len().saturating_sub(slots) {
            _ if skipping.len() < due.len() || has_exclusive => format!("{} can be skipped", list(&skipping)),
            1 => "one of them will be skipped".to_owned(),
            count => format!("{count} of them will be skipped"),
        };
        let next = collisions.next.format("%Y-%m-%d %H:%M:%SZ");
        let mut message = format!(
            "Jobs {} share lock {lock} and are due together at {next}, so {outcome}.{}",
            list(&due),
            describe_frequency(collisions.frequency)
        );
        if !others.is_empty() {
            message += &format!(" Later collisions also involve {}.", list(&others));
        }
        let remedy = remedy(skipping.iter().chain(&others).copied().filter(|job| skips(job)), last);
        // A job can name the default lock of another, which then has no `lock` key.
        let key = skipping.iter().rev().chain(&due).find_map(|job| self.jobs.get(&job.name)?.lock.as_ref())?;
        Some(key.location.problem(message, remedy))
    }
}

/// Waiting is not suggested for a job with `replace`, because it would no longer stop its previous run.
fn remedy<'a>(at_risk: impl Iterator<Item = &'a Job>, on_lock: &Job) -> String {
    let (replacing, skipping): (Vec<_>, Vec<_>) = at_risk.partition(|job| matches!(job.overlap, Overlap::Replace(_)));
    let wait = || format!("Set `overlap = \"wait\"` for {}", list(&skipping));
    if replacing.is_empty() {
        let more_slots = if on_lock.lock_limit() > 1 { ", increase `slots`" } else { "" };
        return format!("{}{more_slots}, or give the jobs different times.", wait());
    }
    let can_have_slots = !on_lock.resource.as_str().starts_with(JobName::LOCK_PREFIX);
    let more_slots =
        if can_have_slots { " or, if they can safely run at once, give the lock more `slots`" } else { "" };
    let keep =
        format!("To keep `overlap = \"replace\"` for {}, give the jobs different times{more_slots}.", list(&replacing));
    if skipping.is_empty() { keep } else { format!("{}. {keep}", wait()) }
}

/// `replace` stops only the job's own run, and skips the trigger if another job holds the lock.
fn skips(job: &Job) -> bool {
    !matches!(job.overlap, Overlap::Wait(_))
}

/// The number of slots that a run occupies.
fn weight(job: &Job) -> usize {
    (job.lock_slots() / job.lock_limit()) as usize
}

fn search<'a>(jobs: &[&'a Job], now: DateTime<Utc>, steps: &mut usize) -> Option<Finding<'a>> {
    let slots = jobs.first()?.lock_slots() as usize;
    if jobs.iter().map(|job| weight(job)).sum::<usize>() <= slots {
        return None;
    }
    let mut groups: Vec<Vec<&Job>> = Vec::new();
    let mut first_with_form = HashMap::new();
    for job in jobs {
        let first = *first_with_form.entry((job.schedule.canonical_form(), job.start_delay)).or_insert(groups.len());
        // Schedules with the same form still differ if they use `H`.
        match groups.get_mut(first).filter(|group| group[0].schedule == job.schedule) {
            Some(group) => group.push(job),
            None => groups.push(vec![job]),
        }
    }
    let series = groups.iter().map(|jobs| Series {
        schedule: &jobs[0].schedule,
        delay: i64::try_from(jobs[0].start_delay.as_secs()).unwrap_or_default(),
        jobs: jobs.iter().map(|job| weight(job)).sum(),
        skips: jobs.iter().any(|job| skips(job)),
    });
    let collisions = find(&series.collect::<Vec<_>>(), slots, now, steps)?;
    Some(Finding { collisions, jobs: groups })
}

/// Searches the jobs that certainly meet on a host. The real hosts are unknown, so each pattern of a job, together with
/// the job's labels, stands for one.
fn search_each_host<'a>(jobs: &[&'a Job], now: DateTime<Utc>, mut steps: usize) -> Option<Finding<'a>> {
    let mut by_pattern: BTreeMap<&str, Vec<&Job>> = BTreeMap::new();
    let mut hosts = BTreeSet::new();
    for &job in jobs {
        let patterns = job.placement.hosts.iter().map(|pattern| pattern.as_str());
        for pattern in patterns.chain(job.placement.hosts.is_empty().then_some("*")) {
            by_pattern.entry(pattern).or_default().push(job);
            hosts.insert((pattern, &job.placement.labels));
        }
    }
    let wildcards = by_pattern.iter().filter(|(pattern, _)| pattern.contains(['*', '?']));
    let wildcards: Vec<_> = wildcards.map(|(pattern, jobs)| (WildMatch::new(pattern), jobs)).collect();
    for (host, labels) in hosts {
        let matching = wildcards.iter().filter(|(pattern, _)| pattern.matches(host)).map(|(_, jobs)| *jobs);
        let mut jobs: Vec<&Job> = matching.chain(by_pattern.get(host)).flatten().copied().collect();
        steps = steps.checked_sub(wildcards.len() + jobs.len())?;
        jobs.retain(|job| job.placement.labels.is_subset(labels));
        jobs.sort_by_key(|job| &job.name);
        jobs.dedup_by_key(|job| job.name.clone());
        if let Some(finding) = search(&jobs, now, &mut steps) {
            return Some(finding);
        }
    }
    None
}

fn describe_frequency(frequency: Frequency) -> String {
    let rate = match frequency {
        Frequency::Regular(count, "hour") => format!("about {} an hour", times(count)),
        Frequency::Regular(count, period) => format!("about {} a {period}", times(count)),
        Frequency::Within(count, period) => format!("{} in the {period} from then", times(count)),
        Frequency::Unknown => return String::new(),
    };
    format!(" Jobs collide on this lock {rate}.")
}

fn list(jobs: &[&Job]) -> String {
    let mut names: Vec<_> = jobs.iter().take(MAX_LISTED).map(|job| job.name.to_string()).collect();
    names.extend((jobs.len() > MAX_LISTED).then(|| format!("{} more", jobs.len() - MAX_LISTED)));
    join_list(&names)
}
