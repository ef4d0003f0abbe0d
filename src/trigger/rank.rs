//! The order in which hosts try to claim a trigger.
//!
//! Ranking spreads runs across hosts and avoids competing claims. Correctness does not depend on it.

use std::hash::{Hash, Hasher};
use std::time::Duration;

use siphasher::sip::SipHasher13;

use super::Trigger;
use crate::fleet::InstanceId;

/// The maximum claim delay, and so the most that dead higher-ranked hosts can delay a run.
const MAX_DELAY: Duration = Duration::from_secs(1);

/// The delay between consecutive ranks.
const STEP: Duration = Duration::from_millis(250);

/// Up to this fleet size, every rank has its own delay.
const SMALL_FLEET: usize = 5;

/// The number of ranks that have their own delay in a larger fleet.
const LEADING_RANKS: usize = 2;

/// Returns the position of `me` in the order in which live daemons claim `trigger`. Rank 0 claims immediately.
///
/// This is rendezvous hashing: a score depends only on the daemon and the trigger, so adding or removing a daemon does
/// not reorder the others. If hosts disagree about who is alive, the unique key of `runs` decides between their claims.
/// `live` does not have to contain `me`.
pub fn rank(trigger: &Trigger, me: InstanceId, live: &[InstanceId]) -> usize {
    let mine = (score(trigger, me), me);
    live.iter().filter(|other| **other != me && (score(trigger, **other), **other) < mine).count()
}

/// Whether a daemon of this rank is one of the many that share the last place in a large fleet.
pub(crate) fn is_standby(rank: usize, live: usize) -> bool {
    live > SMALL_FLEET && rank >= LEADING_RANKS
}

/// Returns how long a daemon of this rank waits before it claims, in a fleet of `live` daemons.
///
/// In a large fleet, all but the first two ranks use a delay that depends only on the daemon. One query then checks all
/// of its simultaneous triggers, and the daemons do not all query at the same moment.
pub fn claim_delay(rank: usize, live: usize, me: InstanceId) -> Duration {
    if !is_standby(rank, live) {
        return STEP.saturating_mul(u32::try_from(rank).unwrap_or(u32::MAX)).min(MAX_DELAY);
    }
    let base = STEP * 2;
    let spread = (MAX_DELAY - base).as_millis();
    base + Duration::from_millis((me.as_uuid().as_u128() % spread) as u64)
}

/// Uses SipHash with fixed keys because, unlike the standard hasher, it is stable across hosts and versions.
fn score(trigger: &Trigger, instance: InstanceId) -> u64 {
    let mut hasher = SipHasher13::new_with_keys(0x6372_6f6e, 0x006c_6174_6368);
    trigger.job.as_str().hash(&mut hasher);
    trigger.scheduled_at.timestamp_millis().hash(&mut hasher);
    instance.as_uuid().as_bytes().hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use chrono::DateTime;

    use super::*;
    use crate::job::JobName;

    #[test]
    fn runs_spread_evenly_and_every_rank_is_taken_once() {
        let live: Vec<_> = (0..3).map(|_| InstanceId::generate()).collect();
        let job = JobName::new("backup").expect("a valid name");
        let mut first = [0_u32; 3];
        for second in 0..3_000 {
            let at = DateTime::from_timestamp(1_800_000_000 + second, 0).expect("in range");
            let trigger = Trigger::scheduled(job.clone(), at);
            let ranks: Vec<_> = live.iter().map(|me| rank(&trigger, *me, &live)).collect();
            let mut sorted = ranks.clone();
            sorted.sort_unstable();
            assert_eq!(sorted, [0, 1, 2]);
            first[ranks.iter().position(|rank| *rank == 0).expect("one is first")] += 1;
        }
        assert!(first.iter().all(|n| (850..1_150).contains(n)), "{first:?}");
    }

    #[test]
    fn no_rank_waits_longer_than_a_second() {
        let me = InstanceId::generate();
        assert_eq!(claim_delay(0, 50, me), Duration::ZERO);
        assert_eq!([1, 2].map(|rank| claim_delay(rank, 3, me)), [STEP, 2 * STEP]);
        assert_eq!(claim_delay(1, 50, me), STEP);
        for (rank, live) in [(49, 50), (usize::MAX, 50), (usize::MAX, 1), (5, 5)] {
            assert!(claim_delay(rank, live, me) <= MAX_DELAY);
        }
    }

    #[test]
    fn in_a_large_fleet_later_ranks_share_one_delay() {
        let me = InstanceId::generate();
        assert!((2..50).all(|rank| claim_delay(rank, 50, me) == claim_delay(2, 50, me)));
        assert!(claim_delay(2, 50, me) > STEP, "the leading ranks claim earlier");
    }
}
