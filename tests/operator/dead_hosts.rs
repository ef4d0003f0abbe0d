//! A crashed daemon is reported until it restarts or is forgotten. One that shut down cleanly is not reported.

use rustix::process::Signal;

use crate::operator::{NEVER, run_cli};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::Schedule;
use crate::support::wait::{WAIT_TIMEOUT, eventually};

fn check_dead_host_reports(database: &Database, fleet: &mut Fleet) {
    let schedule = Schedule::new(fleet, database).job("report", NEVER, "true", &[]);
    fleet.start(&["a", "b", "c"], |host| schedule.on(host));
    fleet.wait_until_up();
    let config = fleet.config_path("a");
    fleet["c"].signal(Signal::TERM);
    assert!(fleet["c"].wait_exit(WAIT_TIMEOUT).success());
    let of_kind = |kind: &str| -> Vec<_> {
        let all = run_cli(&config, &["status", "--json"]).objects();
        all.into_iter().filter(|o| o["kind"] == kind).map(|o| o["host"].as_str().unwrap().to_owned()).collect()
    };
    let dead_in_doctor = || {
        let all = run_cli(&config, &["doctor", "--json"]).objects();
        all.into_iter().find(|check| check["check"] == "dead hosts").unwrap()
    };
    assert_eq!((of_kind("dead_host"), dead_in_doctor()["status"].clone()), (vec![], "ok".into()));
    fleet["b"].kill9();
    database.wait_until_dead("b");
    assert_eq!(of_kind("dead_host"), ["b"]);
    assert_eq!(of_kind("host"), ["a"], "dead hosts are not listed as live");
    let status = run_cli(&config, &["status"]);
    let line = status.stdout.lines().find(|line| line.starts_with("b ")).unwrap_or_else(|| panic!("{status:?}"));
    assert!(status.code == 0 && line.contains("DEAD, ") && line.contains(" ago"), "{line}");
    assert!(status.stdout.lines().any(|line| line.starts_with("c ") && line.contains("stopped, ")), "{status:?}");
    let finding = dead_in_doctor();
    assert_eq!(finding["status"], "warn");
    assert!(
        finding["found"].as_str().unwrap().starts_with("These hosts stopped unexpectedly: b (last seen "),
        "{finding}"
    );

    fleet.launch("b");
    fleet["b"].wait_for_event("daemon.started", |_| true);
    eventually("b is back", WAIT_TIMEOUT, || of_kind("host").len() == 2);
    assert_eq!((of_kind("dead_host"), dead_in_doctor()["status"].clone()), (vec![], "ok".into()));

    for host in ["a", "b"] {
        fleet[host].kill9();
    }
    database.wait_until_dead("a");
    database.wait_until_dead("b");
    assert_eq!(of_kind("dead_host"), ["a", "b"]);
    let status = run_cli(&config, &["status"]).stdout;
    assert!(
        status.starts_with("CRITICAL: ") && status.contains(" on 0 hosts)\n\nCRITICAL: No daemon is running"),
        "{status}"
    );
}

#[test]
#[ignore = "needs PostgreSQL"]
fn status_and_doctor_report_a_dead_host_until_it_restarts_on_postgres() {
    check_dead_host_reports(&Database::postgres(), &mut Fleet::new());
}

#[test]
fn status_and_doctor_report_a_dead_host_until_it_restarts_on_sqlite() {
    let mut fleet = Fleet::new();
    check_dead_host_reports(&Database::sqlite_in(fleet.folder()), &mut fleet);
}
