//! Posts a notification to a webhook. Retrying is up to the caller.

mod body;
mod excerpt;

use std::sync::Arc;
use std::time::{Duration, Instant};

use base64::prelude::{BASE64_STANDARD, Engine};
use percent_encoding::percent_decode_str;
use ring::digest::{SHA256, digest};
use serde_json::{Value, json};
use url::{Position, Url};

use super::http::{self, Request, Response};
use crate::config::Destination;
use crate::job::AlertEvent;
use crate::job::webhook::{BodyTemplate, Headers, Webhook};

/// The time limit of [`post_webhook`], including redirects.
pub(crate) const WEBHOOK_TIMEOUT: Duration = Duration::from_secs(10);

/// Bad Request, Content Too Large and Unprocessable Content. Other statuses concern the URL or the service.
const REFUSALS: [u16; 3] = [400, 413, 422];

/// Why a notification was not delivered.
#[derive(Debug)]
pub(crate) struct DeliveryError {
    /// A lower-case phrase without secrets or control characters.
    pub message: String,
    /// The delay that the receiver asked for, at most an hour.
    pub retry_after: Option<Duration>,
    /// Whether the receiver refused this particular notification, and may accept others.
    pub is_refusal: bool,
}

impl From<String> for DeliveryError {
    fn from(message: String) -> Self {
        Self { message, retry_after: None, is_refusal: false }
    }
}

/// Tries once, and returns the status and the start of the answer, without secrets. `payload` is a JSON object.
///
/// Cancel safe, but the request may continue on its own thread until [`WEBHOOK_TIMEOUT`] has passed.
pub(crate) async fn post_webhook(webhook: &Arc<Webhook>, payload: &Value) -> Result<String, DeliveryError> {
    let (webhook, payload) = (webhook.clone(), payload.clone());
    http::with_deadline(WEBHOOK_TIMEOUT, move |deadline| post(&webhook, &payload, deadline)).await
}

fn post(webhook: &Webhook, payload: &Value, deadline: Instant) -> Result<String, DeliveryError> {
    let Destination { mut url, headers: mut secret_headers } = Destination::of(webhook)?;
    let credentials = take_credentials(&mut url);
    if let Some(credentials) = &credentials {
        secret_headers
            .entry("authorization".to_owned())
            .or_insert_with(|| format!("Basic {}", BASE64_STANDARD.encode(credentials)));
    }
    let template = webhook.template(payload["event"].as_str().and_then(AlertEvent::parse));
    let body = body::build(template, payload).to_string();
    let key = payload["notification_id"].as_str().map(|id| idempotency_key(id, &webhook.name, &url, &body));
    let mut headers = Headers::from([("content-type".to_owned(), "application/json".to_owned())]);
    headers.extend(key.map(|key| ("idempotency-key".to_owned(), key)));
    let request = Request { url, body: Some(body), needs_body: true, headers, secret_headers };
    let response = http::send(&request, deadline)?;
    let credentials = String::from_utf8_lossy(credentials.as_deref().unwrap_or_default());
    let details = describe_response(&request, &response, &credentials, template);
    if response.is_success() {
        return Ok(format!("HTTP {}{details}", response.status));
    }
    Err(DeliveryError {
        message: response.describe_status() + &details,
        retry_after: response.retry_after,
        is_refusal: REFUSALS.contains(&response.status),
    })
}

/// A receiver may refuse a key that it has seen with another request, so the key changes with the URL and the body.
/// Passwords and headers are left out, because a short secret could be guessed from the hash.
fn idempotency_key(notification_id: &str, webhook: &str, url: &Url, body: &str) -> String {
    let hash = digest(&SHA256, json!([notification_id, webhook, url.as_str(), body]).to_string().as_bytes());
    let bytes = hash.as_ref().first_chunk().expect("SHA-256 has 32 bytes");
    uuid::Builder::from_custom_bytes(*bytes).into_uuid().to_string()
}

