//! Collects the cluster's events of one period.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use chrono::{DateTime, TimeDelta, Utc};

use crate::daemon::holders::holder_name;
use crate::daemon::jobs::JobSet;
use crate::events::{self, EndedHold, OperatorAction, UnrunCause, UnrunTimes};
use crate::job::JobName;
use crate::lock::split_slot;
use crate::operator::activity::{describe_details, describe_object};
use crate::operator::history::chain::Graph;
use crate::operator::history::{blocked_triggers, failed_upstream};
use crate::store::activity::{Action, ActivityEntry, ActivityFilter};
use crate::store::cluster_events::{EventSigns, Unended, UpstreamRecord};
use crate::store::{HeldBy, HoldRow, MissedRow, PausedJob, Store, StoreError};
use crate::trigger::RunId;

/// The most actions, and the most blocked triggers, of one period.
const MAX_ROWS: u32 = 50_000;

/// On locks that no job uses, only the longest holds of a period are logged: one for each second, and at least this many.
const MIN_HOLDS: i64 = 10;

const MAX_REMEMBERED: usize = 2_000;

const MILLISECOND: TimeDelta = TimeDelta::milliseconds(1);

/// What one period leaves for the next.
#[derive(Default)]
pub(super) struct Memory {
    /// The holds and upstream runs that had not ended.
    tokens: Vec<i64>,
    runs: Vec<RunId>,
    /// A new leader does not know those, and searches from this time.
    search_from: Option<DateTime<Utc>>,
    /// The time, job and target of the latest blocked triggers. Each upstream job of a join brings them up again.
    blocked: BTreeSet<(DateTime<Utc>, String, String)>,
}

impl Memory {
    pub(super) fn taking_over(open_since: DateTime<Utc>) -> Self {
        Self { search_from: Some(open_since), ..Self::default() }
    }

    pub(super) fn shorten_search(&mut self, until: DateTime<Utc>) {
        self.search_from = self.search_from.map(|from| from + (until - from) / 2);
    }
}

#[derive(Default)]
pub(super) struct News {
    /// The period excludes its start and includes its end.
    from: DateTime<Utc>,
    through: DateTime<Utc>,
    actions: Vec<ActivityEntry>,
    holds: Vec<HoldRow>,
    unrun: BTreeMap<(String, UnrunCause), UnrunTimes>,
    /// When the oldest hold or run in `next` began.
    open_since: DateTime<Utc>,
    next: Memory,
}

impl News {
    /// Cancel safe.
    pub(super) async fn read(
        store: &Store,
        jobs: &JobSet,
        signs: EventSigns,
        (from, through): (DateTime<Utc>, DateTime<Utc>),
        memory: &Memory,
    ) -> Result<Self, StoreError> {
        let mut news = Self { from, through, open_since: through, ..Self::default() };
        let selected = Unended { after: from, began_after: memory.search_from.unwrap_or(from) };
        if signs.has_actions {
            let filter = ActivityFilter { since: Some(from), limit: MAX_ROWS, ..ActivityFilter::default() };
            news.add_actions(store.activity(&filter).await?);
        }
        if signs.has_holds || memory.search_from.is_some() || !memory.tokens.is_empty() {
            news.add_holds(store.notable_holds(selected, &memory.tokens).await?, jobs);
        }
        if signs.has_chains {
            news.add_blocked(store, store.upstream_records(selected, &memory.runs).await?, memory).await?;
        }
        if signs.has_pauses {
            news.add_paused(store, jobs).await?;
        }
        Ok(news)
    }

    fn includes(&self, at: DateTime<Utc>) -> bool {
        self.from < at && at <= self.through
    }

    /// A daemon logs the changes of its definitions itself.
    fn add_actions(&mut self, mut entries: Vec<ActivityEntry>) {
        let changes = [Action::Added, Action::Changed, Action::Removed].map(Action::as_str);
        entries.retain(|entry| self.includes(entry.at) && !changes.contains(&entry.action.as_str()));
        entries.reverse();
        self.actions = entries;
    }

