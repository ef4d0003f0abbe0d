//! Lock names and holder details in reports.

use chrono::TimeDelta;
use cronlatch::store::{Acquired, Claim, CommandHolder};

use super::database::TestDb;
use super::fixtures::*;
use super::forced_release::force_release;

on_both_databases!(
    a_blocking_command_is_reported_with_its_pid,
    a_forced_release_is_reported_with_its_requester_and_no_host,
    attempts_in_a_time_range_are_listed_in_order,
    only_unexpired_locks_among_those_asked_for_are_held,
    lock_names_include_every_lock_that_was_held,
);

fn report(host: &Host) -> Claim {
    Claim { claimant: host.claimant("shared"), ..host.claim("report", noon()) }
}

async fn a_blocking_command_is_reported_with_its_pid(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    let (command, user) = ("deploy".to_owned(), "anna".to_owned());
    let holding = CommandHolder { host: host.name.clone(), user, command, pid: None };
    let held = host.store.hold(&attempt("shared", "a"), &holding).await.unwrap();
    let Acquired::Granted(grant) = held else { panic!("{held:?}") };
    host.store.note_process(grant.token, 4242).await.unwrap();
    let noted = CommandHolder { pid: Some(4242), ..holding };
    db.freeze_clock(noon() + 10 * SECOND).await;
    let claim = report(&host);
    host.store.claim_single(&claim).await.unwrap();
    let within = noon()..noon() + TimeDelta::milliseconds(1);
    let held = host.store.attempts(&job("report"), &within).await.unwrap()[0].held.clone().unwrap();
    assert_eq!((held.holding, held.forced_by), (Some(noted.clone()), None));
    let holds = host.store.lock_holds(noon() - TimeDelta::hours(1), None).await.unwrap();
    assert_eq!(holds[0].holding, Some(noted));
    assert_eq!((holds[0].acquired_at, Some(holds[0].acquired_at)), (noon(), held.since));
}

async fn only_unexpired_locks_among_those_asked_for_are_held(db: &TestDb) {
    let store = Host::new(db, "web-1").store;
    db.freeze_clock(noon()).await;
    acquire(&store, "expired", "a").await;
    db.freeze_clock(noon() + TTL).await;
    for lock in ["held", "released", "other"] {
        acquire(&store, lock, "a").await;
    }
    store.release(&resource("released"), &owner("a"), None).await.unwrap();
    let asked = ["expired", "held", "released", "unknown"].map(resource);
    assert_eq!(store.held_among(&asked.each_ref()).await.unwrap(), [resource("held")]);
}

async fn a_forced_release_is_reported_with_its_requester_and_no_host(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    acquire(&host.store, "shared", "a").await;
    force_release(&host, "shared").await;
    host.store.claim_single(&report(&host)).await.unwrap();
    let within = noon()..noon() + TimeDelta::milliseconds(1);
    let held = host.store.attempts(&job("report"), &within).await.unwrap()[0].held.clone().unwrap();
    assert_eq!((held.forced_by.as_deref(), held.host, held.run), (Some("anna@laptop"), None, None));
}

async fn attempts_in_a_time_range_are_listed_in_order(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon() + 60 * SECOND).await;
    for after in [250, 0, 999, 1_000] {
        let claim = host.claim("backup", noon() + TimeDelta::milliseconds(after));
        let run = host.run(&claim).await;
        host.store.finish(&run, &success(), &[]).await.unwrap();
    }
    let second = host.store.attempts(&job("backup"), &(noon()..noon() + TimeDelta::seconds(1))).await.unwrap();
    let after: Vec<_> = second.iter().map(|one| (one.row.scheduled_at - noon()).num_milliseconds()).collect();
    assert_eq!(after, [0, 250, 999]);
}

async fn lock_names_include_every_lock_that_was_held(db: &TestDb) {
    let store = db.store();
    assert!(store.lock_names(&resource("b")).await.unwrap().is_empty());
    for name in ["b", "a"] {
        let grant = acquire(&store, name, "owner").await;
        store.release(&resource(name), &owner("owner"), Some(grant.token)).await.unwrap();
    }
    for name in ["b", "c"] {
        let mut names = store.lock_names(&resource(name)).await.unwrap();
        names.sort();
        assert_eq!(names, ["a", "b"], "{name}: each lock is listed once, even if it is free");
    }
}
