//! Backfills: reruns the scheduled times of a job within a period that have no success.
//!
//! [`survey()`] finds the times and their standing, and [`Backfill::plan`] selects among them. The store checks each one
//! again when it queues them, so a plan may be stale.

mod survey;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use chrono::{DateTime, TimeDelta, Utc};
use serde::Serialize;
use utoipa::ToSchema;
use uuid::Uuid;

use self::survey::{BATCH, is_pruned_record};
pub(crate) use self::survey::{DueTime, Standing, survey};
use super::history::chain::{Graph, Outcome, Records};
use super::manual_run::{LocalJob, RunRequest};
use super::refusal::Interface;
use super::same_host::upstream_hosts;
use super::why::rerun_with;
use super::{Refusal, timestamp};
use crate::clock::counted;
use crate::fleet::HostName;
use crate::job::JobName;
use crate::store::{BackfillRun, Cancel, JobRow, Store, StoreError};
use crate::trigger::{ManualDetails, RerunOf};

/// The most runs that one backfill queues.
pub(crate) const MAX_RUNS: usize = 1_000;

/// An operator's request to make up for a period.
#[derive(Clone, Debug)]
pub(crate) struct Backfill {
    pub job: JobName,
    /// The part that is still in the future is ignored.
    pub period: Range<DateTime<Utc>>,
    /// The host for all runs. Of a job that runs on every host, only its times are selected.
    pub host: Option<HostName>,
    pub includes_unrecorded: bool,
    pub includes_succeeded: bool,
    pub even_if_paused: bool,
    pub interface: Interface,
    pub by: String,
    pub reason: Option<String>,
}

/// The scheduled times of a period, oldest first, each with whether the backfill runs it.
#[derive(Clone, Debug)]
pub(crate) struct Plan {
    pub times: Vec<(DueTime, bool)>,
    /// Sentences about the times that are left out, and the downstream jobs that will not start.
    pub warnings: Vec<String>,
}

/// One scheduled time of a backfill.
#[derive(Serialize, ToSchema)]
pub(crate) struct BackfillTime {
    scheduled_at: String,
    /// Null unless the job runs on every host.
    host: Option<String>,
    /// The state before this backfill: that of a run, `paused`, `open`, `blocked`, `undecided`, `unrecorded` or `unknown`.
    state: &'static str,
    /// The ID of the run that has this state, if there is one.
    run: Option<String>,
    /// Whether this backfill has queued the time or, in a dry run, would queue it.
    queued: bool,
}

impl Plan {
    pub(crate) fn selected(&self) -> impl Iterator<Item = &DueTime> {
        self.times.iter().filter(|(_, is_selected)| *is_selected).map(|(time, _)| time)
    }

    pub(crate) fn json(&self) -> Vec<BackfillTime> {
        let object = |(time, queued): &(DueTime, bool)| BackfillTime {
            scheduled_at: timestamp::json(time.at),
            host: Some(time.target.as_str().to_owned()).filter(|host| !host.is_empty()),
            state: time.standing.as_str(),
            run: time.run.map(|run| run.to_string()),
            queued: *queued,
        };
        self.times.iter().map(object).collect()
    }
}

impl Backfill {
    /// Selects the times to run, and changes nothing. `row` is the job's row in the database. Cancel safe.
    pub(crate) async fn plan(&self, store: &Store, row: &JobRow) -> Result<Result<Plan, Refusal>, StoreError> {
        let (job, period) = (&self.job, self.period.start..self.period.end.min(row.now));
        if period.is_empty() {
            let end = if period.end == row.now { "now" } else { "its end" };
            let start = timestamp::display(period.start);
            return Ok(Err(Refusal::invalid(format!("the period must start before {end}, but starts at {start}"))));
        }
        let graph = Graph::read(store).await?;
        let found = survey(store, &graph, job, &period).await?;
        let mut times = match found.and_then(|times| self.select(times)) {
            Ok(times) => times,
            Err(refusal) => return Ok(Err(refusal)),
        };
        let selected = Vec::from_iter(times.iter().filter(|(_, is_selected)| *is_selected).map(|(time, _)| time.at));
        let upstream = upstream_hosts(store, job, &selected).await?;
        for (time, _) in times.iter_mut().filter(|(time, _)| time.host.is_none()) {
            time.host = self.host.as_ref().or(upstream.get(&time.at)).cloned();
        }
        let mut plan = Plan { warnings: self.left_out(&graph, &times), times };
        plan.warnings.extend(self.unstarted_downstream(store, &graph, &plan).await?);
        Ok(Ok(plan))
    }

