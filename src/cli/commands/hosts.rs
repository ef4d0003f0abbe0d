//! `cronlatch hosts`: lists, drains, undrains and forgets hosts.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use chrono::{DateTime, Utc};
use clap::{Args, Subcommand};
use serde_json::json;

use crate::cli::args::ReasonOption;
use crate::cli::process::requester;
use crate::cli::table::{Column, Overflow, table, width};
use crate::cli::{Database, Failure, print, print_json, timestamp};
use crate::clock::counted;
use crate::fleet::{HostName, HostRow};
use crate::job::RunOn;
use crate::operator::cleanups::forget_host;
use crate::operator::host_listing::{HostState, hosts_json, read_hosts};
use crate::operator::pause::parse_duration;
use crate::operator::same_host::runs_requiring;
use crate::operator::{did_you_mean, parse_reason};
use crate::store::activity::Attribution;
use crate::store::{DrainRequest, Drained};

const POLL_INTERVAL: Duration = Duration::from_millis(500);

const MAX_EXPECTED: Duration = Duration::from_secs(365 * 86_400);

const COLUMNS: [Column<'static>; 6] = [
    ("HOST", Overflow::Keep),
    ("STATE", Overflow::Keep),
    ("SEEN", Overflow::Keep),
    ("RUNNING", Overflow::Keep),
    ("DRAINED", Overflow::Wrap),
    ("VERSION", Overflow::Keep),
];

#[derive(Args, Debug)]
#[command(args_conflicts_with_subcommands = true)]
#[command(after_help = "Examples:
  cronlatch hosts                                          # List the hosts
  cronlatch hosts drain web-1 --reason \"new disks\" --wait  # Prepare a host for maintenance
  cronlatch hosts undrain web-1                            # Return it to service
  cronlatch hosts forget web-2                             # Remove a host that will not return")]
pub(super) struct Hosts {
    #[command(subcommand)]
    action: Option<Action>,
    /// Print a JSON array instead of a table
    #[arg(long)]
    json: bool,
    /// With `--json`, include the hosts that are stopped or long dead, as the table does
    #[arg(long)]
    all: bool,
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
        #[command(flatten)]
        reason: ReasonOption,
    },
    /// Remove a dead or stopped host, and the warnings that it causes. Its runs stay in the history
    Forget {
        /// The host name, as shown by `hosts` or `status`
        #[arg(value_parser = |name: &str| HostName::new(name))]
        host: HostName,
        #[command(flatten)]
        reason: ReasonOption,
    },
}

#[derive(Args, Debug)]
struct Drain {
    /// The host name, as shown by `hosts`
    #[arg(value_parser = |name: &str| HostName::new(name))]
    host: HostName,
    /// Reason for the drain, shown in `hosts`, `status` and the web UI
    #[arg(long, value_name = "TEXT", value_parser = parse_reason)]
    reason: Option<String>,
    /// How long from now the host's absence causes no alerts. Default: the first hour of the drain
    #[arg(long, value_name = "DURATION", value_parser = parse_expected)]
    expect: Option<Duration>,
    /// Wait until the host has no active runs
    #[arg(long)]
    wait: bool,
}

impl Hosts {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        let db = Database::open(path)?;
        match &self.action {
            None => self.list(&db),
            Some(Action::Drain(drain)) => drain.run(&db),
            Some(Action::Undrain { host, reason }) => undrain(&db, host, &reason.attribution()),
            Some(Action::Forget { host, reason }) => forget(&db, host, &reason.attribution()),
        }
    }

    fn list(&self, db: &Database) -> Result<(), Failure> {
        let known = db.query_checked(read_hosts)?;
        if self.json {
            return print_json(&hosts_json(&known, self.all).iter().map(|host| json!(host)).collect::<Vec<_>>());
        }
        if known.is_empty() {
            return print("No hosts are registered.\n");
        }
        let now = Utc::now();
        print(&table(&COLUMNS, &known.iter().map(|host| host.cells(now)).collect::<Vec<_>>(), width()))
    }
}