    fn add_holds(&mut self, mut holds: Vec<HoldRow>, jobs: &JobSet) {
        // The next period finds a later hold by itself. If it were remembered, it would be logged however short it is.
        holds.retain(|hold| hold.acquired_at <= self.through);
        for hold in holds.iter().filter(|hold| hold.ended_at.is_none_or(|at| at > self.through)) {
            self.next.tokens.push(hold.token.get());
            self.open_since = self.open_since.min(hold.acquired_at);
        }
        holds.retain(|hold| hold.ended_at.is_some_and(|at| self.includes(at)));
        let limit = usize::try_from((self.through - self.from).num_seconds().max(MIN_HOLDS)).unwrap_or(usize::MAX);
        if holds.len() > limit {
            let job_locks = BTreeSet::from_iter(jobs.jobs().map(|job| job.resource.as_str()));
            self.holds.extend(holds.extract_if(.., |hold| job_locks.contains(split_slot(&hold.resource).0)));
            holds.sort_by_key(|hold| Reverse(hold.ended_at.map(|at| at - hold.acquired_at)));
            holds.truncate(limit);
        }
        self.holds.extend(holds);
        self.holds.sort_by_key(|hold| hold.ended_at);
    }

    async fn add_blocked(
        &mut self,
        store: &Store,
        mut records: Vec<UpstreamRecord>,
        memory: &Memory,
    ) -> Result<(), StoreError> {
        for record in records.iter().filter(|record| record.ended_at.is_none_or(|at| at > self.through)) {
            self.next.runs.extend(record.run);
            self.open_since = self.open_since.min(record.began_at);
        }
        records.retain(|record| record.ended_at.is_some_and(|at| self.includes(at)));
        let first = records.iter().map(|record| *record.times.start()).min();
        let last = records.iter().map(|record| *record.times.end()).max();
        let Some((first, last)) = first.zip(last) else { return Ok(()) };
        let graph = Graph::read(store).await?;
        let is_affected = |line: &MissedRow| {
            let upstream = graph.ancestors([line.job.as_str()]);
            let mut of_trigger =
                records.iter().filter(|it| it.target == line.target.as_str() && it.times.contains(&line.to));
            // The last attempt may have failed only after this period.
            line.recorded_at <= self.through && of_trigger.any(|record| upstream.contains(record.job.as_str()))
        };
        for line in blocked_triggers(store, |_| true, is_affected, &(first..last + MILLISECOND), MAX_ROWS).await? {
            let target = line.target.as_str().to_owned();
            let trigger = (line.to, line.job.clone(), target.clone());
            if !memory.blocked.contains(&trigger) {
                self.next.blocked.insert(trigger);
                let upstream = failed_upstream(&line).unwrap_or_default().to_owned();
                self.add_unrun(line.job, UnrunCause::Upstream { upstream, target }, UnrunTimes::one(line.to));
            }
        }
        Ok(())
    }

    async fn add_paused(&mut self, store: &Store, jobs: &JobSet) -> Result<(), StoreError> {
        // Read in this order, so that a pause that ends in between is seen, and with its end.
        let current = store.paused_jobs().await?;
        let all = current.into_iter().chain(store.pauses_ended_after(self.from).await?);
        let pauses = Vec::from_iter(BTreeMap::from_iter(all.map(|it| ((it.job.clone(), it.from), it))).into_values());
        let mut found = self.scheduled_in_pauses(store, jobs, &pauses).await?;
        for (job, at) in store.paused_downstream(self.from, self.through).await? {
            found.extend(pauses.iter().find(|pause| pause.job == job).map(|pause| (pause, UnrunTimes::one(at))));
        }
        let graph = if found.is_empty() { Graph::default() } else { Graph::read(store).await? };
        for (pause, times) in found {
            let PausedJob { job, from: since, by, reason, .. } = pause.clone();
            let downstream = Vec::from_iter(graph.descendants([job.as_str()])).join(", ");
            self.add_unrun(job, UnrunCause::Pause { since, by, reason, downstream }, times);
        }
        Ok(())
    }

