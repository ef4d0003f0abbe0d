use std::path::Path;

use rustix::process::{Resource, geteuid, getrlimit};

use super::finding::Finding;
use crate::config::{Loaded, Settings};
use crate::job::tzdata;
use crate::shim::{current_user, is_cgroup_delegated, is_clock_synchronised};

/// What a run takes of a daemon at most: its channel, its shim, two streams and the writer of its files.
const DESCRIPTORS_EACH: u64 = 8;
const DESCRIPTORS: u64 = 64;

/// The job's own process, its shim, and a little more.
const PROCESSES_EACH: u64 = 4;

/// `capabilities(7)`.
const CAP_SETGID: u32 = 6;
const CAP_SETUID: u32 = 7;

/// Where the supplied unit's processes are.
const UNIT: &str = "/sys/fs/cgroup/system.slice/cronlatch.service";

pub(super) fn findings(loaded: &Loaded, settings: &Settings) -> Vec<Finding> {
    let running = u64::from(settings.daemon.max_running_jobs);
    let most = |resource| getrlimit(resource).current;
    let root = geteuid().is_root();
    vec![
        users(loaded),
        limits(running, most(Resource::Nofile), most(Resource::Nproc).filter(|_| !root)),
        cgroup(Path::new(UNIT)),
        clock(is_clock_synchronised()),
        zones(),
    ]
}

/// Jobs of other users than the daemon's.
fn users(loaded: &Loaded) -> Finding {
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

/// Of this process: the unit's own may be others.
fn limits(running: u64, descriptors: Option<u64>, processes: Option<u64>) -> Finding {
    let (files, tasks) = (DESCRIPTORS + DESCRIPTORS_EACH * running, PROCESSES_EACH * running);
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

fn cgroup(unit: &Path) -> Finding {
    match is_cgroup_delegated(unit) {
        None => {
            Finding::ok("cgroup", "The systemd unit is not running. Jobs are stopped by scanning their process trees.")
        }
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

fn clock(synchronised: std::io::Result<bool>) -> Finding {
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
fn zones() -> Finding {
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
    fn limits_have_to_last_for_all_jobs_at_once() {
        assert_eq!(limits(64, Some(1024), None).status, Status::Ok);
        assert_eq!(limits(1_000, Some(1024), None).status, Status::Warn);
        assert_eq!(limits(64, None, Some(100)).status, Status::Warn);
        assert_eq!(limits(100_000, None, None).status, Status::Ok);
    }

    #[test]
    fn a_clock_that_nobody_keeps_and_a_group_that_is_not_delegated_are_warnings() {
        assert_eq!(clock(Ok(false)).status, Status::Warn);
        assert_eq!(clock(Ok(true)).status, Status::Ok);
        let folder = tempfile::tempdir().unwrap();
        assert_eq!(cgroup(folder.path()).status, Status::Warn);
        assert_eq!(cgroup(&folder.path().join("gone")).status, Status::Ok);
    }
}
