//! A manual rerun repairs the chain of its original scheduled time, and the history shows the triggers that an upstream
//! failure blocks.

use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use cronlatch::job::schedule::Schedule;
use cronlatch::job::{JobName, Tz};
use cronlatch::operator::history::{Entry, StateFilter, entries};
use cronlatch::store::{Claim, DownstreamJob, Finished, JobRegistration, ManualRequest, Retention, RunFilter, RunKey};
use cronlatch::trigger::{ManualDetails, Origin, RerunOf, RunId, RunState, Target, Trigger, TriggerKind};
use uuid::Uuid;

use super::database::{TestDb, text};
use super::fixtures::*;

on_both_databases!(
    a_rerun_runs_everything_downstream_once_for_the_original_time,
    reruns_of_both_upstreams_queue_their_join_once,
    repairs_of_several_days_wait_beside_the_regular_run,
    a_repair_in_pruned_history_is_recorded_as_missed,
    every_kind_of_failure_blocks_until_another_attempt_is_pending,
    a_trigger_is_blocked_only_where_and_when_it_was_due,
    a_chain_that_is_open_is_not_pruned,
    pruning_keeps_what_the_repair_of_a_join_needs,
);

const JOBS: [(&str, &[&str]); 5] =
    [("a", &[]), ("b", &[]), ("one", &["a"]), ("join", &["a", "b"]), ("last", &["one", "join"])];

const DAY: Duration = Duration::from_secs(86_400);

const NONE: [&str; 0] = [];

/// Returns noon, `days` days ago.
fn day(days: u32) -> DateTime<Utc> {
    noon() - days * DAY
}

fn downstream_of(name: &str) -> Vec<DownstreamJob> {
    let following = JOBS.iter().filter(|(_, after)| after.contains(&name));
    following.map(|(job, after)| downstream_job(job, after)).collect()
}

/// A host that runs [`JOBS`] for one target, with the clock stopped at noon.
#[derive(Clone)]
struct Pipeline {
    host: Host,
    target: Target,
}

impl Pipeline {
    async fn new(db: &TestDb) -> Self {
        db.freeze_clock(noon()).await;
        let host = Host::new(db, "web-1");
        let daily = Schedule::parse("0 12 * * *", Tz::UTC).unwrap().to_stored();
        let with_schedule =
            |name| JobRegistration { schedule: Some(daily.clone()), ..job_registration(name, "digest") };
        host.store.register(host.instance, &JOBS.map(|(name, _)| with_schedule(name)), 100 * DAY).await.unwrap();
        let pipeline = Self { host, target: Target::fleet() };
        pipeline.register(&JOBS).await;
        pipeline
    }

    async fn register(&self, jobs: &[(&str, &[&str])]) {
        let names = |names: &[&str]| names.iter().map(|name| job(name)).collect::<Vec<JobName>>();
        let owned: Vec<_> = jobs.iter().map(|(name, after)| (job(name), names(after))).collect();
        let jobs: Vec<_> = owned.iter().map(|(name, after)| (name, after.as_slice())).collect();
        self.host.store.register_upstreams(&jobs).await.unwrap();
    }

    fn claim(&self, name: &str, at: DateTime<Utc>) -> Claim {
        let claim = self.host.claim(name, at);
        Claim { trigger: Trigger { target: self.target.clone(), ..claim.trigger.clone() }, ..claim }
    }

    async fn finish(&self, name: &str, key: &RunKey, state: RunState) -> Finished {
        self.host.store.finish(key, &run_result(state), &downstream_of(name)).await.unwrap()
    }

    async fn run(&self, name: &str, at: DateTime<Utc>, state: RunState) {
        self.finish(name, &self.host.run(&self.claim(name, at)).await, state).await;
    }

    /// Requests a rerun and returns its claim.
    async fn request_rerun(&self, name: &str, scheduled_at: DateTime<Utc>) -> Claim {
        let rerun_of = Some(RerunOf { run: RunId::generate(), scheduled_at });
        let request = ManualRequest {
            request: Uuid::now_v7(),
            job: job(name),
            host: (self.target != Target::fleet()).then(|| self.host.name.clone()),
            by: "anna".to_owned(),
            reason: None,
            even_if_paused: false,
            at: None,
            manual: ManualDetails { rerun_of, ..ManualDetails::default() },
        };
        let mut claim = self.claim(name, self.host.store.request_start(&request).await.unwrap());
        claim.trigger.origin = Origin::from_column(request.request.to_string());
        Claim { kind: TriggerKind::Manual, ..claim }
    }

