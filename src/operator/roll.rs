//! Daemons that are gone without a word: they died, hang, or are cut off from the database. One that stops says goodbye
//! and leaves no row; the row of one that doesn't is kept for a day, or for as long as nobody else lives.

use chrono::TimeDelta;

use crate::clock::human;
use crate::fleet::HostRow;
use crate::store::{SharedStore, StoreError};

/// Who lives, and who is gone.
#[derive(Clone, Debug)]
pub struct Roll {
    /// Those that are seen.
    pub live: Vec<HostRow>,
    /// Those whom no later start of their host has replaced, by name.
    pub gone: Vec<HostRow>,
}

impl Roll {
    /// Asks the tables.
    ///
    /// # Errors
    /// [`StoreError`].
    ///
    /// # Cancel safety
    /// Safe: it only reads.
    pub async fn call(store: &SharedStore) -> Result<Self, StoreError> {
        // In this order: one that starts meanwhile is among the living.
        let known = store.known_hosts().await?;
        let live = store.hosts().await?;
        Ok(Self { gone: gone(known, &live), live })
    }
}

/// How far a host's clock is off, as people care for it.
pub fn clock(offset_ms: Option<i64>) -> String {
    match offset_ms {
        None => "unknown".to_owned(),
        Some(ms) if ms.abs() < 1_000 => "ok".to_owned(),
        Some(ms) => {
            let off = human(TimeDelta::milliseconds(ms).abs().to_std().unwrap_or_default());
            format!("{off} {}", if ms > 0 { "ahead" } else { "behind" })
        }
    }
}

fn gone(known: Vec<HostRow>, live: &[HostRow]) -> Vec<HostRow> {
    let lives = |row: &HostRow| live.iter().any(|other| other.instance == row.instance);
    let replaces = |other: &HostRow, row: &HostRow| other.name == row.name && other.started_at >= row.seen_at;
    let is_replaced = |row: &HostRow| known.iter().chain(live).any(|other| replaces(other, row));
    let mut gone: Vec<_> = known.iter().filter(|row| !lives(row) && !is_replaced(row)).cloned().collect();
    gone.sort_by(|a, b| (&a.name, a.seen_at).cmp(&(&b.name, b.seen_at)));
    gone
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use chrono::DateTime;

    use super::*;
    use crate::fleet::{HostName, InstanceId};

    fn row(name: &str, started: i64, seen: i64) -> HostRow {
        let at = |seconds| DateTime::from_timestamp(1_800_000_000 + seconds, 0).expect("in range");
        HostRow {
            instance: InstanceId::generate(),
            name: HostName::new(name).expect("a name"),
            version: "1".to_owned(),
            labels: BTreeSet::new(),
            schedule_digest: String::new(),
            clock_offset_ms: None,
            draining: false,
            started_at: at(started),
            seen_at: at(seen),
            stale_after: std::time::Duration::from_secs(90),
        }
    }

    #[test]
    fn a_clock_is_right_off_or_unknown() {
        assert_eq!(clock(None), "unknown");
        assert_eq!(clock(Some(-999)), "ok");
        assert_eq!(clock(Some(3_000)), "3s ahead");
        assert_eq!(clock(Some(-90_000)), "1m 30s behind");
    }

    #[test]
    fn whoever_is_not_seen_any_more_is_gone_unless_its_host_has_started_again() {
        let (lives, crashed, again) = (row("a", 0, 100), row("b", 0, 20), row("b", 30, 100));
        let dead = row("c", 0, 50);
        let twice = [row("d", 0, 10), row("d", 15, 40)];
        // Two with one name: that the other goes on is no reason not to tell.
        let (double, other) = (row("e", 0, 60), row("e", 5, 100));
        let live = [lives.clone(), again.clone(), other.clone()];
        let known = [vec![double.clone(), dead.clone(), crashed, lives, again, other], twice.to_vec()].concat();
        assert_eq!(gone(known, &live), [dead, twice[1].clone(), double]);
    }
}
