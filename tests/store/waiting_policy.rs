//! The waiting policy: owed and perishable runs, requested hosts, pauses and the cluster's downstream jobs.

use std::assert_matches;
use std::path::Path;
use std::time::Duration;

use chrono::{DateTime, Utc};
use cronlatch::config::load_jobs;
use cronlatch::job::JobName;
use cronlatch::store::{
    CatchUpPlan, Claim, Claimed, JobRegistration, LateRun, ManualRequest, PauseRequest, RunKey, RunResult, Taken,
    WhenHeld,
};
use cronlatch::trigger::{ManualDetails, Origin, RerunOf, RunId, Target, TriggerKind};
use uuid::Uuid;

use super::database::TestDb;
use super::fixtures::*;

on_both_databases!(
    a_pause_is_compared_with_the_hosts_own_start_delay,
    a_backlog_runs_in_order_through_a_chain,
    on_time_triggers_queue_behind_a_backlog_up_to_its_limit,
    a_trigger_queues_behind_the_active_backlog_run_after_run_on_changes,
    a_downstream_run_waits_for_its_lock_as_its_job_says,
    a_replacing_downstream_run_displaces_older_ones,
    a_crash_rerun_waits_behind_a_held_lock_for_seven_days,
    a_requested_host_outlasts_every_wait,
    manual_reruns_queue_in_order,
    a_second_perishable_run_does_not_wait,
    a_run_past_its_deadline_is_not_skipped_for_another,
    a_held_retry_does_not_block_its_job,
    a_retry_delay_from_the_future_begins_again,
    a_trigger_from_a_pause_does_not_start_after_it,
    a_pause_closes_runs_and_requests_but_not_retries,
    a_request_that_a_pause_closes_gets_a_run_id_of_that_time,
    a_success_reaches_the_downstream_jobs_that_the_cluster_defines,
    a_job_keeps_its_policy_while_one_host_has_disabled_it,
    a_change_of_run_on_does_not_let_a_job_overlap,
);

const MINUTE: Duration = Duration::from_secs(60);

/// Registers jobs as a daemon does. Each is given by its name and its keys other than the command.
async fn load(host: &Host, jobs: &[(&str, &str)]) {
    load_for(host, jobs, Target::fleet()).await;
}

pub(super) async fn load_for(host: &Host, jobs: &[(&str, &str)], target: Target) {
    let text = jobs.iter().map(|(name, keys)| format!("[jobs.{name}]\ncommand = ['true']\nuser = 'root'\n{keys}\n"));
    let is_scheduled = |table: &str| ["schedule =", "every =", "after ="].iter().any(|key| table.contains(key));
    let text = text.map(|table| if is_scheduled(&table) { table } else { table + "schedule = []\n" });
    let loaded = load_jobs(Path::new("jobs.toml"), text.collect::<Vec<_>>().concat());
    assert_eq!(loaded.jobs.len(), jobs.len(), "{:?}", loaded.problems);
    let digest = |name: &str| jobs.iter().find(|it| it.0 == name).unwrap().1;
    let definitions: Vec<_> = loaded.jobs.iter().map(|job| (&**job, digest(job.name.as_str()))).collect();
    host.store.register_policies(&definitions).await.unwrap();
    let registration = |name, keys| JobRegistration { target: target.clone(), ..job_registration(name, keys) };
    let registrations: Vec<_> = jobs.iter().map(|(name, keys)| registration(name, keys)).collect();
    host.store.register(host.instance, &registrations, 60 * MINUTE).await.unwrap();
    host.beat().await;
}

const CATCHES_UP: (&str, &str) = ("up", "schedule = '* * * * *'\ncatch_up = 'all'\ncatch_up_max_runs = 4");
const UP: (&str, &str) = ("up", "schedule = '* * * * *'");
const DOWN: (&str, &str) = ("down", "after = ['up']");

