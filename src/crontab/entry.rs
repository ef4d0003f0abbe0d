//! Splits an entry into its time fields or `@` shorthand, its user and its command.

use super::source::Format;
use super::times::{TimeSpec, When};
use super::{extra_fields, foreign};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct RawEntry<'a> {
    pub when: When,
    pub user: Option<&'a str>,
    /// The options for cron before the command, such as `-n`.
    pub options: &'a str,
    /// The rest of the line, with percent signs not yet interpreted.
    pub command: &'a str,
    /// Whether the line starts with `-`, which disables logging in some crons.
    pub is_quiet: bool,
    /// The fix, if the word after five time fields appears to be a sixth.
    pub sixth_field_remedy: Option<String>,
}

const BLANKS: [char; 2] = [' ', '\t'];

const NO_USER_COLUMN: &str = "If the file has no user column, import it without `--system`.";

/// Parses a line that is not blank, a comment or a variable assignment. Six time fields are accepted only if the file
/// `is_supercronic`.
pub(super) fn parse(line: &str, format: Format, is_supercronic: bool) -> Result<RawEntry<'_>, String> {
    let line = line.trim_start_matches(BLANKS);
    let is_quiet = line.starts_with('-');
    let line = line.trim_prefix('-');
    let (words, _) = split_words(line);
    if is_anacron_entry(&words) {
        return Err(ANACRON_ERROR.to_owned());
    }
    if let Some(error) = foreign::check_line(words[0], line) {
        return Err(error.to_owned());
    }
    let mut sixth_field_remedy = None;
    let (when, rest) = if line.starts_with('@') {
        (When::parse_shorthand(words[0], words[1])?, split_words::<1>(line).1)
    } else if extra_fields::has_seven(&words) {
        let ([second, crontab @ .., year], rest) = split_words::<7>(line);
        (When::Times(TimeSpec::parse_supercronic(Some(second), crontab, year)?.into()), rest)
    } else if is_supercronic && extra_fields::is_year(words[5]) {
        let ([crontab @ .., year], rest) = split_words::<6>(line);
        let spec = TimeSpec::parse_supercronic(None, crontab, year);
        (
            When::Times(spec.or_else(|error| extra_fields::check_sixth(&words, format, false).and(Err(error)))?.into()),
            rest,
        )
    } else {
        let (tokens, rest) = split_words(line);
        let spec = parse_fields(tokens);
        sixth_field_remedy = extra_fields::check_sixth(&words, format, spec.is_ok())?;
        (When::Times(spec?.into()), rest)
    };
    let (user, command) = match format {
        Format::User => (None, rest),
        Format::System => {
            let ([user], command) = split_words(rest);
            check_user_column(user)?;
            (Some(user), command)
        }
    };
    let (options, command) = split_options(command);
    match (command, user) {
        ("", None) => Err("The command is missing. Add it after the time fields, or remove the line.".to_owned()),
        ("", Some(_)) => Err(format!("The command is missing. Add it after the user. {NO_USER_COLUMN}")),
        _ if command.starts_with('*') => {
            Err("The command starts with `*`. Check the number of time fields.".to_owned())
        }
        _ => Ok(RawEntry { when, user, options, command, is_quiet, sixth_field_remedy }),
    }
}

/// Splits off the options that precede a command: cronie's `-n`, and `-q` and `-s` of the BSD crons.
pub(super) fn split_options(text: &str) -> (&str, &str) {
    let is_option = |word: &str| {
        word.strip_prefix('-').is_some_and(|flags| !flags.is_empty() && flags.chars().all(|flag| "nqs".contains(flag)))
    };
    let mut command = text;
    while let ([word], rest) = split_words(command)
        && is_option(word)
        && !rest.is_empty()
    {
        command = rest;
    }
    (text[..text.len() - command.len()].trim_end(), command)
}

/// Returns whether the line is a valid entry with seven time fields, which cron would reject.
pub(super) fn has_seconds(line: &str, format: Format) -> bool {
    extra_fields::has_seven(&split_words(line).0)
        && parse(line, format, false).is_ok_and(|entry| entry.is_supercronic())
}

impl RawEntry<'_> {
    pub(super) fn is_supercronic(&self) -> bool {
        matches!(&self.when, When::Times(spec) if spec.is_supercronic)
    }
}

fn parse_fields(tokens: [&str; 5]) -> Result<TimeSpec, String> {
    let found = tokens.iter().filter(|token| !token.is_empty()).count();
    if found < tokens.len() {
        let fields = "minute, hour, day of month, month and day of week";
        return Err(format!("The line has only {found} of 5 time fields. Specify {fields}, then a command."));
    }
    TimeSpec::parse(tokens)
}

