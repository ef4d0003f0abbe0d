//! `cronlatch daemon`: the composition root.

use std::cell::{Cell, RefCell};
use std::convert::Infallible;
use std::ffi::OsString;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use nix::sys::signal::Signal;
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::task::JoinSet;

use super::Failure;
use super::failure::say;
use super::store::{Missing, open_options};
use crate::config::{self, DaemonSettings, DatabaseUrl, Drain, Loaded, Migrate, Settings};
use crate::daemon::{
    Daemon, DaemonError, Departure, FilesFit, Left, LifeSign, Manager, Options, Order, Plan, STATE_VERSION, State,
};
use crate::shim::{self, Executable, Legacy, Signals, WIRE_VERSION};
use crate::store::{OpenOptions, SharedStore};
use crate::{events, http, store, telemetry};

/// How long a claim or another call may take.
const CALL_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) fn run(path: &Path) -> Result<(), Failure> {
    // Before anything else: what was inherited has no owner yet, and no other thread may take a signal.
    let mut legacy = shim::inherited().map_err(|error| {
        Failure::bug(format!("cannot read the previous version's handover state, so its jobs will be stopped: {error}"))
    })?;
    Signals::block().map_err(|error| Failure::bug(format!("cannot block signals: {error}")))?;
    // A package may be upgraded at any time.
    let executable =
        Executable::own().map_err(|error| Failure::bug(format!("cannot open the cronlatch executable: {error}")))?;
    let loaded = config::load_to_run(path);
    let (true, Some(settings)) = (loaded.is_usable(), loaded.settings.clone()) else {
        return Err(refusal(&loaded));
    };
    // After an upgrade the daemon has running jobs, and offline jobs do not need the database.
    if legacy.is_none() && !loaded.jobs.iter().any(|job| job.runs_alone()) {
        require_access(&settings.database.url)?;
    }
    let log = telemetry::start(log_format(&settings)?, settings.log.level.as_str());
    let log = log.map_err(|error| Failure::config(error.to_string()))?;
    log_panics();
    for problem in &loaded.problems {
        events::schedule_problem(&problem.to_string());
    }
    let are_files_fit = Cell::new(loaded.problems.is_empty());
    let plan = RefCell::new(Arc::new(plan(loaded)));
    shim::give_memory_back();
    let serving = Serving { path, settings: &settings, plan, are_files_fit, executable: &executable };
    let done = loop {
        match serving.in_a_runtime(legacy.take()) {
            Ok(Left::Stopped) => break Ok(()),
            Ok(Left::Departs(departure)) => legacy = Some(depart(*departure, &log)),
            Err(failure) => break Err(failure),
        }
    };
    let dropped = log.dropped_lines();
    log.finish();
    if dropped > 0 {
        let lines = crate::clock::counted(dropped, "log line");
        say(&format!("dropped {lines} because the log destination was too slow or not writable"));
    }
    done
}

/// Refuses existing SQLite files that this user may not use. A missing or unwritable directory may be a file system
/// that is not mounted yet, so the daemon waits for that.
fn require_access(url: &DatabaseUrl) -> Result<(), Failure> {
    match url.sqlite_path().map(store::check_sqlite_files) {
        Some(Err(error)) if error.kind() == ErrorKind::PermissionDenied => Err(Failure::config(error.to_string())),
        _ => Ok(()),
    }
}

/// Becomes the next version. If that can't be, this one goes on with what it would have left.
fn depart(departure: Departure, log: &telemetry::Log) -> Legacy<State> {
    if !log.flush() {
        events::daemon_upgrade_refused("cannot flush the log, so queued log lines would be lost");
        return departure.stay();
    }
    let (error, legacy) = departure.take_over();
    events::daemon_upgrade_refused(&format!("cannot execute the new binary: {error}"));
    legacy
}

/// All problems, as `check` prints them.
fn refusal(loaded: &Loaded) -> Failure {
    let mut lines: Vec<_> = loaded.problems.iter().map(ToString::to_string).collect();
    lines.push("cannot start the daemon: the configuration is invalid; fix it and run `cronlatch check`".to_owned());
    Failure::config(lines.join("\n"))
}

