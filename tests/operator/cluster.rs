//! A host that is configured with another cluster's database is refused.

use std::process::Command;

use crate::operator::{NEVER, refused, run_cli};
use crate::support::daemon::binary;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::output::CommandOutput;
use crate::support::schedule::Schedule;
use crate::support::wait::WAIT_TIMEOUT;

/// Returns a host's configuration with `database.cluster` set.
fn text(schedule: &Schedule, host: &str, cluster: &str) -> String {
    schedule.on(host).replacen("[daemon]", &format!("cluster = {cluster:?}\n\n[daemon]"), 1)
}

fn check_cluster_mismatch(database: &Database, fleet: &mut Fleet) {
    let schedule = Schedule::new(fleet, database).job("report", NEVER, "true", &[]);
    fleet.start(&["prod-1", "prod-2"], |host| text(&schedule, host, "production"));
    fleet.wait_until_up();
    fleet.configure("staging-1", &text(&schedule, "staging-1", "staging"));
    let staging = fleet.config_path("staging-1");
    for command in [
        &["migrate"] as &[&str],
        &["status"],
        &["trigger", "report"],
        &["pause", "report"],
        &["hosts", "drain", "prod-1"],
    ] {
        let output = refused(&staging, command, 78);
        for part in ["belongs to cluster \"production\"", "`database.cluster` is \"staging\"", "database.url"] {
            assert!(output.contains(part), "{part} is missing in {output}");
        }
    }
    let lock =
        Command::new(binary()).arg("--config").arg(&staging).args(["lock", "mine", "--", "true"]).output().unwrap();
    let lock: CommandOutput = lock.into();
    assert!(lock.code == 78 && lock.stderr.contains("\"production\""), "{lock:?}");
    fleet.launch("staging-1");
    assert_eq!(fleet["staging-1"].wait_exit(WAIT_TIMEOUT).code(), Some(78));
    let known = run_cli(&fleet.config_path("prod-1"), &["hosts", "--json"]).objects();
    let names: Vec<_> = known.iter().map(|host| host["host"].as_str().unwrap().to_owned()).collect();
    assert_eq!(names, ["prod-1", "prod-2"], "the staging host never registered");

    // A host without a cluster name is not checked.
    fleet.configure("staging-1", &schedule.on("staging-1"));
    fleet.launch("staging-1");
    fleet.wait_until_up();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_host_of_another_cluster_is_refused_on_postgres() {
    check_cluster_mismatch(&Database::empty_postgres(), &mut Fleet::new());
}

#[test]
fn a_host_of_another_cluster_is_refused_on_sqlite() {
    let mut fleet = Fleet::new();
    check_cluster_mismatch(&Database::empty_sqlite_in(fleet.folder()), &mut fleet);
}

#[test]
fn doctor_reports_which_cluster_owns_the_database() {
    let fleet = Fleet::new();
    let database = Database::empty_sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("report", NEVER, "true", &[]);
    let config = fleet.config_path("a");
    let check = |text: &str| {
        fleet.configure("a", text);
        let output = run_cli(&config, &["doctor", "--json"]);
        let found = output.objects().into_iter().find(|check| check["check"] == "cluster");
        let words = |found: &serde_json::Value| {
            let word = |key: &str| found[key].as_str().unwrap_or_default().to_owned();
            (word("status"), format!("{}; {}", word("found"), word("remedy")))
        };
        (output.code, found.as_ref().map_or_default(words))
    };
    fleet.configure("a", &schedule.on("a"));
    assert_eq!(run_cli(&config, &["migrate"]).code, 0);
    assert_eq!(check(&schedule.on("a")).1, (String::new(), String::new()), "no cluster name is set");
    let unnamed = check(&text(&schedule, "a", "production")).1;
    assert!(unnamed.0 == "ok" && unnamed.1.contains("no cluster name yet"), "{unnamed:?}");
    assert_eq!(run_cli(&config, &["migrate"]).code, 0);
    let named = check(&text(&schedule, "a", "production"));
    assert_eq!(named, (0, ("ok".to_owned(), "The database belongs to cluster \"production\".; ".to_owned())));
    let (code, (status, output)) = check(&schedule.on("a"));
    assert!(
        code == 0 && status == "warn" && output.contains("Set `cluster = \"production\"` under [database]"),
        "{output}"
    );
    let (code, (status, output)) = check(&text(&schedule, "a", "staging"));
    assert!(code == 78 && status == "fail" && output.contains("\"production\""), "{code} {output}");
}