/// Returns the first words, which are empty if the text ends early, and the text after the blanks that follow them.
fn split_words<const N: usize>(mut text: &str) -> ([&str; N], &str) {
    let mut words = [""; N];
    for word in &mut words {
        (*word, text) = text.split_at(text.find(BLANKS).unwrap_or(text.len()));
        text = text.trim_start_matches(BLANKS);
    }
    (words, text)
}

const ANACRON_ERROR: &str = "This is an anacron entry (period, delay, name, command), not a crontab entry. \
                             Define a job with a schedule such as `@daily`; cronlatch catches up on missed runs.";

/// Detects `1 5 cron.daily COMMAND` and `@monthly 45 cron.monthly COMMAND` by the dotted name in third place.
fn is_anacron_entry(tokens: &[&str; 7]) -> bool {
    let is_number = |token: &str| !token.is_empty() && token.bytes().all(|byte| byte.is_ascii_digit());
    let is_name = |token: &str| token.contains('.') && token.starts_with(|c: char| c.is_ascii_alphabetic());
    (is_number(tokens[0]) || tokens[0].starts_with('@')) && is_number(tokens[1]) && is_name(tokens[2])
}

/// Checks the syntax of a user name.
pub(crate) fn parse_user(name: &str) -> Result<String, String> {
    if is_valid_user(name) { Ok(name.to_owned()) } else { Err("not a valid user name".to_owned()) }
}

pub(super) fn is_valid_user(name: &str) -> bool {
    let is_allowed = |c: char| c.is_alphanumeric() || "_-.@$\\".contains(c);
    let is_numeric = name.bytes().all(|byte| byte.is_ascii_digit());
    name.starts_with(|c: char| c.is_alphanumeric() || c == '_') && name.chars().all(is_allowed) && !is_numeric
}

/// Checks only the syntax, because the user may exist only on the hosts that run the job.
fn check_user_column(user: &str) -> Result<(), String> {
    if user.is_empty() {
        return Err("The user is missing. Add a user and a command after the time fields.".to_owned());
    }
    if !is_valid_user(user) {
        return Err(format!(
            "Invalid user name {user:?}. A system crontab needs a user before the command. {NO_USER_COLUMN}"
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parts(line: &str, format: Format) -> (String, Option<&str>, &str) {
        let entry = parse(line, format, false).unwrap_or_else(|error| panic!("{line}: {error}"));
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
        assert!(parse("-*/5 * * * * root x", Format::System, false).unwrap().is_quiet);
    }

    #[test]
    fn options_are_not_part_of_the_command() {
        for (line, format, options, command) in [
            ("0 1 * * * -n tidy -n", Format::User, "-n", "tidy -n"),
            ("@daily root\t-n  -q\ttidy", Format::System, "-n  -q", "tidy"),
            ("0 1 * * * -ns tidy", Format::User, "-ns", "tidy"),
            ("0 1 * * * -x tidy", Format::User, "", "-x tidy"),
        ] {
            let entry = parse(line, format, false).unwrap();
            assert_eq!((entry.options, entry.command), (options, command));
        }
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
            ("0 */5 * * * * root x", Format::System, "sixth time field"),
            ("0 0 3 * * 1 root x", Format::System, "sixth time field"),
            ("*/5 * * * * /usr/bin/x -a", Format::System, "without `--system`"),
            ("*/5 * * * * (x; y)", Format::System, "Invalid user name"),
            ("1 5 cron.daily nice run-parts /etc/cron.daily", Format::User, "an anacron entry"),
            ("@monthly 45 cron.monthly nice run-parts /etc/cron.monthly", Format::User, "an anacron entry"),
            ("@every 1h30m x", Format::User, "`every = \"90m\"`"),
            ("60 * * * * * * x", Format::User, "Invalid second \"60\""),
            ("0 * * * * * 1969 x", Format::User, "Invalid year \"1969\""),
            ("* * * * * * *", Format::User, "command is missing"),
            ("0 0 * * FOO x", Format::User, "day of week \"FOO\""),
            ("every day", Format::User, "not an entry, a variable or a comment"),
            ("/usr/bin/x --continued a b c d", Format::User, "keep it on one line"),
            ("export PATH=/opt/bin", Format::User, "Remove `export`"),
            ("export A=1 B=2 C=3 D=4 E=5", Format::System, "Remove `export`"),
            (". /etc/profile", Format::User, "not a shell script"),
            ("A=\"open", Format::User, "unbalanced quotes"),
        ] {
            let error = parse(line, format, false).unwrap_err();
            assert!(error.contains(part), "{line}: {error}");
        }
    }
}
