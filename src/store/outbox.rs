//! The notification outbox: durable queues of what still has to be sent.
//!
//! When a subscribed job ends or misses a trigger, a database trigger queues the *outcome* in the same transaction. A
//! daemon turns it into *notifications*, one for each destination, and any daemon delivers those. Both are rows of one
//! table. Each job, target and destination has its own queue, of which only the first row is handled.

mod incidents;
mod mutes;
mod queries;

use std::time::Duration;

use chrono::{DateTime, Utc};

pub(crate) use self::incidents::{Cause, IncidentRow, Unrecorded};
pub(crate) use self::mutes::Mute;
pub(super) use self::queries::undelivered_queues;
use crate::trigger::{RunState, Target};

/// The name of a queue's destination. What it refers to is defined only in the configuration files.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Destination {
    /// The queue holds outcomes.
    Undecided,
    /// The daemon's log.
    Log,
    /// `on_failure` and `on_recovery`. They share a queue, so that a recovery cannot overtake its failure.
    Command,
    Webhook(String),
    /// A destination of a later version.
    Unknown(String),
}

impl Destination {
    pub fn to_column(&self) -> String {
        match self {
            Self::Undecided => String::new(),
            Self::Log => "log".to_owned(),
            Self::Command => "command".to_owned(),
            Self::Webhook(name) => format!("notify.{name}"),
            Self::Unknown(text) => text.clone(),
        }
    }

    fn from_column(text: &str) -> Self {
        match (text, text.strip_prefix("notify.")) {
            (_, Some(name)) => Self::Webhook(name.to_owned()),
            ("", _) => Self::Undecided,
            ("log", _) => Self::Log,
            ("command", _) => Self::Command,
            _ => Self::Unknown(text.to_owned()),
        }
    }
}

/// A notification to queue.
#[derive(Clone, Debug)]
pub struct NewNotification<'a> {
    pub id: &'a str,
    pub job: &'a str,
    pub target: &'a Target,
    pub destination: &'a Destination,
    pub event: &'a str,
    pub payload: &'a str,
    /// The host that ran the job.
    pub host: Option<&'a str>,
}

/// The first row of a queue, without its payload.
#[derive(Clone, Debug)]
pub struct QueueHead {
    pub seq: i64,
    pub job: String,
    pub target: Target,
    pub destination: Destination,
    /// For an outcome, the state of the run.
    pub event: String,
    pub host: Option<String>,
    /// How many tries have begun.
    pub tries: i64,
    pub age: Duration,
    /// The time since the last try began.
    pub since_try: Duration,
    /// The time until the row is due, and the time since then. At least one is zero.
    pub due_in: Duration,
    pub due_for: Duration,
}

impl QueueHead {
    /// Whether the row is a missed time that is about to be decided. Nothing waits longer than this for that decision.
    pub(crate) fn is_recent_miss(&self) -> bool {
        const PATIENCE: Duration = Duration::from_secs(120);
        self.destination == Destination::Undecided && self.event == RunState::Missed.as_str() && self.age < PATIENCE
    }
}

/// A row that the caller may handle until its lease ends.
#[derive(Clone, Debug)]
pub struct Leased {
    pub payload: String,
    /// Whether other rows are waiting behind it.
    pub blocks_others: bool,
}

/// The notifications of one queue that are late, or that were abandoned in the last day.
#[derive(Clone, Debug)]
pub struct Undelivered {
    pub job: String,
    pub target: Target,
    pub destination: Destination,
    pub is_abandoned: bool,
    pub count: u64,
    /// When the oldest was queued.
    pub since: DateTime<Utc>,
    /// Why a try failed, if one has.
    pub error: Option<String>,
}

/// A problem of the cluster that a destination has been told about, and whose end it has not.
#[derive(Clone, Debug)]
pub struct OpenIncident {
    pub name: String,
    pub destination: Destination,
    /// Whether it concerns a host that was forgotten since.
    pub is_dismissed: bool,
}
