//! Tests what `docs/deployment.md` says, with cronlatch as PID 1 of a PID namespace.

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;
use std::process::Command;

use rustix::process::{Pid, Signal, kill_process};

use crate::support::cli::run_cli;
use crate::support::client::Endpoint;
use crate::support::daemon::{Daemon, binary};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some};

/// cronlatch as the first process of new PID and mount namespaces.
struct Container {
    /// `unshare`, which passes on the output and the exit code.
    runtime: Daemon,
    /// The process ID of PID 1, as seen from outside.
    init: i32,
}

impl Container {
    /// Runs the shell commands `setup` and then cronlatch, both in the fleet's directory.
    fn start(fleet: &Fleet, setup: &str, arguments: &[&str]) -> Self {
        let mut command = Command::new("unshare");
        command.args(["--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-ec"]);
        command.arg(format!("{setup}\nexec \"$0\" \"$@\"")).arg(binary()).args(arguments);
        command.env("CRONLATCH_CONFIG", fleet.config_path("a")).current_dir(fleet.folder());
        let runtime = Daemon::from_command("a", &command);
        let init = eventually_some("the namespace exists", WAIT_TIMEOUT, || children(runtime.pid()).pop());
        Self { runtime, init }
    }

    fn daemon(fleet: &Fleet, setup: &str) -> Self {
        let container = Self::start(fleet, setup, &["daemon"]);
        container.runtime.wait_for_event("daemon.started", |_| true);
        container
    }

    fn signal(&self, signal: Signal) {
        kill_process(Pid::from_raw(self.init).unwrap(), signal).unwrap();
    }

    fn exit_code(&mut self) -> Option<i32> {
        self.runtime.wait_exit(WAIT_TIMEOUT).code()
    }

    /// Leaves an orphan behind as `docker exec` can, and checks that it does not remain a zombie.
    fn assert_reaps_orphans(&self) {
        let before = children(self.init);
        let mut exec = Command::new("nsenter");
        exec.args(["--target", &self.init.to_string(), "--pid", "--mount", "sh", "-c", "sleep 600 >/dev/null 2>&1 &"]);
        assert!(exec.status().unwrap().success());
        let is_sleep = |pid: &i32| fs::read_to_string(format!("/proc/{pid}/comm")).is_ok_and(|name| name == "sleep\n");
        let orphan = eventually_some("PID 1 inherits the orphan", WAIT_TIMEOUT, || {
            children(self.init).into_iter().find(|pid| !before.contains(pid) && is_sleep(pid))
        });
        kill_process(Pid::from_raw(orphan).unwrap(), Signal::KILL).unwrap();
        eventually("the orphan is reaped", WAIT_TIMEOUT, || !Path::new(&format!("/proc/{orphan}")).exists());
    }
}

fn children(pid: i32) -> Vec<i32> {
    let threads = fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
    let lists: String = threads.filter_map(|thread| fs::read_to_string(thread.path().join("children")).ok()).collect();
    lists.split_whitespace().map(|pid| pid.parse().unwrap()).collect()
}

fn schedule(fleet: &Fleet) -> Schedule {
    Schedule::new(fleet, &Database::sqlite_in(fleet.folder()))
}

fn wait_for_file(fleet: &Fleet, name: &str) {
    eventually(format!("{name} exists"), WAIT_TIMEOUT, || fleet.folder().join(name).exists());
}

/// Updates a volume as the kubelet does: it writes a new directory and then replaces the link `..data`.
fn publish(volume: &Path, version: &str, files: &[(&str, &str)], mode: u32) {
    for (name, contents) in files {
        let file = volume.join(version).join(name);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(&file, contents).unwrap();
        fs::set_permissions(&file, Permissions::from_mode(mode)).unwrap();
    }
    symlink(version, volume.join("..data_tmp")).unwrap();
    fs::rename(volume.join("..data_tmp"), volume.join("..data")).unwrap();
    for top in files.iter().filter_map(|(name, _)| name.split('/').next()) {
        if !volume.join(top).exists() {
            symlink(format!("..data/{top}"), volume.join(top)).unwrap();
        }
    }
    fs::set_permissions(volume, Permissions::from_mode(0o777)).unwrap();
}

#[test]
#[ignore = "needs root with namespaces"]
fn the_daemon_reaps_orphans_and_drains_on_sigterm() {
    let fleet = Fleet::new();
    let job = "touch started; until [ -e finish ]; do sleep 0.05; done";
    fleet.configure("a", &schedule(&fleet).drain(2 * WAIT_TIMEOUT).job("slow", NEVER, job, &[]).on("a"));
    let mut container = Container::daemon(&fleet, "");
    assert_eq!(run_cli(&fleet.config_path("a"), &["trigger", "slow"]).code, 0);
    container.assert_reaps_orphans();
    wait_for_file(&fleet, "started");

    container.signal(Signal::TERM);
    container.runtime.wait_for_event("daemon.draining", |_| true);
    fs::write(fleet.folder().join("finish"), "").unwrap();
    assert_eq!(container.exit_code(), Some(0));
    assert_eq!(container.runtime.log().events("run.succeeded").len(), 1);
}

