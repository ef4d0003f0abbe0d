//! A stream must give every run the fate that it has in a replay that keeps all runs.

use chrono::TimeDelta;
use fastrand::Rng;

use super::*;
use crate::contention::replay::{Closures, Entry, play};
use crate::job::test_support::job;
use crate::job::{CatchUp, Job, Overlap};
use crate::trigger::{Cause, TriggerKind, WaitPolicy};

const ACTORS: usize = 8;
const LENGTH: i64 = 8_000;
const MAX_DELAY: i64 = 40;

fn at(second: i64) -> Time {
    Time::UNIX_EPOCH + TimeDelta::seconds(1_000_000 + second)
}

/// The last actor runs after the first two, and the one before it after the third.
fn actors(rng: &mut Rng) -> Vec<Actor> {
    let mut actor = |number: usize| {
        let wait = Duration::from_secs(rng.u64(1..3_000));
        let overlap = [Overlap::Skip, Overlap::Wait(wait), Overlap::Replace(wait)][rng.usize(..3)];
        let mut periods =
            || (0..3).map(|_| rng.i64(..).rem_euclid(LENGTH)).map(|from| at(from)..at(from + 300)).collect();
        let closures =
            Closures { paused_until: None, windows: periods(), blackouts: periods(), catch_up: CatchUp::None };
        Actor {
            lock: rng.usize(..4),
            limit: rng.u32(1..4),
            duration: Duration::from_secs(rng.u64(1..30)),
            downstream: [7, 7, 6].get(number).into_iter().copied().collect(),
            upstreams: number.saturating_sub(5),
            closures,
            ..Actor::plain(WaitPolicy::of(&Job { overlap, ..job("* * * * *") }))
        }
    };
    (0..ACTORS).map(&mut actor).collect()
}

fn request(actor: usize, entry: Entry, scheduled: i64, arrival: i64) -> Request {
    let kind = if entry == Entry::Scheduled { TriggerKind::Schedule } else { TriggerKind::Manual };
    Request {
        actor,
        entry,
        scheduled_at: at(scheduled),
        arrival: at(arrival),
        duration: None,
        kind,
        ignores_pauses: false,
    }
}

fn describe(run: &Run, other: Option<&Run>) -> impl PartialEq + std::fmt::Debug + use<> {
    (run.request.actor, run.fate, run.resumed_at, other.map(|other| (other.rank, other.fate)))
}

#[test]
fn sweeps_change_no_run() {
    for seed in 0..12 {
        let mut rng = Rng::with_seed(seed);
        let actors = actors(&mut rng);
        let rerun = |_| request(rng.usize(..3), Entry::Manual(Cause::Rerun), 10 * rng.i64(0..50), rng.i64(0..LENGTH));
        let mut open = Vec::from_iter((0..20).map(rerun));
        let mut triggers = Vec::new();
        for actor in 0..6 {
            let delay = rng.i64(0..=MAX_DELAY);
            triggers.extend((0..LENGTH).step_by(10).map(|time| request(actor, Entry::Scheduled, time, time + delay)));
        }
        open.sort_by_key(|request| request.arrival);
        triggers.sort_by_key(|request| request.arrival);
        let mut all = [open.clone(), triggers.clone()].concat();
        all.sort_by_key(|request| request.arrival);
        let whole = play(&actors, &all, &[], usize::MAX).unwrap().runs;

        let max_delay = Duration::from_secs(MAX_DELAY.unsigned_abs());
        let stream = Stream { actors: &actors, open: &open, successes: &[], max_delay, max_runs: usize::MAX };
        let mut streamed = Vec::new();
        let count = stream.play(triggers.into_iter(), |run, other| streamed.push((run.rank, describe(run, other))));
        streamed.sort_by_key(|(rank, _)| *rank);
        assert!(whole.len() > 4 * SWEEP_INTERVAL);
        assert_eq!((count.unwrap(), streamed.len()), (whole.len(), whole.len()), "seed {seed}");
        for (run, found) in whole.iter().zip(streamed) {
            assert_eq!(found, (run.rank, describe(run, obstacle(run).map(|id| &whole[id]))), "seed {seed}");
        }
    }
}
