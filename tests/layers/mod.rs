//! Enforces the architecture: imports point to lower layers, some crates and operations are confined to one module,
//! and the files of `http` form no import cycle.
//!
//! The sources are parsed with `syn`. Macro arguments are searched for paths, but macros are not expanded and names
//! are resolved only approximately. The checks find mistakes, not deliberate evasion.

use std::fs;
use std::path::Path;
use std::sync::LazyLock;

mod cycles;
mod source;

use source::{Kind, Reference, Source};

/// Each top-level module with its level. A layer may use only layers with a lower level.
const LAYERS: [(&str, u32); 25] = [
    // A private module.
    ("certificates", 0),
    // A private module.
    ("text", 0),
    ("clock", 1),
    ("telemetry", 1),
    ("metrics", 1),
    // A private module.
    ("env_file", 2),
    ("fleet", 10),
    ("lock", 11),
    ("job", 12),
    // A private module.
    ("shell", 13),
    ("trigger", 13),
    ("contention", 14),
    ("events", 15),
    ("config", 20),
    ("store", 30),
    ("operator", 35),
    // A private module.
    ("crontab", 37),
    // A private module.
    ("alert", 37),
    ("lease", 40),
    ("shim", 40),
    ("selftest", 45),
    ("run", 50),
    ("daemon", 60),
    ("http", 65),
    // Above `http`, because the `daemon` command starts the HTTP server.
    ("cli", 70),
];

/// Crates that only one module may use.
const CONFINED_CRATES: [(&str, &str); 5] =
    [("sqlx", "store"), ("cron", "job/schedule"), ("clap", "cli"), ("axum", "http"), ("prometheus_client", "metrics")];

/// The only module that may start processes.
const PROCESS_MODULE: &str = "shim";

/// The only module that may contain unsafe code.
const UNSAFE_MODULE: &str = "shim/sys";

/// Final path segments that start a process, in any crate.
const SPAWN_NAMES: [&str; 6] = ["fork", "vfork", "posix_spawn", "execve", "execveat", "CommandExt"];

/// Parsing takes seconds, so the tests share the result.
static ALL_SOURCES: LazyLock<Vec<Source>> = LazyLock::new(|| parse_sources(""));

#[test]
fn imports_and_processes_follow_the_layer_rules() {
    assert_none(ALL_SOURCES.iter().flat_map(path_violations));
}

#[test]
fn unsafe_code_is_confined_to_one_module() {
    assert_none(ALL_SOURCES.iter().flat_map(unsafe_violations));
}

#[test]
fn http_has_no_import_cycle() {
    assert_none(cycles::find(&parse_sources("http")));
}

#[track_caller]
fn assert_none(violations: impl IntoIterator<Item = String>) {
    let violations: Vec<_> = violations.into_iter().collect();
    assert!(violations.is_empty(), "\n{}", violations.join("\n"));
}

/// Returns the path and text of each Rust file below `directory`. Paths are relative to `src`.
fn read_sources(directory: &Path) -> Vec<(String, String)> {
    let mut files = Vec::new();
    for entry in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("src").join(directory)).unwrap() {
        let path = entry.unwrap().path();
        let relative = directory.join(path.file_name().unwrap());
        if path.is_dir() {
            files.extend(read_sources(&relative));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            files.push((relative.display().to_string(), fs::read_to_string(path).unwrap()));
        }
    }
    files.sort();
    files
}

fn parse_sources(directory: &str) -> Vec<Source> {
    let files = read_sources(Path::new(directory));
    assert!(files.len() > 2, "found no sources under src/{directory}");
    files.iter().map(|(file, text)| Source::parse(file, text)).collect()
}

fn path_violations(source: &Source) -> Vec<String> {
    let file = &source.file;
    let mut violations = Vec::new();
    if let Some(layer) = source.layer()
        && level(layer).is_none()
    {
        violations.push(format!("src/{file}: `{layer}` is not a known layer: add it to LAYERS in tests/layers/mod.rs"));
    }
    let uses_clap_command = source.references.iter().any(|reference| reference.segments == ["clap", "Command"]);
    // A single name in code is a variable or something already imported, even if it matches a crate's name.
    for reference in source.references.iter().filter(|path| path.kind != Kind::Code || path.segments.len() > 1) {
        let spawn = (!source.is_in(PROCESS_MODULE) && starts_process(&reference.segments, uses_clap_command))
            .then(|| format!("only `{PROCESS_MODULE}` may start processes"));
        for problem in [check_layer(source, reference), check_crate(source, reference), spawn].into_iter().flatten() {
            violations.push(format!("src/{file}:{}: `{}`: {problem}", reference.line, reference.segments.join("::")));
        }
    }
    violations
}