pub(super) async fn host_with(db: &TestDb, jobs: &[(&str, &str)]) -> Host {
    db.freeze_clock(noon()).await;
    let host = Host::new(db, "web-1");
    load(&host, jobs).await;
    host
}

pub(super) fn ago(minutes: u32) -> DateTime<Utc> {
    noon() - minutes * MINUTE
}

/// Returns `STATE|REASON` of each run of a job, oldest first.
pub(super) async fn states(db: &TestDb, job: &str) -> Vec<String> {
    db.sql(format!("SELECT state, coalesce(reason, '') FROM runs WHERE job = '{job}' ORDER BY scheduled_at, attempt"))
        .await
}

pub(super) async fn succeed(host: &Host, run: &RunKey) -> Vec<RunId> {
    host.store.finish(run, &success(), &[]).await.unwrap().followed.into_iter().map(|(_, run)| run).collect()
}

/// Runs a job's waiting runs, of which only one may be listed at a time. Returns their ages in minutes.
async fn run_waiting(host: &Host, job: &str) -> Vec<i64> {
    let mut ages = Vec::new();
    loop {
        let mut waiting = host.store.waiting(&host.name).await.unwrap();
        waiting.retain(|run| run.trigger.job.as_str() == job);
        let Some(next) = waiting.pop() else { return ages };
        assert_eq!(waiting, []);
        succeed(host, &host.take(next.run, &format!("job:{job}")).await).await;
        ages.push((noon() - next.trigger.scheduled_at).num_minutes());
    }
}

async fn queue_backlog(host: &Host, ages: &[u32]) {
    let late = |age: &u32| LateRun {
        run: RunId::generate(),
        scheduled_at: ago(*age),
        resource: resource("job:up"),
        not_before: None,
        waits: WEEK,
        start_deadline: TTL,
        reruns_left: 0,
    };
    let late = ages.iter().map(late).collect();
    let plan = CatchUpPlan { job: job("up"), late, ..watermark_plan(ago(60), ago(10)) };
    assert!(host.store.catch_up(&plan).await.unwrap());
}

pub(super) fn request() -> ManualRequest {
    ManualRequest {
        request: Uuid::now_v7(),
        job: job("up"),
        host: None,
        by: "anna".to_owned(),
        reason: None,
        even_if_paused: false,
        at: None,
        manual: ManualDetails::default(),
    }
}

pub(super) fn rerun_request(scheduled_at: DateTime<Utc>) -> ManualRequest {
    let rerun_of = Some(RerunOf { run: RunId::generate(), scheduled_at });
    ManualRequest { manual: ManualDetails { rerun_of, ..ManualDetails::default() }, ..request() }
}

/// Stores a request and returns its claim.
pub(super) async fn submit(host: &Host, request: &ManualRequest) -> Claim {
    let mut claim = host.claim("up", host.store.request_start(request).await.unwrap());
    claim.trigger.origin = Origin::from_column(request.request.to_string());
    Claim { kind: TriggerKind::Manual, ..claim }
}

async fn try_take(host: &Host, run: RunId, lock: &str) -> Taken {
    host.store.take_single(run, &host.claimant(lock)).await.unwrap()
}

async fn a_backlog_runs_in_order_through_a_chain(db: &TestDb) {
    let host = host_with(db, &[CATCHES_UP, DOWN, ("last", "after = ['down']")]).await;
    queue_backlog(&host, &[13, 12, 11]).await;
    for job in ["up", "down", "last"] {
        db.freeze_clock(db.now().await + 60 * MINUTE).await;
        assert_eq!(host.store.recover(None).await.unwrap().overdue, []);
        assert_eq!(run_waiting(&host, job).await, [13, 12, 11], "{job}");
    }
}

