//! Sets of times. `|`, `&` and `-` are their union, intersection and difference.

use std::ops::{BitAnd, BitOr, Sub};

use crate::simulation::runtime::Time;
use crate::simulation::trace::NEVER;

/// Half-open intervals, in order, of which no two touch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Spans(Vec<(Time, Time)>);

impl Spans {
    pub fn between(from: Time, to: Time) -> Self {
        Self::from_iter([(from, to)])
    }

    pub fn always() -> Self {
        Self::between(0, NEVER)
    }

    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (Time, Time)> {
        self.0.iter().copied()
    }

    pub fn contains(&self, time: Time) -> bool {
        self.touches(time, time)
    }

    pub fn touches(&self, from: Time, to: Time) -> bool {
        self.iter().any(|(start, end)| start <= to && from < end)
    }

    pub fn length(&self) -> Time {
        self.iter().map(|(from, to)| to - from).sum()
    }

    /// Returns the first time in the set that is not before `time`.
    pub fn next(&self, time: Time) -> Time {
        self.iter().find(|(_, to)| time < *to).map_or(NEVER, |(from, _)| from.max(time))
    }

    /// Returns when a timer that runs only during these times reaches `length`.
    pub fn reaches(&self, mut length: Time) -> Time {
        for (from, to) in self.iter() {
            if length <= to - from {
                return from + length;
            }
            length -= to - from;
        }
        NEVER
    }

    pub fn first_longer_than(&self, length: Time) -> Option<(Time, Time)> {
        self.iter().find(|(from, to)| to - from > length)
    }

    /// Moves the start and the end of each interval.
    pub fn shifted(&self, starts: Time, ends: Time) -> Self {
        self.iter().map(|(from, to)| (from + starts, to + ends)).collect()
    }
}

impl FromIterator<(Time, Time)> for Spans {
    fn from_iter<I: IntoIterator<Item = (Time, Time)>>(intervals: I) -> Self {
        let intervals = intervals.into_iter().map(|(from, to)| (from, to.min(NEVER)));
        let mut intervals = Vec::from_iter(intervals.filter(|(from, to)| from < to));
        intervals.sort_unstable();
        let mut merged: Vec<(Time, Time)> = Vec::new();
        for (from, to) in intervals {
            match merged.last_mut() {
                Some((_, end)) if from <= *end => *end = to.max(*end),
                _ => merged.push((from, to)),
            }
        }
        Self(merged)
    }
}

impl FromIterator<Self> for Spans {
    fn from_iter<I: IntoIterator<Item = Self>>(sets: I) -> Self {
        sets.into_iter().flat_map(|set| set.0).collect()
    }
}

impl BitOr for Spans {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self::from_iter([self, other])
    }
}

impl BitAnd for Spans {
    type Output = Self;

    fn bitand(self, other: Self) -> Self {
        self.iter()
            .flat_map(|(from, to)| other.iter().map(move |(start, end)| (from.max(start), to.min(end))))
            .collect()
    }
}

impl Sub for Spans {
    type Output = Self;

    fn sub(self, other: Self) -> Self {
        let gap_starts = [0].into_iter().chain(other.iter().map(|(_, to)| to));
        let gap_ends = other.iter().map(|(from, _)| from).chain([NEVER]);
        self.bitand(gap_starts.zip(gap_ends).collect())
    }
}

#[test]
fn a_timer_stops_in_the_gaps() {
    let counted = Spans::between(10, 100) - Spans::from_iter([(25, 40), (0, 15), (20, 30), (90, NEVER)]);
    assert_eq!(counted, Spans::between(15, 20) | Spans::between(40, 90));
    assert_eq!([5, 6, 56].map(|length| counted.reaches(length)), [20, 41, NEVER]);
    assert_eq!([16, 20, 90].map(|time| counted.next(time)), [16, 40, NEVER]);
}
