//! Turns job definitions and open work into the actors and requests of a replay.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use petgraph::unionfind::UnionFind;

use super::Subject;
use super::situation::{Durations, HolderKind, OpenWork, Pace, Progress, Situation};
use super::triggers::Trigger;
use crate::contention::replay::{Actor, Entry, Request, Run, Stream, TooManyRuns};
use crate::job::{Job, Overlap, RunOn};
use crate::lock::{MAX_SLOTS, split_slot};
use crate::trigger::{TriggerKind, WaitPolicy};

/// How much longer a holder is assumed to stay if it has already taken longer than expected.
const OVERRUN: Duration = Duration::from_secs(1);

pub(super) struct Plan<'a> {
    pub now: DateTime<Utc>,
    pub until: DateTime<Utc>,
    /// These four are indexed by actor. The jobs are `None` for holders that are not among the played jobs.
    pub subjects: Vec<Arc<Subject>>,
    pub jobs: Vec<Option<(&'a Job, Durations)>>,
    pub actors: Vec<Actor>,
    pub start_delays: Vec<Duration>,
    pub locks: Vec<String>,
    /// The slots of each lock.
    slots: Vec<u32>,
    /// What is running, waiting or requested, in order of arrival.
    pub open: Vec<Request>,
    /// The actor and scheduled time of each trigger that has a run already. It can be claimed shortly before it is due.
    pub claimed: HashSet<(usize, DateTime<Utc>)>,
    successes: Vec<(usize, DateTime<Utc>)>,
    lock_numbers: HashMap<String, usize>,
    actor_numbers: HashMap<(String, Option<String>), usize>,
}

/// Groups the jobs that can affect each other through locks and `after`.
pub(super) fn related_jobs<'a>(jobs: &[&'a Job]) -> Vec<Vec<&'a Job>> {
    let numbers: HashMap<_, _> = jobs.iter().enumerate().map(|(number, job)| (&job.name, number)).collect();
    let (mut sets, mut first_user) = (UnionFind::new(jobs.len()), HashMap::new());
    for (number, job) in jobs.iter().enumerate() {
        sets.union(number, *first_user.entry(&job.resource).or_insert(number));
        for upstream in job.after.iter().filter_map(|name| numbers.get(name)) {
            sets.union(number, *upstream);
        }
    }
    let mut groups: BTreeMap<usize, Vec<&Job>> = BTreeMap::new();
    jobs.iter().zip(sets.into_labeling()).for_each(|(job, label)| groups.entry(label).or_default().push(job));
    groups.into_values().collect()
}

