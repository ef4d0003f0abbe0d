//! Patched copies of a built program.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use super::root;
use crate::support::daemon::BINARY;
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

    /// Returns the output of a test that runs this program in place of [`BINARY`]. That path is compiled into the test
    /// binary, so a copy of the test binary is patched to use a link with a path of the same length.
    pub fn run_process_test(&self, name: &str) -> String {
        let link = Path::new(BINARY).with_file_name(format!("m{:08}", std::process::id()));
        std::os::unix::fs::symlink(self.path(), &link).unwrap();
        let patch = Patch { old: BINARY.to_owned(), new: link.display().to_string() };
        let tests = Self::patched(&std::env::current_exe().unwrap(), &[patch]);
        let CommandOutput { stdout, stderr, .. } =
            tests.command().args(["--include-ignored", "--exact", name]).output().unwrap().into();
        std::fs::remove_file(link).unwrap();
        stdout + &stderr
    }

    fn path(&self) -> PathBuf {
        self.scratch.path().join("cronlatch")
    }
}
