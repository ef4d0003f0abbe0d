//! Reads files that contain secrets, after checking their type and permissions.

use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

/// The reason a password file cannot be used. Messages never quote its contents.
#[derive(Debug, thiserror::Error)]
pub enum InvalidPasswordFile {
    /// It does not exist, or this user cannot read it.
    #[error("Cannot read the file: {0}.")]
    Unreadable(#[from] io::Error),
    /// It is a directory, device or pipe.
    #[error("This is not a regular file.")]
    Irregular,
    /// All users can read or write it. Contains the file mode.
    #[error("The file is readable or writable by all users (mode {:04o}).", .0 & 0o7777)]
    Open(u32),
    /// Its first line is empty.
    #[error("The first line of the file is empty.")]
    Empty,
}

impl InvalidPasswordFile {
    /// Returns the suggested fix.
    pub fn remedy(&self, path: &Path) -> String {
        match self {
            Self::Unreadable(error) if error.kind() == io::ErrorKind::NotFound => {
                "Create it with the password on the first line.".to_owned()
            }
            Self::Unreadable(_) => "Make it readable by the user that runs cronlatch.".to_owned(),
            Self::Irregular => "Specify a file that has the password on its first line.".to_owned(),
            Self::Open(_) => format!("Run `chmod 640 {}`.", path.display()),
            Self::Empty => "Put the password on that line.".to_owned(),
        }
    }
}

const MAX_BYTES: u64 = 64 * 1024;

/// Returns the first line of a password file.
pub fn read_password(path: &Path) -> Result<String, InvalidPasswordFile> {
    match read_secret(path)?.lines().next() {
        Some(password) if !password.is_empty() => Ok(password.to_owned()),
        _ => Err(InvalidPasswordFile::Empty),
    }
}

pub fn read_secret(path: &Path) -> Result<String, InvalidPasswordFile> {
    const OTHERS: u32 = 0o006;
    // Check the type first, because opening a named pipe blocks until it has a writer.
    if !std::fs::metadata(path)?.is_file() {
        return Err(InvalidPasswordFile::Irregular);
    }
    let file = File::open(path)?;
    let mode = file.metadata()?.permissions().mode();
    if mode & OTHERS != 0 {
        return Err(InvalidPasswordFile::Open(mode));
    }
    let mut text = String::new();
    file.take(MAX_BYTES).read_to_string(&mut text)?;
    Ok(text)
}
