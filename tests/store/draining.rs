//! Hosts that somebody drains: they claim and take nothing more, and other hosts do.

use cronlatch::store::{Claimed, DrainRequest, Drained, HostDrain, ManualRequest, PendingRequests, Recorded, Taken};
use cronlatch::trigger::RunState;

use super::by_hand::wish;
use super::database::TestDb;
use super::fixtures::*;

on_both_databases!(
    a_drained_host_claims_and_takes_nothing_and_another_does,
    what_runs_on_a_drained_host_goes_on_and_is_counted,
    a_drain_says_by_whom_why_and_since_when_and_keeps_its_beginning,
    a_drain_that_is_over_is_told_of_the_time_that_it_took,
    a_drain_answers_when_no_claim_of_the_host_is_on_its_way,
    the_same_claim_sent_again_is_granted_although_its_host_was_drained_meanwhile,
    one_look_hears_of_all_that_is_asked_for_and_what_can_not_be_read_keeps_nothing_back,
);

fn draining(host: &Host, reason: Option<&str>) -> DrainRequest {
    DrainRequest { host: host.name.clone(), by: "anna@web-1".to_owned(), reason: reason.map(str::to_owned) }
}

async fn two_hosts(db: &TestDb) -> (Host, Host) {
    let hosts = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    db.freeze_clock(noon()).await;
    register_long_ago(db, &hosts.0, "backup", "digest").await;
    hosts
}

async fn a_drained_host_claims_and_takes_nothing_and_another_does(db: &TestDb) {
    let (one, two) = two_hosts(db).await;
    let waits = two.claim("backup", noon() - SECOND);
    two.store.give_back(&two.run(&waits).await, "drain").await.unwrap();
    one.store.drain(&draining(&one, None)).await.unwrap();
    let claim = one.claim("backup", noon());
    assert_eq!(one.store.claim(&claim).await.unwrap(), Claimed::Drained);
    assert_eq!(one.store.take(waits.run, &one.claimant("job:backup")).await.unwrap(), Taken::NotNow);
    assert_eq!(db.count("runs", "true").await, 1);
    let key = two.take(waits.run, "job:backup").await;
    two.store.finish(&key, &success(), &[]).await.unwrap();
    two.run(&two.claim("backup", noon())).await;
    one.store.undrain(&one.name).await.unwrap().unwrap();
    one.run(&one.claim("restore", noon())).await;
}

async fn what_runs_on_a_drained_host_goes_on_and_is_counted(db: &TestDb) {
    let (one, two) = two_hosts(db).await;
    let key = one.run(&one.claim("backup", noon())).await;
    two.run(&two.claim("restore", noon())).await;
    one.store.drain(&draining(&one, None)).await.unwrap();
    let under_way = one.store.under_way().await.unwrap();
    assert_eq!((under_way["web-1"], under_way["web-2"]), (1, 1));
    assert_eq!(one.store.finish(&key, &success(), &[]).await.unwrap().recorded, Recorded::Yes);
    assert_eq!(one.store.under_way().await.unwrap().get("web-1"), None);
    assert_eq!(row(&one.store, key.run).await.state, RunState::Succeeded);
}

async fn a_drain_says_by_whom_why_and_since_when_and_keeps_its_beginning(db: &TestDb) {
    let (one, two) = two_hosts(db).await;
    assert_eq!(one.store.drains().await.unwrap(), []);
    let first = two.store.drain(&draining(&one, Some("it's \"new\""))).await.unwrap();
    assert_eq!(first, Drained { from: noon(), before: false });
    db.freeze_clock(noon() + TTL).await;
    let again = DrainRequest { by: "ben".to_owned(), ..draining(&one, None) };
    assert_eq!(two.store.drain(&again).await.unwrap(), Drained { from: noon(), before: true });
    let told = HostDrain {
        host: one.name.clone(),
        by: "ben".to_owned(),
        reason: Some("it's \"new\"".to_owned()),
        from: noon(),
        to: None,
    };
    assert_eq!(one.store.drains().await.unwrap(), [told]);
}

