//! `splay`: runs that start later than their scheduled time.

use std::time::Duration;

use chrono::TimeDelta;
use cronlatch::job::{JobName, start_delay};

use crate::daemon::jobs::short;
use crate::support::database::{Database, parse_timestamp};
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, Schedule};

#[test]
#[ignore = "needs PostgreSQL"]
fn a_splayed_run_keeps_its_scheduled_time_and_does_not_count_as_late() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let splay = Duration::from_secs(8);
    let delay = |name: &str| start_delay(&JobName::new(name).unwrap(), splay);
    let name = (0..).map(|n| format!("splayed-{n}")).find(|name| delay(name) == Duration::from_secs(4)).unwrap();
    let schedule = Schedule::new(&fleet, &database).job(&name, EVERY_SECOND, &short(&fleet), &["splay = \"8s\""]);
    fleet.start(&["a"], |host| schedule.on(host));
    let started = fleet["a"].wait_for_event("daemon.started", |_| true);
    let started = parse_timestamp(&started["timestamp"]).unwrap();
    let later = started + TimeDelta::seconds(2);
    let run = database.wait_for_run(&name, "ends", |run| run.scheduled_at > later && run.state == "succeeded");
    let waited = parse_timestamp(&run.row["started_at"]).unwrap() - run.scheduled_at;
    assert!(waited >= TimeDelta::seconds(4), "it started {waited} after its scheduled time");
    let logged = fleet["a"].wait_for_event("run.started", |event| event["run"] == run.id.as_str());
    let late = logged["late_ms"].as_i64().unwrap();
    assert!(late < waited.num_milliseconds() - 3_900, "late by {late} ms of {waited}");
    // A new job does not run for times before it was registered.
    let early = started - TimeDelta::seconds(1);
    assert!(database.runs_of(&name).iter().all(|run| run.scheduled_at > early), "{:#?}", database.runs_of(&name));
}
