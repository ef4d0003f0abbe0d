//! The record from which a daemon's successor can prove that the daemon's job processes are gone.
//!
//! Each daemon has the file `daemons/INSTANCE` in its state directory, with one [`Entry`] of JSON on each line. It is
//! the standard output of the fork servers and shims, which outlive the daemon. The file is only appended to, and no
//! prefix of it proves anything while the daemon is alive, so neither does a copy.

use std::collections::{BTreeSet, HashMap};
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::fd::OwnedFd;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::SystemTime;

use serde::{Deserialize, Serialize};

use super::{SpawnRequest, cgroup, tree};
use crate::fleet::InstanceId;
use crate::job::secrets::Secrets;

const DIRECTORY: &str = "daemons";
/// How much of each stream's unread output is kept.
const MAX_OUTPUT: usize = 4 * 1024;

/// Other versions read this, so the serialized names must not change.
#[derive(Debug, Serialize, Deserialize)]
enum Entry {
    Began(Identity),
    /// A fork server is about to start, or an upgrade to a version that may not keep this record.
    Opened,
    /// A fork server has no descendants left and will get no more, or an upgraded daemon keeps this record.
    Closed,
    /// A run has no processes left, and its shim could not report that.
    Stopped {
        run: String,
        stop: RecordedStop,
    },
}

#[derive(Debug, Serialize, Deserialize)]
struct Identity {
    boot: String,
    /// Changes when a virtual machine is cloned, unlike its machine ID and its files.
    hardware: BTreeSet<String>,
    /// The inode and creation time of the record, which change when it is copied.
    file: (u64, Option<SystemTime>),
    /// The delegated cgroup, and the namespace in which that path is meant.
    cgroup: Option<(PathBuf, PathBuf)>,
    pid: u32,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct RecordedStop {
    /// Whether the job has `on_stop`, and that has succeeded or was not needed.
    pub is_cleaned_up: bool,
    /// The end of the output that the daemon had not read, for a job with `on_stop`.
    pub output: String,
}

/// This daemon's record. Without a file, it does nothing.
#[derive(Debug, Default)]
pub(crate) struct DaemonRecord {
    file: Option<File>,
    is_new: bool,
}

/// What the record of another daemon shows.
#[derive(Debug)]
pub(crate) struct Predecessor {
    pub instance: InstanceId,
    pub path: PathBuf,
    pub proof: Proof,
    /// The runs whose processes are gone whatever `proof` is, by ID.
    pub stopped: HashMap<String, RecordedStop>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Proof {
    None,
    /// The machine has rebooted, or it is a clone with the same hardware identity.
    Rebooted,
    /// The daemon and all its descendants are gone.
    Gone,
}

impl Entry {
    /// The leading newline ends any line that a full disk has cut short.
    fn line(&self) -> String {
        format!("\n{}", serde_json::json!(self))
    }

    /// Appends the entry in a fork server or shim. If that fails, the successor lacks a proof and waits.
    fn print(&self) {
        rustix::io::write(rustix::stdio::stdout(), self.line().as_bytes()).ok();
    }
}

pub(super) fn fork_server_ended() {
    Entry::Closed.print();
}

/// Records the end of a run whose daemon is gone. `pipes` are the read ends of its output, which do not block.
pub(super) fn run_stopped(
    request: &SpawnRequest,
    file_variables: &[(String, String)],
    is_cleaned_up: bool,
    pipes: &[OwnedFd],
) {
    // The job's notification commands have no token.
    let run = request.variable("CRONLATCH_FENCING_TOKEN").and(request.variable("CRONLATCH_RUN_ID"));
    let Some(run) = run.map(str::to_owned) else { return };
    let (options, mut secrets) = (request.options.clone(), Secrets::default());
    secrets.add(options.mask.as_ref(), &[file_variables, &request.env].concat());
    let unread = |pipe: &OwnedFd| {
        let mut bytes = vec![0; rustix::io::ioctl_fionread(pipe).unwrap_or_default() as usize];
        let length = rustix::io::read(pipe, &mut bytes).unwrap_or_default();
        bytes.truncate(length);
        let length = secrets.mask(&mut bytes, 0, true);
        String::from_utf8_lossy(&bytes[length.saturating_sub(MAX_OUTPUT)..]).into_owned()
    };
    let output = pipes.iter().filter(|_| options.on_stop.is_some()).map(unread).collect();
    Entry::Stopped { run, stop: RecordedStop { is_cleaned_up, output } }.print();
}

impl DaemonRecord {
    /// Creates the record, or continues it after an upgrade.
    pub(crate) fn open(state_dir: Option<&Path>, instance: InstanceId) -> Self {
        let open = |directory: PathBuf| {
            let path = directory.join(instance.to_string());
            let is_new = !path.exists();
            fs::create_dir_all(directory)?;
            let mut file = OpenOptions::new().create(true).append(true).mode(0o600).open(path)?;
            if is_new {
                file.write_all(Entry::Began(Identity::current(&file.metadata()?)).line().as_bytes())?;
            }
            io::Result::Ok(Self { file: Some(file), is_new })
        };
        state_dir.and_then(|state_dir| open(state_dir.join(DIRECTORY)).ok()).unwrap_or_default()
    }

