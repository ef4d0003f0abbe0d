//! Decodes result rows into the store's types, once for both databases.
//!
//! Each backend implements [`Row`] for its driver's row type, which hides how times and UUIDs are stored. [`column()`]
//! builds on that to read any [`FromColumn`] type, and the submodules use it to decode whole rows. Matching queries of
//! the two backends must therefore use the same column names, which only the tests check. Data that cannot be decoded
//! is reported as [`StoreError::Malformed`].

mod cluster;
mod jobs;
mod locks;
mod runs;

use std::fmt::Display;
use std::time::Duration;

use chrono::{DateTime, Utc};
use sqlx::postgres::PgRow;
use sqlx::sqlite::SqliteRow;
use sqlx::{ColumnIndex, Decode, Type};
use uuid::Uuid;

pub use self::cluster::*;
pub use self::jobs::*;
pub use self::locks::*;
pub use self::runs::*;
use crate::fleet::{HostName, InstanceId};
use crate::job::JobName;
use crate::lock::{FencingToken, PublicOwner, Resource};
use crate::store::StoreError;
use crate::store::requests::Kind;
use crate::trigger::{Origin, RangeKind, RunId, RunState, SkipReason, Target, TriggerKind};

/// Reads the columns of a result row by name. The typed methods are for values that are not null.
pub trait Row {
    fn is_null(&self, name: &'static str) -> Result<bool, StoreError>;
    fn text(&self, name: &'static str) -> Result<&str, StoreError>;
    /// Reads an SQL `integer`, which has 32 bits in PostgreSQL and 64 in SQLite.
    fn integer(&self, name: &'static str) -> Result<i64, StoreError>;
    fn bigint(&self, name: &'static str) -> Result<i64, StoreError>;
    fn boolean(&self, name: &'static str) -> Result<bool, StoreError>;
    fn time(&self, name: &'static str) -> Result<DateTime<Utc>, StoreError>;
    fn uuid(&self, name: &'static str) -> Result<Uuid, StoreError>;
    fn bytes(&self, name: &'static str) -> Result<Vec<u8>, StoreError>;
}

/// A row of a plain query.
pub enum AnyRow {
    Postgres(PgRow),
    Sqlite(SqliteRow),
}

macro_rules! forward_to_row {
    ($($method:ident -> $type:ty),+) => {$(
        fn $method(&self, name: &'static str) -> Result<$type, StoreError> {
            match self {
                Self::Postgres(row) => row.$method(name),
                Self::Sqlite(row) => row.$method(name),
            }
        }
    )+};
}

impl Row for AnyRow {
    forward_to_row!(
        is_null -> bool, text -> &str, integer -> i64, bigint -> i64, boolean -> bool, time -> DateTime<Utc>,
        uuid -> Uuid, bytes -> Vec<u8>
    );
}

/// A type that can be read from one column in either database.
pub trait FromColumn<'r>: Sized {
    fn read(row: &'r impl Row, name: &'static str) -> Result<Self, StoreError>;
}

pub fn column<'r, T: FromColumn<'r>>(row: &'r impl Row, name: &'static str) -> Result<T, StoreError> {
    T::read(row, name)
}

impl<'r, T: FromColumn<'r>> FromColumn<'r> for Option<T> {
    fn read(row: &'r impl Row, name: &'static str) -> Result<Self, StoreError> {
        if row.is_null(name)? { Ok(None) } else { T::read(row, name).map(Some) }
    }
}

/// Implements [`FromColumn`] for each type with the given expression.
macro_rules! from_column {
    (|$row:ident, $name:ident| $($type:ty => $read:expr,)+) => {$(
        impl<'r> FromColumn<'r> for $type {
            fn read($row: &'r impl Row, $name: &'static str) -> Result<Self, StoreError> {
                $read
            }
        }
    )+};
}

from_column! { |row, name|
    &'r str => row.text(name),
    String => row.text(name).map(str::to_owned),
    bool => row.boolean(name),
    i32 => i32::try_from(row.integer(name)?).map_err(|error| invalid(name, error)),
    i64 => row.bigint(name),
    DateTime<Utc> => row.time(name),
    Uuid => row.uuid(name),
    // Negative counts and durations read as zero. Durations are stored in milliseconds.
    u64 => Ok(u64::try_from(row.bigint(name)?).unwrap_or_default()),
    usize => Ok(usize::try_from(row.bigint(name)?).unwrap_or_default()),
    Duration => column(row, name).map(Duration::from_millis),
    FencingToken => row.bigint(name).map(FencingToken::new),
    InstanceId => row.uuid(name).map(InstanceId::from_uuid),
    RunId => row.uuid(name).map(RunId::from_uuid),
    Origin => row.text(name).map(Origin::from_column),
    Target => row.text(name).map(Target::from_column),
    PublicOwner => row.text(name).map(PublicOwner::of),
    HostName => HostName::new(row.text(name)?).map_err(malformed),
    JobName => JobName::new(row.text(name)?).map_err(malformed),
    Resource => Resource::new(row.text(name)?).map_err(malformed),
    Kind => variant(name, row.text(name)?, Kind::from_column),
    RangeKind => variant(name, row.text(name)?, RangeKind::from_column),
    RunState => variant(name, row.text(name)?, RunState::from_column),
    SkipReason => variant(name, row.text(name)?, SkipReason::from_column),
    TriggerKind => variant(name, row.text(name)?, TriggerKind::from_column),
}

/// Reads a column with the driver's own decoding, for implementing [`Row`] and for types that only one database has.
pub fn try_get<'r, R, T>(row: &'r R, name: &'static str) -> Result<T, StoreError>
where
    R: sqlx::Row,
    T: Decode<'r, R::Database> + Type<R::Database>,
    &'static str: ColumnIndex<R>,
{
    row.try_get(name).map_err(|error| invalid(name, error))
}

/// Parses the text of column `name` as an enum variant that this version must know.
pub fn variant<T>(name: &str, text: &str, parse: fn(&str) -> Option<T>) -> Result<T, StoreError> {
    parse(text).ok_or_else(|| unexpected(name, text))
}

/// Returns the first row of a query that must return one.
pub fn first<R>(rows: &[R]) -> Result<&R, StoreError> {
    rows.first().ok_or_else(missing)
}

pub fn malformed(what: impl Display) -> StoreError {
    StoreError::Malformed { operation: "decode a row", what: what.to_string() }
}

pub fn missing() -> StoreError {
    malformed("the query returned no rows")
}

pub fn invalid(name: &str, error: impl Display) -> StoreError {
    malformed(format!("column {name}: {error}"))
}

pub fn unexpected(name: &str, value: &str) -> StoreError {
    malformed(format!("column {name} has the unexpected value {value:?}"))
}

/// Returns the time from `from` to `to`, or zero if `to` is earlier.
pub fn between(from: DateTime<Utc>, to: DateTime<Utc>) -> Duration {
    (to - from).to_std().unwrap_or_default()
}

/// Converts a duration to the milliseconds that the database stores, saturating.
pub fn millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}
