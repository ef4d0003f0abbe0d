//! Statements that prune the history in bounded steps.

pub const PRUNE_BY_AGE: &str = "SELECT cronlatch_prune_age_v3($1, $2) AS gone";

/// The next page of jobs to prune by count.
pub const PRUNE_JOBS: &str = "SELECT name FROM jobs WHERE $1::text IS NULL OR name > $1 ORDER BY name LIMIT 50";

pub const PRUNE_BY_COUNT: &str = "SELECT cronlatch_prune_count_v3($1, $2, $3, $4) AS gone";
