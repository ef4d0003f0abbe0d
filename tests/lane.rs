//! The server and the templates that the test processes of one lane share. `tests/run` starts this before the lane.

use std::io::{self, Write};

use crate::support::length::is_long;
use crate::support::postgres::{Cluster, LANE_SERVER};
use crate::support::template::{self, LANE_POSTGRES, LANE_SQLITE};
use crate::support::tools::is_declared;

/// Prints the variables for the tests, and then `ready`. The input also ends if the runner is killed.
#[test]
#[ignore = "subprocess of tests/run"]
fn shares_databases_until_its_input_ends() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let mut output = io::stdout();
    writeln!(output, "\n{LANE_SQLITE}={}", runtime.block_on(template::sqlite()).display()).unwrap();
    if is_declared("PostgreSQL") {
        let cluster = Cluster::shared();
        if !is_long() {
            // Autovacuum would visit the database of every finished test once a minute.
            runtime.block_on(cluster.psql("postgres", "ALTER SYSTEM SET autovacuum = off"));
            runtime.block_on(cluster.psql("postgres", "SELECT pg_reload_conf()"));
        }
        writeln!(output, "{LANE_SERVER}={}", cluster.address()).unwrap();
        writeln!(output, "{LANE_POSTGRES}={}", runtime.block_on(template::postgres())).unwrap();
    }
    writeln!(output, "ready").unwrap();
    // `cargo test -- --ignored` also runs this, and must not wait for the terminal.
    if std::env::var_os("CRONLATCH_TEST_TOOLS").is_some() {
        io::copy(&mut io::stdin(), &mut io::sink()).unwrap();
    }
}
