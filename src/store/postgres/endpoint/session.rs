//! Checks that a new session is in the right schema and commits durably.
//!
//! Some poolers drop startup options instead of refusing them. A session without its `search_path` would create a second
//! cluster in `public`, which runs every job again.

use std::io;

use sqlx::Row;

use super::Session;
use crate::store::error::POOLER_ADVICE;
use crate::store::postgres::sql;

/// `options` are the connection's startup options. With `is_pooled`, each transaction makes its own settings, so only a
/// `search_path` from the URL is left to check.
pub(super) async fn prepare(session: &mut impl Session, options: &str, is_pooled: bool) -> Result<(), sqlx::Error> {
    let has_schema = options.contains("search_path");
    if is_pooled && !has_schema {
        return Ok(());
    }
    let row = session.fetch_row(sql::PREPARE_SESSION).await?;
    if row.try_get("has_options")? {
        return Ok(());
    }
    let search_path: String = row.try_get("search_path")?;
    let is_in_schema = options.split(' ').any(|option| option.ends_with(&format!("search_path={search_path}")));
    let problem = if has_schema && !is_in_schema {
        let advice = if is_pooled { "set `schema` and `direct_url` in [database] instead" } else { POOLER_ADVICE };
        format!(
            "the session has the search path {search_path} instead of the configured schema, so jobs could run twice; {advice}"
        )
    } else if !is_pooled && !row.try_get::<bool, _>("is_durable")? {
        format!("the session has `synchronous_commit = off`, so jobs could run twice after a crash; {POOLER_ADVICE}")
    } else {
        return Ok(());
    };
    Err(io::Error::other(format!("a pooler has ignored the startup options, and {problem}")).into())
}
