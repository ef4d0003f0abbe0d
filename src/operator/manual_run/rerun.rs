//! Works out what a manual rerun repeats, and which downstream jobs it will not start.

use std::collections::BTreeSet;

use chrono::{DateTime, TimeDelta, Utc};

use crate::fleet::HostName;
use crate::job::JobName;
use crate::operator::backfill::{Standing, period_options, survey};
use crate::operator::cancel::runs_on_every_host;
use crate::operator::history::chain::{Graph, Outcome, Records};
use crate::operator::history::latest::{Latest, read_latest_for};
use crate::operator::history::line::Line;
use crate::operator::same_host::upstream_hosts;
use crate::operator::why::{blocked_finding, rerun_command, rerun_with};
use crate::operator::{Refusal, timestamp};
use crate::store::{RunRow, Store, StoreError};
use crate::trigger::{ManualDetails, RerunOf, Target};

/// The inputs of a manual trigger that repeats an earlier one.
#[derive(Clone, Debug)]
pub(crate) struct Repetition {
    pub job: JobName,
    /// The only host that may take it: that of a per-host trigger, the one that was chosen, or with `same_host` that of the
    /// upstream run.
    pub host: Option<HostName>,
    pub manual: ManualDetails,
    target: Target,
    scheduled_at: DateTime<Utc>,
}

type Planned = Result<Result<Repetition, Refusal>, StoreError>;

impl Repetition {
    /// Repeats a finished run with the same target, scheduled time and parameters. Cancel safe.
    pub(crate) async fn of_run(store: &Store, row: &RunRow) -> Planned {
        let job = match JobName::new(row.job.as_str()) {
            Ok(job) => job,
            Err(error) => return Ok(Err(Refusal::invalid(error.to_string()))),
        };
        let attempts = store.attempts(&job, &(row.scheduled_at..row.scheduled_at + TimeDelta::milliseconds(1))).await?;
        let is_unfinished =
            |other: &&RunRow| other.target == row.target && other.origin == row.origin && !other.state.is_final();
        if let Some(unfinished) = attempts.iter().map(|attempt| &attempt.row).find(is_unfinished) {
            return Ok(Err(Refusal::invalid(unfinished_message(row, unfinished))));
        }
        let original = store.started_by(&row.origin).await?.map_or_default(|by| by.manual);
        let scheduled_at = original.rerun_of.map_or(row.scheduled_at, |of| of.scheduled_at);
        Self::new(store, job, row.target.as_str(), RerunOf { run: row.run, scheduled_at }, original).await
    }

    /// Repeats the job's latest trigger, even if it was missed or blocked. Returns `None` if it has none. Cancel safe.
    pub(crate) async fn of_latest_trigger(
        store: &Store,
        job: &JobName,
    ) -> Result<Option<Result<Self, Refusal>>, StoreError> {
        let Some(line) = latest_line(store, job, None).await? else { return Ok(None) };
        match line.run() {
            Some(run) => Self::of_run(store, run).await.map(Some),
            None => Self::of_time(store, job, line.counts_for(), Some(line.target().as_str())).await.map(Some),
        }
    }

    /// Repeats the job's trigger for a scheduled time, even if it was missed, paused or pruned and has no run. `host`
    /// selects the trigger if the job had one on each host, and otherwise where it runs. Cancel safe.
    pub(crate) async fn of_time(store: &Store, job: &JobName, at: DateTime<Utc>, host: Option<&str>) -> Planned {
        let Some(chosen) = host.and_then(|host| HostName::new(host).ok()) else {
            return Self::of_target(store, job, at, host).await;
        };
        let records = Records::read_at(store, &[job.as_str()], at).await?;
        let is_for_fleet = match records.targets(job.as_str(), at) {
            targets if targets.is_empty() => !runs_on_every_host(store, job).await?,
            targets => targets.contains("") && !targets.contains(chosen.as_str()),
        };
        let repetition = Self::of_target(store, job, at, if is_for_fleet { Some("") } else { host }).await?;
        Ok(repetition.and_then(|repetition| repetition.on_host(chosen)))
    }

