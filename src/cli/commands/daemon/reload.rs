//! Reloads the configuration on SIGHUP or, with `[daemon] watch`, when the files change, and records what is loaded.

use std::cell::{Cell, RefCell};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Notify, mpsc, watch};
use tokio::time::timeout;

use super::options::state_dir;
use super::switch::{self, Switch};
use super::watcher::Watcher;
use crate::config::{Loaded, Settings};
use crate::daemon::{ConfigValidity, JobSet, SwitchRequest, SystemdNotifier};
use crate::events;
use crate::operator::load_record::LoadRecord;
use crate::shim;

/// New settings wait this long for the daemon's start before the delay is logged.
const STARTUP_WAIT: Duration = Duration::from_secs(5);

/// The result of the latest load. It outlives a daemon, so that reloads still apply after a handover in this process.
pub(super) struct LoadedJobs {
    pub(super) job_set: RefCell<Arc<JobSet>>,
    /// What was wrong with the configuration files, if anything.
    pub(super) problem: RefCell<Option<String>>,
    /// Settings that were accepted, and wait for the handover.
    pub(super) switch: RefCell<Option<Switch>>,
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
            switch: RefCell::default(),
            is_watching: Cell::new(loaded.reloadable.watch),
            watcher,
            record: watch::Sender::new(LoadRecord::new(settings, &loaded)),
            job_set: RefCell::new(Arc::new(JobSet::from_loaded(loaded))),
        }
    }

    /// Records the settings of a new daemon, and logs how a switch has changed the `previous` ones.
    pub(super) fn record_settings(&self, settings: &Settings, previous: &Settings, is_switch: bool) {
        self.record.send_modify(|record| record.set_settings(settings));
        if is_switch && settings != previous {
            events::settings_applied(&switch::changed_sections(settings, previous).join(", "));
        }
    }

    /// Returns why the settings of the latest reload are not in use.
    pub(super) fn refusal(&self) -> Option<String> {
        self.record.borrow().refusal.clone()
    }

    /// Logs and records why valid settings cannot be used. Returns the problem for the alert.
    pub(super) fn record_unusable(&self, cause: &str) -> String {
        events::settings_refused(cause);
        self.record.send_modify(|record| record.refusal = Some(cause.to_owned()));
        format!("the new settings cannot be used, and the jobs continue: {}", cause.trim_end_matches('.'))
    }
}

pub(super) struct Reloader<'a> {
    pub(super) path: &'a Path,
    /// The settings of the present daemon.
    pub(super) settings: &'a Settings,
    pub(super) jobs: &'a LoadedJobs,
    pub(super) systemd: &'a SystemdNotifier,
    pub(super) config_valid: &'a ConfigValidity,
    pub(super) job_sets: mpsc::Sender<Arc<JobSet>>,
    pub(super) jobs_in_use: watch::Receiver<Arc<JobSet>>,
    pub(super) has_started: watch::Receiver<bool>,
    pub(super) switches: mpsc::Sender<SwitchRequest>,
}

impl Reloader<'_> {
    /// Reloads after each notification or watched change, until dropped. Any number of requests during a reload cause
    /// one more reload.
    pub(super) async fn run(&self, requested: &Notify) {
        // These are separate, so that a hung state directory cannot delay a reload.
        tokio::join!(self.reload_repeatedly(requested), self.publish_records());
    }

    async fn reload_repeatedly(&self, requested: &Notify) {
        let mut jobs_in_use = self.jobs_in_use.clone();
        // The jobs that the daemon has started with count as delivered.
        jobs_in_use.mark_changed();
        loop {
            let loaded = self.next_load(requested, jobs_in_use.clone()).await;
            match self.accept(loaded).await {
                // The daemon notifies systemd once it uses the new jobs. The channel is closed only during shutdown.
                Ok(job_set) => {
                    self.config_valid.set_problem(None);
                    crate::alert::forget_root_certificates();
                    jobs_in_use.mark_unchanged();
                    self.job_sets.send(job_set).await.ok();
                    shim::trim_heap();
                }
                Err(problem) => {
                    self.config_valid.set_problem(Some(problem));
                    self.systemd.ready();
                }
            }
        }
    }

    /// Waits for a reason to reload, and reads the files. Returns `None` after a panic.
    ///
    /// A handover is requested only during that wait, because it would drop a reload that is in progress.
    async fn next_load(&self, requested: &Notify, jobs_in_use: watch::Receiver<Arc<JobSet>>) -> Option<Loaded> {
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
            never = self.request_switch(jobs_in_use) => match never {},
        }
    }

    /// Makes `loaded` the latest load and returns its jobs, or changes nothing and returns the problem for the alert.
    async fn accept(&self, loaded: Option<Loaded>) -> Result<Arc<JobSet>, String> {
        const REFUSED: &str = "a reload was refused, and the previous jobs continue";
        let mut loaded = loaded.ok_or_else(|| summarize(REFUSED, None))?;
        if !self.jobs.job_set.borrow().is_empty() {
            loaded.require_a_job(self.path);
        }
        let mut settings = validate(&loaded).ok_or_else(|| summarize(REFUSED, Some(&loaded)))?;
        let ignored = switch::keep_identity(&mut settings, self.settings);
        if !ignored.is_empty() {
            events::daemon_reload_ignored(&ignored.join(", "));
        }
        loaded.reloadable.cluster.clone_from(&settings.database.cluster);
        let is_watching = loaded.reloadable.watch;
        let record = LoadRecord::new(self.settings, &loaded);
        let job_set = Arc::new(JobSet::from_loaded(loaded));
        let switch = if settings == *self.settings {
            None
        } else {
            let prepared = Switch::prepare(settings, self.settings, job_set.clone()).await;
            Some(prepared.map_err(|failure| self.jobs.record_unusable(&failure.to_string()))?)
        };
        self.jobs.switch.replace(switch);
        self.jobs.is_watching.set(is_watching);
        self.jobs.record.send_replace(record);
        self.jobs.job_set.replace(job_set.clone());
        Ok(job_set)
    }

    /// Applies the waiting settings, if there are any. The jobs come first, because their reload needs no database.
    async fn request_switch(&self, mut jobs_in_use: watch::Receiver<Arc<JobSet>>) -> ! {
        let settings = self.jobs.switch.borrow().as_ref().map(|switch| switch.settings.clone());
        if let Some(settings) = settings {
            // The handover needs the database, so it cannot repair the settings with which the daemon reaches that.
            let advice = if settings.database == self.settings.database {
                ""
            } else {
                "; if the old `[database]` settings no longer work, restart the daemon"
            };
            let mut has_started = self.has_started.clone();
            if timeout(STARTUP_WAIT, has_started.wait_for(|it| *it)).await.is_err() {
                events::settings_delayed(&format!("the daemon has not connected to the database yet{advice}"));
                has_started.wait_for(|it| *it).await.ok();
            }
            jobs_in_use.changed().await.ok();
            let cause = switch::request(&settings, &self.switches, advice).await;
            self.jobs.switch.take();
            self.config_valid.set_problem(Some(self.jobs.record_unusable(&cause)));
        }
        std::future::pending().await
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
fn validate(loaded: &Loaded) -> Option<Settings> {
    log_problems(loaded);
    let settings = loaded.settings.clone().filter(|_| loaded.is_usable() && loaded.problems.is_empty());
    if settings.is_none() {
        events::daemon_reload_refused(loaded.problems.len());
    }
    settings
}
