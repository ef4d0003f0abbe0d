//! Sends messages and descriptors over `SOCK_SEQPACKET` sockets (`unix(7)`). A message is sent whole or not at all, so
//! neither end ever waits in the middle of one.

use std::io::{self, IoSlice, IoSliceMut};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::net::{
    AddressFamily, RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, ReturnFlags, SendAncillaryBuffer,
    SendAncillaryMessage, SendFlags, SocketFlags, SocketType, recvmsg, sendmsg, socketpair,
};

/// Most spawn requests are shorter. The receive buffer is on the stack.
pub(super) const MAX_MESSAGE_LEN: usize = 8 * 1024;

const MAX_DESCRIPTORS: usize = 8;

#[derive(Debug)]
pub(super) enum Received {
    Message(Vec<u8>, Vec<OwnedFd>),
    /// No message is waiting.
    Nothing,
    Closed,
}

/// Creates a pair of non-blocking, close-on-exec sockets.
pub(super) fn pair() -> io::Result<(OwnedFd, OwnedFd)> {
    let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
    Ok(socketpair(AddressFamily::UNIX, SocketType::SEQPACKET, flags, None)?)
}

/// Sends one message with descriptors, without raising `SIGPIPE`.
pub(super) fn send(socket: impl AsFd, message: &[u8], descriptors: &[BorrowedFd<'_>]) -> io::Result<()> {
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(MAX_DESCRIPTORS))];
    let mut ancillary = SendAncillaryBuffer::new(&mut space);
    if !descriptors.is_empty() {
        let fits = ancillary.push(SendAncillaryMessage::ScmRights(descriptors));
        assert!(fits, "a message can carry at most {MAX_DESCRIPTORS} file descriptors");
    }
    rustix::io::retry_on_intr(|| sendmsg(&socket, &[IoSlice::new(message)], &mut ancillary, SendFlags::NOSIGNAL))?;
    Ok(())
}

/// Receives one message without blocking.
pub(super) fn receive(socket: impl AsFd) -> io::Result<Received> {
    let mut bytes = [0; MAX_MESSAGE_LEN];
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(MAX_DESCRIPTORS))];
    let mut ancillary = RecvAncillaryBuffer::new(&mut space);
    let received = rustix::io::retry_on_intr(|| {
        recvmsg(&socket, &mut [IoSliceMut::new(&mut bytes)], &mut ancillary, RecvFlags::CMSG_CLOEXEC)
    });
    let received = match received {
        Ok(received) => received,
        Err(rustix::io::Errno::AGAIN) => return Ok(Received::Nothing),
        // The peer closed its end with unread messages. The kernel reports this once, before the messages that the peer
        // had sent.
        Err(rustix::io::Errno::CONNRESET) => return receive(socket),
        Err(error) => return Err(error.into()),
    };
    let mut descriptors = Vec::new();
    for message in ancillary.drain() {
        if let RecvAncillaryMessage::ScmRights(rights) = message {
            descriptors.extend(rights);
        }
    }
    if received.bytes == 0 {
        return Ok(Received::Closed);
    }
    if received.flags.intersects(ReturnFlags::TRUNC | ReturnFlags::CTRUNC) {
        return Err(io::Error::new(io::ErrorKind::InvalidData, "received a truncated message"));
    }
    Ok(Received::Message(bytes[..received.bytes].to_vec(), descriptors))
}

/// Returns whether a failed send means that the other end is closed.
pub(super) fn is_disconnected(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::BrokenPipe | io::ErrorKind::ConnectionReset)
}

/// Blocks until a source is ready or the timeout expires. A signal ends the wait early.
pub(super) fn wait_any(sources: &mut [PollFd<'_>], timeout: Option<Timespec>) -> io::Result<()> {
    match poll(sources, timeout.as_ref()) {
        Ok(_) | Err(rustix::io::Errno::INTR) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// Like [`receive`], but blocks until a message arrives. Returns `None` if the other end is closed.
pub(super) fn receive_blocking(socket: &OwnedFd) -> io::Result<Option<(Vec<u8>, Vec<OwnedFd>)>> {
    loop {
        match receive(socket)? {
            Received::Message(message, descriptors) => return Ok(Some((message, descriptors))),
            Received::Nothing => wait_any(&mut [PollFd::new(socket, PollFlags::IN)], None)?,
            Received::Closed => return Ok(None),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn messages_survive_a_connection_reset() {
        let (ours, theirs) = pair().unwrap();
        send(&ours, b"one more order", &[]).unwrap();
        send(&theirs, b"it is over", &[]).unwrap();
        drop(theirs);
        assert_matches!(receive(&ours).unwrap(), Received::Message(message, _) if message == b"it is over");
        assert!(receive_blocking(&ours).unwrap().is_none());
    }

    #[test]
    fn messages_keep_their_boundaries_and_carry_descriptors() {
        let (ours, theirs) = pair().unwrap();
        assert_matches!(receive(&theirs).unwrap(), Received::Nothing);
        send(&ours, b"one", &[]).unwrap();
        send(&ours, b"two", &[ours.as_fd(), theirs.as_fd()]).unwrap();
        let Received::Message(bytes, descriptors) = receive(&theirs).unwrap() else { panic!("it was sent") };
        assert_eq!((bytes.as_slice(), descriptors.len()), (b"one".as_slice(), 0));
        let Received::Message(bytes, descriptors) = receive(&theirs).unwrap() else { panic!("it was sent") };
        assert_eq!((bytes.as_slice(), descriptors.len()), (b"two".as_slice(), 2));
        drop((ours, descriptors));
        // A process that another test has forked keeps the socket open until it executes its program.
        assert!(receive_blocking(&theirs).unwrap().is_none());
        assert_eq!(send(&theirs, b"late", &[]).unwrap_err().kind(), io::ErrorKind::BrokenPipe);
    }
}
