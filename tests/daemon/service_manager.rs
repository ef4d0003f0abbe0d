//! Notifications that the daemon sends to a service manager over a systemd-style socket.

use std::fs;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use rustix::process::Signal;

use crate::daemon::jobs::{first_run_holds, wait_for_beat};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::postgres::{Cluster, Shutdown};
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some, stays};

/// A mock service manager. `launch` sets a watchdog timeout of two seconds.
pub struct Manager {
    address: String,
    heard: Arc<Mutex<Vec<String>>>,
}

impl Manager {
    pub fn at_path(fleet: &Fleet) -> Self {
        let path = fleet.folder().join("notify");
        let socket = UnixDatagram::bind(&path).unwrap();
        Self::listen(socket, path.display().to_string())
    }

    fn at_abstract_address(name: &str) -> Self {
        let name = format!("cronlatch-{name}-{}", std::process::id());
        let address = SocketAddr::from_abstract_name(&name).unwrap();
        Self::listen(UnixDatagram::bind_addr(&address).unwrap(), format!("@{name}"))
    }

    fn listen(socket: UnixDatagram, address: String) -> Self {
        let heard = Arc::<Mutex<Vec<String>>>::default();
        let written = heard.clone();
        thread::spawn(move || {
            let mut bytes = [0; 4_096];
            while let Ok(length) = socket.recv(&mut bytes) {
                written.lock().unwrap().push(String::from_utf8_lossy(&bytes[..length]).into_owned());
            }
        });
        Self { address, heard }
    }

    fn launch(&self, fleet: &mut Fleet, host: &str) {
        fleet.launch_with(host, &[("NOTIFY_SOCKET", &self.address), ("WATCHDOG_USEC", "2000000")]);
    }

    /// The environment variable that tells a daemon where to send notifications.
    pub fn variable(&self) -> (&str, &str) {
        ("NOTIFY_SOCKET", &self.address)
    }

    pub fn heard(&self) -> Vec<String> {
        self.heard.lock().unwrap().clone()
    }

    fn count(&self, message: &str) -> usize {
        self.heard().iter().filter(|heard| *heard == message).count()
    }

    /// Waits for a message that starts with `prefix`, skipping the first `after`. Returns the index that follows it.
    #[track_caller]
    pub fn wait_for(&self, after: usize, prefix: &str) -> usize {
        let found = || self.heard().iter().skip(after).position(|heard| heard.starts_with(prefix));
        after + 1 + eventually_some(format!("{prefix} after {after} of {:?}", self.heard()), WAIT_TIMEOUT, found)
    }
}

#[test]
fn the_manager_is_notified_of_start_status_reload_and_stop() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).drain(Duration::from_secs(1)).job(
        "job",
        NEVER,
        &first_run_holds(&fleet, "job"),
        &[],
    );
    fleet.configure("a", &schedule.on("a"));
    let manager = Manager::at_path(&fleet);
    manager.launch(&mut fleet, "a");
    let ready = manager.wait_for(0, "READY=1");
    assert_eq!(manager.heard()[..ready].iter().filter(|heard| heard.starts_with("STATUS=1 job")).count(), 1);
    manager.wait_for(ready, "WATCHDOG=1");
    fleet.trigger("a", "job");
    wait_for_beat(&fleet, "job");
    manager.wait_for(ready, "STATUS=1 job, 1 running on this host, 1 live daemon");

    fleet["a"].signal(Signal::STOP);
    let pings = manager.count("WATCHDOG=1");
    stays("a stopped daemon sends no watchdog pings", Duration::from_secs(2), || {
        manager.count("WATCHDOG=1") <= pings + 1
    });
    fleet["a"].signal(Signal::CONT);
    eventually("watchdog pings resume", WAIT_TIMEOUT, || manager.count("WATCHDOG=1") > pings + 2);

    for text in [schedule.on("a"), "[jobs]\nwrong".to_owned()] {
        let mark = manager.heard().len();
        fleet.configure("a", &text);
        fleet["a"].signal(Signal::HUP);
        let reloading = manager.wait_for(mark, "RELOADING=1\nMONOTONIC_USEC=");
        manager.wait_for(reloading, "READY=1");
    }
    fleet["a"].signal(Signal::TERM);
    let stopping = manager.wait_for(ready, "STOPPING=1");
    manager.wait_for(stopping, "STATUS=Shutting down: waiting for 1 running job");
    let extended = manager.wait_for(stopping, "EXTEND_TIMEOUT_USEC=");
    let extension_usec: u64 = manager.heard()[extended - 1].rsplit('=').next().unwrap().parse().unwrap();
    // The drain time, the job's kill grace, and an allowance for killing the job and deregistering the host.
    assert!((16_000_000..30_000_000).contains(&extension_usec), "{extension_usec}");
    assert!(fleet["a"].wait_exit(WAIT_TIMEOUT).success());
}

