//! Sends HTTP pings to monitoring services, in the format of healthchecks.io or of Uptime Kuma.
//!
//! A ping URL is a secret, so error messages never contain it.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use url::Url;
use uuid::Uuid;

use super::http::{self, Request, Response};
use super::job_queues::{Enqueued, JobQueues, QueueWorker};
use crate::clock::Backoff;
use crate::events;
use crate::job::webhook::Headers;
use crate::job::{Job, JobName, PingUrl};
use crate::trigger::Trigger;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const TRIES: u32 = 3;
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::MAX);

/// The limit is per service, so that one that hangs delays only its own pings.
const MAX_CONCURRENT_REQUESTS: usize = 8;

/// Further pings for a service are dropped. This bounds the queued bodies at 10 MB per service.
const MAX_PENDING_PINGS: usize = 1_000;

/// The body size in bytes that the services accept.
const MAX_BODY: usize = 10_000;

/// Uptime Kuma takes its message in the URL.
const MAX_PUSH_MESSAGE_CHARS: usize = 200;

/// What a ping reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PingKind {
    Start,
    Success,
    Failure,
}

/// The pending pings. Those of one job are sent in order, so that a start precedes its result, and a failure that is
/// being retried precedes the next run's success.
#[derive(Debug)]
pub(crate) struct Pings {
    pub(crate) queues: JobQueues<PingWorker>,
    /// Keyed by the host of the URL.
    services: Mutex<HashMap<String, ServiceLimits>>,
}

#[derive(Clone, Debug)]
struct ServiceLimits {
    requests: Arc<Semaphore>,
    /// Counts queued pings as well as those being sent.
    pending: Arc<Semaphore>,
}

#[derive(Debug)]
pub(crate) struct Ping {
    job: JobName,
    url: PingUrl,
    kind: PingKind,
    body: String,
    run_id: Option<Uuid>,
    requests: Arc<Semaphore>,
    _pending: OwnedSemaphorePermit,
}

pub(crate) fn ping_url(job: &Job) -> Option<&PingUrl> {
    job.notices.as_ref()?.ping_url.as_ref()
}

impl Pings {
    pub(crate) fn new() -> Self {
        Self { queues: JobQueues::new(PingWorker), services: Mutex::default() }
    }

    /// Queues a ping with the end of `text` as its body. Does nothing if the job has no `ping_url`.
    pub(crate) fn enqueue(&self, job: &Job, trigger: Option<&Trigger>, kind: PingKind, text: &str) {
        let Some(url) = ping_url(job) else { return };
        let ServiceLimits { requests, pending } = self.limits(url);
        let enqueued = pending.try_acquire_owned().ok().map(|_pending| {
            let (body, run_id) = (body(text), trigger.map(run_id));
            let ping = Ping { job: job.name.clone(), url: url.clone(), kind, body, run_id, requests, _pending };
            self.queues.enqueue(&job.name, ping)
        });
        let error = match enqueued {
            Some(Enqueued::Accepted) => return,
            Some(Enqueued::Closed) => "the daemon is shutting down",
            Some(Enqueued::DroppedOldest) | None => "too many pings are queued",
        };
        events::ping_failed(&job.name, &url.host(), error);
    }

    fn limits(&self, url: &PingUrl) -> ServiceLimits {
        let new = || ServiceLimits {
            requests: Arc::new(Semaphore::new(MAX_CONCURRENT_REQUESTS)),
            pending: Arc::new(Semaphore::new(MAX_PENDING_PINGS)),
        };
        self.services.lock().entry(url.host()).or_insert_with(new).clone()
    }
}

fn body(text: &str) -> String {
    text[text.ceil_char_boundary(text.len().saturating_sub(MAX_BODY))..].to_owned()
}

