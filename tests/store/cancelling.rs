//! Cancellation requests: visible only to the run's daemon, answered once, and final.

use cronlatch::store::{
    Cancel, CancelCause, CancelOutcome, Claim, OpenCancel, Recorded, Retried, RunKey, Taken, WhenHeld,
};
use cronlatch::trigger::{RequestOutcome, RunId, RunState};

use super::database::TestDb;
use super::fixtures::*;

on_both_databases!(
    cancelling_an_active_run_creates_a_request_for_its_host,
    a_waiting_run_is_cancelled_immediately,
    cancelling_a_finished_or_unknown_run_creates_no_request,
    repeated_cancellations_create_one_request,
    a_request_is_answered_once_and_no_longer_listed,
    a_request_for_a_finished_run_is_not_listed,
    each_daemon_sees_only_requests_for_its_own_runs,
    a_cancelled_run_is_not_retried,
    a_cancelled_run_that_is_lost_is_not_rerun,
    requeuing_a_run_with_a_cancel_request_cancels_it,
    at_most_100_requests_are_listed,
    a_cancel_racing_with_a_take_is_never_lost,
);

/// Claims a run of `backup`.
async fn running(host: &Host, db: &TestDb) -> RunKey {
    let now = db.now().await;
    host.run(&Claim { reruns_left: 2, ..host.claim("backup", now) }).await
}

async fn request_cancel(host: &Host, run: RunId) -> CancelOutcome {
    host.store.request_cancel(run, &cancel()).await.unwrap()
}

async fn open_cancels(host: &Host) -> Vec<OpenCancel> {
    host.store.open_cancels(host.instance).await.unwrap()
}