async fn on_time_triggers_queue_behind_a_backlog_up_to_its_limit(db: &TestDb) {
    let host = host_with(db, &[CATCHES_UP, DOWN]).await;
    queue_backlog(&host, &[13, 12, 11]).await;
    // The lock is free for the first trigger, and held by a retry of the backlog for the others.
    host.store.claim_single(&host.claim("up", ago(3))).await.unwrap();
    let first = host.take(host.store.waiting(&host.name).await.unwrap()[0].run, "job:up").await;
    let retry = next_attempt(&first);
    host.store.retry(&first, &failure(), retry.run, PAUSE).await.unwrap();
    for age in [2, 1] {
        host.store.claim_single(&host.claim("up", ago(age))).await.unwrap();
    }
    assert_eq!(states(db, "up").await[4..], ["waiting|catch_up", "waiting|catch_up", "skipped|lock_held"]);
    succeed(&host, &retry).await;
    assert_eq!(run_waiting(&host, "up").await, [12, 11, 3, 2]);
    assert_eq!(run_waiting(&host, "down").await, [13, 12, 11, 3, 2]);
    host.run(&host.claim("up", noon())).await;
}

/// Builds the claim of a job with `run_on = "every"`.
pub(super) fn claim_for_own_host(host: &Host, name: &str, at: DateTime<Utc>) -> Claim {
    let mut claim = Claim { claimant: host.claimant(&format!("job:{name}@{}", host.name)), ..host.claim(name, at) };
    claim.trigger.target = Target::of_host(&host.name);
    claim
}

async fn a_trigger_queues_behind_the_active_backlog_run_after_run_on_changes(db: &TestDb) {
    let host = host_with(db, &[CATCHES_UP]).await;
    queue_backlog(&host, &[13, 12]).await;
    host.take(host.store.waiting(&host.name).await.unwrap()[0].run, "job:up").await;
    host.store.claim_single(&claim_for_own_host(&host, "up", ago(2))).await.unwrap();
    assert_eq!(states(db, "up").await[2], "waiting|catch_up");
}

async fn a_downstream_run_waits_for_its_lock_as_its_job_says(db: &TestDb) {
    let patient = ("patient", "after = ['up']\noverlap = 'wait'\nwait_for = '1h'");
    let host = host_with(db, &[UP, DOWN, patient, ("untaken", patient.1)]).await;
    let long_claim = Claim { claimant: host.claimant("db"), ..host.claim("holder", noon()) };
    let holder = host.run(&long_claim).await;
    db.sql("UPDATE distributed_locks SET expires_at = '2032-01-01T00:00:00.000Z'").await;
    let runs = succeed(&host, &host.run(&host.claim("up", noon())).await).await;
    for run in &runs[..2] {
        assert_matches!(try_take(&host, *run, "db").await, Taken::Held(_));
        assert_eq!(row(&host.store, *run).await.blocked_by, Some(holder.run));
    }
    assert_eq!(db.count("runs", "held_lock = 'db' AND held_by IS NOT NULL AND held_since IS NOT NULL").await, 2);
    db.freeze_clock(noon() + 59 * MINUTE).await;
    host.store.recover(None).await.unwrap();
    assert_eq!(states(db, "down").await, ["missed|start_deadline"]);
    assert_eq!(states(db, "untaken").await, ["missed|start_deadline"]);
    succeed(&host, &holder).await;
    host.store.requeue(&host.take(runs[1], "db").await, "no_room").await.unwrap();
    assert_eq!(row(&host.store, runs[1]).await.wait_until, Some(noon() + 64 * MINUTE), "a new start deadline");
}

async fn a_replacing_downstream_run_displaces_older_ones(db: &TestDb) {
    let host = host_with(db, &[UP, ("down", "after = ['up']\noverlap = 'replace'")]).await;
    let follow = async |age| succeed(&host, &host.run(&host.claim("up", ago(age))).await).await[0];
    let active = host.take(follow(3).await, "job:down").await;
    follow(2).await;
    assert_matches!(try_take(&host, follow(1).await, "job:down").await, Taken::Held(_));
    assert_eq!(states(db, "down").await[1..], ["skipped|superseded", "waiting|after"]);
    assert_eq!(host.store.open_cancels(host.instance).await.unwrap()[0].run, active.run);
}

