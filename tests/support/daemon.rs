//! Runs the real binary as a daemon, captures its log and sends it signals.

use std::io::{BufRead, BufReader, PipeReader};
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Arc, LazyLock, Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use super::events::known_event;
use super::wait::{WAIT_TIMEOUT, eventually, eventually_some};

/// Holds the absolute path of another program to test, such as a release build. `tests/run --binary` sets it.
pub const BINARY_VARIABLE: &str = "CRONLATCH_TEST_BINARY";

/// The path of the program under test.
pub fn binary() -> &'static str {
    static OTHER: LazyLock<Option<String>> = LazyLock::new(|| std::env::var(BINARY_VARIABLE).ok());
    OTHER.as_deref().unwrap_or(env!("CARGO_BIN_EXE_cronlatch"))
}

/// How many lines of a daemon's log are shown when its test fails.
const LOG_TAIL_LINES: usize = 40;

/// A daemon process. Dropping it sends SIGKILL and, if the test is failing, prints the end of the log.
#[derive(Debug)]
pub struct Daemon {
    host: String,
    child: Child,
    log: Log,
}

/// A daemon's log so far. Clones share the same log, which can outlive the daemon.
#[derive(Clone, Debug, Default)]
pub struct Log(Arc<Mutex<LogState>>);

#[derive(Debug, Default)]
struct LogState {
    /// Written by the reader thread and read by the test.
    lines: Vec<Value>,
    /// Set by the reader at end-of-file, when no process holds the daemon's output any more.
    closed: bool,
}

impl Daemon {
    /// Starts `cronlatch daemon --config CONFIG` in the configuration's directory. `host` names the daemon in the test.
    ///
    /// If the configuration is in a [`Scratch`](super::scratch::Scratch), as it is in a [`Fleet`](super::fleet::Fleet),
    /// the daemon is also killed when the test process exits.
    pub fn start(host: &str, config: &Path) -> Self {
        Self::start_with(host, config, &[])
    }

    /// Like [`Self::start`], with additional environment variables.
    pub fn start_with(host: &str, config: &Path, env: &[(&str, &str)]) -> Self {
        let mut command = Command::new(binary());
        command.args(["daemon", "--config"]).arg(config).envs(env.iter().copied());
        command.current_dir(config.parent().expect("the file has a parent directory"));
        Self::from_command(host, &command)
    }

    /// Starts an arbitrary command, such as the daemon inside a wrapper that fakes the clock.
    pub fn from_command(host: &str, command: &Command) -> Self {
        let mut command = in_own_session(command);
        let (reader, writer) = std::io::pipe().expect("create a pipe");
        let folder = command.get_current_dir().map(Path::to_owned).unwrap_or_else(std::env::temp_dir);
        command.env("STATE_DIRECTORY", folder.join(format!("state-{host}")));
        command.env("CRONLATCH_LOG_FORMAT", "json").stdin(Stdio::null());
        command.stdout(writer.try_clone().expect("clone the pipe")).stderr(writer);
        let child = command.spawn().unwrap_or_else(|e| panic!("can't start {command:?}: {e}"));
        Self { host: host.to_owned(), child, log: Log::read_from(reader) }
    }

    /// The daemon's name in the test.
    pub fn host(&self) -> &str {
        &self.host
    }

    pub fn pid(&self) -> i32 {
        Pid::from_child(&self.child).as_raw_nonzero().get()
    }

    pub fn log(&self) -> &Log {
        &self.log
    }

    /// Waits for an event called `name` that matches `pred`, logged at any time since the start.
    ///
    /// Panics with the whole log after [`WAIT_TIMEOUT`].
    #[track_caller]
    pub fn wait_for_event(&self, name: &str, pred: impl Fn(&Value) -> bool) -> Value {
        self.wait_for_event_after(0, name, pred)
    }

    /// Like [`Self::wait_for_event`], but ignores events logged before `mark` (see [`Log::mark`]).
    #[track_caller]
    pub fn wait_for_event_after(&self, mark: usize, name: &str, pred: impl Fn(&Value) -> bool) -> Value {
        let found = || self.log.events_after(mark, name).into_iter().find(&pred);
        eventually_some(self.wait_context(format!("event {name}")), WAIT_TIMEOUT, found)
    }

    pub fn is_running(&mut self) -> bool {
        self.child.try_wait().expect("the process is a child of the test").is_none()
    }

