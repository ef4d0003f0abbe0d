//! Prunes and indexes the run history, and prunes stored output.

use std::time::Duration;

use tokio::sync::watch;

use super::catch_up::MAX_FULL_SCAN_INTERVAL;
use crate::daemon::context::Context;
use crate::daemon::database::Database;
use crate::daemon::jobs::{ChangeRecorder, JobRegistry};
use crate::daemon::membership::Membership;
use crate::events;
use crate::store::output::{OutputPruned, prune_output};
use crate::store::pruning::PruningStep;
use crate::store::{Retention, StoreError};

const INTERVAL: Duration = Duration::from_secs(600);

/// The interval after a step that left work to do.
const BUSY_INTERVAL: Duration = Duration::from_secs(1);

/// Prunes the history in rounds while this daemon is the leader. Cancel safe.
///
/// A step that fails is not an outage: other calls show whether the database is reachable.
pub(crate) async fn prune_history(ctx: &Context, db: &Database, jobs: &JobRegistry, membership: &Membership) {
    loop {
        tokio::time::sleep(INTERVAL.mul_f64(0.75 + fastrand::f64() / 2.0)).await;
        if let Some(error) = prune_round(ctx, db, jobs, membership).await {
            events::pruning_failed(&error.to_string());
        }
    }
}

/// Goes through all jobs in small steps, and repeats each step until it has nothing left. Returns the first error.
async fn prune_round(ctx: &Context, db: &Database, jobs: &JobRegistry, membership: &Membership) -> Option<StoreError> {
    let (mut after, mut error) = (None, None);
    loop {
        db.health.until_reachable().await;
        let work = ctx.handover.begin_work().await;
        if !membership.is_leader() || db.restore.is_behind() {
            return error;
        }
        // Runs are kept while their trigger can still be claimed, and until the next full catch-up scan has seen them.
        // A clock step delays that scan by the longest TTL.
        let current = jobs.current();
        let horizon = current.max_trigger_age() + MAX_FULL_SCAN_INTERVAL + current.longest_ttl(Duration::from_secs(60));
        let retention = Retention { keep: ctx.options.keep, keep_runs: ctx.options.keep_runs, horizon, after };
        let interrupted = PruningStep { is_unfinished: true, ..PruningStep::default() };
        let step = tokio::select! {
            biased;
            step = db.store.prune(&retention) => step,
            // Each remaining part would wait for its timeout.
            () = db.health.until_unreachable() => interrupted,
            () = ctx.handover.quiescing() => interrupted,
        };
        error = error.or(step.error);
        after = match (step.is_unfinished, step.pruned.next) {
            (true, _) => retention.after,
            (false, Some(next)) => Some(next),
            (false, None) => return error.or(end_round(ctx, db, jobs).await.err()),
        };
        drop(work);
        tokio::time::sleep(BUSY_INTERVAL.mul_f64(0.75 + fastrand::f64() / 2.0)).await;
    }
}

/// A job can also change without a reload, when the last host that has one of its definitions leaves.
async fn end_round(ctx: &Context, db: &Database, jobs: &JobRegistry) -> Result<(), StoreError> {
    db.store.prune_queues().await?;
    ChangeRecorder::record_departures(&db.store, &ctx.host.name, jobs).await
}

/// Prunes stored output in small steps. The leader does so at the same interval as for the history. Any daemon does so
/// when its own writes, whose total size is `uploaded`, have used half of what was left of the budget. Cancel safe.
pub(crate) async fn prune_stored_output(
    ctx: &Context,
    db: &Database,
    jobs: &JobRegistry,
    membership: &Membership,
    mut uploaded: watch::Receiver<u64>,
) {
    let store = &db.store;
    let (mut last, mut uploaded_before, mut reloads) = (None::<OutputPruned>, 0, jobs.watch());
    let mut settings = jobs.current().settings.output;
    loop {
        if !last.is_some_and(|last| last.has_more) {
            let allowance = last.map_or(0, |last| settings.max_total.saturating_sub(last.total) / 2);
            tokio::select! {
                () = tokio::time::sleep(INTERVAL.mul_f64(0.75 + fastrand::f64() / 2.0)) => {
                    if !membership.is_leader() {
                        // Other hosts have written meanwhile, so the next write has to check the budget.
                        last = last.map(|last| OutputPruned { total: u64::MAX, ..last });
                        continue;
                    }
                }
                true = async { uploaded.wait_for(|total| *total > uploaded_before + allowance).await.is_ok() } => {}
                true = async { reloads.wait_for(|jobs| jobs.settings.output != settings).await.is_ok() } => {}
            }
        }
        let work = ctx.handover.begin_work().await;
        let after = last.take().and_then(|last| last.after);
        (settings, uploaded_before) = (jobs.current().settings.output, *uploaded.borrow());
        // After a restore, runs may be missing whose output is still wanted.
        if !db.restore.is_behind() {
            let pruned = prune_output(store, &settings, after).await;
            last = pruned.inspect_err(|error| tracing::debug!("Cannot prune stored output: {error}")).ok();
        }
        drop(work);
        tokio::time::sleep(BUSY_INTERVAL).await;
    }
}

/// Creates the history's indexes. Startup does not wait for this, because it takes minutes on a large history. Cancel safe.
pub(crate) async fn index_history(ctx: &Context, db: &Database) {
    if !ctx.options.migrate {
        return;
    }
    loop {
        match db.store.index_history().await {
            Ok(true) => return,
            Ok(false) => {}
            Err(error) => tracing::debug!("Cannot index the run history and will retry: {error}"),
        }
        tokio::time::sleep(INTERVAL.mul_f64(0.5 + fastrand::f64() / 2.0)).await;
    }
}
