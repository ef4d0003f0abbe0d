//! Where jobs run: `hosts`, `labels`, `run_on`.

use std::collections::BTreeSet;

use crate::daemon::jobs::short;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

#[test]
#[ignore = "needs PostgreSQL"]
fn a_job_runs_only_on_hosts_that_match_its_hosts_and_labels() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let schedule = Schedule::new(&fleet, &database)
        .job("named", EVERY_SECOND, &short(&fleet), &["hosts = [\"web-*\"]"])
        .job("labelled", EVERY_SECOND, &short(&fleet), &["labels = [\"gpu\"]"])
        .job("anywhere", EVERY_SECOND, &short(&fleet), &[]);
    let labels = |host: &str| if host == "web-2" { vec!["eu", "gpu"] } else { vec!["eu"] };
    fleet.start(&["web-1", "web-2", "db-1"], |host| schedule.on_labelled(host, &labels(host)));
    fleet.wait_until_up();
    let hosts = |job: &str| -> BTreeSet<String> {
        database.runs_of(job).into_iter().filter(|run| run.state == "succeeded").filter_map(|run| run.host).collect()
    };
    eventually("every eligible host has run a trigger", WAIT_TIMEOUT, || {
        hosts("anywhere").len() == 3 && hosts("named").len() == 2
    });
    eventually("the labelled job has run several times", WAIT_TIMEOUT, || {
        database.runs_of("labelled").iter().filter(|run| run.state == "succeeded").count() >= 5
    });
    assert_eq!(hosts("named"), BTreeSet::from(["web-1", "web-2"].map(str::to_owned)));
    assert_eq!(hosts("labelled"), BTreeSet::from(["web-2".to_owned()]));
    fleet.drain(WAIT_TIMEOUT);
    fleet.ledger().read().assert_each_trigger_ran_once();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_job_without_an_eligible_host_is_logged_and_runs_when_one_joins() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let schedule = Schedule::new(&fleet, &database).job("bound", EVERY_SECOND, &short(&fleet), &["labels = [\"gpu\"]"]);
    fleet.start(&["a"], |host| schedule.on(host));
    let logged = fleet["a"].wait_for_event("job.stranded", |_| true);
    assert_eq!((&logged["job"], &logged["asks"]), (&"bound".into(), &"labels gpu".into()), "{logged}");
    assert!(database.runs_of("bound").is_empty());

    fleet.configure("b", &schedule.on_labelled("b", &["gpu"]));
    fleet.launch("b");
    let run = database.wait_for_run("bound", "on the new host", |run| run.state == "succeeded");
    assert_eq!(run.host.as_deref(), Some("b"));
    fleet["a"].wait_for_event("job.placed", |event| event["job"] == "bound");
}
