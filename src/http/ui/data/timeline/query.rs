//! Parses the query parameters of the timeline page and builds links to other views.

use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};

use super::span::Span;
use crate::clock::parse_duration;
use crate::contention::forecast::MAX_PERIOD;
use crate::http::ui::fields::Fields;
use crate::http::ui::paths::with_query;
use crate::job::Tz;
use crate::job::instant::{TimeDirection, parse};
use crate::lock::{Resource, split_slot};
use crate::operator::timestamp;

const DEFAULT_SINCE: &str = "24h";
pub const TIMELINE_PATH: &str = "/timeline";

/// A time that is no further from now counts as now.
const PRESENT: TimeDelta = TimeDelta::seconds(1);

/// A live chart looks ahead by half its past, up to this.
const DEFAULT_AHEAD: Duration = Duration::from_secs(24 * 3_600);

const DEFAULT_LOCKS: u32 = 12;
const MAX_LOCKS: u32 = 96;

/// The query parameters as entered.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct TimelineParams {
    pub since: String,
    pub until: String,
    pub lock: String,
    pub locks: String,
    pub ahead: String,
    pub color: String,
}

/// The parsed parameters.
#[derive(Clone, Debug)]
pub struct TimelineRequest {
    /// The part of the chart that has passed. If there is none, the last few seconds.
    pub span: Span,
    /// The part of the chart that lies ahead.
    pub future: Option<Span>,
    /// What the links pan and zoom: the times as entered, without a future that `ahead` adds.
    pub frame: Span,
    /// How far a live chart looks ahead, if that was entered.
    pub ahead: Option<String>,
    pub colors_by_host: bool,
    /// The zone in which times are entered and shown.
    pub zone: Tz,
    /// Whether the chart includes the present, and therefore changes with time.
    pub is_live: bool,
    /// The length of a live span as entered, or `None` if the span starts at a fixed time.
    pub length: Option<String>,
    pub lock: Option<Resource>,
    /// The maximum number of locks to show.
    pub locks: u32,
}

impl TimelineParams {
    pub fn from_fields(fields: &Fields) -> Self {
        let [since, until, lock, locks, ahead, color] = ["since", "until", "lock", "locks", "ahead", "color"]
            .map(|name| fields.get(name).unwrap_or_default().to_owned());
        Self { since, until, lock, locks, ahead, color }
    }

    /// Parses the parameters, using `zone` for times without an offset. An error is a message for the user.
    pub fn parse(&self, zone: Tz, now: DateTime<Utc>) -> Result<TimelineRequest, String> {
        let parse_time = |text: &str| parse(text)?.at(zone, now, TimeDirection::Past);
        let since = if self.since.is_empty() { DEFAULT_SINCE } else { &self.since };
        let from = parse_time(since).map_err(|error| format!("Invalid From time: {error}"))?;
        let until = Some(self.until.as_str()).filter(|until| !until.is_empty()).map(parse_time).transpose();
        let until = until.map_err(|error| format!("Invalid To time: {error}"))?;
        let until = until.filter(|until| *until < now || *until > now + PRESENT);
        let frame = Span::at_least(from, until.unwrap_or(now))
            .ok_or("The From time must be before the To time. The range cannot exceed one year.")?;
        let span = Span::at_least(frame.from.min(now), frame.to.min(now)).unwrap_or(frame);
        let ahead = Some(self.ahead.clone()).filter(|ahead| !ahead.is_empty() && until.is_none());
        let future = match (until, &ahead) {
            (Some(until), _) => Span { from: frame.from.max(now), to: until },
            (None, None) => Span { from: now, to: now + (span.length() / 2).min(DEFAULT_AHEAD) },
            (None, Some(ahead)) => {
                let ahead = parse_duration(ahead).ok().filter(|ahead| *ahead <= MAX_PERIOD);
                Span {
                    from: now,
                    to: now + ahead.ok_or("Invalid `ahead`: expected a duration of up to 366d, such as 24h.")?,
                }
            }
        };
        let future = Some(future).filter(|future| future.to - future.from >= PRESENT);
        // A start that is given as a duration advances with time. An absolute start stays fixed.
        let length = parse_duration(since).is_ok().then(|| since.to_owned()).filter(|_| until.is_none());
        let lock = Some(split_slot(&self.lock).0).filter(|lock| !lock.is_empty()).map(Resource::new).transpose();
        let lock = lock.map_err(|error| format!("Invalid lock name. {error}"))?;
        let locks = self.locks.parse().unwrap_or(DEFAULT_LOCKS).clamp(1, MAX_LOCKS);
        let (is_live, colors_by_host) = (frame.from < now && frame.to >= now, self.color == "host");
        Ok(TimelineRequest { span, future, frame, ahead, colors_by_host, zone, is_live, length, lock, locks })
    }
}

impl TimelineRequest {
    /// Returns the whole time range of the chart.
    pub fn chart(&self) -> Span {
        Span { from: self.frame.from, to: self.future.map_or(self.frame.to, |future| future.to) }
    }

    /// Returns the URL for the span of `length` that ends now, followed by this much of the future or by the default.
    pub fn recent_url(&self, length: &str, ahead: Option<&str>) -> String {
        Self { ahead: ahead.map(str::to_owned), ..self.clone() }.url(length, None)
    }

