use std::fs;
use std::path::PathBuf;

use clap::{Args, CommandFactory};

use super::{Arguments, Failure};

/// Writes the manual, a page a command.
#[derive(Args, Debug)]
pub(super) struct Man {
    /// Directory for the pages; created if it does not exist
    #[arg(value_name = "DIRECTORY")]
    folder: PathBuf,
}

impl Man {
    pub(super) fn run(&self) -> Result<(), Failure> {
        let command = Arguments::command().disable_help_subcommand(true);
        let written = fs::create_dir_all(&self.folder).and_then(|()| clap_mangen::generate_to(command, &self.folder));
        written.map_err(|error| Failure::io(format!("cannot write to {}: {error}", self.folder.display())))
    }
}
