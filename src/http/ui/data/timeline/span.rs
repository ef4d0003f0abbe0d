//! Time ranges: positions on the chart, axis ticks, panning and zooming.

use std::collections::BTreeSet;
use std::time::Duration;

use chrono::{DateTime, FixedOffset, SubsecRound, TimeDelta, Utc};

use crate::job::Tz;
use crate::job::tzdata::local_time;

/// The width of the chart. Positions are in hundredths of a percent.
pub const CHART_WIDTH: u32 = 10_000;

const MAX_TICKS: i64 = 8;
const MIN_LENGTH: TimeDelta = TimeDelta::seconds(10);
const MAX_LENGTH: TimeDelta = TimeDelta::days(366);

/// The possible distances between ticks, in seconds.
#[rustfmt::skip]
const STEPS: [i64; 22] = [
    1, 2, 5, 10, 15, 30,
    MINUTE, 2 * MINUTE, 5 * MINUTE, 10 * MINUTE, 15 * MINUTE, 30 * MINUTE,
    HOUR, 2 * HOUR, 3 * HOUR, 6 * HOUR, 12 * HOUR,
    DAY, 2 * DAY, WEEK, 4 * WEEK, 12 * WEEK,
];
const MINUTE: i64 = 60;
const HOUR: i64 = 60 * MINUTE;
const DAY: i64 = 24 * HOUR;
const WEEK: i64 = 7 * DAY;

/// A Monday as a Unix timestamp. Ticks are aligned to it so that weeks start on Mondays.
const MONDAY: i64 = 4 * DAY;

/// The time range that the chart shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Span {
    pub from: DateTime<Utc>,
    /// Exclusive, and later than `from`.
    pub to: DateTime<Utc>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tick {
    pub at: DateTime<Utc>,
    pub x: u32,
    pub label: String,
    /// Whether this is a midnight on an axis with ticks less than a day apart.
    pub is_day: bool,
}

impl Span {
    /// Returns `None` if the length is outside the supported range.
    pub fn new(from: DateTime<Utc>, to: DateTime<Utc>) -> Option<Self> {
        (MIN_LENGTH..=MAX_LENGTH).contains(&(to - from)).then_some(Self { from, to })
    }

    /// Like [`Self::new`], but extends a span that is too short into the past.
    pub fn at_least(from: DateTime<Utc>, to: DateTime<Utc>) -> Option<Self> {
        if from <= to { Self::new(from.min(to - MIN_LENGTH), to) } else { None }
    }

    pub fn length(&self) -> Duration {
        (self.to - self.from).to_std().unwrap_or_default()
    }

    /// Returns the position of `at`, clamped to the range from 0 to [`CHART_WIDTH`].
    pub fn position(&self, at: DateTime<Utc>) -> u32 {
        let (whole, part) = ((self.to - self.from).num_milliseconds(), (at - self.from).num_milliseconds());
        let position = i128::from(part.clamp(0, whole)) * i128::from(CHART_WIDTH) / i128::from(whole.max(1));
        u32::try_from(position).unwrap_or(CHART_WIDTH)
    }

    /// Moves the span back by half its length.
    pub fn earlier(&self) -> Self {
        self.moved(-(self.to - self.from) / 2)
    }

    /// Moves the span forward by half its length, but not past `now`. Returns `None` if it already ends now.
    pub fn later(&self, now: DateTime<Utc>) -> Option<Self> {
        let by = ((self.to - self.from) / 2).min(now - self.to);
        (by >= TimeDelta::seconds(1)).then(|| self.moved(by))
    }

    /// Halves the span around its middle. Returns `None` if the result would be too short.
    pub fn zoom_in(&self) -> Option<Self> {
        let quarter = (self.to - self.from) / 4;
        Self::new(self.from + quarter, self.to - quarter).map(Self::truncated)
    }

    /// Doubles the span around its middle, but not past `now`. Returns `None` if the result would be too long.
    pub fn zoom_out(&self, now: DateTime<Utc>) -> Option<Self> {
        let half = (self.to - self.from) / 2;
        let to = (self.to + half).min(now.max(self.to));
        Self::new(to - (self.to - self.from) * 2, to).map(Self::truncated)
    }

    fn moved(self, by: TimeDelta) -> Self {
        Self { from: self.from + by, to: self.to + by }.truncated()
    }

    /// Truncates to whole seconds, the precision of links.
    fn truncated(self) -> Self {
        Self { from: self.from.trunc_subsecs(0), to: self.to.trunc_subsecs(0) }
    }

    /// Returns axis ticks at round times in `zone`. They are evenly spaced, except across a change of its offset.
    pub fn ticks(&self, zone: Tz) -> Vec<Tick> {
        let (from, to) = (self.from.timestamp(), self.to.timestamp());
        let step = STEPS.into_iter().find(|step| to - from <= MAX_TICKS * step).unwrap_or(STEPS[STEPS.len() - 1]);
        let series =
            |first: i64| (0..=MAX_TICKS + 1).filter_map(move |count| DateTime::from_timestamp(first + count * step, 0));
        let offset = |at: DateTime<Utc>| i64::from(local_time(at, zone).offset().local_minus_utc());
        let round_times = |with_offset: i64| {
            series(from - (from + with_offset - MONDAY).rem_euclid(step)).filter(move |at| offset(*at) == with_offset)
        };
        let offsets: BTreeSet<_> = series(from).map(offset).collect();
        let times: BTreeSet<_> = offsets.into_iter().flat_map(round_times).collect();
        let tick = |at: DateTime<Utc>| {
            let is_day = step < DAY && (at.timestamp() + offset(at)) % DAY == 0;
            Tick { at, x: self.position(at), label: label(local_time(at, zone), step, is_day), is_day }
        };
        times.into_iter().filter(|at| (self.from..self.to).contains(at)).map(tick).collect()
    }
}

