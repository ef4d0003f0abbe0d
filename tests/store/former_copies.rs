//! A host's own copy of a job that starts after `run_on` has become `"one"`, and so takes the shared lock.

use std::time::Duration;

use cronlatch::store::{Claim, RunKey, WhenHeld};
use cronlatch::trigger::Target;

use super::database::TestDb;
use super::fixtures::*;
use super::waiting_policy::{ago, load_for, succeed};

on_both_databases!(
    it_excludes_a_copy_under_the_old_definition,
    it_still_excludes_other_copies_when_run_on_changes_back,
    it_excludes_a_copy_in_another_slot,
    it_still_excludes_other_slots_when_another_host_loads_outdated_files,
    unchanged_hosts_still_share_the_slots,
    a_copy_keeps_sharing_the_slots_when_its_daemon_has_left,
    a_copy_keeps_sharing_the_slots_beside_a_namesake_without_the_job,
    it_reserves_no_lock_while_another_copy_blocks_it,
    copies_run_together_while_lock_scope_changes,
);

const ONE: &str = "schedule = '* * * * *'";
const EVERY: &str = "schedule = '* * * * *'\nrun_on = 'every'";
const CLUSTER: &str = "schedule = '* * * * *'\nrun_on = 'every'\nlock = 'db'\nlock_scope = 'cluster'";

/// Two hosts that have loaded the job `j` with these keys.
async fn hosts(db: &TestDb, keys: &str) -> [Host; 2] {
    db.freeze_clock(noon()).await;
    let hosts = ["web-1", "web-2"].map(|name| Host::new(db, name));
    for host in &hosts {
        reload(host, keys).await;
    }
    hosts
}

async fn reload(host: &Host, keys: &str) {
    let target = if keys == ONE { Target::fleet() } else { Target::of_host(&host.name) };
    load_for(host, &[("j", keys)], target).await;
}

fn copy(host: &Host, lock: &str, age: u32) -> Claim {
    let mut claim = Claim { claimant: host.claimant(lock), ..host.claim("j", ago(age)) };
    claim.trigger.target = Target::of_host(&host.name);
    claim
}

async fn try_copy(host: &Host, lock: &str, slots: u32, age: u32) -> Option<RunKey> {
    let claim = copy(host, lock, age);
    let (answer, resource) = host.store.claim(&claim, slots).await.unwrap();
    Some(RunKey { resource, ..key(&claim, &answer.grant()?) })
}

async fn it_excludes_a_copy_under_the_old_definition(db: &TestDb) {
    let [reloaded, outdated] = hosts(db, EVERY).await;
    reload(&reloaded, ONE).await;

    let old = try_copy(&outdated, "job:j@web-2", 1, 9).await.unwrap();
    assert!(try_copy(&reloaded, "job:j", 1, 9).await.is_none());
    succeed(&outdated, &old).await;

    let former = try_copy(&reloaded, "job:j", 1, 8).await.unwrap();
    assert!(try_copy(&outdated, "job:j@web-2", 1, 8).await.is_none());
    assert!(try_copy(&outdated, "db@web-2", 2, 7).await.is_none());
    succeed(&reloaded, &former).await;
    assert!(try_copy(&outdated, "job:j@web-2", 1, 6).await.is_some());
}

async fn it_still_excludes_other_copies_when_run_on_changes_back(db: &TestDb) {
    let [first, second] = hosts(db, ONE).await;
    try_copy(&first, "job:j", 1, 9).await.unwrap();
    reload(&second, EVERY).await;
    assert!(try_copy(&second, "job:j@web-2", 1, 0).await.is_none());
}

async fn it_excludes_a_copy_in_another_slot(db: &TestDb) {
    let [reloaded, outdated] = hosts(db, CLUSTER).await;
    try_copy(&outdated, "db", 2, 9).await.unwrap();
    reload(&reloaded, ONE).await;
    assert!(try_copy(&reloaded, "db", 2, 9).await.is_none());
}

async fn it_still_excludes_other_slots_when_another_host_loads_outdated_files(db: &TestDb) {
    let [crashed, outdated] = hosts(db, CLUSTER).await;
    db.freeze_clock(noon() + Duration::from_secs(1)).await;
    let restarted = Host::new(db, crashed.name.as_str());
    reload(&restarted, ONE).await;
    try_copy(&restarted, "db", 2, 9).await.unwrap();
    reload(&outdated, CLUSTER).await;
    assert!(try_copy(&outdated, "db", 2, 0).await.is_none());
}

async fn unchanged_hosts_still_share_the_slots(db: &TestDb) {
    let [first, second] = hosts(db, CLUSTER).await;
    reload(&Host::new(db, "web-3"), ONE).await;
    assert!(try_copy(&first, "db", 2, 0).await.is_some());
    assert!(try_copy(&second, "db", 2, 0).await.is_some());
}

/// Two hosts that have changed the job from `run_on = "one"` to a copy on each, with a shared lock.
async fn hosts_that_take_turns(db: &TestDb) -> [Host; 2] {
    let hosts = hosts(db, ONE).await;
    for host in &hosts {
        reload(host, CLUSTER).await;
    }
    hosts
}

async fn a_copy_keeps_sharing_the_slots_when_its_daemon_has_left(db: &TestDb) {
    let [first, second] = hosts_that_take_turns(db).await;
    try_copy(&first, "db", 2, 0).await.unwrap();
    first.store.leave(first.instance).await.unwrap();
    assert!(try_copy(&second, "db", 2, 0).await.is_some());
}

async fn a_copy_keeps_sharing_the_slots_beside_a_namesake_without_the_job(db: &TestDb) {
    let [first, second] = hosts_that_take_turns(db).await;
    db.freeze_clock(noon() + Duration::from_secs(1)).await;
    Host::new(db, first.name.as_str()).beat().await;
    try_copy(&first, "db", 2, 0).await.unwrap();
    assert!(try_copy(&second, "db", 2, 0).await.is_some());
}

async fn it_reserves_no_lock_while_another_copy_blocks_it(db: &TestDb) {
    let [reloaded, outdated] = hosts(db, EVERY).await;
    try_copy(&outdated, "db@web-2", 1, 9).await.unwrap();
    reload(&reloaded, ONE).await;
    let waiting = Claim { when_held: WhenHeld::Wait(TTL), ..copy(&reloaded, "db", 9) };
    assert!(!reloaded.store.claim_single(&waiting).await.unwrap().is_granted());
    assert_eq!(db.count("lock_waiters", "lock = 'db'").await, 1);

    let other_job = Claim { claimant: outdated.claimant("db"), ..outdated.claim("other", noon()) };
    assert!(outdated.store.claim_single(&other_job).await.unwrap().is_granted());
}

async fn copies_run_together_while_lock_scope_changes(db: &TestDb) {
    // The job had `run_on = "one"` before.
    let [first, second] = hosts(db, ONE).await;
    reload(&first, CLUSTER).await;
    reload(&second, EVERY).await;
    assert!(try_copy(&first, "db", 1, 0).await.is_some());
    assert!(try_copy(&second, "job:j@web-2", 1, 0).await.is_some());
}
