//! A database that has no connection to spare, or is far away.

use std::time::Duration;

use chrono::Utc;

use crate::daemon::jobs::{finish_first_runs, first_run_holds, wait_for_beat};
use crate::support::cli::run_cli;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::postgres::Cluster;
use crate::support::proxy::{Mode, Proxy};
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

#[test]
#[ignore = "needs PostgreSQL"]
fn a_daemon_that_can_claim_can_renew_at_the_connection_limit() {
    let (cluster, mut fleet) = (Cluster::start(), Fleet::new());
    let database = Database::postgres_in(&cluster);
    database.execute("CREATE ROLE limited LOGIN PASSWORD 'secret'; GRANT ALL ON SCHEMA public TO limited");
    let url = format!("postgres://limited:secret@{}", database.url().split_once('@').unwrap().1);
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, &first_run_holds(&fleet, "job"), &[]);
    fleet.configure("operator", &schedule.on("operator"));
    fleet.start(&["a"], |host| schedule.clone().url(&url).on(host));
    fleet.wait_until_up();
    // The daemon keeps the connections that it has, and has not needed one for renewals yet.
    database.execute("ALTER ROLE limited CONNECTION LIMIT 0");
    fleet.trigger("operator", "job");
    wait_for_beat(&fleet, "job");
    for _ in 0..2 {
        let since = Utc::now();
        eventually("the lease is renewed", WAIT_TIMEOUT, || database.lock("job:job").unwrap().renewed_at > since);
    }
    finish_first_runs(&fleet);
    assert_eq!(database.wait_for_run("job", "ends", |run| run.is_final()).state, "succeeded");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn connections_are_reopened_over_a_link_that_is_too_slow_to_open_one_within_a_call() {
    let (mut fleet, database) = (Fleet::new(), Database::postgres());
    let proxy = Proxy::to_port(Cluster::shared().port());
    // A call may take a quarter of the heartbeat, which is less than four round trips.
    let direct = Schedule::new(&fleet, &database).timing(30_000, 6_000, 500).job("job", NEVER, "true", &[]);
    fleet.configure("operator", &direct.on("operator"));
    fleet.start(&["a"], |host| direct.clone().url(proxy.url(database.url())).on(host));
    fleet.wait_until_up();
    proxy.set(Mode::Reset);
    fleet["a"].wait_for_event("database.lost", |_| true);
    proxy.set(Mode::Delay(Duration::from_millis(200)));
    fleet["a"].wait_for_event("database.recovered", |_| true);
    fleet.trigger("operator", "job");
    assert_eq!(database.wait_for_run("job", "ends", |run| run.is_final()).state, "succeeded");
    assert_eq!(run_cli(&fleet.config_path("a"), &["locks"]).code, 0);
}
