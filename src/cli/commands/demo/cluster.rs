//! The demo's daemons and their temporary directory.

use std::fs::{File, Permissions};
use std::io::{self, BufRead, BufReader, Write};
use std::net::SocketAddr;
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use chrono::Utc;
use rustix::process::Signal;
use serde_json::Value;
use tempfile::TempDir;

use super::POLL_INTERVAL;
use crate::config::DatabaseUrl;
use crate::shim::{DaemonProcess, Executable};

/// The first host serves the web UI.
pub(super) const HOSTS: [&str; 3] = ["web-1", "web-2", "web-3"];

/// Each job with its period and the delay of its first run, in seconds. The delays leave the daemons time to start.
const FIRST_RUNS: [(&str, i64, i64); 4] = [("backup", 10, 3), ("report", 10, 5), ("vacuum", 15, 6), ("import", 30, 7)];

/// Well above the configured `drain` plus `kill_grace`.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);

/// Three daemons on one SQLite file. Dropping it kills them and removes their files.
pub(super) struct Cluster {
    // Declared first, so that the daemons are dead before the directory is removed.
    hosts: Vec<Host>,
    directory: TempDir,
}

struct Host {
    name: &'static str,
    config: PathBuf,
    log: BufReader<File>,
    /// The end of the log after its last line break.
    partial_line: Vec<u8>,
    daemon: Option<DaemonProcess>,
}

/// A line of a daemon's output.
pub(super) enum LogLine {
    Event(Value),
    /// Not JSON, such as the reason why the daemon refused to start.
    Text(String),
}

impl Cluster {
    /// Creates the directory and the configuration files. Starts no daemon.
    pub(super) fn create(listen: SocketAddr) -> io::Result<Self> {
        let private = Permissions::from_mode(0o700);
        let directory = tempfile::Builder::new().prefix("cronlatch-demo-").permissions(private).tempdir()?;
        let database = directory.path().join("cronlatch.db");
        let url = database.to_str().map(|path| format!("sqlite://{path}"));
        let url = url.filter(|url| DatabaseUrl::parse(url).is_ok());
        // A JSON string is also a valid TOML string.
        let url = Value::from(url.ok_or_else(|| io::Error::other("the path cannot be part of a database URL"))?);
        let jobs = jobs(Utc::now().timestamp());
        let hosts = HOSTS.into_iter().map(|name| {
            let http = if name == HOSTS[0] { format!("[http]\nlisten = \"{listen}\"\n\n") } else { String::new() };
            let daemon = format!("[daemon]\nhost = \"{name}\"\ndrain = \"0s\"");
            Host::create(directory.path(), name, &format!("[database]\nurl = {url}\n\n{daemon}\n\n{http}{jobs}"))
        });
        Ok(Self { hosts: hosts.collect::<io::Result<_>>()?, directory })
    }

    pub(super) fn directory(&self) -> &Path {
        self.directory.path()
    }

    /// A configuration file for other commands to use.
    pub(super) fn config(&self) -> &Path {
        &self.hosts[0].config
    }

    /// Starts every daemon that is not running.
    pub(super) fn start(&mut self) -> io::Result<()> {
        let executable = Executable::own()?;
        let parent = format!("--daemon-of={}", std::process::id());
        for host in self.hosts.iter_mut().filter(|host| host.daemon.is_none()) {
            let log = File::options().append(true).open(host.config.with_extension("log"))?;
            let state = host.config.with_extension("state");
            host.daemon = Some(DaemonProcess::start_with(&executable, &["demo", &parent], &host.config, &state, &log)?);
        }
        Ok(())
    }

    /// Sends SIGKILL to a host's daemon.
    pub(super) fn kill(&mut self, name: &str) {
        self.hosts.iter_mut().filter(|host| host.name == name).for_each(|host| host.daemon = None);
    }

    /// Returns the hosts whose daemons have exited on their own since the last call.
    pub(super) fn take_exited(&mut self) -> Vec<&'static str> {
        let exited = |host: &mut Host| host.daemon.take_if(|daemon| daemon.exit_status().is_some()).map(|_| host.name);
        self.hosts.iter_mut().filter_map(exited).collect()
    }

    /// Returns the lines logged since the last call, oldest first.
    pub(super) fn read_logs(&mut self) -> io::Result<Vec<LogLine>> {
        let mut lines = Vec::new();
        for host in &mut self.hosts {
            while let Some(line) = host.read_line()? {
                lines.push(line);
            }
        }
        lines.sort_by_cached_key(|line| match line {
            LogLine::Event(event) => event["timestamp"].as_str().map(str::to_owned),
            LogLine::Text(_) => None,
        });
        Ok(lines)
    }

    /// Stops the daemons with their jobs, then removes the directory.
    pub(super) async fn remove(mut self) -> io::Result<()> {
        self.hosts.iter().filter_map(|host| host.daemon.as_ref()).for_each(|daemon| daemon.signal(Signal::TERM));
        let stopped = async {
            while self.hosts.iter().any(|host| host.daemon.is_some()) {
                tokio::time::sleep(POLL_INTERVAL).await;
                self.take_exited();
            }
        };
        // A daemon that is still running after the timeout is killed when it is dropped.
        tokio::time::timeout(STOP_TIMEOUT, stopped).await.ok();
        drop(self.hosts);
        self.directory.close()
    }
}

impl Host {
    fn create(directory: &Path, name: &'static str, config_text: &str) -> io::Result<Self> {
        // An explicit mode, because a root daemon refuses a configuration that others can write.
        let create = |path: &Path| File::options().read(true).write(true).create_new(true).mode(0o600).open(path);
        let config = directory.join(name).with_extension("toml");
        create(&config)?.write_all(config_text.as_bytes())?;
        let log = BufReader::new(create(&config.with_extension("log"))?);
        Ok(Self { name, config, log, partial_line: Vec::new(), daemon: None })
    }

    fn read_line(&mut self) -> io::Result<Option<LogLine>> {
        self.log.read_until(b'\n', &mut self.partial_line)?;
        if !self.partial_line.ends_with(b"\n") {
            return Ok(None);
        }
        let line = std::mem::take(&mut self.partial_line);
        let text = |_| LogLine::Text(String::from_utf8_lossy(line.trim_ascii_end()).into_owned());
        Ok(Some(serde_json::from_slice(&line).map_or_else(text, LogLine::Event)))
    }
}

/// Returns the job definitions, with offsets that put the first runs just after `now` (Unix seconds).
fn jobs(now: i64) -> String {
    FIRST_RUNS.into_iter().fold(include_str!("jobs.toml").to_owned(), |text, (job, period, delay)| {
        text.replace(&format!("{{{job}}}"), &(now + delay).rem_euclid(period).to_string())
    })
}
