//! Fencing tokens increase with every new ownership, even when lock rows are deleted.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use super::database::TestDb;
use super::fixtures::*;

on_both_databases!(
    every_new_ownership_has_a_higher_token,
    tokens_keep_increasing_after_a_lock_row_is_pruned,
    tokens_are_unique_during_concurrent_pruning,
    claims_and_acquires_share_one_token_sequence,
    no_token_is_granted_at_or_below_the_previous_one,
);

async fn every_new_ownership_has_a_higher_token(db: &TestDb) {
    let store = db.store();
    let mut last = acquire(&store, "report", "a").await.token;
    for round in 0..10 {
        if round % 2 == 0 {
            db.let_expire("report").await;
        } else {
            store.release(&resource("report"), &owner("a"), None).await.unwrap();
        }
        let token = acquire(&store, "report", "a").await.token;
        assert!(token > last, "{token} after {last}");
        last = token;
    }
}

async fn tokens_keep_increasing_after_a_lock_row_is_pruned(db: &TestDb) {
    let store = db.store();
    let mut last = acquire(&store, "report", "a").await.token;
    for _ in 0..3 {
        store.release(&resource("report"), &owner("a"), None).await.unwrap();
        db.sql("DELETE FROM distributed_locks").await;
        let token = acquire(&store, "report", "a").await.token;
        assert!(token > last, "{token} after {last}");
        last = token;
    }
}

/// Four hosts compete for a lock while a fifth session deletes its row whenever it is released.
async fn tokens_are_unique_during_concurrent_pruning(db: &TestDb) {
    let stores = warm_stores(db, 4).await;
    let done = Arc::new(AtomicBool::new(false));
    let owners = stores.into_iter().enumerate().map(|(number, store)| {
        let name = format!("owner-{number}");
        async move {
            let mut tokens = Vec::new();
            while tokens.len() < 25 {
                if let Some(grant) = store.acquire(&attempt("report", &name)).await.unwrap().grant() {
                    tokens.push(grant.token);
                    store.release(&resource("report"), &owner(&name), Some(grant.token)).await.unwrap();
                }
            }
            tokens
        }
    });
    let pruning = async {
        while !done.load(Ordering::Relaxed) {
            db.sql("DELETE FROM distributed_locks WHERE released_at IS NOT NULL").await;
        }
    };
    let owners = async {
        let tokens = run_concurrently(owners).await;
        done.store(true, Ordering::Relaxed);
        tokens
    };
    let (tokens, ()) = tokio::join!(owners, pruning);
    for own in &tokens {
        assert!(own.is_sorted(), "{own:?}");
    }
    let all: BTreeSet<_> = tokens.iter().flatten().collect();
    assert_eq!(all.len(), 100, "a token was issued twice");
}

async fn claims_and_acquires_share_one_token_sequence(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let before = acquire(&host.store, "job:backup", "a").await.token;
    host.store.release(&resource("job:backup"), &owner("a"), None).await.unwrap();
    let claim = host.claim("backup", db.now().await);
    let run = host.run(&claim).await;
    host.store.finish(&run, &success(), &[]).await.unwrap();
    let after = acquire(&host.store, "job:backup", "a").await.token;
    assert!(before < run.token && run.token < after);
}

async fn no_token_is_granted_at_or_below_the_previous_one(db: &TestDb) {
    let host = Host::new(db, "web-1");
    host.register("report", "digest").await;
    let claim = host.claim("report", db.now().await);
    let name = claim.claimant.resource.as_str();
    acquire(&host.store, name, "a").await;
    host.store.release(&resource(name), &owner("a"), None).await.unwrap();
    db.sql("UPDATE distributed_locks SET token = 1000").await;
    let refusal = host.store.acquire(&attempt(name, "b")).await.unwrap_err().to_string();
    assert!(refusal.contains("cronlatch migrate --after-restore"), "{refusal}");
    assert!(host.store.claim_single(&claim).await.is_err());
    assert!(!is_held(&host.store, name).await);
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn tokens_increase_although_each_session_caches_a_range() {
    let db = TestDb::postgres().await;
    db.sql("ALTER SEQUENCE fencing_tokens CACHE 100").await;
    let (stores, mut tokens) = (warm_stores(&db, 2).await, Vec::new());
    for store in stores.iter().cycle().take(6) {
        tokens.push(acquire(store, "report", "a").await.token);
        store.release(&resource("report"), &owner("a"), None).await.unwrap();
    }
    assert!(tokens.is_sorted_by(|a, b| a < b), "{tokens:?}");
    db.remove().await;
}
