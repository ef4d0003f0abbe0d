//! Finds the triggers that `cronlatch rerun PATTERN` repeats.

use super::Repetition;
use crate::fleet::HostName;
use crate::job::JobName;
use crate::operator::Refusal;
use crate::operator::health::HealthInputs;
use crate::operator::history::chain::repeats;
use crate::operator::history::line::Line;
use crate::operator::history::open_runs;
use crate::store::{Store, StoreError};
use crate::trigger::outcome::Verdict;

/// The latest outcome of a job, or of one host's copy of it, which failed or was lost, interrupted or missed.
pub(crate) struct Unrepaired(pub Line);

impl Unrepaired {
    /// Returns those that `status` reports for `jobs`, ordered by job, unless a run that would repair them is open or
    /// requested. A blocked trigger is not among them, because the rerun of its cause starts it. Cancel safe.
    pub(crate) async fn find(
        store: &Store,
        jobs: &[JobName],
        host: Option<&HostName>,
    ) -> Result<Vec<Self>, StoreError> {
        // A rerun is a request, then an open run and then an outcome, so this order cannot overlook one.
        let requests = store.open_starts().await?;
        let open = Line::read(store, open_runs(store, None).await?).await?;
        let HealthInputs { outcomes, missed, .. } = HealthInputs::read(store).await?;
        let mut lines = missed;
        lines.extend(Line::read(store, outcomes).await?);
        lines.retain(|line| {
            line.record().verdict == Verdict::Problem
                && jobs.iter().any(|job| job.as_str() == line.job())
                && host.is_none_or(|host| ["", host.as_str()].contains(&line.target().as_str()))
        });
        lines.sort_by(|a, b| key(a).cmp(&key(b)));
        lines.dedup_by(|a, b| key(a) == key(b));
        lines.retain(|line| !open.iter().any(|run| key(run) == key(line) && run.counts_for() >= line.counts_for()));
        lines.retain(|line| {
            !requests.iter().any(|it| repeats(it, line.job(), line.counts_for(), line.target().as_str()))
        });
        Ok(lines.into_iter().map(Self).collect())
    }

    /// With a `host`, the rerun runs there. Cancel safe.
    pub(crate) async fn repetition(
        &self,
        store: &Store,
        host: Option<&HostName>,
    ) -> Result<Result<Repetition, Refusal>, StoreError> {
        let Self(line) = self;
        let repetition = match (line.run(), JobName::new(line.job())) {
            (Some(run), _) => Repetition::of_run(store, run).await?,
            (None, Ok(job)) => {
                Repetition::of_time(store, &job, line.counts_for(), Some(line.target().as_str())).await?
            }
            (None, Err(error)) => Err(Refusal::invalid(error.to_string())),
        };
        Ok(match host {
            Some(host) => repetition.and_then(|repetition| repetition.on_host(host.clone())),
            None => repetition,
        })
    }
}

fn key(line: &Line) -> (&str, &str) {
    (line.job(), line.target().as_str())
}
