//! Notifications (`LISTEN`), which let hosts react to requests without polling every second.

use std::assert_matches;
use std::time::{Duration, Instant};

use cronlatch::store::{Cancel, DrainRequest, Listener, Location, Notified, Store, Taken};

use super::database::{TestDb, cluster};
use super::fixtures::*;
use super::forced_release::force;
use super::manual_triggers::manual_request;

on_postgres!(
    a_listener_is_notified_of_requests_and_departing_hosts,
    a_listener_can_poll_over_the_same_connection,
    a_burst_of_requests_is_coalesced,
    a_listener_ignores_another_cluster_in_the_same_database,
    calls_that_may_leave_a_run_waiting_wake_the_local_process,
    a_terminated_listener_returns_an_error,
    leaving_waits_for_the_listener_connection_to_close,
    a_store_without_a_spare_connection_does_not_listen,
);
on_sqlite!(sqlite_does_not_support_listening);

/// A wait that takes this long fails the test.
const TIMEOUT: Duration = Duration::from_secs(20);

/// A short wait is enough, because a call signals its wake-up before it returns.
const SHORT_WAIT: Duration = Duration::from_millis(10);

fn with_connections(db: &TestDb, max_connections: u32) -> Store {
    db.store_with(|options| (options.listens, options.max_connections) = (true, max_connections))
}

async fn listener(db: &TestDb) -> Listener {
    with_connections(db, 4).listen().await.unwrap().expect("a direct connection supports listening")
}

async fn next_notification(listener: &mut Listener, event: &str) -> Notified {
    let received = tokio::time::timeout(TIMEOUT, listener.notified()).await;
    received.unwrap_or_else(|_| panic!("no notification for {event}")).unwrap()
}

async fn a_listener_is_notified_of_requests_and_departing_hosts(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    register_long_ago(db, &host, "backup", "digest").await;
    let run = host.run(&host.claim("backup", noon())).await;
    let mut listener = listener(db).await;
    let by = || "anna@web-1".to_owned();
    host.store.request_start(&manual_request("backup")).await.unwrap();
    assert_eq!(next_notification(&mut listener, "a manual trigger").await, Notified::Asked);
    host.store.request_cancel(run.run, &Cancel { by: by(), reason: None }).await.unwrap();
    assert_eq!(next_notification(&mut listener, "a cancellation").await, Notified::Asked);
    host.store.drain(&DrainRequest { host: host.name.clone(), by: by(), reason: None }).await.unwrap();
    assert_eq!(next_notification(&mut listener, "a drain").await, Notified::Asked);
    host.store.undrain(&host.name, &by_anna()).await.unwrap();
    assert_eq!(next_notification(&mut listener, "the end of a drain").await, Notified::Asked);
    host.store.force_release(&force("job:backup")).await.unwrap();
    assert_eq!(next_notification(&mut listener, "a forced release").await, Notified::Asked);
    host.store.leave(host.instance).await.unwrap();
    assert_eq!(next_notification(&mut listener, "a departing host").await, Notified::Asked);
    host.store.notify_of_waiting().await.unwrap();
    assert_eq!(next_notification(&mut listener, "waiting runs").await, Notified::RunsWait);
}

async fn a_listener_can_poll_over_the_same_connection(db: &TestDb) {
    let host = Host::new(db, "web-1");
    host.register("backup", "digest").await;
    let mut listener = listener(db).await;
    host.store.request_start(&manual_request("backup")).await.unwrap();
    let pending = listener.poll(host.instance, false).await.unwrap().0;
    assert_eq!(pending, host.store.requests(host.instance, false).await.unwrap());
    assert_eq!(pending.starts.len(), 1);
    assert_eq!(next_notification(&mut listener, "a request made before the poll").await, Notified::Asked);
}

