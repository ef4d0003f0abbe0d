//! A private instance of the program that does a recipe's work, and ways to observe that work.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use rustix::mount::{UnmountFlags, unmount};
use rustix::process::{Pid, Signal, kill_process};

use super::recipe::{Job, Recipe};
use super::script;
use crate::support::daemon::in_own_session;
use crate::support::machine::copy_program;
use crate::support::output::CommandOutput;
use crate::support::postgres::{Cluster, Port, Shutdown};
use crate::support::scratch::{CleanupSignal, Scratch};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// The variable in which `tests/run --long` names the directory with Docker, Podman and OpenSSH.
const ENGINES: &str = "CRONLATCH_TEST_ENGINES";

const LIST_STATEMENTS: &str = "psql -XAtc \"SELECT pid FROM pg_stat_activity WHERE query LIKE 'SELECT pg_sleep%'\"";

#[derive(Debug)]
pub struct Service {
    recipe: Recipe,
    /// The variables that lead the clients to this instance.
    env: BTreeMap<String, String>,
    server: Server,
    scratch: Scratch,
}

#[derive(Debug)]
enum Server {
    /// Podman has no server.
    None,
    Postgres(Box<Cluster>),
    /// The parent of a PID namespace, which ends when this process is killed.
    Namespace {
        parent: Child,
        _port: Option<Port>,
    },
}

impl Service {
    pub fn start(recipe: Recipe) -> Self {
        let scratch = Scratch::new("service", CleanupSignal::Kill);
        fs::create_dir_all(scratch.path().join("srv/report")).unwrap();
        copy_program(&script("work"), &scratch.path().join("srv/report/run"));
        let mut service = Self { recipe, env: BTreeMap::new(), server: Server::None, scratch };
        match recipe {
            Recipe::Psql | Recipe::PsqlWithConnectionCheck => service.start_postgres(),
            Recipe::DockerRun | Recipe::DockerExec => service.start_docker(),
            Recipe::PodmanRun => service.prepare_podman(),
            Recipe::Ssh | Recipe::SshWithTerminal => service.start_sshd(),
        }
        service
    }

    fn start_postgres(&mut self) {
        let cluster = Cluster::start();
        fs::write(self.scratch.path().join("srv/report/run.sql"), "SELECT pg_sleep(600);\n").unwrap();
        self.set("PATH", format!("{}:/usr/bin:/bin", cluster.bin().display()));
        self.set("PGHOST", "127.0.0.1");
        self.set("PGPORT", cluster.port());
        self.set("PGUSER", "postgres");
        self.server = Server::Postgres(Box::new(cluster));
    }

    fn start_docker(&mut self) {
        self.use_engines();
        self.server = Server::Namespace { parent: self.serve("--net serve-docker"), _port: None };
        self.wait_for_server("docker version");
        self.must("import-image docker");
        if self.recipe == Recipe::DockerExec {
            self.must("docker run --detach --name app -v \"$TEST_DIR/srv/report:/data\" worker sleep 600");
        }
    }

    fn prepare_podman(&mut self) {
        self.use_engines();
        self.must("configure-podman && import-image podman");
    }

    fn start_sshd(&mut self) {
        self.use_engines();
        let port = Port::reserve();
        let parent = self.serve(&format!("serve-ssh {}", port.number()));
        self.server = Server::Namespace { parent, _port: Some(port) };
        self.wait_for_server("test -e sshd_config && ssh app-1 true");
    }

    fn use_engines(&mut self) {
        self.set("TEST_ENGINES", std::env::var(ENGINES).expect("tests/run --long unpacks the engines"));
        self.set("PATH", format!("{}:{}:/usr/sbin:/usr/bin:/sbin:/bin", script("bin").display(), script("").display()));
        self.set("TEST_DIR", self.scratch.path().to_owned().display());
        self.set("TEST_CGROUP", self.cgroup_name());
    }

    fn set(&mut self, name: &str, value: impl ToString) {
        self.env.insert(name.to_owned(), value.to_string());
    }

    fn serve(&self, arguments: &str) -> Child {
        let line = format!("exec unshare --mount --pid --fork --kill-child --mount-proc {arguments} >server.log 2>&1");
        in_own_session(&self.shell(&line)).stdin(Stdio::null()).spawn().unwrap()
    }

    fn wait_for_server(&self, probe: &str) {
        let log = self.scratch.path().join("server.log");
        eventually(format!("`{probe}` succeeds, see {}", log.display()), 2 * WAIT_TIMEOUT, || {
            self.shell(probe).output().unwrap().status.success()
        });
    }

