//! Mutants of the PostgreSQL functions. The constants are those that [`super::chaos`] also runs.

use super::sql::{Backend, Edits, SqlMutant};

const fn mutant(edits: Edits) -> SqlMutant {
    SqlMutant { backend: Backend::Postgres, edits }
}

/// A claim finds a lock expired two seconds after its last renewal, which is half the self-test's TTL.
pub const LOCKS_EXPIRE_EARLY: SqlMutant = mutant(&[(
    "is_final boolean := p_lock LIKE 'job:%';\nBEGIN",
    "is_final boolean := p_lock LIKE 'job:%';
     BEGIN
         UPDATE distributed_locks SET expires_at = renewed_at + interval '2 seconds'
         WHERE resource = p_lock AND released_at IS NULL AND renewed_at < cronlatch_now() - interval '2 seconds';",
)]);

#[test]
#[ignore = "needs PostgreSQL and Python"]
fn locks_expire_early() {
    LOCKS_EXPIRE_EARLY.assert_fails("claiming::a_blocked_trigger_is_skipped_and_names_the_blocking_run");
}

/// The turn looks for a holder, and the grant does so again before and after it locks the row.
#[test]
#[ignore = "needs PostgreSQL and Python"]
fn a_claim_ignores_the_holder_of_its_lock() {
    mutant(&[
        ("IF h.expires_at <= a.now THEN", "IF true THEN"),
        ("IF l.expires_at > a.now AND l.owner <> p_owner THEN", "IF false THEN"),
        ("IF l.expires_at > a.now THEN", "IF false THEN"),
    ])
    .assert_fails("claiming::jobs_that_share_a_lock_exclude_one_another");
}

/// Each run gets its own origin, which defeats both the lookup and the unique key.
pub const CLAIMS_DO_NOT_DEDUPLICATE: SqlMutant =
    mutant(&[("p_origin, p_attempt, p_trigger, 'claimed', t,", "p_run::text, p_attempt, p_trigger, 'claimed', t,")]);

#[test]
#[ignore = "needs PostgreSQL and Python"]
fn claims_do_not_deduplicate_triggers() {
    CLAIMS_DO_NOT_DEDUPLICATE.assert_fails("claiming::a_claimed_trigger_reports_its_run_in_every_state");
}

#[test]
#[ignore = "needs PostgreSQL and Python"]
fn a_claim_ignores_a_run_under_another_lock() {
    mutant(&[("AND o.resource <> p_except", "AND false")])
        .assert_fails("claiming::an_active_run_under_another_lock_blocks_the_job");
}

#[test]
#[ignore = "needs PostgreSQL and Python"]
fn a_renewal_ignores_the_owner() {
    mutant(&[(
        "WHERE l.resource = i.resource AND l.owner = i.owner AND (i.token IS NULL OR l.token = i.token)",
        "WHERE l.resource = i.resource",
    )])
    .assert_fails("renewing::renewing_another_owners_lock_reports_a_takeover");
}

pub const FINISHING_RELEASES_ANY_LOCK: SqlMutant = mutant(&[(
    "AND owner = p_owner AND token = p_token AND released_at IS NULL FOR UPDATE;\n    IF FOUND THEN\n        lock :=",
    "AND released_at IS NULL FOR UPDATE; IF FOUND THEN lock :=",
)]);

#[test]
#[ignore = "needs PostgreSQL and Python"]
fn finishing_releases_the_lock_of_another_owner() {
    FINISHING_RELEASES_ANY_LOCK.assert_fails("finishing::finishing_after_a_takeover_leaves_the_lock_to_its_new_holder");
}

const RELEASE_RULE: &str =
    "AND owner = p_owner AND (p_token IS NULL OR token = p_token)\n      AND released_at IS NULL";

#[test]
#[ignore = "needs PostgreSQL and Python"]
fn a_release_ignores_the_owner() {
    mutant(&[(RELEASE_RULE, "AND (p_token IS NULL OR token = p_token) AND released_at IS NULL")])
        .assert_fails("releasing::releasing_another_owners_lock_is_forbidden_and_changes_nothing");
}

#[test]
#[ignore = "needs PostgreSQL and Python"]
fn a_release_ignores_the_token() {
    mutant(&[(RELEASE_RULE, "AND owner = p_owner AND released_at IS NULL")])
        .assert_fails("releasing::a_release_with_a_stale_token_does_not_free_the_new_grant");
}

#[test]
#[ignore = "needs PostgreSQL and Python"]
fn a_batch_grants_a_held_lock() {
    mutant(&[("WHERE resource = p_resources[n] AND released_at IS NOT NULL", "WHERE resource = p_resources[n]")])
        .assert_fails("batch_equivalence::holds::a_batch_equals_single_holds");
}

pub const BATCHES_DO_NOT_DEDUPLICATE: SqlMutant =
    mutant(&[("p_origins[n], p_attempts[n], p_triggers[n],", "p_runs[n]::text, p_attempts[n], p_triggers[n],")]);

#[test]
#[ignore = "needs PostgreSQL and Python"]
fn a_batch_does_not_deduplicate_triggers() {
    BATCHES_DO_NOT_DEDUPLICATE.assert_fails("batch_equivalence::claims::a_batch_equals_single_claims");
}

#[test]
#[ignore = "needs PostgreSQL and Python"]
fn a_batch_ignores_an_active_run_of_the_job() {
    mutant(&[("AND cronlatch_excludes(job, p_targets[n],", "AND false AND cronlatch_excludes(job, p_targets[n],")])
        .assert_fails("batch_equivalence::claims::a_batch_equals_single_claims");
}

#[test]
#[ignore = "needs PostgreSQL and Python"]
fn a_batch_of_results_releases_the_lock_of_another_owner() {
    mutant(&[("AND owner = p_owners[n] AND token = p_tokens[n] AND released_at IS NULL", "AND released_at IS NULL")])
        .assert_fails("batch_equivalence::results::a_batch_equals_single_results");
}

#[test]
#[ignore = "needs PostgreSQL and Python"]
fn a_batch_of_releases_ignores_the_owner() {
    mutant(&[("AND owner = p_owners[n] AND token = coalesce(", "AND token = coalesce(")])
        .assert_fails("batch_equivalence::holds::a_batch_equals_single_releases");
}
