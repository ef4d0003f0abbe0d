//! Mutants of the Rust code.
//!
//! One build of a copy of the sources contains them all, each behind a switch. The switch is a string in the binary,
//! which a patch changes. An environment variable would not reach the shims.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

use super::program::{Patch, Program};
use super::root;

#[derive(PartialEq, Eq)]
pub struct RustMutant {
    file: &'static str,
    rule: &'static str,
    /// Must behave like `rule` unless the condition `MUTATED` is true.
    replacement: &'static str,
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

const ALL: [RustMutant; 5] =
    [NO_LEASE_DEADLINE, RUN_ENDS_WITH_MAIN_PROCESS, NO_RECOVERY, NO_CATCH_UP_SCAN, FAILURES_SUCCEED];

impl RustMutant {
    pub fn build(&self) -> Program {
        static BINARY: OnceLock<PathBuf> = OnceLock::new();
        Program::patched(BINARY.get_or_init(build_all), &[Patch { old: self.switch(0), new: self.switch(1) }])
    }

    fn switch(&self, position: u8) -> String {
        let number = ALL.iter().position(|mutant| mutant == self).expect("the mutant is listed in ALL");
        format!("cronlatch mutant {number} is switched to {position}")
    }

    fn apply(&self, source: &str) -> String {
        let condition = format!("std::hint::black_box({:?}).ends_with('1')", self.switch(0));
        source.replace(self.rule, &self.replacement.replace("MUTATED", &condition))
    }
}

fn build_all() -> PathBuf {
    let target = root().join("target/mutants");
    let tree = target.join("tree");
    if tree.exists() {
        fs::remove_dir_all(&tree).unwrap();
    }
    fs::create_dir_all(&tree).unwrap();
    let parts = ["Cargo.toml", "Cargo.lock", "src", "migrations", "benches", "config", "tests", "README.md"];
    let copied = Command::new("cp").arg("-r").args(parts.map(|part| root().join(part))).arg(&tree).status().unwrap();
    assert!(copied.success());
    for mutant in ALL {
        fs::write(tree.join(mutant.file), mutant.apply(&read(&tree, mutant.file))).unwrap();
    }
    // Use rustup's proxy on PATH. Without it, a dependency's own `rust-toolchain` file would select the compiler.
    let mut cargo = Command::new("cargo");
    // `--examples` enables the features that the tests add to dependencies, as in the unmutated binary.
    cargo
        .args(["build", "--locked", "--bin", "cronlatch", "--examples", "--target-dir"])
        .arg(&target)
        .current_dir(&tree);
    assert!(cargo.status().unwrap().success(), "the Rust mutants do not compile");
    target.join("debug/cronlatch")
}

fn read(tree: &Path, file: &str) -> String {
    fs::read_to_string(tree.join(file)).unwrap()
}

/// Returns the tokens of a file up to its unit tests, without comments.
fn production_code(source: &str) -> String {
    let code = source.split("#[cfg(test)]\nmod tests").next().unwrap();
    let lines: Vec<_> = code.lines().filter(|line| !line.trim_start().starts_with("//")).collect();
    syn::parse_file(code).unwrap();
    lines.join("\n").parse::<proc_macro2::TokenStream>().unwrap().to_string()
}

/// Building is too slow for the short tests. Clippy rejects private code that is never called.
#[test]
fn each_mutant_edits_one_place_in_production_code() {
    for mutant in ALL {
        let source = read(root(), mutant.file);
        assert_eq!(source.matches(mutant.rule).count(), 1, "{}: {}", mutant.file, mutant.rule);
        assert!(production_code(&mutant.apply(&source)).contains(&mutant.switch(0)), "{}", mutant.rule);
    }
}
