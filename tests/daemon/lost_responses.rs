//! The database commits a request, but its response is delayed or lost.

use chrono::{TimeDelta, Timelike, Utc};

use crate::daemon::accounting::wait_until_accounted;
use crate::daemon::jobs::{first_run_holds, short, wait_for_beat};
use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;
use crate::support::postgres::Cluster;
use crate::support::proxy::{Mode, Proxy};
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some};

/// Enough jobs that each host ranks first for some of them every second.
const JOBS: [&str; 6] = ["one", "two", "three", "four", "five", "six"];

#[test]
#[ignore = "needs PostgreSQL"]
fn a_claim_with_a_delayed_response_still_runs() {
    let (database, granted) = withhold_claim_response(TimeDelta::zero());
    let run = database.wait_for_run(&granted.job, "ends", |run| run.id == granted.id && run.is_final());
    assert_eq!(run.state, "succeeded", "{run:#?}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_claim_with_no_response_for_longer_than_the_ttl_is_recorded_as_lost() {
    // Longer than both the lock's TTL and the call timeout.
    let (database, granted) = withhold_claim_response(TimeDelta::seconds(10));
    let run = database.wait_for_run(&granted.job, "is over", |run| run.id == granted.id && run.is_final());
    assert_eq!(run.state, "lost", "{run:#?}");
}

/// Starts two daemons and withholds the response to a claim granted to one of them. Returns that claim's run.
fn withhold_claim_response(for_more_than: TimeDelta) -> (Database, Run) {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let proxy = Proxy::to_port(Cluster::shared().port());
    let schedule = JOBS
        .iter()
        .fold(Schedule::new(&fleet, &database), |schedule, job| schedule.job(job, EVERY_SECOND, &short(&fleet), &[]));
    // Enough idle connections that a claim does not wait for one that hangs.
    let more = "[database]\nmax_connections = 20\n";
    let through_proxy = schedule.clone().url(proxy.url(database.url()));
    fleet.start(&["a", "b"], |host| {
        let schedule = if host == "a" { &through_proxy } else { &schedule };
        schedule.on(host).replace("[database]\n", more)
    });
    for host in ["a", "b"] {
        wait_for_any(&database, "ran on each host", |run| {
            run.state == "succeeded" && run.host.as_deref() == Some(host)
        });
    }

    let granted = eventually_some("a claim was granted without an answer", 2 * WAIT_TIMEOUT, || {
        proxy.set(Mode::Ok);
        // Stall just before the early claims. Any other queries in between would use up the idle connections.
        eventually("the end of a second", WAIT_TIMEOUT, || {
            (840_000_000..890_000_000).contains(&Utc::now().nanosecond())
        });
        proxy.set(Mode::StallDown);
        let stalled_at = Utc::now();
        eventually("the claims are made", WAIT_TIMEOUT, || Utc::now() > stalled_at + TimeDelta::milliseconds(700));
        let on_a = |run: &Run| run.host.as_deref() == Some("a") && run.claimed_at > Some(stalled_at);
        database.runs().into_iter().find(on_a)
    });
    assert!(fleet["a"].log().events("run.started").iter().all(|event| event["run"] != granted.id.as_str()));
    let enough = granted.claimed_at.unwrap() + for_more_than;
    eventually("the responses have been withheld long enough", WAIT_TIMEOUT, || Utc::now() > enough);
    proxy.set(Mode::Ok);
    let later = Utc::now() + TimeDelta::seconds(3);
    let last = wait_for_any(&database, "ran on the host that is back", |run| {
        run.host.as_deref() == Some("a") && run.scheduled_at > later && run.state == "succeeded"
    });

    for job in JOBS {
        wait_until_accounted(&database, job, last.scheduled_at);
    }
    let entries = fleet.ledger().read();
    entries.assert_each_trigger_ran_once();
    entries.assert_locks_held();
    (database, granted)
}

#[track_caller]
fn wait_for_any(database: &Database, what: &str, pred: impl Fn(&Run) -> bool) -> Run {
    eventually_some(format!("a run that {what}"), WAIT_TIMEOUT, || database.runs().into_iter().find(&pred))
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_waiting_run_taken_without_a_response_still_runs() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let proxy = Proxy::to_port(Cluster::shared().port());
    let line = first_run_holds(&fleet, "job");
    let schedule = Schedule::new(&fleet, &database).timing(20_000, 5_000, 500).job(
        "job",
        EVERY_SECOND,
        &line,
        &["overlap = \"wait\""],
    );
    fleet.start(&["b"], |host| schedule.on(host));
    let running = wait_for_beat(&fleet, "job");
    let through_proxy = schedule.clone().url(proxy.url(database.url()));
    fleet.start(&["a"], |host| through_proxy.on(host));
    fleet.wait_until_up();
    database.wait_for_run("job", "waits", |run| run.state == "waiting");
    fleet["b"].kill9();

    // Requests for this job block on this advisory lock, which gives the test time to stall the response.
    let gate = "1668246382, hashtext('job')";
    let blocked_take = "SELECT pid::text FROM pg_stat_activity WHERE application_name = 'cronlatch a' \
                 AND datname = current_database() AND wait_event_type = 'Lock' AND query LIKE '%cronlatch_take%'";
    database.query(&format!("SELECT pg_advisory_lock({gate})::text"));
    database.query(&format!(
        "WITH freed AS (UPDATE distributed_locks SET expires_at = 'epoch', released_at = now() WHERE token = {} \
         RETURNING resource) SELECT resource FROM freed",
        running.token
    ));
    let taken = eventually_some("a run was taken without an answer", 2 * WAIT_TIMEOUT, || {
        eventually("the request to take the run is blocked", WAIT_TIMEOUT, || !database.query(blocked_take).is_empty());
        proxy.set(Mode::StallDown);
        database.query(&format!("SELECT pg_advisory_unlock({gate})::text"));
        eventually("the request has completed", WAIT_TIMEOUT, || database.query(blocked_take).is_empty());
        // Block the job's requests again, so that no run is taken after the check below.
        database.query(&format!("SELECT pg_advisory_lock({gate})::text"));
        let is_taken = |run: &Run| run.state == "claimed" && run.id != running.run;
        let taken = database.runs_of("job").into_iter().find(is_taken);
        if taken.is_none() {
            proxy.set(Mode::Ok);
        }
        taken
    });
    database.query(&format!("SELECT pg_advisory_unlock({gate})::text"));
    let given_up = Utc::now() + TimeDelta::seconds(6);
    eventually("the call has timed out", WAIT_TIMEOUT, || Utc::now() > given_up);
    assert!(fleet["a"].log().events("run.started").iter().all(|event| event["run"] != taken.id.as_str()));
    proxy.set(Mode::Ok);
    let ended = database.wait_for_run("job", "ends", |run| run.id == taken.id && run.is_final());
    assert_eq!((ended.state.as_str(), ended.host.as_deref()), ("succeeded", Some("a")), "{ended:#?}");
    fleet.ledger().read().assert_locks_held();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn connections_cut_at_any_byte_neither_duplicate_nor_lose_a_trigger() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let proxy = Proxy::to_port(Cluster::shared().port());
    let schedule = Schedule::new(&fleet, &database)
        .url(proxy.url(database.url()))
        .job("tick", EVERY_SECOND, &short(&fleet), &[])
        .job("tock", EVERY_SECOND, &short(&fleet), &["overlap = \"wait\"", "on_crash = \"rerun\""]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    for bytes in [0, 1, 60, 150, 300, 500, 900, 1_500, 2_500, 4_000] {
        proxy.set(Mode::CutAfter(bytes));
        eventually("the proxy has cut the connection", WAIT_TIMEOUT, || proxy.mode() == Mode::Reset);
        let cut_at = Utc::now();
        proxy.set(Mode::Ok);
        for job in ["tick", "tock"] {
            database.wait_for_run(job, "after the cut", |run| run.scheduled_at > cut_at && run.state == "succeeded");
        }
    }
    let last = Utc::now() - TimeDelta::seconds(2);
    for job in ["tick", "tock"] {
        wait_until_accounted(&database, job, last);
    }
    fleet.drain(WAIT_TIMEOUT);
    let entries = fleet.ledger().read();
    entries.assert_locks_held();
    // The other job may run twice, because it has `on_crash = "rerun"`.
    let twice: Vec<_> =
        entries.runs_per_trigger().into_iter().filter(|((job, _), n)| job == "tick" && *n > 1).collect();
    assert!(twice.is_empty(), "{twice:?}");
}
