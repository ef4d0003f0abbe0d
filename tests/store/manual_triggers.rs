//! Manual triggers: each request is stored once, claimed once and never lost.

use std::assert_matches;
use std::time::Duration;

use chrono::{DateTime, Utc};
use cronlatch::fleet::HostName;
use cronlatch::store::{
    Claim, Claimed, JobHost, ManualRequest, MissedStart, OpenStart, Paused, RunKey, Taken, WhenHeld,
};
use cronlatch::trigger::{ManualDetails, MissedReason, Origin, RequestOutcome, RunId, RunState, Target, TriggerKind};
use uuid::Uuid;

use super::database::TestDb;
use super::fixtures::*;

on_both_databases!(
    a_request_is_open_until_a_host_answers_it,
    a_repeated_request_is_stored_once,
    concurrent_claims_of_one_request_have_one_winner,
    simultaneous_requests_are_separate_triggers,
    a_claimed_but_unanswered_request_is_not_run_again,
    an_unclaimed_request_is_recorded_as_missed_once,
    a_concurrent_claim_and_miss_have_one_winner,
    a_pause_blocks_requests_without_even_if_paused,
    a_request_with_even_if_paused_keeps_waiting_during_a_pause,
    the_run_of_a_request_is_its_newest_attempt,
    a_job_reports_its_live_hosts_and_its_pause,
    a_job_that_no_known_daemon_has_is_listed_as_former,
    paused_jobs_are_listed_while_they_are_paused,
);

pub fn manual_request(name: &str) -> ManualRequest {
    ManualRequest {
        request: Uuid::now_v7(),
        job: job(name),
        host: None,
        by: "anna@laptop".to_owned(),
        reason: Some("the table was empty".to_owned()),
        even_if_paused: false,
        at: None,
        manual: ManualDetails::default(),
    }
}

/// Submits a request and returns it as the hosts see it.
pub async fn submit_request(host: &Host, wish: &ManualRequest) -> OpenStart {
    let at = host.store.request_start(wish).await.unwrap();
    let open = open(host).await.into_iter().find(|open| open.request == wish.request).unwrap();
    assert_eq!(open.at, at);
    open
}

pub async fn open(host: &Host) -> Vec<OpenStart> {
    host.store.open_starts().await.unwrap()
}

/// A claim for the request, with the lock `job:NAME`.
pub fn claim(host: &Host, open: &OpenStart) -> Claim {
    let trigger = open.trigger(&job(&open.job), Target::fleet());
    Claim { trigger, kind: TriggerKind::Manual, ..host.claim(&open.job, open.at) }
}

fn miss(open: &OpenStart, reason: MissedReason) -> MissedStart {
    MissedStart {
        request: open.request,
        trigger: open.trigger(&job(&open.job), Target::fleet()),
        run: RunId::generate(),
        reason,
        resource: resource("job:backup"),
        start_deadline: TTL,
    }
}

async fn a_request_is_open_until_a_host_answers_it(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let wish = ManualRequest { host: Some(HostName::new("web-2").unwrap()), ..manual_request("backup") };
    let seen = submit_request(&host, &wish).await;
    assert_eq!((seen.job.as_str(), &seen.host), ("backup", &wish.host));
    assert_eq!((seen.by.as_str(), seen.reason.as_deref()), ("anna@laptop", Some("the table was empty")));
    assert!(host.store.answer_request(seen.request, host.instance, RequestOutcome::Claimed).await.unwrap());
    assert_eq!(open(&host).await, []);
    let by = host.store.started_by(&Origin::from_column(wish.request.to_string())).await.unwrap().unwrap();
    assert_eq!(by.describe(), "anna@laptop: the table was empty");
    for origin in [Origin::schedule(), Origin::from_column(Uuid::now_v7().to_string())] {
        assert_eq!(host.store.started_by(&origin).await.unwrap(), None);
    }
}

async fn a_repeated_request_is_stored_once(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let wish = manual_request("backup");
    let first = host.store.request_start(&wish).await.unwrap();
    assert_eq!(host.store.request_start(&wish).await.unwrap(), first);
    assert_eq!(open(&host).await.len(), 1);
}

async fn concurrent_claims_of_one_request_have_one_winner(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let open = submit_request(&host, &manual_request("backup")).await;
    let stores = warm_stores(db, 6).await;
    let claims = stores.into_iter().enumerate().map(|(number, store)| {
        let host = Host::with_store(store, &format!("web-{number}"));
        let claim = claim(&host, &open);
        async move { host.store.claim_single(&claim).await.unwrap() }
    });
    let answers = run_concurrently(claims).await;
    assert_eq!(answers.iter().filter(|answer| answer.is_granted()).count(), 1, "{answers:?}");
    let others = answers.iter().filter(|answer| matches!(answer, Claimed::AlreadyClaimed { .. }));
    assert_eq!(others.count(), 5, "{answers:?}");
    assert_eq!(db.count("runs", "trigger = 'manual'").await, 1);
}

