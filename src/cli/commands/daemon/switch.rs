//! Applies changed settings without stopping a job.
//!
//! A daemon's settings are fixed, so it hands its work over to a new daemon, as in an upgrade. No program is executed, so a
//! reload never activates a new version, and the files are not read again after they were checked. The new settings are
//! tried before the handover, which then needs only the threads that the old daemon has freed.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{mpsc, oneshot};
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use super::http_server;
use super::options::{check_log, state_dir};
use super::stores::{Stores, check_database, open_stores};
use crate::cli::database::{CALL_TIMEOUT, IfMissing, open_store};
use crate::cli::{Failure, internal_error};
use crate::config::Settings;
use crate::daemon::{JobSet, SwitchRequest};
use crate::events;
use crate::store::StoreError;
use crate::telemetry::LogSetup;

/// An attempt that fails has delayed new runs, so the daemon does not try for ever. The pause between
/// attempts doubles, and all of them take about seven minutes.
const MAX_ATTEMPTS: u32 = 8;
const FIRST_PAUSE: Duration = Duration::from_secs(3);

/// New settings, with everything that had to be opened for them.
pub(super) struct Switch {
    pub(super) settings: Settings,
    stores: Stores,
    log: LogSetup,
}

impl Switch {
    /// Fails if a daemon could not use `settings`.
    pub(super) async fn prepare(settings: Settings, current: &Settings, jobs: Arc<JobSet>) -> Result<Self, Failure> {
        if settings.database != current.database {
            try_database(&settings).await??;
        }
        let listener = current.http.clone();
        let open = move || {
            if let Some(http) = &settings.http {
                http_server::check(http, listener.as_ref())?;
            }
            Ok(Self { stores: open_stores(&settings, &jobs)?, log: check_log(&settings)?, settings })
        };
        spawn_blocking(open).await.map_err(internal_error("cannot check the new settings"))?
    }

    /// Call this between the old daemon and the new one.
    pub(super) fn apply(self, settings: &mut Settings) -> Stores {
        if self.settings.log != settings.log {
            self.log.apply();
        }
        *settings = self.settings;
        self.stores
    }
}

/// Asks the daemon to hand over, which ends it. Returns only if that has failed for good, with the reason.
/// `advice` follows each of the daemon's refusals. Cancel safe.
pub(super) async fn request(settings: &Settings, daemon: &mpsc::Sender<SwitchRequest>, advice: &str) -> String {
    request_after(|| wait_for_database(settings), daemon, advice).await
}

/// Waits for `is_ready` before each attempt.
async fn request_after<F>(is_ready: impl Fn() -> F, daemon: &mpsc::Sender<SwitchRequest>, advice: &str) -> String
where
    F: Future<Output = Result<(), Failure>>,
{
    let mut failures = 0;
    loop {
        if let Err(failure) = is_ready().await {
            return failure.to_string();
        }
        let (request, refusal) = oneshot::channel();
        if daemon.send(request).await.is_err() {
            // The daemon is about to exit.
            return std::future::pending().await;
        }
        // There is no answer if a signal has interrupted the attempt.
        let Ok(obstacle) = refusal.await else { continue };
        let obstacle = obstacle + advice;
        failures += 1;
        if failures == MAX_ATTEMPTS {
            return obstacle;
        }
        events::settings_delayed(&obstacle);
        sleep(FIRST_PAUSE * 2_u32.pow(failures - 1)).await;
    }
}

/// The handover closes the daemon's connections, which may still work while new ones are refused.
async fn wait_for_database(settings: &Settings) -> Result<(), Failure> {
    let mut is_logged = false;
    loop {
        match try_database(settings).await? {
            Err(error) if error.is_transient() => {
                if !std::mem::replace(&mut is_logged, true) {
                    events::settings_delayed(&error.to_string());
                }
                sleep(FIRST_PAUSE).await;
            }
            result => return Ok(result?),
        }
    }
}

/// The outer error is that of the settings, and the inner one that of the database.
async fn try_database(settings: &Settings) -> Result<Result<(), StoreError>, Failure> {
    let copy = settings.clone();
    let opened = spawn_blocking(move || open_store(&copy, CALL_TIMEOUT, IfMissing::Fail)).await;
    let store = opened.map_err(internal_error("cannot open the database"))??;
    // No setting affects a migration on SQLite, where it would only wait behind the daemon's own writes.
    let is_sqlite = settings.database.url.sqlite_path().is_some();
    Ok(if is_sqlite { store.check_schema().await } else { check_database(&store, settings).await })
}

/// Undoes the changes that only a restart applies, and returns their sections. Active runs hold their locks in the
/// database under the host's name, and the state directory has their host locks and the record of their processes.
pub(super) fn keep_identity(new: &mut Settings, current: &Settings) -> Vec<&'static str> {
    let mut sections = Vec::new();
    if new.database.url.identity() != current.database.url.identity() {
        // The other keys, such as `password_file`, may be meant for the new database.
        new.database.clone_from(&current.database);
        sections.push("[database]");
    }
    if new.daemon.host != current.daemon.host || state_dir(new) != state_dir(current) {
        new.daemon.host.clone_from(&current.daemon.host);
        new.daemon.state_dir.clone_from(&current.daemon.state_dir);
        sections.push("[daemon]");
    }
    sections
}

pub(super) fn changed_sections(new: &Settings, old: &Settings) -> Vec<&'static str> {
    let changed = [
        ("[database]", new.database != old.database),
        ("[daemon]", new.daemon != old.daemon),
        ("[lock]", new.lock != old.lock),
        ("[history]", new.history != old.history),
        ("[log]", new.log != old.log),
        ("[http]", new.http != old.http),
    ];
    changed.into_iter().filter(|(_, changed)| *changed).map(|(section, _)| section).collect()
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_switch_is_given_up_after_eight_refusals_and_an_interrupted_attempt_does_not_count() {
        let (daemon, mut requests) = mpsc::channel::<SwitchRequest>(1);
        let started = Instant::now();
        let refuse = async {
            drop(requests.recv().await);
            for attempt in 1..=8 {
                requests.recv().await.unwrap().send(format!("obstacle {attempt}")).unwrap();
            }
            drop(requests);
        };

        let both = async { tokio::join!(request_after(|| async { Ok(()) }, &daemon, "; reload again"), refuse) };
        let (reason, ()) = tokio::time::timeout(Duration::from_secs(3_600), both).await.unwrap();

        assert_eq!(reason, "obstacle 8; reload again");
        assert_eq!(started.elapsed(), Duration::from_secs(381));
    }
}
