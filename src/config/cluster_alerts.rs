//! The keys of `[daemon]` for alerts about the cluster itself.

use std::collections::BTreeSet;
use std::time::Duration;

use super::DaemonSettings;
use super::document::{Field, Located, Section};
use super::job_keys::notifications::{MIN_ALERT_INTERVAL, read_webhook_names};

const DEFAULT_ALERT_AFTER: Duration = Duration::from_secs(120);

#[derive(Clone, Debug)]
pub(crate) struct ClusterAlerts {
    /// The names of the webhooks.
    pub notify: BTreeSet<String>,
    /// How long the database or a host must be gone.
    pub after: Duration,
    /// The sender's name and state directory, which are known even if other settings are invalid.
    pub sender: Option<DaemonSettings>,
}

impl Default for ClusterAlerts {
    fn default() -> Self {
        Self { notify: BTreeSet::new(), after: DEFAULT_ALERT_AFTER, sender: None }
    }
}

/// Also returns the names with their locations, to be checked once the webhooks are read.
pub(super) fn read(section: &mut Section<'_>) -> (ClusterAlerts, Field<Vec<Located<String>>>) {
    let names = section.secret_field("notify", read_webhook_names);
    let after = section.field("alert_after", |value| value.duration(MIN_ALERT_INTERVAL));
    let notify = names.value_or(Vec::new()).into_iter().map(|name| name.value).collect();
    (ClusterAlerts { notify, after: after.value_or(DEFAULT_ALERT_AFTER), sender: None }, names)
}
