//! Parses time zone names and suggests corrections.

use std::str::FromStr;

use crate::job::Tz;
use crate::text::spelling::{closest_by, distance_within};

/// The reason why a time zone name is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidZone {
    /// Empty, or white space only.
    #[error("The time zone is blank. Use an IANA name such as \"Europe/Berlin\", \"UTC\" or \"local\".")]
    Blank,
    /// An abbreviation such as `CET` or `EST5EDT`.
    #[error("Time zone {name:?} is an abbreviation, which is ambiguous or ignores daylight saving time. Use {hint}.")]
    Abbreviation {
        /// The name as written.
        name: String,
        /// The zones that were probably meant.
        hint: &'static str,
    },
    /// A UTC offset such as `UTC+1` or `+01:00`.
    #[error(
        "Time zone {0:?} is an offset, which ignores daylight saving time. Use a location such as \"Europe/Berlin\"."
    )]
    Offset(String),
    /// A known name with the wrong capitalization.
    #[error("Unknown time zone {name:?}. Names are case-sensitive. Use {right:?}.")]
    Case {
        /// The name as written.
        name: String,
        /// The spelling in the tz database.
        right: &'static str,
    },
    /// An unknown name that resembles a known one.
    #[error("Unknown time zone {name:?}. Did you mean {nearest:?}?")]
    Misspelt {
        /// The name as written.
        name: String,
        /// The most similar known name.
        nearest: &'static str,
    },
    /// Any other unknown name.
    #[error("Unknown time zone {0:?}. Use an IANA name such as \"Europe/Berlin\", \"UTC\" or \"local\".")]
    Unknown(String),
    /// The host's local time zone cannot be determined.
    #[error("Cannot determine the local time zone of this host ({0}). Use its IANA name instead of \"local\".")]
    NoLocal(String),
}

/// Common abbreviations and the zones that they usually mean.
///
/// A few (`EST`, `CET`, `EST5EDT`) are valid names in the tz database but are rejected as misleading: a job in `EST` is
/// an hour off from March to November.
const ABBREVIATIONS: [(&[&str], &str); 24] = [
    (&["CET", "CEST", "MET", "MEST", "MEZ", "MESZ"], "a location such as \"Europe/Berlin\""),
    (&["EET", "EEST"], "a location such as \"Europe/Helsinki\""),
    (&["WET", "WEST"], "a location such as \"Europe/Lisbon\""),
    (&["GMT", "GMT0"], "\"UTC\", or \"Europe/London\" for British time"),
    (&["Z"], "\"UTC\""),
    (&["BST"], "a location such as \"Europe/London\""),
    (&["MSK", "MSD"], "a location such as \"Europe/Moscow\""),
    (&["EST", "EDT", "ET", "EST5EDT"], "a location such as \"America/New_York\""),
    (&["CST", "CDT", "CT", "CST6CDT"], "a location such as \"America/Chicago\" or \"Asia/Shanghai\""),
    (&["MST", "MDT", "MT", "MST7MDT"], "a location such as \"America/Denver\" or \"America/Phoenix\""),
    (&["PST", "PDT", "PT", "PST8PDT"], "a location such as \"America/Los_Angeles\""),
    (&["AKST", "AKDT"], "a location such as \"America/Anchorage\""),
    (&["HST", "HDT"], "a location such as \"Pacific/Honolulu\""),
    (&["AST", "ADT"], "a location such as \"America/Halifax\""),
    (&["NST", "NDT"], "a location such as \"America/St_Johns\""),
    (&["BRT", "BRST"], "a location such as \"America/Sao_Paulo\""),
    (&["IST", "IDT"], "a location such as \"Asia/Kolkata\", \"Asia/Jerusalem\" or \"Europe/Dublin\""),
    (&["JST"], "a location such as \"Asia/Tokyo\""),
    (&["KST"], "a location such as \"Asia/Seoul\""),
    (&["HKT"], "a location such as \"Asia/Hong_Kong\""),
    (&["SGT"], "a location such as \"Asia/Singapore\""),
    (&["AEST", "AEDT"], "a location such as \"Australia/Sydney\""),
    (&["NZST", "NZDT"], "a location such as \"Pacific/Auckland\""),
    (&["SAST", "CAT", "EAT", "WAT"], "a location such as \"Africa/Johannesburg\""),
];

/// Parses an IANA zone name, `UTC`, or `local` for the host's zone. The error suggests a name where possible.
pub fn parse_zone(name: &str) -> Result<Tz, InvalidZone> {
    parse_zone_quickly(name).map_err(|error| if let InvalidZone::Unknown(_) = error { suggest(name) } else { error })
}

