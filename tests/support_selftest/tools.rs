//! A test cannot use a tool that it has not declared.

use std::process::Command;

use crate::support::output::CommandOutput;

#[test]
fn an_undeclared_server_is_refused_with_the_attribute_to_add() {
    let mut test = Command::new(std::env::current_exe().unwrap());
    test.args(["--ignored", "--nocapture", "support_selftest::postgres::psql_prints_the_rows_of_all_statements"]);
    let output = CommandOutput::from(test.env("CRONLATCH_TEST_TOOLS", "Git,Python").output().unwrap());
    assert!(output.code != 0 && output.stderr.contains(r#"#[ignore = "needs PostgreSQL"]"#), "{output:?}");
}
