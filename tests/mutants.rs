//! Mutation tests: removes one protocol rule at a time and checks that the chaos self-test detects it.
//!
//! `tests/run --long mutants::` builds the binary once per mutant. The short form only checks that each mutation still
//! matches the source.
//!
//! Two rules have no mutant here: a renewal must match the owner, and a deadline counts from when the request was sent.
//! Each has a second safeguard, so removing it has no visible effect: the shim kills the job at its last known
//! deadline, and a response that takes longer than the margin is discarded. The model in `tests/protocol` covers both
//! rules.
#![allow(clippy::print_stderr)]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::support::database::Database;
use crate::support::scratch::{CleanupSignal, Scratch};

struct Mutant {
    name: &'static str,
    file: &'static str,
    rule: &'static str,
    replacement: &'static str,
    /// The guarantee that must be reported as violated. Others may be violated too.
    guarantee: &'static str,
}

const MUTANTS: [Mutant; 8] = [
    Mutant {
        name: "locks expire two seconds early",
        file: "migrations/postgres/0013_lock_queues.sql",
        rule: "    is_final boolean := p_lock LIKE 'job:%';\nBEGIN\n",
        replacement: "    is_final boolean := p_lock LIKE 'job:%';\nBEGIN\n    UPDATE distributed_locks SET expires_at = expires_at - interval '2 seconds' WHERE resource = p_lock AND released_at IS NULL AND expires_at < cronlatch_now_v1() + interval '2 seconds';\n",
        guarantee: "a dead host's lock is not taken over before it expires",
    },
    Mutant {
        name: "finishing a run releases the lock regardless of its owner",
        file: "migrations/postgres/0004_operators.sql",
        rule: "    SELECT * INTO l FROM distributed_locks\n    WHERE resource = p_resource AND owner = p_owner AND token = p_token AND released_at IS NULL FOR UPDATE;\n    IF FOUND THEN\n        lock := CASE",
        replacement: "    SELECT * INTO l FROM distributed_locks\n    WHERE resource = p_resource AND released_at IS NULL FOR UPDATE;\n    IF FOUND THEN\n        lock := CASE",
        guarantee: "runs that share a lock never overlap",
    },
    Mutant {
        name: "claims do not deduplicate triggers",
        file: "migrations/postgres/0013_lock_queues.sql",
        rule: "    VALUES (p_run, p_job, p_scheduled_at, p_target, p_origin, p_attempt, p_trigger, 'claimed', t, p_host, p_instance,\n",
        replacement: "    VALUES (p_run, p_job, p_scheduled_at, p_target, p_run::text, p_attempt, p_trigger, 'claimed', t, p_host, p_instance,\n",
        guarantee: "no attempt is started twice",
    },
    Mutant {
        name: "the shim has no lease deadline",
        file: "src/run/supervisor/leased_tree.rs",
        rule: "OnLeaseLost::Kill => deadline.kill_at,",
        replacement: "OnLeaseLost::Kill => BootInstant::NEVER,",
        guarantee: "runs that share a lock never overlap",
    },
    Mutant {
        name: "a run ends when its main process exits",
        file: "src/shim/supervisor/run_loop/mod.rs",
        rule: "if reaped.no_children_left && self.exit.is_some() {",
        replacement: "if self.exit.is_some() {",
        guarantee: "runs that share a lock never overlap",
    },
    Mutant {
        name: "runs of dead hosts are not recovered",
        file: "src/daemon/maintenance/recovery.rs",
        rule: "if db.deadlines_are_reliable()",
        replacement: "if !db.deadlines_are_reliable()",
        guarantee: "no runs, locks or daemons remain active at the end",
    },
    Mutant {
        name: "missed triggers are not scanned for",
        file: "src/daemon/maintenance/catch_up/scan.rs",
        rule: "    while self.ctx.clock.is_untrusted() || !self.db.restore.may_claim() {",
        replacement: "    if !names.is_empty() {\n        return BTreeSet::new();\n    }\n    while self.ctx.clock.is_untrusted() || !self.db.restore.may_claim() {",
        guarantee: "every trigger has a run or is recorded as missed",
    },
    Mutant {
        name: "failed runs are recorded as succeeded",
        file: "src/run/supervisor/result.rs",
        rule: "(None, Exit::Code(_) | Exit::Signal(_)) => (RunState::Failed, None),",
        replacement: "(None, Exit::Code(_) | Exit::Signal(_)) => (RunState::Succeeded, None),",
        guarantee: "the run history matches what the jobs did",
    },
];

