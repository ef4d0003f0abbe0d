//! Runs the simulator on PostgreSQL. This is an integration test, because those have the code that starts a server.

use std::process::Command;

use crate::support::length::is_long;
use crate::support::output::CommandOutput;
use crate::support::postgres::Cluster;

#[test]
fn random_scenarios_follow_the_rules_on_postgres() {
    let server = Cluster::start();
    let unit_tests = std::env::var_os("CRONLATCH_TEST_UNIT_TESTS").expect("tests/run sets this variable");
    let mut command = Command::new(unit_tests);
    command.args(["--exact", "--nocapture", "simulation::random_scenarios_follow_the_rules"]);
    command.env("CRONLATCH_SIMULATION_POSTGRES", server.url("{database}"));
    // Shortening replays a scenario many times, which is slow here and delays the list of failed seeds.
    command.env("CRONLATCH_SIMULATION_NO_SHORTENING", "1");
    if is_long() {
        command.args(["simulation::saved_scenarios_follow_the_rules", "--test-threads=1"]);
    }
    if std::env::var_os("CRONLATCH_SIMULATION_SEEDS").is_none() {
        command.env("CRONLATCH_SIMULATION_SEEDS", if is_long() { "0..250" } else { "0..4" });
    }
    let CommandOutput { code, stdout, stderr } = command.output().unwrap().into();
    assert!(code == 0 && stdout.contains(" job runs and "), "{stdout}\n{stderr}");
}
