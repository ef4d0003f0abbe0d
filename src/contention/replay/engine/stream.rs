//! A replay whose memory depends on the runs that are open at once, and not on its length.
//!
//! From time to time, a sweep reports the runs that can no longer change, and lets new runs reuse their indexes.

use std::cmp::Reverse;
use std::collections::HashSet;
use std::time::Duration;

use super::{Event, State};
use crate::contention::replay::{Actor, Fate, Request, Run, Time, TooManyRuns};

/// The least number of runs between two sweeps.
const SWEEP_INTERVAL: usize = 1_024;

/// The most runs that a sweep may have to keep. With the room for new ones, they take about 100 MB.
const MAX_KEPT: usize = 200_000;

/// The inputs of [`play`](super::play), apart from the triggers.
pub(in crate::contention) struct Stream<'a> {
    pub actors: &'a [Actor],
    /// In order of arrival. They come before the triggers that arrive at the same time.
    pub open: &'a [Request],
    pub successes: &'a [(usize, Time)],
    /// The longest time from the scheduled time of a trigger to its arrival.
    pub max_delay: Duration,
    pub max_runs: usize,
}

impl Stream<'_> {
    /// Plays `triggers`, which are in order of arrival, and returns the number of runs. `report` receives each run once,
    /// with the waiter or else the holder that was in its way. The indexes within a reported run have no meaning.
    pub(in crate::contention) fn play(
        &self,
        triggers: impl Iterator<Item = Request>,
        mut report: impl FnMut(&Run, Option<&Run>),
    ) -> Result<usize, TooManyRuns> {
        let mut state = State::new(self.actors, self.open, self.successes);
        let (mut open, mut triggers) = (self.open.iter().enumerate().peekable(), triggers.peekable());
        // A sweep visits every actor and every run that it keeps, so it must not happen more often than they add up to.
        let (interval, mut next_sweep) = (SWEEP_INTERVAL + self.actors.len(), 0);
        while state.arrivals <= self.max_runs {
            let trigger = triggers.peek().copied();
            let work = open.peek().copied().filter(|(_, work)| trigger.is_none_or(|it| work.arrival <= it.arrival));
            if let Some((id, _)) = work.filter(|(_, work)| state.precedes_events(work)) {
                open.next();
                state.admit(id);
            } else if let Some(trigger) = triggers.next_if(|it| work.is_none() && state.precedes_events(it)) {
                if state.arrivals >= next_sweep {
                    let kept = state.sweep(&mut report);
                    if kept > MAX_KEPT {
                        break;
                    }
                    state.forget_joins(trigger.arrival - self.max_delay);
                    next_sweep = state.arrivals + interval + kept;
                }
                let id = state.add(Run::new(trigger, self.actors));
                state.admit(id);
            } else if !state.play_event() {
                let runs = &state.replay.runs;
                runs.iter()
                    .filter(|run| !run.is_reported)
                    .for_each(|run| report(run, obstacle(run).map(|id| &runs[id])));
                return Ok(state.arrivals);
            }
        }
        Err(TooManyRuns)
    }
}

fn obstacle(run: &Run) -> Option<usize> {
    run.behind.or(run.blocker)
}

impl State<'_> {
    /// Reports the runs that are settled, vacates those that nothing refers to, and returns how many runs remain.
    fn sweep(&mut self, report: &mut impl FnMut(&Run, Option<&Run>)) -> usize {
        let is_final = self.final_runs();
        let runs = &mut self.replay.runs;
        let mut is_needed = vec![false; runs.len()];
        for id in 0..runs.len() {
            let other = obstacle(&runs[id]);
            if runs[id].is_reported {
                continue;
            }
            if is_final[id] && other.is_none_or(|other| is_final[other]) {
                report(&runs[id], other.map(|other| &runs[other]));
                runs[id].is_reported = true;
            } else {
                [Some(id), runs[id].blocker, runs[id].behind].into_iter().flatten().for_each(|id| is_needed[id] = true);
            }
        }
        let holders = self.locks.iter().flat_map(|lock| lock.holders.iter().copied());
        let remembered = self.jobs.iter().flat_map(|job| [job.retry, job.held_late]).flatten();
        holders.chain(remembered).for_each(|id| is_needed[id] = true);
        // The deadline of a run that has started, or the end of one that was replaced, must not hit another run.
        self.events.retain(|Reverse((.., id))| is_needed[*id]);
        self.replay.grants.clear();
        self.vacant = (0..runs.len()).filter(|id| !is_needed[*id]).collect();
        runs.len() - self.vacant.len()
    }

    /// Returns for each run whether no later event can change it.
    fn final_runs(&self) -> Vec<bool> {
        let runs = &self.replay.runs;
        let mut is_final = Vec::from_iter(runs.iter().map(|run| run.fate != Fate::Waiting));
        let holders = self.locks.iter().flat_map(|lock| &lock.holders);
        let replaceable = holders.filter(|id| self.actors[runs[**id].request.actor].policy.replaces());
        let resuming =
            self.events.iter().filter_map(|Reverse((_, event, _, id))| (*event == Event::Resume).then_some(id));
        replaceable.chain(resuming).for_each(|id| is_final[*id] = false);
        is_final
    }

    /// Forgets the successes for the scheduled times before `oldest`, unless a remaining run is for that time.
    fn forget_joins(&mut self, oldest: Time) {
        let holders = self.locks.iter().flat_map(|lock| &lock.holders).map(|id| &self.replay.runs[*id]);
        let remaining = self.replay.runs.iter().filter(|run| !run.is_reported).chain(holders);
        let times: HashSet<Time> = remaining.map(|run| run.request.scheduled_at).collect();
        self.joins.retain(|(_, at), _| *at >= oldest || times.contains(at));
    }
}

#[cfg(test)]
mod tests;
