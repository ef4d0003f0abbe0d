//! Events about the daemon, its host, the configuration, the database and the HTTP listener.

use std::time::Duration;

use chrono::{DateTime, Utc};

use super::folding::{Failure, log_or_count};
use super::wording::{processes, with_period};
use super::{at, event, host, human, ms};
use crate::clock::counted;
use crate::job::JobName;
use crate::lock::FencingToken;

/// The daemon has started scheduling jobs.
pub fn daemon_started(version: &str, jobs: usize, database: &str, schedule_digest: &str) {
    event!(info, "daemon.started", {
        version, jobs, database, schedule_digest,
    }, "Started cronlatch {version} with {}. Database: {database}", counted(jobs, "job"));
}

/// A daemon task panicked, which is a bug.
pub fn daemon_panicked(what: &str) {
    event!(error, "daemon.panicked", {
        reason = what,
    }, "A daemon task panicked. This is a bug in cronlatch; please report it: {}", with_period(what));
}

/// `[daemon] watch` found that the files have changed. The result of the reload is logged next.
pub(crate) fn config_changed() {
    event!(info, "config.changed", {}, "The configuration files have changed. Reloading.");
}

/// A root daemon reads its configuration through a world-writable directory.
pub(crate) fn config_exposed(directory: &str, problem: &str, remedy: &str) {
    event!(warn, "config.exposed", { directory, }, "{problem} {remedy}");
}

/// The configuration is valid, but probably does not mean what was intended on this host.
pub(crate) fn config_warning(problem: &str) {
    event!(warn, "config.warning", { problem, }, "{problem}");
}

/// The configuration on disk is invalid, so the previous one stays in use.
pub fn daemon_reload_refused(problems: usize) {
    event!(error, "daemon.reload_refused", {
        problems,
    }, "Reload refused: the configuration on disk has {}. The previous configuration stays in use. \
        Run `cronlatch check` for details.", counted(problems, "problem"));
}

/// An in-place upgrade succeeded, keeping the process and its runs.
pub fn daemon_upgraded(from: &str, to: &str, runs: usize, took: Duration) {
    event!(info, "daemon.upgraded", {
        from, to, runs, took_ms = ms(took),
    }, "Upgraded from version {from} to {to} in {} with {}.", human(took), counted(runs, "running job"));
}

/// An in-place upgrade failed, and the current version continues.
pub fn daemon_upgrade_refused(reason: &str) {
    event!(error, "daemon.upgrade_refused", {
        reason,
    }, "Upgrade refused; the daemon keeps its current version and running jobs are unaffected: {}",
        with_period(reason));
}

/// A reload found changed settings that need a restart.
pub fn daemon_reload_ignored(sections: &str) {
    event!(warn, "daemon.reload_ignored", {
        sections,
    }, "Some changes to {sections} are not applied: only a restart changes the database, `host` or `state_dir`.");
}

pub(crate) fn settings_applied(sections: &str) {
    event!(info, "daemon.settings_applied", {
        sections,
    }, "The new settings in {sections} are in use. Running jobs continue.");
}

pub(crate) fn settings_delayed(reason: &str) {
    event!(warn, "daemon.settings_delayed", {
        reason,
    }, "The new settings are not in use yet, and the daemon will try again: {}", with_period(reason));
}

/// The files are valid, but their settings cannot be used on this host.
pub(crate) fn settings_refused(reason: &str) {
    event!(error, "daemon.reload_refused", {
        problems = 1, reason,
    }, "The new settings cannot be used, and running jobs continue: {} Fix that and reload.", with_period(reason));
}

/// A configuration file has a problem.
pub fn schedule_problem(problem: &str) {
    event!(error, "schedule.problem", { problem, }, "{problem}");
}

/// Hosts have different definitions of a job, or some lack it.
pub fn schedule_disagreement(job: &str, hosts: &str) {
    event!(warn, "schedule.disagreement", {
        job, hosts,
    }, "Hosts have different definitions of job {job}: {hosts}. Deploy the same configuration to every host and \
        reload.");
}

