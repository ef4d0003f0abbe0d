//! `cronlatch hosts`: who is there, and hosts that are to take nothing more.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use chrono::{DateTime, Utc};
use clap::{Args, Subcommand};
use serde_json::{Value, json};

use super::cancel::asker;
use super::store::Opened;
use super::table::{Column, Fit, table, width};
use super::{Failure, print, print_json, when};
use crate::fleet::{HostName, HostRow, InstanceId};
use crate::job::RunOn;
use crate::operator::reason;
use crate::operator::time_zones::host_versions;
use crate::store::{Drained, Draining, HostDrain, SharedStore, StoreError};

/// The time between two looks of `--wait`.
const LOOK_AGAIN: Duration = Duration::from_millis(500);

const COLUMNS: [Column<'static>; 6] = [
    ("HOST", Fit::Wraps),
    ("STATE", Fit::Whole),
    ("SEEN", Fit::Whole),
    ("RUNNING", Fit::Whole),
    ("DRAINED", Fit::Wraps),
    ("VERSION", Fit::Whole),
];

#[derive(Args, Debug)]
#[command(args_conflicts_with_subcommands = true)]
#[command(after_help = "Examples:
  cronlatch hosts                                          # List the hosts
  cronlatch hosts drain web-1 --reason \"new disks\" --wait  # Prepare a host for maintenance
  cronlatch hosts undrain web-1                            # Return it to service")]
pub(super) struct Hosts {
    #[command(subcommand)]
    action: Option<Action>,
    /// Print a JSON array instead of a table
    #[arg(long)]
    json: bool,
}

#[derive(Subcommand, Debug)]
enum Action {
    /// Stop a host from claiming new runs. Runs in progress continue, and other hosts take over its triggers
    Drain(Drain),
    /// Let a drained host claim runs again
    Undrain {
        /// The host name, as shown by `hosts`
        #[arg(value_parser = |name: &str| HostName::new(name))]
        host: HostName,
    },
}

#[derive(Args, Debug)]
struct Drain {
    /// The host name, as shown by `hosts`
    #[arg(value_parser = |name: &str| HostName::new(name))]
    host: HostName,
    /// Reason for the drain, shown in `hosts`, `status` and the web UI
    #[arg(long, value_name = "TEXT", value_parser = reason)]
    reason: Option<String>,
    /// Wait until the host has no active runs
    #[arg(long)]
    wait: bool,
}

/// What is known of one host's name: its newest daemon, what runs there, its drain.
struct Known {
    name: HostName,
    newest: Option<HostRow>,
    is_alive: bool,
    tzdata: Option<String>,
    running: u64,
    drain: Option<HostDrain>,
}

impl Hosts {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        let opened = Opened::new(path)?;
        match &self.action {
            None => self.list(&opened),
            Some(Action::Drain(drain)) => drain.run(&opened),
            Some(Action::Undrain { host }) => undrain(&opened, host),
        }
    }

    fn list(&self, opened: &Opened) -> Result<(), Failure> {
        let known = opened.ask_known(async |store| read(store).await)?;
        if self.json {
            return print_json(&known.iter().map(Known::object).collect::<Vec<_>>());
        }
        if known.is_empty() {
            return print("No hosts are registered.\n");
        }
        let now = Utc::now();
        print(&table(&COLUMNS, &known.iter().map(|host| host.cells(now)).collect::<Vec<_>>(), width()))
    }
}

impl Drain {
    fn run(&self, opened: &Opened) -> Result<(), Failure> {
        let known = opened.ask_known(async |store| read(store).await)?;
        let Some(host) = known.iter().find(|host| host.name == self.host) else {
            return Err(unknown(&self.host, &known));
        };
        let draining = Draining { host: self.host.clone(), by: asker(), reason: self.reason.clone() };
        let drained = opened.ask(async |store| store.drain(&draining).await)?;
        print(&in_words(&self.host, drained))?;
        let alone = only_here(opened, host, &known);
        if !alone.is_empty() {
            let jobs = alone.join(", ");
            print(&format!("No other live host can take over these jobs, so their triggers may be missed: {jobs}.\n"))?;
        }
        let running = self.running(opened)?;
        if running > 0 {
            print(&goes_on(running))?;
        }
        if self.wait { self.wait(opened, running) } else { Ok(()) }
    }

    fn wait(&self, opened: &Opened, mut running: u64) -> Result<(), Failure> {
        while running > 0 {
            opened.rest(LOOK_AGAIN);
            running = match self.running(opened) {
                // What runs goes on without this command.
                Err(failure) if failure.is_unavailable() => continue,
                answer => answer?,
            };
        }
        print(&format!("Host {} has no active runs.\n", self.host))
    }

    fn running(&self, opened: &Opened) -> Result<u64, Failure> {
        let under_way = opened.ask(async |store| store.under_way().await)?;
        Ok(under_way.get(self.host.as_str()).copied().unwrap_or_default())
    }
}

