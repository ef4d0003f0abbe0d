//! The form in which the database stores a schedule.
//!
//! After a job is edited, no host has its old definition, so the triggers that were due before the edit are computed
//! from this form. Other versions read it, so it must not change.

use std::hash::Hasher;
use std::time::Duration;

use chrono::{DateTime, Utc};
use siphasher::sip::SipHasher13;

use super::blackout::Blackouts;
use super::{Blackout, FoldRule, GapRule, LocalTimes, ParseOptions, Schedule};
use crate::job::tzdata::Zone;
use crate::job::{JobName, Tz};

/// The pairs of [`Schedule::canonical_form`]: the source, then the active period, then the blackouts.
type Pairs = [(String, String)];

/// The name of an optional last pair. Its value is JSON: the zone and the schedule's [`LocalTimes`].
pub(super) const LOCAL_TIMES: &str = "local_times";

impl Schedule {
    /// Serializes the schedule for [`from_stored`](Self::from_stored).
    pub fn to_stored(&self) -> String {
        serde_json::to_string(&self.canonical_form()).expect("strings can be serialized as JSON")
    }

    /// Identifies the schedule in the history of a zone. The value is stored, so it must never change.
    pub(crate) fn fingerprint(&self) -> u64 {
        fingerprint(self.canonical_form().iter().map(|(name, value)| (*name, value.as_str())))
    }

    /// The [`fingerprint`](Self::fingerprint) of a stored schedule.
    pub(crate) fn fingerprint_of_stored(stored: &str) -> Option<u64> {
        let pairs: Vec<(String, String)> = serde_json::from_str(stored).ok()?;
        Some(fingerprint(pairs.iter().map(|(name, value)| (name.as_str(), value.as_str()))))
    }

    /// The fingerprint that schema 46 has for a stored schedule. It omits which times are local.
    pub(crate) fn fingerprint_in_schema_46(stored: &str) -> Option<u64> {
        let pairs: Vec<(String, String)> = serde_json::from_str(stored).ok()?;
        let pairs = pairs.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        Some(fingerprint(pairs.filter(|(name, _)| *name != LOCAL_TIMES)))
    }

    /// Parses the stored schedule of `job`. Returns `None` for a form that this version does not understand.
    pub(crate) fn from_stored(stored: &str, job: &JobName) -> Option<Self> {
        let mut pairs: Vec<(String, String)> = serde_json::from_str(stored).ok()?;
        let local_times = pairs.pop_if(|(name, _)| name == LOCAL_TIMES);
        let mut schedule = Self::from_canonical_form(&pairs, job)?;
        if let Some((_, json)) = local_times {
            let (zone, times): (String, LocalTimes) = serde_json::from_str(&json).ok()?;
            let zone = Zone::current(zone.parse().ok()?);
            schedule = Self { zone: zone.clone(), ..schedule }.with_local_times(times).with_rules(&zone);
        }
        Some(schedule.with_cluster_rules().unwrap_or(schedule))
    }

    fn from_canonical_form(pairs: &Pairs, job: &JobName) -> Option<Self> {
        let begins = |names: [&str; 2]| pairs.iter().position(|(name, _)| names.contains(&name.as_str()));
        let blackouts_at = begins(["blackout_from", "blackout_lasts_s"]).unwrap_or(pairs.len());
        let bounds_at = begins(["active_from", "active_until"]).unwrap_or(blackouts_at);
        let (source, rest) = pairs.split_at(bounds_at);
        let (bounds, blackouts) = rest.split_at(blackouts_at.checked_sub(bounds_at)?);
        let schedule = parse_source(source, job)?;
        let schedule = match bounds {
            [] => schedule,
            _ => schedule.with_active_period(timestamp(bounds, "active_from"), timestamp(bounds, "active_until")),
        };
        // The schedule was validated before it was stored. That cannot be repeated while its local times are unresolved.
        Some(Self { blackouts: Blackouts::new(parse_blackouts(blackouts, job)?), ..schedule })
    }
}

fn fingerprint<'a>(pairs: impl Iterator<Item = (&'a str, &'a str)>) -> u64 {
    let mut hasher = SipHasher13::new();
    for text in pairs.flat_map(|(name, value)| [name, value]) {
        hasher.write(text.as_bytes());
        hasher.write(&[0xff]);
    }
    hasher.finish()
}

fn parse_source(source: &Pairs, job: &JobName) -> Option<Schedule> {
    match source {
        [(name, _)] if name == "by_hand" => Some(Schedule::manual(Tz::UTC)),
        [(name, at)] if name == "at" => Some(Schedule::at(at.parse().ok()?, Tz::UTC)),
        [(every, period), (offset, shift)] if every == "every_s" && offset == "offset_s" => {
            Schedule::every(seconds(period)?, seconds(shift)?, Tz::UTC).ok()
        }
        _ => Schedule::parse_with(expressions(source), &parse_options(source, job)?).ok(),
    }
}

/// The pairs of each blackout begin with its start or its duration.
fn parse_blackouts(blackouts: &Pairs, job: &JobName) -> Option<Vec<Blackout>> {
    let begins = |(name, _): &(String, String)| name == "blackout_from" || name == "blackout_lasts_s";
    let groups = blackouts.chunk_by(|_, next| !begins(next));
    groups
        .map(|blackout| match blackout.split_first()? {
            ((name, from), [(_, until)]) if name == "blackout_from" => {
                Some(Blackout::between(from.parse().ok()?, until.parse().ok()?))
            }
            ((_, lasts), starts) => {
                Blackout::recurring(expressions(starts).next()?, seconds(lasts)?, &parse_options(starts, job)?).ok()
            }
        })
        .collect()
}

