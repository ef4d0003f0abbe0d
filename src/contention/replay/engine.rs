//! The event loop of a replay: arrivals, grants, deadlines and releases.

pub(super) mod stream;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap, HashMap, VecDeque};
use std::time::Duration;

use chrono::TimeDelta;

use super::closures::Interruption;
use super::{Actor, Entry, Fate, Rank, Replay, Request, Run, Time, TooManyRuns};
use crate::job::Overlap;
use crate::trigger::{Cause, MissedReason, SkipReason, TriggerKind, Wait};

/// Plays `requests`, which are in order of arrival, until every run has ended. `successes` are the earlier runs that a
/// downstream job with several upstream jobs still counts, each as its actor and scheduled time.
pub(in crate::contention) fn play(
    actors: &[Actor],
    requests: &[Request],
    successes: &[(usize, Time)],
    max_runs: usize,
) -> Result<Replay, TooManyRuns> {
    let mut state = State::new(actors, requests, successes);
    let mut arrivals = requests.iter().enumerate().peekable();
    while state.replay.runs.len() <= max_runs {
        if let Some((run, _)) = arrivals.next_if(|(_, request)| state.precedes_events(request)) {
            state.admit(run);
        } else if !state.play_event() {
            return Ok(state.replay);
        }
    }
    Err(TooManyRuns)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Event {
    Deadline,
    Release,
    /// The end of the pause or blackout that holds a run.
    Resume,
}

#[derive(Clone, Default)]
struct JobState {
    active: Option<usize>,
    /// The waiting perishable run.
    perishable: Option<usize>,
    /// The waiting owed runs, oldest first. Only the first is in the lock's queue.
    owed: VecDeque<usize>,
    /// The last retry that was waiting at the start. It blocks the perishable runs until it has started.
    retry: Option<usize>,
    /// The late run of `catch_up = "latest"` that is held. The next trigger supersedes it.
    held_late: Option<usize>,
    /// How many runs of a backlog are held. A trigger at the end of the hold queues behind them.
    held_backlog: usize,
}

#[derive(Default)]
struct LockState {
    /// Oldest first.
    holders: Vec<usize>,
    queue: BTreeMap<usize, usize>,
}

struct State<'a> {
    actors: &'a [Actor],
    replay: Replay,
    jobs: Vec<JobState>,
    locks: Vec<LockState>,
    events: BinaryHeap<Reverse<(Time, Event, Rank, usize)>>,
    /// For a downstream actor and a scheduled time, the upstream actors that have succeeded.
    joins: HashMap<(usize, Time), Vec<usize>>,
    places: usize,
    /// The number of runs that have arrived.
    arrivals: usize,
    /// The indexes in `replay.runs` that new runs may reuse. Only a [`stream`] has any.
    vacant: Vec<usize>,
}

/// Hostile logs can have durations that overflow a date.
fn after(time: Time, duration: Duration) -> Time {
    TimeDelta::from_std(duration).ok().and_then(|delta| time.checked_add_signed(delta)).unwrap_or(Time::MAX_UTC)
}

impl<'a> State<'a> {
    /// The `requests` become the first runs. None of them has arrived yet.
    fn new(actors: &'a [Actor], requests: &[Request], successes: &[(usize, Time)]) -> Self {
        let mut state = Self {
            actors,
            replay: Replay { runs: requests.iter().map(|it| Run::new(*it, actors)).collect(), grants: Vec::new() },
            jobs: vec![JobState::default(); actors.len()],
            locks: Vec::new(),
            events: BinaryHeap::new(),
            joins: HashMap::new(),
            places: 0,
            arrivals: 0,
            vacant: Vec::new(),
        };
        let locks = state.replay.runs.iter().map(|run| run.lock).chain(actors.iter().map(|actor| actor.lock));
        state.locks.resize_with(locks.max().map_or(0, |last| last + 1), LockState::default);
        successes.iter().for_each(|(actor, at)| drop(state.count_success(*actor, *at)));
        for (id, request) in requests.iter().enumerate() {
            if request.kind == TriggerKind::Retry && matches!(request.entry, Entry::Waiting { .. }) {
                state.jobs[request.actor].retry = Some(id);
            }
        }
        state
    }

    fn add(&mut self, run: Run) -> usize {
        if let Some(id) = self.vacant.pop() {
            self.replay.runs[id] = run;
            return id;
        }
        self.replay.runs.push(run);
        self.replay.runs.len() - 1
    }

