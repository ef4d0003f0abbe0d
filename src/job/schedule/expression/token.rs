//! Splits a cron expression into the text of its fields.

use crate::job::schedule::InvalidSchedule;

/// The longest expression, in bytes.
pub const MAX_BYTES: usize = 512;

/// The shorthands of crontab(5) and their expansions.
const SHORTHANDS: [(&str, [&str; 5]); 7] = [
    ("@hourly", ["0", "*", "*", "*", "*"]),
    ("@daily", ["0", "0", "*", "*", "*"]),
    ("@midnight", ["0", "0", "*", "*", "*"]),
    ("@weekly", ["0", "0", "*", "*", "0"]),
    ("@monthly", ["0", "0", "1", "*", "*"]),
    ("@yearly", ["0", "0", "1", "1", "*"]),
    ("@annually", ["0", "0", "1", "1", "*"]),
];

/// The unparsed text of each field. `second` requires six or seven fields, and `year` seven.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tokens<'a> {
    pub second: Option<&'a str>,
    /// Minute, hour, day of month, month, day of week.
    pub crontab: [&'a str; 5],
    pub year: Option<&'a str>,
}

/// Splits an expression at spaces and tabs, and expands a shorthand.
pub fn tokenize(expression: &str) -> Result<Tokens<'_>, InvalidSchedule> {
    if expression.len() > MAX_BYTES {
        return Err(InvalidSchedule::TooLong(expression.len()));
    }
    let is_invalid = |c: &char| !c.is_ascii_graphic() && !matches!(c, ' ' | '\t');
    if let Some((before, character)) = expression.chars().enumerate().find(|(_, c)| is_invalid(c)) {
        return Err(InvalidSchedule::Character { at: before + 1, character });
    }
    let tokens: Vec<&str> = expression.split([' ', '\t']).filter(|token| !token.is_empty()).collect();
    if let Some(shorthand) = tokens.iter().find(|token| token.starts_with('@')) {
        let remedy = "A shorthand must be the entire expression. Remove the other fields, or replace the \
                      shorthand with numeric fields.";
        return match tokens.len() {
            1 => expand(shorthand),
            // `@every 5m` is two words in the libraries that support it.
            2 if shorthand.eq_ignore_ascii_case("@every") => expand(shorthand),
            _ => Err(InvalidSchedule::Shorthand { token: (*shorthand).to_owned(), remedy }),
        };
    }
    if let Some((token, remedy)) = tokens.iter().find_map(|token| Some((token, foreign_token_remedy(token)?))) {
        return Err(InvalidSchedule::Foreign { token: (*token).to_owned(), remedy });
    }
    match tokens[..] {
        [] => Err(InvalidSchedule::Blank),
        [a, b, c, d, e] => Ok(Tokens { second: None, crontab: [a, b, c, d, e], year: None }),
        [s, a, b, c, d, e] => Ok(Tokens { second: Some(s), crontab: [a, b, c, d, e], year: None }),
        [s, a, b, c, d, e, y] => Ok(Tokens { second: Some(s), crontab: [a, b, c, d, e], year: Some(y) }),
        _ => Err(InvalidSchedule::FieldCount(tokens.len())),
    }
}

fn expand(shorthand: &str) -> Result<Tokens<'static>, InvalidSchedule> {
    if let Some((_, crontab)) = SHORTHANDS.iter().find(|(name, _)| name.eq_ignore_ascii_case(shorthand)) {
        return Ok(Tokens { second: None, crontab: *crontab, year: None });
    }
    let remedy = if shorthand.eq_ignore_ascii_case("@every") {
        "It is not crontab syntax. Use the `every` key instead of `schedule`."
    } else if shorthand.eq_ignore_ascii_case("@reboot") {
        "Hosts do not share a boot time. Start the command from the host's init system instead."
    } else {
        "The supported shorthands are @hourly, @daily, @midnight, @weekly, @monthly, @yearly and @annually."
    };
    Err(InvalidSchedule::Shorthand { token: shorthand.to_owned(), remedy })
}

/// Returns the fix if `token` belongs to another part of a crontab line.
fn foreign_token_remedy(token: &str) -> Option<&'static str> {
    if token.contains('=') {
        Some("Variables are not allowed here. Set the time zone with the `timezone` key.")
    } else if token.contains(['"', '\'']) {
        Some("Remove the inner quotes.")
    } else if token.starts_with('#') {
        Some("Move the comment to the `description` key.")
    } else if token.strip_prefix('/').is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_alphabetic())) {
        Some("Move the command to the `command` or `shell` key.")
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error_message(expression: &str) -> String {
        tokenize(expression).unwrap_err().to_string()
    }

    #[test]
    fn field_count_selects_the_layout() {
        let five = tokenize(" 1\t2  3 4 5 ").unwrap();
        assert_eq!(five, Tokens { second: None, crontab: ["1", "2", "3", "4", "5"], year: None });
        assert_eq!(tokenize("0 1 2 3 4 5").unwrap(), Tokens { second: Some("0"), ..five });
        assert_eq!(tokenize("0 1 2 3 4 5 6").unwrap(), Tokens { second: Some("0"), year: Some("6"), ..five });
    }

    #[test]
    fn rejects_other_field_counts() {
        assert!(error_message("* * * *").starts_with("The expression has 4 fields. Use 5 space-separated fields"));
        assert!(error_message("*****").starts_with("The expression has 1 field. "));
        assert!(error_message(" \t").starts_with("The expression is blank"));
    }

    #[test]
    fn shorthands_ignore_case_and_must_stand_alone() {
        assert_eq!(tokenize("@Daily").unwrap().crontab, ["0", "0", "*", "*", "*"]);
        assert!(error_message("@daily * * * *").contains("must be the entire expression"));
        assert!(error_message("@every 5m").contains("`every` key"));
        assert!(error_message("@reboot").contains("init system"));
        assert!(error_message("@fortnightly").contains("@annually"));
    }

    #[test]
    fn reports_invalid_characters_by_code_point() {
        assert!(error_message("0\u{a0}0 * * *").starts_with("Character 2 is U+00A0"));
        assert!(error_message("* * * * *\n").starts_with("Character 10 is U+000A"));
    }

    #[test]
    fn rejects_long_expressions() {
        let long = format!("{} * * * *", "1,".repeat(300));
        assert!(error_message(&long).contains("608 bytes"));
    }

    #[test]
    fn other_parts_of_a_crontab_line_get_specific_errors() {
        assert!(error_message("TZ=UTC 0 0 * * *").contains("`timezone`"));
        assert!(error_message("\"* * * * *\"").contains("quotes"));
        assert!(error_message("0 0 * * * # midnight").contains("comment"));
        assert!(error_message("0 0 * * * /usr/bin/true").contains("command"));
    }
}
