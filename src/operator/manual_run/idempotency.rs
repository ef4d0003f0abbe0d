//! Stores a manual trigger at most once for each idempotency key.
//!
//! The ID of the first request is derived from the key, so the primary key of `requests` decides which of several
//! attempts counts, on whichever hosts they arrive. That request carries a [`Receipt`], from which later attempts are
//! answered. Nothing depends on request IDs being ordered by time.

use chrono::{DateTime, Utc};
use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};
use uuid::{Builder, Uuid};

use super::RunRequest;
use crate::fleet::HostName;
use crate::store::{Store, StoreError, StoredStart};

/// The identity of one call.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Submission {
    request: Uuid,
    /// Distinguishes a repetition from another call that reuses the key.
    fingerprint: Uuid,
    has_key: bool,
}

/// The requests of a call that is known to be stored.
#[derive(Debug)]
pub(crate) struct Accepted {
    /// The ID of the first request.
    pub request: Uuid,
    pub job: String,
    pub at: DateTime<Utc>,
    pub receipt: Receipt,
}

/// What a call stored. Its serialized form is in the database.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Receipt {
    fingerprint: Uuid,
    /// The ID and host of each request.
    pub requests: Vec<(Uuid, Option<String>)>,
    pub warnings: Vec<String>,
}

impl Submission {
    /// `call` is a canonical description of what is requested. Without a key, the submission is unique.
    pub(crate) fn new(key: Option<&str>, call: &str) -> Self {
        Self { request: key.map_or_else(Uuid::now_v7, hash), fingerprint: hash(call), has_key: key.is_some() }
    }

    pub(crate) fn has_key(self) -> bool {
        self.has_key
    }

    /// Stores a trigger for each of `targets`. If the key has been used, stores nothing and returns `None`. Safe to repeat.
    pub(crate) async fn store(
        self,
        store: &Store,
        request: &RunRequest,
        targets: Vec<Option<HostName>>,
        warnings: Vec<String>,
    ) -> Result<Option<Accepted>, StoreError> {
        let ids = std::iter::once(self.request).chain(std::iter::repeat_with(Uuid::now_v7));
        let all: Vec<_> = ids.zip(targets).collect();
        let requests = all.iter().map(|(id, host)| (*id, host.as_ref().map(HostName::to_string))).collect();
        let receipt = Receipt { fingerprint: self.fingerprint, requests, warnings };
        let text = serde_json::json!(receipt).to_string();
        let [(id, host), others @ ..] = all.as_slice() else {
            return Err(StoreError::Unusable("the request has no target".to_owned()));
        };
        let at = store.request_starts_once(&request.record(*id, host.clone()), others, &text).await?;
        Ok(at.map(|at| Accepted { request: self.request, job: request.job.to_string(), at, receipt }))
    }

    /// Returns what the call that used the key has stored, if anything. Cancel safe.
    pub(crate) async fn find(self, store: &Store) -> Result<Option<Accepted>, StoreError> {
        let Some(stored) = stored_request(store, self.request).await? else { return Ok(None) };
        let receipt = serde_json::from_str(stored.receipt.as_deref().unwrap_or_default())
            .map_err(|error| StoreError::Malformed { operation: "decode a request", what: error.to_string() })?;
        Ok(Some(Accepted { request: self.request, job: stored.start.job, at: stored.start.at, receipt }))
    }

    /// Returns whether the receipt is for the same call.
    pub(crate) fn matches(self, receipt: &Receipt) -> bool {
        self.fingerprint == receipt.fingerprint
    }
}

/// Reads a request, open or closed. Cancel safe.
pub(crate) async fn stored_request(store: &Store, request: Uuid) -> Result<Option<StoredStart>, StoreError> {
    store.stored_start(request).await
}

/// Returns a version 8 UUID, which cannot equal a generated ID. Every release must compute the same value.
fn hash(text: &str) -> Uuid {
    let mut bytes = [0; 16];
    bytes.copy_from_slice(&digest(&SHA256, text.as_bytes()).as_ref()[..16]);
    Builder::from_custom_bytes(bytes).into_uuid()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_gives_the_same_request_id_in_every_release() {
        // The SHA-256 of "abc" starts with ba7816bf 8f01cfea 414140de 5dae2223.
        assert_eq!(Submission::new(Some("abc"), "").request.to_string(), "ba7816bf-8f01-8fea-8141-40de5dae2223");
    }
}
