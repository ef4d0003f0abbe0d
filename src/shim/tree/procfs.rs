//! Reads the process tree from `/proc`.
//!
//! With the mount option `hidepid`, an unprivileged reader cannot open the directory of a non-dumpable process, even
//! its own child (`proc(5)`). Such a *hidden* process still appears in its parent's list of children, and its visible
//! children still name it as their parent. A hidden child of a hidden process cannot be found here.

use std::cell::OnceCell;
use std::collections::HashMap;
use std::fs;

use nix::unistd::{Pid, getpgid, getpid, getsid};

/// The fields of `/proc/PID/stat` that the shim uses (`proc_pid_stat(5)`).
#[derive(Debug)]
pub(super) struct Stat {
    pub(super) name: String,
    pub(super) is_zombie: bool,
    pub(super) is_stopped: bool,
    pub(super) parent: i32,
}

/// Finds the children of processes during one walk of the tree.
pub(super) struct Children {
    has_lists: bool,
    /// All visible processes by parent. Read on first use, because it costs one file per process on the host.
    by_parent: OnceCell<HashMap<i32, Vec<i32>>>,
}

impl Children {
    pub(super) fn new() -> Self {
        Self { has_lists: has_child_lists(), by_parent: OnceCell::new() }
    }

    /// Returns the children of `pid`, including zombies.
    pub(super) fn of(&self, pid: i32) -> Vec<i32> {
        if self.has_lists {
            match listed_children(pid) {
                Some(children) => return children,
                None if !exists(pid) => return Vec::new(),
                None => {}
            }
        }
        self.by_parent.get_or_init(visible_by_parent).get(&pid).cloned().unwrap_or_default()
    }
}

pub(super) fn own_pid() -> i32 {
    getpid().as_raw()
}

/// Whether a process exists, even as a zombie or hidden.
pub(super) fn exists(pid: i32) -> bool {
    getpgid(Some(Pid::from_raw(pid))).is_ok()
}

/// Works for a hidden process too.
pub(super) fn session_of(pid: i32) -> Option<i32> {
    getsid(Some(Pid::from_raw(pid))).ok().map(Pid::as_raw)
}

/// Whether the kernel was built with `CONFIG_PROC_CHILDREN`.
pub(super) fn has_child_lists() -> bool {
    let own = own_pid();
    fs::exists(format!("/proc/{own}/task/{own}/children")).unwrap_or(false)
}

/// Returns the kernel's list of children, or `None` if the process is gone or hidden.
pub(super) fn listed_children(pid: i32) -> Option<Vec<i32>> {
    let of_thread = |thread: i32| {
        let list = fs::read_to_string(format!("/proc/{pid}/task/{thread}/children")).unwrap_or_default();
        list.split_whitespace().filter_map(|child| child.parse().ok()).collect::<Vec<i32>>()
    };
    Some(numeric_entries(&format!("/proc/{pid}/task"))?.flat_map(of_thread).collect())
}

/// Returns `None` if the process is gone or hidden.
pub(super) fn read_stat(pid: i32) -> Option<Stat> {
    // The name need not be UTF-8.
    parse_stat(&String::from_utf8_lossy(&fs::read(format!("/proc/{pid}/stat")).ok()?))
}

fn visible_by_parent() -> HashMap<i32, Vec<i32>> {
    let mut by_parent: HashMap<i32, Vec<i32>> = HashMap::new();
    for pid in numeric_entries("/proc").into_iter().flatten() {
        if let Some(stat) = read_stat(pid) {
            by_parent.entry(stat.parent).or_default().push(pid);
        }
    }
    by_parent
}

fn numeric_entries(directory: &str) -> Option<impl Iterator<Item = i32> + use<>> {
    Some(fs::read_dir(directory).ok()?.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok()))
}

/// The name is in parentheses and may contain some itself. The process chooses it and it is logged, so control
/// characters become `?`, as in `ps(1)`.
fn parse_stat(line: &str) -> Option<Stat> {
    let (head, tail) = line.rsplit_once(')')?;
    let name = head.split_once('(')?.1.chars().map(|c| if c.is_control() { '?' } else { c }).collect();
    let mut fields = tail.split_whitespace();
    let state = fields.next()?;
    Some(Stat {
        name,
        is_zombie: matches!(state, "Z" | "X"),
        is_stopped: state == "T",
        parent: fields.next()?.parse().ok()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_name_can_contain_any_character() {
        let stat = parse_stat("7 (a) R (b c) S 5 6 4 0 -1 4194560").unwrap();
        assert_eq!((stat.name.as_str(), stat.is_zombie, stat.parent), ("a) R (b c", false, 5));
        assert!(parse_stat("7 (a) Z 5 6 4").unwrap().is_zombie);
        assert_eq!(parse_stat("7 (a\nERROR\x1b[31m b) S 5 6 4 0").unwrap().name, "a?ERROR?[31m b");
        assert!(parse_stat("").is_none());
    }

    #[test]
    fn both_methods_list_this_process_under_its_parent() {
        let parent = read_stat(own_pid()).unwrap().parent;
        assert!(visible_by_parent()[&parent].contains(&own_pid()));
        assert!(parent == 0 || listed_children(parent).unwrap().contains(&own_pid()));
    }
}
