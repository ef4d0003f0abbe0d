//! Prunes and indexes the run history, and prunes stored output.

use std::time::Duration;

use tokio::sync::watch;

use super::catch_up::MAX_FULL_SCAN_INTERVAL;
use crate::daemon::context::Context;
use crate::daemon::database::Database;
use crate::daemon::jobs::JobRegistry;
use crate::daemon::membership::Membership;
use crate::store::Retention;
use crate::store::output::{OutputPruned, prune_output};

const INTERVAL: Duration = Duration::from_secs(600);

/// The interval after a step that left work to do, or deleted at least [`LARGE_STEP`] runs.
const BUSY_INTERVAL: Duration = Duration::from_secs(1);
const LARGE_STEP: u64 = 1_000;

/// Prunes the history in small steps while this daemon is the leader. Cancel safe.
pub(crate) async fn prune_history(ctx: &Context, db: &Database, jobs: &JobRegistry, membership: &Membership) {
    let (mut resume_after, mut interval) = (None, INTERVAL);
    loop {
        let slept_at = ctx.clock.now();
        tokio::time::sleep(std::mem::replace(&mut interval, INTERVAL).mul_f64(0.75 + fastrand::f64() / 2.0)).await;
        let _work = ctx.handover.begin_work().await;
        // Only the first step of a round protects the records of absent hosts, so a round starts over after a suspend.
        let is_continuous = ctx.clock.now() < slept_at + INTERVAL;
        let (after, jobs) = (resume_after.take().filter(|_| is_continuous), jobs.current());
        if !membership.is_leader() || db.restore.is_behind() {
            continue;
        }
        // Runs are kept while their trigger can still be claimed, and until the next full catch-up scan has seen them.
        // A clock step delays that scan by the longest TTL.
        let horizon = jobs.max_trigger_age() + MAX_FULL_SCAN_INTERVAL + jobs.longest_ttl(Duration::from_secs(60));
        let retention = Retention { keep: ctx.options.keep, keep_runs: ctx.options.keep_runs, horizon, after };
        if let Some(pruned) = db.health.on_error(db.store.prune(&retention).await) {
            if pruned.runs >= LARGE_STEP || pruned.next.is_some() {
                interval = BUSY_INTERVAL;
            }
            resume_after = pruned.next;
        }
        db.health.on_error(db.extensions().queues().prune_queues().await);
    }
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
    let store = db.extensions().output();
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
