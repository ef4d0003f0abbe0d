use std::cell::Cell;

use tokio::time::advance;

use super::*;
use crate::daemon::test_support::{at_ms, context, database, timed_out};

fn counter(last: i64) -> TokenCounter {
    let (identity, last) = ("test".to_owned(), FencingToken::new(last));
    TokenCounter { identity, last, told: None, noticed: None, restored_at: None, held_until: None }
}

/// Returns whether the jobs were registered again.
async fn check(guard: &RestoreGuard, counter: &TokenCounter) -> bool {
    let registered = Cell::new(false);
    let register = async {
        registered.set(true);
        Ok(())
    };
    guard.check_counter(counter, guard.highest_token(), register).await.unwrap();
    registered.get()
}

#[tokio::test(start_paused = true)]
async fn a_database_that_was_repaired_before_startup_is_accepted() {
    let db = database(&context());
    assert!(!check(&db.restore, &TokenCounter { restored_at: Some(at_ms(-1)), ..counter(7) }).await);
    assert!(db.restore.may_claim());
    assert_eq!(db.restore.highest_token(), FencingToken::new(7));
}

#[tokio::test(start_paused = true)]
async fn a_lower_counter_stops_claims_until_a_repair_and_its_hold_have_ended() {
    let db = database(&context());
    check(&db.restore, &counter(7)).await;
    let recording = db.restore.check_counter(&counter(3), db.restore.highest_token(), async { Ok(()) }).await;
    assert!(recording.is_err(), "the test's store cannot record the loss");
    assert!(db.restore.is_behind() && !db.restore.may_claim());
    assert_eq!(db.restore.highest_token(), FencingToken::new(7));

    check(&db.restore, &TokenCounter { noticed: Some(FencingToken::new(7)), ..counter(9) }).await;
    assert!(db.restore.is_behind(), "new grants do not repair the database");

    let repaired = TokenCounter { restored_at: Some(at_ms(0)), held_until: Some(at_ms(60_000)), ..counter(1_000) };
    let failed = db.restore.check_counter(&repaired, db.restore.highest_token(), async { Err(timed_out()) }).await;
    assert!(failed.is_err() && db.restore.is_behind(), "claims resume only after the jobs are registered");
    assert!(check(&db.restore, &repaired).await);
    assert!(!db.restore.is_behind() && !db.restore.may_claim());
    advance(Duration::from_secs(60)).await;
    assert!(db.restore.may_claim());
    assert!(!check(&db.restore, &repaired).await);
}

#[tokio::test]
async fn an_unchanged_status_is_not_reported_again() {
    let db = database(&context());
    assert!(db.restore.set_status(Status::Behind) && !db.restore.set_status(Status::Behind));
}
