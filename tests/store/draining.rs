//! Draining: a drained host claims and takes no more runs, while other hosts still do.

use cronlatch::store::{Claimed, DrainRequest, Drained, HostDrain, ManualRequest, PendingRequests, Recorded, Taken};
use cronlatch::trigger::RunState;

use super::database::TestDb;
use super::fixtures::*;
use super::manual_triggers::manual_request;

on_both_databases!(
    a_drained_host_cannot_claim_or_take_runs_but_others_can,
    active_runs_on_a_drained_host_continue_and_are_counted,
    a_repeated_drain_updates_the_requester_but_keeps_its_start_time,
    an_ended_drain_is_reported_for_its_interval,
    a_drain_waits_for_the_hosts_in_flight_claims,
    a_repeated_claim_is_granted_after_its_host_was_drained,
    one_poll_returns_all_requests_and_skips_unreadable_ones,
);

fn drain_request(host: &Host, reason: Option<&str>) -> DrainRequest {
    DrainRequest { host: host.name.clone(), by: "anna@web-1".to_owned(), reason: reason.map(str::to_owned) }
}

async fn two_hosts(db: &TestDb) -> (Host, Host) {
    let hosts = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    db.freeze_clock(noon()).await;
    register_long_ago(db, &hosts.0, "backup", "digest").await;
    hosts
}

async fn a_drained_host_cannot_claim_or_take_runs_but_others_can(db: &TestDb) {
    let (one, two) = two_hosts(db).await;
    let waits = two.claim("backup", noon() - SECOND);
    two.store.requeue(&two.run(&waits).await, "drain").await.unwrap();
    one.store.drain(&drain_request(&one, None)).await.unwrap();
    let claim = one.claim("backup", noon());
    assert_eq!(one.store.claim_single(&claim).await.unwrap(), Claimed::Drained);
    assert_eq!(one.store.take_single(waits.run, &one.claimant("job:backup")).await.unwrap(), Taken::NotNow);
    assert_eq!(db.count("runs", "true").await, 1);
    let key = two.take(waits.run, "job:backup").await;
    two.store.finish(&key, &success(), &[]).await.unwrap();
    two.run(&two.claim("backup", noon())).await;
    one.store.undrain(&one.name, &by_anna()).await.unwrap().unwrap();
    one.run(&one.claim("restore", noon())).await;
}

async fn active_runs_on_a_drained_host_continue_and_are_counted(db: &TestDb) {
    let (one, two) = two_hosts(db).await;
    let key = one.run(&one.claim("backup", noon())).await;
    two.run(&two.claim("restore", noon())).await;
    one.store.drain(&drain_request(&one, None)).await.unwrap();
    let active_runs = one.store.active_runs().await.unwrap();
    assert_eq!((active_runs["web-1"], active_runs["web-2"]), (1, 1));
    assert_eq!(one.store.finish(&key, &success(), &[]).await.unwrap().recorded, Recorded::Yes);
    assert_eq!(one.store.active_runs().await.unwrap().get("web-1"), None);
    assert_eq!(row(&one.store, key.run).await.state, RunState::Succeeded);
}

async fn a_repeated_drain_updates_the_requester_but_keeps_its_start_time(db: &TestDb) {
    let (one, two) = two_hosts(db).await;
    assert_eq!(one.store.drains().await.unwrap(), []);
    let first = two.store.drain(&drain_request(&one, Some("it's \"new\""))).await.unwrap();
    assert_eq!(first, Drained { from: noon(), before: false });
    db.freeze_clock(noon() + TTL).await;
    let again = DrainRequest { by: "ben".to_owned(), ..drain_request(&one, None) };
    assert_eq!(two.store.drain(&again).await.unwrap(), Drained { from: noon(), before: true });
    let expected = HostDrain {
        host: one.name.clone(),
        by: "ben".to_owned(),
        reason: Some("it's \"new\"".to_owned()),
        from: noon(),
        to: None,
    };
    assert_eq!(one.store.drains().await.unwrap(), [expected]);
}