async fn cancelling_an_active_run_creates_a_request_for_its_host(db: &TestDb) {
    let (host, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    let run = running(&host, db).await;
    assert_eq!(open_cancels(&host).await, []);
    assert_eq!(request_cancel(&other, run.run).await, CancelOutcome::Asked);
    let listed = open_cancels(&host).await;
    assert_eq!((listed.len(), listed[0].run, &listed[0].asked), (1, run.run, &CancelCause::Cancelled(cancel())));
    assert_eq!(cancel().describe(), "cancelled by anna@laptop: it hangs");
    // The run continues until its host stops it.
    host.store.start(&run, noon()).await.unwrap();
    assert_eq!(open_cancels(&host).await, listed);
    assert_eq!(row(&host.store, run.run).await.state, RunState::Running);
    assert!(is_held(&host.store, "job:backup").await);
}

async fn a_waiting_run_is_cancelled_immediately(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    let run = running(&host, db).await;
    let waits = Claim { when_held: WhenHeld::Wait(TTL), ..host.claim("backup", noon() - SECOND) };
    host.store.claim_single(&waits).await.unwrap();
    db.freeze_clock(noon() + SECOND).await;
    let request_by_anna = Cancel { by: "anna".to_owned(), reason: None };
    assert_eq!(host.store.request_cancel(waits.run, &request_by_anna).await.unwrap(), CancelOutcome::Cancelled);
    let cancelled = row(&host.store, waits.run).await;
    assert_eq!((cancelled.state, cancelled.finished_at), (RunState::Cancelled, Some(noon() + SECOND)));
    assert_eq!(cancelled.reason.as_deref(), Some("cancelled by anna"));
    assert_eq!(request_cancel(&host, waits.run).await, CancelOutcome::Over(RunState::Cancelled));
    host.store.finish(&run, &success(), &[]).await.unwrap();
    assert_eq!(host.store.take_single(waits.run, &host.claimant("job:backup")).await.unwrap(), Taken::Gone);
    assert_eq!(db.count("requests", "1 = 1").await, 0);
}

async fn cancelling_a_finished_or_unknown_run_creates_no_request(db: &TestDb) {
    let host = Host::new(db, "web-1");
    assert_eq!(request_cancel(&host, RunId::generate()).await, CancelOutcome::Unknown);
    let now = db.now().await;
    for state in RunState::ALL.iter().copied().filter(|state| state.is_final()) {
        let run = host.run(&host.claim(state.as_str(), now)).await;
        host.store.finish(&run, &run_result(state), &[]).await.unwrap();
        assert_eq!(request_cancel(&host, run.run).await, CancelOutcome::Over(state));
        assert_eq!(row(&host.store, run.run).await.state, state);
    }
    assert_eq!(db.count("requests", "1 = 1").await, 0);
}

async fn repeated_cancellations_create_one_request(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let run = running(&host, db).await;
    let stores = warm_stores(db, 4).await;
    let requests =
        stores.into_iter().map(|store| async move { store.request_cancel(run.run, &cancel()).await.unwrap() });
    assert_eq!(run_concurrently(requests).await, [CancelOutcome::Asked; 4]);
    let listed = open_cancels(&host).await;
    assert_eq!(listed.len(), 1);
    let again = Cancel { by: "bert".to_owned(), reason: None };
    assert_eq!(host.store.request_cancel(run.run, &again).await.unwrap(), CancelOutcome::Asked);
    assert_eq!(open_cancels(&host).await, listed, "the first request is kept");
}

async fn a_request_is_answered_once_and_no_longer_listed(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let run = running(&host, db).await;
    request_cancel(&host, run.run).await;
    let request = open_cancels(&host).await[0].request;
    assert!(host.store.answer_request(request, host.instance, RequestOutcome::Told).await.unwrap());
    assert!(!host.store.answer_request(request, host.instance, RequestOutcome::Over).await.unwrap());
    assert_eq!(open_cancels(&host).await, []);
    let condition = format!("outcome = 'told' AND taken_by = '{}' AND done_at IS NOT NULL", host.instance);
    assert_eq!(db.count("requests", &condition).await, 1);
    // The host was already notified, so another cancellation creates no request.
    assert_eq!(request_cancel(&host, run.run).await, CancelOutcome::Asked);
    assert_eq!(open_cancels(&host).await, []);
}

async fn a_request_for_a_finished_run_is_not_listed(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let run = running(&host, db).await;
    request_cancel(&host, run.run).await;
    host.store.finish(&run, &success(), &[]).await.unwrap();
    assert_eq!(open_cancels(&host).await, []);
}

async fn each_daemon_sees_only_requests_for_its_own_runs(db: &TestDb) {
    // Two daemons with the same host name.
    let (one, other) = (Host::new(db, "web-1"), Host::new(db, "web-1"));
    let now = db.now().await;
    let run = one.run(&one.claim("one", now)).await;
    let theirs = other.run(&other.claim("other", now)).await;
    for asked in [&run, &theirs] {
        request_cancel(&one, asked.run).await;
    }
    let runs = |listed: Vec<OpenCancel>| listed.iter().map(|listed| listed.run).collect::<Vec<_>>();
    assert_eq!(runs(open_cancels(&one).await), [run.run]);
    assert_eq!(runs(open_cancels(&other).await), [theirs.run]);
}

async fn a_cancelled_run_is_not_retried(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let run = running(&host, db).await;
    request_cancel(&host, run.run).await;
    let answer = host.store.retry(&run, &failure(), RunId::generate(), PAUSE).await.unwrap();
    assert_eq!(answer, Retried::Cancelled);
    assert_eq!(row(&host.store, run.run).await.state, RunState::Claimed);
    assert_eq!(db.count("runs", "1 = 1").await, 1);
    assert_eq!(host.store.finish(&run, &failure(), &[]).await.unwrap().recorded, Recorded::Yes);
}

async fn a_cancelled_run_that_is_lost_is_not_rerun(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let run = running(&host, db).await;
    request_cancel(&host, run.run).await;
    db.let_expire("job:backup").await;
    let lost = host.store.recover(None).await.unwrap().lost;
    assert_eq!((lost.len(), lost[0].run, lost[0].rerun), (1, run.run, None));
    let expected_reason = format!("lease_expired; {}", cancel().describe());
    assert_eq!((&lost[0].reason, lost[0].is_forced), (&expected_reason, false));
    assert_eq!(row(&host.store, run.run).await.reason, Some(expected_reason));
    let other = host.run(&Claim { reruns_left: 2, ..host.claim("other", db.now().await) }).await;
    request_cancel(&host, other.run).await;
    host.store.finish(&other, &run_result(RunState::Lost), &[]).await.unwrap();
    assert_eq!(host.store.waiting(&host.name).await.unwrap(), []);
}

async fn requeuing_a_run_with_a_cancel_request_cancels_it(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let run = running(&host, db).await;
    request_cancel(&host, run.run).await;
    assert!(host.store.requeue(&run, "draining").await.unwrap());
    let cancelled_row = row(&host.store, run.run).await;
    assert_eq!((cancelled_row.state, cancelled_row.reason.as_deref()), (RunState::Cancelled, Some("cancelled")));
    assert!(cancelled_row.finished_at.is_some());
    assert!(!is_held(&host.store, "job:backup").await);
    assert_eq!(host.store.waiting(&host.name).await.unwrap(), []);
}

async fn at_most_100_requests_are_listed(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let run = running(&host, db).await;
    request_cancel(&host, run.run).await;
    for number in 0..104 {
        let id = RunId::generate();
        db.sql(format!(
            "INSERT INTO runs (id, job, scheduled_at, trigger, state, created_at, instance, resource, \
             start_deadline_ms, start_by) SELECT '{id}', 'job-{number}', scheduled_at, 'schedule', 'running', \
             created_at, instance, resource, 1, start_by FROM runs WHERE id = '{0}'; \
             INSERT INTO requests (id, kind, run, made_at) SELECT '{id}', 'cancel', '{id}', made_at FROM requests \
             WHERE run = '{0}'",
            run.run
        ))
        .await;
    }
    assert_eq!(open_cancels(&host).await.len(), 100);
}

async fn a_cancel_racing_with_a_take_is_never_lost(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let stores = warm_stores(db, 2).await;
    for _ in 0..10 {
        let run = running(&host, db).await;
        host.store.requeue(&run, "draining").await.unwrap();
        let (taker, canceller, claimant) = (stores[0].clone(), stores[1].clone(), host.claimant("job:backup"));
        let (take, outcome) = tokio::join!(taker.take_single(run.run, &claimant), async {
            canceller.request_cancel(run.run, &cancel()).await
        });
        match (take.unwrap(), outcome.unwrap()) {
            (Taken::Granted(grant), CancelOutcome::Asked) => {
                let key = RunKey { owner: claimant.owner, token: grant.token, ..run };
                assert_eq!(open_cancels(&host).await.len(), 1);
                host.store.finish(&key, &run_result(RunState::Cancelled), &[]).await.unwrap();
            }
            (Taken::Gone, CancelOutcome::Cancelled) => {}
            other => panic!("{other:?}"),
        }
        assert_eq!(row(&host.store, run.run).await.state, RunState::Cancelled);
    }
}
