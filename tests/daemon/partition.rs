//! A network partition, made by taking down the link to a network namespace (`ip-netns(8)`). Packets are dropped
//! silently and new connections hang, as behind a failed switch.

use std::process::Command;

use crate::daemon::jobs::{first_run_ignores_term, wait_for_beat};
use crate::support::daemon::{Daemon, binary};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::machine::is_alive;
use crate::support::postgres::{Cluster, Setup};
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// A veth pair with one end in its own network namespace. Removed on drop.
struct VethPair {
    /// The namespace's name. The near end has the same name with the suffix `-0`.
    name: String,
    /// The first three octets of the addresses.
    net: String,
}

impl VethPair {
    fn create() -> Self {
        let pid = std::process::id();
        let (name, net) = (format!("cl{pid}"), format!("10.{}.{}", 64 + pid % 64, pid / 64 % 250));
        ip(&format!("netns add {name}"));
        let link = Self { name, net };
        let (name, near) = (&link.name, link.near());
        // While the link is down, the server's retransmissions must not follow the default route.
        ip(&format!("route replace blackhole {}.0/30 metric 1000", link.net));
        ip(&format!("link add {near} type veth peer name far netns {name}"));
        ip(&format!("addr add {}.1/30 dev {near}", link.net));
        ip(&format!("-n {name} addr add {}.2/30 dev far", link.net));
        ip(&format!("-n {name} link set far up"));
        ip(&format!("-n {name} link set lo up"));
        link.set_link_state(true);
        link
    }

    fn near(&self) -> String {
        format!("{}-0", self.name)
    }

    fn set_link_state(&self, is_up: bool) {
        ip(&format!("link set {} {}", self.near(), if is_up { "up" } else { "down" }));
    }
}

impl Drop for VethPair {
    fn drop(&mut self) {
        // Deleting the namespace deletes both ends.
        Command::new("ip").args(["netns", "del", &self.name]).status().ok();
        Command::new("ip").args(["route", "del", "blackhole", &format!("{}.0/30", self.net)]).status().ok();
    }
}

fn ip(arguments: &str) {
    let output = Command::new("ip").args(arguments.split(' ')).output().unwrap();
    assert!(output.status.success(), "ip {arguments}: {}", String::from_utf8_lossy(&output.stderr));
}

#[test]
#[ignore = "needs root with namespaces, PostgreSQL and iproute2"]
fn a_partitioned_host_stops_its_job_before_the_takeover_and_recovers_later() {
    let link = VethPair::create();
    let settings = vec![("listen_addresses".to_owned(), format!("127.0.0.1,{}.1", link.net))];
    let cluster = Cluster::start_with(Setup { settings, ..Setup::default() });
    tokio::runtime::Runtime::new().unwrap().block_on(cluster.admit(&format!("{}.0/30", link.net)));
    let database = Database::postgres_in(&cluster);
    let mut fleet = Fleet::new();
    let schedule =
        Schedule::new(&fleet, &database).job("job", EVERY_SECOND, &first_run_ignores_term(&fleet, "job"), &[]);
    let far_schedule = schedule.clone().url(database.url().replace("127.0.0.1", &format!("{}.1", link.net)));
    fleet.configure("far", &far_schedule.on("far"));
    let config = fleet.config_path("far");
    let mut command = Command::new("ip");
    command.args(["netns", "exec", &link.name, binary(), "daemon", "--config"]).arg(&config);
    command.current_dir(config.parent().unwrap());
    let _far = Daemon::from_command("far", &command);
    let held = wait_for_beat(&fleet, "job");
    fleet.start(&["near"], |host| schedule.on(host));
    fleet.wait_until_up();

    link.set_link_state(false);
    let next = database.wait_for_run("job", "is taken over", |run| run.token > Some(held.token));
    assert_eq!(next.host.as_deref(), Some("near"));
    assert!(!is_alive(held.pid), "the job is still running alongside {next:?}");
    link.set_link_state(true);
    // Do not wait for `database.recovered`: only the first of several outages within a minute is logged.
    let ran_there = || fleet.ledger().read().runs_by_host().get("far").is_some_and(|runs| *runs > 1);
    eventually("the far host runs jobs again", WAIT_TIMEOUT, ran_there);
    fleet.drain(WAIT_TIMEOUT);
    fleet.ledger().read().assert_locks_held();
    fleet.ledger().read().assert_each_trigger_ran_once();
}
