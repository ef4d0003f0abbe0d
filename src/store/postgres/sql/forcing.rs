//! Statements that force-release locks.

pub(in crate::store::postgres) const FORCE_RELEASE: &str = "
SELECT outcome, owner, run, job, acquired_at, free_at, read_at FROM cronlatch_force_release_v1($1, $2, $3, $4, $5, $6)";
