//! A `[notify.NAME]` table: an HTTP destination for notifications.

mod template;

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

use url::Url;

use super::AlertEvent;
pub(crate) use template::{BodyTemplate, CHAT_TEXT, InvalidTemplate};

/// The webhooks of the main file, by name.
pub(crate) type Webhooks = BTreeMap<String, Arc<Webhook>>;

/// HTTP headers, with their names in lower case.
pub(crate) type Headers = BTreeMap<String, String>;

/// The URL, the header values and the body template are secrets, so `Debug` omits them.
pub(crate) struct Webhook {
    pub name: String,
    pub url: UrlSource,
    pub headers: Headers,
    /// Read for each request. Its headers replace those of the same name in `headers`.
    pub headers_file: Option<PathBuf>,
    /// Sorted.
    pub events: Vec<AlertEvent>,
    pub body: Option<BodyTemplate>,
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

    /// Returns a text that changes with any setting. It contains secrets and must only be hashed.
    pub(crate) fn canonical_text(&self) -> String {
        let Self { name, url, headers, headers_file, events, body } = self;
        let url = match url {
            UrlSource::Inline(url) => url.as_str().into(),
            UrlSource::File(path) => path.to_string_lossy(),
        };
        let headers_file = headers_file.as_ref().map(|path| path.to_string_lossy());
        let events: Vec<_> = events.iter().map(|event| event.as_str()).collect();
        serde_json::json!([name, url, headers, headers_file, events, body.as_ref().map(BodyTemplate::as_secret)])
            .to_string()
    }
}

impl fmt::Debug for Webhook {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Webhook").field("name", &self.name).field("events", &self.events).finish_non_exhaustive()
    }
}
