//! Beside the house, above the words and below everything that acts: what operators see.
//!
//! One function an event, which writes its line and counts it in `metrics`; names are `noun.verb` in the past, fields have the same names in text,
//! JSON and the journal. error = somebody must act, warn = degraded or a run was held off,
//! info = one line for a run's start and end, debug = the expected.
//!
//! Failures that a lasting cause repeats are folded: said once, then counted, and told with their number
//! (`folding`). What is about the end of one run is said for each.
//!
//! Two kinds of contention look alike and mean opposite things. [`run_claimed_elsewhere`] is the
//! normal case on all hosts but one: debug. [`lock_contended`] means that a previous run, or
//! another job of the group, still held the lock when the trigger came: a warning.

mod daemon;
mod folding;
mod lock;
mod output;
mod run;
mod silence;
mod time_zones;
mod wording;

use std::sync::OnceLock;
use std::time::Duration;

use chrono::{DateTime, SecondsFormat, Utc};

use crate::clock::human;
use crate::job::JobName;
use crate::metrics;

pub use crate::metrics::{DatabaseFailure, Margin};
pub use daemon::{
    clock_skewed, clock_stepped, daemon_draining, daemon_hurried, daemon_overstayed, daemon_panicked,
    daemon_ping_failed, daemon_ping_recovered, daemon_ping_withheld, daemon_reload_ignored, daemon_reload_refused,
    daemon_reloaded, daemon_started, daemon_state, daemon_stopped, daemon_upgrade_refused, daemon_upgraded,
    database_behind, database_lost, database_missed, database_not_reached, database_reached, database_recovered,
    database_restored, fork_server_died, host_drained, host_duplicated, host_filled, host_freed, host_undrained,
    http_listening, http_not_listening, http_refused, http_tokens_refused, job_placed, job_stranded, log_dropped,
    orphans_killed, schedule_disagreement, schedule_problem, state_unwritable,
};
pub(crate) use daemon::{trigger_dropped, why_behind};
pub use folding::{folded_failures, last_folded_failures};
pub use lock::{
    Contention, Evicted, LeaseLabel, Takeover, hold_acquired, hold_contended, lock_acquired, lock_contended,
    lock_forced, lock_lost, lock_outlived, lock_released, lock_renew_late, lock_renewed, lock_still_late,
    lock_taken_over,
};
pub use output::{
    OutputDropped, run_output, run_output_dropped, run_output_is_wanted, run_output_to_file, run_output_unwritten,
};
pub(crate) use run::run_left_behind_at_stop;
pub use run::{
    AfterLoss, RunEnded, RunLabel, host_unlockable, notice_dropped, notice_failed, notice_sent, ping_failed,
    run_abandoned, run_cancelled, run_claimed_elsewhere, run_failed, run_followed, run_given_back, run_left_behind,
    run_lost, run_missed, run_recorded, run_requested, run_retrying, run_second_result, run_skipped,
    run_skipped_as_said, run_started, run_stop_asked, run_succeeded, run_timed_out, run_unkillable, run_unrecorded,
    run_withdrawn, triggers_left_out, triggers_missed,
};
pub use silence::{SilenceLabel, job_overdue, job_recovered};
pub(crate) use time_zones::{tzdata_changed, tzdata_conflicted, tzdata_postponed};

/// Who logs, in every line.
static IDENTITY: OnceLock<(String, String)> = OnceLock::new();

/// Says once whose lines these are.
pub fn identify(host: &crate::fleet::HostName, instance: crate::fleet::InstanceId) {
    // A second call would be another daemon in this process; its lines keep the first name.
    IDENTITY.get_or_init(|| (host.to_string(), instance.to_string()));
}

/// Says which jobs there are from now on: each is counted for itself, and whatever happens to others together.
pub fn count_jobs<'a>(jobs: impl Iterator<Item = &'a JobName>) {
    metrics::set_jobs(jobs.map(JobName::as_str));
}

/// A call to the database failed. Only counted: whoever made it says what that means.
pub fn database_failed(why: DatabaseFailure) {
    metrics::database_failed(why);
}

fn host() -> &'static str {
    IDENTITY.get().map_or("", |(host, _)| host)
}

fn instance() -> &'static str {
    IDENTITY.get().map_or("", |(_, instance)| instance)
}

/// Milliseconds, as all durations are in fields.
fn ms(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// RFC 3339 in UTC, as all instants are in fields.
fn at(instant: DateTime<Utc>) -> String {
    instant.to_rfc3339_opts(SecondsFormat::AutoSi, true)
}

/// One event: its level, its name, its fields, its sentence.
macro_rules! event {
    ($level:ident $(target: $target:expr)?, $name:literal, { $($fields:tt)* }, $($sentence:tt)+) => {
        tracing::$level!(
            $(target: $target,)? event = $name, host = $crate::events::host(), instance = $crate::events::instance(),
            $($fields)* $($sentence)+
        )
    };
}

use event;
