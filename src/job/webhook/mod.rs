//! A `[notify.NAME]` table: an HTTP destination for notifications.

mod template;

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use serde_json::json;
use url::Url;

use super::AlertEvent;
pub(crate) use template::{BodyTemplate, CHAT_TEXT, InvalidTemplate, READABLE_CHAT_TEXT};

/// The webhooks of the main file, by name.
pub(crate) type Webhooks = BTreeMap<String, Arc<Webhook>>;

/// HTTP headers, with their names in lower case.
pub(crate) type Headers = BTreeMap<String, String>;

/// The URL, the header values and the body templates are secrets, so `Debug` omits them.
pub(crate) struct Webhook {
    pub name: String,
    pub url: UrlSource,
    pub headers: Headers,
    /// Read for each request. Its headers replace those of the same name in `headers`.
    pub headers_file: Option<PathBuf>,
    /// Sorted.
    pub events: Vec<AlertEvent>,
    pub body: Option<BodyTemplate>,
    /// Templates that replace `body` for single events.
    pub bodies: BTreeMap<AlertEvent, BodyTemplate>,
    pub remind_every: Reminders,
}

/// How often a webhook gets an open incident again.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Reminders {
    /// Daily, if the problem is a state that lasts.
    #[default]
    Default,
    Every(Duration),
    Never,
}

pub(crate) enum UrlSource {
    Inline(Url),
    /// Read for each request, so that the URL can be replaced without a reload.
    File(PathBuf),
}

impl Webhook {
    pub(crate) fn wants(&self, event: AlertEvent) -> bool {
        self.events.contains(&event)
    }

    /// Returns the template for an event, or `None` for the default body.
    pub(crate) fn template(&self, event: Option<AlertEvent>) -> Option<&BodyTemplate> {
        let recovery = event.filter(|event| event.is_recovery()).map(|_| AlertEvent::Recovery);
        [event, recovery].iter().flatten().find_map(|event| self.bodies.get(event)).or(self.body.as_ref())
    }

    /// Returns a text that changes with any setting. It contains secrets and must only be hashed.
    pub(crate) fn canonical_text(&self) -> String {
        let Self { name, url, headers, headers_file, events, body, bodies, remind_every } = self;
        let url = match url {
            UrlSource::Inline(url) => url.as_str().into(),
            UrlSource::File(path) => path.to_string_lossy(),
        };
        let headers_file = headers_file.as_ref().map(|path| path.to_string_lossy());
        let events = Vec::from_iter(events.iter().map(|event| event.as_str()));
        let body = body.as_ref().map(BodyTemplate::as_secret);
        let bodies = Vec::from_iter(bodies.iter().map(|(event, body)| (event.as_str(), body.as_secret())));
        let reminders = match remind_every {
            Reminders::Default => json!(null),
            Reminders::Every(interval) => json!(interval),
            Reminders::Never => json!("never"),
        };
        json!([name, url, headers, headers_file, events, body, bodies, reminders]).to_string()
    }
}

impl fmt::Debug for Webhook {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Webhook").field("name", &self.name).field("events", &self.events).finish_non_exhaustive()
    }
}
