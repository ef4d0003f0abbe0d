//! The integration tests. They form one binary, so the support code is compiled and linked once.
//!
//! Run them with `tests/run`; `docs/internals/testing.md` describes the suites.
#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

mod support;

mod cli;
mod compat;
mod config;
mod daemon;
mod demo;
mod docs;
mod doctor;
mod fleet;
mod http;
mod import;
mod inputs;
mod lane;
mod layers;
mod lock;
mod million;
mod moving;
mod mutants;
mod operator;
mod patroni;
mod pooler;
mod protocol;
mod real_work;
mod reports;
mod schedule;
mod selftest;
mod shim;
// The simulator itself is part of the unit tests.
#[path = "simulation/postgres.rs"]
mod simulation;
mod soak;
mod store;
mod support_selftest;
mod systemd;

/// Cargo does not discover suites (`autotests = false`), so an undeclared one would silently never run.
#[test]
fn every_suite_is_declared() {
    let declarations = include_str!("main.rs");
    let manifest = include_str!("../Cargo.toml");
    for entry in std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests")).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_stem().unwrap().to_str().unwrap();
        if path.join("main.rs").exists() {
            assert!(manifest.contains(&format!("tests/{name}/main.rs")), "add a [[test]] for {name} to Cargo.toml");
        } else if name != "main" && (path.extension() == Some("rs".as_ref()) || path.join("mod.rs").exists()) {
            assert!(declarations.contains(&format!("\nmod {name};")), "add `mod {name};` to tests/main.rs");
        }
    }
}
