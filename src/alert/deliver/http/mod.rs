//! The HTTP client of pings and webhooks.
//!
//! It follows redirects itself, because ureq cannot repeat a body and the proxy depends on each URL. URLs are secrets,
//! so error messages never contain one.

mod proxy;
#[cfg(test)]
pub(crate) mod test_support;
mod tls;

use std::io::Read;
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use chrono::{DateTime, NaiveDateTime, Utc};
use ureq::unversioned::resolver::DefaultResolver;
use ureq::unversioned::transport::{ConnectProxyConnector, Connector, TcpConnector};
use ureq::{Proxy, RequestBuilder};
use url::Url;

use crate::job::webhook::Headers;
pub(crate) use tls::forget_root_certificates;

const MAX_REDIRECTS: usize = 5;

/// Only the start of a response is of interest, so the rest is not read.
const MAX_RESPONSE_BYTES: u64 = 4096;

/// The status has arrived by then, so a body that stalls must not use up the time limit.
const RESPONSE_BODY_TIMEOUT: Duration = Duration::from_secs(2);

/// A longer `Retry-After` is shortened to this.
const MAX_RETRY_AFTER: Duration = Duration::from_secs(60 * 60);

const TIMED_OUT: &str = "the request timed out";

pub(super) struct Request {
    pub url: Url,
    /// Makes the request a POST. Without it, the request is a GET.
    pub body: Option<String>,
    /// Whether to fail on a redirect that turns the request into a GET.
    pub needs_body: bool,
    pub headers: Headers,
    /// Sent only to the origin of `url`. They replace `headers` of the same name.
    pub secret_headers: Headers,
}

pub(super) struct Response {
    /// The URL after redirects.
    pub url: Url,
    pub status: u16,
    pub retry_after: Option<Duration>,
    /// The start of the body, which can repeat secrets from the request.
    pub body: String,
}

impl Response {
    pub(super) fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    pub(super) fn describe_status(&self) -> String {
        format!("the service returned HTTP {}", self.status)
    }
}

/// Runs `work` on a blocking thread and passes it the deadline, after which it must not start a request.
///
/// Cancel safe, but `work` continues on its thread.
pub(super) async fn with_deadline<T: Send + 'static, E: From<String> + Send + 'static>(
    timeout: Duration,
    work: impl FnOnce(Instant) -> Result<T, E> + Send + 'static,
) -> Result<T, E> {
    let deadline = Instant::now() + timeout;
    match tokio::time::timeout(timeout, tokio::task::spawn_blocking(move || work(deadline))).await {
        Ok(Ok(result)) => result,
        // The panic hook has already logged the panic.
        Ok(Err(_)) => Err("the request was aborted".to_owned().into()),
        Err(_) => Err(TIMED_OUT.to_owned().into()),
    }
}

/// Sends a request and follows redirects, which blocks. Any final status is `Ok`. An error is a lower-case phrase.
pub(super) fn send(request: &Request, deadline: Instant) -> Result<Response, String> {
    let (mut url, mut body) = (request.url.clone(), request.body.as_deref());
    for _ in 0..=MAX_REDIRECTS {
        let mut headers = request.headers.clone();
        if url.origin() == request.url.origin() {
            headers.extend(request.secret_headers.clone());
        }
        let (head, content) = send_once(&url, &headers, body, deadline)?.into_parts();
        let header = |name: &str| head.headers.get(name).and_then(|value| value.to_str().ok());
        let status = head.status.as_u16();
        match status {
            307 | 308 => {}
            301..=303 if !request.needs_body => body = None,
            301..=303 => {
                return Err(format!(
                    "the service redirected with HTTP {status}, which drops the body; use the final URL"
                ));
            }
            _ => {
                // The service's own time makes the delay independent of the offset between the clocks.
                let now = header("date").and_then(parse_date).unwrap_or_else(Utc::now);
                let retry_after = header("retry-after").and_then(|value| parse_retry_after(value, now));
                let mut bytes = Vec::new();
                // The status is valid even if the body is incomplete.
                content.into_reader().take(MAX_RESPONSE_BYTES).read_to_end(&mut bytes).ok();
                return Ok(Response { url, status, retry_after, body: String::from_utf8_lossy(&bytes).into_owned() });
            }
        }
        url = redirect_target(&url, header("location"))?;
    }
    Err(format!("the service redirected more than {MAX_REDIRECTS} times"))
}