#[test]
fn child_processes_do_not_inherit_the_notify_socket() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, "env > found; sleep 60", &[]);
    fleet.configure("a", &schedule.on("a"));
    let manager = Manager::at_abstract_address("inherited");
    manager.launch(&mut fleet, "a");
    manager.wait_for(0, "READY=1");
    let found = fleet.folder().join("found");
    eventually("the job runs", WAIT_TIMEOUT, || {
        fs::read_to_string(&found).is_ok_and(|text| text.contains("CRONLATCH_JOB"))
    });
    assert!(!fs::read_to_string(&found).unwrap().contains(&manager.address));
    let mut seen = 0;
    for pid in descendants(fleet["a"].pid()) {
        let Ok(environment) = fs::read(format!("/proc/{pid}/environ")) else { continue };
        let text = String::from_utf8_lossy(&environment).into_owned();
        assert!(!["NOTIFY_SOCKET", "WATCHDOG_USEC"].iter().any(|name| text.contains(name)), "{pid}: {text}");
        seen += 1;
    }
    assert!(seen >= 3, "fork server, shim and job: {seen}");
}

fn descendants(pid: i32) -> Vec<i32> {
    let children = fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten().flat_map(|task| {
        let text = fs::read_to_string(task.path().join("children")).unwrap_or_default();
        text.split_whitespace().map(|child| child.parse().unwrap()).collect::<Vec<i32>>()
    });
    children.flat_map(|child| std::iter::once(child).chain(descendants(child))).collect()
}

#[test]
#[ignore = "needs PostgreSQL"]
fn an_unreachable_database_blocks_neither_readiness_nor_watchdog_pings() {
    let mut cluster = Cluster::start();
    let mut fleet = Fleet::new();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let url = runtime.block_on(cluster.create_database());
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).url(&url).job("idle", NEVER, "true", &[]);
    cluster.stop(Shutdown::Fast);
    fleet.configure("a", &schedule.on("a"));
    let manager = Manager::at_abstract_address("away");
    manager.launch(&mut fleet, "a");
    let ready = manager.wait_for(0, "READY=1");
    assert!(manager.heard()[..ready].iter().any(|heard| heard.starts_with("STATUS=Waiting for the database: ")));
    cluster.start_again();
    manager.wait_for(ready, "STATUS=1 job, ");

    let paused = cluster.pause_all();
    let unreachable_at =
        manager.wait_for(ready, "STATUS=1 job, 0 running on this host, 1 live daemon. The database is unreachable.");
    let pings = manager.count("WATCHDOG=1");
    eventually("watchdog pings continue while the database hangs", WAIT_TIMEOUT, || {
        manager.count("WATCHDOG=1") > pings + 3
    });
    drop(paused);
    eventually("the database is reachable again", WAIT_TIMEOUT, || {
        manager
            .heard()
            .iter()
            .skip(unreachable_at)
            .any(|heard| heard.starts_with("STATUS=") && !heard.contains("unreachable"))
    });
}