fn unsafe_violations(source: &Source) -> Vec<String> {
    let lines = source.unsafe_lines.iter().filter(|_| !source.is_in(UNSAFE_MODULE));
    lines.map(|line| format!("src/{}:{line}: only `{UNSAFE_MODULE}` may contain unsafe code", source.file)).collect()
}

fn level(layer: &str) -> Option<u32> {
    LAYERS.iter().find(|(name, _)| *name == layer).map(|(_, level)| *level)
}

/// Reports a path into a layer that is not lower. `lib.rs` and `main.rs` may use every layer.
fn check_layer(source: &Source, reference: &Reference) -> Option<String> {
    let layer = source.layer()?;
    let used = reference.absolute()?.into_iter().next().filter(|used| used != layer)?;
    let Some(used_level) = level(&used) else {
        return Some(format!("`{used}` is not a layer, and layers must not use items of lib.rs"));
    };
    let is_lower = level(layer).is_some_and(|own| used_level < own);
    (!is_lower).then(|| format!("`{layer}` must not use `{used}`, which is not a lower layer"))
}

/// Reports a use of a confined crate outside its module.
fn check_crate(source: &Source, reference: &Reference) -> Option<String> {
    let first = reference.segments.first()?;
    let (name, module) = CONFINED_CRATES.iter().find(|(name, _)| name == first)?;
    (!source.is_in(module)).then(|| format!("only `{module}` may use `{name}`"))
}

fn starts_process(path: &[String], uses_clap_command: bool) -> bool {
    let has = |segments: &[&str]| path.windows(segments.len()).any(|window| window == segments);
    has(&["tokio", "process"])
        || has(&["process", "Command"])
        || has(&["std", "process", "*"])
        || (has(&["Command", "new"]) && !uses_clap_command)
        || path.last().is_some_and(|last| path.len() > 1 && SPAWN_NAMES.contains(&last.as_str()))
}

/// Returns the violations in a made-up file.
fn violations(file: &str, text: &str) -> Vec<String> {
    let source = Source::parse(file, text);
    [path_violations(&source), unsafe_violations(&source)].concat()
}

fn count(file: &str, text: &str) -> usize {
    violations(file, text).len()
}

#[test]
fn only_upward_imports_are_reported() {
    assert_eq!(count("store/mod.rs", "use crate::lock::Resource;"), 0);
    assert_eq!(count("lock/mod.rs", "use crate::store::Locks;"), 1);
    assert_eq!(count("lock/owner.rs", "fn f() { crate::daemon::stop() }"), 1);
    assert_eq!(count("lock/mod.rs", "use crate::lock::Owner;"), 0);
}

#[test]
fn layers_are_ordered_and_those_of_one_level_are_independent() {
    assert_eq!(count("lock/mod.rs", "use crate::fleet::HostName;"), 0);
    assert_eq!(count("fleet/mod.rs", "use crate::lock::Owner;"), 1);
    assert_eq!(count("trigger/mod.rs", "use crate::{job::JobName, lock::Owner};"), 0);
    assert_eq!(count("job/mod.rs", "use crate::trigger::RunId;"), 1);
    assert_eq!(count("events.rs", "use crate::trigger::RunId;"), 0);
    assert_eq!(count("trigger/mod.rs", "use crate::events;"), 1);
    assert_eq!(count("lease/mod.rs", "use crate::shim::Shim;"), 1);
    assert_eq!(count("telemetry/mod.rs", "use crate::clock::BootInstant;"), 1);
    assert_eq!(count("crontab/mod.rs", "use crate::{config::A, cli::B, http::C};"), 2);
    assert_eq!(count("http/mod.rs", "use crate::crontab::A;"), 0);
}

#[test]
fn each_branch_of_a_grouped_import_counts() {
    assert_eq!(count("config/mod.rs", "use crate::{clock::Boot, store::{self, runs::{Run, Claim}}, run};"), 4);
    assert_eq!(count("config/mod.rs", "pub use crate::{\n    lock::*,\n    job as work,\n};"), 0);
}

#[test]
fn super_is_resolved_across_files_and_inline_modules() {
    assert_eq!(count("lock/mod.rs", "use super::store::Locks;"), 1);
    assert_eq!(count("lock/token.rs", "use super::store::Locks;"), 0, "that is a module of lock");
    assert_eq!(count("lock/token.rs", "use super::super::store::Locks;"), 1);
    assert_eq!(count("lock/mod.rs", "mod tests { use super::*; use super::store::X; }"), 0);
    assert_eq!(count("lock/mod.rs", "mod tests { use super::super::store::X; } use super::store::X;"), 2);
    assert_eq!(count("job/schedule/mod.rs", "use super::super::super::store::X;"), 0, "no such module");
    assert_eq!(count("job/schedule/mod.rs", "use super::super::store::X;"), 1);
}

