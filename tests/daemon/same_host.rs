//! Work that is tied to one host: `same_host`, `rerun --host` and `on_stop_local`.

use std::fs;

use crate::daemon::on_stop::{ON_STOP, WORK, lines, wait_for_line};
use crate::daemon::waiting::succeeds;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

on_both_databases! {
    a_downstream_run_and_its_reruns_go_to_the_upstream_host,
    a_local_cleanup_waits_for_its_host_until_that_is_forgotten,
}

fn a_downstream_run_and_its_reruns_go_to_the_upstream_host(mut fleet: Fleet, database: &Database) {
    let records = |file: &str| format!("echo $CRONLATCH_HOST >> {file}");
    let schedule = Schedule::new(&fleet, database).job("dump", NEVER, &records("dumps"), &[]);
    let schedule = schedule.bare("upload", &records("uploads"), &["after = 'dump'", "same_host = true"]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    let wait_for_uploads = |count: usize| {
        let succeeded = || database.runs_of("upload").iter().filter(|run| run.state == "succeeded").count();
        eventually(format!("{count} uploads have succeeded"), WAIT_TIMEOUT, || succeeded() == count);
    };
    succeeds(&fleet, &["start", "dump", "--host", "b"]);
    wait_for_uploads(1);
    succeeds(&fleet, &["rerun", "upload"]);
    wait_for_uploads(2);
    succeeds(&fleet, &["rerun", "dump", "--host", "a", "--wait"]);
    succeeds(&fleet, &["rerun", "upload"]);
    wait_for_uploads(3);
    succeeds(&fleet, &["rerun", "upload", "--host", "b"]);
    wait_for_uploads(4);
    assert_eq!(lines(&fleet, "dumps"), ["b", "a"]);
    assert_eq!(lines(&fleet, "uploads"), ["b", "b", "a", "b"]);
    fleet.drain(WAIT_TIMEOUT);
}

fn a_local_cleanup_waits_for_its_host_until_that_is_forgotten(mut fleet: Fleet, database: &Database) {
    let schedule =
        Schedule::new(&fleet, database).job("job", NEVER, WORK, &[ON_STOP[0], ON_STOP[1], "on_stop_local = true"]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    let broken = fleet.folder().join("broken");
    fs::write(&broken, "").unwrap();
    succeeds(&fleet, &["start", "job", "--host", "b"]);
    wait_for_line(&fleet, "starts", 0);
    succeeds(&fleet, &["cancel", "job", "--wait"]);
    fleet["b"].signal(rustix::process::Signal::TERM);
    fleet["b"].wait_exit(WAIT_TIMEOUT);
    fs::remove_file(broken).unwrap();

    succeeds(&fleet, &["rerun", "job", "--host", "a"]);
    database.wait_for_run("job", "waits for the cleanup", |run| {
        run.state == "waiting" && run.row["held_by"] == "the unfinished on_stop of job job"
    });
    assert_eq!(lines(&fleet, "starts").len(), 1);
    succeeds(&fleet, &["hosts", "forget", "b"]);
    wait_for_line(&fleet, "starts", 1);
    let stops = lines(&fleet, "stops");
    assert!(stops.iter().all(|line| line.starts_with("cancelled b b ")), "{stops:?}");
}
