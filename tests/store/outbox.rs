//! The notification outbox: which outcomes are queued, and how hosts share the queues.

use chrono::TimeDelta;
use cronlatch::store::{CatchUpPlan, OutcomeSubject, RangeKind, RunResult, TriggerRange};
use cronlatch::trigger::{MissedReason, RunState, Trigger};

use super::catching_up::minute;
use super::database::TestDb;
use super::fixtures::*;
use super::notification_leases::record_notification;

on_both_databases!(
    an_outcome_is_queued_once_in_its_own_transaction,
    a_success_is_queued_only_if_it_can_cause_a_notification,
    losses_misses_and_shutdowns_are_queued,
    a_queue_has_one_try_at_a_time_and_keeps_its_order,
    a_row_written_while_the_clock_was_ahead_is_due,
    late_and_abandoned_rows_are_reported_and_can_be_discarded,
    a_subscription_lasts_as_long_as_its_definition,
    a_mute_covers_the_cluster_incidents_about_its_job,
);

async fn subscribed_host(db: &TestDb) -> Host {
    db.freeze_clock(noon()).await;
    let host = Host::new(db, "web-1");
    host.register("backup", "digest").await;
    host.store.subscribe(&[("backup", "digest", false)]).await.unwrap();
    db.freeze_clock(minute(60)).await;
    host
}

async fn end(host: &Host, job: &str, at: i64, state: RunState) {
    let run = host.run(&host.claim(job, minute(at))).await;
    host.store.finish(&run, &RunResult { finished_at: minute(at), ..run_result(state) }, &[]).await.unwrap();
}

async fn queued(db: &TestDb) -> Vec<String> {
    db.sql("SELECT event FROM notifications ORDER BY seq").await
}

async fn an_outcome_is_queued_once_in_its_own_transaction(db: &TestDb) {
    let host = subscribed_host(db).await;
    end(&host, "other", 1, RunState::Failed).await;
    let run = host.run(&host.claim("backup", minute(1))).await;
    db.sql("BEGIN; UPDATE runs SET state = 'failed' WHERE job = 'backup'; ROLLBACK").await;
    assert_eq!(queued(db).await, [""; 0]);
    for _ in 0..2 {
        host.store.finish(&run, &failure(), &[]).await.unwrap();
    }
    assert_eq!(db.sql("SELECT job, event, host, destination FROM notifications").await, ["backup|failed|web-1|"]);
}

async fn a_success_is_queued_only_if_it_can_cause_a_notification(db: &TestDb) {
    let host = subscribed_host(db).await;
    let after_success = async |at| {
        end(&host, "backup", at, RunState::Succeeded).await;
        let events = queued(db).await;
        db.sql("DELETE FROM notifications").await;
        events
    };
    assert_eq!(after_success(2).await, [""; 0]);
    end(&host, "backup", 1, RunState::Failed).await;
    assert_eq!(after_success(3).await, ["failed", "succeeded"], "the failure may yet be reported");
    record_notification(&host, minute(1), true).await;
    assert_eq!(after_success(4).await, ["succeeded"], "a recovery is due");
    record_notification(&host, minute(4), false).await;
    assert_eq!(after_success(5).await, [""; 0]);
    host.store.subscribe(&[("backup", "digest", true)]).await.unwrap();
    assert_eq!(after_success(6).await, ["succeeded"]);
}

async fn losses_misses_and_shutdowns_are_queued(db: &TestDb) {
    let host = subscribed_host(db).await;
    let range = |at, kind, reason| TriggerRange { kind, from: minute(at), to: minute(at), count: 1, reason };
    let ranges =
        vec![range(1, RangeKind::Missed, MissedReason::TooOld), range(2, RangeKind::Paused, MissedReason::Paused)];
    assert!(host.store.catch_up(&CatchUpPlan { ranges, ..watermark_plan(noon(), minute(2)) }).await.unwrap());
    host.run(&host.claim("backup", minute(3))).await;
    db.let_expire("job:backup").await;
    assert_eq!(host.store.recover(None).await.unwrap().lost.len(), 1);
    for (at, reason, counts) in [(4, "cancelled by anna", false), (5, "drained", true)] {
        let run = host.run(&host.claim("backup", minute(at))).await;
        let result = RunResult { reason: Some(reason.to_owned()), ..run_result(RunState::Cancelled) };
        host.store.finish(&run, &result, &[]).await.unwrap();
        let subject = OutcomeSubject::Trigger(Trigger::scheduled(job("backup"), minute(at)));
        assert_eq!(host.store.standing(&subject).await.unwrap().is_some(), counts, "{reason}");
    }
    assert_eq!(queued(db).await, ["missed", "lost", "cancelled"]);
}

