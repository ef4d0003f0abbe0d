//! Waits for a helper process, such as a notification command, and describes its failure.

use std::time::Duration;

use crate::job::Job;
use crate::run::output::Masker;
use crate::run::output::Pump;
use crate::shim::{Child, ChildEvent, Output};

/// Waits for `child` to exit with code 0. The child's own deadline limits the wait; `timeout` is only used in the error
/// message. Dropping the future kills the child's processes.
///
/// # Errors
/// Describes how the child failed, followed by its last line of output. Standard error is preferred, because it is
/// unknown which stream was written last.
pub async fn wait_for_success(child: Child, timeout: Duration) -> Result<(), String> {
    wait_with_output(child, None, timeout).await.1
}

/// Like [`wait_for_success`], and also returns the last lines of standard output followed by those of standard error.
/// `job` is the job that the command belongs to.
pub(in crate::run) async fn wait_with_output(
    mut child: Child,
    job: Option<&Job>,
    timeout: Duration,
) -> (String, Result<(), String>) {
    let streams = child.take_output().map(|Output { stdout, stderr }| [stderr, stdout]);
    let pumps = streams.map(|streams| streams.map(|stream| Pump::tail_only(stream, Masker::new(job, &child))));
    let ended = loop {
        match child.next().await {
            ChildEvent::Ended(ended) => break ended,
            ChildEvent::Vanished => return (String::new(), Err("its shim exited unexpectedly".to_owned())),
            ChildEvent::LeftBehind(_) | ChildEvent::Unkillable(_) => {}
        }
    };
    let (stderr, stdout) = match pumps {
        Some([stderr, stdout]) => tokio::join!(stderr.finish(), stdout.finish()),
        None => (None, None),
    };
    let lines: Vec<_> = stdout.iter().chain(&stderr).flat_map(|tail| tail.lines()).collect();
    let failure = ended.failure(timeout).map(|failure| match lines.last() {
        // The error is quoted in alerts.
        Some(line) if !line.is_empty() && !job.is_some_and(Job::withholds_output) => format!("{failure}: {line}"),
        _ => failure,
    });
    (lines.iter().flat_map(|line| [line, "\n"]).collect(), failure.map_or(Ok(()), Err))
}