    /// The recipe's job, with the variables that its clients need.
    pub fn job(&self) -> Job {
        let mut job = self.recipe.job(self.scratch.path());
        job.env.extend(self.env.clone());
        job
    }

    /// The directories that the clients need.
    pub fn directories(&self) -> Vec<PathBuf> {
        let programs = match &self.server {
            Server::Postgres(cluster) => cluster.bin().parent().unwrap().to_owned(),
            _ => PathBuf::from(&self.env["TEST_ENGINES"]),
        };
        vec![self.scratch.path().to_owned(), script(""), programs]
    }

    /// Builds a shell command whose clients use this instance.
    pub fn shell(&self, line: &str) -> Command {
        let mut command = Command::new("/bin/sh");
        command.args(["-c", line]).env_clear().envs(&self.env).current_dir(self.scratch.path()).stdin(Stdio::null());
        command
    }

    #[track_caller]
    fn must(&self, line: &str) -> String {
        let output = CommandOutput::from(self.shell(line).output().unwrap());
        assert_eq!(output.code, 0, "{line}: {output:?}");
        output.stdout
    }

    /// A command that prints a line for each run whose work is alive. It does not rely on the recipe's labels.
    fn list_work(&self) -> &'static str {
        if matches!(self.server, Server::Postgres(_)) { LIST_STATEMENTS } else { "list-work" }
    }

    /// Identifies the work of each run that is alive.
    pub fn work(&self) -> Vec<String> {
        self.must(self.list_work()).lines().map(str::to_owned).collect()
    }

    /// Waits until the work of exactly `count` runs is alive.
    #[track_caller]
    pub fn wait_for_work(&self, count: usize) -> Vec<String> {
        eventually(format!("the work of {count} runs is alive"), WAIT_TIMEOUT, || self.work().len() == count);
        self.work()
    }

    /// A command that prints all that remains of runs, including stopped containers.
    pub fn list_remains(&self) -> String {
        match self.recipe {
            Recipe::DockerRun => "list-work && docker ps --all --quiet".to_owned(),
            Recipe::PodmanRun => "list-work && podman ps --all --quiet".to_owned(),
            _ => self.list_work().to_owned(),
        }
    }

    /// Stops the container that `docker exec` enters.
    pub fn stop_container(&self) {
        self.must("docker stop --time 0 app");
    }

    /// Makes the clients unable to tell which work is alive.
    pub fn make_unavailable(&mut self) {
        match &mut self.server {
            Server::None => fs::write(self.scratch.path().join("containers.conf"), "[").unwrap(),
            Server::Postgres(cluster) => cluster.stop(Shutdown::Fast),
            Server::Namespace { parent, .. } => {
                parent.kill().unwrap();
                parent.wait().unwrap();
            }
        }
    }

    fn cgroup_name(&self) -> String {
        format!("cronlatch-{}", self.scratch.path().file_name().unwrap().display())
    }
}

impl Drop for Service {
    /// Removes the containers without Podman, which may have recorded the process IDs of another PID namespace.
    fn drop(&mut self) {
        if let Server::Namespace { parent, .. } = &mut self.server {
            parent.kill().ok();
            parent.wait().ok();
        }
        let mounts = fs::read_to_string("/proc/self/mounts").unwrap();
        for fields in mounts.lines().rev().map(|line| line.split(' ').collect::<Vec<_>>()) {
            let (point, kind) = (Path::new(fields[1]), fields[2]);
            if point.starts_with(self.scratch.path()) {
                unmount(point, UnmountFlags::DETACH).ok();
            } else if kind.starts_with("cgroup") {
                let group = point.join(self.cgroup_name());
                eventually("the containers' cgroups are empty", WAIT_TIMEOUT, || kill_and_remove(&group));
            }
        }
    }
}

/// Kills the members of a cgroup and its descendants. Returns whether it is gone.
fn kill_and_remove(group: &Path) -> bool {
    for entry in fs::read_dir(group).into_iter().flatten().flatten().filter(|entry| entry.path().is_dir()) {
        kill_and_remove(&entry.path());
    }
    let members = fs::read_to_string(group.join("cgroup.procs")).unwrap_or_default();
    for pid in members.lines().filter_map(|pid| Pid::from_raw(pid.parse().ok()?)) {
        kill_process(pid, Signal::KILL).ok();
    }
    fs::remove_dir(group).ok();
    !group.exists()
}