async fn simultaneous_requests_are_separate_triggers(db: &TestDb) {
    db.freeze_clock(noon()).await;
    let host = Host::new(db, "web-1");
    let (one, other) = (
        submit_request(&host, &manual_request("backup")).await,
        submit_request(&host, &manual_request("backup")).await,
    );
    assert_eq!(one.at, other.at);
    host.run(&claim(&host, &one)).await;
    let held = host.store.claim_single(&claim(&host, &other)).await.unwrap();
    assert_matches!(held, Claimed::Held { .. });
    assert_eq!(db.count("runs", "trigger = 'manual'").await, 2);
}

async fn a_claimed_but_unanswered_request_is_not_run_again(db: &TestDb) {
    let (dead, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    let open = submit_request(&dead, &manual_request("backup")).await;
    let run = dead.run(&claim(&dead, &open)).await;
    db.let_expire("job:backup").await;
    assert_eq!(other.store.recover(None).await.unwrap().lost.len(), 1);
    let answer = other.store.claim_single(&claim(&other, &open)).await.unwrap();
    assert_matches!(answer, Claimed::AlreadyClaimed { run: found, state: RunState::Lost, .. } if found == run.run);
}

async fn an_unclaimed_request_is_recorded_as_missed_once(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let open = submit_request(&host, &manual_request("backup")).await;
    let missed = miss(&open, MissedReason::StartDeadline);
    assert!(host.store.miss_start(&missed, host.instance).await.unwrap());
    assert!(!host.store.miss_start(&missed, host.instance).await.unwrap());
    let seen = row(&host.store, missed.run).await;
    assert_eq!((seen.state, seen.kind, seen.scheduled_at), (RunState::Missed, TriggerKind::Manual, open.at));
    assert_eq!((seen.reason.as_deref(), &seen.origin), (Some("start_deadline"), &missed.trigger.origin));
    assert!(seen.finished_at.is_some());
    let late = host.store.claim_single(&claim(&host, &open)).await.unwrap();
    assert_matches!(late, Claimed::AlreadyClaimed { state: RunState::Missed, .. });
}

async fn a_concurrent_claim_and_miss_have_one_winner(db: &TestDb) {
    let stores = warm_stores(db, 2).await;
    let (claimer, closer) = (Host::with_store(stores[0].clone(), "a"), Host::with_store(stores[1].clone(), "b"));
    for _ in 0..10 {
        let open = submit_request(&claimer, &manual_request("backup")).await;
        let (claim, missed) = (claim(&claimer, &open), miss(&open, MissedReason::StartDeadline));
        let (claimed, closed) =
            tokio::join!(claimer.store.claim_single(&claim), closer.store.miss_start(&missed, closer.instance));
        match (claimed.unwrap(), closed.unwrap()) {
            (Claimed::Granted(grant), false) => {
                claimer.store.finish(&key(&claim, &grant), &success(), &[]).await.unwrap();
            }
            (Claimed::AlreadyClaimed { state: RunState::Missed, .. }, true) => {}
            both => panic!("{both:?}"),
        }
        let origin = format!("origin = '{}'", open.request);
        assert_eq!(db.count("runs", &origin).await, 1);
    }
}

async fn a_pause_blocks_requests_without_even_if_paused(db: &TestDb) {
    let host = Host::new(db, "web-1");
    host.register("backup", "one").await;
    host.store.pause(&job("backup"), &pause_request()).await.unwrap();
    let during = submit_request(&host, &manual_request("backup")).await;
    assert_eq!(host.store.claim_single(&claim(&host, &during)).await.unwrap(), Claimed::Paused);
    assert_eq!(db.count("runs", "1 = 1").await, 0);
    let overriding = submit_request(&host, &ManualRequest { even_if_paused: true, ..manual_request("backup") }).await;
    let run: RunKey = host.run(&claim(&host, &overriding)).await;
    let schedule = host.claim("backup", db.now().await);
    assert_eq!(host.store.claim_single(&schedule).await.unwrap(), Claimed::Paused);
    // An origin written by another program.
    let mut foreign = claim(&host, &overriding);
    foreign.trigger.origin = Origin::from_column("a request");
    assert_eq!(host.store.claim_single(&foreign).await.unwrap(), Claimed::Paused);
    host.store.finish(&run, &success(), &[]).await.unwrap();
}

async fn a_request_with_even_if_paused_keeps_waiting_during_a_pause(db: &TestDb) {
    let host = Host::new(db, "web-1");
    host.register("backup", "one").await;
    let holder = host.run(&host.claim("backup", db.now().await)).await;
    host.store.pause(&job("backup"), &pause_request()).await.unwrap();
    let open = submit_request(&host, &ManualRequest { even_if_paused: true, ..manual_request("backup") }).await;
    let waits = Claim { when_held: WhenHeld::Wait(TTL), ..claim(&host, &open) };
    assert_matches!(host.store.claim_single(&waits).await.unwrap(), Claimed::Held { .. });
    let again = host.store.pause(&job("backup"), &pause_request()).await.unwrap();
    assert_matches!(again, Paused::Paused { closed: 0, .. });
    host.store.finish(&holder, &success(), &[]).await.unwrap();
    let taken = host.store.take_single(waits.run, &host.claimant("job:backup")).await.unwrap();
    assert_matches!(taken, Taken::Granted(_));
}

async fn the_run_of_a_request_is_its_newest_attempt(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let open = submit_request(&host, &manual_request("backup")).await;
    let found = async || host.store.run_of_start(&job("backup"), open.at, open.request).await.unwrap();
    assert_eq!(found().await, None);
    let first = host.run(&claim(&host, &open)).await;
    assert_eq!(found().await, Some(first.run));
    let next = next_attempt(&first);
    host.store.retry(&first, &failure(), next.run, PAUSE).await.unwrap();
    assert_eq!(found().await, Some(next.run));
}

async fn a_job_reports_its_live_hosts_and_its_pause(db: &TestDb) {
    let (host, other, dead) = (Host::new(db, "web-2"), Host::new(db, "web-1"), Host::new(db, "web-3"));
    assert_eq!(host.store.job(&job("backup")).await.unwrap(), None);
    for host in [&host, &other, &dead] {
        host.register("backup", "one").await;
        host.beat().await;
    }
    db.sql(format!("UPDATE hosts SET seen_at = '2001-01-01T00:00:00.000Z' WHERE instance = '{}'", dead.instance)).await;
    let mut draining = beat(&host);
    draining.draining = true;
    host.store.beat(&draining).await.unwrap();
    let mut everywhere = job_registration("backup", "one");
    everywhere.target = Target::of_host(&other.name);
    other.store.register(other.instance, &[everywhere], Duration::ZERO).await.unwrap();
    let active_runs = host.run(&host.claim("backup", db.now().await)).await;
    let known = host.store.job(&job("backup")).await.unwrap().unwrap();
    let of = |host: &Host, draining, own_triggers| JobHost { host: host.name.clone(), draining, own_triggers };
    assert_eq!(known.hosts, [of(&other, false, true), of(&host, true, false)]);
    assert_eq!((known.active_runs, known.pause), (1, None));
    host.store.finish(&active_runs, &success(), &[]).await.unwrap();
    host.store.pause(&job("backup"), &pause_request()).await.unwrap();
    let known = host.store.job(&job("backup")).await.unwrap().unwrap();
    let pause = known.pause.unwrap();
    assert_eq!((pause.by.as_deref(), pause.reason.as_deref(), pause.until), (Some("anna"), Some("a test"), None));
    assert_eq!(known.active_runs, 0);
    assert!(pause.from <= known.now);
}

async fn a_job_that_no_known_daemon_has_is_listed_as_former(db: &TestDb) {
    db.freeze_clock(noon()).await;
    let (before, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    let both = [job_registration("backup", "one"), job_registration("report", "one")];
    before.store.register(before.instance, &both, Duration::ZERO).await.unwrap();
    let former = async || before.store.former_jobs().await.unwrap();
    assert_eq!(former().await, [], "no daemon has been seen yet");
    before.beat().await;
    other.beat().await;
    other.register("backup", "one").await;
    assert_eq!(former().await, []);

    // The daemon crashes and restarts with a configuration that lacks one job.
    db.freeze_clock(noon() + SECOND).await;
    let after = Host::new(db, "web-1");
    after.beat().await;
    after.register("backup", "one").await;
    assert_eq!(former().await, [job("report")]);
    assert_eq!(
        before.store.job_names().await.unwrap(),
        [job("backup"), job("report")],
        "pausing all jobs still includes a former job"
    );
    // The job is restored to the configuration.
    after.store.register(after.instance, &both, Duration::ZERO).await.unwrap();
    assert_eq!(former().await, []);
}

async fn paused_jobs_are_listed_while_they_are_paused(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    for name in ["b", "a", "c"] {
        host.store
            .register(Host::new(db, "web-2").instance, &[job_registration(name, "one")], Duration::ZERO)
            .await
            .unwrap();
    }
    assert_eq!(host.store.job_names().await.unwrap(), [job("a"), job("b"), job("c")]);
    let until = |at: DateTime<Utc>| cronlatch::store::PauseRequest { until: Some(at), reason: None, ..pause_request() };
    host.store.pause(&job("b"), &pause_request()).await.unwrap();
    host.store.pause(&job("a"), &until(noon() + SECOND)).await.unwrap();
    let names = async || {
        let paused = host.store.paused_jobs().await.unwrap();
        paused.into_iter().map(|paused| (paused.job, paused.reason)).collect::<Vec<_>>()
    };
    let b = ("b".to_owned(), Some("a test".to_owned()));
    assert_eq!(names().await, [("a".to_owned(), None), b.clone()]);
    db.freeze_clock(noon() + SECOND).await;
    assert_eq!(names().await, [b]);
    host.store.resume(&job("b"), &by_anna()).await.unwrap();
    assert_eq!(names().await, []);
}
