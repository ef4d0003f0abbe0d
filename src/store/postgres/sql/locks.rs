//! Statements for acquiring, renewing, releasing and force-releasing locks.

pub const ACQUIRE: &str = concat!("SELECT ", grant_columns!("g"), " FROM cronlatch_acquire($1, $2, $3, $4, $5) AS g");

pub const RENEW: &str = "SELECT expires_at, now, is_late, owner, ours, live FROM cronlatch_renew($1, $2, $3, $4, $5)";

pub const RELEASE: &str = "SELECT cronlatch_release($1, $2, $3) AS released, cronlatch_has_waiters($1) AS has_waiters";

/// Selects a lock with the run that holds it, or that held it when it was force-released.
macro_rules! lock_columns {
    () => {
        "SELECT l.resource, l.owner, l.token, l.acquired_at, l.renewed_at, l.expires_at, l.released_at, \
                r.id AS lock_run, cronlatch_now() AS now \
         FROM distributed_locks l \
         LEFT JOIN forced_releases f ON f.token = l.token \
         LEFT JOIN runs r ON r.resource = l.resource AND r.token = coalesce(f.from_token, l.token) AND r.state IN ('claimed', 'running') "
    };
}

pub const LOCK: &str = concat!(lock_columns!(), "WHERE l.resource = $1 AND l.expires_at > cronlatch_now()");

pub const LOCKS: &str = concat!(lock_columns!(), "WHERE l.released_at IS NULL ORDER BY l.resource");

pub const FORCE_RELEASE: &str = "
SELECT outcome, owner, run, job, acquired_at, free_at, read_at FROM cronlatch_force_release($1, $2, $3, $4, $5, $6)";
