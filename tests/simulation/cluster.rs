//! Plays a scenario on simulated hosts, lets the cluster settle, and checks what happened.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio_util::task::TaskTracker;

use super::check::{self, Violation};
use super::host::Host;
use super::operator::Operator;
use super::overload;
use super::runtime::{self, Time, now, sleep_until};
use super::scenario::{Action, Halt, SECOND, Scenario, Step, parse_time};
use super::trace::{NEVER, Period, State, Trace};
use crate::alert::test_support::RECEIVER;
use crate::store::test_support::{Database, Link, LinkFault, PRUNING};
use crate::store::{Location, OpenOptions, Store};

const INSPECTION_INTERVAL: Time = 17 * SECOND;

/// In a long scenario, the interval grows so that the steps are inspected about this many times.
const INSPECTIONS: Time = 40;

/// How long owed work and records may take after the last fault. A full catch-up scan comes at least every 13 minutes.
const SETTLE_LIMIT: Time = 25 * 60 * SECOND;

/// How long one run of a backlog may take with all its retries, and another that gets the lock in between.
const BACKLOG_STEP: Time = 10 * 60 * SECOND;

/// The same in an overload scenario. Before each of the run's four attempts, the two other jobs can take the lock and
/// keep it through their own retries, for about three minutes each.
const OVERLOAD_BACKLOG_STEP: Time = 30 * 60 * SECOND;

pub struct Cluster {
    pub scenario: Scenario,
    pub trace: Arc<Mutex<Trace>>,
    hosts: Vec<Arc<Host>>,
    location: Location,
    database: Database,
    /// The steps that are in progress.
    steps: TaskTracker,
    pub background: TaskTracker,
}

pub fn open_options(location: Location) -> OpenOptions {
    let (call_timeout, heartbeat_timeout) = (Duration::from_secs(5), Duration::from_secs(5));
    let application = "simulation".to_owned();
    // Notifications would arrive in real time, so the daemons poll as they do behind a pooler.
    let (create, max_connections, listens, cluster) = (true, 3, false, None);
    OpenOptions { location, create, max_connections, listens, call_timeout, heartbeat_timeout, cluster, application }
}

/// Plays the scenario on a migrated database. A process can do this only once.
pub fn play(scenario: Scenario, location: Location, directory: &Path) -> (Trace, Vec<Violation>) {
    let (seed, start) = (scenario.seed, parse_time(&scenario.start));
    let cluster = Cluster::new(scenario, location, directory);
    runtime::run(seed, start, cluster.clone().run());
    let trace = Trace { panics: PANICS.lock().clone(), ..std::mem::take(&mut *cluster.trace.lock()) };
    let violations = check::all(&cluster.scenario, &trace, now());
    (trace, violations)
}

/// Like [`play`], but only takes the steps. Nothing reads the history to check it.
pub fn play_unobserved(scenario: Scenario, location: Location, directory: &Path) {
    let (seed, start) = (scenario.seed, parse_time(&scenario.start));
    let cluster = Cluster::new(scenario, location, directory);
    runtime::run(seed, start, async move {
        cluster.take_steps(&cluster.start()).await;
        assert_eq!(*PANICS.lock(), [""; 0]);
    });
}

/// Not part of the trace, because a task can panic while it has that locked. A process plays only one scenario.
static PANICS: Mutex<Vec<String>> = Mutex::new(Vec::new());

fn observe_alerts_and_panics(trace: &Arc<Mutex<Trace>>) {
    let for_alerts = trace.clone();
    RECEIVER.get_or_init(|| {
        Box::new(move |path, body| {
            let mut trace = for_alerts.lock();
            if trace.periods.iter().any(|period| period.state == State::ReceiverDown && period.to == NEVER) {
                return 503;
            } else if path == "/alerts" {
                trace.alerts.push((now(), serde_json::from_str(body).unwrap()));
            }
            200
        })
    });
    let print = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        print(panic);
        PANICS.lock().push(panic.to_string());
    }));
}

impl Cluster {
    fn new(scenario: Scenario, location: Location, directory: &Path) -> Arc<Self> {
        let hosts = scenario.hosts.iter().map(|(name, keys)| Arc::new(Host::new(name, keys, directory))).collect();
        let versions = vec![(parse_time(&scenario.start), scenario.files.clone())];
        let trace = Arc::new(Mutex::new(Trace { versions, healed: NEVER, ..Trace::default() }));
        observe_alerts_and_panics(&trace);
        let (database, steps, background) = (Database::default(), TaskTracker::new(), TaskTracker::new());
        Arc::new(Self { scenario, trace, hosts, location, database, steps, background })
    }