/// No live host is eligible to run a job.
pub fn job_stranded(job: &JobName, asks: &str, drained: &str) {
    let drained_note = if drained.is_empty() { String::new() } else { format!(" Drained hosts: {drained}.") };
    event!(warn, "job.stranded", {
        job = job.as_str(), asks, drained,
    }, "No live host can run job {job}, which requires {asks}. It will not run until a matching host is \
        available.{drained_note}");
}

/// The monitoring service did not accept the health ping. Logged once until pings recover.
pub fn daemon_ping_failed(service: &str, why: &str) {
    event!(warn, "daemon.ping_failed", {
        service, reason = why,
    }, "Health ping to {service} failed and will be retried at the next interval: {}", with_period(why));
}

/// Health pings are suspended because the daemon is unhealthy. Logged once until pings recover.
pub fn daemon_ping_withheld(service: &str, why: &str) {
    event!(warn, "daemon.ping_withheld", {
        service, reason = why,
    }, "Health pings to {service} are suspended until the daemon is healthy again: {}", with_period(why));
}

/// Health pings work again.
pub fn daemon_ping_recovered(service: &str, after: Duration, count: u64) {
    event!(info, "daemon.ping_recovered", {
        service, away_ms = ms(after), count,
    }, "Health pings to {service} resumed after {}.", human(after));
}

/// A stranded job has an eligible host again.
pub fn job_placed(job: &JobName) {
    event!(info, "job.placed", { job = job.as_str(), }, "A host that can run job {job} is available again.");
}

/// Several daemons have the same host name.
pub fn host_duplicated(name: &str, instances: usize) {
    event!(warn, "host.duplicated", {
        name, instances,
    }, "Host name {name} is used by {instances} daemons. Locking is unaffected, but reports cannot distinguish them. \
        Set a unique `daemon.host` for each.");
}

/// An operator drained this host, so it starts no new runs.
pub fn host_drained(by: &str, reason: Option<&str>, since: &str, running: usize) {
    let because = reason.map_or_default(|reason| format!(" (reason: {reason:?})"));
    event!(warn, "host.drained", {
        by, reason, since, running,
    }, "Host {} was drained by {by} at {since}{because}. It starts no new runs until it is undrained; {} will \
        continue.", host(), counted(running, "running job"));
}

/// An operator ended the drain of this host.
pub fn host_undrained(drained: Duration) {
    event!(info, "host.undrained", {
        drained_ms = ms(drained),
    }, "Host {} was undrained after {} and accepts runs again.", host(), human(drained));
}

/// Shutdown began. Running jobs have `drain` to finish, or unlimited time if it is `None`.
pub fn daemon_draining(signal: &str, running: usize, drain: Option<Duration>) {
    let jobs = counted(running, "running job");
    let next = match drain {
        _ if running == 0 => "No jobs are running; shutting down".to_owned(),
        Some(drain) => format!("Waiting up to {} for {jobs}", human(drain)),
        None => format!("Waiting for {jobs} with no time limit"),
    };
    event!(info, "daemon.draining", {
        signal, running, drain_ms = drain.map(ms),
    }, "Received {signal}. {next}.");
}

/// A second stop signal arrived, so running jobs are killed.
pub fn daemon_hurried(signal: &str, running: usize) {
    let next = match running {
        0 => "Exiting now".to_owned(),
        _ => format!("Killing {} now", counted(running, "running job")),
    };
    event!(warn, "daemon.hurried", { signal, running, }, "Received {signal} during shutdown. {next}.");
}

/// Jobs did not exit in time after SIGTERM and are killed.
pub fn daemon_overstayed(running: usize, after: Duration) {
    event!(warn, "daemon.overstayed", {
        running, after_ms = ms(after),
    }, "Killing {} that did not stop within {} of SIGTERM.", counted(running, "job"), human(after));
}

