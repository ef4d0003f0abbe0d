//! Applies a run's [`GroupLimits`] to its cgroup. The files are described in the kernel's `cgroup-v2.rst`.
//!
//! Once any run has had a `cpu_quota`, the kernel shares the CPU between the runs' cgroups, so `nice` no longer ranks
//! the runs of this daemon against each other.

use std::path::Path;
use std::{fs, io};

use super::{OWN_LEAF, is_delegated};
use crate::job::GroupLimits;

/// The period of `cpu.max`, of which one percent is the smallest quota that the kernel accepts.
const CPU_PERIOD_MICROS: u64 = 100_000;
/// A process can be forked while the others are being moved.
const MOVE_PASSES: u32 = 10;

struct Limit {
    key: &'static str,
    controller: &'static str,
    /// The content of the controller's `max` file.
    value: Option<String>,
}

fn list(limits: GroupLimits) -> [Limit; 3] {
    let quota = limits.cpu_quota.map(|percent| format!("{} {CPU_PERIOD_MICROS}", percent * CPU_PERIOD_MICROS / 100));
    [
        Limit { key: "memory_max", controller: "memory", value: limits.memory_max.map(|bytes| bytes.to_string()) },
        Limit { key: "cpu_quota", controller: "cpu", value: quota },
        Limit { key: "tasks", controller: "pids", value: limits.tasks.map(|tasks| tasks.to_string()) },
    ]
}

fn has_controller(delegated: &Path, name: &str) -> bool {
    let available = fs::read_to_string(delegated.join("cgroup.controllers")).unwrap_or_default();
    available.split_whitespace().any(|controller| controller == name)
}

/// Says which of the limits a daemon in the cgroup `group` cannot enforce and why, or returns `None` if it can.
pub(crate) fn unenforced_limits(limits: GroupLimits, group: Option<&Path>) -> Option<String> {
    let group = group.filter(|group| is_delegated(group));
    let is_missing = |limit: &Limit| group.is_none_or(|group| !has_controller(group, limit.controller));
    let missing = list(limits).into_iter().filter(|limit| limit.value.is_some() && is_missing(limit));
    let (keys, controllers): (Vec<_>, Vec<_>) =
        missing.map(|limit| (format!("`limits.{}`", limit.key), limit.controller)).unzip();
    let cause = match group {
        Some(_) => format!("the delegated cgroup lacks these cgroup v2 controllers: {}", controllers.join(", ")),
        None => "no cgroup is delegated, which needs `Delegate=yes`, cgroup v2 and Linux 5.14".to_owned(),
    };
    (!keys.is_empty()).then(|| format!("{} cannot be enforced, because {cause}", keys.join(", ")))
}

/// Applies the limits whose controller is available, and returns whether there are any.
pub(super) fn apply(delegated: &Path, group: &Path, limits: GroupLimits) -> io::Result<bool> {
    let is_enforced = |limit: &Limit| limit.value.is_some() && has_controller(delegated, limit.controller);
    let enforced: Vec<_> = list(limits).into_iter().filter(is_enforced).collect();
    for Limit { controller, value, .. } in &enforced {
        enable(delegated, controller)?;
        fs::write(group.join(format!("{controller}.max")), value.as_deref().unwrap_or_default())?;
    }
    // With any limit, this controller measures the peak. A run that loses a process to the OOM killer loses all.
    if !enforced.is_empty() && has_controller(delegated, "memory") {
        enable(delegated, "memory")?;
        fs::write(group.join("memory.oom.group"), "1")?;
        // The run would otherwise continue in swap. The file is missing if swap is not accounted.
        if limits.memory_max.is_some() {
            fs::write(group.join("memory.swap.max"), "0").ok();
        }
    }
    Ok(!enforced.is_empty())
}

/// Removes the limits of an earlier run. A file is missing unless its controller is enabled.
pub(super) fn lift(group: &Path) {
    for file in ["memory.max", "memory.swap.max", "cpu.max", "pids.max"] {
        fs::write(group.join(file), "max").ok();
    }
}

/// Enables a controller below the delegated cgroup, after moving that cgroup's own processes to [`OWN_LEAF`].
fn enable(delegated: &Path, controller: &str) -> io::Result<()> {
    let leaf = delegated.join(OWN_LEAF);
    for _ in 0..MOVE_PASSES {
        let processes = fs::read_to_string(delegated.join("cgroup.procs"))?;
        if processes.is_empty() {
            return fs::write(delegated.join("cgroup.subtree_control"), format!("+{controller}"));
        }
        fs::create_dir_all(&leaf)?;
        for process in processes.lines() {
            // The process may have exited. Otherwise the next pass finds it again.
            fs::write(leaf.join("cgroup.procs"), process).ok();
        }
    }
    Err(io::Error::other(format!("cannot move the processes of {} to a cgroup below it", delegated.display())))
}

/// `memory.peak` exists since Linux 5.19.
pub(super) fn memory_use(group: &Path) -> (Option<u64>, bool) {
    let read = |file: &str| fs::read_to_string(group.join(file)).unwrap_or_default();
    let was_killed = read("memory.events").lines().any(|line| line.strip_prefix("oom_kill ").is_some_and(|n| n != "0"));
    (read("memory.peak").trim().parse().ok().map(|bytes: u64| bytes / 1024), was_killed)
}