impl<'a> Plan<'a> {
    /// Plans the time from now to `until`, without open work.
    pub(super) fn new(jobs: &[&'a Job], situation: &Situation, until: DateTime<Utc>) -> Self {
        let mut plan = Self {
            now: situation.now,
            until,
            subjects: Vec::new(),
            jobs: Vec::new(),
            actors: Vec::new(),
            start_delays: Vec::new(),
            locks: Vec::new(),
            slots: Vec::new(),
            open: Vec::new(),
            claimed: HashSet::new(),
            successes: Vec::new(),
            lock_numbers: HashMap::new(),
            actor_numbers: HashMap::new(),
        };
        // Of the jobs that are due together, those that would wait win. A race then shows the skip that it can cause.
        let mut jobs = jobs.to_vec();
        jobs.sort_by_key(|job| (!matches!(job.overlap, Overlap::Wait(_)), &job.name));
        for job in jobs {
            let is_per_host = job.placement.run_on == RunOn::Every;
            for host in situation.hosts_of(job).take(if is_per_host { usize::MAX } else { 1 }) {
                let target = is_per_host.then(|| host.to_string());
                let subject = Subject { name: job.name.to_string(), host: target, is_command: false };
                let actor = Actor {
                    lock: plan.lock(job.resource_on(host).as_str(), job.lock_slots()),
                    limit: job.lock_limit(),
                    upstreams: job.after.len(),
                    closures: situation.closures_of(job, until),
                    ..Actor::plain(WaitPolicy::of(job))
                };
                plan.add(subject, Some((job, situation.durations_of(job))), actor, job.start_delay_on(host));
            }
        }
        for actor in 0..plan.actors.len() {
            for name in plan.jobs[actor].iter().flat_map(|(job, _)| &job.after) {
                if let Some(upstream) = plan.actor_numbers.get(&(name.to_string(), plan.subjects[actor].host.clone())) {
                    plan.actors[*upstream].downstream.push(actor);
                }
            }
        }
        plan
    }

    fn lock(&mut self, name: &str, slots: u32) -> usize {
        *self.lock_numbers.entry(name.to_owned()).or_insert_with(|| {
            self.locks.push(name.to_owned());
            self.slots.push(slots);
            self.locks.len() - 1
        })
    }

    fn add(
        &mut self,
        subject: Subject,
        job: Option<(&'a Job, Durations)>,
        actor: Actor,
        start_delay: Duration,
    ) -> usize {
        if job.is_some() {
            self.actor_numbers.insert((subject.name.clone(), subject.host.clone()), self.actors.len());
        }
        self.subjects.push(Arc::new(subject));
        self.start_delays.push(start_delay);
        self.jobs.push(job);
        self.actors.push(actor);
        self.actors.len() - 1
    }

    /// Adds what is running, waiting or requested, and the successes that downstream jobs still count.
    pub(super) fn with_open_work(mut self, situation: &Situation) -> Self {
        self.open = situation.open.iter().filter_map(|work| self.open_request(work)).collect();
        // A later retry still blocks the triggers before it.
        self.open.retain(|request| request.arrival <= self.until || request.kind == TriggerKind::Retry);
        self.open.sort_by_key(|request| request.arrival);
        let runs = self.open.iter().filter(|it| !matches!(it.entry, Entry::Manual(_)));
        self.claimed = runs.map(|it| (it.actor, it.scheduled_at)).collect();
        let successes = situation.successes.iter().filter_map(|(job, host, at)| Some((self.actor_of(job, host)?, *at)));
        self.successes = successes.collect();
        self
    }

    /// A request for a job that runs on one host may name that host.
    fn actor_of(&self, job: &str, host: &Option<String>) -> Option<usize> {
        [host.clone(), None].into_iter().find_map(|host| self.actor_numbers.get(&(job.to_owned(), host)).copied())
    }

    fn open_request(&mut self, work: &OpenWork) -> Option<Request> {
        let OpenWork { name, host, scheduled_at, progress, kind, ignores_pauses } = work;
        let (mut actor, mut duration) = (self.actor_of(name, host), None);
        let (entry, arrival) = match *progress {
            Progress::Requested { at, cause } => (Entry::Manual(cause), at.max(self.now)),
            Progress::Waiting { since, from, until, is_owed, is_backlog } => {
                (Entry::Waiting { since, until: until.max(self.now), is_owed, is_backlog }, from.max(self.now))
            }
            Progress::Holding { ref lock, since, expires_at, is_exclusive, holder } => {
                let (lock, slot) = split_slot(lock);
                actor = actor.filter(|_| holder != HolderKind::Command);
                // Any other holder matters only to the jobs that use its lock.
                let lock = if actor.is_some() { self.lock(lock, 1) } else { *self.lock_numbers.get(lock)? };
                if actor.is_none() {
                    let is_command = holder == HolderKind::Command;
                    let subject = Subject { name: name.clone(), host: host.clone(), is_command };
                    let holder = Actor { lock, ..Actor::plain(WaitPolicy::PATIENT) };
                    actor = Some(self.add(subject, None, holder, Duration::ZERO));
                    duration = Some((expires_at - since).to_std().unwrap_or_default());
                }
                let (limit, is_backlog) =
                    (if is_exclusive { 1 } else { MAX_SLOTS }, holder == HolderKind::Run { is_backlog: true });
                (Entry::Holding { lock, limit, slot, is_backlog }, since.min(self.now))
            }
        };
        Some(Request {
            actor: actor?,
            entry,
            scheduled_at: *scheduled_at,
            arrival,
            duration,
            kind: *kind,
            ignores_pauses: *ignores_pauses,
        })
    }

    pub(super) fn is_exclusive(&self, run: &Run) -> bool {
        run.limit < self.slots[run.lock]
    }

    /// Returns how long a run of the actor holds its lock, and whether it succeeds.
    pub(super) fn hold_of(&self, actor: usize, pace: Pace) -> (Duration, bool) {
        let Some((job, durations)) = self.jobs[actor] else { return (Duration::ZERO, true) };
        match job.timeout {
            Some(timeout) if timeout <= durations.at(pace) => (timeout, false),
            _ => (durations.at(pace), true),
        }
    }

    /// Returns the total time for which a present holder keeps its lock.
    pub(super) fn length_of(&self, holder: &Request, pace: Pace) -> Duration {
        let so_far = (self.now - holder.arrival).to_std().unwrap_or_default();
        holder.duration.unwrap_or(self.hold_of(holder.actor, pace).0).max(so_far + OVERRUN)
    }

    /// Plays the open work and `triggers`, which are in order of arrival, and returns the number of runs. `report`
    /// receives each run and the run in its way, in no particular order.
    pub(super) fn play(
        &self,
        pace: Pace,
        triggers: impl Iterator<Item = Trigger>,
        max_runs: usize,
        report: impl FnMut(&Run, Option<&Run>),
    ) -> Result<usize, TooManyRuns> {
        let (mut actors, mut open) = (self.actors.clone(), self.open.clone());
        for (number, actor) in actors.iter_mut().enumerate() {
            (actor.duration, actor.succeeds) = self.hold_of(number, pace);
        }
        for request in open.iter_mut().filter(|request| matches!(request.entry, Entry::Holding { .. })) {
            request.duration = Some(self.length_of(request, pace));
        }
        let max_delay = self.start_delays.iter().copied().max().unwrap_or_default();
        let stream = Stream { actors: &actors, open: &open, successes: &self.successes, max_delay, max_runs };
        stream.play(triggers.map(Trigger::request), report)
    }
}
