//! Reloads the jobs on SIGHUP.

use std::cell::{Cell, RefCell};
use std::path::Path;
use std::sync::Arc;

use tokio::sync::{Notify, mpsc};

use crate::config::{self, DaemonSettings, Loaded, Settings};
use crate::daemon::{ConfigValidity, JobSet, SystemdNotifier};
use crate::events;
use crate::shim;

/// The result of the latest load. It outlives a daemon, so that reloads still apply after a failed upgrade.
pub(super) struct LoadedJobs {
    pub(super) job_set: RefCell<Arc<JobSet>>,
    /// Whether the configuration files were free of problems.
    pub(super) is_config_valid: Cell<bool>,
}

impl LoadedJobs {
    pub(super) fn new(loaded: Loaded) -> Self {
        let is_config_valid = Cell::new(loaded.problems.is_empty());
        Self { job_set: RefCell::new(Arc::new(into_job_set(loaded))), is_config_valid }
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
    /// Reloads after each notification, until dropped. Any number of requests during a reload cause one more reload.
    pub(super) async fn run(&self, requested: &Notify, job_sets: mpsc::Sender<Arc<JobSet>>) {
        loop {
            requested.notified().await;
            self.systemd.reloading();
            let path = self.path.to_owned();
            // The panic hook has already logged a panic of this task.
            let loaded = tokio::task::spawn_blocking(move || config::load_to_run(&path)).await.ok();
            let job_set = loaded.and_then(|loaded| validate(loaded, self.settings)).map(Arc::new);
            self.config_valid.set(job_set.is_some());
            match job_set {
                // The daemon notifies systemd once it uses the new jobs. The channel is closed only during shutdown.
                Some(job_set) => {
                    self.jobs.job_set.replace(job_set.clone());
                    job_sets.send(job_set).await.ok();
                    shim::trim_heap();
                }
                None => self.systemd.ready(),
            }
        }
    }
}

/// Returns the new jobs only if the configuration has no problems. At startup an invalid file in `jobs.d` disables only
/// its own jobs, because the others have to run. On a reload the complete old set can be kept instead.
fn validate(loaded: Loaded, current: &Settings) -> Option<JobSet> {
    for problem in &loaded.problems {
        events::schedule_problem(&problem.to_string());
    }
    let settings = loaded.settings.as_ref().filter(|_| loaded.is_usable() && loaded.problems.is_empty());
    let Some(settings) = settings else {
        events::daemon_reload_refused(loaded.problems.len());
        return None;
    };
    let changed = changed_sections(settings, current);
    if !changed.is_empty() {
        events::daemon_reload_ignored(&changed.join(", "));
    }
    Some(into_job_set(loaded))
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

fn into_job_set(loaded: Loaded) -> JobSet {
    let digest = loaded.schedule_digest().to_string();
    JobSet::new(loaded.into_jobs().map(|(job, digest)| (job, digest.to_string())), digest)
}
