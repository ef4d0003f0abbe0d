use std::collections::HashMap;
use std::sync::{Arc, LazyLock, Mutex, PoisonError};
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::line::{Lines, Queued, Serves};
use crate::events;
use crate::job::{JobName, PingUrl};

/// How long one try may take, how many there are, and the pause after the first; it doubles, jittered.
const TRY: Duration = Duration::from_secs(10);
const TRIES: u32 = 3;
const PAUSE: Duration = Duration::from_secs(1);

/// How many pings of one service are under way at once. One that hangs holds up nothing but its own.
const AT_ONCE: usize = 8;

/// How many pings of one service may be on their way or wait; what comes beyond is dropped. With what they carry it
/// is 10 MB at most.
const MOST: usize = 1_000;

/// How much of a job's output goes along: what the services take.
const BODY: usize = 10_000;

/// Where a run is, for a monitoring service: `URL/start`, `URL`, `URL/fail`, as healthchecks.io and those like it
/// expect them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::run) enum Signal {
    Start,
    Success,
    Failure,
}

/// Pings on their way. They never delay a run. Those of one job go one after the other: the start before the end, and
/// a failure that is tried again before the success of the next run.
#[derive(Debug)]
pub(in crate::run) struct Pings {
    lines: Lines<Pinger>,
    /// By the host of their address.
    services: Mutex<HashMap<String, Service>>,
}

/// What a service has room for.
#[derive(Clone, Debug)]
struct Service {
    /// For pings under way.
    tries: Arc<Semaphore>,
    /// For those, and those that wait.
    places: Arc<Semaphore>,
}

/// One signal, on its way.
#[derive(Debug)]
struct Ping {
    job: JobName,
    url: PingUrl,
    signal: Signal,
    body: String,
    tries: Arc<Semaphore>,
    _place: OwnedSemaphorePermit,
}

impl Pings {
    pub(super) fn new() -> Self {
        Self { lines: Lines::new(Pinger), services: Mutex::default() }
    }

    /// Says where a run of a job is; `output` goes along.
    pub(in crate::run) fn say(&self, job: &JobName, url: &PingUrl, signal: Signal, output: &str) {
        let Service { tries, places } = self.service(url);
        let queued = places.try_acquire_owned().ok().map(|place| {
            let ping = Ping { job: job.clone(), url: url.clone(), signal, body: tail(output), tries, _place: place };
            self.lines.queue(job, ping)
        });
        match queued {
            Some(Queued::Waits) => {}
            Some(Queued::Closed) => events::ping_failed(job, &url.shown(), "the daemon is shutting down"),
            Some(Queued::InPlaceOfTheOldest) | None => {
                events::ping_failed(job, &url.shown(), "too many pings are queued");
            }
        }
    }

    fn service(&self, url: &PingUrl) -> Service {
        let mut services = self.services.lock().unwrap_or_else(PoisonError::into_inner);
        let new = || Service { tries: Arc::new(Semaphore::new(AT_ONCE)), places: Arc::new(Semaphore::new(MOST)) };
        services.entry(url.shown()).or_insert_with(new).clone()
    }

    /// Whether any is on its way.
    pub(super) fn is_busy(&self) -> bool {
        self.lines.is_busy()
    }

    /// Waits for all that are on their way.
    pub(super) async fn finish(&self) {
        self.lines.finish().await;
    }
}

/// What sends pings.
#[derive(Clone, Copy, Debug)]
struct Pinger;

impl Serves for Pinger {
    type Item = Ping;

    async fn serve(&self, ping: Ping) {
        send(&ping).await;
    }

    /// Services measure the time between them.
    fn stands_for(_: &Ping, _: &Ping) -> bool {
        false
    }
}

fn tail(output: &str) -> String {
    let start = output.len().saturating_sub(BODY);
    output[output.ceil_char_boundary(start)..].to_owned()
}