/// This host has reached `max_running_jobs`, and triggers are waiting.
pub fn host_filled(max_running_jobs: u32) {
    event!(warn, "host.filled", {
        max_running_jobs,
    }, "Host {} has reached `max_running_jobs` ({max_running_jobs}). Further runs wait for a free run slot or go to \
        another host.", host());
}

/// This host has had free run slots again for a while.
pub fn host_freed(full: Duration) {
    event!(info, "host.freed", {
        full_ms = ms(full),
    }, "Host {} has free run slots again after {}.", host(), human(full));
}

/// The daemon stopped with `left` unfinished runs.
pub fn daemon_stopped(left: usize) {
    let unfinished = if left == 0 { String::new() } else { format!(" with {}", counted(left, "unfinished run")) };
    event!(info, "daemon.stopped", { left, }, "The daemon stopped{unfinished}.");
}

/// Logs the daemon's current state, in response to SIGUSR1.
pub fn daemon_state(running: usize, queued: usize, live_hosts: usize, database: &str, offset_ms: Option<i64>) {
    let database_state = match database {
        "away" => "unreachable",
        "behind" => "missing recent commits",
        other => other,
    };
    event!(info, "daemon.state", {
        running, queued, live_hosts, database, clock_offset_ms = offset_ms,
    }, "Daemon state: {}, {}, {}. The database is {database_state}.",
        counted(running, "running job"), counted(queued, "scheduled job"), counted(live_hosts, "live daemon"));
}

/// This host's wall clock differs from the database's by a second or more.
pub fn clock_skewed(offset_ms: i64) {
    event!(warn, "clock.skewed", {
        offset_ms,
    }, "The clock of host {} differs from the database clock by {offset_ms} ms. Jobs are scheduled by the database \
        clock. Check time synchronization on both machines.", host());
}

/// The database clock jumped, so lock takeovers are suspended for `hold_back`.
pub fn clock_stepped(offset_ms: i64, hold_back: Duration) {
    event!(warn, "clock.stepped", {
        offset_ms,
    }, "The database clock jumped by {offset_ms} ms. As a precaution, this host will not take over expired locks \
        for {}.", human(hold_back));
}

/// The database stopped responding. `times` counts the outages since this was last logged.
pub fn database_lost(error: &str, times: u32) {
    let repeats = if times > 1 { format!(" ({times} times since this was last logged)") } else { String::new() };
    event!(error, "database.lost", {
        reason = error, count = times,
    }, "Lost access to the database{repeats}. Retrying. Running jobs continue while their leases last, and missed \
        triggers are handled by catch-up afterwards. Cause: {}", with_period(error));
}

/// The database has been unreachable since the daemon started.
pub fn database_not_reached(error: &str) {
    event!(error, "database.not_reached", {
        reason = error,
    }, "Waiting for the database. While it is unreachable, only jobs with `when_unreachable = \"run\"` can run. \
        Cause: {}", with_period(error));
}

/// The server rejected the role or the password. Repeats are summarized.
pub(crate) fn database_authentication_failed(reason: String) {
    log_or_count(Failure::Authentication { reason });
}

/// A periodic reminder that the database is still unreachable.
pub fn database_missed(error: &str, outage: Duration, was_reached: bool) {
    let since =
        if was_reached { "The database has been unavailable for" } else { "Still waiting for the database after" };
    event!(error, "database.missed", {
        reason = error, away_ms = ms(outage),
    }, "{since} {}. Retrying. Cause: {}", human(outage), with_period(error));
}

/// Some old records could not be deleted.
pub(crate) fn pruning_failed(error: &str) {
    event!(warn, "database.pruning_failed", {
        reason = error,
    }, "Some old records were not deleted. The next round of pruning will try again. Cause: {}", with_period(error));
}

