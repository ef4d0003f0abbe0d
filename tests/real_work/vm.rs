//! A virtual machine with cgroup v2 and its controllers, which the machine that runs the tests may lack. systemd runs
//! the supplied units in it.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdout, Command, Stdio};

use serde_json::Value;

use super::script;
use crate::support::daemon::{binary, in_own_session};
use crate::support::events::known_event;
use crate::support::scratch::{CleanupSignal, Scratch};
use crate::support::wait::{WAIT_TIMEOUT, eventually_some};

/// Ends the machine, and with it a command that hangs.
const LIFETIME: &str = "10m";

pub struct Vm {
    /// Its guard kills qemu.
    scratch: Scratch,
    qemu: Child,
    replies: BufReader<ChildStdout>,
}

impl Vm {
    /// Boots the machine with this `cronlatch.toml`, without starting the daemon.
    pub fn boot(config: &str) -> Self {
        let scratch = Scratch::new("vm", CleanupSignal::Kill);
        fs::write(scratch.path().join("cronlatch.toml"), config).unwrap();
        let mut command = Command::new("timeout");
        command.arg(LIFETIME).arg(script("boot-vm")).arg(binary()).current_dir(scratch.path());
        let mut qemu = in_own_session(&command).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let replies = BufReader::new(qemu.stdout.take().unwrap());
        let mut vm = Self { scratch, qemu, replies };
        vm.read_reply();
        vm
    }

    /// Runs one line in the BusyBox shell as root, and returns its exit code and its combined output.
    pub fn run(&mut self, line: &str) -> (i32, String) {
        writeln!(self.qemu.stdin.as_ref().unwrap(), "{line}").unwrap();
        self.read_reply()
    }

    #[track_caller]
    pub fn must(&mut self, line: &str) -> String {
        let (code, output) = self.run(line);
        assert_eq!(code, 0, "{line}: {output}\n{}", self.run("tail -n 40 /tmp/cronlatch*.log").1);
        output
    }

    /// Overrides settings in a service's `[Service]` section. They must not contain single quotes.
    pub fn drop_in(&mut self, service: &str, settings: &[&str]) {
        let directory = format!("/etc/systemd/system/{service}.service.d");
        let lines = settings.join("' '");
        self.must(&format!("mkdir {directory} && printf '%s\\n' '[Service]' '{lines}' >{directory}/test.conf"));
        self.must("systemctl daemon-reload");
    }

    /// Triggers a job and returns its finished run, as `cronlatch runs --json` prints it.
    pub fn run_job(&mut self, job: &str) -> Value {
        self.run(&format!("cronlatch trigger {job} --wait"));
        self.wait_for_run(job, |run| !run["finished_at"].is_null())
    }

    /// Waits until the latest run of a job satisfies `pred`.
    #[track_caller]
    pub fn wait_for_run(&mut self, job: &str, pred: impl Fn(&Value) -> bool) -> Value {
        eventually_some(format!("a run of {job}"), 2 * WAIT_TIMEOUT, || {
            let runs: Vec<Value> = serde_json::from_str(&self.must(&format!("cronlatch runs {job} --json"))).unwrap();
            runs.into_iter().max_by_key(|run| run["id"].to_string()).filter(&pred)
        })
    }

    /// Returns the events called `name` that any daemon has logged.
    pub fn events(&mut self, name: &str) -> Vec<Value> {
        let name = known_event(name);
        let log = self.must("cat /tmp/cronlatch*.log");
        let events = log.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        events.filter(|event| event["event"] == name).collect()
    }

    fn read_reply(&mut self) -> (i32, String) {
        let mut output = Vec::new();
        for line in (&mut self.replies).lines().map(Result::unwrap) {
            match line.strip_prefix("vm-exit ") {
                Some(code) => return (code.parse().unwrap(), output.join("\n")),
                None => output.push(line),
            }
        }
        let console = fs::read_to_string(self.scratch.path().join("console")).unwrap_or_default();
        panic!("the machine has stopped: {output:?}\n{console}");
    }
}

impl Drop for Vm {
    fn drop(&mut self) {
        self.qemu.kill().ok();
        self.qemu.wait().ok();
    }
}