impl Drain {
    fn run(&self, db: &Database) -> Result<(), Failure> {
        let known = db.query_checked(read_hosts)?;
        let Some(host) = known.iter().find(|host| host.name == self.host) else {
            return Err(unknown_host(&self.host, known.iter().map(|known| &known.name)));
        };
        let draining = DrainRequest { host: self.host.clone(), by: requester(), reason: self.reason.clone() };
        let drained = db.query(async |store| store.drain(&draining).await)?;
        if let Some(time) = self.expect {
            db.query(async |store| store.expect_drain(&self.host, time).await)?;
        }
        print(&drained_message(&self.host, drained))?;
        self.report_excuse(db)?;
        let stranded = jobs_without_fallback(db, host, &known);
        if !stranded.is_empty() {
            let jobs = stranded.join(", ");
            print(&format!("No other live host can take over these jobs, so their triggers may be missed: {jobs}.\n"))?;
        }
        let running = self.count_active_runs(db)?;
        if running > 0 {
            print(&active_runs_message(running))?;
        }
        if self.wait { self.wait(db, running) } else { Ok(()) }
    }

    fn report_excuse(&self, db: &Database) -> Result<(), Failure> {
        let excuses = db.query(async |store| store.host_excuses().await)?;
        let drains = excuses.iter().filter(|excuse| excuse.host.as_ref() == Some(&self.host));
        let Some(until) = drains.map(|drain| drain.period.end).max() else { return Ok(()) };
        print(&format!(
            "Alerts about its absence resume at {}. Use `--expect` to change that.\n",
            timestamp::display(until)
        ))
    }

    fn wait(&self, db: &Database, mut running: u64) -> Result<(), Failure> {
        while running > 0 {
            db.sleep(POLL_INTERVAL);
            running = match self.count_active_runs(db) {
                // The runs continue during a database outage, so keep waiting.
                Err(failure) if failure.is_unavailable() => continue,
                result => result?,
            };
        }
        print(&format!("Host {} has no active runs.\n", self.host))
    }

    fn count_active_runs(&self, db: &Database) -> Result<u64, Failure> {
        let active = db.query(async |store| store.active_runs().await)?;
        Ok(active.get(self.host.as_str()).copied().unwrap_or_default())
    }
}

fn parse_expected(text: &str) -> Result<Duration, String> {
    let time = parse_duration(text)?;
    (time <= MAX_EXPECTED).then_some(time).ok_or_else(|| "expected at most 365d; forget the host instead".to_owned())
}

fn undrain(db: &Database, host: &HostName, by: &Attribution) -> Result<(), Failure> {
    match db.query_checked(async |store| store.undrain(host, by).await)? {
        Some(drain) => {
            let (since, drained) = (timestamp::display(drain.from), drain.describe());
            print(&format!("Host {host} can claim runs again. At {since} it was {drained}.\n"))
        }
        None => {
            let known = db.query(read_hosts)?;
            if known.iter().any(|known| known.name == *host) {
                return print(&format!("Host {host} is not drained.\n"));
            }
            Err(unknown_host(host, known.iter().map(|known| &known.name)))
        }
    }
}

fn forget(db: &Database, host: &HostName, by: &Attribution) -> Result<(), Failure> {
    let known = db.query_checked(read_hosts)?;
    // A host that was stopped has no daemon, but its jobs are still recorded.
    let (recorded, _) = db.query(async |store| store.host_jobs().await)?;
    let state = known.iter().find(|known| known.name == *host);
    // The alert about a dead host outlasts its records.
    let incidents = db.query(async |store| store.open_incidents().await)?;
    let is_down = incidents.iter().any(|incident| incident.name.strip_prefix("host/") == Some(host.as_str()));
    if state.is_none() && !is_down && recorded.iter().all(|recorded| recorded.host != *host) {
        let stopped = recorded.iter().filter(|recorded| !recorded.is_forgotten).map(|recorded| &recorded.host);
        return Err(unknown_host(host, known.iter().map(|known| &known.name).chain(stopped)));
    }
    let is_forgotten = db.query(async |store| forget_host(store, host, by).await)?;
    if !is_forgotten {
        return Err(Failure::nothing_to_do(format!(
            "cannot forget host {host} because it is alive; stop its daemon first, \
             or wait three heartbeats if it has just crashed"
        )));
    }
    let drain = if state.is_some_and(|state| state.drain.is_some()) { " and no longer drained" } else { "" };
    print(&format!(
        "Host {host} is forgotten{drain}. Its runs stay in the history, and it rejoins if its daemon returns.\n"
    ))?;
    for (job, count) in db.query(async |store| runs_requiring(store, host).await)? {
        print(&format!(
            "Job {job} still has {} that only {host} may take; see `cronlatch runs {job} --state waiting`. To move a \
             run, cancel it and use `cronlatch rerun RUN --host HOST`.\n",
            counted(count, "waiting run")
        ))?;
    }
    Ok(())
}

