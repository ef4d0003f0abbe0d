//! Notification commands and ping URLs.

use serde::{Deserialize, Serialize};

use super::Command;

/// The notification settings of a job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobNotifications {
    /// The command to run when a run fails, is lost or is missed.
    pub on_failure: Option<Command>,
    /// The command to run on the first success after a failure notification.
    pub on_recovery: Option<Command>,
    /// The number of consecutive failures that causes the first notification; at least 1.
    pub failures_before_notice: u32,
    /// The base URL for pings: `URL/start` at the start, `URL` on success and `URL/fail` on failure.
    pub ping_url: Option<PingUrl>,
}

impl Default for JobNotifications {
    fn default() -> Self {
        Self { on_failure: None, on_recovery: None, failures_before_notice: 1, ping_url: None }
    }
}

/// An `http` or `https` URL without credentials or a fragment. Its path and query are secrets.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PingUrl(String);

impl PingUrl {
    /// Wraps a URL that the caller has validated.
    pub fn from_checked(url: String) -> Self {
        Self(url)
    }

    /// Returns the host and port, which are safe to display.
    pub fn host(&self) -> String {
        let after_scheme = self.0.split("://").nth(1).unwrap_or_default();
        after_scheme.split(['/', '?']).next().unwrap_or_default().to_owned()
    }

    /// Returns the full URL. Use it only to send the request.
    pub fn as_secret(&self) -> &str {
        &self.0
    }
}

impl std::fmt::Debug for PingUrl {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("PingUrl(..)")
    }
}
