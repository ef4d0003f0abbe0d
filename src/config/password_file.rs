//! Reads files that contain secrets, after checking their type and permissions.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use super::problem::USE_SUDO;
use crate::text::{self, Text};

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
            Self::Unreadable(error) if error.kind() == io::ErrorKind::InvalidData => "Save it as UTF-8.".to_owned(),
            Self::Unreadable(error) if error.kind() == io::ErrorKind::PermissionDenied => USE_SUDO.to_owned(),
            Self::Unreadable(_) => "Check that the path names the right file.".to_owned(),
            Self::Irregular => "Specify a file that has the password on its first line.".to_owned(),
            Self::Open(_) => format!("Run `chmod 640 {}`.", path.display()),
            Self::Empty => "Put the password on that line.".to_owned(),
        }
    }
}

const MAX_BYTES: u64 = 1024 * 1024;

/// Returns the first line of a password file.
pub fn read_password(path: &Path) -> Result<String, InvalidPasswordFile> {
    let text = read_secret(path)?;
    match text.as_str().lines().next() {
        Some(password) if !text.is_valid(0..password.len()) => {
            Err(io::Error::new(io::ErrorKind::InvalidData, "the password is not valid UTF-8").into())
        }
        Some(password) if !password.is_empty() => Ok(password.to_owned()),
        _ => Err(InvalidPasswordFile::Empty),
    }
}

pub(super) fn read_secret(path: &Path) -> Result<Text, InvalidPasswordFile> {
    const OTHERS: u32 = 0o006;
    let (file, metadata) = text::open_regular(path).map_err(|error| match error.kind() {
        io::ErrorKind::InvalidInput => InvalidPasswordFile::Irregular,
        _ => error.into(),
    })?;
    if metadata.mode() & OTHERS != 0 {
        return Err(InvalidPasswordFile::Open(metadata.mode()));
    }
    Ok(Text::read(file, MAX_BYTES)?)
}
