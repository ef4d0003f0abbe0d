//! `cronlatch demo`: three real daemons on a temporary SQLite database, with lock contention and one crash.
//!
//! This process starts the daemons, prints the main events from their logs, and kills one daemon while it runs a job.
//! It reads no configuration and writes only to its temporary directory. If it is killed with SIGKILL, the daemons
//! still stop, but the directory remains.

mod cluster;
mod crash;

use std::io::{self, Write};
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use clap::Args;
use rustix::process::{Pid, Signal, getppid, set_parent_process_death_signal};
use serde_json::Value;
use signal_hook::consts::{SIGHUP, SIGINT, SIGQUIT, SIGTERM};
use signal_hook_tokio::Signals;
use tokio_stream::StreamExt;

use self::cluster::{Cluster, HOSTS, LogLine};
use self::crash::{Crash, JOB, Takeover};
use crate::cli::args::parse_duration;
use crate::cli::process::current_thread_runtime;
use crate::cli::{Failure, internal_error, print_notice};
use crate::clock::human;

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The events of level `info` that are printed. Warnings and errors always are. `run.skipped` has that level only if
/// `lock.contended` has already reported the run.
const SHOWN_EVENTS: [&str; 3] = ["run.started", "run.succeeded", "run.cancelled"];

#[derive(Args, Debug)]
#[command(after_help = "\
Starts three daemons, shows jobs competing for a lock, and kills one daemon so that another
takes over its job. It reads no configuration and ignores --config. Ctrl-C stops the demo
and removes its files.

Examples:
  cronlatch demo
  cronlatch demo --listen 127.0.0.1:8470 --duration 2m")]
pub(super) struct Demo {
    /// Loopback address of the web UI; port 0 selects a free port
    #[arg(long, value_name = "ADDRESS", value_parser = parse_loopback, default_value = "127.0.0.1:0")]
    listen: SocketAddr,
    /// Stop after this long, such as 1m [default: run until interrupted]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    duration: Option<Duration>,
    /// Run one of the daemons of the demo that has this process ID
    #[arg(long, hide = true, value_name = "PID")]
    daemon_of: Option<i32>,
}

/// Why the demo ended early.
enum Interruption {
    /// The reader of standard output has exited, as `head` does.
    OutputClosed,
    Failed(Failure),
}

impl Demo {
    pub(super) fn run(&self, config: &Path) -> Result<(), Failure> {
        if let Some(parent) = self.daemon_of {
            return run_daemon(parent, config);
        }
        // Checked here because the daemon's error would refer to a configuration file that the user never wrote.
        TcpListener::bind(self.listen).map_err(|error| {
            Failure::host(format!("cannot listen on {}: {error}; choose another address with `--listen`", self.listen))
        })?;
        let runtime = current_thread_runtime().map_err(internal_error("cannot start the runtime"))?;
        runtime.block_on(self.run_cluster())
    }

    async fn run_cluster(&self) -> Result<(), Failure> {
        // Installed first, so that no signal can skip the cleanup.
        let signals = Signals::new([SIGINT, SIGTERM, SIGHUP, SIGQUIT]);
        let mut signals = signals.map_err(internal_error("cannot handle signals"))?;
        let mut cluster = Cluster::create(self.listen).map_err(|error| {
            let parent = std::env::temp_dir();
            let fix = "set TMPDIR to another directory";
            Failure::host(format!("cannot create the demo's files in {}: {error}; {fix}", parent.display()))
        })?;
        let result = tokio::select! {
            result = narrate(&mut cluster) => result,
            _ = signals.next() => Ok(()),
            () = tokio::time::sleep(self.duration.unwrap_or(Duration::MAX)) => Ok(()),
        };
        let directory = cluster.directory().display().to_string();
        cluster.remove().await.map_err(|error| Failure::io(format!("cannot remove {directory}: {error}")))?;
        match result.and_then(|()| print(&format!("\nStopped the daemons and removed {directory}\n"))) {
            Ok(()) | Err(Interruption::OutputClosed) => Ok(()),
            Err(Interruption::Failed(failure)) => Err(failure),
        }
    }
}

/// Runs a daemon that stops when the demo process dies.
fn run_daemon(parent: i32, config: &Path) -> Result<(), Failure> {
    set_parent_process_death_signal(Some(Signal::TERM)).map_err(internal_error("cannot watch the demo process"))?;
    // The kernel sends no signal if the parent died before that call.
    if Pid::as_raw(getppid()) != parent {
        return Err(Failure::usage("the demo process has exited"));
    }
    super::daemon::run(config)
}

