//! Mutants of the SQLite statements. The constants are those that [`super::chaos`] also runs.
//!
//! Even a single request tries the batch statement first, so the mutant of a general statement needs a case that no
//! batch covers.

use super::sql::{Backend, Edits, SqlMutant};

const fn mutant(edits: Edits) -> SqlMutant {
    SqlMutant { backend: Backend::Sqlite, edits }
}

/// The turn looks for a holder, the grant does so again, and the write has its own condition.
pub const CLAIMS_IGNORE_THE_HOLDER: SqlMutant = mutant(&[
    ("ON l.released_at IS NULL AND l.resource IN (", "ON false AND l.resource IN ("),
    (
        "has_waiters\nFROM distributed_locks l CROSS JOIN cronlatch_now c\nLEFT JOIN runs r ON r.resource",
        "has_waiters FROM distributed_locks l JOIN cronlatch_now c ON false LEFT JOIN runs r ON r.resource",
    ),
    ("WHERE distributed_locks.expires_at <= excluded.acquired_at OR distributed_locks.owner = excluded.owner", ""),
]);

#[test]
#[ignore = "needs Python"]
fn a_claim_ignores_the_holder_of_its_lock() {
    CLAIMS_IGNORE_THE_HOLDER.assert_fails("claiming::jobs_that_share_a_lock_exclude_one_another");
}

/// Each run gets its own origin, which defeats both the lookup and the unique key.
pub const CLAIMS_DO_NOT_DEDUPLICATE: SqlMutant =
    mutant(&[("$4, $5, $6, $7, 'claimed', $8", "$4, $1, $6, $7, 'claimed', $8")]);

#[test]
#[ignore = "needs Python"]
fn claims_do_not_deduplicate_triggers() {
    CLAIMS_DO_NOT_DEDUPLICATE.assert_fails("claiming::a_blocked_trigger_is_skipped_and_names_the_blocking_run");
}

#[test]
#[ignore = "needs Python"]
fn a_claim_ignores_a_run_under_another_lock() {
    mutant(&[("AND o.resource <> $4 AND l.released_at", "AND false AND l.released_at")])
        .assert_fails("claiming::an_active_run_under_another_lock_blocks_the_job");
}

#[test]
#[ignore = "needs Python"]
fn a_renewal_ignores_the_owner() {
    mutant(&[(
        "AND owner = $2 AND ($3 IS NULL OR token = $3) AND released_at IS NULL AND expires_at > $4",
        "AND released_at IS NULL AND expires_at > $4",
    )])
    .assert_fails("renewing::renewing_another_owners_lock_reports_a_takeover");
}

/// Both the batch and the general statement leave the lock to expire.
pub const FINISHING_KEEPS_THE_LOCK: SqlMutant = mutant(&[
    ("WHERE released_at IS NULL AND id IN (SELECT l.id", "WHERE false AND id IN (SELECT l.id"),
    ("WHERE resource = $1 AND token = $2 AND released_at IS NULL", "WHERE resource = $1 AND token = $2 AND false"),
]);

#[test]
#[ignore = "needs Python"]
fn finishing_keeps_the_lock() {
    FINISHING_KEEPS_THE_LOCK.assert_fails("finishing::finishing_records_the_result_and_releases_the_lock");
}

/// The lookup checks the owner and the token, and the write checks the token again.
pub const FINISHING_RELEASES_ANY_LOCK: SqlMutant = mutant(&[
    ("AND l.owner = $2 AND l.token = $3 AND l.released_at IS NULL", "AND l.released_at IS NULL"),
    ("WHERE resource = $1 AND token = $2 AND released_at IS NULL", "WHERE resource = $1 AND released_at IS NULL"),
]);

#[test]
#[ignore = "needs Python"]
fn finishing_releases_the_lock_of_another_owner() {
    FINISHING_RELEASES_ANY_LOCK.assert_fails("finishing::finishing_after_a_takeover_leaves_the_lock_to_its_new_holder");
}

const RELEASE_RULE: &str = "AND owner = $2 AND ($3 IS NULL OR token = $3) AND released_at IS NULL\n";

#[test]
#[ignore = "needs Python"]
fn a_release_ignores_the_owner() {
    mutant(&[(RELEASE_RULE, "AND ($3 IS NULL OR token = $3) AND released_at IS NULL")])
        .assert_fails("releasing::releasing_another_owners_lock_is_forbidden_and_changes_nothing");
}

#[test]
#[ignore = "needs Python"]
fn a_release_ignores_the_token() {
    mutant(&[(RELEASE_RULE, "AND owner = $2 AND released_at IS NULL")])
        .assert_fails("releasing::a_release_with_a_stale_token_does_not_free_the_new_grant");
}

pub const BATCHES_GRANT_HELD_LOCKS: SqlMutant = mutant(&[(
    "AND NOT EXISTS (SELECT 1 FROM distributed_locks WHERE resource = i.resource AND released_at IS NULL)",
    "",
)]);

#[test]
#[ignore = "needs Python"]
fn a_batch_grants_a_held_lock() {
    BATCHES_GRANT_HELD_LOCKS.assert_fails("claiming::jobs_that_share_a_lock_exclude_one_another");
}

pub const BATCHES_DO_NOT_DEDUPLICATE: SqlMutant =
    mutant(&[("i.target, 'schedule', i.attempt", "i.target, i.run, i.attempt")]);

#[test]
#[ignore = "needs Python"]
fn a_batch_does_not_deduplicate_triggers() {
    BATCHES_DO_NOT_DEDUPLICATE.assert_fails("claiming::a_claimed_trigger_reports_its_run_in_every_state");
}

#[test]
#[ignore = "needs Python"]
fn a_batch_ignores_an_active_run_of_the_job() {
    mutant(&[("WHERE o.job = i.job AND o.state IN", "WHERE o.job = i.job AND false AND o.state IN")])
        .assert_fails("claiming::an_active_run_under_another_lock_blocks_the_job");
}

#[test]
#[ignore = "needs Python"]
fn a_batch_of_results_releases_the_lock_of_another_owner() {
    mutant(&[("AND l.owner = i.owner AND l.token = r.token", "")])
        .assert_fails("finishing::finishing_after_a_takeover_leaves_the_lock_to_its_new_holder");
}

#[test]
#[ignore = "needs Python"]
fn a_batch_of_releases_ignores_the_owner() {
    mutant(&[("AND l.owner = i.owner AND l.token = coalesce(", "AND l.token = coalesce(")])
        .assert_fails("batch_equivalence::holds::a_batch_equals_single_releases");
}
