//! A host whose network is gone: in a network of its own (`ip-netns(8)`), whose cable is pulled. Packets vanish, nobody says so,
//! and new connections hang, as behind a switch that has died.

use std::process::Command;

use crate::daemon::jobs::{first_run_endures, wait_for_beat};
use crate::support::daemon::{BINARY, Daemon};
use crate::support::fleet::Fleet;
use crate::support::machine::is_alive;
use crate::support::postgres::{Cluster, Setup};
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::tables::Database;
use crate::support::wait::{PATIENCE, eventually};

/// Two ends of a cable, one of them in a network of its own. Gone when it is dropped.
struct Cable {
    /// The network's name, and with `-0` the near end's.
    name: String,
    /// The first three numbers of the addresses.
    net: String,
}

impl Cable {
    fn lay() -> Self {
        let pid = std::process::id();
        let (name, net) = (format!("cl{pid}"), format!("10.{}.{}", 64 + pid % 64, pid / 64 % 250));
        ip(&format!("netns add {name}"));
        let cable = Self { name, net };
        let (name, near) = (&cable.name, cable.near());
        // While the link is down, the server's retransmissions must not follow the default route.
        ip(&format!("route replace blackhole {}.0/30 metric 1000", cable.net));
        ip(&format!("link add {near} type veth peer name far netns {name}"));
        ip(&format!("addr add {}.1/30 dev {near}", cable.net));
        ip(&format!("-n {name} addr add {}.2/30 dev far", cable.net));
        ip(&format!("-n {name} link set far up"));
        ip(&format!("-n {name} link set lo up"));
        cable.plug(true);
        cable
    }

    fn near(&self) -> String {
        format!("{}-0", self.name)
    }

    fn plug(&self, is_in: bool) {
        ip(&format!("link set {} {}", self.near(), if is_in { "up" } else { "down" }));
    }
}

impl Drop for Cable {
    fn drop(&mut self) {
        // The ends go with the network.
        Command::new("ip").args(["netns", "del", &self.name]).status().ok();
        Command::new("ip").args(["route", "del", "blackhole", &format!("{}.0/30", self.net)]).status().ok();
    }
}

fn ip(arguments: &str) {
    let said = Command::new("ip").args(arguments.split(' ')).output().unwrap();
    assert!(said.status.success(), "ip {arguments}: {}", String::from_utf8_lossy(&said.stderr));
}

#[test]
#[ignore = "needs root with namespaces"]
fn a_host_that_is_cut_off_has_ended_its_job_when_another_has_the_lock_and_serves_again_when_it_is_back() {
    let cable = Cable::lay();
    let settings = vec![("listen_addresses".to_owned(), format!("127.0.0.1,{}.1", cable.net))];
    let cluster = Cluster::start_with(Setup { settings, ..Setup::default() });
    tokio::runtime::Runtime::new().unwrap().block_on(cluster.admit(&format!("{}.0/30", cable.net)));
    let database = Database::postgres_in(&cluster);
    let mut fleet = Fleet::new();
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, &first_run_endures(&fleet, "job"), &[]);
    let from_there = schedule.clone().url(database.url().replace("127.0.0.1", &format!("{}.1", cable.net)));
    fleet.configure("far", &from_there.on("far"));
    let config = fleet.config_path("far");
    let mut command = Command::new("ip");
    command.args(["netns", "exec", &cable.name, BINARY, "daemon", "--config"]).arg(&config);
    command.current_dir(config.parent().unwrap());
    let _far = Daemon::from_command("far", &command);
    let held = wait_for_beat(&fleet, "job");
    fleet.start(&["near"], |host| schedule.on(host));
    fleet.wait_until_up();

    cable.plug(false);
    let next = database.wait_for_run("job", "is the near host's", |run| run.token > Some(held.token));
    assert_eq!(next.host.as_deref(), Some("near"));
    assert!(!is_alive(held.pid), "it runs on beside {next:?}");
    cable.plug(true);
    // Not by `database.recovered`: of losses that follow one another within a minute only the first is said.
    let ran_there = || fleet.ledger().read().runs_by_host().get("far").is_some_and(|runs| *runs > 1);
    eventually("it has runs again", PATIENCE, ran_there);
    fleet.drain(PATIENCE);
    fleet.ledger().read().assert_locks_held();
    fleet.ledger().read().assert_each_trigger_ran_once();
}
