//! Who is told how jobs fare: commands after failures and recoveries, pings of monitoring services.
//!
//! All of it happens beside the runs: nothing here holds a lock, delays a run or is waited for longer than a
//! moment when the daemon stops. A streak of failures is counted over the fleet, in the shared history, so that it
//! doesn't matter which host had which run; what was told of it is noted there, too.
//!
//! ```text
//!   ended -> nothing to tell
//!         -> this host alone may tell, for two minutes -> the command went well -> noted: told
//!                                                      -> it failed             -> not told: the next end tries again
//!
//!   failure, failure, ... (failures_before_notice in a row) -> on_failure, once a streak
//!   success after a streak that was told                    -> on_recovery
//!   no success for alert_if_no_success                  -> on_failure, once a silence
//!   success after a silence that was told               -> on_recovery, unless it was told already
//! ```
//! Failed, lost and missed runs are failures; skipped and cancelled ones count neither way, and of the attempts at
//! one trigger the last one counts. They count in the order in which they ended. Each notice is told at least once as
//! long as the job goes on to fail, or to succeed: a host that dies, or is cut off, between its command's end and the
//! note of it leaves it to another to tell it again. What nothing comes after is not tried again.

mod command;
mod decision;
mod line;
mod object;
mod ping;
mod teller;

use std::sync::Arc;

use chrono::{DateTime, Utc};

use crate::events;
use crate::fleet::HostName;
use crate::job::{Job, JobName};
use crate::shim::Spawner;
use crate::store::{Due, EndOf, SharedStore, Silence};
use crate::trigger::{MissedReason, RunState, Target, Trigger};
use line::{Lines, Queued};
pub use ping::ping_once;
pub(super) use ping::{Pings, Signal};
use teller::{Subject, Teller, Waiting};

/// Something that may be worth a notice.
#[derive(Clone, Debug)]
pub enum Occasion {
    /// A run is over, and the history has it.
    Ended {
        /// Of which trigger.
        trigger: Trigger,
        /// What it came to.
        state: RunState,
        /// Why, where the state alone doesn't say.
        reason: Option<String>,
    },
    /// Triggers are over without a row each, and the history has them.
    Missed {
        /// The first.
        from: DateTime<Utc>,
        /// The last.
        to: DateTime<Utc>,
        /// How many, at least.
        count: u64,
        /// Why.
        reason: MissedReason,
    },
}

/// What an occasion looks like before the history is asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    Success,
    Failure,
    /// Or nobody knows: of a run that was cancelled an earlier attempt may be in force, and one that was lost may be
    /// run again.
    Neither,
}

impl Occasion {
    fn end_of(&self, job: &JobName, target: &Target) -> EndOf {
        match self {
            Self::Ended { trigger, .. } => EndOf::Trigger(trigger.clone()),
            Self::Missed { from, to, .. } => {
                EndOf::Range { job: job.clone(), target: target.clone(), from: *from, to: *to }
            }
        }
    }

    fn outcome(&self) -> Outcome {
        match self {
            Self::Ended { state: RunState::Succeeded, .. } => Outcome::Success,
            Self::Ended { state: RunState::Failed, .. } => Outcome::Failure,
            Self::Missed { reason, .. } if reason.is_failure() => Outcome::Failure,
            Self::Ended { .. } | Self::Missed { .. } => Outcome::Neither,
        }
    }

    /// Why it went wrong, in a word or a few.
    fn why(&self) -> String {
        match self {
            Self::Ended { state, reason, .. } => reason.clone().unwrap_or_else(|| state.to_string()),
            Self::Missed { count, reason, .. } => {
                format!("missed {count} trigger{}: {reason}", if *count == 1 { "" } else { "s" })
            }
        }
    }
}

/// The way to those who tell. Dropped, what is under way is told no more.
#[derive(Debug)]
pub struct Notifier {
    lines: Lines<Teller>,
    pub(super) pings: Arc<Pings>,
}

impl Notifier {
    /// Nothing to tell yet.
    pub fn new(host: HostName, store: SharedStore, spawner: Arc<Spawner>) -> Self {
        let pings = Arc::new(Pings::new());
        Self { lines: Lines::new(Teller::new(host, store, spawner, pings.clone())), pings }
    }

    /// Takes an occasion in, if the job has commands for any. Those of one job are judged and told one after the
    /// other.
    pub fn take(&self, job: &Arc<Job>, target: &Target, occasion: Occasion) {
        let has_commands =
            job.notices.as_ref().is_some_and(|notices| notices.on_failure.is_some() || notices.on_recovery.is_some());
        if !has_commands {
            return;
        }
        self.queue(job, Subject::End { target: target.clone(), occasion });
    }

    /// Takes in that a silence has to be told, or its end; whether or not the job has commands, for the log says it,
    /// too. Of several hosts that find it one tells.
    pub fn take_silence(&self, job: &Arc<Job>, silence: Silence, due: Due) {
        self.queue(job, Subject::Silence { silence: Box::new(silence), due });
    }

    fn queue(&self, job: &Arc<Job>, subject: Subject) {
        match self.lines.queue(&job.name, Waiting { job: job.clone(), subject }) {
            Queued::Waits => {}
            Queued::InPlaceOfTheOldest => events::notice_dropped(&job.name),
            Queued::Closed => events::notice_failed(&job.name, "the daemon is shutting down"),
        }
    }

    /// As [`Self::take`], for a failure that this host has found and not made: monitoring services hear of it
    /// from nobody else.
    pub fn take_found(&self, job: &Arc<Job>, target: &Target, occasion: Occasion) {
        if let Some(url) = job.notices.as_ref().and_then(|notices| notices.ping_url.as_ref()) {
            self.pings.say(&job.name, url, Signal::Failure, &occasion.why());
        }
        self.take(job, target, occasion);
    }

    /// Whether any command is running, or is to run.
    pub fn is_telling(&self) -> bool {
        self.lines.is_busy()
    }

    /// Whether any ping is on its way.
    pub fn is_pinging(&self) -> bool {
        self.pings.is_busy()
    }

    /// Waits until everything is told that was taken in before, and takes nothing in any more; for a daemon that ends.
    ///
    /// # Cancel safety
    /// Safe: what was not told by then is told no more.
    pub async fn finish(&self) {
        self.lines.finish().await;
        self.pings.finish().await;
    }
}
