//! The keys of `[daemon]` for alerts about the cluster itself.

use std::collections::BTreeSet;
use std::time::Duration;

use super::DaemonSettings;
use super::document::{Field, Located, Section, Value};
use super::job_keys::notifications::{MIN_ALERT_INTERVAL, read_webhook_names};
use super::overrides::{self, EPHEMERAL_VARIABLE};

const DEFAULT_ALERT_AFTER: Duration = Duration::from_secs(120);

/// The kinds of problem whose alerts `ignore_problems` can turn off.
pub(crate) const IGNORABLE_PROBLEMS: [&str; 9] = [
    "stopped_host",
    "duplicate_host",
    "on_stop_pending",
    "replaced",
    "undelivered",
    "disagreement",
    "token_file",
    "endless_window",
    "endless_pause",
];

#[derive(Clone, Debug)]
pub(crate) struct ClusterAlerts {
    /// The names of the webhooks.
    pub notify: BTreeSet<String>,
    /// How long the database or a host must be gone.
    pub after: Duration,
    /// The kinds of problem about which this host sends no alert.
    pub ignored: BTreeSet<&'static str>,
    /// Whether this host is forgotten when it stops or dies.
    pub is_ephemeral: bool,
    /// The sender's name and state directory, which are known even if other settings are invalid.
    pub sender: Option<DaemonSettings>,
}

impl Default for ClusterAlerts {
    fn default() -> Self {
        Self {
            notify: BTreeSet::new(),
            after: DEFAULT_ALERT_AFTER,
            ignored: BTreeSet::new(),
            is_ephemeral: false,
            sender: None,
        }
    }
}

/// Also returns the names with their locations, to be checked once the webhooks are read.
pub(super) fn read(section: &mut Section<'_>) -> (ClusterAlerts, Field<Vec<Located<String>>>) {
    let names = section.secret_field("notify", read_webhook_names);
    let after = section.field("alert_after", |value| value.duration(MIN_ALERT_INTERVAL));
    let notify = names.value_or(Vec::new()).into_iter().map(|name| name.value).collect();
    let kinds = IGNORABLE_PROBLEMS.map(|kind| (kind, kind));
    let ignored = section.field("ignore_problems", |value| value.list_of(|item| item.keyword(&kinds)));
    let alerts = ClusterAlerts {
        notify,
        after: after.value_or(DEFAULT_ALERT_AFTER),
        ignored: ignored.value_or(Vec::new()).into_iter().collect(),
        is_ephemeral: read_ephemeral(section).value_or(false),
        sender: None,
    };
    (alerts, names)
}

fn read_ephemeral(section: &mut Section<'_>) -> Field<bool> {
    let variable = overrides::read(section, EPHEMERAL_VARIABLE, |text, location| match text {
        "1" | "true" => Ok(true),
        "0" | "false" => Ok(false),
        _ => Err(location.problem("The value is not a boolean.", "Use `1` or `0`, or unset it.").into()),
    });
    variable.unwrap_or_else(|| section.field("ephemeral", Value::boolean))
}
