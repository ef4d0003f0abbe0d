//! Maintenance windows and planned pauses. The commands write them, no daemon runs, and the clock is frozen.

use std::assert_matches;

use chrono::{DateTime, TimeDelta, Utc};
use cronlatch::store::{Claimed, Location, Pause, ProgressQuery, Taken};
use cronlatch::trigger::{RunState, Target};

use super::database::{TestDb, text};
use super::fixtures::*;
use crate::support::cli::run_cli;
use crate::support::output::CommandOutput;

on_both_databases!(
    a_window_and_an_own_pause_never_shorten_each_other,
    ending_a_window_keeps_the_own_pauses,
    a_resumed_job_leaves_the_window_and_a_new_job_joins_it,
    a_planned_pause_blocks_claims_from_its_start,
    planned_pauses_that_passed_unattended_are_recorded,
    a_planned_pause_can_be_withdrawn,
    a_pattern_shortens_no_pause_and_a_repeated_pause_keeps_its_reason,
    patterns_select_jobs_and_a_pause_without_a_job_is_reported,
);

const JOBS: [&str; 3] = ["backup", "report-a", "report-b"];

struct Stage<'a> {
    db: &'a TestDb,
    host: Host,
    folder: tempfile::TempDir,
}

/// The time at this many minutes after noon.
fn minute(number: i64) -> DateTime<Utc> {
    noon() + TimeDelta::minutes(number)
}

impl<'a> Stage<'a> {
    async fn new(db: &'a TestDb) -> Self {
        let url = match db.location() {
            Location::Sqlite { path } => format!("sqlite://{}", path.display()),
            Location::Postgres { url, .. } => url,
        };
        let stage = Self { db, host: Host::new(db, "web-1"), folder: tempfile::tempdir().unwrap() };
        std::fs::write(stage.folder.path().join("cronlatch.toml"), format!("[database]\nurl = {url:?}\n")).unwrap();
        stage.go_to(0).await;
        stage.load(&JOBS).await;
        stage
    }

    async fn go_to(&self, number: i64) {
        self.db.freeze_clock(minute(number)).await;
    }

    async fn load(&self, jobs: &[&str]) {
        let jobs = Vec::from_iter(jobs.iter().map(|name| job_registration(name, "digest")));
        self.host.store.register(self.host.instance, &jobs, MILLISECOND).await.unwrap();
        self.host.beat().await;
    }

    fn try_run(&self, command: &str) -> CommandOutput {
        run_cli(&self.folder.path().join("cronlatch.toml"), &Vec::from_iter(command.split(' ')))
    }

    #[track_caller]
    fn run(&self, command: &str) -> String {
        let output = self.try_run(command);
        assert_eq!(output.code, 0, "{command}: {output:?}");
        output.stdout + &output.stderr
    }

    /// Lists each paused job with the minute at which its pause ends, and its reason.
    async fn paused(&self) -> Vec<String> {
        let paused = self.host.store.paused_jobs().await.unwrap().into_iter();
        let end = |until: Option<DateTime<Utc>>| until.map_or("-".into(), |at| (at - noon()).num_minutes().to_string());
        paused.map(|it| format!("{} {} {}", it.job, end(it.until), it.reason.unwrap_or_default())).collect()
    }

    async fn history(&self, name: &str) -> Vec<Pause> {
        let queries = [ProgressQuery { job: job(name), target: Target::fleet() }];
        self.host.store.progress(&queries).await.unwrap().remove(0).pauses
    }
}

fn pause(from: i64, until: i64) -> Pause {
    Pause { from: minute(from), until: Some(minute(until)) }
}