/// Like [`parse_zone`], but does not compare an unknown name with all known ones.
pub(crate) fn parse_zone_quickly(name: &str) -> Result<Tz, InvalidZone> {
    if name.trim().is_empty() {
        return Err(InvalidZone::Blank);
    }
    if name == "local" {
        return local_zone();
    }
    let listed = |(names, _): &&(&[&str], &str)| names.iter().any(|known| known.eq_ignore_ascii_case(name));
    if let Some((_, hint)) = ABBREVIATIONS.iter().find(listed) {
        return Err(InvalidZone::Abbreviation { name: name.to_owned(), hint });
    }
    if is_offset(name) {
        return Err(InvalidZone::Offset(name.to_owned()));
    }
    Tz::from_str(name).map_err(|_| InvalidZone::Unknown(name.to_owned()))
}

fn local_zone() -> Result<Tz, InvalidZone> {
    let name = iana_time_zone::get_timezone().map_err(|error| InvalidZone::NoLocal(error.to_string()))?;
    Tz::from_str(&name).map_err(|_| InvalidZone::NoLocal(format!("the system reports the unknown zone {name:?}")))
}

/// Matches `+01:00`, `UTC+1`, `GMT-5`, `EST5` and `CET-1CEST`, but not the zone name `Etc/GMT+5`.
fn is_offset(name: &str) -> bool {
    let rest = name.trim_start_matches(|c: char| c.is_ascii_alphabetic());
    let rest = rest.trim_prefix(['+', '-']);
    rest.starts_with(|c: char| c.is_ascii_digit())
}

fn suggest(name: &str) -> InvalidZone {
    let known = || Tz::all().map(|zone| zone.name()).chain(["local"]);
    let given = name.to_owned();
    if let Some(right) = known().find(|known| known.eq_ignore_ascii_case(name)) {
        return InvalidZone::Case { name: given, right };
    }
    let normalized = name.trim().replace(' ', "_").to_ascii_lowercase();
    // Edit distance would not find `Europe/Berlin` for `Berlin`.
    let city = format!("/{normalized}");
    let city = known().find(|known| known.to_ascii_lowercase().ends_with(&city));
    let distance = |known: &str| distance_within(&known.to_ascii_lowercase(), &normalized, 1 + normalized.len() / 5);
    // A very long name is not a typo.
    let near = || closest_by(known().filter(|_| normalized.len() <= 64), distance);
    match city.or_else(near) {
        Some(nearest) => InvalidZone::Misspelt { name: given, nearest },
        None => InvalidZone::Unknown(given),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error_message(name: &str) -> String {
        parse_zone(name).unwrap_err().to_string()
    }

    #[test]
    fn parses_iana_names_and_utc() {
        assert_eq!(parse_zone("Europe/Berlin"), Ok(Tz::named("Europe/Berlin")));
        assert_eq!(parse_zone("America/Argentina/Buenos_Aires"), Ok(Tz::named("America/Argentina/Buenos_Aires")));
        assert_eq!(parse_zone("UTC"), Ok(Tz::UTC));
        assert_eq!(parse_zone("Etc/GMT+5"), Ok(Tz::named("Etc/GMT+5")));
    }

    #[test]
    fn local_resolves_to_the_host_zone_or_fails_with_a_hint() {
        match parse_zone("local") {
            Ok(zone) => assert_eq!(iana_time_zone::get_timezone().unwrap(), zone.name()),
            Err(error) => assert!(error.to_string().contains("Use its IANA name")),
        }
    }

    #[test]
    fn rejects_abbreviations_even_if_they_are_tz_names() {
        for (name, suggestion) in [
            ("CET", "Europe/Berlin"),
            ("cest", "Europe/Berlin"),
            ("EST", "America/New_York"),
            ("EST5EDT", "America/New_York"),
            ("GMT", "UTC"),
            ("PST", "America/Los_Angeles"),
        ] {
            let text = error_message(name);
            assert!(text.contains("abbreviation") && text.contains(suggestion), "{text}");
        }
    }

    #[test]
    fn rejects_offsets() {
        for name in ["UTC+1", "GMT-5", "+01:00", "-0300", "EST5", "CET-1CEST"] {
            assert!(error_message(name).contains("is an offset"), "{name}");
        }
    }

    #[test]
    fn suggests_corrections_for_case_and_spelling() {
        assert!(error_message("europe/berlin").contains("Use \"Europe/Berlin\""));
        assert!(error_message("utc").contains("Use \"UTC\""));
        assert!(error_message("Local").contains("Use \"local\""));
        assert!(error_message("Europe/Berlni").contains("Did you mean \"Europe/Berlin\"?"));
        assert!(error_message("America/New York").contains("Did you mean \"America/New_York\"?"));
        assert!(error_message("berlin").contains("Did you mean \"Europe/Berlin\"?"));
        assert_eq!(
            error_message("Middle-earth/Shire"),
            "Unknown time zone \"Middle-earth/Shire\". Use an IANA name such as \"Europe/Berlin\", \"UTC\" or \
             \"local\"."
        );
        assert!(error_message(" ").contains("is blank"));
    }
}
