//! How many locks a second are taken and given back over HTTP, beside the store alone, and what that does to heartbeats.
//!
//! SQLite in memory that is a file (`/dev/shm`): waiting for a disk is taken out on both sides, as `synchronous = NORMAL`
//! does, so that what HTTP costs is seen. The comparison is made in nine alternating pairs (`compare`).
#![allow(clippy::unwrap_used, clippy::print_stdout)]

#[path = "compare/mod.rs"]
mod compare;

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use chrono::{DateTime, TimeDelta, Utc};
use cronlatch::fleet::{HostName, InstanceId};
use cronlatch::lock::{Owner, Resource, Ttl};
use cronlatch::store::{self, Acquire, Acquired, CommandHolder, Location, OpenOptions, Released, SharedStore};
use serde_json::Value;

use compare::{Bound, PAIRS, Side, figure, pairs, percentile, report};

const CLIENTS: usize = 8;
/// How long each side works each time; without optimisation only what is printed matters.
const WHILE: Duration = Duration::from_millis(if cfg!(debug_assertions) { 200 } else { 1_000 });
const ENOUGH: f64 = 2_000.0;
const OF_THE_STORE: f64 = 0.5;
/// How much less may be left of a lease when it is renewed: the jitter of a machine whose cores are all busy.
const JITTER: Bound = Bound::AtMost(25.0);

fn main() {
    let folder = tempfile::tempdir_in("/dev/shm").unwrap();
    let daemon = Daemon::start(folder.path());
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
    let store = runtime.block_on(open(&folder.path().join("alone.db")));
    over_http(&daemon);
    runtime.block_on(alone(&store));

    let rates = pairs(|side| match side {
        Side::Ours => over_http(&daemon),
        Side::Bare => runtime.block_on(alone(&store)),
    });
    let bare = percentile(&mut rates.iter().map(|(_, store)| *store).collect::<Vec<_>>(), 50);
    let bound = Bound::AtLeast(OF_THE_STORE.min(ENOUGH / bare));
    report("SQLite, locks taken and freed a second; over HTTP / by the store", &rates, bound);
    let mut less: Vec<f64> = (0..PAIRS)
        .map(|_| {
            let quiet = daemon.least_margin(|| wait(WHILE));
            (quiet
                - daemon.least_margin(|| {
                    over_http(&daemon);
                })) as f64
        })
        .collect();
    figure(
        "by how much less is left of a lease under that load when it is renewed",
        percentile(&mut less, 50),
        "ms",
        JITTER,
    );
}

#[expect(clippy::disallowed_methods, reason = "a measurement without load is a while in which nothing is done")]
fn wait(duration: Duration) {
    std::thread::sleep(duration);
}

/// When a lease was renewed, and until when it has been since.
type Renewal = (DateTime<Utc>, DateTime<Utc>);

/// A daemon with a job whose lease is renewed ten times a second.
struct Daemon {
    child: Child,
    socket: std::path::PathBuf,
    /// Written by the log's reader.
    renewals: Arc<Mutex<Vec<Renewal>>>,
}

impl Drop for Daemon {
    fn drop(&mut self) {
        self.child.kill().ok();
        self.child.wait().ok();
    }
}

impl Daemon {
    fn start(folder: &Path) -> Self {
        let (config, socket) = (folder.join("cronlatch.toml"), folder.join("http.sock"));
        let text = format!(
            "[database]\nurl = \"sqlite://{0}/daemon.db\"\n[daemon]\nhost = \"bench\"\nstate_dir = \"{0}/state\"\n\
             [lock]\nttl = \"5s\"\nheartbeat = \"100ms\"\nkill_grace = \"1s\"\n[log]\nlevel = \"debug\"\nformat = \"json\"\n\
             [http]\nlisten = \"unix:{0}/http.sock\"\n\
             [jobs.long]\nschedule = \"* * * * * *\"\nuser = \"@daemon\"\ndirectory = \"/\"\ncommand = [\"/bin/sleep\", \"600\"]\n",
            folder.display()
        );
        fs::write(&config, text).unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_cronlatch"));
        command.args(["daemon", "--config"]).arg(&config).env_remove("CRONLATCH_LOG_FORMAT");
        let mut child = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
        let log = BufReader::new(child.stderr.take().unwrap());
        let renewals: Arc<Mutex<Vec<_>>> = Arc::default();
        let written = renewals.clone();
        std::thread::spawn(move || {
            for line in log.lines().map_while(Result::ok).filter(|line| line.contains("lock.renewed")) {
                let event: Value = serde_json::from_str(&line).unwrap();
                let at: DateTime<Utc> = event["timestamp"].as_str().unwrap().parse().unwrap();
                let left = TimeDelta::milliseconds(event["remaining_ms"].as_i64().unwrap());
                written.lock().unwrap().push((at, at + left));
            }
        });
        let daemon = Self { child, socket, renewals };
        let began = Instant::now();
        while daemon.renewals.lock().unwrap().is_empty() {
            assert!(began.elapsed() < Duration::from_secs(30), "the daemon renews no lease");
            wait(Duration::from_millis(10));
        }
        daemon
    }

