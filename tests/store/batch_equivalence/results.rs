//! The cases of the batch of results.

use cronlatch::lock::FencingToken;
use cronlatch::store::{RunKey, RunResult, Store, StoreError};
use cronlatch::trigger::{RunId, RunState};

use super::{Request, Stage, compare, describe};
use crate::store::database::{TestDb, text};
use crate::store::fixtures::*;
use crate::store::forced_release::force_release;

on_both_databases!(a_batch_equals_single_results);

async fn a_batch_equals_single_results(db: &TestDb) {
    compare::<Finish>(db, async |host, db| {
        cases![host, db;
            lost => "AfterLoss",
            succeeds => "Yes,lock: Released",
            fails => "Yes,lock: Released",
            expired_lock => "Expired",
            taken_over => "Gone",
            granted_again => "Gone",
            released_lock => "Gone",
            forced_lock => "Forced",
            repeated => "Yes,lock: Gone",
            retried => "recorded: No",
            unknown_token => "recorded: No",
            token_of_a_later_grant => "recorded: No",
            run_of_another_owner => "recorded: No",
            wrong_secret => "Gone",
            // Last, because registering another job would remove the downstream job.
            has_downstream_job => "has_downstream_job.next",
            rejected => "",
        ]
    })
    .await;
    assert_eq!(db.count("silences", "job = 'succeeds' AND succeeded_at IS NOT NULL").await, 1);
}

pub struct Finish(pub RunKey, pub RunResult);

impl From<RunKey> for Finish {
    fn from(run: RunKey) -> Self {
        Self(run, success())
    }
}

impl Request for Finish {
    async fn send(&self, store: &Store) -> Result<String, StoreError> {
        let mut finished = store.finish(&self.0, &self.1, &[]).await?;
        // The IDs of downstream runs are random.
        let followed: Vec<_> = finished.followed.drain(..).map(|(job, _)| job).collect();
        describe(Ok((finished, followed)))
    }
}

async fn run(stage: &Stage<'_>) -> RunKey {
    stage.watch().await;
    stage.earlier_run().await
}

async fn succeeds(stage: &Stage<'_>) -> RunKey {
    run(stage).await
}

async fn rejected(stage: &Stage<'_>) -> RunKey {
    stage.earlier_run().await
}

async fn fails(stage: &Stage<'_>) -> Finish {
    let result = RunResult {
        exit_code: Some(3),
        signal: Some(9),
        reason: Some("it's \"bad\"".to_owned()),
        started_at: Some(noon() + 7 * MILLISECOND),
        output_tail: Some("[1, 2]\n\\u0000 \u{1b}[0m é".to_owned()),
        cpu: Some(1_500 * MILLISECOND),
        memory_peak_kib: Some(1 << 40),
        ..run_result(RunState::Failed)
    };
    Finish(run(stage).await, result)
}

async fn expired_lock(stage: &Stage<'_>) -> RunKey {
    let run = run(stage).await;
    stage.db.let_expire(&stage.lock).await;
    run
}

/// Must be prepared first, because recovery would also find the runs of other cases.
async fn lost(stage: &Stage<'_>) -> RunKey {
    let run = expired_lock(stage).await;
    assert_eq!(stage.host.store.recover(None).await.unwrap().lost.len(), 1);
    run
}

async fn taken_over(stage: &Stage<'_>) -> RunKey {
    let run = expired_lock(stage).await;
    acquire(&stage.host.store, &stage.lock, "other").await;
    run
}

async fn released_lock(stage: &Stage<'_>) -> RunKey {
    let run = run(stage).await;
    stage.host.store.release(&run.resource, &run.owner, None).await.unwrap();
    let earlier = text(noon() - SECOND);
    stage.sql(&format!("UPDATE distributed_locks SET released_at = '{earlier}' WHERE resource = $lock")).await;
    run
}

/// The same owner holds the lock with a newer token.
async fn granted_again(stage: &Stage<'_>) -> RunKey {
    let run = released_lock(stage).await;
    acquire(&stage.host.store, &stage.lock, run.owner.reveal()).await;
    run
}

async fn token_of_a_later_grant(stage: &Stage<'_>) -> RunKey {
    let run = granted_again(stage).await;
    RunKey { token: lock(&stage.host.store, &stage.lock).await.holder.token, ..run }
}

async fn forced_lock(stage: &Stage<'_>) -> RunKey {
    let run = run(stage).await;
    force_release(stage.host, &stage.lock).await;
    run
}

async fn repeated(stage: &Stage<'_>) -> RunKey {
    let run = run(stage).await;
    stage.finish(&run).await;
    run
}

/// The attempt has ended, but its grant has not.
async fn retried(stage: &Stage<'_>) -> RunKey {
    let run = run(stage).await;
    stage.host.store.retry(&run, &failure(), RunId::from_uuid(stage.next_id()), PAUSE).await.unwrap();
    run
}

async fn unknown_token(stage: &Stage<'_>) -> RunKey {
    RunKey { token: FencingToken::new(1_000), ..run(stage).await }
}

async fn run_of_another_owner(stage: &Stage<'_>) -> RunKey {
    let run = run(stage).await;
    stage.sql("UPDATE runs SET owner = 'other' WHERE job = $job").await;
    run
}

async fn wrong_secret(stage: &Stage<'_>) -> RunKey {
    RunKey { owner: stage.next_owner(), ..run(stage).await }
}

/// Only the database knows of the downstream job.
async fn has_downstream_job(stage: &Stage<'_>) -> RunKey {
    let run = run(stage).await;
    stage.register_policy(&format!("{}.next", stage.name), stage.name).await;
    run
}
