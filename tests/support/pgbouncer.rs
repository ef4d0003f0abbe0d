//! A temporary PgBouncer in front of a test cluster.

use std::fs;
use std::net::TcpStream;
use std::os::unix::fs::chown;
use std::process::{Child, Stdio};
use std::time::Duration;

use super::postgres::{Cluster, Port};
use super::scratch::{CleanupSignal, Scratch, make_world_readable};
use super::tools::require;
use super::wait::eventually;

/// A PgBouncer in transaction mode with default settings. It is killed on drop.
#[derive(Debug)]
pub struct Pgbouncer {
    port: Port,
    child: Child,
    _folder: Scratch,
}

impl Pgbouncer {
    /// Starts PgBouncer with `pool_size` server connections.
    pub fn before(cluster: &Cluster, pool_size: u32) -> Self {
        Self::before_with(cluster, pool_size, "")
    }

    /// Like [`Self::before`], with additional lines of settings.
    pub fn before_with(cluster: &Cluster, pool_size: u32, more: &str) -> Self {
        require("PgBouncer");
        let folder = Scratch::new("pgbouncer", CleanupSignal::Kill);
        let port = Port::reserve();
        let path = folder.path();
        make_world_readable(path);
        if let Some(user) = cluster.user() {
            chown(path, Some(user.uid), Some(user.gid)).expect("root can change the owner");
        }
        let settings = format!(
            "[databases]\n* = host=127.0.0.1 port={} user=postgres\n[pgbouncer]\nlisten_addr = 127.0.0.1\n\
             listen_port = {}\nunix_socket_dir =\nauth_type = any\npool_mode = transaction\n\
             default_pool_size = {pool_size}\nmax_client_conn = 200\n{more}",
            cluster.port(),
            port.number(),
        );
        let ini = path.join("pgbouncer.ini");
        fs::write(&ini, settings).expect("the test directory is writable");
        let log = fs::File::create(path.join("log")).expect("the test directory is writable");
        let mut command = super::daemon::in_own_session(&cluster.command_of("/usr/sbin/pgbouncer"));
        command.arg("-q").arg(&ini).stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
        let child = command.current_dir(path).spawn().expect("start pgbouncer (tests/run installs it)");
        let pooler = Self { port, child, _folder: folder };
        eventually("pgbouncer listens", Duration::from_secs(10), || {
            TcpStream::connect(("127.0.0.1", pooler.port.number())).is_ok()
        });
        pooler
    }

    /// Rewrites a direct URL to connect through the pooler.
    pub fn url(&self, direct: &str, cluster: &Cluster) -> String {
        direct.replace(&format!(":{}/", cluster.port()), &format!(":{}/", self.port.number()))
    }
}

impl Drop for Pgbouncer {
    fn drop(&mut self) {
        // An error means that the process has already exited.
        self.child.kill().ok();
        self.child.wait().ok();
    }
}
