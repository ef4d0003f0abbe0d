//! Commands as the main process of a container.

use std::fs;
use std::process::{Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};

use crate::support::daemon::binary;
use crate::support::wait::{WAIT_TIMEOUT, eventually_some};

#[test]
#[ignore = "needs root with namespaces"]
fn a_waiting_command_ends_on_a_signal() {
    for (signal, code) in [(Signal::INT, 130), (Signal::TERM, 143)] {
        let mut command = Command::new("unshare");
        command.args(["--pid", "--kill-child"]).arg(binary()).args(["import", "-"]);
        let mut parent = command.stdin(Stdio::piped()).spawn().unwrap();
        let children = format!("/proc/{0}/task/{0}/children", parent.id());
        let init = eventually_some("the command starts", WAIT_TIMEOUT, || {
            Pid::from_raw(fs::read_to_string(&children).unwrap().trim().parse().ok()?)
        });

        // A signal is discarded until the command has installed its handler.
        eventually_some("the command exits", WAIT_TIMEOUT, || {
            kill_process(init, signal).ok();
            parent.try_wait().unwrap()
        });

        assert_eq!(parent.wait().unwrap().code(), Some(code));
    }
}
