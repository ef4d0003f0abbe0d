//! Explains where a waiting run stands in the queue of its lock.

use super::Finding;
use crate::operator::lock_listing::describe_waiter;
use crate::operator::timestamp;
use crate::store::queues::{Waiter, Waiting};
use crate::trigger::RunId;

/// How many earlier waiters are named.
const MAX_NAMED: usize = 3;

/// Returns `None` if the run is not in a queue. `waiters` must be in order.
pub(crate) fn queue_finding(waiters: &[Waiter], run: RunId) -> Option<Finding> {
    let is_own = |waiter: &&Waiter| matches!(waiter.who, Waiting::Run { run: other, .. } if other == run);
    // A run is in several queues while hosts disagree about its lock.
    let own = waiters.iter().filter(is_own).max_by_key(|waiter| waiter.position.is_some())?;
    let queue: Vec<_> = waiters.iter().filter(|other| other.lock == own.lock && other.position.is_some()).collect();
    let (lock, length) = (&own.lock, queue.len());
    let sentence = match own.position {
        None => format!(
            "No host can start it at the moment. It keeps its place in the queue for lock {lock}, but later waiters \
             may pass it."
        ),
        Some(position) => {
            let ahead = queue.iter().take((position - 1).min(MAX_NAMED));
            let mut names: Vec<_> = ahead.map(|waiter| describe_waiter(waiter)).collect();
            names.extend((position - 1 > MAX_NAMED).then(|| format!("{} more", position - 1 - MAX_NAMED)));
            let behind = if names.is_empty() { String::new() } else { format!(", behind {}", names.join("; ")) };
            format!("It is at position {position} of {length} in the queue for lock {lock}{behind}.")
        }
    };
    let finding = Finding::new("queued", sentence).with("run", run.to_string()).with("lock", lock.as_str());
    Some(finding.with("position", own.position).with("queue_length", length).with("since", timestamp::json(own.since)))
}
