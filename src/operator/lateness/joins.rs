//! A job with several upstream jobs is also due when its chain is blocked and none of them has an open incident.
//!
//! `cronlatch trigger` on the failed job closes that job's incident. It starts a chain for a new time, however, for which
//! the other upstream jobs never run, so nothing else would report the join.

use chrono::{DateTime, Utc};

use crate::operator::health::chains::read_blocked;
use crate::operator::history::chain::Graph;
use crate::operator::history::open_runs;
use crate::store::watches::{Due, Subject, Watch};
use crate::store::{MissedRow, RunRow, Store, StoreError};

#[derive(Default)]
pub(super) struct BlockedJoins {
    graph: Graph,
    triggers: Vec<MissedRow>,
}

fn is_join(watch: &Watch) -> bool {
    watch.rule.after.len() > 1 && watch.rule.late_after.is_some()
}

impl BlockedJoins {
    /// Sends no statement unless one of the watches is of a join. Cancel safe.
    pub(super) async fn read(store: &Store, watches: &[Watch], now: DateTime<Utc>) -> Result<Self, StoreError> {
        if !watches.iter().any(is_join) {
            return Ok(Self::default());
        }
        let graph = Graph::read(store).await?;
        Ok(Self { triggers: read_blocked(store, &graph, now).await?, graph })
    }

    pub(super) fn trigger_of(&self, watch: &Watch) -> Option<&MissedRow> {
        let Subject { job, target } = &watch.subject;
        self.triggers.iter().find(|line| is_join(watch) && line.job == *job && line.target == *target)
    }

    /// The job is due from the end of the last incident upstream. It is not while an upstream job is working on a later
    /// time or a rerun, which may start it. Cancel safe.
    pub(super) async fn due_time(&self, store: &Store, watch: &Watch) -> Result<Option<Due>, StoreError> {
        let Some(blocked) = self.trigger_of(watch) else { return Ok(None) };
        let upstream = self.graph.ancestors([blocked.job.as_str()]);
        let is_under_repair = |run: &RunRow| {
            upstream.contains(run.job.as_str()) && run.target == blocked.target && run.scheduled_at > blocked.to
        };
        if open_runs(store, None).await?.iter().any(is_under_repair) {
            return Ok(None);
        }
        let upstream = Vec::from_iter(upstream.into_iter().map(|job| Subject::new(job, &blocked.target)));
        let mut quiet = store.unreported(&upstream).await?;
        quiet.retain(|(_, told)| !told.recovery_due);
        let at = quiet.iter().filter_map(|(_, told)| told.through).fold(blocked.recorded_at, DateTime::max);
        Ok((quiet.len() == upstream.len()).then_some(Due { at, scheduled_at: blocked.to }))
    }
}