    /// Makes the rerun take place on this host. A per-host trigger can only be repeated on its own.
    pub(crate) fn on_host(self, host: HostName) -> Result<Self, Refusal> {
        if !self.is_for(&host) {
            let (job, command) = (&self.job, rerun_command(self.job.as_str(), self.scheduled_at, host.as_str()));
            return Err(Refusal::invalid(format!(
                "cannot rerun this run on {host}: job {job} runs on every host, and the run belongs to {}; to repeat \
                 the run of {host}, use `{command}`",
                self.target.as_str()
            )));
        }
        Ok(Self { host: Some(host), ..self })
    }

    /// Repeats the job's latest trigger on this host or, if each host has its own, the latest of this host. Returns `None`
    /// if the job has none. Cancel safe.
    pub(crate) async fn of_latest_on(
        store: &Store,
        job: &JobName,
        host: &HostName,
    ) -> Result<Option<Result<Self, Refusal>>, StoreError> {
        let Some(line) = latest_line(store, job, Some(host)).await? else {
            // If only other hosts have triggers, the refusal says so.
            let Some(other) = latest_line(store, job, None).await? else { return Ok(None) };
            return Self::of_time(store, job, other.counts_for(), Some(host.as_str())).await.map(Some);
        };
        Ok(Some(match line.run() {
            Some(run) => Self::of_run(store, run).await?.and_then(|repetition| repetition.on_host(host.clone())),
            None => Self::of_time(store, job, line.counts_for(), Some(host.as_str())).await?,
        }))
    }

    fn is_for(&self, host: &HostName) -> bool {
        ["", host.as_str()].contains(&self.target.as_str())
    }

    async fn of_target(store: &Store, job: &JobName, at: DateTime<Utc>, target: Option<&str>) -> Planned {
        let (name, graph) = (job.as_str(), Graph::read(store).await?);
        let jobs = Vec::from_iter(&graph.ancestors([name]) | &BTreeSet::from([name]));
        let records = Records::read_at(store, &jobs, at).await?;
        let refuse = |cause: &str| {
            Ok(Err(Refusal::invalid(format!("cannot rerun {job} for {}: {cause}", timestamp::display(at)))))
        };
        let targets = Vec::from_iter(records.targets(name, at));
        let chosen = match (target, targets.as_slice()) {
            (Some(target), _) | (None, &[target]) => target,
            // After a change of `run_on`, a time can have the shared trigger, which sorts first, beside the hosts' own.
            (None, [] | ["", ..]) => "",
            (None, hosts) => return refuse(&format!("it was due on {}; choose one with `--host`", hosts.join(", "))),
        };
        let without_run = || Self::new(store, job.clone(), chosen, RerunOf::without_run(at), ManualDetails::default());
        match records.outcome(name, at, chosen) {
            Outcome::Succeeded(run) | Outcome::Active(run) | Outcome::Ended(run) => Self::of_run(store, run).await,
            Outcome::Requested => refuse("a rerun has already been requested; wait for it to finish"),
            Outcome::Unrun(_) => without_run().await,
            Outcome::Absent => {
                let mut blocked = graph.causes(&records, name, at);
                blocked.retain(|causes| causes.iter().all(|cause| target.is_none_or(|it| it == cause.target)));
                if let Some(finding) = blocked.first().map(|causes| blocked_finding(causes, at)) {
                    let lines: String = finding.lines().iter().map(|line| format!("\n  {line}")).collect();
                    return refuse(&format!("it starts by itself once its upstream jobs have succeeded{lines}"));
                }
                let pruned_through = store.job_standing(job).await?.and_then(|state| state.pruned_through);
                if pruned_through.is_some_and(|through| through >= at) {
                    return without_run().await;
                }
                let due = survey(store, &graph, job, &(at..at + TimeDelta::milliseconds(1))).await?.unwrap_or_default();
                match due.iter().find(|time| time.target.as_str() == chosen).map(|time| time.standing) {
                    // The trigger fell in a pause that has no record yet.
                    Some(Standing::Unsuccessful(_)) => return without_run().await,
                    Some(Standing::Unrecorded) => {
                        let command = rerun_with(name, &format!("{} --include-unrecorded", period_options(at, at)));
                        return refuse(&format!(
                            "no trigger is recorded for this time; to run it anyway, use `{command}`"
                        ));
                    }
                    _ => {}
                }
                let host = target.filter(|it| !it.is_empty()).map_or_default(|host| format!(" on host {host}"));
                refuse(&format!(
                    "no trigger is recorded for this time{host}; `cronlatch runs` lists the scheduled times"
                ))
            }
        }
    }

