//! The `output`, `output_keep`, `store_output` and `mask` keys.

use std::time::Duration;

use super::pass_env::check_name_syntax;
use crate::config::document::{Field, InvalidValue, OUTPUT_KEEP, Value, key, key_group};
use crate::config::duration::SECOND;
use crate::config::problem::Problem;
use crate::config::size;
use crate::job::secrets::Masking;
use crate::job::{OutputFile, OutputRetention, OutputTo};

const PLACEHOLDERS: [&str; 5] = ["job", "host", "run", "date", "time"];
/// A smaller file would be rotated after almost every line.
const MIN_SIZE: u64 = 1024;
const MAX_FILES: u32 = 10_000;

key_group! {
    pub struct RawOutput {
        pub to: Field<Destination> = key("output", read_destination),
        /// Boxed because few jobs set it.
        #[merge(|own, defaults| Box::new(own.with_defaults(defaults)))]
        pub keep: Field<Box<RawOutputKeep>> = key("output_keep", read_keep),
        pub store: Field<bool> = key("store_output", Value::boolean),
        pub mask: Field<Option<Masking>> = key("mask", read_mask),
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Destination {
    Log,
    Discard,
    Files(String),
}

key_group! {
    pub struct RawOutputKeep {
        size: Field<u64> = key("size", |value| value.size(MIN_SIZE..=size::MAX)),
        files: Field<u32> = key("files", |value| value.integer(0..=MAX_FILES)),
        age: Field<Duration> = key("age", |value| value.duration(SECOND)),
    }
}

impl RawOutput {
    pub fn resolve(&self) -> OutputTo {
        match self.to.value_or(Destination::Log) {
            Destination::Log => OutputTo::Log,
            Destination::Discard => OutputTo::Discard,
            Destination::Files(pattern) => {
                let keep = self.keep.located().map_or_default(|keep| keep.value.resolve());
                OutputTo::File(Box::new(OutputFile { pattern, keep }))
            }
        }
    }

    /// Rejects `output_keep` in a job that does not write to files.
    pub fn validate(&self, keys: &Self) -> Option<Problem> {
        let has_files = matches!(keys.to.located().map(|to| &to.value), Some(Destination::Files(_)));
        if has_files || keys.to.is_invalid() {
            return None;
        }
        self.keep.ineffective_without("output_keep", "`output = \"/PATH/TO/{job}.log\"`")
    }
}

impl RawOutputKeep {
    fn resolve(&self) -> OutputRetention {
        let defaults = OutputRetention::default();
        OutputRetention {
            size: self.size.value_or(defaults.size),
            files: self.files.value_or(defaults.files),
            age: self.age.value().or(defaults.age),
            rotates_in_run: !self.size.is_absent() || !self.files.is_absent(),
        }
    }
}

/// `true` and an empty list restore the default, which a job needs to override `[defaults]`.
fn read_mask(value: &Value<'_>) -> Result<Option<Masking>, InvalidValue> {
    // A mistaken entry may be the secret itself, so messages never show the value.
    let value = value.secret();
    if let Ok(is_on) = value.boolean() {
        return Ok((!is_on).then_some(Masking::Off));
    }
    const REMEDY: &str = "List the names of further variables, as in `mask = [\"NAME\"]`, or set `mask = false`.";
    value.list().map_err(|_| value.reject("Expected a list of variable names, or false.", REMEDY))?;
    let names = value.list_of(|entry| {
        let name = entry.string()?;
        check_name_syntax(&name).map_err(|(message, _)| entry.reject(message, REMEDY))?;
        Ok(name)
    })?;
    Ok((!names.is_empty()).then(|| Masking::Also(names.into_iter().collect())))
}

fn read_keep(value: &Value<'_>) -> Result<Box<RawOutputKeep>, InvalidValue> {
    const REMEDY: &str = "Use a value such as `output_keep = { size = \"10M\", files = 5 }`.";
    value.record(&OUTPUT_KEEP, REMEDY, RawOutputKeep::read).map(Box::new)
}

fn read_destination(value: &Value<'_>) -> Result<Destination, InvalidValue> {
    const REMEDY: &str = "Use \"log\", \"discard\" or an absolute path such as \"/PATH/TO/{job}.log\".";
    match value.c_string()?.as_str() {
        "log" => Ok(Destination::Log),
        "discard" => Ok(Destination::Discard),
        pattern if !pattern.starts_with('/') => Err(value.reject("Invalid output destination.", REMEDY)),
        // Devices cannot be rotated.
        "/dev/null" => Err(value.reject("This is not a regular file.", "Use `output = \"discard\"`.")),
        "/dev/stdout" | "/dev/stderr" => Err(value.reject("This is not a regular file.", "Use `output = \"log\"`.")),
        pattern => {
            validate_pattern(pattern).map_err(|(message, remedy)| value.reject(message, remedy))?;
            Ok(Destination::Files(pattern.to_owned()))
        }
    }
}

/// Validates an absolute path pattern. The error is a message and a remedy.
fn validate_pattern(pattern: &str) -> Result<(), (String, String)> {
    let known = || format!("Supported placeholders: {}.", PLACEHOLDERS.map(|name| format!("{{{name}}}")).join(", "));
    if pattern.split('/').any(|part| part == "..") {
        return Err(("The path cannot contain \"..\".".to_owned(), "Use a path without it.".to_owned()));
    }
    if pattern.ends_with('/') || pattern.ends_with("/.") {
        return Err(("The path refers to a directory.".to_owned(), "Append a file name.".to_owned()));
    }
    let mut rest = pattern;
    while let Some(at) = rest.find(['{', '}']) {
        let Some((name, tail)) = rest[at..].strip_prefix('{').and_then(|opened| opened.split_once('}')) else {
            return Err(("The path has an unmatched brace.".to_owned(), known()));
        };
        if !PLACEHOLDERS.contains(&name) {
            return Err((format!("Unknown placeholder {{{name}}}."), known()));
        }
        rest = tail;
    }
    Ok(())
}