async fn a_window_and_an_own_pause_never_shorten_each_other(db: &TestDb) {
    let stage = Stage::new(db).await;
    stage.run("pause backup --reason broken");
    stage.run("pause report-a --for 10m --reason short");
    stage.go_to(1).await;
    assert!(stage.run("pause --all --for 59m --reason window").contains("keeps its own pause until further notice"));
    stage.go_to(2).await;
    assert!(stage.run("pause report-b --for 5m --reason later").contains("A maintenance window keeps it paused"));
    assert_eq!(stage.paused().await, ["backup - broken", "report-a 60 window", "report-b 60 window"]);
    // Older daemons read only the row.
    assert_eq!(db.count("jobs", &format!("paused AND paused_until = '{}'", text(minute(60)))).await, 2);
    stage.go_to(3).await;
    stage.run("pause --all --for 5m --reason shorter");
    assert_eq!(stage.paused().await, ["backup - broken", "report-a 10 short", "report-b 8 shorter"]);
    assert_eq!(stage.history("report-b").await, [pause(1, 8)]);
    stage.go_to(60).await;
    assert_eq!(stage.paused().await, ["backup - broken"]);
}

async fn ending_a_window_keeps_the_own_pauses(db: &TestDb) {
    let stage = Stage::new(db).await;
    stage.run("pause report-a --for 10m --reason short");
    stage.run("pause --all");
    stage.go_to(1).await;
    // This is also how an older version pauses a job.
    stage.host.store.pause(&job("backup"), &pause_request()).await.unwrap();
    stage.go_to(5).await;
    assert!(stage.run("resume --window").contains("Job backup keeps its own pause"));
    assert_eq!(stage.paused().await, ["backup - a test", "report-a 10 short"]);
    assert_eq!(stage.history("report-b").await, [pause(0, 5)]);

    stage.go_to(20).await;
    stage.run("pause --all");
    stage.go_to(21).await;
    let resumed = stage.run("resume --all");
    assert!(resumed.contains("own pause of job backup until further notice (anna: a test)"), "{resumed}");
    assert_eq!(resumed.matches("own pause").count(), 1, "{resumed}");
    stage.load(&["backup", "new"]).await;
    assert!(stage.paused().await.is_empty());
    stage.go_to(22).await;
    stage.run("pause backup --from 1h");
    assert_eq!(db.count("pause_windows", "job <> ''").await, 1, "the jobs' ended copies are pruned");
    assert_eq!(db.count("pause_windows", "job = ''").await, 2, "a window excuses hosts for a day");
    stage.go_to(22 + 24 * 60).await;
    stage.run("pause new --from 1h");
    assert_eq!(db.count("pause_windows", "job = ''").await, 0, "the ended windows are pruned");
}

async fn a_resumed_job_leaves_the_window_and_a_new_job_joins_it(db: &TestDb) {
    let stage = Stage::new(db).await;
    stage.load(&["backup", "report-a"]).await;
    stage.run("pause --all --for 1h --reason window");
    stage.go_to(1).await;
    assert!(stage.run("resume backup").contains("window continues for the other jobs"));
    stage.go_to(2).await;
    stage.run("pause report-a --from 2h");
    stage.load(&["report-a"]).await;
    stage.load(&["backup", "new", "report-a", "report-b"]).await;
    assert_eq!(stage.paused().await, ["new 60 window", "report-a 60 window", "report-b 60 window"]);
    assert_eq!(stage.host.store.claim_single(&stage.host.claim("new", minute(2))).await.unwrap(), Claimed::Paused);
    stage.host.run(&stage.host.claim("backup", minute(2))).await;
}

async fn a_planned_pause_blocks_claims_from_its_start(db: &TestDb) {
    let stage = Stage::new(db).await;
    let (host, store) = (&stage.host, &stage.host.store);
    stage.run("pause backup --for 1m --reason now");
    assert!(stage.run("pause backup report-a --from 2m --for 10m --reason plan").contains("will be paused from"));
    assert_eq!(stage.paused().await, ["backup 1 now"]);
    db.freeze_clock(minute(2) - SECOND / 10).await;
    let waiting = host.run(&host.claim("backup", minute(2) - SECOND)).await;
    host.requeue_as_owed(db, &waiting).await;
    let first = host.claim("report-a", minute(2));
    assert_matches!(store.claim_single(&first).await.unwrap(), Claimed::TooEarly { .. });
    stage.go_to(2).await;
    assert_eq!(store.claim_single(&first).await.unwrap(), Claimed::Paused);
    assert_eq!(store.take_single(waiting.run, &host.claimant("job:backup")).await.unwrap(), Taken::NotNow);
    assert_eq!(stage.paused().await, ["backup 12 plan", "report-a 12 plan"]);
    assert!(store.requests(host.instance, false).await.unwrap().runs_are_stuck, "a daemon is told to apply it");
    stage.run("resume report-b");
    assert_eq!(row(store, waiting.run).await.state, RunState::Waiting, "an owed run is held");
    assert!(!store.requests(host.instance, false).await.unwrap().runs_are_stuck);
    stage.go_to(12).await;
    host.take(waiting.run, "job:backup").await;
    host.run(&host.claim("report-a", minute(12))).await;
}

