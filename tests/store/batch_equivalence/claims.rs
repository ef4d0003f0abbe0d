//! The cases of the batch claim.

use chrono::{DateTime, Utc};
use cronlatch::fleet::HostName;
use cronlatch::store::{Claim, DrainRequest, PauseRequest, Store, StoreError, WhenHeld};
use cronlatch::trigger::{Origin, TriggerKind};

use super::{Request, Stage, assert_granted_by_the_batch, compare, describe};
use crate::store::database::{TestDb, text};
use crate::store::fixtures::*;
use crate::store::forced_release::force_release;

on_both_databases!(a_batch_equals_single_claims);

async fn a_batch_equals_single_claims(db: &TestDb) {
    compare::<SlotClaim>(db, async |host, db| {
        cases![host, db;
            expired_lock => "taken_from: Some",
            released_lock => "Granted",
            held_lock => "Skipped",
            held_by_a_client => "Skipped",
            forced_lock => "Skipped",
            waits => "Waiting",
            replaces => "Replacing",
            named_lock => "Granted",
            two_slots => "Granted",
            exclusive => "Granted",
            second_slot_is_held => "Skipped",
            waiting_run => "TooEarly",
            waiting_command => "TooEarly",
            backlog => "Waiting",
            claimed_under_another_lock => "Skipped",
            running_under_another_lock => "Skipped",
            active_for_the_fleet => "Skipped",
            active_for_one_host => "Skipped",
            active_for_another_host => "Granted",
            repeated => "Granted",
            active_trigger => "AlreadyClaimed",
            finished_trigger => "AlreadyClaimed",
            manual_rerun => "Granted",
            due_soon => "Granted",
            too_early => "TooEarly",
            drained_host => "Drained",
            pruned => "Forgotten",
            settled => "Settled",
            paused => "Paused",
            paused_until_due => "TooEarly",
            past_pause => "Paused",
            planned_pause => "Paused",
            planned_pause_from_due_time => "TooEarly",
            planned_pause_from_delayed_start => "Paused",
            planned_pause_later => "Granted",
            maintenance_window => "Paused",
            on_stop_owed_by_the_job => "the unfinished on_stop",
            on_stop_owed_on_the_lock => "the unfinished on_stop",
            new_lock => "Granted",
            rejected => "",
        ]
    })
    .await;
    assert_granted_by_the_batch(db).await;
}

pub struct SlotClaim {
    claim: Claim,
    slots: u32,
}

impl From<Claim> for SlotClaim {
    fn from(claim: Claim) -> Self {
        Self { claim, slots: 1 }
    }
}

impl Request for SlotClaim {
    async fn send(&self, store: &Store) -> Result<String, StoreError> {
        describe(store.claim(&self.claim, self.slots).await)
    }
}

async fn new_lock(stage: &Stage<'_>) -> Claim {
    Claim { reruns_left: 2, ..stage.claim() }
}

async fn rejected(stage: &Stage<'_>) -> Claim {
    stage.claim()
}

async fn expired_lock(stage: &Stage<'_>) -> Claim {
    stage.earlier_run().await;
    stage.db.let_expire(&stage.lock).await;
    stage.claim()
}

async fn released_lock(stage: &Stage<'_>) -> Claim {
    stage.finish(&stage.earlier_run().await).await;
    stage.claim()
}

async fn held_lock(stage: &Stage<'_>) -> Claim {
    stage.earlier_run().await;
    stage.claim()
}

async fn held_by_a_client(stage: &Stage<'_>) -> Claim {
    acquire(&stage.host.store, &stage.lock, "client").await;
    stage.claim()
}

async fn forced_lock(stage: &Stage<'_>) -> Claim {
    stage.earlier_run().await;
    force_release(stage.host, &stage.lock).await;
    stage.claim()
}

async fn waits(stage: &Stage<'_>) -> Claim {
    Claim { when_held: WhenHeld::Wait(TTL), ..held_lock(stage).await }
}

async fn replaces(stage: &Stage<'_>) -> Claim {
    Claim { when_held: WhenHeld::Replace(TTL), ..held_lock(stage).await }
}

