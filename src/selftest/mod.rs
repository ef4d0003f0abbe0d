//! The chaos test behind `cronlatch selftest`.
//!
//! It starts several real daemons on this machine against a sandbox database and injects [`Fault`]s. Their jobs record
//! what they do in a [`ledger`] that the daemons know nothing about. At the end, the ledger and the database are
//! checked against each [`Rule`].
//!
//! The seed determines the sequence of faults but not their exact timing, so a failure may not reproduce.

mod checker;
mod fault;
mod host;
mod injector;
pub mod ledger;
mod monitor;
pub mod proxy;
mod workload;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::store::{Holder, RunFilter, Sandbox, Store, StoreError};
pub use checker::Rule;
pub(crate) use checker::{Verdict, Violation};
pub(crate) use fault::Fault;
pub(crate) use workload::lease_timing;

use checker::Evidence;
use host::TestHost;
use injector::FaultInjector;
use ledger::Ledger;
use monitor::Monitor;
use proxy::Proxy;
use workload::{COUNTED_LOCK, TestJob, slots_of, test_jobs};

/// How long the hosts may take to start, and the last host to make progress in recovering unfinished runs.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(60);

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// More runs than a job has in a week, because pruned runs cannot be checked.
const KEEP_RUNS: u32 = 1_000_000;

/// The settings of a self-test.
#[derive(Clone, Debug)]
pub struct Plan {
    /// An empty directory that all hosts can write to.
    pub folder: PathBuf,
    /// The number of hosts.
    pub hosts: usize,
    /// Whether to inject faults.
    pub chaos: bool,
    /// The length of the test period.
    pub lasts: Duration,
    /// The seed that selects the faults and their order.
    pub seed: u64,
    /// The file that contains the database password, if any.
    pub password_file: Option<PathBuf>,
}

/// The result of a self-test.
#[derive(Debug)]
pub struct Outcome {
    /// The result of checking the rules.
    pub verdict: Verdict,
    /// How often each fault was injected.
    pub faults: BTreeMap<Fault, usize>,
}

/// An error that prevented a self-test from reaching a verdict.
#[derive(Debug, thiserror::Error)]
pub enum SelftestError {
    /// The database is unreachable or rejected a statement.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A local I/O error.
    #[error("{0}")]
    Io(#[from] io::Error),
    /// The daemons did not start. Contains the end of the first host's log.
    #[error("the test hosts did not start within a minute; the log of the first host ends with:\n{0}")]
    NotUp(String),
}

/// The test hosts and what they share.
struct TestCluster<'a> {
    sandbox: &'a Sandbox,
    store: &'a Store,
    ledger: Ledger,
    jobs: Vec<TestJob>,
    hosts: Vec<TestHost>,
    /// The suffix of all host names.
    host_suffix: String,
    /// How far the database's clock is ahead of this machine's.
    clock_offset: TimeDelta,
}