    /// Records that a fork server starts, and returns its standard output.
    pub(super) fn open_fork_server(&self) -> Stdio {
        self.append(&Entry::Opened);
        self.file.as_ref().and_then(|file| file.try_clone().ok()).map_or_else(Stdio::null, Stdio::from)
    }

    /// Returns whether there is a record to pass on.
    pub(super) fn begin_upgrade(&self) -> bool {
        self.append(&Entry::Opened);
        self.file.is_some()
    }

    /// Call this after the new fork server has started. Those of a version without the record stay open forever.
    pub(super) fn end_upgrade(&self, was_passed_on: bool) {
        self.append(if was_passed_on && !self.is_new { &Entry::Closed } else { &Entry::Opened });
    }

    /// A record with a missing entry could prove too much, so it is emptied.
    fn append(&self, entry: &Entry) {
        if let Some(mut file) = self.file.as_ref() {
            file.write_all(entry.line().as_bytes()).or_else(|_| file.set_len(0)).ok();
        }
    }
}

impl Identity {
    fn current(record: &fs::Metadata) -> Self {
        let read = |path: PathBuf| Some(fs::read_to_string(path).ok()?.trim().to_owned());
        let interfaces = fs::read_dir("/sys/class/net").into_iter().flatten().flatten().map(|entry| entry.path());
        let addresses = interfaces.filter(|path| path.join("device").exists()).map(|path| path.join("address"));
        Self {
            boot: read("/proc/sys/kernel/random/boot_id".into()).unwrap_or_default(),
            hardware: addresses.chain(["/sys/class/dmi/id/product_uuid".into()]).filter_map(read).collect(),
            file: (record.ino(), record.created().ok()),
            cgroup: cgroup::delegated_cgroup().zip(fs::read_link("/proc/self/ns/cgroup").ok()),
            pid: std::process::id(),
        }
    }

    /// Returns what follows from `self`, the identity of an earlier daemon, and that of this process.
    fn proof(&self, own: &Self) -> Proof {
        if self.boot.is_empty() || own.boot.is_empty() || self.file != own.file {
            return Proof::None;
        }
        if self.boot != own.boot {
            return if self.hardware.is_empty() { Proof::None } else { Proof::Rebooted };
        }
        // Processes stay in the cgroup in which they were forked, or below it.
        let group = own.cgroup.as_ref().filter(|_| self.cgroup == own.cgroup && self.pid != own.pid);
        let members = group.and_then(|(path, _)| cgroup::members(path).ok());
        if members.is_some_and(|members| tree::are_own(&members)) { Proof::Gone } else { Proof::None }
    }
}

impl Predecessor {
    /// Reads the records of all daemons but `own`. This blocks.
    pub(crate) fn read_all(state_dir: &Path, own: InstanceId) -> Vec<Self> {
        let paths = fs::read_dir(state_dir.join(DIRECTORY)).into_iter().flatten().flatten().map(|entry| entry.path());
        paths.filter_map(Self::read).filter(|other| other.instance != own).collect()
    }

    fn read(path: PathBuf) -> Option<Self> {
        let instance = InstanceId::from_uuid(path.file_name()?.to_str()?.parse().ok()?);
        let (text, own) = (fs::read(&path).ok()?, Identity::current(&fs::metadata(&path).ok()?));
        let mut entries = text.split(|byte| *byte == b'\n').filter_map(|line| serde_json::from_slice(line).ok());
        let mut this = Self { instance, path, proof: Proof::None, stopped: HashMap::new() };
        let identity = match entries.next() {
            // A running machine can be cloned with its boot ID and its processes.
            Some(Entry::Began(identity)) if identity.hardware == own.hardware => identity,
            _ => return Some(this),
        };
        let (mut opened, mut closed) = (0, 0);
        for entry in entries {
            match entry {
                Entry::Began(_) | Entry::Opened => opened += 1,
                Entry::Closed => closed += 1,
                Entry::Stopped { run, stop } => drop(this.stopped.insert(run, stop)),
            }
        }
        this.proof = if opened > 0 && opened == closed { Proof::Gone } else { identity.proof(&own) };
        Some(this)
    }
}
