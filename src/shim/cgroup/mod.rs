//! Gives each shim a cgroup for its runs, if the service manager has delegated one (`Delegate=yes`).
//!
//! `cgroup.kill` (Linux 5.14) kills all members at once, however fast they fork and whichever user they have become. It
//! is only an additional way to kill: the end of a process tree is always detected by reaping.

mod limits;

use std::fs;
use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::fs::{AtFlags, Mode, OFlags};
use rustix::process::Pid;

use crate::job::GroupLimits;
pub(crate) use limits::unenforced_limits;

/// The extended attributes that mark a delegated cgroup. Only root can read the second, and systemd sets
/// the first since version 251.
const DELEGATE_XATTRS: [&str; 2] = ["user.delegate", "trusted.delegate"];

/// Where the daemon, its fork servers and its shims are once a run has needed limits. The kernel allows controllers
/// only below a cgroup that has no processes of its own.
const OWN_LEAF: &str = "daemon";

/// The cgroup of this process, if it is delegated.
#[derive(Debug)]
pub(super) struct DelegatedCgroup(OwnedFd, PathBuf);

/// The cgroup of one shim's run.
#[derive(Debug)]
pub(super) struct RunCgroup {
    parent: OwnedFd,
    name: String,
    directory: OwnedFd,
    /// Some kernels (seen on 6.12) kill any process that is later created in a killed cgroup, so it is not reused.
    was_killed: bool,
    /// Set if the cgroup has limits.
    limited_path: Option<PathBuf>,
}

impl DelegatedCgroup {
    /// Returns `None` if the cgroup is not delegated or the kernel lacks `cgroup.kill`.
    pub(super) fn find() -> Option<Self> {
        let path = delegated_cgroup()?;
        Some(Self(rustix::fs::open(&path, OFlags::DIRECTORY | OFlags::CLOEXEC, Mode::empty()).ok()?, path))
    }

    /// Limits whose controller is not available are left out; see [`unenforced_limits`].
    pub(super) fn create(&self, shim: Pid, limits: GroupLimits) -> io::Result<RunCgroup> {
        let name = cgroup_name(shim);
        let path = self.1.join(&name);
        match rustix::fs::mkdirat(&self.0, &name, Mode::from_raw_mode(0o755)) {
            Ok(()) => {}
            // An earlier shim with this PID may have died before removing it.
            Err(rustix::io::Errno::EXIST) => limits::lift(&path),
            Err(error) => return Err(error.into()),
        }
        let mut group = self.open(name)?;
        group.limited_path = limits::apply(&self.1, &path, limits)?.then_some(path);
        Ok(group)
    }

    /// Kills the processes that a dead shim left behind, and removes its cgroup if that is empty.
    pub(super) fn kill_and_remove(&self, shim: Pid) {
        // If the cgroup is missing or inaccessible, walking the tree still kills the processes.
        if let Ok(mut group) = self.open(cgroup_name(shim)) {
            group.kill();
        }
    }

    fn open(&self, name: String) -> io::Result<RunCgroup> {
        let directory = rustix::fs::openat(&self.0, &name, OFlags::DIRECTORY | OFlags::CLOEXEC, Mode::empty())?;
        Ok(RunCgroup { parent: self.0.try_clone()?, name, directory, was_killed: false, limited_path: None })
    }
}

impl RunCgroup {
    /// Kills every process of the group.
    ///
    /// The kernel kills them one after another, so the group is frozen first. Otherwise a process could see another one
    /// die and run its next command. It is thawed in case it cannot be removed and a later shim reuses it.
    pub(super) fn kill(&mut self) {
        self.was_killed = true;
        for (file, value) in [("cgroup.freeze", b"1"), ("cgroup.kill", b"1"), ("cgroup.freeze", b"0")] {
            let file = rustix::fs::openat(&self.directory, file, OFlags::WRONLY | OFlags::CLOEXEC, Mode::empty());
            // If this fails, walking the tree kills the processes.
            file.and_then(|file| rustix::io::write(file, value)).ok();
        }
    }

    pub(super) fn is_reusable(&self) -> bool {
        !self.was_killed && !self.is_limited()
    }

    fn is_limited(&self) -> bool {
        self.limited_path.is_some()
    }

    /// Moves this process into the cgroup. Without `clone3`, it was not created there.
    pub(super) fn enter_if_limited(&self) -> io::Result<()> {
        self.limited_path.iter().try_for_each(|path| fs::write(path.join("cgroup.procs"), "0"))
    }

    /// For a cgroup with limits, returns its peak memory in KiB, and whether the kernel has killed in it for memory.
    pub(super) fn memory_use(&self) -> (Option<u64>, bool) {
        self.limited_path.as_deref().map_or_default(limits::memory_use)
    }
}

