//! The environment variables that override keys of the main file.

use std::env::{self, VarError};
use std::io::ErrorKind;
use std::path::Path;
use std::rc::Rc;

use super::document::{Field, InvalidValue, Located, Location, Section, Source};
use super::locate::DEFAULT_PATH;
use super::problem::Scope;

/// Overrides `database.url`.
pub(crate) const URL_VARIABLE: &str = "CRONLATCH_DATABASE_URL";

/// Overrides `daemon.host`.
pub(crate) const HOST_VARIABLE: &str = "CRONLATCH_HOST_NAME";

/// Overrides `daemon.ephemeral`.
pub(super) const EPHEMERAL_VARIABLE: &str = "CRONLATCH_EPHEMERAL";

/// Parses a variable and adds its problems to `section`. Returns `None` if it is unset or empty.
///
/// The caller then ignores the key that the variable overrides, so the file may hold a placeholder.
pub(super) fn read<T>(
    section: &mut Section<'_>,
    variable: &str,
    parse: impl FnOnce(&str, &Location) -> Result<T, InvalidValue>,
) -> Option<Field<T>> {
    // Messages show the name of the variable in place of a file name.
    let location =
        Location::file(&Source::from_text(Path::new(variable), Scope::Settings, String::new(), &Rc::default()));
    let parsed = match value(variable)? {
        Ok(text) => parse(&text, &location),
        Err(_) => Err(location.problem("The value is not valid UTF-8.", "Correct it, or unset it.").into()),
    };
    Some(match parsed {
        Ok(value) => Field::Set(Located { value, location }),
        Err(InvalidValue(problems)) => {
            problems.into_iter().for_each(|problem| section.push(problem));
            Field::Invalid
        }
    })
}

/// Surrounding white space is removed, because a secret that was made with `echo` ends in a newline.
fn value(variable: &str) -> Option<Result<String, VarError>> {
    match env::var(variable).map(|text| text.trim().to_owned()) {
        Ok(text) if text.is_empty() => None,
        Err(VarError::NotPresent) => None,
        other => Some(other),
    }
}

/// Returns whether a variable overrides its key.
pub(crate) fn is_overriding(variable: &str) -> bool {
    value(variable).is_some()
}

/// Returns whether the environment names the database and there is no main file at the default path.
///
/// A file that was named explicitly, or exists but is unreadable, is required: it may select another schema.
pub(super) fn main_file_is_optional(path: &Path) -> bool {
    path == Path::new(DEFAULT_PATH)
        && is_overriding(URL_VARIABLE)
        && path.symlink_metadata().is_err_and(|error| error.kind() == ErrorKind::NotFound)
}
