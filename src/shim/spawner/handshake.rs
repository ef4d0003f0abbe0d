//! Waits for a shim to report whether it has started a request.

use std::io;
use std::time::Duration;

use super::channel::ShimChannel;
use super::{SpawnError, exhausted};
use crate::shim::wire::{Control, Report};

/// How long a shim has to report the outcome of a cancelled start. One that takes longer must have been stopped, so it
/// is killed, and its tree with it.
const CANCEL_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) const FORK_SERVER_UNRESPONSIVE: &str = "the fork server is not responding";

/// Waits for the outcome of a start. Returns the PID of the main process, or `None` if no shim was forked.
pub(super) async fn wait_for_start(channel: &mut ShimChannel) -> Result<Option<i32>, SpawnError> {
    loop {
        match channel.next().await {
            Ok(Some(Report::Started { pid })) => return Ok(Some(pid)),
            Ok(Some(Report::NotStarted(failure))) => return Err(failure.into()),
            Ok(Some(_)) => {}
            Ok(None) if channel.has_received() => return Err(SpawnError::Vanished),
            Ok(None) => return Ok(None),
            // Without its pidfd the shim could not be killed if that became necessary, so the start is cancelled.
            Err(error) => {
                return match cancel_start(channel).await {
                    Err(SpawnError::TooLate) => Err(exhausted(error)),
                    other => other.map(Some),
                };
            }
        }
    }
}

/// Cancels a start and waits for its outcome.
pub(super) async fn cancel_start(channel: &mut ShimChannel) -> Result<i32, SpawnError> {
    channel.send_control(Control::Kill);
    match tokio::time::timeout(CANCEL_TIMEOUT, wait_for_outcome(channel)).await {
        Ok(outcome) => outcome,
        // The fork server is stalled. If it forks the shim later, that shim executes nothing.
        Err(_) if channel.shut_down_if_unanswered() => Err(SpawnError::Exhausted(FORK_SERVER_UNRESPONSIVE.to_owned())),
        Err(_) => {
            channel.kill_shim();
            Err(SpawnError::Vanished)
        }
    }
}

async fn wait_for_outcome(channel: &mut ShimChannel) -> Result<i32, SpawnError> {
    loop {
        match channel.next().await {
            Ok(Some(Report::NotStarted(failure))) => return Err(failure.into()),
            // The program started first, and is now being killed.
            Ok(Some(Report::Started { pid })) => return Ok(pid),
            Ok(Some(_)) => {}
            Ok(None) if channel.has_received() => return Err(SpawnError::Vanished),
            Ok(None) => return Err(SpawnError::TooLate),
            // The message was truncated, but more may follow.
            Err(error) if error.kind() == io::ErrorKind::InvalidData => {}
            Err(_) => return Err(SpawnError::Vanished),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::fd::{AsFd, OwnedFd};

    use rustix::process::{PidfdFlags, getpid, pidfd_open};

    use super::*;
    use crate::shim::socket::{self, MAX_MESSAGE_LEN, Received};
    use crate::shim::spawner::registry::ShimRegistry;
    use crate::shim::wire::{NotStarted, encode};

    const READY: Report = Report::Ready { pid: 7 };

    fn connect() -> (ShimChannel, OwnedFd) {
        let (ours, theirs) = socket::pair().unwrap();
        (ShimChannel::new(ours, ShimRegistry::default()).unwrap(), theirs)
    }

    fn send_report(shim: &OwnedFd, report: &Report) {
        let pidfd = pidfd_open(getpid(), PidfdFlags::empty()).unwrap();
        let descriptors = [pidfd.as_fd()];
        let is_first = matches!(report, Report::Ready { .. });
        socket::send(shim, &encode(report), if is_first { &descriptors } else { &[] }).unwrap();
    }

    #[tokio::test]
    async fn a_channel_that_closes_without_a_message_never_had_a_shim() {
        let (mut channel, shim) = connect();
        drop(shim);
        assert!(matches!(wait_for_start(&mut channel).await, Ok(None)));
        let (mut channel, shim) = connect();
        drop(shim);
        assert!(matches!(cancel_start(&mut channel).await, Err(SpawnError::TooLate)));
    }

    #[tokio::test]
    async fn a_channel_that_closes_after_any_message_has_an_unknown_outcome() {
        for message in [encode(&READY), b"of another version".to_vec()] {
            let (mut channel, shim) = connect();
            socket::send(&shim, &message, &[]).unwrap();
            drop(shim);
            assert!(matches!(wait_for_start(&mut channel).await, Err(SpawnError::Vanished)));
            let (mut channel, shim) = connect();
            socket::send(&shim, &message, &[]).unwrap();
            drop(shim);
            assert!(matches!(cancel_start(&mut channel).await, Err(SpawnError::Vanished)));
        }
    }

    #[tokio::test]
    async fn a_truncated_first_message_still_proves_that_a_shim_exists() {
        // Truncated, like a message whose descriptor exceeds the open file limit.
        let oversized = vec![b' '; MAX_MESSAGE_LEN + 1];
        let (mut channel, shim) = connect();
        socket::send(&shim, &oversized, &[]).unwrap();
        drop(shim);
        assert!(matches!(wait_for_start(&mut channel).await, Err(SpawnError::Vanished)));
        let (mut channel, shim) = connect();
        socket::send(&shim, &oversized, &[]).unwrap();
        send_report(&shim, &Report::NotStarted(NotStarted::too_late()));
        assert!(matches!(wait_for_start(&mut channel).await, Err(SpawnError::Exhausted(_))));
        assert!(matches!(socket::receive(&shim), Ok(Received::Message(..))), "the kill message");
    }

    #[tokio::test]
    async fn a_shim_forked_after_cancellation_cannot_report_ready() {
        let (mut channel, shim) = connect();
        assert!(matches!(cancel_start(&mut channel).await, Err(SpawnError::Exhausted(_))));
        assert!(matches!(socket::receive(&shim), Ok(Received::Message(..))), "the kill message");
        let outcome = socket::send(&shim, &encode(&READY), &[]);
        assert_eq!(outcome.unwrap_err().kind(), io::ErrorKind::BrokenPipe);
    }

    #[tokio::test]
    async fn a_ready_shim_that_ignores_cancellation_has_an_unknown_outcome() {
        let (mut channel, shim) = connect();
        socket::send(&shim, &encode(&READY), &[]).unwrap();
        assert!(matches!(cancel_start(&mut channel).await, Err(SpawnError::Vanished)));
        drop(shim);
    }

    #[tokio::test]
    async fn a_shim_is_idle_only_after_its_final_report() {
        let (mut channel, shim) = connect();
        send_report(&shim, &READY);
        send_report(&shim, &Report::Started { pid: 7 });
        assert!(matches!(wait_for_start(&mut channel).await, Ok(Some(7))));
        assert!(!channel.is_idle());
        send_report(&shim, &Report::NotStarted(NotStarted::too_late()));
        assert!(matches!(wait_for_start(&mut channel).await, Err(SpawnError::TooLate)));
        assert!(channel.is_idle());
        assert!(channel.send_spawn(b"the next", &[]).unwrap());
        assert!(!channel.is_idle());
        drop(shim);
    }
}
