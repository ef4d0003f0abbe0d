use std::time::Duration;

use chrono::{DateTime, Utc};

use super::folding::{Failure, say};
use super::{at, event, human, ms};
use crate::clock::counted;
use crate::job::JobName;
use crate::lock::FencingToken;

/// The daemon ticks.
pub fn daemon_started(version: &str, jobs: usize, database: &str, schedule_digest: &str) {
    event!(info, "daemon.started", {
        version, jobs, database, schedule_digest,
    }, "cronlatch {version} started with {} on {database}", counted(jobs, "job"));
}

/// A task of the daemon panicked: a bug.
pub fn daemon_panicked(what: &str) {
    event!(error, "daemon.panicked", { reason = what, }, "a task panicked, which is a bug: {what}");
}

/// A new schedule is in use.
pub fn daemon_reloaded(jobs: usize, schedule_digest: &str) {
    event!(info, "daemon.reloaded", { jobs, schedule_digest, }, "the schedule was read again: {}", counted(jobs, "job"));
}

/// The schedule was read again and is not fit; the old one stays in use.
pub fn daemon_reload_refused(problems: usize) {
    event!(error, "daemon.reload_refused", {
        problems,
    }, "the schedule on disk has {}; the one in use stays: run `cronlatch check`", counted(problems, "problem"));
}

/// The daemon goes on as another version, with the same process and the same runs.
pub fn daemon_upgraded(from: &str, to: &str, runs: usize, took: Duration) {
    event!(info, "daemon.upgraded", {
        from, to, runs, took_ms = ms(took),
    }, "{to} has taken over from {from} within {}, with {} under way", human(took), counted(runs, "run"));
}

/// The daemon stays what it is.
pub fn daemon_upgrade_refused(reason: &str) {
    event!(error, "daemon.upgrade_refused", {
        reason,
    }, "not upgraded, nothing has changed: {reason}");
}

/// The schedule was read again, and holds settings that differ from those in use.
pub fn daemon_reload_ignored(sections: &str) {
    event!(warn, "daemon.reload_ignored", {
        sections,
    }, "what changed in {sections} needs a restart of the daemon; until then the old settings are in use");
}

/// One problem of a schedule.
pub fn schedule_problem(problem: &str) {
    event!(error, "schedule.problem", { problem, }, "{problem}");
}

/// Hosts have different versions of a job, or some have none.
pub fn schedule_disagreement(job: &str, hosts: &str) {
    event!(warn, "schedule.disagreement", { job, hosts, }, "hosts disagree about {job}: {hosts}");
}

/// No live host may run a job.
pub fn job_stranded(job: &JobName, asks: &str, drained: &str) {
    let but = if drained.is_empty() { String::new() } else { format!("; drained: {drained}") };
    event!(warn, "job.stranded", {
        job = job.as_str(), asks, drained,
    }, "no live host may run {job}: it asks for {asks}{but}");
}

/// The service that hears that this daemon lives did not take a ping: said once until it does again.
pub fn daemon_ping_failed(service: &str, why: &str) {
    event!(warn, "daemon.ping_failed", { service, reason = why, }, "{service} can't be told that this daemon lives: {why}");
}

/// The daemon is not well, and so says nothing to the service that hears that it lives: said once.
pub fn daemon_ping_withheld(service: &str, why: &str) {
    event!(warn, "daemon.ping_withheld", { service, reason = why, }, "{service} is not pinged: {why}");
}

/// The service has heard of this daemon again.
pub fn daemon_ping_recovered(service: &str, after: Duration, count: u64) {
    event!(info, "daemon.ping_recovered", {
        service, away_ms = ms(after), count,
    }, "{service} is pinged again after {}", human(after));
}

/// Some host may run a job again.
pub fn job_placed(job: &JobName) {
    event!(info, "job.placed", { job = job.as_str(), }, "a host is there again that may run {job}");
}