    /// Returns the URL for `span`. A span that ends now becomes live.
    pub fn span_url(&self, span: Span, now: DateTime<Utc>) -> String {
        if (now - span.to).abs() <= PRESENT {
            let length = humantime::format_duration(span.length()).to_string();
            return self.url(&length.replace(' ', ""), None);
        }
        self.url(&timestamp::json(span.from), Some(&timestamp::json(span.to)))
    }

    /// Returns the URL for the same span with one lock, or with all locks.
    pub fn lock_url(&self, lock: Option<&str>, now: DateTime<Utc>) -> String {
        let lock = lock.and_then(|lock| Resource::new(lock).ok());
        Self { lock, ..self.clone() }.own_url(now)
    }

    /// Returns the URL for the same chart with the other coloring.
    pub fn recolored_url(&self, now: DateTime<Utc>) -> String {
        Self { colors_by_host: !self.colors_by_host, ..self.clone() }.own_url(now)
    }

    fn own_url(&self, now: DateTime<Utc>) -> String {
        self.length.as_deref().map_or_else(|| self.span_url(self.frame, now), |length| self.url(length, None))
    }

    /// Returns the URL that shows more locks, or `None` at the limit.
    pub fn more_locks_url(&self, now: DateTime<Utc>) -> Option<String> {
        let request = Self { locks: (self.locks * 4).min(MAX_LOCKS), ..self.clone() };
        (request.locks > self.locks).then(|| request.lock_url(None, now))
    }

    fn url(&self, since: &str, until: Option<&str>) -> String {
        let locks = (self.locks != DEFAULT_LOCKS).then(|| self.locks.to_string());
        let lock = self.lock.as_ref().map(Resource::as_str);
        let (ahead, color) = (self.ahead.as_deref().filter(|_| until.is_none()), self.colors_by_host.then_some("host"));
        let times = [("since", Some(since)), ("until", until), ("ahead", ahead)];
        with_query(TIMELINE_PATH, &[times, [("lock", lock), ("locks", locks.as_deref()), ("color", color)]].concat())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn utc(text: &str) -> DateTime<Utc> {
        DateTime::parse_from_rfc3339(text).expect("a valid time").to_utc()
    }

    fn now() -> DateTime<Utc> {
        utc("2026-12-03T12:00:00Z")
    }

    fn request(query: &str) -> Result<TimelineRequest, String> {
        TimelineParams::from_fields(&Fields::decode(query.as_bytes())).parse(Tz::named("Europe/Berlin"), now())
    }

    fn span(from: &str, to: &str) -> Span {
        Span::new(utc(from), utc(to)).expect("a valid length")
    }

    #[test]
    fn times_are_parsed_as_on_the_command_line() {
        let cases = [
            ("", "2026-12-02T12:00:00Z", "2026-12-03T12:00:00Z"),
            ("since=6h", "2026-12-03T06:00:00Z", "2026-12-03T12:00:00Z"),
            ("since=6h&until=2h", "2026-12-03T06:00:00Z", "2026-12-03T10:00:00Z"),
            ("since=3s", "2026-12-03T11:59:50Z", "2026-12-03T12:00:00Z"),
            ("since=yesterday&until=08%3A00", "2026-12-01T23:00:00Z", "2026-12-03T07:00:00Z"),
            ("since=2026-12-02+08:00&until=tomorrow&x=1", "2026-12-02T07:00:00Z", "2026-12-03T12:00:00Z"),
        ];
        for (query, from, to) in cases {
            assert_eq!(request(query).expect(query).span, span(from, to), "{query}");
        }
        for (query, message) in [
            ("since=noon", "Invalid From time: "),
            ("until=x", "Invalid To time: "),
            ("since=1h&until=2h", "before"),
            ("lock=%00", "Invalid lock name. "),
        ] {
            assert!(request(query).is_err_and(|error| error.contains(message)), "{query}");
        }
    }

    #[test]
    fn links_keep_the_lock_and_stay_live_while_the_span_ends_now() {
        let hour = request("since=1h&lock=a%26b").expect("valid");
        assert_eq!(hour.recent_url("15m", None), "/timeline?since=15m&lock=a%26b");
        assert_eq!(hour.lock_url(None, now()), "/timeline?since=1h");
        let zoom_out = hour.span.zoom_out(now()).expect("not too long");
        assert_eq!(hour.span_url(zoom_out, now()), "/timeline?since=2h&lock=a%26b");
        let earlier = "/timeline?since=2026-12-03T10%3A30%3A00Z&until=2026-12-03T11%3A30%3A00Z&lock=a%26b";
        assert_eq!(hour.span_url(hour.span.earlier(), now()), earlier);
        let fixed = request("since=2026-12-03T10:00:00Z").expect("valid");
        assert_eq!((fixed.length.as_deref(), hour.length.as_deref()), (None, Some("1h")));
        assert_eq!(fixed.more_locks_url(now()).as_deref(), Some("/timeline?since=2h&locks=48"));
        assert_eq!(request("locks=96").expect("valid").more_locks_url(now()), None);
    }
}