/// Runs a self-test. `store` must be the sandbox's store, and `progress` receives a message for each fault. Cancelling
/// `stop` ends the test period early; the rules are still checked.
///
/// # Cancel safety
/// Dropping the future kills the daemons. Their jobs end within one lease TTL.
pub async fn run(
    plan: &Plan,
    sandbox: &Sandbox,
    store: &Store,
    stop: &CancellationToken,
    progress: impl Fn(&str),
) -> Result<Outcome, SelftestError> {
    store.migrate().await?;
    let mut tasks = JoinSet::new();
    let mut cluster = TestCluster::start(plan, sandbox, store, &mut tasks).await?;
    cluster.wait_until_up(plan.hosts).await?;
    let from = cluster.now();
    let monitor = Monitor::default();
    tasks.spawn(monitor.clone().watch(store.clone(), cluster.clock_offset));
    let mut injector = FaultInjector::new(plan.seed, sandbox);
    let until = Instant::now() + plan.lasts;
    while Instant::now() < until && !stop.is_cancelled() {
        if plan.chaos {
            injector.inject_round(&mut cluster, &progress).await;
        } else {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        cluster.start_all()?;
    }
    let to = cluster.now();
    progress("test period finished; stopping the hosts and recovering unfinished runs");
    cluster.wait_until_up(plan.hosts).await?;
    let observed = monitor.observations();
    let disturbances = [injector.disturbances, observed.outages].concat();
    let evidence = Evidence { disturbances, renewals: observed.renewals, to, ..Evidence::default() };
    let verdict = cluster.finish(from, evidence).await?;
    Ok(Outcome { verdict, faults: injector.faults })
}

impl<'a> TestCluster<'a> {
    async fn start(
        plan: &'a Plan,
        sandbox: &'a Sandbox,
        store: &'a Store,
        tasks: &mut JoinSet<io::Result<()>>,
    ) -> Result<Self, SelftestError> {
        let ledger = Ledger::new(&plan.folder)?;
        let jobs = test_jobs(&ledger);
        let host_suffix = format!("-{}", std::process::id());
        // This also finds the primary, to which the proxies forward.
        let clock_offset = sandbox.now().await? - Utc::now();
        let mut hosts = Vec::new();
        for letter in ('a'..='z').take(plan.hosts) {
            let (proxy, port) = match sandbox.server() {
                Some(server) => {
                    let listener = TcpListener::bind(("127.0.0.1", 0)).await?;
                    let (proxy, port) = (Proxy::to(server), listener.local_addr()?.port());
                    let serving = proxy.clone();
                    tasks.spawn(async move { serving.serve(&listener).await });
                    (Some(proxy), Some(port))
                }
                None => (None, None),
            };
            let name = format!("{letter}{host_suffix}");
            let config = host_config(plan, &jobs, &name, &sandbox.url(port));
            hosts.push(TestHost::new(&plan.folder, &name, &config, proxy)?);
        }
        let mut cluster = Self { sandbox, store, ledger, jobs, hosts, host_suffix, clock_offset };
        cluster.start_all()?;
        Ok(cluster)
    }

    /// Returns the current time by the database's clock.
    fn now(&self) -> DateTime<Utc> {
        Utc::now() + self.clock_offset
    }

    fn start_all(&mut self) -> io::Result<()> {
        self.hosts.iter_mut().try_for_each(TestHost::start)
    }

    /// Waits until `count` hosts have been live. On a busy machine they may never be live at the same time.
    async fn wait_until_up(&self, count: usize) -> Result<(), SelftestError> {
        let up = async {
            let mut seen = BTreeSet::new();
            while seen.len() < count {
                tokio::time::sleep(POLL_INTERVAL).await;
                seen.extend(self.store.hosts().await.into_iter().flatten().map(|host| host.name));
            }
        };
        let is_up = tokio::time::timeout(SETTLE_TIMEOUT, up).await.is_ok();
        is_up.then_some(()).ok_or_else(|| SelftestError::NotUp(self.hosts[0].log_tail()))
    }

    /// Stops all hosts, restarts the first to recover the runs that they left unfinished, and checks the rules.
    async fn finish(&mut self, from: DateTime<Utc>, mut evidence: Evidence) -> Result<Verdict, SelftestError> {
        let mut stuck = Vec::new();
        for host in &mut self.hosts {
            if !host.stop().await {
                stuck.push(host.name.clone());
            }
        }
        // A lock that was not released could expire before the last check.
        let mut unreleased = self.collect_evidence(&mut evidence, from).await?;
        unreleased.retain(|holder| evidence.has_ended(holder.token));
        // On a busy machine, new triggers would keep the one host from ever catching up.
        self.hosts[0].end_schedules(evidence.to)?;
        self.hosts[0].start()?;
        self.wait_until_up(1).await?;
        let due = self.jobs.iter().map(|job| (job.name, (job.period, job.scheduled_times(from, evidence.to))));
        evidence.due = due.collect();
        // A timeout is not an error: whatever is still unfinished is reported as a violation.
        let (mut unsettled, mut progressed_at) = (usize::MAX, Instant::now());
        while unsettled > 0 && progressed_at.elapsed() < SETTLE_TIMEOUT {
            let began = Instant::now();
            self.collect_evidence(&mut evidence, from).await?;
            let left = evidence.check().unsettled();
            if left < unsettled {
                (unsettled, progressed_at) = (left, Instant::now());
            }
            // The check must leave the CPU to the host that it waits for.
            tokio::time::sleep(POLL_INTERVAL + began.elapsed()).await;
        }
        if !self.hosts[0].stop().await {
            stuck.push(self.hosts[0].name.clone());
        }
        unreleased.extend(self.collect_evidence(&mut evidence, from).await?);
        evidence.held = unreleased.iter().map(|holder| holder.resource.to_string()).collect();
        let mut verdict = evidence.check();
        verdict.add_stuck_hosts(&stuck);
        Ok(verdict)
    }

    /// Reads the current history and ledger into `evidence`, and returns who holds a lock after that.
    async fn collect_evidence(
        &self,
        evidence: &mut Evidence,
        from: DateTime<Utc>,
    ) -> Result<Vec<Holder>, SelftestError> {
        let began = Instant::now();
        loop {
            match self.read_evidence(evidence, from).await {
                Err(SelftestError::Store(error)) if error.is_transient() && began.elapsed() < SETTLE_TIMEOUT => {}
                result => return result,
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    async fn read_evidence(&self, evidence: &mut Evidence, from: DateTime<Utc>) -> Result<Vec<Holder>, SelftestError> {
        const PAGE: u32 = 1_000;
        let mut filter = RunFilter { job: None, state: None, since: None, before: None, id_end: None, limit: PAGE };
        evidence.runs.clear();
        loop {
            let page = self.store.history(&filter).await?;
            filter.before = page.last().map(|row| row.run);
            evidence.runs.extend(page);
            if filter.before.is_none() {
                break;
            }
        }
        evidence.missed = self.store.missed(&RunFilter { before: None, limit: u32::MAX, ..filter }).await?;
        evidence.uses = self.store.lock_uses(from - TimeDelta::minutes(1), None).await?;
        evidence.entries = self.ledger.read()?;
        let holders = self.store.locks().await?.into_iter().map(|lock| lock.holder);
        Ok(holders.filter(|holder| !holder.remaining.is_zero()).collect())
    }
}

/// Returns the configuration file of a host.
fn host_config(plan: &Plan, jobs: &[TestJob], host: &str, url: &str) -> String {
    let timing = lease_timing();
    let [ttl, heartbeat, kill_grace] =
        [timing.ttl().get(), timing.heartbeat(), timing.kill_grace()].map(|time| format!("{}ms", time.as_millis()));
    let password = plan.password_file.as_ref().map_or_default(|file| format!("password_file = {file:?}\n"));
    let slots = slots_of(COUNTED_LOCK);
    let job_tables: String = jobs.iter().map(TestJob::to_toml).collect();
    format!(
        "[database]\nurl = {url:?}\n{password}\n[daemon]\nhost = {host:?}\ndrain = \"1s\"\n\n\
         [lock]\nttl = {ttl:?}\nheartbeat = {heartbeat:?}\nkill_grace = {kill_grace:?}\n\n\
         [locks.{COUNTED_LOCK}]\nslots = {slots}\n\n\
         [history]\nkeep_runs = {KEEP_RUNS}\n\n[defaults]\nuser = \"@daemon\"\ndirectory = {:?}\n{job_tables}",
        plan.folder
    )
}