    fn select(&self, mut times: Vec<DueTime>) -> Result<Vec<(DueTime, bool)>, Refusal> {
        let job = &self.job;
        if let Some(host) = self.host.as_ref().filter(|_| !times.is_empty()) {
            times.retain(|time| time.host.as_ref().is_none_or(|own| own == host));
            if times.is_empty() {
                return Err(Refusal::invalid(format!("job {job} has no scheduled times of its own on host {host}")));
            }
        }
        let times: Vec<_> = times.into_iter().map(|time| (time.clone(), self.includes(time.standing))).collect();
        let selected: Vec<_> = times.iter().filter(|(_, is_selected)| *is_selected).collect();
        let Some((excess, _)) = selected.get(MAX_RUNS) else { return Ok(times) };
        Err(Refusal::invalid(format!(
            "job {job} would run {} times, and a backfill is limited to {MAX_RUNS}; begin with the period until {}",
            selected.len(),
            timestamp::argument(excess.at - TimeDelta::seconds(1))
        )))
    }

    fn includes(&self, standing: Standing) -> bool {
        match standing {
            Standing::Unsuccessful(_) => true,
            Standing::Succeeded => self.includes_succeeded,
            Standing::Unrecorded => self.includes_unrecorded,
            Standing::Unknown => self.includes_succeeded && self.includes_unrecorded,
            Standing::Open | Standing::Blocked | Standing::Undecided => false,
        }
    }

    /// Returns a sentence for each reason why times are not selected.
    fn left_out(&self, graph: &Graph, times: &[(DueTime, bool)]) -> Vec<String> {
        let mut counts: BTreeMap<Standing, usize> = BTreeMap::new();
        times
            .iter()
            .filter(|(_, is_selected)| !is_selected)
            .for_each(|(time, _)| *counts.entry(time.standing).or_default() += 1);
        let upstream = Vec::from_iter(graph.ancestors([self.job.as_str()])).join(", ");
        let blocked = format!("blocked by an upstream job ({upstream}). Rerun that job for the period instead");
        let succeeded = self.interface.option("include_succeeded");
        let unrecorded = self.interface.option("include_unrecorded");
        let sentence = |(standing, count)| {
            let why: &str = match standing {
                Standing::Succeeded => &format!("already succeeded. To repeat such times, use {succeeded}"),
                Standing::Open => "already queued or running",
                Standing::Blocked => &blocked,
                Standing::Undecided => "no daemon has decided yet whether to catch up. Try again later",
                Standing::Unrecorded => &format!(
                    "no record, because the job did not exist or had another schedule. To run such times, use {unrecorded}"
                ),
                Standing::Unknown => &format!(
                    "the history is pruned or lost, so a success may be missing from it. To run such times, use both \
                     {succeeded} and {unrecorded}"
                ),
                Standing::Unsuccessful(_) => return None,
            };
            Some(format!("Leaving out {}: {why}.", counted(count, "time")))
        };
        counts.into_iter().filter_map(sentence).collect()
    }