#[test]
#[ignore = "needs root with namespaces"]
fn the_daemon_loads_a_config_map_reloads_it_on_sighup_and_stops_on_sigint() {
    let fleet = Fleet::new();
    let (volume, main) = (fleet.folder().join("a"), schedule(&fleet).on("a"));
    let job = |name: &str| format!("[jobs.{name}]\nschedule = {NEVER:?}\nshell = \"true\"\n");
    publish(&volume, "..2026_01", &[("cronlatch.toml", &main), ("jobs.d/one.toml", &job("one"))], 0o644);
    let mut container = Container::daemon(&fleet, "mount --bind -o ro a a");
    assert_eq!(container.runtime.log().events("daemon.started")[0]["jobs"], 1);

    let files = [("cronlatch.toml", &*main), ("jobs.d/one.toml", &job("one")), ("jobs.d/two.toml", &job("two"))];
    publish(&volume, "..2026_02", &files, 0o644);
    fs::remove_dir_all(volume.join("..2026_01")).unwrap();
    container.signal(Signal::HUP);
    container.runtime.wait_for_event("daemon.reloaded", |event| event["jobs"] == 2);

    container.signal(Signal::INT);
    assert_eq!(container.exit_code(), Some(0));
}

#[test]
#[ignore = "needs root with namespaces"]
fn probes_need_no_token_and_only_readiness_depends_on_the_database() {
    let fleet = Fleet::new();
    let (secrets, data) = (fleet.folder().join("secrets"), fleet.folder().join("data"));
    let schedule =
        schedule(&fleet).job("tick", NEVER, "true", &[]).url(format!("sqlite://{}/cronlatch.db", data.display()));
    let http = format!("[http]\nlisten = \"0.0.0.0:0\"\ntoken_file = {:?}\n", secrets.join("token"));
    fleet.configure("a", &(schedule.on("a") + &http));
    let token = format!("read {}\n", uuid::Uuid::new_v4().simple());
    // The default modes of Kubernetes and of Docker Swarm.
    for mode in [0o644, 0o444] {
        publish(&secrets, &format!("..{mode:o}"), &[("token", &token)], mode);
        let refused = run_cli(&fleet.config_path("a"), &["check"]);
        assert!(refused.code == 78 && refused.stdout.contains(&format!("mode 0{mode:o}")), "{refused:?}");
    }
    publish(&secrets, "..440", &[("token", &token)], 0o440);

    let container = Container::start(&fleet, "", &["daemon"]);
    let listening = container.runtime.wait_for_event("http.listening", |_| true);
    let port = listening["address"].as_str().unwrap().trim_end_matches('/').rsplit(':').next().unwrap();
    let endpoint = Endpoint::Tcp(format!("127.0.0.1:{port}"));
    // The kubelet names the pod's address in the Host header.
    let probe = |path: &str| endpoint.connect().ask("GET", path, &[("host", "192.0.2.7:8470")], None).status;
    assert_eq!(["/healthz", "/readyz", "/metrics"].map(probe), [200, 503, 401]);
    fs::create_dir(data).unwrap();
    eventually("the daemon is ready", WAIT_TIMEOUT, || probe("/readyz") == 200);
}

#[test]
#[ignore = "needs root with namespaces"]
fn lock_reaps_orphans_forwards_signals_and_returns_the_exit_code() {
    let fleet = Fleet::new();
    fleet.configure("a", &schedule(&fleet).on("a"));
    assert_eq!(run_cli(&fleet.config_path("a"), &["migrate"]).code, 0);
    // Each command also shows that the previous one released the lock.
    let start = |name: &str, traps: &str| {
        let script = format!("{traps}\ntouch {name}; while :; do sleep 0.05; done");
        let container = Container::start(&fleet, "", &["lock", "deploy", "--", "sh", "-c", &script]);
        wait_for_file(&fleet, name);
        container
    };

    let mut container = start("trapping", "trap 'touch reloaded' HUP; trap 'exit 7' TERM");
    container.assert_reaps_orphans();
    container.signal(Signal::HUP);
    wait_for_file(&fleet, "reloaded");
    container.signal(Signal::TERM);
    assert_eq!(container.exit_code(), Some(7));

    // PID 1 cannot die of its own SIGINT, as `lock` otherwise does.
    for (name, signal, code) in [("interrupted", Signal::INT, 130), ("terminated", Signal::TERM, 143)] {
        let mut container = start(name, "");
        container.signal(signal);
        assert_eq!(container.exit_code(), Some(code));
    }
}

#[test]
#[ignore = "needs root with namespaces"]
fn lock_runs_on_a_terminal_whose_process_group_is_outside_the_namespace() {
    let fleet = Fleet::new();
    fleet.configure("a", &schedule(&fleet).on("a"));
    assert_eq!(run_cli(&fleet.config_path("a"), &["migrate"]).code, 0);
    let line = format!("unshare --pid --fork --mount-proc {} lock deploy -- sh -c 'exit 7'", binary());
    let mut script = Command::new("script");
    script.args(["-qec", &line, "/dev/null"]).env("CRONLATCH_CONFIG", fleet.config_path("a"));
    let output = script.current_dir(fleet.folder()).output().unwrap();
    assert_eq!(output.status.code(), Some(7), "{output:?}");
}
