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
use crate::store::{RunRow, Store, StoreError};
use crate::trigger::RunState;

/// This many successes show how long a job usually takes. They cover a daily job's long run at the end of a month.
const RECENT_SUCCESSES: u32 = 50;

/// Of each job that shares a lock, this many runs can excuse another job.
const RECENT_HOLDS: u32 = 500;

/// How long a run may hold its lock without a recorded start. Its host may have started it and lost the database.
const UNRECORDED_START: Duration = Duration::from_secs(60);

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
pub(crate) async fn hung_runs(store: &Store, open: &[RunRow], now: DateTime<Utc>) -> Result<Vec<HungRun>, StoreError> {
    let elapsed = |run: &RunRow| (now - run.started_at.unwrap_or(now)).to_std().unwrap_or_default();
    let is_long = |run: &&RunRow| run.state == RunState::Running && elapsed(run) > HangLimit::MIN_USUAL;
    let long: Vec<_> = open.iter().filter(is_long).collect();
    let jobs: Vec<_> = long.iter().map(|run| run.job.as_str()).collect();
    let limits = HangLimits::read(store, &store.definitions(&jobs, &[]).await?, &jobs).await?;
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
    async fn read(store: &Store, definitions: &[Definition], jobs: &[&str]) -> Result<Self, StoreError> {
        let settings = definitions.iter().map(|it| (it.subject.job.clone(), it.rule.hang_limit)).collect();
        let mut limits = Self { settings, longest_successes: HashMap::new() };
        let usual = jobs.iter().filter(|job| limits.setting(job) == HangLimit::Usual);
        let usual: BTreeSet<_> = usual.filter_map(|job| JobName::new(*job).ok()).collect();
        if !usual.is_empty() {
            for success in store.latest_holds(&Vec::from_iter(&usual), RunState::Succeeded, RECENT_SUCCESSES).await? {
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
    /// A run that is claimed holds its lock with good reason only during its retry delay, and for a moment after it.
    fn of_active(run: RunRow, now: DateTime<Utc>) -> Option<Self> {
        let claimed_at = run.claimed_at.filter(|_| run.state != RunState::Waiting)?;
        let started_at = run.started_at.unwrap_or(claimed_at.max(run.not_before.unwrap_or(claimed_at)));
        let period = claimed_at..if run.started_at.is_some() { now } else { started_at + UNRECORDED_START };
        Some(Self { subject: Subject::new(&run.job, &run.target), lock: lock_key(&run.resource), period, started_at })
    }
}

/// The time in which runs that were not hung and did not time out held a lock, or any slot of it.
#[derive(Default)]
pub(super) struct Holds {
    by_lock: HashMap<String, Periods>,
    /// The holds of a lock that their job has since exchanged for another, by the old and the new lock.
    by_move: HashMap<(String, String), Periods>,
    /// A job's own run blocks it even after an edit of `lock` or `run_on`.
    by_holder: HashMap<Subject, Periods>,
}

impl Holds {
    /// Reads the holds of the watches' locks since they were due. Cancel safe.
    pub(super) async fn read(store: &Store, watches: &[&Watch], now: DateTime<Utc>) -> Result<Self, StoreError> {
        let Some(since) = watches.iter().filter_map(|watch| Some(watch.due?.at)).min() else {
            return Ok(Self::default());
        };
        let recent_locks = |watch| locks_of(watch).filter(|(_, period)| period.end > since).map(|(lock, _)| lock);
        let locks: Vec<_> = watches.iter().copied().flat_map(recent_locks).collect();
        let watched_jobs: Vec<_> = watches.iter().map(|watch| watch.subject.job.as_str()).collect();
        let mut holds: Vec<_> = open_runs(store, None)
            .await?
            .into_iter()
            .filter_map(|run| Hold::of_active(run, now))
            .filter(|hold| locks.contains(&hold.lock.as_str()) || watched_jobs.contains(&hold.subject.job.as_str()))
            .collect();
        let mut former_users = store.edited_watches().await?;
        former_users.retain(|it| it.former_rules.iter().any(|former| locks.contains(&former.lock.as_str())));
        let users = holds.iter().map(|hold| &hold.subject).chain(former_users.iter().map(|it| &it.subject));
        let users = Vec::from_iter(users.map(|it| it.job.as_str()).chain(watched_jobs.iter().copied()));
        let definitions = store.definitions(&users, &locks).await?;
        let mut sharing = store.former_holders(&watched_jobs, &locks, since).await?;
        sharing.extend(definitions.iter().map(|it| it.subject.clone()));
        let sharing = Vec::from_iter(sharing.into_iter().map(|subject| (subject, since)));
        for (subject, runs) in store.started_runs(&sharing, RECENT_HOLDS).await? {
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
        Ok(Self::new(&holds, &definitions))
    }

    fn new(holds: &[Hold], definitions: &[Definition]) -> Self {
        let present_locks: HashMap<_, _> = definitions.iter().map(|it| (&it.subject, &it.lock)).collect();
        let move_of = |hold: &Hold| {
            let present = present_locks.get(&hold.subject).filter(|present| ***present != hold.lock)?;
            Some((hold.lock.clone(), (*present).clone()))
        };
        Self {
            by_lock: periods_by(holds, |hold| Some(hold.lock.clone())),
            by_move: periods_by(holds, move_of),
            by_holder: periods_by(holds, |hold| Some(hold.subject.clone())),
        }
    }

    /// Returns the time in which a run could have blocked the job.
    pub(super) fn of(&self, watch: &Watch) -> Periods {
        let own = self.by_holder.iter().filter(|(holder, _)| holder.excludes(&watch.subject));
        let mut all = own.fold(Periods::default(), |all, (_, held)| all.union(held));
        for (index, (lock, period)) in locks_of(watch).enumerate() {
            let period = Periods::from_iter([period]);
            // The first host to load a rename edits the watches, and the other hosts use the old name until they reload.
            // So if the job and a holder have made the same move, both names are one lock.
            let earlier_locks = locks_of(watch).take(index);
            let renamed = earlier_locks.filter_map(|(old, _)| self.by_move.get(&(old.to_owned(), lock.to_owned())));
            for held in renamed.chain(self.by_lock.get(lock)) {
                all = all.union(&held.intersection(&period));
            }
        }
        all
    }
}

fn periods_by<K: Eq + Hash>(holds: &[Hold], key: impl Fn(&Hold) -> Option<K>) -> HashMap<K, Periods> {
    let mut groups: HashMap<K, Vec<Period>> = HashMap::new();
    for hold in holds {
        if let Some(key) = key(hold) {
            groups.entry(key).or_default().push(hold.period.clone());
        }
    }
    groups.into_iter().map(|(key, periods)| (key, Periods::from_iter(periods))).collect()
}

/// Returns the job's former locks and its present one, each with the period in which the job had it.
fn locks_of(watch: &Watch) -> impl Iterator<Item = (&str, Period)> {
    let former = watch.former_rules.iter().map(|former| (former.lock.as_str(), former.until));
    former
        .chain([(watch.lock.as_str(), DateTime::<Utc>::MAX_UTC)])
        .scan(DateTime::<Utc>::MIN_UTC, |from, (lock, until)| Some((lock, std::mem::replace(from, until)..until)))
}
