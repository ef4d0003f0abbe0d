//! The simulator: real daemons and a real database in virtual time, with scripted jobs and a scripted webhook.
//!
//! `generate`, `overlay`, `alerting` and `overload` turn a seed into a `scenario`. `cluster` plays it on `host`s, whose processes
//! follow a `script`, with an `operator` and its `procedures`, in a deterministic `runtime`, and records a `trace`.
//! `check` compares the trace with the rules. `search` runs many scenarios and shortens those that fail. `aged`
//! measures queries on a long history. See "The simulator" in `docs/internals/testing.md`.
//!
//! It is a module of the unit tests, because it needs the stand-ins in the `test_support` modules of `store`, `shim`
//! and `alert`.
#![allow(clippy::print_stdout, reason = "tests report what they covered")]

mod aged;
mod alerting;
mod check;
mod cluster;
mod forecast;
mod generate;
mod host;
mod lock_calls;
mod operator;
mod overlay;
mod overload;
mod procedures;
mod record;
mod runtime;
mod scenario;
mod script;
mod search;
mod trace;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Instant;
use std::{env, fs};

use scenario::Scenario;
use search::{Template, in_parallel};

/// Seeds and ranges `FIRST..END`, separated by commas.
const SEEDS_VARIABLE: &str = "CRONLATCH_SIMULATION_SEEDS";

/// Parts of the names of the saved scenarios to play, separated by commas. The default is all of them.
const SCENARIOS_VARIABLE: &str = "CRONLATCH_SIMULATION_SCENARIOS";

/// The URL of a PostgreSQL server, with `{database}` in place of a name. The default is SQLite.
const POSTGRES_VARIABLE: &str = "CRONLATCH_SIMULATION_POSTGRES";

/// These only show that the generators work. Every rule mutant has a saved scenario, and the release check tries new seeds.
const CI_SEEDS: &str = "0..4,1000000,2000000";

/// One range for each family of [`generate::scenario`].
const LONG_SEEDS: &str = "0..5000,1000000..1000600,2000000..2000300,3000000..3000020,4000000..4000010,5000000..5000100";

fn is_long() -> bool {
    env::var_os("CRONLATCH_TEST_LONG").is_some()
}

fn seeds_or(in_ci: &str, when_long: &str) -> Vec<u64> {
    let default = if is_long() { when_long } else { in_ci };
    let number =
        |text: &str| -> u64 { text.parse().unwrap_or_else(|_| panic!("{SEEDS_VARIABLE}: {text:?} is not a seed")) };
    let range = |text: &str| match text.split_once("..") {
        Some((first, end)) => number(first)..number(end),
        None => number(text)..number(text) + 1,
    };
    env::var(SEEDS_VARIABLE).as_deref().unwrap_or(default).split(',').flat_map(range).collect()
}

fn scenario_directory() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/simulation/scenarios")
}

fn selected_scenarios() -> Vec<PathBuf> {
    let all = Vec::from_iter(fs::read_dir(scenario_directory()).unwrap().map(|entry| entry.unwrap().path()));
    let mut selected = BTreeSet::new();
    for text in env::var(SCENARIOS_VARIABLE).unwrap_or_default().split(',') {
        let is_match = |file: &&PathBuf| file.file_name().unwrap().to_string_lossy().contains(text);
        let matching = Vec::from_iter(all.iter().filter(is_match).cloned());
        assert!(!matching.is_empty(), "{SCENARIOS_VARIABLE}: no saved scenario has {text:?} in its name");
        selected.extend(matching);
    }
    selected.into_iter().collect()
}

