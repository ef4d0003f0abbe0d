//! The revisions of the time zone rules that a cluster has used.

use std::collections::BTreeSet;

use chrono::{DateTime, Utc};

use super::Rules;
use crate::job::Tz;

/// The rules that a cluster has used for a zone, oldest first. Revisions are only ever appended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct History {
    zone: Tz,
    /// Never empty.
    revisions: Vec<Revision>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Revision {
    pub rules: Rules,
    /// No trigger up to this time is affected. The first revision of a zone also applies to all earlier times.
    pub effective_from: DateTime<Utc>,
    /// When the listed `schedules` may switch, which leaves the other hosts time to learn of the revision.
    pub switch_from: DateTime<Utc>,
    /// The fingerprints of the schedules that were registered when the revision was added. Only these can have runs
    /// under earlier rules. All others switch at `effective_from`.
    pub schedules: BTreeSet<u64>,
}

impl History {
    /// Returns `None` without revisions.
    pub(crate) fn new(zone: Tz, revisions: Vec<Revision>) -> Option<Self> {
        (!revisions.is_empty()).then_some(Self { zone, revisions })
    }

    pub(crate) fn zone(&self) -> Tz {
        self.zone
    }

    pub(crate) fn revisions(&self) -> &[Revision] {
        &self.revisions
    }

    pub(crate) fn latest(&self) -> &Revision {
        self.revisions.last().expect("a history has a revision")
    }
}
