//! A simulated host: it runs the real daemon, restarts it, and scripts its jobs.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::mpsc;

use super::cluster::Cluster;
use super::record::Record;
use super::runtime::{Time, now, sleep_until};
use super::scenario::{Files, Halt, Keys, SECOND};
use super::script::script;
use super::trace::{NEVER, State};
use crate::config::{self, Drain, Settings};
use crate::daemon::{ConfigValidity, ControlMessage, Daemon, DaemonExit, HandoverState, JobSet, Options};
use crate::shim::test_support::Machine;
use crate::shim::{Executable, InheritedState};
use crate::store::test_support::{Link, LinkFault};

pub struct Host {
    pub name: String,
    keys: Keys,
    directory: PathBuf,
    state: Mutex<HostState>,
}

#[derive(Default)]
struct HostState {
    /// The version of the files on its disk.
    version: usize,
    faults: Vec<LinkFault>,
    down_until: Time,
    daemon: Option<Process>,
    /// The record of the latest daemon.
    record: Option<Record>,
    /// The machines of killed daemons, whose shims may still be running.
    orphans: Vec<Arc<Machine>>,
}

struct Process {
    machine: Arc<Machine>,
    link: Arc<Link>,
    control: mpsc::Sender<ControlMessage>,
    reloads: mpsc::Sender<Arc<JobSet>>,
    validity: ConfigValidity,
    is_halting: bool,
}

/// Loads the files as a host with these `[daemon]` keys would. The error lists their unintended problems.
pub fn load(files: &Files, daemon: &Keys, directory: &std::path::Path) -> Result<(Settings, JobSet), String> {
    let path = directory.join("cronlatch.toml");
    fs::write(&path, files.to_toml(daemon)).unwrap();
    let invalid = directory.join("jobs.d/invalid.toml");
    fs::create_dir_all(directory.join("jobs.d")).unwrap();
    if files.has_invalid_file() {
        fs::write(&invalid, "[jobs").unwrap();
    } else if invalid.exists() {
        fs::remove_file(&invalid).unwrap();
    }
    let loaded = config::load(&path);
    if loaded.problems.iter().any(|problem| !problem.file.ends_with("invalid.toml")) {
        return Err(loaded.problems.iter().map(|problem| format!("{problem}\n")).collect());
    }
    Ok((loaded.settings.clone().unwrap(), JobSet::from_loaded(loaded)))
}

impl Host {
    pub fn new(name: &str, keys: &Keys, parent: &std::path::Path) -> Self {
        let (mut keys, directory) = (keys.clone(), parent.join(name));
        keys.entry("host".to_owned()).or_insert_with(|| name.into());
        fs::create_dir(&directory).unwrap();
        Self { name: name.to_owned(), keys, directory, state: Mutex::default() }
    }

    /// The jobs of the first version of the files.
    pub fn first_jobs(&self, cluster: &Cluster) -> JobSet {
        load(&cluster.scenario.files, &self.keys, &self.directory).unwrap().1
    }

    fn load(&self, cluster: &Cluster) -> (Settings, Arc<JobSet>) {
        let version = self.state.lock().version;
        let (settings, jobs) = load(&cluster.trace.lock().versions[version].1, &self.keys, &self.directory).unwrap();
        cluster.end_all(&self.name, |state| matches!(state, State::Loaded(_)));
        cluster.begin(&self.name, State::Loaded(version));
        (settings, Arc::new(jobs))
    }

    fn has_invalid_file(&self, cluster: &Cluster) -> bool {
        let version = self.state.lock().version;
        cluster.trace.lock().versions[version].1.has_invalid_file()
    }

    /// Tells the daemon whether its files are valid, as `cronlatch daemon` does, and returns that.
    fn validate(&self, cluster: &Cluster, validity: &ConfigValidity, effect: &str) -> bool {
        let is_invalid = self.has_invalid_file(cluster);
        validity.set_problem(is_invalid.then(|| effect.to_owned()));
        cluster.end_all(&self.name, |state| state == State::InvalidFile);
        if is_invalid {
            cluster.begin(&self.name, State::InvalidFile);
        }
        !is_invalid
    }

    /// Keeps a daemon running, except while the host is to be down.
    pub async fn run(self: Arc<Self>, cluster: Arc<Cluster>) {
        cluster.begin(&self.name, State::Down);
        sleep_until(now() + fastrand::i64(0..SECOND)).await;
        loop {
            while now() < self.down_until() {
                if self.down_until() == NEVER {
                    return;
                }
                sleep_until(self.down_until()).await;
            }
            cluster.end_all(&self.name, |state| matches!(state, State::Down | State::Stopped | State::Forgotten));
            let (author, name) = (cluster.clone(), self.name.clone());
            let machine = Machine::new(Box::new(move |request, caller| script(&author, &name, request, caller)));
            let mut handover = None;
            while let Some(next) = self.serve(&cluster, &machine, handover.take()).await {
                handover = Some(next);
            }
            if cluster.is_in(&self.name, State::Stopping) {
                cluster.begin(&self.name, State::Stopped);
                if self.keys.contains_key("ephemeral") {
                    cluster.note_forgotten(&self.name);
                }
            }
            if !machine.daemon.is_cancelled() {
                machine.power.cancel();
            }
            self.went_down(&cluster);
            self.unlock_run_files();
            sleep_until(now() + SECOND).await;
        }
    }

    /// The exit of a process frees its file locks, but here a task can outlive its daemon. A copy has no lock.
    fn unlock_run_files(&self) {
        let entries = std::fs::read_dir(self.directory.join("unrecorded")).into_iter().flatten();
        for path in Vec::from_iter(entries.map(|entry| entry.unwrap().path())) {
            let content = std::fs::read(&path).unwrap();
            std::fs::remove_file(&path).unwrap();
            std::fs::write(&path, content).unwrap();
        }
    }

