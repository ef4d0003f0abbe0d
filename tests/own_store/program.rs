//! A library user's program: a daemon and its HTTP server on an [`OwnStore`].
//!
//! It needs a process of its own, because a daemon reaps all children of its process and installs the global logger.

use std::assert_matches;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use cronlatch::daemon::{ControlMessage, Daemon, DaemonExit, JobSet, Options};
use cronlatch::shim::Executable;
use cronlatch::store::{self, Location, OpenOptions, SharedStore};
use cronlatch::telemetry::{self, LogFormat};
use cronlatch::{config, http};
use tokio::sync::mpsc;
use tokio_stream::StreamExt;

use super::store::OwnStore;
use crate::support::daemon::binary;

const CONFIG: &str = "CRONLATCH_TEST_OWN_STORE_CONFIG";
const CALL_TIMEOUT: Duration = Duration::from_secs(30);

/// Returns the command that runs the program with a configuration file, whose database must be SQLite.
pub fn command(config: &Path) -> Command {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(["--ignored", "--nocapture", "--quiet", "--exact", "own_store::program::runs_until_terminated"]);
    command.env(CONFIG, config).current_dir(config.parent().unwrap());
    command
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "subprocess of another test"]
async fn runs_until_terminated() {
    let loaded = config::load_to_run(Path::new(&std::env::var_os(CONFIG).expect("`command` starts this process")));
    assert!(loaded.problems.is_empty(), "{:?}", loaded.problems);
    let settings = loaded.settings.clone().unwrap();
    let log = telemetry::start(LogFormat::Json, "info").unwrap();
    let store = own_store(settings.database.url.sqlite_path().unwrap());
    let digest = loaded.schedule_digest().to_string();
    let jobs = JobSet::new(loaded.into_jobs().map(|(job, digest)| (job, digest.to_string())), digest);
    let executable = Executable::at(Path::new(binary())).unwrap();
    let daemon = Daemon::new(options(&settings), store.clone(), Arc::new(jobs), executable).unwrap();
    let server = http::Server::bind(settings.http.as_ref().unwrap(), None).unwrap();
    let app = http::App {
        host: settings.daemon.host.clone(),
        timezone: settings.daemon.timezone,
        store,
        clock: daemon.clock(),
        vitals: daemon.vitals(),
        call_timeout: CALL_TIMEOUT,
        readiness: http::Readiness::default(),
        pages: http::PageData::new(&daemon),
        tables: http::MetricsCache::default(),
    };

    let ((control, messages), (_reload, reloads)) = (mpsc::channel(1), mpsc::channel(1));
    let mut signals = signal_hook_tokio::Signals::new([signal_hook::consts::SIGTERM]).unwrap();
    let stop_server = async {
        signals.next().await;
        control.send(ControlMessage::Stop("TERM")).await.unwrap();
        http::ServerStopReason::Stop
    };
    let (exit, _) = tokio::join!(daemon.run(messages, reloads), server.serve(app, stop_server));
    log.finish();
    assert_matches!(exit, Ok(DaemonExit::Stopped));
}

fn own_store(path: &Path) -> SharedStore {
    let options = OpenOptions {
        location: Location::Sqlite { path: path.to_owned() },
        create: true,
        max_connections: 4,
        listens: false,
        call_timeout: CALL_TIMEOUT,
        heartbeat_timeout: CALL_TIMEOUT,
        cluster: None,
        application: "own store".to_owned(),
    };
    Arc::new(OwnStore(store::open(&options).unwrap()))
}

fn options(settings: &config::Settings) -> Options {
    Options {
        host: settings.daemon.host.clone(),
        labels: settings.daemon.labels.clone(),
        max_running_jobs: settings.daemon.max_running_jobs,
        drain: None,
        heartbeat: settings.lock.heartbeat(),
        keep: settings.history.keep,
        keep_runs: settings.history.keep_runs,
        migrate: true,
        database: "own store".to_owned(),
        check_handover: Vec::new(),
        state_dir: None,
        life_sign: None,
    }
}
