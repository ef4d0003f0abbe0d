//! Registering the jobs in each host's configuration.

use std::time::Duration;

use chrono::{DateTime, Utc};
use cronlatch::store::{FormerSchedule, JobProgress, JobRegistration, ProgressQuery, WatchedJob};
use cronlatch::trigger::Target;

use super::database::TestDb;
use super::fixtures::*;

on_both_databases!(
    a_new_jobs_watermark_starts_now,
    a_new_jobs_watermark_starts_when_its_host_read_the_configuration,
    an_edit_resets_the_watermark,
    only_a_changed_schedule_counts_as_an_edit,
    an_unchanged_job_keeps_its_watermark,
    an_edit_never_moves_the_watermark_back,
    a_job_keeps_its_pause_when_it_is_edited,
    each_daemons_definitions_are_stored_separately,
    many_hosts_register_the_same_jobs_at_once,
    hosts_that_disagree_on_targets_can_register_concurrently,
    an_edit_allows_for_claims_in_flight_during_the_start_delay,
    each_target_is_registered_and_edited_independently,
    changing_a_jobs_target_resets_the_watermark,
    a_removed_job_gets_a_new_watermark_when_it_returns,
    a_removed_job_keeps_its_watermark_if_another_host_has_it,
    a_crashed_daemon_keeps_a_watermark_only_until_its_host_restarts,
    a_removed_job_keeps_its_watermark_if_a_starting_daemon_has_it,
    a_forgotten_job_keeps_its_watermark_and_the_others_stay_defined,
    removing_a_job_leaves_another_hosts_watermark_alone,
    an_ineligible_host_gets_no_watermark,
    a_job_counts_as_edited_on_a_host_that_becomes_eligible_again,
    a_fleet_job_has_a_watermark_regardless_of_eligibility,
    the_edit_time_is_stored_per_target,
    an_edit_time_in_the_future_is_ignored,
    the_former_schedule_is_reported_for_triggers_before_an_edit,
);

async fn watermark(host: &Host) -> DateTime<Utc> {
    watermark_of(host, Target::fleet()).await
}

async fn watermark_of(host: &Host, target: Target) -> DateTime<Utc> {
    progress_of(host, target).await.unwrap().caught_up_through
}

async fn progress_of(host: &Host, target: Target) -> Option<JobProgress> {
    let queries = [ProgressQuery { job: job("backup"), target }];
    host.store.progress(&queries).await.unwrap().pop()
}

/// A job that runs on every host, as registered by `host`.
fn per_host_job(host: &Host, digest: &str) -> JobRegistration {
    JobRegistration { target: Target::from_column(host.name.as_str()), ..job_registration("backup", digest) }
}

async fn register(host: &Host, jobs: &[JobRegistration]) {
    host.store.register(host.instance, jobs, Duration::ZERO).await.unwrap();
}

async fn a_new_jobs_watermark_starts_now(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    host.register("backup", "one").await;
    assert_eq!(watermark(&host).await, noon());
}

async fn a_new_jobs_watermark_starts_when_its_host_read_the_configuration(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon() + TTL).await;
    for digest in ["one", "one", "two"] {
        host.store.register(host.instance, &[job_registration("backup", digest)], TTL).await.unwrap();
        assert!(watermark(&host).await >= noon());
    }
    db.sql("DELETE FROM job_progress").await;
    host.store.register(host.instance, &[job_registration("backup", "two")], TTL).await.unwrap();
    assert_eq!(watermark(&host).await, noon());
}

async fn an_edit_resets_the_watermark(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    host.register("backup", "one").await;
    db.freeze_clock(noon() + TTL).await;
    host.register("backup", "two").await;
    // The last ten seconds are excluded because their claims may still be in flight.
    assert_eq!(watermark(&host).await, noon() + TTL - 10 * SECOND);
}

