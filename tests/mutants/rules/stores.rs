//! The rules that each store implements for itself. Each has a mutant for SQLite and its twin for PostgreSQL.

use super::Removal::{Postgres, Sqlite};
use super::{Rule, rust};

/// Parts of the conditions under which an active run of a job blocks another.
const OTHER_RUN_ON_SQLITE: &str =
    "o.state IN ('waiting', 'claimed', 'running') AND o.state IN ('claimed', 'running')\n  AND o.resource <> $4";
const OTHER_RUN_ON_POSTGRES: &str = "cronlatch_excludes(p_job, p_target, p_lock, o.target, o.resource)";

pub static RULES: &[Rule] = &[
    Rule {
        name: "a manual rerun is owed",
        scenario: "manual_reruns_wait_for_their_lock",
        violation: "owed_manual_rerun_dropped",
        removals: &[
            Sqlite(&[("q.rerun_at IS NOT NULL AS is_rerun", "false AS is_rerun")]),
            Postgres(&[("is_backlog OR q.rerun_at IS NOT NULL;", "is_backlog;")]),
        ],
    },
    Rule {
        name: "a crash rerun is owed",
        scenario: "crash_rerun_waits_for_a_shared_lock",
        violation: "owed_rerun_dropped",
        removals: &[
            rust(
                "src/store/sqlite/runs.rs",
                "self.apply_policy(rerun, true, None).await?;",
                // A trigger of the schema marks it too, so the mutant has to undo that.
                "self.apply_policy(rerun, true, None).await?;
            let perishable = \"UPDATE runs SET owed = false, wait_until = strftime(
                '%Y-%m-%dT%H:%M:%fZ', created_at, (start_deadline_ms / 1000) || ' seconds') WHERE id = $1\";
            if MUTATED { self.all(sqlx::query(perishable).bind(rerun.to_string())).await?; }",
            ),
            Postgres(&[
                (
                    "THEN r.not_before END, t, r.resource,",
                    "THEN r.not_before END,t+r.start_deadline_ms*'1ms'::interval,r.resource,",
                ),
                (
                    "cronlatch_is_cancelled(p_lost)\n    ON CONFLICT DO NOTHING;\n    IF NOT FOUND THEN\n        RETURN false;",
                    "cronlatch_is_cancelled(p_lost) ON CONFLICT DO NOTHING; IF true THEN RETURN FOUND;",
                ),
            ]),
        ],
    },
    Rule {
        name: "a run downstream of a backlog is owed",
        scenario: "downstream_runs_of_a_backlog",
        violation: "owed_after_dropped",
        removals: &[
            Sqlite(&[("AND (r.backlog OR r.scheduled_at <> f.at)", "AND (r.scheduled_at <> f.at)")]),
            Postgres(&[(
                "AND (r.backlog OR r.scheduled_at <> p_scheduled_at)",
                "AND r.scheduled_at <> p_scheduled_at",
            )]),
        ],
    },
    Rule {
        name: "owed runs start oldest first",
        scenario: "backlog_with_two_slots",
        violation: "owed_order",
        removals: &[
            Sqlite(&[
                ("\n      AND o.scheduled_at < ", "\n      AND o.scheduled_at > "),
                ("o.owed = true ORDER BY o.scheduled_at LIMIT", "o.owed ORDER BY o.scheduled_at DESC LIMIT"),
            ]),
            Postgres(&[
                ("ORDER BY o.scheduled_at LIMIT 1) AS oldest", "ORDER BY o.scheduled_at DESC LIMIT 1) AS oldest"),
                ("oldest.scheduled_at < ", "oldest.scheduled_at > "),
                ("ORDER BY r.scheduled_at LIMIT CASE", "ORDER BY r.scheduled_at DESC LIMIT CASE"),
            ]),
        ],
    },
    Rule {
        name: "one perishable run waits",
        scenario: "downstream_runs_pile_up",
        violation: "two_waiting",
        removals: &[
            rust(
                "src/store/sqlite/blocked.rs",
                "if self.other_waits(run, &trigger).await? {",
                "if !MUTATED && self.other_waits(run, &trigger).await? {",
            ),
            Postgres(&[("WHERE id = p_run AND cronlatch_other_waits(p_run, r.job, r.target);", "WHERE false;")]),
        ],
    },
    Rule {
        name: "the record names the holder",
        scenario: "downstream_run_starts_after_a_wait",
        violation: "holder_not_named",
        removals: &[
            rust(
                "src/store/sqlite/blocked.rs",
                "&& !column::<bool>(row, \"has_blocker\")?",
                "&& !MUTATED && !column::<bool>(row, \"has_blocker\")?",
            ),
            Postgres(&[("WHERE id = r.id AND runs.held_lock IS NULL;", "WHERE false;")]),
        ],
    },
    Rule {
        name: "a reload leaves an exclusive run alone",
        scenario: "reload_during_an_exclusive_run",
        violation: "exclusive",
        removals: &[
            Sqlite(&[("AND s.exclusive_token IS NOT s.token", "AND true")]),
            Postgres(&[("AND s.exclusive_token IS DISTINCT FROM s.token", "")]),
        ],
    },
    Rule {
        name: "triggers queue behind a backlog",
        scenario: "backlog_with_two_slots",
        violation: "backlog_skips",
        removals: &[
            Sqlite(&[("SELECT count(*) > 0 AND count(*) FILTER", "SELECT 0 AND count(*) FILTER")]),
            Postgres(&[("SELECT count(*) > 0 AND count(*) FILTER", "SELECT false AND count(*) FILTER")]),
        ],
    },
    Rule {
        name: "the requested host stays",
        scenario: "requested_host_is_drained",
        violation: "wrong_host",
        removals: &[
            Sqlite(&[("SELECT e.host FROM requests e", "SELECT NULL FROM requests e")]),
            Postgres(&[
                ("FROM requests WHERE id = cause AND host <> p_host", "WHERE false"),
                ("coalesce(q.host, CASE", "coalesce(NULL, CASE"),
            ]),
        ],
    },
    Rule {
        name: "a waiting retry blocks new triggers",
        scenario: "retries_on_other_hosts_fail_for_an_hour",
        violation: "queue_grows",
        removals: &[
            Sqlite(&[("AND o.owed = true AND o.trigger = 'retry' AND o.wait_until > c.now", "AND 0")]),
            Postgres(&[("AND o.owed AND o.trigger = 'retry'", "AND false")]),
        ],
    },
    Rule {
        name: "a past pause still applies",
        scenario: "due_in_a_pause_on_a_full_host",
        violation: "due_in_pause",
        removals: &[
            Sqlite(&[(" AND u.paused_until > ", " AND 0 AND '' > ")]),
            Postgres(&[("AND paused_until > p_due AND paused_until <= t", "AND false")]),
        ],
    },
    Rule {
        name: "pruning keeps the latest outcome",
        scenario: "old_failure_outlasts_pruning",
        violation: "status_hides_failure",
        removals: &[
            Sqlite(&[("p WHERE p.job = r.job AND p.target = r.target AND ", "p WHERE false AND ")]),
            Postgres(&[("WHERE job = p_job AND target = p_target AND digest <> '') THEN", "WHERE false) THEN")]),
        ],
    },
    Rule {
        name: "a change of `run_on` causes no overlap",
        scenario: "run_on_changes_during_a_backfill",
        violation: "self_overlap",
        removals: &[
            Sqlite(&[(
                OTHER_RUN_ON_SQLITE,
                "o.target = $2 AND o.state IN ('claimed', 'running') AND o.resource <> $4",
            )]),
            Postgres(&[(OTHER_RUN_ON_POSTGRES, "o.target = p_target")]),
        ],
    },
    Rule {
        name: "a copy that outlasts `run_on = \"every\"` excludes the other copies",
        scenario: "a_copy_is_rerun_under_the_shared_lock_while_another_is_retried",
        violation: "self_overlap",
        removals: &[
            Sqlite(&[(
                OTHER_RUN_ON_SQLITE,
                "(o.target IN ($2, '') OR $2 = '') AND o.state IN ('claimed', 'running') AND o.resource <> $4",
            )]),
            Postgres(&[(OTHER_RUN_ON_POSTGRES, "(o.target IN (p_target, '') OR p_target = '')")]),
        ],
    },
    Rule {
        name: "the times of a briefly missing job are recorded",
        scenario: "job_is_briefly_missing",
        violation: "no_record_while_absent",
        removals: &[
            Sqlite(&[("AND p.removed_at > ", "AND NULL > ")]),
            Postgres(&[
                ("WHEN p.digest = '' AND p.removed_at > ", "WHEN false AND p.removed_at > "),
                ("OR p.digest = '' AND p.removed_at > ", "OR false AND p.removed_at > "),
            ]),
        ],
    },
    Rule {
        name: "an owed cleanup blocks its lock",
        scenario: "cleanup_after_a_power_loss",
        violation: "work_overlap",
        removals: &[
            rust(
                "src/store/sqlite/queues.rs",
                "if column(first, \"has_cleanups\")? {",
                "if !MUTATED && column(first, \"has_cleanups\")? {",
            ),
            Postgres(&[("IF EXISTS (SELECT FROM cleanups WHERE lock = p_lock) THEN", "IF false THEN")]),
        ],
    },
    Rule {
        name: "a requeued retry keeps its delay",
        scenario: "retry_is_requeued_at_shutdown",
        violation: "retried_too_early",
        removals: &[
            Sqlite(&[(
                "reason = $4, owner = NULL, host = NULL, instance = NULL, token = NULL, claimed_at = NULL,",
                "reason=$4,owner=NULL,host=NULL,instance=NULL,token=NULL,claimed_at=NULL,not_before=NULL,",
            )]),
            Postgres(&[("claimed_at = NULL, is_queued", "claimed_at = NULL, not_before = NULL, is_queued")]),
        ],
    },
    Rule {
        name: "a trigger replaces only a run of its own job",
        scenario: "replacing_trigger_meets_another_job",
        violation: "wrong_result",
        removals: &[
            Sqlite(&[("r.id = $1 AND r.job = $2 AND r.target = $3", "r.id = $1")]),
            Postgres(&[("WHERE id = p_holder AND job = p_job", "WHERE id = p_holder")]),
        ],
    },
];
