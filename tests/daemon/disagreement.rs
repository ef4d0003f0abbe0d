//! Hosts that have different versions of a job.

use std::collections::BTreeSet;

use crate::daemon::jobs::short;
use crate::support::cli::run_cli;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

#[test]
#[ignore = "needs PostgreSQL"]
fn each_trigger_runs_once_and_disagreeing_hosts_are_reported() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    // No host may count as dead during the comparison, because the warning is not repeated for a minute.
    let patient = Schedule::new(&fleet, &database).timing(12_000, 3_000, 500);
    let empty = patient.job("same", EVERY_SECOND, &short(&fleet), &[]);
    let new = empty.clone().job("edited", EVERY_SECOND, &short(&fleet), &["lock = \"other\"", "env = { V = \"2\" }"]);
    let old = empty.clone().job("edited", EVERY_SECOND, &short(&fleet), &[]);
    fleet.start(&["a", "b", "c"], |host| match host {
        "a" => new.on(host),
        "b" => old.on(host),
        _ => empty.on(host),
    });
    fleet.wait_until_up();
    let warning = fleet["a"].wait_for_event("schedule.disagreement", |event| {
        // The warning may be logged before all three hosts are known.
        let names_all = |hosts: &str| ["a (", "b (", "not defined on c"].iter().all(|part| hosts.contains(part));
        event["job"] == "edited" && event["hosts"].as_str().is_some_and(names_all)
    });
    assert_eq!(warning["level"], "WARN", "{warning}");
    let by_both = || {
        let runs = database.runs_of("edited");
        let hosts: BTreeSet<_> = runs.iter().filter(|run| run.state == "succeeded").map(|run| &run.host).collect();
        hosts.len() == 2 && runs.len() >= 8
    };
    eventually("both hosts have run the job", WAIT_TIMEOUT, by_both);

    let status = std::process::Command::new(crate::support::daemon::binary())
        .args(["status", "--json", "--config"])
        .arg(fleet.config_path("a"))
        .output()
        .unwrap();
    let objects: Vec<serde_json::Value> = serde_json::from_slice(&status.stdout).unwrap();
    let found: Vec<_> = objects.iter().filter(|object| object["kind"] == "disagreement").collect();
    assert_eq!(found.len(), 1, "{found:#?}");
    assert_eq!((&found[0]["job"], &found[0]["missing_on"][0]), (&"edited".into(), &"c".into()), "{found:#?}");
    assert_eq!(objects.iter().filter(|object| object["kind"] == "host").count(), 3);
    let text = run_cli(&fleet.config_path("a"), &["status"]).stdout;
    assert!(text.starts_with("WARNING: "), "{text}");
    assert!(text.contains("\n  b differs from a in edited\n  c lacks these jobs of a: edited\n"), "{text}");

    fleet.drain(WAIT_TIMEOUT);
    let entries = fleet.ledger().read();
    entries.assert_each_trigger_ran_once();
    let runs = database.runs_of("edited");
    let times: BTreeSet<_> = runs.iter().map(|run| run.scheduled_at).collect();
    assert_eq!(times.len(), runs.len(), "one run per trigger: {runs:#?}");
}
