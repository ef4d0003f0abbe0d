//! Reads what a forecast starts from, and gives the forecast the words and the JSON that the CLI and the web share.

mod json;
pub(crate) mod wording;

use std::collections::{BTreeSet, HashMap, HashSet};
use std::time::Duration;

use chrono::{DateTime, Utc};

use super::held_locks::HeldLock;
use super::history::open_runs;
use super::orphans::Orphans;
use crate::contention::forecast::{Durations, ForecastHost, HolderKind, OpenWork, Progress, Situation};
use crate::fleet::HostName;
use crate::job::{Job, JobName};
use crate::lock::HTTP_USER;
use crate::operator::pause::planned_for;
use crate::store::queues::Waiting;
use crate::store::waits::Scope;
use crate::store::{LockRow, OpenStart, RunRow, Store, StoreError};
use crate::trigger::{Cause, ReasonCode, RunId, RunState, Target, TriggerKind, WaitPolicy};
pub(crate) use json::to_json;

/// The number of each job's latest runs that its durations come from.
const SAMPLES: u32 = 30;

pub(crate) const DEFAULT_PERIOD: Duration = Duration::from_secs(24 * 3_600);

/// The situation of a cluster without history, in which `host` stands in for all hosts.
pub(crate) fn empty_situation(host: &HostName, now: DateTime<Utc>) -> Situation {
    Situation { now, hosts: vec![ForecastHost { name: host.clone(), labels: None }], ..Situation::default() }
}

/// Reads the situation of the enabled `jobs`. If no daemon is live, `host` stands in for all hosts. Cancel safe.
pub(crate) async fn read_situation(
    store: &Store,
    jobs: &[&Job],
    host: &HostName,
    now: DateTime<Utc>,
) -> Result<Situation, StoreError> {
    let mut situation = empty_situation(host, now);
    let (daemons, drains) = (store.hosts().await?, store.drains().await?);
    if !daemons.is_empty() {
        let mut live = daemons;
        live.retain(|host| !host.is_lock_service() && drains.iter().all(|drain| drain.host != host.name));
        live.sort_by(|a, b| a.name.cmp(&b.name));
        live.dedup_by(|a, b| a.name == b.name);
        situation.hosts = live.into_iter().map(|it| ForecastHost { name: it.name, labels: Some(it.labels) }).collect();
    }
    situation.pauses = store.paused_jobs().await?.into_iter().map(|pause| (pause.job, pause.until)).collect();
    let windows = store.pause_windows().await?;
    for job in jobs.iter().map(|job| job.name.as_str()) {
        let periods = planned_for(&windows, job).map(|it| it.from..it.until.unwrap_or(DateTime::<Utc>::MAX_UTC));
        situation.planned_pauses.insert(job.to_owned(), periods.collect());
    }
    let paused = Vec::from_iter(situation.pauses.keys().map(String::as_str));
    for (job, pauses) in store.pauses_since(&paused, now).await? {
        let holding = pauses.iter().filter_map(|pause| Some(pause.holds_from?..pause.period().end));
        situation.planned_pauses.entry(job).or_default().extend(holding);
    }
    read_history(store, jobs, &mut situation).await?;
    let has_pauses = !windows.is_empty() || !situation.pauses.is_empty();
    let overrides = if has_pauses { store.pause_overrides().await? } else { HashSet::new() };
    situation.open = open_work(store, jobs, &situation.hosts, &overrides, now).await?;
    let is_paused = |it: &OpenStart| {
        situation.pauses.get(&it.job).is_some_and(|end| end.is_none_or(|end| end > it.at))
            || planned_for(&windows, &it.job).any(|pause| pause.contains(it.at))
    };
    let requests = store.open_starts().await?.into_iter().filter_map(|start| {
        let ignores_pauses = overrides.contains(&start.request.to_string());
        (ignores_pauses || !is_paused(&start)).then(|| requested(start, ignores_pauses))
    });
    let requests = Vec::from_iter(requests);
    situation.open.extend(requests);
    Ok(situation)
}

/// Uses each job's latest successes or, if it has none, its latest failures, or else its cancelled runs.
async fn read_history(store: &Store, jobs: &[&Job], situation: &mut Situation) -> Result<(), StoreError> {
    let joined: HashSet<&str> =
        jobs.iter().filter(|job| job.after.len() > 1).flat_map(|job| &job.after).map(JobName::as_str).collect();
    for state in [RunState::Succeeded, RunState::Failed, RunState::Cancelled] {
        let names = jobs.iter().map(|job| &job.name).filter(|name| !situation.durations.contains_key(name.as_str()));
        let mut samples: HashMap<String, Vec<Duration>> = HashMap::new();
        for run in store.latest_holds(&Vec::from_iter(names), state, SAMPLES).await? {
            if state == RunState::Succeeded && joined.contains(run.job.as_str()) {
                situation.successes.push((run.job.clone(), host_of(&run.target), run.scheduled_at));
            }
            samples.entry(run.job).or_default().push(run.held);
        }
        situation.durations.extend(samples.into_iter().filter_map(|(job, held)| Some((job, Durations::of(held)?))));
    }
    Ok(())
}

fn host_of(target: &Target) -> Option<String> {
    Some(target.as_str().to_owned()).filter(|host| !host.is_empty())
}

