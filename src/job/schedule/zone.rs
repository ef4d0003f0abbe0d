use std::str::FromStr;

use chrono_tz::{TZ_VARIANTS, Tz};

/// Why a text can't name a time zone.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidZone {
    /// Nothing, or white space only.
    #[error("The time zone is blank. Use an IANA name such as \"Europe/Berlin\", \"UTC\" or \"local\".")]
    Blank,
    /// `CET`, `EST5EDT`: several places share it, and it keeps half of the year only.
    #[error("Time zone {name:?} is an abbreviation, which is ambiguous or ignores daylight saving time. Use {hint}.")]
    Abbreviation {
        /// The text.
        name: String,
        /// A place that may be meant.
        hint: &'static str,
    },
    /// `UTC+1`, `+01:00`: an offset is no zone.
    #[error(
        "Time zone {0:?} is an offset, which ignores daylight saving time. Use a location such as \"Europe/Berlin\"."
    )]
    Offset(String),
    /// Right but for its case.
    #[error("Unknown time zone {name:?}. Names are case-sensitive. Use {right:?}.")]
    Case {
        /// The text.
        name: String,
        /// The name as the tz database has it.
        right: &'static str,
    },
    /// In no list, but near to a name.
    #[error("Unknown time zone {name:?}. Did you mean {nearest:?}?")]
    Misspelt {
        /// The text.
        name: String,
        /// The nearest name.
        nearest: &'static str,
    },
    /// In no list.
    #[error("Unknown time zone {0:?}. Use an IANA name such as \"Europe/Berlin\", \"UTC\" or \"local\".")]
    Unknown(String),
    /// This host doesn't say which zone it is in.
    #[error("Cannot determine the local time zone of this host ({0}). Use its IANA name instead of \"local\".")]
    NoLocal(String),
}

/// Abbreviations that people write, with the places that they most often mean.
///
/// Only a few are names in the tz database (`EST`, `CET`, `EST5EDT`), and those are the traps: a
/// job in `EST` is an hour off from March to November.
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

/// Reads a time zone: an IANA name, `UTC`, or `local` for the zone that this host is in.
///
/// # Errors
/// [`InvalidZone`] with the name that was probably meant.
pub fn parse_zone(name: &str) -> Result<Tz, InvalidZone> {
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
    Tz::from_str(name).map_err(|_| unknown(name))
}

fn local_zone() -> Result<Tz, InvalidZone> {
    let name = iana_time_zone::get_timezone().map_err(|error| InvalidZone::NoLocal(error.to_string()))?;
    Tz::from_str(&name).map_err(|_| InvalidZone::NoLocal(format!("the system reports the unknown zone {name:?}")))
}

/// `+01:00`, `UTC+1`, `GMT-5`, `EST5`, `CET-1CEST`; but `Etc/GMT+5` is a name.
fn is_offset(name: &str) -> bool {
    let rest = name.trim_start_matches(|c: char| c.is_ascii_alphabetic());
    let rest = rest.strip_prefix(['+', '-']).unwrap_or(rest);
    rest.starts_with(|c: char| c.is_ascii_digit())
}

fn unknown(name: &str) -> InvalidZone {
    let known = || TZ_VARIANTS.iter().map(|zone| zone.name()).chain(["local"]);
    let typed = name.to_owned();
    if let Some(right) = known().find(|known| known.eq_ignore_ascii_case(name)) {
        return InvalidZone::Case { name: typed, right };
    }
    let spelt = name.trim().replace(' ', "_").to_ascii_lowercase();
    // `Berlin` is nearer to Europe/Berlin than any distance of letters would say.
    let city = format!("/{spelt}");
    let city = known().find(|known| known.to_ascii_lowercase().ends_with(&city));
    // Names of far other lengths are not near, and would take long to compare: each line of a file may have one.
    let (length, farthest) = (spelt.chars().count(), 1 + spelt.len() / 5);
    let may_be_near = |known: &&str| spelt.len() <= 64 && known.len().abs_diff(length) <= farthest;
    let distance = |known: &str| strsim::osa_distance(&known.to_ascii_lowercase(), &spelt);
    let nearest = || known().filter(may_be_near).map(|known| (distance(known), known)).min();
    let near = || nearest().filter(|(distance, _)| *distance <= farthest).map(|(_, known)| known);
    match city.or_else(near) {
        Some(nearest) => InvalidZone::Misspelt { name: typed, nearest },
        None => InvalidZone::Unknown(typed),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refusal(name: &str) -> String {
        parse_zone(name).unwrap_err().to_string()
    }

    #[test]
    fn iana_names_and_utc_are_read() {
        assert_eq!(parse_zone("Europe/Berlin"), Ok(Tz::Europe__Berlin));
        assert_eq!(parse_zone("America/Argentina/Buenos_Aires"), Ok(Tz::America__Argentina__Buenos_Aires));
        assert_eq!(parse_zone("UTC"), Ok(Tz::UTC));
        assert_eq!(parse_zone("Etc/GMT+5"), Ok(Tz::Etc__GMTPlus5));
    }

    #[test]
    fn local_is_the_zone_of_this_host_or_says_why_not() {
        match parse_zone("local") {
            Ok(zone) => assert_eq!(iana_time_zone::get_timezone().unwrap(), zone.name()),
            Err(error) => assert!(error.to_string().contains("Use its IANA name")),
        }
    }

    #[test]
    fn abbreviations_are_refused_with_a_place_even_where_the_database_knows_them() {
        for (name, place) in [
            ("CET", "Europe/Berlin"),
            ("cest", "Europe/Berlin"),
            ("EST", "America/New_York"),
            ("EST5EDT", "America/New_York"),
            ("GMT", "UTC"),
            ("PST", "America/Los_Angeles"),
        ] {
            let text = refusal(name);
            assert!(text.contains("abbreviation") && text.contains(place), "{text}");
        }
    }

    #[test]
    fn offsets_are_refused() {
        for name in ["UTC+1", "GMT-5", "+01:00", "-0300", "EST5", "CET-1CEST"] {
            assert!(refusal(name).contains("is an offset"), "{name}");
        }
    }

    #[test]
    fn wrong_case_and_misspelt_names_are_refused_with_the_right_one() {
        assert!(refusal("europe/berlin").contains("Use \"Europe/Berlin\""));
        assert!(refusal("utc").contains("Use \"UTC\""));
        assert!(refusal("Local").contains("Use \"local\""));
        assert!(refusal("Europe/Berlni").contains("Did you mean \"Europe/Berlin\"?"));
        assert!(refusal("America/New York").contains("Did you mean \"America/New_York\"?"));
        assert!(refusal("berlin").contains("Did you mean \"Europe/Berlin\"?"));
        assert_eq!(
            refusal("Middle-earth/Shire"),
            "Unknown time zone \"Middle-earth/Shire\". Use an IANA name such as \"Europe/Berlin\", \"UTC\" or \
             \"local\"."
        );
        assert!(refusal(" ").contains("is blank"));
    }
}
