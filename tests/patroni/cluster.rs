//! Two PostgreSQL servers under Patroni, with etcd and HAProxy, all on loopback.
//!
//! Every process works in a [`Scratch`] directory, whose guard stops it however the test ends.

use std::os::unix::fs::chown;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use std::{env, fs, thread};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use crate::support::client::Endpoint;
use crate::support::daemon::in_own_session;
use crate::support::database::Database;
use crate::support::machine::{children_of, is_stopped};
use crate::support::postgres::{Installation, Port};
use crate::support::scratch::{CleanupSignal, Scratch};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// Patroni acts every 10 s, and a dead primary keeps its leader key for up to 30 s.
const PATRONI_TIMEOUT: Duration = Duration::from_secs(120);

/// The configuration file in each server's directory.
const CONFIG: &str = "config.yml";

/// How many lines of each server's log are shown when a test fails.
const LOG_TAIL_LINES: usize = 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Replication {
    Synchronous,
    Asynchronous,
}

/// How the daemons find the primary.
#[derive(Clone, Copy, Debug)]
pub enum Route {
    Haproxy,
    HostList,
}

pub struct Patroni {
    haproxy: Server,
    /// The primary at the start.
    first: Node,
    /// The standby at the start.
    second: Node,
    _etcd: Server,
    haproxy_port: Port,
    _etcd_ports: [Port; 2],
}

/// A Patroni process and its PostgreSQL server.
struct Node {
    server: Server,
    port: Port,
    api_port: Port,
}

/// A program that runs as PostgreSQL's user in a directory of its own.
struct Server {
    /// Declared first, so that its guard stops the process before it is waited for.
    scratch: Scratch,
    process: Process,
}

/// Dropping it waits for the process to exit.
struct Process(Child);

impl Patroni {
    /// Starts the cluster, and waits until the standby is streaming and HAProxy knows the primary.
    pub fn start(replication: Replication) -> Self {
        let etcd_ports = [Port::reserve(), Port::reserve()];
        let etcd = start_etcd(&etcd_ports);
        let first = Node::start("first", &etcd_ports[0], replication);
        eventually("the first node is the primary", PATRONI_TIMEOUT, || first.is_primary());
        let second = Node::start("second", &etcd_ports[0], replication);
        let role = if replication == Replication::Synchronous { "/synchronous" } else { "/replica" };
        eventually("the second node is a standby", PATRONI_TIMEOUT, || second.get(role).is_some());
        let haproxy_port = Port::reserve();
        let haproxy = start_haproxy(&haproxy_port, &first, &second);
        let cluster = Self { haproxy, first, second, _etcd: etcd, haproxy_port, _etcd_ports: etcd_ports };
        // HAProxy uses every server until its first check.
        eventually("HAProxy excludes the standby", WAIT_TIMEOUT, || cluster.haproxy.log().contains("second is DOWN"));
        cluster.wait_for_replay();
        cluster
    }

    pub fn url(&self, route: Route) -> String {
        match route {
            Route::Haproxy => url(&address(&self.haproxy_port)),
            Route::HostList => url(&format!("{},{}", address(&self.first.port), address(&self.second.port))),
        }
    }

    /// Makes the standby the primary, as an operator does before maintenance.
    pub fn switch_over(&self) {
        let mut command = server_command(&["patronictl", "-c", CONFIG, "switchover", "--force"]);
        let output = command.current_dir(self.first.server.scratch.path()).output().unwrap();
        assert!(String::from_utf8_lossy(&output.stdout).contains("Successfully switched over"), "{output:?}");
    }

    /// Kills the primary's Patroni and PostgreSQL processes, so that neither can hand over.
    pub fn kill_primary(&self) {
        let pid_file = fs::read_to_string(self.first.server.scratch.path().join("data/postmaster.pid")).unwrap();
        let lines: Vec<_> = pid_file.lines().collect();
        let postmaster = lines[0].parse().unwrap();
        let backends = children_of(postmaster);
        kill_process(Pid::from_child(&self.first.server.process.0), Signal::KILL).unwrap();
        for pid in [postmaster].into_iter().chain(backends) {
            // A backend may have exited already.
            kill_process(Pid::from_raw(pid).unwrap(), Signal::KILL).ok();
        }
        // A killed server leaves its System V segment behind. The seventh line has its key and ID.
        let segment = lines[6].split_whitespace().nth(1).unwrap();
        assert!(Command::new("ipcrm").args(["-m", segment]).status().unwrap().success());
    }