/// The format of the settings, unless `CRONLATCH_LOG_FORMAT` says otherwise.
fn log_format(settings: &Settings) -> Result<telemetry::LogFormat, Failure> {
    match std::env::var("CRONLATCH_LOG_FORMAT").as_deref() {
        Ok("text") => Ok(telemetry::LogFormat::Text),
        Ok("json") => Ok(telemetry::LogFormat::Json),
        Ok("journald") => Ok(telemetry::LogFormat::Journald),
        Ok("auto") => Ok(telemetry::LogFormat::Auto),
        Ok(other) => {
            Err(Failure::config(format!("invalid CRONLATCH_LOG_FORMAT {other:?}; use auto, text, json or journald")))
        }
        Err(_) => Ok(match settings.log.format {
            config::LogFormat::Auto => telemetry::LogFormat::Auto,
            config::LogFormat::Text => telemetry::LogFormat::Text,
            config::LogFormat::Json => telemetry::LogFormat::Json,
            config::LogFormat::Journald => telemetry::LogFormat::Journald,
        }),
    }
}

/// A panic of a task is a bug that somebody should see where the other lines are.
fn log_panics() {
    std::panic::set_hook(Box::new(|panic| events::daemon_panicked(&panic.to_string())));
}

/// What a daemon is made of.
struct Serving<'a> {
    path: &'a Path,
    settings: &'a Settings,
    /// The schedule in use. A daemon that has reloaded, and whose next version can't take over, goes on with it.
    plan: RefCell<Arc<Plan>>,
    are_files_fit: Cell<bool>,
    executable: &'a Executable,
}

impl Serving<'_> {
    /// A daemon from its begin to its end, or to its next version.
    fn in_a_runtime(&self, legacy: Option<Legacy<State>>) -> Result<Left, Failure> {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(std::thread::available_parallelism().map_or(2, std::num::NonZero::get).clamp(2, 8))
            .enable_all()
            .build()
            .map_err(|error| Failure::bug(format!("cannot start the async runtime: {error}")))?;
        let left = runtime.block_on(self.serve(legacy));
        // What is left would be waited for: a name look-up, a file of SQLite.
        runtime.shutdown_timeout(Duration::from_millis(200));
        left
    }

    async fn serve(&self, mut legacy: Option<Legacy<State>>) -> Result<Left, Failure> {
        let Self { path, settings, ref plan, ref are_files_fit, executable } = *self;
        let heartbeat = heartbeat_timeout(&plan.borrow(), settings);
        let (store, door) = open_stores(settings, heartbeat)?;
        let server = bind(settings, legacy.as_mut())?;
        let executable = executable
            .copy()
            .map_err(|error| Failure::bug(format!("cannot duplicate the executable's file descriptor: {error}")))?;
        let (options, in_use) = (options(path, settings), plan.borrow().clone());
        let daemon = match legacy {
            None => Daemon::new(options, store, in_use, executable)?,
            Some(legacy) => Daemon::again(options, store, in_use, executable, legacy)?,
        };
        let (end, ended) = oneshot::channel();
        let mut serving = JoinSet::new();
        if let Some((server, door)) = server.zip(door) {
            let app = http::App {
                host: settings.daemon.host.clone(),
                timezone: settings.daemon.timezone,
                store: door,
                clock: daemon.clock(),
                vitals: daemon.vitals(),
                call_timeout: CALL_TIMEOUT,
                readiness: http::Readiness::default(),
                pages: http::Pages::new(&daemon),
                tables: http::Tables::default(),
            };
            serving.spawn(server.serve(app, async { ended.await.unwrap_or(http::End::Stop) }));
        }
        let (order, orders) = mpsc::channel(8);
        let (new_plan, plans) = mpsc::channel(8);
        let signals = Signals::listen().map_err(|error| Failure::bug(format!("cannot listen for signals: {error}")))?;
        let reload = Notify::new();
        let (manager, files_fit) = (daemon.manager(), daemon.files_fit());
        files_fit.set(are_files_fit.get());
        let reader = Reader { path, in_use: settings, plan, manager: &manager, files_fit: &files_fit };
        let mut left = tokio::select! {
            // First: a signal that is taken when the daemon has departed would be nobody's.
            biased;
            done = daemon.run(orders, plans) => done.map_err(Failure::from),
            done = heed(signals, &reload, order) => done.map(|never| match never {}),
            () = reread(&reader, &reload, new_plan) => Ok(Left::Stopped),
        };
        are_files_fit.set(files_fit.get());
        if let Ok(left) = &mut left {
            end_serving(left, end, &mut serving).await;
        }
        serving.shutdown().await;
        left
    }
}