    fn precedes_events(&self, request: &Request) -> bool {
        let job = &self.jobs[request.actor];
        let has_waiter = job.perishable.is_some() || job.held_backlog > 0;
        let next_event = self.events.peek().map(|Reverse((at, ..))| *at);
        next_event.is_none_or(|at| request.arrival < at || request.arrival == at && !has_waiter)
    }

    /// Plays the first arrival of a run.
    fn admit(&mut self, id: usize) {
        self.arrivals += 1;
        let run = &mut self.replay.runs[id];
        run.rank =
            Rank { is_downstream: matches!(run.request.entry, Entry::Downstream { .. }), arrival: self.arrivals };
        let now = run.request.arrival;
        self.arrive(id, now);
    }

    fn schedule(&mut self, at: Time, event: Event, id: usize) {
        self.events.push(Reverse((at, event, self.replay.runs[id].rank, id)));
    }

    /// Returns `false` if no event is left.
    fn play_event(&mut self) -> bool {
        let Some(Reverse((now, event, _, run))) = self.events.pop() else { return false };
        match event {
            Event::Release => self.release(run, now),
            Event::Deadline => self.time_out(run, now),
            Event::Resume => self.resume(run, now),
        }
        true
    }

    fn arrive(&mut self, id: usize, now: Time) {
        let Request { actor, entry, .. } = self.replay.runs[id].request;
        let policy = self.actors[actor].policy;
        if let Entry::Holding { slot, .. } = entry {
            return self.grant(id, now, Some(slot));
        }
        if self.replay.runs[id].fate != Fate::Waiting || self.interrupt(id, now) {
            return;
        }
        let is_new = self.replay.runs[id].resumed_at.is_none();
        let is_trigger = is_new && entry == Entry::Scheduled;
        if let Some(late) = self.jobs[actor].held_late.take_if(|_| is_trigger) {
            self.close(late, Fate::Missed { at: now, reason: MissedReason::Superseded }, now);
        }
        if is_trigger && self.joins_backlog(actor) {
            let run = &mut self.replay.runs[id];
            (run.is_owed, run.is_backlog) = (true, true);
        }
        let is_owed = self.replay.runs[id].is_owed;
        let Wait { for_host, for_lock, .. } = policy.wait(if is_owed { Cause::Rerun } else { Cause::Trigger });
        let replaces = policy.replaces() && !is_owed;
        if let Some(retry) = self.blocking_retry(id).filter(|_| replaces) {
            self.close(retry, Fate::Skipped { at: now, reason: SkipReason::Superseded }, now);
        }
        let is_free = self.find_blocker(id, now) && (!is_owed || self.jobs[actor].owed.is_empty());
        let is_claim = is_new && matches!(entry, Entry::Scheduled | Entry::Manual(_));
        let own_holder = self.jobs[actor].active.filter(|run| Some(*run) == self.replay.runs[id].blocker);
        if is_claim && !is_free && (for_lock == Overlap::Skip || replaces && own_holder.is_none()) {
            return self.close(id, Fate::Skipped { at: now, reason: SkipReason::LockHeld }, now);
        }
        match self.jobs[actor].perishable.filter(|_| !is_owed) {
            Some(older) if replaces => {
                self.close(older, Fate::Skipped { at: now, reason: SkipReason::Superseded }, now)
            }
            Some(_) => return self.close(id, Fate::Skipped { at: now, reason: SkipReason::AlreadyWaiting }, now),
            None => {}
        }
        if is_free {
            return self.grant(id, now, None);
        }
        let deadline = match (entry, for_lock) {
            (Entry::Waiting { until, .. }, _) if is_new => until,
            (_, Overlap::Wait(limit) | Overlap::Replace(limit)) => after(now, limit),
            (_, Overlap::Skip) => after(now, for_host),
        };
        self.wait(id, now, deadline);
        if let Some(holder) = own_holder.filter(|_| replaces) {
            self.replace(holder, now);
        }
    }

    /// Holds or ends a run if a pause or a blackout applies to it now, and returns whether one does.
    fn interrupt(&mut self, id: usize, now: Time) -> bool {
        let Run { request, lock, .. } = self.replay.runs[id];
        let closures = &self.actors[request.actor].closures;
        match closures.interrupt(&self.replay.runs[id], now) {
            None => return false,
            Some(Interruption::Missed(reason)) => self.close(id, Fate::Missed { at: now, reason }, now),
            Some(Interruption::HeldUntil(end)) => {
                self.stop_waiting(id);
                let (run, job) = (&mut self.replay.runs[id], &mut self.jobs[request.actor]);
                closures.promote(run);
                job.held_backlog += usize::from(run.is_backlog);
                if !run.is_owed {
                    job.held_late = Some(id);
                }
                if end < Time::MAX_UTC {
                    self.schedule(end, Event::Resume, id);
                }
                self.serve(lock, now, None);
            }
        }
        true
    }

