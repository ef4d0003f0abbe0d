//! Reads request bodies, with limits on their size and transfer time.

use std::time::Duration;

use axum::body::{Body, Bytes, HttpBody};
use axum::extract::Request;
use axum::http::header::{CONTENT_ENCODING, CONTENT_TYPE};
use axum::http::{HeaderMap, StatusCode};
use http_body_util::{BodyExt, LengthLimitError, Limited};
use serde::de::{DeserializeOwned, IgnoredAny};

use super::problem::Problem;

const MAX_BYTES: usize = 64 * 1024;
const READ_TIMEOUT: Duration = Duration::from_secs(5);

/// Reads and deserializes a JSON object. Invalid syntax is a 400 error and invalid content is a 422 error.
pub async fn json<T: DeserializeOwned>(request: Request) -> Result<T, Problem> {
    require_json(request.headers())?;
    parse_object(&read_all(request.into_body()).await?)
}

/// Like [`json`], but an empty body needs no content type and gives the default value.
pub async fn optional_json<T: DeserializeOwned + Default>(request: Request) -> Result<T, Problem> {
    let (head, body) = request.into_parts();
    let bytes = read_all(body).await?;
    if bytes.is_empty() {
        return Ok(T::default());
    }
    require_json(&head.headers)?;
    parse_object(&bytes)
}

fn require_json(headers: &HeaderMap) -> Result<(), Problem> {
    if has_media_type(headers, "application/json") {
        return Ok(());
    }
    let detail = "Send the body with `Content-Type: application/json` and without a Content-Encoding header.";
    Err(Problem::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, detail))
}

fn parse_object<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Problem> {
    // A derived `Deserialize` would also accept an array of the field values.
    let parsed = bytes.trim_ascii_start().starts_with(b"{").then(|| serde_json::from_slice(bytes));
    let malformed =
        |error| Problem::new(StatusCode::BAD_REQUEST, format!("The request body is not valid JSON: {error}"));
    let detail = match parsed {
        Some(Ok(parsed)) => return Ok(parsed),
        Some(Err(error)) if !error.is_data() => return Err(malformed(error)),
        Some(Err(error)) => format!("The request body is invalid: {error}"),
        None => "The request body must be a JSON object.".to_owned(),
    };
    // Deserialization stops at the first invalid value, so a syntax error may still follow it.
    serde_json::from_slice::<IgnoredAny>(bytes).map_err(malformed)?;
    Err(Problem::unprocessable(detail))
}

/// Reads the URL-encoded body of an HTML form.
pub async fn form(request: Request) -> Result<Bytes, Problem> {
    if !has_media_type(request.headers(), "application/x-www-form-urlencoded") {
        let detail = "Send the form with `Content-Type: application/x-www-form-urlencoded`.";
        return Err(Problem::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, detail));
    }
    read_all(request.into_body()).await
}

async fn read_all(body: Body) -> Result<Bytes, Problem> {
    let too_long =
        || Problem::new(StatusCode::PAYLOAD_TOO_LARGE, format!("The request body exceeds {MAX_BYTES} bytes."));
    // Reject an excessive `Content-Length` without reading the body.
    if body.size_hint().lower() > MAX_BYTES as u64 {
        return Err(too_long());
    }
    match tokio::time::timeout(READ_TIMEOUT, Limited::new(body, MAX_BYTES).collect()).await {
        Ok(Ok(collected)) => Ok(collected.to_bytes()),
        Ok(Err(error)) if error.is::<LengthLimitError>() => Err(too_long()),
        Ok(Err(error)) => Err(Problem::new(StatusCode::BAD_REQUEST, format!("Cannot read the request body: {error}"))),
        Err(_) => {
            let detail = format!("The request body did not arrive within {}s.", READ_TIMEOUT.as_secs());
            Err(Problem::new(StatusCode::REQUEST_TIMEOUT, detail))
        }
    }
}

/// Checks the media type. Parameters such as `charset` (RFC 9110, section 8.3.1) are ignored because JSON and forms
/// have only one encoding.
fn has_media_type(headers: &HeaderMap, wanted: &str) -> bool {
    let mut types = headers.get_all(CONTENT_TYPE).iter();
    let (Some(only), None) = (types.next(), types.next()) else { return false };
    let media_type = only.to_str().unwrap_or_default().split(';').next().unwrap_or_default();
    media_type.trim().eq_ignore_ascii_case(wanted) && !headers.contains_key(CONTENT_ENCODING)
}
