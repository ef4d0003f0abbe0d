//! Tracks whether the database is reachable, from the results of all calls, and logs outages.

use std::time::Duration;

use tokio::sync::watch;

use super::failing_claims::FailingClaims;
use crate::clock::BootInstant;
use crate::events;
use crate::run::RESULT_GRACE;
use crate::store::StoreError;

/// How often a continuing outage is logged, and how often at most a flapping database is logged as lost.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// An outage whose start was not logged because of flapping is logged once it has lasted this long.
const LASTING_OUTAGE: Duration = Duration::from_secs(10);

const MAX_UNRECORDED_OUTAGES: usize = 100;

/// A success this soon after a failure is ignored, because its answer may have been in flight already.
const IN_FLIGHT: Duration = Duration::from_millis(500);

/// A shorter outage does not make a lock expire. Ignoring it keeps one call that fails repeatedly from blocking recovery.
const HARMLESS_OUTAGE: Duration = Duration::from_millis(2_500);

/// Clones share the state.
#[derive(Clone, Debug, Default)]
pub(crate) struct DatabaseHealth(watch::Sender<State>);

#[derive(Debug, Default)]
struct State {
    outage: Option<Outage>,
    last_success: Option<BootInstant>,
    /// See [`State::has_been_silent`]. `None` until the first complete heartbeat.
    longest_silence: Option<Duration>,
    /// Since when heartbeats have failed, and the last error. This also covers a database that is always busy.
    missed_heartbeats: Option<(BootInstant, String)>,
    /// How many heartbeats in a row were written, but had not completed.
    partial_heartbeats: u32,
    last_complete_heartbeat: Option<BootInstant>,
    /// Whether a heartbeat has found the database locked since then.
    was_busy: bool,
    failing_claims: Option<FailingClaims>,
    has_written: bool,
    /// Finished outages, each from the last success before it to the first one after it.
    unrecorded: Vec<(BootInstant, BootInstant)>,
    /// See [`DatabaseHealth::results_due_at`].
    results_due_at: Option<BootInstant>,
    /// When the last outage began, and until when its results may arrive. See [`DatabaseHealth::delays_results_since`].
    result_delay: Option<(BootInstant, BootInstant)>,
    loss_logged_at: Option<BootInstant>,
    unlogged_losses: u32,
}

#[derive(Debug)]
struct Outage {
    since: BootInstant,
    last_failure: BootInstant,
    error: String,
    /// The end of an outage is logged only if its start was.
    is_logged: bool,
    /// Whether the database has refused a write. Reads may still work, and then prove nothing.
    needs_write: bool,
}

impl DatabaseHealth {
    /// Records the result of a call and returns its value.
    pub(crate) fn observe<T>(&self, result: Result<T, StoreError>) -> Option<T> {
        self.on_error(result).inspect(|_| self.record_success())
    }

    /// Like [`Self::observe`], but records only a failure.
    pub(crate) fn on_error<T>(&self, result: Result<T, StoreError>) -> Option<T> {
        result.inspect_err(|error| self.record_failure(error)).ok()
    }

    /// Like [`Self::observe`], for a claim.
    pub(crate) fn observe_claim<T>(&self, result: Result<T, StoreError>) -> Option<T> {
        self.0.send_if_modified(|state| {
            let earlier = state.failing_claims.take();
            state.failing_claims = result.as_ref().err().map(|error| FailingClaims::after(earlier, error));
            false
        });
        self.observe(result)
    }

    /// Records the success of a call that may have only read.
    pub(crate) fn record_success(&self) {
        self.record_answer(false);
    }

    pub(crate) fn record_heartbeat(&self) {
        self.record_answer(true);
    }

    /// Records that the calls that follow the heartbeat's write have succeeded too. Without another heartbeat, the daemon
    /// counts as dead after `stale_after`.
    pub(crate) fn record_complete_heartbeat(&self, stale_after: Duration) {
        self.0.send_if_modified(|state| {
            state.longest_silence = Some(stale_after.max(LASTING_OUTAGE));
            state.note_hidden_outage();
            let follows_missed_one = state.missed_heartbeats.take().is_some();
            state.failing_claims = state.failing_claims.take().and_then(|it| it.on_heartbeat(follows_missed_one));
            state.partial_heartbeats = 0;
            false
        });
    }

    pub(crate) fn record_missed_heartbeat(&self, error: &StoreError) {
        self.0.send_if_modified(|state| {
            let since = state.missed_heartbeats.take().map_or_else(BootInstant::now, |(since, _)| since);
            state.was_busy |= matches!(error, StoreError::Busy { .. });
            state.missed_heartbeats = Some((since, error.to_string()));
            false
        });
        self.record_failure(error);
    }