    fn resume(&mut self, id: usize, now: Time) {
        let run = &mut self.replay.runs[id];
        let job = &mut self.jobs[run.request.actor];
        job.held_backlog -= usize::from(run.is_backlog);
        job.held_late.take_if(|late| *late == id);
        (run.resumed_at, run.blocker, run.behind) = (Some(now), None, None);
        self.arrive(id, now);
    }

    fn blocking_retry(&self, id: usize) -> Option<usize> {
        let runs = &self.replay.runs;
        self.jobs[runs[id].request.actor].retry.filter(|retry| !runs[id].is_owed && runs[*retry].fate == Fate::Waiting)
    }

    fn joins_backlog(&self, actor: usize) -> bool {
        let (job, most) = (&self.jobs[actor], self.actors[actor].policy.max_backlog as usize);
        let is_backlog = |run: &&usize| self.replay.runs[**run].is_backlog;
        let waiting = job.owed.iter().filter(is_backlog).take(most).count();
        (waiting > 0 || job.active.iter().any(|run| is_backlog(&run))) && waiting < most
    }

    /// Returns whether a run may have a slot. If not, records what is in its way.
    fn find_blocker(&mut self, id: usize, now: Time) -> bool {
        let Run { request, lock, .. } = self.replay.runs[id];
        let (own, has_room) = (self.jobs[request.actor].active.or(self.blocking_retry(id)), self.has_room(id));
        let behind = if own.is_none() && has_room { self.next_waiter(lock, now) } else { None };
        let behind = behind.filter(|waiter| *waiter != id);
        let is_free = own.is_none() && has_room && behind.is_none();
        if !is_free {
            let run = &mut self.replay.runs[id];
            (run.blocker, run.behind) = (own.or(self.locks[lock].holders.first().copied()), behind);
        }
        is_free
    }

    fn has_room(&self, id: usize) -> bool {
        let (runs, holders) = (&self.replay.runs, &self.locks[self.replay.runs[id].lock].holders);
        holders.iter().chain([&id]).all(|run| holders.len() < runs[*run].limit as usize)
    }

    /// Returns the first waiter that its own job does not block, and whose pause or blackout is not starting.
    fn next_waiter(&self, lock: usize, now: Time) -> Option<usize> {
        self.locks[lock].queue.values().copied().find(|id| {
            let run = &self.replay.runs[*id];
            self.jobs[run.request.actor].active.or(self.blocking_retry(*id)).is_none()
                && self.actors[run.request.actor].closures.interrupt(run, now).is_none()
        })
    }

    fn wait(&mut self, id: usize, now: Time, deadline: Time) {
        let Run { request, is_owed, .. } = self.replay.runs[id];
        let job = &mut self.jobs[request.actor];
        if is_owed {
            job.owed.push_back(id);
        } else {
            job.perishable = Some(id);
        }
        if !is_owed || job.owed.len() == 1 {
            self.join_queue(id);
        }
        let interruption = self.actors[request.actor].closures.next_interruption(&self.replay.runs[id], now);
        let deadline = interruption.map_or(deadline, |at| at.min(deadline));
        if deadline < Time::MAX_UTC {
            self.schedule(deadline, Event::Deadline, id);
        }
    }

    fn join_queue(&mut self, id: usize) {
        self.places += 1;
        self.replay.runs[id].place = Some(self.places);
        self.locks[self.replay.runs[id].lock].queue.insert(self.places, id);
    }

    fn stop_waiting(&mut self, id: usize) {
        let run = &mut self.replay.runs[id];
        let (job, place) = (&mut self.jobs[run.request.actor], run.place.take());
        place.map(|place| self.locks[run.lock].queue.remove(&place));
        job.perishable.take_if(|waiting| *waiting == id);
        if let Some(index) = job.owed.iter().position(|waiting| *waiting == id) {
            job.owed.remove(index);
            if let Some(next) = job.owed.front().copied().filter(|_| index == 0) {
                self.join_queue(next);
            }
        }
    }

    /// Ends a run that has not started. If it was an exclusive waiter, those behind it may start.
    fn close(&mut self, id: usize, fate: Fate, now: Time) {
        self.replay.runs[id].fate = fate;
        if self.replay.runs[id].place.is_some() || self.replay.runs[id].is_owed {
            self.stop_waiting(id);
            self.serve(self.replay.runs[id].lock, now, None);
        }
    }

