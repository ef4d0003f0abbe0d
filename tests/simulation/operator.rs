//! An operator: issues commands through the code that the CLI and the web UI share, and reads the results.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use parking_lot::Mutex;
use serde_json::Value;
use tokio::task::unconstrained;

use super::cluster::Cluster;
use super::runtime::{Time, now, sleep_until};
use super::scenario::{Action, SECOND};
use super::trace::{Inspection, NEVER, Period, Prediction, Range, Request, Row, State, Trace};
use crate::contention::forecast::{ExpectedRun, Outcome, Pace, Question, Stop, forecast};
use crate::daemon::JobSet;
use crate::fleet::HostName;
use crate::job::JobName;
use crate::lock::Resource;
use crate::operator::Interface;
use crate::operator::backfill::Backfill;
use crate::operator::cleanups::forget_host;
use crate::operator::forecast::read_situation;
use crate::operator::health::{self, HealthInputs};
use crate::operator::manual_run::{Repetition, RunRequest, Unrepaired};
use crate::operator::mute::{mute_job, unmute_job};
use crate::operator::pause::Outcome::Done;
use crate::operator::{ClusterStatus, cancel, held_locks, history, pause};
use crate::store::activity::{ActivityFilter, Attribution};
use crate::store::outbox::Mute;
use crate::store::{Attempt, Cancel, DrainRequest, ForcedReleaseMode, MissedRow, PauseRequest, RunRow, Store};
use crate::trigger::{ManualDetails, RunState, TriggerKind};

const USER: &str = "operator";

pub struct Operator {
    cluster: Arc<Cluster>,
    store: Store,
    /// The jobs that have their own pause, in effect or planned, and "" if there is a maintenance window.
    pausing: Mutex<BTreeSet<String>>,
    resumes: Mutex<Vec<(String, Time)>>,
}

fn by() -> Attribution {
    Attribution::new(USER, None)
}

fn date(time: Time) -> DateTime<Utc> {
    DateTime::from_timestamp_millis(time).unwrap()
}

fn name(job: &str) -> JobName {
    JobName::new(job).unwrap()
}

impl Operator {
    pub fn new(cluster: Arc<Cluster>, store: Store) -> Self {
        Self { cluster, store, pausing: Mutex::default(), resumes: Mutex::default() }
    }

    pub async fn act(&self, action: &Action) {
        match action {
            Action::Trigger { job, host, day, delay, even_if_paused } => {
                let parameters = day.iter().map(|day| ("day".to_owned(), day.clone())).collect();
                let host = host.as_deref().map(|host| HostName::new(host).unwrap());
                let request = request(name(job), host, ManualDetails { rerun_of: None, parameters });
                let at = (*delay > 0).then(|| date(now() + delay));
                self.submit(RunRequest { at, even_if_paused: *even_if_paused, ..request }, false).await;
                sleep_until(now() + delay).await;
            }
            Action::RerunTimes { job, skip, count, host } => {
                self.rerun_times(job, *skip, *count, host.as_deref()).await
            }
            Action::Backfill { job, since, is_cancelled, host } => {
                self.backfill(&name(job), *since, *is_cancelled, host.as_deref()).await
            }
            Action::RerunLatest { job } => self.rerun_latest(&name(job)).await,
            Action::RerunAll {} => self.rerun_all().await,
            Action::Cancel { job } => self.cancel(&name(job)).await,
            Action::CancelAll { job } => unconstrained(self.cancel_all(&name(job))).await,
            Action::PauseAndWait { job } => self.pause_and_wait(job).await,
            Action::Pause { job, lasts, ends_by_itself } => self.pause(job, *lasts, *ends_by_itself).await,
            Action::Window { job, delay, lasts, cut_after } => {
                self.window(job.as_deref(), *delay, *lasts, *cut_after).await
            }
            Action::Drain { host, lasts, expect } => {
                self.while_drained(host, *expect, sleep_until(now() + lasts)).await
            }
            Action::Forget { host } => self.forget(host).await,
            Action::Mute { job, lasts, ends_by_itself } => self.mute(job, *lasts, *ends_by_itself).await,
            Action::Release { job } => self.release(&name(job)).await,
            Action::Clear { job } => self.clear(job).await,
            _ => {}
        }
    }

