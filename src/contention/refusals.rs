//! Requests for a lock that the HTTP API refused. They are counted, because a client may poll many times a second.

use std::collections::{BTreeMap, BTreeSet};

use chrono::{DateTime, Utc};
use uuid::Uuid;

use super::Blocker;

/// One daemon's count of the refusals of one lock to one client, in a period of about ten minutes at most.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Refusals {
    /// Identifies the row in the database. Nil for a log line.
    pub id: Uuid,
    pub lock: String,
    /// The client's label, or else its owner.
    pub client: String,
    pub count: u64,
    pub first_at: DateTime<Utc>,
    pub last_at: DateTime<Utc>,
    /// The host or name of the holder at the last refusal.
    pub holder: String,
    /// The fencing token of that holder.
    pub token: i64,
}

/// All refusals of one lock to one client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RefusedClient {
    pub client: String,
    pub count: u64,
    pub first_at: DateTime<Utc>,
    pub last_at: DateTime<Utc>,
    /// The holder at the last refusal.
    pub by: Blocker,
}

/// The counts of each lock. One that is added twice counts once.
#[derive(Clone, Debug, Default)]
pub(crate) struct RefusalCounts(BTreeMap<String, BTreeSet<Refusals>>);

impl RefusalCounts {
    pub(crate) fn add(&mut self, refusals: Refusals) {
        self.0.entry(refusals.lock.clone()).or_default().insert(refusals);
    }

    pub(super) fn locks(&self) -> impl Iterator<Item = &String> {
        self.0.keys()
    }

    /// Sums by client the counts of `slots` that reach into the period from `since`, and puts the highest sum first.
    pub(super) fn by_client(
        &self,
        slots: &[&str],
        since: DateTime<Utc>,
        holder_of: impl Fn(&Refusals) -> Blocker,
    ) -> Vec<RefusedClient> {
        let counts = slots.iter().filter_map(|slot| self.0.get(*slot)).flatten();
        let mut clients: BTreeMap<&str, Vec<&Refusals>> = BTreeMap::new();
        for refusals in counts.filter(|refusals| refusals.last_at >= since) {
            clients.entry(&refusals.client).or_default().push(refusals);
        }
        let sum = |counts: Vec<&Refusals>| {
            let last = counts.iter().max_by_key(|refusals| refusals.last_at)?;
            Some(RefusedClient {
                client: last.client.clone(),
                count: counts.iter().map(|refusals| refusals.count).fold(0, u64::saturating_add),
                first_at: counts.iter().map(|refusals| refusals.first_at).min()?,
                last_at: last.last_at,
                by: holder_of(last),
            })
        };
        let mut clients = Vec::from_iter(clients.into_values().filter_map(sum));
        clients.sort_by_key(|client| std::cmp::Reverse(client.count));
        clients
    }
}
