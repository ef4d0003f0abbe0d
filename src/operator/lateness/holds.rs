//! Finds the runs that are hung, and the time in which runs that were not hung held a lock.

use std::collections::{BTreeSet, HashMap};
use std::hash::Hash;
use std::time::Duration;

use chrono::{DateTime, Utc};

use crate::clock::{Period, Periods, human};
use crate::job::JobName;
use crate::job::lateness::HangLimit;
use crate::operator::history::open_runs;
use crate::store::watches::{Definition, Subject, Watch, lock_key};
use crate::store::{Extensions, RunRow, SharedStore, StoreError};
use crate::trigger::RunState;

/// This many successes show how long a job usually takes. They cover a daily job's long run at the end of a month.
const RECENT_SUCCESSES: u32 = 50;

/// Of each job that shares a lock, this many runs can excuse another job.
const RECENT_HOLDS: u32 = 500;

/// A run without a limit of its own that takes far longer than usual.
#[derive(Clone, Debug)]
pub(crate) struct HungRun {
    pub run: RunRow,
    pub elapsed: Duration,
    pub longest_success: Option<Duration>,
}

impl HungRun {
    /// Says what the run is compared with.
    pub(crate) fn comparison(&self) -> String {
        match self.longest_success {
            Some(longest) => format!("the job's longest recent success took {}", human(longest)),
            None => "the job has no recent success".to_owned(),
        }
    }
}

/// Returns those of the `open` runs that exceed [`HangLimit::Usual`]. Cancel safe.
pub(crate) async fn hung_runs(
    store: &SharedStore,
    open: &[RunRow],
    now: DateTime<Utc>,
) -> Result<Vec<HungRun>, StoreError> {
    let elapsed = |run: &RunRow| (now - run.started_at.unwrap_or(now)).to_std().unwrap_or_default();
    let is_long = |run: &&RunRow| run.state == RunState::Running && elapsed(run) > HangLimit::MIN_USUAL;
    let long: Vec<_> = open.iter().filter(is_long).collect();
    let jobs: Vec<_> = long.iter().map(|run| run.job.as_str()).collect();
    let limits =
        HangLimits::read(store, &Extensions::of(store).watches().definitions(&jobs, &[]).await?, &jobs).await?;
    let is_hung = |run: &&RunRow| {
        limits.setting(&run.job) == HangLimit::Usual && limits.of(&run.job).is_some_and(|limit| elapsed(run) > limit)
    };
    let hung = |run: &RunRow| HungRun {
        run: run.clone(),
        elapsed: elapsed(run),
        longest_success: limits.longest_successes.get(&run.job).copied(),
    };
    Ok(long.into_iter().filter(is_hung).map(hung).collect())
}

struct HangLimits {
    settings: HashMap<String, HangLimit>,
    longest_successes: HashMap<String, Duration>,
}

impl HangLimits {
    async fn read(store: &SharedStore, definitions: &[Definition], jobs: &[&str]) -> Result<Self, StoreError> {
        let settings = definitions.iter().map(|it| (it.subject.job.clone(), it.rule.hang_limit)).collect();
        let mut limits = Self { settings, longest_successes: HashMap::new() };
        let usual = jobs.iter().filter(|job| limits.setting(job) == HangLimit::Usual);
        let usual: BTreeSet<_> = usual.filter_map(|job| JobName::new(*job).ok()).collect();
        if !usual.is_empty() {
            let holders = Extensions::of(store).holders();
            for success in holders.latest_holds(&Vec::from_iter(&usual), RunState::Succeeded, RECENT_SUCCESSES).await? {
                let longest = limits.longest_successes.entry(success.job).or_default();
                *longest = success.held.max(*longest);
            }
        }
        Ok(limits)
    }

    /// A job that was removed during its run has the default.
    fn setting(&self, job: &str) -> HangLimit {
        self.settings.get(job).copied().unwrap_or_default()
    }

    fn of(&self, job: &str) -> Option<Duration> {
        self.setting(job).resolve(self.longest_successes.get(job).copied())
    }
}

/// One run's use of a lock.
struct Hold {
    subject: Subject,
    lock: String,
    period: Period,
    started_at: DateTime<Utc>,
}

