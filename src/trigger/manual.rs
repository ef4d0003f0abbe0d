//! The additional inputs of a manual trigger.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};

use super::RunId;

/// The additional inputs of a manual trigger. Other triggers have the default, empty value.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ManualDetails {
    /// The earlier run that this trigger repeats.
    pub rerun_of: Option<RerunOf>,
    /// Values of the job's parameters, by name. Omitted parameters take their defaults.
    pub parameters: BTreeMap<String, String>,
}

/// The earlier run that a manual trigger repeats.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RerunOf {
    /// The ID of the earlier run, or the nil UUID if the trigger had no run, for example because it was missed.
    pub run: RunId,
    /// The scheduled time that the earlier run's command saw. The new run's command sees the same.
    pub scheduled_at: DateTime<Utc>,
}

impl RerunOf {
    /// Refers to a trigger that has no run.
    pub(crate) fn without_run(scheduled_at: DateTime<Utc>) -> Self {
        Self { run: RunId::from_uuid(uuid::Uuid::nil()), scheduled_at }
    }

    /// Returns the earlier run, if the trigger had one.
    pub(crate) fn original(self) -> Option<RunId> {
        Some(self.run).filter(|run| !run.as_uuid().is_nil())
    }
}
