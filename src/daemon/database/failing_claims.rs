//! Notices a database that accepts heartbeats but keeps failing claims, as one with a damaged or locked table does.

use std::time::Duration;

use crate::clock::BootInstant;
use crate::store::StoreError;

/// The next claim may be a day away, so the trouble also ends when no call has failed for this long.
const QUIET: Duration = Duration::from_secs(120);

/// A claim that has failed is sent again within this time.
const RETRY: Duration = Duration::from_secs(10);

/// The claims that have failed since the last one was answered.
#[derive(Debug)]
pub(super) struct FailingClaims {
    since: BootInstant,
    last_failure: BootInstant,
    error: String,
    /// A refusal, as for a missing privilege, lasts until a claim is answered.
    is_refusal: bool,
    /// Whether a heartbeat has succeeded since the first failure.
    has_heartbeat: bool,
    /// Whether a claim has failed again after that, which an ordinary outage does not explain.
    is_confirmed: bool,
}

impl FailingClaims {
    pub(super) fn after(earlier: Option<Self>, error: &StoreError) -> Self {
        let now = BootInstant::now();
        let earlier = earlier.filter(|it| it.is_refusal || it.is_recent());
        let has_heartbeat = earlier.as_ref().is_some_and(|it| it.has_heartbeat);
        Self {
            since: earlier.map_or(now, |it| it.since),
            last_failure: now,
            error: error.to_string(),
            is_refusal: matches!(error, StoreError::Refused { .. }),
            has_heartbeat,
            is_confirmed: has_heartbeat,
        }
    }

    /// A trigger is given up at its deadline, but catch-up and recovery go on failing.
    pub(super) fn on_other_failure(&mut self) {
        if self.is_ongoing() {
            self.last_failure = BootInstant::now();
        }
    }

    /// Returns `None` if the heartbeat ends an outage that explains the failures.
    pub(super) fn on_heartbeat(self, follows_missed_one: bool) -> Option<Self> {
        (self.is_refusal || !follows_missed_one).then_some(Self { has_heartbeat: true, ..self })
    }

    pub(super) fn awaits_retry(&self) -> bool {
        BootInstant::now().since(self.last_failure) < RETRY
    }

    /// Returns when the failures began, if they have continued after `at`. A refusal may concern only one job.
    pub(super) fn began_if_after(&self, at: BootInstant) -> Option<BootInstant> {
        (self.is_confirmed && !self.is_refusal && self.last_failure > at).then_some(self.since)
    }

    pub(super) fn is_ongoing(&self) -> bool {
        self.is_confirmed && self.is_recent()
    }

    /// Returns for how long claims are known to have failed, and the last error.
    pub(super) fn trouble(&self) -> Option<(Duration, String)> {
        (self.is_refusal || self.is_ongoing()).then(|| (self.last_failure.since(self.since), self.error.clone()))
    }

    /// Like [`Self::trouble`], but only once a heartbeat has shown that the database is reachable.
    pub(super) fn confirmed_error(&self) -> Option<String> {
        self.trouble().filter(|_| self.is_confirmed).map(|(_, error)| error)
    }

    fn is_recent(&self) -> bool {
        BootInstant::now().since(self.last_failure) < QUIET
    }
}
