//! PostgreSQL outages while jobs run: shorter than a lease, longer than a lease, and limited to one session.

use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use cronlatch::lock::LeaseTiming;

use crate::daemon::accounting::wait_until_accounted;
use crate::daemon::jobs::{finish_first_runs, first_run_holds, first_run_ignores_term, run_of, short, wait_for_beat};
use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;
use crate::support::ledger::{Entry, Mark};
use crate::support::machine::{is_alive, uptime, uptime_of};
use crate::support::postgres::{Cluster, Shutdown};
use crate::support::proxy::{Mode, Proxy};
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some, stays};

const HOSTS: [&str; 2] = ["a", "b"];

/// Extra wait to ensure that the locks have also expired by the database's clock.
const EXPIRY_MARGIN: Duration = Duration::from_secs(1);

#[test]
#[ignore = "needs PostgreSQL"]
fn a_short_database_restart_stops_no_job() {
    let mut cluster = Cluster::start();
    let mut fleet = Fleet::new();
    let database = Database::postgres_in(&cluster);
    let (ttl, heartbeat, kill_grace) = (12_000, 1_500, 500);
    let schedule = Schedule::new(&fleet, &database)
        .timing(ttl, heartbeat, kill_grace)
        .job("one", EVERY_SECOND, &first_run_holds(&fleet, "one"), &[])
        .job("two", EVERY_SECOND, &first_run_holds(&fleet, "two"), &[])
        .job("tick", EVERY_SECOND, &short(&fleet), &[]);
    fleet.start(&HOSTS, |host| schedule.on(host));
    let running = [wait_for_beat(&fleet, "one"), wait_for_beat(&fleet, "two")];
    let all_live = || running.iter().all(|entry| is_alive(entry.pid));

    let survived = LeaseTiming::new(schedule.ttl(), schedule.heartbeat(), schedule.kill_grace()).unwrap();
    let survived = survived.survived_outage();
    let outage_start = uptime();
    cluster.stop(Shutdown::Immediate);
    stays("the jobs keep running during the outage", survived / 3, all_live);
    cluster.start_again();
    let outage = uptime() - outage_start;
    assert!(outage < survived, "the server took too long to start: down for {outage:?} of {survived:?}");
    let recovered_at = Utc::now();
    for job in ["job:one", "job:two"] {
        let renewed = || database.lock(job).is_some_and(|row| !row.is_released && row.renewed_at > recovered_at);
        eventually(format!("{job} is renewed"), WAIT_TIMEOUT, renewed);
    }
    // Later than every deadline set before the outage.
    let old_leases_expired_at = recovered_at + TimeDelta::from_std(schedule.ttl()).unwrap();
    stays("the jobs keep running after the outage", schedule.ttl(), || {
        Utc::now() > old_leases_expired_at || all_live()
    });
    finish_first_runs(&fleet);

    for entry in &running {
        let ended = |run: &Run| run.id == entry.run && run.is_final();
        let run = database.wait_for_run(&entry.job, "ends", ended);
        assert_eq!((run.state.as_str(), run.attempt, run.token), ("succeeded", 1, Some(entry.token)), "{run:#?}");
    }
    for daemon in fleet.daemons() {
        assert_eq!(daemon.log().events("database.lost").len(), 1, "it is logged once");
        daemon.wait_for_event("database.recovered", |_| true);
        assert!(daemon.log().events("run.lost").is_empty() && daemon.log().events("lock.lost").is_empty());
    }
    let later = database.wait_for_run("tick", "after the outage", |run| {
        run.scheduled_at > old_leases_expired_at && run.state == "succeeded"
    });
    wait_until_accounted(&database, "tick", later.scheduled_at);
    let entries = fleet.ledger().read();
    assert_eq!(entries.marked(Mark::Term).count(), 0);
    entries.assert_locks_held();
    entries.assert_each_trigger_ran_once();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_long_outage_kills_jobs_before_their_locks_expire_and_then_runs_resume() {
    let mut cluster = Cluster::start();
    let proxy = Proxy::to_port(cluster.port());
    let mut fleet = Fleet::new();
    let database = Database::postgres_in(&cluster);
    let schedule = Schedule::new(&fleet, &database)
        .url(proxy.url(database.url()))
        .timing(12_000, 2_000, 4_000)
        .job("one", EVERY_SECOND, &first_run_ignores_term(&fleet, "one"), &[])
        .job("two", EVERY_SECOND, &first_run_ignores_term(&fleet, "two"), &[])
        .job("tick", EVERY_SECOND, &short(&fleet), &[]);
    fleet.start(&HOSTS, |host| schedule.on(host));
    let running = [wait_for_beat(&fleet, "one"), wait_for_beat(&fleet, "two")];
    wait_for_start(&fleet, "tick");

    // Cut the connections before stopping the server, so that the lock rows can be read after the last renewal.
    proxy.set(Mode::Reset);
    let sessions = "SELECT count(*)::text FROM pg_stat_activity WHERE application_name LIKE 'cronlatch %'";
    eventually("no daemon has a session", WAIT_TIMEOUT, || database.query(sessions) == ["0"]);
    let outage_at = Utc::now();
    let expiries = running.each_ref().map(|entry| database.lock(&format!("job:{}", entry.job)).unwrap().expires_at);
    cluster.stop(Shutdown::Immediate);
    for (entry, expires_at) in running.iter().zip(expiries) {
        eventually(format!("{} is dead", entry.job), WAIT_TIMEOUT, || !is_alive(entry.pid));
        assert_killed_before_expiry(&fleet, entry, expires_at, &schedule);
    }
    let all_expired = expiries.into_iter().max().unwrap() + TimeDelta::from_std(EXPIRY_MARGIN).unwrap();
    eventually("all locks have expired", WAIT_TIMEOUT, || Utc::now() > all_expired);
    cluster.start_again();
    proxy.set(Mode::Ok);
    let recovered_at = Utc::now();

    for entry in &running {
        database.wait_for_run(&entry.job, "is lost", |run| run.id == entry.run && run.state == "lost");
        database
            .wait_for_run(&entry.job, "runs again", |run| run.scheduled_at > recovered_at && run.state == "succeeded");
    }
    let late = database.wait_for_run("tick", "after the outage", |run| {
        run.scheduled_at > recovered_at + TimeDelta::seconds(6) && run.state == "succeeded"
    });
    let without_run = wait_until_accounted(&database, "tick", late.scheduled_at);
    assert!(!without_run.is_empty(), "triggers of the outage are missed");
    for job in ["one", "two", "tick"] {
        let late: Vec<_> =
            database.runs_of(job).into_iter().filter(|run| is_late(run, outage_at, recovered_at)).collect();
        let caught_up = late.iter().filter(|run| run.trigger == "catch_up").count();
        // Each host retries only its newest pending trigger. Older ones were superseded.
        assert!(late.len() <= 2 && caught_up == 0, "a burst of {job}: {late:#?}");
    }
    let entries = fleet.ledger().read();
    entries.assert_locks_held();
    entries.assert_each_trigger_ran_once();
}

/// Whether a run was scheduled during the outage and claimed after it.
fn is_late(run: &Run, outage_at: DateTime<Utc>, recovered_at: DateTime<Utc>) -> bool {
    run.scheduled_at > outage_at && run.scheduled_at < recovered_at && run.claimed_at > Some(recovered_at)
}

/// Asserts that a job that ignores SIGTERM received it and was killed before its lock expired.
fn assert_killed_before_expiry(fleet: &Fleet, entry: &Entry, expires_at: DateTime<Utc>, schedule: &Schedule) {
    let entries = fleet.ledger().read();
    let term = entries.of_run(&entry.run).find(|entry| entry.mark == Mark::Term).expect("TERM comes first");
    let last = entries.of_run(&entry.run).last().unwrap();
    let expiry = uptime_of(expires_at);
    // If the machine stalls across the expiry, the job may write a beat before the shim gets to kill it. A job that
    // survived would write fifty per second.
    let late: Vec<_> = entries.of_run(&entry.run).map(|entry| entry.at).filter(|at| *at >= expiry).collect();
    assert!(late.len() <= 2, "{} lived at {late:?}, its lock was free from {expiry:?} on", entry.job);
    let grace = last.at.saturating_sub(term.at);
    assert!(grace >= schedule.kill_grace() / 4, "{} had a grace of only {grace:?}", entry.job);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn an_outage_just_after_startup_loses_no_trigger() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let proxy = Proxy::to_port(Cluster::shared().port());
    let schedule =
        Schedule::new(&fleet, &database).url(proxy.url(database.url())).job("tick", EVERY_SECOND, &short(&fleet), &[]);
    fleet.start(&HOSTS, |host| schedule.on(host));
    wait_for_start(&fleet, "tick");
    // The outage ends before the daemons' first catch-up scan.
    proxy.set(Mode::Reset);
    let recovered_at = Utc::now() + TimeDelta::milliseconds(3_500);
    eventually("the outage is over", WAIT_TIMEOUT, || Utc::now() > recovered_at);
    proxy.set(Mode::Ok);
    let later =
        database.wait_for_run("tick", "after the outage", |run| run.scheduled_at > recovered_at && run.is_final());
    wait_until_accounted(&database, "tick", later.scheduled_at);
    let late = database.runs_of("tick").into_iter().filter(|run| run.trigger == "catch_up").count();
    assert_eq!(late, 0, "an older trigger must not run after a newer one");
}

/// The database recognizes a repeated record by its end. With another end, a concurrent attempt or a retry after a lost
/// answer would add a second one.
#[test]
#[ignore = "needs PostgreSQL"]
fn every_attempt_to_record_an_outage_gives_it_the_same_end() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let proxy = Proxy::to_port(Cluster::shared().port());
    let schedule =
        Schedule::new(&fleet, &database).url(proxy.url(database.url())).job("tick", EVERY_SECOND, &short(&fleet), &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    wait_for_start(&fleet, "tick");
    // The attempts fail for two heartbeats, each of which samples the clock. Only a sequence survives their rollback.
    database.execute(
        "CREATE SEQUENCE attempts;
         CREATE SEQUENCE first_end;
         CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
             IF nextval('attempts') = 1 THEN
                 PERFORM setval('first_end', (extract(epoch FROM new.outage_to) * 1e6)::bigint);
                 RAISE lock_not_available;
             ELSIF now() < new.outage_to + interval '3 seconds' THEN
                 RAISE lock_not_available;
             END IF;
             RETURN new;
         END $$;
         CREATE TRIGGER refuse BEFORE INSERT ON outages FOR EACH ROW EXECUTE FUNCTION refuse();
         DELETE FROM outages",
    );
    proxy.set(Mode::Reset);
    fleet["a"].wait_for_event("database.lost", |_| true);
    proxy.set(Mode::Ok);

    let ends = "SELECT (extract(epoch FROM outage_to) * 1e6)::bigint::text FROM outages ORDER BY outage_to";
    let recorded_end =
        eventually_some("the outage is recorded", WAIT_TIMEOUT, || database.query(ends).into_iter().next());
    assert_eq!(database.query("SELECT last_value::text FROM first_end"), [recorded_end]);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn leases_are_renewed_on_a_new_connection_when_the_heartbeat_one_hangs() {
    let mut fleet = Fleet::new();
    let cluster = Cluster::start();
    let database = Database::postgres_in(&cluster);
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, &first_run_holds(&fleet, "job"), &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    let running = wait_for_beat(&fleet, "job");
    wait_for_renewals(&database, 1, &running);

    let heartbeat_session = "SELECT pid::text FROM pg_stat_activity WHERE application_name = 'cronlatch a' \
                        AND state = 'idle' AND query LIKE '%cronlatch_renew%'";
    // Pause the backend between statements. During a statement it might hold the row lock.
    let paused = eventually_some("the heartbeat session is idle", WAIT_TIMEOUT, || {
        let pid = database.query(heartbeat_session).first()?.parse().ok()?;
        let paused = cluster.pause_backend(pid);
        let still_idle = database.query(heartbeat_session).iter().any(|idle| *idle == pid.to_string());
        still_idle.then_some(paused)
    });
    let renewals = (schedule.ttl().as_millis() / schedule.heartbeat().as_millis()) as usize + 2;
    wait_for_renewals(&database, renewals, &running);
    assert!(is_alive(running.pid));
    paused.resume();
    finish_first_runs(&fleet);
    let ended = database.wait_for_run("job", "ends", |run| run.id == running.run && run.is_final());
    assert_eq!((ended.state.as_str(), ended.token), ("succeeded", Some(running.token)));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn leases_survive_a_hang_in_any_one_session() {
    let mut fleet = Fleet::new();
    let cluster = Cluster::start();
    let database = Database::postgres_in(&cluster);
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, &first_run_holds(&fleet, "job"), &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    let running = wait_for_beat(&fleet, "job");
    wait_for_renewals(&database, 1, &running);

    let daemon_sessions = "SELECT pid::text FROM pg_stat_activity WHERE application_name = 'cronlatch a'";
    for pid in database.query(daemon_sessions) {
        // A long hang in one session makes the daemon close other sessions too.
        if !database.query(daemon_sessions).contains(&pid) {
            continue;
        }
        let paused = cluster.pause_backend(pid.parse().unwrap());
        wait_for_renewals(&database, 3, &running);
        drop(paused);
    }
    assert!(is_alive(running.pid));
    finish_first_runs(&fleet);
    let ended = database.wait_for_run("job", "ends", |run| run.id == running.run && run.is_final());
    assert_eq!((ended.state.as_str(), ended.token), ("succeeded", Some(running.token)));
    assert_eq!(run_of(&database, &running).attempt, 1);
}

/// Waits for `times` more renewals of a run's lock.
#[track_caller]
fn wait_for_renewals(database: &Database, times: usize, entry: &Entry) {
    let mut last = None;
    for _ in 0..=times {
        let renewed = || {
            let row = database.lock(&entry.lock)?;
            assert_eq!((row.token, row.is_released), (entry.token, false), "the lock is still the run's");
            (Some(row.renewed_at) != last).then_some(row.renewed_at)
        };
        last = Some(eventually_some(format!("{} is renewed", entry.lock), WAIT_TIMEOUT, renewed));
    }
}

#[track_caller]
fn wait_for_start(fleet: &Fleet, job: &str) {
    let started = || fleet.ledger().read().marked(Mark::Start).any(|entry| entry.job == job);
    eventually(format!("{job} has run"), WAIT_TIMEOUT, started);
}
