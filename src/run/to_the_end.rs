use std::time::Duration;

use super::pump::Pump;
use crate::clock::human;
use crate::shim::{Child, ChildEvent, Exit, Output};

/// Waits for the end of a process that is no run; `within` is the time that its deadline has left it.
///
/// # Errors
/// It did not end well: how, and the last line that it has written, to its standard error if there is one: which of two
/// streams was written to last, nobody can tell.
///
/// # Cancel safety
/// Dropped, its processes are killed.
pub async fn to_the_end(mut child: Child, within: Duration) -> Result<(), String> {
    let output = child.take_output();
    let tails = output.map(|Output { stdout, stderr }| [stderr, stdout].map(Pump::for_tail_alone));
    let ended = loop {
        match child.next().await {
            ChildEvent::Ended(ended) => break ended,
            ChildEvent::Vanished => return Err("its shim exited unexpectedly".to_owned()),
            ChildEvent::LeftBehind(_) | ChildEvent::Unkillable(_) => {}
        }
    };
    let tail = match tails {
        Some([stderr, stdout]) => {
            let (complaint, words) = tokio::join!(stderr.finish(), stdout.finish());
            complaint.or(words)
        }
        None => None,
    };
    let how = match ended.exit {
        Exit::Code(0) if ended.by_itself.is_none() => return Ok(()),
        _ if ended.by_itself.is_some() => {
            format!("timed out after {}", human(within))
        }
        Exit::Code(code) => format!("exit code {code}"),
        Exit::Signal(signal) => format!("terminated by signal {signal}"),
    };
    let last = tail.as_deref().and_then(|tail| tail.lines().next_back()).unwrap_or_default();
    Err(if last.is_empty() { how } else { format!("{how}: {last}") })
}