    /// Returns a sentence for each downstream job that the backfill will not start for some times: those that it runs,
    /// and those for which only the downstream job lacks a success. Cancel safe.
    async fn unstarted_downstream(&self, store: &Store, graph: &Graph, plan: &Plan) -> Result<Vec<String>, StoreError> {
        let relevant =
            plan.times.iter().filter(|(time, is_selected)| *is_selected || time.standing == Standing::Succeeded);
        let (relevant, mut records, mut warnings) = (Vec::from_iter(relevant), Records::default(), Vec::new());
        for job in graph.descendants([self.job.as_str()]) {
            let (mut times, mut options) = (Vec::new(), BTreeSet::new());
            for batch in relevant.chunks(BATCH) {
                let triggers = BTreeSet::from_iter(batch.iter().map(|(time, _)| (job, time.at)));
                records.load_runs(store, &Vec::from_iter(triggers)).await?;
                for (time, is_selected) in batch {
                    match records.outcome(job, time.at, time.target.as_str()) {
                        Outcome::Ended(run) if !is_pruned_record(run) => {}
                        Outcome::Succeeded(_) if *is_selected => options.extend([" --include-succeeded"]),
                        Outcome::Ended(_) | Outcome::Absent if *is_selected && graph.is_pruned(job, time.at) => {
                            options.extend([" --include-succeeded", " --include-unrecorded"]);
                        }
                        _ => continue,
                    }
                    times.push(time.at);
                }
            }
            if let (Some(first), Some(last)) = (times.first(), times.last()) {
                warnings.push(format!(
                    "Downstream job {job} will not be started for {}, because it has a run already or its history is \
                     pruned. To run it afterwards, use `{}`.",
                    counted(times.len(), "time"),
                    rerun_with(job, &(period_options(*first, *last) + &String::from_iter(options)))
                ));
            }
        }
        Ok(warnings)
    }

    /// Adds a warning for each reason why [`Self::queue`] would refuse selected times. Cancel safe.
    pub(crate) async fn preview(
        &self,
        store: &Store,
        row: &JobRow,
        local: Option<LocalJob<'_>>,
        plan: &mut Plan,
    ) -> Result<(), StoreError> {
        let refusals = self.refusals(store, row, local, plan).await?;
        let warnings = refusals.values().map(|refusal| format!("Times would be refused: {}", refusal.text));
        plan.warnings.extend(BTreeSet::from_iter(warnings));
        Ok(())
    }

    /// Returns, by target and host, why the selected times cannot run. Cancel safe.
    async fn refusals(
        &self,
        store: &Store,
        row: &JobRow,
        local: Option<LocalJob<'_>>,
        plan: &Plan,
    ) -> Result<BTreeMap<Placement, Refusal>, StoreError> {
        let mut refusals = BTreeMap::new();
        for placement in BTreeSet::from_iter(plan.selected().map(placement)) {
            let refusal = self.check(store, row, local, &placement).await?.err();
            refusals.extend(refusal.map(|refusal| (placement, refusal)));
        }
        Ok(refusals)
    }

    /// Queues the selected times, and deselects those that it could not queue. Fails if none of them can run. Safe to
    /// repeat after an error.
    pub(crate) async fn queue(
        &self,
        store: &Store,
        row: &JobRow,
        local: Option<LocalJob<'_>>,
        plan: &mut Plan,
    ) -> Result<Result<(), Refusal>, StoreError> {
        let refusals = self.refusals(store, row, local, plan).await?;
        if plan.selected().all(|time| refusals.contains_key(&placement(time))) {
            return Ok(refusals.into_values().next().map_or(Ok(()), Err));
        }
        plan.warnings.extend(refusals.values().map(|refusal| format!("Leaving out one host: {}", refusal.text)));

        let rerun = |time: &DueTime| {
            let of = time.run.map_or(RerunOf::without_run(time.at), |run| RerunOf { run, scheduled_at: time.at });
            BackfillRun { of, target: time.target.clone(), host: time.host.clone() }
        };
        let reruns = Vec::from_iter(plan.selected().filter(|time| !refusals.contains_key(&placement(time))).map(rerun));
        let request = self.request(row, None).record(Uuid::nil(), None);
        let queued = store.queue_backfill(&request, &reruns, self.includes_succeeded).await?;
        for (time, is_selected) in plan.times.iter_mut().filter(|(_, is_selected)| *is_selected) {
            *is_selected = queued.iter().any(|(at, host)| *at == time.at && *host == time.host);
            if !*is_selected && !refusals.contains_key(&placement(time)) {
                // Another command was faster.
                time.standing = Standing::Open;
            }
        }
        Ok(Ok(()))
    }

