//! Runs the review of open incidents. While none is open, it sends no statements: the poll of the outbox wakes it.

use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::sleep;

use super::AlertTasks;
use crate::alert::{Review, Step};
use crate::clock::BootInstant;
use crate::job::webhook::Reminders;
use crate::store::StoreError;

/// The interval is a quarter of `alert_after` or of the shortest `remind_every`, within these bounds.
const MIN_INTERVAL: Duration = Duration::from_secs(1);
const MAX_INTERVAL: Duration = Duration::from_secs(30);

impl AlertTasks {
    /// Reviews until dropped. Cancel safe.
    pub(super) async fn review_incidents(&self, incident_seen: &Notify) {
        let Self { db, jobs, .. } = self;
        let mut reloads = jobs.watch();
        while jobs.current().has_alerts()
            && db.health.on_error(Review { sender: self.sender() }.adopt().await).is_none()
        {
            sleep(self.review_interval()).await;
        }
        incident_seen.notified().await;
        loop {
            db.health.until_reachable().await;
            db.restore.until_behind_is(false).await;
            if db.health.on_error(self.review().await) == Some(false) {
                incident_seen.notified().await;
            }
            tokio::select! {
                () = sleep(self.review_interval().mul_f64(0.5 + fastrand::f64() / 2.0)) => {}
                // The new jobs have to be registered first.
                Ok(()) = reloads.changed() => sleep(MIN_INTERVAL).await,
            }
        }
    }

    fn review_interval(&self) -> Duration {
        let jobs = self.jobs.current();
        let reminders = jobs.settings.webhooks.values().filter_map(|webhook| match webhook.remind_every {
            Reminders::Every(interval) => Some(interval),
            Reminders::Default | Reminders::Never => None,
        });
        (reminders.fold(jobs.settings.alerts.after, Duration::min) / 4).clamp(MIN_INTERVAL, MAX_INTERVAL)
    }

    /// Returns whether any incident was open.
    async fn review(&self) -> Result<bool, StoreError> {
        let review = Review { sender: self.sender() };
        let rows = review.open_rows().await?;
        // After a start or an outage, a problem may be about to end, as the other hosts return and catch up.
        let time_to_settle = (self.ctx.options.heartbeat * 2).min(self.jobs.current().settings.alerts.after);
        let has_settled =
            self.db.health.results_due_at().is_some_and(|at| BootInstant::now().since(at) >= time_to_settle);
        for (step, row) in review.plan(&rows).await? {
            if step == Step::Remind && row.is_lasting && !has_settled {
                continue;
            }
            let _work = self.ctx.handover.begin_work().await;
            review.take(step, row, &rows).await?;
            self.notifier.wake_outbox();
        }
        Ok(!rows.is_empty())
    }
}
