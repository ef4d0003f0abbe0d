//! Floor 4½: several hosts on this machine and in tables of their own, on which faults rain, and a referee who judges from
//! outside what becomes of it.
//!
//! The hosts are daemons as they always run, with the real database between them. Their jobs write down what they do in a
//! [`ledger`] that no daemon knows. In the end that is held against the rows of the tables: [`Rule`] has the promises.
//! What is drawn is the same for the same seed; when exactly it comes about is the machine's affair.

mod cast;
mod fault;
mod host;
pub mod ledger;
mod monitor;
pub mod proxy;
mod referee;
mod storm;

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::lock::LeaseTiming;
use crate::store::{RunFilter, RunRow, Sandbox, SharedStore, StoreError};
pub use fault::Fault;
pub use referee::{Rule, Verdict, Violation};

use cast::{Part, cast, timing};
use host::Host;
use ledger::Ledger;
use monitor::Monitor;
use proxy::Proxy;
use referee::Evidence;
use storm::Storm;

/// How long a host may take to come up, and the last one to put everything in order.
const PATIENCE: Duration = Duration::from_secs(60);

/// The pause between two looks.
const LOOK: Duration = Duration::from_millis(200);

/// More than a job has in a week: what is pruned can't be judged.
const ALL_RUNS: u32 = 1_000_000;

/// What is to be done.
#[derive(Clone, Debug)]
pub struct Plan {
    /// An empty folder that all hosts may write.
    pub folder: PathBuf,
    /// How many hosts.
    pub hosts: usize,
    /// Whether anything is broken.
    pub chaos: bool,
    /// For how long.
    pub lasts: Duration,
    /// Which faults come in which order.
    pub seed: u64,
    /// A file with the password of the database, if it is in one.
    pub password_file: Option<PathBuf>,
}

/// What came of it.
#[derive(Debug)]
pub struct Outcome {
    /// What the referee says.
    pub verdict: Verdict,
    /// How often each fault befell somebody.
    pub faults: BTreeMap<Fault, usize>,
}

/// Why there is nothing to judge.
#[derive(Debug, thiserror::Error)]
pub enum Unfinished {
    /// The database is away, or refuses something.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// Something of this machine.
    #[error("{0}")]
    Io(#[from] io::Error),
    /// No daemon comes up.
    #[error("the test hosts did not start within a minute; the log of the first host ends with:\n{0}")]
    NotUp(String),
}

/// Everything that is there while it lasts.
struct Stage<'a> {
    sandbox: &'a Sandbox,
    store: &'a SharedStore,
    ledger: Ledger,
    cast: Vec<Part>,
    hosts: Vec<Host>,
    /// With what the names of all hosts end.
    ending: String,
    /// What the database's clock is ahead of this host's.
    ahead: TimeDelta,
}

/// The timing of all locks in it.
pub fn lease_timing() -> LeaseTiming {
    timing()
}

/// Plays it to the end, which comes early if it is `enough`. `store` is that of the sandbox; `tell` hears what befalls whom.
///
/// # Errors
/// [`Unfinished`]: it came to no judgement.
///
/// # Cancel safety
/// Dropped, the daemons are killed; their jobs end within a lease.
pub async fn play(
    plan: &Plan,
    sandbox: &Sandbox,
    store: &SharedStore,
    enough: &CancellationToken,
    tell: impl Fn(&str),
) -> Result<Outcome, Unfinished> {
    store.migrate().await?;
    let mut network = JoinSet::new();
    let mut stage = Stage::set(plan, sandbox, store, &mut network).await?;
    stage.wait_until_up().await?;
    let from = stage.now();
    let monitor = Monitor::default();
    network.spawn(monitor.clone().watch(store.clone(), stage.ahead));
    let mut storm = Storm::new(plan.seed, sandbox);
    let until = tokio::time::Instant::now() + plan.lasts;
    while tokio::time::Instant::now() < until && !enough.is_cancelled() {
        if plan.chaos {
            storm.rage(&mut stage, &tell).await;
        } else {
            tokio::time::sleep(LOOK).await;
        }
        stage.start_all()?;
    }
    let to = stage.now();
    tell("test period finished; stopping the hosts and recovering unfinished runs");
    stage.wait_until_up().await?;
    let observed = monitor.observations();
    let disturbances = [storm.disturbances, observed.outages].concat();
    let evidence = Evidence { disturbances, renewals: observed.renewals, to, ..Evidence::default() };
    let verdict = stage.end(from, evidence).await?;
    Ok(Outcome { verdict, faults: storm.faults })
}

