//! Runs the checks for overdue jobs and long runs.

use std::collections::HashSet;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::AlertTasks;
use crate::alert::JobCheck;
use crate::clock::BootInstant;
use crate::daemon::slots::RunSlots;
use crate::job::Job;
use crate::job::lateness::HangLimit;

/// The interval is a quarter of the shortest limit, within these bounds.
const MIN_INTERVAL: Duration = Duration::from_secs(1);
const MAX_INTERVAL: Duration = Duration::from_secs(30);

/// How often a host that has been busy for long looks for hung runs, if no job has a limit of its own.
const HANG_INTERVAL: Duration = Duration::from_secs(45);

/// How often the leader looks for overdue jobs if it has none to watch itself. A stopped host may have some.
const FOREIGN_INTERVAL: Duration = Duration::from_secs(300);

impl AlertTasks {
    /// Checks until dropped. The first check comes one interval after startup, to let catch-up run first. Cancel safe.
    pub(super) async fn watch_limits(&self, slots: &RunSlots) {
        let Self { ctx, db, jobs, membership, .. } = self;
        let (mut reloads, mut reported, mut foreign_checked_at) = (jobs.watch(), HashSet::new(), Instant::now());
        let mut idle_at = None;
        loop {
            let shortest =
                |limit: fn(&Job) -> Option<Duration>| jobs.current().jobs().filter_map(|job| limit(job)).min();
            let (silence, duration) =
                (shortest(|job| job.alert_if_no_success), shortest(|job| job.expect_duration?.max));
            let shortest = silence.into_iter().chain(duration).min();
            let interval = shortest.map_or(HANG_INTERVAL, |limit| (limit / 4).clamp(MIN_INTERVAL, MAX_INTERVAL));
            tokio::select! {
                () = sleep(interval.mul_f64(0.75 + fastrand::f64() / 2.0)) => {}
                Ok(()) = reloads.changed(), if shortest.is_none() => {}
            }
            let _work = ctx.handover.begin_work().await;
            // A run that seems to be active, or a job without a success, may only lack its result.
            if ctx.clock.is_untrusted() || db.health.delays_results_since().is_some() {
                continue;
            }
            let check = JobCheck { sender: self.sender() };
            let watches_others = membership.is_leader()
                && !jobs.current().settings.alerts.notify.is_empty()
                && foreign_checked_at.elapsed() > FOREIGN_INTERVAL;
            let may_lack_jobs = jobs.current().complete_digest().is_none();
            if (silence.is_some() || watches_others || may_lack_jobs) && !ctx.is_stopping() {
                foreign_checked_at = Instant::now();
                db.health.observe(check.overdue_jobs().await);
            }
            if slots.in_use() == 0 {
                idle_at = Some(BootInstant::now());
            }
            let may_have_hung_run = idle_at.is_none_or(|at| BootInstant::now().since(at) > HangLimit::MIN_USUAL);
            // A database that has lost commits can show finished runs as active.
            if (duration.is_some() || may_have_hung_run) && !db.restore.is_behind() {
                db.health.observe(check.long_runs(&mut reported).await);
            }
        }
    }
}
