//! Hosts that hear when somebody asks for something, instead of looking each second.

use std::time::{Duration, Instant};

use cronlatch::store::{Cancel, DrainRequest, Listener, Location, Notified, SharedStore, Taken};

use super::by_hand::wish;
use super::database::{TestDb, cluster};
use super::fixtures::*;
use super::forcing::force;

on_postgres!(
    who_listens_hears_of_all_that_is_asked_for_and_of_hosts_that_go,
    who_listens_can_look_over_the_same_connection,
    much_that_is_asked_for_at_once_is_little_to_hear,
    who_listens_hears_nothing_of_another_cluster_in_the_same_database,
    what_may_leave_a_run_waiting_stirs_its_process,
    a_session_that_was_ended_hears_nothing_and_says_so,
    who_goes_waits_for_the_end_of_the_connection_that_listened,
    who_has_no_connection_to_spare_does_not_listen,
);
on_sqlite!(nobody_can_listen_to_a_file);

/// A wait that takes this long has failed.
const PATIENCE: Duration = Duration::from_secs(20);

/// Whatever stirs has done so before its call returned.
const MOMENT: Duration = Duration::from_millis(10);

fn with_connections(db: &TestDb, max_connections: u32) -> SharedStore {
    db.store_with(|options| (options.listens, options.max_connections) = (true, max_connections))
}

async fn listener(db: &TestDb) -> Box<dyn Listener> {
    with_connections(db, 4).listen().await.unwrap().expect("a server that is asked itself lets hear")
}

async fn hears(listener: &mut Box<dyn Listener>, of: &str) -> Notified {
    let heard = tokio::time::timeout(PATIENCE, listener.notified()).await;
    heard.unwrap_or_else(|_| panic!("nothing was heard of {of}")).unwrap()
}

async fn who_listens_hears_of_all_that_is_asked_for_and_of_hosts_that_go(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    register_long_ago(db, &host, "backup", "digest").await;
    let run = host.run(&host.claim("backup", noon())).await;
    let mut listener = listener(db).await;
    let by = || "anna@web-1".to_owned();
    host.store.request_start(&wish("backup")).await.unwrap();
    assert_eq!(hears(&mut listener, "a trigger by hand").await, Notified::Asked);
    host.store.request_cancel(run.run, &Cancel { by: by(), reason: None }).await.unwrap();
    assert_eq!(hears(&mut listener, "a cancel").await, Notified::Asked);
    host.store.drain(&DrainRequest { host: host.name.clone(), by: by(), reason: None }).await.unwrap();
    assert_eq!(hears(&mut listener, "a drain").await, Notified::Asked);
    host.store.undrain(&host.name).await.unwrap();
    assert_eq!(hears(&mut listener, "the end of a drain").await, Notified::Asked);
    host.store.force_release(&force("job:backup")).await.unwrap();
    assert_eq!(hears(&mut listener, "a lock that is taken away").await, Notified::Asked);
    host.store.leave(host.instance).await.unwrap();
    assert_eq!(hears(&mut listener, "a host that goes").await, Notified::Asked);
    host.store.notify_of_waiting().await.unwrap();
    assert_eq!(hears(&mut listener, "runs that wait").await, Notified::RunsWait);
}

async fn who_listens_can_look_over_the_same_connection(db: &TestDb) {
    let host = Host::new(db, "web-1");
    host.register("backup", "digest").await;
    let mut listener = listener(db).await;
    host.store.request_start(&wish("backup")).await.unwrap();
    let asked = listener.asked_for(host.instance, false).await.unwrap();
    assert_eq!(asked, host.store.asked_for(host.instance, false).await.unwrap());
    assert_eq!(asked.starts.len(), 1);
    assert_eq!(hears(&mut listener, "what came before the look").await, Notified::Asked);
}

