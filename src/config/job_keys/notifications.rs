//! The keys for notifications, pings and alerts.

use std::collections::BTreeSet;
use std::time::Duration;

use super::command::{read_argv, read_shell};
use crate::config::document::{Field, InvalidValue, Located, Value, key, key_group, secret_key};
use crate::config::problem::Problem;
use crate::config::webhooks::{parse_http_url, validate_name};
use crate::job::{Command, JobNotifications, PingUrl};

/// With a higher threshold the job would effectively be unmonitored.
const MAX_FAILURES: u32 = 1_000;

/// Each name causes a request for every notification.
const MAX_WEBHOOKS_PER_JOB: usize = 32;

/// No cron job has to succeed more often than this.
pub const MIN_ALERT_INTERVAL: Duration = Duration::from_secs(1);

key_group! {
    pub struct RawNotifications {
        pub on_failure: Field<NotifyCommand> = key("on_failure", read_notify_command),
        pub on_recovery: Field<NotifyCommand> = key("on_recovery", read_notify_command),
        /// Secret because a URL is a likely mistake here.
        pub notify: Field<Vec<Located<String>>> = secret_key("notify", read_webhook_names),
        pub failures_before_notice: Field<u32> = key("failures_before_notice", |value| value.integer(1..=MAX_FAILURES)),
        pub alert_if_no_success: Field<Option<Duration>> = key("alert_if_no_success", read_alert),
        pub alert_if_late: Field<Option<Duration>> = key("alert_if_late", read_alert),
        pub alert_on_output: Field<bool> = key("alert_on_output", Value::boolean),
        pub ping_url: Field<PingUrl> = secret_key("ping_url", read_ping_url),
    }
}

/// A notification command. `None`, written as `[]`, disables one inherited from `[defaults]`.
pub type NotifyCommand = Option<Command>;

impl RawNotifications {
    /// Returns `None` if the job has no notification command, webhook or ping URL.
    pub fn resolve(&self) -> Option<Box<JobNotifications>> {
        let notices = JobNotifications {
            on_failure: self.on_failure.value().flatten(),
            on_recovery: self.on_recovery.value().flatten(),
            failures_before_notice: self.failures_before_notice.value_or(1),
            ping_url: self.ping_url.value(),
        };
        let is_enabled = notices.on_failure.is_some() || notices.on_recovery.is_some() || notices.ping_url.is_some();
        (is_enabled || self.has_webhooks()).then(|| Box::new(notices))
    }

    /// Returns the names in `notify`, sorted.
    pub fn webhook_names(&self) -> Vec<String> {
        let names = self.notify.located().into_iter().flat_map(|names| &names.value);
        names.map(|name| name.value.clone()).collect::<BTreeSet<_>>().into_iter().collect()
    }

    fn has_webhooks(&self) -> bool {
        self.notify.located().is_some_and(|names| !names.value.is_empty())
    }

    /// In `[defaults]`, `alert_on_output` applies only to the jobs that have a destination for it.
    pub fn alerts_on_output(&self) -> bool {
        self.alert_on_output.value_or(false) && (self.on_failure.value().flatten().is_some() || self.has_webhooks())
    }

    /// Rejects the keys that have no effect without a notification command or webhook. `keys` include the defaults.
    pub fn validate(&self, keys: &Self) -> Vec<Problem> {
        self.validate_threshold(keys).into_iter().chain(self.validate_output_alert(keys)).collect()
    }

    fn validate_output_alert(&self, keys: &Self) -> Option<Problem> {
        let may_have_destination = keys.alerts_on_output() || keys.on_failure.is_invalid() || keys.notify.is_invalid();
        if may_have_destination || !self.alert_on_output.value_or(false) {
            return None;
        }
        self.alert_on_output.ineffective_without("alert_on_output", "`on_failure` or `notify`")
    }

    fn validate_threshold(&self, keys: &Self) -> Option<Problem> {
        let notices = [&keys.on_failure, &keys.on_recovery];
        let has_command = notices.iter().any(|notice| notice.is_invalid() || notice.value().flatten().is_some());
        if has_command || keys.notify.is_invalid() || keys.has_webhooks() {
            return None;
        }
        self.failures_before_notice
            .ineffective_without("failures_before_notice", "`on_failure`, `on_recovery` or `notify`")
    }
}

/// Returns `None` for `"never"`, which disables an alert inherited from `[defaults]`.
fn read_alert(value: &Value<'_>) -> Result<Option<Duration>, InvalidValue> {
    if value.string().is_ok_and(|text| text == "never") {
        return Ok(None);
    }
    value.duration(MIN_ALERT_INTERVAL).map(Some)
}

pub fn read_notify_command(value: &Value<'_>) -> Result<NotifyCommand, InvalidValue> {
    if value.is_string() {
        return read_shell(value).map(Some);
    }
    if value.list()?.is_empty() {
        return Ok(None);
    }
    read_argv(value).map(Some)
}

pub fn read_webhook_names(value: &Value<'_>) -> Result<Vec<Located<String>>, InvalidValue> {
    let names = value.one_or_more(|item| {
        let name = item.string()?;
        validate_name(&name, item).map(|()| name)
    })?;
    if names.len() > MAX_WEBHOOKS_PER_JOB {
        return Err(value.reject(format!("A job can have at most {MAX_WEBHOOKS_PER_JOB} webhooks."), "Remove some."));
    }
    Ok(names)
}

/// Removes trailing slashes from the path. The result is hashed into the job's digest, so its form must not change.
pub fn read_ping_url(value: &Value<'_>) -> Result<PingUrl, InvalidValue> {
    let url = parse_http_url(&value.string()?).map_err(|error| error.at(value))?;
    if !url.username().is_empty() || url.password().is_some() {
        let message = "The URL cannot contain a user name or password, because they would not be sent.";
        return Err(value.reject(message, "Use `ping_url = \"https://HOST/PATH\"`."));
    }
    let query = url.query().filter(|query| !query.is_empty()).map_or_default(|query| format!("?{query}"));
    Ok(PingUrl::from_checked(format!("{}{query}", url[..url::Position::AfterPath].trim_end_matches('/'))))
}