    fn record_answer(&self, is_heartbeat: bool) {
        let now = BootInstant::now();
        let mut to_log = None;
        self.0.send_if_modified(|state| {
            if is_heartbeat {
                state.has_written = true;
                state.partial_heartbeats = state.partial_heartbeats.saturating_add(1);
            }
            let continues = |it: &Outage| now.since(it.last_failure) < IN_FLIGHT || it.needs_write && !is_heartbeat;
            if state.outage.as_ref().is_some_and(continues) {
                return false;
            }
            let was_silent = state.has_been_silent(now);
            let last_success = state.last_success.replace(now);
            // An outage may have ended just before this daemon started.
            if last_success.is_none_or(|last| state.outage.is_some() && now.since(last) > HARMLESS_OUTAGE) {
                state.results_due_at = Some(now + RESULT_GRACE);
            }
            let Some(outage) = state.outage.take() else {
                state.unrecorded.extend(last_success.filter(|_| was_silent).map(|last| (last, now)));
                return false;
            };
            // A write backs off for no longer than it has been failing.
            let grace = last_success.map_or(RESULT_GRACE, |last| RESULT_GRACE.min(2 * now.since(last)));
            let until = state.result_delay.map_or(now + grace, |(_, until)| until.max(now + grace));
            state.result_delay = Some((outage.since, until));
            if state.unrecorded.len() < MAX_UNRECORDED_OUTAGES {
                state.unrecorded.push((last_success.unwrap_or(outage.since), now));
            }
            to_log = outage.is_logged.then(|| (now.since(outage.since), last_success.is_some()));
            true
        });
        match to_log {
            Some((duration, true)) => events::database_recovered(duration),
            Some((duration, false)) => events::database_reached(duration),
            None => {}
        }
    }

    pub(crate) fn record_failure(&self, error: &StoreError) {
        self.0.send_if_modified(|state| {
            state.failing_claims.iter_mut().for_each(FailingClaims::on_other_failure);
            false
        });
        // A locked row does not mean that the database is unreachable.
        if matches!(error, StoreError::Busy { .. }) {
            return;
        }
        let (needs_write, error) = (error.is_write_refusal(), error.to_string());
        let mut to_log = None;
        self.0.send_if_modified(|state| {
            let now = BootInstant::now();
            if let Some(outage) = &mut state.outage {
                (outage.last_failure, outage.error) = (now, error.clone());
                return needs_write && !std::mem::replace(&mut outage.needs_write, true);
            }
            let is_logged = state.count_loss(now);
            to_log = is_logged.then(|| (state.last_success.is_some(), std::mem::take(&mut state.unlogged_losses)));
            state.outage = Some(Outage { since: now, last_failure: now, error: error.clone(), is_logged, needs_write });
            true
        });
        match to_log {
            Some((true, losses)) => events::database_lost(&error, losses),
            Some((false, _)) => events::database_not_reached(&error),
            None => {}
        }
    }

    pub(super) fn oldest_outage(&self) -> Option<(BootInstant, BootInstant)> {
        self.0.borrow().unrecorded.first().copied()
    }

    pub(super) fn forget_outage(&self, ended_at: BootInstant) {
        self.0.send_if_modified(|state| {
            state.unrecorded.retain(|(_, to)| *to != ended_at);
            false
        });
    }

    pub(crate) fn is_reachable(&self) -> bool {
        self.0.borrow().outage.is_none()
    }

    pub(crate) fn refuses_writes(&self) -> bool {
        self.0.borrow().refuses_writes()
    }

    /// Whether heartbeats are written, but claims or the calls after each heartbeat keep failing.
    pub(crate) fn answers_only_heartbeats(&self) -> bool {
        let state = self.0.borrow();
        // The last heartbeat may be in progress.
        state.partial_heartbeats > 2 || state.failing_claims.as_ref().is_some_and(FailingClaims::is_ongoing)
    }

    /// Returns the error of a database that cannot be used for claims, although it takes heartbeats.
    pub(crate) fn claim_error(&self) -> Option<String> {
        let of_claims = self.0.borrow().failing_claims.as_ref().and_then(FailingClaims::confirmed_error);
        of_claims.or_else(|| self.trouble().filter(|_| self.answers_only_heartbeats()).map(|(_, error)| error))
    }

    /// Whether a claim has just failed, so that a heartbeat does not yet prove that the database works.
    pub(crate) fn awaits_claim(&self) -> bool {
        self.0.borrow().failing_claims.as_ref().is_some_and(FailingClaims::awaits_retry)
    }

