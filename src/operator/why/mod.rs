//! Explains what happened to one trigger, for `cronlatch why` and the run page.
//!
//! [`Evidence`] holds what the database records about the trigger and turns it into [`Finding`]s, each with a message
//! and JSON fields. The explanation is only as complete as those records: the history may have been pruned.

mod attempts;
mod daemons;
mod evidence;
mod outcome;
mod period;
mod queue;
mod unclaimed;
mod upstream;
mod waits;

use chrono::{DateTime, Utc};
use serde_json::{Map, Value, json};

use super::timestamp;
use crate::job::{JobName, Tz, tzdata};
pub use attempts::describe_reason;
pub use evidence::{Evidence, JobContext};
pub(crate) use outcome::Outcome;
pub(crate) use period::{Exception, Period, Streak, Subject, read_schedules};
pub(crate) use queue::queue_finding;
pub use unclaimed::describe_missed_reason;
pub(crate) use upstream::{ChainEvidence, blocked_finding, rerun_command, rerun_with};
pub(crate) use waits::WaitEvidence;

/// One part of the explanation of a trigger.
#[derive(Clone, Debug)]
pub struct Finding {
    /// A stable identifier, such as `ran`, `waiting`, `lost`, `skipped`, `missed`, `paused` or `outage`.
    pub kind: &'static str,
    /// The message.
    pub sentence: String,
    /// Additional JSON fields. Their names are stable.
    pub more: Map<String, Value>,
}

impl Finding {
    /// Creates a finding without additional fields.
    pub fn new(kind: &'static str, sentence: impl Into<String>) -> Self {
        Self { kind, sentence: sentence.into(), more: Map::new() }
    }

    /// Adds a JSON field. Null means that the value is unknown.
    pub fn with(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.more.insert(name.to_owned(), value.into());
        self
    }

    /// Returns the message, followed by a line for each command in the `repair` field.
    pub(crate) fn lines(&self) -> Vec<String> {
        let commands =
            self.more.get("repair").and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str);
        std::iter::once(self.sentence.clone())
            .chain(commands.map(|command| format!("To repair it: {command}")))
            .collect()
    }

    /// Returns the finding as a JSON object.
    pub fn object(&self, job: &JobName, at: DateTime<Utc>) -> Value {
        let mut object = json!({
            "kind": self.kind, "job": job.as_str(), "scheduled_at": timestamp::json(at), "sentence": self.sentence,
        });
        if let Value::Object(fields) = &mut object {
            fields.extend(self.more.clone());
        }
        object
    }
}

/// Formats a time in `zone`, followed by the time as listings show it if that is in another zone.
pub fn local(at: DateTime<Utc>, zone: Tz) -> String {
    let listed = timestamp::display(at);
    let is_same = tzdata::local_time(at, zone).offset() == tzdata::local_time(at, timestamp::display_zone()).offset();
    if is_same { listed } else { format!("{}, {listed}", timestamp::local(at, zone)) }
}