    async fn rerun(&self, name: &str, at: DateTime<Utc>, state: RunState) -> Finished {
        self.finish(name, &self.host.run(&self.request_rerun(name, at).await).await, state).await
    }

    /// Runs waiting runs until there are none, and returns them as sorted `JOB DAYS_AGO`. Those of `failing` fail.
    async fn run_waiting(&self, failing: &str) -> Vec<String> {
        let mut ran = Vec::new();
        while let Some(waiting) = self.host.store.waiting(&self.host.name).await.unwrap().into_iter().next() {
            let name = waiting.trigger.job.as_str();
            let key = self.host.take(waiting.run, &format!("job:{name}")).await;
            self.finish(name, &key, if name == failing { RunState::Failed } else { RunState::Succeeded }).await;
            ran.push(format!("{name} {}", (noon() - waiting.trigger.scheduled_at).num_days()));
        }
        ran.sort();
        ran
    }

    /// Returns the blocked triggers of a history page as sorted `JOB DAYS_AGO UPSTREAM [TARGET]`.
    async fn blocked_in(&self, filter: RunFilter, states: &[StateFilter]) -> Vec<String> {
        let describe = |entry: Entry| {
            let Entry::Range(range) = entry else { return None };
            let (upstream, days) = (range.reason.strip_prefix("upstream_failed; ")?, (noon() - range.to).num_days());
            Some(format!("{} {days} {upstream} {}", range.job, range.target.as_str()).trim_end().to_owned())
        };
        let entries = entries(&self.host.store, &filter, states).await.unwrap();
        let mut blocked: Vec<_> = entries.into_iter().filter_map(describe).collect();
        blocked.sort();
        blocked
    }

    /// Prunes all that can be pruned, by count and by age.
    async fn prune(&self, db: &TestDb) {
        db.freeze_clock(noon() + TimeDelta::seconds(5)).await;
        // As catch-up would. It keeps the runs that it has not passed.
        db.sql(format!("UPDATE job_progress SET caught_up_through = '{}'", text(noon()))).await;
        for keep in [100 * DAY, Duration::ZERO] {
            let retention = Retention { keep, keep_runs: 0, horizon: Duration::ZERO, after: None };
            self.host.store.prune_all(&retention).await.unwrap();
        }
    }

    async fn blocked(&self) -> Vec<String> {
        self.blocked_in(everything(), &[]).await
    }
}

async fn a_rerun_runs_everything_downstream_once_for_the_original_time(db: &TestDb) {
    let jobs = Pipeline::new(db).await;
    jobs.run("a", day(2), RunState::Failed).await;
    for (name, at) in [("b", day(2)), ("a", day(1)), ("b", day(1))] {
        jobs.run(name, at, RunState::Succeeded).await;
    }
    assert_eq!(jobs.run_waiting("").await, ["join 1", "last 1", "one 1"]);
    assert_eq!(jobs.rerun("a", day(2), RunState::Failed).await.followed, []);
    assert_eq!(jobs.blocked().await, ["join 2 a", "last 2 a", "one 2 a"]);

    // The second rerun succeeds in a retry, after pruning has tried to delete its request.
    let claim = jobs.request_rerun("a", day(2)).await;
    assert_eq!(jobs.blocked().await, NONE);
    let first = jobs.host.run(&claim).await;
    let retry = next_attempt(&first);
    jobs.host.store.retry(&first, &failure(), retry.run, PAUSE).await.unwrap();
    db.sql("DELETE FROM requests").await;
    assert_eq!(jobs.blocked().await, NONE);
    let followed = jobs.finish("a", &retry, RunState::Succeeded).await.followed;
    assert_eq!(followed.len(), 2);
    assert_eq!(jobs.finish("a", &retry, RunState::Succeeded).await.followed, followed, "a repeated call");
    assert_eq!(jobs.run_waiting("one").await, ["join 2", "one 2"]);

    assert_eq!(jobs.blocked().await, ["last 2 one"]);
    jobs.rerun("one", day(2), RunState::Succeeded).await;
    assert_eq!(jobs.run_waiting("").await, ["last 2"]);
    for at in [day(2), day(1)] {
        assert_eq!(jobs.rerun("a", at, RunState::Succeeded).await.followed, [], "it had already succeeded");
    }
    assert_eq!(db.count("runs", "trigger = 'after'").await, 6);
    assert_eq!(jobs.blocked().await, NONE);
    db.sql("DELETE FROM runs; DELETE FROM requests").await;
    assert_eq!(db.count("requests", "true").await, 0);
}

