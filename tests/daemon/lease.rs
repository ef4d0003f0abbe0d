//! A job that takes longer than its lock lives without renewals.

use std::time::{Duration, Instant};

use chrono::Utc;

use crate::daemon::jobs::{first_run_holds, let_go, run_of, wait_for_beat};
use crate::support::fleet::Fleet;
use crate::support::postgres::Cluster;
use crate::support::proxy::{Mode, Proxy};
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::tables::Database;
use crate::support::wait::{PATIENCE, eventually, stays};

#[test]
fn a_job_of_five_ttls_runs_once_and_alone_under_a_lock_that_is_renewed() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let line = first_run_holds(&fleet, "job");
    let schedule = Schedule::new(&fleet, &database).timing(5_000, 1_200, 300).job("job", EVERY_SECOND, &line, &[]);
    fleet.start(&["a", "b"], |host| schedule.on(host));

    let long = wait_for_beat(&fleet, "job");
    let began = Instant::now();
    eventually("five TTLs are over", 2 * PATIENCE, || began.elapsed() >= 5 * schedule.ttl());
    let_go(&fleet);
    let ended = database.wait_for_run("job", "ends", |run| run.id == long.run && run.is_final());
    assert_eq!((ended.state.as_str(), ended.attempt, ended.exit_code), ("succeeded", 1, Some(0)));
    let lived = (ended.finished_at.unwrap() - ended.claimed_at.unwrap()).to_std().unwrap();
    assert!(lived >= 5 * schedule.ttl(), "it took {lived:?}");
    database.wait_for_run("job", "after the long one", |run| run.scheduled_at > ended.finished_at.unwrap());
    fleet.drain(PATIENCE);

    let held_off = database.runs_of("job").into_iter().filter(|run| run.blocked_by.as_ref() == Some(&long.run));
    assert!(held_off.count() as u64 >= 5 * schedule.ttl().as_secs() - 2, "one trigger a second was held off");
    fleet.ledger().read().assert_locks_held();
    fleet.ledger().read().assert_each_trigger_ran_once();
    assert_eq!(run_of(&database, &long).token, Some(long.token));
}

#[test]
fn a_job_whose_calls_never_answer_in_time_costs_no_other_one_its_lock() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let proxy = Proxy::to_port(Cluster::shared().port());
    // Its calls may take 25 ms, and it goes on without its lock.
    let impatient = ["ttl = \"2s\"", "heartbeat = \"100ms\"", "kill_grace = \"500ms\"", "on_lease_lost = \"continue\""];
    let schedule = Schedule::new(&fleet, &database)
        .url(proxy.url(database.url()))
        .timing(6_000, 1_500, 500)
        .job("impatient", EVERY_SECOND, &first_run_holds(&fleet, "impatient"), &impatient)
        .job("patient", EVERY_SECOND, &first_run_holds(&fleet, "patient"), &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    wait_for_beat(&fleet, "impatient");
    let held = wait_for_beat(&fleet, "patient");
    proxy.set(Mode::Delay(Duration::from_millis(20)));
    stays("it has its lock", 2 * schedule.ttl(), || {
        database.lock("job:patient").is_some_and(|lock| lock.token == held.token && lock.expires_at > Utc::now())
    });
    let_go(&fleet);
    let ended = database.wait_for_run("patient", "ends", |run| run.id == held.run && run.is_final());
    assert_eq!(ended.state, "succeeded");
    fleet.drain(PATIENCE);
}
