//! Runs the daemon's long-running tasks until it stops or upgrades.

use std::convert::Infallible;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, timeout_at};

use super::components::Components;
use super::handover::PreparedUpgrade;
use super::shutdown::{ControlMessage, Shutdown};
use super::startup::Start;
use super::upgrade;
use crate::daemon::jobs::JobSet;
use crate::daemon::maintenance::{
    CatchUp, OfflineRecorder, Predecessors, Recovery, index_history, prune_history, prune_stored_output,
};
use crate::daemon::membership::HeartbeatReply;
use crate::events;
use crate::run::PreciseTimer;

/// How long shutdown waits for a heartbeat in progress, which may never be answered.
const LAST_HEARTBEAT: Duration = Duration::from_secs(2);

/// How long shutdown takes at most to log the cluster's latest events.
const LAST_EVENTS: Duration = Duration::from_secs(1);

/// How a daemon ended without an error.
#[derive(Debug)]
pub enum DaemonExit {
    /// It has shut down.
    Stopped,
    /// It is ready for an in-place upgrade; call [`PreparedUpgrade::exec`].
    Departs(Box<PreparedUpgrade>),
}

/// Asks a daemon to hand its work over, so that one with other settings can continue it in the same process. The answer is
/// why that is not possible at present. Dropping the receiver withdraws the request.
pub(crate) type SwitchRequest = oneshot::Sender<String>;

pub(super) enum Exit {
    Drained { exit_by: Instant },
    Upgrade(Box<PreparedUpgrade>),
}

pub(super) async fn run(
    parts: &Components,
    start: Start,
    shutdown: &mut Shutdown<'_>,
    reloads: &mut mpsc::Receiver<Arc<JobSet>>,
    switches: mpsc::Receiver<SwitchRequest>,
) -> Exit {
    // Spawned, because shutdown must wait for it: it may have a claim in flight.
    parts.ctx.tasks.spawn(parts.waiting.clone().run());
    let schedule = async {
        let dispatch = |due| parts.dispatcher.dispatch(due);
        parts.scheduler.run(start.schedule_from, PreciseTimer::new(), || parts.status.on_tick(), dispatch).await;
        // The scheduler ends when a drain begins, which is not a stall.
        parts.status.watchdogs.scheduler.suspend();
        pending::<Infallible>().await
    };
    tokio::select! {
        exit = handle_control_messages(parts, shutdown, switches) => exit,
        never = schedule => match never {},
        never = run_background_tasks(parts, start.heartbeat, reloads) => match never {},
    }
}

async fn handle_control_messages(
    parts: &Components,
    shutdown: &mut Shutdown<'_>,
    mut switches: mpsc::Receiver<SwitchRequest>,
) -> Exit {
    let signal = loop {
        let message = tokio::select! {
            biased;
            message = shutdown.next_message() => message,
            prepared = serve_switches(parts, &mut switches) => return Exit::Upgrade(Box::new(prepared)),
        };
        upgrade::abort(parts);
        match message {
            ControlMessage::State => parts.status.log_state(),
            ControlMessage::Stop(signal) => break signal,
            ControlMessage::Upgrade => tokio::select! {
                biased;
                signal = shutdown.next_stop_signal() => {
                    upgrade::abort(parts);
                    events::daemon_upgrade_refused("the daemon is shutting down");
                    break signal;
                }
                prepared = upgrade::prepare(parts) => match prepared {
                    Ok(prepared) => {
                        events::flush_repeated_failures();
                        parts.status.systemd.reloading();
                        return Exit::Upgrade(Box::new(prepared));
                    }
                    Err(reason) => {
                        events::daemon_upgrade_refused(&reason);
                        upgrade::abort(parts);
                    }
                },
            },
        }
    };
    shutdown.begin(signal);
    let exit_by = shutdown.drain().await;
    timeout_at(exit_by.min(Instant::now() + LAST_EVENTS), parts.cluster_log.finish()).await.ok();
    timeout_at(exit_by.min(Instant::now() + LAST_HEARTBEAT), parts.heartbeat.until_idle()).await.ok();
    Exit::Drained { exit_by }
}

/// Completes when a request has succeeded. Call [`upgrade::abort`] after dropping the future.
async fn serve_switches(parts: &Components, requests: &mut mpsc::Receiver<SwitchRequest>) -> PreparedUpgrade {
    while let Some(mut request) = requests.recv().await {
        tokio::select! {
            biased;
            () = request.closed() => {}
            prepared = upgrade::prepare_switch(parts) => match prepared {
                Ok(prepared) => return prepared,
                Err(obstacle) => request.send(obstacle).unwrap_or_default(),
            },
        }
        upgrade::abort(parts);
    }
    pending().await
}

/// These tasks continue during a drain, and end when the future is dropped.
async fn run_background_tasks(
    parts: &Components,
    first_heartbeat: HeartbeatReply,
    reloads: &mut mpsc::Receiver<Arc<JobSet>>,
) -> ! {
    let Components { ctx, db, jobs, registrar, membership, runner, status, .. } = parts;
    let (zones, mutexes, offline_runs, notifier) =
        (&registrar.zones, &parts.claimer.mutexes, &runner.offline_runs, &runner.notices);
    let (requests, (manual_sender, manual_requests)) = (parts.request_poller(), watch::channel(Vec::new()));
    let recovery = Recovery {
        ctx,
        db,
        jobs,
        membership: &parts.membership,
        slots: &parts.slots,
        notifier,
        blocked: &parts.claimer.blocked,
    };
    let catch_up = CatchUp { ctx, db, jobs, zones, membership, mutexes, offline_runs, notifier };
    let offline_recorder = OfflineRecorder { db, jobs, runner };
    let predecessors = Predecessors { ctx, db, jobs, runner };
    tokio::join!(
        parts.heartbeat.run(&status.watchdogs.heartbeat),
        parts.heartbeat.discover_peers(),
        recovery.run(),
        predecessors.run(),
        parts.cleanups.run(),
        catch_up.run(first_heartbeat),
        offline_recorder.run(),
        requests.run(manual_sender),
        parts.manual.run(manual_requests),
        parts.send_alerts(),
        prune_history(ctx, db, jobs, membership),
        prune_stored_output(ctx, db, jobs, membership, runner.outputs.recordings.watch_uploaded()),
        parts.cluster_log.run(),
        zones.poll(),
        index_history(ctx, db),
        registrar.apply_reloads(reloads, || status.systemd.ready()),
        registrar.maintain_record(),
        db.health.log_reminders(),
    );
    pending().await
}
