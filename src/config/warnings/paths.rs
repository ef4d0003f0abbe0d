//! Checks that the files, programs and directories named in the configuration exist on this host.

use std::fs;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use super::commands::is_command_line;
use crate::config::document::{Field, Located, Location, find_expansion};
use crate::config::http::tokens::read_tokens;
use crate::config::main_file::MainFile;
use crate::config::password_file::read_password;
use crate::config::problem::Problem;
use crate::config::raw_job::RawJob;
use crate::config::webhooks::{read_headers_file, read_url_file};
use crate::job::{Command, Stdin};

/// Holds the credentials of a systemd unit, which exist only while the unit is running.
const CREDENTIALS: &str = "/run/credentials";

/// Returns errors, not warnings, for a file with secrets that cannot be used.
pub fn check_secret_files(main: &MainFile) -> Vec<Problem> {
    let password = checkable(&main.database.password_file).and_then(|file| {
        let error = read_password(&file.value).err()?;
        Some(file.location.problem(error.to_string(), error.remedy(&file.value)))
    });
    let tokens = checkable(&main.token_file).and_then(|file| {
        let refusal = read_tokens(&file.value).err()?;
        Some(file.location.problem(refusal.error.to_string(), refusal.remedy(&file.value)))
    });
    let webhooks = &main.inherited.webhooks;
    let urls = webhooks.url_files.iter().filter_map(checkable).map(|file| (file, read_url_file(&file.value).err()));
    let headers = webhooks.headers_files.iter().filter_map(checkable);
    let headers = headers.map(|file| (file, read_headers_file(&file.value).err()));
    let webhooks = urls
        .chain(headers)
        .filter_map(|(file, error)| error.map(|error| file.location.problem(error.message, error.remedy)));
    password.into_iter().chain(tokens).chain(webhooks).collect()
}

fn checkable(file: &Field<PathBuf>) -> Option<&Located<PathBuf>> {
    file.located().filter(|file| !file.value.starts_with(CREDENTIALS) || file.value.exists())
}

/// Warns about missing paths. A path that cannot be inspected may exist, so it is not reported.
pub fn warnings(keys: &RawJob) -> Vec<Problem> {
    const REMEDY: &str = "Create it before the job is due, or correct the path.";
    let directory = keys
        .process
        .directory
        .located()
        .and_then(|dir| Some(dir.location.problem(check_directory(&dir.value)?, REMEDY)));
    let env_file = keys.process.env_file.located().map(|file| (&file.value, &file.location));
    let stdin = keys.process.stdin.located().and_then(|stdin| match &stdin.value {
        Stdin::File(file) => Some((file, &stdin.location)),
        Stdin::Empty | Stdin::Text(_) => None,
    });
    let files = env_file.into_iter().chain(stdin);
    let files = files.filter_map(|(file, location)| Some(location.problem(check_file(file)?, REMEDY)));
    directory.into_iter().chain(files).collect()
}

pub fn check_command(command: &Command, location: &Location) -> Option<Problem> {
    let Command::Argv(argv) = command else { return None };
    let program = argv.first().filter(|program| !is_command_line(program))?;
    let message = check_program(Path::new(program))?;
    Some(location.problem(message, "Install it before the job is due, or correct the path."))
}

fn check_program(path: &Path) -> Option<String> {
    if !path.is_absolute() {
        return None;
    }
    match fs::metadata(path) {
        Ok(metadata) if metadata.is_file() && metadata.permissions().mode() & 0o111 != 0 => None,
        Ok(_) => Some(format!("On this host, {} is not executable.", path.display())),
        Err(error) => is_not_found(path, &error).then(|| format!("On this host, {} does not exist.", path.display())),
    }
}

fn check_directory(path: &Path) -> Option<String> {
    match fs::metadata(path) {
        Ok(metadata) => (!metadata.is_dir()).then(|| "This is not a directory on this host.".to_owned()),
        Err(error) => is_not_found(path, &error).then(|| "The directory does not exist on this host.".to_owned()),
    }
}

/// Pipes and devices are accepted.
fn check_file(path: &Path) -> Option<String> {
    match fs::metadata(path) {
        Ok(metadata) => metadata.is_dir().then(|| format!("On this host, {} is a directory.", path.display())),
        Err(error) => is_not_found(path, &error).then(|| format!("On this host, {} does not exist.", path.display())),
    }
}

/// A path with a variable has its own warning, which explains why it is missing.
fn is_not_found(path: &Path, error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory)
        && find_expansion(&path.to_string_lossy()).is_none()
}
