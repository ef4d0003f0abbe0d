//! Reloads the jobs on SIGHUP or, with `[daemon] watch`, when the files change, and records what is loaded.

use std::cell::{Cell, RefCell};
use std::path::Path;
use std::sync::Arc;

use tokio::sync::{Notify, mpsc, watch};

use super::options::state_dir;
use super::watcher::Watcher;
use crate::config::{DaemonSettings, Loaded, Settings};
use crate::daemon::{ConfigValidity, JobSet, SystemdNotifier};
use crate::events;
use crate::operator::load_record::LoadRecord;
use crate::shim;

/// The result of the latest load. It outlives a daemon, so that reloads still apply after a failed upgrade.
pub(super) struct LoadedJobs {
    pub(super) job_set: RefCell<Arc<JobSet>>,
    /// What was wrong with the configuration files, if anything.
    pub(super) problem: RefCell<Option<String>>,
    /// `[daemon] watch`. A refused reload leaves it unchanged, so that the repair of the files is noticed.
    is_watching: Cell<bool>,
    watcher: Watcher,
    record: watch::Sender<LoadRecord>,
}

impl LoadedJobs {
    pub(super) fn new(path: &Path, loaded: Loaded, settings: &Settings, watcher: Watcher) -> Self {
        let invalid =
            (!loaded.problems.is_empty()).then(|| summarize("the jobs of invalid files do not run", Some(&loaded)));
        Self {
            problem: RefCell::new(invalid.or_else(|| report_vanished_jobs(path, &loaded, settings))),
            is_watching: Cell::new(loaded.reloadable.watch),
            watcher,
            record: watch::Sender::new(LoadRecord::new(settings, &loaded)),
            job_set: RefCell::new(Arc::new(JobSet::from_loaded(loaded))),
        }
    }

    fn replace(&self, mut loaded: Loaded, settings: &Settings) -> Arc<JobSet> {
        // The daemon stays in its cluster until it restarts.
        loaded.reloadable.cluster.clone_from(&settings.database.cluster);
        self.is_watching.set(loaded.reloadable.watch);
        self.record.send_replace(LoadRecord::new(settings, &loaded));
        let job_set = Arc::new(JobSet::from_loaded(loaded));
        self.job_set.replace(job_set.clone());
        job_set
    }
}

pub(super) struct Reloader<'a> {
    pub(super) path: &'a Path,
    /// The settings that the daemon started with. A reload does not change them.
    pub(super) settings: &'a Settings,
    pub(super) jobs: &'a LoadedJobs,
    pub(super) systemd: &'a SystemdNotifier,
    pub(super) config_valid: &'a ConfigValidity,
}