async fn named_lock(stage: &Stage<'_>) -> Claim {
    stage.under_named_lock(stage.claim())
}

async fn two_slots(stage: &Stage<'_>) -> SlotClaim {
    SlotClaim { claim: named_lock(stage).await, slots: 2 }
}

async fn exclusive(stage: &Stage<'_>) -> SlotClaim {
    SlotClaim { claim: stage.claim(), slots: 0 }
}

async fn second_slot_is_held(stage: &Stage<'_>) -> Claim {
    let store = &stage.host.store;
    let mut other = named_lock(stage).await;
    other.trigger.job = job(&format!("{}.other", stage.name));
    acquire(store, stage.name, "client").await;
    store.claim(&other, 2).await.unwrap().0.granted();
    store.release(&resource(stage.name), &owner("client"), None).await.unwrap();
    named_lock(stage).await
}

async fn waiting_run(stage: &Stage<'_>) -> Claim {
    let holder = stage.earlier_run().await;
    let waiter = Claim { when_held: WhenHeld::Wait(TTL), ..stage.claim_at(noon() - MILLISECOND) };
    assert!(!stage.host.store.claim_single(&waiter).await.unwrap().is_granted());
    stage.finish(&holder).await;
    stage.claim()
}

async fn waiting_command(stage: &Stage<'_>) -> Claim {
    let insert = "INSERT INTO lock_waiters (waiter, lock, since, seen_at, slots, command)";
    stage.sql(&format!("{insert} VALUES ('{}', $lock, $now, $now, 1, 'deploy')", stage.next_id())).await;
    stage.claim()
}

/// The waiting run has no place in the lock's queue.
async fn backlog(stage: &Stage<'_>) -> Claim {
    stage.register_policy(stage.name, "").await;
    assert!(stage.host.store.requeue(&stage.earlier_run().await, "draining").await.unwrap());
    stage.sql("UPDATE runs SET owed = true, backlog = true WHERE job = $job").await;
    stage.claim()
}

async fn claimed_under_another_lock(stage: &Stage<'_>) -> Claim {
    stage.host.run(&stage.under_named_lock(stage.earlier_claim())).await;
    stage.claim()
}

async fn running_under_another_lock(stage: &Stage<'_>) -> Claim {
    let run = stage.host.run(&stage.under_named_lock(stage.earlier_claim())).await;
    assert!(stage.host.store.start(&run, noon()).await.unwrap());
    stage.claim()
}

async fn active_for_the_fleet(stage: &Stage<'_>) -> Claim {
    stage.for_host("web-1", held_lock(stage).await)
}

async fn active_for_one_host(stage: &Stage<'_>) -> Claim {
    stage.host.run(&stage.for_host("web-2", stage.earlier_claim())).await;
    stage.claim()
}

async fn active_for_another_host(stage: &Stage<'_>) -> Claim {
    stage.for_host("web-1", active_for_one_host(stage).await)
}

async fn repeated(stage: &Stage<'_>) -> Claim {
    let claim = stage.claim();
    stage.host.run(&claim).await;
    claim
}

async fn active_trigger(stage: &Stage<'_>) -> Claim {
    stage.earlier_run().await;
    stage.earlier_claim()
}

async fn finished_trigger(stage: &Stage<'_>) -> Claim {
    stage.finish(&stage.earlier_run().await).await;
    stage.earlier_claim()
}

/// Its run is owed.
async fn manual_rerun(stage: &Stage<'_>) -> Claim {
    let (request, insert) = (stage.next_id(), "INSERT INTO requests (id, kind, job, made_at, rerun_at)");
    stage.sql(&format!("{insert} VALUES ('{request}', 'start', $job, $now, '{}')", text(noon() - TTL))).await;
    let mut claim = Claim { kind: TriggerKind::Manual, ..stage.claim() };
    claim.trigger.origin = Origin::from_column(request.to_string());
    claim
}

async fn due_soon(stage: &Stage<'_>) -> Claim {
    stage.claim_at(noon() + SECOND)
}