/// Returns the text that follows the status in a message.
fn describe_response(
    request: &Request,
    response: &Response,
    credentials: &str,
    template: Option<&BodyTemplate>,
) -> String {
    let mut secrets = vec![&request.url[Position::BeforePath..], &response.url[Position::BeforePath..], credentials];
    secrets.extend(request.secret_headers.values().map(String::as_str));
    let mut values = Vec::from_iter(template.map(BodyTemplate::as_secret));
    while let Some(value) = values.pop() {
        match value {
            Value::String(text) => secrets.push(text),
            Value::Array(items) => values.extend(items),
            Value::Object(map) => values.extend(map.values()),
            _ => {}
        }
    }
    let excerpt = excerpt::excerpt(&response.body, &secrets).map_or_default(|text| format!(": {text}"));
    let is_other_origin = response.url.origin() != request.url.origin() && !request.secret_headers.is_empty();
    let note = if is_other_origin { " after a redirect to another origin, which gets no credentials" } else { "" };
    format!("{note}{excerpt}")
}

/// Removes `USER:PASSWORD` from the URL and returns it decoded. The caller can then mask it in the response.
fn take_credentials(url: &mut Url) -> Option<Vec<u8>> {
    let encoded = format!("{}:{}", url.username(), url.password().unwrap_or_default());
    url.set_password(None).and_then(|()| url.set_username("")).ok()?;
    (encoded != ":").then(|| percent_decode_str(&encoded).collect())
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::TcpListener;

    use super::*;
    use crate::job::webhook::{Reminders, UrlSource};

    #[test]
    fn the_idempotency_key_changes_with_each_part_of_the_request() {
        let key = |[id, name, url, body]: [&str; 4]| idempotency_key(id, name, &url.parse().unwrap(), body);
        let request = ["1", "ops", "https://h/a", r#"{"told_by":"a"}"#];
        assert_eq!(key(request), key(request));
        for (part, other) in ["2", "dev", "https://h/b", r#"{"told_by":"b"}"#].into_iter().enumerate() {
            let mut changed = request;
            changed[part] = other;
            assert_ne!(key(changed), key(request), "{other}");
        }
    }

    /// Posts to a service that writes `response` and then keeps the connection open.
    fn post_to_service(response: String, timeout: Duration) -> Result<String, DeliveryError> {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = UrlSource::Inline(format!("http://{}/", listener.local_addr().unwrap()).parse().unwrap());
        std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            stream.read_exact(&mut [0]).unwrap();
            stream.write_all(response.as_bytes()).ok();
            std::io::copy(&mut stream, &mut std::io::sink()).ok();
        });
        let (name, headers) = ("ops".to_owned(), Headers::new());
        let (events, bodies) = Default::default();
        let webhook = Webhook {
            name,
            url,
            headers,
            headers_file: None,
            events,
            body: None,
            bodies,
            remind_every: Reminders::Default,
        };
        post(&webhook, &json!({}), Instant::now() + timeout)
    }

    #[test]
    fn only_a_status_about_the_content_is_a_refusal() {
        for status in [304, 400, 401, 404, 413, 422, 429, 503] {
            let response = format!("HTTP/1.1 {status} X\r\nretry-after: 7\r\ncontent-length: 0\r\n\r\n");
            let error = post_to_service(response, Duration::from_secs(60)).unwrap_err();
            assert_eq!(error.message, format!("the service returned HTTP {status}"));
            assert_eq!(error.is_refusal, matches!(status, 400 | 413 | 422), "{status}");
            assert_eq!(error.retry_after, Some(Duration::from_secs(7)));
        }
    }

    #[test]
    fn a_silent_service_times_out_and_an_endless_or_stalled_body_does_not() {
        let error = post_to_service(String::new(), Duration::from_millis(100)).unwrap_err();
        assert_eq!(error.message, "the request timed out");
        for body in [String::new(), "x".repeat(100_000)] {
            let response = format!("HTTP/1.1 200 OK\r\ncontent-length: 999999999999\r\n\r\n{body}");
            post_to_service(response, Duration::from_secs(3_600)).unwrap();
        }
    }
}
