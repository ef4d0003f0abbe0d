//! Lets a job that runs as another user open `/dev/stdout`, `/dev/stderr` and `/dev/stdin`.
//!
//! Opening these paths reopens the pipe behind the descriptor, and the kernel checks the pipe's owner and mode. A pipe
//! that root created has mode 0600 (`proc_pid_fd(5)`).

use std::os::fd::OwnedFd;

use nix::unistd::{Uid, fchown};
use rustix::fs::{FsWord, Mode, fchmod, fstat, fstatfs};

use super::Streams;

/// The file system of anonymous pipes (`statfs(2)`).
const PIPEFS_MAGIC: FsWord = 0x5049_5045;

/// Must be called before the process gives up root. Errors are ignored, because the inherited descriptors work anyway.
pub(super) fn allow_reopening(streams: &Streams, user: Uid, are_private: bool) {
    for output in [&streams.stdout, &streams.stderr] {
        if are_private {
            fchown(output, Some(user), None).ok();
        } else {
            add_to_pipe_mode(output, Mode::WGRP | Mode::WOTH).ok();
        }
    }
    if let Some(input) = &streams.stdin {
        add_to_pipe_mode(input, Mode::RGRP | Mode::ROTH).ok();
    }
}

/// The streams of `cronlatch run` are shared with its caller. The job gets only the direction that it already has, so
/// it cannot write into the caller's input. Files, named pipes and terminals are left alone: other users could open
/// them by path, whereas an anonymous pipe is reachable only through a process that holds it.
fn add_to_pipe_mode(stream: &OwnedFd, access: Mode) -> rustix::io::Result<()> {
    if fstatfs(stream)?.f_type == PIPEFS_MAGIC {
        fchmod(stream, Mode::from_raw_mode(fstat(stream)?.st_mode) | access)?;
    }
    Ok(())
}