    /// Does nothing if the host is already drained.
    pub async fn while_drained(&self, host: &str, expect: Option<Time>, work: impl Future<Output = ()>) {
        if self.cluster.is_in(host, State::Drained) {
            return;
        }
        let request = DrainRequest { host: HostName::new(host).unwrap(), by: USER.to_owned(), reason: None };
        self.store.drain(&request).await.unwrap();
        if let Some(expect) = expect {
            let expect = Duration::from_millis(expect.unsigned_abs());
            self.store.expect_drain(&request.host, expect).await.unwrap();
        }
        self.cluster.begin(host, State::Drained);
        self.cluster.begin_until(host, State::DrainExpected, now() + expect.unwrap_or(3_600 * SECOND));
        work.await;
        self.cluster.end_all(host, |state| matches!(state, State::Drained | State::DrainExpected));
        self.store.undrain(&request.host, &by()).await.unwrap();
    }

    async fn forget(&self, host: &str) {
        if self.cluster.is_in(host, State::Down)
            && forget_host(&self.store, &HostName::new(host).unwrap(), &by()).await.unwrap()
        {
            self.cluster.note_forgotten(host);
        }
    }

    async fn mute(&self, job: &str, lasts: Time, ends_by_itself: bool) {
        if self.cluster.is_in(job, State::Muted) || self.store.job(&name(job)).await.unwrap().is_none() {
            return;
        }
        let until = date(now() + if ends_by_itself { lasts } else { 10 * lasts });
        mute_job(&self.store, &Mute { job: job.to_owned(), until, by: USER.to_owned(), reason: None }).await.unwrap();
        self.cluster.period(job, State::Muted, lasts).await;
        if !ends_by_itself {
            unmute_job(&self.store, &name(job), &by()).await.unwrap();
        }
    }

    async fn submit(&self, request: RunRequest, is_of_latest: bool) {
        let Some(row) = self.store.job(&request.job).await.unwrap() else { return };
        let Ok(hosts) = request.targets(&self.store, &row, None, Interface::CommandLine).await.unwrap() else { return };
        let triggers = request.submit(&self.store, &row, None).await.unwrap().unwrap_or_default();
        self.cluster.trace.lock().requests.extend(triggers.iter().zip(hosts).map(|(trigger, host)| Request {
            id: trigger.request.to_string(),
            job: request.job.to_string(),
            made: now(),
            at: trigger.at.timestamp_millis(),
            host: host.map(|host| host.to_string()),
            day: request.manual.parameters.get("day").cloned(),
            even_if_paused: request.even_if_paused,
            repeats: request.manual.rerun_of.map(|of| of.scheduled_at.timestamp_millis()),
            is_of_latest,
            is_backfill: false,
        }));
    }

    async fn rerun(&self, Repetition { job, host, manual, .. }: Repetition, is_of_latest: bool) {
        self.submit(request(job, host, manual), is_of_latest).await;
    }

    async fn rerun_times(&self, job: &str, skip: usize, count: usize, host: Option<&str>) {
        self.read_history().await;
        let mut times: Vec<_> = {
            let trace = self.cluster.trace.lock();
            let is_unsuccessful = |row: &&Row| row.finished.is_some() && row.state != "succeeded" && row.attempt == 1;
            let rows = trace.rows.values().filter(|row| row.job == job).filter(is_unsuccessful);
            let ranges = trace.ranges.iter().filter(|range| range.job == job).map(|it| (it.to, it.target.clone()));
            rows.map(|row| (row.at, row.target.clone())).chain(ranges).collect()
        };
        times.sort();
        for (time, target) in times.into_iter().rev().skip(skip).take(count).rev() {
            let host = host.filter(|_| target.is_empty()).unwrap_or(&target);
            if let Ok(rerun) = Repetition::of_time(&self.store, &name(job), date(time), Some(host)).await.unwrap() {
                self.rerun(rerun, false).await;
            }
            sleep_until(now() + 200).await;
        }
        for _ in 0..2 {
            sleep_until(now() + 3 * SECOND).await;
            self.inspect().await;
        }
    }

