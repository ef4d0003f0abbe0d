//! Recognizes text that does not mean what it appears to: variable references, which nothing expands, and characters
//! that word processors and web pages substitute for ASCII.

/// The variables that cronlatch sets for every job, besides those that start with `CRONLATCH_`.
const JOB_VARIABLES: [&str; 6] = ["HOME", "LANG", "LOGNAME", "PATH", "SHELL", "USER"];

/// Shell syntax in a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expansion<'a> {
    /// `${NAME}`, or `$NAME` for a well-known variable. The name is safe to show.
    Variable(&'a str),
    /// Any other `$NAME`. It could be part of a password, so the name must not be shown if the value is a secret.
    PossibleVariable(&'a str),
    /// `$(COMMAND)`, or a command in backticks.
    Command,
}

/// Returns the first variable reference or command substitution.
///
/// Dollar signs are common in passwords, hashes, regular expressions and templates, so only text that follows the
/// conventions of environment variables counts.
pub fn find_expansion(text: &str) -> Option<Expansion<'_>> {
    if !text.contains(['$', '`']) || is_password_hash(text) {
        return None;
    }
    let found = text.match_indices('$').find_map(|(at, _)| expansion_at(&text[..at], &text[at + 1..]));
    let has_backticks = || ["`date +", "`date -", "`hostname`", "`cat /"].iter().any(|command| text.contains(command));
    found.or_else(|| has_backticks().then_some(Expansion::Command))
}

/// Returns whether every job has this variable.
pub fn is_job_variable(name: &str) -> bool {
    JOB_VARIABLES.contains(&name) || name.starts_with("CRONLATCH_")
}

fn expansion_at<'a>(before: &str, after: &'a str) -> Option<Expansion<'a>> {
    if before.ends_with(['\\', '$']) {
        return None;
    }
    if let Some(inner) = after.strip_prefix('(') {
        let (program, rest) = split_name(inner);
        let is_command = inner.starts_with('/') || (program.len() > 1 && rest.starts_with([' ', ')']));
        return is_command.then_some(Expansion::Command);
    }
    if let Some(inner) = after.strip_prefix('{') {
        let (name, rest) = split_name(inner);
        let is_whole_value = before.is_empty() && rest == "}" && !name.is_empty();
        let is_variable = is_whole_value || (is_uppercase_name(name) && rest.starts_with(['}', ':', '-', '%', '#']));
        return is_variable.then_some(Expansion::Variable(name));
    }
    let (name, rest) = split_name(after);
    if is_job_variable(name) || matches!(name, "HOSTNAME" | "PWD" | "TMPDIR") {
        return Some(Expansion::Variable(name));
    }
    let is_separator = |c: char| " \n/:=,;.-_@?&\"'".contains(c);
    let starts_word = before.chars().next_back().is_none_or(is_separator) || name.contains('_');
    let ends_word = rest.chars().next().is_none_or(|c| is_separator(c) || c == '$');
    let is_conventional = (name.len() > 1 && is_uppercase_name(name)) || name.ends_with("_proxy");
    (is_conventional && starts_word && ends_word).then_some(Expansion::PossibleVariable(name))
}

fn split_name(text: &str) -> (&str, &str) {
    text.split_at(text.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(text.len()))
}

fn is_uppercase_name(name: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_uppercase()) && !name.contains(|c: char| c.is_ascii_lowercase())
}

/// Matches `$ID$...`, as in crypt(5), and the similar formats of Django and PostgreSQL.
fn is_password_hash(text: &str) -> bool {
    let is_id = |id: &str| {
        (1..=16).contains(&id.len()) && id.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-')
    };
    let mut parts = text.split('$').skip(1);
    let is_crypt = parts.next().is_some_and(is_id) && parts.next().is_some();
    is_crypt || text.starts_with("SCRAM-SHA-")
}

/// Returns a description of a character that looks like ASCII or is invisible, and what to do about it.
pub fn describe_lookalike(c: char) -> Option<(String, &'static str)> {
    let (name, remedy) = match c {
        '\u{201c}'..='\u{201f}' | '«' | '»' | '\u{ff02}' => {
            ("a typographic quote", "Replace it with a straight quote (\").")
        }
        '\u{2018}'..='\u{201b}' | '´' => ("a typographic quote", "Replace it with a straight quote (')."),
        '\u{a0}' | '\u{2007}' | '\u{202f}' => ("a no-break space", "Replace it with an ordinary space."),
        '\u{2000}'..='\u{200a}' | '\u{3000}' => ("a typographic space", "Replace it with an ordinary space."),
        '\u{2010}'..='\u{2015}' | '\u{2212}' => ("a typographic dash", "Replace it with `-` or `--`."),
        '\u{ff01}'..='\u{ff5e}' => ("a full-width character", "Replace it with its ASCII form."),
        '\u{feff}' => ("a byte order mark", "Remove it."),
        '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{2060}' => ("an invisible character", "Remove it."),
        _ => return None,
    };
    Some((format!("{name} (U+{:04X})", u32::from(c)), remedy))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_variables_and_commands() {
        for (text, expected) in [
            ("$PATH:/opt", Expansion::Variable("PATH")),
            ("web$HOSTNAME", Expansion::Variable("HOSTNAME")),
            ("a${TOKEN:-x}b", Expansion::Variable("TOKEN")),
            ("${token}", Expansion::Variable("token")),
            ("Bearer $TOKEN", Expansion::PossibleVariable("TOKEN")),
            ("postgres://u:$PW@h/d", Expansion::PossibleVariable("PW")),
            ("-p$DB_PASSWORD", Expansion::PossibleVariable("DB_PASSWORD")),
            ("$http_proxy", Expansion::PossibleVariable("http_proxy")),
            ("db-$(date +%F).sql", Expansion::Command),
            ("db-`date +%F`.sql", Expansion::Command),
        ] {
            assert_eq!(find_expansion(text), Some(expected), "{text}");
        }
    }

    #[test]
    fn ignores_other_dollar_signs() {
        for text in [
            "$2b$12$AB.defghijklmnopqrstuv",
            "admin:$apr1$SALT$HASH/x",
            "$argon2id$v=19$m=65536,t=3,p=4$SALT$HASH",
            "pbkdf2_sha256$260000$AB_C$HASH=",
            "x7$KQ",
            "$KQ!x",
            "pa$$WORD",
            "costs $5",
            "^a.*$",
            "{\"$set\": 1}",
            "$remote_addr ${time} ${db.url}",
            "\\$HOME",
            "MACHINE$",
            "SELECT `date` FROM t",
        ] {
            assert_eq!(find_expansion(text), None, "{text}");
        }
    }
}