/// Starts the daemons and reports what they do. Returns only on failure.
async fn narrate(cluster: &mut Cluster) -> Result<(), Interruption> {
    let failed = |operation: &'static str| {
        move |error: io::Error| Interruption::Failed(Failure::host(format!("cannot {operation}: {error}")))
    };
    cluster.start().map_err(failed("start a daemon"))?;
    let (mut crash, mut is_listening) = (Crash::default(), false);
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        // Before the logs are read, so that they include the reason for an exit.
        let exited = cluster.take_exited();
        for line in cluster.read_logs().map_err(failed("read a daemon's log"))? {
            let event = match line {
                LogLine::Event(event) => event,
                LogLine::Text(text) => {
                    print_notice(text.trim_prefix("cronlatch: "));
                    continue;
                }
            };
            if let (Some(address), true) = (event["address"].as_str(), event["event"] == "http.listening") {
                is_listening = true;
                print(&introduction(address, cluster.config()))?;
            }
            if let Some(line) = log_line(&event) {
                print(&line)?;
            }
            if let Some(Takeover { from, to, after }) = crash.observe(&event, Instant::now()) {
                let after = human(after);
                print(&format!("\n>>> {to} took over {JOB} {after} after the crash. Restarting {from}.\n\n"))?;
                cluster.start().map_err(failed("restart a daemon"))?;
            }
        }
        if let (Some(host), false) = (exited.first(), is_listening) {
            return Err(Interruption::Failed(Failure::host(format!("the daemon of {host} did not start"))));
        }
        // Users may kill daemons themselves to see what happens.
        for host in exited {
            print(&format!("\n>>> The daemon of {host} has exited.\n\n"))?;
        }
        if let Some(host) = crash.take_victim(Instant::now()) {
            cluster.kill(&host);
            print(&format!(
                "\n>>> Killed {host} (kill -9) while it was running {JOB}. Its lock will expire within 8s.\n\n"
            ))?;
        }
    }
}

fn introduction(address: &str, config: &Path) -> String {
    // After `cargo run`, the program is not on PATH.
    let program = std::env::args_os().next().map(PathBuf::from).filter(|program| program.components().count() > 1);
    let program = program.and_then(|program| std::path::absolute(program).ok());
    let alias = program.map_or_default(|program| format!("cronlatch() {{ {} \"$@\"; }}\n  ", shell_quote(&program)));
    let config = shell_quote(config);
    format!(
        "Started three daemons ({}) on a temporary SQLite database.\n\
         The jobs backup, report and vacuum share the lock warehouse. The host that runs {JOB} will crash.\n\n  \
         Web UI:         http://{address}/\n  \
         Lock timeline:  http://{address}/timeline?since=2m\n\n\
         In another terminal, try:\n\n  \
         {alias}export CRONLATCH_CONFIG={config}\n  \
         cronlatch status\n  \
         cronlatch contention --since 2m\n  \
         cronlatch runs {JOB}\n\n\
         Press Ctrl-C to stop. Log times are in UTC.\n\n",
        HOSTS.join(", ")
    )
}

/// Quotes a path for a POSIX shell.
fn shell_quote(path: &Path) -> String {
    format!("'{}'", path.to_string_lossy().replace('\'', r"'\''"))
}

/// Formats an event for the terminal, unless it is routine.
fn log_line(event: &Value) -> Option<String> {
    let field = |name: &str| event[name].as_str();
    let (name, is_problem) = (field("event")?, matches!(field("level")?, "WARN" | "ERROR"));
    // The first daemon to start reports `job.stranded` for the jobs of the others.
    let is_shown = SHOWN_EVENTS.contains(&name) || is_problem && name != "job.stranded";
    let time = field("timestamp")?.get(11..19)?;
    is_shown.then_some(format!("{time}  {}  {}\n", field("host")?, field("message")?))
}

fn print(text: &str) -> Result<(), Interruption> {
    let mut output = io::stdout().lock();
    output.write_all(text.as_bytes()).and_then(|()| output.flush()).map_err(|error| match error.kind() {
        io::ErrorKind::BrokenPipe => Interruption::OutputClosed,
        _ => Interruption::Failed(Failure::io(format!("cannot write to standard output: {error}"))),
    })
}

fn parse_loopback(text: &str) -> Result<SocketAddr, &'static str> {
    let address = text.parse().ok().filter(|address: &SocketAddr| address.ip().is_loopback());
    address.ok_or("use a loopback address with a port, such as 127.0.0.1:8470")
}
