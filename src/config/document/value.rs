//! Converts TOML values to Rust types, with an error message and a remedy for each mismatch.

use std::collections::HashMap;
use std::fmt;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

use toml::de::DeValue;

use super::budget::MAX_ENTRIES;
use super::{Keys, Located, Location, Section, describe_lookalike, find_expansion, foreign_names};
use crate::config::duration::{Bounds, InvalidDuration};
use crate::config::problem::{MAX_PROBLEMS, Problem};
use crate::config::size;
use crate::job::{Moment, Pattern};

/// The keys for which `"true"` is as meaningful as any other text.
const TEXT_KEYS: [&str; 7] = ["command", "default", "env", "headers", "on_failure", "on_recovery", "values"];
/// The keys whose strings have a syntax that no number or date fits.
const STRUCTURED_KEYS: [&str; 7] = ["direct_url", "output", "ping_url", "public_url", "schedule", "timezone", "url"];
const NOT_TEXT: &str = "See docs/configuration.md for the values of this key.";

/// The problems that make a value invalid. Never empty.
#[derive(Debug)]
pub struct InvalidValue(pub Vec<Problem>);

impl From<Problem> for InvalidValue {
    fn from(problem: Problem) -> Self {
        Self(vec![problem])
    }
}

/// The value of a known key, before its type has been checked.
pub struct Value<'a> {
    pub key: &'static str,
    pub(super) inner: &'a DeValue<'a>,
    pub location: Location,
}

impl<'a> Value<'a> {
    pub fn new(key: &'static str, inner: &'a DeValue<'a>, location: Location) -> Self {
        Self { key, inner, location }
    }

    /// Returns a copy whose text is never shown in messages.
    pub fn secret(&self) -> Self {
        Self { key: self.key, inner: self.inner, location: self.location.clone().secret() }
    }

    pub fn reject(&self, message: impl Into<String>, remedy: impl Into<String>) -> InvalidValue {
        self.location.problem(message, remedy).into()
    }

    fn wrong_type(&self, expected: &str, remedy: impl Into<String>) -> InvalidValue {
        self.reject(format!("Expected {expected}, found {}.", type_name(self.inner)), remedy)
    }

    pub fn is_string(&self) -> bool {
        matches!(self.inner, DeValue::String(_))
    }

    pub fn is_table(&self) -> bool {
        matches!(self.inner, DeValue::Table(_))
    }

    pub fn is_inline_table(&self) -> bool {
        self.location.source_text().is_some_and(|text| text.starts_with('{'))
    }

    pub fn is_integer(&self) -> bool {
        matches!(self.inner, DeValue::Integer(_))
    }

    /// Returns the value of an integer that is written in octal, such as `0o22`.
    pub fn octal(&self) -> Option<u64> {
        let DeValue::Integer(number) = self.inner else { return None };
        (number.radix() == 8).then(|| u64::from_str_radix(number.as_str(), 8).unwrap_or(u64::MAX))
    }

    pub fn string(&self) -> Result<String, InvalidValue> {
        match self.inner {
            DeValue::String(text) => Ok(text.to_string()),
            DeValue::Array(_) | DeValue::Table(_) => Err(self.wrong_type("a string", "Use one quoted string.")),
            // In quotes, `lock = false` would name a lock, and `timezone = 1` would still be invalid.
            DeValue::Boolean(_) if !TEXT_KEYS.contains(&self.key) => Err(self.wrong_type("a string", NOT_TEXT)),
            _ if STRUCTURED_KEYS.contains(&self.key) => Err(self.wrong_type("a string", NOT_TEXT)),
            _ => Err(self.wrong_type("a string", "Put the value in quotes.")),
        }
    }

    /// Returns a string that can be an argument, a path or the value of an environment variable.
    pub fn c_string(&self) -> Result<String, InvalidValue> {
        /// Linux's limit for one argument, less the line that precedes a `shell` script.
        const MAX_BYTES: usize = (128 << 10) - 64;
        let text = self.string()?;
        if text.len() > MAX_BYTES {
            let message =
                format!("The value has {} bytes, but at most {MAX_BYTES} can be passed to a program.", text.len());
            return Err(self.secret().reject(message, "Put it in a file, and use the file's path."));
        }
        if text.contains('\0') {
            let message = "The value contains a NUL character, where the operating system would truncate it.";
            return Err(self.reject(message, "Remove the character."));
        }
        Ok(text)
    }

