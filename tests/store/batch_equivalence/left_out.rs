//! The guards that a comparison cannot show, because they concern the whole batch, the order of its requests, or what
//! other sessions have locked.

use cronlatch::store::{Acquire, StoreError};

use super::claims::{SlotClaim, drained_host};
use super::holds::{Release, new_lock, own_lock, released_lock};
use super::results::Finish;
use super::{Request, Stage, send};
use crate::store::database::{Blocker, TestDb, text};
use crate::store::fixtures::*;

on_both_databases!(a_drain_or_restore_stops_the_whole_batch, requests_in_one_batch_see_each_other);

async fn assert_answers<R: Request>(db: &TestDb, case: &str, requests: &[R; 2], expected: [&str; 2]) {
    let mut answers: Vec<_> = send(db, requests).await.into_iter().map(Result::unwrap).collect();
    answers.sort();
    assert!(answers.iter().zip(expected).all(|(answer, part)| answer.contains(part)), "case {case}: {answers:?}");
}

async fn a_drain_or_restore_stops_the_whole_batch(db: &TestDb) {
    db.freeze_clock(noon()).await;
    let host = Host::new(db, "web-1");
    let [one, two] = ["one", "two"].map(|name| Stage::new(db, &host, name));
    let drained = [drained_host(&one).await, drained_host(&two).await].map(SlotClaim::from);
    assert_answers(db, "drained_claims", &drained, ["Drained"; 2]).await;

    let claims = [one.claim(), two.claim()].map(SlotClaim::from);
    let holds = [new_lock(&one).await, new_lock(&two).await];
    one.sql("INSERT INTO restores (noticed_at, seen_token) VALUES ($now, 1000)").await;
    assert_answers(db, "claims_before_repair", &claims, ["Restored"; 2]).await;
    assert_answers(db, "holds_before_repair", &holds, ["Held"; 2]).await;
    one.sql(&format!("UPDATE restores SET restored_at = $now, held_until = '{}'", text(noon() + TTL))).await;
    assert_answers(db, "claims_after_repair", &claims, ["Restored"; 2]).await;
    assert_answers(db, "holds_after_repair", &holds, ["Held"; 2]).await;
    assert_eq!(db.count("distributed_locks", "true").await, 0);
}

async fn requests_in_one_batch_see_each_other(db: &TestDb) {
    db.freeze_clock(noon()).await;
    let host = Host::new(db, "web-1");
    let stage = Stage::new(db, &host, "claims_of_one_job");
    let claims = [stage.claim(), stage.for_host("web-1", stage.claim())].map(SlotClaim::from);
    assert_answers(db, stage.name, &claims, ["Granted", "Skipped"]).await;

    let holds = [attempt("shared", "one"), attempt("shared", "two")];
    assert_answers(db, "holds_of_one_lock", &holds, ["Granted", "Held"]).await;

    // Each result sets another column of the job's row.
    let stage = Stage::new(db, &host, "results_of_one_job");
    stage.register().await;
    let earlier = host.run(&stage.for_host("web-1", stage.earlier_claim())).await;
    let later = host.run(&stage.for_host("web-2", stage.claim())).await;
    assert_answers(db, stage.name, &[Finish(earlier, success()), Finish(later, failure())], ["Released"; 2]).await;
    assert_eq!(db.count("jobs", "last_success_at < last_run_at").await, 1, "case results_of_one_job: one is missing");
    assert_eq!(db.errors_logged(), [""; 0], "the batch was rejected");
}

/// SQLite has neither row locks nor requests that arrive after their caller's deadline.
mod server {
    use super::*;

    on_postgres!(late_requests_are_sent_again, a_locked_row_delays_only_its_own_request);

