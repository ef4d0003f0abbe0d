//! Runs the tests of `config/cronlatch_lock.py`, which are in `test_python_client.py`, against real daemons.

use std::path::Path;
use std::process::Command;

use super::fixtures::{Fixture, WRITE, tokens};
use crate::support::client::Endpoint;
use crate::support::daemon::binary;
use crate::support::output::CommandOutput;

#[track_caller]
fn run_class(class: &str, stage: &Fixture) {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let url = match &stage.listener {
        Endpoint::Tcp(address) => format!("http://{address}"),
        Endpoint::Unix(path) => format!("unix:{}", path.display()),
    };
    let mut python = Command::new("python3");
    python.arg("-B").arg(root.join("tests/http/test_python_client.py")).arg(class).current_dir(stage.fleet.folder());
    python.env("PYTHONPATH", root.join("config")).env("CRONLATCH", binary());
    python.env("CRONLATCH_CONFIG", stage.fleet.config_path("web-1"));
    python.env("DAEMON_URL", url).env("DAEMON_PID", stage.fleet["web-1"].pid().to_string()).env("DAEMON_TOKEN", WRITE);
    let output = CommandOutput::from(python.output().unwrap());
    assert!(output.code == 0 && output.stderr.ends_with("\nOK\n"), "{}", output.stderr);
}

#[test]
#[ignore = "needs Python"]
fn holds_renews_and_releases_a_lock() {
    run_class("Holding", &Fixture::sqlite());
}

#[test]
#[ignore = "needs Python"]
fn reports_a_lost_lock_and_survives_lost_answers() {
    run_class("Losing", &Fixture::sqlite());
}

/// On SQLite, a daemon that is frozen in the middle of a write would block the test's own commands.
#[test]
#[ignore = "needs PostgreSQL and Python"]
fn stops_in_time_if_the_daemon_freezes_or_exits() {
    run_class("Outage", &Fixture::postgres());
}

#[test]
#[ignore = "needs Python"]
fn authenticates_over_tcp() {
    let (_folder, keys) = tokens();
    run_class("Tokens", &Fixture::tcp(&keys));
}

#[test]
#[ignore = "needs Python"]
fn sends_its_label() {
    run_class("Label", &Fixture::sqlite());
}

#[test]
#[ignore = "needs Python"]
fn works_with_threads_forks_and_signals() {
    run_class("Concurrency", &Fixture::sqlite());
}

#[test]
#[ignore = "needs Python"]
fn handles_exceptions_and_malformed_answers() {
    run_class("Errors", &Fixture::sqlite());
}
