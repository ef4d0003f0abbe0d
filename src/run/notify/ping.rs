//! Sends HTTP pings to monitoring services such as healthchecks.io.
//!
//! A ping URL is a secret, so error messages never contain it.

use std::collections::HashMap;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::job_queues::{Enqueued, JobQueues, QueueWorker};
use crate::clock::Backoff;
use crate::events;
use crate::job::{Job, JobName, PingUrl};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const TRIES: u32 = 3;
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::MAX);

/// The limit is per service, so that one that hangs delays only its own pings.
const MAX_CONCURRENT_REQUESTS: usize = 8;

/// Further pings for a service are dropped. This bounds the queued bodies at 10 MB per service.
const MAX_PENDING_PINGS: usize = 1_000;

/// The body size in bytes that the services accept.
const MAX_BODY: usize = 10_000;

/// Selects the endpoint: `URL/start`, `URL` or `URL/fail`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PingKind {
    Start,
    Success,
    Failure,
}

/// The pending pings. Those of one job are sent in order, so that a start precedes its result, and a failure that is
/// being retried precedes the next run's success.
#[derive(Debug)]
pub(super) struct Pings {
    pub(super) queues: JobQueues<PingWorker>,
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
pub(super) struct Ping {
    job: JobName,
    url: PingUrl,
    kind: PingKind,
    body: String,
    requests: Arc<Semaphore>,
    _pending: OwnedSemaphorePermit,
}

pub(super) fn ping_url(job: &Job) -> Option<&PingUrl> {
    job.notices.as_ref()?.ping_url.as_ref()
}

impl Pings {
    pub(super) fn new() -> Self {
        Self { queues: JobQueues::new(PingWorker), services: Mutex::default() }
    }

    /// Queues a ping with the end of `text` as its body. Does nothing if the job has no `ping_url`.
    pub(super) fn enqueue(&self, job: &Job, _trigger: Option<&crate::trigger::Trigger>, kind: PingKind, text: &str) {
        let Some(url) = ping_url(job) else { return };
        let ServiceLimits { requests, pending } = self.limits(url);
        let enqueued = pending.try_acquire_owned().ok().map(|_pending| {
            let ping = Ping { job: job.name.clone(), url: url.clone(), kind, body: body(text), requests, _pending };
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

#[derive(Clone, Copy, Debug)]
pub(super) struct PingWorker;

impl QueueWorker for PingWorker {
    type Item = Ping;

    async fn process(&self, ping: Ping) {
        let address = match ping.kind {
            PingKind::Start => format!("{}/start", ping.url.as_secret()),
            PingKind::Success => ping.url.as_secret().to_owned(),
            PingKind::Failure => format!("{}/fail", ping.url.as_secret()),
        };
        let mut backoff = BACKOFF;
        for attempt in 1..=TRIES {
            if attempt > 1 {
                tokio::time::sleep(backoff.next_delay().mul_f64(0.5 + fastrand::f64())).await;
            }
            // The semaphore is never closed.
            let Ok(_permit) = ping.requests.acquire().await else { return };
            let (address, body) = (address.clone(), ping.body.clone());
            // The request has its own timeout. A panic has already been logged by the panic hook.
            let Ok(Err(error)) = tokio::task::spawn_blocking(move || post(&address, &body)).await else { return };
            if error.is_permanent || attempt == TRIES {
                return events::ping_failed(&ping.job, &ping.url.host(), &error.message);
            }
        }
    }

    /// Pings are never merged, because services measure the time between them.
    fn supersedes(_: &Ping, _: &Ping) -> bool {
        false
    }
}

struct PingError {
    message: String,
    is_permanent: bool,
}

/// Sends one GET request, without retries. The error message does not contain the URL.
///
/// Cancel safe, but the request may continue on its own thread for up to ten seconds.
pub async fn ping_once(url: &PingUrl) -> Result<(), String> {
    let address = url.as_secret().to_owned();
    match tokio::task::spawn_blocking(move || check_response(AGENT.get(&address).call())).await {
        Ok(result) => result.map_err(|error| error.message),
        // The panic hook has already logged the panic.
        Err(_) => Err("the request was aborted".to_owned()),
    }
}

fn post(address: &str, body: &str) -> Result<(), PingError> {
    check_response(AGENT.post(address).header("content-type", "text/plain; charset=utf-8").send(body))
}

fn check_response<T>(response: Result<T, ureq::Error>) -> Result<(), PingError> {
    // Request Timeout and Too Many Requests are the only client errors that a retry can fix.
    const RETRYABLE: [u16; 2] = [408, 429];
    let transient = |message: &str| PingError { message: message.to_owned(), is_permanent: false };
    response.map(drop).map_err(|error| match error {
        ureq::Error::StatusCode(code) => PingError {
            message: format!("the service returned HTTP {code}"),
            is_permanent: (400..500).contains(&code) && !RETRYABLE.contains(&code),
        },
        ureq::Error::Io(error) => transient(&error.to_string()),
        ureq::Error::Timeout(_) => transient("the request timed out"),
        ureq::Error::HostNotFound => transient("cannot resolve the host name"),
        ureq::Error::ConnectionFailed => transient("cannot connect"),
        _ => transient("the request failed"),
    })
}

/// Shared and created on first use, because creating it reads the system's root certificates.
static AGENT: LazyLock<ureq::Agent> = LazyLock::new(|| {
    let native = rustls_native_certs::load_native_certs();
    let roots = native.certs.into_iter().map(|certificate| ureq::tls::Certificate::from_der(&certificate).to_owned());
    let tls = ureq::tls::TlsConfig::builder()
        .provider(ureq::tls::TlsProvider::Rustls)
        .unversioned_rustls_crypto_provider(Arc::new(rustls::crypto::ring::default_provider()))
        .root_certs(ureq::tls::RootCerts::new_with_certs(&roots.collect::<Vec<_>>()))
        .build();
    let config = ureq::Agent::config_builder()
        .timeout_global(Some(REQUEST_TIMEOUT))
        .max_redirects(3)
        .user_agent(concat!("cronlatch/", env!("CARGO_PKG_VERSION")))
        .tls_config(tls)
        .build();
    config.into()
});

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_host_of_a_url_is_shown() {
        let url = PingUrl::from_checked("https://hc.example.org:8443/ping/secret-key".to_owned());
        assert_eq!(url.host(), "hc.example.org:8443");
    }

    #[test]
    fn the_body_is_the_end_of_the_output() {
        let output = "ä".repeat(MAX_BODY);
        let body = body(&output);
        assert!(body.len() <= MAX_BODY && body.chars().all(|c| c == 'ä'));
    }
}
