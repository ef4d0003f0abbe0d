//! Recognizes entries with more than five time fields. Each function takes the first seven words of a line.
//!
//! Seven fields always start with the second and end with the year. Six are ambiguous: supercronic and AWS add the
//! year, but Spring and Quartz add the second.

use super::field::{self, DAY_OF_WEEK};
use super::source::Format;
use super::times::TimeSpec;
use super::user_column;
use crate::job::schedule::quartz_weekdays;

pub(super) const AMBIGUOUS: &str = "A crontab has five, and six fields are ambiguous.";

pub(super) fn has_seven(words: &[&str; 7]) -> bool {
    is_year(words[6]) && (is_numeric(words[5]) || is_weekday(words[5]))
}

pub(super) fn is_year(word: &str) -> bool {
    is_numeric(word) && (word.starts_with(['*', '?']) || word.bytes().take_while(u8::is_ascii_digit).count() == 4)
}

/// Matches words such as `*/5`, `1-5`, `?` and `0`.
fn is_numeric(word: &str) -> bool {
    word.starts_with(|c: char| c.is_ascii_digit() || matches!(c, '*' | '?'))
        && word.bytes().all(|byte| byte.is_ascii_digit() || b"*/,-?".contains(&byte))
}

fn is_weekday(word: &str) -> bool {
    field::parse(DAY_OF_WEEK, word).is_ok()
}

/// Returns the fix if the sixth word appears to be a time field. That is an error unless cron accepts the line, which
/// requires that the first five fields are valid.
pub(super) fn check_sixth(words: &[&str; 7], format: Format, are_five_valid: bool) -> Result<Option<String>, String> {
    let [.., sixth, next] = *words;
    // A program or a user can have a name such as `mon` or `sun`.
    let is_plain_name = sixth.bytes().all(|byte| byte.is_ascii_lowercase());
    let is_name = match format {
        Format::User => next.is_empty() || next.starts_with(['-', '<', '>', '|', '&']),
        Format::System => is_plain_name && !user_column::is_common_user(next),
    };
    if !is_numeric(sixth) && (is_name || !is_weekday(sixth)) {
        return Ok(None);
    }
    let remedy = match rewrites(words) {
        Some(remedy) => remedy,
        None if are_five_valid => "Use five, or seven with the second first and the year last.".to_owned(),
        None => return Ok(None),
    };
    let is_rejected = sixth.starts_with('*') || (format == Format::System && is_numeric(sixth));
    if is_rejected || !are_five_valid {
        return Err(format!("The line has a sixth time field, {sixth:?}. {AMBIGUOUS} {remedy}"));
    }
    Ok(Some(remedy))
}

/// Gives the unambiguous form of each valid reading of six fields. A `?` shows which fields are the days.
fn rewrites(words: &[&str; 7]) -> Option<String> {
    let [a, b, c, d, e, f, _] = *words;
    let mut sentences = Vec::new();
    if c != "?" && e != "?" && TimeSpec::parse_supercronic(Some(a), [b, c, d, e, f], "*").is_ok() {
        // Quartz, which uses `?`, numbers the weekdays differently.
        let weekday = (d == "?").then_some(f).and_then(quartz_weekdays).unwrap_or_else(|| f.to_owned());
        sentences.push(format!("If the first is the second, add a year: `{a} {b} {c} {d} {e} {weekday} *`."));
    }
    let weekday = (c == "?").then_some(e).and_then(quartz_weekdays).unwrap_or_else(|| e.to_owned());
    if let Ok(spec) = TimeSpec::parse_supercronic(None, [a, b, c, d, &weekday], f)
        && d != "?"
        && f != "?"
    {
        sentences.push(format!("If the last is the year, use `{}`.", spec.normalized));
    }
    (!sentences.is_empty()).then(|| sentences.join(" "))
}

#[cfg(test)]
mod tests {
    use super::super::entry;
    use super::*;

    fn advice(line: &str, format: Format) -> String {
        entry::parse(line, format, false)
            .map_or_else(|error| error, |entry| entry.sixth_field_remedy.unwrap_or_default())
    }

    #[test]
    fn six_fields_get_a_rewrite_for_each_valid_reading() {
        for (fields, rewrites) in [
            ("0 5 2 * * MON-FRI", &["0 5 2 * * MON-FRI *"][..]),
            ("0 30 2 * * 1-5", &["0 30 2 * * 1-5 *"]),
            ("0 0 12 * * ?", &["0 0 12 * * ? *"]),
            ("0 0 12 ? * FRI#2", &["0 0 12 ? * FRI#2 *"]),
            ("0 0 9 ? * 2-6", &["0 0 9 ? * MON-FRI *"]),
            ("0 */5 * * * *", &["0 */5 * * * * *", "0 */5 * * *"]),
            ("0 3 1 1 * 2030", &["0 0 3 1 1 * 2030"]),
            ("0 7 * * ? *", &["0 7 * * *"]),
            ("0 7 ? * 2-6 *", &["0 7 * * MON-FRI"]),
        ] {
            for (format, rest) in [(Format::User, "/bin/x"), (Format::System, "joe /bin/x")] {
                let advice = advice(&format!("{fields} {rest}"), format);
                assert_eq!(advice.split('`').skip(1).step_by(2).collect::<Vec<_>>(), rewrites, "{advice}");
                for rewrite in rewrites {
                    assert_eq!(self::advice(&format!("{rewrite} {rest}"), format), "", "{rewrite}");
                }
            }
        }
    }

    #[test]
    fn a_supercronic_line_that_starts_with_the_second_gets_a_rewrite() {
        let error = entry::parse("0 30 2 * * * /bin/x", Format::User, true).err().unwrap();
        assert!(error.contains("`0 30 2 * * * *`"), "{error}");
    }

    #[test]
    fn programs_and_users_are_not_time_fields() {
        for command in ["mon", "mon -d", "monit reload", "7z a x", "2to3 x", "/opt/x 2030", "echo * x", "sat > x"] {
            assert_eq!(advice(&format!("0 3 * * * {command}"), Format::User), "", "{command}");
        }
        assert_eq!(advice("0 3 * * * sun /bin/x", Format::System), "");
    }
}
