//! Runs the self-test while the SQLite database's disk is full.

use crate::selftest::fixtures::Fixture;
use crate::selftest::server::{start, stop_and_verify, wait_until_jobs_stop};
use crate::support::database::Database;
use crate::support::disk::SmallDisk;

#[test]
#[ignore = "needs root with namespaces"]
fn guarantees_hold_on_sqlite_when_the_disk_is_temporarily_full() {
    let mut disk = None;
    let corner = Fixture::new(|folder| {
        disk = Some(SmallDisk::mount(&folder.join("disk")));
        Database::empty_sqlite_in(&folder.join("disk"))
    });
    let disk = disk.unwrap();
    let command = start(&corner, &[]);
    disk.fill();
    wait_until_jobs_stop(&corner);
    disk.clear();
    stop_and_verify(&corner, command);
}
