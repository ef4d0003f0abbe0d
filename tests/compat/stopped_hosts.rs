//! Hosts of both versions stop beside a daemon of release 0.3.0.

use rustix::process::Signal;

use super::build::Build;
use super::release::for_each_release;
use crate::daemon::cluster_alerts::{Hook, TWO_CHECKS};
use crate::support::cli::run_cli;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, stays};

#[test]
#[ignore = "needs --long, PostgreSQL and Git"]
fn only_the_current_version_reports_and_is_reported() {
    for_each_release(|release| {
        if release.version == "0.3.0" {
            stop_beside(&Build::released(release));
        }
    });
}

fn stop_beside(released: &Build) {
    let (fleet, database, hook, current) = (Fleet::new(), Database::empty_postgres(), Hook::new(), Build::current());
    let keys = ["run_on = 'every'", "alert_if_no_success = '1d'"];
    let schedule = Schedule::new(&fleet, &database).job("backup", NEVER, "true", &keys);
    let start = |build: &Build, host: &str| {
        let daemon = build.start(&fleet, host, &hook.added_to(&schedule.on(host)));
        daemon.wait_for_event("daemon.started", |_| true);
        daemon
    };
    // The released daemon sorts first among the hosts with these jobs, and records less about them.
    let (old, _new) = (start(released, "a-old"), start(&current, "new"));
    for mut daemon in [start(released, "old-stops"), start(&current, "new-stops")] {
        daemon.signal(Signal::TERM);
        assert!(daemon.wait_exit(WAIT_TIMEOUT).success());
    }
    assert!(hook.wait_for("host_down", "host/new-stops")["text"].to_string().contains("was stopped"));
    stays("nothing else is sent", TWO_CHECKS, || hook.alerts().len() == 1);
    assert!(old.log().events("host.down").is_empty());
    let hosts = run_cli(&fleet.config_path("new"), &["hosts"]).stdout;
    assert!(hosts.contains("new-stops") && !hosts.contains("old-stops"), "{hosts}");
    let _rolled_back = start(released, "new-stops");
    hook.wait_for("host_up", "host/new-stops");
}