async fn a_queue_has_one_try_at_a_time_and_keeps_its_order(db: &TestDb) {
    let host = subscribed_host(db).await;
    end(&host, "backup", 1, RunState::Failed).await;
    end(&host, "backup", 2, RunState::Succeeded).await;
    let head = async || {
        let mut heads = host.store.poll_outbox().await.unwrap().0;
        assert_eq!(heads.len(), 1, "{heads:?}");
        heads.remove(0)
    };
    let first = head().await;
    assert!(host.store.lease_notification(&first, TTL).await.unwrap().unwrap().blocks_others);
    assert!(host.store.lease_notification(&first, TTL).await.unwrap().is_none(), "another host listed the same row");
    assert_eq!((head().await.seq, head().await.due_in), (first.seq, TTL));

    db.freeze_clock(minute(62)).await;
    let expired = head().await;
    assert_eq!((expired.tries, expired.due_for), (1, 60 * SECOND));
    host.store.lease_notification(&expired, TTL).await.unwrap().unwrap();
    host.store.postpone_notification(&first, SECOND, Some("late answer")).await.unwrap();
    assert_eq!(head().await.due_in, TTL, "the earlier try no longer has the row");
    host.store.postpone_notification(&expired, PAUSE, Some("refused")).await.unwrap();
    assert_eq!(head().await.due_in, PAUSE);
    host.store.delete_notification(&expired).await.unwrap();
    let second = head().await;
    assert_eq!(second.event, "succeeded");
    assert!(!host.store.lease_notification(&second, TTL).await.unwrap().unwrap().blocks_others);
}

async fn a_row_written_while_the_clock_was_ahead_is_due(db: &TestDb) {
    let host = subscribed_host(db).await;
    end(&host, "backup", 1, RunState::Failed).await;
    db.freeze_clock(minute(30)).await;
    assert!(host.store.poll_outbox().await.unwrap().0[0].due_in.is_zero());
}

async fn late_and_abandoned_rows_are_reported_and_can_be_discarded(db: &TestDb) {
    let host = subscribed_host(db).await;
    let reported = async || {
        let queues = host.store.undelivered().await.unwrap().into_iter();
        queues.map(|queue| (queue.is_abandoned, queue.count)).collect::<Vec<_>>()
    };
    for at in 1..=3 {
        end(&host, "backup", at, RunState::Failed).await;
    }
    assert_eq!(reported().await, []);
    db.freeze_clock(minute(64)).await;
    assert_eq!(reported().await, [(false, 3)]);
    let head = host.store.poll_outbox().await.unwrap().0.remove(0);
    host.store.close_notification(&head, Some("refused")).await.unwrap();
    host.store.prune_outbox().await.unwrap();
    assert_eq!(reported().await, [(false, 2), (true, 1)]);

    db.freeze_clock(minute(65) + TimeDelta::days(1)).await;
    assert_eq!(reported().await, [(false, 2)]);
    host.store.prune_outbox().await.unwrap();
    assert_eq!(host.store.discard_undelivered("other", &head.destination, &by_anna()).await.unwrap(), 0);
    assert_eq!(host.store.discard_undelivered("backup", &head.destination, &by_anna()).await.unwrap(), 2);
    assert_eq!(queued(db).await, [""; 0]);
}

async fn a_subscription_lasts_as_long_as_its_definition(db: &TestDb) {
    let host = subscribed_host(db).await;
    let after_pruning = async || {
        host.store.prune_outbox().await.unwrap();
        db.count("subscriptions", "job = 'backup'").await
    };
    assert_eq!(after_pruning().await, 1);
    host.register("backup", "edited").await;
    assert_eq!(after_pruning().await, 1, "the host may be about to subscribe again");
    let run = host.run(&host.claim("backup", minute(60))).await;
    db.freeze_clock(minute(90)).await;
    assert_eq!(after_pruning().await, 1, "the run may have the old definition");
    host.store.finish(&run, &success(), &[]).await.unwrap();
    assert_eq!(after_pruning().await, 0);
}

async fn a_mute_covers_the_cluster_incidents_about_its_job(db: &TestDb) {
    let host = subscribed_host(db).await;
    db.sql("UPDATE jobs SET muted_until = '2099-01-01T00:00:00.000Z'").await;
    for (name, is_muted) in [("replaced/backup", true), ("on_stop_pending/backup", true), ("host/backup", false)] {
        db.sql(&format!("INSERT INTO incidents (name, destination) VALUES ('{name}', 'notify.ops')")).await;
        let rows = host.store.incident_rows(Some(name)).await.unwrap();
        assert_eq!(rows[0].is_muted, is_muted, "{name}");
    }
}