const SEEDS: [&str; 4] = ["1", "2", "3", "4"];

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

#[test]
fn each_mutation_matches_the_source_exactly_once() {
    for Mutant { name, file, rule, .. } in MUTANTS {
        let text = fs::read_to_string(root().join(file)).unwrap();
        assert_eq!(text.matches(rule).count(), 1, "{name}: {file}");
    }
}

#[test]
#[ignore = "needs --long"]
fn the_selftest_detects_each_mutant() {
    let only = std::env::var("CRONLATCH_TEST_MUTANT").unwrap_or_default();
    assert!(MUTANTS.iter().any(|mutant| mutant.name.contains(&only)), "no mutant's name contains {only:?}");
    let survivors: Vec<_> = MUTANTS.iter().filter(|mutant| mutant.name.contains(&only)).filter_map(survives).collect();
    assert!(survivors.is_empty(), "{}", survivors.join("\n\n"));
}

/// Returns the self-test's output if no seed detects the mutant. Each seed injects different faults at different times,
/// and a rule may matter for only one of them. SQLite fails differently from PostgreSQL, because all hosts stall at
/// once.
fn survives(mutant: &Mutant) -> Option<String> {
    let binary = build(mutant);
    let scratch = Scratch::new("mutant", CleanupSignal::Kill);
    let mut transcript = String::new();
    let databases = [Database::postgres(), Database::sqlite_in(scratch.path())];
    for (seed, database) in SEEDS.iter().flat_map(|seed| databases.iter().map(move |database| (seed, database))) {
        let config = scratch.path().join("cronlatch.toml");
        fs::write(&config, format!("[database]\nurl = {:?}\n", database.url())).unwrap();
        let mut command = Command::new(&binary);
        command.args(["selftest", "--chaos", "--for", "2m", "--seed", seed, "--config"]).arg(config);
        let output = command.env("TMPDIR", scratch.path()).stdin(Stdio::null()).output().unwrap();
        transcript += &String::from_utf8_lossy(&output.stdout);
        if transcript.contains(&format!("Violated: {}", mutant.guarantee)) {
            eprintln!("found with seed {seed}: {}", mutant.name);
            return None;
        }
        transcript += &String::from_utf8_lossy(&output.stderr);
    }
    Some(format!("not found: {}\n{transcript}", mutant.name))
}

/// Builds the binary with the mutation applied.
fn build(mutant: &Mutant) -> PathBuf {
    let target = root().join("target/mutants");
    let tree = target.join("tree");
    fs::create_dir_all(&tree).unwrap();
    let parts = ["Cargo.toml", "Cargo.lock", "src", "migrations", "benches", "config", "tests", "README.md"];
    let copied = Command::new("cp").arg("-ru").args(parts.map(|part| root().join(part))).arg(&tree).status().unwrap();
    assert!(copied.success());
    let file = tree.join(mutant.file);
    let text = fs::read_to_string(root().join(mutant.file)).unwrap();
    fs::write(&file, text.replace(mutant.rule, mutant.replacement)).unwrap();
    // Use rustup's proxy on PATH. Without it, a dependency's own `rust-toolchain` file would select the compiler.
    let mut cargo = Command::new("cargo");
    cargo.args(["build", "--locked", "--bin", "cronlatch", "--target-dir"]).arg(&target).current_dir(&tree);
    let built = cargo.status().unwrap();
    // Restore the file. Its new modification time makes the next build recompile it.
    fs::write(&file, text).unwrap();
    assert!(built.success(), "{}", mutant.name);
    target.join("debug/cronlatch")
}
