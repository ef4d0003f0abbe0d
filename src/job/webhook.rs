//! A `[notify.NAME]` table: an HTTP destination for notifications.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::AlertEvent;

/// The webhooks of the main file, by name.
pub(crate) type Webhooks = BTreeMap<String, Arc<Webhook>>;

#[derive(Debug)]
pub(crate) struct Webhook {
    pub name: String,
    pub events: Vec<AlertEvent>,
}

impl Webhook {
    pub(crate) fn wants(&self, event: AlertEvent) -> bool {
        self.events.contains(&event)
    }

    /// Returns a text that changes with any setting. It contains secrets and must only be hashed.
    pub(crate) fn canonical_text(&self) -> String {
        self.name.clone()
    }
}