    /// Converts a string with a validating constructor.
    pub fn checked<T, E: std::fmt::Display>(
        &self,
        check: impl FnOnce(String) -> Result<T, E>,
    ) -> Result<T, InvalidValue> {
        let text = self.string()?;
        check(text).map_err(|error| self.reject(error.to_string(), "Use a different value."))
    }

    /// Compiles a regular expression.
    pub fn pattern(&self) -> Result<Pattern, InvalidValue> {
        let Some(compiled) = self.location.budget().pattern(self.string()?) else {
            let message = "The regular expressions in the configuration need too much memory.";
            return Err(self.reject(message, "Use fewer different patterns, or smaller repetition counts."));
        };
        compiled.map_err(|error| {
            let cause = error.trim_start_matches("error: ").trim_end_matches('.');
            self.reject(format!("Invalid regular expression: {cause}."), "Use a different value.")
        })
    }

    pub fn boolean(&self) -> Result<bool, InvalidValue> {
        match self.inner {
            DeValue::Boolean(value) => Ok(*value),
            _ => Err(self.wrong_type("a boolean", format!("Use `{} = true` or `{0} = false`.", self.key))),
        }
    }

    pub fn integer<N>(&self, bounds: RangeInclusive<N>) -> Result<N, InvalidValue>
    where
        N: Copy + fmt::Display + PartialOrd + TryFrom<i64>,
    {
        let remedy = || format!("Use an integer from {} to {}.", bounds.start(), bounds.end());
        let DeValue::Integer(number) = self.inner else {
            return Err(self.wrong_type("an integer", remedy()));
        };
        let number = i64::from_str_radix(number.as_str(), number.radix()).ok().and_then(|n| N::try_from(n).ok());
        number
            .filter(|number| bounds.contains(number))
            .ok_or_else(|| self.reject("The value is out of range.", remedy()))
    }

    pub fn integers<N>(&self, bounds: RangeInclusive<N>, example: N) -> Result<Vec<N>, InvalidValue>
    where
        N: Copy + fmt::Display + PartialOrd + TryFrom<i64>,
    {
        let remedy = || format!("Use `{} = [{example}, ...]`.", self.key);
        let elements = self.elements("a list of integers", remedy)?;
        all(elements.iter().map(|element| element.integer(bounds.clone())))
    }

    pub fn size(&self, bounds: RangeInclusive<u64>) -> Result<u64, InvalidValue> {
        let remedy = || size::remedy(self.key, &self.scalar_text(), &bounds);
        match self.inner {
            DeValue::String(text) => {
                size::parse(text, &bounds).map_err(|error| self.reject(error.to_string(), remedy()))
            }
            DeValue::Integer(_) | DeValue::Float(_) => Err(self.reject("The size has no unit.", remedy())),
            _ => Err(self.wrong_type("a size", remedy())),
        }
    }

    pub fn duration(&self, min: Duration) -> Result<Duration, InvalidValue> {
        self.duration_within(Bounds::at_least(min))
    }

    pub fn whole_seconds(&self, min: Duration) -> Result<Duration, InvalidValue> {
        self.duration_within(Bounds::at_least(min).whole_seconds())
    }

    pub fn duration_within(&self, bounds: Bounds) -> Result<Duration, InvalidValue> {
        let remedy = || bounds.remedy(self.key, &self.scalar_text());
        let parsed = match self.inner {
            DeValue::String(text) => match foreign_names::interval(text) {
                Some(meant) => {
                    return Err(self.reject("A duration needs a number and a unit.", bounds.remedy(self.key, meant)));
                }
                None => bounds.parse(text),
            },
            DeValue::Integer(_) | DeValue::Float(_) => Err(InvalidDuration::NoUnit),
            _ => return Err(self.wrong_type("a duration", remedy())),
        };
        parsed.map_err(|error| self.reject(error.to_string(), remedy()))
    }

    /// Returns the content of a string, or any other value as written.
    pub fn scalar_text(&self) -> String {
        self.string().unwrap_or_else(|_| self.location.source_text().unwrap_or_default())
    }

