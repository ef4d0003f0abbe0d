//! Compares the command and event references with the program.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use regex::Regex;

use super::page;

fn help(command: &[&str]) -> String {
    let output = Command::new(crate::support::daemon::binary()).args(command).arg("--help").output();
    String::from_utf8(output.expect("the binary runs").stdout).expect("the help is UTF-8")
}

/// Returns the commands that `--help` lists between the usage and the options, under any headings.
fn commands() -> BTreeSet<String> {
    let help = help(&[]);
    let after_usage = help.split_once("Usage:").expect("the help has a usage line").1;
    let list = after_usage.split_once("\nOptions:").expect("the help lists options").0;
    // Continuation lines are indented further, so they do not match.
    let mut names = captures(r"(?m)^  ([a-z][a-z-]*)", list);
    names.remove("help");
    assert!(names.contains("daemon"), "cannot find the commands in:\n{help}");
    names
}

/// Returns the first capture group of each match.
fn captures(pattern: &str, text: &str) -> BTreeSet<String> {
    Regex::new(pattern).expect("the pattern is valid").captures_iter(text).map(|found| found[1].to_owned()).collect()
}

#[test]
fn the_command_reference_lists_every_command() {
    let documented = captures(r"(?m)^\| `cronlatch ([a-z-]+)", &page("docs/commands.md"));
    assert_eq!(documented, commands());
}

#[test]
fn the_command_reference_lists_the_commands_that_accept_json() {
    let page = page("docs/commands.md");
    let rest = page.split_once("These commands accept `--json`:").expect("the page has the list").1;
    let documented = captures("`([a-z-]+)`", rest.split_once('.').expect("the sentence ends").0);

    let flag = Regex::new(r"(?m)^ +--json\b").expect("the pattern is valid");
    let actual: BTreeSet<_> = commands().into_iter().filter(|name| flag.is_match(&help(&[name]))).collect();
    assert_eq!(documented, actual);
}

#[test]
fn the_event_reference_lists_every_event_with_its_levels() {
    // Matches the start of `event!(warn, "lock.contended", ...)` and of `run_event!`.
    let emitted = Regex::new(r#"event!\(\s*([a-z]+)[^,(]*,\s*"([a-z_]+\.[a-z_]+)""#).expect("the pattern is valid");
    let mut actual = BTreeSet::new();
    for entry in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("src/events")).expect("src/events exists") {
        let source = fs::read_to_string(entry.expect("src/events is readable").path()).expect("a source file");
        actual.extend(emitted.captures_iter(&source).map(|found| format!("{} ({})", &found[2], &found[1])));
    }
    assert!(actual.contains("run.started (info)"), "cannot find the events in src/events");

    let row = Regex::new(r"(?m)^\| `([a-z_]+\.[a-z_]+)` \| ([a-z, ]+) \|").expect("the pattern is valid");
    let mut documented = BTreeSet::new();
    // The second page has the events that only programs using the library can log.
    for found in row.captures_iter(&(page("docs/events.md") + &page("docs/internals/design.md"))) {
        documented.extend(found[2].split(", ").map(|level| format!("{} ({level})", &found[1])));
    }
    let missing: Vec<_> = actual.difference(&documented).collect();
    let obsolete: Vec<_> = documented.difference(&actual).collect();
    assert!(missing.is_empty() && obsolete.is_empty(), "missing: {missing:?}; never emitted: {obsolete:?}");
}
