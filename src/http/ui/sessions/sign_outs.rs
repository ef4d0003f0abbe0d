//! Shares sign-outs between daemons through the database.
//!
//! One task reads the table when requests need it, so an idle daemon reads nothing and concurrent requests share a read.
//! While the database is unreachable, requests use the last result, and this daemon's sign-outs wait in memory.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use chrono::{DateTime, Utc};
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep, timeout};
use uuid::Uuid;

use super::Session;
use super::key::Key;
use crate::store::{Store, StoreError};

/// How long a request waits for the database before it uses the last result.
const MAX_WAIT: Duration = Duration::from_millis(500);

/// How old the last result may be for an open event stream.
const STREAM_MAX_AGE: Duration = Duration::from_secs(2);

const SYNC_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_DELAY: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub struct SignOuts {
    state: watch::Sender<State>,
    sync_requested: Notify,
}

#[derive(Debug, Default)]
struct State {
    stored: HashSet<Uuid>,
    /// The sessions that were signed out here and are not known to be stored, with their expiry.
    pending: HashMap<Uuid, DateTime<Utc>>,
    cluster_key: Option<Key>,
    /// When the last successful sync started.
    synced_at: Option<Instant>,
    /// When the first sync after that started.
    unanswered_since: Option<Instant>,
}

impl SignOuts {
    pub fn contains(&self, session: Uuid) -> bool {
        let state = self.state.borrow();
        if state.synced_at.is_none_or(|at| at.elapsed() > STREAM_MAX_AGE) {
            self.sync_requested.notify_one();
        }
        state.stored.contains(&session) || state.pending.contains_key(&session)
    }

    /// Returns the key that all daemons of the database share, once it has been read.
    pub fn cluster_key(&self) -> Option<Key> {
        self.state.borrow().cluster_key.clone()
    }

    /// Ends the session on this daemon at once, and on the others with the next sync.
    pub fn add(&self, session: &Session) {
        self.state.send_modify(|state| state.pending.extend([(session.id, session.expires_at)]));
    }

    /// Waits briefly for a sync that starts after this call, unless the database has already taken too long.
    pub async fn refresh(&self) {
        let (now, mut state) = (Instant::now(), self.state.subscribe());
        self.sync_requested.notify_one();
        let waited = state.borrow().unanswered_since.map_or_default(|since| since.elapsed());
        timeout(MAX_WAIT.saturating_sub(waited), state.wait_for(|state| state.synced_at >= Some(now))).await.ok();
    }

    /// Syncs on demand, and until the pending sign-outs are stored. Cancel safe.
    pub async fn run(&self, store: &Store) -> ! {
        loop {
            if self.state.borrow().pending.is_empty() {
                self.sync_requested.notified().await;
            }
            let started = Instant::now();
            self.state.send_modify(|state| state.unanswered_since = state.unanswered_since.or(Some(started)));
            // Pages report an outage themselves.
            if matches!(timeout(SYNC_TIMEOUT, self.sync(store)).await, Ok(Ok(()))) {
                self.state.send_modify(|state| (state.synced_at, state.unanswered_since) = (Some(started), None));
            } else {
                sleep(RETRY_DELAY).await;
            }
        }
    }

    async fn sync(&self, store: &Store) -> Result<(), StoreError> {
        let pending = self.state.borrow().pending.clone();
        for (session, expires_at) in &pending {
            store.sign_out(*session, *expires_at).await?;
        }
        let shared = store.shared_sessions().await?;
        self.state.send_modify(|state| {
            state.stored = shared.signed_out;
            state.cluster_key = Some(Key::new(&shared.identity));
            state.pending.retain(|session, _| !pending.contains_key(session));
            state.stored.extend(pending.into_keys());
        });
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn during_an_outage_requests_do_not_wait_and_a_sign_out_applies_locally() {
        let (sign_outs, session) = (SignOuts::default(), Session::new(None, Utc::now()));
        let started = Instant::now();
        sign_outs.state.send_modify(|state| state.unanswered_since = Some(started));
        sign_outs.add(&session);
        for _ in 0..10 {
            sign_outs.refresh().await;
        }
        assert!(started.elapsed() < 2 * MAX_WAIT);
        assert!(sign_outs.contains(session.id) && !sign_outs.contains(Uuid::nil()));
    }
}
