//! Writes what the shims and the fork server of a killed daemon would add to its record in the state directory.

use std::fs::{self, OpenOptions};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::{Value, json};

use super::cluster::Cluster;
use super::runtime::{Time, now, sleep_until};
use super::trace::Proof;
use crate::shim::test_support::Machine;

pub struct Record {
    host: String,
    path: PathBuf,
    began: Time,
}

impl Record {
    /// Calls a function that creates a daemon, and finds that daemon's record.
    pub fn made_by<T>(host: &str, state_dir: &Path, create: impl FnOnce() -> T) -> (T, Self) {
        let list = || fs::read_dir(state_dir.join("daemons")).into_iter().flatten().map(|it| it.unwrap().path());
        let (earlier, daemon) = (Vec::from_iter(list()), create());
        let path = list().find(|path| !earlier.contains(path)).unwrap();
        (daemon, Self { host: host.to_owned(), path, began: now() })
    }

    /// Records each run as it ends, and then that no process is left. Call it when the daemon is killed. A later power
    /// loss leaves the record incomplete.
    pub async fn complete(self, cluster: Arc<Cluster>, machine: Arc<Machine>) {
        let (life, had_power) = (self.began..now(), !machine.power.is_cancelled());
        loop {
            sleep_until(now() + 100).await;
            if had_power && machine.power.is_cancelled() {
                return;
            }
            for (run, is_cleaned_up) in machine.take_stopped() {
                self.append(
                    &json!({ "Stopped": { "run": run, "stop": { "is_cleaned_up": is_cleaned_up, "output": "" } } }),
                );
                cluster.trace.lock().unattended.push(run);
            }
            if machine.is_idle() {
                break;
            }
        }
        // The stand-ins have no fork server, so its start is not in the record either.
        self.append(&json!("Opened"));
        self.append(&json!("Closed"));
        cluster.trace.lock().proofs.push(Proof { host: self.host, life, written: now() });
    }

    /// A successor deletes a record that it no longer needs.
    fn append(&self, entry: &Value) {
        if let Ok(mut file) = OpenOptions::new().append(true).open(&self.path) {
            write!(file, "\n{entry}").unwrap();
        }
    }
}
