//! Ten times the history may cost at most twice as much, with and without statistics.
//!
//! A child process gives a database a `history`, and then counts the work of a simulated daemon, of the read-only
//! commands in `commands.txt`, and of pruning. The daemon lives long enough for each of its periodic tasks to run.

mod history;
mod rounds;

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use sqlx::sqlite::SqliteConnectOptions;
use sqlx::{AssertSqlSafe, ConnectOptions, Connection, Executor};

use self::history::{BUSY, History};
use super::POSTGRES_VARIABLE;
use super::cluster::{open_options, play_unobserved};
use super::scenario::{SECOND, Scenario, format_time, parse_time};
use super::search::{Template, block_on, enter_child, in_parallel};
use crate::store::test_support::{Database, Link, administer_postgres, meter};
use crate::store::{Location, Retention, Store};

/// The length of the shorter history. It has 17,500 runs, and enough of each kind to reach the limits of the queries.
const MINUTES_IN_CI: i64 = 200;
const MINUTES_WHEN_LONG: i64 = 1_500;

/// Lower costs count as this many, because an index that gains a level or a few more rows would double them.
const FEW_BUFFERS: i64 = 30;
const FEW_STEPS: i64 = 1_000;

/// The first two are reports over a period: `contention` also reads the day before its period, and `why` without a time
/// searches a year. The daemon is set to keep everything, so its pruning counts all runs; [`prune`] has a limit.
const EXEMPT: [&str; 3] = ["`contention", "`why never`", "daemon: prune the history"];

/// A search by the end of an ID probes an index once for each time prefix of the IDs, however many runs share it. Each
/// further prefix may therefore cost one probe.
const BY_ID_END: &str = "`runs show {end}`: list runs";
const MINUTES_PER_PREFIX: i64 = (1 << 24) / 60_000;
const BUFFERS_PER_PROBE: i64 = 4;
const STEPS_PER_PROBE: i64 = 50;

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Age {
    minutes: i64,
    has_statistics: bool,
}

type Costs = BTreeMap<String, i64>;

#[test]
fn ten_times_the_history_costs_at_most_twice_as_much() {
    let minutes = if super::is_long() { MINUTES_WHEN_LONG } else { MINUTES_IN_CI };
    let is_postgres = std::env::var_os(POSTGRES_VARIABLE).is_some();
    // Autovacuum gives PostgreSQL statistics. SQLite has them only if an operator runs `ANALYZE`.
    let conditions = if super::is_long() { vec![false, true] } else { vec![is_postgres] };
    let old_and_young = |has_statistics| [10, 1].map(|factor| Age { minutes: factor * minutes, has_statistics });
    let ages: Vec<Age> = conditions.iter().copied().flat_map(old_and_young).collect();
    let template = Template::new();
    let costs: Vec<Costs> = in_parallel(&ages, |age| {
        let (costs, log) = template.run_child("simulation::aged::child", &serde_json::to_string(age).unwrap());
        costs.unwrap_or_else(|| panic!("{age:?}: {log}"))
    });
    let (few, probe) = if is_postgres { (FEW_BUFFERS, BUFFERS_PER_PROBE) } else { (FEW_STEPS, STEPS_PER_PROBE) };
    let mut growing = String::new();
    for (has_statistics, [old, young]) in conditions.into_iter().zip(costs.as_chunks().0) {
        let statistics = if has_statistics { "with" } else { "without" };
        assert!(old.keys().filter(|what| what.starts_with("daemon")).count() > 30, "{old:#?}");
        for (what, cost) in old {
            let before = young.get(what).copied().unwrap_or(0);
            let line = format!("{what}, {statistics} statistics: {before} -> {cost}\n");
            print!("{line}");
            let further_probes = if what == BY_ID_END { 9 * minutes / MINUTES_PER_PREFIX } else { 0 };
            let limit = (2 * before.max(few)).max(before + further_probes * probe);
            if *cost > limit && !EXEMPT.iter().any(|prefix| what.starts_with(prefix)) {
                growing += &line;
            }
        }
    }
    assert!(growing.is_empty(), "these costs grow with the history:\n{growing}");
}

