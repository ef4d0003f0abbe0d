//! Notifications that have not reached their destination.

use chrono::{DateTime, Utc};

use super::{Kind, Problem, argument};
use crate::clock::counted;
use crate::job::CLUSTER;
use crate::operator::timestamp;
use crate::store::outbox::{Destination, Undelivered};

/// Returns one problem for each job. `queues` is ordered by job.
pub(super) fn problems(queues: &[Undelivered], now: DateTime<Utc>) -> impl Iterator<Item = Problem> {
    queues.chunk_by(|one, next| one.job == next.job).map(move |queues| {
        let job = &queues[0].job;
        let cause = Vec::from_iter(queues.iter().map(|queue| describe(queue, now))).join(". ");
        let subject = if job == CLUSTER { "The cluster".to_owned() } else { format!("Job {job}") };
        let opening = format!("{subject} has undelivered notifications. ");
        let advice =
            format!("Repair the cause and reload, or delete them with `cronlatch notify discard {}`.", argument(job));
        let problem =
            Problem::new(Kind::Undelivered, format!("{job} has undelivered alerts"), opening, cause).advising(advice);
        if job == CLUSTER { problem } else { problem.of_job(job) }
    })
}

fn describe(queue: &Undelivered, now: DateTime<Utc>) -> String {
    // An error names its destination.
    let cause = queue
        .error
        .as_deref()
        .map_or_else(|| untried(&queue.destination), |error| error.trim_end_matches('.').to_owned());
    let count = counted(usize::try_from(queue.count).unwrap_or(usize::MAX), "notification");
    let (state, since) =
        (if queue.is_abandoned { "abandoned" } else { "waiting" }, timestamp::relative(queue.since.min(now), now));
    format!("{count} {state}, first queued {since}: {cause}")
}

fn untried(destination: &Destination) -> String {
    match destination {
        Destination::Webhook(name) => format!("no daemon has delivered to webhook {name}"),
        Destination::Command => "no daemon has finished `on_failure` or `on_recovery`".to_owned(),
        _ => "no running daemon has the job".to_owned(),
    }
}
