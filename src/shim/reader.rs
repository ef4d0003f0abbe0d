use std::io::{self, BufReader};
use std::process::{Child, ChildStdout, Command, ExitStatus, Stdio};

/// A program of the system whose output a command reads; it says on this process' standard error what it has to
/// say. Not for jobs: it runs as whoever calls, and nothing but the end of its output ends it.
#[derive(Debug)]
pub struct Reader {
    child: Child,
    output: BufReader<ChildStdout>,
}

impl Reader {
    /// Starts it, found by `PATH`, with nothing on its standard input.
    ///
    /// # Errors
    /// It is not there, or can't be started.
    pub fn start(program: &str, arguments: &[String]) -> io::Result<Self> {
        let mut child = Command::new(program).args(arguments).stdin(Stdio::null()).stdout(Stdio::piped()).spawn()?;
        let output =
            child.stdout.take().ok_or_else(|| io::Error::other("cannot capture the program's standard output"))?;
        Ok(Self { child, output: BufReader::new(output) })
    }

    /// Its standard output.
    pub fn output(&mut self) -> &mut BufReader<ChildStdout> {
        &mut self.output
    }

    /// Closes its output and waits for its end.
    ///
    /// # Errors
    /// It can't be waited for.
    pub fn finish(mut self) -> io::Result<ExitStatus> {
        drop(self.output);
        self.child.wait()
    }
}