#[test]
#[ignore = "subprocess of another test"]
fn child() {
    let (directory, location, input) = enter_child();
    let age: Age = serde_json::from_str(&input).unwrap();
    let scenario: Scenario = serde_json::from_str(&read("scenario.json")).unwrap();
    let history = history_before(&scenario, &location, age.minutes);
    block_on(execute(&location, &history.script()));
    if history.is_postgres {
        block_on(execute(&location, "CREATE EXTENSION pg_stat_statements"));
    }
    if age.has_statistics {
        block_on(execute(&location, if history.is_postgres { "VACUUM ANALYZE" } else { "ANALYZE" }));
    }
    meter::start();

    play_unobserved(scenario.clone(), location.clone(), &directory);
    let mean = |(operation, cost): (_, meter::Cost)| (format!("daemon: {operation}"), cost.total / cost.statements);
    let mut costs: Costs = meter::take().into_iter().map(mean).collect();

    // The commands use this link too.
    let link = Arc::new(Link { is_instant: true, ..Link::default() });
    let store = Database::default().open(&open_options(location.clone()), link);
    run_commands(&scenario, &location, &history, &directory, &mut costs);
    block_on(prune(&store, &location, &history, &mut costs));
    fs::write(directory.join("report.json"), serde_json::to_vec(&costs).unwrap()).unwrap();
}

fn read(file: &str) -> String {
    fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/simulation/aged").join(file)).unwrap()
}

fn history_before(scenario: &Scenario, location: &Location, minutes: i64) -> History {
    let end = parse_time(&scenario.start) / (60 * SECOND) * 60 * SECOND;
    History { is_postgres: matches!(location, Location::Postgres { .. }), end, minutes }
}

pub(super) async fn execute(location: &Location, script: &str) {
    match location {
        Location::Postgres { url, .. } => administer_postgres(url, script).await,
        Location::Sqlite { path } => {
            let mut connection = SqliteConnectOptions::new().filename(path).connect().await.unwrap();
            connection.execute(AssertSqlSafe(format!("PRAGMA cache_size = -200000; {script}"))).await.unwrap();
            connection.close().await.unwrap();
        }
    }
}

fn run_commands(scenario: &Scenario, location: &Location, history: &History, directory: &Path, costs: &mut Costs) {
    let url = match location {
        Location::Postgres { url, .. } => url.clone(),
        Location::Sqlite { path } => format!("sqlite://{}", path.display()),
    };
    let config = directory.join("commands.toml");
    let files = scenario.versions().pop().unwrap();
    fs::write(&config, files.to_toml(&BTreeMap::new()).replace("sqlite:///unused", &url)).unwrap();
    let (id, time) = (history.run_id(5_940, BUSY), format_time(history.end - 5_940 * SECOND));
    for command in read("commands.txt").lines().filter(|line| !line.starts_with('#')) {
        let line = command.replace("{id}", &id).replace("{end}", &id[24..]).replace("{time}", &time);
        let arguments = ["cronlatch", "--config", config.to_str().unwrap()].into_iter().chain(line.split(' '));
        assert_eq!(crate::cli::run(arguments.map(Into::into)), ExitCode::SUCCESS, "{line}");
        for (operation, cost) in meter::take() {
            costs.insert(format!("`{command}`: {operation}"), cost.total);
        }
    }
}

/// Prunes the oldest tenth of the history and all but 50 runs of each job, then looks for more.
async fn prune(store: &Store, location: &Location, history: &History, costs: &mut Costs) {
    let keep = Duration::from_secs(history.minutes.unsigned_abs() * 60 * 9 / 10 + 1_200);
    let retention = Retention { keep, keep_runs: 50, horizon: Duration::from_secs(600), after: None };
    let (mut deleted, mut total) = (0, 0);
    loop {
        let step = store.prune(&retention).await;
        assert!(step.error.is_none(), "{step:?}");
        let cost = meter::take()["prune the history"].total;
        if step.pruned.runs == 0 && !step.is_unfinished {
            break;
        }
        (deleted, total) = (deleted + step.pruned.runs.cast_signed(), total + cost);
    }
    assert!(deleted > history.minutes * 45, "only {deleted} runs were deleted");
    costs.insert("pruning 100 runs".to_owned(), 100 * total / deleted);
    if history.is_postgres {
        execute(location, "VACUUM runs").await;
    }
    assert!(store.prune(&retention).await.error.is_none());
    costs.insert("pruning nothing".to_owned(), meter::take()["prune the history"].total);
}