fn requested(OpenStart { job, host, at, manual, .. }: OpenStart, ignores_pauses: bool) -> OpenWork {
    let scheduled_at = manual.rerun_of.map_or(at, |of| of.scheduled_at);
    let progress = Progress::Requested { at, cause: Cause::of_request(&manual) };
    OpenWork {
        name: job,
        host: host.map(|host| host.to_string()),
        scheduled_at,
        progress,
        kind: TriggerKind::Manual,
        ignores_pauses,
    }
}

/// Returns the holders of locks, and then the waiting runs, except those that require a host outside `hosts`.
async fn open_work(
    store: &Store,
    jobs: &[&Job],
    hosts: &[ForecastHost],
    overrides: &HashSet<String>,
    now: DateTime<Utc>,
) -> Result<Vec<OpenWork>, StoreError> {
    let runs = open_runs(store, None).await?;
    let locks = HeldLock::read(store, store.locks().await?.into_iter().filter(LockRow::is_live).collect()).await?;
    let orphans = Orphans::read(store, &Vec::from_iter(&runs)).await?;
    let since = locks.iter().map(|lock| lock.row.holder.acquired_at).fold(now, Ord::min);
    let exclusive = store.shared_uses(since, false).await?;
    let exclusive: HashSet<i64> = exclusive.into_iter().filter_map(|it| it.token).collect();
    let repeated = store.repeated_times(&Vec::from_iter(&runs)).await?;
    let policies: HashMap<_, _> = jobs.iter().map(|job| (job.name.as_str(), WaitPolicy::of(job))).collect();
    let is_backlog = |run: &RunRow| {
        let is_late = run.kind == TriggerKind::CatchUp || run.reason_code() == Some(ReasonCode::CatchUp);
        repeated.contains_key(run.origin.as_str())
            || is_late && policies.get(run.job.as_str()).is_some_and(|policy| policy.wait(Cause::CatchUp).is_owed)
    };
    let of_run = |run: &RunRow, progress| OpenWork {
        name: run.job.clone(),
        host: host_of(&run.target),
        scheduled_at: repeated.get(run.origin.as_str()).copied().unwrap_or(run.scheduled_at),
        progress,
        kind: run.kind,
        ignores_pauses: run.kind == TriggerKind::Retry || overrides.contains(run.origin.as_str()),
    };

    let by_id: HashMap<RunId, &RunRow> = runs.iter().map(|run| (run.run, run)).collect();
    let holders = locks.iter().map(|lock| {
        let held = &lock.row.holder;
        let holding = |since, holder| Progress::Holding {
            lock: held.resource.to_string(),
            since,
            expires_at: held.expires_at,
            is_exclusive: exclusive.contains(&held.token.get()),
            holder,
        };
        let run = held.run.and_then(|run| by_id.get(&run));
        if let Some(run) = run.filter(|run| !orphans.includes(run)) {
            // The lock can be claimed shortly before the run is due.
            let since = run.started_at.filter(|_| run.kind != TriggerKind::Retry).unwrap_or(held.acquired_at);
            return of_run(run, holding(since, HolderKind::Run { is_backlog: is_backlog(run) }));
        }
        let (name, host) = match (run, &lock.holding) {
            // Like a command, it starts no downstream job, and is only known to keep the lock until that expires.
            (Some(run), _) => (format!("a run of {} whose daemon is dead", run.job), None),
            (_, Some(command)) if command.user != HTTP_USER => {
                (format!("a command of {}", command.user), Some(command.host.to_string()))
            }
            (_, Some(_)) => ("an HTTP client".to_owned(), None),
            (_, None) => (held.owner.describe().into_owned(), None),
        };
        OpenWork {
            name,
            host,
            scheduled_at: held.acquired_at,
            progress: holding(held.acquired_at, HolderKind::Command),
            kind: TriggerKind::Manual,
            ignores_pauses: false,
        }
    });

    let places = store.waiters().await?.into_iter().filter_map(|waiter| match waiter.who {
        Waiting::Run { run, .. } => Some((run, waiter.since)),
        Waiting::Command(_) => None,
    });
    let places: HashMap<_, _> = places.collect();
    let mut waiting: Vec<_> = runs.iter().filter(|run| run.state == RunState::Waiting).collect();
    waiting.sort_by_key(|run| (places.get(&run.run).copied().unwrap_or(now), run.scheduled_at));
    let names = Vec::from_iter(BTreeSet::from_iter(waiting.iter().map(|run| run.job.as_str())));
    let facts = store.wait_facts(Scope::Jobs(&names)).await?;
    let owed: HashSet<RunId> = facts.iter().filter(|run| run.is_owed).map(|run| run.run).collect();
    let stranded =
        facts.iter().filter(|run| run.required_host.is_some() && !hosts.iter().any(|it| run.is_for(&it.name)));
    let stranded: HashSet<RunId> = stranded.map(|run| run.run).collect();
    waiting.retain(|run| !stranded.contains(&run.run));
    let waiting = waiting.into_iter().map(|run| {
        let (from, until) = (run.not_before.unwrap_or(now), run.wait_until.unwrap_or(now));
        let is_owed = owed.contains(&run.run) || run.attempt > 1;
        let since = places.get(&run.run).copied().unwrap_or(from.max(now));
        of_run(run, Progress::Waiting { since, from, until, is_owed, is_backlog: is_backlog(run) })
    });
    Ok(holders.chain(waiting).collect())
}

#[cfg(test)]
mod tests;