    /// Counts the transactions that last wrote the locks of these cases.
    async fn commits(db: &TestDb, [one, two]: &[Stage<'_>; 2]) -> String {
        let locks = format!("distributed_locks WHERE resource IN ('{}', '{}')", one.lock, two.lock);
        db.sql(format!("SELECT count(DISTINCT xmin::text) FROM {locks}")).await.concat()
    }

    /// The caller's estimate of the clock is so far behind that its deadline appears to have passed.
    async fn late_requests_are_sent_again(db: &TestDb) {
        db.freeze_clock(noon()).await;
        let (host, expected_now) = (Host::new(db, "web-1"), Some(Expected::new(noon() - WEEK)));
        let stages = ["claim-1", "claim-2"].map(|name| Stage::new(db, &host, name));
        let mut claims = stages.each_ref().map(Stage::claim);
        claims.iter_mut().for_each(|claim| claim.claimant.expected_now = expected_now);
        assert_answers(db, "late_claims", &claims.map(SlotClaim::from), ["Granted"; 2]).await;
        assert_eq!(commits(db, &stages).await, "2", "case late_claims: the batch granted them");

        let stages = ["hold-1", "hold-2"].map(|name| Stage::new(db, &host, name));
        let holds = stages.each_ref().map(|stage| Acquire { expected_now, ..attempt(&stage.lock, "caller") });
        assert_answers(db, "late_holds", &holds, ["Granted"; 2]).await;
        assert_eq!(commits(db, &stages).await, "2", "case late_holds: the batch granted them");
    }

    /// Sends a request while another session has run `SELECT {locking}`, with the name of the case in place of `%`. Two
    /// other requests in its batch must still share a commit.
    async fn send_blocked<R: Request>(
        db: &TestDb,
        host: &Host,
        (case, locking): (&str, &str),
        prepare: impl AsyncFn(&Stage<'_>) -> R,
    ) {
        let names = [1, 2].map(|number| format!("{case}.{number}"));
        let others = names.each_ref().map(|name| Stage::new(db, host, name));
        let requests =
            [prepare(&others[0]).await, prepare(&others[1]).await, prepare(&Stage::new(db, host, case)).await];
        let locking = format!("BEGIN; SELECT {}", locking.replace('%', case));
        let blocker = Blocker::begin(db.as_postgres().connect().await, &locking).await;
        let answers = send(db, &requests).await;
        blocker.end().await;
        match &answers[..] {
            // No result waits for the statistics in its job's row.
            [Ok(_), Ok(_), Ok(_)] if locking.contains("FROM jobs") => {}
            [Ok(_), Ok(_), Err(StoreError::Busy { .. })] if !locking.contains("FROM jobs") => {}
            _ => panic!("case {case}: {answers:?}"),
        }
        assert_eq!(commits(db, &others).await, "1", "case {case}: the batch waited");
    }

    async fn a_locked_row_delays_only_its_own_request(db: &TestDb) {
        const LOCK: &str = "FROM distributed_locks WHERE resource = 'job:%' FOR UPDATE";
        db.freeze_clock(noon()).await;
        let host = Host::new(db, "web-1");
        let claim = async |stage: &Stage<'_>| {
            released_lock(stage).await;
            SlotClaim::from(stage.claim())
        };
        for case in [("claim_job", "pg_advisory_xact_lock(1668246382, hashtext('%'))"), ("claim_lock", LOCK)] {
            send_blocked(db, &host, case, &claim).await;
        }
        let result = async |stage: &Stage<'_>| {
            stage.watch().await;
            Finish::from(stage.earlier_run().await)
        };
        for case in [
            ("result_run", "FROM runs WHERE job = '%' FOR UPDATE"),
            ("result_lock", LOCK),
            ("result_silence", "FROM silences WHERE job = '%' FOR UPDATE"),
            ("result_job", "FROM jobs WHERE name = '%' FOR NO KEY UPDATE"),
        ] {
            send_blocked(db, &host, case, &result).await;
        }
        for case in [("release_lock", LOCK), ("release_hold", "FROM holds WHERE resource = 'job:%' FOR UPDATE")] {
            send_blocked(db, &host, case, async |stage| Release::from(own_lock(stage).await)).await;
        }
    }
}