async fn reruns_of_both_upstreams_queue_their_join_once(db: &TestDb) {
    db.wait_for_rows_at_length().await;
    let jobs = Pipeline::new(db).await;
    for days in 1..=5 {
        let names = if days % 2 == 0 { ["a", "b"] } else { ["b", "a"] };
        let mut finishes = Vec::new();
        for name in names {
            jobs.run(name, day(days), RunState::Failed).await;
            let (jobs, key) = (jobs.clone(), jobs.host.run(&jobs.request_rerun(name, day(days)).await).await);
            finishes.push(async move { jobs.finish(name, &key, RunState::Succeeded).await });
        }
        if days <= 2 {
            for finish in finishes {
                assert_eq!(db.count("runs", "job = 'join' AND state = 'waiting'").await, 0);
                finish.await;
            }
        } else {
            run_concurrently(finishes).await;
        }
        assert_eq!(jobs.run_waiting("").await, ["join", "last", "one"].map(|name| format!("{name} {days}")));
    }
}

async fn repairs_of_several_days_wait_beside_the_regular_run(db: &TestDb) {
    let jobs = Pipeline::new(db).await;
    for days in [4, 3, 2] {
        jobs.run("a", day(days), RunState::Failed).await;
        jobs.run("b", day(days), RunState::Succeeded).await;
    }
    jobs.rerun("a", day(4), RunState::Succeeded).await;
    jobs.run("a", day(1), RunState::Succeeded).await;
    jobs.rerun("a", day(3), RunState::Succeeded).await;
    jobs.rerun("a", day(2), RunState::Succeeded).await;
    let for_a_week = format!("owed AND wait_until = '{}'", text(noon() + 7 * DAY));
    assert_eq!(db.count("runs", &for_a_week).await, 6);
    assert_eq!(
        jobs.run_waiting("").await,
        ["join 2", "join 3", "join 4", "last 2", "last 3", "last 4", "one 1", "one 2", "one 3", "one 4"]
    );
}

async fn a_repair_in_pruned_history_is_recorded_as_missed(db: &TestDb) {
    let jobs = Pipeline::new(db).await;
    jobs.run("a", day(2), RunState::Failed).await;
    // It is unknown whether `one` has run, and whether `b` has succeeded.
    db.sql(format!("UPDATE jobs SET pruned_through = '{}' WHERE name IN ('one', 'b')", text(day(2)))).await;
    for _ in 0..2 {
        assert_eq!(jobs.rerun("a", day(2), RunState::Succeeded).await.followed, []);
        let rows =
            format!("SELECT job, state, reason FROM runs WHERE scheduled_at = '{}' AND job <> 'a'", text(day(2)));
        let rows = db.sql(format!("{rows} ORDER BY job")).await;
        assert_eq!(rows, ["join|missed|history_pruned", "one|missed|history_pruned"]);
    }
    jobs.rerun("one", day(2), RunState::Succeeded).await;
    jobs.rerun("join", day(2), RunState::Succeeded).await;
    assert_eq!(jobs.run_waiting("").await, ["last 2"]);
}