/// Returns the `rid` by which healthchecks.io pairs a start with its result. It depends only on the trigger, because
/// the result can come from a later attempt, from another host, or from an upgraded daemon.
fn run_id(Trigger { job, scheduled_at, target, origin }: &Trigger) -> Uuid {
    let text = format!("{job}\0{}\0{}\0{}", scheduled_at.timestamp_millis(), target.as_str(), origin.as_str());
    let digest = ring::digest::digest(&ring::digest::SHA256, text.as_bytes());
    uuid::Builder::from_random_bytes(std::array::from_fn(|at| digest.as_ref()[at])).into_uuid()
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct PingWorker;

impl QueueWorker for PingWorker {
    type Item = Ping;

    async fn process(&self, ping: Ping) {
        let ping = Arc::new(ping);
        let mut backoff = BACKOFF;
        for attempt in 1..=TRIES {
            if attempt > 1 {
                tokio::time::sleep(backoff.next_delay().mul_f64(0.5 + fastrand::f64())).await;
            }
            // The semaphore is never closed.
            let Ok(_permit) = ping.requests.acquire().await else { return };
            let sent = ping.clone();
            let result = http::with_deadline(REQUEST_TIMEOUT, move |deadline| send(&sent, deadline)).await;
            let Err(error) = result else { return };
            if error.is_permanent || attempt == TRIES {
                return events::ping_failed(&ping.job, &ping.url.host(), &error.message);
            }
        }
    }
}

struct PingError {
    message: String,
    is_permanent: bool,
}

impl From<String> for PingError {
    fn from(message: String) -> Self {
        Self { message, is_permanent: false }
    }
}

/// Sends one GET request, without retries. The error message does not contain the URL.
///
/// Cancel safe, but the request may continue on its own thread for up to ten seconds.
pub async fn ping_once(url: &PingUrl) -> Result<(), String> {
    let request = request(parse(url)?, None);
    let send = move |deadline| check_response(&http::send(&request, deadline)?);
    http::with_deadline(REQUEST_TIMEOUT, send).await.map_err(|error| error.message)
}

fn parse(url: &PingUrl) -> Result<Url, String> {
    Url::parse(url.as_secret()).map_err(|error| format!("the URL is invalid: {error}"))
}

/// The URL carries the signal, so a redirect may drop the body.
fn request(url: Url, body: Option<&str>) -> Request {
    let content_type = body.map(|_| ("content-type".to_owned(), "text/plain; charset=utf-8".to_owned()));
    let (body, headers) = (body.map(str::to_owned), content_type.into_iter().collect());
    Request { url, body, needs_body: false, headers, secret_headers: Headers::new() }
}

fn send(ping: &Ping, deadline: Instant) -> Result<(), PingError> {
    let base = parse(&ping.url)?;
    if is_push_url(&base) {
        let Some(url) = push_url(base, ping.kind, &ping.body) else { return Ok(()) };
        // Older versions of Uptime Kuma accept only GET.
        return check_response(&http::send(&request(url, None), deadline)?);
    }
    let post = |url| http::send(&request(url, Some(&ping.body)), deadline);
    let url = endpoint(base, ping.kind);
    if let Some(id) = ping.run_id.filter(|_| url.query_pairs().all(|(name, _)| name != "rid")) {
        let mut with_id = url.clone();
        with_id.query_pairs_mut().append_pair("rid", &id.to_string());
        let response = post(with_id)?;
        // A service other than healthchecks.io may reject the parameter.
        if !is_rejection(response.status) {
            return check_response(&response);
        }
    }
    check_response(&post(url)?)
}

fn endpoint(mut url: Url, kind: PingKind) -> Url {
    let suffix = match kind {
        PingKind::Start => "start",
        PingKind::Success => return url,
        PingKind::Failure => "fail",
    };
    url.set_path(&format!("{}/{suffix}", url.path().trim_end_matches('/')));
    url
}

/// Recognizes Uptime Kuma's `/api/push/TOKEN`.
fn is_push_url(url: &Url) -> bool {
    url.path().rsplit_once('/').is_some_and(|(directory, _)| directory.ends_with("/api/push"))
}

/// Returns `None` for a start, which Uptime Kuma would count as a success.
fn push_url(mut url: Url, kind: PingKind, text: &str) -> Option<Url> {
    match kind {
        PingKind::Start => return None,
        PingKind::Success => {}
        PingKind::Failure => {
            // Without a message, Uptime Kuma shows "OK".
            let line = text.lines().map(str::trim).rfind(|line| !line.is_empty()).unwrap_or("failed");
            let message: String = line.chars().filter(|c| !c.is_control()).take(MAX_PUSH_MESSAGE_CHARS).collect();
            let others: Vec<_> =
                url.query_pairs().into_owned().filter(|(name, _)| name != "status" && name != "msg").collect();
            url.query_pairs_mut()
                .clear()
                .append_pair("status", "down")
                .append_pair("msg", &message)
                .extend_pairs(others);
        }
    }
    Some(url)
}

/// Request Timeout and Too Many Requests are the only client errors that a retry can fix.
fn is_rejection(status: u16) -> bool {
    (400..500).contains(&status) && !matches!(status, 408 | 429)
}

fn check_response(response: &Response) -> Result<(), PingError> {
    // A longer body is a page or document that can contain the same words for other reasons.
    const MAX_VERDICT_BYTES: usize = 64;
    if !response.is_success() {
        return Err(PingError { message: response.describe_status(), is_permanent: is_rejection(response.status) });
    }
    // healthchecks.io answers "OK (not found)" and "OK (rate limited)" with status 200.
    let body = response.body.trim().to_ascii_lowercase();
    for (verdict, is_permanent) in [("not found", true), ("rate limited", false)] {
        if body.len() <= MAX_VERDICT_BYTES && body.contains(verdict) {
            return Err(PingError { message: format!("the service ignored the ping: {verdict}"), is_permanent });
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_host_of_a_url_is_shown() {
        let url = PingUrl::from_checked("https://hc.example.org:8443/ping/secret-key".to_owned());
        assert_eq!(url.host(), "hc.example.org:8443");
        assert_eq!(PingUrl::from_checked("https://h?key=a/b".to_owned()).host(), "h");
    }

    #[test]
    fn the_suffix_goes_before_the_query() {
        let failure = |url: &str| String::from(endpoint(url.parse().unwrap(), PingKind::Failure));
        assert_eq!(failure("https://h/key/a%20b?create=1"), "https://h/key/a%20b/fail?create=1");
        assert_eq!(failure("https://h"), "https://h/fail");
    }

    #[test]
    fn the_run_id_is_stable_and_differs_between_triggers() {
        use crate::trigger::{Origin, Target};
        let at = "2027-01-01T03:00:00Z".parse().unwrap();
        let trigger = Trigger::scheduled(JobName::new("a").unwrap(), at);
        assert_eq!(run_id(&trigger).to_string(), "a875fa81-7b10-410d-ad04-d1e4da8237a7");
        for other in [
            Trigger::scheduled(JobName::new("b").unwrap(), at),
            Trigger { scheduled_at: at + Duration::from_secs(1), ..trigger.clone() },
            Trigger { target: Target::from_column("web"), ..trigger.clone() },
            Trigger { origin: Origin::from_column("request"), ..trigger.clone() },
        ] {
            assert_ne!(run_id(&other), run_id(&trigger), "{other:?}");
        }
    }

    #[test]
    fn a_successful_status_with_a_negative_verdict_is_a_failure() {
        let is_permanent = |body: &str| {
            let (url, body) = ("https://h".parse().unwrap(), body.to_owned());
            check_response(&Response { url, status: 200, retry_after: None, body })
                .err()
                .map(|error| error.is_permanent)
        };
        assert_eq!(is_permanent("OK"), None);
        assert_eq!(is_permanent("OK (not found)\n"), Some(true));
        assert_eq!(is_permanent("OK (rate limited)"), Some(false));
        assert_eq!(is_permanent(&"<p>Recorded: file not found</p>".repeat(3)), None);
    }

    #[test]
    fn the_body_is_the_end_of_the_output() {
        let output = "ä".repeat(MAX_BODY);
        let body = body(&output);
        assert!(body.len() <= MAX_BODY && body.chars().all(|c| c == 'ä'));
    }
}
