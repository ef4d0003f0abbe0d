//! The `pass_env` key.

use std::collections::BTreeSet;

use crate::config::document::{InvalidValue, Value};

/// The reserved names that configure the `cronlatch` program, which a job may call. All others describe a run.
const PASSABLE_RESERVED_NAMES: [&str; 3] = ["CRONLATCH_CONFIG", "CRONLATCH_DATABASE_URL", "CRONLATCH_HOST_NAME"];

pub fn read_pass_env(value: &Value<'_>) -> Result<BTreeSet<String>, InvalidValue> {
    // A mistaken entry such as "NAME=VALUE" may contain a password, so messages never show the entries.
    let names = value.secret().list_of(|entry| {
        let name = entry.string()?;
        validate_name(&name).map_err(|(message, remedy)| entry.reject(message, remedy))?;
        Ok(name)
    })?;
    Ok(names.into_iter().collect())
}

fn validate_name(name: &str) -> Result<(), (&'static str, &'static str)> {
    check_name_syntax(name)?;
    match name {
        name if name.starts_with("CRONLATCH_") && !PASSABLE_RESERVED_NAMES.contains(&name) => Err((
            "Names that start with `CRONLATCH_` are reserved.",
            "Only `CRONLATCH_CONFIG`, `CRONLATCH_DATABASE_URL` and `CRONLATCH_HOST_NAME` can be passed.",
        )),
        _ => Ok(()),
    }
}

/// The error is a message and a remedy.
pub(super) fn check_name_syntax(name: &str) -> Result<(), (&'static str, &'static str)> {
    // Container runtimes allow `.` and `-`, although shells do not.
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"_.-".contains(&byte);
    match name {
        "" => Err(("The variable name is empty.", "Remove the entry.")),
        name if name.contains('=') => Err(("Expected a name without a value.", "Use `env` to set a value.")),
        name if name.starts_with('$') => Err(("Expected a name without `$`.", "Use `pass_env = [\"NAME\"]`.")),
        name if name.contains(['*', '?']) => Err(("Wildcards are not supported.", "List each variable by name.")),
        name if !name.bytes().all(is_allowed) => Err((
            "A variable name can contain only letters, digits, `_`, `.` and `-`.",
            "Write one name in each entry.",
        )),
        _ => Ok(()),
    }
}
