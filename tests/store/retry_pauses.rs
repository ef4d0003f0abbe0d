//! The delay before a retry: a run that is requeued or lost during it keeps the remaining delay.

use cronlatch::store::{Claim, Recorded, RunKey, Taken};
use cronlatch::trigger::{RunState, TriggerKind};

use super::database::TestDb;
use super::fixtures::*;

on_both_databases!(
    a_retry_requeued_during_its_delay_keeps_the_delay_and_start_deadline,
    a_retry_lost_during_its_delay_is_rerun_after_the_remaining_delay,
    a_retry_lost_after_starting_is_rerun_immediately,
);

/// Starts a run that is scheduled at noon and has two reruns left.
async fn running(host: &Host, name: &str) -> RunKey {
    let run = host.run(&Claim { reruns_left: 2, ..host.claim(name, noon()) }).await;
    assert!(host.store.start(&run, noon()).await.unwrap());
    run
}

/// The deadline counts from the end of the delay.
async fn a_retry_requeued_during_its_delay_keeps_the_delay_and_start_deadline(db: &TestDb) {
    let (one, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    db.freeze_clock(noon()).await;
    let mut retries = Vec::new();
    for name in ["taken", "late"] {
        let first = one.run(&Claim { start_deadline: 5 * SECOND, ..one.claim(name, noon()) }).await;
        let next = next_attempt(&first);
        one.store.retry(&first, &failure(), next.run, 40 * SECOND).await.unwrap();
        retries.push(next);
    }
    db.freeze_clock(noon() + 20 * SECOND).await;
    for retry in &retries {
        assert!(one.store.requeue(retry, "draining").await.unwrap());
        let waiting = row(&one.store, retry.run).await;
        assert_eq!(waiting.state, RunState::Waiting);
        assert_eq!(
            (waiting.not_before, waiting.wait_until),
            (Some(noon() + 40 * SECOND), Some(noon() + 40 * SECOND + WEEK))
        );
    }
    db.freeze_clock(noon() + 40 * SECOND - MILLISECOND).await;
    assert_eq!(other.store.recover(None).await.unwrap(), Recovered::default());
    assert_eq!(other.store.waiting(&other.name).await.unwrap(), []);
    assert_eq!(other.store.take_single(retries[0].run, &other.claimant("job:taken")).await.unwrap(), Taken::NotNow);
    db.freeze_clock(noon() + 40 * SECOND).await;
    assert_eq!(other.store.waiting(&other.name).await.unwrap().len(), 2);
    let taken = other.take(retries[0].run, "job:taken").await;
    db.freeze_clock(noon() + 40 * SECOND + WEEK).await;
    assert!(other.store.start(&taken, noon()).await.unwrap());
    let overdue = other.store.recover(None).await.unwrap().overdue;
    assert_eq!(
        overdue.iter().map(|run| (run.run, run.state)).collect::<Vec<_>>(),
        [(retries[1].run, RunState::Missed)]
    );
}

async fn a_retry_lost_during_its_delay_is_rerun_after_the_remaining_delay(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    let mut reruns = Vec::new();
    for name in ["crashed", "ended"] {
        let first = running(&host, name).await;
        let next = next_attempt(&first);
        host.store.retry(&first, &failure(), next.run, 40 * SECOND).await.unwrap();
        if name == "ended" {
            assert_eq!(
                host.store.finish(&next, &run_result(RunState::Lost), &[]).await.unwrap().recorded,
                Recorded::Yes
            );
        } else {
            db.let_expire("job:crashed").await;
            assert_eq!(host.store.recover(None).await.unwrap().lost.len(), 1);
        }
        let rows = host.store.history(&everything()).await.unwrap();
        reruns.push(rows.into_iter().find(|row| row.job == name && row.attempt == 3).unwrap());
    }
    for rerun in &reruns {
        let times = (rerun.not_before, rerun.wait_until);
        assert_eq!(times, (Some(noon() + 40 * SECOND), Some(noon() + 40 * SECOND + WEEK)), "{rerun:?}");
        assert_eq!((rerun.state, rerun.kind), (RunState::Waiting, TriggerKind::Rerun));
    }
    assert_eq!(host.store.waiting(&host.name).await.unwrap(), []);
    db.freeze_clock(noon() + 40 * SECOND).await;
    assert_eq!(host.store.waiting(&host.name).await.unwrap().len(), 2);
    // If the rerun is taken and lost again before it starts, the next rerun has no delay left.
    host.take(reruns[0].run, "job:crashed").await;
    db.let_expire("job:crashed").await;
    let rerun = host.store.recover(None).await.unwrap().lost[0].rerun.unwrap();
    let rerun = row(&host.store, rerun).await;
    assert_eq!((rerun.not_before, rerun.wait_until), (None, Some(noon() + 40 * SECOND + WEEK)));
}

/// The start proves that the delay was over, whatever the database's clock shows.
async fn a_retry_lost_after_starting_is_rerun_immediately(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    let first = running(&host, "backup").await;
    let next = next_attempt(&first);
    host.store.retry(&first, &failure(), next.run, 40 * SECOND).await.unwrap();
    assert!(host.store.start(&next, noon()).await.unwrap());
    db.let_expire("job:backup").await;
    let rerun = host.store.recover(None).await.unwrap().lost[0].rerun.unwrap();
    assert_eq!(row(&host.store, rerun).await.wait_until, Some(noon() + WEEK));
    host.take(rerun, "job:backup").await;
}