    /// Lets the standby catch up, then withholds all later commits from it.
    pub fn stall_replication(&self) {
        self.wait_for_replay();
        // Stopping the receiver instead would leave the commits in its socket, to be replayed later.
        let sender = self.first.database().query("SELECT pid::text FROM pg_stat_replication").concat().parse().unwrap();
        kill_process(Pid::from_raw(sender).unwrap(), Signal::STOP).unwrap();
        eventually("the WAL sender is stopped", WAIT_TIMEOUT, || is_stopped(sender));
    }

    pub fn wait_for_promotion(&self) {
        eventually("Patroni promotes the standby", PATRONI_TIMEOUT, || self.second.is_primary());
    }

    /// Until then, HAProxy gives some new connections to a demoted server, which refuses writes.
    pub fn wait_until_the_former_primary_is_unrouted(&self) {
        eventually("HAProxy drops the former primary", WAIT_TIMEOUT, || self.haproxy.log().contains("first is DOWN"));
    }

    /// A direct connection to the server that began as the standby.
    pub fn new_primary(&self) -> Database {
        self.second.database()
    }

    fn wait_for_replay(&self) {
        let position = self.first.database().query("SELECT pg_current_wal_flush_lsn()::text").concat();
        let replayed = format!("SELECT (pg_last_wal_replay_lsn() >= '{position}')::text");
        let standby = self.second.database();
        eventually("the standby has caught up", WAIT_TIMEOUT, || standby.query(&replayed) == ["true"]);
    }
}

impl Node {
    fn start(name: &str, etcd: &Port, replication: Replication) -> Self {
        let (scratch, port, api_port) = (Scratch::new(name, CleanupSignal::Quit), Port::reserve(), Port::reserve());
        let config = json!({
            "scope": "test",
            "name": name,
            "restapi": { "listen": address(&api_port), "connect_address": address(&api_port) },
            "etcd3": { "host": address(etcd) },
            "watchdog": { "mode": "off" },
            "bootstrap": {
                // The timing is Patroni's default, for which docs/failover.md gives figures.
                "dcs": {
                    "ttl": 30,
                    "loop_wait": 10,
                    "retry_timeout": 10,
                    "synchronous_mode": replication == Replication::Synchronous,
                },
                "initdb": [{ "encoding": "UTF8" }, "no-sync"],
            },
            "postgresql": {
                "listen": address(&port),
                "connect_address": address(&port),
                "data_dir": scratch.path().join("data"),
                "bin_dir": Installation::find().bin,
                "pgpass": scratch.path().join("pgpass"),
                "pg_hba": ["host all all 127.0.0.1/32 trust", "host replication all 127.0.0.1/32 trust"],
                "authentication": {
                    "superuser": { "username": "postgres" },
                    "replication": { "username": "replicator", "password": "unused" },
                },
                "basebackup": [{ "checkpoint": "fast" }, "no-sync"],
                "parameters": {
                    "unix_socket_directories": scratch.path(),
                    "shared_buffers": "32MB",
                    // Keeps the segments in the data directory, because a killed server does not remove them.
                    "dynamic_shared_memory_type": "mmap",
                },
            },
        });
        // JSON is valid YAML.
        let server = Server::start(scratch, &config.to_string(), &["patroni", CONFIG]);
        Self { server, port, api_port }
    }

    /// `/primary` succeeds as soon as the node has the leader key, which is before the promotion is complete.
    fn is_primary(&self) -> bool {
        self.get("/primary").is_some_and(|status| status["role"] == "master" || status["role"] == "primary")
    }

    /// Returns the body of a response from Patroni's REST API, if its status is 200.
    fn get(&self, path: &str) -> Option<Value> {
        let mut connection = Endpoint::Tcp(address(&self.api_port)).try_connect().ok()?;
        connection.send("GET", path, &[], &[]);
        connection.read("GET").filter(|reply| reply.status == 200)?;
        // The body has no declared length.
        serde_json::from_slice(&connection.read_to_end()).ok()
    }