    pub(crate) fn has_unrecorded_outage(&self) -> bool {
        let state = self.0.borrow();
        state.missed_heartbeats.is_some() || !state.unrecorded.is_empty() || state.has_been_silent(BootInstant::now())
    }

    /// Whether a heartbeat has ever succeeded.
    pub(crate) fn has_written(&self) -> bool {
        self.0.borrow().has_written
    }

    /// Returns for how long this daemon has been unable to use the database, and the last error.
    pub(crate) fn trouble(&self) -> Option<(Duration, String)> {
        let state = self.0.borrow();
        let outage = state.outage.as_ref().map(|outage| (outage.since, outage.error.clone()));
        let lasting = outage.into_iter().chain(state.missed_heartbeats.clone());
        let refused = state.failing_claims.as_ref().and_then(FailingClaims::trouble);
        lasting.map(|(since, error)| (BootInstant::now().since(since), error)).chain(refused).max()
    }

    /// Cancel safe.
    pub(crate) async fn until_writes_are_refused(&self) {
        self.0.subscribe().wait_for(State::refuses_writes).await.map(drop).ok();
    }

    /// Returns the time by which all hosts have recorded the results that the last outage delayed, or `None` if that
    /// outage has not ended.
    pub(crate) fn results_due_at(&self) -> Option<BootInstant> {
        let state = self.0.borrow();
        state.results_due_at.filter(|_| state.outage.is_none())
    }

    /// Returns the start of an outage that continues, or has ended so recently that hosts may still hold results from it.
    /// Unlike [`Self::results_due_at`], this covers short outages, and assumes none before the daemon started.
    pub(crate) fn delays_results_since(&self) -> Option<BootInstant> {
        let state = self.0.borrow();
        let recent = state.result_delay.filter(|(_, until)| !until.has_passed()).map(|(since, _)| since);
        state.outage.as_ref().map(|outage| outage.since).or(recent)
    }

    /// Cancel safe.
    pub(crate) async fn until_unreachable(&self) {
        self.0.subscribe().wait_for(|state| state.outage.is_some()).await.map(drop).ok();
    }

    /// Cancel safe.
    pub(crate) async fn until_reachable(&self) {
        self.0.subscribe().wait_for(|state| state.outage.is_none()).await.map(drop).ok();
    }

    /// Logs a reminder periodically while an outage lasts. Cancel safe.
    pub(crate) async fn log_reminders(&self) -> ! {
        loop {
            self.until_unreachable().await;
            let is_logged = self.0.borrow().outage.as_ref().is_none_or(|outage| outage.is_logged);
            tokio::select! {
                () = tokio::time::sleep(if is_logged { LOG_INTERVAL } else { LASTING_OUTAGE }) => self.log_reminder(),
                () = self.until_reachable() => {}
            }
        }
    }

    fn log_reminder(&self) {
        let mut to_log = None;
        self.0.send_if_modified(|state| {
            to_log = state.outage.as_mut().map(|outage| {
                outage.is_logged = true;
                (outage.error.clone(), BootInstant::now().since(outage.since), state.last_success.is_some())
            });
            false
        });
        if let Some((error, duration, was_reached)) = to_log {
            events::database_missed(&error, duration, was_reached);
        }
    }
}

impl State {
    /// A database that was locked, or answered only heartbeats, has never counted as unreachable for long. The triggers that
    /// were missed meanwhile still need the record of an outage. Call this when a heartbeat has completed.
    fn note_hidden_outage(&mut self) {
        let now = BootInstant::now();
        let has_failed = std::mem::take(&mut self.was_busy) || self.partial_heartbeats > 2;
        let Some(previous) = self.last_complete_heartbeat.replace(now) else { return };
        let of_claims = self.failing_claims.as_ref().and_then(|claims| claims.began_if_after(previous));
        if let Some(since) = of_claims.into_iter().chain(has_failed.then_some(previous)).min() {
            self.unrecorded.push((since, now));
        }
    }

    /// Whether no call has succeeded for so long that the daemon has counted as dead. If none has failed either, the process
    /// or the machine was suspended. It could not claim, so that time is recorded as an outage too.
    fn has_been_silent(&self, now: BootInstant) -> bool {
        self.last_success.zip(self.longest_silence).is_some_and(|(last, longest)| now.since(last) > longest)
    }

    fn refuses_writes(&self) -> bool {
        self.outage.as_ref().is_some_and(|outage| outage.needs_write)
    }

