//! Which waiting runs a newer, replacing trigger of the same job supersedes.

use cronlatch::store::Claim;
use cronlatch::trigger::RunState;

use super::database::TestDb;
use super::fixtures::*;
use super::replacing::{manual, replacing, state_of, state_with_reason, stop, wait_to_replace};

on_both_databases!(only_perishable_runs_are_superseded, reruns_are_not_superseded,);

async fn only_perishable_runs_are_superseded(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let (owed, perishable) = (host.claim("backup", now - 9 * SECOND), manual(&host, now - 8 * SECOND));
    host.requeue_as_owed(db, &host.run(&owed).await).await;
    host.store.requeue(&host.run(&perishable).await, "no_room").await.unwrap();
    let run = host.run(&host.claim("backup", now - SECOND)).await;
    wait_to_replace(&host, now).await;
    stop(&host, &run).await;
    assert_eq!(row(&host.store, owed.run).await.state, RunState::Waiting);
    assert_eq!(state_of(&host, perishable.run).await, state_with_reason(RunState::Skipped, "superseded"));
}

async fn reruns_are_not_superseded(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let mut waiting = Vec::new();
    for claim in [manual(&host, now - 8 * SECOND), host.claim("backup", now - SECOND)] {
        host.run(&Claim { reruns_left: 1, ..claim }).await;
        db.let_expire("job:backup").await;
        waiting.extend(host.store.recover(None).await.unwrap().lost[0].rerun);
    }
    let run = host.run(&replacing(&host, now - 5 * SECOND)).await;
    stop(&host, &run).await;
    assert_eq!(waiting.len(), 2);
    for attempt in waiting {
        assert_eq!(row(&host.store, attempt).await.state, RunState::Waiting);
    }
}