    fn database(&self) -> Database {
        Database::at(url(&address(&self.port)))
    }
}

impl Server {
    /// Writes `config` to [`CONFIG`] in the directory, and starts the program there.
    fn start(scratch: Scratch, config: &str, arguments: &[&str]) -> Self {
        let config_path = scratch.path().join(CONFIG);
        fs::write(&config_path, config).unwrap();
        if let Some(user) = Installation::find().user {
            for path in [scratch.path(), &config_path] {
                chown(path, Some(user.uid), Some(user.gid)).unwrap();
            }
        }
        let log = fs::File::create(scratch.path().join("log")).unwrap();
        let mut command = in_own_session(&server_command(arguments));
        command.stdin(Stdio::null()).stdout(log.try_clone().unwrap()).stderr(log);
        let process = Process(command.current_dir(scratch.path()).spawn().unwrap());
        Self { scratch, process }
    }

    fn log_path(&self) -> PathBuf {
        self.scratch.path().join("log")
    }

    fn log(&self) -> String {
        fs::read_to_string(self.log_path()).unwrap_or_default()
    }
}

impl Drop for Server {
    #[expect(clippy::print_stderr, reason = "shown with the test that fails")]
    fn drop(&mut self) {
        if thread::panicking() {
            let log = self.log();
            let lines: Vec<_> = log.lines().collect();
            let tail = lines[lines.len().saturating_sub(LOG_TAIL_LINES)..].join("\n");
            eprintln!("Last lines of {}:\n{tail}", self.log_path().display());
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // An error means that the process was already reaped.
        self.0.wait().ok();
    }
}

fn start_etcd([client_port, peer_port]: &[Port; 2]) -> Server {
    let [client, peer] = [client_port, peer_port].map(|port| format!("http://{}", address(port)));
    let config = json!({
        "name": "test",
        "data-dir": "data",
        "listen-client-urls": client,
        "advertise-client-urls": client,
        "listen-peer-urls": peer,
        "initial-advertise-peer-urls": peer,
        "initial-cluster": format!("test={peer}"),
        // Patroni uses the JSON gateway, which is off by default when etcd reads a configuration file.
        "enable-grpc-gateway": true,
    });
    let scratch = Scratch::new("etcd", CleanupSignal::Kill);
    let etcd = Server::start(scratch, &config.to_string(), &["etcd", "--config-file", CONFIG]);
    let endpoint = Endpoint::Tcp(address(client_port));
    eventually("etcd listens (`tests/run --long` installs it)", WAIT_TIMEOUT, || endpoint.try_connect().is_ok());
    etcd
}

/// The timeouts and checks are those of the example that Patroni ships.
fn start_haproxy(port: &Port, first: &Node, second: &Node) -> Server {
    let target = |node: &Node| format!("{} check port {}", address(&node.port), node.api_port.number());
    let config = format!(
        "global
            maxconn 100
        listen primary
            bind {}
            mode tcp
            retries 2
            timeout client 30m
            timeout connect 4s
            timeout server 30m
            timeout check 5s
            option httpchk
            http-check expect status 200
            default-server inter 3s fall 3 rise 2 on-marked-down shutdown-sessions
            server first {}
            server second {}\n",
        address(port),
        target(first),
        target(second),
    );
    Server::start(Scratch::new("haproxy", CleanupSignal::Kill), &config, &["haproxy", "-db", "-f", CONFIG])
}

/// Clears the environment, because `PATRONI_*` and `ETCD_*` variables could point the program at another cluster.
fn server_command(arguments: &[&str]) -> Command {
    let mut command = Installation::find().command("/usr/bin/env", &[]);
    command.args(["-i", "LC_ALL=C.UTF-8"]).arg(format!("PATH={}:/usr/sbin", env::var("PATH").unwrap()));
    command.args(arguments);
    command
}

fn address(port: &Port) -> String {
    format!("127.0.0.1:{}", port.number())
}

fn url(hosts: &str) -> String {
    format!("postgres://postgres@{hosts}/postgres?sslmode=disable")
}
