//! Finds shell commands that were copied from a crontab or a formatted document, or that need bash but do not get it.

use super::programs::Program;
use crate::config::document::describe_lookalike;
use crate::shell::script::skip_prefix;
use crate::shell::words::{SimpleCommand, split_with_substitutions};

/// Commands of bash that are common in jobs and that dash lacks, each with its replacement.
const BASH_COMMANDS: [(&str, &str); 3] = [("source", "`.`"), ("[[", "`[`"), ("pushd", "`cd`")];

const DASH: &str = "dash, which is /bin/sh on Debian and Ubuntu,";
const USE_BASH: &str = "or run the command with `[\"/bin/bash\", \"-c\", \"...\"]`";

/// Returns a message and a remedy for the first mistake. `shell` is the name of the shell that runs `script`.
///
/// `sh` counts as dash even where it is bash, because the job can also run on other hosts.
pub fn mistake(script: &str, shell: &str) -> Option<(String, String)> {
    let may_be_dash = matches!(shell, "sh" | "dash");
    split_with_substitutions(script).iter().find_map(|line| {
        let needs_bash =
            line.bash_redirection.map(bash_redirection).or_else(|| line.commands.iter().find_map(bash_command));
        needs_bash.filter(|_| may_be_dash).or_else(|| line.commands.iter().find_map(copied_text))
    })
}

fn copied_text(command: &SimpleCommand) -> Option<(String, String)> {
    // SQL and nested shells give `\%` a meaning of their own.
    if command.has_quoted_percent_escape && !command.words.iter().any(|word| Program::of(word).interprets_text()) {
        return Some(escaped_percent());
    }
    let dash = command.words.iter().find_map(|word| typographic_option(word));
    let is_syntax =
        |c: &char| matches!(c, '\u{a0}' | '\u{202f}' | '\u{200b}' | '\u{feff}' | '“' | '”' | '‘') || Some(*c) == dash;
    let (name, remedy) = command.unquoted_unicode.chars().filter(is_syntax).find_map(describe_lookalike)?;
    Some((format!("The command contains {name}, which the shell treats as a letter."), remedy.to_owned()))
}

fn bash_redirection(operator: &str) -> (String, String) {
    let message = format!(
        "`&{operator}` needs bash. In {DASH} it starts the command in the background, so its exit code is not \
         recorded and it is killed after `linger`."
    );
    (message, format!("Write `{operator} FILE 2>&1`, {USE_BASH}."))
}

fn bash_command(command: &SimpleCommand) -> Option<(String, String)> {
    let (word, arguments) = skip_prefix(&command.words).split_first()?;
    if word == "set" && arguments.iter().any(|option| option == "pipefail") {
        let message = "`pipefail` needs bash. The /bin/sh of Debian 12 rejects it, and runs nothing.";
        return Some((message.to_owned(), format!("Pass the data through a file, {USE_BASH}.")));
    }
    let (name, replacement) = BASH_COMMANDS.into_iter().find(|(name, _)| *name == word)?;
    Some((
        format!("`{name}` needs bash. In {DASH} there is no such command."),
        format!("Use {replacement}, {USE_BASH}."),
    ))
}

pub fn escaped_percent() -> (String, String) {
    let message = "Only a crontab needs a backslash before `%`. Here, the backslash is passed to the program.";
    (message.to_owned(), "Write `%` instead of `\\%`.".to_owned())
}

/// Returns the dash if `word` is an option whose hyphens were replaced with an en dash or an em dash.
pub fn typographic_option(word: &str) -> Option<char> {
    let mut chars = word.chars();
    let dash = chars.next().filter(|c| matches!(c, '\u{2010}'..='\u{2015}' | '\u{2212}'))?;
    chars.next().filter(|c| c.is_ascii_alphabetic() || *c == '-').map(|_| dash)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_escaped_percent_sign_is_a_mistake_only_where_the_backslash_remains() {
        for script in [r#"date "+\%F""#, r"date '+\%F'", r#"a > "b-$(date '+\%F')""#, "# it's\nsed a b; date \"+\\%F\""]
        {
            assert_eq!(mistake(script, "sh"), Some(escaped_percent()), "{script}");
        }
        for script in [
            r"date +\%F",
            r#"a > "b-$(date +\%F)""#,
            r#"a > "b-`date +\%F`""#,
            r#"printf "\\%s" a"#,
            r#"psql -c "SELECT 1 WHERE a LIKE '5\%'""#,
            r"ssh host 'date +\%F'",
            r"true # was '\%F'",
            "cat <<END\nit's 5\\%\nEND",
        ] {
            assert_eq!(mistake(script, "sh"), None, "{script}");
        }
    }

    #[test]
    fn bash_syntax_is_a_mistake_only_for_dash() {
        for (script, remedy) in [
            ("dump &> log", "`> FILE 2>&1`"),
            ("cd /a && dump&>>log", "`>> FILE 2>&1`"),
            ("source /etc/profile && dump", "Use `.`"),
            ("cd /a\n(source env; dump)", "Use `.`"),
            ("if ! [[ -e /a ]]; then dump; fi", "Use `[`"),
        ] {
            assert!(mistake(script, "sh").is_some_and(|(_, found)| found.contains(remedy)), "{script}");
            assert_eq!(mistake(script, "bash"), None, "{script}");
        }
        for script in ["a >log 2>&1 &&>done b", "bash -c 'source a; b &>log'", "a \\&>log # &>", "apt-get source a"] {
            assert_eq!(mistake(script, "sh"), None, "{script}");
        }
    }

    #[test]
    fn typographic_characters_are_mistakes_outside_quotes() {
        for (script, name) in [("rm “a b”", "quote"), ("ls\u{a0}/a", "no-break"), ("backup –full", "dash")] {
            assert!(mistake(script, "sh").is_some_and(|(message, _)| message.contains(name)), "{script}");
        }
        for script in ["echo \"“größe” –x\u{a0}\"", "echo it’s done – ok", "true # “a”"] {
            assert_eq!(mistake(script, "sh"), None, "{script}");
        }
    }
}