    async fn backfill(&self, job: &JobName, since: Time, is_cancelled: bool, host: Option<&str>) {
        for _ in 0..2 {
            unconstrained(self.queue_backfill(job, since, host)).await;
            sleep_until(now() + 3 * SECOND).await;
        }
        if is_cancelled {
            let request = Cancel { by: USER.to_owned(), reason: None };
            let open = unconstrained(history::open_runs(&self.store, Some(job))).await.unwrap();
            unconstrained(self.store.cancel_backfill(job, &[], &request)).await.unwrap();
            let mut trace = self.cluster.trace.lock();
            let is_queued = |run: &&RunRow| {
                let is_of_backfill = trace.requests.iter().any(|it| it.is_backfill && it.id == run.origin.as_str());
                let is_downstream = run.kind == TriggerKind::After
                    && trace
                        .requests
                        .iter()
                        .any(|it| it.is_backfill && it.repeats == Some(run.scheduled_at.timestamp_millis()));
                (is_of_backfill || is_downstream) && run.state == RunState::Waiting && run.attempt == 1
            };
            let cancelled = Vec::from_iter(open.iter().filter(is_queued).map(|run| run.run.to_string()));
            trace.cancelled.extend(cancelled);
        }
    }

    async fn queue_backfill(&self, job: &JobName, since: Time, host: Option<&str>) {
        let Some(row) = self.store.job(job).await.unwrap() else { return };
        let backfill = Backfill {
            interface: Interface::CommandLine,
            job: job.clone(),
            period: date(now() - since)..date(now()),
            host: host.map(|host| HostName::new(host).unwrap()),
            includes_unrecorded: false,
            includes_succeeded: false,
            even_if_paused: false,
            by: "backfill".to_owned(),
            reason: None,
        };
        let Ok(mut plan) = backfill.plan(&self.store, &row).await.unwrap() else { return };
        if backfill.queue(&self.store, &row, None, &mut plan).await.unwrap().is_err() {
            return;
        }
        for run in history::open_runs(&self.store, Some(job)).await.unwrap() {
            let started_by = self.store.started_by(&run.origin).await.unwrap().filter(|it| it.by == backfill.by);
            let requests = &mut self.cluster.trace.lock().requests;
            if let Some(of) = started_by.and_then(|it| it.manual.rerun_of)
                && !requests.iter().any(|it| it.id == run.origin.as_str())
            {
                let planned = plan.times.iter().find(|(it, _)| (it.at, &it.target) == (of.scheduled_at, &run.target));
                requests.push(Request {
                    id: run.origin.as_str().to_owned(),
                    job: run.job,
                    made: now(),
                    at: run.scheduled_at.timestamp_millis(),
                    host: planned.and_then(|(time, _)| Some(time.host.as_ref()?.to_string())),
                    day: None,
                    even_if_paused: false,
                    repeats: Some(of.scheduled_at.timestamp_millis()),
                    is_of_latest: false,
                    is_backfill: true,
                });
            }
        }
    }

    async fn rerun_latest(&self, job: &JobName) {
        let repetition = match Repetition::of_latest_trigger(&self.store, job).await.unwrap() {
            Some(repetition) => repetition,
            None => match history::newest_run(&self.store, job).await.unwrap() {
                Some(run) => Repetition::of_run(&self.store, &run).await.unwrap(),
                None => return,
            },
        };
        if let Ok(repetition) = repetition {
            self.rerun(repetition, true).await;
        }
    }

    async fn rerun_all(&self) {
        let jobs = self.store.job_names().await.unwrap();
        for _ in 0..2 {
            for trigger in unconstrained(Unrepaired::find(&self.store, &jobs, None)).await.unwrap() {
                if let Ok(repetition) = trigger.repetition(&self.store, None).await.unwrap() {
                    self.rerun(repetition, true).await;
                }
            }
        }
    }

    /// Records when the daemons forget an ephemeral host, and when it returns. `absent_hosts` checks that they may.
    pub async fn observe_ephemeral_hosts(self: Arc<Self>) {
        let mut known = BTreeSet::<String>::new();
        loop {
            let hosts = self.store.ephemeral_hosts().await.unwrap();
            let members = hosts.iter().map(|host| host.name.to_string()).collect();
            for host in known.difference(&members) {
                if !self.cluster.is_in(host, State::Forgotten) {
                    self.cluster.note_forgotten(host);
                }
            }
            members.difference(&known).for_each(|host| self.cluster.end_all(host, |state| state == State::Forgotten));
            known = members;
            sleep_until(now() + SECOND).await;
        }
    }

    async fn cancel(&self, job: &JobName) {
        let request = Cancel { by: USER.to_owned(), reason: None };
        if let Some(open) = self.store.open_starts().await.unwrap().iter().find(|open| open.job == job.as_str()) {
            if cancel::cancel_pending(&self.store, open, job, None, request).await.unwrap().is_none() {
                let run = self.store.run_of_start(job, open.at, open.request).await.unwrap();
                self.cluster.trace.lock().cancelled.extend(run.map(|run| run.to_string()));
            }
        } else if let Some(run) = history::open_runs(&self.store, Some(job)).await.unwrap().pop() {
            cancel::cancel_run(&self.store, run.run, &request).await.unwrap();
            self.cluster.trace.lock().cancelled.push(run.run.to_string());
        }
    }