    fn time_out(&mut self, id: usize, now: Time) {
        let Run { request, fate, is_owed, .. } = self.replay.runs[id];
        let has_wait_for = self.actors[request.actor].policy.lock_wait().is_some();
        if fate != Fate::Waiting || self.interrupt(id, now) {
            return;
        }
        // The holder may have changed during the wait, and the daemon records the current one.
        self.find_blocker(id, now);
        let fate = if is_owed || !has_wait_for && request.kind == TriggerKind::After {
            Fate::Missed { at: now, reason: MissedReason::StartDeadline }
        } else {
            Fate::Skipped { at: now, reason: SkipReason::WaitTimedOut }
        };
        self.close(id, fate, now);
    }

    fn grant(&mut self, id: usize, now: Time, slot: Option<u32>) {
        let Run { request, lock, .. } = self.replay.runs[id];
        let (runs, holders) = (&self.replay.runs, &self.locks[lock].holders);
        let is_taken =
            |number| holders.iter().any(|it| matches!(runs[*it].fate, Fate::Held { slot, .. } if slot == number));
        let slot = slot.or_else(|| (1..).find(|number| !is_taken(*number))).unwrap_or(1);
        let to = after(now, request.duration.unwrap_or(self.actors[request.actor].duration));
        self.stop_waiting(id);
        self.replay.runs[id].fate = Fate::Held { from: now, to, slot, is_replaced: false };
        self.jobs[request.actor].active = Some(id);
        self.locks[lock].holders.push(id);
        self.replay.grants.push(id);
        self.schedule(to, Event::Release, id);
    }

    /// The holder is assumed to exit as soon as it gets SIGTERM.
    fn replace(&mut self, holder: usize, now: Time) {
        if let Fate::Held { to, is_replaced, .. } = &mut self.replay.runs[holder].fate {
            (*to, *is_replaced) = (now, true);
            self.release(holder, now);
        }
    }

    fn release(&mut self, id: usize, now: Time) {
        let Run { request, lock, fate, is_backlog, .. } = self.replay.runs[id];
        let Some(index) = self.locks[lock].holders.iter().position(|holder| *holder == id) else { return };
        self.locks[lock].holders.remove(index);
        self.jobs[request.actor].active.take_if(|active| *active == id);
        // The stores create downstream runs in the transaction that frees the lock, before any waiter can take it.
        let has_succeeded =
            self.actors[request.actor].succeeds && matches!(fate, Fate::Held { is_replaced: false, .. });
        let downstream = if has_succeeded { self.queue_downstream(request, is_backlog, now) } else { Vec::new() };
        self.serve(lock, now, Some(id));
        self.serve(self.actors[request.actor].lock, now, Some(id));
        for new in downstream {
            let run = &mut self.replay.runs[new];
            if run.behind.take().is_some() && run.hold().is_none() {
                self.find_blocker(new, now);
            }
        }
    }

    /// Returns the new runs.
    fn queue_downstream(&mut self, upstream: Request, is_backlog: bool, now: Time) -> Vec<usize> {
        let mut queued = Vec::new();
        for actor in self.count_success(upstream.actor, upstream.scheduled_at) {
            let (entry, kind) = (Entry::Downstream { is_backlog }, TriggerKind::After);
            let request =
                Request { actor, entry, kind, arrival: now, duration: None, ignores_pauses: false, ..upstream };
            let run = Run::new(request, self.actors);
            if !matches!(self.actors[actor].closures.interrupt(&run, now), Some(Interruption::Missed(_))) {
                let id = self.add(run);
                self.admit(id);
                queued.push(id);
            }
        }
        queued
    }

    /// Grants the lock to waiters for as long as the first one fits.
    fn serve(&mut self, lock: usize, now: Time, released_by: Option<usize>) {
        while let Some(id) = self.next_waiter(lock, now).filter(|id| self.has_room(*id)) {
            self.replay.runs[id].released_by = released_by;
            self.grant(id, now, None);
        }
    }

    /// Returns the downstream actors whose upstream actors have now all succeeded for this time.
    fn count_success(&mut self, actor: usize, scheduled_at: Time) -> Vec<usize> {
        let is_complete = |downstream: &usize| {
            let successes = self.joins.entry((*downstream, scheduled_at)).or_default();
            let is_new = !successes.contains(&actor);
            successes.extend(is_new.then_some(actor));
            is_new && successes.len() == self.actors[*downstream].upstreams
        };
        self.actors[actor].downstream.iter().copied().filter(is_complete).collect()
    }
}
