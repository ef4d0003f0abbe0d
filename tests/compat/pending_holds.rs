//! A daemon takes up what a release since 0.5.0 left in its database: a retry that a blackout holds, an ephemeral host
//! and the position of the cluster's log. Each check first asserts that the fixture has its subject.

use super::build::Build;
use super::fixture::Restored;
use super::pending_operations::{is_true, recorded_row};
use super::pending_work::{recorded_run, wait_for_success};
use super::release::{Release, for_each_release_since};
use super::scenario::{EPHEMERAL_HOST, MAIN_HOST};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

#[test]
fn a_daemon_takes_them_up_on_sqlite() {
    for_each_release_since("0.5.0", |release| assert_are_kept(release, "sqlite"));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_daemon_takes_them_up_on_postgres() {
    for_each_release_since("0.5.0", |release| assert_are_kept(release, "postgres"));
}

pub fn assert_are_kept(release: &Release, backend: &str) {
    let mut restored = Restored::new(release, backend);
    let runs = restored.database.runs();
    let retry = recorded_run(&runs, "held-retry", "waiting");
    assert_eq!(retry.reason.as_deref(), Some("blackout"), "the fixture has a held retry");
    let hosts = restored.rows("host_jobs");
    let ephemeral = recorded_row(&hosts, "host", EPHEMERAL_HOST);
    assert!(is_true(&ephemeral["is_ephemeral"]) && !is_true(&ephemeral["forgotten"]));
    assert!(hosts.iter().any(|host| host["logged_through"].is_string()), "the fixture has a position in the log");

    restored.resume();
    assert_eq!(wait_for_success(&restored, retry).attempt, 2);
    // Its drain excuses its absence.
    Build::current().succeed(&restored.config, &format!("hosts undrain {EPHEMERAL_HOST}"));
    eventually("the ephemeral host is forgotten", WAIT_TIMEOUT, || {
        restored.rows("host_jobs").iter().all(|host| host["host"] != EPHEMERAL_HOST || is_true(&host["forgotten"]))
    });
    let actions = restored.fleet[MAIN_HOST].log().events("operator.acted");
    assert!(actions.iter().all(|action| action["reason"] != "release"), "an early action is logged again");
}
