use serde_json::{Value, json};

use super::super::Failure;

/// How a check came out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Status {
    Ok,
    /// It works, and may not for long, or not as it should.
    Warn,
    /// A daemon can't work like this, or not safely.
    Fail,
}

/// What a check is about, and with it the exit code if it fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Area {
    Configuration,
    Database,
    Host,
}

/// One check, with what is to be done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Finding {
    /// A stable name.
    pub(super) check: &'static str,
    pub(super) status: Status,
    pub(super) found: String,
    /// Empty where nothing is to be done.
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

impl Area {
    pub(super) fn failure(self, message: String) -> Failure {
        match self {
            Self::Configuration => Failure::config(message),
            Self::Database => Failure::unavailable(message),
            Self::Host => Failure::host(message),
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

    pub(super) fn area(&self) -> Area {
        match self.check {
            "configuration" | "permissions" | "cluster" => Area::Configuration,
            "users" | "limits" | "clock" | "cgroup" | "time zones" | "tzdata" => Area::Host,
            _ => Area::Database,
        }
    }

    pub(super) fn cells(&self) -> Vec<String> {
        let found = match self.remedy.as_str() {
            "" => self.found.clone(),
            remedy => format!("{}; {remedy}", self.found),
        };
        vec![self.status.as_str().to_owned(), self.check.to_owned(), found]
    }

    pub(super) fn object(&self) -> Value {
        let remedy = (!self.remedy.is_empty()).then_some(&self.remedy);
        json!({ "check": self.check, "status": self.status.as_str(), "found": self.found, "remedy": remedy })
    }
}
