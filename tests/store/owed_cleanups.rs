//! A lock whose last run owes its `on_stop` is held by that run, for every caller.

use cronlatch::store::{Acquire, Acquired, Claim, RunKey};

use super::database::{TestDb, text};
use super::fixtures::*;
use super::holding::command_holder;

on_both_databases!(only_a_daemon_gets_the_lock, other_slots_stay_free_unless_the_run_had_them_all);

async fn owe_cleanup(db: &TestDb, host: &Host) -> RunKey {
    db.freeze_clock(noon()).await;
    let key = host.run(&Claim { claimant: host.claimant("db"), ..host.claim("backup", noon()) }).await;
    let RunKey { run, token, .. } = key;
    let now = text(noon());
    db.sql(format!(
        "INSERT INTO cleanups (run, job, target, host, lock, resource, token, is_alone, is_for_own_host, details,
                               created_at, due_at)
         VALUES ('{run}', 'backup', '', 'a', 'db', 'db', {token}, true, false, '{{}}', '{now}', '{now}')"
    ))
    .await;
    key
}

async fn only_a_daemon_gets_the_lock(db: &TestDb) {
    let host = Host::new(db, "a");
    let key = owe_cleanup(db, &host).await;
    let request = attempt("db", "client");
    let assert_refused = async || {
        for answer in [host.store.acquire(&request).await, host.store.hold(&request, &command_holder()).await] {
            let Ok(Acquired::Held(holder)) = answer else { panic!("{answer:?}") };
            assert_eq!((holder.run, holder.token), (Some(key.run), key.token));
        }
    };
    assert_refused().await;
    db.freeze_clock(noon() + TTL).await;
    assert_refused().await;
    host.store.finish(&key, &failure(), &[]).await.unwrap();
    assert_refused().await;
    host.beat().await;
    let own = Acquire { owner: host.claimant("db").owner, ..request.clone() };
    host.store.hold(&own, &command_holder()).await.unwrap().granted();
}

async fn other_slots_stay_free_unless_the_run_had_them_all(db: &TestDb) {
    let host = Host::new(db, "a");
    host.store.finish(&owe_cleanup(db, &host).await, &failure(), &[]).await.unwrap();
    let is_granted =
        async |slot| host.store.hold(&attempt(slot, "client"), &command_holder()).await.unwrap().is_granted();
    assert!(!is_granted("db#slot2").await);
    db.sql("UPDATE cleanups SET is_alone = false").await;
    assert!(is_granted("db#slot2").await && !is_granted("db").await);
}