async fn planned_pauses_that_passed_unattended_are_recorded(db: &TestDb) {
    let stage = Stage::new(db).await;
    stage.run("pause --all --from 10m --until 20m");
    stage.run("pause backup --from 15m --until 30m");
    stage.run("pause --all --from 40m --until 50m");
    stage.go_to(60).await;
    assert_eq!(stage.host.store.claim_single(&stage.host.claim("backup", minute(45))).await.unwrap(), Claimed::Paused);
    assert_eq!(stage.run("resume backup"), "Job backup is not paused.\n");
    assert_eq!(stage.history("backup").await, [pause(10, 30), pause(40, 50)]);
}

async fn a_pattern_shortens_no_pause_and_a_repeated_pause_keeps_its_reason(db: &TestDb) {
    let stage = Stage::new(db).await;
    stage.run("pause backup --reason billing");
    stage.run("pause report-a --for 5m --reason brief");
    assert!(stage.run("pause * --for 10m").contains("It keeps the later end of its earlier pause."));
    stage.go_to(7).await;
    assert_eq!(stage.paused().await.len(), 3);
    stage.go_to(11).await;
    assert_eq!(stage.paused().await, ["backup - billing"]);
    stage.run("pause backup --for 2m");
    assert!(stage.paused().await[0].ends_with(" billing"));
    stage.run("pause report-a --from 9m --reason plan");
    stage.run("pause report-* --from 9m --for 1m");
    stage.go_to(30).await;
    stage.run("resume backup");
    assert_eq!(stage.paused().await, ["report-a - plan"]);
}

async fn a_planned_pause_can_be_withdrawn(db: &TestDb) {
    let stage = Stage::new(db).await;
    stage.run("pause --all --from 10m --for 5h --reason window");
    stage.run("pause backup report-a --from 20m --reason plan");
    assert!(stage.run("resume --all").contains("repeat the command with `--planned`"));
    assert!(stage.run("resume --planned --window").contains("Withdrawn: A maintenance window"));
    assert!(stage.run("resume --planned backup").contains("Withdrawn: Job backup"));
    stage.go_to(30).await;
    assert_eq!(stage.paused().await, ["report-a - plan"]);
}

async fn patterns_select_jobs_and_a_pause_without_a_job_is_reported(db: &TestDb) {
    let stage = Stage::new(db).await;
    for command in ["pause backup none-*", "resume none-*"] {
        let refused = stage.try_run(command);
        assert!(refused.code == 64 && refused.stderr.contains("no job matches \"none-*\""), "{refused:?}");
    }
    assert_eq!(stage.run("pause report-* report-a --reason x").lines().count(), 2);
    assert_eq!(stage.paused().await, ["report-a - x", "report-b - x"]);
    stage.load(&["renamed", "report-b"]).await;
    let warning = |job: &str| format!("Job {job} is paused, but no host defines it");
    assert!(stage.run("pause backup").contains(&warning("backup")));
    let status = stage.try_run("status --check --json").stdout;
    assert!(status.contains(&warning("report-a")) && !status.contains(&warning("report-b")), "{status}");
    stage.run("resume report-? backup");
    assert!(!stage.run("status").contains("no host defines") && stage.paused().await.is_empty());
}
