//! `cronlatch man`: writes one manual page per command, for packaging.

use std::path::{Path, PathBuf};
use std::{fs, io};

use clap::{Args, Command, CommandFactory};

use super::Arguments;
use crate::cli::Failure;

const SEE_ALSO: &str =
    ".SH SEE ALSO\nThe full manual is in /usr/share/doc/cronlatch/docs, or in docs/ of the source.\n";

#[derive(Args, Debug)]
pub(super) struct Man {
    /// Directory for the pages; created if it does not exist
    #[arg(value_name = "DIRECTORY")]
    folder: PathBuf,
}

impl Man {
    pub(super) fn run(&self) -> Result<(), Failure> {
        let mut command = Arguments::command().disable_help_subcommand(true);
        command.build();
        let written = fs::create_dir_all(&self.folder).and_then(|()| write_pages(command, &self.folder));
        written.map_err(|error| Failure::io(format!("cannot write to {}: {error}", self.folder.display())))
    }
}

/// Writes the pages of a command and its subcommands.
fn write_pages(mut command: Command, directory: &Path) -> io::Result<()> {
    for subcommand in command.get_subcommands().filter(|subcommand| !subcommand.is_hide_set()) {
        write_pages(subcommand.clone(), directory)?;
    }
    // The generated synopsis omits option values and the `--` that `lock` requires.
    let usage = command.render_usage().to_string().replacen("Usage: ", "", 1);
    let page = clap_mangen::Man::new(command.override_usage(usage));
    let page = page.source(concat!("cronlatch ", env!("CARGO_PKG_VERSION")));
    let mut text = Vec::new();
    page.render(&mut text)?;
    let text = String::from_utf8_lossy(&text).replace(".SH EXTRA\n", ".SH NOTES\n");
    fs::write(directory.join(page.get_filename()), text + SEE_ALSO)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_has_the_usage_line_and_examples_of_the_help() {
        let directory = tempfile::tempdir().unwrap();
        Man { folder: directory.path().to_owned() }.run().unwrap();
        let page = fs::read_to_string(directory.path().join("cronlatch-lock.1")).unwrap();
        assert!(page.contains(r"[OPTIONS] <RESOURCE> \-\- <COMMAND>..."), "{page}");
        assert!(page.contains(".SH NOTES\nExamples:"), "{page}");
        assert!(directory.path().join("cronlatch-runs-show.1").exists());
    }
}
