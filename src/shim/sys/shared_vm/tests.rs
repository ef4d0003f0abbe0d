//! Tests of the fast launcher, with real children.

use std::os::fd::{AsFd, OwnedFd};

use rustix::process::{WaitOptions, waitpid};

use super::*;
use crate::shim::socket::{self, Received};

/// Starts `program -c "exit 9"`. Returns the child and the parent's end of its setup socket.
fn spawn(launcher: &mut Launcher, program: &CStr, deadline: Duration) -> io::Result<(Pid, OwnedFd)> {
    let plan = ExecPlan {
        programs: vec![c"/nonexistent/sh".into(), program.into()],
        argv: vec![c"sh".into(), c"-c".into(), c"exit 9".into()],
        env: Vec::new(),
        directory: c"/".into(),
        stdin: c"/dev/null".into(),
        umask: Mode::empty(),
        deadline,
    };
    let (ours, theirs) = socket::pair()?;
    // Nothing is sent to this end, so it also serves as a channel without pending messages.
    let fd = theirs.as_fd();
    let pid = launcher.spawn(plan, &ChildFds { stdout: fd, stderr: fd, setup_socket: fd, channel: fd }, None)?;
    Ok((pid, ours))
}

/// Reaps the child. Returns its exit code and the messages that it sent.
fn reap((pid, setup_socket): (Pid, OwnedFd)) -> (i32, Vec<Vec<u8>>) {
    let (_, status) = waitpid(Some(pid), WaitOptions::empty()).unwrap().unwrap();
    let messages = std::iter::from_fn(|| match socket::receive(&setup_socket).unwrap() {
        Received::Message(message, _) => Some(message),
        Received::Nothing | Received::Closed => None,
    });
    (status.exit_status().unwrap(), messages.collect())
}

#[test]
fn the_stack_is_reused_only_after_the_previous_child_is_reaped() {
    let mut launcher = Launcher::default();
    for _ in 0..3 {
        let child = spawn(&mut launcher, c"/bin/sh", Duration::MAX).unwrap();
        let refused = spawn(&mut launcher, c"/bin/sh", Duration::MAX).unwrap_err();
        assert_eq!(refused.kind(), io::ErrorKind::ResourceBusy);
        assert_eq!(reap(child), (9, vec![setup::EXECUTING.to_vec()]));
    }
    launcher.free_if_reaped();
    assert!(launcher.child.is_none());
}

#[test]
fn a_failed_exec_requests_a_retry_and_leaves_errno_alone() {
    nix::errno::Errno::clear();
    let child = spawn(&mut Launcher::default(), c"/nonexistent", Duration::MAX).unwrap();
    assert_eq!(reap(child), (setup::NOT_EXECUTED, vec![setup::EXECUTING.to_vec(), setup::RETRY.to_vec()]));
    assert_eq!(nix::errno::Errno::last_raw(), 0);
}

#[test]
fn nothing_is_executed_after_the_deadline() {
    let child = spawn(&mut Launcher::default(), c"/bin/sh", Duration::ZERO).unwrap();
    assert_eq!(reap(child), (setup::NOT_EXECUTED, vec![setup::RETRY.to_vec()]));
}