    fn request(&self, row: &JobRow, host: Option<HostName>) -> RunRequest {
        RunRequest {
            job: self.job.clone(),
            host,
            by: self.by.clone(),
            reason: self.reason.clone(),
            even_if_paused: self.even_if_paused,
            at: None,
            manual: ManualDetails { rerun_of: Some(RerunOf::without_run(row.now)), ..ManualDetails::default() },
        }
    }

    /// Applies the checks of a single rerun to one target and host. Cancel safe.
    async fn check(
        &self,
        store: &Store,
        row: &JobRow,
        local: Option<LocalJob<'_>>,
        (target, host): &Placement,
    ) -> Result<Result<(), Refusal>, StoreError> {
        let runs_on_every_host = row.hosts.iter().any(|host| host.own_triggers);
        Ok(self.request(row, host.clone()).targets(store, row, local, self.interface).await?.and_then(|_| {
            match runs_on_every_host == target.is_empty() {
                true => Err(Refusal::invalid(format!(
                    "cannot backfill times from before `run_on` of job {} changed; rerun each with `--scheduled-at`",
                    self.job
                ))),
                false => Ok(()),
            }
        }))
    }
}

/// The target of a run, and the only host that may take it.
type Placement = (String, Option<HostName>);

fn placement(time: &DueTime) -> Placement {
    (time.target.as_str().to_owned(), time.host.clone())
}

/// Cancels what has not started of a job's backfills, downstream runs included. Returns the number of runs.
pub(crate) async fn cancel(store: &Store, job: &JobName, cancel: &Cancel) -> Result<usize, StoreError> {
    let graph = Graph::read(store).await?;
    let downstream = Vec::from_iter(graph.descendants([job.as_str()]));
    store.cancel_backfill(job, &downstream, cancel).await
}

/// Returns the options of `rerun` that select the times from `first` to `last`.
pub(crate) fn period_options(first: DateTime<Utc>, last: DateTime<Utc>) -> String {
    format!("--since {} --until {}", timestamp::argument(first), timestamp::argument(last))
}

/// Returns the job's scheduled time on a day. A trigger at the start of the day is chosen even if there are others,
/// because a date has always meant that time. Cancel safe.
pub(crate) async fn only_time_of_day(
    store: &Store,
    job: &JobName,
    day: &Range<DateTime<Utc>>,
) -> Result<Result<DateTime<Utc>, Refusal>, StoreError> {
    let found = match survey(store, &Graph::read(store).await?, job, day).await? {
        Ok(found) => found,
        Err(refusal) => return Ok(Err(refusal)),
    };
    // After a change of the schedule, the recorded time counts, not the one of the current schedule.
    let has_record = |time: &&DueTime| !matches!(time.standing, Standing::Unrecorded | Standing::Unknown);
    let mut times = BTreeSet::from_iter(found.iter().filter(has_record).map(|time| time.at));
    if times.is_empty() {
        times.extend(found.iter().map(|time| time.at));
    }
    let start = timestamp::display(day.start);
    Ok(match (times.first(), times.last()) {
        (Some(first), Some(last)) if first == last || *first == day.start => Ok(*first),
        (Some(first), Some(last)) => Err(Refusal::invalid(format!(
            "job {job} has {} scheduled times on that day, from {} to {}; give one of them, or make up for the whole day \
             with `--since DAY --until DAY`",
            times.len(),
            timestamp::display(*first),
            timestamp::display(*last)
        ))),
        _ => Err(Refusal::invalid(format!("job {job} has no scheduled time on the day that starts at {start}"))),
    })
}