    pub fn open(&self, link: Arc<Link>, heartbeat_timeout: Duration) -> Store {
        self.database.open(&OpenOptions { heartbeat_timeout, ..open_options(self.location.clone()) }, link)
    }

    pub fn begin(&self, of: &str, state: State) -> usize {
        self.begin_until(of, state, NEVER)
    }

    pub fn begin_until(&self, of: &str, state: State, to: Time) -> usize {
        let periods = &mut self.trace.lock().periods;
        periods.push(Period { of: of.to_owned(), state, from: now(), to });
        periods.len() - 1
    }

    pub fn end_all(&self, of: &str, matches: impl Fn(State) -> bool) {
        let periods = &mut self.trace.lock().periods;
        periods.iter_mut().filter(|it| it.of == of && it.to > now() && matches(it.state)).for_each(|it| it.to = now());
    }

    /// Records a period that begins now, waits for its end, and returns its index.
    pub async fn period(&self, of: &str, state: State, lasts: Time) -> usize {
        let index = self.begin(of, state);
        sleep_until(now() + lasts).await;
        self.trace.lock().periods[index].to = now();
        index
    }

    /// Forgetting a host also ends its drain.
    pub fn note_forgotten(&self, host: &str) {
        self.end_all(host, |state| matches!(state, State::Drained | State::DrainExpected));
        self.begin(host, State::Forgotten);
    }

    pub fn is_in(&self, of: &str, state: State) -> bool {
        self.trace.lock().periods.iter().any(|it| it.of == of && it.state == state && it.to > now())
    }

    /// Starts the hosts.
    fn start(self: &Arc<Self>) -> Arc<Operator> {
        let link = Arc::new(Link { is_instant: true, ..Link::default() });
        let operator = Arc::new(Operator::new(self.clone(), self.open(link, Duration::from_secs(5))));
        self.hosts.iter().for_each(|host| drop(self.background.spawn(host.clone().run(self.clone()))));
        operator
    }

    async fn take_steps(self: &Arc<Self>, operator: &Arc<Operator>) {
        let mut origin = now();
        for step in &self.scenario.steps {
            sleep_until(origin + step.at).await;
            match &step.action {
                Action::Skip { how, lasts } => origin += self.skip(*how, *lasts, operator).await,
                action => drop(self.steps.spawn(self.clone().act(action.clone(), operator.clone()))),
            }
        }
        self.steps.close();
        self.steps.wait().await;
    }

    async fn run(self: Arc<Self>) {
        let operator = self.start();
        self.background.spawn(observe(self.clone(), operator.clone()));
        if self.scenario.hosts.values().any(|daemon| daemon.contains_key("ephemeral")) {
            self.background.spawn(operator.clone().observe_ephemeral_hosts());
        }
        self.take_steps(&operator).await;
        sleep_until(now() + 15 * SECOND).await;
        self.trace.lock().healed = now();
        let is_overload = self.scenario.seed / 1_000_000 == overload::FAMILY;
        let step = if is_overload { OVERLOAD_BACKLOG_STEP } else { BACKLOG_STEP };
        let (mut limit, mut fewest_open) = (now() + SETTLE_LIMIT, usize::MAX);
        loop {
            sleep_until(now() + 35 * SECOND).await;
            operator.inspect().await;
            operator.read_history().await;
            let open = check::progress(&self.scenario, &self.trace.lock(), now());
            // A backlog gets more time for as long as it shrinks.
            if open.len() < fewest_open && open.iter().all(|violation| violation.rule == "stuck") {
                (limit, fewest_open) = (limit.max(now() + step), open.len());
            }
            if now() > limit || open.is_empty() {
                return;
            }
            operator.answer_cleanup_alerts().await;
        }
    }

    /// Returns the earliest time at which a daemon runs, which may be in the past.
    fn first_start(&self) -> Time {
        self.hosts.iter().map(|host| host.down_until()).min().unwrap()
    }

    /// The hosts that a step names. A shortened scenario may lack the host.
    fn named(&self, name: Option<&str>) -> Vec<Arc<Host>> {
        self.hosts.iter().filter(|host| name.is_none_or(|name| host.name == name)).cloned().collect()
    }