async fn a_crash_rerun_waits_behind_a_held_lock_for_seven_days(db: &TestDb) {
    let host = host_with(db, &[UP, ("slow", "overlap = 'wait'\nwait_for = '14d'")]).await;
    for (name, wait) in [("up", WEEK), ("slow", 2 * WEEK)] {
        let now = db.now().await;
        host.run(&Claim { reruns_left: 1, claimant: host.claimant(name), ..host.claim(name, now) }).await;
        db.let_expire(name).await;
        let rerun = host.store.recover(None).await.unwrap().lost[0].rerun.unwrap();
        acquire(&host.store, name, "other").await;
        assert_matches!(try_take(&host, rerun, name).await, Taken::Held(_));
        db.freeze_clock(now + wait - SECOND).await;
        assert_eq!(host.store.recover(None).await.unwrap().overdue, []);
        db.freeze_clock(now + wait).await;
        host.store.recover(None).await.unwrap();
        assert_eq!(states(db, name).await[1], "missed|start_deadline");
    }
}

async fn a_requested_host_outlasts_every_wait(db: &TestDb) {
    let (other, wanted) = (host_with(db, &[UP]).await, Host::new(db, "web-2"));
    let take = async |run| {
        assert_eq!(other.store.waiting(&other.name).await.unwrap(), []);
        assert_eq!(try_take(&other, run, "job:up").await, Taken::NotNow);
        assert_eq!(wanted.store.waiting(&wanted.name).await.unwrap()[0].run, run);
        wanted.take(run, "job:up").await
    };
    let holder = other.run(&other.claim("up", ago(1))).await;
    let claim = submit(&wanted, &ManualRequest { host: Some(wanted.name.clone()), ..request() }).await;
    wanted
        .store
        .claim_single(&Claim { when_held: WhenHeld::Wait(TTL), reruns_left: 1, ..claim.clone() })
        .await
        .unwrap();
    succeed(&other, &holder).await;
    wanted.store.requeue(&take(claim.run).await, "no_room").await.unwrap();
    let first = take(claim.run).await;
    let retry = next_attempt(&first);
    wanted.store.retry(&first, &failure(), retry.run, Duration::ZERO).await.unwrap();
    wanted.store.requeue(&retry, "draining").await.unwrap();
    take(retry.run).await;
    db.let_expire("job:up").await;
    let rerun = other.store.recover(None).await.unwrap().lost[0].rerun.unwrap();
    take(rerun).await;
}

async fn manual_reruns_queue_in_order(db: &TestDb) {
    let host = host_with(db, &[UP, DOWN]).await;
    let mut claims = Vec::new();
    for age in [3, 2, 1] {
        db.freeze_clock(db.now().await + SECOND).await;
        claims.push(submit(&host, &rerun_request(ago(age))).await);
    }
    let first = host.run(&claims[0]).await;
    host.store.claim_single(&claims[1]).await.unwrap();
    succeed(&host, &first).await;
    db.let_places_lapse().await;
    host.store.claim_single(&claims[2]).await.unwrap();
    assert_eq!(states(db, "up").await, ["succeeded|", "waiting|rerun", "waiting|rerun"]);
    assert_eq!(try_take(&host, claims[2].run, "job:up").await, Taken::NotNow);
    db.freeze_clock(noon() + WEEK).await;
    assert_eq!(run_waiting(&host, "up").await.len(), 2);
    assert_eq!(run_waiting(&host, "down").await, [3, 2, 1]);
}