/// The database responds again.
pub fn database_recovered(outage: Duration) {
    event!(info, "database.recovered", {
        away_ms = ms(outage),
    }, "The database is available again after {}.", human(outage));
}

/// The database lacks lock grants that a daemon has already seen.
pub fn database_behind(last: FencingToken, highest: FencingToken) {
    event!(error, "database.behind", {
        token = last.get(), highest_token = highest.get(),
    }, "No jobs can start because {}. Run `cronlatch migrate --after-restore` to resume.", explain_missing_grants(last, highest));
}

/// Explains, as a clause, why a database whose latest token is `last` lacks grants up to `highest`.
pub(crate) fn explain_missing_grants(last: FencingToken, highest: FencingToken) -> String {
    if last.get() == 0 {
        format!(
            "the database was deleted or replaced with an empty one: it has never granted a lock, but a daemon has \
             already seen fencing token {highest}"
        )
    } else {
        format!(
            "the database was restored from a backup, was replaced, or lost commits in a failover: it lacks grants that a \
             daemon has seen (its latest fencing token is {last}; the highest seen is {highest})"
        )
    }
}

/// The database was repaired after a restore from a backup.
pub fn database_restored(last: FencingToken, held_until: Option<DateTime<Utc>>) {
    let held = held_until.map(at);
    let then = match &held {
        Some(held) => format!("No jobs start before {held}, when all earlier locks will have expired"),
        None => "Jobs can start again".to_owned(),
    };
    event!(info, "database.restored", {
        token = last.get(), held_until = held,
    }, "The database was repaired; fencing tokens continue from {last}. {then}.");
}

/// The state directory knows another database, but not the one that the daemon now uses.
pub(crate) fn database_changed(previous: &str) {
    let path = previous.strip_prefix("SQLite ").unwrap_or("/PATH");
    event!(warn, "database.changed", {
        previous,
    }, "This host used a different database before ({previous}). Its pauses, history and fencing tokens are not in \
        this one. To move from SQLite, stop the daemon and copy them into a new, empty database with \
        `cronlatch migrate --from sqlite://{path}`.");
}

/// The highest fencing token cannot be saved in the state directory.
pub fn state_unwritable(state_dir: &str, error: &str) {
    event!(warn, "state.unwritable", {
        state_dir, reason = error,
    }, "Cannot save the highest fencing token in `{state_dir}`. After a restart, this daemon will not detect a \
        restored database. Set `daemon.state_dir` to a writable directory. Cause: {}", with_period(error));
}

/// The database responded for the first time, after a wait.
pub fn database_reached(waited: Duration) {
    event!(info, "database.reached", {
        away_ms = ms(waited),
    }, "The database is available after a wait of {}.", human(waited));
}

/// Job processes are being killed because both their shim and the fork server have died.
pub fn orphans_killed(names: &[String], count: usize) {
    event!(error, "orphans.killed", {
        processes = count, names = names.join(" "),
    }, "Killing {} ({}) left by jobs whose shim and fork server have both died.", processes(count), names.join(", "));
}

/// The fork server died and is restarted. Running jobs are unaffected. Repeats are summarized.
pub fn fork_server_died(how: &str) {
    log_or_count(Failure::ForkServer { reason: how.to_owned() });
}

/// Log lines were dropped because the destination is too slow or not writable.
pub fn log_dropped(count: usize) {
    event!(warn, "log.dropped", {
        count,
    }, "Dropped {} so far because the log destination is too slow or not writable. Check the log reader and the \
        free disk space.", counted(count, "log line"));
}

/// A reload removed, disabled, moved or rescheduled a job while one of its triggers waited here to be claimed.
pub(crate) fn trigger_dropped(job: &JobName, scheduled_at: DateTime<Utc>) {
    let scheduled_at = at(scheduled_at);
    event!(info, "trigger.dropped", { job = job.as_str(), scheduled_at, },
        "Job {job} (scheduled for {scheduled_at}) will not start on this host: the job changed while the trigger \
         was waiting.");
}