/// Two daemons have one host name.
pub fn host_duplicated(name: &str, instances: usize) {
    event!(warn, "host.duplicated", {
        name, instances,
    }, "{instances} daemons call themselves {name}: nothing breaks, but reports can't tell them apart");
}

/// Somebody has drained this host: it takes nothing more, other hosts do.
pub fn host_drained(by: &str, reason: Option<&str>, since: &str, running: usize) {
    let because = reason.map(|reason| format!(" because {reason:?}")).unwrap_or_default();
    event!(warn, "host.drained", {
        by, reason, since, running,
    }, "drained by {by}{because} since {since}: no new runs here; {running} running go on");
}

/// Somebody has ended that.
pub fn host_undrained(drained: Duration) {
    event!(info, "host.undrained", {
        drained_ms = ms(drained),
    }, "undrained after {}: triggers run here again", human(drained));
}

/// No new runs; those that run have so long.
pub fn daemon_draining(signal: &str, running: usize, drain: Option<Duration>) {
    let bound = drain.map_or_else(|| "as long as they take".to_owned(), human);
    event!(info, "daemon.draining", {
        signal, running, drain_ms = drain.map(ms),
    }, "{signal}: no new runs; {running} running have {bound}");
}

/// The second signal: what runs is killed.
pub fn daemon_hurried(signal: &str, running: usize) {
    event!(warn, "daemon.hurried", { signal, running, }, "{signal} again: {running} running are killed at once");
}

/// What was told to stop didn't in time: it is killed.
pub fn daemon_overstayed(running: usize, after: Duration) {
    event!(warn, "daemon.overstayed", {
        running, after_ms = ms(after),
    }, "{running} runs didn't end within {} after SIGTERM: they are killed", human(after));
}

/// This host takes no more runs, and there are some to take.
pub fn host_filled(max_running_jobs: u32) {
    event!(warn, "host.filled", {
        max_running_jobs,
    }, "{max_running_jobs} runs are under way, as many as `max_running_jobs` allows: the next ones wait");
}

/// It has had room for a while again.
pub fn host_freed(full: Duration) {
    event!(info, "host.freed", { full_ms = ms(full), }, "there is room for more runs again, after {}", human(full));
}

/// All is over.
pub fn daemon_stopped(left: usize) {
    event!(info, "daemon.stopped", { left, }, "stopped, {} left unfinished", counted(left, "run"));
}

/// What the daemon is at, asked for by a signal.
pub fn daemon_state(running: usize, queued: usize, live_hosts: usize, database: &str, offset_ms: Option<i64>) {
    event!(info, "daemon.state", {
        running, queued, live_hosts, database, clock_offset_ms = offset_ms,
    }, "{running} running, {} queued, {} live, database {database}", counted(queued, "job"), counted(live_hosts, "daemon"));
}

/// This host's wall clock differs from the database's by a second or more.
pub fn clock_skewed(offset_ms: i64) {
    event!(warn, "clock.skewed", {
        offset_ms,
    }, "this host's clock is off by {offset_ms} ms; triggers fire by the database's clock");
}

/// The database's clock jumped.
pub fn clock_stepped(off_ms: i64, hold_back: Duration) {
    event!(warn, "clock.stepped", {
        offset_ms = off_ms,
    }, "the database's clock jumped by {off_ms} ms; no lock is taken over for {}", human(hold_back));
}

/// The database doesn't answer any more. `times`: how often it went since that was said last.
pub fn database_lost(error: &str, times: u32) {
    let again = if times > 1 { format!(" ({times} times since that was said last)") } else { String::new() };
    event!(error, "database.lost", {
        reason = error, count = times,
    }, "{error}{again}; trying on: runs go on while their leases last, triggers are caught up later");
}

/// The database has not answered since the start.
pub fn database_not_reached(error: &str) {
    event!(error, "database.not_reached", {
        reason = error,
    }, "waiting for the database: {error}; nothing runs before it can be used");
}