impl Hold {
    /// A run that is claimed holds its lock with good reason only during its retry delay.
    fn of_active(run: RunRow, now: DateTime<Utc>) -> Option<Self> {
        let started_at = run.started_at.or(run.not_before).filter(|_| run.state != RunState::Waiting)?;
        let period = run.claimed_at?..if run.started_at.is_some() { now } else { started_at };
        Some(Self { subject: Subject::new(&run.job, &run.target), lock: lock_key(&run.resource), period, started_at })
    }
}

/// When each lock, or any slot of it, was held by a run that was not hung and did not time out.
#[derive(Default)]
pub(super) struct Holds {
    by_lock: HashMap<String, Periods>,
    /// A job's own run excuses it even after an edit has given the job another lock.
    by_holder: HashMap<Subject, Periods>,
}

impl Holds {
    /// Reads the holds of the watches' locks since they were due. Cancel safe.
    pub(super) async fn read(store: &SharedStore, watches: &[&Watch], now: DateTime<Utc>) -> Result<Self, StoreError> {
        let Some(since) = watches.iter().filter_map(|watch| Some(watch.due?.at)).min() else {
            return Ok(Self::default());
        };
        let records = Extensions::of(store).watches();
        let locks: Vec<_> = watches.iter().flat_map(|watch| locks_of(watch)).map(|(lock, _)| lock).collect();
        let active = open_runs(store, None).await?.into_iter().filter_map(|run| Hold::of_active(run, now));
        let mut holds: Vec<_> = active.filter(|hold| locks.contains(&hold.lock.as_str())).collect();
        let mut former_users = records.edited_watches().await?;
        former_users.retain(|it| it.former_rules.iter().any(|former| locks.contains(&former.lock.as_str())));
        let users = holds.iter().map(|hold| &hold.subject).chain(former_users.iter().map(|it| &it.subject));
        let definitions = records.definitions(&Vec::from_iter(users.map(|it| it.job.as_str())), &locks).await?;
        let mut sharing = records.former_holders(&locks, since).await?;
        sharing.extend(definitions.iter().map(|it| it.subject.clone()));
        let sharing = Vec::from_iter(sharing.into_iter().map(|subject| (subject, since)));
        for (subject, runs) in records.started_runs(&sharing, RECENT_HOLDS).await? {
            for run in runs {
                let end = if run.has_timed_out { run.started_at } else { run.finished_at.unwrap_or(now) };
                holds.push(Hold {
                    subject: subject.clone(),
                    lock: run.lock,
                    period: run.claimed_at.unwrap_or(run.started_at)..end,
                    started_at: run.started_at,
                });
            }
        }
        let jobs: Vec<_> = holds.iter().map(|hold| hold.subject.job.as_str()).collect();
        let limits = HangLimits::read(store, &definitions, &jobs).await?;
        for hold in &mut holds {
            if let Some(limit) = limits.of(&hold.subject.job) {
                hold.period.end = hold.period.end.min(hold.started_at + limit);
            }
        }
        Ok(Self { by_lock: periods_by(&holds, |hold| &hold.lock), by_holder: periods_by(&holds, |hold| &hold.subject) })
    }

    pub(super) fn of(&self, watch: &Watch) -> Periods {
        let own = self.by_holder.get(&watch.subject).cloned().unwrap_or_default();
        let held =
            |(lock, period): (&str, Period)| Some(self.by_lock.get(lock)?.intersection(&Periods::from_iter([period])));
        locks_of(watch).filter_map(held).fold(own, |all, held| all.union(&held))
    }
}

fn periods_by<K: Clone + Eq + Hash>(holds: &[Hold], key: impl Fn(&Hold) -> &K) -> HashMap<K, Periods> {
    let mut groups: HashMap<&K, Vec<Period>> = HashMap::new();
    for hold in holds {
        groups.entry(key(hold)).or_default().push(hold.period.clone());
    }
    groups.into_iter().map(|(key, periods)| (key.clone(), Periods::from_iter(periods))).collect()
}

/// Returns the job's former locks and its present one, each with the period in which the job had it.
fn locks_of(watch: &Watch) -> impl Iterator<Item = (&str, Period)> {
    let former = watch.former_rules.iter().map(|former| (former.lock.as_str(), former.until));
    former
        .chain([(watch.lock.as_str(), DateTime::<Utc>::MAX_UTC)])
        .scan(DateTime::<Utc>::MIN_UTC, |from, (lock, until)| Some((lock, std::mem::replace(from, until)..until)))
}