fn expressions(pairs: &Pairs) -> impl Iterator<Item = &str> {
    pairs.iter().filter(|(name, _)| name == "schedule").map(|(_, text)| text.as_str())
}

fn parse_options<'a>(pairs: &Pairs, job: &'a JobName) -> Option<ParseOptions<'a>> {
    let gap = optional_rule(pairs, "dst_gap", &[GapRule::Run, GapRule::Skip])?;
    let fold = optional_rule(pairs, "dst_fold", &[FoldRule::First, FoldRule::Second, FoldRule::Both])?;
    Some(ParseOptions { zone: value(pairs, "timezone")?.parse().ok()?, job: Some(job), gap, fold })
}

/// Returns `Some(None)` if the key is absent and `None` if its value is not one of `rules`.
fn optional_rule<R: Copy + ToString>(pairs: &Pairs, name: &str, rules: &[R]) -> Option<Option<R>> {
    let Some(text) = value(pairs, name) else { return Some(None) };
    rules.iter().copied().find(|rule| rule.to_string() == text).map(Some)
}

fn value<'a>(pairs: &'a Pairs, name: &str) -> Option<&'a str> {
    pairs.iter().find(|pair| pair.0 == name).map(|pair| pair.1.as_str())
}

fn timestamp(pairs: &Pairs, name: &str) -> Option<DateTime<Utc>> {
    value(pairs, name)?.parse().ok()
}

fn seconds(text: &str) -> Option<Duration> {
    text.parse().ok().map(Duration::from_secs)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name() -> JobName {
        JobName::new("backup").expect("a name")
    }

    fn at(text: &str) -> DateTime<Utc> {
        text.parse().expect("an instant")
    }

    #[track_caller]
    fn assert_round_trips(schedule: &Schedule) {
        let restored = Schedule::from_stored(&schedule.to_stored(), &name()).expect("it was written by this version");
        assert_eq!(restored.canonical_form(), schedule.canonical_form());
        let triggers = |schedule: &Schedule| {
            let first = schedule.next_after(at("2030-01-01T00:00:00Z"));
            std::iter::successors(first, |at| schedule.next_after(*at)).take(50).collect::<Vec<_>>()
        };
        assert_eq!(triggers(&restored), triggers(schedule));
    }

    #[test]
    fn every_kind_of_schedule_round_trips() {
        let name = name();
        let zone = Tz::named("Europe/Berlin");
        let custom = ParseOptions { zone, job: Some(&name), gap: Some(GapRule::Skip), fold: Some(FoldRule::Both) };
        let hashed = Schedule::parse_with(["H H * * *", "0 30 2 * * SUN"], &custom).expect("it ticks");
        let hourly = Schedule::parse("0 * * * *", zone).expect("it ticks");
        let every = Schedule::every(Duration::from_secs(90), Duration::from_secs(7), zone).expect("it ticks");
        let blackouts = || {
            let nightly = Blackout::recurring("0 22 * * *", Duration::from_secs(7_200), &custom).expect("it begins");
            let once = Blackout::between(at("2030-01-02T00:00:00Z"), at("2030-01-03T00:00:00Z"));
            vec![nightly.clone(), once.clone(), once, nightly]
        };
        let bounded =
            hourly.clone().with_active_period(Some(at("2030-01-01T05:00:00Z")), Some(at("2031-01-01T00:00:00Z")));
        for schedule in [
            Schedule::manual(zone),
            Schedule::at(at("2030-05-01T12:00:00Z"), zone),
            every.clone().with_blackouts(blackouts()).expect("some are left"),
            bounded.clone().with_blackouts(blackouts()).expect("some are left"),
            hourly.clone().with_active_period(None, Some(at("2030-02-01T00:00:00Z"))),
            hourly.with_blackouts(blackouts()).expect("some are left"),
            every,
            bounded,
            hashed,
        ] {
            assert_round_trips(&schedule);
        }
    }

    #[test]
    fn full_names_are_stored_in_the_form_that_earlier_releases_parse() {
        let name = name();
        let options = ParseOptions { job: Some(&name), ..ParseOptions::in_zone(Tz::UTC) };
        let schedule = |text: &str| {
            let blackout = Blackout::recurring(text, Duration::from_secs(60), &options).expect(text);
            let schedule = Schedule::parse_with([text, "30 * * * *"], &options).expect(text);
            schedule.with_blackouts(vec![blackout]).expect(text)
        };
        for (full, short) in [
            ("0 9 * * Monday-Friday", "0 9 * * MON-FRI"),
            ("0 9 1 april,JULY,September-december/2 *", "0 9 1 APR,JUL,SEP-DEC/2 *"),
            ("0 9 * May thursday#2,SaturdayL,sun", "0 9 * May THU#2,SATL,sun"),
            ("0 9 * * H(Tuesday-Wednesday)", "0 9 * * H(TUE-WED)"),
            ("@monthly", "@monthly"),
        ] {
            assert_eq!(schedule(full).to_stored(), schedule(short).to_stored());
            assert_eq!(schedule(full).to_stored().matches(short).count(), 2, "{full}");
            assert_round_trips(&schedule(full));
        }
    }

    #[test]
    fn unknown_forms_return_none() {
        for stored in ["", "[]", r#"[["lunar","true"]]"#, r#"[["timezone","UTC"],["schedule","at full moon"]]"#] {
            assert_eq!(Schedule::from_stored(stored, &name()), None, "{stored}");
        }
    }
}
