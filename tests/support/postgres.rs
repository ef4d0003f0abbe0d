//! A temporary PostgreSQL server that stops when the test process exits.
//!
//! PostgreSQL refuses to run as root. If the tests run as root, the server runs as `postgres` (or else `nobody`);
//! otherwise it runs as the current user. The binaries come from `CRONLATCH_TEST_PG_BIN`, or else from the newest
//! `/usr/lib/postgresql/*/bin`. A missing server fails the test instead of skipping it.
//!
//! Most tests use [`Cluster::shared`], each with its own database. A test that changes roles or server settings, reads
//! the log or disturbs the whole server needs a dedicated cluster from [`Cluster::start`], which takes 0.2 s.

use std::os::unix::fs::chown;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::OnceLock;
use std::time::Duration;
use std::{env, fs};

use rustix::process::{Pid, Signal, kill_process};
use sqlx::postgres::{PgConnection, PgRow};
use sqlx::{AssertSqlSafe, Connection, Row, ValueRef};

use super::scratch::{CleanupSignal, Scratch};
use super::wait::{WAIT_TIMEOUT, eventually, eventually_some, eventually_some_async};

mod installation;
mod port;

pub use installation::{Installation, User};
pub use port::Port;

/// The startup timeout, which allows for crash recovery.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// The variable with the [`Cluster::address`] of the lane's server.
pub const LANE_SERVER: &str = "CRONLATCH_TEST_LANE_SERVER";

/// How a cluster is set up.
#[derive(Clone, Debug, Default)]
pub struct Setup {
    /// Enables fsync and full page writes. Off by default, which loses data only on power failure, not when processes
    /// are killed.
    pub durable: bool,
    /// Server settings as names and values. They override the suite's defaults.
    pub settings: Vec<(String, String)>,
    /// Environment variables for the server only, for example to skew its clock.
    pub env: Vec<(String, String)>,
}

/// A PostgreSQL shutdown mode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shutdown {
    /// SIGINT: terminates sessions and flushes data.
    Fast,
    /// SIGQUIT: acts like a crash, so the next start runs recovery.
    Immediate,
}

/// A server with its directory, port and socket.
#[derive(Debug)]
pub struct Cluster {
    /// Declared first, so that its guard stops the server before `Postmaster` waits for it.
    place: Place,
    /// `None` while the server is stopped, or if another process owns it.
    postmaster: Option<Postmaster>,
    installation: Installation,
    setup: Setup,
}

/// Where a server keeps its files and listens.
#[derive(Debug)]
enum Place {
    Own {
        scratch: Scratch,
        port: Port,
    },
    /// The server belongs to `tests/lane.rs`.
    Lane {
        folder: PathBuf,
        port: u16,
    },
}

/// The server's main process. Dropping it waits for it to exit.
#[derive(Debug)]
struct Postmaster(Child);

/// Processes stopped by SIGSTOP. They resume when this is dropped.
#[derive(Debug)]
#[must_use = "what was paused goes on when this is dropped"]
pub struct Paused(Vec<Pid>);

impl Cluster {
    /// Starts a dedicated cluster.
    pub fn start() -> Self {
        Self::start_with(Setup::default())
    }

    /// Starts a dedicated cluster with fsync enabled.
    pub fn start_durable() -> Self {
        Self::start_with(Setup { durable: true, ..Setup::default() })
    }

    /// Starts a dedicated cluster with the given setup.
    pub fn start_with(setup: Setup) -> Self {
        let installation = Installation::find();
        let template = installation.template();
        let scratch = Scratch::new("pg", CleanupSignal::Quit);
        if let Some(user) = &installation.user {
            chown(scratch.path(), Some(user.uid), Some(user.gid)).expect("root can change the owner");
        }
        let copy =
            Command::new("cp").args(["-a", "--reflink=auto"]).arg(template).arg(scratch.path().join("data")).status();
        assert!(copy.is_ok_and(|status| status.success()), "can't copy the template cluster");
        let place = Place::Own { scratch, port: Port::reserve() };
        let mut cluster = Self { place, postmaster: None, installation, setup };
        cluster.boot(true);
        cluster
    }

    /// Starts a streaming standby that commits do not wait for.
    pub fn start_asynchronous_standby(&self) -> Self {
        let installation = Installation::find();
        let scratch = Scratch::new("pg", CleanupSignal::Quit);
        if let Some(user) = &installation.user {
            chown(scratch.path(), Some(user.uid), Some(user.gid)).expect("root can change the owner");
        }
        let mut backup = installation.command("pg_basebackup", &[]);
        backup.args(["-h", "127.0.0.1", "-U", "postgres", "-X", "stream", "-R", "-c", "fast", "--no-sync"]);
        backup.arg("-p").arg(self.port().to_string()).arg("-D").arg(scratch.path().join("data"));
        assert!(backup.current_dir("/").status().is_ok_and(|status| status.success()), "pg_basebackup");
        let place = Place::Own { scratch, port: Port::reserve() };
        let mut standby = Self { place, postmaster: None, installation, setup: self.setup.clone() };
        standby.boot(true);
        standby
    }

