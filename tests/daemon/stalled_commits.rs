//! The server takes statements, but their commits do not complete.

use std::time::{Duration, Instant};

use chrono::{DateTime, Utc};
use tokio::runtime::Runtime;

use crate::support::cli::run_cli;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::pgbouncer::Pgbouncer;
use crate::support::postgres::Cluster;
use crate::support::proxy::{Mode, Proxy};
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule, once_in};
use crate::support::wait::{WAIT_TIMEOUT, eventually, stays};

/// Keeps the transaction of each claim from committing until the table `released` has a row.
const STALL_CLAIMS: &str = "
    CREATE TABLE released ();
    CREATE FUNCTION stall() RETURNS trigger LANGUAGE plpgsql AS $$
    BEGIN
        WHILE NOT EXISTS (SELECT FROM released) LOOP
            PERFORM pg_sleep(0.1);
        END LOOP;
        RETURN NULL;
    END $$;
    CREATE CONSTRAINT TRIGGER stall AFTER INSERT ON runs INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION stall()";

fn sessions(database: &Database, condition: &str) -> usize {
    let own = "datname = current_database() AND split_part(application_name, ' - ', 1) = 'cronlatch a'";
    database.query(&format!("SELECT pid::text FROM pg_stat_activity WHERE {own} AND {condition}")).len()
}

/// Starts host `a` with enough jobs that a claim is never blocked by the stalled one before it.
fn start_busy_host(database: &Database, url: &str) -> Fleet {
    start_busy_host_with(database, url, "")
}

fn start_busy_host_with(database: &Database, url: &str, database_keys: &str) -> Fleet {
    let mut fleet = Fleet::new();
    let schedule = Schedule::new(&fleet, database).url(url).slow_heartbeat();
    let schedule =
        (0..20).fold(schedule, |it, n| it.job(&format!("job-{n}"), &format!("{n}/20 * * * * *"), "true", &[]));
    let schedule = schedule.job("tick", EVERY_SECOND, "true", &[]);
    fleet.start(&["a"], |host| schedule.on(host).replace("[database]\n", &format!("[database]\n{database_keys}")));
    wait_for_success_after(database, Utc::now());
    fleet
}