async fn a_drain_that_is_over_is_told_of_the_time_that_it_took(db: &TestDb) {
    let (one, _) = two_hosts(db).await;
    assert_eq!(one.store.undrain(&one.name).await.unwrap(), None);
    one.store.drain(&draining(&one, None)).await.unwrap();
    db.freeze_clock(noon() + TTL).await;
    let over = one.store.undrain(&one.name).await.unwrap().unwrap();
    assert_eq!((over.from, over.to), (noon(), Some(noon() + TTL)));
    let at = async |at| one.store.drains_at(at).await.unwrap().len();
    assert_eq!(at(noon() - MILLISECOND).await, 0);
    assert_eq!((at(noon()).await, at(noon() + TTL - MILLISECOND).await), (1, 1));
    assert_eq!(at(noon() + TTL).await, 0);
    assert_eq!(one.store.drain(&draining(&one, None)).await.unwrap(), Drained { from: noon() + TTL, before: false });
}

async fn a_drain_answers_when_no_claim_of_the_host_is_on_its_way(db: &TestDb) {
    db.wait_for_rows_at_length().await;
    for round in 0..10 {
        let (one, _) = (Host::new(db, &format!("host-{round}")), ());
        let claims = (0..4).map(|n| {
            let claim = one.claim(&format!("job-{round}-{n}"), noon());
            let store = db.store();
            async move { store.claim(&claim).await.unwrap() }
        });
        db.freeze_clock(noon()).await;
        let store = db.store();
        let ask = draining(&one, None);
        let drain = async move {
            store.drain(&ask).await.unwrap();
            store.under_way().await.unwrap().get(ask.host.as_str()).copied().unwrap_or_default()
        };
        let (counted, answers) = tokio::join!(drain, at_once(claims));
        let granted = answers.iter().filter(|answer| matches!(answer, Claimed::Granted(_))).count();
        assert_eq!(usize::try_from(counted).unwrap(), granted, "{answers:?}");
    }
}

async fn the_same_claim_sent_again_is_granted_although_its_host_was_drained_meanwhile(db: &TestDb) {
    let (one, _) = two_hosts(db).await;
    let claim = one.claim("backup", noon());
    let Claimed::Granted(grant) = one.store.claim(&claim).await.unwrap() else { panic!("nobody has it") };
    one.store.drain(&draining(&one, None)).await.unwrap();
    let Claimed::Granted(again) = one.store.claim(&claim).await.unwrap() else { panic!("it is its own") };
    assert_eq!(again.token, grant.token);
}

async fn one_look_hears_of_all_that_is_asked_for_and_what_can_not_be_read_keeps_nothing_back(db: &TestDb) {
    let (one, two) = two_hosts(db).await;
    let hears = async |host: &Host| host.store.asked_for(host.instance, false).await.unwrap();
    assert_eq!(hears(&one).await, PendingRequests::default());
    let key = one.run(&one.claim("backup", noon())).await;
    one.store.request_cancel(key.run, &cancel()).await.unwrap();
    one.store.drain(&draining(&two, Some("a disk"))).await.unwrap();
    let meant = ManualRequest { host: Some(two.name.clone()), ..wish("backup") };
    for wish in [wish("backup"), meant, wish("report")] {
        one.store.request_start(&wish).await.unwrap();
    }
    // Of a version that takes names which this one refuses.
    db.sql("UPDATE requests SET host = 'a/b' WHERE job = 'report'").await;
    let heard = hears(&one).await;
    assert_eq!(heard.cancels, one.store.open_cancels(one.instance).await.unwrap());
    assert_eq!((heard.cancels.len(), &heard.drains), (1, &one.store.drains().await.unwrap()));
    assert_eq!((heard.drains.len(), heard.starts.len()), (1, 2), "{heard:?}");
    db.sql("DELETE FROM requests WHERE job = 'report'").await;
    assert_eq!(heard.starts, one.store.open_starts().await.unwrap());
    assert_eq!(
        hears(&two).await,
        PendingRequests { cancels: Vec::new(), ..heard },
        "what is asked of others' runs is theirs"
    );
}