async fn a_second_perishable_run_does_not_wait(db: &TestDb) {
    let host = host_with(db, &[UP]).await;
    for (age, reason) in [(9, "no_room"), (8, "no_room"), (7, "draining"), (6, "upgrading")] {
        host.store.requeue(&host.run(&host.claim("up", ago(age))).await, reason).await.unwrap();
    }
    let late = LateRun {
        run: RunId::generate(),
        scheduled_at: ago(5),
        resource: resource("job:up"),
        not_before: None,
        waits: TTL,
        start_deadline: TTL,
        reruns_left: 0,
    };
    let plan = CatchUpPlan { job: job("up"), rows_seen: 4, only_newest: true, ..watermark_plan(ago(60), ago(5)) };
    assert!(host.store.catch_up(&CatchUpPlan { late: vec![late], ..plan }).await.unwrap());
    host.run(&host.claim("up", ago(4))).await;
    host.store.claim_single(&Claim { when_held: WhenHeld::Wait(TTL), ..host.claim("up", ago(3)) }).await.unwrap();
    let skipped = "skipped|already_waiting";
    let expected = ["waiting|no_room", skipped, skipped, skipped, skipped, "claimed|", skipped];
    assert_eq!(states(db, "up").await, expected);
}

async fn a_trigger_from_a_pause_does_not_start_after_it(db: &TestDb) {
    let splayed = ("splayed", "schedule = '0 12 * * *'\nsplay = '6h'");
    let host = host_with(db, &[UP, ("down", "after = ['first']"), ("first", ""), splayed]).await;
    let upstream = host.run(&host.claim("first", noon())).await;
    let for_a_moment = PauseRequest { until: Some(noon() + 2 * SECOND), ..pause_request() };
    for name in ["up", "down", "splayed"] {
        host.store.pause(&job(name), &for_a_moment).await.unwrap();
    }
    let (manual, forced) = (request(), ManualRequest { even_if_paused: true, ..request() });
    let (manual, forced) = (submit(&host, &manual).await, submit(&host, &forced).await);
    db.freeze_clock(noon() + 2 * SECOND).await;
    for claim in [host.claim("up", noon() - SECOND), host.claim("up", noon() + SECOND), manual] {
        assert_eq!(host.store.claim_single(&claim).await.unwrap(), Claimed::Paused);
    }
    host.store.finish(&upstream, &RunResult { finished_at: noon() + SECOND, ..success() }, &[]).await.unwrap();
    assert_eq!(states(db, "down").await, ["missed|paused"]);
    // These were not due during the pause, or override it.
    for claim in [host.claim("up", noon() + 2 * SECOND), host.claim("splayed", noon()), forced] {
        succeed(&host, &host.run(&claim).await).await;
    }
}

async fn a_pause_closes_runs_and_requests_but_not_retries(db: &TestDb) {
    let host = host_with(db, &[UP]).await;
    let owed = host.run(&host.claim("up", ago(8))).await;
    host.requeue_as_owed(db, &owed).await;
    let failed = host.run(&host.claim("up", ago(9))).await;
    let retry = next_attempt(&failed);
    host.store.retry(&failed, &failure(), retry.run, Duration::ZERO).await.unwrap();
    host.store.requeue(&retry, "draining").await.unwrap();
    let rerun = rerun_request(ago(20));
    let later = ManualRequest { at: Some(noon() + MINUTE), ..request() };
    for request in [&rerun, &request(), &later, &ManualRequest { even_if_paused: true, ..request() }] {
        submit(&host, request).await;
    }
    host.store.pause(&job("up"), &pause_request()).await.unwrap();
    let closed = "missed|paused";
    assert_eq!(states(db, "up").await, ["failed|", "waiting|draining", closed, closed, closed]);
    assert_eq!(host.store.open_starts().await.unwrap().len(), 2);
    let listed = host.store.closed_by_pause(&job("up"), noon()).await.unwrap();
    let closed_rerun = db.sql(format!("SELECT CAST(id AS text) FROM runs WHERE origin = '{}'", rerun.request)).await;
    assert_eq!(listed, [(RunId::from_uuid(closed_rerun[0].parse().unwrap()), ago(20)), (owed.run, ago(8))]);
    host.take(retry.run, "job:up").await;
}

