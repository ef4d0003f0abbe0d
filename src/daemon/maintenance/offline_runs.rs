//! Records the runs that started without the database, once it is reachable. The next daemon records what is left.

use std::time::Duration;

use futures_util::future::OptionFuture;
use tokio::time::{Instant, timeout_at};

use crate::clock::BootInstant;
use crate::daemon::database::Database;
use crate::daemon::jobs::JobRegistry;
use crate::run::Runner;
use crate::store::StoreError;

const RETRY_DELAY: Duration = Duration::from_millis(500);

pub(crate) struct OfflineRecorder<'a> {
    pub db: &'a Database,
    pub jobs: &'a JobRegistry,
    pub runner: &'a Runner,
}

impl OfflineRecorder<'_> {
    /// Records runs until dropped. Cancel safe.
    pub(crate) async fn run(&self) {
        let mut changes = self.runner.offline_runs.watch();
        loop {
            changes.borrow_and_update();
            self.db.health.until_reachable().await;
            self.db.restore.until_may_claim().await;
            match self.db.health.on_error(self.record().await) {
                Some(true) => tokio::select! {
                    _ = changes.changed() => {}
                    Some(()) = OptionFuture::from(self.runner.offline_runs.next_expiry().map(BootInstant::reached)) => {}
                },
                Some(false) | None => tokio::time::sleep(RETRY_DELAY).await,
            }
        }
    }

    /// Makes one attempt, at startup or shutdown.
    pub(crate) async fn flush(&self, deadline: Instant) {
        if let Ok(Err(error)) = timeout_at(deadline, self.record()).await {
            tracing::debug!("Cannot record offline runs; they will be recorded later: {error}");
        }
    }

    /// Returns whether every run is recorded.
    async fn record(&self) -> Result<bool, StoreError> {
        let jobs = self.jobs.current();
        self.runner.record_offline_runs(|name| jobs.find(name).cloned()).await
    }
}