    /// Starts a synchronous streaming standby.
    pub async fn start_standby(&self) -> Self {
        let standby = self.start_asynchronous_standby();
        self.psql("postgres", "ALTER SYSTEM SET synchronous_standby_names = '*'").await;
        self.psql("postgres", "SELECT pg_reload_conf()").await;
        let is_synchronous = async || {
            let output = self.psql("postgres", "SELECT sync_state FROM pg_stat_replication").await;
            (output == "sync").then_some(())
        };
        eventually_some_async("the standby is synchronous", WAIT_TIMEOUT, is_synchronous).await;
        standby
    }

    /// Promotes this standby to primary.
    pub async fn promote(&self) {
        // The setting copied from the old primary would make this server wait for a standby of its own.
        self.psql("postgres", "SELECT pg_promote()").await;
        self.psql("postgres", "ALTER SYSTEM RESET synchronous_standby_names").await;
        self.psql("postgres", "SELECT pg_reload_conf()").await;
    }

    /// The lane's cluster if there is one. Otherwise this test process starts one on first use.
    pub fn shared() -> &'static Self {
        static SHARED: OnceLock<Cluster> = OnceLock::new();
        SHARED.get_or_init(|| {
            let Ok(address) = env::var(LANE_SERVER) else {
                let settings = [("shared_buffers", "256MB"), ("max_connections", "600"), ("max_wal_size", "256MB")];
                let settings = settings.map(|(name, value)| (name.to_owned(), value.to_owned())).to_vec();
                return Self::start_with(Setup { settings, ..Setup::default() });
            };
            let (folder, port) = address.rsplit_once(':').expect("the address has a port");
            let place = Place::Lane { folder: folder.into(), port: port.parse().expect("the port is a number") };
            Self { place, postmaster: None, installation: Installation::find(), setup: Setup::default() }
        })
    }

    /// The directory and the port, by which other processes find this server.
    pub fn address(&self) -> String {
        format!("{}:{}", self.folder().display(), self.port())
    }

    /// The URL of a database over TCP, without TLS. It already has a query string.
    pub fn url(&self, database: &str) -> String {
        format!("postgres://postgres@127.0.0.1:{}/{database}?sslmode=disable", self.port())
    }

    /// The URL of a database over the unix socket.
    pub fn socket_url(&self, database: &str) -> String {
        let folder = self.folder().to_string_lossy().replace('/', "%2F");
        format!("postgres://postgres@{folder}:{}/{database}", self.port())
    }

    /// The port on 127.0.0.1. It does not change across restarts.
    pub fn port(&self) -> u16 {
        match &self.place {
            Place::Own { port, .. } => port.number(),
            Place::Lane { port, .. } => *port,
        }
    }

    /// The directory that contains `data`, `log` and the socket.
    pub fn folder(&self) -> &Path {
        match &self.place {
            Place::Own { scratch, .. } => scratch.path(),
            Place::Lane { folder, .. } => folder,
        }
    }

    /// The directory of `postgres`, `initdb` and `pg_ctl`. On Debian it also has `pg_dump` and other clients.
    pub fn bin(&self) -> &Path {
        &self.installation.bin
    }

    /// The user that the server runs as, or `None` for the current user.
    pub fn user(&self) -> Option<&User> {
        self.installation.user.as_ref()
    }

    /// A command that runs another program as the server's user.
    pub fn command_of(&self, program: &str) -> Command {
        self.installation.command(program, &[])
    }

    /// The server's major version.
    pub fn major_version(&self) -> u32 {
        self.installation.major()
    }

    /// Creates an empty database and returns its URL.
    pub async fn create_database(&self) -> String {
        self.create("template1").await
    }

    /// Copies the database at `template_url` within this cluster and returns the copy's URL.
    ///
    /// All connections to the original must be closed first.
    pub async fn create_database_from(&self, template_url: &str) -> String {
        self.create(database_of(template_url)).await
    }

    /// Runs statements and returns all their rows as `psql -At` prints them: one line per row, columns separated by
    /// `|`, and NULL as an empty string. Panics if a statement fails.
    pub async fn psql(&self, database: &str, sql: &str) -> String {
        self.try_psql(database, sql).await.unwrap_or_else(|e| panic!("{sql}: {e}"))
    }

    /// Like [`Self::psql`], but returns errors.
    pub async fn try_psql(&self, database: &str, sql: &str) -> Result<String, sqlx::Error> {
        let mut connection = PgConnection::connect(&self.url(database)).await?;
        let rows = sqlx::raw_sql(AssertSqlSafe(sql.to_owned())).fetch_all(&mut connection).await?;
        connection.close().await?;
        Ok(rows.iter().map(format_row).collect::<Vec<_>>().join("\n"))
    }

    /// Also allows clients from `network`, such as `10.0.0.0/8`. The server must listen on that network.
    pub async fn admit(&self, network: &str) {
        let rules = self.data().join("pg_hba.conf");
        let rule = format!("host all all {network} trust\n");
        fs::write(&rules, fs::read_to_string(&rules).expect("read pg_hba.conf") + &rule).expect("write pg_hba.conf");
        self.psql("postgres", "SELECT pg_reload_conf()").await;
    }

    /// The server's log since the cluster was created.
    pub fn log(&self) -> String {
        fs::read_to_string(self.folder().join("log")).unwrap_or_default()
    }

    /// The log lines at level ERROR, FATAL or PANIC.
    pub fn errors_in_log(&self) -> Vec<String> {
        let is_error = |line: &&str| ["ERROR:", "FATAL:", "PANIC:"].iter().any(|level| line.contains(level));
        self.log().lines().filter(is_error).map(str::to_owned).collect()
    }

    /// Stops the server and waits for it to exit.
    pub fn stop(&mut self, how: Shutdown) {
        let signal = match how {
            Shutdown::Fast => Signal::INT,
            Shutdown::Immediate => Signal::QUIT,
        };
        self.end(signal);
    }

    /// Kills the postmaster and waits for its children to exit. Recovery runs in `start_again`.
    pub fn kill9(&mut self) {
        self.end(Signal::KILL);
        eventually("a killed server's other processes exit", WAIT_TIMEOUT, || self.processes().is_empty());
    }

    /// Starts a stopped or killed server on the same port and waits until it is ready.
    pub fn start_again(&mut self) {
        assert!(self.postmaster.is_none(), "the server is running");
        self.boot(false);
    }

    pub fn restart(&mut self, how: Shutdown) {
        self.stop(how);
        self.start_again();
    }

    /// Sends SIGSTOP to every server process, so that sessions and new connections hang.
    pub fn pause_all(&mut self) -> Paused {
        let postmaster = self.postmaster_pid().expect("the server is running");
        // Stop the postmaster first, so that it cannot fork more processes.
        let mut paused = Paused(vec![postmaster]);
        send(postmaster, Signal::STOP);
        for pid in self.processes().into_iter().filter(|pid| *pid != postmaster) {
            send(pid, Signal::STOP);
            paused.0.push(pid);
        }
        paused
    }

    /// Sends SIGSTOP to one backend (see `pg_backend_pid()`), so that its connection hangs.
    pub fn pause_backend(&self, pid: i32) -> Paused {
        let pid = Pid::from_raw(pid).expect("a process id is positive");
        assert!(self.processes().contains(&pid), "{pid:?} is not a process of this server");
        send(pid, Signal::STOP);
        Paused(vec![pid])
    }

    async fn create(&self, template: &str) -> String {
        // A process ID would not be unique, because a lane lasts long enough for the kernel to reuse it.
        let name = format!("test_{:016x}", uuid::Uuid::new_v4().as_u64_pair().1);
        // Since version 15, the default is to copy through the write-ahead log, which takes over twice the CPU time.
        let strategy = if self.major_version() >= 15 { "STRATEGY FILE_COPY" } else { "" };
        let sql = format!("CREATE DATABASE {name} TEMPLATE {template} {strategy}");
        // SQLSTATE 55006: a session on the template that was just closed may still be exiting.
        let create = async || match self.try_psql("postgres", &sql).await {
            Ok(_) => Some(()),
            Err(sqlx::Error::Database(e)) if e.code().as_deref() == Some("55006") => None,
            Err(e) => panic!("{sql}: {e}"),
        };
        eventually_some_async(format!("database {template} is not in use"), WAIT_TIMEOUT, create).await;
        self.url(&name)
    }

    /// Starts the server and waits until it is ready. If another process took the port, a new one is chosen only on the
    /// first start, before any client knows it.
    fn boot(&mut self, may_change_port: bool) {
        let what = format!("PostgreSQL is ready, see {}", self.folder().join("log").display());
        eventually(what, START_TIMEOUT, || {
            let log_before = self.log().len();
            let mut child = self.spawn();
            if self.wait_until_ready(&mut child) {
                self.postmaster = Some(Postmaster(child));
                return true;
            }
            let output = self.log().split_off(log_before);
            if may_change_port
                && output.contains("could not bind")
                && let Place::Own { port, .. } = &mut self.place
            {
                *port = Port::reserve();
                return false;
            }
            // After kill -9 the old shared memory may briefly remain in use, and a closing connection may still hold
            // the reserved port.
            let transient = ["pre-existing shared memory", "could not bind", "postmaster.pid"];
            assert!(transient.iter().any(|text| output.contains(text)), "PostgreSQL does not start:\n{output}");
            false
        });
    }

    fn spawn(&self) -> Child {
        let log = fs::File::options().create(true).append(true).open(self.folder().join("log"));
        let log = log.expect("the test directory is writable");
        let mut command = self.installation.command("postgres", &self.setup.env);
        command.arg("-D").arg(self.data());
        let own = [
            ("listen_addresses", "127.0.0.1"),
            ("port", &self.port().to_string()),
            ("unix_socket_directories", &self.folder().to_string_lossy()),
            ("shared_buffers", "32MB"),
            ("max_connections", "400"),
            ("logging_collector", "off"),
        ]
        .map(|(name, value)| (name.to_owned(), value.to_owned()));
        // Commits still reach the kernel before they are acknowledged, so killing the server loses none.
        let fast = [("fsync", "off"), ("full_page_writes", "off")];
        let fast =
            fast.into_iter().filter(|_| !self.setup.durable).map(|(name, value)| (name.to_owned(), value.to_owned()));
        for (name, value) in own.into_iter().chain(fast).chain(self.setup.settings.iter().cloned()) {
            command.arg("-c").arg(format!("{name}={value}"));
        }
        let mut command = super::daemon::in_own_session(&command);
        command.stdin(Stdio::null()).stderr(log.try_clone().expect("clone the log file")).stdout(log);
        // The guard finds the server by its working directory, so set it before the server starts.
        command.current_dir(self.data()).spawn().expect("start PostgreSQL")
    }

    /// Returns false if the server exited instead of becoming ready.
    fn wait_until_ready(&self, child: &mut Child) -> bool {
        let pid_file = self.data().join("postmaster.pid");
        let id = child.id().to_string();
        eventually_some("PostgreSQL starts or exits", START_TIMEOUT, || {
            if child.try_wait().expect("the process is a child of the test").is_some() {
                return Some(false);
            }
            let text = fs::read_to_string(&pid_file).unwrap_or_default();
            let mut lines = text.lines();
            // A killed server's stale file also says "ready", so check the process ID on the first line.
            (lines.next() == Some(&id) && lines.nth(6).is_some_and(|state| state.trim() == "ready")).then_some(true)
        })
    }

    fn end(&mut self, signal: Signal) {
        let postmaster = self.postmaster.take().expect("the server is running");
        send(postmaster.pid(), signal);
    }

    fn postmaster_pid(&self) -> Option<Pid> {
        self.postmaster.as_ref().map(Postmaster::pid)
    }

    /// Returns the server's processes, identified by their working directory.
    fn processes(&self) -> Vec<Pid> {
        let data = self.data();
        let entries = fs::read_dir("/proc").expect("/proc is mounted").filter_map(Result::ok);
        entries
            .filter(|entry| fs::read_link(entry.path().join("cwd")).is_ok_and(|cwd| cwd == data))
            .filter_map(|entry| entry.file_name().to_str()?.parse().ok().and_then(Pid::from_raw))
            .collect()
    }

    fn data(&self) -> PathBuf {
        self.folder().join("data")
    }
}

