//! Plays scenarios in child processes, and shortens those that fail.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::{env, fs, process, thread};

use parking_lot::Mutex;
use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

use super::check::{Violation, comparable};
use super::cluster::{open_options, play};
use super::runtime::{Time, now};
use super::scenario::{Scenario, parse_time};
use super::trace::State;
use super::{POSTGRES_VARIABLE, aged, generate, host};
use crate::store::test_support::{administer_postgres, control_postgres_clock};
use crate::store::{self, Location};

/// Holds the directory of a child process.
const DIRECTORY_VARIABLE: &str = "CRONLATCH_SIMULATION_DIRECTORY";

/// Lets a child keep the memory that it frees. SQLite's temporary tables otherwise make the heap shrink and grow again.
const MALLOC_SETTINGS: &str =
    "glibc.malloc.trim_threshold=268435456:glibc.malloc.mmap_threshold=33554432:glibc.malloc.tcache_count=4096";

/// A migration marks the start of the daemons' records with the real time. That must precede every scenario.
const BACKDATE_MIGRATION: &str = "UPDATE former_daemons SET removed_at = '2027-01-01T00:00:00.000Z'";

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Report {
    pub violations: Vec<Violation>,
    pub timeline: String,
    /// The virtual time during which a daemon ran.
    pub active: Time,
    pub executions: usize,
    /// The predictions that were compared, and the clashes among them.
    pub compared: [usize; 2],
}

/// A migrated database, of which each scenario gets a copy.
pub struct Template {
    directory: TempDir,
    /// The URL of a PostgreSQL server, and the template's name.
    postgres: Option<(String, String)>,
}

fn scratch() -> TempDir {
    let parent = env::var_os("CRONLATCH_TEST_DIR").unwrap_or_else(|| "/dev/shm".into());
    tempfile::tempdir_in(parent).or_else(|_| tempfile::tempdir()).unwrap()
}

pub fn block_on<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(future)
}

fn postgres_location(url: String) -> Location {
    Location::Postgres { url, password: None, pooler: false, direct_url: None }
}

impl Template {
    pub fn new() -> Self {
        let directory = scratch();
        let server = env::var(POSTGRES_VARIABLE).ok();
        let template = Self { directory, postgres: server.map(|url| (url, format!("template_{}", fastrand::u64(..)))) };
        let location = match &template.postgres {
            Some((server, name)) => {
                template.administer(format!("CREATE DATABASE {name}"));
                postgres_location(server.replace("{database}", name))
            }
            None => Location::Sqlite { path: template.directory.path().join("cronlatch.db") },
        };
        block_on(async {
            let store = store::open(&open_options(location.clone())).unwrap();
            store.migrate().await.unwrap();
            while !store.index_history().await.unwrap() {}
            drop(store);
            aged::execute(&location, BACKDATE_MIGRATION).await;
            // SQLite closes its files on another thread.
            while template.directory.path().join("cronlatch.db-wal").exists() {
                tokio::time::sleep(std::time::Duration::from_millis(5)).await;
            }
        });
        template
    }

    fn administer(&self, statement: String) {
        let (server, _) = self.postgres.as_ref().unwrap();
        block_on(administer_postgres(&server.replace("{database}", "postgres"), &statement));
    }

    pub fn generate(&self, seed: u64) -> Scenario {
        generate::scenario(seed, scratch().path())
    }

    /// Plays a scenario in a new process.
    pub fn play(&self, scenario: &Scenario) -> Report {
        match self.run_child::<Report>("simulation::child", &scenario.to_text()) {
            (Some(report), log) => Report { timeline: format!("{log}{}", report.timeline), ..report },
            (None, text) => {
                Report { violations: vec![Violation { rule: "crash".to_owned(), text }], ..Report::default() }
            }
        }
    }

    /// Runs a test that calls [`enter_child`] on a copy of the database. Returns its `report.json` and its log.
    pub fn run_child<T: DeserializeOwned>(&self, test: &str, input: &str) -> (Option<T>, String) {
        static COPIES: AtomicUsize = AtomicUsize::new(0);
        let (directory, mut child) = (scratch(), Command::new(env::current_exe().unwrap()));
        fs::write(directory.path().join("input.json"), input).unwrap();
        let copy = format!("simulation_{}_{}", process::id(), COPIES.fetch_add(1, Ordering::Relaxed));
        if let Some((server, template)) = &self.postgres {
            self.administer(format!("CREATE DATABASE {copy} TEMPLATE {template}"));
            child.env(POSTGRES_VARIABLE, server.replace("{database}", &copy));
        }
        for file in fs::read_dir(&self.directory).unwrap().map(Result::unwrap) {
            fs::copy(file.path(), directory.path().join(file.file_name())).unwrap();
        }
        child.args(["--ignored", "--exact", "--nocapture", test]).env("GLIBC_TUNABLES", MALLOC_SETTINGS);
        let output = child.env(DIRECTORY_VARIABLE, directory.path()).output().unwrap();
        if self.postgres.is_some() {
            self.administer(format!("DROP DATABASE {copy} WITH (FORCE)"));
        }
        let log = String::from_utf8_lossy(&output.stderr);
        match fs::read(directory.path().join("report.json")) {
            Ok(report) => (serde_json::from_slice(&report).unwrap(), log.into_owned()),
            Err(_) => (None, format!("{}: {log}", output.status)),
        }
    }

