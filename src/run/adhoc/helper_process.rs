//! Waits for a helper process, such as a notification command, and describes its failure.

use std::time::Duration;

use crate::clock::human;
use crate::run::output::Pump;
use crate::shim::{Child, ChildEvent, Exit, Output};

/// Waits for `child` to exit with code 0. The child's own deadline limits the wait; `timeout` is only used in the error
/// message. Dropping the future kills the child's processes.
///
/// # Errors
/// Describes how the child failed, followed by its last line of output. Standard error is preferred, because it is
/// unknown which stream was written last.
pub async fn wait_for_success(mut child: Child, timeout: Duration) -> Result<(), String> {
    let pumps = child.take_output().map(|Output { stdout, stderr }| [stderr, stdout].map(Pump::tail_only));
    let ended = loop {
        match child.next().await {
            ChildEvent::Ended(ended) => break ended,
            ChildEvent::Vanished => return Err("its shim exited unexpectedly".to_owned()),
            ChildEvent::LeftBehind(_) | ChildEvent::Unkillable(_) => {}
        }
    };
    let (stderr, stdout) = match pumps {
        Some([stderr, stdout]) => tokio::join!(stderr.finish(), stdout.finish()),
        None => (None, None),
    };
    let failure = match ended.exit {
        _ if ended.by_itself.is_some() => format!("timed out after {}", human(timeout)),
        Exit::Code(0) => return Ok(()),
        Exit::Code(code) => format!("exit code {code}"),
        Exit::Signal(signal) => format!("terminated by signal {signal}"),
    };
    let tail = stderr.or(stdout).unwrap_or_default();
    let last_line = tail.lines().next_back().unwrap_or_default();
    Err(if last_line.is_empty() { failure } else { format!("{failure}: {last_line}") })
}
