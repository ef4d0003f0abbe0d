//! Keeps the arguments that messages repeat from controlling the terminal or forging a line.
//!
//! Messages are escaped where they are written, so a command can include an argument in one without further care. Line
//! breaks are the difficulty, because messages have their own: see [`diagnostic`] and [`result`].

use std::borrow::Cow;
use std::error::Error;
use std::ffi::OsString;
use std::path::Path;
use std::sync::OnceLock;

use clap::error::{ContextKind, ContextValue};

use crate::text::escape::{self, needs_escaping};
pub(super) use crate::text::escape::{json, lines};

/// What the process was started with. Unset until the arguments have been parsed.
static INVOCATION: OnceLock<Invocation> = OnceLock::new();

#[derive(Debug)]
struct Invocation {
    /// Whether an argument that a message may repeat contains a line break.
    has_line_break: bool,
    /// The components of the configuration file's path that need escaping.
    config_components: Vec<String>,
}

impl Invocation {
    fn new(arguments: &[OsString], config: &Path) -> Self {
        // `lock` never repeats the arguments of its command, which are often a script of several lines.
        let options = arguments.split(|argument| argument == "--").next().unwrap_or_default();
        let count = if options.iter().any(|argument| argument == "lock") { options.len() + 2 } else { usize::MAX };
        let mut repeated = arguments.iter().take(count).map(OsString::as_os_str).chain([config.as_os_str()]);
        let components = config.iter().map(|component| component.to_string_lossy().into_owned());
        Self {
            has_line_break: repeated.any(|argument| argument.as_encoded_bytes().contains(&b'\n')),
            config_components: components.filter(|component| component.contains(needs_escaping)).collect(),
        }
    }
}

/// Records this process's arguments and the path of its configuration file.
pub(super) fn record_invocation(config: &Path) {
    INVOCATION.get_or_init(|| Invocation::new(&std::env::args_os().collect::<Vec<_>>(), config));
}

/// Escapes a message for standard error. If an argument contains a line break, all line breaks are escaped, because the
/// message may repeat any part of that argument.
pub(super) fn diagnostic(text: &str) -> String {
    if INVOCATION.get().is_some_and(|invocation| invocation.has_line_break) { line(text) } else { lines(text).into() }
}

/// Escapes text for standard output, which may contain colors and cursor movements of its own. The ASCII controls are
/// left alone unless the configuration file's path needs escaping: that is the only unvalidated argument that results
/// repeat. JSON and TOML must already be escaped in their own syntax.
pub(super) fn result(text: &str) -> Cow<'_, str> {
    let Some(invocation) = INVOCATION.get().filter(|invocation| !invocation.config_components.is_empty()) else {
        return escape::non_ascii(text);
    };
    let replace = |text: String, component: &String| text.replace(component, &line(component));
    lines(&invocation.config_components.iter().fold(text.to_owned(), replace)).into_owned().into()
}

/// Escapes the arguments in a usage error. Returns the text to print instead of the error if a value parser's message
/// needs escaping too, because clap cannot replace that message.
pub(super) fn usage_error(error: &mut clap::Error) -> Option<String> {
    let escaped = error.context().filter_map(|(kind, value)| match value {
        ContextValue::String(text) if text.contains(needs_escaping) => Some((kind, ContextValue::String(line(text)))),
        _ => None,
    });
    for (kind, value) in escaped.collect::<Vec<_>>() {
        error.insert(kind, value);
        // These tips repeat the argument between color codes.
        error.insert(ContextKind::Suggested, ContextValue::None);
    }
    let cause = error.source().map(ToString::to_string).filter(|cause| cause.contains(needs_escaping))?;
    let colored = error.render().ansi().to_string().replacen(&format!(": {cause}"), &format!(": {}", line(&cause)), 1);
    Some(clap::builder::StyledStr::from(colored).to_string())
}

/// Escapes every control, including line breaks.
pub(super) fn line(text: &str) -> String {
    escape::line(text).into()
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[test]
    fn a_script_passed_to_lock_does_not_affect_messages() {
        let has_line_break = |arguments: &[&str], config: &str| {
            Invocation::new(&arguments.iter().map(OsString::from).collect::<Vec<_>>(), config.as_ref()).has_line_break
        };
        assert!(!has_line_break(&["cronlatch", "lock", "a", "--", "sh", "-c", "one\ntwo"], "c.toml"));
        assert!(has_line_break(&["cronlatch", "lock", "a", "--", "one\ntwo"], "c.toml"));
        assert!(has_line_break(&["cronlatch", "import", "--", "a", "one\ntwo"], "c.toml"));
        assert!(has_line_break(&["cronlatch", "status"], "one\ntwo"));
    }

    #[test]
    fn escapes_the_message_of_a_value_parser() {
        #[derive(Debug, Parser)]
        struct Arguments {
            #[arg(value_parser = |text: &str| Err::<String, _>(format!("{text} is unknown")))]
            name: String,
        }
        let mut error = Arguments::try_parse_from(["test", "a\x1b[2J\nb"]).unwrap_err();
        let text = usage_error(&mut error).unwrap();
        let expected = r"error: invalid value 'a\u{1b}[2J\nb' for '<NAME>': a\u{1b}[2J\nb is unknown";
        assert_eq!(text.lines().next(), Some(expected));
    }
}
