//! Splits an entry into its time fields or `@` shorthand, its user and its command.

use super::source::Format;
use super::times::{TimeSpec, When};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct RawEntry<'a> {
    pub when: When,
    pub user: Option<&'a str>,
    /// The rest of the line, with percent signs not yet interpreted.
    pub command: &'a str,
    /// Whether the line starts with `-`, which disables logging in some crons.
    pub is_quiet: bool,
}

const BLANKS: [char; 2] = [' ', '\t'];

/// Parses a line that is not blank, a comment or a variable assignment.
pub(super) fn parse(line: &str, format: Format) -> Result<RawEntry<'_>, String> {
    let line = line.trim_start_matches(BLANKS);
    let is_quiet = line.starts_with('-');
    let line = line.strip_prefix('-').unwrap_or(line);
    let (when, rest) = if line.starts_with('@') { split_shorthand(line)? } else { split_fields(line)? };
    let (user, command) = match format {
        Format::User => (None, rest),
        Format::System => {
            let (user, command) = next_word(rest);
            check_user_column(user)?;
            (Some(user), command)
        }
    };
    match command {
        "" => Err("The command is missing. Add it after the time fields, or remove the line.".to_owned()),
        command if command.starts_with('*') => {
            Err("There is a sixth time field. A crontab has five, starting with the minute. Remove the extra field."
                .to_owned())
        }
        command => Ok(RawEntry { when, user, command, is_quiet }),
    }
}

fn split_shorthand(line: &str) -> Result<(When, &str), String> {
    let (word, rest) = next_word(line);
    if is_anacron_entry(&[word, next_word(rest).0, next_word(next_word(rest).1).0]) {
        return Err(ANACRON_ERROR.to_owned());
    }
    Ok((When::parse_shorthand(word)?, rest))
}

fn split_fields(line: &str) -> Result<(When, &str), String> {
    let mut tokens = [""; 5];
    let mut rest = line;
    for token in &mut tokens {
        (*token, rest) = next_word(rest);
    }
    if is_anacron_entry(&tokens) {
        return Err(ANACRON_ERROR.to_owned());
    }
    let found = tokens.iter().filter(|token| !token.is_empty()).count();
    if found < tokens.len() {
        let fields = "minute, hour, day of month, month and day of week";
        return Err(format!("The line has only {found} of 5 time fields. Specify {fields}, then a command."));
    }
    Ok((When::Times(TimeSpec::parse(tokens)?), rest))
}

/// Returns the first word and the text after the blanks that follow it.
fn next_word(text: &str) -> (&str, &str) {
    let (word, rest) = text.split_at(text.find(BLANKS).unwrap_or(text.len()));
    (word, rest.trim_start_matches(BLANKS))
}

const ANACRON_ERROR: &str = "This is an anacron entry (period, delay, name, command), not a crontab entry. \
                             Define a job with a schedule such as `@daily`; cronlatch catches up on missed runs.";

/// Detects `1 5 cron.daily COMMAND` and `@monthly 45 cron.monthly COMMAND` by the dotted name in third place.
fn is_anacron_entry(tokens: &[&str]) -> bool {
    let is_number = |token: &str| !token.is_empty() && token.bytes().all(|byte| byte.is_ascii_digit());
    let is_name = |token: &str| token.contains('.') && token.starts_with(|c: char| c.is_ascii_alphabetic());
    (is_number(tokens[0]) || tokens[0].starts_with('@')) && is_number(tokens[1]) && is_name(tokens[2])
}

/// Checks the syntax of a user name.
pub(crate) fn parse_user(name: &str) -> Result<String, String> {
    if is_valid_user(name) { Ok(name.to_owned()) } else { Err("not a valid user name".to_owned()) }
}

fn is_valid_user(name: &str) -> bool {
    let is_allowed = |c: char| c.is_alphanumeric() || "_-.@$\\".contains(c);
    let is_numeric = name.bytes().all(|byte| byte.is_ascii_digit());
    name.starts_with(|c: char| c.is_alphanumeric() || c == '_') && name.chars().all(is_allowed) && !is_numeric
}

/// Checks only the syntax, because the user may exist only on the hosts that run the job.
fn check_user_column(user: &str) -> Result<(), String> {
    if user.is_empty() {
        return Err("The user is missing. Add a user and a command after the time fields.".to_owned());
    }
    if looks_like_time_field(user) {
        return Err(format!(
            "The user column contains {user:?}, which looks like a sixth time field. \
             A crontab has five, starting with the minute. Remove the extra field."
        ));
    }
    if !is_valid_user(user) {
        return Err(format!("Invalid user name {user:?}. A system crontab needs a user before the command."));
    }
    Ok(())
}

/// Matches words such as `*/5`, `1-5` and `0`, which are left over if a schedule has a field for seconds or years.
pub(super) fn looks_like_time_field(word: &str) -> bool {
    !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_digit() || b"*/,-?".contains(&byte)) && word != "-"
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parts(line: &str, format: Format) -> (String, Option<&str>, &str) {
        let entry = parse(line, format).unwrap_or_else(|error| panic!("{line}: {error}"));
        let when = match entry.when {
            When::Times(spec) => spec.normalized,
            When::Reboot => "@reboot".to_owned(),
        };
        (when, entry.user, entry.command)
    }

    #[test]
    fn splits_at_spaces_and_tabs() {
        let times = || "*/5 0 * * 1-5".to_owned();
        assert_eq!(parts("  */5\t0 *  * 1-5   /bin/x -a  b ", Format::User), (times(), None, "/bin/x -a  b "));
        assert_eq!(parts("*/5 0 * * 1-5\troot\t/bin/x", Format::System), (times(), Some("root"), "/bin/x"));
        assert_eq!(parts("@reboot root /bin/x", Format::System), ("@reboot".to_owned(), Some("root"), "/bin/x"));
        assert_eq!(parts("@daily x", Format::User), ("@daily".to_owned(), None, "x"));
        assert!(parse("-*/5 * * * * root x", Format::System).unwrap().is_quiet);
    }

    #[test]
    fn explains_invalid_entries() {
        for (line, format, part) in [
            ("* * * *", Format::User, "4 of 5 time fields"),
            ("* * * * *", Format::User, "command is missing"),
            ("* * * * *   ", Format::User, "command is missing"),
            ("@daily", Format::User, "command is missing"),
            ("* * * * * root", Format::System, "command is missing"),
            ("* * * * *", Format::System, "user is missing"),
            ("0 */5 * * * * x", Format::User, "sixth time field"),
            ("0 */5 * * * * root x", Format::System, "user column contains \"*\""),
            ("0 0 3 * * 1 root x", Format::System, "user column contains \"1\""),
            ("*/5 * * * * /usr/bin/x -a", Format::System, "Invalid user name"),
            ("*/5 * * * * (x; y)", Format::System, "Invalid user name"),
            ("1 5 cron.daily nice run-parts /etc/cron.daily", Format::User, "an anacron entry"),
            ("@monthly 45 cron.monthly nice run-parts /etc/cron.monthly", Format::User, "an anacron entry"),
            ("@every 5m x", Format::User, "*/5 * * * *"),
            ("0 0 * * FOO x", Format::User, "day of week \"FOO\""),
            ("every day", Format::User, "2 of 5 time fields"),
        ] {
            let error = parse(line, format).unwrap_err();
            assert!(error.contains(part), "{line}: {error}");
        }
    }
}
