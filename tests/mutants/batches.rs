//! Removes each guard of the batch statements, and requires that its case in `store::batch_equivalence` fails.
//!
//! Two guards on PostgreSQL have no mutant, because others imply them. A claim that replaces differs from another only
//! if its job has an open run, and a lock that is already released has expired too.

use super::program::{Patch, assert_applicable};
use super::sql::{Backend, patches};

/// A case, the guard that it depends on, and the guard's replacement.
type Guard = (&'static str, &'static str, &'static str);

/// The guards of each test.
type Guards = &'static [(&'static str, &'static [Guard])];

const CLAIMS: &str = "claims::a_batch_equals_single_claims";
const RESULTS: &str = "results::a_batch_equals_single_results";
const HOLDS: &str = "holds::a_batch_equals_single_holds";
const RELEASES: &str = "holds::a_batch_equals_single_releases";
const WHOLE_BATCH: &str = "left_out::a_drain_or_restore_stops_the_whole_batch";
const RIVALS: &str = "left_out::requests_in_one_batch_see_each_other";
const LATE: &str = "left_out::server::late_requests_are_sent_again";
const LOCKED: &str = "left_out::server::a_locked_row_delays_only_its_own_request";

/// In place of a case, if a unique key backs the guard. The database then rejects the whole batch.
const REJECTED: &str = "the batch was rejected";

const POSTGRES: Guards = &[
    (
        CLAIMS,
        &[
            ("held_by_a_client", " AND released_at IS NOT NULL", ""),
            ("named_lock", "p_resources[n] LIKE 'job:%'", "true"),
            ("exclusive", "p_slots[n] = 1", "true"),
            ("manual_rerun", "p_origins[n] = 'schedule'", "true"),
            ("drained_host", "p_hosts[n] = p_hosts[1]", "true"),
            ("too_early", "p_scheduled_at[n] <= t + interval '1 second'", "true"),
            (REJECTED, "attempt = p_attempts[n]", "false"),
            ("backlog", "state IN ('waiting', 'claimed', 'running')", "state IN ('claimed', 'running')"),
            (
                "claimed_under_another_lock",
                "state IN ('waiting', 'claimed', 'running')",
                "state IN ('waiting', 'running')",
            ),
            (
                "running_under_another_lock",
                "state IN ('waiting', 'claimed', 'running')",
                "state IN ('waiting', 'claimed')",
            ),
            ("active_for_the_fleet", "AND cronlatch_excludes(", "AND target <> '' AND cronlatch_excludes("),
            ("active_for_one_host", "AND cronlatch_excludes(", "AND p_targets[n] <> '' AND cronlatch_excludes("),
            ("past_pause", "paused_until > p_scheduled_at[n]", "false"),
            ("planned_pause", "NOT is_applied", "false"),
            ("maintenance_window", "NOT is_applied", "NOT is_shared"),
            ("planned_pause_from_due_time", "starts_at <= t + interval '1 second'", "starts_at <= t"),
            ("paused", "paused_until IS NULL", "false"),
            ("paused_until_due", "OR paused_until > t", ""),
            ("pruned", "pruned_through >= ", "pruned_through > "),
            ("settled", "caught_up_through >= ", "caught_up_through > "),
            ("on_stop_owed_by_the_job", "cleanups WHERE job = p_jobs[n]", "cleanups WHERE false"),
            ("on_stop_owed_on_the_lock", "cleanups WHERE lock = p_resources[n]", "cleanups WHERE false"),
            ("waiting_command", "lock_waiters WHERE lock = p_resources[n]", "lock_waiters WHERE false"),
        ],
    ),
    (
        HOLDS,
        &[
            ("waiting_command", "cronlatch_has_waiters(p_resources[i])", "false"),
            ("owed_cleanup", "cronlatch_has_cleanups(p_resources[i])", "false"),
        ],
    ),
    (
        RESULTS,
        &[
            ("run_of_another_owner", "AND owner = p_public_owners[n]", ""),
            ("token_of_a_later_grant", "p_public_owners[n] AND token = p_tokens[n]", "p_public_owners[n]"),
            ("has_downstream_job", "upstream = runs.job", "false"),
            ("wrong_secret", "owner = p_owners[n] AND token = p_tokens[n]", "token = p_tokens[n]"),
            ("granted_again", "p_owners[n] AND token = p_tokens[n]", "p_owners[n]"),
            ("released_lock", "p_tokens[n] AND released_at IS NULL", "p_tokens[n]"),
            ("retried", "AND r.state IN ('claimed', 'running')", ""),
            ("fails", "i.target AND p_states[n] = 'succeeded'", "i.target"),
        ],
    ),
    (
        RELEASES,
        &[
            ("lock_of_another_owner", "owner = p_owners[n] AND token = coalesce(", "token = coalesce("),
            ("wrong_token", "coalesce(p_tokens[n], token)", "token"),
            ("closed_hold", "WHERE h.ended_at IS NULL", ""),
            ("expired_lock", "AND i.expires_at > i.now", ""),
        ],
    ),
    (
        WHOLE_BATCH,
        &[
            ("drained_claims", "AND NOT cronlatch_is_drained(p_hosts[1])", ""),
            ("claims_before_repair", "held_until IS NULL OR held_until > t", "held_until > t"),
            ("claims_after_repair", "OR held_until > t", ""),
            ("holds_before_repair", "held_until IS NULL OR held_until > cron", "held_until > cron"),
            ("holds_after_repair", "OR held_until > cronlatch_now()", ""),
        ],
    ),
    (
        RIVALS,
        &[
            ("claims_of_one_job", "GROUP BY p_jobs[i]", "GROUP BY i"),
            (REJECTED, "GROUP BY 2 ORDER BY 2", "GROUP BY 2, n ORDER BY 2"),
            ("results_of_one_job", "DISTINCT ON (job)", ""),
        ],
    ),
    (
        LATE,
        &[
            ("late_claims", "AND coalesce(p_give_up_at[n] >= t, true)", ""),
            ("late_holds", "p_give_up_at[i] >= cronlatch_now()", "true"),
        ],
    ),
    (
        LOCKED,
        &[
            ("claim_job", "pg_try_advisory_xact_lock(1668246382, hashtext(p_jobs[n]))", "true"),
            ("claim_lock", "SKIP LOCKED) AS l)", ") AS l)"),
            ("result_run", "SKIP LOCKED) AS r", ") AS r"),
            ("result_lock", "SKIP LOCKED) AS l\n        WHERE", ") AS l WHERE"),
            ("result_silence", "r.target FOR NO KEY UPDATE SKIP LOCKED", "r.target"),
            ("result_job", "SKIP LOCKED) AS free", ") AS free"),
            ("release_lock", "SKIP LOCKED) AS l\n        CROSS", ") AS l CROSS"),
            ("release_hold", "SKIP LOCKED) AS h", ") AS h"),
        ],
    ),
];

const SQLITE: Guards = &[
    (
        CLAIMS,
        &[
            ("held_by_a_client", "resource = i.resource AND released_at IS NULL", "false"),
            ("too_early", "AND i.scheduled_at <= strftime(", "AND '' <= strftime("),
            ("drained_host", "drained_to IS NULL", "false"),
            (REJECTED, "attempt = i.attempt", "false"),
            ("backlog", "o.job = i.job", "o.job = i.job AND o.state <> 'waiting'"),
            ("claimed_under_another_lock", "o.job = i.job", "o.job = i.job AND o.state <> 'claimed'"),
            ("running_under_another_lock", "o.job = i.job", "o.job = i.job AND o.state <> 'running'"),
            ("active_for_the_fleet", "o.job = i.job", "o.job = i.job AND o.target <> ''"),
            ("active_for_one_host", "o.job = i.job", "o.job = i.job AND i.target <> ''"),
            ("past_pause", "paused_until > i.scheduled_at", "false"),
            ("planned_pause", "NOT is_applied", "false"),
            ("maintenance_window", "NOT is_applied", "NOT is_shared"),
            (
                "planned_pause_from_delayed_start",
                "starts_at <= strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '+1 second')",
                "starts_at <= max(c.now, i.scheduled_at)",
            ),
            ("paused", "WHERE name = i.job", "WHERE name = i.job AND NOT paused"),
            ("pruned", "pruned_through >= ", "pruned_through > "),
            ("settled", "caught_up_through >= ", "caught_up_through > "),
            ("on_stop_owed_by_the_job", "job = i.job OR lock", "lock"),
            ("on_stop_owed_on_the_lock", "OR lock = i.resource", ""),
            ("waiting_command", "lock_waiters WHERE lock = i.resource", "lock_waiters WHERE false"),
            ("second_slot_is_held", "resource <> lock", "false"),
            ("new_lock", "AND l.resource NOT GLOB 'job:*'", ""),
        ],
    ),
    (
        HOLDS,
        &[
            (REJECTED, "AND l.token > (SELECT last FROM fencing_tokens WHERE id = 1)", ""),
            ("owed_cleanup", "o.lock IN (i.lock, i.resource)", "false"),
            ("waiting_command", "w.lock IN (i.resource, i.lock)", "false"),
            ("waiter_of_the_slots_lock", "IN (i.resource, i.lock)", "= i.resource"),
        ],
    ),
    (
        RESULTS,
        &[
            ("run_of_another_owner", "AND r.owner = i.public_owner", ""),
            ("unknown_token", "AND r.token = i.token", ""),
            ("retried", "AND +r.state IN ('claimed', 'running')", ""),
            ("wrong_secret", "l.owner = i.owner AND l.token = r.token", "l.token = r.token"),
            ("granted_again", "AND l.token = r.token", ""),
            ("has_downstream_job", "upstream = r.job", "false"),
            ("released_lock", "WHERE released_at IS NULL AND id IN", "WHERE id IN"),
            ("fails", "AND i.state = 'succeeded' GROUP", "GROUP"),
        ],
    ),
    (
        RELEASES,
        &[
            ("lock_of_another_owner", "l.owner = i.owner AND l.token = coalesce(", "l.token = coalesce("),
            ("wrong_token", "coalesce(i.token, l.token)", "l.token"),
            ("released_lock", "l.released_at IS NULL AND h.token", "h.token"),
            ("closed_hold", "AND +h.ended_at IS NULL", ""),
            ("expired_lock", "AND l.expires_at > (SELECT now FROM cronlatch_now)", ""),
        ],
    ),
    (
        WHOLE_BATCH,
        &[("claims_before_repair", "held_until IS NULL OR", ""), ("claims_after_repair", "OR held_until > c.now", "")],
    ),
];

/// Returns the test, the case and the patches of each mutant.
fn mutants(backend: Backend) -> impl Iterator<Item = (&'static str, &'static str, Vec<Patch>)> {
    let (file, tests) = match backend {
        Backend::Postgres => ("src/store/postgres/functions/batches.sql", POSTGRES),
        Backend::Sqlite => ("src/store/sqlite/sql/batches.rs", SQLITE),
    };
    tests.iter().flat_map(move |&(test, guards)| {
        guards.iter().map(move |&(case, guard, replacement)| (test, case, patches(&[file], &[(guard, replacement)])))
    })
}

fn assert_detected(backend: Backend) {
    let mut survivors = Vec::new();
    for (test, case, patches) in mutants(backend) {
        let output = backend.run_case(&format!("batch_equivalence::{test}"), &patches);
        let expected = if case == REJECTED { case.to_owned() } else { format!("case {case}:") };
        if !output.contains(&expected) {
            survivors.push(format!("{test} does not report `{expected}`\n{output}"));
        }
    }
    assert!(survivors.is_empty(), "\n{}", survivors.join("\n"));
}

#[test]
#[ignore = "needs --long, PostgreSQL and Python"]
fn each_guard_has_a_case_on_postgres() {
    assert_detected(Backend::Postgres);
}

#[test]
#[ignore = "needs --long and Python"]
fn each_guard_has_a_case_on_sqlite() {
    assert_detected(Backend::Sqlite);
}

#[test]
#[ignore = "needs Python"]
fn each_mutant_edits_one_statement() {
    assert_applicable(mutants(Backend::Postgres).chain(mutants(Backend::Sqlite)).flat_map(|(.., patches)| patches));
}
