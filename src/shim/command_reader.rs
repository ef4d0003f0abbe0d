//! Reads the output of a system program, such as `journalctl`.

use std::io::{self, BufReader};
use std::process::{Child, ChildStdout, Command, ExitStatus, Stdio};

/// A running program whose standard output is being read. It shares this process's standard error.
///
/// It is not meant for jobs: the program runs as the current user, without a shim, and is never signalled.
#[derive(Debug)]
pub struct CommandReader {
    child: Child,
    output: BufReader<ChildStdout>,
}

impl CommandReader {
    /// Starts `program`, which is searched for in `PATH`, with empty standard input.
    pub fn start(program: &str, arguments: &[String]) -> io::Result<Self> {
        let mut child = Command::new(program).args(arguments).stdin(Stdio::null()).stdout(Stdio::piped()).spawn()?;
        let output =
            child.stdout.take().ok_or_else(|| io::Error::other("cannot capture the program's standard output"))?;
        Ok(Self { child, output: BufReader::new(output) })
    }

    /// Returns the program's standard output.
    pub fn output(&mut self) -> &mut BufReader<ChildStdout> {
        &mut self.output
    }

    /// Closes the output and waits for the program to exit.
    pub fn finish(mut self) -> io::Result<ExitStatus> {
        drop(self.output);
        self.child.wait()
    }
}
