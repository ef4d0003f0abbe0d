//! Each release's configuration keys, commands, flags, JSON fields, routes, events and metrics still exist.

use std::collections::BTreeSet;
use std::fs;
use std::hash::Hasher;
use std::path::{Path, PathBuf};

use cronlatch::trigger::{MissedReason, RangeKind, RequestOutcome, RunState, SkipReason, TriggerKind};
use regex::Regex;
use siphasher::sip::SipHasher13;

use super::build::Build;
use super::release::for_each_release;
use super::scenario::Scenario;
use crate::support::database::Database;
use crate::support::fleet::Fleet;

/// These could occur only in a program that used the library, or beside a daemon of release 0.1.0.
const REMOVED: [&str; 5] =
    ["database.limited", "notice.dropped", "tzdata.conflicted", "tzdata.postponed", "kind=\"outdated_tzdata\""];

#[track_caller]
fn assert_still_present(listing: &str, current: &BTreeSet<String>) {
    for_each_release(|release| {
        let released = release.read(listing);
        let is_removed = |line: &str| line.split(' ').any(|word| REMOVED.contains(&word));
        let missing = released.lines().filter(|line| !current.contains(*line) && !is_removed(line));
        let missing: Vec<_> = missing.map(str::to_owned).collect();
        release.assert_compatible(&format!("the interface recorded in {listing}"), &missing);
    });
}

#[test]
fn released_commands_and_flags_exist() {
    assert_still_present("commands.txt", &commands(&Build::current()));
}

#[test]
fn released_events_and_their_fields_exist() {
    assert_still_present("events.txt", &events(&Build::current()));
}

#[test]
fn released_migrations_are_unchanged() {
    assert_still_present("migrations.txt", &migrations(&Build::current()));
}

#[test]
fn released_configuration_keys_and_enumerated_values_exist() {
    assert_still_present("names.txt", &names());
}

#[test]
#[ignore = "needs PostgreSQL"]
fn released_json_fields_exit_codes_routes_and_metrics_exist() {
    let (build, fleet, database) = (Build::current(), Fleet::new(), Database::empty_postgres());
    assert_still_present("observed.txt", &Scenario::play(&build, &fleet, &database, database.url()).observed);
}

/// Configuration keys and enumerated values of the library that the tests are linked with.
pub fn names() -> BTreeSet<String> {
    let keys = cronlatch::config::known_keys();
    let mut lines: BTreeSet<_> = keys.map(|(table, key)| format!("key [{table}] {key}")).collect();
    lines.extend(RunState::ALL.iter().map(|value| format!("run state {value}")));
    lines.extend(TriggerKind::ALL.iter().map(|value| format!("trigger kind {value}")));
    lines.extend(SkipReason::ALL.iter().map(|value| format!("skip reason {value}")));
    lines.extend(MissedReason::ALL.iter().map(|value| format!("missed reason {value}")));
    lines.extend(RangeKind::ALL.iter().map(|value| format!("range kind {value}")));
    lines.extend(RequestOutcome::ALL.iter().map(|value| format!("request outcome {value}")));
    lines
}

/// Commands, aliases and flags, read from a completion script because its layout does not depend on the help text.
pub fn commands(build: &Build) -> BTreeSet<String> {
    let script = build.succeed(Path::new("/unused.toml"), "completions elvish").stdout;
    let mut command = String::new();
    let mut lines = BTreeSet::new();
    for line in script.lines().map(str::trim) {
        if let Some(path) = line.strip_prefix("&'").and_then(|rest| rest.strip_suffix("'= {")) {
            command = path.replace(';', " ");
        } else if let Some(candidate) = line.strip_prefix("cand ").filter(|_| !command.contains(" help")) {
            lines.insert(format!("{command} {}", candidate.split(' ').next().unwrap()));
        }
    }
    lines
}

/// Event names and fields, read from the `event!` calls because no scenario can cause every event.
pub fn events(build: &Build) -> BTreeSet<String> {
    let call = Regex::new(r#"(?s)event!\([^"]*"([a-z_]+\.[a-z_]+)",[^{]*\{(.*?)\},\s*""#).unwrap();
    let nested = Regex::new(r"\([^()]*\)").unwrap();
    let mut lines = BTreeSet::new();
    for file in files_below(&build.sources.join("src/events")) {
        for (_, [name, fields]) in call.captures_iter(&fs::read_to_string(file).unwrap()).map(|found| found.extract()) {
            let mut fields = fields.to_owned();
            while nested.is_match(&fields) {
                fields = nested.replace_all(&fields, "").into_owned();
            }
            let fields = fields.split(',').filter_map(|field| field.split_whitespace().next());
            lines.extend(fields.map(|field| format!("{name} {}", field.trim_start_matches(['%', '?']))));
            lines.insert(name.to_owned());
        }
    }
    lines
}

/// Each migration with a hash of its contents.
pub fn migrations(build: &Build) -> BTreeSet<String> {
    let describe = |file: &PathBuf| {
        let mut hasher = SipHasher13::new();
        hasher.write(&fs::read(file).unwrap());
        format!("{} {:016x}", file.strip_prefix(&build.sources).unwrap().display(), hasher.finish())
    };
    let is_sql = |file: &&PathBuf| file.extension().is_some_and(|extension| extension == "sql");
    files_below(&build.sources.join("migrations")).iter().filter(is_sql).map(describe).collect()
}

pub fn files_below(directory: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    paths.flat_map(|path| if path.is_dir() { files_below(&path) } else { vec![path] }).collect()
}
