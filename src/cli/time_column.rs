//! Shortens the times in a table for a narrow terminal, by leaving out what they all have in common.

use chrono::{DateTime, FixedOffset, Timelike, Utc};

use crate::job::tzdata::local_time;
use crate::operator::timestamp::{display, display_zone};

/// A terminal of this width has room for whole times.
const WIDE: usize = 110;

pub(super) fn is_narrow(width: Option<usize>) -> bool {
    width.is_some_and(|width| width < WIDE)
}

/// Every form is one that commands accept as input.
#[derive(Default)]
pub(super) struct TimeColumn {
    /// `None` if the times are shown whole.
    common_offset: Option<FixedOffset>,
    are_today: bool,
    are_whole_minutes: bool,
}

impl TimeColumn {
    pub(super) fn new(times: impl Iterator<Item = DateTime<Utc>>, width: Option<usize>, now: DateTime<Utc>) -> Self {
        if !is_narrow(width) {
            return Self::default();
        }
        let times = Vec::from_iter(times.map(|at| local_time(at, display_zone())));
        let today = local_time(now, display_zone()).date_naive();
        let offset = times.first().map(|at| *at.offset());
        Self {
            common_offset: offset.filter(|offset| times.iter().all(|at| at.offset() == offset)),
            are_today: times.iter().all(|at| at.date_naive() == today),
            are_whole_minutes: times.iter().all(|at| at.second() == 0),
        }
    }

    pub(super) fn cell(&self, at: DateTime<Utc>) -> String {
        if self.common_offset.is_none() {
            return display(at);
        }
        let date = if self.are_today { "" } else { "%Y-%m-%d " };
        let time = if self.are_whole_minutes { "%H:%M" } else { "%H:%M:%S" };
        local_time(at, display_zone()).format(&format!("{date}{time}")).to_string()
    }

    /// Returns the line that says what was left out, or nothing.
    pub(super) fn footnote(&self) -> String {
        let Some(offset) = self.common_offset else { return String::new() };
        let day = if self.are_today { "today, " } else { "" };
        let offset = if offset.local_minus_utc() == 0 { String::new() } else { offset.to_string() };
        format!("Times are {day}in UTC{offset}.\n")
    }
}
