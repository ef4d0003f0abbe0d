//! Parsed values that remember their source location.

use super::Location;
use crate::config::problem::Problem;

#[derive(Clone, Debug)]
pub struct Located<T> {
    pub value: T,
    pub location: Location,
}

/// The result of parsing one key.
///
/// `Invalid` is distinct from `Absent` so that one mistake causes one problem: a key with a bad value is not also
/// reported as missing, and its default is not validated in its place.
#[derive(Clone, Debug, Default)]
pub enum Field<T> {
    #[default]
    Absent,
    /// The key is present, and its problem has already been reported.
    Invalid,
    Set(Located<T>),
}

impl<T> Field<T> {
    pub fn located(&self) -> Option<&Located<T>> {
        match self {
            Self::Set(located) => Some(located),
            Self::Absent | Self::Invalid => None,
        }
    }

    pub fn is_absent(&self) -> bool {
        matches!(self, Self::Absent)
    }

    /// If this key is set, reports that it has no effect without `other`. The caller puts `other` in backticks.
    pub fn ineffective_without(&self, key: &str, other: &str) -> Option<Problem> {
        let located = self.located()?;
        let message = format!("This key has no effect without {other}.");
        Some(located.location.problem(message, format!("Set {other}, or remove `{key}`.")).cross_key())
    }

    pub fn is_invalid(&self) -> bool {
        matches!(self, Self::Invalid)
    }
}

impl<T: Clone> Field<T> {
    /// Returns `other` if this key is absent.
    pub fn with_defaults(&self, other: &Self) -> Self {
        if self.is_absent() { other.clone() } else { self.clone() }
    }

    /// Like [`Self::with_defaults`], but calls `merge(self, other)` if both are set.
    pub fn merged(&self, other: &Self, merge: impl FnOnce(&T, &T) -> T) -> Self {
        match (self, other) {
            (Self::Set(own), Self::Set(others)) => {
                Self::Set(Located { value: merge(&own.value, &others.value), location: own.location.clone() })
            }
            _ => self.with_defaults(other),
        }
    }

    pub fn value(&self) -> Option<T> {
        self.located().map(|located| located.value.clone())
    }

    /// Returns the value or `default`. An invalid key also yields `default`, since its file is rejected anyway.
    pub fn value_or(&self, default: T) -> T {
        self.value().unwrap_or(default)
    }
}
