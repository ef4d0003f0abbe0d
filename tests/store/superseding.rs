//! Which waiting runs a newer, replacing trigger of the same job supersedes.

use std::time::Duration;

use cronlatch::store::Claim;
use cronlatch::trigger::{RunId, RunState};

use super::database::TestDb;
use super::fixtures::*;
use super::replacing::{manual, replacing, state_of, state_with_reason, stop, wait_to_replace};

on_both_databases!(only_perishable_runs_are_superseded, retries_and_reruns_are_not_superseded,);

async fn only_perishable_runs_are_superseded(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let (owed, perishable) = (host.claim("backup", now - 9 * SECOND), manual(&host, now - 8 * SECOND));
    for (claim, reason) in [(&owed, "draining"), (&perishable, "no_room")] {
        host.store.give_back(&host.run(claim).await, reason).await.unwrap();
    }
    let run = host.run(&host.claim("backup", now - SECOND)).await;
    wait_to_replace(&host, now).await;
    stop(&host, &run).await;
    assert_eq!(row(&host.store, owed.run).await.state, RunState::Waiting);
    assert_eq!(state_of(&host, perishable.run).await, state_with_reason(RunState::Skipped, "superseded"));
}

/// Leaves a requeued retry of the first claim and a rerun of the second waiting, and returns their IDs.
async fn queue_retry_and_rerun(host: &Host, db: &TestDb, claims: [Claim; 2]) -> [RunId; 2] {
    let [first, second] = claims;
    let failed = host.run(&first).await;
    let retry = next_attempt(&failed);
    host.store.retry(&failed, &failure(), retry.run, Duration::ZERO).await.unwrap();
    assert!(host.store.give_back(&retry, "draining").await.unwrap());
    host.run(&Claim { reruns_left: 1, ..second }).await;
    db.let_expire("job:backup").await;
    let rerun = host.store.recover(None).await.unwrap().lost[0].rerun.unwrap();
    [retry.run, rerun]
}

async fn retries_and_reruns_are_not_superseded(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let requested = [9, 8].map(|ago| manual(&host, now - ago * SECOND));
    let scheduled = [7, 1].map(|ago| host.claim("backup", now - ago * SECOND));
    let mut waiting = queue_retry_and_rerun(&host, db, requested).await.to_vec();
    waiting.extend(queue_retry_and_rerun(&host, db, scheduled).await);
    let run = host.run(&replacing(&host, now - 5 * SECOND)).await;
    stop(&host, &run).await;
    for attempt in waiting {
        assert_eq!(row(&host.store, attempt).await.state, RunState::Waiting);
    }
}
