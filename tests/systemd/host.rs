//! A `systemd-nspawn` container with a real systemd as PID 1. It mounts this machine's `/usr`, so it needs no image.
//! It shares the machine's network, so all containers can reach a database at 127.0.0.1.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt, symlink};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use serde_json::Value;

use crate::support::daemon::binary;
use crate::support::output::CommandOutput;
use crate::support::scratch::{CleanupSignal, Scratch};
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some};

/// The path of the binary under test in the container. It cannot be in `/usr`, which is the machine's own.
pub const PROGRAM: &str = "/opt/cronlatch";

/// Files copied from the machine into each container's `/etc`.
const COPIED: [&str; 5] =
    ["/etc/passwd", "/etc/group", "/etc/nsswitch.conf", "/etc/ld.so.cache", "/usr/lib/os-release"];

/// Joins the cgroups listed in `$1` and executes the remaining arguments in a new PID namespace. However its
/// parent is killed, the namespace ends, and with it every process in the container.
const ENTER: &str = r#"
for folder in $1; do echo 0 >"$folder/cgroup.procs" || exit; done
shift
exec unshare --pid --fork --kill-child=KILL --mount-proc "$@"
"#;

/// A running container. Dropping it simulates a power failure.
#[derive(Debug)]
pub struct Host {
    name: String,
    /// Declared before the process so that its guard kills any remaining processes.
    scratch: Scratch,
    outside: Child,
    /// The pid of the container's systemd, as seen from outside.
    init: i32,
    groups: Vec<PathBuf>,
}

impl Host {
    /// Boots a container with both units installed and waits for systemd. `config` is the text of `cronlatch.toml`.
    pub fn boot(name: &str, config: &str) -> Self {
        Self::boot_sharing(name, config, &[])
    }

    /// Like [`Self::boot`], and mounts these directories of the machine at the same paths.
    pub fn boot_sharing(name: &str, config: &str, shared: &[PathBuf]) -> Self {
        let scratch = Scratch::new("systemd", CleanupSignal::Kill);
        create_root(&scratch.path().join("root"), name, config);
        let machine_name = scratch.path().file_name().unwrap().to_str().unwrap().to_owned();
        let groups = groups(&machine_name);
        groups.iter().for_each(|group| fs::create_dir_all(group).unwrap());
        let outside = start(&scratch, name, &machine_name, &groups, shared);
        let mut host = Self { name: name.to_owned(), scratch, outside, init: 0, groups };
        host.init = eventually_some("the container starts", WAIT_TIMEOUT, || {
            let nspawn = only_child(i32::try_from(host.outside.id()).unwrap())?;
            // The first child is a helper, which may exit before its name is read.
            let init = only_child(nspawn)?;
            (fs::read_to_string(format!("/proc/{init}/comm")).ok()? == "systemd\n").then_some(init)
        });
        let console = host.scratch.path().join("console");
        eventually(format!("{name} boots, see {}", console.display()), WAIT_TIMEOUT, || {
            host.run(["systemctl", "is-system-running"]).stdout == "running\n"
        });
        host
    }

    /// The pid of the container's systemd, as seen from outside.
    pub fn init(&self) -> i32 {
        self.init
    }

    /// Runs a command in the container.
    pub fn run<A: AsRef<OsStr>>(&self, arguments: impl IntoIterator<Item = A>) -> CommandOutput {
        let mut command = Command::new("nsenter");
        command.args(["-t", &self.init.to_string(), "-m", "-u", "-i", "-n", "-p", "-C", "--"]).args(arguments);
        command.stdin(Stdio::null()).output().unwrap().into()
    }

    /// Runs a command in the container, asserts that it succeeds and returns its stdout.
    #[track_caller]
    pub fn must(&self, line: &str) -> String {
        let answer = self.run(line.split_whitespace());
        let journal = if answer.code == 0 { String::new() } else { self.run(["journalctl", "-n", "50"]).stdout };
        assert_eq!(answer.code, 0, "{}: {line}: {answer:?}\n{journal}", self.name);
        answer.stdout
    }