async fn much_that_is_asked_for_at_once_is_little_to_hear(db: &TestDb) {
    const MANY: u32 = 50;
    let host = Host::new(db, "web-1");
    host.register("backup", "digest").await;
    let mut listener = listener(db).await;
    for _ in 0..MANY {
        host.store.request_start(&wish("backup")).await.unwrap();
    }
    let mut heard = 0;
    while tokio::time::timeout(SECOND, listener.notified()).await.is_ok() {
        heard += 1;
    }
    assert!((1..MANY / 2).contains(&heard), "{heard}");
}

async fn who_listens_hears_nothing_of_another_cluster_in_the_same_database(db: &TestDb) {
    let mut listener = listener(db).await;
    db.sql("CREATE SCHEMA other").await;
    let url = db.as_postgres().url_as("postgres");
    let join = if url.contains('?') { '&' } else { '?' };
    let url = format!("{url}{join}options[search_path]=other");
    let place = Location::Postgres { url, password: None, pooler: false, direct_url: None };
    let other = Host::with_store(db.store_with(|options| options.location = place), "web-1");
    other.store.migrate().await.unwrap();
    other.store.leave(other.instance).await.unwrap();
    db.store().notify_of_waiting().await.unwrap();
    assert_eq!(hears(&mut listener, "runs that wait").await, Notified::RunsWait, "or else something was asked for");
}

async fn what_may_leave_a_run_waiting_stirs_its_process(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    register_long_ago(db, &host, "backup", "digest").await;
    let stirred = async |by: &str| {
        let stirred = tokio::time::timeout(PATIENCE, host.store.stirred()).await;
        stirred.unwrap_or_else(|_| panic!("{by} stirs nobody"));
    };
    let claim = host.claim("backup", noon());
    let run = host.run(&claim).await;
    stirred("a claim").await;
    host.store.give_back(&run, "drain").await.unwrap();
    stirred("what is given back").await;
    let run = host.take(claim.run, "job:backup").await;
    stirred("what is taken").await;
    let in_vain = host.store.take(claim.run, &host.claimant("job:backup")).await.unwrap();
    assert!(matches!(in_vain, Taken::Gone), "{in_vain:?}");
    assert!(tokio::time::timeout(MOMENT, host.store.stirred()).await.is_err(), "it left all as it was");
    host.store.finish(&run, &success(), &[]).await.unwrap();
    stirred("an end").await;
    host.store.recover(None).await.unwrap();
    stirred("a recovery").await;
    assert!(tokio::time::timeout(MOMENT, host.store.stirred()).await.is_err());
}

async fn a_session_that_was_ended_hears_nothing_and_says_so(db: &TestDb) {
    let mut listener = listener(db).await;
    let end = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity \
               WHERE datname = current_database() AND pid <> pg_backend_pid()";
    db.sql(end).await;
    let heard = tokio::time::timeout(PATIENCE, listener.notified()).await.expect("the end of a connection is noticed");
    heard.unwrap_err();
    with_connections(db, 4).listen().await.unwrap().expect("the next one hears");
}

/// Else the server would send to nobody what is asked for, and complain in its log, as often as all hosts start anew.
async fn who_goes_waits_for_the_end_of_the_connection_that_listened(db: &TestDb) {
    let host = Host::with_store(with_connections(db, 4), "web-1");
    let listener = host.store.listen().await.unwrap().expect("it can listen");
    let listening = "datname = current_database() AND application_name LIKE '% listening'";
    let session = db.sql(format!("SELECT pid FROM pg_stat_activity WHERE {listening}")).await;
    let paused = cluster().pause_backend(session.concat().parse().unwrap());
    drop(listener);
    let began = Instant::now();
    host.store.leave(host.instance).await.unwrap();
    assert!(began.elapsed() > SECOND / 4, "its connection has not ended");
    paused.resume();
}

async fn who_has_no_connection_to_spare_does_not_listen(db: &TestDb) {
    assert!(with_connections(db, 3).listen().await.unwrap().is_none());
}

async fn nobody_can_listen_to_a_file(db: &TestDb) {
    assert!(with_connections(db, 4).listen().await.unwrap().is_none());
    db.store().notify_of_waiting().await.unwrap();
}
