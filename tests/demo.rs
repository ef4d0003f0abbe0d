//! `cronlatch demo`, run as a new user would: no configuration, no checkout.

use std::fs::{self, File};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};

use regex::Regex;
use rustix::process::{Pid, Signal, kill_process};

use crate::support::cli::run_cli;
use crate::support::client::Endpoint;
use crate::support::daemon::{binary, in_own_session};
use crate::support::fleet::Fleet;
use crate::support::machine::{children_of, is_alive};
use crate::support::output::CommandOutput;
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some};

/// A running demo with its own TMPDIR.
struct Demo {
    process: Child,
    tmp: PathBuf,
    fleet: Fleet,
}

impl Demo {
    fn start() -> Self {
        let fleet = Fleet::new();
        let output = File::create(fleet.folder().join("output")).unwrap();
        let (mut command, tmp) = demo_command(&fleet, &[]);
        let process = command.stdout(output.try_clone().unwrap()).stderr(output).spawn().unwrap();
        Self { process, tmp, fleet }
    }

    /// Waits for output that matches `pattern` and returns its first group.
    #[track_caller]
    fn wait_for(&self, pattern: &str) -> String {
        let regex = Regex::new(pattern).unwrap();
        // If the daemons start too slowly for a job's first run, the next one is 30 s later.
        eventually_some(format!("the demo prints {pattern}"), 2 * WAIT_TIMEOUT, || {
            Some(regex.captures(&self.output())?[1].to_owned())
        })
    }

    fn output(&self) -> String {
        fs::read_to_string(self.fleet.folder().join("output")).unwrap()
    }

    /// The daemons and everything below them.
    fn descendants(&self) -> Vec<i32> {
        fn below(pid: i32) -> Vec<i32> {
            children_of(pid).into_iter().flat_map(|child| [vec![child], below(child)].concat()).collect()
        }
        below(Pid::from_child(&self.process).as_raw_nonzero().get())
    }

    /// Sends a signal and waits until the demo and all its processes have exited.
    fn stop(&mut self, signal: Signal) -> ExitStatus {
        let descendants = self.descendants();
        assert!(descendants.len() >= 3, "{descendants:?}");
        kill_process(Pid::from_child(&self.process), signal).unwrap();
        let status = eventually_some("the demo exits", WAIT_TIMEOUT, || self.process.try_wait().unwrap());
        eventually("its daemons and jobs exit", WAIT_TIMEOUT, || !descendants.iter().copied().any(is_alive));
        status
    }
}

impl Drop for Demo {
    #[expect(clippy::print_stderr, reason = "shown with the test that fails")]
    fn drop(&mut self) {
        self.process.kill().and_then(|()| self.process.wait()).ok();
        if std::thread::panicking() {
            eprintln!("The demo printed:\n{}", self.output());
        }
    }
}

/// Returns the command and its TMPDIR, whose name needs quoting in both TOML and the shell.
fn demo_command(fleet: &Fleet, arguments: &[&str]) -> (Command, PathBuf) {
    let tmp = fleet.folder().join(r#"tmp "é" \ 100%"#);
    fs::create_dir(&tmp).unwrap();
    let mut command = Command::new(binary());
    command.arg("demo").args(arguments).current_dir("/");
    command.env("TMPDIR", &tmp).env("CRONLATCH_CONFIG", "/no/such/file");
    (in_own_session(&command), tmp)
}

fn entries(directory: &Path) -> Vec<PathBuf> {
    fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()).collect()
}

