//! Runs the self-test while the SQLite database's disk is full.

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::selftest::fixtures::Fixture;
use crate::selftest::server::{start, stop_and_verify, wait_until_jobs_stop};
use crate::support::database::Database;

/// A small tmpfs, unmounted on drop.
struct SmallDisk(PathBuf);

impl SmallDisk {
    fn mount(at: &Path) -> Self {
        fs::create_dir(at).unwrap();
        let mounted = Command::new("mount").args(["-t", "tmpfs", "-o", "size=32m", "disk"]).arg(at).output().unwrap();
        assert!(mounted.status.success(), "mount: {}", String::from_utf8_lossy(&mounted.stderr));
        Self(at.to_owned())
    }

    /// Writes until the file system is full.
    fn fill(&self) {
        let mut file = File::create(self.0.join("filler")).unwrap();
        for size in [1 << 16, 1 << 10, 1] {
            while file.write_all(&vec![0; size]).is_ok() {}
        }
    }

    fn clear(&self) {
        fs::remove_file(self.0.join("filler")).unwrap();
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // Unmount lazily, because a process that is being killed may still have a file open.
        Command::new("umount").arg("--lazy").arg(&self.0).status().ok();
    }
}

#[test]
#[ignore = "needs root with namespaces"]
fn guarantees_hold_on_sqlite_when_the_disk_is_temporarily_full() {
    let mut disk = None;
    let corner = Fixture::new(|folder| {
        disk = Some(SmallDisk::mount(&folder.join("disk")));
        Database::sqlite_in(&folder.join("disk"))
    });
    let disk = disk.unwrap();
    let command = start(&corner, &[]);
    disk.fill();
    wait_until_jobs_stop(&corner);
    disk.clear();
    stop_and_verify(&corner, command);
}
