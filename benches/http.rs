//! Lock throughput over HTTP compared with direct store calls, and the effect of that load on heartbeats.
//!
//! SQLite is on tmpfs (`/dev/shm`). Like `synchronous = NORMAL`, this removes disk waits from both sides and exposes
//! the cost of HTTP. The comparison uses nine alternating pairs (see `compare`).
#![allow(clippy::unwrap_used, clippy::print_stdout)]

#[path = "compare/mod.rs"]
mod compare;

use std::assert_matches;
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
use cronlatch::store::{self, Acquire, Acquired, CommandHolder, Location, OpenOptions, Released, Store};
use serde_json::Value;

use compare::{Bound, PAIRS, Side, figure, pairs, percentile, report};

const CLIENTS: usize = 8;
/// The duration of one sample. A debug build only checks that the benchmark works.
const SAMPLE_TIME: Duration = Duration::from_millis(if cfg!(debug_assertions) { 200 } else { 1_000 });
const SUFFICIENT_RATE: f64 = 2_000.0;
const MIN_RATIO_TO_STORE: f64 = 0.5;
/// How far the time left on a lease at renewal may drop under load: the jitter of a fully loaded machine.
const JITTER: Bound = Bound::AtMost(25.0);

fn main() {
    let folder = tempfile::tempdir_in("/dev/shm").unwrap();
    let daemon = Daemon::start(folder.path());
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
    let store = runtime.block_on(open(&folder.path().join("alone.db")));
    over_http(&daemon);
    runtime.block_on(direct(&store));

    let rates = pairs(|side| match side {
        Side::Ours => over_http(&daemon),
        Side::Bare => runtime.block_on(direct(&store)),
    });
    let bare = percentile(&mut rates.iter().map(|(_, store)| *store).collect::<Vec<_>>(), 50);
    let bound = Bound::AtLeast(MIN_RATIO_TO_STORE.min(SUFFICIENT_RATE / bare));
    report("SQLite, locks taken and freed a second; over HTTP / by the store", &rates, bound);
    let mut margin_drops: Vec<f64> = (0..PAIRS)
        .map(|_| {
            let quiet = daemon.least_margin(|| wait(SAMPLE_TIME));
            (quiet
                - daemon.least_margin(|| {
                    over_http(&daemon);
                })) as f64
        })
        .collect();
    figure(
        "by how much less is left of a lease under that load when it is renewed",
        percentile(&mut margin_drops, 50),
        "ms",
        JITTER,
    );
}

#[expect(clippy::disallowed_methods, reason = "a measurement without load is a while in which nothing is done")]
fn wait(duration: Duration) {
    std::thread::sleep(duration);
}

/// The time of a renewal and the resulting expiry.
type Renewal = (DateTime<Utc>, DateTime<Utc>);

/// A daemon with a job whose lease is renewed ten times a second.
struct Daemon {
    child: Child,
    socket: std::path::PathBuf,
    /// Written by the log reader thread.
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
        let started = Instant::now();
        while daemon.renewals.lock().unwrap().is_empty() {
            assert!(started.elapsed() < Duration::from_secs(30), "the daemon renews no lease");
            wait(Duration::from_millis(10));
        }
        daemon
    }

    /// Returns the least time left on the lease at any renewal while `what` runs, in milliseconds.
    fn least_margin(&self, what: impl FnOnce()) -> i64 {
        self.renewals.lock().unwrap().clear();
        what();
        let renewals = self.renewals.lock().unwrap();
        let margins = renewals.windows(2).map(|pair| (pair[0].1 - pair[1].0).num_milliseconds());
        margins.min().unwrap_or_default()
    }
}

/// Returns the lock cycles per second of clients with persistent connections.
fn over_http(daemon: &Daemon) -> f64 {
    let (stop, cycles) = (AtomicBool::new(false), AtomicU32::new(0));
    let started = Instant::now();
    std::thread::scope(|scope| {
        for client in 0..CLIENTS {
            let (stop, cycles) = (&stop, &cycles);
            scope.spawn(move || {
                let mut stream = BufReader::new(UnixStream::connect(&daemon.socket).unwrap());
                let acquire = request("POST", client, "{\"owner\":\"bench\",\"ttl_seconds\":60}");
                let release = request("DELETE", client, "{\"owner\":\"bench\"}");
                while !stop.load(Ordering::Relaxed) {
                    assert_eq!(round_trip(&mut stream, &acquire), 200);
                    assert_eq!(round_trip(&mut stream, &release), 204);
                    cycles.fetch_add(1, Ordering::Relaxed);
                }
            });
        }
        wait(SAMPLE_TIME);
        stop.store(true, Ordering::Relaxed);
    });
    f64::from(cycles.into_inner()) / started.elapsed().as_secs_f64()
}

fn request(method: &str, client: usize, body: &str) -> Vec<u8> {
    let length = body.len();
    let head =
        format!("{method} /locks/bench-{client} HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\n");
    format!("{head}content-length: {length}\r\n\r\n{body}").into_bytes()
}

/// Sends a request and returns the response status.
fn round_trip(stream: &mut BufReader<UnixStream>, request: &[u8]) -> u16 {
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

async fn open(file: &Path) -> Store {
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

/// Returns the lock cycles per second of the same number of tasks making the same store calls directly.
async fn direct(store: &Store) -> f64 {
    let cycles = Arc::new(AtomicU32::new(0));
    let started = Instant::now();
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
            while started.elapsed() < SAMPLE_TIME {
                assert_matches!(store.hold(&acquire, &holding).await.unwrap(), Acquired::Granted(_));
                let released = store.release_hold(&acquire.resource, &acquire.owner, None).await.unwrap();
                assert_eq!(released, Released::Released);
                cycles.fetch_add(1, Ordering::Relaxed);
            }
        });
    }
    while let Some(done) = tasks.join_next().await {
        done.unwrap();
    }
    f64::from(cycles.load(Ordering::Relaxed)) / started.elapsed().as_secs_f64()
}
