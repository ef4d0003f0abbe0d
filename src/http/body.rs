use std::time::Duration;

use axum::body::{Body, Bytes, HttpBody};
use axum::extract::Request;
use axum::http::header::{CONTENT_ENCODING, CONTENT_TYPE};
use axum::http::{HeaderMap, StatusCode};
use http_body_util::{BodyExt, LengthLimitError, Limited};
use serde::de::{DeserializeOwned, IgnoredAny};

use super::page::Fields;
use super::problem::Problem;

/// The longest body, in bytes.
const LONGEST: usize = 64 * 1024;

/// How long a body may take to come.
const WITHIN: Duration = Duration::from_secs(5);

/// Reads a body of JSON: all of it, of the right type, with no key that isn't known.
pub async fn json<T: DeserializeOwned>(request: Request) -> Result<T, Problem> {
    if !is_of_type(request.headers(), "application/json") {
        let said = "Send the body with `Content-Type: application/json` and without a Content-Encoding header.";
        return Err(Problem::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, said));
    }
    let bytes = all_of(request.into_body()).await?;
    // What is derived would take a list of the values, too.
    let read = bytes.trim_ascii_start().starts_with(b"{").then(|| serde_json::from_slice(&bytes));
    let malformed =
        |error| Problem::new(StatusCode::BAD_REQUEST, format!("The request body is not valid JSON: {error}"));
    let unfit = match read {
        Some(Ok(read)) => return Ok(read),
        Some(Err(error)) if !error.is_data() => return Err(malformed(error)),
        Some(Err(error)) => format!("The request body is invalid: {error}"),
        None => "The request body must be a JSON object.".to_owned(),
    };
    // A value that doesn't fit may stand before a fault in the JSON.
    serde_json::from_slice::<IgnoredAny>(&bytes).map_err(malformed)?;
    Err(Problem::unprocessable(unfit))
}

/// Reads what a page's form was sent with.
pub async fn form(request: Request) -> Result<Fields, Problem> {
    if !is_of_type(request.headers(), "application/x-www-form-urlencoded") {
        let said = "Send the form with `Content-Type: application/x-www-form-urlencoded`.";
        return Err(Problem::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, said));
    }
    Ok(Fields::read(&all_of(request.into_body()).await?))
}

async fn all_of(body: Body) -> Result<Bytes, Problem> {
    let too_long = || Problem::new(StatusCode::PAYLOAD_TOO_LARGE, format!("The request body exceeds {LONGEST} bytes."));
    // What is announced needn't be read.
    if body.size_hint().lower() > LONGEST as u64 {
        return Err(too_long());
    }
    match tokio::time::timeout(WITHIN, Limited::new(body, LONGEST).collect()).await {
        Ok(Ok(collected)) => Ok(collected.to_bytes()),
        Ok(Err(error)) if error.is::<LengthLimitError>() => Err(too_long()),
        Ok(Err(error)) => Err(Problem::new(StatusCode::BAD_REQUEST, format!("Cannot read the request body: {error}"))),
        Err(_) => {
            let said = format!("The request body did not arrive within {}s.", WITHIN.as_secs());
            Err(Problem::new(StatusCode::REQUEST_TIMEOUT, said))
        }
    }
}

/// Whether a body is said to be of a type, whatever stands behind that (RFC 9110, section 8.3.1): JSON and forms have one
/// encoding.
fn is_of_type(headers: &HeaderMap, wanted: &str) -> bool {
    let mut types = headers.get_all(CONTENT_TYPE).iter();
    let (Some(only), None) = (types.next(), types.next()) else { return false };
    let named = only.to_str().unwrap_or_default().split(';').next().unwrap_or_default();
    named.trim().eq_ignore_ascii_case(wanted) && !headers.contains_key(CONTENT_ENCODING)
}
