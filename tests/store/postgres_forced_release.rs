//! On PostgreSQL, a forced release waits for the run's row, because the transaction that locked it may be claiming the
//! next attempt.

use std::assert_matches;

use cronlatch::lock::Owner;
use cronlatch::store::{Forced, ForcedRelease, ForcedReleaseMode};
use uuid::Uuid;

use super::database::TestDb;
use super::fixtures::*;
use super::postgres_locking::assert_busy;

on_postgres!(
    a_forced_release_is_busy_while_the_run_row_is_locked,
    a_forced_release_is_busy_while_the_lock_row_is_locked,
);

async fn assert_busy_while_row_is_locked(db: &TestDb, table: &str) {
    let host = Host::new(db, "web-1");
    let run = host.run(&host.claim("backup", db.now().await)).await;
    let release = ForcedRelease {
        request: Uuid::now_v7(),
        resource: run.resource.clone(),
        by: "anna@laptop".to_owned(),
        reason: "the host hangs".to_owned(),
        tombstone: Owner::forced("anna@laptop"),
        when: ForcedReleaseMode::AfterItsHolder,
    };
    let before = lock(&host.store, "job:backup").await.holder.token;
    let blocker = db.block(table, "true").await;
    assert_busy(table, async || host.store.force_release(&release).await).await;
    blocker.end().await;
    assert_eq!(lock(&host.store, "job:backup").await.holder.token, before);
    assert_eq!(db.count("forced_releases", "1 = 1").await + db.count("requests", "1 = 1").await, 0);
    assert_matches!(host.store.force_release(&release).await.unwrap(), Forced::Forced(_));
}

async fn a_forced_release_is_busy_while_the_run_row_is_locked(db: &TestDb) {
    assert_busy_while_row_is_locked(db, "runs").await;
}

async fn a_forced_release_is_busy_while_the_lock_row_is_locked(db: &TestDb) {
    assert_busy_while_row_is_locked(db, "distributed_locks").await;
}
