use chrono::{DateTime, TimeDelta, Utc};
use chrono_tz::Tz;

use super::span::Span;
use crate::http::page::fields::Fields;
use crate::http::page::pieces::address;
use crate::job::instant::{Side, typed};
use crate::lock::Resource;
use crate::operator::when;

/// What is shown if nobody says from when on.
const A_DAY: &str = "24h";

/// Where pictures are.
pub const PATH: &str = "/timeline";

/// How many locks are shown, unless more are asked for.
const LOCKS: u32 = 12;
const MOST_LOCKS: u32 = 96;

/// What the address of a picture says, as it was typed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Typed {
    pub since: String,
    pub until: String,
    pub lock: String,
    pub locks: String,
}

/// What somebody wants to see.
#[derive(Clone, Debug)]
pub struct Asked {
    /// From when to when.
    pub span: Span,
    /// Whether it ends now: the picture goes on with the time.
    pub is_live: bool,
    /// How long it is then, as it was typed; `None` if it begins at an instant.
    pub length: Option<String>,
    /// Only this lock.
    pub lock: Option<Resource>,
    /// How many locks at most.
    pub locks: u32,
}

impl Typed {
    /// What the fields of an address say.
    pub fn of(fields: &Fields) -> Self {
        let [since, until, lock, locks] =
            ["since", "until", "lock", "locks"].map(|name| fields.get(name).unwrap_or_default().to_owned());
        Self { since, until, lock, locks }
    }

    /// What it means, by the clocks of a zone where it names none.
    ///
    /// # Errors
    /// A sentence for whoever typed it.
    pub fn read(&self, zone: Tz, now: DateTime<Utc>) -> Result<Asked, String> {
        let instant = |text: &str| typed(text)?.at(zone, now, Side::Past);
        let since = if self.since.is_empty() { A_DAY } else { &self.since };
        let from = instant(since).map_err(|error| format!("Invalid From time: {error}"))?;
        let until = Some(self.until.as_str()).filter(|until| !until.is_empty()).map(instant).transpose();
        let until = until.map_err(|error| format!("Invalid To time: {error}"))?.filter(|until| *until < now);
        let span = Span::at_least(from, until.unwrap_or(now))
            .ok_or("The From time must be in the past and before the To time. The range cannot exceed one year.")?;
        // Only a length goes on with the time; an instant stays where it is.
        let length = humantime::parse_duration(since).is_ok().then(|| since.to_owned()).filter(|_| until.is_none());
        let lock = Some(self.lock.as_str()).filter(|lock| !lock.is_empty()).map(Resource::new).transpose();
        let lock = lock.map_err(|error| format!("Invalid lock name. {error}"))?;
        let locks = self.locks.parse().unwrap_or(LOCKS).clamp(1, MOST_LOCKS);
        Ok(Asked { span, is_live: until.is_none(), length, lock, locks })
    }
}

impl Asked {
    /// The same of the time up to now.
    pub fn last(&self, length: &str) -> String {
        self.link(length, None)
    }

    /// The same of another time. One that ends now goes on with the time.
    pub fn at(&self, span: Span, now: DateTime<Utc>) -> String {
        if now - span.to <= TimeDelta::seconds(1) {
            let length = humantime::format_duration(span.length()).to_string();
            return self.link(&length.replace(' ', ""), None);
        }
        self.link(&when::json(span.from), Some(&when::json(span.to)))
    }

    /// The same time of one lock, or of all.
    pub fn of_lock(&self, lock: Option<&str>, now: DateTime<Utc>) -> String {
        let lock = lock.and_then(|lock| Resource::new(lock).ok());
        let asked = Self { lock, ..self.clone() };
        self.length.as_deref().map_or_else(|| asked.at(self.span, now), |length| asked.last(length))
    }

    /// The same with more locks; `None` if there can't be more.
    pub fn more(&self, now: DateTime<Utc>) -> Option<String> {
        let asked = Self { locks: (self.locks * 4).min(MOST_LOCKS), ..self.clone() };
        (asked.locks > self.locks).then(|| asked.of_lock(None, now))
    }

    fn link(&self, since: &str, until: Option<&str>) -> String {
        let locks = (self.locks != LOCKS).then(|| self.locks.to_string());
        let lock = self.lock.as_ref().map(Resource::as_str);
        address(PATH, &[("since", Some(since)), ("until", until), ("lock", lock), ("locks", locks.as_deref())])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn utc(text: &str) -> DateTime<Utc> {
        DateTime::parse_from_rfc3339(text).expect("an instant").to_utc()
    }

    fn now() -> DateTime<Utc> {
        utc("2026-12-03T12:00:00Z")
    }

    fn asked(query: &str) -> Result<Asked, String> {
        Typed::of(&Fields::read(query.as_bytes())).read(Tz::Europe__Berlin, now())
    }

    fn span(from: &str, to: &str) -> Span {
        Span::new(utc(from), utc(to)).expect("a fit length")
    }

    #[test]
    fn a_time_is_read_as_the_commands_read_it() {
        let cases = [
            ("", "2026-12-02T12:00:00Z", "2026-12-03T12:00:00Z"),
            ("since=6h", "2026-12-03T06:00:00Z", "2026-12-03T12:00:00Z"),
            ("since=6h&until=2h", "2026-12-03T06:00:00Z", "2026-12-03T10:00:00Z"),
            ("since=3s", "2026-12-03T11:59:50Z", "2026-12-03T12:00:00Z"),
            ("since=yesterday&until=08%3A00", "2026-12-01T23:00:00Z", "2026-12-03T07:00:00Z"),
            ("since=2026-12-02+08:00&until=tomorrow&x=1", "2026-12-02T07:00:00Z", "2026-12-03T12:00:00Z"),
        ];
        for (query, from, to) in cases {
            assert_eq!(asked(query).expect(query).span, span(from, to), "{query}");
        }
        for (query, said) in [
            ("since=noon", "Invalid From time: "),
            ("until=x", "Invalid To time: "),
            ("since=1h&until=2h", "before"),
            ("lock=%00", "Invalid lock name. "),
        ] {
            assert!(asked(query).is_err_and(|error| error.contains(said)), "{query}");
        }
    }

    #[test]
    fn links_keep_the_lock_and_go_on_with_the_time_as_long_as_that_ends_now() {
        let hour = asked("since=1h&lock=a%26b").expect("fit");
        assert_eq!(hour.last("15m"), "/timeline?since=15m&lock=a%26b");
        assert_eq!(hour.of_lock(None, now()), "/timeline?since=1h");
        let wider = hour.span.wider(now()).expect("not too long");
        assert_eq!(hour.at(wider, now()), "/timeline?since=2h&lock=a%26b");
        let earlier = "/timeline?since=2026-12-03T10%3A30%3A00Z&until=2026-12-03T11%3A30%3A00Z&lock=a%26b";
        assert_eq!(hour.at(hour.span.earlier(), now()), earlier);
        let fixed = asked("since=2026-12-03T10:00:00Z").expect("fit");
        assert_eq!((fixed.length.as_deref(), hour.length.as_deref()), (None, Some("1h")));
        assert_eq!(fixed.more(now()).as_deref(), Some("/timeline?since=2h&locks=48"));
        assert_eq!(asked("locks=96").expect("fit").more(now()), None);
    }
}
