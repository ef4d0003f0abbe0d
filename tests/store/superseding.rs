//! Which waiting runs a newer, replacing trigger of the same job supersedes.

use std::time::Duration;

use cronlatch::store::Claim;
use cronlatch::trigger::{RunId, RunState, TriggerKind};

use super::database::TestDb;
use super::fixtures::*;
use super::replacing::{manual, replacing, state_of, state_with_reason, stop, wait_to_replace};

on_both_databases!(
    late_downstream_and_manual_runs_are_not_superseded,
    retries_and_reruns_of_older_triggers_are_superseded,
    retries_and_reruns_of_manual_or_newer_triggers_are_not_superseded,
);

async fn late_downstream_and_manual_runs_are_not_superseded(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let mut waiting = Vec::new();
    for (number, kind) in [TriggerKind::CatchUp, TriggerKind::After, TriggerKind::Manual].into_iter().enumerate() {
        let ago = Duration::from_secs(60 + number as u64);
        let run = host.run(&Claim { kind, ..host.claim("backup", now - ago) }).await;
        host.store.give_back(&run, "draining").await.unwrap();
        waiting.push(run.run);
    }
    let run = host.run(&replacing(&host, now - SECOND)).await;
    wait_to_replace(&host, now).await;
    stop(&host, &run).await;
    for run in waiting {
        assert_eq!(row(&host.store, run).await.state, RunState::Waiting);
    }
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

async fn retries_and_reruns_of_older_triggers_are_superseded(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    // Superseded first by a trigger that is granted, then by one that waits to replace a run.
    let older = [9, 8].map(|ago| host.claim("backup", now - ago * SECOND));
    let waiting = queue_retry_and_rerun(&host, db, older).await;
    let run = host.run(&replacing(&host, now - 5 * SECOND)).await;
    for attempt in waiting {
        assert_eq!(state_of(&host, attempt).await, state_with_reason(RunState::Skipped, "superseded"));
        assert_eq!(row(&host.store, attempt).await.blocked_by, Some(run.run));
    }
    stop(&host, &run).await;
    let older = [4, 3].map(|ago| host.claim("backup", now - ago * SECOND));
    let waiting = queue_retry_and_rerun(&host, db, older).await;
    host.run(&manual(&host, now - SECOND)).await;
    wait_to_replace(&host, now).await;
    for attempt in waiting {
        assert_eq!(state_of(&host, attempt).await, state_with_reason(RunState::Skipped, "superseded"));
    }
}

async fn retries_and_reruns_of_manual_or_newer_triggers_are_not_superseded(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let requested = [9, 8].map(|ago| manual(&host, now - ago * SECOND));
    let newer = [2, 1].map(|ago| host.claim("backup", now - ago * SECOND));
    let mut waiting = queue_retry_and_rerun(&host, db, requested).await.to_vec();
    waiting.extend(queue_retry_and_rerun(&host, db, newer).await);
    let run = host.run(&replacing(&host, now - 5 * SECOND)).await;
    stop(&host, &run).await;
    for attempt in waiting {
        assert_eq!(row(&host.store, attempt).await.state, RunState::Waiting);
    }
}