    /// A trigger is due after its `splay`, which is unknown for a job that only other hosts have.
    async fn scheduled_in_pauses<'a>(
        &self,
        store: &Store,
        jobs: &JobSet,
        pauses: &'a [PausedJob],
    ) -> Result<Vec<(&'a PausedJob, UnrunTimes)>, StoreError> {
        let local = |name: &str| jobs.find(&JobName::new(name).ok()?);
        let others = Vec::from_iter(pauses.iter().map(|pause| pause.job.as_str()).filter(|job| local(job).is_none()));
        let stored = if others.is_empty() { Vec::new() } else { store.schedules(&others).await? };
        let times = |pause: &PausedJob| {
            let job = local(&pause.job);
            let schedule = match job {
                Some(job) => job.enabled.then_some(&job.schedule)?,
                None => stored.iter().find(|row| row.is_active && row.job.as_str() == pause.job)?.history.current()?,
            };
            let splay = job.map_or_default(|job| job.start_delay);
            let after = self.from.max(pause.from - MILLISECOND);
            let through = pause.until.map_or(self.through, |end| self.through.min(end - MILLISECOND));
            let span = schedule.count_between(after - splay, through.max(after) - splay).live?;
            Some(UnrunTimes { first: span.first, last: span.last, count: span.count })
        };
        Ok(pauses.iter().filter_map(|pause| Some((pause, times(pause)?))).collect())
    }

    fn add_unrun(&mut self, job: String, cause: UnrunCause, times: UnrunTimes) {
        self.unrun.entry((job, cause)).and_modify(|all| all.add(times)).or_insert(times);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.actions.is_empty() && self.holds.is_empty() && self.unrun.is_empty()
    }

    pub(super) fn leaves_some_open(&self) -> bool {
        !self.next.tokens.is_empty() || !self.next.runs.is_empty()
    }

    /// Returns what a successor has to read.
    pub(super) fn unended(&self) -> Unended {
        Unended { after: self.through, began_after: self.open_since }
    }

    /// Also prepares `memory` for the next period.
    pub(super) fn log(mut self, memory: &mut Memory) {
        self.actions.iter().for_each(log_action);
        self.holds.iter().for_each(log_hold);
        for ((job, cause), times) in &self.unrun {
            events::triggers_unrun(job, cause, *times);
        }
        self.next.blocked.append(&mut memory.blocked);
        while self.next.blocked.len() > MAX_REMEMBERED {
            self.next.blocked.pop_first();
        }
        *memory = self.next;
    }
}

fn log_action(entry: &ActivityEntry) {
    events::operator_acted(&OperatorAction {
        acted_at: entry.at,
        by: &entry.by,
        action: &entry.action,
        object_type: &entry.object_type,
        object: &entry.object,
        job: entry.job.as_deref(),
        reason: entry.reason.as_deref(),
        description: format!("{} {}", describe_object(entry), describe_details(entry)).trim_end(),
    });
}

fn log_hold(hold: &HoldRow) {
    let label = hold.holding.as_ref().and_then(|holding| holding.label(&hold.owner));
    events::hold_ended(&EndedHold {
        lock: &hold.resource,
        token: hold.token,
        holder: label.unwrap_or(&hold.owner.describe()),
        name: holder_name(Some(&HeldBy { holding: hold.holding.clone(), ..HeldBy::default() })),
        user: hold.holding.as_ref().map(|holding| holding.user.as_str()),
        command: hold.holding.as_ref().map(|holding| holding.command.as_str()),
        acquired_at: hold.acquired_at,
        ended_at: hold.ended_at.unwrap_or(hold.acquired_at),
        ending: hold.ending.as_deref().unwrap_or("released"),
    });
}
