//! An incident lasts from the first alert about a problem to its recovery. Every kind has the same life cycle:
//!
//! | Step | When | Taken by |
//! |---|---|---|
//! | Open | A problem is found | `sink` for jobs, `detect::cluster` for the cluster |
//! | Repeat | [`Incident::repeats_failure`] or [`Incident::needs_reminder`] says so | `sink`, `review` |
//! | Excuse | A mute, pause, window or drain covers it. It is repeated when that ends. | `sink`, `review` |
//! | Close | The problem ends, or its job or host is removed | Whatever opened it, or `review` |
//!
//! Each destination has its own [`Incident`], stored as a row of `incidents`. `local` takes the same steps over a file,
//! for the problems that a host must report without the database.

pub(super) mod ending;
mod latest_facts;
pub(super) mod local;
mod name;
pub(super) mod review;
pub(super) mod sink;
pub(super) mod step;
#[cfg(test)]
mod tests;

use std::time::Duration;

use crate::job::webhook::Reminders;
use crate::store::outbox::IncidentRow;
pub(super) use name::{ClusterProblem, JobProblem};

/// A further failure alerts again after this time, so a nightly job alerts on every night.
const REPEAT_FAILURE_AFTER: Duration = Duration::from_secs(12 * 3_600);

const DEFAULT_REMINDER_INTERVAL: Duration = Duration::from_secs(24 * 3_600);

/// An open incident, as one destination knows it.
#[derive(Clone, Copy, Debug)]
struct Incident {
    /// Whether the problem is a state that still holds, such as a late job, and not a past event, such as a failure.
    is_lasting: bool,
    /// The time since the last alert that was no reminder.
    since_alert: Duration,
    /// The time since the last alert or reminder.
    since_sent: Duration,
    is_excused: bool,
    /// The time since the last mute ended.
    since_mute: Option<Duration>,
    /// The time since the last pause, window or drain ended.
    since_pause: Option<Duration>,
}

impl Incident {
    fn of(row: &IncidentRow) -> Self {
        Self {
            is_lasting: row.is_lasting,
            since_alert: row.age,
            since_sent: row.since_sent.unwrap_or(Duration::MAX),
            is_excused: row.is_muted || row.is_paused,
            since_mute: row.since_mute,
            since_pause: row.since_pause,
        }
    }

    /// Whether a further failure of the job is sent. `reminders` is `None` for a command.
    fn repeats_failure(&self, reminders: Option<Reminders>) -> bool {
        let is_old = self.since_alert > REPEAT_FAILURE_AFTER && reminders != Some(Reminders::Never);
        is_old || self.has_outlasted_excuse(Duration::ZERO)
    }

    /// Whether the incident is repeated although nothing new has happened. After a pause, the work first gets
    /// `time_to_resume`.
    fn needs_reminder(&self, reminders: Option<Reminders>, time_to_resume: Duration) -> bool {
        let is_due = match reminders {
            Some(Reminders::Every(interval)) => self.since_sent >= interval,
            Some(Reminders::Default) => self.is_lasting && self.since_sent >= DEFAULT_REMINDER_INTERVAL,
            Some(Reminders::Never) | None => false,
        };
        !self.is_excused && (is_due || self.has_outlasted_excuse(time_to_resume))
    }

    /// Whether an excuse has ended since the incident was last sent.
    fn has_outlasted_excuse(&self, time_to_resume: Duration) -> bool {
        let since_pause = self.since_pause.filter(|time| *time >= time_to_resume);
        self.since_mute.into_iter().chain(since_pause).any(|time| time < self.since_sent)
    }
}
