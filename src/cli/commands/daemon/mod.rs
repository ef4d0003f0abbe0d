//! `cronlatch daemon`: builds the daemon from the configuration and runs it until it stops or is upgraded.
//!
//! This is the composition root. It opens the stores, starts the HTTP server, and turns signals into control messages
//! and reloads. On an upgrade it shuts the runtime down and executes the new binary. If that fails, it starts a new
//! daemon from the same handover state. A reload applies changed settings in the same way; see [`switch`].

mod http_server;
mod options;
mod reload;
mod stores;
mod switch;
mod watcher;

use std::convert::Infallible;
use std::io::ErrorKind;
use std::path::Path;

use nix::sys::signal::Signal;
use tokio::sync::{Notify, mpsc};

use self::http_server::HttpTask;
use self::reload::{LoadedJobs, Reloader, log_problems, summarize};
use self::switch::Switch;
use self::watcher::Watcher;
use crate::alert::LocalAlerts;
use crate::cli::process::{block_on_workers, own_executable};
use crate::cli::{Failure, internal_error, print_notice};
use crate::config::{self, DatabaseUrl, Loaded, Settings};
use crate::daemon::{ControlMessage, Daemon, DaemonExit, HandoverState, PreparedUpgrade};
use crate::shim::{self, Executable, InheritedState, Signals};
use crate::{events, store, telemetry};

pub(super) use options::{UNIT_STATE_DIR, check_log, describe_database, detect_drift, state_dir};
pub(super) use stores::check_database;

pub(super) fn run(path: &Path) -> Result<(), Failure> {
    // These come first: inherited descriptors have no owner yet, and every later thread must block the signals.
    let mut handover = shim::take_inherited_state().map_err(|error| {
        Failure::bug(format!("cannot read the previous version's handover state, so its jobs will be stopped: {error}"))
    })?;
    Signals::block().map_err(internal_error("cannot block signals"))?;
    shim::limit_spare_heap();
    // Opened early because a package upgrade can replace the file at any time.
    let executable = own_executable()?;
    let (watcher, loaded) = Watcher::new(path);
    let (true, Some(mut settings)) = (loaded.is_usable(), loaded.settings.clone()) else {
        alert_failed_start(&loaded)?;
        return Err(startup_failure(&loaded));
    };
    // After an upgrade the daemon has running jobs, and offline jobs do not need the database.
    if handover.is_none() && !loaded.jobs.iter().any(|job| job.may_run_offline()) {
        require_access(&settings.database.url)?;
    }
    let log = telemetry::start(options::log_format(&settings)?, settings.log.level.as_str());
    let log = log.map_err(|error| Failure::config(error.to_string()))?;
    // A panicking task is a bug, and operators look for it in the log.
    std::panic::set_hook(Box::new(|panic| events::daemon_panicked(&panic.to_string())));
    log_problems(&loaded);
    if rustix::process::geteuid().is_root() {
        for exposed in config::exposed_directories(path) {
            events::config_exposed(&exposed.path.to_string_lossy(), &exposed.to_string(), &exposed.remedy());
        }
    }
    let jobs = LoadedJobs::new(path, loaded, &settings, watcher);
    shim::trim_heap();
    let workers = std::thread::available_parallelism().map_or(2, std::num::NonZero::get).clamp(2, 8);
    let mut switch = None;
    let result = loop {
        let serving = serve(path, &mut settings, &jobs, &executable, handover.take(), switch.take());
        match block_on_workers(workers, serving) {
            Ok(DaemonExit::Stopped) => break Ok(()),
            Ok(DaemonExit::Departs(upgrade)) if upgrade.has_successor() => {
                handover = Some(exec_new_binary(*upgrade, &log))
            }
            Ok(DaemonExit::Departs(upgrade)) => {
                handover = Some(upgrade.abort());
                switch = jobs.switch.take();
            }
            Err(failure) => break Err(failure),
        }
    };
    let dropped = log.dropped_lines();
    log.finish();
    if dropped > 0 {
        let lines = crate::clock::counted(dropped, "log line");
        print_notice(&format!("dropped {lines} because the log destination was too slow or not writable"));
    }
    result
}

