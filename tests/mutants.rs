//! Rules of the product, broken on purpose, one at a time: the self-test under faults finds each.
//!
//! With `tests/run --long mutants::`, which builds the program once for each of them. The short form sees to it that
//! they still are what the sources say.
//!
//! Two rules are not here, for what they guard has a second guard, and nothing can be seen from outside where one of the two is
//! missing: a renewal asks for the owner, and a deadline counts from before the request, but the shim ends a tree by
//! the deadline that it knows, and no answer is taken that comes later than the slack. The model in `tests/protocol` has both.
#![allow(clippy::print_stderr)]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::support::scratch::{Farewell, Scratch};
use crate::support::tables::Database;

struct Mutant {
    name: &'static str,
    file: &'static str,
    rule: &'static str,
    instead: &'static str,
    /// The promise that is found to be broken; there may be others.
    promise: &'static str,
}

const MUTANTS: [Mutant; 8] = [
    Mutant {
        name: "the clock that decides whether a lock has run out is two seconds ahead",
        file: "migrations/postgres/0001_initial.sql",
        rule: "    ttl interval := p_ttl_ms * interval '1 millisecond';\nBEGIN\n    a.resource := p_resource;\n    LOOP\n        SELECT * INTO l FROM distributed_locks WHERE resource = p_resource;\n",
        instead: "    ttl interval := p_ttl_ms * interval '1 millisecond';\nBEGIN\n    a.resource := p_resource;\n    UPDATE distributed_locks SET expires_at = expires_at - interval '2 seconds' WHERE resource = p_resource AND released_at IS NULL AND expires_at < cronlatch_now_v1() + interval '2 seconds';\n    LOOP\n        SELECT * INTO l FROM distributed_locks WHERE resource = p_resource;\n",
        promise: "a dead host's lock is not taken over before it expires",
    },
    Mutant {
        name: "the end of a run frees its lock, whoever has that by now",
        file: "migrations/postgres/0004_operators.sql",
        rule: "    SELECT * INTO l FROM distributed_locks\n    WHERE resource = p_resource AND owner = p_owner AND token = p_token AND released_at IS NULL FOR UPDATE;\n    IF FOUND THEN\n        lock := CASE",
        instead: "    SELECT * INTO l FROM distributed_locks\n    WHERE resource = p_resource AND released_at IS NULL FOR UPDATE;\n    IF FOUND THEN\n        lock := CASE",
        promise: "runs that share a lock never overlap",
    },
    Mutant {
        name: "a claim takes the lock, but not the trigger",
        file: "migrations/postgres/0008_lock_order.sql",
        rule: "    VALUES (p_run, p_job, p_scheduled_at, p_target, p_origin, p_attempt, p_trigger, 'claimed', t, p_host, p_instance,\n",
        instead: "    VALUES (p_run, p_job, p_scheduled_at, p_target, p_run::text, p_attempt, p_trigger, 'claimed', t, p_host, p_instance,\n",
        promise: "no attempt is started twice",
    },
    Mutant {
        name: "a shim does not know when the lease ends",
        file: "src/run/supervisor/leased_tree.rs",
        rule: "OnLeaseLost::Kill => deadline.kill_at,",
        instead: "OnLeaseLost::Kill => BootInstant::NEVER,",
        promise: "runs that share a lock never overlap",
    },
    Mutant {
        name: "a run is over when its own process is",
        file: "src/shim/supervisor/run_loop/mod.rs",
        rule: "if reaped.no_children_left && self.exit.is_some() {",
        instead: "if self.exit.is_some() {",
        promise: "runs that share a lock never overlap",
    },
    Mutant {
        name: "nobody looks for runs of dead hosts",
        file: "src/daemon/maintenance/recovery.rs",
        rule: "if db.deadlines_are_reliable()",
        instead: "if !db.deadlines_are_reliable()",
        promise: "no runs, locks or daemons remain active at the end",
    },
    Mutant {
        name: "nobody looks for triggers that have no row",
        file: "src/daemon/maintenance/catch_up/scan.rs",
        rule: "    while self.ctx.clock.is_untrusted() || !self.db.restore.may_claim() {",
        instead: "    if !names.is_empty() {\n        return BTreeSet::new();\n    }\n    while self.ctx.clock.is_untrusted() || !self.db.restore.may_claim() {",
        promise: "every trigger has a run or is recorded as missed",
    },
    Mutant {
        name: "whoever fails is said to have done its work",
        file: "src/run/supervisor/result.rs",
        rule: "(None, Exit::Code(_) | Exit::Signal(_)) => (RunState::Failed, None),",
        instead: "(None, Exit::Code(_) | Exit::Signal(_)) => (RunState::Succeeded, None),",
        promise: "the run history matches what the jobs did",
    },
];

