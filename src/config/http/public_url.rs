//! `[http] public_url`: the address at which browsers reach the web UI.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use url::Url;

use crate::config::document::{InvalidValue, Value};

/// Keeps links short enough for chat messages and response headers.
const MAX_BYTES: usize = 200;

/// The first segments of the daemon's own paths. A proxy may or may not remove the sub-path, so a request for a sub-path
/// that starts with one of these would be ambiguous.
#[rustfmt::skip]
const OWN_SEGMENTS: [&str; 14] = [
    "actions", "api", "assets", "healthz", "jobs", "live", "locks", "metrics", "openapi.json", "readyz", "runs",
    "sign-in", "sign-out", "timeline",
];

const SEGMENT: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

const EXAMPLE: &str = "Use the address that you open in a browser, such as `\"https://ops.example.org/cron/\"`.";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PublicUrl {
    /// As browsers send it in `Origin`: in lower case and ASCII, and without a default port.
    pub origin: String,
    /// The host name without the port. An IPv6 address is in brackets.
    pub host: String,
    pub port: u16,
    /// The path without a trailing slash, so it is empty at the root.
    pub prefix: String,
}

impl PublicUrl {
    pub(super) fn read(value: &Value<'_>) -> Result<Self, InvalidValue> {
        let text = value.string()?;
        // Credentials and query strings can be secret.
        let secret = value.secret();
        let value = if text.contains(['@', '?']) { &secret } else { value };
        Self::parse(&text).map_err(|(message, remedy)| value.reject(message, remedy))
    }

    /// An error is a message and a remedy.
    pub(crate) fn parse(text: &str) -> Result<Self, (String, &'static str)> {
        let invalid = |message: &str, remedy| Err((message.to_owned(), remedy));
        if !["http://", "https://"].iter().any(|scheme| text.to_ascii_lowercase().starts_with(scheme)) {
            return invalid("Expected a URL that starts with `http://` or `https://`.", EXAMPLE);
        }
        let url = Url::parse(text).map_err(|error| (format!("This is not a valid URL: {error}."), EXAMPLE))?;
        if !url.username().is_empty() || url.password().is_some() {
            return invalid("The URL contains a user name or password, which alerts would reveal.", "Remove it.");
        }
        if url.query().is_some() || url.fragment().is_some() {
            return invalid("The URL cannot have a query or a fragment.", "Remove the `?` or `#` and what follows.");
        }
        let (host, port) = (url.host_str().unwrap_or_default(), url.port_or_known_default().unwrap_or_default());
        let is_name = host.chars().all(|c| c.is_ascii_alphanumeric() || "-._[]:".contains(c));
        if !is_name || ["0.0.0.0", "[::]"].contains(&host) || port == 0 {
            return invalid("A browser cannot connect to this host and port.", EXAMPLE);
        }
        let prefix = url.path().strip_suffix('/').unwrap_or(url.path());
        let mut segments = prefix.split('/').skip(1);
        if segments.clone().any(|segment| segment.is_empty() || encode(segment) != segment) {
            let message = "The path can contain only ASCII letters, digits and `-._~` between single slashes.";
            return invalid(message, "Choose a path such as `/cron/`.");
        }
        if let Some(first) = segments.next().filter(|first| OWN_SEGMENTS.contains(first)) {
            let message = format!("The path cannot start with `/{first}`, which is one of the daemon's own paths.");
            return invalid(&message, "Choose another path, such as `/cron/`.");
        }
        if url.as_str().len() > MAX_BYTES {
            return invalid(&format!("The URL is longer than {MAX_BYTES} bytes."), "Use a shorter one.");
        }
        Ok(Self { origin: url.origin().ascii_serialization(), host: host.to_owned(), port, prefix: prefix.to_owned() })
    }

    /// Returns the URL of a run's page, or of the job's page if there is no run.
    pub(crate) fn page_of(&self, job: &str, run: Option<&str>) -> String {
        let (kind, name) = run.map_or(("jobs", job), |run| ("runs", run));
        format!("{self}/{kind}/{}", encode(name))
    }
}

impl std::fmt::Display for PublicUrl {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}{}", self.origin, self.prefix)
    }
}

fn encode(segment: &str) -> String {
    utf8_percent_encode(segment, SEGMENT).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_is_normalized_as_browsers_do() {
        for (text, origin, prefix) in [
            ("https://Ops.Example.org:443", "https://ops.example.org", ""),
            ("http://[::1]:8080/a/b/", "http://[::1]:8080", "/a/b"),
            ("HTTPS://bücher.example/jobs-ui", "https://xn--bcher-kva.example", "/jobs-ui"),
        ] {
            let url = PublicUrl::parse(text).unwrap();
            assert_eq!((url.origin.as_str(), url.prefix.as_str()), (origin, prefix));
        }
    }

    #[test]
    fn an_unusable_url_is_rejected_with_the_cause() {
        for (text, cause) in [
            ("", "starts with"),
            ("ops.example.org:8443/cron", "starts with"),
            ("ftp://a/", "starts with"),
            ("https://a:99999/", "invalid port"),
            ("https://anna:hunter2@a/", "user name"),
            ("https://a/?x", "query"),
            ("https://a/#", "fragment"),
            ("https://*.example.org/", "cannot connect"),
            ("http://0.0.0.0:8470/", "cannot connect"),
            ("https://a//", "single slashes"),
            ("https://a/b;c/", "single slashes"),
            ("https://a/b c/", "single slashes"),
            ("https://a/jobs/ui/", "`/jobs`"),
            (&format!("https://a/{}", "b".repeat(200)), "longer"),
        ] {
            assert!(PublicUrl::parse(text).is_err_and(|(message, _)| message.contains(cause)), "{text}");
        }
    }
}
