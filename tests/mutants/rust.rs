//! Mutants of the Rust code.
//!
//! One build of a copy of the sources contains them all, each behind a switch. The switch is a string in the binary,
//! which a patch changes. An environment variable would not reach the shims.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::OnceLock;

use serde_json::Value;

use super::program::{Patch, Program};
use super::{root, rules};

#[derive(PartialEq, Eq)]
pub struct RustMutant {
    pub file: &'static str,
    pub rule: &'static str,
    /// Must behave like `rule` unless the condition `MUTATED` is true.
    pub replacement: &'static str,
}

pub const NO_LEASE_DEADLINE: RustMutant = RustMutant {
    file: "src/run/supervisor/leased_tree.rs",
    rule: "OnLeaseLost::Kill => deadline.kill_at,",
    replacement: "OnLeaseLost::Kill => if MUTATED { BootInstant::NEVER } else { deadline.kill_at },",
};

pub const RUN_ENDS_WITH_MAIN_PROCESS: RustMutant = RustMutant {
    file: "src/shim/supervisor/run_loop/mod.rs",
    rule: "if reaped.no_children_left && self.exit.is_some() {",
    replacement: "if (MUTATED || reaped.no_children_left) && self.exit.is_some() {",
};

pub const NO_RECOVERY: RustMutant = RustMutant {
    file: "src/daemon/maintenance/recovery.rs",
    rule: "if db.deadlines_are_reliable()",
    replacement: "if !MUTATED && db.deadlines_are_reliable()",
};

pub const NO_CATCH_UP_SCAN: RustMutant = RustMutant {
    file: "src/daemon/maintenance/catch_up/scan.rs",
    rule: "while self.ctx.clock.is_untrusted() || !self.db.restore.may_claim() {",
    replacement: "if MUTATED { return BTreeSet::new(); }
                  while self.ctx.clock.is_untrusted() || !self.db.restore.may_claim() {",
};

pub const FAILURES_SUCCEED: RustMutant = RustMutant {
    file: "src/run/supervisor/result.rs",
    rule: "Exit::Signal(_)) => (RunState::Failed, None),",
    replacement: "Exit::Signal(_)) => (if MUTATED { RunState::Succeeded } else { RunState::Failed }, None),",
};

static ALL: [RustMutant; 5] =
    [NO_LEASE_DEADLINE, RUN_ENDS_WITH_MAIN_PROCESS, NO_RECOVERY, NO_CATCH_UP_SCAN, FAILURES_SUCCEED];

impl RustMutant {
    pub fn build(&self) -> Program {
        static BINARY: OnceLock<PathBuf> = OnceLock::new();
        Program::patched(BINARY.get_or_init(build_program), &[self.patch()])
    }

    pub fn patch(&self) -> Patch {
        Patch { old: self.switch(0), new: self.switch(1) }
    }

    fn switch(&self, position: u8) -> String {
        let number = all().position(|mutant| mutant == self).expect("the mutant is listed");
        format!("cronlatch mutant {number} is switched to {position}")
    }

    fn apply(&self, source: &str) -> String {
        let condition = format!("std::hint::black_box({:?}).ends_with('1')", self.switch(0));
        source.replace(self.rule, &self.replacement.replace("MUTATED", &condition))
    }
}

fn all() -> impl Iterator<Item = &'static RustMutant> {
    ALL.iter().chain(rules::rust_mutants())
}

fn build_program() -> PathBuf {
    // `--examples` enables the features that the tests add to dependencies, as in the unmutated binary.
    build(&["build", "--profile=test", "--bin", "cronlatch", "--examples"])
}

/// Builds the unit tests, and with them the simulator.
pub fn build_unit_tests() -> &'static Path {
    static BINARY: OnceLock<PathBuf> = OnceLock::new();
    BINARY.get_or_init(|| build(&["test", "--lib", "--no-run"]))
}

/// Runs cargo on a copy of the sources with all mutants, and returns the executable.
fn build(arguments: &[&str]) -> PathBuf {
    let target = root().join("target/mutants");
    let tree = target.join("tree");
    if tree.exists() {
        fs::remove_dir_all(&tree).unwrap();
    }
    fs::create_dir_all(&tree).unwrap();
    let parts = ["Cargo.toml", "Cargo.lock", "src", "migrations", "benches", "config", "docs", "tests", "README.md"];
    let copied = Command::new("cp").arg("-r").args(parts.map(|part| root().join(part))).arg(&tree).status().unwrap();
    assert!(copied.success());
    for mutant in all() {
        fs::write(tree.join(mutant.file), mutant.apply(&read(&tree, mutant.file))).unwrap();
    }
    let mut cache = Command::new(root().join("tests/build-cache"));
    assert!(cache.arg("restore").env("CARGO_TARGET_DIR", &target).status().unwrap().success());
    // Use rustup's proxy on PATH. Without it, a dependency's own `rust-toolchain` file would select the compiler.
    let mut cargo = Command::new("cargo");
    cargo.args(arguments).args(["--locked", "--message-format=json-render-diagnostics", "--target-dir"]).arg(&target);
    let output = cargo.current_dir(&tree).stderr(Stdio::inherit()).output().unwrap();
    assert!(output.status.success(), "the Rust mutants do not compile");
    let messages = serde_json::Deserializer::from_slice(&output.stdout).into_iter::<Value>().map(Result::unwrap);
    messages.filter_map(|message| message["executable"].as_str().map(PathBuf::from)).last().unwrap()
}

fn read(tree: &Path, file: &str) -> String {
    fs::read_to_string(tree.join(file)).unwrap()
}

/// Returns the tokens of a file up to its unit tests, without comments.
fn production_code(source: &str) -> String {
    let code = source.split("#[cfg(test)]\nmod tests {").next().unwrap();
    let lines: Vec<_> = code.lines().filter(|line| !line.trim_start().starts_with("//")).collect();
    syn::parse_file(code).unwrap();
    lines.join("\n").parse::<proc_macro2::TokenStream>().unwrap().to_string()
}

/// Building is too slow for the short tests. Clippy rejects private code that is never called.
#[test]
fn each_mutant_edits_one_place_in_production_code() {
    let is_stale = |file, rule| read(root(), file).matches(rule).count() != 1;
    let stale = all().map(|mutant| (mutant.file, mutant.rule)).filter(|&(file, rule)| is_stale(file, rule));
    assert_eq!(Vec::from_iter(stale), [], "each rule must occur once in its file");
    for mutant in all() {
        let source = read(root(), mutant.file);
        assert!(production_code(&mutant.apply(&source)).contains(&mutant.switch(0)), "{}", mutant.rule);
    }
}
