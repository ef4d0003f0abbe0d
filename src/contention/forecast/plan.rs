//! Turns job definitions and open work into the actors and requests of a replay.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::iter::successors;
use std::time::Duration;

use chrono::{DateTime, Utc};
use petgraph::unionfind::UnionFind;

use super::situation::{Durations, HolderKind, OpenWork, Pace, Progress, Situation};
use super::{MAX_RUNS, Subject};
use crate::contention::replay::{self, Actor, Entry, Replay, Request, Run, TooManyRuns};
use crate::job::{Overlap, RunOn, TypedJob};
use crate::lock::{MAX_SLOTS, split_slot};
use crate::trigger::{TriggerKind, WaitPolicy};

/// How much longer a holder is assumed to stay if it has already taken longer than expected.
const OVERRUN: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub(super) struct Plan<'a> {
    now: DateTime<Utc>,
    /// These three are indexed by actor. The jobs are `None` for holders that are not among the played jobs.
    pub subjects: Vec<Subject>,
    pub jobs: Vec<Option<(&'a TypedJob, Durations)>>,
    pub actors: Vec<Actor>,
    pub locks: Vec<String>,
    /// The slots of each lock.
    slots: Vec<u32>,
    pub requests: Vec<Request>,
    successes: Vec<(usize, DateTime<Utc>)>,
    lock_numbers: HashMap<String, usize>,
    actor_numbers: HashMap<(String, Option<String>), usize>,
}

/// Groups the jobs that can affect each other through locks and `after`.
pub(super) fn related_jobs<'a>(jobs: &[&'a TypedJob]) -> Vec<Vec<&'a TypedJob>> {
    let numbers: HashMap<_, _> = jobs.iter().enumerate().map(|(number, job)| (&job.name, number)).collect();
    let (mut sets, mut first_user) = (UnionFind::new(jobs.len()), HashMap::new());
    for (number, job) in jobs.iter().enumerate() {
        sets.union(number, *first_user.entry(&job.resource).or_insert(number));
        for upstream in job.after.iter().filter_map(|name| numbers.get(name)) {
            sets.union(number, *upstream);
        }
    }
    let mut groups: BTreeMap<usize, Vec<&TypedJob>> = BTreeMap::new();
    jobs.iter().zip(sets.into_labeling()).for_each(|(job, label)| groups.entry(label).or_default().push(job));
    groups.into_values().collect()
}

impl<'a> Plan<'a> {
    /// Plans the scheduled triggers that are due from now to `until`.
    pub(super) fn new(jobs: &[&'a TypedJob], situation: &Situation, until: DateTime<Utc>) -> Result<Self, TooManyRuns> {
        let mut plan = Self {
            now: situation.now,
            subjects: Vec::new(),
            jobs: Vec::new(),
            actors: Vec::new(),
            locks: Vec::new(),
            slots: Vec::new(),
            requests: Vec::new(),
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
                let actor = plan.add(subject, Some((job, situation.durations_of(job))), actor);
                plan.schedule(actor, job, job.start_delay_on(host), until)?;
            }
        }
        for actor in 0..plan.actors.len() {
            for name in plan.jobs[actor].iter().flat_map(|(job, _)| &job.after) {
                if let Some(upstream) = plan.actor_numbers.get(&(name.to_string(), plan.subjects[actor].host.clone())) {
                    plan.actors[*upstream].downstream.push(actor);
                }
            }
        }
        plan.requests.sort_by_key(|request| request.arrival);
        Ok(plan)
    }

    fn lock(&mut self, name: &str, slots: u32) -> usize {
        *self.lock_numbers.entry(name.to_owned()).or_insert_with(|| {
            self.locks.push(name.to_owned());
            self.slots.push(slots);
            self.locks.len() - 1
        })
    }

    fn add(&mut self, subject: Subject, job: Option<(&'a TypedJob, Durations)>, actor: Actor) -> usize {
        if job.is_some() {
            self.actor_numbers.insert((subject.name.clone(), subject.host.clone()), self.actors.len());
        }
        self.subjects.push(subject);
        self.jobs.push(job);
        self.actors.push(actor);
        self.actors.len() - 1
    }

    fn schedule(
        &mut self,
        actor: usize,
        job: &TypedJob,
        delay: Duration,
        until: DateTime<Utc>,
    ) -> Result<(), TooManyRuns> {
        // A trigger that is due exactly at the end of a pause runs.
        let resumed = self.actors[actor].closures.paused_until.map(|end| end - Duration::from_nanos(1));
        let from = resumed.map_or(self.now, |at| at.max(self.now)).min(until);
        let times = successors(job.schedule.next_after(from - delay), |at| job.schedule.next_after(*at));
        let times = times.take_while(|at| *at + delay <= until);
        let requests =
            times.filter(|at| !self.actors[actor].closures.is_paused_at(*at + delay)).map(|scheduled_at| Request {
                actor,
                entry: Entry::Scheduled,
                scheduled_at,
                arrival: scheduled_at + delay,
                duration: None,
                kind: TriggerKind::Schedule,
                ignores_pauses: false,
            });
        self.requests.extend(requests.take(MAX_RUNS + 1 - self.requests.len()));
        if self.requests.len() > MAX_RUNS { Err(TooManyRuns) } else { Ok(()) }
    }

    /// Adds what is running, waiting or requested, and the successes that downstream jobs still count.
    pub(super) fn with_open_work(mut self, situation: &Situation, until: DateTime<Utc>) -> Self {
        let open: Vec<_> = situation.open.iter().filter_map(|work| self.open_request(work)).collect();
        let scheduled = std::mem::replace(&mut self.requests, open);
        // A later retry still blocks the triggers before it.
        self.requests.retain(|request| request.arrival <= until || request.kind == TriggerKind::Retry);
        // A trigger can be claimed shortly before it is due.
        let is_open = |it: &&Request| !matches!(it.entry, Entry::Manual(_));
        let claimed: HashSet<_> = self.requests.iter().filter(is_open).map(|it| (it.actor, it.scheduled_at)).collect();
        self.requests.extend(scheduled.into_iter().filter(|it| !claimed.contains(&(it.actor, it.scheduled_at))));
        self.requests.sort_by_key(|request| request.arrival);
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
                    actor = Some(self.add(subject, None, Actor { lock, ..Actor::plain(WaitPolicy::PATIENT) }));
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

    pub(super) fn play(&self, pace: Pace) -> Result<Replay, TooManyRuns> {
        self.play_requests(pace, self.requests.clone())
    }

    /// Plays other requests, in order of arrival, with the same actors.
    pub(super) fn play_requests(&self, pace: Pace, mut requests: Vec<Request>) -> Result<Replay, TooManyRuns> {
        let mut actors = self.actors.clone();
        for (actor, (job, durations)) in actors.iter_mut().zip(&self.jobs).filter_map(|(it, job)| Some((it, (*job)?))) {
            let duration = durations.at(pace);
            actor.duration = job.timeout.map_or(duration, |timeout| timeout.min(duration));
            actor.succeeds = job.timeout.is_none_or(|timeout| duration < timeout);
        }
        for request in requests.iter_mut().filter(|request| matches!(request.entry, Entry::Holding { .. })) {
            let so_far = (self.now - request.arrival).to_std().unwrap_or_default();
            request.duration = Some(request.duration.unwrap_or(actors[request.actor].duration).max(so_far + OVERRUN));
        }
        replay::play(&actors, &requests, &self.successes, MAX_RUNS)
    }
}
