use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use super::wording::with_period;
use super::{event, human, ms};

/// How long equal failures are counted before they are said once more, with their number.
const SPAN: Duration = Duration::from_secs(600);

/// Failures that a lasting cause repeats, run after run. What is about one run's own end is never folded.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Failure {
    /// `ping.failed`
    Ping { job: String, service: String, reason: String },
    /// `notice.failed`
    Notice { job: String, reason: String },
    /// `fork_server.died`
    ForkServer { reason: String },
}

/// How often each failure came since it was said last.
#[derive(Debug)]
struct Folds(BTreeMap<Failure, Fold>);

#[derive(Debug)]
struct Fold {
    since: Instant,
    count: u64,
}

/// A failure, how often it came in which time.
#[derive(Debug, PartialEq, Eq)]
struct Told {
    failure: Failure,
    count: u64,
    within: Duration,
}

static FOLDS: Mutex<Folds> = Mutex::new(Folds(BTreeMap::new()));

/// Says a failure, unless an equal one was said less than ten minutes ago: then it is counted.
pub(super) fn say(failure: Failure) {
    if folds().is_first(&failure, Instant::now()) {
        emit(&Told { failure, count: 1, within: Duration::ZERO });
    }
}

/// Says what has been counted for ten minutes; to be called now and then.
pub fn folded_failures() {
    let told = folds().take(Instant::now(), SPAN);
    told.iter().for_each(emit);
}

/// Says all that has been counted, at the end.
pub fn last_folded_failures() {
    let told = folds().take(Instant::now(), Duration::ZERO);
    told.iter().for_each(emit);
}

fn folds() -> MutexGuard<'static, Folds> {
    FOLDS.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Folds {
    fn is_first(&mut self, failure: &Failure, now: Instant) -> bool {
        if let Some(fold) = self.0.get_mut(failure) {
            fold.count += 1;
            return false;
        }
        self.0.insert(failure.clone(), Fold { since: now, count: 0 });
        true
    }

    /// What has been counted for so long. Goes on counting what came again, and forgets what didn't.
    fn take(&mut self, now: Instant, span: Duration) -> Vec<Told> {
        let mut told = Vec::new();
        self.0.retain(|failure, fold| {
            let within = now.saturating_duration_since(fold.since);
            if within < span {
                return true;
            }
            let count = std::mem::take(&mut fold.count);
            fold.since = now;
            if count > 0 {
                told.push(Told { failure: failure.clone(), count, within });
            }
            count > 0
        });
        told
    }
}

fn emit(told: &Told) {
    let (count, within_ms) = (told.count, ms(told.within));
    let again = match told.count {
        _ if told.within.is_zero() => String::new(),
        1 => format!(" (repeated once in the last {})", human(told.within)),
        count => format!(" (repeated {count} times in the last {})", human(told.within)),
    };
    match &told.failure {
        Failure::Ping { job, service, reason } => {
            event!(warn, "ping.failed", {
                job, service, reason, count, within_ms,
            }, "Ping for job {job} to {service} failed and was discarded{again}: {}", with_period(reason));
        }
        Failure::Notice { job, reason } => {
            event!(error, "notice.failed", {
                job, reason, count, within_ms,
            }, "Notification for job {job} failed{again}: {}", with_period(reason));
        }
        Failure::ForkServer { reason } => {
            event!(error, "fork_server.died", {
                reason, count, within_ms,
            }, "The fork server died and is being restarted{again}. Running jobs are unaffected. Cause: {}",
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
    fn equal_failures_are_said_once_then_counted_and_told_with_their_number() {
        let mut folds = Folds(BTreeMap::new());
        let began = Instant::now();
        let at = |seconds| began + Duration::from_secs(seconds);
        assert!(folds.is_first(&ping("a", "refused"), at(0)));
        assert!((1..=5).all(|second| !folds.is_first(&ping("a", "refused"), at(second))));
        assert!(folds.is_first(&ping("b", "refused"), at(1)) && folds.is_first(&ping("a", "timed out"), at(1)));
        assert_eq!(folds.take(at(599), SPAN), []);
        let told = Told { failure: ping("a", "refused"), count: 5, within: SPAN };
        assert_eq!(folds.take(at(600), SPAN), [told]);
        assert!(!folds.is_first(&ping("a", "refused"), at(700)), "it goes on counting");
        let last = Told { failure: ping("a", "refused"), count: 1, within: Duration::from_secs(120) };
        assert_eq!(folds.take(at(720), Duration::ZERO), [last]);
    }

    #[test]
    fn what_did_not_come_again_is_forgotten_and_said_at_once_the_next_time() {
        let mut folds = Folds(BTreeMap::new());
        let began = Instant::now();
        assert!(folds.is_first(&ping("a", "refused"), began));
        assert_eq!(folds.take(began + SPAN, SPAN), []);
        assert!(folds.0.is_empty());
        assert!(folds.is_first(&ping("a", "refused"), began + SPAN));
    }
}