impl HostState {
    fn state(&self) -> &'static str {
        match (&self.newest, &self.drain) {
            (_, Some(_)) if self.is_alive => "drained",
            (_, Some(_)) if self.is_stopped() => "drained, stopped",
            (_, Some(_)) => "drained, down",
            (Some(host), None) if self.is_alive && host.draining => "stopping",
            _ if self.is_alive => "alive",
            _ if self.is_stopped() => "stopped",
            _ => "down",
        }
    }

    fn cells(&self, now: DateTime<Utc>) -> Vec<String> {
        let drained = self.drain.as_ref().map(|drain| {
            let reason = drain.reason.as_ref().map_or_default(|reason| format!(" because {reason:?}"));
            format!("{} by {}{reason}", timestamp::relative(drain.from.min(now), now), drain.by)
        });
        vec![
            self.name.to_string(),
            match &self.newest {
                Some(daemon) if daemon.is_lock_service() => format!("{}, lock service", self.state()),
                _ => self.state().to_owned(),
            },
            self.seen_at().map_or_default(|at| timestamp::relative(at.min(now), now)),
            self.running.to_string(),
            drained.unwrap_or_default(),
            self.newest.as_ref().map_or_default(|host| host.version.clone()),
        ]
    }
}

/// Returns the configured jobs whose triggers no other live, undrained host can take over from `host`.
fn jobs_without_fallback(db: &Database, host: &HostState, known: &[HostState]) -> Vec<String> {
    let Some(row) = &host.newest else { return Vec::new() };
    let is_available = |other: &&HostState| other.is_alive && other.drain.is_none() && other.name != host.name;
    let others: Vec<&HostRow> = known.iter().filter(is_available).filter_map(|other| other.newest.as_ref()).collect();
    let jobs = db.config().jobs.iter().filter(|job| {
        let placement = &job.placement;
        let may_run = |host: &HostRow| !host.is_lock_service() && placement.admits(&host.name, &host.labels);
        let elsewhere = || others.iter().any(|other| may_run(other));
        may_run(row) && (placement.run_on == RunOn::Every || !elsewhere())
    });
    jobs.map(|job| job.name.to_string()).collect()
}

fn unknown_host<'a>(host: &HostName, known: impl Iterator<Item = &'a HostName>) -> Failure {
    let names: Vec<_> = known.map(HostName::as_str).collect::<BTreeSet<_>>().into_iter().collect();
    let known = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
    let suggestion = did_you_mean(host.as_str(), names);
    Failure::usage(format!("no host {:?}; known hosts: {known}{suggestion}", host.as_str()))
}

fn drained_message(host: &HostName, drained: Drained) -> String {
    let from = timestamp::display(drained.from);
    match drained.before {
        true => format!("Host {host} has already been drained since {from}.\n"),
        false => format!("Host {host} is drained as of {from}. To undo this, run `cronlatch hosts undrain {host}`.\n"),
    }
}

fn active_runs_message(running: u64) -> String {
    match running {
        1 => "1 run is in progress on that host and will continue.\n".to_owned(),
        many => format!("{many} runs are in progress on that host and will continue.\n"),
    }
}
