use super::stretch::Stretch;
use crate::job::tzdata::Zone;

/// A change of a zone's clocks. All are in seconds, instants since the epoch, offsets east of UTC.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Change {
    /// The first instant with the new offset.
    pub at: i64,
    pub before: i64,
    pub since: i64,
}

impl Change {
    /// The changes of a zone from one instant up to but not including another, in order.
    pub(super) fn of(zone: &Zone, stretch: Stretch) -> Vec<Self> {
        let change = |at| Self { at, before: zone.offsets.at(at - 1), since: zone.offsets.at(at) };
        zone.offsets.changes(stretch.from, stretch.to).map(change).collect()
    }

    /// The local times that are left out, as seconds of a calendar without offsets.
    pub(super) fn gap(self) -> Option<Stretch> {
        (self.since > self.before).then(|| Stretch { from: self.at + self.before, to: self.at + self.since })
    }

    /// The local times that are shown twice.
    pub(super) fn fold(self) -> Option<Stretch> {
        (self.since < self.before).then(|| Stretch { from: self.at + self.since, to: self.at + self.before })
    }
}