    pub fn down_until(&self) -> Time {
        self.state.lock().down_until
    }

    /// Runs one daemon, and returns the state for its successor if it ended for an upgrade.
    async fn serve(
        &self,
        cluster: &Cluster,
        machine: &Arc<Machine>,
        handover: Option<InheritedState<HandoverState>>,
    ) -> Option<InheritedState<HandoverState>> {
        let (settings, jobs) = self.load(cluster);
        let link = Arc::new(Link { faults: self.state.lock().faults.clone().into(), is_instant: false });
        let timeouts = jobs.jobs().map(|job| job.timing.call_timeout());
        let store = cluster.open(link.clone(), timeouts.fold(settings.lock.call_timeout(), Duration::min));
        let (options, executable) = (self.options(settings), Executable::own().unwrap());
        machine.make_current();
        let daemon = match handover {
            None => {
                let (daemon, record) =
                    Record::made_by(&self.name, &self.directory, || Daemon::new(options, store, jobs, executable));
                self.state.lock().record = Some(record);
                daemon
            }
            Some(handover) => Daemon::from_handover(options, store, jobs, executable, handover),
        };
        let daemon = daemon.unwrap();
        let validity = daemon.config_validity();
        self.validate(cluster, &validity, "the jobs of invalid files do not run");
        let ((control, controls), (reloads, job_sets)) = (mpsc::channel(16), mpsc::channel(16));
        let (machine, own_link) = (machine.clone(), link.clone());
        self.state.lock().daemon = Some(Process { machine, link, control, reloads, validity, is_halting: false });
        let exit = daemon.run(controls, job_sets, mpsc::channel(1).1).await.unwrap();
        // Tasks that outlive the daemon would have ended with its process.
        own_link.faults.lock().insert(0, LinkFault::Refused);
        let process = self.state.lock().daemon.take().unwrap();
        let (DaemonExit::Departs(upgrade), false) = (exit, process.is_halting) else { return None };
        let InheritedState { state, descriptors } = upgrade.abort();
        Some(InheritedState {
            state: serde_json::from_str(&serde_json::to_string(&state).unwrap()).unwrap(),
            descriptors,
        })
    }

    fn options(&self, Settings { daemon, lock, history, .. }: Settings) -> Options {
        Options {
            host: daemon.host,
            labels: daemon.labels,
            max_running_jobs: daemon.max_running_jobs,
            drain: match daemon.drain {
                Drain::Within(drain) => Some(drain),
                Drain::Infinite => None,
            },
            heartbeat: lock.heartbeat(),
            keep: history.keep,
            keep_runs: history.keep_runs,
            migrate: false,
            database: "the simulated database".to_owned(),
            check_handover: Vec::new(),
            state_dir: Some(self.directory.clone()),
            life_sign: None,
        }
    }

    fn went_down(&self, cluster: &Cluster) {
        cluster.end_all(&self.name, |state| matches!(state, State::Loaded(_) | State::Stopping | State::Down));
        cluster.begin(&self.name, State::Down);
    }

    /// A crashed daemon is cut off from everything and then told to exit, which frees its tasks and file locks.
    pub fn halt(&self, cluster: &Arc<Cluster>, how: Halt, until: Time) {
        let mut state = self.state.lock();
        state.down_until = state.down_until.max(until);
        if matches!(how, Halt::Crash | Halt::KillUnit) {
            state.orphans.drain(..).for_each(|machine| machine.power.cancel());
        }
        let HostState { daemon: Some(process), record, orphans, .. } = &mut *state else { return };
        let was_halting = std::mem::replace(&mut process.is_halting, true);
        let signals = if how != Halt::Stop { 2 } else { usize::from(!was_halting) };
        for _ in 0..signals {
            process.control.try_send(ControlMessage::Stop("SIGTERM")).ok();
        }
        if how != Halt::Stop {
            process.link.faults.lock().insert(0, LinkFault::Refused);
            let machine = &process.machine;
            if how == Halt::KillDaemon {
                machine.daemon.cancel();
                orphans.push(machine.clone());
            } else {
                machine.power.cancel();
            }
            if let Some(record) = record.take().filter(|_| how != Halt::Crash) {
                cluster.background.spawn(record.complete(cluster.clone(), machine.clone()));
            }
            self.went_down(cluster);
        } else if !was_halting {
            cluster.begin(&self.name, State::Stopping);
        }
    }

    pub fn upgrade(&self) {
        if let Some(process) = &self.state.lock().daemon {
            process.control.try_send(ControlMessage::Upgrade).ok();
        }
    }

    /// Writes a version of the files and reloads, unless the host has a newer one.
    pub fn install(&self, cluster: &Cluster, version: usize) {
        let mut state = self.state.lock();
        state.version = state.version.max(version);
        let Some(process) = state.daemon.as_ref().filter(|process| !process.is_halting) else { return };
        let (reloads, validity) = (process.reloads.clone(), process.validity.clone());
        drop(state);
        if self.validate(cluster, &validity, "a reload was refused") {
            reloads.try_send(self.load(cluster).1).ok();
        }
    }

    pub fn change_faults(&self, change: impl FnOnce(&mut Vec<LinkFault>)) {
        let mut state = self.state.lock();
        change(&mut state.faults);
        state.faults.sort_by_key(|fault| *fault as u8);
        if let Some(process) = state.daemon.as_ref().filter(|process| !process.machine.daemon.is_cancelled()) {
            process.link.faults.lock().clone_from(&state.faults);
        }
    }
}