    /// In milliseconds, what was left of a lease when it was renewed, at least, while something is done.
    fn least_margin(&self, what: impl FnOnce()) -> i64 {
        self.renewals.lock().unwrap().clear();
        what();
        let renewals = self.renewals.lock().unwrap();
        let margins = renewals.windows(2).map(|pair| (pair[0].1 - pair[1].0).num_milliseconds());
        margins.min().unwrap_or_default()
    }
}

/// Cycles a second of clients that keep their connections.
fn over_http(daemon: &Daemon) -> f64 {
    let (over, cycles) = (AtomicBool::new(false), AtomicU32::new(0));
    let began = Instant::now();
    std::thread::scope(|scope| {
        for client in 0..CLIENTS {
            let (over, cycles) = (&over, &cycles);
            scope.spawn(move || {
                let mut stream = BufReader::new(UnixStream::connect(&daemon.socket).unwrap());
                let acquire = request("POST", client, "{\"owner\":\"bench\",\"ttl_seconds\":60}");
                let release = request("DELETE", client, "{\"owner\":\"bench\"}");
                while !over.load(Ordering::Relaxed) {
                    assert_eq!(ask(&mut stream, &acquire), 200);
                    assert_eq!(ask(&mut stream, &release), 204);
                    cycles.fetch_add(1, Ordering::Relaxed);
                }
            });
        }
        wait(WHILE);
        over.store(true, Ordering::Relaxed);
    });
    f64::from(cycles.into_inner()) / began.elapsed().as_secs_f64()
}

fn request(method: &str, client: usize, body: &str) -> Vec<u8> {
    let length = body.len();
    let head =
        format!("{method} /locks/bench-{client} HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\n");
    format!("{head}content-length: {length}\r\n\r\n{body}").into_bytes()
}

/// The status of the answer.
fn ask(stream: &mut BufReader<UnixStream>, request: &[u8]) -> u16 {
    stream.get_mut().write_all(request).unwrap();
    let (mut line, mut status, mut length) = (String::new(), 0, 0);
    loop {
        line.clear();
        stream.read_line(&mut line).unwrap();
        if let Some(rest) = line.strip_prefix("HTTP/1.1 ") {
            status = rest[..3].parse().unwrap();
        } else if let Some(rest) = line.strip_prefix("content-length: ") {
            length = rest.trim().parse().unwrap();
        } else if line == "\r\n" {
            break;
        }
    }
    let mut body = vec![0; length];
    stream.read_exact(&mut body).unwrap();
    status
}

async fn open(file: &Path) -> SharedStore {
    let seconds = Duration::from_secs;
    let options = OpenOptions {
        location: Location::Sqlite { path: file.to_owned() },
        create: true,
        max_connections: 2,
        listens: false,
        call_timeout: seconds(5),
        heartbeat_timeout: seconds(5),
        cluster: None,
        application: "bench".to_owned(),
    };
    let store = store::open(&options).unwrap();
    store.migrate().await.unwrap();
    store
}

/// Cycles a second of as many tasks, by the same calls.
async fn alone(store: &SharedStore) -> f64 {
    let cycles = Arc::new(AtomicU32::new(0));
    let began = Instant::now();
    let mut tasks = tokio::task::JoinSet::new();
    for client in 0..CLIENTS {
        let (store, cycles) = (store.clone(), cycles.clone());
        tasks.spawn(async move {
            let host = HostName::new("bench").unwrap();
            let acquire = Acquire {
                resource: Resource::new(format!("bench-{client}")).unwrap(),
                owner: Owner::generate(&host, InstanceId::generate()),
                ttl: Ttl::new(Duration::from_secs(60)).unwrap(),
                expected_now: None,
            };
            let holding = CommandHolder { host, user: "bench".to_owned(), command: "bench".to_owned(), pid: None };
            while began.elapsed() < WHILE {
                assert!(matches!(store.hold(&acquire, &holding).await.unwrap(), Acquired::Granted(_)));
                let released = store.let_go(&acquire.resource, &acquire.owner, None).await.unwrap();
                assert_eq!(released, Released::Released);
                cycles.fetch_add(1, Ordering::Relaxed);
            }
        });
    }
    while let Some(done) = tasks.join_next().await {
        done.unwrap();
    }
    f64::from(cycles.load(Ordering::Relaxed)) / began.elapsed().as_secs_f64()
}
