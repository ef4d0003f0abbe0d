//! `cronlatch completions`: prints a shell completion script.

use clap::{Args, CommandFactory};
use clap_complete::Shell;

use super::Arguments;
use crate::cli::{Failure, print};

#[derive(Args, Debug)]
pub(super) struct Completions {
    /// The shell to generate completions for
    #[arg(value_name = "SHELL")]
    shell: Shell,
}

impl Completions {
    pub(super) fn run(&self) -> Result<(), Failure> {
        let mut script = Vec::new();
        clap_complete::generate(self.shell, &mut Arguments::command(), env!("CARGO_PKG_NAME"), &mut script);
        print(&String::from_utf8_lossy(&script))
    }
}