/// Builds a daemon, from the handover state if there is one, and runs it until it stops or hands over.
/// `settings` become those that are in use.
async fn serve(
    path: &Path,
    settings: &mut Settings,
    jobs: &LoadedJobs,
    executable: &Executable,
    mut handover: Option<InheritedState<HandoverState>>,
    switch: Option<Switch>,
) -> Result<DaemonExit, Failure> {
    let job_set = jobs.job_set.borrow().clone();
    let previous = settings.clone();
    let is_switch = switch.is_some();
    let (store, http_store) = match switch {
        Some(switch) => switch.apply(settings),
        None => stores::open_stores(settings, &job_set)?,
    };
    let server = match http_server::bind(settings, handover.as_mut()) {
        // Exiting would stop the inherited runs.
        Err(error) if handover.is_some() => {
            jobs.problem.replace(Some(jobs.record_unusable(&error.to_string())));
            http_server::fall_back(settings, &previous, &error)
        }
        bound => bound?,
    };
    jobs.record_settings(settings, &previous, is_switch);
    let executable = executable.copy().map_err(internal_error("cannot duplicate the executable's file descriptor"))?;
    let options = options::daemon_options(path, settings);
    let daemon = match handover {
        None => Daemon::new(options, store, job_set, executable)?,
        Some(handover) => Daemon::from_handover(options, store, job_set, executable, handover)?,
    };
    let http = server.zip(http_store).map(|(server, store)| HttpTask::spawn(server, store, settings, &daemon));

    let (control_sender, control) = mpsc::channel(8);
    let (job_set_sender, job_sets) = mpsc::channel(8);
    let (switch_sender, switches) = mpsc::channel(1);
    let signals = Signals::listen().map_err(internal_error("cannot listen for signals"))?;
    let reload_requested = Notify::new();
    let (systemd, config_valid) = (daemon.systemd(), daemon.config_validity());
    config_valid.set_problem(jobs.problem.take());
    let reloader = Reloader {
        path,
        settings,
        jobs,
        systemd: &systemd,
        config_valid: &config_valid,
        job_sets: job_set_sender,
        jobs_in_use: daemon.schedule(),
        has_started: daemon.has_started(),
        switches: switch_sender,
    };
    // A new version would use the refused settings, and could not return to the listener that works.
    let upgrade_obstacle = || jobs.refusal().filter(|_| settings.http.is_some());
    let mut exit = tokio::select! {
        // The daemon is polled first, because a signal that is read after it has handed over would be lost.
        biased;
        exit = daemon.run(control, job_sets, switches) => exit.map_err(Failure::from),
        result = handle_signals(signals, &reload_requested, control_sender, upgrade_obstacle) => result.map(|never| match never {}),
        () = reloader.run(&reload_requested) => Ok(DaemonExit::Stopped),
    };
    jobs.problem.replace(config_valid.problem());
    if let Some(http) = http {
        http.shut_down(exit.as_mut().ok()).await;
    }
    exit
}

/// Fails if the SQLite files exist but this user cannot access them. A missing or unwritable directory may be a file
/// system that is not mounted yet, so the daemon waits for that.
fn require_access(url: &DatabaseUrl) -> Result<(), Failure> {
    match url.sqlite_path().map(store::check_sqlite_files) {
        Some(Err(error)) if error.kind() == ErrorKind::PermissionDenied => Err(Failure::config(error.to_string())),
        _ => Ok(()),
    }
}

/// Executes the new binary. Returns only on failure, with the state from which this process resumes.
fn exec_new_binary(upgrade: PreparedUpgrade, log: &telemetry::Log) -> InheritedState<HandoverState> {
    if !log.flush() {
        events::daemon_upgrade_refused("cannot flush the log, so queued log lines would be lost");
        return upgrade.abort();
    }
    let (error, handover) = upgrade.exec();
    events::daemon_upgrade_refused(&format!("cannot execute the new binary: {error}"));
    handover
}

/// Other hosts do not miss a daemon that was shut down, so nothing else reports one that cannot start again.
fn alert_failed_start(loaded: &Loaded) -> Result<(), Failure> {
    let Some(daemon) = &loaded.reloadable.alerts.sender else { return Ok(()) };
    block_on_workers(1, async {
        let state_dir = daemon.state_dir.clone().or_else(options::default_state_dir);
        let alerts = LocalAlerts::load(&daemon.host, state_dir.as_deref()).await;
        alerts.report_failed_start(&summarize("the daemon cannot start", Some(loaded)), &loaded.reloadable).await;
        Ok(())
    })
}

fn startup_failure(loaded: &Loaded) -> Failure {
    let mut lines: Vec<_> = loaded.problems.iter().map(ToString::to_string).collect();
    lines.push("cannot start the daemon: the configuration is invalid; fix it and run `cronlatch check`".to_owned());
    Failure::config(lines.join("\n"))
}

/// Turns signals into control messages until dropped. A reload is only requested here, so that reading the files cannot
/// delay a SIGTERM.
async fn handle_signals(
    signals: Signals,
    reload: &Notify,
    control: mpsc::Sender<ControlMessage>,
    upgrade_obstacle: impl Fn() -> Option<String>,
) -> Result<Infallible, Failure> {
    loop {
        let signal = signals.next().await.map_err(internal_error("cannot receive signals"))?;
        // Send errors are ignored: the channel is full or closed only while the daemon shuts down.
        match signal {
            Signal::SIGHUP => reload.notify_one(),
            // These never wait for space in the channel, which could also delay a SIGTERM.
            Signal::SIGUSR1 => control.try_send(ControlMessage::State).ok().unwrap_or_default(),
            Signal::SIGUSR2 => match upgrade_obstacle() {
                Some(cause) => events::daemon_upgrade_refused(&format!(
                    "the last reload must be repeated successfully first: {cause}"
                )),
                None => control.try_send(ControlMessage::Upgrade).ok().unwrap_or_default(),
            },
            stop => control.send(ControlMessage::Stop(stop.as_str())).await.ok().unwrap_or_default(),
        }
    }
}
