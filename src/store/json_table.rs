//! Passes a table to SQLite, which has no arrays, as one parameter: a JSON array with an object for each row.

use serde::Serializer;
use serde_json::Value;

/// The rows of `$parameter` as the table `i`. It has a column for each of the listed fields, and `row_index`, which
/// counts from 0. A field that an object lacks is null.
///
/// SQLite merges the subquery into the statement, so a column that the statement does not use costs nothing.
macro_rules! json_table {
    ($parameter:literal, [$($field:ident),+ $(,)?]) => {
        concat!(
            "(SELECT key AS row_index",
            $(", value ->> '", stringify!($field), "' AS ", stringify!($field),)+
            " FROM jsonb_each(", $parameter, ") i) i"
        )
    };
}

/// Encodes the parameter of a `json_table!`. Only one row at a time is held as a [`Value`], because a registration can
/// have tens of thousands.
pub(super) fn encode(rows: impl IntoIterator<Item = Value>) -> String {
    let mut serializer = serde_json::Serializer::new(Vec::new());
    serializer.collect_seq(rows).expect("writing JSON values to memory cannot fail");
    String::from_utf8(serializer.into_inner()).expect("JSON is UTF-8")
}
