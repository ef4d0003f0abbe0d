//! Runs a command without a lock.

use std::future::pending;
use std::time::Duration;

use tokio::sync::mpsc;

use super::{CommandEvent, CommandOutcome};
use crate::clock::BootInstant;
use crate::run::supervisor::sleep_until;
use crate::shim::{CallersStreams, ChildEvent, SpawnRequest, Spawner, StopReason};

/// Runs a program until it exits or times out, forwarding `signals` to its main process. Its processes are killed if
/// the future is dropped or this process exits.
pub async fn run_unlocked(
    spawner: &Spawner,
    request: &SpawnRequest,
    streams: CallersStreams,
    timeout: Option<Duration>,
    signals: &mut mpsc::Receiver<i32>,
    mut on_event: impl FnMut(CommandEvent),
) -> CommandOutcome {
    let mut child = match spawner.spawn_with_streams(request, Some(&streams), pending()).await {
        Ok(child) => child,
        Err(error) => return CommandOutcome::NotStarted(error),
    };
    // Close our copies, because the readers of the streams wait for end of file.
    drop(streams);
    let timeout_at = timeout.map(|timeout| BootInstant::now() + timeout);
    let mut is_timed_out = false;
    loop {
        tokio::select! {
            biased;
            event = child.next() => match event {
                ChildEvent::Ended(_) if is_timed_out && !child.exited_before_stop() => return CommandOutcome::TimedOut,
                ChildEvent::Ended(ended) => {
                    if let Some(failure) = child.remarks.script_failure {
                        on_event(CommandEvent::ScriptFailed(failure));
                    }
                    return CommandOutcome::Ended(ended.exit);
                }
                ChildEvent::Vanished => return CommandOutcome::Vanished,
                ChildEvent::LeftBehind(survivors) => on_event(CommandEvent::LeftBehind(survivors)),
                ChildEvent::Unkillable(survivors) => on_event(CommandEvent::Unkillable(survivors)),
            },
            () = sleep_until(timeout_at), if !is_timed_out => {
                request.options.on_stop.as_ref().inspect(|_| child.explain_stop(StopReason::Timeout));
                child.terminate(BootInstant::now() + request.kill_grace);
                is_timed_out = true;
                timeout.map(CommandEvent::TimedOut).into_iter().for_each(&mut on_event);
            }
            Some(signal) = signals.recv() => child.signal(signal),
        }
    }
}