fn undrain(opened: &Opened, host: &HostName) -> Result<(), Failure> {
    match opened.ask_known(async |store| store.undrain(host).await)? {
        Some(drain) => {
            let (since, drained) = (when::people(drain.from), drain.in_words());
            print(&format!("Host {host} can claim runs again. At {since} it was {drained}.\n"))
        }
        None => {
            let known = opened.ask(async |store| read(store).await)?;
            if known.iter().any(|known| known.name == *host) {
                return print(&format!("Host {host} is not drained.\n"));
            }
            Err(unknown(host, &known))
        }
    }
}

/// All hosts that are known by a daemon, by a run or by a drain.
async fn read(store: &SharedStore) -> Result<Vec<Known>, StoreError> {
    let alive: BTreeSet<InstanceId> = store.hosts().await?.into_iter().map(|host| host.instance).collect();
    let daemons = store.known_hosts().await?;
    let mut under_way = store.under_way().await?;
    let mut drains: BTreeMap<HostName, HostDrain> =
        store.drains().await?.into_iter().map(|drain| (drain.host.clone(), drain)).collect();
    let mut newest: BTreeMap<HostName, HostRow> = BTreeMap::new();
    for daemon in daemons {
        if newest.get(&daemon.name).is_none_or(|known| known.seen_at < daemon.seen_at) {
            newest.insert(daemon.name.clone(), daemon);
        }
    }
    let names: BTreeSet<HostName> = newest.keys().chain(drains.keys()).cloned().collect();
    let versions = host_versions(store).await?;
    let known = |name: HostName| Known {
        tzdata: newest.get(&name).and_then(|host| versions.version_of(host.instance)),
        is_alive: newest.get(&name).is_some_and(|host| alive.contains(&host.instance)),
        newest: newest.remove(&name),
        running: under_way.remove(name.as_str()).unwrap_or_default(),
        drain: drains.remove(&name),
        name,
    };
    Ok(names.into_iter().map(known).collect())
}

impl Known {
    fn state(&self) -> &'static str {
        match (&self.newest, &self.drain) {
            (_, Some(_)) if self.is_alive => "drained",
            (_, Some(_)) => "drained, down",
            (Some(host), None) if self.is_alive && host.draining => "stopping",
            _ if self.is_alive => "alive",
            _ => "down",
        }
    }

    fn cells(&self, now: DateTime<Utc>) -> Vec<String> {
        let drained = self.drain.as_ref().map(|drain| {
            let by = drain.in_words();
            format!("{} {}", when::relative(drain.from.min(now), now), by.trim_start_matches("drained "))
        });
        vec![
            self.name.to_string(),
            self.state().to_owned(),
            self.newest.as_ref().map(|host| when::relative(host.seen_at.min(now), now)).unwrap_or_default(),
            self.running.to_string(),
            drained.unwrap_or_default(),
            self.newest.as_ref().map(|host| host.version.clone()).unwrap_or_default(),
        ]
    }

    fn object(&self) -> Value {
        let (newest, drain) = (self.newest.as_ref(), self.drain.as_ref());
        json!({
            "host": self.name.as_str(),
            "alive": self.is_alive,
            "stopping": newest.is_some_and(|host| self.is_alive && host.draining),
            "seen_at": newest.map(|host| when::json(host.seen_at)),
            "running": self.running,
            "version": newest.map(|host| host.version.as_str()),
            "tzdata": self.tzdata,
            "drained": drain.is_some(),
            "drained_since": drain.map(|drain| when::json(drain.from)),
            "drained_by": drain.map(|drain| drain.by.as_str()),
            "drained_reason": drain.and_then(|drain| drain.reason.as_deref()),
        })
    }
}

/// The jobs of this file that a host may run and no other live one that is not drained.
fn only_here(opened: &Opened, host: &Known, known: &[Known]) -> Vec<String> {
    let Some(row) = &host.newest else { return Vec::new() };
    let takes = |other: &&Known| other.is_alive && other.drain.is_none() && other.name != host.name;
    let others: Vec<&HostRow> = known.iter().filter(takes).filter_map(|other| other.newest.as_ref()).collect();
    let jobs = opened.loaded().jobs.iter().filter(|job| {
        let placement = &job.placement;
        let elsewhere = || others.iter().any(|other| placement.admits(&other.name, &other.labels));
        placement.admits(&row.name, &row.labels) && (placement.run_on == RunOn::Every || !elsewhere())
    });
    jobs.map(|job| job.name.to_string()).collect()
}

fn unknown(host: &HostName, known: &[Known]) -> Failure {
    let names: Vec<_> = known.iter().map(|known| known.name.as_str()).collect();
    let known = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
    Failure::usage(format!("no host {:?}; known hosts: {known}", host.as_str()))
}

fn in_words(host: &HostName, drained: Drained) -> String {
    let from = when::people(drained.from);
    match drained.before {
        true => format!("Host {host} has already been drained since {from}.\n"),
        false => format!("Host {host} is drained as of {from}. To undo this, run `cronlatch hosts undrain {host}`.\n"),
    }
}

fn goes_on(running: u64) -> String {
    match running {
        1 => "1 run is in progress on that host and will continue.\n".to_owned(),
        many => format!("{many} runs are in progress on that host and will continue.\n"),
    }
}
