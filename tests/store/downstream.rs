//! Downstream jobs: the transaction that records a success queues each of them once.

use chrono::{DateTime, TimeDelta, Utc};
use cronlatch::store::{Claim, DownstreamJob, Finished, LockAtEnd, Recorded, RunKey, StoreError};
use cronlatch::trigger::{Origin, RunId, RunState, Target, Trigger, TriggerKind};

use super::database::{TestDb, text};
use super::fixtures::*;

on_both_databases!(
    a_success_queues_its_downstream_job,
    an_unsuccessful_result_queues_nothing,
    an_unrecorded_result_queues_nothing,
    all_upstreams_must_succeed_for_the_same_scheduled_time_and_target,
    downstream_jobs_are_evaluated_independently,
    concurrent_upstream_successes_queue_the_downstream_job_once,
    upstream_and_downstream_jobs_in_any_order_never_deadlock,
    a_repeated_success_returns_the_same_runs_and_queues_nothing,
    a_repeated_success_does_not_recreate_a_pruned_downstream_run,
    a_late_success_queues_its_downstream_job,
    a_trigger_that_succeeds_twice_queues_its_downstream_job_once,
    a_paused_downstream_job_is_missed,
    pruning_of_the_downstream_job_does_not_drop_a_first_success,
    a_per_host_run_queues_its_downstream_job_for_that_host,
    a_manual_run_queues_its_downstream_job,
    an_unregistered_downstream_job_is_queued,
    a_downstream_trigger_is_skipped_if_another_is_waiting,
    unrelated_or_expired_waiting_runs_do_not_skip_a_downstream_trigger,
);

async fn succeed(host: &Host, claim: &Claim, downstream: &[DownstreamJob]) -> Finished {
    let run = host.run(claim).await;
    host.store.finish(&run, &success(), downstream).await.unwrap()
}

async fn runs_of(host: &Host, name: &str) -> Vec<RunId> {
    let rows = host.store.history(&everything()).await.unwrap();
    rows.into_iter().filter(|row| row.job == name).map(|row| row.run).collect()
}

