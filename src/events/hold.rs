//! Events about the clients of the lock API.

use std::time::Duration;

use chrono::{DateTime, Utc};

use super::{HolderName, at, event, human, ms};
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
    /// The name in messages and reports.
    pub(crate) fn name(&self) -> &str {
        self.label.as_deref().unwrap_or(self.owner.as_str())
    }
}

/// An HTTP client acquired a lock. `holder` is the previous owner, if it let the lock expire.
pub(crate) fn hold_acquired(lock: &Resource, client: &HttpClient, token: FencingToken, holder: Option<&PublicOwner>) {
    let count = if holder.is_some() { metrics::lock_taken_over } else { metrics::lock_granted };
    count(NO_JOB);
    event!(debug, "hold.acquired", {
        lock = lock.as_str(), owner = client.owner.as_str(), label = client.label, token = token.get(),
        holder = holder.map(PublicOwner::as_str),
    }, "HTTP client {} acquired lock {lock}.", client.name());
}

/// An HTTP client found a lock held.
pub(crate) fn hold_contended(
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

/// Requests of one client for one lock that were refused, with the holder at the last of them.
#[derive(Clone, Debug)]
pub(crate) struct RefusedRequests {
    pub lock: String,
    pub client: HttpClient,
    pub count: u64,
    pub first_at: DateTime<Utc>,
    pub last_at: DateTime<Utc>,
    pub holder: PublicOwner,
    pub holder_token: FencingToken,
    pub held: Duration,
    pub remaining: Duration,
}

/// Sums up the requests that [`hold_contended`] has logged at debug level and counted in the metrics.
pub(crate) fn hold_contended_repeatedly(refused: &RefusedRequests, name: HolderName) {
    let RefusedRequests { lock, client, count, first_at, last_at, holder, holder_token, held, remaining } = refused;
    let name = name.or_owner(holder);
    let how_often = match count {
        1 => ",".to_owned(),
        _ => format!(" {count} times in {}, most recently", human((*last_at - *first_at).to_std().unwrap_or_default())),
    };
    event!(info, "hold.contended", {
        lock, owner = client.owner.as_str(), label = client.label, count, first_at = at(*first_at),
        last_at = at(*last_at), holder = holder.as_str(), holder_job = name.job, holder_host = holder.host(),
        holder_run = name.run_id(), holder_token = holder_token.get(), held_ms = ms(*held),
        remaining_ms = ms(*remaining),
    }, "HTTP client {} was refused lock {lock}{how_often} held by {name} for {}{}.", client.name(), human(*held),
        name.citation());
}