impl Reloader<'_> {
    /// Reloads after each notification or watched change, until dropped. Any number of requests during a reload cause
    /// one more reload.
    pub(super) async fn run(&self, requested: &Notify, job_sets: mpsc::Sender<Arc<JobSet>>) {
        // These are separate, so that a hung state directory cannot delay a reload.
        tokio::join!(self.reload_repeatedly(requested, job_sets), self.publish_records());
    }

    async fn reload_repeatedly(&self, requested: &Notify, job_sets: mpsc::Sender<Arc<JobSet>>) {
        loop {
            let mut loaded = self.next_load(requested).await;
            if let Some(loaded) = &mut loaded
                && !self.jobs.job_set.borrow().is_empty()
            {
                loaded.require_a_job(self.path);
            }
            let problem = summarize("a reload was refused, and the previous jobs continue", loaded.as_ref());
            let loaded = loaded.filter(|loaded| validate(loaded, self.settings));
            self.config_valid.set_problem(loaded.is_none().then_some(problem));
            match loaded {
                // The daemon notifies systemd once it uses the new jobs. The channel is closed only during shutdown.
                Some(loaded) => {
                    crate::alert::forget_root_certificates();
                    job_sets.send(self.jobs.replace(loaded, self.settings)).await.ok();
                    shim::trim_heap();
                }
                None => self.systemd.ready(),
            }
        }
    }

    /// Waits for a reason to reload, and reads the files. Returns `None` after a panic.
    async fn next_load(&self, requested: &Notify) -> Option<Loaded> {
        let LoadedJobs { watcher, is_watching, .. } = self.jobs;
        tokio::select! {
            biased;
            () = requested.notified() => {
                self.systemd.reloading();
                watcher.load(self.path).await
            }
            loaded = watcher.load_after_change(self.path), if is_watching.get() => {
                events::config_changed();
                self.systemd.reloading();
                loaded
            }
        }
    }

    /// Keeps the record for `status` and `doctor` up to date. Without one they compare only the jobs, and
    /// `state.unwritable` already reports an unusable directory, so a failure is not logged as an event.
    async fn publish_records(&self) {
        let Some(state_dir) = state_dir(self.settings) else { return };
        let mut records = self.jobs.record.subscribe();
        loop {
            let (record, state_dir, path) =
                (records.borrow_and_update().clone(), state_dir.clone(), self.path.to_owned());
            let published = tokio::task::spawn_blocking(move || record.publish(&state_dir, &path)).await;
            if let Ok(Err(error)) = &published {
                tracing::debug!("Cannot record the loaded configuration in the state directory: {error}");
            }
            // `published` holds the record's lock until it is out of date. The sender outlives this future.
            records.changed().await.ok();
        }
    }
}

/// A daemon that listens starts even if all its job files have vanished, as when their file system is not mounted. That
/// counts as a problem until a reload confirms it.
fn report_vanished_jobs(path: &Path, loaded: &Loaded, settings: &Settings) -> Option<String> {
    if !loaded.jobs.is_empty() || !LoadRecord::had_jobs(&state_dir(settings)?, path) {
        return None;
    }
    let problem = "the daemon had jobs before it started, and now has none. Restore the job files and reload it, or only \
                   reload it to confirm that it is now a lock service";
    events::schedule_problem(&format!("{}: {problem}.", path.display()));
    Some(problem.to_owned())
}

/// Describes invalid files for an alert. It gives only the place, because a message can quote a job's command.
pub(super) fn summarize(effect: &str, loaded: Option<&Loaded>) -> String {
    let first = loaded.and_then(|loaded| loaded.problems.first());
    let place = first.map(|problem| format!(" The first problem is in {}.", problem.file.display()));
    format!("{effect}.{} Run `cronlatch check` on that host", place.unwrap_or_default())
}

pub(super) fn log_problems(loaded: &Loaded) {
    for problem in &loaded.problems {
        events::schedule_problem(&problem.to_string());
    }
    for warning in &loaded.warnings {
        events::config_warning(&warning.to_string());
    }
}

/// Accepts the configuration only if it has no problems. At startup an invalid file in `jobs.d` disables only its own
/// jobs, because the others have to run. On a reload the complete old set can be kept instead.
fn validate(loaded: &Loaded, current: &Settings) -> bool {
    log_problems(loaded);
    let settings = loaded.settings.as_ref().filter(|_| loaded.is_usable() && loaded.problems.is_empty());
    let Some(settings) = settings else {
        events::daemon_reload_refused(loaded.problems.len());
        return false;
    };
    let changed = changed_sections(settings, current);
    if !changed.is_empty() {
        events::daemon_reload_ignored(&changed.join(", "));
    }
    true
}

/// Lists the changed sections that a reload ignores. `[daemon] timezone` is exempt because it is a job default, which a
/// reload applies.
fn changed_sections(new: &Settings, current: &Settings) -> Vec<&'static str> {
    let daemon = DaemonSettings { timezone: current.daemon.timezone, ..new.daemon.clone() };
    let changed = [
        ("[database]", new.database != current.database),
        ("[daemon]", daemon != current.daemon),
        ("[history]", new.history != current.history),
        ("[log]", new.log != current.log),
        ("[http]", new.http != current.http),
    ];
    changed.into_iter().filter(|(_, changed)| *changed).map(|(section, _)| section).collect()
}
