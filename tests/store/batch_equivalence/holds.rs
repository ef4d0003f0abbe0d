//! The cases of the batches of holds and of their releases.

use cronlatch::lock::{FencingToken, Owner, Resource};
use cronlatch::store::{Acquire, Store, StoreError};

use super::{Request, Stage, assert_granted_by_the_batch, compare, describe};
use crate::store::database::TestDb;
use crate::store::fixtures::*;
use crate::store::forced_release::force_release;
use crate::store::holding::command_holder;

on_both_databases!(a_batch_equals_single_holds, a_batch_equals_single_releases);

async fn a_batch_equals_single_holds(db: &TestDb) {
    use new_lock as rejected;
    compare::<Acquire>(db, async |host, db| {
        cases![host, db;
            expired_lock => "taken_from: Some",
            own_lock => "Granted",
            lock_of_another_owner => "Held",
            released_lock => "Granted",
            forced_lock => "Held",
            without_a_hold => "Granted",
            waiting_command => "None",
            waiter_of_the_slots_lock => "None",
            owed_cleanup => "Held",
            quoted_name => "Granted",
            new_lock => "Granted",
            rejected => "",
        ]
    })
    .await;
    assert_granted_by_the_batch(db).await;
}

async fn a_batch_equals_single_releases(db: &TestDb) {
    use own_lock as rejected;
    compare::<Release>(db, async |host, db| {
        cases![host, db;
            expired_lock => "NotFound",
            own_lock => "Released",
            with_token => "Released",
            wrong_token => "Forbidden",
            lock_of_another_owner => "Forbidden",
            released_lock => "NotFound",
            forced_lock => "NotFound",
            without_a_hold => "Released",
            closed_hold => "Released",
            new_lock => "NotFound",
            rejected => "",
        ]
    })
    .await;
    assert_eq!(db.count("holds", "resource IN ('job:own_lock', 'job:with_token') AND ending = 'released'").await, 2);
}

impl Request for Acquire {
    async fn send(&self, store: &Store) -> Result<String, StoreError> {
        let expected_now = self.expected_now.or_else(|| Some(Expected::new(noon())));
        let request = Self { expected_now, ..self.clone() };
        describe(store.hold_unless_reserved(&request, &command_holder()).await)
    }
}

pub struct Release(Resource, Owner, Option<FencingToken>);

impl From<Acquire> for Release {
    fn from(hold: Acquire) -> Self {
        Self(hold.resource, hold.owner, None)
    }
}

impl Request for Release {
    async fn send(&self, store: &Store) -> Result<String, StoreError> {
        describe(store.release_hold(&self.0, &self.1, self.2).await)
    }
}

pub async fn new_lock(stage: &Stage<'_>) -> Acquire {
    attempt(&stage.lock, "caller")
}

async fn waiting_command(stage: &Stage<'_>) -> Acquire {
    let insert = "INSERT INTO lock_waiters (waiter, lock, since, seen_at, slots, command)";
    stage.sql(&format!("{insert} VALUES ('{}', $lock, $now, $now, 1, 'deploy')", stage.next_id())).await;
    new_lock(stage).await
}

async fn owed_cleanup(stage: &Stage<'_>) -> Acquire {
    super::claims::on_stop_owed_on_the_lock(stage).await;
    new_lock(stage).await
}

async fn waiter_of_the_slots_lock(stage: &Stage<'_>) -> Acquire {
    Acquire { resource: resource(&format!("{}#slot2", stage.lock)), ..waiting_command(stage).await }
}

async fn quoted_name(_: &Stage<'_>) -> Acquire {
    attempt("it's \"quoted\"", "caller")
}

pub async fn own_lock(stage: &Stage<'_>) -> Acquire {
    let hold = new_lock(stage).await;
    stage.host.store.hold(&hold, &command_holder()).await.unwrap().granted();
    hold
}

async fn lock_of_another_owner(stage: &Stage<'_>) -> Acquire {
    Acquire { owner: owner("other"), ..own_lock(stage).await }
}

async fn expired_lock(stage: &Stage<'_>) -> Acquire {
    let hold = own_lock(stage).await;
    stage.db.let_expire(&stage.lock).await;
    hold
}

pub async fn released_lock(stage: &Stage<'_>) -> Acquire {
    let hold = own_lock(stage).await;
    stage.host.store.release_hold(&hold.resource, &hold.owner, None).await.unwrap();
    hold
}

async fn forced_lock(stage: &Stage<'_>) -> Acquire {
    let hold = own_lock(stage).await;
    force_release(stage.host, &stage.lock).await;
    hold
}

async fn without_a_hold(stage: &Stage<'_>) -> Acquire {
    acquire(&stage.host.store, &stage.lock, "caller").await;
    new_lock(stage).await
}

/// Pruning closed the hold as expired, and the clock then stepped back.
async fn closed_hold(stage: &Stage<'_>) -> Acquire {
    let hold = own_lock(stage).await;
    stage.sql("UPDATE holds SET ended_at = $now, ending = 'expired' WHERE resource = $lock").await;
    hold
}

async fn with_token(stage: &Stage<'_>) -> Release {
    let hold = own_lock(stage).await;
    Release(hold.resource, hold.owner, Some(lock(&stage.host.store, &stage.lock).await.holder.token))
}

async fn wrong_token(stage: &Stage<'_>) -> Release {
    let hold = own_lock(stage).await;
    Release(hold.resource, hold.owner, Some(FencingToken::new(1_000)))
}
