//! Deduplicates repeated failures: the first occurrence is logged, and later ones are counted and summarized.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::cluster::{UnrunCause, UnrunTimes, emit_unrun};
use super::wording::with_period;
use super::{event, human, ms};

/// How long identical failures are counted before a summary is logged.
const INTERVAL: Duration = Duration::from_secs(600);

/// A failure that a lasting cause repeats on every run. The result of a run is never deduplicated.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Failure {
    /// `ping.failed`
    Ping { job: String, service: String, reason: String },
    /// `notice.failed`
    Notice { job: String, reason: String },
    /// `fork_server.died`
    ForkServer { reason: String },
    /// `database.authentication_failed`
    Authentication { reason: String },
    /// `http.access_denied`
    Token { client: String, reason: String },
    /// `trigger.blocked` or `trigger.paused`
    Unrun { job: String, cause: UnrunCause },
}

/// The repeats of each failure since it was last logged.
#[derive(Debug)]
struct RepeatedFailures(BTreeMap<Failure, Repeats>);

#[derive(Debug)]
struct Repeats {
    since: Instant,
    count: u64,
    times: Option<UnrunTimes>,
}

/// How often a failure occurred within a period.
#[derive(Debug, PartialEq, Eq)]
struct Summary {
    failure: Failure,
    count: u64,
    within: Duration,
    times: Option<UnrunTimes>,
}

static FAILURES: Mutex<RepeatedFailures> = Mutex::new(RepeatedFailures(BTreeMap::new()));

/// Logs a failure, or only counts it if an identical one is already being tracked.
pub(super) fn log_or_count(failure: Failure) {
    log_or_count_times(failure, None);
}

/// Like [`log_or_count`], with the scheduled times that the failure concerns.
pub(super) fn log_or_count_times(failure: Failure, times: Option<UnrunTimes>) {
    if FAILURES.lock().is_first(&failure, times, Instant::now()) {
        emit(&Summary { failure, count: 1, within: Duration::ZERO, times });
    }
}

/// Like [`log_or_count`]. Anyone who can connect can cause these, so all but a few clients are counted together.
pub(super) fn log_or_count_token(client: String, reason: String) {
    const MAX_TRACKED: usize = 20;
    let failure = Failure::Token { client, reason };
    let has_room = {
        let tracked = &FAILURES.lock().0;
        let tokens = tracked.keys().filter(|failure| matches!(failure, Failure::Token { .. }));
        tracked.contains_key(&failure) || tokens.count() < MAX_TRACKED
    };
    let others = || Failure::Token { client: "other clients".to_owned(), reason: "various causes".to_owned() };
    log_or_count(if has_room { failure } else { others() });
}

/// Logs a summary of each repeated failure that has been counted for ten minutes. Call this periodically.
pub fn log_repeated_failures() {
    let summaries = FAILURES.lock().take(Instant::now(), INTERVAL);
    summaries.iter().for_each(emit);
}

/// Logs a summary of all repeated failures that have not been reported yet. Call this at shutdown.
pub fn flush_repeated_failures() {
    let summaries = FAILURES.lock().take(Instant::now(), Duration::ZERO);
    summaries.iter().for_each(emit);
}

impl RepeatedFailures {
    /// Records an occurrence and returns whether it is the first.
    fn is_first(&mut self, failure: &Failure, times: Option<UnrunTimes>, now: Instant) -> bool {
        if let Some(repeats) = self.0.get_mut(failure) {
            repeats.count += 1;
            match (&mut repeats.times, times) {
                (Some(all), Some(more)) => all.add(more),
                (all, _) => *all = times,
            }
            return false;
        }
        self.0.insert(failure.clone(), Repeats { since: now, count: 0, times: None });
        true
    }

    /// Takes the counts that are at least `span` old. Failures that recurred stay tracked; the others are forgotten.
    fn take(&mut self, now: Instant, span: Duration) -> Vec<Summary> {
        let mut summaries = Vec::new();
        self.0.retain(|failure, repeats| {
            let within = now.saturating_duration_since(repeats.since);
            if within < span {
                return true;
            }
            let count = std::mem::take(&mut repeats.count);
            repeats.since = now;
            if count > 0 {
                summaries.push(Summary { failure: failure.clone(), count, within, times: repeats.times.take() });
            }
            count > 0
        });
        summaries
    }
}

fn emit(summary: &Summary) {
    let (count, within_ms) = (summary.count, ms(summary.within));
    let repeats = match summary.count {
        _ if summary.within.is_zero() => String::new(),
        1 => format!(" (repeated once in the last {})", human(summary.within)),
        count => format!(" (repeated {count} times in the last {})", human(summary.within)),
    };
    match &summary.failure {
        Failure::Ping { job, service, reason } => {
            event!(warn, "ping.failed", {
                job, service, reason, count, within_ms,
            }, "Ping for job {job} to {service} failed and was discarded{repeats}: {}", with_period(reason));
        }
        Failure::Notice { job, reason } => {
            event!(error, "notice.failed", {
                job, reason, count, within_ms,
            }, "Notification for {} failed{repeats}: {}", super::notifications::subject(job), with_period(reason));
        }
        Failure::Authentication { reason } => {
            event!(error, "database.authentication_failed", {
                reason, count, within_ms,
            }, "The database rejected a new connection{repeats}. Cause: {}", with_period(reason));
        }
        Failure::Token { client, reason } => {
            event!(warn, "http.access_denied", {
                client, reason, count, within_ms,
            }, "Refused a token from {client}{repeats}: {}", with_period(reason));
        }
        Failure::Unrun { job, cause } => summary.times.into_iter().for_each(|times| emit_unrun(job, cause, times)),
        Failure::ForkServer { reason } => {
            event!(error, "fork_server.died", {
                reason, count, within_ms,
            }, "The fork server died and is being restarted{repeats}. Running jobs are unaffected. Cause: {}",
                with_period(reason));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ping(job: &str, reason: &str) -> Failure {
        Failure::Ping { job: job.to_owned(), service: "hc.example".to_owned(), reason: reason.to_owned() }
    }

    #[test]
    fn identical_failures_are_logged_once_then_summarized() {
        let mut failures = RepeatedFailures(BTreeMap::new());
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        assert!(failures.is_first(&ping("a", "refused"), None, at(0)));
        assert!((1..=5).all(|second| !failures.is_first(&ping("a", "refused"), None, at(second))));
        assert!(
            failures.is_first(&ping("b", "refused"), None, at(1))
                && failures.is_first(&ping("a", "timed out"), None, at(1))
        );
        assert_eq!(failures.take(at(599), INTERVAL), []);
        let summary = Summary { failure: ping("a", "refused"), count: 5, within: INTERVAL, times: None };
        assert_eq!(failures.take(at(600), INTERVAL), [summary]);
        assert!(!failures.is_first(&ping("a", "refused"), None, at(700)), "the failure is still tracked");
        let last = Summary { failure: ping("a", "refused"), count: 1, within: Duration::from_secs(120), times: None };
        assert_eq!(failures.take(at(720), Duration::ZERO), [last]);
    }

    #[test]
    fn a_failure_that_did_not_recur_is_logged_immediately_next_time() {
        let mut failures = RepeatedFailures(BTreeMap::new());
        let start = Instant::now();
        assert!(failures.is_first(&ping("a", "refused"), None, start));
        assert_eq!(failures.take(start + INTERVAL, INTERVAL), []);
        assert!(failures.0.is_empty());
        assert!(failures.is_first(&ping("a", "refused"), None, start + INTERVAL));
    }
}
