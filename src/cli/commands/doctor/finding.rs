//! The result of one check.

use std::fmt::Display;

use serde_json::{Value, json};

use crate::cli::Failure;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Status {
    Ok,
    /// The daemon works, but is degraded or at risk.
    Warn,
    /// The daemon cannot work, or cannot work safely.
    Fail,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Finding {
    /// The check's identifier in `--json`. It must not change between releases.
    pub(super) check: &'static str,
    pub(super) status: Status,
    pub(super) found: String,
    /// Empty if no action is needed.
    pub(super) remedy: String,
}

impl Status {
    fn as_str(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Warn => "warn",
            Self::Fail => "fail",
        }
    }
}

impl Finding {
    pub(super) fn ok(check: &'static str, found: impl Into<String>) -> Self {
        Self { check, status: Status::Ok, found: found.into(), remedy: String::new() }
    }

    pub(super) fn warn(check: &'static str, found: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self { check, status: Status::Warn, found: found.into(), remedy: remedy.into() }
    }

    pub(super) fn fail(check: &'static str, found: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self { check, status: Status::Fail, found: found.into(), remedy: remedy.into() }
    }

    /// Returns a failure whose exit code depends on the subject of this check.
    pub(super) fn to_failure(&self, message: String) -> Failure {
        match self.check {
            "configuration" | "permissions" | "cluster" => Failure::config(message),
            "kernel" | "users" | "limits" | "clock" | "cgroup" | "time zones" | "tzdata" => Failure::host(message),
            _ => Failure::unavailable(message),
        }
    }

    pub(super) fn cells(&self) -> Vec<String> {
        let found = match self.remedy.as_str() {
            "" => self.found.clone(),
            remedy => format!("{} {remedy}", self.found),
        };
        vec![self.status.as_str().to_owned(), self.label().to_owned(), found]
    }

    /// The check's name in the table.
    fn label(&self) -> &'static str {
        match self.check {
            "folder" => "directory",
            "rights" => "privileges",
            check => check,
        }
    }

    pub(super) fn to_json(&self) -> Value {
        let remedy = (!self.remedy.is_empty()).then_some(&self.remedy);
        json!({ "check": self.check, "status": self.status.as_str(), "found": self.found, "remedy": remedy })
    }
}

/// Formats a lower-case error message as a sentence, without altering a name at its start or a path at its end.
pub(super) fn sentence(message: impl Display) -> String {
    let mut text = message.to_string();
    let first_word = text.split(' ').next().unwrap_or_default();
    if !first_word.is_empty() && first_word != "cronlatch" && first_word.bytes().all(|byte| byte.is_ascii_lowercase()) {
        text[..1].make_ascii_uppercase();
    }
    let last_word = text.rsplit(' ').next().unwrap_or_default();
    let ends_with_path = last_word.contains('/') && !last_word.ends_with(['`', '"', ')']);
    if !ends_with_path && !text.ends_with(['.', '?']) {
        text.push('.');
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sentence_preserves_names_and_paths() {
        for (message, expected) in [
            ("cannot connect; run `cronlatch migrate`", "Cannot connect; run `cronlatch migrate`."),
            ("database.url is invalid", "database.url is invalid."),
            ("cronlatch is outdated", "cronlatch is outdated."),
            ("cannot open /var/lib/a.db", "Cannot open /var/lib/a.db"),
            ("Already a sentence.", "Already a sentence."),
        ] {
            assert_eq!(sentence(message), expected);
        }
    }

    #[test]
    fn json_keeps_the_identifier_of_a_relabelled_check() {
        let finding = Finding::ok("rights", "");
        assert_eq!(finding.cells()[1], "privileges");
        assert_eq!(finding.to_json()["check"], "rights");
    }
}