async fn send(ping: &Ping) {
    let address = match ping.signal {
        Signal::Start => format!("{}/start", ping.url.as_secret()),
        Signal::Success => ping.url.as_secret().to_owned(),
        Signal::Failure => format!("{}/fail", ping.url.as_secret()),
    };
    let mut pause = PAUSE;
    let mut last = String::new();
    for attempt in 0..TRIES {
        if attempt > 0 {
            tokio::time::sleep(pause.mul_f64(0.5 + fastrand::f64())).await;
            pause *= 2;
        }
        // The semaphore is never closed.
        let Ok(_permit) = ping.tries.acquire().await else { return };
        let (address, body) = (address.clone(), ping.body.clone());
        // It has a bound of its own; a panic was told by the hook.
        match tokio::task::spawn_blocking(move || post(&address, &body)).await {
            Ok(Ok(())) => return,
            Ok(Err(Refused { why, is_final })) => {
                last = why;
                if is_final {
                    break;
                }
            }
            Err(_) => return,
        }
    }
    events::ping_failed(&ping.job, &ping.url.shown(), &last);
}

/// Why a try failed, and whether another one is of no use.
struct Refused {
    why: String,
    is_final: bool,
}

/// Says once that all is well, by a GET, without a second try. The error doesn't hold the address.
///
/// # Errors
/// Why the service does not know of it.
///
/// # Cancel safety
/// Safe; the request may go on for ten seconds on its own thread.
pub async fn ping_once(url: &PingUrl) -> Result<(), String> {
    let address = url.as_secret().to_owned();
    let sent = tokio::task::spawn_blocking(move || judged(AGENT.get(&address).call()));
    match sent.await {
        Ok(answer) => answer.map_err(|refused| refused.why),
        // A panic was told by the hook.
        Err(_) => Err("the request was aborted".to_owned()),
    }
}

/// One POST. Errors don't hold the address, which is as good as a password.
fn post(address: &str, body: &str) -> Result<(), Refused> {
    judged(AGENT.post(address).header("content-type", "text/plain; charset=utf-8").send(body))
}

fn judged<T>(sent: Result<T, ureq::Error>) -> Result<(), Refused> {
    // Too many requests, and a request that took too long to be sent, may do better later.
    const LATER: [u16; 2] = [408, 429];
    let again = |why: &str| Refused { why: why.to_owned(), is_final: false };
    match sent {
        Ok(_) => Ok(()),
        Err(ureq::Error::StatusCode(code)) => Err(Refused {
            why: format!("the service returned HTTP {code}"),
            is_final: (400..500).contains(&code) && !LATER.contains(&code),
        }),
        Err(ureq::Error::Io(error)) => Err(again(&error.to_string())),
        Err(ureq::Error::Timeout(_)) => Err(again("the request timed out")),
        Err(ureq::Error::HostNotFound) => Err(again("cannot resolve the host name")),
        Err(ureq::Error::ConnectionFailed) => Err(again("cannot connect")),
        Err(_) => Err(again("the request failed")),
    }
}

/// One for all, made when it is needed first: it reads the certificates that this machine trusts.
static AGENT: LazyLock<ureq::Agent> = LazyLock::new(|| {
    let native = rustls_native_certs::load_native_certs();
    let roots = native.certs.into_iter().map(|certificate| ureq::tls::Certificate::from_der(&certificate).to_owned());
    let tls = ureq::tls::TlsConfig::builder()
        .provider(ureq::tls::TlsProvider::Rustls)
        .unversioned_rustls_crypto_provider(Arc::new(rustls::crypto::ring::default_provider()))
        .root_certs(ureq::tls::RootCerts::new_with_certs(&roots.collect::<Vec<_>>()))
        .build();
    let config = ureq::Agent::config_builder()
        .timeout_global(Some(TRY))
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
    fn only_the_host_of_an_address_is_shown() {
        let url = PingUrl::from_checked("https://hc.example.org:8443/ping/secret-key".to_owned());
        assert_eq!(url.shown(), "hc.example.org:8443");
    }

    #[test]
    fn the_end_of_the_output_goes_along() {
        let output = "ä".repeat(BODY);
        let tail = tail(&output);
        assert!(tail.len() <= BODY && tail.chars().all(|c| c == 'ä'));
    }
}