impl<'a> Stage<'a> {
    async fn set(
        plan: &'a Plan,
        sandbox: &'a Sandbox,
        store: &'a SharedStore,
        network: &mut JoinSet<io::Result<()>>,
    ) -> Result<Self, Unfinished> {
        let ledger = Ledger::new(&plan.folder)?;
        let cast = cast(&ledger);
        let ending = format!("-{}", std::process::id());
        let mut hosts = Vec::new();
        for letter in ('a'..='z').take(plan.hosts) {
            let (proxy, port) = match sandbox.server() {
                Some(server) => {
                    let listener = TcpListener::bind(("127.0.0.1", 0)).await?;
                    let (proxy, port) = (Proxy::to(server), listener.local_addr()?.port());
                    let serving = proxy.clone();
                    network.spawn(async move { serving.serve(&listener).await });
                    (Some(proxy), Some(port))
                }
                None => (None, None),
            };
            let name = format!("{letter}{ending}");
            let config = schedule(plan, &cast, &name, &sandbox.url(port));
            hosts.push(Host::new(&plan.folder, &name, &config, proxy)?);
        }
        let ahead = sandbox.now().await? - Utc::now();
        let mut stage = Self { sandbox, store, ledger, cast, hosts, ending, ahead };
        stage.start_all()?;
        Ok(stage)
    }

    /// By the database's clock.
    fn now(&self) -> DateTime<Utc> {
        Utc::now() + self.ahead
    }

    fn start_all(&mut self) -> io::Result<()> {
        self.hosts.iter_mut().try_for_each(Host::start)
    }

    async fn wait_until_up(&mut self) -> Result<(), Unfinished> {
        let up = async {
            while self.store.hosts().await.map_or(0, |live| live.len()) < self.hosts.len() {
                tokio::time::sleep(LOOK).await;
            }
        };
        let is_up = tokio::time::timeout(PATIENCE, up).await.is_ok();
        is_up.then_some(()).ok_or_else(|| Unfinished::NotUp(self.hosts[0].last_words()))
    }

    /// Stops everybody; the first host alone then closes what the others have left.
    async fn end(&mut self, from: DateTime<Utc>, mut evidence: Evidence) -> Result<Verdict, Unfinished> {
        let mut stuck = Vec::new();
        for host in &mut self.hosts {
            if !host.stop().await {
                stuck.push(host.name.clone());
            }
        }
        self.hosts[0].start()?;
        let due = self.cast.iter().map(|part| (part.name, (part.period, part.instants(from, evidence.to))));
        evidence.due = due.collect();
        let settled = async {
            loop {
                match self.look(&mut evidence, from).await {
                    Ok(()) if evidence.judge().is_settled() => return Ok::<_, Unfinished>(()),
                    Err(Unfinished::Store(error)) if error.is_transient() => {}
                    looked => looked?,
                }
                tokio::time::sleep(LOOK).await;
            }
        };
        // What is not in order by then is for the referee to tell.
        if let Ok(failed) = tokio::time::timeout(PATIENCE, settled).await {
            failed?;
        }
        if !self.hosts[0].stop().await {
            stuck.push(self.hosts[0].name.clone());
        }
        self.look(&mut evidence, from).await?;
        let locks = self.store.locks().await?;
        let held = locks.into_iter().filter(|lock| !lock.holder.remaining.is_zero());
        evidence.held = held.map(|lock| lock.holder.resource.to_string()).collect();
        let mut verdict = evidence.judge();
        verdict.did_not_stop(&stuck);
        Ok(verdict)
    }

    /// Reads what is there by now.
    async fn look(&self, evidence: &mut Evidence, from: DateTime<Utc>) -> Result<(), Unfinished> {
        const PAGE: u32 = 1_000;
        let mut filter = RunFilter { job: None, state: None, since: None, before: None, id_end: None, limit: PAGE };
        evidence.runs.clear();
        loop {
            let page: Vec<RunRow> = self.store.history(&filter).await?;
            filter.before = page.last().map(|run| run.run);
            evidence.runs.extend(page);
            if filter.before.is_none() {
                break;
            }
        }
        evidence.missed = self.store.missed(&RunFilter { before: None, limit: u32::MAX, ..filter }).await?;
        evidence.uses = self.store.lock_uses(from - TimeDelta::minutes(1), None).await?;
        evidence.entries = self.ledger.read()?;
        Ok(())
    }
}

/// The schedule file of a host.
fn schedule(plan: &Plan, cast: &[Part], host: &str, url: &str) -> String {
    let timing = timing();
    let [ttl, heartbeat, kill_grace] =
        [timing.ttl().get(), timing.heartbeat(), timing.kill_grace()].map(|time| format!("{}ms", time.as_millis()));
    let password = plan.password_file.as_ref().map(|file| format!("password_file = {file:?}\n")).unwrap_or_default();
    let tables: String = cast.iter().map(Part::table).collect();
    format!(
        "[database]\nurl = {url:?}\n{password}\n[daemon]\nhost = {host:?}\ndrain = \"1s\"\n\n\
         [lock]\nttl = {ttl:?}\nheartbeat = {heartbeat:?}\nkill_grace = {kill_grace:?}\n\n\
         [history]\nkeep_runs = {ALL_RUNS}\n\n[defaults]\nuser = \"@daemon\"\ndirectory = {:?}\n{tables}",
        plan.folder
    )
}
