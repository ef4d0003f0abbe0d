//! Folds refused requests into a bounded number of counts, and decides when each is logged. Does no I/O.
//!
//! A *fold* counts the refusals of one lock to one client. Beyond the limits, requests are counted under a placeholder
//! name, so that the totals stay right. Logging and writing first read a count, and subtract it once they have succeeded,
//! so that neither an error nor a request in between loses anything.

use std::collections::BTreeMap;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tokio::time::Instant;
use uuid::Uuid;

use crate::clock::Backoff;
use crate::contention::Refusals;
use crate::events::{HttpClient, RefusedRequests};
use crate::lock::Resource;
use crate::store::Holder;

/// Beyond this number of folds, only those with a placeholder are added, which can double it.
const MAX_FOLDS: usize = 50;
const MAX_CLIENTS_PER_LOCK: usize = 5;

const OTHER_CLIENTS: &str = "(other clients)";
const OTHER_LOCKS: &str = "(other locks)";

/// A lasting fold causes one log line and one row in this time. One that is quiet for as long is forgotten.
const PERIOD: Duration = Duration::from_secs(600);

/// The first refusal is logged at once, and the pauses between later lines grow.
const LOG_PAUSES: Backoff = Backoff::new(Duration::from_secs(10), PERIOD);

/// By lock and client.
#[derive(Debug, Default)]
pub(super) struct Folds(BTreeMap<(String, String), Fold>);

#[derive(Debug)]
struct Fold {
    /// The next log line, whose count may be zero.
    line: Line,
    log_at: Instant,
    log_pauses: Backoff,
    /// The current row, and the count that the database has for it.
    row: Refusals,
    written: u64,
    refused_at: Instant,
}

#[derive(Clone, Debug)]
pub(super) struct Line {
    pub refused: RefusedRequests,
    /// The lock of the last request, even if the line has a placeholder.
    pub held_lock: Resource,
}

impl Folds {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn add(&mut self, client: HttpClient, holder: &Holder, at: DateTime<Utc>, now: Instant) {
        let (lock, client) = self.within_limits(holder.resource.as_str(), client);
        let key = (lock.to_owned(), client.name().to_owned());
        let refused = RefusedRequests {
            lock: lock.to_owned(),
            client,
            count: 1,
            first_at: at,
            last_at: at,
            holder: holder.owner.clone(),
            holder_token: holder.token,
            held: holder.held,
            remaining: holder.remaining,
        };
        let line = Line { refused, held_lock: holder.resource.clone() };
        match self.0.get_mut(&key) {
            Some(fold) => fold.add(line, now),
            None => drop(self.0.insert(key, Fold::new(line, now))),
        }
    }

    /// Returns the names under which a request is counted.
    fn within_limits<'a>(&self, lock: &'a str, client: HttpClient) -> (&'a str, HttpClient) {
        let clients = Vec::from_iter(self.0.keys().filter(|key| key.0 == lock).map(|key| key.1.as_str()));
        let has_room = self.0.len() < MAX_FOLDS && clients.len() < MAX_CLIENTS_PER_LOCK;
        if has_room || clients.contains(&client.name()) {
            return (lock, client);
        }
        let others = HttpClient { label: Some(OTHER_CLIENTS.to_owned()), ..client };
        (if clients.is_empty() { OTHER_LOCKS } else { lock }, others)
    }

    /// Returns the lines that are due at `now`, or without it all that count a refusal.
    pub(super) fn unlogged(&self, now: Option<Instant>) -> Vec<Line> {
        let is_due = |fold: &&Fold| fold.line.refused.count > 0 && now.is_none_or(|now| fold.log_at <= now);
        self.0.values().filter(is_due).map(|fold| fold.line.clone()).collect()
    }

    pub(super) fn mark_logged(&mut self, Line { refused, .. }: &Line, now: Instant) {
        if let Some(fold) = self.0.get_mut(&(refused.lock.clone(), refused.client.name().to_owned())) {
            fold.line.refused.count -= refused.count;
            fold.line.refused.first_at = refused.last_at;
            fold.log_at = now + fold.log_pauses.next_delay();
        }
    }

    pub(super) fn unwritten(&self) -> Vec<Refusals> {
        self.0.values().filter(|fold| fold.row.count > fold.written).map(|fold| fold.row.clone()).collect()
    }

    /// Begins a new row once the written one covers a period.
    pub(super) fn mark_written(&mut self, row: &Refusals) {
        let Some(fold) = self.0.get_mut(&(row.lock.clone(), row.client.clone())) else { return };
        fold.written = row.count;
        if row.last_at - row.first_at >= TimeDelta::from_std(PERIOD).unwrap_or_default() {
            (fold.row.id, fold.row.first_at) = (Uuid::now_v7(), row.last_at);
            fold.row.count -= std::mem::take(&mut fold.written);
        }
    }

    pub(super) fn forget_quiet(&mut self, now: Instant) {
        let is_pending = |fold: &Fold| fold.line.refused.count > 0 || fold.row.count > fold.written;
        self.0.retain(|_, fold| is_pending(fold) || now < fold.refused_at + PERIOD);
    }
}

impl Fold {
    fn new(line: Line, now: Instant) -> Self {
        let row = first_row(&line.refused);
        Self { line, log_at: now, log_pauses: LOG_PAUSES, row, written: 0, refused_at: now }
    }

    /// `line` describes one more refusal.
    fn add(&mut self, mut line: Line, now: Instant) {
        let Refusals { id, count, first_at, .. } = self.row;
        self.row = Refusals { id, count: count + 1, first_at, ..first_row(&line.refused) };
        if self.line.refused.count > 0 {
            line.refused.count += self.line.refused.count;
            line.refused.first_at = self.line.refused.first_at;
        }
        (self.line, self.refused_at) = (line, now);
    }
}

fn first_row(refused: &RefusedRequests) -> Refusals {
    Refusals {
        id: Uuid::now_v7(),
        lock: refused.lock.clone(),
        client: refused.client.name().to_owned(),
        count: refused.count,
        first_at: refused.first_at,
        last_at: refused.last_at,
        holder: refused.holder.describe().into_owned(),
        token: refused.holder_token.get(),
    }
}

#[cfg(test)]
mod tests;