async fn a_request_that_a_pause_closes_gets_a_run_id_of_that_time(db: &TestDb) {
    let host = host_with(db, &[UP]).await;
    // The ID of a request with an Idempotency-Key is a hash.
    for hash in [u128::MAX, u128::MAX - 1] {
        submit(&host, &ManualRequest { request: Uuid::from_u128(hash), ..request() }).await;
    }
    let now = noon() + Duration::from_millis(1_089);
    db.freeze_clock(now).await;
    host.store.pause(&job("up"), &pause_request()).await.unwrap();
    assert_eq!(db.count("requests", "done_at IS NOT NULL AND outcome = 'missed'").await, 2);
    let ids = db.sql("SELECT CAST(id AS text) FROM runs").await;
    assert_eq!(ids.len(), 2);
    for text in ids {
        let id: Uuid = text.parse().unwrap();
        assert_eq!((id.get_version_num(), id.get_variant(), id.to_string()), (7, uuid::Variant::RFC4122, text));
        assert_eq!(i64::try_from(id.as_u128() >> 80), Ok(now.timestamp_millis()));
    }
}

async fn a_success_reaches_the_downstream_jobs_that_the_cluster_defines(db: &TestDb) {
    let (one, other) = (host_with(db, &[UP]).await, Host::new(db, "web-2"));
    let run = one.run(&one.claim("up", ago(3))).await;
    load(&other, &[UP, DOWN]).await;
    assert_eq!(succeed(&one, &run).await.len(), 1);
    assert_eq!(run_waiting(&other, "down").await, [3]);

    // The only host that has the job is dead.
    db.freeze_clock(noon() + MINUTE).await;
    assert_eq!(succeed(&one, &one.run(&one.claim("up", ago(2))).await).await.len(), 1);
    assert_eq!(run_waiting(&other, "down").await, [2]);

    let run = other.run(&other.claim("up", ago(1))).await;
    load(&other, &[UP]).await;
    other.store.finish(&run, &success(), &[downstream_job("down", &["up"])]).await.unwrap();
    assert_eq!(states(db, "down").await.len(), 2, "the job was removed during the run");
}

async fn a_job_keeps_its_policy_while_one_host_has_disabled_it(db: &TestDb) {
    const ENABLED: (&str, &str) = ("down", "after = ['up']\nsame_host = true");
    const DISABLED: (&str, &str) = ("down", "after = ['up']\nsame_host = true\nenabled = false");
    const FORMER: (&str, &str) = ("down", "after = ['former']\nsame_host = true");
    let (one, other) = (host_with(db, &[("former", UP.1), FORMER]).await, Host::new(db, "web-2"));
    load(&one, &[UP, ENABLED]).await;
    load(&other, &[UP, DISABLED]).await;
    let upstream = one.store.same_host_upstream(&JobName::new("down").unwrap()).await;
    assert_eq!(upstream.unwrap(), ["up"]);

    assert_eq!(succeed(&other, &other.run(&other.claim("up", ago(2))).await).await.len(), 1);
    assert!(run_waiting(&one, "down").await.is_empty(), "the upstream run was on the other host");

    load(&one, &[UP, DISABLED]).await;
    assert!(succeed(&one, &one.run(&one.claim("up", ago(1))).await).await.is_empty());
}

async fn a_change_of_run_on_does_not_let_a_job_overlap(db: &TestDb) {
    let host = host_with(db, &[UP]).await;
    let on = |target: &str, age| {
        let mut claim = Claim { claimant: host.claimant(&format!("job:up@{target}")), ..host.claim("up", ago(age)) };
        claim.trigger.target = Target::from_column(target);
        claim
    };
    let for_the_fleet = host.run(&host.claim("up", ago(4))).await;
    assert!(!host.store.claim_single(&on("web-1", 3)).await.unwrap().is_granted());
    succeed(&host, &for_the_fleet).await;
    host.run(&on("web-1", 2)).await;
    host.run(&on("web-2", 2)).await;
    assert!(!host.store.claim_single(&host.claim("up", ago(1))).await.unwrap().is_granted());
}

