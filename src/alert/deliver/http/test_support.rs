//! Lets the simulator answer webhooks and pings without a network.

use std::sync::OnceLock;

use url::Url;

/// Takes the path and the body of a request, and returns the status.
type Receiver = Box<dyn Fn(&str, &str) -> u16 + Send + Sync>;

/// Once set, it receives every request of this process.
pub(crate) static RECEIVER: OnceLock<Receiver> = OnceLock::new();

pub(super) fn answer(url: &Url, body: Option<&str>) -> Option<ureq::http::Response<ureq::Body>> {
    let status = RECEIVER.get()?(url.path(), body.unwrap_or_default());
    Some(ureq::http::Response::builder().status(status).body(ureq::Body::builder().data("")).unwrap())
}
