//! Reads the keys of one TOML table and collects their problems.

use std::path::Path;
use std::rc::Rc;

use toml::de::{DeTable, DeValue};

use super::headers::{take_dotted_jobs, unnamed_jobs};
use super::value::type_name;
use super::{Field, InvalidValue, Keys, Located, Location, Source, TableEntry, Value};
use crate::config::problem::{MAX_PROBLEMS, Problem, Scope};

pub struct Section<'a> {
    keys: &'static Keys,
    /// `None` if the table is absent, in which case all its keys are absent.
    table: Option<&'a DeTable<'a>>,
    location: Location,
    /// The known keys that the table contains.
    present: Vec<&'static str>,
    /// Known keys that an unknown key resembles. They count as invalid, so they are not also reported as missing.
    misspelled: Vec<&'static str>,
    problems: Vec<Problem>,
    /// The keys that were read, for [`Self::keys_read_by`].
    recorded: Option<Vec<&'static str>>,
}

impl<'a> Section<'a> {
    /// Returns the top-level table of a file.
    pub fn top(source: &Rc<Source>, table: &'a DeTable<'a>, keys: &'static Keys) -> Self {
        Self::new(keys, Some(table), Location::file(source))
    }

    fn new(keys: &'static Keys, table: Option<&'a DeTable<'a>>, location: Location) -> Self {
        let (mut present, mut misspelled, mut unknown) = (Vec::new(), Vec::new(), 0);
        for key in table.into_iter().flat_map(|table| table.keys()).map(|key| key.get_ref().as_ref()) {
            match keys.known.iter().find(|known| **known == key) {
                Some(known) => present.push(*known),
                None if unknown > MAX_PROBLEMS => {}
                None => {
                    unknown += 1;
                    misspelled.extend(keys.nearest(key));
                }
            }
        }
        Self { keys, table, location, present, misspelled, problems: Vec::new(), recorded: None }
    }