async fn a_success_queues_its_downstream_job(db: &TestDb) {
    let (one, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    db.freeze_clock(noon()).await;
    let upstream = one.run(&one.claim("extract", noon())).await;
    let now = noon() + 9 * SECOND;
    db.freeze_clock(now).await;
    let load = downstream_job("load", &["extract"]);
    let answer = one.store.finish(&upstream, &success(), std::slice::from_ref(&load)).await.unwrap();
    let followed = vec![(job("load"), load.run)];
    assert_eq!(answer, Finished { recorded: Recorded::Yes, lock: LockAtEnd::Released, followed });
    let waiting = row(&one.store, load.run).await;
    assert_eq!((waiting.state, waiting.kind), (RunState::Waiting, TriggerKind::After));
    assert_eq!((waiting.job.as_str(), waiting.scheduled_at, waiting.attempt), ("load", noon(), 1));
    assert_eq!((waiting.target, waiting.origin.as_str()), (Target::fleet(), upstream.run.to_string().as_str()));
    assert_eq!((waiting.reason.as_deref(), waiting.resource.as_str()), (Some("after"), "job:load"));
    assert_eq!((waiting.wait_until, waiting.not_before, waiting.host), (Some(now + 90 * SECOND), None, None));
    let rest = format!("start_by = '{}' AND reruns_left = 2 AND start_deadline_ms = 90000", text(now + 90 * SECOND));
    assert_eq!(db.count("runs", &format!("job = 'load' AND created_at = '{}' AND {rest}", text(now))).await, 1);
    let listed = other.store.waiting(&other.name).await.unwrap();
    assert_eq!(listed.iter().map(|run| (run.run, run.kind)).collect::<Vec<_>>(), [(load.run, TriggerKind::After)]);
    let run = other.take(load.run, "job:load").await;
    assert_eq!(other.store.finish(&run, &success(), &[]).await.unwrap().recorded, Recorded::Yes);
}

async fn an_unsuccessful_result_queues_nothing(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let others = RunState::ALL.iter().copied().filter(|state| state.is_final() && *state != RunState::Succeeded);
    for state in others {
        let run = host.run(&host.claim(state.as_str(), now)).await;
        let load = downstream_job("load", &[state.as_str()]);
        assert_eq!(host.store.finish(&run, &run_result(state), &[load]).await.unwrap().followed, []);
    }
    assert_eq!(runs_of(&host, "load").await, []);
}

async fn an_unrecorded_result_queues_nothing(db: &TestDb) {
    let (host, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    let run = host.run(&host.claim("extract", db.now().await)).await;
    let foreign = RunKey { owner: other.claimant("job:extract").owner, ..run.clone() };
    let load = downstream_job("load", &["extract"]);
    let answer = host.store.finish(&foreign, &success(), std::slice::from_ref(&load)).await.unwrap();
    assert_eq!((answer.recorded, answer.followed), (Recorded::No, vec![]));
    // A success sent after a different result queues nothing either.
    host.store.finish(&run, &run_result(RunState::Failed), &[]).await.unwrap();
    let answer = host.store.finish(&run, &success(), &[load]).await.unwrap();
    assert_eq!((answer.recorded, answer.followed), (Recorded::No, vec![]));
    assert_eq!(runs_of(&host, "load").await, []);
}

async fn all_upstreams_must_succeed_for_the_same_scheduled_time_and_target(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon() + TTL).await;
    let both = || [downstream_job("report", &["extract", "clean"])];
    let clean = |at| host.claim("clean", at);
    let on_host = |at| {
        let mut claim = clean(at);
        claim.trigger.target = Target::from_column("web-1");
        claim
    };
    // None of these is a success of `clean` for noon and the fleet target.
    assert_eq!(succeed(&host, &clean(noon() + SECOND), &both()).await.followed, []);
    assert_eq!(succeed(&host, &on_host(noon()), &both()).await.followed, []);
    let failed = host.run(&Claim { attempt: 2, ..clean(noon()) }).await;
    host.store.finish(&failed, &run_result(RunState::Failed), &both()).await.unwrap();
    let open = host.run(&Claim { attempt: 3, ..clean(noon()) }).await;
    host.store.requeue(&open, "drain").await.unwrap();
    assert_eq!(succeed(&host, &host.claim("extract", noon()), &both()).await.followed, []);
    assert_eq!(runs_of(&host, "report").await, []);

    let answer = succeed(&host, &clean(noon()), &both()).await;
    assert_eq!(answer.followed.len(), 1);
    let (_, run) = answer.followed[0];
    assert_eq!(runs_of(&host, "report").await, [run]);
    assert_eq!(row(&host.store, run).await.scheduled_at, noon());
}

async fn downstream_jobs_are_evaluated_independently(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let downstream = [
        downstream_job("waits", &["extract"]),
        downstream_job("waits for another", &["extract", "clean"]),
        downstream_job("waits, too", &["extract", "extract"]),
    ];
    let mut answer = succeed(&host, &host.claim("extract", now), &downstream).await.followed;
    answer.sort();
    assert_eq!(answer, [(job("waits"), downstream[0].run), (job("waits, too"), downstream[2].run)]);
    assert_eq!(db.count("runs", "state = 'waiting'").await, 2);
}

/// Records a success, retrying while the database is busy, as a host does.
async fn finish_with_retry(host: &Host, run: &RunKey, downstream: &[DownstreamJob]) -> Finished {
    loop {
        match host.store.finish(run, &success(), downstream).await {
            Ok(answer) => return answer,
            Err(StoreError::Busy { .. }) => {}
            Err(error) => panic!("{error}"),
        }
    }
}

/// Cancels all waiting runs so that they do not affect the next round.
async fn cancel_waiting_runs(db: &TestDb) {
    db.sql("UPDATE runs SET state = 'cancelled', wait_until = NULL WHERE state = 'waiting'").await;
}

async fn concurrent_upstream_successes_queue_the_downstream_job_once(db: &TestDb) {
    db.look_for_deadlocks().await;
    let hosts: Vec<_> = warm_stores(db, 2).await.into_iter().map(|store| Host::with_store(store, "web")).collect();
    let now = db.now().await;
    for round in 0..25 {
        let at = now - round * SECOND;
        let mut finishes = Vec::new();
        for (host, name) in hosts.iter().zip(["extract", "clean"]) {
            let (host, run) = (host.clone(), host.run(&host.claim(name, at)).await);
            finishes.push(async move {
                finish_with_retry(&host, &run, &[downstream_job("report", &["extract", "clean"])]).await
            });
        }
        let answers = run_concurrently(finishes).await;
        let followed: Vec<_> = answers.iter().flat_map(|answer| &answer.followed).collect();
        assert_eq!(followed.len(), 1, "round {round}: {answers:?}");
        assert_eq!(db.count("runs", &format!("job = 'report' AND scheduled_at = '{}'", text(at))).await, 1);
        cancel_waiting_runs(db).await;
    }
    assert_eq!(db.deadlocks_logged(), [""; 0]);
}

async fn upstream_and_downstream_jobs_in_any_order_never_deadlock(db: &TestDb) {
    const JOBS: usize = 6;
    db.look_for_deadlocks().await;
    let hosts: Vec<_> = warm_stores(db, JOBS).await.into_iter().map(|store| Host::with_store(store, "web")).collect();
    let upstreams: Vec<_> = (0..JOBS).map(|number| format!("upstream-{number}")).collect();
    let upstreams: Vec<_> = upstreams.iter().map(String::as_str).collect();
    let now = db.now().await;
    for round in 0..5 {
        let mut finishes = Vec::new();
        for (number, (host, name)) in hosts.iter().zip(&upstreams).enumerate() {
            let run = host.run(&host.claim(name, now - round * SECOND)).await;
            let mut downstream: Vec<_> = (0..8)
                .map(|follower_number| downstream_job(&format!("follower-{follower_number}"), &upstreams))
                .collect();
            downstream.rotate_left(number);
            let host = host.clone();
            finishes.push(async move { finish_with_retry(&host, &run, &downstream).await });
        }
        let answers = run_concurrently(finishes).await;
        assert_eq!(answers.iter().map(|answer| answer.followed.len()).sum::<usize>(), 8, "{answers:?}");
        assert_eq!(db.count("runs", "state = 'waiting'").await, 8);
        cancel_waiting_runs(db).await;
    }
    assert_eq!(db.deadlocks_logged(), [""; 0]);
}

async fn a_repeated_success_returns_the_same_runs_and_queues_nothing(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let run = host.run(&host.claim("extract", db.now().await)).await;
    let first = host.store.finish(&run, &success(), &[downstream_job("load", &["extract"])]).await.unwrap();
    let mut last = first.followed[0].1;
    // This holds with a new run ID too, and in any state of the first downstream run.
    for _ in 0..2 {
        let again = host.store.finish(&run, &success(), &[downstream_job("load", &["extract"])]).await.unwrap();
        assert_eq!(again, Finished { lock: LockAtEnd::Gone, ..first.clone() });
        assert_eq!(runs_of(&host, "load").await, [first.followed[0].1]);
        if row(&host.store, last).await.state == RunState::Waiting {
            let load = host.take(last, "job:load").await;
            host.store.finish(&load, &run_result(RunState::Failed), &[]).await.unwrap();
            last = load.run;
        }
    }
}

async fn a_repeated_success_does_not_recreate_a_pruned_downstream_run(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let run = host.run(&host.claim("extract", db.now().await)).await;
    let load = downstream_job("load", &["extract"]);
    host.store.finish(&run, &success(), std::slice::from_ref(&load)).await.unwrap();
    db.sql("DELETE FROM runs WHERE job = 'load'").await;
    let again = host.store.finish(&run, &success(), &[load]).await.unwrap();
    assert_eq!((again.recorded, again.followed), (Recorded::Yes, vec![]));
    assert_eq!(runs_of(&host, "load").await, []);
}

async fn a_late_success_queues_its_downstream_job(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let run = host.run(&host.claim("extract", db.now().await)).await;
    db.let_expire("job:extract").await;
    host.store.recover(None).await.unwrap();
    assert_eq!(row(&host.store, run.run).await.state, RunState::Lost);
    let load = downstream_job("load", &["extract"]);
    let answer = host.store.finish(&run, &success(), std::slice::from_ref(&load)).await.unwrap();
    assert_eq!(answer.followed, [(job("load"), load.run)]);
    assert_eq!(row(&host.store, load.run).await.origin, Origin::from_column(run.run.to_string()));
}

async fn a_trigger_that_succeeds_twice_queues_its_downstream_job_once(db: &TestDb) {
    let (one, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    let run = one.run(&Claim { reruns_left: 1, ..one.claim("extract", db.now().await) }).await;
    db.let_expire("job:extract").await;
    let rerun = other.store.recover(None).await.unwrap().lost[0].rerun.unwrap();
    let rerun = other.take(rerun, "job:extract").await;
    let first = other.store.finish(&rerun, &success(), &[downstream_job("load", &["extract"])]).await.unwrap();
    assert_eq!(first.followed.len(), 1);
    let late = one.store.finish(&run, &success(), &[downstream_job("load", &["extract"])]).await.unwrap();
    assert_eq!((late.recorded, late.followed), (Recorded::AfterLoss, vec![]));
    assert_eq!(runs_of(&one, "load").await, [first.followed[0].1]);
}

async fn a_paused_downstream_job_is_missed(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    host.register("load", "digest").await;
    host.store.pause(&job("load"), &pause_request()).await.unwrap();
    let run = host.run(&host.claim("extract", noon())).await;
    let load = downstream_job("load", &["extract"]);
    for _ in 0..2 {
        let answer = host.store.finish(&run, &success(), std::slice::from_ref(&load)).await.unwrap();
        assert_eq!((answer.recorded, answer.followed), (Recorded::Yes, vec![]));
    }
    let missed = row(&host.store, load.run).await;
    assert_eq!((missed.state, missed.reason.as_deref()), (RunState::Missed, Some("paused")));
    assert_eq!((missed.kind, missed.finished_at, missed.wait_until), (TriggerKind::After, Some(noon()), None));
    // The miss is final, so resuming the job does not run it.
    host.store.resume(&job("load"), &by_anna()).await.unwrap();
    assert_eq!(host.store.waiting(&host.name).await.unwrap(), []);
    assert_eq!(
        succeed(&host, &host.claim("extract", noon() - SECOND), &[downstream_job("load", &["extract"])])
            .await
            .followed
            .len(),
        1
    );
}

async fn pruning_of_the_downstream_job_does_not_drop_a_first_success(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    host.register("load", "digest").await;
    db.sql(format!("UPDATE jobs SET pruned_through = '{}'", text(noon()))).await;
    let followed = async |attempt| {
        let claim = Claim { attempt, ..host.claim("extract", noon() - TimeDelta::hours(1)) };
        succeed(&host, &claim, &[downstream_job("load", &["extract"])]).await.followed.len()
    };
    assert_eq!(followed(1).await, 1);
    db.sql("DELETE FROM runs WHERE job = 'load'").await;
    assert_eq!(followed(2).await, 0, "the job may have run after the first success");
}

async fn a_per_host_run_queues_its_downstream_job_for_that_host(db: &TestDb) {
    let (one, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    let now = db.now().await;
    let mut waiting = Vec::new();
    for host in [&one, &other] {
        let mut claim = host.claim("rotate", now);
        claim.trigger.target = Target::from_column(host.name.as_str());
        claim.claimant.resource = resource(&format!("job:rotate@{}", host.name));
        let answer = succeed(host, &claim, &[downstream_job("ship", &["rotate"])]).await;
        waiting.push(answer.followed[0].1);
    }
    for (host, run) in [&one, &other].into_iter().zip(waiting) {
        let listed = host.store.waiting(&host.name).await.unwrap();
        assert_eq!(listed.iter().map(|waiting| waiting.run).collect::<Vec<_>>(), [run]);
        assert_eq!(listed[0].trigger.target.as_str(), host.name.as_str());
    }
    let third = Host::new(db, "web-3");
    assert_eq!(third.store.waiting(&third.name).await.unwrap(), []);
}

async fn a_manual_run_queues_its_downstream_job(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let trigger = Trigger { origin: Origin::from_column("request-1"), ..Trigger::scheduled(job("extract"), now) };
    let manual = Claim { trigger, kind: TriggerKind::Manual, ..host.claim("extract", now) };
    assert_eq!(succeed(&host, &manual, &[downstream_job("load", &["extract"])]).await.followed.len(), 1);
}

async fn an_unregistered_downstream_job_is_queued(db: &TestDb) {
    let host = Host::new(db, "web-1");
    host.register("extract", "digest").await;
    let claim = host.claim("extract", db.now().await + SECOND / 2);
    assert_eq!(succeed(&host, &claim, &[downstream_job("load", &["extract"])]).await.followed.len(), 1);
}

async fn a_downstream_trigger_is_skipped_if_another_is_waiting(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon() + SECOND).await;
    let first = succeed(&host, &host.claim("extract", noon()), &[downstream_job("load", &["extract"])]).await.followed;
    let second = host.run(&host.claim("extract", noon() + SECOND)).await;
    let load = downstream_job("load", &["extract"]);
    for _ in 0..2 {
        let answer = host.store.finish(&second, &success(), std::slice::from_ref(&load)).await.unwrap();
        assert_eq!((answer.recorded, answer.followed), (Recorded::Yes, vec![]));
    }
    let skipped = row(&host.store, load.run).await;
    assert_eq!((skipped.state, skipped.reason.as_deref()), (RunState::Skipped, Some("already_waiting")));
    assert_eq!((skipped.scheduled_at, skipped.kind), (noon() + SECOND, TriggerKind::After));
    assert_eq!((skipped.finished_at, skipped.wait_until), (Some(noon() + SECOND), None));
    assert_eq!(db.count("runs", "job = 'load' AND state = 'waiting'").await, 1);
    // Once the first downstream run is taken, another can be queued.
    host.take(first[0].1, "job:load").await;
    let third = host.claim("extract", noon() + 2 * SECOND);
    assert_eq!(succeed(&host, &third, &[downstream_job("load", &["extract"])]).await.followed.len(), 1);
}

async fn unrelated_or_expired_waiting_runs_do_not_skip_a_downstream_trigger(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    let requeued = host.run(&host.claim("load", noon() - SECOND)).await;
    host.requeue_as_owed(db, &requeued).await;
    let followed = async |at: DateTime<Utc>, target: Target| {
        let mut claim = host.claim("extract", at);
        claim.trigger.target = target;
        succeed(&host, &claim, &[downstream_job("load", &["extract"])]).await.followed.len()
    };
    assert_eq!(followed(noon(), Target::fleet()).await, 1);
    assert_eq!(followed(noon(), Target::from_column("web-1")).await, 1);
    let until = noon() + 90 * SECOND;
    db.freeze_clock(until - MILLISECOND).await;
    assert_eq!(followed(noon() + SECOND, Target::fleet()).await, 0);
    // The waiting run has reached its deadline, so no host can take it.
    db.freeze_clock(until).await;
    assert_eq!(followed(noon() + 2 * SECOND, Target::fleet()).await, 1);
}
