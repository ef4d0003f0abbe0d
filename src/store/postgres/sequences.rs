//! Finds and repairs sequences that would issue a value that is already in use.
//!
//! Rows that arrive through logical replication or a copy do not advance their sequences.

use sqlx::{AssertSqlSafe, Executor, PgConnection};

use super::checkup::PRIVILEGES;
use crate::store::StoreError;
use crate::store::pool::Call;
use crate::store::rows::column;

/// The sequences of the tables in `$1` and of the fencing tokens, each with a query for the highest value in use. Omits
/// those that the role cannot read.
const SEQUENCES: &str = "
SELECT name, highest FROM (
    SELECT pg_get_serial_sequence(t.name, a.attname), format('SELECT max(%I) FROM %I', a.attname, t.name)
    FROM unnest($1::text[]) AS t (name) JOIN pg_attribute a ON a.attrelid = to_regclass(t.name) AND a.attidentity <> ''
    UNION ALL
    SELECT 'fencing_tokens', 'SELECT greatest(cronlatch_committed_token(), max(token)) FROM distributed_locks'
) AS s (name, highest)
WHERE has_sequence_privilege(name, 'SELECT, USAGE') ORDER BY name";

/// Returns the name of each sequence that is behind, and the highest value in use. A sequence is read after the
/// statement's snapshot is taken, so concurrent inserts cannot make it appear behind.
pub(super) async fn behind(call: &mut Call<PgConnection>) -> Result<Vec<(String, i64)>, StoreError> {
    let list = sqlx::query(SEQUENCES).persistent(false).bind(PRIVILEGES.map(|(table, _)| table).to_vec());
    let mut behind = Vec::new();
    for row in call.run(|connection| list.fetch_all(connection)).await? {
        let (name, highest): (String, String) = (column(&row, "name")?, column(&row, "highest")?);
        let check = format!(
            "SELECT used::bigint FROM ({highest}) AS t (used) WHERE used > coalesce(pg_sequence_last_value($1::regclass), 0)"
        );
        let check = sqlx::query_scalar(AssertSqlSafe(check)).persistent(false).bind(name.clone());
        behind.extend(call.run(|connection| check.fetch_optional(connection)).await?.map(|used| (name, used)));
    }
    Ok(behind)
}

/// Advances the sequences that are behind. Must run in a transaction, whose rollback undoes it.
pub(super) async fn repair(call: &mut Call<PgConnection>) -> Result<(), StoreError> {
    for (name, used) in behind(call).await? {
        // RESTART gives the sequence new storage, which makes the `setval` transactional.
        let restart = format!("ALTER SEQUENCE {name} RESTART");
        call.run(|connection| connection.execute(AssertSqlSafe(restart))).await?;
        let advance = sqlx::query("SELECT setval($1::regclass, $2)").persistent(false).bind(name).bind(used);
        call.run(|connection| advance.execute(connection)).await?;
    }
    Ok(())
}
