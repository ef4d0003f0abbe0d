//! Pruning of jobs that run on every host: only the watermarks of departed hosts are deleted.

use std::collections::BTreeMap;
use std::time::Duration;

use cronlatch::store::{Claimed, JobRegistration, ProgressQuery, RunResult};
use cronlatch::trigger::Target;

use super::database::TestDb;
use super::fixtures::*;
use super::pruning::{day, keep};

on_both_databases!(
    watermarks_of_long_absent_hosts_are_pruned,
    stopped_and_dead_hosts_stay_until_they_are_forgotten,
    a_watermark_registered_by_a_returning_host_is_kept,
    definitions_are_kept_for_a_starting_daemon_and_pruned_for_a_dead_one,
    a_pruned_trigger_is_forgotten_for_every_target,
);

/// A job that each host runs.
fn per_host_job(host: &Host, name: &str) -> JobRegistration {
    JobRegistration { target: Target::from_column(host.name.as_str()), ..job_registration(name, "digest") }
}

async fn watermarks_of_long_absent_hosts_are_pruned(db: &TestDb) {
    let (stays, goes, crashes) = (Host::new(db, "stays"), Host::new(db, "goes"), Host::new(db, "crashes"));
    db.freeze_clock(day(0)).await;
    for host in [&stays, &goes, &crashes] {
        host.beat().await;
        let jobs =
            [per_host_job(host, "rotate"), per_host_job(host, "taken out"), job_registration("backup", "digest")];
        host.store.register(host.instance, &jobs, Duration::ZERO).await.unwrap();
    }
    // The hosts stay up for a long time without a reload, and then two of them disappear.
    let jobs = [per_host_job(&stays, "rotate"), job_registration("backup", "digest")];
    stays.store.register(stays.instance, &jobs, Duration::ZERO).await.unwrap();
    for number in 1..=40 {
        db.freeze_clock(day(number)).await;
        for host in [&stays, &goes, &crashes] {
            host.beat().await;
        }
        stays.store.prune_all(&keep(10)).await.unwrap();
    }
    goes.store.leave(goes.instance).await.unwrap();
    let remaining = async || db.sql("SELECT job, target FROM job_progress ORDER BY job, target").await;
    let of_stays = ["backup|", "rotate|stays"];
    let all = ["backup|", "rotate|crashes", "rotate|goes", "rotate|stays", "taken out|crashes", "taken out|goes"];
    assert_eq!(remaining().await, all);
    for (number, expected) in [(48, &all[..]), (49, &all[..]), (53, &of_stays[..]), (200, &of_stays[..])] {
        db.freeze_clock(day(number)).await;
        stays.beat().await;
        stays.store.prune_all(&keep(10)).await.unwrap();
        assert_eq!(remaining().await, expected, "day {number}");
    }
}

async fn stopped_and_dead_hosts_stay_until_they_are_forgotten(db: &TestDb) {
    let hosts = ["dies", "stops"].map(|name| Host::new(db, name));
    let (store, records) = (&hosts[0].store, &hosts[0].store);
    db.freeze_clock(day(0)).await;
    for host in &hosts {
        store.register(host.instance, &[per_host_job(host, "rotate")], Duration::ZERO).await.unwrap();
        records.set_host_jobs(&host.name, "digest", &BTreeMap::new()).await.unwrap();
        host.beat().await;
    }
    store.leave(hosts[1].instance).await.unwrap();
    let queries = [ProgressQuery { job: job("rotate"), target: Target::from_column("stops") }];
    for number in [100, 200] {
        db.freeze_clock(day(number)).await;
        store.prune_all(&keep(10)).await.unwrap();
        assert_eq!(records.absent_hosts().await.unwrap().len(), 2);
        assert_eq!(
            db.count(
                "job_progress",
                "target IN (SELECT host FROM host_jobs WHERE stopped_at IS NOT NULL AND NOT forgotten)"
            )
            .await,
            2
        );
        assert_eq!(db.sql("SELECT host FROM host_jobs WHERE has_died").await, ["dies"]);
        let watermark = store.progress(&queries).await.unwrap()[0].caught_up_through;
        assert_eq!(watermark, day(number - 10), "it must not keep the job's old runs from being pruned");
    }
    for host in &hosts {
        assert!(records.forget_host(&host.name, None).await.unwrap());
    }
    db.freeze_clock(day(300)).await;
    store.prune_all(&keep(10)).await.unwrap();
    assert_eq!([db.count("host_jobs", "true").await, db.count("job_progress", "true").await], [0, 0]);
}

async fn a_watermark_registered_by_a_returning_host_is_kept(db: &TestDb) {
    let (host, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    db.freeze_clock(day(0)).await;
    let jobs = [per_host_job(&host, "rotate")];
    host.store.register(host.instance, &jobs, Duration::ZERO).await.unwrap();
    // The host returns after a year, and another host prunes before its first heartbeat.
    db.freeze_clock(day(365)).await;
    let again = Host::new(db, "web-1");
    again.store.register(again.instance, &jobs, Duration::ZERO).await.unwrap();
    other.store.prune_all(&keep(10)).await.unwrap();
    let queries = [ProgressQuery { job: job("rotate"), target: jobs[0].target.clone() }];
    assert_eq!(host.store.progress(&queries).await.unwrap()[0].caught_up_through, day(0));
}

async fn definitions_are_kept_for_a_starting_daemon_and_pruned_for_a_dead_one(db: &TestDb) {
    let (starting, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    db.freeze_clock(day(0)).await;
    starting.register("backup", "digest").await;
    for (number, remaining) in [(0, 1), (1, 0)] {
        db.freeze_clock(day(number)).await;
        other.store.prune_all(&keep(10)).await.unwrap();
        assert_eq!(db.count("job_definitions", "job = 'backup'").await, remaining, "day {number}");
    }
}

async fn a_pruned_trigger_is_forgotten_for_every_target(db: &TestDb) {
    let (one, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    db.freeze_clock(day(-1)).await;
    for host in [&one, &other] {
        host.store.register(host.instance, &[per_host_job(host, "backup")], Duration::ZERO).await.unwrap();
    }
    let claim = |host: &Host, at| {
        let mut claim = host.claim("backup", at);
        claim.trigger.target = Target::from_column(host.name.as_str());
        claim.claimant.resource = resource(&format!("job:backup@{}", host.name));
        claim
    };
    for number in 0..4 {
        db.freeze_clock(day(number)).await;
        let run = one.run(&claim(&one, day(number))).await;
        one.store.finish(&run, &RunResult { finished_at: day(number), ..success() }, &[]).await.unwrap();
    }
    db.freeze_clock(day(4)).await;
    assert_eq!(one.store.prune_all(&keep(2)).await.unwrap().runs, 2);
    for host in [&one, &other] {
        assert_eq!(host.store.claim_single(&claim(host, day(1))).await.unwrap(), Claimed::Forgotten);
        let queries = [ProgressQuery { job: job("backup"), target: Target::from_column(host.name.as_str()) }];
        let found = host.store.progress(&queries).await.unwrap().remove(0);
        assert_eq!((found.caught_up_through, found.settled_through), (day(-1), day(1)));
    }
    other.run(&claim(&other, day(2))).await;
}
