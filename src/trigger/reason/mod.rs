//! The format of `runs.reason`, which says why a run waits or why it ended as it did.
//!
//! | Stored text | [`Summary`] | Detail |
//! |---|---|---|
//! | `lock_held` | `Code` | |
//! | `lease_expired; cancelled by anna: it hangs` | `Code` | `cancelled by anna: it hangs` |
//! | `cancelled by anna: it hangs` | `Cancelled` | |
//! | `its lock was released by force by anna: it hangs` | `Forced` | |
//! | `the daemon panicked, which is a bug: MESSAGE` | `Panicked` | |
//! | Anything else, such as the error of a failed start or a later release's code | `Text` | |
//!
//! Every text parses, and prints again unchanged. Nothing is escaped, so a `; ` in an operator's comment or an error
//! message also begins the detail. Decide by the summary only, because a user can choose the detail.
//!
//! The texts must not change: they are stored, and the functions and views of the database read and write them too.

mod code;
#[cfg(test)]
mod tests;

use std::fmt;

pub(crate) use code::ReasonCode;

const SEPARATOR: &str = "; ";
const CANCELLED_PREFIX: &str = "cancelled by ";
const PANICKED: &str = "the daemon panicked";
const PANIC_MESSAGE_PREFIX: &str = ", which is a bug: ";

/// The beginning of a [`Summary::Forced`]. It is a macro so that a constant SQL statement can contain it.
macro_rules! forced_prefix {
    () => {
        "its lock was released by force by "
    };
}
pub(crate) use forced_prefix;

/// The parsed reason of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Reason<'a> {
    pub summary: Summary<'a>,
    /// Everything after the first separator.
    pub detail: Option<&'a str>,
}

/// The first item of a reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Summary<'a> {
    Code(ReasonCode),
    /// An operator cancelled the run.
    Cancelled(Attribution<'a>),
    /// An operator released the run's lock by force.
    Forced(Attribution<'a>),
    /// The code that supervised the run panicked. The message is absent if it has been redacted.
    Panicked(Option<&'a str>),
    Text(&'a str),
}

/// Who stopped a run, and the explanation that they gave.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Attribution<'a> {
    pub by: &'a str,
    pub comment: Option<&'a str>,
}

impl<'a> Reason<'a> {
    pub(crate) fn parse(text: &'a str) -> Self {
        let (summary, detail) = split_first(text, SEPARATOR);
        Self { summary: Summary::parse(summary), detail }
    }

    pub(crate) fn code(self) -> Option<ReasonCode> {
        match self.summary {
            Summary::Code(code) => Some(code),
            _ => None,
        }
    }

    /// Whether the summary is the code, or continues it in prose as `replaced by RUN` does. This is the counterpart of
    /// `reason LIKE 'code%'` in SQL.
    pub(crate) fn begins_with(self, code: ReasonCode) -> bool {
        match self.summary {
            Summary::Text(text) => text.starts_with(code.as_str()),
            summary => summary == Summary::Code(code),
        }
    }

    /// Whether every item has the form of a code, even one of a later release. Such a reason quotes nothing.
    pub(crate) fn has_only_codes(self) -> bool {
        let is_code = |item: &str| item.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_');
        self.to_string().split(SEPARATOR).all(is_code)
    }

    /// Prints the reason with a phrase in place of its code, if `phrase_for` has one.
    pub(crate) fn explained(self, phrase_for: fn(ReasonCode) -> Option<&'static str>) -> String {
        let summary = self.code().and_then(phrase_for).map_or(self.summary, Summary::Text);
        Self { summary, ..self }.to_string()
    }

    /// Puts `first` before the items of a stored reason.
    pub(crate) fn prepend(first: &str, stored: Option<&str>) -> String {
        Reason { summary: Summary::Text(first), detail: stored }.to_string()
    }

    /// Puts `last` after the items of a stored reason.
    pub(crate) fn append(stored: Option<&str>, last: ReasonCode) -> String {
        stored.map_or_else(|| last.to_string(), |stored| format!("{stored}{SEPARATOR}{last}"))
    }

    /// Undoes [`Self::append`]. Returns the remaining reason, and whether `last` was there.
    pub(crate) fn remove_last(stored: Option<&str>, last: ReasonCode) -> (Option<&str>, bool) {
        match stored.and_then(|stored| stored.strip_suffix(last.as_str())) {
            Some("") => (None, true),
            Some(rest) if rest.ends_with(SEPARATOR) => (rest.strip_suffix(SEPARATOR), true),
            _ => (stored, false),
        }
    }
}

impl<'a> Summary<'a> {
    fn parse(text: &'a str) -> Self {
        if let Some(code) = ReasonCode::parse(text) {
            Self::Code(code)
        } else if let Some(rest) = text.strip_prefix(CANCELLED_PREFIX) {
            Self::Cancelled(Attribution::parse(rest))
        } else if let Some(rest) = text.strip_prefix(forced_prefix!()) {
            Self::Forced(Attribution::parse(rest))
        } else if let (PANICKED, message) = split_first(text, PANIC_MESSAGE_PREFIX) {
            Self::Panicked(message)
        } else {
            Self::Text(text)
        }
    }
}

impl<'a> Attribution<'a> {
    fn parse(text: &'a str) -> Self {
        let (by, comment) = split_first(text, ": ");
        Self { by, comment }
    }
}

fn split_first<'a>(text: &'a str, separator: &str) -> (&'a str, Option<&'a str>) {
    text.split_once(separator).map_or((text, None), |(first, rest)| (first, Some(rest)))
}

impl fmt::Display for Reason<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.detail {
            Some(detail) => write!(f, "{}{SEPARATOR}{detail}", self.summary),
            None => self.summary.fmt(f),
        }
    }
}

impl fmt::Display for Summary<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Code(code) => code.fmt(f),
            Self::Cancelled(attribution) => write!(f, "{CANCELLED_PREFIX}{attribution}"),
            Self::Forced(attribution) => write!(f, "{}{attribution}", forced_prefix!()),
            Self::Panicked(Some(message)) => write!(f, "{PANICKED}{PANIC_MESSAGE_PREFIX}{message}"),
            Self::Panicked(None) => f.write_str(PANICKED),
            Self::Text(text) => f.write_str(text),
        }
    }
}

impl fmt::Display for Attribution<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.comment {
            Some(comment) => write!(f, "{}: {comment}", self.by),
            None => f.write_str(self.by),
        }
    }
}
