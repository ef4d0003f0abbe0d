//! What happens to a [`Job`] that a library user or a handover supplies, above all if it cannot be decoded.

use std::assert_matches;
use std::cell::Cell;
use std::sync::Arc;

use chrono::Utc;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use uuid::Uuid;

use super::fixture::{Fixture, eventually};
use crate::config::Digest;
use crate::daemon::lifecycle::handover::adopt_runs;
use crate::daemon::test_support::{job_set, named_job};
use crate::job::{Job, JobName};
use crate::operator::cancel::cancel_pending;
use crate::operator::manual_run::{LocalJob, RunRequest};
use crate::run::{
    Assignment, HandoverPhase, NotificationEvent, OfflineStart, RunIdentity, SupervisionOutcome, spawn_request,
};
use crate::shim::{Descriptors, Program, SpawnRequest};
use crate::store::{Cancel, ManualRequest};
use crate::trigger::{MissedReason, RunId, RunState, Target};

const ENTRY: &str = "CRONLATCH_EXTRA_KEYS";
const TRUNCATED: &str = r#"{"exclusive":tr"#;
const ERROR: &str = "cannot decode job broken: CRONLATCH_EXTRA_KEYS";

fn job(name: &str) -> Job {
    named_job(name, "* * * * *")
}

fn broken() -> Job {
    Job { env: [(ENTRY.to_owned(), TRUNCATED.to_owned())].into(), ..job("broken") }
}

fn request_for(fixture: &Fixture, job: &Job) -> SpawnRequest {
    let (run, host, particulars) = (RunId::generate(), &fixture.parts.ctx.host.name, &Default::default());
    spawn_request(&RunIdentity { job, run, scheduled_at: Utc::now(), attempt: 1, host, lock: None, particulars })
}

async fn assert_failed_without_starting(fixture: &Fixture, assignment: &Assignment) {
    let row = fixture.row(assignment).await;
    assert_eq!(row.state, RunState::Failed);
    assert!(row.reason.unwrap().starts_with(ERROR));
    assert!(fixture.spawned.lock().is_empty());
    // The lock is free again.
    fixture.grant(Job { resource: assignment.resource.clone(), ..job("next") }).await;
}

#[tokio::test]
async fn a_daemon_reports_an_undecodable_job_and_starts_with_the_others() {
    let fixture = Fixture::new([broken(), job("good")]).await;
    let jobs = fixture.parts.jobs.current();
    assert_eq!(Vec::from_iter(jobs.names().map(JobName::as_str)), ["good"]);
    assert_ne!(jobs.digest, job_set([job("broken"), job("good")]).digest);
    assert_eq!(fixture.logged(&["schedule.problem", ERROR]), 1);
}

#[tokio::test]
async fn a_reload_with_an_undecodable_job_is_refused() {
    let fixture = Fixture::new([job("broken")]).await;
    let (before, is_answered) = (fixture.parts.jobs.current(), Cell::new(false));
    let (sender, mut reloads) = mpsc::channel(1);
    sender.send(job_set([broken(), job("new")])).await.unwrap();
    tokio::select! {
        () = fixture.parts.registrar.apply_reloads(&mut reloads, || is_answered.set(true)) => panic!("reloads ended"),
        () = eventually(|| is_answered.get()) => {}
    }
    assert!(Arc::ptr_eq(&fixture.parts.jobs.current(), &before));
    assert_eq!(fixture.logged(&["schedule.problem", ERROR]), 1);
    assert_eq!(fixture.logged(&["daemon.reload_refused"]), 1);
}

#[tokio::test]
async fn a_granted_run_of_an_undecodable_job_fails() {
    let fixture = Fixture::new([]).await;
    let (assignment, grant) = fixture.grant(broken()).await;
    assert_eq!(fixture.parts.runner.supervise(&assignment, &grant).await, SupervisionOutcome::Ended);
    assert_failed_without_starting(&fixture, &assignment).await;
}

#[tokio::test]
async fn an_offline_run_of_an_undecodable_job_fails() {
    let fixture = Fixture::new([]).await;
    let (runner, (assignment, claim)) = (&fixture.parts.runner, fixture.assign(broken()));
    let Ok(OfflineStart::Yes(guard)) = runner.begin_offline(&assignment, &claim).await else { panic!("not begun") };
    assert_eq!(runner.supervise_offline(&assignment, guard).await, SupervisionOutcome::Ended);
    assert!(runner.record_offline_runs(|_| Some(Arc::new(broken()))).await.unwrap());
    assert_failed_without_starting(&fixture, &assignment).await;
}

#[tokio::test]
async fn a_lost_offline_run_is_kept_until_its_job_can_be_decoded() {
    let fixture = Fixture::new([]).await;
    let (kept, other) = (fixture.leave_offline_run(job("broken")), fixture.leave_offline_run(job("good")));
    let runner = &fixture.parts.runner;
    runner.alone.load_run_files().await;

    let find = |name: &JobName| Some(Arc::new(if name.as_str() == "broken" { broken() } else { job("good") }));
    assert!(!runner.record_offline_runs(find).await.unwrap());
    assert!(runner.alone.has_run(&kept.trigger));
    assert_eq!(fixture.row(&other).await.state, RunState::Lost);
    assert_eq!(fixture.logged(&[ERROR]), 1);

    assert!(runner.record_offline_runs(|_| Some(Arc::new(job("broken")))).await.unwrap());
    assert_eq!(fixture.row(&kept).await.state, RunState::Lost);
}

