use std::future::pending;
use std::time::Duration;

use tokio::sync::mpsc;

use super::errand::{ErrandEnd, ErrandNews};
use super::tethered::reached;
use crate::clock::BootInstant;
use crate::shim::{CallersStreams, ChildEvent, SpawnRequest, Spawner};

/// Runs a job's program that has no lock from its start to its end: nothing but itself, signals, its timeout and the end
/// of this process ends it.
///
/// # Cancel safety
/// Dropped, its processes are killed.
pub async fn run_unlocked(
    spawner: &Spawner,
    request: &SpawnRequest,
    streams: CallersStreams,
    timeout: Option<Duration>,
    signals: &mut mpsc::Receiver<i32>,
    mut news: impl FnMut(ErrandNews),
) -> ErrandEnd {
    let mut child = match spawner.spawn_on(request, Some(&streams), pending()).await {
        Ok(child) => child,
        Err(error) => return ErrandEnd::NotStarted(error),
    };
    // Whoever reads them waits for the end of file.
    drop(streams);
    let timeout_at = timeout.map(|timeout| BootInstant::now() + timeout);
    let mut is_timed_out = false;
    loop {
        tokio::select! {
            biased;
            event = child.next() => match event {
                ChildEvent::Ended(_) if is_timed_out && !child.exited_before_stop() => return ErrandEnd::TimedOut,
                ChildEvent::Ended(ended) => return ErrandEnd::Ended(ended.exit),
                ChildEvent::Vanished => return ErrandEnd::Vanished,
                ChildEvent::LeftBehind(left) => news(ErrandNews::LeftBehind(left)),
                ChildEvent::Unkillable(left) => news(ErrandNews::Unkillable(left)),
            },
            () = reached(timeout_at), if !is_timed_out => {
                child.terminate(BootInstant::now() + request.kill_grace);
                is_timed_out = true;
                timeout.map(ErrandNews::TimedOut).into_iter().for_each(&mut news);
            }
            Some(signal) = signals.recv() => child.signal(signal),
        }
    }
}