#[test]
fn shows_contention_and_a_takeover_and_cleans_up_after_ctrl_c() {
    let mut demo = Demo::start();
    let address = demo.wait_for(r"Web UI: +http://(127\.0\.0\.1:\d+)/\n");
    let config = PathBuf::from(demo.wait_for(r"export CRONLATCH_CONFIG='(.*)'\n"));
    let directory = config.parent().unwrap();
    assert_eq!(entries(&demo.tmp), [directory]);
    assert_eq!(fs::metadata(directory).unwrap().permissions().mode() & 0o777, 0o700);

    let killed = demo.wait_for(r">>> Killed (web-\d)");
    let successor = demo.wait_for(r">>> (web-\d) took over import");
    assert_ne!(killed, successor);
    let runs = run_cli(&config, &["runs", "import", "--json"]).objects();
    let lost = runs.iter().find(|run| run["state"] == "lost").unwrap_or_else(|| panic!("{runs:?}"));
    assert_eq!(lost["host"], killed);
    let is_rerun = |run: &&serde_json::Value| run["scheduled_at"] == lost["scheduled_at"] && run["attempt"] == 2;
    assert_eq!(runs.iter().find(is_rerun).map(|run| &run["host"]), Some(&successor.into()), "{runs:?}");

    demo.wait_for(r"web-\d  (Job report .* held by backup on web-\d.*)\n");
    eventually("vacuum is skipped", 2 * WAIT_TIMEOUT, || {
        !run_cli(&config, &["runs", "vacuum", "--state", "skipped", "--json"]).objects().is_empty()
    });
    demo.wait_for(r"web-\d  (Job vacuum .*skip.* lock warehouse, held by .*)\n");
    let timeline = Endpoint::Tcp(address).ask("GET", "/timeline", None);
    assert!(timeline.status == 200 && String::from_utf8_lossy(&timeline.body).contains("job:import"), "{timeline:?}");

    assert!(demo.stop(Signal::INT).success());
    assert!(!Regex::new("Job vacuum .* was skipped: ").unwrap().is_match(&demo.output()), "a skip is shown twice");
    assert_eq!(entries(&demo.tmp), [] as [PathBuf; 0]);
}

#[test]
fn the_daemons_stop_when_the_demo_is_killed() {
    let mut demo = Demo::start();
    demo.wait_for("(Web UI)");
    assert!(!demo.stop(Signal::KILL).success());
}

#[test]
fn cleans_up_after_its_duration_and_when_its_output_is_closed() {
    for arguments in [&["--duration", "1s"][..], &[]] {
        let fleet = Fleet::new();
        let (mut command, tmp) = demo_command(&fleet, arguments);
        let output = if arguments.is_empty() { Stdio::piped() } else { Stdio::null() };
        let mut process = command.stdout(output).spawn().unwrap();
        drop(process.stdout.take());
        assert!(eventually_some("the demo exits", WAIT_TIMEOUT, || process.try_wait().unwrap()).success());
        assert_eq!(entries(&tmp), [] as [PathBuf; 0], "{arguments:?}");
    }
}

#[test]
fn an_unusable_address_or_directory_is_reported_with_the_fix() {
    let occupant = TcpListener::bind("127.0.0.1:0").unwrap();
    let occupied = occupant.local_addr().unwrap().to_string();
    for (address, code, fix) in [("0.0.0.0:0", 64, "use a loopback address"), (&occupied, 71, "with `--listen`")] {
        let fleet = Fleet::new();
        let (mut command, tmp) = demo_command(&fleet, &["--listen", address]);
        let answer = CommandOutput::from(command.output().unwrap());
        assert!(answer.code == code && answer.stderr.contains(address) && answer.stderr.contains(fix), "{answer:?}");
        assert_eq!(entries(&tmp), [] as [PathBuf; 0]);
    }
    let fleet = Fleet::new();
    fs::create_dir(fleet.folder().join("why?")).unwrap();
    for name in ["missing", "why?"] {
        let mut command = Command::new(binary());
        let answer =
            CommandOutput::from(command.arg("demo").env("TMPDIR", fleet.folder().join(name)).output().unwrap());
        assert!(
            answer.code == 71 && answer.stderr.contains(name) && answer.stderr.contains("set TMPDIR"),
            "{answer:?}"
        );
    }
}