    async fn cancel_all(&self, job: &JobName) {
        let request = Cancel { by: USER.to_owned(), reason: None };
        let (open, pending) =
            (history::open_runs(&self.store, Some(job)).await.unwrap(), self.store.open_starts().await.unwrap());
        let cancelled = cancel::cancel_all(&self.store, (job, None), &request).await.unwrap();
        let mut runs = Vec::from_iter(open.iter().chain(&cancelled.active).map(|run| run.run));
        for start in pending.iter().filter(|start| start.job == job.as_str()) {
            runs.extend(self.store.run_of_start(job, start.at, start.request).await.unwrap());
        }
        let mut trace = self.cluster.trace.lock();
        trace.cancelled.extend(runs.iter().map(ToString::to_string));
        trace.emptied.push((now(), job.to_string()));
    }

    async fn pause_and_wait(&self, job: &str) {
        if !self.pausing.lock().insert(job.to_owned()) {
            return;
        }
        let request = PauseRequest { by: USER.to_owned(), reason: None, until: None };
        if let Done(_) =
            pause::pause_job(&self.store, &name(job), pause::Chosen::ByName, None, &request, date(now()), "")
                .await
                .unwrap()
        {
            let (began, states) = (now(), [State::Paused, State::Closed]);
            states.into_iter().for_each(|state| _ = self.cluster.begin(job, state));
            // The operator gives up on a run whose host has gone.
            let jobs = [job];
            let waiting = tokio::time::timeout(Duration::from_secs(120), pause::until_idle(&self.store, &jobs, |_| ()));
            if waiting.await.is_ok_and(|result| result.is_ok()) {
                self.cluster.trace.lock().awaited.push((began..now(), job.to_owned()));
            }
            sleep_until(now() + SECOND).await;
            let periods = |trace: &mut Trace| {
                let own = trace.periods.iter_mut().filter(|it| it.of == job && it.from == began && it.to == NEVER);
                own.filter(|it| states.contains(&it.state)).for_each(|it| it.to = now());
            };
            periods(&mut self.cluster.trace.lock());
            self.resume(job).await;
        }
        self.pausing.lock().remove(job);
    }

    async fn pause(&self, job: &str, lasts: Time, ends_by_itself: bool) {
        if !self.pausing.lock().insert(job.to_owned()) {
            return;
        }
        let until = ends_by_itself.then(|| date(now() + lasts));
        let request = PauseRequest { by: USER.to_owned(), reason: None, until };
        if let Done(_) =
            pause::pause_job(&self.store, &name(job), pause::Chosen::ByName, None, &request, date(now()), "")
                .await
                .unwrap()
        {
            // Someone else pauses all jobs briefly, which must not shorten this pause.
            let brief = PauseRequest { until: Some(date(now() + lasts / 2)), ..request.clone() };
            let paused = name(job);
            let repeat =
                pause::pause_job(&self.store, &paused, pause::Chosen::ByPattern, None, &brief, date(now()), "");
            let (index, repeated) = tokio::join!(self.cluster.period(job, State::Paused, lasts), repeat);
            repeated.unwrap();
            match until {
                // It has ended on time, even if the hosts were suspended.
                Some(until) => self.cluster.trace.lock().periods[index].to = until.timestamp_millis(),
                None => self.resume(job).await,
            }
            let periods = &mut self.cluster.trace.lock().periods;
            periods.push(Period { state: State::Closed, ..periods[index].clone() });
        }
        self.pausing.lock().remove(job);
    }

    async fn resume(&self, job: &str) {
        pause::resume_job(&self.store, &name(job), &by()).await.unwrap();
        self.resumes.lock().push((job.to_owned(), now()));
    }

