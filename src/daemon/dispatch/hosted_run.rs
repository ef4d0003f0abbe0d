//! Connects a supervised run with the daemon's run slots, jobs and database.

use std::sync::Arc;

use async_trait::async_trait;

use crate::daemon::database::Database;
use crate::daemon::jobs::JobRegistry;
use crate::daemon::slots::ActiveRun;
use crate::job::{Job, JobName};
use crate::run::RunHost;
use crate::store::RunResult;

pub(super) struct HostedRun {
    pub active: ActiveRun,
    pub jobs: Arc<JobRegistry>,
    pub db: Arc<Database>,
}

#[async_trait]
impl RunHost for HostedRun {
    fn begin_recording(&self) {
        self.active.begin_recording();
    }

    fn ended(&self, result: &RunResult) {
        self.active.ended(result);
    }

    fn release(&self) {
        self.active.release();
    }

    async fn reacquire(&self) {
        self.active.reacquire().await;
    }

    fn definition(&self, job: &JobName) -> Option<Arc<Job>> {
        self.jobs.current().find(job).cloned()
    }

    fn may_claim(&self) -> bool {
        self.db.health.is_reachable() && self.db.restore.may_claim()
    }
}
