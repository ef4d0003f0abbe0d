//! What a service manager hears of a daemon, over a socket as systemd's.

use std::fs;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use rustix::process::Signal;

use crate::daemon::jobs::{first_run_holds, wait_for_beat};
use crate::support::fleet::Fleet;
use crate::support::postgres::{Cluster, Shutdown};
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::tables::Database;
use crate::support::wait::{PATIENCE, eventually, eventually_some, stays};

/// A manager that wants a sign of life every two seconds.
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

    fn abstractly(name: &str) -> Self {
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

    /// By which a daemon finds it.
    pub fn variable(&self) -> (&str, &str) {
        ("NOTIFY_SOCKET", &self.address)
    }

    pub fn heard(&self) -> Vec<String> {
        self.heard.lock().unwrap().clone()
    }

    fn count(&self, word: &str) -> usize {
        self.heard().iter().filter(|heard| *heard == word).count()
    }

    /// Waits for a word that begins so after those that were heard already, and gives how many have been heard.
    #[track_caller]
    pub fn wait_for(&self, after: usize, begin: &str) -> usize {
        let found = || self.heard().iter().skip(after).position(|heard| heard.starts_with(begin));
        after + 1 + eventually_some(format!("{begin} after {after} of {:?}", self.heard()), PATIENCE, found)
    }
}

#[test]
fn the_manager_hears_of_the_start_of_progress_of_reloads_and_of_the_stop() {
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
    let fed = manager.count("WATCHDOG=1");
    stays("a stopped daemon feeds no watchdog", Duration::from_secs(2), || manager.count("WATCHDOG=1") <= fed + 1);
    fleet["a"].signal(Signal::CONT);
    eventually("it feeds it again", PATIENCE, || manager.count("WATCHDOG=1") > fed + 2);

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
    let asked: u64 = manager.heard()[extended - 1].rsplit('=').next().unwrap().parse().unwrap();
    // The drain, the grace of the job, and what the kill and the goodbye may take.
    assert!((16_000_000..30_000_000).contains(&asked), "{asked}");
    assert!(fleet["a"].wait_exit(PATIENCE).success());
}

#[test]
fn nothing_that_the_daemon_starts_knows_of_the_manager() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, "env > found; sleep 60", &[]);
    fleet.configure("a", &schedule.on("a"));
    let manager = Manager::abstractly("inherited");
    manager.launch(&mut fleet, "a");
    manager.wait_for(0, "READY=1");
    let found = fleet.folder().join("found");
    eventually("the job runs", PATIENCE, || {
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

/// All processes below one.
fn descendants(pid: i32) -> Vec<i32> {
    let children = fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten().flat_map(|task| {
        let text = fs::read_to_string(task.path().join("children")).unwrap_or_default();
        text.split_whitespace().map(|child| child.parse().unwrap()).collect::<Vec<i32>>()
    });
    children.flat_map(|child| std::iter::once(child).chain(descendants(child))).collect()
}

#[test]
fn a_database_that_is_away_fails_no_start_and_starves_no_watchdog() {
    let mut cluster = Cluster::start();
    let mut fleet = Fleet::new();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let url = runtime.block_on(cluster.create_database());
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).url(&url).job("idle", NEVER, "true", &[]);
    cluster.stop(Shutdown::Fast);
    fleet.configure("a", &schedule.on("a"));
    let manager = Manager::abstractly("away");
    manager.launch(&mut fleet, "a");
    let ready = manager.wait_for(0, "READY=1");
    assert!(manager.heard()[..ready].iter().any(|heard| heard.starts_with("STATUS=Waiting for the database: ")));
    cluster.start_again();
    manager.wait_for(ready, "STATUS=1 job, ");

    let paused = cluster.pause_all();
    let away =
        manager.wait_for(ready, "STATUS=1 job, 0 running on this host, 1 live daemon. The database is unreachable.");
    let fed = manager.count("WATCHDOG=1");
    eventually("waiting for a database that hangs is progress", PATIENCE, || manager.count("WATCHDOG=1") > fed + 3);
    drop(paused);
    eventually("it answers again", PATIENCE, || {
        manager.heard().iter().skip(away).any(|heard| heard.starts_with("STATUS=") && !heard.contains("unreachable"))
    });
}
