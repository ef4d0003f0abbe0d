//! The rules whose code is the same for both databases.

use super::{Rule, rust};

pub static RULES: &[Rule] = &[
    Rule {
        name: "a queued run waits for `wait_for`",
        scenario: "downstream_run_with_wait_for",
        violation: "wait_for",
        removals: &[rust(
            "src/trigger/waiting/policy.rs",
            "=> Some(wait_for),",
            "=> Some(wait_for).filter(|_| !MUTATED),",
        )],
    },
    Rule {
        name: "a wait ends by the facts at its end",
        scenario: "only_host_is_drained_during_a_wait",
        violation: "skipped_without_blocker",
        removals: &[rust(
            "src/trigger/waiting/decision.rs",
            "let is_scheduled = matches!(",
            "if MUTATED { return Decision::Drop(DropCause::WaitTimedOut); } let is_scheduled = matches!(",
        )],
    },
    Rule {
        name: "catch-up decides on a requeued trigger at its deadline",
        scenario: "shutdown_requeues_triggers_past_their_deadline",
        violation: "not_caught_up",
        removals: &[rust(
            "src/trigger/waiting/decision.rs",
            "Some(job) if run.kind ==",
            "Some(job) if !MUTATED && run.kind ==",
        )],
    },
    Rule {
        name: "a granted trigger does not start after its deadline",
        scenario: "grant_arrives_after_the_deadline",
        violation: "started_after_deadline",
        removals: &[rust(
            "src/run/supervisor/start.rs",
            "if assignment.start_by",
            "if !MUTATED && assignment.start_by",
        )],
    },
    Rule {
        name: "a blackout holds a retry on the same host",
        scenario: "job_fails_before_its_blackout",
        violation: "started_in_blackout",
        removals: &[rust("src/run/supervisor/retry.rs", "holding_blackout(job,", "!MUTATED && holding_blackout(job,")],
    },
    Rule {
        name: "a run that may run offline gets its lock back",
        scenario: "offline_runs_outlast_two_outages",
        violation: "unexpected_alert",
        removals: &[rust("src/run/supervisor/reacquire.rs", "&& host.may_claim()", "&& !MUTATED && host.may_claim()")],
    },
    Rule {
        name: "a window holds the rest of a chain",
        scenario: "window_opens_inside_a_chain",
        violation: "closed_by_window",
        removals: &[rust("src/trigger/waiting/decision.rs", "if pause.closes(", "if MUTATED || pause.closes(")],
    },
    Rule {
        name: "a blackout holds late runs and crash reruns",
        scenario: "daemon_returns_in_a_blackout",
        violation: "started_in_blackout",
        removals: &[rust(
            "src/trigger/waiting/decision.rs",
            "blackout_end(at).filter(|_| ",
            "blackout_end(at).filter(|_| !MUTATED && ",
        )],
    },
    Rule {
        name: "no other host runs a local `on_stop`",
        scenario: "local_cleanup_fails_and_its_daemon_is_stopped",
        violation: "on_stop_on_wrong_host",
        removals: &[rust("src/daemon/maintenance/cleanups.rs", "| !is_local &&", "| (MUTATED || !is_local) &&")],
    },
    Rule {
        name: "an exclusive run is not starved on a full host",
        scenario: "exclusive_waiter_on_a_full_host",
        violation: "starved",
        removals: &[rust(
            "src/daemon/dispatch/waiting.rs",
            "job.lock_limit() < job.lock_slots()",
            "!MUTATED && job.lock_limit() < job.lock_slots()",
        )],
    },
    Rule {
        name: "a stopping daemon queues its retries",
        scenario: "failure_on_a_stopping_daemon",
        violation: "not_retried",
        removals: &[rust(
            "src/run/supervisor/lifecycle.rs",
            "let queued = match next {",
            "let queued = match next.filter(|_| !MUTATED) {",
        )],
    },
    Rule {
        name: "a retry delay takes no run slot",
        scenario: "retry_delay_on_a_full_host",
        violation: "late_start",
        removals: &[rust(
            "src/run/supervisor/retry.rs",
            "context.host.iter().for_each(|host| host.release());",
            "if let Some(host) = &context.host { host.release(); if MUTATED { host.reacquire().await } }",
        )],
    },
    Rule {
        name: "a parameter is inherited",
        scenario: "inherited_parameter",
        violation: "parameters",
        removals: &[rust(
            "src/daemon/dispatch/inheritance.rs",
            "if !manual.parameters.contains_key(&parameter.name) {",
            "if !MUTATED && !manual.parameters.contains_key(&parameter.name) {",
        )],
    },
    Rule {
        name: "the cluster's downstream jobs count",
        scenario: "downstream_job_is_added_during_a_run",
        violation: "no_downstream",
        removals: &[rust(
            "src/store/runs/policies.rs",
            "if result.state != RunState::Succeeded {",
            "if MUTATED { return Ok(known.to_vec()); } if result.state != RunState::Succeeded {",
        )],
    },
    Rule {
        name: "a rerun counts for the time that it repeats",
        scenario: "rerun_of_an_older_failure",
        violation: "status_cleared_by_older_time",
        removals: &[rust(
            "src/store/outcomes.rs",
            "repeats.unwrap_or(self.scheduled_at)",
            "repeats.filter(|_| !MUTATED).unwrap_or(self.scheduled_at)",
        )],
    },
    Rule {
        name: "an older success sends no recovery",
        scenario: "rerun_of_an_older_failure",
        violation: "false_recovery",
        removals: &[rust(
            "src/alert/detect/decision.rs",
            "true if standing.is_outdated =>",
            "true if !MUTATED && standing.is_outdated =>",
        )],
    },
    Rule {
        name: "known results are recorded before recovery",
        scenario: "success_during_an_outage",
        violation: "false_loss",
        removals: &[rust(
            "src/daemon/maintenance/recovery.rs",
            "deferred_until = self.results_pending_until().await;",
            "deferred_until = self.results_pending_until().await.filter(|_| !MUTATED);",
        )],
    },
    Rule {
        name: "recovery follows an overdue alert promptly",
        scenario: "success_ends_an_overdue_alert",
        violation: "late_recovery_after_overdue",
        removals: &[rust(
            "src/alert/deliver/outbox.rs",
            "None if stored == ENDS_OVERDUE =>",
            "None if !MUTATED && stored == ENDS_OVERDUE =>",
        )],
    },
    Rule {
        name: "an `at` time that has just passed is recorded",
        scenario: "at_time_passes_before_its_reload",
        violation: "no_record_while_absent",
        removals: &[rust(
            "src/alert/detect/passed.rs",
            ".filter(is_recent)",
            ".filter(is_recent).filter(|_| !MUTATED)",
        )],
    },
    Rule {
        name: "excused time does not make a job overdue",
        scenario: "excused_time_is_not_overdue",
        violation: "false_overdue",
        removals: &[rust("src/store/watches/excuses.rs", ".chain(idle)", ".chain(idle.filter(|_| !MUTATED))")],
    },
    Rule {
        name: "the lease reserves time for `on_stop`",
        scenario: "slow_on_stop_on_a_cut_off_host",
        violation: "on_stop_outlives_lock",
        removals: &[rust(
            "src/lease/deadline.rs",
            "valid_until - timing.slack() - timing.stop_timeout();",
            "valid_until - timing.slack() - timing.stop_timeout() * u32::from(!MUTATED);",
        )],
    },
    Rule {
        name: "a cleanup is recorded before its job starts",
        scenario: "cleanup_after_a_power_loss",
        violation: "work_overlap",
        removals: &[rust(
            "src/run/supervisor/cleanup.rs",
            "assignment.job.has_on_stop().then(",
            "(!MUTATED && assignment.job.has_on_stop()).then(",
        )],
    },
    Rule {
        name: "a retry waits for a failed `on_stop`",
        scenario: "retry_waits_for_a_failing_on_stop",
        violation: "work_overlap",
        removals: &[rust("src/run/supervisor/retry.rs", "if !is_cleaned_up {", "if !MUTATED && !is_cleaned_up {")],
    },
    Rule {
        name: "the run's own host repeats another host's cleanup",
        scenario: "cleanup_after_a_power_loss",
        violation: "never_cleaned_up",
        removals: &[rust(
            "src/daemon/maintenance/cleanups.rs",
            "Ok(()) if is_own =>",
            "Ok(()) if MUTATED || is_own =>",
        )],
    },
    Rule {
        name: "a failed `on_stop` is alerted",
        scenario: "retry_waits_for_a_failing_on_stop",
        violation: "no_on_stop_alert",
        removals: &[rust(
            "src/daemon/maintenance/cleanups.rs",
            "&& !progress.is_alerted",
            "&& !MUTATED && !progress.is_alerted",
        )],
    },
    Rule {
        name: "a restarted daemon waits without proof",
        scenario: "restarts_with_and_without_proof",
        violation: "released_without_proof",
        removals: &[rust("src/daemon/maintenance/predecessors.rs", "Proof::None => false,", "Proof::None => MUTATED,")],
    },
    Rule {
        name: "a restarted daemon releases locks with proof",
        scenario: "restarts_with_and_without_proof",
        violation: "released_too_late",
        removals: &[rust("src/daemon/maintenance/predecessors.rs", "Proof::Gone => true,", "Proof::Gone => !MUTATED,")],
    },
    Rule {
        name: "`no_retry_codes` are not retried",
        scenario: "preferred_host_and_retries_elsewhere",
        violation: "retried_final_code",
        removals: &[rust(
            "src/run/supervisor/retry.rs",
            "current.job.no_retry_codes.contains(&code)",
            "!MUTATED && current.job.no_retry_codes.contains(&code)",
        )],
    },
    Rule {
        name: "a retry goes to another host",
        scenario: "preferred_host_and_retries_elsewhere",
        violation: "retried_on_same_host",
        removals: &[rust(
            "src/run/supervisor/retry.rs",
            "            if current.job.retries_elsewhere {",
            "            if !MUTATED && current.job.retries_elsewhere {",
        )],
    },
    Rule {
        name: "a preferred host comes first",
        scenario: "preferred_host_and_retries_elsewhere",
        violation: "preference_ignored",
        removals: &[rust(
            "src/daemon/dispatch/host_choice.rs",
            "!pattern.matches(&peer.host.name)",
            "MUTATED || !pattern.matches(&peer.host.name)",
        )],
    },
    Rule {
        name: "a late job is alerted",
        scenario: "only_host_of_a_daily_job_is_stopped",
        violation: "silent_job",
        removals: &[rust(
            "src/daemon/alerts/late_watch.rs",
            "membership.is_leader()",
            "!MUTATED && membership.is_leader()",
        )],
    },
    Rule {
        name: "time behind a healthy run does not count",
        scenario: "backup_skips_a_frequent_and_a_daily_job",
        violation: "false_late",
        removals: &[rust(
            "src/operator/lateness/mod.rs",
            "holds.of(watch)",
            "if MUTATED { Periods::default() } else { holds.of(watch) }",
        )],
    },
    Rule {
        name: "an expected drain is quiet",
        scenario: "drain_reboot_and_undrain",
        violation: "unexpected_alert",
        removals: &[rust(
            "src/operator/lateness/mod.rs",
            "hosts.drains_across_edits(watch)",
            "if MUTATED { Periods::default() } else { hosts.drains_across_edits(watch) }",
        )],
    },
    Rule {
        name: "a further failure is repeated",
        scenario: "backup_fails_on_three_nights",
        violation: "no_repeated_failure",
        removals: &[rust(
            "src/alert/incident/mod.rs",
            "self.since_alert > REPEAT_FAILURE_AFTER",
            "!MUTATED && self.since_alert > REPEAT_FAILURE_AFTER",
        )],
    },
    Rule {
        name: "a lasting problem is repeated",
        scenario: "lasting_problems_are_repeated_daily",
        violation: "no_reminder",
        removals: &[rust(
            "src/alert/incident/mod.rs",
            "self.since_sent >= DEFAULT_REMINDER_INTERVAL",
            "!MUTATED && self.since_sent >= DEFAULT_REMINDER_INTERVAL",
        )],
    },
    Rule {
        name: "an incident is repeated after its excuse",
        scenario: "incidents_outlast_a_mute_and_a_window",
        violation: "no_repeat_after_excuse",
        removals: &[rust("src/alert/incident/mod.rs", "time < self.since_sent", "!MUTATED && time < self.since_sent")],
    },
    Rule {
        name: "the incident of a run closes",
        scenario: "run_hangs_again_after_its_repair",
        violation: "open_incident",
        removals: &[rust(
            "src/alert/incident/sink.rs",
            "self.is_ended_by(&rows[0], success)",
            "!MUTATED && self.is_ended_by(&rows[0], success)",
        )],
    },
    Rule {
        name: "a job that resumes after an outage is quiet",
        scenario: "jobs_resume_after_an_outage",
        violation: "alert_after_outage",
        removals: &[rust(
            "src/alert/detect/misses.rs",
            "could_not_claim(store, &hosts, at)",
            "!MUTATED && could_not_claim(store, &hosts, at)",
        )],
    },
];