fn wait_for_success_after(database: &Database, time: DateTime<Utc>) {
    database.wait_for_run("tick", "succeeds", |run| run.scheduled_at > time && run.state == "succeeded");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn an_absent_synchronous_standby_does_not_make_sessions_pile_up() {
    let cluster = Cluster::start();
    let database = Database::postgres_in(&cluster);
    let fleet = start_busy_host(&database, database.url());
    let require_standby = |name: &str| {
        database.execute(&format!("ALTER SYSTEM SET synchronous_standby_names = '{name}'"));
        database.execute("SELECT pg_reload_conf()");
    };
    require_standby("absent");
    // Four connections and that of a retried renewal may be stalled or open, and a few more only ask about them.
    stays("the daemon keeps few sessions", Duration::from_secs(25), || {
        sessions(&database, "wait_event = 'SyncRep'") <= 5 && sessions(&database, "true") <= 8
    });
    assert!(sessions(&database, "wait_event = 'SyncRep'") > 0, "the commits were not cancelled");
    assert_eq!(fleet["a"].log().events("database.lost").len(), 1);
    let doctor = run_cli(&fleet.config_path("a"), &["doctor"]);
    assert!(doctor.code != 0 && doctor.stdout.contains("Commits are waiting for a synchronous standby"), "{doctor:?}");
    require_standby("");
    wait_for_success_after(&database, Utc::now());
    assert!(!cluster.log().contains("canceling"), "{}", cluster.log());
}

#[test]
#[ignore = "needs PostgreSQL and PgBouncer"]
fn sessions_do_not_pile_up_if_a_pooler_renames_them() {
    let cluster = Cluster::start();
    let database = Database::postgres_in(&cluster);
    let pooler = Pgbouncer::before_with(&cluster, 20, "application_name_add_host = 1");
    let keys = format!("pooler = true\ndirect_url = {:?}\n", database.url());
    let _fleet = start_busy_host_with(&database, &pooler.url(database.url(), &cluster), &keys);
    database.execute("ALTER SYSTEM SET synchronous_standby_names = 'absent'");
    database.execute("SELECT pg_reload_conf()");
    let stalled = || sessions(&database, "wait_event = 'SyncRep' AND application_name LIKE '% - %'");
    stays("few sessions are stalled", Duration::from_secs(25), || stalled() <= 5);
    assert!(stalled() > 0);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_daemon_leaves_a_primary_whose_synchronous_standby_was_promoted() {
    let (primary, runtime) = (Cluster::start(), Runtime::new().unwrap());
    let database = Database::postgres_in(&primary);
    let standby = runtime.block_on(primary.start_standby());
    let (old, new) = (format!("127.0.0.1:{}", primary.port()), format!("127.0.0.1:{}", standby.port()));
    let _fleet = start_busy_host(&database, &database.url().replace(&old, &format!("{old},{new}")));
    runtime.block_on(standby.promote());
    wait_for_success_after(&Database::at(database.url().replace(&old, &new)), Utc::now());
    assert!(sessions(&database, "wait_event = 'SyncRep'") > 0, "the old primary is still running");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_claim_that_commits_long_after_its_timeout_does_not_block_its_job() {
    let (mut fleet, database) = (Fleet::new(), Database::postgres());
    database.execute(STALL_CLAIMS);
    let schedule = Schedule::new(&fleet, &database).timing(600_000, 5_000, 500);
    let schedule =
        schedule.job("once", &once_in(Duration::ZERO).0, "true", &["start_deadline = \"5s\"", "catch_up = \"latest\""]);
    fleet.start(&["a"], |host| schedule.on(host));
    eventually("the claim stalls", WAIT_TIMEOUT, || sessions(&database, "wait_event = 'PgSleep'") > 0);
    // Longer than any statement of a claim can take.
    let release_at = Instant::now() + Duration::from_secs(21);
    eventually("the claim is old", 2 * WAIT_TIMEOUT, || Instant::now() > release_at);
    database.execute("INSERT INTO released DEFAULT VALUES");
    let run = database.wait_for_run("once", "ends", |run| run.is_final());
    assert_eq!((run.state.as_str(), run.trigger.as_str()), ("succeeded", "catch_up"));
    assert_eq!(database.held_locks(), [""; 0]);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_role_that_may_not_see_the_sessions_reconnects_after_a_timeout() {
    let cluster = Cluster::start();
    let database = Database::postgres_in(&cluster);
    database.execute("CREATE ROLE tenant LOGIN; GRANT ALL ON SCHEMA public TO tenant");
    database.execute("REVOKE SELECT ON pg_stat_activity FROM PUBLIC");
    let proxy = Proxy::to_port(cluster.port());
    let fleet = start_busy_host(&database, &proxy.url(&database.url().replacen("postgres@", "tenant@", 1)));
    proxy.set(Mode::StallDown);
    fleet["a"].wait_for_event("database.lost", |_| true);
    proxy.set(Mode::Ok);
    database.execute("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'tenant'");
    wait_for_success_after(&database, Utc::now());
    let doctor = run_cli(&fleet.config_path("a"), &["doctor"]);
    assert!(doctor.stdout.contains("token cache") && !doctor.stdout.contains("permission denied"), "{doctor:?}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_trigger_whose_commit_stalls_warns_that_it_may_take_effect() {
    let (mut fleet, database) = (Fleet::new(), Database::postgres());
    database.execute(&STALL_CLAIMS.replace("ON runs", "ON requests"));
    let schedule = Schedule::new(&fleet, &database).slow_heartbeat().job("manual", NEVER, "true", &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    let trigger = run_cli(&fleet.config_path("a"), &["trigger", "manual"]);
    assert!(trigger.code == 69 && trigger.stderr.contains("The request may still take effect"), "{trigger:?}");
    database.execute("INSERT INTO released DEFAULT VALUES");
    database.wait_for_run("manual", "succeeds", |run| run.state == "succeeded");
}
