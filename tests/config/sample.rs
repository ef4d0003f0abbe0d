//! Checks that the files in `config/` match the code.

use std::collections::BTreeSet;
use std::path::Path;

use cronlatch::config::{self, Loaded};
use cronlatch::job::Overlap;
use cronlatch::lock::LeaseTiming;

use crate::config::fixtures::{load_valid, names, secs};

const SAMPLE: &str = include_str!("../../config/cronlatch.toml");

/// A line of the sample file. `Default` and `Example` hold the key and the full `key = value` text.
enum Line<'a> {
    Table(&'a str),
    Set(&'a str),
    /// A default value, commented out with `#`.
    Default(&'a str, &'a str),
    /// A line that starts with `# example: `.
    Example(&'a str, &'a str),
    Text,
}

fn parse_line(line: &str) -> Line<'_> {
    if let Some(table) = line.strip_prefix('[').and_then(|line| line.strip_suffix(']')) {
        return Line::Table(table);
    }
    if let Some(key) = key_of(line) {
        return Line::Set(key);
    }
    if let Some(example) = line.strip_prefix("# example: ") {
        return Line::Example(key_of(example).expect("an example has the form `key = value`"), example);
    }
    match line.strip_prefix('#').and_then(|default| Some((key_of(default)?, default))) {
        Some((key, default)) => Line::Default(key, default),
        None => Line::Text,
    }
}

fn key_of(line: &str) -> Option<&str> {
    let (key, _) = line.split_once(" = ")?;
    key.chars().all(|c| c.is_ascii_lowercase() || c == '_').then_some(key)
}

/// Formats the settings and jobs so that one assertion compares all of them.
fn dump(loaded: &Loaded) -> String {
    let text = format!("{:#?}\n{:#?}", loaded.settings, loaded.jobs);
    // By the manual, a `wait_for` postpones the `late` alert only if the job sets it.
    Vec::from_iter(text.lines().filter(|line| !line.contains("planned_delay:"))).join("\n")
}

#[test]
fn the_sample_lists_exactly_the_known_keys() {
    let mut shown = BTreeSet::new();
    let mut table = "";
    for line in SAMPLE.lines() {
        match parse_line(line) {
            Line::Table(name) => {
                table = match name.split_once('.') {
                    Some(("jobs", _)) => "jobs.NAME",
                    Some(("locks", _)) => "locks.NAME",
                    Some(("notify", _)) => "notify.NAME",
                    _ => name,
                };
                shown.insert(("", table.trim_end_matches(".NAME")));
            }
            // [defaults] accepts the same keys as a job.
            Line::Set(key) | Line::Default(key, _) | Line::Example(key, _) if table == "defaults" => {
                shown.insert(("jobs.NAME", key));
            }
            Line::Example(key @ ("blackouts" | "expect_duration" | "limits" | "output_keep" | "stdin"), inner)
            | Line::Default(key @ "output_keep", inner) => {
                shown.insert((table, key));
                let mut inside = config::known_keys().map(|(path, _)| path);
                let inside =
                    inside.find(|path| path.strip_prefix("jobs.NAME.") == Some(key)).expect("the key is a table");
                let keys = inner.split(['{', ',']).skip(1).filter_map(|part| key_of(part.trim_start()));
                shown.extend(keys.map(|key| (inside, key)));
            }
            Line::Example("parameters", inner) => {
                shown.insert((table, "parameters"));
                // `day` and `mode` are parameter names chosen by the sample, not keys.
                let keys = inner.split(['{', ',']).skip(1).filter_map(|part| key_of(part.trim_start()));
                let keys = keys.filter(|key| !["day", "mode"].contains(key));
                shown.extend(keys.map(|key| ("jobs.NAME.parameters.NAME", key)));
            }
            Line::Set(key) | Line::Default(key, _) | Line::Example(key, _) => {
                shown.insert((table, key));
            }
            Line::Text => {}
        }
    }
    assert_eq!(shown, config::known_keys().collect::<BTreeSet<_>>());
}

#[test]
fn the_sample_defaults_match_the_code() {
    let spelt_out: Vec<&str> = SAMPLE
        .lines()
        .map(|line| match parse_line(line) {
            Line::Default(_, text) => text,
            _ => line,
        })
        .collect();
    assert_ne!(spelt_out.join("\n"), SAMPLE.trim_end());
    assert_eq!(dump(&load_valid(&spelt_out.join("\n"))), dump(&load_valid(SAMPLE)));
}

#[test]
fn the_sample_examples_are_valid() {
    let mut lines: Vec<&str> = Vec::new();
    for line in SAMPLE.lines() {
        if let Line::Example(key, text) = parse_line(line) {
            // An example replaces the value of a key that is already set in the same table, and `url_file` replaces `url`.
            let key = if key == "url_file" { "url" } else { key };
            let table = lines.iter().rposition(|line| matches!(parse_line(line), Line::Table(_))).unwrap_or_default();
            let same = |line: &&str| matches!(parse_line(line), Line::Set(set) if set == key);
            if let Some(at) = lines[table..].iter().position(same) {
                lines.remove(table + at);
            }
            lines.push(text);
        } else {
            lines.push(line);
        }
    }
    let loaded = load_valid(&lines.join("\n"));
    assert_ne!(dump(&loaded), dump(&load_valid(SAMPLE)));
}

#[test]
fn the_demo_shows_contention_within_seconds() {
    let loaded = load_valid(include_str!("../../config/demo.toml"));
    assert_eq!(names(&loaded), ["deploy", "report", "slow", "tick"]);
    assert_eq!(loaded.jobs[0].resource, loaded.jobs[1].resource);
    assert_ne!(loaded.jobs[1].overlap, Overlap::Skip);
    let settings = loaded.settings.unwrap();
    assert_eq!(settings.lock, LeaseTiming::new(secs(12), secs(2), secs(2)).unwrap());
    assert_eq!(settings.database.url.sqlite_path(), Some(Path::new("/tmp/cronlatch-demo.db")));
}
