//! Keeps the result of a granted run in a run file while the database has not taken it, so that it survives the daemon.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use super::run_file::{Granted, RunFile, StartRecord};
use crate::events;
use crate::lock::FencingToken;
use crate::run::supervisor::NextAttempt;
use crate::run::{Assignment, Runner};
use crate::store::RunResult;
use crate::trigger::{Reason, ReasonCode};

/// A write to a working database takes less, so most results never touch the disk. It is shorter than the time for which
/// a forced shutdown waits.
const SAVE_AFTER: Duration = Duration::from_secs(1);

/// How an attempt ended, until the database knows that.
pub(in crate::run) struct UnrecordedResult<'a> {
    pub runner: &'a Runner,
    pub assignment: &'a Assignment,
    pub token: FencingToken,
    /// The state `Waiting` stands for a run that has to be requeued.
    pub result: &'a RunResult,
    pub next: Option<&'a NextAttempt>,
    pub has_on_stop_failed: bool,
    /// Whether the database is already known to be unusable.
    pub is_in_outage: bool,
}

impl UnrecordedResult<'_> {
    /// Awaits `record`, which also returns whether the database has the result. Until it has, the result is on disk.
    pub(in crate::run) async fn keep_until<T>(self, record: impl Future<Output = (T, bool)>) -> T {
        let mut record = pin!(record);
        let patience = if self.is_in_outage { Duration::ZERO } else { SAVE_AFTER };
        let ((value, is_recorded), file) = match tokio::time::timeout(patience, &mut record).await {
            Ok((value, true)) => return value,
            Ok(ended) => (ended, self.save().await),
            Err(_) => tokio::join!(record, self.save()),
        };
        if let Some(file) = file.filter(|_| is_recorded) {
            file.remove().await;
        }
        value
    }

    async fn save(&self) -> Option<Arc<RunFile>> {
        let Self { runner, assignment, .. } = *self;
        let mut result = self.result.clone();
        if self.has_on_stop_failed {
            result.reason = Some(Reason::append(result.reason.as_deref(), ReasonCode::OnStopFailed));
        }
        let start = StartRecord {
            claim: runner.claim_of(assignment),
            since: result.started_at.unwrap_or(result.finished_at),
            downstream: assignment.new_downstream_runs(),
            granted: Some(Granted { token: self.token, next: self.next.cloned() }),
        };
        let created = RunFile::create(runner.offline_runs.directory.clone()?, &start, Some(&result)).await;
        let problem = "Cannot save the result of a run in the state directory. It is lost if the daemon stops before the \
                       database is reachable.";
        created.inspect_err(|error| events::offline_file_failed(problem, &error.to_string())).ok().map(Arc::new)
    }
}
