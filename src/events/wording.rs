//! Phrases that the messages of several events share. Log fields keep the raw values; only messages use these.

use chrono::SecondsFormat;

use crate::trigger::Trigger;

/// Names a trigger after the word "job": `backup (scheduled for 2026-12-03T06:29:20Z)`.
pub(super) fn scheduled(trigger: &Trigger) -> String {
    format!("{} (scheduled for {})", trigger.job, trigger.scheduled_at.to_rfc3339_opts(SecondsFormat::Secs, true))
}

/// `1 process`, `2 processes`.
pub(super) fn processes(count: usize) -> String {
    if count == 1 { "1 process".to_owned() } else { format!("{count} processes") }
}

/// Like [`counted`](crate::clock::counted), for counts that are not a `usize`.
pub(super) fn count_of(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// Ends a message with embedded text. Adds a period, unless the text already has final punctuation or ends in a path
/// or URL that the reader may copy.
pub(super) fn with_period(text: &str) -> String {
    let last_word = text.rsplit(' ').next().unwrap_or_default();
    let ends_in_path = last_word.contains('/') && !last_word.ends_with(['`', '"', ')']);
    if ends_in_path || text.ends_with(['.', '?', '!']) { text.to_owned() } else { format!("{text}.") }
}

/// Ends a message with the explanation of a run's `reason`. A reason that is not a known identifier is already prose.
pub(super) fn because(reason: &str) -> String {
    // The database may append details to an identifier, after a semicolon.
    let (identifier, details) = reason.split_at(reason.find("; ").unwrap_or(reason.len()));
    with_period(&format!("{}{details}", meaning(identifier).unwrap_or(identifier)))
}

fn meaning(identifier: &str) -> Option<&'static str> {
    Some(match identifier {
        "already_waiting" => "an earlier trigger of the job is already waiting",
        "blackout" => "a blackout period was in effect",
        "cleanup_unrecorded" => "the database could not record that the job has `on_stop`",
        "daemon_restarted" => "its daemon crashed or its host rebooted",
        "database_behind" => "the database is missing recent commits",
        "drained" => "the host was drained",
        "draining" => "the daemon is shutting down",
        "edited" => "the job's definition changed",
        "lease_expired" => "the lease expired because the host crashed or lost its database connection",
        "lease_gone" => "the lock was deleted or released",
        "lease_not_renewed" => "the lease could not be renewed in time",
        "lease_taken_over" => "the lease expired and another holder took over the lock",
        "lock_held" => "the lock was held",
        "no_catch_up" => "the job does not catch up on missed triggers",
        "no_host" => "no live host can run the job",
        "no_room" => "this host has reached `max_running_jobs`",
        "not_seen_out" => "the daemon or the job's shim was killed during an offline run",
        "offline_run" => "an offline run on this host still holds the lock",
        "on_stop_failed" => "the `on_stop` of the previous attempt has to succeed first",
        "out_of_memory" => "the kernel killed it because it ran out of memory",
        "parameters" => "no live host has a definition of the job that accepts the parameters",
        "parameters_unread" => "the inherited parameters could not be read from the database",
        "paused" => "the job was paused",
        "reloaded" => "the job was changed or removed by a reload",
        "replaced" => "a newer trigger of the job replaced it",
        "restored" => "the database was restored from a backup",
        "start_deadline" => "no host could start the job within `start_deadline`",
        "superseded" => "a later trigger of the job took precedence",
        "too_little_time_left" => "too little of the lease remained to start the job",
        "too_many" => "the job's limit on catch-up runs was reached",
        "too_old" => "the job's catch-up window has passed",
        "upgrading" => "the daemon is being upgraded",
        "wait_timed_out" => "the wait for the lock timed out",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_period_is_not_doubled_or_attached_to_a_path() {
        assert_eq!(with_period("exit code 1"), "exit code 1.");
        assert_eq!(with_period("out of paper."), "out of paper.");
        assert_eq!(with_period("cannot open /var/log/a"), "cannot open /var/log/a");
        assert_eq!(with_period("cannot open `/var/log/a`"), "cannot open `/var/log/a`.");
    }

    #[test]
    fn identifiers_are_explained_and_prose_is_kept() {
        assert_eq!(because("paused"), "the job was paused.");
        assert_eq!(because("lease_gone; twice"), "the lock was deleted or released; twice.");
        assert_eq!(because("cancelled by anna: paused; sorry"), "cancelled by anna: paused; sorry.");
    }
}