#[test]
fn unknown_layers_and_items_of_the_crate_root_are_reported() {
    assert_eq!(count("helpers/mod.rs", ""), 1);
    assert_eq!(count("helpers.rs", ""), 1);
    assert_eq!(count("lock/mod.rs", "use crate::Error;"), 1);
    assert_eq!(count("lib.rs", "pub mod lock; use crate::daemon::X;"), 0);
    assert_eq!(count("lock/mod.rs", "pub(crate) fn f() {} pub(in crate::lock) fn g() {}"), 0);
}

#[test]
fn confined_crates_are_reported_outside_their_module() {
    assert_eq!(count("store/postgres/locks.rs", "use sqlx::PgPool;"), 0);
    assert_eq!(count("lease/mod.rs", "use sqlx::PgPool;"), 1);
    assert_eq!(count("lease/mod.rs", "use sqlx;"), 1);
    assert_eq!(count("lease/mod.rs", "fn f(e: sqlx::Error) {}"), 1);
    assert_eq!(count("lease/mod.rs", "use {std::fmt, ::sqlx::PgPool};"), 1);
    assert_eq!(count("main.rs", "use clap::Parser;"), 1);
    assert_eq!(count("cli/mod.rs", "#[derive(clap::Parser)] struct A;"), 0);
    assert_eq!(count("job/schedule/mod.rs", "use cron::Schedule;"), 0);
    assert_eq!(count("job/definition.rs", "use cron::Schedule;"), 1);
    assert_eq!(count("daemon/mod.rs", "use axum::Router;"), 1);
    assert_eq!(count("daemon/mod.rs", "use super::job::cron::X;"), 0, "a module can share a crate's name");
    assert_eq!(count("daemon/mod.rs", "fn f(cron: u8) { g!(cron); h(cron) }"), 0, "so can a variable");
}

#[test]
fn processes_and_unsafe_code_are_reported_outside_their_modules() {
    assert_eq!(count("run/mod.rs", "use std::process::Command;"), 1);
    assert_eq!(count("run/mod.rs", "use std::process; fn f() { process::Command::new(1); }"), 1);
    assert_eq!(count("run/mod.rs", "fn f() { Command::new(1); }"), 1);
    assert_eq!(count("run/mod.rs", "use tokio::process;"), 1);
    assert_eq!(count("run/mod.rs", "fn f() { libc::fork(); unsafe { g() } }"), 2);
    assert_eq!(count("shim/child.rs", "use std::process::Command; fn f() { unsafe { libc::fork() } }"), 1);
    assert_eq!(count("shim/sys/fork.rs", "use std::process::Command; fn f() { unsafe { libc::fork() } }"), 0);
    assert_eq!(count("shim/system.rs", "unsafe impl Send for A {} #[unsafe(no_mangle)] unsafe fn f() {}"), 3);
    assert_eq!(count("main.rs", "fn main() -> std::process::ExitCode { std::process::exit(1) }"), 0);
    assert_eq!(count("cli/mod.rs", "use clap::Command; fn f() { Command::new(1); }"), 0);
    assert_eq!(count("lib.rs", "#![deny(unsafe_code)]"), 0);
}

#[test]
fn paths_in_macros_attributes_and_generic_arguments_are_checked() {
    assert_eq!(count("lock/mod.rs", "fn f() { html! { p { (crate::store::name()) } } }"), 1);
    assert_eq!(count("lock/mod.rs", "fn f() { g!(A { ..sqlx::b::<crate::run::C>() }, unsafe { h() }) }"), 3);
    assert_eq!(count("lock/mod.rs", "macro_rules! m { ($a:expr) => { $crate::store::f($a) } }"), 1);
    assert_eq!(count("lock/mod.rs", "macro_rules! m { () => { use $crate::{clock::A, store::B, run::C}; } }"), 2);
    assert_eq!(count("lock/mod.rs", "m! { mod inner { use super::store::A; } use super::store::B; }"), 1);
    assert_eq!(count("lock/mod.rs", "#[derive(Debug, clap::Parser)] struct A(Vec<crate::store::B>);"), 2);
}

#[test]
fn comments_and_literals_are_ignored() {
    let text = r###"
        //! [`crate::daemon`] and sqlx::Pool
        /* unsafe /* nested: use crate::store::X; */ still */
        const A: &str = "use crate::store::X; \" unsafe";
        const B: &str = r#"" unsafe sqlx::Error "#;
        const C: char = '"'; fn f<'a>(x: &'a str) { g('\'', b'"', "sqlx::A") }
    "###;
    assert_eq!(violations("lock/mod.rs", text), Vec::<String>::new());
}

#[test]
fn a_violation_names_file_line_and_path() {
    let found = violations("lock/mod.rs", "\n\nuse crate::store::Locks;");
    assert_eq!(
        found,
        ["src/lock/mod.rs:3: `crate::store::Locks`: `lock` must not use `store`, which is not a lower layer"]
    );
}
