//! Respecting the queue costs an HTTP client no statement while nobody waits for its lock.

use std::assert_matches;
use std::collections::BTreeMap;
use std::fs;
use std::time::Duration;

use super::aged::execute;
use super::cluster::open_options;
use super::search::{Template, block_on, enter_child};
use crate::fleet::HostName;
use crate::lock::{Owner, Resource, Ttl};
use crate::store::test_support::{Database, Link, meter};
use crate::store::{Acquire, Acquired, CommandHolder, Location, Store};

/// The number of statements for each state of the lock.
type Costs = BTreeMap<String, i64>;

#[test]
fn an_acquire_with_no_queue_costs_no_extra_statement() {
    let (costs, log) = Template::new().run_child::<[Costs; 2]>("simulation::lock_calls::child", "");
    let [ignoring, respecting] = costs.unwrap_or_else(|| panic!("{log}"));
    println!("statements: {respecting:?}");
    assert!(ignoring.len() == 5 && ignoring.values().all(|statements| *statements > 0), "{ignoring:?}");
    assert_eq!(respecting, ignoring);
}

#[test]
#[ignore = "subprocess of another test"]
fn child() {
    let (directory, location, _) = enter_child();
    if matches!(location, Location::Postgres { .. }) {
        block_on(execute(&location, "CREATE EXTENSION pg_stat_statements"));
    }
    meter::start();
    let link = Link { is_instant: true, ..Link::default() };
    let store = Database::default().open(&open_options(location.clone()), link.into());
    let costs = block_on(async {
        // The first call also opens the connection.
        store.locks().await.unwrap();
        [measure(&store, &location, false).await, measure(&store, &location, true).await]
    });
    fs::write(directory.join("report.json"), serde_json::to_vec(&costs).unwrap()).unwrap();
}

async fn measure(store: &Store, location: &Location, respects_queue: bool) -> Costs {
    let resource = Resource::new(format!("lock-{respects_queue}")).unwrap();
    let host = HostName::new("a").unwrap();
    let holder = CommandHolder { host, user: "http".to_owned(), command: "client".to_owned(), pid: None };
    let mut costs = Costs::new();
    let mut acquire = async |state: &str, owner: &str| {
        let (owner, ttl) = (Owner::new(owner).unwrap(), Ttl::new(Duration::from_secs(600)).unwrap());
        let acquire = Acquire { resource: resource.clone(), owner, ttl, expected_now: None };
        meter::take();
        let acquired = match respects_queue {
            true => store.hold_unless_reserved(&acquire, &holder).await.unwrap().unwrap(),
            false => store.hold(&acquire, &holder).await.unwrap(),
        };
        costs.insert(state.to_owned(), meter::take().values().map(|cost| cost.statements).sum());
        acquired
    };
    assert_matches!(acquire("new", "a").await, Acquired::Granted(_));
    assert_matches!(acquire("own", "a").await, Acquired::Granted(_));
    assert_matches!(acquire("held", "b").await, Acquired::Held(_));
    store.release_hold(&resource, &Owner::new("a").unwrap(), None).await.unwrap();
    assert_matches!(acquire("released", "b").await, Acquired::Granted(_));
    execute(location, "UPDATE distributed_locks SET expires_at = '2000-01-01T00:00:00.000Z'").await;
    assert_matches!(acquire("expired", "a").await, Acquired::Granted(grant) if grant.taken_from.is_some());
    costs
}