async fn an_ended_drain_is_reported_for_its_interval(db: &TestDb) {
    let (one, _) = two_hosts(db).await;
    assert_eq!(one.store.undrain(&one.name, &by_anna()).await.unwrap(), None);
    one.store.drain(&drain_request(&one, None)).await.unwrap();
    db.freeze_clock(noon() + TTL).await;
    let ended = one.store.undrain(&one.name, &by_anna()).await.unwrap().unwrap();
    assert_eq!((ended.from, ended.to), (noon(), Some(noon() + TTL)));
    let at = async |at| one.store.drains_at(at).await.unwrap().len();
    assert_eq!(at(noon() - MILLISECOND).await, 0);
    assert_eq!((at(noon()).await, at(noon() + TTL - MILLISECOND).await), (1, 1));
    assert_eq!(at(noon() + TTL).await, 0);
    assert_eq!(
        one.store.drain(&drain_request(&one, None)).await.unwrap(),
        Drained { from: noon() + TTL, before: false }
    );
}

async fn a_drain_waits_for_the_hosts_in_flight_claims(db: &TestDb) {
    db.wait_for_rows_at_length().await;
    for round in 0..10 {
        let (one, _) = (Host::new(db, &format!("host-{round}")), ());
        let claims = (0..4).map(|n| {
            let claim = one.claim(&format!("job-{round}-{n}"), noon());
            let store = db.store();
            async move { store.claim_single(&claim).await.unwrap() }
        });
        db.freeze_clock(noon()).await;
        let store = db.store();
        let request = drain_request(&one, None);
        let drain = async move {
            store.drain(&request).await.unwrap();
            store.active_runs().await.unwrap().get(request.host.as_str()).copied().unwrap_or_default()
        };
        let (counted, answers) = tokio::join!(drain, run_concurrently(claims));
        let granted = answers.iter().filter(|answer| matches!(answer, Claimed::Granted(_))).count();
        assert_eq!(usize::try_from(counted).unwrap(), granted, "{answers:?}");
    }
}

async fn a_repeated_claim_is_granted_after_its_host_was_drained(db: &TestDb) {
    let (one, _) = two_hosts(db).await;
    let claim = one.claim("backup", noon());
    let Claimed::Granted(grant) = one.store.claim_single(&claim).await.unwrap() else {
        panic!("the first claim was not granted")
    };
    one.store.drain(&drain_request(&one, None)).await.unwrap();
    let Claimed::Granted(again) = one.store.claim_single(&claim).await.unwrap() else {
        panic!("the repeated claim was not granted")
    };
    assert_eq!(again.token, grant.token);
}

async fn one_poll_returns_all_requests_and_skips_unreadable_ones(db: &TestDb) {
    let (one, two) = two_hosts(db).await;
    let poll = async |host: &Host| host.store.requests(host.instance, false).await.unwrap();
    assert_eq!(poll(&one).await, PendingRequests::default());
    let key = one.run(&one.claim("backup", noon())).await;
    one.store.request_cancel(key.run, &cancel()).await.unwrap();
    one.store.drain(&drain_request(&two, Some("a disk"))).await.unwrap();
    let targeted = ManualRequest { host: Some(two.name.clone()), ..manual_request("backup") };
    for wish in [manual_request("backup"), targeted, manual_request("report")] {
        one.store.request_start(&wish).await.unwrap();
    }
    // Simulate a version that accepts host names that this one rejects.
    db.sql("UPDATE requests SET host = 'a/b' WHERE job = 'report'").await;
    let pending = poll(&one).await;
    assert_eq!(pending.cancels, one.store.open_cancels(one.instance).await.unwrap());
    assert_eq!((pending.cancels.len(), &pending.drains), (1, &one.store.drains().await.unwrap()));
    assert_eq!((pending.drains.len(), pending.starts.len()), (1, 2), "{pending:?}");
    db.sql("DELETE FROM requests WHERE job = 'report'").await;
    assert_eq!(pending.starts, one.store.open_starts().await.unwrap());
    assert_eq!(
        poll(&two).await,
        PendingRequests { cancels: Vec::new(), ..pending },
        "a host does not see cancellations of other hosts' runs"
    );
}