/// The database still doesn't answer: a reminder.
pub fn database_missed(error: &str, away: Duration, was_reached: bool) {
    let since = if was_reached { "has not answered" } else { "has been waited for" };
    event!(error, "database.missed", {
        reason = error, away_ms = ms(away),
    }, "the database {since} for {}: {error}; trying on", human(away));
}

/// The database answers again.
pub fn database_recovered(away: Duration) {
    event!(info, "database.recovered", { away_ms = ms(away), }, "the database answers again after {}", human(away));
}

/// The database is older than what was seen of it.
pub fn database_behind(last: FencingToken, highest: FencingToken) {
    event!(error, "database.behind", {
        token = last.get(), highest_token = highest.get(),
    }, "the database lacks grants that a daemon has seen (tokens up to {highest}; it is now at {last}): it was restored \
        from a backup or lost commits in a failover; nothing is claimed until an operator runs `cronlatch migrate --after-restore`");
}

/// The database was put right after it had been restored from a backup.
pub fn database_restored(last: FencingToken, held_until: Option<DateTime<Utc>>) {
    let held = held_until.map(at);
    let then = match &held {
        Some(held) => format!("nothing is claimed before {held}, when every lock from before is over"),
        None => "triggers are claimed again".to_owned(),
    };
    event!(info, "database.restored", {
        token = last.get(), held_until = held,
    }, "the database was put right, its tokens go on from {last}: {then}");
}

/// The state directory can't be written.
pub fn state_unwritable(state_dir: &str, error: &str) {
    event!(warn, "state.unwritable", {
        state_dir, reason = error,
    }, "can't keep the highest token in {state_dir}: {error}; a restored database is not noticed after a restart of this \
        daemon: make [daemon] state_dir a folder that it may write");
}

/// The database answers for the first time, and it took some time.
pub fn database_reached(waited: Duration) {
    event!(info, "database.reached", { away_ms = ms(waited), }, "the database can be used after {}", human(waited));
}

/// Processes of jobs have lost their shim and their fork server, both killed; they are killed.
pub fn orphans_killed(names: &[String], count: usize) {
    event!(error, "orphans.killed", {
        processes = count, names = names.join(" "),
    }, "{count} processes of jobs whose shim and fork server are gone ({}) are killed", names.join(", "));
}

/// The process that forks shims has died; it is started again. Jobs that run don't notice.
pub fn fork_server_died(how: &str) {
    say(Failure::ForkServer { reason: how.to_owned() });
}

/// Lines of the log itself were lost: nobody took them, or their disk is full.
pub fn log_dropped(count: usize) {
    event!(warn, "log.dropped", { count, }, "{} of the log dropped so far, for nobody took them", counted(count, "line"));
}

/// The daemon answers over HTTP.
pub fn http_listening(address: &str) {
    event!(info, "http.listening", { address = address, }, "answering on {address}");
}

/// The daemon, which has become another version, can't answer over HTTP.
pub fn http_not_listening(error: &str) {
    event!(error, "http.not_listening", { error = error, }, "{error}; the daemon goes on without HTTP");
}

/// A token file that was changed can't be used.
pub fn http_tokens_refused(problem: &str) {
    event!(error, "http.tokens_refused", { error = problem, }, "{problem}; the tokens from before go on");
}

/// A request was refused, or could not be served; its caller has the same id.
pub fn http_refused(request: &str, method: &str, path: &str, status: u16) {
    event!(debug, "http.refused", { request, method, path, status, }, "{method} {path}: {status}");
}

/// A reload removed, disabled, moved or rescheduled a job while one of its triggers waited here to be claimed.
pub(crate) fn trigger_dropped(job: &crate::job::JobName, scheduled_at: chrono::DateTime<chrono::Utc>) {
    let scheduled_at = super::at(scheduled_at);
    event!(info, "trigger.dropped", { job = job.as_str(), scheduled_at, },
        "{job} at {scheduled_at} does not start on this host: the job changed while the trigger waited");
}
