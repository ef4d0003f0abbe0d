//! What pruning means for jobs that run on every host: watermarks of hosts that are gone go, others stay.

use std::time::Duration;

use cronlatch::store::{Claimed, JobRegistration, ProgressQuery, RunResult};
use cronlatch::trigger::Target;

use super::database::TestDb;
use super::fixtures::*;
use super::pruning::{day, keep};

on_both_databases!(
    watermarks_of_hosts_that_are_gone_for_long_go,
    a_watermark_that_a_returning_host_registers_stays,
    what_a_daemon_that_begins_has_registered_stays_and_what_one_that_is_gone_had_goes,
    what_was_pruned_is_forgotten_for_every_target,
);

/// A job that each host runs.
fn of_every_host(host: &Host, name: &str) -> JobRegistration {
    JobRegistration { target: Target::from_column(host.name.as_str()), ..seen(name, "digest") }
}

async fn watermarks_of_hosts_that_are_gone_for_long_go(db: &TestDb) {
    let (stays, goes, crashes) = (Host::new(db, "stays"), Host::new(db, "goes"), Host::new(db, "crashes"));
    db.freeze_clock(day(0)).await;
    for host in [&stays, &goes, &crashes] {
        host.beat().await;
        let jobs = [of_every_host(host, "rotate"), of_every_host(host, "taken out"), seen("backup", "digest")];
        host.store.register(host.instance, &jobs, Duration::ZERO).await.unwrap();
    }
    // Up for a long time without a reload, and then gone.
    let jobs = [of_every_host(&stays, "rotate"), seen("backup", "digest")];
    stays.store.register(stays.instance, &jobs, Duration::ZERO).await.unwrap();
    for number in 1..=40 {
        db.freeze_clock(day(number)).await;
        for host in [&stays, &goes, &crashes] {
            host.beat().await;
        }
        stays.store.prune(&keep(10)).await.unwrap();
    }
    goes.store.leave(goes.instance).await.unwrap();
    let left = async || db.sql("SELECT job, target FROM job_progress ORDER BY job, target").await;
    let of_stays = ["backup|", "rotate|stays"];
    let all = ["backup|", "rotate|crashes", "rotate|goes", "rotate|stays", "taken out|crashes", "taken out|goes"];
    assert_eq!(left().await, all);
    for (number, expected) in [(48, &all[..]), (49, &all[..]), (53, &of_stays[..]), (200, &of_stays[..])] {
        db.freeze_clock(day(number)).await;
        stays.beat().await;
        stays.store.prune(&keep(10)).await.unwrap();
        assert_eq!(left().await, expected, "day {number}");
    }
}

async fn a_watermark_that_a_returning_host_registers_stays(db: &TestDb) {
    let (host, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    db.freeze_clock(day(0)).await;
    let jobs = [of_every_host(&host, "rotate")];
    host.store.register(host.instance, &jobs, Duration::ZERO).await.unwrap();
    // Back after a year, and before its first beat another one prunes.
    db.freeze_clock(day(365)).await;
    let again = Host::new(db, "web-1");
    again.store.register(again.instance, &jobs, Duration::ZERO).await.unwrap();
    other.store.prune(&keep(10)).await.unwrap();
    let asked = [ProgressQuery { job: job("rotate"), target: jobs[0].target.clone() }];
    assert_eq!(host.store.progress(&asked).await.unwrap()[0].caught_up_through, day(0));
}

async fn what_a_daemon_that_begins_has_registered_stays_and_what_one_that_is_gone_had_goes(db: &TestDb) {
    let (begins, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    db.freeze_clock(day(0)).await;
    begins.register("backup", "digest").await;
    for (number, left) in [(0, 1), (1, 0)] {
        db.freeze_clock(day(number)).await;
        other.store.prune(&keep(10)).await.unwrap();
        assert_eq!(db.count("job_definitions", "job = 'backup'").await, left, "day {number}");
    }
}

async fn what_was_pruned_is_forgotten_for_every_target(db: &TestDb) {
    let (one, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    db.freeze_clock(day(-1)).await;
    for host in [&one, &other] {
        host.store.register(host.instance, &[of_every_host(host, "backup")], Duration::ZERO).await.unwrap();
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
    assert_eq!(one.store.prune(&keep(2)).await.unwrap().runs, 2);
    for host in [&one, &other] {
        assert_eq!(host.store.claim(&claim(host, day(1))).await.unwrap(), Claimed::Forgotten);
        let asked = [ProgressQuery { job: job("backup"), target: Target::from_column(host.name.as_str()) }];
        let found = host.store.progress(&asked).await.unwrap().remove(0);
        assert_eq!((found.caught_up_through, found.settled_through), (day(-1), day(1)));
    }
    other.run(&claim(&other, day(2))).await;
}
