//! Checks this host's kernel, users, resource limits, cgroup, clock and time zone.

use std::path::{Path, PathBuf};

use rustix::process::{Resource, geteuid, getrlimit};

use super::finding::{Finding, sentence};
use crate::config::{Loaded, Settings};
use crate::job::tzdata;
use crate::shim::{
    current_user, delegated_cgroup, is_cgroup_delegated, is_clock_synchronised, kernel, unenforced_limits,
};

/// The most descriptors that one run uses in the daemon: its channel, its shim, two streams, its file writer and the
/// variables of `on_stop`.
const DESCRIPTORS_PER_RUN: u64 = 9;
const BASE_DESCRIPTORS: u64 = 64;

/// The job's process, its shim, and a margin.
const PROCESSES_PER_RUN: u64 = 4;

/// See `capabilities(7)`.
const CAP_SETGID: u32 = 6;
const CAP_SETUID: u32 = 7;

/// The cgroups of the supplied systemd units.
const UNIT_CGROUPS: [&str; 2] =
    ["/sys/fs/cgroup/system.slice/cronlatch.service", "/sys/fs/cgroup/system.slice/cronlatch-unprivileged.service"];

pub(super) fn findings(loaded: &Loaded, settings: &Settings) -> Vec<Finding> {
    let running = u64::from(settings.daemon.max_running_jobs);
    let soft_limit = |resource| getrlimit(resource).current;
    let root = geteuid().is_root();
    let unit = UNIT_CGROUPS.into_iter().map(PathBuf::from).find(|unit| unit.exists());
    let findings = [
        check_users(loaded),
        check_limits(running, soft_limit(Resource::Nofile), soft_limit(Resource::Nproc).filter(|_| !root)),
        check_cgroup(unit.as_deref()),
        check_clock(is_clock_synchronised()),
        check_time_zone(),
    ];
    findings.into_iter().chain(check_job_limits(loaded, delegated_cgroup().or(unit).as_deref())).collect()
}

/// Checks the cgroup's controllers, if any job has limits that need them.
fn check_job_limits(loaded: &Loaded, group: Option<&Path>) -> Option<Finding> {
    let jobs = loaded.jobs.iter().map(|job| (&job.name, job.group_limits));
    let mut jobs = jobs.filter(|(_, limits)| !limits.is_empty()).peekable();
    jobs.peek()?;
    Some(match jobs.find_map(|(job, limits)| Some((job, unenforced_limits(limits, group)?))) {
        None => Finding::ok("job limits", "The cgroup has the controllers that the jobs' `limits` need."),
        Some((job, problem)) => {
            let remedy = "Start the daemon with the supplied systemd unit, on a host that uses only cgroup v2.";
            Finding::warn("job limits", format!("Job {job} runs without a limit: {problem}."), remedy)
        }
    })
}

pub(super) fn check_kernel() -> Finding {
    match kernel::check_kernel() {
        Ok(release) => Finding::ok("kernel", format!("Linux {release} provides the required system calls.")),
        Err(error) => Finding::fail("kernel", sentence(&error), sentence(error.remedy())),
    }
}

/// Checks that this process can switch to the users that jobs run as.
fn check_users(loaded: &Loaded) -> Finding {
    let own = current_user().name;
    let user = |job: &crate::job::Job| job.process.user.clone().filter(|user| *user != own);
    let others: std::collections::BTreeSet<_> = loaded.jobs.iter().filter_map(|job| user(job)).collect();
    if others.is_empty() {
        return Finding::ok("users", format!("All jobs run as {own}."));
    }
    let others = others.into_iter().collect::<Vec<_>>().join(", ");
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| u64::from_str_radix(line.strip_prefix("CapEff:")?.trim(), 16).ok());
    let has = |capability: u32| mask.is_some_and(|mask| mask & 1 << capability != 0);
    if has(CAP_SETUID) && has(CAP_SETGID) {
        return Finding::ok("users", format!("Jobs can run as {others}."));
    }
    let remedy = "Run the daemon and `cronlatch doctor` as root.";
    Finding::fail("users", format!("User {own} cannot run jobs as {others}."), remedy)
}