    /// Looks up a string in a fixed set of keywords.
    pub fn keyword<T: Copy>(&self, words: &[(&str, T)]) -> Result<T, InvalidValue> {
        let quoted: Vec<_> = words.iter().map(|(name, _)| format!("{name:?}")).collect();
        let remedy = match quoted.as_slice() {
            [others @ .., last] if !others.is_empty() => format!("Use {} or {last}.", others.join(", ")),
            _ => format!("Use {}.", quoted.concat()),
        };
        let DeValue::String(text) = self.inner else {
            return Err(self.wrong_type("a string", remedy));
        };
        let found = words.iter().find(|(name, _)| *name == text.as_ref());
        found.map(|(_, value)| *value).ok_or_else(|| self.reject("Unknown value.", remedy))
    }

    pub fn absolute_path(&self) -> Result<PathBuf, InvalidValue> {
        let remedy = || format!("Use `{} = \"/...\"`.", self.key);
        if !self.is_string() {
            return Err(self.wrong_type("a string", remedy()));
        }
        let path = PathBuf::from(self.c_string()?);
        if !path.is_absolute() {
            return Err(self.reject("The path must be absolute.", remedy()));
        }
        Ok(path)
    }

    pub fn list(&self) -> Result<Vec<Value<'a>>, InvalidValue> {
        self.elements("a list of strings", || format!("Use `{} = [\"...\", \"...\"]`.", self.key))
    }

    fn elements(&self, expected: &str, remedy: impl FnOnce() -> String) -> Result<Vec<Value<'a>>, InvalidValue> {
        let DeValue::Array(array) = self.inner else { return Err(self.wrong_type(expected, remedy())) };
        self.limit_entries(array.len())?;
        let elements = array
            .iter()
            .enumerate()
            .map(|(index, item)| Value::new(self.key, item.get_ref(), self.location.element(index, item.span())));
        Ok(elements.collect())
    }

    /// Parses each element with `read` and reports all invalid ones.
    pub fn list_of<T>(&self, read: impl Fn(&Value<'a>) -> Result<T, InvalidValue>) -> Result<Vec<T>, InvalidValue> {
        all(self.list()?.iter().map(read))
    }

    /// Parses a single string or a list of strings.
    pub fn one_or_more<T>(
        &self,
        read: impl Fn(&Value<'a>) -> Result<T, InvalidValue>,
    ) -> Result<Vec<Located<T>>, InvalidValue> {
        let read = |item: &Value<'a>| Ok(Located { value: read(item)?, location: item.location.clone() });
        match self.inner {
            DeValue::String(_) => Ok(vec![read(self)?]),
            DeValue::Array(_) => self.list_of(read),
            _ => Err(self.wrong_type("a string or a list of strings", format!("Use `{} = \"...\"`.", self.key))),
        }
    }

    /// Parses a list of tables and reports the problems of all of them.
    pub fn tables<T>(
        &self,
        keys: &'static Keys,
        remedy: &str,
        read: impl Fn(&mut Section<'a>) -> Option<T>,
    ) -> Result<Vec<Located<T>>, InvalidValue> {
        all(self.elements("a list of tables", || remedy.to_owned())?.into_iter().map(|element| {
            let DeValue::Table(table) = element.inner else { return Err(element.wrong_type("a table", remedy)) };
            let location = element.location.clone();
            Section::read_inline(keys, table, element.location, &read).map(|value| Located { value, location })
        }))
    }

    /// Parses a table with a fixed set of keys.
    pub fn record<T>(
        &self,
        keys: &'static Keys,
        remedy: &str,
        read: impl FnOnce(&mut Section<'a>) -> T,
    ) -> Result<T, InvalidValue> {
        let DeValue::Table(table) = self.inner else { return Err(self.wrong_type("a table", remedy)) };
        Section::read_inline(keys, table, self.location.clone(), |section| Some(read(section)))
    }

    /// Parses a date or time, given as a string or as a TOML datetime.
    pub fn moment(&self) -> Result<Moment, InvalidValue> {
        let text = match self.inner {
            DeValue::String(text) => text.to_string(),
            DeValue::Datetime(date) => date.to_string(),
            _ => {
                let remedy = format!("Use a value such as `{} = \"2027-01-01T03:00:00+01:00\"`.", self.key);
                return Err(self.wrong_type("a date or time", remedy));
            }
        };
        Moment::parse(&text).map_err(|error| self.location.problem_from(error).into())
    }

    /// Returns the entries of a table with arbitrary keys.
    pub fn table(&self) -> Result<Vec<(String, Value<'a>)>, InvalidValue> {
        let DeValue::Table(table) = self.inner else {
            return Err(self.wrong_type("a table", format!("Use `{} = {{ NAME = \"...\" }}`.", self.key)));
        };
        self.limit_entries(table.len())?;
        let entries = table.iter().map(|(name, value)| {
            let location = self.location.key(name.get_ref(), name.span().start, value.span());
            (name.get_ref().to_string(), Value::new(self.key, value.get_ref(), location))
        });
        Ok(entries.collect())
    }

    fn limit_entries(&self, count: usize) -> Result<(), InvalidValue> {
        if count > MAX_ENTRIES {
            let message = format!("There are {count} entries, but the limit is {MAX_ENTRIES}.");
            return Err(self.secret().reject(message, "Remove some of them."));
        }
        Ok(())
    }

    /// Returns an entry of a table.
    pub(super) fn get(&self, key: &'static str) -> Option<Self> {
        let DeValue::Table(table) = self.inner else { return None };
        let (name, value) = table.get_key_value(key)?;
        Some(Self::new(key, value.get_ref(), self.location.key(key, name.span().start, value.span())))
    }

    /// Returns this string, or the strings that are directly in this list or table.
    pub(super) fn strings(&self) -> Vec<Located<&'a str>> {
        let located = |value: &Self| match value.inner {
            DeValue::String(text) => Some(Located { value: text.as_ref(), location: value.location.clone() }),
            _ => None,
        };
        match self.inner {
            DeValue::Array(_) => self.list().iter().flatten().filter_map(located).collect(),
            DeValue::Table(_) => self.table().iter().flatten().filter_map(|(_, value)| located(value)).collect(),
            _ => located(self).into_iter().collect(),
        }
    }

    /// Adds the likely cause to each problem with a string that contains a variable, `~` or a typographic character.
    pub(super) fn explain_lookalikes(&self, invalid: &mut InvalidValue) {
        // Any text is valid for these keys, so their problems have other causes.
        if self.is_table() || matches!(self.key, "command" | "shell" | "on_failure" | "on_recovery" | "body") {
            return;
        }
        let strings = self.strings();
        let strings: HashMap<&str, &str> = strings.iter().map(|text| (text.location.path(), text.value)).collect();
        for problem in &mut invalid.0 {
            let Some(text) = problem.key.as_deref().and_then(|key| strings.get(key)) else { continue };
            let cause = if find_expansion(text).is_some() {
                "Variables are not expanded in configuration files.".to_owned()
            } else if text.starts_with('~') {
                "`~` is not expanded in configuration files.".to_owned()
            } else if let Some((name, _)) = text.chars().find_map(describe_lookalike) {
                format!("The value contains {name}.")
            } else {
                continue;
            };
            problem.wrong = format!("{cause} {}", problem.wrong);
            if self.location.path() == "database.url" && text.starts_with('$') {
                problem.remedy = Some("Remove this key, and set CRONLATCH_DATABASE_URL instead.".to_owned());
            }
        }
    }
}

pub(super) fn type_name(value: &DeValue<'_>) -> &'static str {
    match value {
        DeValue::String(_) => "a string",
        DeValue::Integer(_) => "an integer",
        DeValue::Float(_) => "a floating-point number",
        DeValue::Boolean(_) => "a boolean",
        DeValue::Datetime(_) => "a date",
        DeValue::Array(_) => "a list",
        DeValue::Table(_) => "a table",
    }
}

/// Like collecting into a `Result`, but keeps the problems of all items instead of stopping at the first.
pub fn all<T>(read: impl IntoIterator<Item = Result<T, InvalidValue>>) -> Result<Vec<T>, InvalidValue> {
    let mut values = Vec::new();
    let mut problems = Vec::new();
    for result in read {
        match result {
            Ok(value) => values.push(value),
            Err(invalid) => problems.extend(invalid.0),
        }
        if problems.len() > MAX_PROBLEMS {
            break;
        }
    }
    if problems.is_empty() { Ok(values) } else { Err(InvalidValue(problems)) }
}
