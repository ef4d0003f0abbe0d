//! Whether the tables are what this host has seen of them: not ones that were restored from a backup.
//!
//! Tokens only rise. Tables whose counter stands below a token that somebody has seen are older than that: their locks
//! and triggers would be claimed again. So nothing is claimed until somebody has put them right, which each beat looks
//! for. What this host has seen survives it in its `token_record`; what others have seen they tell in `hosts`.
//!
//! On PostgreSQL, new grants can raise the counter above the lost ones, so `audit` also looks for specific grants.

use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use chrono::{DateTime, Utc};
use tokio::sync::watch;

use super::Shared;
use super::audit::Auditor;
use super::token_record::TokenRecord;
use crate::clock::BootInstant;
use crate::events;
use crate::lock::FencingToken;
use crate::run::Assignment;
use crate::store::{Counter, Grant, Receipt, StoreError};

/// How often whoever waits for a firm footing looks at the clock.
const STEP: Duration = Duration::from_secs(1);

/// Why a run is given back whose token is too low.
const BEHIND: &str = "database_behind";

/// Why a run is given back if the check for lost commits failed. A host takes it again when the database answers.
const UNVERIFIED: &str = "database_unverified";

/// What the tables are to this host.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Footing {
    /// As they were left.
    #[default]
    Firm,
    /// Older than what was seen of them.
    Behind,
    /// Put right a while ago: nothing is granted until then, by the database's clock.
    HeldUntil(DateTime<Utc>),
}

/// What is known of the tokens.
#[derive(Debug)]
pub(super) struct Tokens {
    /// The highest token seen. Raised by beats and grants; read before each request, for what is drawn after that is higher.
    highest: AtomicI64,
    /// Written by beats, and by a grant that is too low; read before each claim.
    footing: watch::Sender<Footing>,
    /// When the tables were put right last. Written and read by beats.
    restored_at: Mutex<Option<Option<DateTime<Utc>>>>,
    pub(super) record: TokenRecord,
    pub(super) auditor: Auditor,
}

impl Tokens {
    pub(super) fn new(record: TokenRecord) -> Self {
        Self {
            highest: AtomicI64::new(0),
            footing: watch::Sender::default(),
            restored_at: Mutex::default(),
            record,
            auditor: Auditor::default(),
        }
    }

    /// The highest token seen so far; 0 for none.
    pub(super) fn highest(&self) -> FencingToken {
        FencingToken::new(self.highest.load(Ordering::Acquire))
    }

    fn raise(&self, token: FencingToken) {
        self.highest.fetch_max(token.get(), Ordering::AcqRel);
    }

    pub(super) fn is_behind(&self) -> bool {
        *self.footing.borrow() == Footing::Behind
    }

    /// Takes a footing on; whether it is another one.
    fn stand(&self, footing: Footing) -> bool {
        self.footing.send_if_modified(|stands| std::mem::replace(stands, footing) != footing)
    }

    /// When the tables were put right last, as the last look found it.
    fn restored_at(&self) -> Option<DateTime<Utc>> {
        self.restored_at.lock().unwrap_or_else(PoisonError::into_inner).flatten()
    }

    /// Whether the tables were put right since the last look. The first look finds them as they are.
    fn were_restored(&self, restored_at: Option<DateTime<Utc>>) -> bool {
        let known = *self.restored_at.lock().unwrap_or_else(PoisonError::into_inner);
        known.is_some_and(|known| known != restored_at)
    }

    fn note_restored(&self, restored_at: Option<DateTime<Utc>>) {
        *self.restored_at.lock().unwrap_or_else(PoisonError::into_inner) = Some(restored_at);
    }
}

impl Shared {
    /// Whether claims may be made: the tables are not older than what was seen of them.
    pub(super) fn is_firm(&self) -> bool {
        match *self.tokens.footing.borrow() {
            Footing::Firm => true,
            Footing::Behind => false,
            Footing::HeldUntil(until) => self.clock.now() >= until,
        }
    }

    /// Waits until claims may be made.
    ///
    /// # Cancel safety
    /// Safe.
    pub(super) async fn wait_until_firm(&self) {
        let mut footing = self.tokens.footing.subscribe();
        while !self.is_firm() {
            tokio::select! {
                // The sender is our own, so the wait can't fail.
                changed = footing.changed() => changed.unwrap_or_default(),
                () = tokio::time::sleep(STEP) => {}
            }
        }
    }

    /// Waits until the tables are not older than what was seen of them.
    ///
    /// # Cancel safety
    /// Safe.
    pub(super) async fn wait_until_not_behind(&self) {
        // The sender is our own, so the wait can't fail.
        self.tokens.footing.subscribe().wait_for(|footing| *footing != Footing::Behind).await.map(drop).ok();
    }

