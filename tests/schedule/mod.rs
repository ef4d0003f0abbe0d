//! Tests schedules against recorded times, independent implementations and general properties.

mod blackouts;
mod clock_changes;
mod counts;
mod croner;
mod descriptions;
mod examples;
mod grammar;
mod naive;
mod oracle;
mod other_sources;
mod properties;
mod relative_days;
mod systemd;
mod warnings;

use chrono::{DateTime, Utc};
use cronlatch::job::Tz;
use cronlatch::job::schedule::Schedule;

fn instant(text: &str) -> DateTime<Utc> {
    text.parse().unwrap_or_else(|error| panic!("{text:?}: {error}"))
}

fn firings(schedule: &Schedule, start: DateTime<Utc>) -> impl Iterator<Item = DateTime<Utc>> {
    let mut last = Some(start);
    std::iter::from_fn(move || {
        last = last.and_then(|after| schedule.next_after(after));
        last
    })
}

fn utc(expression: &str) -> Schedule {
    Schedule::parse(expression, Tz::UTC).expect(expression)
}

/// The zone as the reference implementations know it.
fn reference(zone: Tz) -> chrono_tz::Tz {
    zone.name().parse().unwrap()
}
