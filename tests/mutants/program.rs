//! Patched copies of a built program.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use super::root;
use crate::support::daemon::BINARY_VARIABLE;
use crate::support::output::CommandOutput;
use crate::support::scratch::{CleanupSignal, Scratch};

/// Replaces a string in a program with another of the same length.
pub struct Patch {
    pub old: String,
    pub new: String,
}

/// Asserts that the patches would apply to this test binary, which takes much less time than applying them.
pub fn assert_applicable(patches: impl IntoIterator<Item = Patch>) {
    let strings: BTreeSet<_> = patches.into_iter().map(|patch| patch.old).collect();
    let mut command = Command::new("python3");
    command.arg(root().join("tests/mutants/patch.py")).arg("--check").arg(std::env::current_exe().unwrap());
    let output = CommandOutput::from(command.args(strings).output().unwrap());
    assert_eq!(output.code, 0, "{}", output.stderr);
}

/// A copy of a program. Dropping it removes the copy and kills the processes in its directory.
pub struct Program {
    scratch: Scratch,
}

impl Program {
    /// Another process writes the copy. If this one did, a concurrent fork could inherit the descriptor, and executing
    /// the copy would fail with ETXTBSY.
    pub fn patched(original: &Path, patches: &[Patch]) -> Self {
        let program = Self { scratch: Scratch::new("mutant", CleanupSignal::Kill) };
        let mut command = Command::new("python3");
        command.arg(root().join("tests/mutants/patch.py")).arg(original).arg(program.path());
        command.args(patches.iter().flat_map(|patch| [&patch.old, &patch.new]));
        let output = CommandOutput::from(command.output().unwrap());
        assert_eq!(output.code, 0, "cannot patch {}: {}", original.display(), output.stderr);
        program
    }

    pub fn command(&self) -> Command {
        let mut command = Command::new(self.path());
        command.current_dir(self.scratch.path()).stdin(Stdio::null());
        command
    }

    /// Returns the output of a process test that runs against this program.
    pub fn run_process_test(&self, name: &str) -> String {
        let mut test = Command::new(std::env::current_exe().unwrap());
        test.args(["--include-ignored", "--exact", name]).env(BINARY_VARIABLE, self.path());
        let CommandOutput { stdout, stderr, .. } = test.output().unwrap().into();
        stdout + &stderr
    }

    fn path(&self) -> PathBuf {
        self.scratch.path().join("cronlatch")
    }
}
