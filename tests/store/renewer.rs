//! The lease renewer shares one connection among all leases. A renewal that hangs must not cost another lease.

use std::assert_matches;
use std::time::Duration;

use cronlatch::job::OnLeaseLost;
use cronlatch::lease::{Lease, LeaseRenewer, LeaseState, LeaseTerms};
use cronlatch::lock::LeaseTiming;
use cronlatch::store::{Acquire, Store};

use super::database::{TestDb, cluster};
use super::fixtures::*;
use crate::support::postgres::Paused;
use crate::support::proxy::{Mode, Proxy};

on_postgres!(
    a_hanging_renewal_does_not_cost_a_shorter_lease_that_exists,
    a_hanging_renewal_does_not_cost_a_shorter_lease_that_begins_later,
    a_lease_can_be_stopped_while_its_renewal_hangs,
    a_lease_is_renewed_over_a_link_that_is_too_slow_to_reconnect,
);

/// The first renewal of a long lease may take ten minutes, far longer than a short lease lasts.
fn long() -> LeaseTiming {
    LeaseTiming::new(10_000 * SECOND, 2_400 * SECOND, SECOND).unwrap()
}

fn short() -> LeaseTiming {
    LeaseTiming::new(8 * SECOND, SECOND, SECOND).unwrap()
}

/// Acquires a lock and hands it to the renewer as if it had been granted `age` ago.
async fn lease(renewer: &LeaseRenewer, store: &Store, name: &str, timing: LeaseTiming, age: Duration) -> Lease {
    let grant = store.acquire(&Acquire { ttl: timing.ttl(), ..attempt(name, "a") }).await.unwrap().granted();
    let terms = LeaseTerms { resource: resource(name), owner: owner("a"), timing, on_lost: OnLeaseLost::Kill };
    renewer.handle().start_renewing(grant.token, grant.valid_until - age, terms).await
}

/// Opens the renewal connection and suspends its server process, so that the next renewal gets no answer.
async fn suspend_renewal_session(db: &TestDb, store: &Store) -> Paused {
    store.renew(&[renewal("unused", "a", None)], RENEWAL_TIMEOUT).await.unwrap();
    let session = "SELECT pid FROM pg_stat_activity \
                   WHERE datname = current_database() AND pid <> pg_backend_pid() AND query LIKE '%cronlatch_renew%'";
    cluster().pause_backend(db.sql(session).await.concat().parse().unwrap())
}

async fn assert_renewed_in_time(lease: &Lease) {
    let mut state = lease.watch();
    let first = state.borrow_and_update().deadline();
    let renewed = tokio::time::timeout(first.term_at.remaining(), state.changed()).await;
    assert!(renewed.is_ok(), "the job would have been stopped");
    assert_matches!(*state.borrow(), LeaseState::Held(next) if next.term_at > first.term_at);
}

async fn a_hanging_renewal_does_not_cost_a_shorter_lease_that_exists(db: &TestDb) {
    let store = db.store();
    let renewer = LeaseRenewer::start(store.clone());
    let _suspended = suspend_renewal_session(db, &store).await;
    let short = lease(&renewer, &store, "short", short(), Duration::ZERO).await;
    let _long = lease(&renewer, &store, "long", long(), long().heartbeat()).await;
    assert_renewed_in_time(&short).await;
}

async fn a_hanging_renewal_does_not_cost_a_shorter_lease_that_begins_later(db: &TestDb) {
    let store = db.store();
    let renewer = LeaseRenewer::start(store.clone());
    let _suspended = suspend_renewal_session(db, &store).await;
    let _long = lease(&renewer, &store, "long", long(), long().heartbeat()).await;
    let short = lease(&renewer, &store, "short", short(), Duration::ZERO).await;
    assert_renewed_in_time(&short).await;
}

async fn a_lease_can_be_stopped_while_its_renewal_hangs(db: &TestDb) {
    let store = db.store();
    let renewer = LeaseRenewer::start(store.clone());
    let _suspended = suspend_renewal_session(db, &store).await;
    let long = lease(&renewer, &store, "long", long(), long().heartbeat()).await;
    // A round trip, during which the renewal is sent.
    assert!(is_held(&store, "long").await);
    assert!(tokio::time::timeout(RENEWAL_TIMEOUT, long.stop()).await.is_ok());
}

async fn a_lease_is_renewed_over_a_link_that_is_too_slow_to_reconnect(db: &TestDb) {
    let proxy = Proxy::to_port(cluster().port());
    let store = db.store_behind(&proxy, "");
    let renewer = LeaseRenewer::start(store.clone());
    store.renew(&[renewal("unused", "a", None)], RENEWAL_TIMEOUT).await.unwrap();
    let lease = lease(&renewer, &store, "short", short(), Duration::ZERO).await;
    // A round trip outlasts the first timeout, and those of a new connection outlast every retry.
    proxy.set(Mode::Delay(600 * MILLISECOND));
    assert_renewed_in_time(&lease).await;
    assert_renewed_in_time(&lease).await;
}
