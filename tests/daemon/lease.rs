//! Lease renewal for jobs that run longer than their lock's TTL.

use std::time::{Duration, Instant};

use chrono::Utc;

use crate::daemon::jobs::{finish_first_runs, first_run_holds, run_of, wait_for_beat};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::postgres::Cluster;
use crate::support::proxy::{Mode, Proxy};
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, stays};

#[test]
#[ignore = "needs PostgreSQL"]
fn a_job_keeps_its_lock_for_five_ttls() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let line = first_run_holds(&fleet, "job");
    let schedule = Schedule::new(&fleet, &database).timing(5_000, 1_200, 300).job("job", EVERY_SECOND, &line, &[]);
    fleet.start(&["a", "b"], |host| schedule.on(host));

    let long = wait_for_beat(&fleet, "job");
    let began = Instant::now();
    eventually("five TTLs have passed", 2 * WAIT_TIMEOUT, || began.elapsed() >= 5 * schedule.ttl());
    finish_first_runs(&fleet);
    let ended = database.wait_for_run("job", "ends", |run| run.id == long.run && run.is_final());
    assert_eq!((ended.state.as_str(), ended.attempt, ended.exit_code), ("succeeded", 1, Some(0)));
    let lived = (ended.finished_at.unwrap() - ended.claimed_at.unwrap()).to_std().unwrap();
    assert!(lived >= 5 * schedule.ttl(), "it took {lived:?}");
    database.wait_for_run("job", "after the long one", |run| run.scheduled_at > ended.finished_at.unwrap());
    fleet.drain(WAIT_TIMEOUT);

    let blocked = database.runs_of("job").into_iter().filter(|run| run.blocked_by.as_ref() == Some(&long.run));
    assert!(blocked.count() as u64 >= 5 * schedule.ttl().as_secs() - 2, "one trigger per second was blocked");
    fleet.ledger().read().assert_locks_held();
    fleet.ledger().read().assert_each_trigger_ran_once();
    assert_eq!(run_of(&database, &long).token, Some(long.token));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn one_jobs_renewal_timeouts_do_not_cost_another_job_its_lock() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let proxy = Proxy::to_port(Cluster::shared().port());
    // This job's renewals time out after 25 ms, and it continues without its lock.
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
    stays("the other job keeps its lock", 2 * schedule.ttl(), || {
        database.lock("job:patient").is_some_and(|lock| lock.token == held.token && lock.expires_at > Utc::now())
    });
    finish_first_runs(&fleet);
    let ended = database.wait_for_run("patient", "ends", |run| run.id == held.run && run.is_final());
    assert_eq!(ended.state, "succeeded");
    fleet.drain(WAIT_TIMEOUT);
}