fn send_once(
    url: &Url,
    headers: &Headers,
    body: Option<&str>,
    deadline: Instant,
) -> Result<ureq::http::Response<ureq::Body>, String> {
    fn prepare<B>(
        builder: RequestBuilder<B>,
        headers: &Headers,
        proxy: Option<Proxy>,
        deadline: Instant,
    ) -> RequestBuilder<B> {
        let builder = headers.iter().fold(builder, |builder, (name, value)| builder.header(name, value));
        builder.config().proxy(proxy).timeout_global(Some(deadline.saturating_duration_since(Instant::now()))).build()
    }
    #[cfg(test)]
    if let Some(response) = test_support::answer(url, body) {
        return Ok(response);
    }
    let proxy = proxy::choose(url, |name| std::env::var(name).ok())?;
    let route = if proxy.is_some() { " (using a proxy)" } else { "" };
    let result = match body {
        Some(body) => prepare(AGENT.post(url.as_str()), headers, proxy, deadline).send(body),
        None => prepare(AGENT.get(url.as_str()), headers, proxy, deadline).call(),
    };
    result.map_err(|error| format!("{}{route}", describe(error)))
}

/// Some of ureq's own messages quote the URL.
fn describe(error: ureq::Error) -> String {
    match error {
        ureq::Error::Io(error) => error.to_string(),
        ureq::Error::ConnectProxyFailed(reason) => reason,
        ureq::Error::Timeout(_) => TIMED_OUT.to_owned(),
        ureq::Error::HostNotFound => "cannot resolve the host name".to_owned(),
        ureq::Error::ConnectionFailed => "cannot connect".to_owned(),
        ureq::Error::Protocol(_) => "the response is not valid HTTP".to_owned(),
        _ => "the request failed".to_owned(),
    }
}

fn redirect_target(from: &Url, location: Option<&str>) -> Result<Url, &'static str> {
    let to = location.and_then(|location| from.join(location).ok());
    let mut to = to.ok_or("the service redirected without a valid location")?;
    to.set_fragment(None);
    match (from.scheme(), to.scheme()) {
        (_, "https") | ("http", "http") => Ok(to),
        _ => Err("the service redirected to a URL that does not use HTTPS"),
    }
}

/// Accepts a number of seconds or a date.
fn parse_retry_after(value: &str, now: DateTime<Utc>) -> Option<Duration> {
    let delay = if value.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.') {
        Duration::try_from_secs_f64(value.parse().ok()?).unwrap_or(Duration::MAX)
    } else {
        (parse_date(value)? - now).to_std().unwrap_or_default()
    };
    Some(delay.min(MAX_RETRY_AFTER))
}

/// Accepts the three formats of RFC 9110, section 5.6.7.
fn parse_date(value: &str) -> Option<DateTime<Utc>> {
    let obsolete = |format| Some(NaiveDateTime::parse_from_str(value, format).ok()?.and_utc());
    let preferred = DateTime::parse_from_rfc2822(value).ok().map(|date| date.to_utc());
    preferred.or_else(|| obsolete("%A, %d-%b-%y %T GMT")).or_else(|| obsolete("%a %b %e %T %Y"))
}

static AGENT: LazyLock<ureq::Agent> = LazyLock::new(|| {
    let config = ureq::Agent::config_builder()
        .http_status_as_error(false)
        .max_redirects(0)
        // A request would fail if the service closed an idle connection at the same moment.
        .max_idle_connections(0)
        .timeout_recv_body(Some(RESPONSE_BODY_TIMEOUT))
        .user_agent(concat!("cronlatch/", env!("CARGO_PKG_VERSION")))
        .build();
    let connector = ConnectProxyConnector::default().chain(TcpConnector::default()).chain(tls::TlsConnector);
    ureq::Agent::with_parts(config, connector, DefaultResolver::default())
});

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_is_a_number_of_seconds_or_a_date() {
        let now = "1994-11-06T08:49:00Z".parse().unwrap();
        for (value, seconds) in [
            ("120", Some(120.0)),
            ("1.5", Some(1.5)),
            ("Sun, 06 Nov 1994 08:49:37 GMT", Some(37.0)),
            ("Sunday, 06-Nov-94 08:49:37 GMT", Some(37.0)),
            ("Sun Nov  6 08:49:37 1994", Some(37.0)),
            ("Sat, 05 Nov 1994 08:49:37 GMT", Some(0.0)),
            ("99999999999999999999999999", Some(3_600.0)),
            ("-1", None),
            ("NaN", None),
            ("", None),
        ] {
            assert_eq!(parse_retry_after(value, now), seconds.map(Duration::from_secs_f64), "{value}");
        }
    }

    #[test]
    fn a_redirect_never_leaves_https() {
        let target = |from: &str, location| redirect_target(&from.parse().unwrap(), location).ok().map(String::from);
        assert_eq!(target("https://a/b/c?d", Some("e#f")).unwrap(), "https://a/b/e");
        assert_eq!(target("http://a/b", Some("https://c/d")).unwrap(), "https://c/d");
        assert_eq!(target("https://a/b", Some("http://a/b")), None);
        assert_eq!(target("http://a/b", Some("ftp://a/b")), None);
        assert_eq!(target("http://a/b", None), None);
    }
}
