//! Converts the store's types to the few types of parameter that each backend can bind.

use std::borrow::Cow;
use std::time::Duration;

use chrono::{DateTime, Utc};
use uuid::Uuid;

use crate::fleet::{HostName, InstanceId};
use crate::job::JobName;
use crate::lock::Resource;
use crate::store::rows::millis;
use crate::trigger::{RunId, RunState, Target};

/// The value of a parameter. A null keeps its type, which PostgreSQL needs.
pub enum Parameter<'a> {
    Text(Option<Cow<'a, str>>),
    Bigint(Option<i64>),
    Boolean(Option<bool>),
    Time(Option<DateTime<Utc>>),
    Uuid(Option<Uuid>),
    /// An array on PostgreSQL and a JSON array on SQLite. See [`Dialect::in_list`](super::Dialect::in_list).
    List(List<'a>),
    /// Named columns of equal length. On PostgreSQL each is a parameter of its own, for `unnest`, so a table must be
    /// bound last. On SQLite they are one parameter, for a `json_table!` with the same names.
    Table(Vec<Column<'a>>),
}

pub type Column<'a> = (&'static str, List<'a>);

pub enum List<'a> {
    Texts(Vec<&'a str>),
    Bigints(Vec<Option<i64>>),
    Booleans(Vec<bool>),
    Times(Vec<DateTime<Utc>>),
    Uuids(Vec<Uuid>),
}

/// Converts each type, and an `Option` of it, to a variant of [`Parameter`] with the given expression.
macro_rules! into_parameter {
    (|$value:ident| $($type:ty => $variant:ident($convert:expr),)+) => {$(
        impl<'a> From<$type> for Parameter<'a> {
            fn from($value: $type) -> Self {
                Self::$variant(Some($convert))
            }
        }

        impl<'a> From<Option<$type>> for Parameter<'a> {
            fn from(value: Option<$type>) -> Self {
                value.map_or(Self::$variant(None), Self::from)
            }
        }
    )+};
}

into_parameter! { |value|
    &'a str => Text(value.into()),
    &'a String => Text(value.into()),
    String => Text(value.into()),
    &'a HostName => Text(value.as_str().into()),
    &'a JobName => Text(value.as_str().into()),
    &'a Resource => Text(value.as_str().into()),
    &'a Target => Text(value.as_str().into()),
    RunState => Text(value.as_str().into()),
    i64 => Bigint(value),
    u32 => Bigint(value.into()),
    // Durations are stored in milliseconds.
    Duration => Bigint(millis(value)),
    bool => Boolean(value),
    DateTime<Utc> => Time(value),
    Uuid => Uuid(value),
    InstanceId => Uuid(*value.as_uuid()),
    RunId => Uuid(*value.as_uuid()),
}

impl<'a> From<Vec<&'a str>> for Parameter<'a> {
    fn from(texts: Vec<&'a str>) -> Self {
        Self::List(List::Texts(texts))
    }
}

impl<'a> From<&[&'a str]> for Parameter<'a> {
    fn from(texts: &[&'a str]) -> Self {
        texts.to_vec().into()
    }
}

impl From<&[RunId]> for Parameter<'_> {
    fn from(runs: &[RunId]) -> Self {
        Self::List(List::Uuids(runs.iter().map(|run| *run.as_uuid()).collect()))
    }
}

impl<'a, const COLUMNS: usize> From<[Column<'a>; COLUMNS]> for Parameter<'a> {
    fn from(columns: [Column<'a>; COLUMNS]) -> Self {
        Self::Table(columns.into())
    }
}