#[tokio::test]
async fn a_handover_reports_an_undecodable_run_and_adopts_the_others() {
    let fixture = Fixture::new([]).await;
    let (runner, mut supervisors) = (&fixture.parts.runner, JoinSet::new());
    for name in ["broken", "good"] {
        let (runner, (assignment, grant)) = (runner.clone(), fixture.grant(job(name)).await);
        supervisors.spawn(async move { runner.supervise(&assignment, &grant).await });
    }
    eventually(|| fixture.spawned.lock().len() == 2).await;
    runner.handover.set_phase(HandoverPhase::Rest);
    eventually(|| runner.handover.counts().resting == 2).await;
    runner.handover.set_phase(HandoverPhase::LetGo);
    assert_eq!(supervisors.join_all().await, [SupervisionOutcome::LetGo; 2]);

    let ((mut runs, _), mut descriptors) = (runner.handover.abort(), Descriptors::default());
    runs.sort_by_key(|run| run.assignment().job.name.clone());
    let (refused, adopted) = (runs[0].assignment().run, runs[1].assignment().run);
    let snapshots = runs.into_iter().map(|run| run.into_snapshot(&mut descriptors).unwrap());
    let mut state = serde_json::to_value(Vec::from_iter(snapshots)).unwrap();
    state[0]["assignment"]["job"]["env"][ENTRY] = TRUNCATED.into();
    adopt_runs(&fixture.parts, serde_json::from_value(state).unwrap(), descriptors);

    eventually(|| runner.stops.is_active(adopted)).await;
    assert!(!runner.stops.is_active(refused));
    assert_eq!(fixture.logged(&["Cannot adopt", ERROR]), 1);
}

#[tokio::test]
async fn a_spawn_request_has_linger_but_not_the_other_entries() {
    let env = [
        ("A", "1"),
        (ENTRY, r#"{"exclusive":true}"#),
        ("CRONLATCH_LINGER_MS", "1500"),
        ("CRONLATCH_PASS_ENV", "PATH,Z"),
        ("Z", "2"),
    ];
    let job = Job { env: env.map(|(name, value)| (name.to_owned(), value.to_owned())).into(), ..job("good") };
    let request = request_for(&Fixture::new([]).await, &job);
    let env = Vec::from_iter(request.env.iter().map(|(name, value)| format!("{name}={value}")));
    let path = format!("PATH={}", std::env::var("PATH").unwrap());
    assert_eq!(env[..5], [&path, "A=1", "CRONLATCH_LINGER_MS=1500", "Z=2", "CRONLATCH_JOB=good"]);
}

#[tokio::test]
async fn functions_that_cannot_fail_log_an_undecodable_job() {
    let fixture = Fixture::new([]).await;
    assert_matches!(request_for(&fixture, &broken()).program, Program::Execute(argv) if argv.is_empty());
    assert_eq!(broken().resource_on(&fixture.parts.ctx.host.name), broken().resource);
    assert_ne!(Digest::of_job(&broken(), None), Digest::of_job(&job("broken"), None));
    assert_eq!(fixture.logged(&[ERROR]), 3);
}

#[tokio::test]
async fn a_notification_for_an_undecodable_job_is_logged_as_failed() {
    let fixture = Fixture::new([]).await;
    let event = NotificationEvent::Missed { from: Utc::now(), to: Utc::now(), count: 1, reason: MissedReason::NoHost };
    fixture.parts.runner.notices.notify(&Arc::new(broken()), &Target::fleet(), event);
    assert_eq!(fixture.logged(&[ERROR]), 1);
}

#[tokio::test]
async fn the_policy_of_an_undecodable_job_is_not_registered() {
    let fixture = Fixture::new([]).await;
    let registered = fixture.parts.db.extensions().policies().register_policies(&[(&broken(), "digest")]).await;
    assert!(registered.unwrap_err().to_string().starts_with(ERROR));
}

#[tokio::test]
async fn an_undecodable_job_cannot_be_triggered() {
    let fixture = Fixture::new([job("broken")]).await;
    fixture.parts.registrar.register_after_restore().await.unwrap();
    let (store, job) = (&fixture.parts.db.store, broken());
    let request = RunRequest {
        job: job.name.clone(),
        host: None,
        by: "anna".to_owned(),
        reason: None,
        even_if_paused: false,
        at: None,
        particulars: Default::default(),
    };
    let row = store.job(&job.name).await.unwrap().unwrap();
    let answer = request.submit(store, &row, Some(LocalJob { job: &job, file: "jobs.toml" })).await.unwrap();
    assert!(answer.unwrap_err().text.starts_with(ERROR));
    assert!(store.open_starts().await.unwrap().is_empty());
}

#[tokio::test]
async fn a_pending_trigger_of_an_undecodable_job_can_be_cancelled() {
    let fixture = Fixture::new([]).await;
    let (store, job) = (&fixture.parts.db.store, broken());
    let request = ManualRequest {
        request: Uuid::now_v7(),
        job: job.name.clone(),
        host: None,
        by: "anna".to_owned(),
        reason: None,
        even_if_paused: false,
        at: None,
        particulars: Default::default(),
    };
    store.request_start(&request).await.unwrap();
    let open = store.open_starts().await.unwrap().remove(0);
    let cancel = Cancel { by: request.by, reason: None };
    assert_eq!(cancel_pending(store, &open, &job.name, Some(&job), cancel).await.unwrap(), None);
    assert!(store.open_starts().await.unwrap().is_empty());
    assert_eq!(fixture.logged(&[ERROR]), 1);
}