/// Checks the limits of this process. Those of the systemd unit may differ.
fn check_limits(running: u64, descriptors: Option<u64>, processes: Option<u64>) -> Finding {
    let (files, tasks) = (BASE_DESCRIPTORS + DESCRIPTORS_PER_RUN * running, PROCESSES_PER_RUN * running);
    let shown = |limit: Option<u64>| limit.map_or_else(|| "unlimited".to_owned(), |limit| limit.to_string());
    let found = format!(
        "Resource limits: {} open files and {} processes, with `max_running_jobs = {running}`.",
        shown(descriptors),
        shown(processes)
    );
    if descriptors.is_some_and(|limit| limit < files) || processes.is_some_and(|limit| limit < tasks) {
        let remedy =
            format!("Raise `LimitNOFILE` to {files} and `LimitNPROC` to {tasks}, or lower `max_running_jobs`.");
        return Finding::warn("limits", found, remedy);
    }
    Finding::ok("limits", found)
}

fn check_cgroup(group: Option<&Path>) -> Finding {
    match group.and_then(is_cgroup_delegated) {
        None => Finding::ok(
            "cgroup",
            "No cgroup v2 of the unit was found. Jobs are stopped by scanning their process trees.",
        ),
        Some(true) => {
            Finding::ok("cgroup", "The cgroup is delegated, so the kernel can kill all of a run's processes.")
        }
        Some(false) => {
            let found = "The cgroup is not delegated to the systemd unit. \
                         Jobs are stopped only by scanning their process trees.";
            Finding::warn("cgroup", found, "Set `Delegate=yes` in the unit. This requires Linux 5.14 and cgroup v2.")
        }
    }
}

fn check_clock(synchronised: std::io::Result<bool>) -> Finding {
    match synchronised {
        Ok(true) => Finding::ok("clock", "The system clock is synchronized."),
        Ok(false) => {
            let remedy = "Run chrony or systemd-timesyncd, especially on the database host.";
            Finding::warn("clock", "The system clock is not synchronized.", remedy)
        }
        Err(error) => Finding::warn("clock", format!("Cannot check whether the clock is synchronized: {error}."), ""),
    }
}

/// `timezone = "local"` needs the name of the host's zone, and the jobs' own programs need its zone files.
fn check_time_zone() -> Finding {
    if !tzdata::host_data().directory.join("UTC").exists() {
        return Finding::warn("time zones", "This host has no time zone files for jobs to use.", "Install tzdata.");
    }
    match iana_time_zone::get_timezone() {
        Ok(local) => Finding::ok("time zones", format!("This host's time zone is {local}.")),
        Err(_) => {
            let remedy = "Link /etc/localtime to a time zone file, or do not use `timezone = \"local\"`.";
            Finding::warn("time zones", "Cannot determine this host's time zone.", remedy)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::finding::Status;
    use super::*;

    #[test]
    fn limits_must_cover_max_running_jobs() {
        assert_eq!(check_limits(64, Some(1024), None).status, Status::Ok);
        assert_eq!(check_limits(1_000, Some(1024), None).status, Status::Warn);
        assert_eq!(check_limits(64, None, Some(100)).status, Status::Warn);
        assert_eq!(check_limits(100_000, None, None).status, Status::Ok);
    }

    #[test]
    fn an_unsynchronized_clock_and_an_undelegated_cgroup_warn() {
        assert_eq!(check_clock(Ok(false)).status, Status::Warn);
        assert_eq!(check_clock(Ok(true)).status, Status::Ok);
        let directory = tempfile::tempdir().unwrap();
        assert_eq!(check_cgroup(Some(directory.path())).status, Status::Warn);
        assert_eq!(check_cgroup(None).status, Status::Ok);
    }
}