async fn a_burst_of_requests_is_coalesced(db: &TestDb) {
    const MANY: u32 = 50;
    let host = Host::new(db, "web-1");
    host.register("backup", "digest").await;
    let mut listener = listener(db).await;
    for _ in 0..MANY {
        host.store.request_start(&manual_request("backup")).await.unwrap();
    }
    let mut received = 0;
    while tokio::time::timeout(SECOND, listener.notified()).await.is_ok() {
        received += 1;
    }
    assert!((1..MANY / 2).contains(&received), "{received}");
}

async fn a_listener_ignores_another_cluster_in_the_same_database(db: &TestDb) {
    let mut listener = listener(db).await;
    db.sql("CREATE SCHEMA other").await;
    let url = db.as_postgres().url_as("postgres");
    let join = if url.contains('?') { '&' } else { '?' };
    let url = format!("{url}{join}options[search_path]=other");
    let other_location = Location::Postgres { url, password: None, pooler: false, direct_url: None };
    let other = Host::with_store(db.store_with(|options| options.location = other_location), "web-1");
    other.store.migrate().await.unwrap();
    other.store.leave(other.instance).await.unwrap();
    db.store().notify_of_waiting().await.unwrap();
    assert_eq!(
        next_notification(&mut listener, "waiting runs").await,
        Notified::RunsWait,
        "the other cluster's notification must not arrive"
    );
}

async fn calls_that_may_leave_a_run_waiting_wake_the_local_process(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    register_long_ago(db, &host, "backup", "digest").await;
    let stirred = async |by: &str| {
        let stirred = tokio::time::timeout(TIMEOUT, host.store.stirred()).await;
        stirred.unwrap_or_else(|_| panic!("no wake-up after {by}"));
    };
    let claim = host.claim("backup", noon());
    let run = host.run(&claim).await;
    stirred("a claim").await;
    host.store.requeue(&run, "drain").await.unwrap();
    stirred("a requeue").await;
    let run = host.take(claim.run, "job:backup").await;
    stirred("a take").await;
    let second_take = host.store.take_single(claim.run, &host.claimant("job:backup")).await.unwrap();
    assert_matches!(second_take, Taken::Gone);
    assert!(tokio::time::timeout(SHORT_WAIT, host.store.stirred()).await.is_err(), "a failed take causes no wake-up");
    host.store.finish(&run, &success(), &[]).await.unwrap();
    stirred("a finish").await;
    host.store.recover(None).await.unwrap();
    stirred("a recovery").await;
    assert!(tokio::time::timeout(SHORT_WAIT, host.store.stirred()).await.is_err());
}

async fn a_terminated_listener_returns_an_error(db: &TestDb) {
    let mut listener = listener(db).await;
    let end = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity \
               WHERE datname = current_database() AND pid <> pg_backend_pid()";
    db.sql(end).await;
    let received = tokio::time::timeout(TIMEOUT, listener.notified()).await.expect("the closed connection is detected");
    received.unwrap_err();
    with_connections(db, 4).listen().await.unwrap().expect("a new listener can connect");
}

/// Otherwise the server would send notifications to a closed connection and log an error whenever all hosts restart.
async fn leaving_waits_for_the_listener_connection_to_close(db: &TestDb) {
    let host = Host::with_store(with_connections(db, 4), "web-1");
    let listener = host.store.listen().await.unwrap().expect("the store can listen");
    let listening = "datname = current_database() AND application_name LIKE '% listening'";
    let session = db.sql(format!("SELECT pid FROM pg_stat_activity WHERE {listening}")).await;
    let paused = cluster().pause_backend(session.concat().parse().unwrap());
    drop(listener);
    let began = Instant::now();
    host.store.leave(host.instance).await.unwrap();
    assert!(began.elapsed() > SECOND / 4, "leave waits while the listener's connection is open");
    paused.resume();
}

async fn a_store_without_a_spare_connection_does_not_listen(db: &TestDb) {
    assert!(with_connections(db, 3).listen().await.unwrap().is_none());
}

async fn sqlite_does_not_support_listening(db: &TestDb) {
    assert!(with_connections(db, 4).listen().await.unwrap().is_none());
    db.store().notify_of_waiting().await.unwrap();
}
