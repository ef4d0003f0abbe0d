//! Prepares an in-place upgrade, or resumes work if it cannot happen.
//!
//! The new binary first checks in a separate process whether it can take over, so a broken one costs nothing. Then all
//! work is quiesced, in the phases that [`crate::run::Handover`] describes.

use std::time::Duration;

use tokio::time::Instant;

use super::components::Components;
use super::handover::PreparedUpgrade;
use crate::clock::{BootInstant, counted, human};
use crate::job::ProcessSetup;
use crate::run::{HandoverPhase, wait_for_success};
use crate::shim::{Program, RunOptions, SpawnRequest, Successor, VerbatimCommand};

/// How long the new binary's check may take, including a migration.
const CHECK_TIMEOUT: Duration = Duration::from_secs(90);
const CHECK_GRACE: Duration = Duration::from_secs(5);

/// How long work in progress may take to reach a safe point, and how long each later phase may take.
const QUIESCE_TIMEOUT: Duration = Duration::from_secs(10);
const DETACH_TIMEOUT: Duration = Duration::from_secs(3);

/// No run starts during the wait for a safe point. A change of settings gives up sooner, because it is tried again.
const SWITCH_TIMEOUT: Duration = Duration::from_millis(1_500);

/// A monitoring service that hangs must not prevent the upgrade.
const PING_TIMEOUT: Duration = Duration::from_secs(5);

const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Returns the prepared upgrade, or why it is refused. Call [`abort`] after an error or after dropping the future.
pub(super) async fn prepare(parts: &Components) -> Result<PreparedUpgrade, String> {
    let started_at = BootInstant::now();
    let successor = Successor::on_disk().map_err(|error| format!("cannot open the new binary: {error}"))?;
    let path = successor.path().display();
    check(parts, &successor).await.map_err(|why| format!("{path} failed the handover check: {why}"))?;

    quiesce(parts, QUIESCE_TIMEOUT).await.map_err(|obstacle| format!("{obstacle}; try again"))?;
    if !successor.is_unchanged() {
        return Err(format!("{path} has changed since it was checked; try again"));
    }
    take_state(parts, Some(successor), started_at)
}

/// Like [`prepare`], for a handover to a daemon of the running program.
pub(super) async fn prepare_switch(parts: &Components) -> Result<PreparedUpgrade, String> {
    quiesce(parts, SWITCH_TIMEOUT).await?;
    take_state(parts, None, BootInstant::now())
}

async fn quiesce(parts: &Components, timeout: Duration) -> Result<(), String> {
    let ctx = &parts.ctx;
    ctx.handover.set_phase(HandoverPhase::Quiet);
    wait_until_idle(parts, timeout, || ctx.handover.counts().calm).await?;
    // Outages are not part of the handover state.
    parts.db.record_outages().await.map_err(|error| format!("cannot record a database outage: {error}"))?;
    ctx.handover.set_phase(HandoverPhase::Rest);
    wait_until_idle(parts, DETACH_TIMEOUT, || ctx.handover.counts().resting).await?;
    ctx.handover.set_phase(HandoverPhase::LetGo);
    wait_until_idle(parts, DETACH_TIMEOUT, || 0).await
}

fn take_state(
    parts: &Components,
    successor: Option<Successor>,
    started_at: BootInstant,
) -> Result<PreparedUpgrade, String> {
    PreparedUpgrade::new(parts, successor, started_at)
        .map_err(|error| format!("cannot duplicate file descriptors for the handover: {error}"))
}

async fn check(parts: &Components, successor: &Successor) -> Result<(), String> {
    let argv = [successor.path().as_os_str().to_owned()].into_iter().chain(parts.ctx.options.check_handover.clone());
    let request = SpawnRequest {
        program: Program::AsCalled(Box::new(VerbatimCommand::with_own_environment(argv))),
        base_env: Vec::new(),
        env: Vec::new(),
        directory: std::env::current_dir().ok(),
        setup: ProcessSetup::default(),
        deadline: BootInstant::now() + CHECK_TIMEOUT,
        kill_grace: CHECK_GRACE,
        start_within: CHECK_TIMEOUT - CHECK_GRACE,
        options: RunOptions::default(),
    };
    let child = parts.runner.spawner.spawn(&request, request.deadline.reached()).await;
    wait_for_success(child.map_err(|error| error.to_string())?, CHECK_TIMEOUT).await
}

/// Waits until only the tasks that `parked` counts are left, and no background work or notification is in progress.
async fn wait_until_idle(parts: &Components, timeout: Duration, parked: impl Fn() -> usize) -> Result<(), String> {
    let (started_at, notifier) = (Instant::now(), &parts.runner.notices);
    let obstacle = loop {
        let busy_tasks = parts.ctx.tasks.len().saturating_sub(parked());
        let awaits_ping = notifier.has_pending_pings() && started_at.elapsed() < PING_TIMEOUT.min(timeout / 2);
        if busy_tasks == 0 && parts.ctx.handover.counts().rounds == 0 && !awaits_ping {
            return Ok(());
        }
        if started_at.elapsed() < timeout {
            tokio::time::sleep(POLL_INTERVAL).await;
        } else if !parts.db.health.is_reachable() {
            break "the database is unreachable".to_owned();
        } else if busy_tasks > 0 {
            break format!("{} still starting, stopping or being recorded", counted(busy_tasks, "run"));
        } else if parts.outbox.is_running_commands() {
            break "an `on_failure` or `on_recovery` command is running".to_owned();
        } else {
            break "a database query is still running".to_owned();
        }
    };
    Err(format!("the daemon did not reach a safe point for the handover within {} ({obstacle})", human(timeout)))
}

/// Resumes normal work from any phase of an upgrade.
pub(super) fn abort(parts: &Components) {
    if parts.ctx.handover.phase() == HandoverPhase::No {
        return;
    }
    let (runs, ended_pollers) = parts.ctx.handover.abort();
    runs.into_iter().for_each(|run| parts.executor.resume(run));
    for _ in 0..ended_pollers {
        parts.ctx.tasks.spawn(parts.waiting.clone().run());
    }
    parts.dispatcher.resume(parts.dispatcher.take_deferred());
}