    pub async fn window(&self, job: Option<&str>, delay: Time, lasts: Time, cut_after: Option<Time>) {
        if !self.pausing.lock().insert(job.unwrap_or_default().to_owned()) {
            return;
        }
        // People plan pauses for round times, at which triggers are due.
        let from = if delay == 0 { now() } else { (now() + delay) / (10 * SECOND) * (10 * SECOND) + 10 * SECOND };
        let request = PauseRequest { by: USER.to_owned(), reason: None, until: Some(date(from + lasts)) };
        let start = (delay > 0).then(|| date(from));
        let is_stored = match job {
            Some(job) => {
                matches!(
                    pause::pause_job(&self.store, &name(job), pause::Chosen::ByName, start, &request, date(now()), "")
                        .await
                        .unwrap(),
                    Done(_)
                )
            }
            None => matches!(pause::pause_all(&self.store, start, &request).await.unwrap(), Done(_)),
        };
        // A job can have been resumed in the same millisecond, but before this window.
        let earlier_resumes = self.resumes.lock().len();
        sleep_until(from + cut_after.unwrap_or(lasts).min(lasts)).await;
        match job {
            _ if now() < from => self.store.withdraw_windows(job, &by()).await.unwrap(),
            _ if now() >= from + lasts => {}
            Some(job) => self.resume(job).await,
            None => pause::end_window(&self.store, &by()).await.unwrap(),
        }
        if is_stored && job.is_none() && from <= now() {
            let period = Period { of: String::new(), state: State::Maintenance, from, to: now().min(from + lasts) };
            self.cluster.trace.lock().periods.push(period);
        }
        let state = if job.is_some() && start.is_none() { State::Closed } else { State::Held };
        let is_paused = |name: &&String| is_stored && from <= now() && job.is_none_or(|job| job == *name);
        for job in self.cluster.scenario.files.jobs.keys().filter(is_paused) {
            let ends_window = |(name, at): &&(String, Time)| name == job && *at >= from;
            let resumed = self.resumes.lock()[earlier_resumes..].iter().find(ends_window).map(|(_, at)| *at);
            let to = resumed.unwrap_or(now()).min(from + lasts);
            let period = Period { of: job.clone(), state: State::Paused, from, to };
            let mut trace = self.cluster.trace.lock();
            trace.planned_pauses.extend(start.map(|_| period.clone()));
            trace.periods.extend([Period { state, ..period.clone() }, period]);
        }
        self.pausing.lock().remove(job.unwrap_or_default());
    }

    async fn release(&self, job: &JobName) {
        let runs = history::open_runs(&self.store, Some(job)).await.unwrap();
        let Some(run) = runs.iter().find(|run| run.state != RunState::Waiting) else { return };
        let (lock, mode) = (Resource::new(run.resource.as_str()).unwrap(), ForcedReleaseMode::AfterItsHolder);
        let release = held_locks::release_request(lock, USER.to_owned(), "a test".to_owned(), mode);
        if let crate::store::Forced::Forced(evicted) = held_locks::force_release(&self.store, &release).await.unwrap() {
            self.cluster.trace.lock().cancelled.extend(evicted.run.map(|(run, _)| run.to_string()));
        }
    }

    /// Acts on the `on_stop_failed` alerts that have arrived. If the job has lost its `on_stop`, only `locks clear` helps.
    pub async fn answer_cleanup_alerts(&self) {
        let jobs = self.cluster.trace.lock().versions.last().unwrap().1.jobs.clone();
        for (name, _) in jobs.iter().filter(|(_, job)| !job.is_enabled() || !job.has("on_stop")) {
            let is_alerted = |(_, alert): &(Time, Value)| alert["event"] == "on_stop_failed" && alert["job"] == **name;
            if self.cluster.trace.lock().alerts.iter().any(is_alerted) {
                self.clear(name).await;
            }
        }
    }

    async fn clear(&self, job: &str) {
        let store = &self.store;
        for owed in store.owed_cleanups().await.unwrap().iter().filter(|owed| owed.cleanup.job.as_str() == job) {
            store.clear_cleanup(&owed.cleanup, &by()).await.unwrap();
            self.cluster.trace.lock().clears.push((now(), owed.cleanup.run.to_string()));
        }
    }

    /// Records a forecast, and waits until its period is over.
    pub async fn forecast(&self, jobs: &JobSet, lasts: Time) {
        let (jobs, host) = (Vec::from_iter(jobs.jobs().map(AsRef::as_ref)), HostName::new("a").unwrap());
        let situation = unconstrained(read_situation(&self.store, &jobs, &host, date(now()))).await.unwrap();
        let period = Duration::from_millis(lasts.unsigned_abs());
        let question = Question { period, jobs: &[], pace: Pace::Typical, with_advice: true };
        let runs = forecast(&jobs, &situation, question).unwrap().runs;
        {
            let mut trace = self.cluster.trace.lock();
            (trace.predictions, trace.predicted) = (runs.iter().map(prediction).collect(), now()..now() + lasts);
        }
        sleep_until(now() + lasts).await;
    }