    /// Removes steps, jobs, hosts and keys one at a time, for as long as the same rule is violated.
    pub fn shorten(&self, mut scenario: Scenario, rule: &str) -> Scenario {
        let directory = scratch();
        let fails = |candidate: &Scenario| {
            let is_valid = |files| host::load(files, &BTreeMap::new(), directory.path()).is_ok();
            candidate.versions().iter().all(is_valid)
                && self.play(candidate).violations.iter().any(|violation| violation.rule == rule)
        };
        let mut index = 0;
        while let Some(candidate) = reductions(&scenario).into_iter().nth(index) {
            if fails(&candidate) {
                scenario = candidate;
            } else {
                index += 1;
            }
        }
        scenario
    }
}

fn reductions(scenario: &Scenario) -> Vec<Scenario> {
    let mut all = Vec::new();
    let mut add = |change: &dyn Fn(&mut Scenario)| {
        let mut copy = scenario.clone();
        change(&mut copy);
        all.push(copy);
    };
    (0..scenario.steps.len()).rev().for_each(|step| add(&|it| drop(it.steps.remove(step))));
    scenario.files.jobs.keys().rev().for_each(|job| add(&|it| drop(it.files.jobs.remove(job))));
    // A job that lost its host would no longer be healthy.
    if scenario.alerts.is_none() {
        scenario.hosts.keys().skip(1).rev().for_each(|host| add(&|it| drop(it.hosts.remove(host))));
    }
    scenario.files.history.keys().for_each(|key| add(&|it| drop(it.files.history.remove(key))));
    scenario.files.slots.keys().for_each(|lock| add(&|it| it.files.slots.retain(|name, _| name != lock)));
    for (name, job) in &scenario.files.jobs {
        job.0.keys().for_each(|key| add(&|it| drop(it.files.jobs.get_mut(name).unwrap().0.remove(key))));
    }
    all
}

/// Maps the items on every core. Each worker and its children stay on one core, where the daemons and the database
/// driver take turns faster.
pub fn in_parallel<T: Sync, R: Send>(items: &[T], work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let (next, results, allowed) = (AtomicUsize::new(0), Mutex::new(BTreeMap::new()), sched_getaffinity(None).unwrap());
    let worker = |core: usize| {
        let mut own = CpuSet::new();
        own.set(core);
        sched_setaffinity(None, &own).unwrap();
        loop {
            let index = next.fetch_add(1, Ordering::Relaxed);
            let Some(item) = items.get(index) else { return };
            let result = work(item);
            results.lock().insert(index, result);
        }
    };
    let cores = (0..CpuSet::MAX_CPU).filter(|core| allowed.is_set(*core));
    thread::scope(|scope| {
        let cores = cores.take(thread::available_parallelism().unwrap().get());
        cores.for_each(|core| drop(scope.spawn(move || worker(core))));
    });
    results.into_inner().into_values().collect()
}

/// Sets up a child process, and returns its directory, its database and its input.
pub fn enter_child() -> (PathBuf, Location, String) {
    let directory = PathBuf::from(env::var_os(DIRECTORY_VARIABLE).expect("only the simulator starts this test"));
    let input = fs::read_to_string(directory.join("input.json")).unwrap();
    if let Ok(filter) = env::var("CRONLATCH_SIMULATION_LOG") {
        tracing_subscriber::fmt().with_env_filter(filter).with_ansi(false).with_writer(std::io::stderr).init();
    }
    let location = match env::var(POSTGRES_VARIABLE) {
        Ok(url) => {
            control_postgres_clock(&url);
            postgres_location(url)
        }
        Err(_) => Location::Sqlite { path: directory.join("cronlatch.db") },
    };
    (directory, location, input)
}

/// The body of a child process that plays a scenario.
pub fn play_here() {
    let (directory, location, input) = enter_child();
    let scenario: Scenario = serde_json::from_str(&input).unwrap();
    let mut covered = parse_time(&scenario.start);
    let (trace, violations) = play(scenario, location, &directory);
    let mut active = 0;
    for period in trace.periods.iter().filter(|period| matches!(period.state, State::Loaded(_))) {
        let (from, to) = (period.from.max(covered), period.to.min(now()));
        let suspensions = trace.periods.iter().filter(|it| it.state == State::Suspended);
        active += (to - from).max(0) - suspensions.map(|it| (it.to.min(to) - it.from.max(from)).max(0)).sum::<Time>();
        covered = covered.max(to);
    }
    let compared = [comparable(&trace).count(), comparable(&trace).filter(|it| it.is_clash).count()];
    let report =
        Report { violations, timeline: trace.timeline(), active, executions: trace.executions.len(), compared };
    fs::write(directory.join("report.json"), serde_json::to_vec(&report).unwrap()).unwrap();
}
