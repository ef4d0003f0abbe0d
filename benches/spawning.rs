//! The overhead of the fork server and shims, compared with spawning the same programs directly.
//!
//! Each comparison uses nine alternating pairs (see `compare`).
#![allow(clippy::unwrap_used, clippy::print_stdout)]

#[path = "compare/mod.rs"]
mod compare;

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use cronlatch::clock::BootInstant;
use cronlatch::job::ProcessSetup;
use cronlatch::shim::{Child, ChildEvent, Executable, Program, RunOptions, SpawnRequest, Spawner};

use compare::{Bound, Side, figure, pairs, report};

const CONCURRENCY: usize = 16;
const RUNS: usize = 800;
const BURST: usize = 100;
const PROGRAM: &str = "/bin/true";

fn main() {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
    let spawner = runtime.block_on(async {
        Arc::new(Spawner::start(Executable::at(Path::new(env!("CARGO_BIN_EXE_cronlatch"))).unwrap()).unwrap())
    });
    runtime.block_on(with_shims(&spawner, CONCURRENCY));
    plain(CONCURRENCY);

    let rates = pairs(|side| match side {
        Side::Ours => runtime.block_on(with_shims(&spawner, RUNS)),
        Side::Bare => plain(RUNS),
    });
    report("runs a second, 16 at a time, with shims / without", &rates, Bound::AtLeast(0.7));
    let lateness = pairs(|side| match side {
        Side::Ours => runtime.block_on(burst_with_shims(&spawner)),
        Side::Bare => burst_plain(),
    });
    report("lateness of 100 at once, 99 %, ms; with shims / without", &lateness, Bound::AtMost(1.6));
    figure("own memory of a shim", runtime.block_on(private_memory(&spawner)), "KiB", Bound::AtMost(600.0));
}

fn request(program: &str) -> SpawnRequest {
    SpawnRequest {
        program: Program::Execute(vec![program.to_owned(), "600".to_owned()]),
        base_env: vec![("PATH".to_owned(), "/usr/bin:/bin".to_owned())],
        env: Vec::new(),
        directory: Some("/".into()),
        setup: ProcessSetup::default(),
        deadline: BootInstant::now() + Duration::from_secs(600),
        kill_grace: Duration::from_secs(5),
        start_within: Duration::from_secs(30),
        options: RunOptions::default(),
    }
}

async fn wait_for_exit(mut child: Child) {
    while !matches!(child.next().await, ChildEvent::Ended(_) | ChildEvent::Vanished) {}
}

/// Returns runs per second.
async fn with_shims(spawner: &Arc<Spawner>, runs: usize) -> f64 {
    let left = Arc::new(AtomicUsize::new(runs));
    let started = Instant::now();
    let mut workers = tokio::task::JoinSet::new();
    for _ in 0..CONCURRENCY {
        let (spawner, left) = (spawner.clone(), left.clone());
        workers.spawn(async move {
            while left.try_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1)).is_ok() {
                wait_for_exit(spawner.spawn(&request(PROGRAM), std::future::pending()).await.unwrap()).await;
            }
        });
    }
    while workers.join_next().await.is_some() {}
    rate(runs, started)
}

/// Returns runs per second for threads that spawn and wait directly.
fn plain(runs: usize) -> f64 {
    let left = AtomicUsize::new(runs);
    let started = Instant::now();
    std::thread::scope(|scope| {
        for _ in 0..CONCURRENCY {
            scope.spawn(|| {
                while left.try_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1)).is_ok() {
                    plain_command().output().unwrap();
                }
            });
        }
    });
    rate(runs, started)
}

fn plain_command() -> Command {
    let mut command = Command::new(PROGRAM);
    command.arg("600").env_clear().stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

fn rate(runs: usize, started: Instant) -> f64 {
    f64::from(u32::try_from(runs).unwrap()) / started.elapsed().as_secs_f64()
}

/// Returns the time until 99 of 100 simultaneous jobs have started, in milliseconds.
async fn burst_with_shims(spawner: &Arc<Spawner>) -> f64 {
    let started = Instant::now();
    let mut starts = tokio::task::JoinSet::new();
    for _ in 0..BURST {
        let spawner = spawner.clone();
        starts.spawn(async move {
            let child = spawner.spawn(&request(PROGRAM), std::future::pending()).await.unwrap();
            let late = started.elapsed();
            wait_for_exit(child).await;
            late
        });
    }
    let mut late = Vec::new();
    while let Some(start) = starts.join_next().await {
        late.push(start.unwrap());
    }
    p99_ms(late)
}

fn burst_plain() -> f64 {
    let started = Instant::now();
    let mut children = Vec::new();
    let mut late = Vec::new();
    for _ in 0..BURST {
        children.push(plain_command().spawn().unwrap());
        late.push(started.elapsed());
    }
    for mut child in children {
        child.wait().unwrap();
    }
    p99_ms(late)
}

fn p99_ms(mut late: Vec<Duration>) -> f64 {
    late.sort();
    late[BURST - 2].as_secs_f64() * 1_000.0
}

/// Returns the private memory of a shim, in KiB.
async fn private_memory(spawner: &Spawner) -> f64 {
    let child = spawner.spawn(&request("/bin/sleep"), std::future::pending()).await.unwrap();
    let stat = fs::read_to_string(format!("/proc/{}/stat", child.pid())).unwrap();
    let shim = stat.rsplit_once(')').unwrap().1.split_whitespace().nth(1).unwrap().to_owned();
    let rollup = fs::read_to_string(format!("/proc/{shim}/smaps_rollup")).unwrap();
    let field = |name: &str| -> f64 {
        let line = rollup.lines().find(|line| line.starts_with(name)).unwrap();
        line.split_whitespace().nth(1).unwrap().parse().unwrap()
    };
    // Clean pages belong to the executable and are backed by its file.
    let own = field("Private_Dirty:");
    child.kill();
    wait_for_exit(child).await;
    own
}
