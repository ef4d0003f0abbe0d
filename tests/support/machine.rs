//! The ledger's clock, process inspection and creation of executable files.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};

use super::tools::require;

/// The time since boot, which ledger entries use as their timestamp.
pub fn uptime() -> Duration {
    let text = fs::read_to_string("/proc/uptime").expect("/proc is mounted");
    let up: f64 = text.split(' ').next().and_then(|up| up.parse().ok()).expect("/proc/uptime starts with a number");
    Duration::from_secs_f64(up)
}

/// Converts a wall-clock time to [`uptime`], accurate to a few hundredths of a second.
pub fn uptime_of(at: DateTime<Utc>) -> Duration {
    let (up, ahead) = (uptime(), at - Utc::now());
    let by = |delta: TimeDelta| delta.to_std().unwrap_or_default();
    (up + by(ahead)).saturating_sub(by(-ahead))
}

/// Whether a process exists and is not a zombie.
pub fn is_alive(pid: i32) -> bool {
    state(pid).is_some_and(|state| state != 'Z' && state != 'X')
}

/// Whether a signal has stopped a process.
pub fn is_stopped(pid: i32) -> bool {
    state(pid) == Some('T')
}

fn state(pid: i32) -> Option<char> {
    stat_after_name(pid).trim_start().chars().next()
}

/// Returns the parent of a process. Panics if the process does not exist.
#[track_caller]
pub fn parent_of(pid: i32) -> i32 {
    let parent = stat_after_name(pid).split_whitespace().nth(1).and_then(|parent| parent.parse().ok());
    parent.unwrap_or_else(|| panic!("process {pid} is gone"))
}

/// Returns the children of a process, including zombies, or none if it does not exist.
pub fn children_of(pid: i32) -> Vec<i32> {
    let threads = fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().filter_map(Result::ok);
    let lists = threads.filter_map(|thread| fs::read_to_string(thread.path().join("children")).ok());
    lists.flat_map(|list| list.split_whitespace().filter_map(|pid| pid.parse().ok()).collect::<Vec<_>>()).collect()
}

/// Returns `/proc/PID/stat` from the state onward. The format is `PID (NAME) STATE PARENT ..`, and the name may contain
/// any character.
fn stat_after_name(pid: i32) -> String {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    stat.rsplit(')').next().unwrap_or_default().to_owned()
}

/// The path of the library that fakes a program's clock.
pub fn libfaketime() -> PathBuf {
    require("libfaketime");
    let folders = std::fs::read_dir("/usr/lib").unwrap().filter_map(Result::ok);
    let mut found = folders.map(|entry| entry.path().join("faketime/libfaketime.so.1")).filter(|path| path.exists());
    found.next().expect("libfaketime is installed by tests/run")
}

/// The resource usage of a daemon and its descendants.
#[derive(Debug)]
pub struct ResourceUsage {
    /// Descriptors of the daemon and its fork server.
    pub descriptors: usize,
    /// Anonymous and shared memory of both. It excludes pages of the executable, which the kernel maps 64 KiB at a time
    /// if they are cached: a fork server had 10 MB of them in one run and 17 MB in the next.
    pub memory_kib: u64,
    /// Zombies among all descendants.
    pub zombies: usize,
}

/// Measures a daemon's current resource usage.
pub fn resource_usage(pid: i32) -> ResourceUsage {
    let tree: Vec<i32> = process_tree(pid);
    let status = |pid: i32| fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let field = |pid: i32, name: &str| -> Option<String> {
        status(pid).lines().find_map(|line| Some(line.strip_prefix(name)?.trim().to_owned()))
    };
    let kib = |pid: i32, name: &str| field(pid, name)?.split(' ').next()?.parse::<u64>().ok();
    let memory = |pid: &i32| Some(kib(*pid, "RssAnon:")? + kib(*pid, "RssShmem:")?);
    // A shim has the fork server's name until it renames itself.
    let is_server = |pid: &i32| field(*pid, "Name:").is_some_and(|name| name == "cronlatch-fork");
    let long_lived: Vec<i32> = [pid].into_iter().chain(children_of(pid).into_iter().filter(is_server)).collect();
    let descriptors_of = |pid: &i32| fs::read_dir(format!("/proc/{pid}/fd")).map_or(0, Iterator::count);
    ResourceUsage {
        descriptors: long_lived.iter().map(descriptors_of).sum(),
        memory_kib: long_lived.iter().filter_map(memory).sum(),
        zombies: tree.iter().filter(|pid| field(**pid, "State:").is_some_and(|state| state.starts_with('Z'))).count(),
    }
}

/// Returns a process and all its descendants.
fn process_tree(pid: i32) -> Vec<i32> {
    let mut tree = vec![pid];
    let mut next = 0;
    while let Some(parent) = tree.get(next).copied() {
        next += 1;
        tree.extend(children_of(parent));
    }
    tree
}

/// Copies an executable.
///
/// A subprocess does the copy. If this process opened the file for writing, a child forked by another thread would hold
/// it open until its exec, and executing the file would fail with ETXTBSY (see execve(2)).
#[track_caller]
pub fn copy_program(from: &Path, to: &Path) {
    assert_succeeds(Command::new("install").arg("--mode=755").args([from, to]));
}

/// Writes an executable shell script, in a subprocess for the same reason as [`copy_program`].
#[track_caller]
pub fn write_script(path: &Path, text: &str) {
    let write = "printf '#!/bin/sh\n%s\n' \"$1\" >\"$2\" && chmod 755 \"$2\"";
    assert_succeeds(Command::new("sh").args(["-c", write, "sh", text]).arg(path));
}

#[track_caller]
fn assert_succeeds(command: &mut Command) {
    let status = command.status().expect("run a standard utility");
    assert!(status.success(), "{command:?}: {status}");
}