/// Answers over HTTP to the last: those who hold locks by it know nothing of this daemon's end. The next version is left
/// the socket.
async fn end_serving(left: &mut Left, end: oneshot::Sender<http::End>, serving: &mut JoinSet<Option<http::LeftOpen>>) {
    let how = if matches!(left, Left::Stopped) { http::End::Stop } else { http::End::Depart };
    // Nobody hears it where nothing is served, or after a panic, which the hook has told.
    end.send(how).ok();
    let open = serving.join_next().await.and_then(Result::ok).flatten();
    if let (Left::Departs(departure), Some(open)) = (left, open) {
        departure.leave_door(open.listen, open.socket);
    }
}

/// Listens, if the settings say so. A daemon that has taken runs over goes on without, rather than to lose them.
fn bind(settings: &Settings, legacy: Option<&mut Legacy<State>>) -> Result<Option<http::Server>, Failure> {
    let has_runs = legacy.is_some();
    let left = legacy.and_then(Legacy::take_door).map(|(listen, socket)| http::LeftOpen { listen, socket });
    let Some(settings) = &settings.http else {
        left.into_iter().for_each(http::LeftOpen::close);
        return Ok(None);
    };
    match http::Server::bind(settings, left) {
        Err(error) if has_runs => {
            events::http_not_listening(&error.to_string());
            Ok(None)
        }
        bound => Ok(Some(bound?)),
    }
}

/// The daemon's store, and one for requests, if it listens: they have connections of their own, so that none takes a
/// heartbeat's.
fn open_stores(
    settings: &Settings,
    heartbeat_timeout: Duration,
) -> Result<(SharedStore, Option<SharedStore>), Failure> {
    let options = open_options(settings, CALL_TIMEOUT, heartbeat_timeout, Missing::IsMade)?;
    let options = OpenOptions { listens: true, ..options };
    let Some(http) = &settings.http else { return Ok((store::open(&options)?, None)) };
    let for_requests = OpenOptions {
        max_connections: http.max_connections,
        listens: false,
        heartbeat_timeout: CALL_TIMEOUT,
        ..options.clone()
    };
    let (store, door) = store::open_pair(&options, &for_requests)?;
    Ok((store, Some(door)))
}

/// Turns signals into orders, until it is dropped. A reload is only asked for here: reading files
/// takes its time, and no TERM waits for it.
async fn heed(signals: Signals, reload: &Notify, orders: mpsc::Sender<Order>) -> Result<Infallible, Failure> {
    loop {
        let signal = signals.next().await.map_err(|error| Failure::bug(format!("cannot receive signals: {error}")))?;
        // The daemon takes orders until it ends; a full or closed queue means that it is ending.
        match signal {
            Signal::SIGHUP => reload.notify_one(),
            // Nor does TERM wait behind a question.
            Signal::SIGUSR1 => orders.try_send(Order::State).ok().unwrap_or_default(),
            Signal::SIGUSR2 => orders.try_send(Order::Upgrade).ok().unwrap_or_default(),
            Signal::SIGINT => orders.send(Order::Stop("SIGINT")).await.ok().unwrap_or_default(),
            _ => orders.send(Order::Stop("SIGTERM")).await.ok().unwrap_or_default(),
        }
    }
}

/// Whoever reads the schedule again, and whom that concerns.
struct Reader<'a> {
    path: &'a Path,
    in_use: &'a Settings,
    plan: &'a RefCell<Arc<Plan>>,
    manager: &'a Manager,
    files_fit: &'a FilesFit,
}

/// Reads the schedule again each time it is asked for, until it is dropped. What is asked for during a
/// reading is one more, however often.
async fn reread(reader: &Reader<'_>, asked: &Notify, plans: mpsc::Sender<Arc<Plan>>) {
    loop {
        asked.notified().await;
        reader.manager.reloading();
        let path = reader.path.to_owned();
        // A panic in there was told by the hook.
        let loaded = tokio::task::spawn_blocking(move || config::load_to_run(&path)).await.ok();
        let plan = loaded.and_then(|loaded| judge_reload(loaded, reader.in_use)).map(Arc::new);
        reader.files_fit.set(plan.is_some());
        match plan {
            // The daemon says when it is in use. A closed queue means that it is ending.
            Some(plan) => {
                reader.plan.replace(plan.clone());
                plans.send(plan).await.ok().unwrap_or_default();
                shim::give_memory_back();
            }
            None => reader.manager.ready(),
        }
    }
}