impl AsFd for RunCgroup {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.directory.as_fd()
    }
}

impl Drop for RunCgroup {
    /// Removal fails while the cgroup has members. It is then left to the next shim with this PID, or to the service
    /// manager.
    fn drop(&mut self) {
        rustix::fs::unlinkat(&self.parent, &self.name, AtFlags::REMOVEDIR).ok();
    }
}

/// Returns whether a daemon in the cgroup at `group` can give each run a cgroup, or `None` if the path does not exist.
pub fn is_cgroup_delegated(group: &Path) -> Option<bool> {
    group.exists().then(|| is_delegated(group))
}

/// Returns the cgroup that is delegated to this process, if there is one.
pub(crate) fn delegated_cgroup() -> Option<PathBuf> {
    let own = fs::read_to_string("/proc/self/cgroup").ok()?;
    let path = own_cgroup_path(&own, &fs::read_to_string("/proc/self/mountinfo").ok()?)?;
    let parent = path.parent().filter(|_| path.ends_with(OWN_LEAF)).map(Path::to_owned);
    let user = rustix::process::geteuid().as_raw();
    parent.into_iter().chain([path]).find(|path| is_marked(path) || delegate_of(path) == Some(user))
}

/// Returns the processes in a cgroup and in those below it. One in another PID namespace has the ID 0.
pub(super) fn members(group: &Path) -> io::Result<Vec<i32>> {
    let listed = fs::read_to_string(group.join("cgroup.procs"))?;
    let mut found: Vec<_> = listed.lines().map(|pid| pid.parse().unwrap_or(0)).collect();
    for entry in fs::read_dir(group)? {
        let path = entry?.path();
        if path.is_dir() {
            found.extend(members(&path)?);
        }
    }
    Ok(found)
}

fn is_delegated(path: &Path) -> bool {
    is_marked(path) || delegate_of(path).is_some()
}

/// Whether systemd has marked the cgroup as delegated, and the kernel can kill it as a whole.
fn is_marked(path: &Path) -> bool {
    let has_mark = DELEGATE_XATTRS.iter().any(|name| {
        let mut value = [0; 2];
        matches!(rustix::fs::getxattr(path, *name, &mut value), Ok(1) if value[0] == b'1')
    });
    has_mark && path.join("cgroup.kill").exists()
}

/// Returns the user other than root to whom a cgroup is delegated, which is done by changing the owner of only a few files
/// (`cgroups(7)`). A user also owns the cgroups that the user's service manager creates, but then with all their files.
/// Root owns the top cgroup of an unprivileged container in the same way, and shares it with every other process there.
fn delegate_of(path: &Path) -> Option<u32> {
    let owner = |file: &str| fs::metadata(path.join(file)).ok().map(|metadata| metadata.uid());
    let (delegate, creator) = (owner("cgroup.subtree_control")?, owner("cgroup.kill")?);
    (delegate != creator && delegate != 0).then_some(delegate)
}

fn cgroup_name(shim: Pid) -> String {
    format!("shim-{}", shim.as_raw_nonzero())
}

/// Locates this process's cgroup in the unified hierarchy (`cgroups(7)`, `proc_pid_mountinfo(5)`).
fn own_cgroup_path(own: &str, mounts: &str) -> Option<PathBuf> {
    let group = own.lines().find_map(|line| line.strip_prefix("0::"))?;
    mounts.lines().find_map(|line| {
        let (before, after) = line.split_once(" - ")?;
        let mut fields = before.split(' ').skip(3);
        let (root, point) = (fields.next()?, fields.next()?);
        let is_unified = after.split(' ').next() == Some("cgroup2");
        let below = if root == "/" { group } else { group.strip_prefix(root)? };
        is_unified.then(|| Path::new(point).join(below.trim_start_matches('/')))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cgroup_is_found_below_its_mount_point() {
        let own = "2:cpu:/odd\n0::/system.slice/cronlatch.service\n";
        let mounts = "30 23 0:27 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu\n\
                      31 23 0:28 / /sys/fs/cgroup rw,nosuid shared:9 - cgroup2 cgroup2 rw,nsdelegate\n";
        let found = own_cgroup_path(own, mounts).unwrap();
        assert_eq!(found, Path::new("/sys/fs/cgroup/system.slice/cronlatch.service"));
        let inside = mounts.replace("0:28 / ", "0:28 /system.slice ");
        assert_eq!(own_cgroup_path(own, &inside).unwrap(), Path::new("/sys/fs/cgroup/cronlatch.service"));
        assert_eq!(own_cgroup_path("2:cpu:/odd\n", mounts), None);
    }
}