fn read_scenario(path: &Path) -> Scenario {
    serde_json::from_slice(&fs::read(path).unwrap()).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

fn describe(violations: &[check::Violation]) -> String {
    violations.iter().take(5).map(|violation| format!("  {}: {}\n", violation.rule, violation.text)).collect()
}

#[test]
fn random_scenarios_follow_the_rules() {
    let (template, seeds, began) = (Template::new(), seeds_or(CI_SEEDS, LONG_SEEDS), Instant::now());
    let reports = in_parallel(&seeds, |seed| {
        let report = search::Report { timeline: String::new(), ..template.play(&template.generate(*seed)) };
        let mut rules = BTreeSet::new();
        for violation in report.violations.iter().filter(|violation| rules.insert(&violation.rule)) {
            println!("seed {seed}: {}: {}", violation.rule, violation.text);
        }
        report
    });
    let executions: usize = reports.iter().map(|report| report.executions).sum();
    let hours = reports.iter().map(|report| report.active).sum::<i64>() as f64 / 3.6e6;
    println!(
        "{} seeds, {executions} job runs and {hours:.1} hours of daemon time in {:.0?}",
        seeds.len(),
        began.elapsed()
    );
    let mut failed: BTreeMap<&str, BTreeSet<u64>> = BTreeMap::new();
    for (seed, report) in seeds.iter().zip(&reports) {
        for violation in &report.violations {
            failed.entry(&violation.rule).or_default().insert(*seed);
        }
    }
    let Some((rule, seed)) = failed.iter().map(|(rule, seeds)| (*rule, *seeds.first().unwrap())).min_by_key(|it| it.1)
    else {
        return assert!(executions >= seeds.len(), "hardly any job ran");
    };
    println!("The seeds that violate each rule: {failed:?}");
    assert!(env::var_os("CRONLATCH_SIMULATION_NO_SHORTENING").is_none(), "seed {seed} failed");
    let scenario = template.shorten(template.generate(seed), rule);
    panic!(
        "seed {seed} failed:\n{}To replay it, save this shortened scenario and run\n\
         CRONLATCH_SIMULATION_REPLAY=FILE cargo test --lib simulation::replay -- --ignored --nocapture\n\n{}",
        describe(&template.play(&scenario).violations),
        scenario.to_text()
    );
}

/// Each file is a fault that the search found, or the case for a rule.
#[test]
fn saved_scenarios_follow_the_rules() {
    let (template, files) = (Template::new(), selected_scenarios());
    let reports = in_parallel(&files, |file| template.play(&read_scenario(file)));
    let failed = files.iter().zip(reports).filter(|(_, report)| !report.violations.is_empty());
    let failed: String =
        failed.map(|(file, it)| format!("{}: {}", file.display(), describe(&it.violations).trim_start())).collect();
    assert!(failed.is_empty(), "\n{failed}");
}

/// The checker sets no time limit for a catch-up run, so it would also accept one after the three have returned.
#[test]
fn a_survivor_catches_up_if_the_three_scanners_die() {
    let scenario = read_scenario(&scenario_directory().join("scanners_die_before_their_first_scan.json"));
    let timeline = Template::new().play(&scenario).timeline;
    let position = |event: &str| timeline.find(event).unwrap_or_else(|| panic!("no {event:?} in:\n{timeline}"));
    assert!(position("process j@03-01T10:05:00#1") < position("c Loaded(0) until the end"), "{timeline}");
}

#[test]
fn a_seed_gives_the_same_events_every_time() {
    let template = Template::new();
    in_parallel(&Vec::from_iter(if is_long() { 1..21 } else { 1..3 }), |seed| {
        let [first, second] = [(); 2].map(|()| template.play(&template.generate(*seed)).timeline);
        assert!(first.contains("status"), "{first}");
        assert_eq!(first.lines().zip(second.lines()).find(|(first, second)| first != second), None, "seed {seed}");
    });
}

/// A new key must be added to the generator or, if it cannot affect which runs start, to this list.
#[test]
fn the_generator_uses_every_key() {
    const WITHOUT_EFFECT: &str = "command shell user group directory umask env env_file pass_env stdin nice linger \
                                  store_output output_keep mask notify alert_on_output";
    let template = Template::new();
    let text: String = (0..300).map(|seed| template.generate(seed).to_text()).collect();
    let keys =
        crate::config::known_keys().filter(|(table, _)| ["jobs.NAME", "locks.NAME", "lock", "history"].contains(table));
    let (used, unused): (Vec<_>, Vec<_>) =
        keys.map(|(_, key)| key).partition(|key| text.contains(&format!("\"{key}\":")));
    let unused: BTreeSet<_> = unused.into_iter().collect();
    assert_eq!(unused, WITHOUT_EFFECT.split_whitespace().collect(), "the generator uses {used:?}");
}

/// Prints everything that happened in one scenario, given as a file or a seed.
#[test]
#[ignore = "a tool for debugging"]
fn replay() {
    let (template, which) = (Template::new(), env::var("CRONLATCH_SIMULATION_REPLAY").unwrap());
    let scenario = which.parse().map_or_else(|_| read_scenario(Path::new(&which)), |seed| template.generate(seed));
    let scenario = match env::var("CRONLATCH_SIMULATION_SHORTEN") {
        Ok(rule) => template.shorten(scenario, &rule),
        Err(_) => scenario,
    };
    let report = template.play(&scenario);
    println!("{}\n{}", scenario.to_text(), report.timeline);
    // `mutants::rules` reads these lines.
    report.violations.iter().for_each(|violation| println!("violation {}: {}", violation.rule, violation.text));
    assert!(report.violations.is_empty(), "the scenario violates the rules");
}

#[test]
#[ignore = "subprocess of another test"]
fn child() {
    search::play_here();
}