async fn every_kind_of_failure_blocks_until_another_attempt_is_pending(db: &TestDb) {
    let jobs = Pipeline::new(db).await;
    let states = [RunState::Failed, RunState::Lost, RunState::Missed, RunState::Skipped, RunState::Cancelled];
    for (days, state) in (1..).zip(states) {
        jobs.run("a", day(days), state).await;
    }
    let (from, to) = (text(day(8)), text(day(6)));
    db.sql(format!(
        "INSERT INTO trigger_ranges (job, kind, reason, range_from, range_to, count, recorded_at) \
         VALUES ('a', 'missed', 'too_old', '{from}', '{to}', 3, '{}')",
        text(noon())
    ))
    .await;
    let lines = |days: &[u32]| days.iter().map(|days| format!("one {days} a")).collect::<Vec<_>>();
    assert_eq!(jobs.blocked().await, lines(&[1, 2, 3, 4, 5, 6, 7, 8]));
    let of_one = |limit| RunFilter { job: Some(job("one")), limit, ..everything() };
    assert_eq!(jobs.blocked_in(of_one(2), &[StateFilter::Run(RunState::Skipped)]).await, lines(&[1, 2]));
    assert_eq!(jobs.blocked_in(of_one(9), &[StateFilter::Run(RunState::Missed)]).await, NONE);
    assert_eq!(jobs.blocked_in(RunFilter { since: Some(day(1)), ..of_one(9) }, &[]).await, lines(&[1]));

    let repaired = jobs.rerun("a", day(7), RunState::Succeeded).await.followed[0].1;
    assert_eq!(jobs.blocked_in(RunFilter { before: Some(repaired), ..of_one(9) }, &[]).await, lines(&[8]));
    let crashed = jobs.host.run(&Claim { reruns_left: 1, ..jobs.claim("a", day(9)) }).await;
    jobs.finish("a", &crashed, RunState::Lost).await;
    let failed = jobs.host.run(&jobs.claim("a", day(10))).await;
    jobs.host.store.retry(&failed, &failure(), RunId::generate(), PAUSE).await.unwrap();
    assert_eq!(jobs.blocked().await, lines(&[1, 2, 3, 4, 5, 6, 8]));
}

async fn a_trigger_is_blocked_only_where_and_when_it_was_due(db: &TestDb) {
    let here = Pipeline { target: Target::from_column("web-1"), ..Pipeline::new(db).await };
    let there =
        Pipeline { host: Host::with_store(here.host.store.clone(), "web-2"), target: Target::from_column("web-2") };
    for jobs in [&here, &there] {
        jobs.run("a", day(1), RunState::Failed).await;
    }
    // `b` has no trigger on web-2, so the join was not due there.
    here.run("b", day(1), RunState::Succeeded).await;
    assert_eq!(here.blocked().await, ["join 1 a web-1", "last 1 a web-1", "one 1 a web-1", "one 1 a web-2"]);
    here.rerun("a", day(1), RunState::Succeeded).await;
    assert_eq!(here.run_waiting("").await, ["join 1", "last 1", "one 1"]);
    assert_eq!(there.run_waiting("").await, NONE);

    db.freeze_clock(noon() + TimeDelta::hours(1)).await;
    here.register(&JOBS).await;
    assert_eq!(here.blocked().await, ["one 1 a web-2"]);
    here.register(&[("one", &[])]).await;
    assert_eq!(here.blocked().await, NONE);
    here.register(&JOBS).await;
    assert_eq!(here.blocked().await, NONE, "the failure is older than the dependency");
}

async fn a_chain_that_is_open_is_not_pruned(db: &TestDb) {
    let jobs = Pipeline::new(db).await;
    let slow = jobs.host.run(&jobs.claim("b", day(3))).await;
    for days in [4, 3, 2, 1] {
        jobs.run("a", day(days), RunState::Succeeded).await;
        jobs.run_waiting("").await;
    }
    jobs.prune(db).await;
    assert_eq!(db.count("runs", "job IN ('a', 'one')").await, 6, "only the day before the open run is pruned");
    jobs.finish("b", &slow, RunState::Succeeded).await;
    assert_eq!(jobs.run_waiting("").await, ["join 3", "last 3"]);
    jobs.prune(db).await;
    assert_eq!(db.count("runs", "true").await, 5, "the latest success of each job");
}

async fn pruning_keeps_what_the_repair_of_a_join_needs(db: &TestDb) {
    let jobs = Pipeline::new(db).await;
    jobs.run("b", day(3), RunState::Failed).await;
    jobs.run("b", day(1) + SECOND, RunState::Succeeded).await;
    for days in [3, 2, 1] {
        jobs.run("a", day(days), RunState::Succeeded).await;
    }
    db.sql("DELETE FROM runs WHERE job = 'one'").await;
    jobs.prune(db).await;
    assert_eq!(db.count("runs", "job = 'a'").await, 2);
    assert_eq!(jobs.blocked().await, ["join 3 b", "last 3 b"]);
    let queued = jobs.rerun("b", day(3), RunState::Succeeded).await.followed;
    assert_eq!(row(&jobs.host.store, queued[0].1).await.state, RunState::Waiting);
}
