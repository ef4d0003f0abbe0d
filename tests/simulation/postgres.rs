//! Runs the simulator on PostgreSQL. These are integration tests, because those have the code that starts a server.

use std::path::PathBuf;
use std::process::Command;

use crate::mutants::scenarios_of_postgres_mutants;
use crate::support::length::is_long;
use crate::support::output::CommandOutput;
use crate::support::postgres::{Cluster, Setup};

const CI_SEEDS: &str = "0..2";
const LONG_SEEDS: &str = "0..250,1000000..1000040,2000000..2000020,3000000..3000002,4000000,5000000..5000010";

/// The binary that contains the simulator.
pub fn unit_tests() -> PathBuf {
    std::env::var_os("CRONLATCH_TEST_UNIT_TESTS").expect("tests/run sets this variable").into()
}

/// Starts a server for databases that last a second. Without generic plans, it would plan each poll for requests again,
/// which is its largest single cost. `store::postgres_planning` tests the real plans.
pub fn start_server() -> Cluster {
    start_with(&[("autovacuum", "off"), ("track_counts", "off"), ("plan_cache_mode", "force_generic_plan")])
}

fn start_with(settings: &[(&str, &str)]) -> Cluster {
    let settings = settings.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())).collect();
    Cluster::start_with(Setup { settings, ..Setup::default() })
}

pub fn use_server(simulator: &mut Command, server: &Cluster) {
    simulator.env("CRONLATCH_SIMULATION_POSTGRES", server.socket_url("{database}"));
}

fn assert_passes(test: &str, server: &Cluster) {
    let mut command = Command::new(unit_tests());
    use_server(command.args(["--exact", "--nocapture", test]), server);
    // Shortening replays a scenario many times, which is slow here and delays the list of failed seeds.
    command.env("CRONLATCH_SIMULATION_NO_SHORTENING", "1");
    if std::env::var_os("CRONLATCH_SIMULATION_SEEDS").is_none() {
        command.env("CRONLATCH_SIMULATION_SEEDS", if is_long() { LONG_SEEDS } else { CI_SEEDS });
    }
    if std::env::var_os("CRONLATCH_SIMULATION_SCENARIOS").is_none() && !is_long() {
        command.env("CRONLATCH_SIMULATION_SCENARIOS", scenarios_of_postgres_mutants().join(","));
    }
    let CommandOutput { code, stdout, stderr } = command.output().unwrap().into();
    assert!(code == 0 && stdout.contains("1 passed"), "{stdout}\n{stderr}");
}

#[test]
#[ignore = "needs PostgreSQL and the simulator"]
fn random_scenarios_follow_the_rules_on_postgres() {
    assert_passes("simulation::random_scenarios_follow_the_rules", &start_server());
}

#[test]
#[ignore = "needs PostgreSQL and the simulator"]
fn saved_scenarios_follow_the_rules_on_postgres() {
    assert_passes("simulation::saved_scenarios_follow_the_rules", &start_server());
}

#[test]
#[ignore = "needs PostgreSQL and the simulator"]
fn ten_times_the_history_costs_at_most_twice_as_much_on_postgres() {
    let settings = [
        ("autovacuum", "off"),
        ("shared_buffers", "256MB"),
        ("shared_preload_libraries", "pg_stat_statements"),
        ("pg_stat_statements.track_planning", "on"),
        ("pg_stat_statements.track_utility", "off"),
    ];
    let server = start_with(&settings);
    assert_passes("simulation::aged::ten_times_the_history_costs_at_most_twice_as_much", &server);
}

#[test]
#[ignore = "needs PostgreSQL and the simulator"]
fn a_round_prunes_every_job_that_it_can_on_postgres() {
    assert_passes("simulation::aged::rounds::a_round_prunes_every_job_that_it_can", &start_server());
}

#[test]
#[ignore = "needs PostgreSQL and the simulator"]
fn an_acquire_with_no_queue_costs_no_extra_statement_on_postgres() {
    let server = start_with(&[("shared_preload_libraries", "pg_stat_statements")]);
    assert_passes("simulation::lock_calls::an_acquire_with_no_queue_costs_no_extra_statement", &server);
}