    /// Judges where the tokens stand. `before`: the highest token seen before the database was asked. Once tables were
    /// put right this daemon and its jobs are made known again: they may have forgotten it.
    ///
    /// # Cancel safety
    /// Safe: the next beat judges again.
    pub(super) async fn judge_counter(&self, counter: &Counter, before: FencingToken) -> Result<(), StoreError> {
        let recorded = self.tokens.record.open(&counter.identity).await;
        let before = before.max(recorded.unwrap_or(before));
        self.tokens.raise(before);
        let audit = self.audit_counter(counter, before).await?;
        // A record written by an older daemon may hold a token that never committed, so compare it with the sequence.
        let drawn = Counter { last: audit.map_or(counter.last, |audit| audit.drawn), ..counter.clone() };
        let has_lost = audit.is_some_and(|audit| audit.has_lost);
        let was_behind = self.tokens.is_behind();
        let were_restored = self.tokens.were_restored(counter.restored_at);
        // Tokens that others draw of older tables don't make them younger.
        let still_behind = (has_lost || was_behind && !were_restored).then(|| self.tokens.highest());
        if let Some(highest) = drawn.behind(before).or(still_behind) {
            self.tokens.raise(highest);
            if !was_behind {
                self.tokens.note_restored(counter.restored_at);
            }
            self.fall_behind(counter.last, highest);
            return if counter.noticed.is_none() {
                self.store.note_behind(highest, counter.restored_at).await
            } else {
                Ok(())
            };
        }
        if was_behind || were_restored {
            let plan = self.plan();
            self.register(&plan, &plan, BootInstant::now()).await?;
            self.registered.send_replace(plan.clone());
            self.unsettled.add(plan.jobs().map(|job| job.name.clone()));
        }
        self.tokens.note_restored(counter.restored_at);
        self.tokens.raise(counter.last);
        if let Some(newest) = audit.and_then(|audit| audit.newest) {
            self.tokens.raise(newest.token);
            self.tokens.record.add(newest);
        }
        self.tokens.record.keep(self.tokens.highest()).await;
        let footing = counter.held_until.map_or(Footing::Firm, Footing::HeldUntil);
        if self.tokens.stand(footing) {
            say(footing, was_behind, counter.last);
        }
        Ok(())
    }

    fn fall_behind(&self, last: FencingToken, highest: FencingToken) {
        if self.tokens.stand(Footing::Behind) {
            events::database_behind(last, highest);
        }
    }

    async fn report_loss(&self, last: FencingToken, highest: FencingToken) {
        self.fall_behind(last, highest);
        if let Err(error) = self.store.note_behind(highest, self.tokens.restored_at()).await {
            self.health.failed(&error);
        }
    }

    /// Whether the answer just read from the database came from one that has lost no grant. Reports a loss if not.
    /// `received` is the grant in that answer, if any.
    pub(super) async fn confirm_intact(&self, received: Option<Receipt>) -> Result<bool, StoreError> {
        let Some(audit) = self.audit_if_reconnected(received).await?.filter(|audit| audit.has_lost) else {
            return Ok(true);
        };
        let last = audit.newest.map_or(FencingToken::new(0), |newest| newest.token);
        self.report_loss(last, self.tokens.highest()).await;
        Ok(false)
    }

    /// Whether a run may start under its token. `before`: the highest token seen before its claim was sent. The run
    /// is given back if its token is not above that, or if the database has lost an earlier grant.
    ///
    /// # Cancel safety
    /// Not to be dropped: the run is this host's.
    pub(super) async fn admits(&self, assignment: &Assignment, grant: &Grant, before: FencingToken) -> bool {
        let receipt = Receipt::new(grant.token, &assignment.owner);
        let is_intact = if grant.token <= before {
            self.report_loss(grant.token, before).await;
            Ok(false)
        } else {
            self.confirm_intact(Some(receipt)).await
        };
        if !matches!(is_intact, Ok(true)) {
            let reason = is_intact.inspect_err(|error| self.health.failed(error)).map_or(UNVERIFIED, |_| BEHIND);
            self.runner.decline(assignment, grant, reason).await;
            return false;
        }
        self.tokens.raise(grant.token);
        if self.store.connection_epoch().is_some() {
            self.tokens.record.add(receipt);
        }
        self.tokens.record.keep(grant.token).await;
        true
    }
}

fn say(footing: Footing, was_behind: bool, last: FencingToken) {
    match footing {
        Footing::HeldUntil(until) => events::database_restored(last, Some(until)),
        Footing::Firm if was_behind => events::database_restored(last, None),
        Footing::Firm | Footing::Behind => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_highest_token_never_falls_and_the_first_look_takes_a_restored_database_as_it_is() {
        let tokens = Tokens::new(TokenRecord::nowhere());
        tokens.raise(FencingToken::new(7));
        tokens.raise(FencingToken::new(3));
        assert_eq!(tokens.highest(), FencingToken::new(7));
        let at = Some(DateTime::UNIX_EPOCH);
        assert!(!tokens.were_restored(at));
        tokens.note_restored(at);
        assert!(!tokens.were_restored(at) && tokens.were_restored(at.map(|at| at + STEP)));
    }

    #[test]
    fn a_footing_that_is_taken_again_is_not_said_again() {
        let tokens = Tokens::new(TokenRecord::nowhere());
        assert!(tokens.stand(Footing::Behind) && !tokens.stand(Footing::Behind) && tokens.is_behind());
    }
}
