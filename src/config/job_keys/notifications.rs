//! The keys for notifications, pings and alerts.

use std::time::Duration;

use url::Url;

use super::command::{read_argv, read_shell};
use crate::config::document::{Field, InvalidValue, Section, Value};
use crate::config::problem::Problem;
use crate::job::{Command, JobNotifications, PingUrl};

/// With a higher threshold the job would effectively be unmonitored.
const MAX_FAILURES: u32 = 1_000;

/// No cron job has to succeed more often than this.
const MIN_ALERT_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, Default)]
pub struct RawNotifications {
    pub on_failure: Field<NotifyCommand>,
    pub on_recovery: Field<NotifyCommand>,
    pub failures_before_notice: Field<u32>,
    pub ping_url: Field<PingUrl>,
    pub alert_if_no_success: Field<Option<Duration>>,
}

/// A notification command. `None`, written as `[]`, disables one inherited from `[defaults]`.
pub type NotifyCommand = Option<Command>;

impl RawNotifications {
    pub fn read(section: &mut Section<'_>) -> Self {
        Self {
            on_failure: section.field("on_failure", read_notify_command),
            on_recovery: section.field("on_recovery", read_notify_command),
            failures_before_notice: section.field("failures_before_notice", |value| value.integer(1..=MAX_FAILURES)),
            ping_url: section.secret_field("ping_url", read_ping_url),
            alert_if_no_success: section.field("alert_if_no_success", read_alert),
        }
    }

    pub fn with_defaults(&self, defaults: &Self) -> Self {
        Self {
            on_failure: self.on_failure.or(&defaults.on_failure),
            on_recovery: self.on_recovery.or(&defaults.on_recovery),
            failures_before_notice: self.failures_before_notice.or(&defaults.failures_before_notice),
            ping_url: self.ping_url.or(&defaults.ping_url),
            alert_if_no_success: self.alert_if_no_success.or(&defaults.alert_if_no_success),
        }
    }

    /// Returns `None` if the job has no notification command and no ping URL.
    pub fn resolve(&self) -> Option<Box<JobNotifications>> {
        let notices = JobNotifications {
            on_failure: self.on_failure.value().flatten(),
            on_recovery: self.on_recovery.value().flatten(),
            failures_before_notice: self.failures_before_notice.value_or(1),
            ping_url: self.ping_url.value(),
        };
        let is_enabled = notices.on_failure.is_some() || notices.on_recovery.is_some() || notices.ping_url.is_some();
        is_enabled.then(|| Box::new(notices))
    }

    /// Returns the names in `notify`, sorted.
    pub fn webhook_names(&self) -> Vec<String> {
        Vec::new()
    }

    /// Rejects `failures_before_notice` in a job without a notification command.
    pub fn validate(&self, keys: &Self) -> Option<Problem> {
        let notices = [&keys.on_failure, &keys.on_recovery];
        if notices.iter().any(|notice| notice.is_invalid() || notice.value().flatten().is_some()) {
            return None;
        }
        self.failures_before_notice.ineffective_without("failures_before_notice", "`on_failure` or `on_recovery`")
    }
}

/// Returns `None` for `"never"`, which disables an alert inherited from `[defaults]`.
fn read_alert(value: &Value<'_>) -> Result<Option<Duration>, InvalidValue> {
    if value.string().is_ok_and(|text| text == "never") {
        return Ok(None);
    }
    value.duration(MIN_ALERT_INTERVAL).map(Some)
}

fn read_notify_command(value: &Value<'_>) -> Result<NotifyCommand, InvalidValue> {
    if value.is_string() {
        return read_shell(value).map(Some);
    }
    if value.list()?.is_empty() {
        return Ok(None);
    }
    read_argv(value).map(Some)
}

pub fn read_ping_url(value: &Value<'_>) -> Result<PingUrl, InvalidValue> {
    const REMEDY: &str = "Use `ping_url = \"https://HOST/PATH\"`.";
    let text = value.string()?;
    // The parser's error messages never quote the URL, which is a secret.
    let url = Url::parse(&text).map_err(|error| value.reject(format!("Invalid URL: {error}."), REMEDY))?;
    if !matches!(url.scheme(), "http" | "https") || url.host_str().is_none_or(str::is_empty) {
        return Err(value.reject("This is not an HTTP or HTTPS URL.", REMEDY));
    }
    if url.query().is_some() || url.fragment().is_some() {
        let message = "The URL cannot have a query or fragment, because /start and /fail are appended to it.";
        return Err(value.reject(message, REMEDY));
    }
    if !url.username().is_empty() || url.password().is_some() {
        let message = "The URL cannot contain a user name or password, because they would not be sent.";
        return Err(value.reject(message, REMEDY));
    }
    Ok(PingUrl::from_checked(url.as_str().trim_end_matches('/').to_owned()))
}
