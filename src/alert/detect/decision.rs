//! Decides from a job's history whether a result requires a notification.

use crate::store::alerts::Standing;
use crate::store::{NotifiedState, TriggerOutcome};
use crate::trigger::RunState;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Decision {
    /// Send a failure or recovery, once the notification lease is available, and then record this state.
    Send(NotifiedState),
    /// A further failure of a series that was reported. Each destination's incident decides whether it is sent.
    Further,
    /// Record this state without sending anything.
    Record(NotifiedState),
    /// The decision depends on a notification that another host is still delivering.
    CheckAgain,
    Nothing,
}

/// A series of failures is reported once, by the first failure that finds it unreported and at least `threshold` long.
/// It is reported again by a failure in another state, such as a lost run after a failed one.
/// A success is reported only after a series that was reported, and only if no later time has failed.
pub(crate) fn decide(standing: &Standing, threshold: u32) -> Decision {
    let TriggerOutcome { state, ended_at, failures, last_success, told, is_being_told, .. } = standing.outcome;
    // `None` means never and compares less than any time.
    let ended_at = Some(ended_at);
    if state == RunState::Succeeded {
        return match told.recovery_due {
            // Another host may be sending the alert from which this run recovers.
            _ if is_being_told => Decision::CheckAgain,
            false => Decision::Nothing,
            // The reported series extends past this success, so that the next failure does not begin another.
            true if standing.is_outdated => {
                Decision::Record(NotifiedState { through: told.through.max(ended_at), ..told })
            }
            true => Decision::Send(NotifiedState { through: ended_at, recovery_due: false }),
        };
    }
    // A recovery that could not be sent must not hide the next series.
    let is_reported = told.recovery_due && told.through >= last_success;
    // A problem with an older time is still news, unless a recovery has covered it or a repair has merely failed.
    let is_failed_repair = standing.rerun_at.is_some() && state != RunState::Missed;
    let is_stale = standing.is_outdated && (told.through >= ended_at || is_failed_repair);
    let changes_kind = standing.told_state.is_some_and(|told| told != state) && ended_at >= told.through;
    if failures < u64::from(threshold) || is_stale {
        return Decision::Nothing;
    }
    if is_reported && !changes_kind {
        return if ended_at > told.through && !standing.is_outdated { Decision::Further } else { Decision::Nothing };
    }
    Decision::Send(NotifiedState { through: ended_at, recovery_due: true })
}

#[cfg(test)]
mod tests;
