//! Secrets in the configuration never appear in logs, at any level, or in command output.

use crate::operator::run_cli;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::postgres::Cluster;
use crate::support::proxy::{Mode, Proxy};
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::WAIT_TIMEOUT;

/// Used in the database URL, `env`, `env_file` and `ping_url`, which is as sensitive as a password.
const SECRET: &str = "hunter2";

#[test]
#[ignore = "needs PostgreSQL"]
fn secrets_never_appear_in_logs_or_output_even_during_an_outage() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let proxy = Proxy::to_port(Cluster::shared().port());
    let url = proxy.url(database.url());
    let (scheme, rest) = url.split_once("://").unwrap();
    let (user, address) = rest.split_once('@').unwrap();
    let secrets = fleet.folder().join("secrets");
    std::fs::write(&secrets, format!("DB_PASSWORD={SECRET}\n")).unwrap();
    let keys = [
        &*format!("env = {{ API_TOKEN = {SECRET:?} }}"),
        &*format!("env_file = {secrets:?}"),
        &*format!("ping_url = \"http://127.0.0.1:1/{SECRET}\""),
    ];
    let schedule = Schedule::new(&fleet, &database)
        .url(format!("{scheme}://{user}:{SECRET}@{address}"))
        .job("works", EVERY_SECOND, "test $API_TOKEN = $DB_PASSWORD", &keys)
        .job("fails", EVERY_SECOND, "exit 3", &keys);
    fleet.start(&["a"], |host| schedule.on(host).replace("level = \"info\"", "level = \"trace\""));
    database.wait_for_run("works", "ends", |run| run.state == "succeeded");
    database.wait_for_run("fails", "ends", |run| run.state == "failed");
    fleet["a"].wait_for_event("ping.failed", |_| true);
    let config = fleet.config_path("a");
    let commands: [&[&str]; 14] = [
        &["status"],
        &["status", "--check"],
        &["status", "--json"],
        &["doctor"],
        &["doctor", "--json"],
        &["check"],
        &["env", "works"],
        &["runs"],
        &["runs", "show", "works"],
        &["why", "works", "today"],
        &["locks"],
        &["contention"],
        &["hosts"],
        &["trigger", "works", "--wait"],
    ];
    for mode in [Mode::Ok, Mode::Reset] {
        proxy.set(mode);
        for arguments in commands {
            let answer = run_cli(&config, arguments);
            assert!(!format!("{answer:?}").contains(SECRET), "{arguments:?}: {answer:?}");
        }
    }
    fleet["a"].wait_for_event("database.lost", |_| true);
    proxy.set(Mode::Ok);
    fleet["a"].wait_for_event("database.recovered", |_| true);
    fleet.drain_and_keep(WAIT_TIMEOUT);
    let lines = fleet["a"].log().lines();
    let leak = lines.iter().find(|line| line.to_string().contains(SECRET));
    assert!(leak.is_none(), "{leak:?}");
    // The check above is meaningful only if verbose logging was on.
    assert!(lines.iter().any(|line| line["level"] == "DEBUG"), "{lines:#?}");
}