    /// Returns the matching journal entries, oldest first.
    pub fn journal(&self, matches: &[&str]) -> Vec<Value> {
        let lines = self.run(["journalctl", "-o", "json"].iter().chain(matches)).stdout;
        lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    /// Waits for journal entries that match, such as `CRONLATCH_EVENT=run.started`, and returns them.
    #[track_caller]
    pub fn wait_for(&self, matches: &[&str]) -> Vec<Value> {
        let what = || format!("{matches:?} on {}:\n{}", self.name, self.run(["journalctl", "-n", "100"]).stdout);
        let found = || Some(self.journal(matches)).filter(|entries| !entries.is_empty());
        let until = std::time::Instant::now() + WAIT_TIMEOUT;
        eventually_some(format!("{matches:?}"), 2 * WAIT_TIMEOUT, || {
            let found = found();
            assert!(found.is_some() || std::time::Instant::now() < until, "timed out waiting for {}", what());
            found
        })
    }

    /// Returns a property of a unit.
    pub fn property(&self, unit: &str, name: &str) -> String {
        self.must(&format!("systemctl show {unit} --value -p {name}")).trim_end().to_owned()
    }

    /// Writes a file in the container.
    pub fn write(&self, path: &str, text: &str) {
        write(&self.scratch.path().join("root"), path, text);
    }

    /// Overrides settings in a unit's `[Service]` section.
    pub fn drop_in(&self, unit: &str, keys: &str) {
        self.write(&format!("/etc/systemd/system/{unit}.d/test.conf"), &format!("[Service]\n{keys}\n"));
        self.must("systemctl daemon-reload");
    }

    /// The command lines of the processes in a unit's control groups.
    pub fn processes(&self, unit: &str) -> Vec<String> {
        let listed = self.run(["systemd-cgls", "--no-pager", "-l", "-u", unit]).stdout;
        listed
            .lines()
            .skip(1)
            .filter(|line| line.contains("─") && !line.contains(".service"))
            .map(str::to_owned)
            .collect()
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        self.outside.kill().ok();
        self.outside.wait().ok();
        eventually("the container's cgroups are empty", WAIT_TIMEOUT, || {
            self.groups.iter().for_each(|group| remove(group));
            self.groups.iter().all(|group| !group.exists())
        });
    }
}

/// Creates the container's root file system.
fn create_root(root: &Path, name: &str, config: &str) {
    for folder in ["etc/systemd/system", "var/lib", "var/log", "run", "proc", "sys", "dev", "usr", "root", "opt"] {
        fs::create_dir_all(root.join(folder)).unwrap();
    }
    for folder in ["tmp", "var/tmp"] {
        fs::DirBuilder::new().mode(0o777).create(root.join(folder)).unwrap();
        fs::set_permissions(root.join(folder), fs::Permissions::from_mode(0o1777)).unwrap();
    }
    for link in ["bin", "sbin", "lib", "lib64"].into_iter().filter(|link| Path::new("/usr").join(link).exists()) {
        symlink(format!("usr/{link}"), root.join(link)).unwrap();
    }
    for file in COPIED.map(Path::new) {
        fs::copy(file, root.join("etc").join(file.file_name().unwrap())).unwrap();
    }
    write(root, "/etc/passwd", &format!("{}cronlatch:x:977:977::/var/lib/cronlatch:/bin/false\n", read("/etc/passwd")));
    write(root, "/etc/group", &format!("{}cronlatch:x:977:\n", read("/etc/group")));
    // An empty machine ID would mean a first boot, which enables all of this machine's units.
    let id = read("/proc/sys/kernel/random/uuid").replace('-', "");
    write(root, "/etc/machine-id", &id);
    write(root, "/etc/hostname", &format!("{name}\n"));
    symlink("/usr/lib/systemd/system/basic.target", root.join("etc/systemd/system/default.target")).unwrap();
    write(root, PROGRAM, "");
    write(root, "/etc/cronlatch/cronlatch.toml", config);
    for unit in ["cronlatch.service", "cronlatch-unprivileged.service"] {
        let text = read(&format!("{}/systemd/{unit}", env!("CARGO_MANIFEST_DIR")));
        assert!(text.contains("\nExecStart=/usr/bin/cronlatch "), "{unit}");
        write(root, &format!("/etc/systemd/system/{unit}"), &text.replace("/usr/bin/cronlatch", PROGRAM));
    }
}

fn start(scratch: &Scratch, name: &str, machine_name: &str, groups: &[PathBuf], shared: &[PathBuf]) -> Child {
    let console = fs::File::create(scratch.path().join("console")).unwrap();
    let groups: Vec<_> = groups.iter().map(|group| group.to_str().unwrap()).collect();
    Command::new("/bin/sh")
        .args(["-c", ENTER, "enter", &groups.join(" ")])
        // Use cgroup v2, as current distributions do, regardless of this machine's setup.
        .args(["env", "SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1", "systemd-nspawn", "--quiet", "--boot"])
        .args(["--register=no", "--keep-unit", "--link-journal=no", "--resolv-conf=off", "--timezone=off"])
        .args(["--console=pipe", "--bind-ro=/usr"])
        // runc needs this call to restrict the devices of a nested container.
        .arg("--system-call-filter=bpf")
        .arg(format!("--bind-ro={}:{PROGRAM}", binary()))
        .args(shared.iter().map(|directory| format!("--bind={}", directory.display())))
        .arg(format!("--directory={}", scratch.path().join("root").display()))
        .arg(format!("--machine={machine_name}"))
        .arg(format!("--hostname={name}"))
        .current_dir(scratch.path())
        .process_group(0)
        .stdin(Stdio::null())
        .stdout(console.try_clone().unwrap())
        .stderr(console)
        .spawn()
        .unwrap()
}

/// Returns the path of a cgroup with this name in each hierarchy that systemd uses.
fn groups(name: &str) -> Vec<PathBuf> {
    let mounts = read("/proc/self/mountinfo");
    let paths = mounts.lines().filter_map(|line| {
        let (head, tail) = line.split_once(" - ")?;
        let is_systemd_hierarchy = tail.starts_with("cgroup2 ") || tail.contains("name=systemd");
        is_systemd_hierarchy.then(|| Path::new(head.split(' ').nth(4).unwrap()).join(format!("cronlatch-{name}")))
    });
    paths.collect()
}

/// Removes a cgroup and its descendants, if they are empty.
fn remove(group: &Path) {
    for entry in fs::read_dir(group).into_iter().flatten().flatten().filter(|entry| entry.path().is_dir()) {
        remove(&entry.path());
    }
    fs::remove_dir(group).ok();
}

fn only_child(pid: i32) -> Option<i32> {
    fs::read_to_string(format!("/proc/{pid}/task/{pid}/children")).ok()?.split_whitespace().next()?.parse().ok()
}

fn write(root: &Path, path: &str, text: &str) {
    let path = root.join(path.trim_start_matches('/'));
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
}

fn read(path: &str) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{path}: {error}"))
}
