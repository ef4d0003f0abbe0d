//! Notifications that have not reached their destination.

use chrono::{DateTime, Utc};

use super::{Kind, Problem, argument, subject};
use crate::clock::counted;
use crate::operator::timestamp;
use crate::store::outbox::{Destination, Undelivered};

pub(super) fn problem(queue: &Undelivered, now: DateTime<Utc>) -> Problem {
    let (name, job) = (subject(&queue.job, queue.target.as_str()), argument(&queue.job));
    let (destination, repair) = match &queue.destination {
        Destination::Webhook(name) => {
            (format!(" to webhook {name}"), format!("Test it with `cronlatch notify test {}`", argument(name)))
        }
        Destination::Command => (" to `on_failure` or `on_recovery`".to_owned(), "Check the command".to_owned()),
        _ => (String::new(), "Start a daemon that has the job".to_owned()),
    };
    let count = counted(usize::try_from(queue.count).unwrap_or(usize::MAX), "notification");
    let what = if queue.is_abandoned { "Gave up on" } else { "Cannot yet deliver" };
    let error = queue.error.as_deref().unwrap_or("no daemon has tried yet").trim_end_matches('.');
    let text = format!(
        "{what} {count} of job {name}{destination}, first queued {}: {error}. \
         {repair}, or clear this with `cronlatch notify discard {job}`.",
        timestamp::relative(queue.since.min(now), now)
    );
    Problem::new(Kind::Undelivered, format!("{name} has undelivered alerts"), text).of_job(&queue.job)
}