async fn a_pause_is_compared_with_the_hosts_own_start_delay(db: &TestDb) {
    const KEYS: &str = "schedule = '0 * * * *'\nrun_on = 'every'\nsplay = '10m'\nsplay_by_host = true";
    let job = load_jobs(Path::new("jobs.toml"), format!("[jobs.j]\ncommand = ['true']\nuser = 'root'\n{KEYS}"))
        .jobs
        .remove(0);
    db.freeze_clock(noon() - MINUTE).await;
    let hosts = [("early", MINUTE), ("late", 5 * MINUTE)].map(|(name, delay)| (Host::new(db, name), delay));
    for (host, start_delay) in &hosts {
        let mut job = (*job).clone();
        job.start_delay = *start_delay;
        let (policies, mut registration) = (&host.store, job_registration("j", KEYS));
        registration.target = Target::of_host(&host.name);
        policies.register_policies(&[(&job, KEYS)]).await.unwrap();
        host.store.register(host.instance, &[registration], MINUTE).await.unwrap();
        policies.register_host_delays(&host.name, &[(&job, KEYS)]).await.unwrap();
    }
    let pause = PauseRequest { by: "anna".to_owned(), reason: None, until: Some(noon() + 3 * MINUTE) };
    hosts[0].0.store.pause(&job.name, &pause).await.unwrap();
    db.freeze_clock(noon() + 5 * MINUTE).await;
    for ((host, _), is_paused) in hosts.iter().zip([true, false]) {
        let mut claim = host.claim("j", noon());
        claim.trigger.target = Target::of_host(&host.name);
        assert_eq!(host.store.claim_single(&claim).await.unwrap() == Claimed::Paused, is_paused, "{}", host.name);
    }
}

async fn a_run_past_its_deadline_is_not_skipped_for_another(db: &TestDb) {
    let host = host_with(db, &[UP]).await;
    let late = host.run(&host.claim("up", ago(9))).await;
    host.store.claim_single(&Claim { when_held: WhenHeld::Wait(TTL), ..host.claim("up", noon()) }).await.unwrap();
    host.store.requeue(&late, "start_deadline").await.unwrap();
    assert_eq!(states(db, "up").await, ["waiting|start_deadline", "waiting|lock_held"]);
    assert_eq!(row(&host.store, late.run).await.wait_until, Some(noon()));
}

async fn waiting_retry(host: &Host) -> RunId {
    let failed = host.run(&host.claim("up", ago(9))).await;
    let retry = next_attempt(&failed);
    host.store.retry(&failed, &failure(), retry.run, PAUSE).await.unwrap();
    host.store.requeue(&retry, "blackout").await.unwrap();
    retry.run
}

async fn a_held_retry_does_not_block_its_job(db: &TestDb) {
    let host = host_with(db, &[UP]).await;
    waiting_retry(&host).await;
    assert!(!host.store.claim_single(&host.claim("up", ago(2))).await.unwrap().is_granted());
    db.sql("UPDATE runs SET is_held = true WHERE state = 'waiting'").await;
    host.run(&host.claim("up", ago(1))).await;
}

async fn a_retry_delay_from_the_future_begins_again(db: &TestDb) {
    let host = host_with(db, &[UP]).await;
    let retry = waiting_retry(&host).await;
    let corrected = noon() - 120 * MINUTE;
    db.freeze_clock(corrected).await;
    host.store.restart_future_waits().await.unwrap();
    assert!(!host.store.take_single(retry, &host.claimant("job:up")).await.unwrap().is_granted());
    db.freeze_clock(corrected + PAUSE).await;
    host.take(retry, "job:up").await;
}
