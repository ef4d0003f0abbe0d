//! What is heard between the request for a run and its start.

use std::io;
use std::time::Duration;

use super::link::Link;
use super::spawner::{SpawnError, exhausted};
use super::wire::{Order, Report};

/// How long a start that was given up may take to say whether it has happened. A shim that is so slow
/// is stopped; it is killed, and its tree with it.
const LAST_WORD: Duration = Duration::from_secs(2);

/// What is said of a fork server that has not forked in time.
pub(super) const SILENT: &str = "the fork server is not responding";

/// Waits until the program is executed, or won't be; `None` if no shim was forked for it.
pub(super) async fn wait_for_start(link: &mut Link) -> Result<Option<i32>, SpawnError> {
    loop {
        match link.next().await {
            Ok(Some(Report::Started { pid })) => return Ok(Some(pid)),
            Ok(Some(Report::NotStarted(why))) => return Err(why.into()),
            Ok(Some(_)) => {}
            Ok(None) if link.has_spoken() => return Err(SpawnError::Vanished),
            Ok(None) => return Ok(None),
            // A shim that could not be made ours could not be killed either, if it had to be.
            Err(error) => {
                return match give_up(link).await {
                    Err(SpawnError::TooLate) => Err(exhausted(error)),
                    other => other.map(Some),
                };
            }
        }
    }
}

/// Kills what is being started, and waits for its last word.
pub(super) async fn give_up(link: &mut Link) -> Result<i32, SpawnError> {
    link.order(Order::Kill);
    match tokio::time::timeout(LAST_WORD, last_word(link)).await {
        Ok(said) => said,
        // Nor is anything executed that a fork server that stands still has not forked by now.
        Err(_) if link.shut_before_first_word() => Err(SpawnError::Exhausted(SILENT.to_owned())),
        Err(_) => {
            link.kill_shim();
            Err(SpawnError::Vanished)
        }
    }
}

async fn last_word(link: &mut Link) -> Result<i32, SpawnError> {
    loop {
        match link.next().await {
            Ok(Some(Report::NotStarted(why))) => return Err(why.into()),
            // It was faster; it is killed now.
            Ok(Some(Report::Started { pid })) => return Ok(pid),
            Ok(Some(_)) => {}
            Ok(None) if link.has_spoken() => return Err(SpawnError::Vanished),
            Ok(None) => return Err(SpawnError::TooLate),
            // What was said could not be taken in; more may follow.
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
    use crate::shim::shims::Shims;
    use crate::shim::socket::{self, LONGEST, Received};
    use crate::shim::wire::{NotStarted, encode};

    const READY: Report = Report::Ready { pid: 7 };

    fn channel() -> (Link, OwnedFd) {
        let (ours, theirs) = socket::pair().unwrap();
        (Link::new(ours, Shims::default()).unwrap(), theirs)
    }

    fn say(shim: &OwnedFd, report: &Report) {
        let itself = pidfd_open(getpid(), PidfdFlags::empty()).unwrap();
        let descriptors = [itself.as_fd()];
        let is_first = matches!(report, Report::Ready { .. });
        socket::send(shim, &encode(report), if is_first { &descriptors } else { &[] }).unwrap();
    }

    #[tokio::test]
    async fn a_channel_that_closes_without_a_word_never_had_a_shim() {
        let (mut link, shim) = channel();
        drop(shim);
        assert!(matches!(wait_for_start(&mut link).await, Ok(None)));
        let (mut link, shim) = channel();
        drop(shim);
        assert!(matches!(give_up(&mut link).await, Err(SpawnError::TooLate)));
    }

    #[tokio::test]
    async fn a_channel_that_closes_after_any_word_leaves_it_open_what_was_done() {
        for word in [encode(&READY), b"of another version".to_vec()] {
            let (mut link, shim) = channel();
            socket::send(&shim, &word, &[]).unwrap();
            drop(shim);
            assert!(matches!(wait_for_start(&mut link).await, Err(SpawnError::Vanished)));
            let (mut link, shim) = channel();
            socket::send(&shim, &word, &[]).unwrap();
            drop(shim);
            assert!(matches!(give_up(&mut link).await, Err(SpawnError::Vanished)));
        }
    }

    #[tokio::test]
    async fn a_first_word_that_can_not_be_taken_in_comes_from_a_shim_all_the_same() {
        // Cut, as one is whose descriptor finds no room.
        let cut = vec![b' '; LONGEST + 1];
        let (mut link, shim) = channel();
        socket::send(&shim, &cut, &[]).unwrap();
        drop(shim);
        assert!(matches!(wait_for_start(&mut link).await, Err(SpawnError::Vanished)));
        let (mut link, shim) = channel();
        socket::send(&shim, &cut, &[]).unwrap();
        say(&shim, &Report::NotStarted(NotStarted::too_late()));
        assert!(matches!(wait_for_start(&mut link).await, Err(SpawnError::Exhausted(_))));
        assert!(matches!(socket::receive(&shim), Ok(Received::Message(..))), "the order to end");
    }

    #[tokio::test]
    async fn a_shim_that_comes_after_its_start_was_given_up_can_not_say_so() {
        let (mut link, shim) = channel();
        assert!(matches!(give_up(&mut link).await, Err(SpawnError::Exhausted(_))));
        assert!(matches!(socket::receive(&shim), Ok(Received::Message(..))), "the order to end");
        let said = socket::send(&shim, &encode(&READY), &[]);
        assert_eq!(said.unwrap_err().kind(), io::ErrorKind::BrokenPipe);
    }

    #[tokio::test]
    async fn a_shim_that_was_there_and_has_no_last_word_may_have_done_anything() {
        let (mut link, shim) = channel();
        socket::send(&shim, &encode(&READY), &[]).unwrap();
        assert!(matches!(give_up(&mut link).await, Err(SpawnError::Vanished)));
        drop(shim);
    }

    #[tokio::test]
    async fn a_shim_is_free_once_its_run_is_over_and_not_before() {
        let (mut link, shim) = channel();
        say(&shim, &READY);
        say(&shim, &Report::Started { pid: 7 });
        assert!(matches!(wait_for_start(&mut link).await, Ok(Some(7))));
        assert!(!link.is_free());
        say(&shim, &Report::NotStarted(NotStarted::too_late()));
        assert!(matches!(wait_for_start(&mut link).await, Err(SpawnError::TooLate)));
        assert!(link.is_free());
        assert!(link.hand_over(b"the next", &[]).unwrap());
        assert!(!link.is_free());
        drop(shim);
    }
}
