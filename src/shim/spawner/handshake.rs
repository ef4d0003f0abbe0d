//! Waits for a shim to report whether it has started a request.

use std::io;
use std::time::Duration;

use rustix::io::Errno;

use super::channel::ShimChannel;
use super::{SpawnError, exhausted};
use crate::shim::wire::{Control, Report};

/// How long a shim has to report the outcome of a cancelled start. One that takes longer must have been stopped, so it
/// is killed, and its tree with it.
pub(super) const CANCEL_TIMEOUT: Duration = Duration::from_secs(2);

/// Waits until this process has the shim's pidfd, without which the shim could not be killed if that became necessary.
/// Returns false if no shim was forked. Cancel safe: a shim exits when its channel is closed.
pub(super) async fn wait_until_ready(channel: &mut ShimChannel) -> Result<bool, SpawnError> {
    while !channel.is_ready() {
        match channel.next().await {
            // A fork server that cannot fork reports the reason before it closes the channel.
            Ok(Some(Report::NotStarted(failure))) => return Err(failure.into()),
            Ok(Some(_)) => {}
            Ok(None) => return Ok(false),
            // The kernel has dropped the pidfd.
            Err(error) if error.kind() == io::ErrorKind::InvalidData => return Err(exhausted(Errno::MFILE.into())),
            Err(error) => return Err(exhausted(error)),
        }
    }
    Ok(true)
}

/// Waits for the outcome of a start, and returns the PID of the main process. Cancel safe.
pub(super) async fn wait_for_start(channel: &mut ShimChannel) -> Result<i32, SpawnError> {
    loop {
        match channel.next().await {
            Ok(Some(Report::Started { pid })) => return Ok(pid),
            Ok(Some(Report::NotStarted(failure))) => return Err(failure.into()),
            Ok(Some(_)) => {}
            Ok(None) | Err(_) => return Err(SpawnError::Vanished),
        }
    }
}

/// Cancels a start and waits for its outcome. A program that has started first is being killed.
pub(super) async fn cancel_start(channel: &mut ShimChannel) -> Result<i32, SpawnError> {
    channel.send_control(Control::Kill);
    tokio::time::timeout(CANCEL_TIMEOUT, wait_for_start(channel)).await.unwrap_or_else(|_| {
        channel.kill_shim();
        Err(SpawnError::Vanished)
    })
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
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
    async fn a_channel_that_closes_before_ready_never_had_a_shim() {
        let (mut channel, shim) = connect();
        drop(shim);
        assert_matches!(wait_until_ready(&mut channel).await, Ok(false));
    }

    #[tokio::test]
    async fn a_channel_that_closes_after_ready_has_an_unknown_outcome() {
        for is_cancelled in [false, true] {
            let (mut channel, shim) = connect();
            send_report(&shim, &READY);
            assert_matches!(wait_until_ready(&mut channel).await, Ok(true));
            drop(shim);
            let outcome =
                if is_cancelled { cancel_start(&mut channel).await } else { wait_for_start(&mut channel).await };
            assert_matches!(outcome, Err(SpawnError::Vanished));
        }
    }

    #[tokio::test]
    async fn a_truncated_first_message_means_that_descriptors_are_short() {
        // Truncated, like a message whose descriptor exceeds the open file limit.
        let (mut channel, shim) = connect();
        socket::send(&shim, &vec![b' '; MAX_MESSAGE_LEN + 1], &[]).unwrap();
        assert_matches!(wait_until_ready(&mut channel).await, Err(SpawnError::Exhausted(_)));
        assert!(matches!(socket::receive(&shim), Ok(Received::Nothing)), "the shim was asked for nothing");
    }

    #[tokio::test]
    async fn a_ready_shim_that_ignores_cancellation_has_an_unknown_outcome() {
        let (mut channel, shim) = connect();
        socket::send(&shim, &encode(&READY), &[]).unwrap();
        assert_matches!(cancel_start(&mut channel).await, Err(SpawnError::Vanished));
        drop(shim);
    }

    #[tokio::test]
    async fn a_shim_is_idle_only_after_its_final_report() {
        let (mut channel, shim) = connect();
        send_report(&shim, &READY);
        send_report(&shim, &Report::Started { pid: 7 });
        assert_matches!(wait_for_start(&mut channel).await, Ok(7));
        assert!(!channel.is_idle());
        send_report(&shim, &Report::NotStarted(NotStarted::too_late()));
        assert_matches!(wait_for_start(&mut channel).await, Err(SpawnError::TooLate));
        assert!(channel.is_idle());
        assert!(channel.send_spawn(b"the next", &[]).unwrap());
        assert!(!channel.is_idle());
        drop(shim);
    }
}