async fn an_unchanged_job_keeps_its_watermark(db: &TestDb) {
    let (one, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    db.freeze_clock(noon()).await;
    one.register("backup", "one").await;
    db.freeze_clock(noon() + TTL).await;
    one.register("backup", "one").await;
    other.register("backup", "one").await;
    assert_eq!(watermark(&one).await, noon());
}

async fn an_edit_never_moves_the_watermark_back(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    host.register("backup", "one").await;
    db.freeze_clock(noon() - TTL).await;
    host.register("backup", "two").await;
    assert_eq!(watermark(&host).await, noon());
}

async fn a_job_keeps_its_pause_when_it_is_edited(db: &TestDb) {
    let host = Host::new(db, "web-1");
    host.register("backup", "one").await;
    db.sql("UPDATE jobs SET paused = true, paused_by = 'anna'").await;
    host.register("backup", "two").await;
    assert_eq!(db.count("jobs", "paused AND paused_by = 'anna' AND digest = 'two'").await, 1);
}

async fn each_daemons_definitions_are_stored_separately(db: &TestDb) {
    let (one, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    one.register("backup", "new").await;
    other.register("backup", "old").await;
    let digests = db.sql("SELECT digest FROM job_definitions ORDER BY digest").await;
    assert_eq!(digests, ["new", "old"]);
    // A job that was removed from the configuration is removed from the table.
    other.register("restore", "new").await;
    let jobs = db.sql("SELECT job, digest FROM job_definitions ORDER BY job").await;
    assert_eq!(jobs, ["backup|new", "restore|new"]);
}

async fn many_hosts_register_the_same_jobs_at_once(db: &TestDb) {
    let names: Vec<_> = (0..50).map(|number| format!("job-{number}")).collect();
    let hosts = warm_stores(db, 8).await.into_iter().map(|store| Host::with_store(store, "web")).enumerate();
    let registering = hosts.map(|(number, host)| {
        let digest = format!("digest-{}", number % 2);
        let mut jobs: Vec<_> = names.iter().map(|name| job_registration(name, &digest)).collect();
        // The configurations also list the jobs in different orders.
        jobs.rotate_left(number * 6);
        async move {
            for _ in 0..5 {
                host.store.register(host.instance, &jobs, Duration::ZERO).await.unwrap();
            }
        }
    });
    run_concurrently(registering).await;
    assert_eq!((db.count("jobs", "1 = 1").await, db.count("job_definitions", "1 = 1").await), (50, 400));
    assert_eq!(db.errors_logged(), [""; 0]);
}

/// Each host switches all watermarks between fleet and per-host targets while the others do the same.
async fn hosts_that_disagree_on_targets_can_register_concurrently(db: &TestDb) {
    db.look_for_deadlocks().await;
    let hosts = warm_stores(db, 8).await.into_iter().enumerate();
    let registering = hosts.map(|(number, store)| async move {
        let host = Host::with_store(store, &format!("web-{}", number % 4));
        for round in 0..10 {
            let is_per_host = (number + round) % 2 == 0;
            let target = if is_per_host { Target::from_column(host.name.as_str()) } else { Target::fleet() };
            let seen = (0..50).map(|job| JobRegistration {
                target: target.clone(),
                ..job_registration(&format!("job-{job}"), "digest")
            });
            let mut jobs: Vec<_> = seen.collect();
            jobs.rotate_left(number * 6);
            register(&host, &jobs).await;
            let watched = |JobRegistration { job, target, .. }| WatchedJob { job, target, alert_after: Some(TTL) };
            host.store.watch(&jobs.into_iter().map(watched).collect::<Vec<_>>()).await.unwrap();
        }
    });
    run_concurrently(registering).await;
    assert_eq!(db.errors_logged(), [""; 0]);
}

async fn an_edit_allows_for_claims_in_flight_during_the_start_delay(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let late = |digest| JobRegistration { start_delay: 90 * SECOND, ..job_registration("backup", digest) };
    db.freeze_clock(noon()).await;
    register(&host, &[late("one")]).await;
    // A new job has no claims in flight.
    assert_eq!(watermark(&host).await, noon());
    db.freeze_clock(noon() + 5 * TTL).await;
    register(&host, &[late("two")]).await;
    assert_eq!(watermark(&host).await, noon() + 5 * TTL - 100 * SECOND);
}

async fn each_target_is_registered_and_edited_independently(db: &TestDb) {
    let (one, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    let watermarks = async || {
        let mut found = Vec::new();
        for name in ["web-1", "web-2"] {
            found.push(watermark_of(&one, Target::from_column(name)).await);
        }
        found
    };
    db.freeze_clock(noon()).await;
    register(&one, &[per_host_job(&one, "one")]).await;
    db.freeze_clock(noon() + TTL).await;
    register(&other, &[per_host_job(&other, "one")]).await;
    assert_eq!(watermarks().await, [noon(), noon() + TTL]);
    db.freeze_clock(noon() + 2 * TTL).await;
    register(&one, &[per_host_job(&one, "two")]).await;
    assert_eq!(watermarks().await, [noon() + 2 * TTL - 10 * SECOND, noon() + TTL]);
    // The other host reloads later, which still counts as an edit for its target.
    db.freeze_clock(noon() + 3 * TTL).await;
    register(&other, &[per_host_job(&other, "two")]).await;
    assert_eq!(watermarks().await, [noon() + 2 * TTL - 10 * SECOND, noon() + 3 * TTL - 10 * SECOND]);
}

async fn changing_a_jobs_target_resets_the_watermark(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let fleet = job_registration("backup", "one");
    db.freeze_clock(noon()).await;
    for (number, job) in (0..).zip([fleet.clone(), per_host_job(&host, "every"), fleet, per_host_job(&host, "every")]) {
        let now = noon() + number * TTL;
        db.freeze_clock(now).await;
        register(&host, std::slice::from_ref(&job)).await;
        let expected = if number < 2 { now } else { now - 10 * SECOND };
        assert_eq!(watermark_of(&host, job.target).await, expected, "reading {number}");
    }
}

async fn a_removed_job_gets_a_new_watermark_when_it_returns(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let both =
        [job_registration("backup", "one"), JobRegistration { job: job("rotate"), ..per_host_job(&host, "one") }];
    db.freeze_clock(noon()).await;
    host.beat().await;
    register(&host, &both).await;
    register(&host, &[job_registration("restore", "one")]).await;
    db.freeze_clock(noon() + TTL).await;
    register(&host, &both).await;
    assert_eq!(watermark(&host).await, noon() + TTL - 10 * SECOND);
    let begun = super::database::text(noon() + TTL - 10 * SECOND);
    assert_eq!(db.count("job_progress", &format!("job = 'rotate' AND caught_up_through = '{begun}'")).await, 1);
}

async fn a_removed_job_keeps_its_watermark_if_another_host_has_it(db: &TestDb) {
    let (one, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    db.freeze_clock(noon()).await;
    for host in [&one, &other] {
        host.beat().await;
        register(host, &[job_registration("backup", "one")]).await;
    }
    register(&one, &[]).await;
    db.freeze_clock(noon() + TTL).await;
    register(&one, &[job_registration("backup", "one")]).await;
    assert_eq!(watermark(&one).await, noon());
}

async fn a_crashed_daemon_keeps_a_watermark_only_until_its_host_restarts(db: &TestDb) {
    let jobs =
        |host| [job_registration("backup", "one"), JobRegistration { job: job("own"), ..per_host_job(host, "one") }];
    let active = async || db.sql("SELECT job, target FROM job_progress WHERE digest <> '' ORDER BY job, target").await;
    let (crashed, other, successor) = (Host::new(db, "web-1"), Host::new(db, "web-2"), Host::new(db, "web-1"));
    db.freeze_clock(noon()).await;
    for host in [&crashed, &other] {
        register(host, &jobs(host)).await;
        host.beat().await;
    }
    db.freeze_clock(noon() + SECOND).await;
    register(&other, &[]).await;
    assert_eq!(active().await, ["backup|", "own|web-1"]);
    register(&successor, &jobs(&successor)).await;
    successor.beat().await;
    register(&successor, &[]).await;
    assert_eq!(active().await, [""; 0]);
}

/// A daemon registers its jobs just before its first heartbeat.
async fn a_removed_job_keeps_its_watermark_if_a_starting_daemon_has_it(db: &TestDb) {
    let (one, starting) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    db.freeze_clock(noon()).await;
    one.beat().await;
    register(&one, &[job_registration("backup", "one")]).await;
    register(&starting, &[job_registration("backup", "one")]).await;
    register(&one, &[]).await;
    starting.beat().await;
    db.freeze_clock(noon() + TTL).await;
    register(&starting, &[job_registration("backup", "one")]).await;
    assert_eq!(watermark(&starting).await, noon());
}

/// The successor of an upgrade does this if it finds a file invalid.
async fn a_forgotten_job_keeps_its_watermark_and_the_others_stay_defined(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let both = [job_registration("restore", "one"), job_registration("backup", "one")];
    db.freeze_clock(noon()).await;
    host.beat().await;
    register(&host, &both).await;
    host.store.forget_other_jobs(host.instance, &both[..1]).await.unwrap();
    assert_eq!(db.count("job_definitions", "job = 'restore'").await, 1);
    assert_eq!(db.count("job_definitions", "job = 'backup'").await, 0);
    register(&host, &both[..1]).await;
    assert_eq!(db.count("job_progress", "job = 'backup' AND digest = 'one'").await, 1);
}

async fn removing_a_job_leaves_another_hosts_watermark_alone(db: &TestDb) {
    let (one, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    db.freeze_clock(noon()).await;
    for host in [&one, &other] {
        host.beat().await;
        register(host, &[per_host_job(host, "one")]).await;
    }
    // This host is down for a while and will catch up on that period itself.
    other.store.leave(other.instance).await.unwrap();
    register(&one, &[]).await;
    db.freeze_clock(noon() + TTL).await;
    for host in [&one, &other] {
        register(host, &[per_host_job(host, "one")]).await;
    }
    assert_eq!(watermark_of(&one, Target::from_column("web-1")).await, noon() + TTL - 10 * SECOND);
    assert_eq!(watermark_of(&one, Target::from_column("web-2")).await, noon());
}

async fn an_ineligible_host_gets_no_watermark(db: &TestDb) {
    let (one, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    db.freeze_clock(noon()).await;
    register(&one, &[JobRegistration { serves: false, ..per_host_job(&one, "one") }]).await;
    register(&other, &[per_host_job(&other, "one")]).await;
    let target = |host: &Host| Target::from_column(host.name.as_str());
    assert_eq!(progress_of(&one, target(&one)).await, None);
    assert_eq!(watermark_of(&one, target(&other)).await, noon());
    // The definition is stored anyway.
    assert_eq!(db.count("job_definitions", "job = 'backup' AND digest = 'one'").await, 2);
    // The job counts as new on this host once the host is eligible.
    db.freeze_clock(noon() + TTL).await;
    register(&one, &[per_host_job(&one, "one")]).await;
    let begun = progress_of(&one, target(&one)).await.unwrap();
    assert_eq!((begun.caught_up_through, begun.edited_at), (noon() + TTL, None));
}

async fn a_job_counts_as_edited_on_a_host_that_becomes_eligible_again(db: &TestDb) {
    let (one, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    let target = |host: &Host| Target::from_column(host.name.as_str());
    db.freeze_clock(noon()).await;
    for host in [&one, &other] {
        register(host, &[per_host_job(host, "one")]).await;
    }
    for _ in 0..2 {
        register(&one, &[JobRegistration { serves: false, ..per_host_job(&one, "one") }]).await;
        assert_eq!(watermark_of(&one, target(&one)).await, noon());
    }
    let again = noon() + TTL;
    db.freeze_clock(again).await;
    for host in [&one, &other] {
        register(host, &[per_host_job(host, "one")]).await;
    }
    let edited = progress_of(&one, target(&one)).await.unwrap();
    assert_eq!((edited.caught_up_through, edited.edited_at), (again - 10 * SECOND, Some(again)));
    let untouched = progress_of(&one, target(&other)).await.unwrap();
    assert_eq!((untouched.caught_up_through, untouched.edited_at), (noon(), None));
}

async fn a_fleet_job_has_a_watermark_regardless_of_eligibility(db: &TestDb) {
    let (one, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    db.freeze_clock(noon()).await;
    register(&one, &[JobRegistration { serves: false, ..job_registration("backup", "one") }]).await;
    assert_eq!(watermark(&one).await, noon());
    db.freeze_clock(noon() + TTL).await;
    register(&other, &[job_registration("backup", "one")]).await;
    assert_eq!(watermark(&one).await, noon());
}

async fn the_edit_time_is_stored_per_target(db: &TestDb) {
    let (one, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    let edits = async || {
        let mut found = Vec::new();
        for name in ["web-1", "web-2"] {
            found.push(progress_of(&one, Target::from_column(name)).await.unwrap().edited_at);
        }
        found
    };
    for (number, digest) in [(0, "one"), (1, "one"), (2, "two"), (3, "two")] {
        db.freeze_clock(noon() + number * TTL).await;
        register(&one, &[per_host_job(&one, digest)]).await;
        register(&other, &[per_host_job(&other, "one")]).await;
        let edited_at = (number >= 2).then(|| noon() + 2 * TTL);
        assert_eq!(edits().await, [edited_at, None], "{digest}, reading {number}");
    }
    // A registration that only refreshes `seen_at` is not an edit either.
    db.sql("UPDATE job_progress SET seen_at = '2001-01-01T00:00:00.000Z'").await;
    register(&one, &[per_host_job(&one, "two")]).await;
    assert_eq!(edits().await, [Some(noon() + 2 * TTL), None]);
    register(&one, &[per_host_job(&one, "three")]).await;
    assert_eq!(edits().await, [Some(noon() + 3 * TTL), None]);
}

async fn an_edit_time_in_the_future_is_ignored(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    host.register("backup", "one").await;
    let ahead = noon() + 60 * TTL;
    db.freeze_clock(ahead).await;
    host.register("backup", "two").await;
    let edited_at = async || progress_of(&host, Target::fleet()).await.unwrap().edited_at;
    assert_eq!(edited_at().await, Some(ahead));
    db.freeze_clock(noon() + TTL).await;
    assert_eq!(edited_at().await, None);
}

async fn the_former_schedule_is_reported_for_triggers_before_an_edit(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let with_schedule = |digest: &str| JobRegistration {
        schedule: Some(format!("ticks {digest}")),
        ..job_registration("backup", digest)
    };
    let former = async || {
        let progress = progress_of(&host, Target::fleet()).await.unwrap();
        (progress.caught_up_through, progress.former)
    };
    let former_schedule = |digest: &str, since| Some(FormerSchedule { schedule: format!("ticks {digest}"), since });
    db.freeze_clock(noon()).await;
    register(&host, &[with_schedule("one")]).await;
    assert_eq!(former().await, (noon(), None));
    for (minute, digest, before) in [
        (1, "two", former_schedule("one", None)),
        (2, "two", former_schedule("one", None)),
        (3, "three", former_schedule("two", Some(noon() + TTL))),
    ] {
        db.freeze_clock(noon() + minute * TTL).await;
        register(&host, &[with_schedule(digest)]).await;
        assert_eq!(former().await, (noon(), before), "{digest}");
    }
    // Neither a host of an earlier version nor a host that disables the job records a schedule.
    db.sql("UPDATE job_progress SET digest = 'four'").await;
    assert_eq!(former().await.1, None);
    register(&host, &[with_schedule("four")]).await;
    assert_eq!(former().await.1, None);
    register(&host, &[job_registration("backup", "off")]).await;
    register(&host, &[with_schedule("on")]).await;
    assert_eq!(former().await, (noon() + 3 * TTL - 10 * SECOND, None));
}

async fn only_a_changed_schedule_counts_as_an_edit(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let once = r#"[["at","1"]]"#;
    for (digest, schedule, edits) in [("1", once, 0), ("2", once, 0), ("3", "[]", 1)] {
        let job = JobRegistration { schedule: Some(schedule.to_owned()), ..job_registration("backup", digest) };
        host.store.register(host.instance, &[job], Duration::ZERO).await.unwrap();
        assert_eq!(db.count("job_progress", "edited_at IS NOT NULL").await, edits, "digest {digest}");
    }
}