const SEEDS: [&str; 4] = ["1", "2", "3", "4"];

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

#[test]
fn each_rule_is_where_its_mutant_looks_for_it() {
    for Mutant { name, file, rule, .. } in MUTANTS {
        let text = fs::read_to_string(root().join(file)).unwrap();
        assert_eq!(text.matches(rule).count(), 1, "{name}: {file}");
    }
}

#[test]
#[ignore = "needs --long"]
fn each_mutant_is_found() {
    let only = std::env::var("CRONLATCH_TEST_MUTANT").unwrap_or_default();
    assert!(MUTANTS.iter().any(|mutant| mutant.name.contains(&only)), "no mutant's name contains {only:?}");
    let spared: Vec<_> = MUTANTS.iter().filter(|mutant| mutant.name.contains(&only)).filter_map(survives).collect();
    assert!(spared.is_empty(), "{}", spared.join("\n\n"));
}

/// What the self-test said, if it has not found it with any seed: each brings other faults at other moments, and one rule may
/// matter for one of them only. On SQLite other things go wrong than on PostgreSQL: all hosts stand still at once there.
fn survives(mutant: &Mutant) -> Option<String> {
    let binary = build(mutant);
    let scratch = Scratch::new("mutant", Farewell::Kill);
    let mut said = String::new();
    let databases = [Database::postgres(), Database::sqlite_in(scratch.path())];
    for (seed, database) in SEEDS.iter().flat_map(|seed| databases.iter().map(move |database| (seed, database))) {
        let config = scratch.path().join("cronlatch.toml");
        fs::write(&config, format!("[database]\nurl = {:?}\n", database.url())).unwrap();
        let mut command = Command::new(&binary);
        command.args(["selftest", "--chaos", "--for", "2m", "--seed", seed, "--config"]).arg(config);
        let output = command.env("TMPDIR", scratch.path()).stdin(Stdio::null()).output().unwrap();
        said += &String::from_utf8_lossy(&output.stdout);
        if said.contains(&format!("Violated: {}", mutant.promise)) {
            eprintln!("found with seed {seed}: {}", mutant.name);
            return None;
        }
        said += &String::from_utf8_lossy(&output.stderr);
    }
    Some(format!("not found: {}\n{said}", mutant.name))
}

/// The program with the mutant in it.
fn build(mutant: &Mutant) -> PathBuf {
    let target = root().join("target/mutants");
    let tree = target.join("tree");
    fs::create_dir_all(&tree).unwrap();
    let parts = ["Cargo.toml", "Cargo.lock", "src", "migrations", "benches", "config", "tests", "README.md"];
    let copied = Command::new("cp").arg("-ru").args(parts.map(|part| root().join(part))).arg(&tree).status().unwrap();
    assert!(copied.success());
    let file = tree.join(mutant.file);
    let text = fs::read_to_string(root().join(mutant.file)).unwrap();
    fs::write(&file, text.replace(mutant.rule, mutant.instead)).unwrap();
    // Use rustup's proxy on PATH. Without it, a dependency's own `rust-toolchain` file would select the compiler.
    let mut cargo = Command::new("cargo");
    cargo.args(["build", "--locked", "--bin", "cronlatch", "--target-dir"]).arg(&target).current_dir(&tree);
    let built = cargo.status().unwrap();
    // As it was, and newer than what was built of it.
    fs::write(&file, text).unwrap();
    assert!(built.success(), "{}", mutant.name);
    target.join("debug/cronlatch")
}
