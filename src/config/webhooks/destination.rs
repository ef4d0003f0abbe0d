//! Validates the URL and headers of a webhook, which come from the configuration or from files of their own.

use std::io;
use std::path::Path;

use ureq::http::{HeaderName, Uri};
use url::Url;

use crate::config::document::{InvalidValue, Value};
use crate::config::password_file::{InvalidPasswordFile, read_secret};
use crate::job::webhook::{Headers, UrlSource, Webhook};
use crate::text::Text;

const URL_REMEDY: &str = "Use the form `https://HOST/PATH`.";

/// The client sets these, or they would change how the request is framed.
const RESERVED_HEADERS: [&str; 7] =
    ["connection", "content-length", "expect", "host", "idempotency-key", "transfer-encoding", "upgrade"];

/// Why a URL or header cannot be used, in full sentences that never quote it.
#[derive(Debug)]
pub struct InvalidSecret {
    pub message: String,
    pub remedy: String,
}

impl InvalidSecret {
    fn new(message: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self { message: message.into(), remedy: remedy.into() }
    }

    pub fn at(self, value: &Value<'_>) -> InvalidValue {
        value.reject(self.message, self.remedy)
    }
}

/// Where a webhook's requests go at present. Not `Debug`, because both fields are secrets.
pub(crate) struct Destination {
    pub url: Url,
    pub headers: Headers,
}

impl Destination {
    /// Reads the webhook's files, if it has any, which blocks. The error is a lower-case phrase without secrets.
    pub(crate) fn of(webhook: &Webhook) -> Result<Self, String> {
        let describe = |key: &str, path: &Path, error: InvalidSecret| {
            let (first, rest) = error.message.split_at(1);
            format!("cannot use `{key}` {path:?}: {}{}", first.to_lowercase(), rest.trim_end_matches('.'))
        };
        let url = match &webhook.url {
            UrlSource::Inline(url) => url.clone(),
            UrlSource::File(path) => read_url_file(path).map_err(|error| describe("url_file", path, error))?,
        };
        let mut headers = webhook.headers.clone();
        if let Some(path) = &webhook.headers_file {
            headers.extend(read_headers_file(path).map_err(|error| describe("headers_file", path, error))?);
        }
        Ok(Self { url, headers })
    }
}

/// Parses the URL of a ping or a webhook.
pub fn parse_http_url(text: &str) -> Result<Url, InvalidSecret> {
    // The parser's error messages never quote the URL.
    let url = Url::parse(text).map_err(|error| InvalidSecret::new(format!("Invalid URL: {error}."), URL_REMEDY))?;
    if !matches!(url.scheme(), "http" | "https") || url.host_str().is_none_or(str::is_empty) {
        return Err(InvalidSecret::new("This is not an HTTP or HTTPS URL.", URL_REMEDY));
    }
    if url.fragment().is_some() {
        let message = "The URL has a fragment, which would not be sent.";
        return Err(InvalidSecret::new(message, "Remove it, or write `#` as %23."));
    }
    Ok(url)
}

pub(super) fn parse_webhook_url(text: &str) -> Result<Url, InvalidSecret> {
    let url = parse_http_url(text)?;
    // The parser would silently encode or remove these.
    let has_spaces = text.trim().contains(|c: char| c.is_whitespace() || c.is_control());
    if has_spaces || Uri::try_from(url.as_str()).is_err() {
        let message = "The URL is too long, or contains a space or another character that is not allowed.";
        return Err(InvalidSecret::new(message, "Remove the character, or percent-encode it."));
    }
    Ok(url)
}

/// Returns the name in lower case.
pub(super) fn header_name(name: &str) -> Result<String, InvalidSecret> {
    let remedy = "Use letters, digits and `-`, without a colon or spaces.";
    let name = HeaderName::from_bytes(name.as_bytes());
    name.map(|name| name.to_string()).map_err(|_| InvalidSecret::new("A header name is invalid.", remedy))
}

pub(super) fn add_header(headers: &mut Headers, name: String, value: &str) -> Result<(), InvalidSecret> {
    let value = value.trim_matches([' ', '\t']);
    let (message, remedy) = if RESERVED_HEADERS.contains(&name.as_str()) {
        ("This header cannot be configured.", "Remove it.")
    } else if value.is_empty() {
        ("The header has no value.", "Add the value, or remove the header.")
    } else if !value.chars().all(|c| c.is_ascii_graphic() || matches!(c, ' ' | '\t')) {
        ("The header value contains a line break or a character other than printable ASCII.", "Remove the character.")
    } else if headers.insert(name, value.to_owned()).is_some() {
        ("The header is set twice.", "Remove one of them. Header names ignore case.")
    } else {
        return Ok(());
    };
    Err(InvalidSecret::new(message, remedy))
}

pub fn read_url_file(path: &Path) -> Result<Url, InvalidSecret> {
    const REMEDY: &str = "Put the URL on a line of its own, with nothing else but comments.";
    let text = read_file(path)?;
    let lines: Vec<_> = content_lines(&text).take(2).collect();
    match lines[..] {
        [] => Err(InvalidSecret::new("The file contains no URL.", REMEDY)),
        [(_, line)] if line.contains(char::REPLACEMENT_CHARACTER) => {
            Err(InvalidSecret::new("The URL is not valid UTF-8.", "Save the file as UTF-8."))
        }
        [(_, line)] => parse_webhook_url(line),
        _ => Err(InvalidSecret::new("The file has more than one line.", REMEDY)),
    }
}

pub fn read_headers_file(path: &Path) -> Result<Headers, InvalidSecret> {
    const REMEDY: &str = "Write each header on one line, as `Name: value`.";
    let (text, mut headers) = (read_file(path)?, Headers::new());
    for (number, line) in content_lines(&text) {
        let parts = line.split_once(':').ok_or_else(|| InvalidSecret::new("There is no colon.", REMEDY));
        parts.and_then(|(name, value)| add_header(&mut headers, header_name(name)?, value)).map_err(|error| {
            InvalidSecret {
                message: format!("{} (line {number} of the file).", error.message.trim_end_matches('.')),
                ..error
            }
        })?;
    }
    // A file that is being rewritten must not cause a request without its token.
    if headers.is_empty() {
        return Err(InvalidSecret::new("The file contains no headers.", REMEDY));
    }
    Ok(headers)
}

/// Yields the trimmed lines that are neither empty nor comments, with their numbers.
fn content_lines(text: &Text) -> impl Iterator<Item = (usize, &str)> {
    (1..).zip(text.as_str().lines().map(str::trim)).filter(|(_, line)| !line.is_empty() && !line.starts_with('#'))
}

fn read_file(path: &Path) -> Result<Text, InvalidSecret> {
    read_secret(path).map_err(|error| {
        let remedy = match &error {
            InvalidPasswordFile::Unreadable(error) if error.kind() == io::ErrorKind::NotFound => {
                "Create it, or correct the path.".to_owned()
            }
            InvalidPasswordFile::Irregular => "Correct the path.".to_owned(),
            other => other.remedy(path),
        };
        InvalidSecret::new(error.to_string(), remedy)
    })
}