    /// Calls `read` on an absent table and returns the keys that it asks for.
    pub(super) fn keys_read_by<T>(read: fn(&mut Section<'_>) -> T) -> Vec<&'static str> {
        let source = Source::from_text(Path::new(""), Scope::Settings, String::new(), &Rc::default());
        let mut section = Self::new(&Keys { context: "", known: &[] }, None, Location::file(&source));
        section.recorded = Some(Vec::new());
        read(&mut section);
        section.recorded.unwrap_or_default()
    }

    pub fn location(&self) -> &Location {
        &self.location
    }

    /// Returns whether no problem has been found so far.
    pub fn is_valid(&self) -> bool {
        self.problems.is_empty()
    }

    pub fn push(&mut self, problem: Problem) {
        self.problems.push(problem);
    }

    /// Parses one key with `read` and records any problems.
    pub fn field<T>(
        &mut self,
        key: &'static str,
        read: impl FnOnce(&Value<'a>) -> Result<T, InvalidValue>,
    ) -> Field<T> {
        let value = self.value(key);
        self.parse_field(key, value, read)
    }

    /// Like [`Self::field`], but messages never show the value.
    pub fn secret_field<T>(
        &mut self,
        key: &'static str,
        read: impl FnOnce(&Value<'a>) -> Result<T, InvalidValue>,
    ) -> Field<T> {
        let value = self.value(key).map(|value| value.secret());
        self.parse_field(key, value, read)
    }

    fn parse_field<T>(
        &mut self,
        key: &'static str,
        value: Option<Value<'a>>,
        read: impl FnOnce(&Value<'a>) -> Result<T, InvalidValue>,
    ) -> Field<T> {
        match &mut self.recorded {
            Some(recorded) if recorded.contains(&key) => {}
            Some(recorded) => recorded.push(key),
            None => debug_assert!(self.keys.known.contains(&key), "{key} is read but not listed as known"),
        }
        let Some(value) = value else {
            return if self.misspelled.contains(&key) { Field::Invalid } else { Field::Absent };
        };
        match read(&value) {
            Ok(read) => Field::Set(Located { value: read, location: value.location }),
            Err(mut invalid) => {
                value.explain_lookalikes(&mut invalid);
                self.problems.extend(invalid.0);
                Field::Invalid
            }
        }
    }

    /// Parses a subtable. An absent one is read as empty. Returns `None` if the key is misspelled or is not a table.
    pub fn section<T>(
        &mut self,
        key: &'static str,
        keys: &'static Keys,
        read: impl FnOnce(&mut Section<'a>) -> T,
    ) -> Option<T> {
        debug_assert!(self.keys.known.contains(&key), "{key} is read but not listed as known");
        let (table, location) = match self.value(key) {
            Some(Value { inner: DeValue::Table(table), location, .. }) => (Some(table), location.without_value()),
            Some(other) => {
                self.expect_table(other.inner, other.location);
                return None;
            }
            None if self.misspelled.contains(&key) => return None,
            None => (None, self.location.absent(key)),
        };
        Some(self.descend(keys, table, location, read))
    }

    /// Returns the string at `path` in the subtable `table`, or the strings in the list or table there, whether or not
    /// they are valid. An empty `table` is this one.
    pub fn strings(&self, table: &[&'static str], path: &[&'static str]) -> Vec<Located<&'a str>> {
        self.nested(table, path).map_or_default(|value| value.strings())
    }

    /// Returns the value at `path` in the subtable `table`.
    pub fn nested(&self, table: &[&'static str], path: &[&'static str]) -> Option<Value<'a>> {
        let mut keys = table.iter().chain(path).copied();
        let first = keys.next().and_then(|key| self.value(key));
        first.and_then(|value| keys.try_fold(value, |value, key| value.get(key)))
    }

    /// Parses each job in the `jobs` entry that was removed from this table, in name order. There may be thousands, so
    /// each is freed before the next is parsed.
    pub fn each_section(
        &mut self,
        (key, value): TableEntry<'_>,
        keys: &'static Keys,
        mut read: impl FnMut(&str, &mut Section<'_>),
    ) {
        let outer = self.location.key(key.get_ref(), key.span().start, value.span());
        let unnamed = unnamed_jobs(value.get_ref(), &outer);
        if !unnamed.is_empty() {
            return self.problems.extend(unnamed);
        }
        let names = match value.into_inner() {
            DeValue::Table(names) => names,
            other => return self.expect_table(&other, outer),
        };
        for (name, value) in names {
            let location = outer.key(name.get_ref(), name.span().start, value.span());
            match value.into_inner() {
                DeValue::Table(mut table) => {
                    let dotted = take_dotted_jobs(name.get_ref(), &mut table, &location);
                    if dotted.is_empty() || !table.is_empty() {
                        let location = location.without_value();
                        self.descend(keys, Some(&table), location, |section| read(name.get_ref(), section));
                    }
                    self.problems.extend(dotted);
                }
                other => self.expect_table(&other, location),
            }
            if self.problems.len() > MAX_PROBLEMS {
                break;
            }
        }
    }

    /// Parses a table that is used as a value, such as a list element. Any problem invalidates the whole table.
    pub(super) fn read_inline<T>(
        keys: &'static Keys,
        table: &'a DeTable<'a>,
        location: Location,
        read: impl FnOnce(&mut Section<'a>) -> Option<T>,
    ) -> Result<T, InvalidValue> {
        let mut section = Section::new(keys, Some(table), location.without_value());
        let result = read(&mut section);
        let problems = section.finish();
        result.filter(|_| problems.is_empty()).ok_or(InvalidValue(problems))
    }

    /// Returns all problems, including one for each unknown key.
    pub fn finish(mut self) -> Vec<Problem> {
        for (key, value) in self.table.into_iter().flatten() {
            if self.problems.len() > MAX_PROBLEMS {
                break;
            }
            if !self.keys.known.contains(&key.get_ref().as_ref()) {
                let (message, remedy) = self.keys.explain_unknown(key.get_ref(), value.get_ref().as_bool());
                // The value of an unknown key could be a secret.
                let location = self.location.key(key.get_ref(), key.span().start, value.span()).secret();
                self.problems.push(location.problem(message, remedy));
            }
        }
        self.problems
    }

    fn descend<'b, T>(
        &mut self,
        keys: &'static Keys,
        table: Option<&'b DeTable<'b>>,
        location: Location,
        read: impl FnOnce(&mut Section<'b>) -> T,
    ) -> T {
        let mut section = Section::new(keys, table, location);
        let result = read(&mut section);
        self.problems.extend(section.finish());
        result
    }

    fn value(&self, key: &'static str) -> Option<Value<'a>> {
        // Fast path: most keys of most jobs are absent.
        let table = self.table.filter(|_| self.present.contains(&key))?;
        let (spanned_key, value) = table.get_key_value(key)?;
        Some(Value::new(key, value.get_ref(), self.location.key(key, spanned_key.span().start, value.span())))
    }

    fn expect_table(&mut self, found: &DeValue<'_>, location: Location) {
        // The value could be a secret, as in `database = "postgres://user:password@..."`.
        let location = location.secret();
        let remedy = format!("Use a [{}] header with the keys below it.", location.path());
        self.problems.push(location.problem(format!("Expected a table, found {}.", type_name(found)), remedy));
    }
}