async fn too_early(stage: &Stage<'_>) -> Claim {
    stage.claim_at(noon() + SECOND + MILLISECOND)
}

pub async fn drained_host(stage: &Stage<'_>) -> Claim {
    let drain = DrainRequest { host: HostName::new("web-2").unwrap(), by: "anna".to_owned(), reason: None };
    Host::with_store(stage.host.store.clone(), "web-2").beat().await;
    stage.host.store.drain(&drain).await.unwrap();
    let mut claim = stage.claim();
    claim.claimant.host = drain.host;
    claim
}

async fn pruned(stage: &Stage<'_>) -> Claim {
    stage.register().await;
    stage.sql("UPDATE jobs SET pruned_through = $now WHERE name = $job").await;
    stage.claim()
}

async fn settled(stage: &Stage<'_>) -> Claim {
    stage.host.register(stage.name, "digest").await;
    stage.claim()
}

async fn pause(stage: &Stage<'_>, until: Option<DateTime<Utc>>) {
    stage.register().await;
    stage.host.store.pause(&job(stage.name), &PauseRequest { until, ..pause_request() }).await.unwrap();
}

async fn paused(stage: &Stage<'_>) -> Claim {
    pause(stage, None).await;
    stage.claim()
}

async fn paused_until_due(stage: &Stage<'_>) -> Claim {
    pause(stage, Some(noon() + SECOND)).await;
    due_soon(stage).await
}

async fn past_pause(stage: &Stage<'_>) -> Claim {
    pause(stage, None).await;
    stage.host.store.resume(&job(stage.name), &by_anna()).await.unwrap();
    stage.earlier_claim()
}

/// Plans a pause that no daemon has applied to the job's row yet.
async fn plan_pause(stage: &Stage<'_>, from: DateTime<Utc>) {
    let insert = "INSERT INTO pause_windows (job, is_shared, starts_at, is_applied)";
    stage.register().await;
    stage.sql(&format!("{insert} VALUES ($job, false, '{}', false)", text(from))).await;
}

async fn planned_pause(stage: &Stage<'_>) -> Claim {
    plan_pause(stage, noon()).await;
    stage.earlier_claim()
}

async fn planned_pause_from_due_time(stage: &Stage<'_>) -> Claim {
    plan_pause(stage, noon() + SECOND).await;
    due_soon(stage).await
}

/// A trigger with `splay` is claimed 100 ms before its delayed start, which is when the pause begins.
async fn planned_pause_from_delayed_start(stage: &Stage<'_>) -> Claim {
    plan_pause(stage, noon() + 100 * MILLISECOND).await;
    stage.sql("UPDATE job_progress SET start_delay_ms = 1100 WHERE job = $job").await;
    stage.earlier_claim()
}

async fn planned_pause_later(stage: &Stage<'_>) -> Claim {
    plan_pause(stage, noon() + MILLISECOND).await;
    stage.claim()
}

async fn maintenance_window(stage: &Stage<'_>) -> Claim {
    plan_pause(stage, noon()).await;
    stage.sql("UPDATE pause_windows SET is_shared = true WHERE job = $job").await;
    stage.claim()
}

async fn owe_on_stop(stage: &Stage<'_>, job: &str, lock: &str) {
    let insert = format!(
        "INSERT INTO cleanups (run, job, target, host, lock, resource, token, is_alone, is_for_own_host, details,
                               created_at, due_at)
         VALUES ('{}', '{job}', '', 'web-3', '{lock}', '{lock}', 0, true, false, '{{}}', $now, $now)",
        stage.next_id()
    );
    stage.sql(&insert).await;
}

async fn on_stop_owed_by_the_job(stage: &Stage<'_>) -> Claim {
    owe_on_stop(stage, stage.name, "former-lock").await;
    stage.claim()
}

pub async fn on_stop_owed_on_the_lock(stage: &Stage<'_>) -> Claim {
    owe_on_stop(stage, "another-job", &stage.lock).await;
    stage.claim()
}
