//! Events about the clients of the lock API.

use std::time::Duration;

use super::{event, human, ms};
use crate::lock::{FencingToken, PublicOwner, Resource};
use crate::metrics;

/// The job name under which metrics count HTTP clients.
const NO_JOB: &str = "";

/// A client of the lock API.
#[derive(Clone, Debug)]
pub(crate) struct HttpClient {
    pub owner: PublicOwner,
    pub label: Option<String>,
}

impl HttpClient {
    fn unlabeled(owner: &PublicOwner) -> Self {
        Self { owner: owner.clone(), label: None }
    }

    /// The name in messages and reports.
    pub(crate) fn name(&self) -> &str {
        self.label.as_deref().unwrap_or(self.owner.as_str())
    }
}

/// An HTTP client acquired a lock. `holder` is the previous owner, if it let the lock expire.
pub fn hold_acquired(lock: &Resource, owner: &PublicOwner, token: FencingToken, holder: Option<&PublicOwner>) {
    hold_acquired_by(lock, &HttpClient::unlabeled(owner), token, holder);
}

/// Like [`hold_acquired`], with the client's label.
pub(crate) fn hold_acquired_by(
    lock: &Resource,
    client: &HttpClient,
    token: FencingToken,
    holder: Option<&PublicOwner>,
) {
    let count = if holder.is_some() { metrics::lock_taken_over } else { metrics::lock_granted };
    count(NO_JOB);
    event!(debug, "hold.acquired", {
        lock = lock.as_str(), owner = client.owner.as_str(), label = client.label, token = token.get(),
        holder = holder.map(PublicOwner::as_str),
    }, "HTTP client {} acquired lock {lock}.", client.name());
}

/// An HTTP client found a lock held.
pub fn hold_contended(lock: &Resource, owner: &PublicOwner, holder: &PublicOwner, held: Duration, remaining: Duration) {
    hold_contended_by(lock, &HttpClient::unlabeled(owner), holder, held, remaining);
}

/// Like [`hold_contended`], with the client's label.
pub(crate) fn hold_contended_by(
    lock: &Resource,
    client: &HttpClient,
    holder: &PublicOwner,
    held: Duration,
    remaining: Duration,
) {
    metrics::lock_contended(NO_JOB);
    event!(debug, "hold.contended", {
        lock = lock.as_str(), owner = client.owner.as_str(), label = client.label, holder = holder.as_str(),
        holder_host = holder.host(), held_ms = ms(held), remaining_ms = ms(remaining),
    }, "HTTP client {} is blocked: lock {lock} has been held by {} for {}.", client.name(), holder.describe(),
        human(held));
}