impl Postmaster {
    fn pid(&self) -> Pid {
        Pid::from_child(&self.0)
    }
}

impl Drop for Postmaster {
    fn drop(&mut self) {
        // An error means that the process was already reaped.
        self.0.wait().ok();
    }
}

impl Paused {
    /// Resumes the processes. This is an explicit form of dropping the value.
    pub fn resume(self) {}
}

impl Drop for Paused {
    fn drop(&mut self) {
        for pid in &self.0 {
            // The process may have been killed in the meantime.
            kill_process(*pid, Signal::CONT).ok();
        }
    }
}

fn send(pid: Pid, signal: Signal) {
    kill_process(pid, signal).unwrap_or_else(|e| panic!("can't send {signal:?} to {pid:?}: {e}"));
}

/// Extracts the database name from a URL built by this module.
fn database_of(url: &str) -> &str {
    let path = url.split('?').next().expect("split yields at least one part");
    path.rsplit('/').next().expect("rsplit yields at least one part")
}

pub fn format_row(row: &PgRow) -> String {
    let column = |at| {
        let value = row.try_get_raw(at).expect("the column exists");
        if value.is_null() { String::new() } else { value.as_str().expect("simple queries return text").to_owned() }
    };
    (0..row.len()).map(column).collect::<Vec<_>>().join("|")
}