/// The plan of a schedule without a fault; any other changes nothing. At the start a bad file of
/// `jobs.d` takes its own jobs away, for the others have to run; here there is an old schedule that is whole.
fn judge_reload(loaded: Loaded, in_use: &Settings) -> Option<Plan> {
    for problem in &loaded.problems {
        events::schedule_problem(&problem.to_string());
    }
    let settings = loaded.settings.as_ref().filter(|_| loaded.is_usable() && loaded.problems.is_empty());
    let Some(settings) = settings else {
        events::daemon_reload_refused(loaded.problems.len());
        return None;
    };
    let changed = changed_sections(settings, in_use);
    if !changed.is_empty() {
        events::daemon_reload_ignored(&changed.join(", "));
    }
    Some(plan(loaded))
}

/// The sections that a reload doesn't take. `timezone` of `[daemon]` is a default of jobs, which it takes.
fn changed_sections(new: &Settings, in_use: &Settings) -> Vec<&'static str> {
    let daemon = DaemonSettings { timezone: in_use.daemon.timezone, ..new.daemon.clone() };
    let changed = [
        ("[database]", new.database != in_use.database),
        ("[daemon]", daemon != in_use.daemon),
        ("[history]", new.history != in_use.history),
        ("[log]", new.log != in_use.log),
        ("[http]", new.http != in_use.http),
    ];
    changed.into_iter().filter(|(_, changed)| *changed).map(|(section, _)| section).collect()
}

fn plan(loaded: Loaded) -> Plan {
    let digest = loaded.schedule_digest().to_string();
    Plan::new(loaded.into_jobs().map(|(job, digest)| (job, digest.to_string())), digest)
}

/// Renewals have a bound of their own: what the shortest heartbeat of all jobs allows.
fn heartbeat_timeout(plan: &Plan, settings: &Settings) -> Duration {
    plan.jobs().map(|job| job.timing.call_timeout()).fold(settings.lock.call_timeout(), Duration::min)
}

fn options(path: &Path, settings: &Settings) -> Options {
    Options {
        host: settings.daemon.host.clone(),
        labels: settings.daemon.labels.clone(),
        max_running_jobs: settings.daemon.max_running_jobs,
        drain: match settings.daemon.drain {
            Drain::Within(drain) => Some(drain),
            Drain::Infinite => None,
        },
        heartbeat: settings.lock.heartbeat(),
        keep: settings.history.keep,
        keep_runs: settings.history.keep_runs,
        migrate: settings.database.migrate == Migrate::Auto,
        state_dir: state_dir(settings),
        database: database_in_words(settings),
        check_handover: check_handover(path, settings),
        life_sign: settings.daemon.ping_url.clone().map(|url| LifeSign { url, every: settings.daemon.ping_interval }),
    }
}

/// With which arguments the next version is asked whether it can take over.
fn check_handover(path: &Path, settings: &Settings) -> Vec<OsString> {
    let (state, wire) = (STATE_VERSION.to_string(), WIRE_VERSION.to_string());
    let (database, host) = (database_in_words(settings), settings.daemon.host.as_str());
    let mut arguments: Vec<OsString> = vec!["check-handover".into(), "--config".into(), path.into()];
    for (name, value) in [("state", &*state), ("wire", &wire), ("database", &database), ("host", host)] {
        arguments.push(format!("--{name}={value}").into());
    }
    arguments
}

/// The database, fit to be shown.
pub(super) fn database_in_words(settings: &Settings) -> String {
    match &settings.database.url {
        DatabaseUrl::Sqlite(path) => format!("SQLite {}", path.display()),
        DatabaseUrl::Postgres(url) => url.to_string(),
    }
}

/// Where the daemon keeps its state: as the settings say, or the service manager; else where such things are kept.
pub(super) fn state_dir(settings: &Settings) -> Option<PathBuf> {
    let variable = |name| std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    // systemd gives a list, of one.
    let managed = std::env::var("STATE_DIRECTORY").ok().and_then(|list| Some(list.split(':').next()?.to_owned()));
    let managed = managed.filter(|first| !first.is_empty()).map(PathBuf::from);
    let root = || rustix::process::geteuid().is_root().then(|| PathBuf::from("/var/lib"));
    let home = || variable("XDG_STATE_HOME").or_else(|| Some(variable("HOME")?.join(".local/state")));
    let usual = || Some(root().or_else(home)?.join("cronlatch"));
    settings.daemon.state_dir.clone().or(managed).or_else(usual)
}

impl From<DaemonError> for Failure {
    fn from(error: DaemonError) -> Self {
        match error {
            DaemonError::Store(error) => error.into(),
            DaemonError::Spawner(_) => Self::bug(error.to_string()),
        }
    }
}

impl From<http::BindError> for Failure {
    fn from(error: http::BindError) -> Self {
        Self::config(error.to_string())
    }
}