    /// Records the problems that `cronlatch status` would report.
    pub async fn inspect(&self) {
        let read = async { (ClusterStatus::read(&self.store).await, HealthInputs::read(&self.store).await) };
        let (status, inputs) = unconstrained(read).await;
        let problems = health::problems(&status.unwrap(), &inputs.unwrap(), date(now())).into_iter();
        let problems = problems.map(|it| (it.kind.as_str(), it.job.unwrap_or_default())).collect();
        self.cluster.trace.lock().inspections.push(Inspection { time: now(), problems });
    }

    /// Copies the runs and ranges to the trace.
    pub async fn read_history(&self) {
        for job in self.cluster.scenario.files.jobs.keys() {
            let all_times = DateTime::UNIX_EPOCH..date(now()) + TimeDelta::days(1);
            let attempts = unconstrained(self.store.attempts(&name(job), &all_times)).await.unwrap();
            assert!(attempts.len() < 1_000, "the query's limit hides runs of {job}");
            self.cluster.trace.lock().rows.extend(attempts.into_iter().map(row).map(|row| (row.id.clone(), row)));
        }
        let all = ActivityFilter { limit: u32::MAX, ..ActivityFilter::default() };
        let entries = unconstrained(crate::operator::activity::read(&self.store, &all)).await.unwrap();
        self.cluster.trace.lock().activity.extend(entries.into_iter().map(|entry| (entry.id.to_string(), entry)));
        for range in unconstrained(self.store.missed(&history::newest(1_000))).await.unwrap().into_iter().map(range) {
            let ranges = &mut self.cluster.trace.lock().ranges;
            if !ranges.contains(&range) {
                ranges.push(range);
            }
        }
    }
}

fn request(job: JobName, host: Option<HostName>, manual: ManualDetails) -> RunRequest {
    RunRequest { job, host, by: USER.to_owned(), reason: None, even_if_paused: false, at: None, manual }
}

fn prediction(run: &ExpectedRun) -> Prediction {
    let (hold, reason) = match run.outcome {
        Outcome::Runs { from, to, stop, .. } => (
            Some((from.timestamp_millis(), to.timestamp_millis())),
            if stop == Some(Stop::Replaced) { "replaced" } else { "" },
        ),
        Outcome::Dropped { reason, .. } => (None, reason),
    };
    Prediction {
        job: run.subject.name.clone(),
        target: run.subject.host.clone().unwrap_or_default(),
        lock: run.lock.clone(),
        at: run.scheduled_at.timestamp_millis(),
        due: run.due_at.timestamp_millis(),
        waits_until: (run.due_at + run.waited()).timestamp_millis(),
        hold,
        reason,
        holder: run.blocker.as_ref().filter(|it| !it.is_waiting).map(|it| it.subject.name.clone()),
        is_clash: run.is_clash(),
        is_open: matches!(run.cause, "running" | "waiting"),
        is_downstream: run.cause == "after",
    }
}

fn row(Attempt { row, created_at, held, .. }: Attempt) -> Row {
    let created = created_at.timestamp_millis();
    let generated = row.run.as_uuid().get_timestamp().filter(|_| held.is_some()).map(|time| {
        let (seconds, nanos) = time.to_unix();
        Duration::new(seconds, nanos).as_millis() as Time
    });
    Row {
        id: row.run.to_string(),
        job: row.job,
        at: row.scheduled_at.timestamp_millis(),
        target: row.target.as_str().to_owned(),
        origin: row.origin.as_str().to_owned(),
        attempt: row.attempt,
        kind: row.kind.as_str(),
        state: row.state.as_str(),
        reason: row.reason.unwrap_or_default(),
        host: row.host,
        lock: row.resource,
        created,
        inserted: generated.map_or(created, |time| time.min(created)),
        claimed: row.claimed_at.map(|at| at.timestamp_millis()),
        finished: row.finished_at.map(|at| at.timestamp_millis()),
        blocked_by: row.blocked_by.map(|run| run.to_string()),
        names_holder: held.is_some(),
    }
}

fn range(range: MissedRow) -> Range {
    Range {
        job: range.job,
        target: range.target.as_str().to_owned(),
        kind: range.kind.as_str(),
        reason: range.reason,
        from: range.from.timestamp_millis(),
        to: range.to.timestamp_millis(),
        count: range.count,
        recorded: range.recorded_at.timestamp_millis(),
    }
}
