//! The builds that are compared: a release and the working tree.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use super::release::Release;
use crate::support::daemon::{Daemon, binary};
use crate::support::fleet::Fleet;
use crate::support::output::CommandOutput;

pub struct Build {
    pub binary: PathBuf,
    pub sources: PathBuf,
}

impl Build {
    pub fn current() -> Self {
        Self { binary: binary().into(), sources: env!("CARGO_MANIFEST_DIR").into() }
    }

    /// Compiles the latest release on first use, which takes minutes.
    pub fn released() -> Self {
        let release = Release::all().pop().unwrap();
        let script = Self::current().sources.join("tests/compat/build-release");
        let answer = CommandOutput::from(Command::new(script).arg(release.commit).output().unwrap());
        assert_eq!(answer.code, 0, "{}", answer.stderr);
        let sources = PathBuf::from(answer.stdout.trim_end());
        Self { binary: sources.join("cronlatch"), sources }
    }

    /// A command in the directory of its configuration file. Arguments are separated by spaces.
    pub fn command(&self, config: &Path, arguments: &str) -> Command {
        let mut command = Command::new(&self.binary);
        command.args(arguments.split_whitespace()).env("CRONLATCH_CONFIG", config);
        command.current_dir(config.parent().unwrap()).stdin(Stdio::null());
        command
    }

    pub fn run(&self, config: &Path, arguments: &str) -> CommandOutput {
        self.command(config, arguments).output().unwrap().into()
    }

    /// Like [`Self::run`], for a command that must succeed.
    #[track_caller]
    pub fn succeed(&self, config: &Path, arguments: &str) -> CommandOutput {
        let answer = self.run(config, arguments);
        assert_eq!(answer.code, 0, "cronlatch {arguments}: {answer:?}");
        answer
    }

    /// Starts a daemon from the host's own copy of the binary, which a test may replace.
    pub fn start(&self, fleet: &Fleet, host: &str, config: &str) -> Daemon {
        fleet.configure(host, config);
        fleet.install(host, &self.binary);
        fleet.start_installed(host, &[])
    }
}
