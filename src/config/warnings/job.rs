//! Warnings about risky combinations of keys, within a job or between two jobs.

use std::collections::BTreeMap;

use crate::config::document::Location;
use crate::config::duration;
use crate::config::problem::Problem;
use crate::config::raw_job::RawJob;
use crate::job::{Job, JobName, OnLeaseLost, OutputTo, Overlap, RunOn};
use crate::lock::{Resource, Ttl};

pub fn warnings(job: &Job, keys: &RawJob) -> Vec<Problem> {
    let unfenced = keys.outcome.on_lease_lost.located().filter(|lost| lost.value == OnLeaseLost::Continue);
    let unfenced = unfenced.filter(|_| !job.may_run_offline()).map(|lost| {
        let message = "If the lease is lost, another host can start the job while this run continues.";
        lost.location
            .problem(message, "Use \"kill\", or make the job reject outdated values of `CRONLATCH_FENCING_TOKEN`.")
    });
    [
        unfenced,
        short_replace_wait(job, keys),
        overridden_pass_env(job, keys),
        shared_ping_url(job, keys),
        address_space(job, keys),
    ]
    .into_iter()
    .flatten()
    .collect()
}

/// In Kubernetes and Docker, `memory` is the limit that is called `memory_max` here.
fn address_space(job: &Job, keys: &RawJob) -> Option<Problem> {
    /// A limit of this size was probably chosen with address space in mind.
    const DELIBERATE_BYTES: u64 = 32 << 30;
    let limits = keys.process.limits.located().filter(|_| keys.process.group_limits().memory_max.is_none())?;
    job.process.limits.memory.filter(|bytes| *bytes < DELIBERATE_BYTES)?;
    let message =
        "`limits.memory` limits address space, not the memory in use, so Java, Node.js and Go may fail to start.";
    let remedy = "You probably mean `limits.memory_max`. If you need `memory`, set both.";
    Some(limits.location.clone().without_value().problem(message, remedy))
}

fn shared_ping_url(job: &Job, keys: &RawJob) -> Option<Problem> {
    let has_one_host = matches!(&job.placement.hosts[..], [only] if !only.as_str().contains(['*', '?']));
    let url = keys.notices.ping_url.located().filter(|_| job.placement.run_on == RunOn::Every && !has_one_host)?;
    let message =
        format!("Job {} pings this URL from every host, so one host's success hides another's failure.", job.name);
    let remedy = "Use `notify` and `alert_if_no_success`, which apply to each host, or a job and URL for each host.";
    Some(url.location.problem(message, remedy).cross_key())
}

/// The `env` entry may come from `[defaults]`, where it is easy to overlook.
fn overridden_pass_env(job: &Job, keys: &RawJob) -> Option<Problem> {
    let names = keys.process.pass_env.located()?;
    let name = names.value.iter().find(|name| job.env.contains_key(*name))?;
    let message =
        format!("`env` also sets {name} and takes precedence, so job {} does not get the daemon's value.", job.name);
    Some(names.location.problem(message, "Remove the variable from one of the two keys."))
}

/// Warns if `overlap = "replace"` does not give the replaced run enough time to stop.
fn short_replace_wait(job: &Job, keys: &RawJob) -> Option<Problem> {
    let grace = job.timing.stop_time();
    let keys_named = if job.has_on_stop() { "`kill_grace` plus `on_stop_timeout`" } else { "`kill_grace`" };
    let wait_for = keys.wait_for.located().filter(|wait_for| wait_for.value <= grace)?;
    matches!(job.overlap, Overlap::Replace(_)).then(|| {
        let message = format!(
            "The wait can end before the replaced run has stopped, which can take up to {keys_named} ({}).",
            duration::format(grace)
        );
        wait_for.location.problem(message, format!("Make `wait_for` longer than {keys_named}.")).cross_key()
    })
}

/// The first job that uses each output file pattern.
#[derive(Default)]
pub struct OutputUsers(BTreeMap<String, JobName>);

impl OutputUsers {
    /// Records a job and warns if an earlier job writes to the same files. `location` is that of `output`.
    pub fn add(&mut self, job: &Job, location: &Location) -> Option<Problem> {
        let OutputTo::File(file) = &job.output else { return None };
        if file.pattern.contains("{job}") || file.pattern.contains("{run}") {
            return None;
        }
        let Some(first) = self.0.get(&file.pattern) else {
            self.0.insert(file.pattern.clone(), job.name.clone());
            return None;
        };
        let message = format!("Jobs {first} and {} write to the same files, and both rotate them.", job.name);
        Some(location.problem(message, "Add `{job}` to the path."))
    }
}

/// The first job that uses each lock, and its TTL.
#[derive(Default)]
pub struct LockUsers(BTreeMap<Resource, (JobName, Location, Ttl)>);

impl LockUsers {
    /// Records a job and warns if an earlier job uses the same lock with a different TTL. How long the lock outlives a
    /// dead host would then depend on which job held it.
    pub fn add(&mut self, job: &Job, location: &Location) -> Option<Problem> {
        let ttl = job.timing.ttl();
        let Some((first, other_location, other)) = self.0.get(&job.resource) else {
            self.0.insert(job.resource.clone(), (job.name.clone(), location.clone(), ttl));
            return None;
        };
        (*other != ttl).then(|| {
            let (own, other) = (duration::format(ttl.get()), duration::format(other.get()));
            let message = format!(
                "Job {first} ({}) uses the same lock with a `ttl` of {other}, but this job uses {own}.",
                other_location.relative_to(location)
            );
            location.problem(message, "Give both jobs the same `ttl`.")
        })
    }
}