fn label(at: DateTime<FixedOffset>, step: i64, is_day: bool) -> String {
    let format = match step {
        _ if is_day => "%a %-d %b",
        WEEK.. => "%-d %b",
        DAY.. => "%a %-d",
        MINUTE.. => "%H:%M",
        _ => "%H:%M:%S",
    };
    at.format(format).to_string()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn utc(text: &str) -> DateTime<Utc> {
        DateTime::parse_from_rfc3339(text).expect("a valid time").to_utc()
    }

    fn span(from: &str, to: &str) -> Span {
        Span::new(utc(from), utc(to)).expect("a valid length")
    }

    fn labels(span: Span) -> Vec<String> {
        span.ticks(Tz::UTC).into_iter().map(|tick| tick.label).collect()
    }

    #[test]
    fn ticks_are_at_round_times_and_midnight_shows_the_date() {
        let day = span("2026-12-02T20:10:00Z", "2026-12-03T20:10:00Z");
        assert_eq!(labels(day), ["21:00", "Thu 3 Dec", "03:00", "06:00", "09:00", "12:00", "15:00", "18:00"]);
        let hour = span("2026-12-02T08:10:07Z", "2026-12-02T09:10:07Z");
        assert_eq!(labels(hour), ["08:20", "08:30", "08:40", "08:50", "09:00", "09:10"]);
        let minute = span("2026-12-02T08:10:07Z", "2026-12-02T08:11:07Z");
        assert_eq!(labels(minute), ["08:10:10", "08:10:20", "08:10:30", "08:10:40", "08:10:50", "08:11:00"]);
        let week = span("2026-12-02T20:10:00Z", "2026-12-09T20:10:00Z");
        assert_eq!(labels(week).first().map(String::as_str), Some("Thu 3"));
        let quarter = span("2026-10-01T00:00:00Z", "2026-12-30T00:00:00Z");
        assert!(
            quarter.ticks(Tz::UTC).iter().all(|tick| tick.at.format("%a").to_string() == "Mon"),
            "{:?}",
            quarter.ticks(Tz::UTC)
        );
    }

    #[test]
    fn ticks_are_round_in_the_zone_on_both_sides_of_a_clock_change() {
        let labels = |span: Span, zone| Vec::from_iter(span.ticks(zone).into_iter().map(|tick| tick.label));
        let night = span("2024-10-26T18:30:00Z", "2024-10-27T12:00:00Z");
        assert_eq!(
            labels(night, Tz::named("Europe/Berlin")),
            ["21:00", "Sun 27 Oct", "03:00", "06:00", "09:00", "12:00"]
        );
        let first = &night.ticks(Tz::named("Asia/Kolkata"))[0];
        assert_eq!((first.at, first.label.as_str()), (night.from, "Sun 27 Oct"));
    }

    #[test]
    fn panning_and_zooming_stop_at_the_present() {
        let now = utc("2026-12-02T12:00:00Z");
        let hour = span("2026-12-02T10:45:00Z", "2026-12-02T11:45:00Z");
        assert_eq!(hour.later(now), Some(span("2026-12-02T11:00:00Z", "2026-12-02T12:00:00Z")));
        assert_eq!(hour.later(now).and_then(|last| last.later(now)), None);
        assert_eq!(hour.zoom_out(now), Some(span("2026-12-02T10:00:00Z", "2026-12-02T12:00:00Z")));
        assert_eq!(hour.earlier(), span("2026-12-02T10:15:00Z", "2026-12-02T11:15:00Z"));
        assert_eq!(hour.zoom_in(), Some(span("2026-12-02T11:00:00Z", "2026-12-02T11:30:00Z")));
        assert_eq!(span("2026-12-02T10:00:00Z", "2026-12-02T10:00:15Z").zoom_in(), None);
    }

    fn any_span() -> impl Strategy<Value = Span> {
        (0..2_000_000_000_i64, 10..31_000_000_i64).prop_map(|(from, length)| {
            let from = DateTime::from_timestamp(from, 0).expect("in range");
            Span::new(from, from + TimeDelta::seconds(length)).expect("a valid length")
        })
    }

    proptest! {
        #[test]
        fn a_span_has_a_few_evenly_spaced_ticks(span in any_span()) {
            let ticks = span.ticks(Tz::UTC);
            prop_assert!((2..=8).contains(&ticks.len()), "{ticks:?}");
            let steps: Vec<_> = ticks.windows(2).map(|two| two[1].at - two[0].at).collect();
            prop_assert!(steps.windows(2).all(|two| two[0] == two[1]), "{ticks:?}");
            prop_assert!(ticks.iter().all(|tick| tick.x < CHART_WIDTH));
        }

        #[test]
        fn positions_follow_time_and_stay_in_the_picture(span in any_span(), a in -1.0..2.0_f64, b in -1.0..2.0_f64) {
            let at = |part: f64| span.from + TimeDelta::milliseconds((part * span.length().as_millis() as f64) as i64);
            let (a, b) = (a.min(b), a.max(b));
            prop_assert!(span.position(at(a)) <= span.position(at(b)));
            prop_assert!(span.position(at(b)) <= CHART_WIDTH);
            prop_assert_eq!((span.position(span.from), span.position(span.to)), (0, CHART_WIDTH));
        }
    }
}
