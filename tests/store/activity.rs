//! An action and its entry in the activity log commit together, and old entries are pruned.

use cronlatch::store::{DrainRequest, PauseRequest};

use super::database::TestDb;
use super::fixtures::*;
use super::pruning::{day, keep};

on_both_databases!(an_action_that_cannot_be_recorded_has_no_effect, entries_are_pruned_with_the_history,);

fn pause_request() -> PauseRequest {
    PauseRequest { by: "anna".to_owned(), reason: None, until: None }
}

async fn an_action_that_cannot_be_recorded_has_no_effect(db: &TestDb) {
    let host = Host::new(db, "a");
    host.beat().await;
    host.register("backup", "digest").await;
    let job = cronlatch::job::JobName::new("backup").unwrap();
    db.sql("ALTER TABLE activity RENAME TO elsewhere").await;
    host.store.pause(&job, &pause_request()).await.unwrap_err();
    host.store.drain(&DrainRequest { host: host.name.clone(), by: "anna".to_owned(), reason: None }).await.unwrap_err();
    assert!(host.store.paused_jobs().await.unwrap().is_empty() && host.store.drains().await.unwrap().is_empty());

    db.sql("ALTER TABLE elsewhere RENAME TO activity").await;
    host.store.pause(&job, &pause_request()).await.unwrap();
    host.store.resume(&job, &by_anna()).await.unwrap();
    assert_eq!(
        db.sql("SELECT action || ' by ' || made_by FROM activity ORDER BY id").await,
        ["pause by anna", "resume by anna"]
    );
}

async fn entries_are_pruned_with_the_history(db: &TestDb) {
    let host = Host::new(db, "a");
    for number in [0, 5] {
        db.freeze_clock(day(number)).await;
        host.register("backup", "digest").await;
        host.store.pause(&cronlatch::job::JobName::new("backup").unwrap(), &pause_request()).await.unwrap();
    }
    for (number, left) in [(9, 2), (11, 1), (16, 0)] {
        db.freeze_clock(day(number)).await;
        host.store.prune_all(&keep(10)).await.unwrap();
        assert_eq!(db.count("activity", "true").await, left, "on day {number}");
    }
}