    async fn new(store: &Store, job: JobName, target: &str, of: RerunOf, original: ManualDetails) -> Planned {
        let host = match (!target.is_empty()).then(|| HostName::new(target)) {
            Some(Ok(host)) => Some(host),
            Some(Err(error)) => return Ok(Err(Refusal::invalid(error.to_string()))),
            None => upstream_hosts(store, &job, &[of.scheduled_at]).await?.remove(&of.scheduled_at),
        };
        let (manual, target) = (ManualDetails { rerun_of: Some(of), ..original }, Target::from_column(target));
        Ok(Ok(Self { job, host, manual, target, scheduled_at: of.scheduled_at }))
    }

    /// Returns a sentence for each downstream job that a success of the rerun will not start. Cancel safe.
    pub(crate) async fn warnings(&self, store: &Store) -> Result<Vec<String>, StoreError> {
        let graph = Graph::read(store).await?;
        let downstream = Vec::from_iter(graph.descendants([self.job.as_str()]));
        if downstream.is_empty() {
            return Ok(Vec::new());
        }
        let (at, target) = (self.scheduled_at, self.target.as_str());
        let (records, time) = (Records::read_at(store, &downstream, at).await?, timestamp::display(at));
        let warning = |job: &&str| match records.outcome(job, at, target).run() {
            Some(RunRow { run, state, .. }) => Some(format!(
                "Downstream job {job} already has a run for {time} ({state}) and will not be started again. To repeat \
                 it, run `cronlatch rerun {run}`."
            )),
            None => graph.is_pruned(job, at).then(|| {
                format!(
                    "Downstream job {job} will not be started, because its history for {time} has been pruned. If it \
                     has not run for that time, run `{}`.",
                    rerun_command(job, at, target)
                )
            }),
        };
        Ok(downstream.iter().filter_map(warning).collect())
    }
}

/// Returns the job's latest trigger. An open run is chosen, and later refused, unless a later trigger has ended.
async fn latest_line(store: &Store, job: &JobName, host: Option<&HostName>) -> Result<Option<Line>, StoreError> {
    let Some(state) = store.job_standing(job).await? else { return Ok(None) };
    let latest = read_latest_for(store, std::slice::from_ref(job), host, state.now).await?.remove(job.as_str());
    let Latest { run, trigger } = latest.unwrap_or_default();
    let is_open = |line: &Line| line.run().is_some_and(|run| !run.state.is_final());
    Ok(trigger.into_iter().chain(run.filter(is_open)).max_by_key(Line::counts_for))
}

fn unfinished_message(row: &RunRow, unfinished: &RunRow) -> String {
    let run = format!("{} ({} at {})", row.run, row.job, timestamp::display(row.scheduled_at));
    let RunRow { run: id, attempt, state, .. } = unfinished;
    let reason = if *id == row.run {
        format!("it has not finished ({state})")
    } else {
        format!("it is being retried (attempt {attempt}, run {id}, is {state})")
    };
    format!("cannot rerun {run}: {reason}; wait for it to finish, or stop it with `cronlatch cancel {id}`")
}