    /// Counts the start of an outage and returns whether to log it.
    fn count_loss(&mut self, now: BootInstant) -> bool {
        if self.last_success.is_none() {
            return true;
        }
        self.unlogged_losses += 1;
        let should_log = self.loss_logged_at.is_none_or(|last| now.since(last) >= LOG_INTERVAL);
        if should_log {
            self.loss_logged_at = Some(now);
        }
        should_log
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{advance, timeout};

    use super::*;
    use crate::daemon::test_support::timed_out;

    fn lost() -> DatabaseHealth {
        let health = DatabaseHealth::default();
        health.record_success();
        health.record_failure(&timed_out());
        health
    }

    #[tokio::test(start_paused = true)]
    async fn an_answer_that_was_in_flight_does_not_end_an_outage() {
        let health = lost();
        health.record_success();
        assert!(!health.is_reachable());
        advance(IN_FLIGHT).await;
        health.record_success();
        assert!(health.is_reachable());
    }

    #[tokio::test(start_paused = true)]
    async fn results_are_awaited_after_the_start_and_after_an_outage_but_not_otherwise() {
        let health = DatabaseHealth::default();
        let grace = || health.results_due_at().map(|at| at.remaining());
        assert_eq!(grace(), None);
        health.record_success();
        assert_eq!(grace(), Some(RESULT_GRACE));
        for (outage, expected) in [(IN_FLIGHT, Duration::ZERO), (LOG_INTERVAL, RESULT_GRACE)] {
            advance(LOG_INTERVAL).await;
            health.record_success();
            assert_eq!(grace(), Some(Duration::ZERO));
            health.record_failure(&timed_out());
            advance(outage).await;
            assert_eq!(grace(), None);
            health.record_success();
            assert_eq!(grace(), Some(expected));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn claims_that_fail_between_heartbeats_are_trouble_until_one_is_answered_or_all_is_quiet() {
        for is_answered in [true, false] {
            let health = DatabaseHealth::default();
            for _ in 0..3 {
                health.observe_claim::<()>(Err(timed_out()));
                advance(LOG_INTERVAL).await;
                health.record_heartbeat();
                health.record_complete_heartbeat(3 * LOG_INTERVAL);
            }
            assert_eq!(health.trouble().unwrap().0, 2 * LOG_INTERVAL);
            assert!(health.answers_only_heartbeats());
            if is_answered {
                health.observe_claim(Ok(()));
            } else {
                advance(LOG_INTERVAL).await;
            }
            assert!(health.trouble().is_none() && !health.answers_only_heartbeats());
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_silence_is_an_outage_once_the_daemon_has_counted_as_dead() {
        let stale_after = Duration::from_secs(90);
        let health = DatabaseHealth::default();
        health.record_heartbeat();
        health.record_complete_heartbeat(stale_after);
        advance(stale_after).await;
        health.record_success();
        assert!(!health.has_unrecorded_outage());

        let suspended_at = BootInstant::now();
        advance(2 * stale_after).await;
        assert!(health.has_unrecorded_outage() && health.is_reachable());
        health.record_success();
        assert_eq!(health.oldest_outage(), Some((suspended_at, BootInstant::now())));
    }

    #[test]
    fn a_flapping_database_is_logged_once_a_minute() {
        let start = BootInstant::now();
        let mut state = State { last_success: Some(start), ..State::default() };
        let logged: Vec<_> = (0..=60).filter(|second| state.count_loss(start + Duration::from_secs(*second))).collect();
        assert_eq!((logged, state.unlogged_losses), (vec![0, 60], 61), "the caller that logs resets the count");
    }

    #[tokio::test(start_paused = true)]
    async fn a_repeated_outage_is_logged_only_once_it_lasts() {
        let health = lost();
        let is_logged = || health.0.borrow().outage.as_ref().map(|outage| outage.is_logged);
        assert_eq!(is_logged(), Some(true));
        advance(IN_FLIGHT).await;
        health.record_success();
        health.record_failure(&timed_out());
        assert_eq!(is_logged(), Some(false));
        timeout(LASTING_OUTAGE + IN_FLIGHT, health.log_reminders()).await.unwrap_err();
        assert_eq!(is_logged(), Some(true));
    }

    #[tokio::test(start_paused = true)]
    async fn an_outage_lasts_from_success_to_success_and_is_kept_until_it_is_recorded() {
        let (start, health) = (BootInstant::now(), lost());
        assert_eq!(health.oldest_outage(), None);
        advance(IN_FLIGHT).await;
        health.record_success();
        assert_eq!(health.oldest_outage(), Some((start, start + IN_FLIGHT)));
        health.forget_outage(start + IN_FLIGHT);
        assert_eq!(health.oldest_outage(), None);
    }
}
