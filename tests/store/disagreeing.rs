//! Detecting jobs whose definitions differ between hosts.

use std::time::Duration;

use cronlatch::fleet::HostName;
use cronlatch::store::{Disagreement, HostHeartbeat};

use super::database::TestDb;
use super::fixtures::*;

on_both_databases!(
    hosts_with_the_same_schedule_agree,
    differing_versions_are_reported_with_their_hosts,
    a_job_missing_on_a_host_is_reported,
    dead_and_departed_hosts_are_ignored,
    daemons_on_the_same_host_are_listed_once,
    the_first_100_disagreements_are_reported_in_name_order,
    jobs_are_not_compared_if_schedule_digests_match,
);

/// Creates a live host with the given job names and digests.
async fn host(db: &TestDb, name: &str, jobs: &[(&str, &str)]) -> Host {
    let host = Host::new(db, name);
    load_config(&host, jobs).await;
    host
}

async fn load_config(host: &Host, jobs: &[(&str, &str)]) {
    let seen: Vec<_> = jobs.iter().map(|(name, digest)| job_registration(name, digest)).collect();
    host.store.register(host.instance, &seen, Duration::ZERO).await.unwrap();
    let schedule_digest = jobs.iter().map(|(name, digest)| format!("{name} {digest}")).collect::<Vec<_>>().join(";");
    host.store.beat(&HostHeartbeat { schedule_digest, ..beat(host) }).await.unwrap();
}

fn names(hosts: &[&str]) -> Vec<HostName> {
    hosts.iter().map(|name| HostName::new(*name).unwrap()).collect()
}

fn disagreement(job: &str, versions: &[(&str, &[&str])], missing_on: &[&str]) -> Disagreement {
    let versions = versions.iter().map(|(digest, hosts)| ((*digest).to_owned(), names(hosts))).collect();
    Disagreement { job: job.to_owned(), versions, missing_on: names(missing_on) }
}

async fn hosts_with_the_same_schedule_agree(db: &TestDb) {
    let alone = host(db, "web-1", &[("backup", "one")]).await;
    assert_eq!(alone.store.disagreements().await.unwrap(), []);
    host(db, "web-2", &[("backup", "one")]).await;
    assert_eq!(alone.store.disagreements().await.unwrap(), []);
}

async fn differing_versions_are_reported_with_their_hosts(db: &TestDb) {
    host(db, "web-3", &[("backup", "b"), ("same", "s")]).await;
    host(db, "web-1", &[("backup", "b"), ("same", "s")]).await;
    let two = host(db, "web-2", &[("backup", "a"), ("same", "s")]).await;
    let expected = disagreement("backup", &[("a", &["web-2"]), ("b", &["web-1", "web-3"])], &[]);
    assert_eq!(two.store.disagreements().await.unwrap(), [expected]);
    load_config(&two, &[("backup", "b"), ("same", "s")]).await;
    assert_eq!(two.store.disagreements().await.unwrap(), []);
}

async fn a_job_missing_on_a_host_is_reported(db: &TestDb) {
    let one = host(db, "web-1", &[("backup", "one"), ("same", "s")]).await;
    host(db, "web-2", &[("same", "s"), ("zone", "z")]).await;
    host(db, "web-3", &[]).await;
    let expected = [
        disagreement("backup", &[("one", &["web-1"])], &["web-2", "web-3"]),
        disagreement("same", &[("s", &["web-1", "web-2"])], &["web-3"]),
        disagreement("zone", &[("z", &["web-2"])], &["web-1", "web-3"]),
    ];
    assert_eq!(one.store.disagreements().await.unwrap(), expected);
}

async fn dead_and_departed_hosts_are_ignored(db: &TestDb) {
    db.freeze_clock(noon()).await;
    host(db, "dead", &[("backup", "old")]).await;
    db.freeze_clock(noon() + 31 * SECOND).await;
    let leaving = host(db, "leaving", &[("backup", "older")]).await;
    let one = host(db, "web-1", &[("backup", "new")]).await;
    let expected = disagreement("backup", &[("new", &["web-1"]), ("older", &["leaving"])], &[]);
    assert_eq!(one.store.disagreements().await.unwrap(), [expected]);
    leaving.store.leave(leaving.instance).await.unwrap();
    assert_eq!(one.store.disagreements().await.unwrap(), []);
}

async fn daemons_on_the_same_host_are_listed_once(db: &TestDb) {
    let one = host(db, "web-1", &[("backup", "new")]).await;
    host(db, "web-1", &[("backup", "new")]).await;
    host(db, "web-1", &[("backup", "old")]).await;
    for _ in 0..2 {
        host(db, "web-2", &[]).await;
    }
    let expected = disagreement("backup", &[("new", &["web-1"]), ("old", &["web-1"])], &["web-2"]);
    assert_eq!(one.store.disagreements().await.unwrap(), [expected]);
}

async fn the_first_100_disagreements_are_reported_in_name_order(db: &TestDb) {
    // Upper case sorts before lower case on both databases.
    let named: Vec<_> = (0..130).map(|number| format!("{}-{number:03}", if number < 5 { 'Z' } else { 'a' })).collect();
    let jobs: Vec<_> = named.iter().map(|name| (name.as_str(), "one")).collect();
    let one = host(db, "web-1", &jobs).await;
    host(db, "web-2", &[]).await;
    let reported: Vec<_> = one.store.disagreements().await.unwrap().into_iter().map(|found| found.job).collect();
    assert_eq!(reported, named[..100]);
}

async fn jobs_are_not_compared_if_schedule_digests_match(db: &TestDb) {
    let one = host(db, "web-1", &[("backup", "one")]).await;
    let two = host(db, "web-2", &[("backup", "one")]).await;
    // No real daemon produces this state: the jobs differ but the schedule digests match.
    two.store.register(two.instance, &[job_registration("backup", "two")], Duration::ZERO).await.unwrap();
    assert_eq!(one.store.disagreements().await.unwrap(), []);
}