    async fn act(self: Arc<Self>, action: Action, operator: Arc<Operator>) {
        match &action {
            Action::Down { host, how, lasts } => self.take_down(host, *how, *lasts).await,
            Action::Leave { host, how } => {
                if self.hosts.iter().any(|other| other.name != *host && other.down_until() != NEVER) {
                    self.named(Some(host)).iter().for_each(|host| host.halt(&self, *how, NEVER));
                }
            }
            Action::Reboot { host, lasts, expect } => self.reboot(&operator, host, *lasts, *expect).await,
            Action::DatabaseUpgrade { lasts, window } => self.upgrade_database(&operator, *lasts, *window).await,
            Action::Hang { job, lasts } => {
                self.begin_until(job, State::Hanging, now() + lasts);
                sleep_until(now() + lasts).await;
            }
            Action::Wait { lasts } => sleep_until(now() + lasts).await,
            Action::Upgrade { host } => {
                // There is no `check-handover` here, so an invalid file is one that broke just after that check.
                for host in self.named(Some(host)) {
                    host.upgrade();
                    self.period(&host.name, State::Upgrading, 15 * SECOND).await;
                }
            }
            Action::Link { host, fault, lasts } => self.break_link(host.as_deref(), *fault, *lasts).await,
            Action::ReceiverDown { lasts } => _ = self.period("", State::ReceiverDown, *lasts).await,
            Action::Edit { skew, .. } | Action::Slots { skew, .. } => {
                let Some(version) = self.add_version(&action) else { return };
                for (index, host) in self.hosts.iter().enumerate() {
                    sleep_until(now() + if index == 0 { 0 } else { *skew }).await;
                    host.install(&self, version);
                }
            }
            Action::Forecast { lasts } => operator.forecast(&self.hosts[0].first_jobs(&self), *lasts).await,
            _ => operator.act(&action).await,
        }
    }

    pub async fn take_down(self: &Arc<Self>, host: &str, how: Halt, lasts: Time) {
        self.named(Some(host)).iter().for_each(|host| host.halt(self, how, now() + lasts));
        sleep_until(now() + lasts).await;
    }

    pub async fn break_link(&self, host: Option<&str>, fault: LinkFault, lasts: Time) {
        let hosts = self.named(host);
        let is_cut = matches!(fault, LinkFault::Refused | LinkFault::Silent);
        let state = if is_cut { State::Cut } else { State::Degraded };
        hosts.iter().for_each(|host| host.change_faults(|faults| faults.push(fault)));
        self.period(host.unwrap_or_default(), state, lasts).await;
        let remove = |faults: &mut Vec<_>| {
            faults.remove(faults.iter().position(|it| *it == fault).unwrap());
        };
        hosts.iter().for_each(|host| host.change_faults(remove));
    }

    fn add_version(&self, action: &Action) -> Option<usize> {
        let versions = &mut self.trace.lock().versions;
        versions.push((now(), versions.last()?.1.edited(action)?));
        Some(versions.len() - 1)
    }

    /// Returns how much time has passed.
    async fn skip(self: &Arc<Self>, how: Option<Halt>, lasts: Time, operator: &Operator) -> Time {
        let began = now();
        if let Some(how) = how {
            self.hosts.iter().for_each(|host| host.halt(self, how, began + lasts));
            sleep_until(began + lasts).await;
            return lasts;
        }
        // The guarantees exclude a job that is frozen while it runs.
        let is_busy = || {
            let trace = self.trace.lock();
            trace.executions.iter().chain(trace.stops.iter().map(|stop| &stop.process)).any(|it| it.end == NEVER)
        };
        while is_busy() && now() < began + 60 * SECOND {
            sleep_until(now() + 100).await;
        }
        if !is_busy() {
            operator.read_history().await;
            self.begin("", State::Suspended);
            runtime::jump(lasts).await;
            self.end_all("", |state| state == State::Suspended);
        }
        now() - began
    }
}

/// Runs `status` regularly, and copies the history before any of it is pruned.
async fn observe(cluster: Arc<Cluster>, operator: Arc<Operator>) {
    let end = |step: &Step| if let Action::Wait { lasts } = step.action { step.at + lasts } else { step.at };
    let interval =
        cluster.scenario.steps.iter().map(|step| end(step) / INSPECTIONS).fold(INSPECTION_INTERVAL, Time::max);
    loop {
        tokio::select! {
            () = PRUNING.notified() => operator.read_history().await,
            () = sleep_until(cluster.first_start().max(now()) + interval) => operator.inspect().await,
        }
    }
}
