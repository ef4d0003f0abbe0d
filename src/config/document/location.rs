//! Source locations of keys and values, from which problems are created.

use std::ops::Range;
use std::rc::Rc;

use super::headers::is_bare_key;
use super::{Budget, Source};
use crate::config::problem::Problem;
use crate::job::JobName;

/// The file, position, dotted path and source text of a key. Every parsed value has one, so it is cheap to clone.
#[derive(Clone, Debug)]
pub struct Location(Rc<Inner>);

#[derive(Clone, Debug)]
struct Inner {
    source: Rc<Source>,
    /// The byte offset of the key, or `None` for the whole file.
    at: Option<usize>,
    path: String,
    /// The byte range of the value, if messages may show it.
    shown: Option<Range<usize>>,
    /// Whether this value and all values nested in it are hidden.
    secret: bool,
}

impl Location {
    /// Longer values are truncated in messages.
    const SHOWN_CHARS: usize = 60;

    pub fn file(source: &Rc<Source>) -> Self {
        let source = Rc::clone(source);
        Self(Rc::new(Inner { source, at: None, path: String::new(), shown: None, secret: false }))
    }

    pub fn key(&self, key: &str, at: usize, value: Range<usize>) -> Self {
        self.child(self.path_of(key), Some(at), Some(value))
    }

    /// Returns the location for a missing key: its path, at the position of this table.
    pub fn absent(&self, key: &str) -> Self {
        self.child(self.path_of(key), self.0.at, None)
    }

    pub fn element(&self, index: usize, value: Range<usize>) -> Self {
        self.child(format!("{}[{index}]", self.0.path), Some(value.start), Some(value))
    }

    fn child(&self, path: String, at: Option<usize>, value: Option<Range<usize>>) -> Self {
        let Inner { source, secret, .. } = &*self.0;
        let shown = value.filter(|_| !secret);
        Self(Rc::new(Inner { source: Rc::clone(source), at, path, shown, secret: *secret }))
    }

    /// Hides the source text, which for a table is not a useful value to show.
    pub fn without_value(mut self) -> Self {
        Rc::make_mut(&mut self.0).shown = None;
        self
    }

    /// Hides this value and all values nested in it.
    pub fn secret(mut self) -> Self {
        let spot = Rc::make_mut(&mut self.0);
        (spot.shown, spot.secret) = (None, true);
        self
    }

    pub(super) fn budget(&self) -> &Budget {
        &self.0.source.budget
    }

    pub fn path(&self) -> &str {
        &self.0.path
    }

    /// Returns the value as written, truncated, unless it is hidden.
    pub fn source_text(&self) -> Option<String> {
        self.0.shown.clone().map(|range| self.snippet(range))
    }

    /// Whether the key is written after its table's name, as in `env.NAME`.
    pub fn is_dotted(&self) -> bool {
        self.0.at.is_some_and(|at| self.0.source.text[..at].trim_end_matches([' ', '\t']).ends_with('.'))
    }

    pub fn file_and_line(&self) -> String {
        let file = self.0.source.path.display();
        match self.0.at {
            Some(at) => format!("{file}:{}", self.0.source.line(at)),
            None => file.to_string(),
        }
    }

    /// Returns `line N` if `other` is in the same file, and `FILE:LINE` otherwise.
    pub fn relative_to(&self, other: &Self) -> String {
        match self.0.at {
            Some(at) if Rc::ptr_eq(&self.0.source, &other.0.source) => {
                format!("line {}", self.0.source.line(at))
            }
            _ => self.file_and_line(),
        }
    }

    pub fn problem(&self, message: impl Into<String>, remedy: impl Into<String>) -> Problem {
        Problem { remedy: Some(remedy.into()), ..self.problem_from(message.into()) }
    }

    pub fn missing_key(&self, key: &str, remedy: &str) -> Problem {
        self.absent(key).problem("This key is required.", remedy).cross_key()
    }

    /// Creates a problem from an error whose message already includes the remedy.
    pub fn problem_from(&self, error: impl ToString) -> Problem {
        Problem {
            scope: self.0.source.scope.clone(),
            file: self.0.source.path.clone(),
            position: self.0.at.map(|at| self.0.source.position(at)),
            key: (!self.0.path.is_empty()).then(|| self.0.path.clone()),
            value: self.source_text(),
            wrong: error.to_string(),
            remedy: None,
            is_cross_key: false,
        }
    }

    fn path_of(&self, key: &str) -> String {
        // Every value in a table has a copy of its path. No valid job name is this long.
        let key = &key[..key.floor_char_boundary(4 * JobName::MAX_CHARS)];
        let key = if is_bare_key(key) { key.to_owned() } else { format!("{:?}", without_url(key)) };
        if self.0.path.is_empty() { key } else { format!("{}.{key}", self.0.path) }
    }

    /// Returns the first line of the range, truncated and without control characters, so that messages stay on one
    /// line.
    fn snippet(&self, range: Range<usize>) -> String {
        let text = self.0.source.text.get(range).unwrap_or_default();
        let line = text.lines().next().unwrap_or_default();
        let clean = |c: char| if c.is_control() { ' ' } else { c };
        let short: String = line.chars().take(Self::SHOWN_CHARS).map(clean).collect();
        if short.len() < text.len() { format!("{short}...") } else { short }
    }
}

/// Shortens a key that is a URL, which was pasted in the wrong place and can contain a secret.
pub(super) fn without_url(key: &str) -> String {
    key.split_once("://").map_or_else(|| key.to_owned(), |(scheme, _)| format!("{scheme}://..."))
}
