//! Pausing and resuming a job.

use std::path::Path;
use std::time::Duration;

use chrono::{TimeDelta, Utc};
use cronlatch::job::JobName;
use cronlatch::store::{Location, OpenOptions, PauseRequest, SharedStore, open};

use crate::daemon::jobs::short;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{CLAIM_LEAD, EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some};

fn store_of(database: &Database) -> SharedStore {
    let url = database.url();
    let location = match url.strip_prefix("sqlite://") {
        Some(path) => Location::Sqlite { path: Path::new(path).to_owned() },
        None => Location::Postgres { url: url.to_owned(), password: None, pooler: false, direct_url: None },
    };
    let timeout = Duration::from_secs(5);
    open(&OpenOptions {
        location,
        create: false,
        max_connections: 3,
        listens: false,
        call_timeout: timeout,
        heartbeat_timeout: timeout,
        cluster: None,
        application: "test".to_owned(),
    })
    .unwrap()
}

fn resuming_does_not_run_paused_triggers(fleet: &mut Fleet, database: &Database) {
    let keys = ["catch_up_max_age = \"1h\"", "overlap = \"wait\""];
    let schedule = Schedule::new(fleet, database).job("tick", EVERY_SECOND, &short(fleet), &keys);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    database.wait_for_run("tick", "ends", |run| run.state == "succeeded");
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let store = runtime.block_on(async { store_of(database) });
    let job = JobName::new("tick").unwrap();
    let pausing = PauseRequest { by: "tester".to_owned(), reason: Some("a test".to_owned()), until: None };
    runtime.block_on(store.pause(&job, &pausing)).unwrap();
    let paused_at = Utc::now();
    // Any claim that was in flight has completed by then.
    let settled = paused_at + TimeDelta::seconds(4);
    eventually("several triggers fell within the pause", WAIT_TIMEOUT, || Utc::now() > settled);
    let before = database.runs_of("tick");
    let resumed_at = Utc::now();
    runtime.block_on(store.resume(&job)).unwrap();

    let after = database.wait_for_run("tick", "is on time again", |run| run.scheduled_at > resumed_at);
    // Restart a daemon to check catch-up too, which scans a few seconds after a start or an outage.
    fleet["a"].kill9();
    fleet.launch("a");
    let later = Utc::now() + TimeDelta::seconds(15);
    let paused = || database.missed_ranges("tick").into_iter().find(|range| range.kind == "paused");
    let paused = eventually_some("the paused triggers are recorded", WAIT_TIMEOUT, paused);
    database.wait_for_run("tick", "continues", |run| run.scheduled_at > later && run.is_final());
    let last_before = before.last().unwrap().scheduled_at;
    assert!(last_before <= paused_at + CLAIM_LEAD, "it ran in the pause: {before:#?}");
    assert!(last_before < paused.from && paused.to < after.scheduled_at, "{paused:?}");
    assert_eq!((paused.to - paused.from).num_seconds() + 1, paused.count, "{paused:?}");
    assert!(paused.to <= resumed_at && paused.count >= 3, "{paused:?}");
    let in_pause = |at| last_before < at && at < resumed_at - TimeDelta::seconds(1);
    let runs = database.runs_of("tick");
    assert!(!runs.iter().any(|run| in_pause(run.scheduled_at)), "a trigger scheduled during the pause ran: {runs:#?}");
    fleet.ledger().read().assert_each_trigger_ran_once();
}

#[test]
fn resuming_does_not_run_paused_triggers_on_postgres() {
    let mut fleet = Fleet::new();
    resuming_does_not_run_paused_triggers(&mut fleet, &Database::postgres());
}

#[test]
fn resuming_does_not_run_paused_triggers_on_sqlite() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    resuming_does_not_run_paused_triggers(&mut fleet, &database);
}