    pub fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.child), signal)
            .unwrap_or_else(|e| panic!("can't send {signal:?} to {}: {e}", self.host));
    }

    /// Sends SIGKILL and waits for the daemon to exit. Does not wait for its jobs.
    pub fn kill9(&mut self) {
        self.child.kill().expect("the process is a child of the test");
        self.child.wait().expect("the process is a child of the test");
    }

    /// Waits until the daemon has exited and all its output has been read.
    ///
    /// Panics with the whole log after `timeout`.
    #[track_caller]
    pub fn wait_exit(&mut self, timeout: Duration) -> ExitStatus {
        let what = WaitContext { what: "the exit".to_owned(), host: &self.host, log: &self.log };
        let status =
            eventually_some(what, timeout, || self.child.try_wait().expect("the process is a child of the test"));
        let what = self.wait_context("end-of-file (a process that the daemon started holds its output)".to_owned());
        eventually(what, WAIT_TIMEOUT, || self.log.is_closed());
        status
    }

    fn wait_context(&self, what: String) -> WaitContext<'_> {
        WaitContext { what, host: &self.host, log: &self.log }
    }
}

/// Wraps a command in `setsid`, which keeps the process ID. Only the arguments, variables and directory are copied.
///
/// Linux divides CPU time equally between sessions (autogroup), and every job has its own. Servers that shared the test
/// process's session would get one share between them, and leases would expire beside a few busy jobs.
pub fn in_own_session(inner: &Command) -> Command {
    let mut command = Command::new("setsid");
    // `env` sets the variables last. Preloaded into `setsid`, libfaketime would leak its shared memory at the exec.
    command.arg("env");
    for (name, value) in inner.get_envs() {
        match value {
            Some(value) => command.arg([name, value].join("=".as_ref())),
            None => command.env_remove(name),
        };
    }
    command.arg(inner.get_program()).args(inner.get_args());
    if let Some(directory) = inner.get_current_dir() {
        command.current_dir(directory);
    }
    command
}

impl Drop for Daemon {
    #[expect(clippy::print_stderr, reason = "shown with the test that fails")]
    fn drop(&mut self) {
        // An error means that the process has already exited.
        self.child.kill().ok();
        self.child.wait().ok();
        if thread::panicking() {
            eprintln!("Last log lines of daemon {}:", self.host);
            let state = self.log.lock();
            state.lines[state.lines.len().saturating_sub(LOG_TAIL_LINES)..].iter().for_each(|line| eprintln!("{line}"));
        }
    }
}

impl Log {
    /// Returns every line as a JSON object, or as a string if it is not one.
    pub fn lines(&self) -> Vec<Value> {
        self.lock().lines.clone()
    }

    /// Returns the current position in the log, for [`Daemon::wait_for_event_after`].
    pub fn mark(&self) -> usize {
        self.lock().lines.len()
    }

    #[track_caller]
    pub fn events(&self, name: &str) -> Vec<Value> {
        self.events_after(0, name)
    }

    /// Returns the events called `name` that were logged after `mark`. Panics if cronlatch has no such event.
    #[track_caller]
    pub fn events_after(&self, mark: usize, name: &str) -> Vec<Value> {
        let name = known_event(name);
        let state = self.lock();
        let after = state.lines.iter().skip(mark);
        after.filter(|line| line.get("event").is_some_and(|event| event == name)).cloned().collect()
    }

    /// Returns the lines that are not JSON, such as a panic message.
    pub fn stray_lines(&self) -> Vec<String> {
        self.lock().lines.iter().filter_map(|line| line.as_str().map(str::to_owned)).collect()
    }

    fn is_closed(&self) -> bool {
        self.lock().closed
    }

    fn read_from(pipe: PipeReader) -> Self {
        let log = Self::default();
        let written = log.clone();
        // The thread exits when the last process closes the pipe.
        thread::spawn(move || {
            for line in BufReader::new(pipe).split(b'\n').map_while(Result::ok) {
                let line = String::from_utf8_lossy(&line).into_owned();
                let object = serde_json::from_str(&line).ok().filter(Value::is_object);
                written.lock().lines.push(object.unwrap_or(Value::String(line)));
            }
            written.lock().closed = true;
        });
        log
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, LogState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A timeout message. It reads the log only when formatted, so that it includes the latest lines.
struct WaitContext<'a> {
    what: String,
    host: &'a str,
    log: &'a Log,
}

impl std::fmt::Display for WaitContext<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        writeln!(f, "{} of daemon {}, which logged:", self.what, self.host)?;
        self.log.lock().lines.iter().try_for_each(|line| match line {
            Value::String(stray) => writeln!(f, "{stray}"),
            object => writeln!(f, "{object}"),
        })
    }
}
