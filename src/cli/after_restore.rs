//! `cronlatch migrate --after-restore`: puts tables right that came from a backup.

use std::collections::BTreeMap;
use std::time::Duration;

use super::cancel::asker;
use super::store::{Opened, settings};
use super::{Failure, print, when};
use crate::clock::{counted, human};
use crate::daemon::unknown_triggers;
use crate::job::{Job, JobName};
use crate::lock::FencingToken;
use crate::store::{Restore, Restored, TriggerRange, Unknown};
use crate::trigger::{MissedReason, RangeKind, Target};

/// So many jobs and runs are named; the tables have the others.
const MOST: usize = 20;

/// What was asked for.
#[derive(Debug)]
pub(super) struct AfterRestore {
    pub(super) above: Option<i64>,
    pub(super) hold: Option<Duration>,
    pub(super) dry_run: bool,
}

impl AfterRestore {
    pub(super) fn run(&self, opened: &Opened) -> Result<(), Failure> {
        let loaded = opened.loaded();
        let of_jobs = loaded.longest_ttl().map(|ttl| ttl.get()).unwrap_or_default();
        let of_locks = settings(loaded)?.lock.ttl().get();
        let jobs: BTreeMap<&JobName, &Job> = loaded.jobs.iter().map(|job| (&job.name, &**job)).collect();
        let judge = |unknown: &Unknown| judge(unknown, &jobs);
        let restore = Restore {
            by: asker(),
            above: self.above.map(FencingToken::new),
            hold: self.hold.unwrap_or(of_jobs.max(of_locks)),
            hold_is_exact: self.hold.is_some(),
            dry_run: self.dry_run,
            judge: &judge,
        };
        let restored = opened.ask(async |store| store.restore(&restore).await)?;
        print(&self.in_words(&restored))
    }

    fn in_words(&self, restored: &Restored) -> String {
        let newest = restored
            .newest_run
            .map(|at| format!("The newest run in the database was created at {}.\n", when::people(at)));
        let held = (restored.held_until - restored.at).to_std().unwrap_or_default();
        let until = when::people(restored.held_until);
        let parts = [
            if self.dry_run {
                "Dry run: nothing was changed. The result would be:\n".to_owned()
            } else {
                String::new()
            },
            newest.unwrap_or_else(|| "The database contains no runs.\n".to_owned()),
            format!("Fencing tokens jump from {} to {}.\n", restored.tokens.0, restored.tokens.1),
            unknown_in_words(&restored.unknown),
            lost_in_words(restored),
            starts_in_words(restored.starts),
            hosts_in_words(restored.hosts),
            if held.is_zero() {
                "Jobs can start immediately.\n".to_owned()
            } else {
                format!(
                    "No jobs start before {until} (in {}), when all earlier locks will have expired.\n",
                    human(held)
                )
            },
        ];
        parts.concat()
    }
}

/// Which triggers of a job are unknown, by this host's schedule. Of a job that it doesn't have, only between which
/// instants they lie: a count of 0 says so.
fn judge(unknown: &Unknown, jobs: &BTreeMap<&JobName, &Job>) -> Option<TriggerRange> {
    let job = JobName::new(unknown.job.as_str()).ok().and_then(|name| jobs.get(&name).copied());
    match job {
        Some(job) => unknown_triggers(job, unknown),
        None => Some(TriggerRange {
            kind: RangeKind::Missed,
            from: unknown.after,
            to: unknown.through,
            count: 0,
            reason: MissedReason::Restored,
        }),
    }
}

fn unknown_in_words(unknown: &[(String, Target, TriggerRange)]) -> String {
    if unknown.is_empty() {
        return "No trigger has an unknown outcome.\n".to_owned();
    }
    let line = |(job, target, range): &(String, Target, TriggerRange)| {
        let host = match target.as_str() {
            "" => String::new(),
            host => format!(" on {host}"),
        };
        let (from, to) = (when::people(range.from), when::people(range.to));
        let count = match range.count {
            0 => "unknown number of triggers (the job is not configured on this host)".to_owned(),
            count => counted(usize::try_from(count).unwrap_or(usize::MAX), "trigger"),
        };
        let period = if from == to { from } else { format!("{from} to {to}") };
        format!("  {job}{host}: {count}, {period}\n")
    };
    let listed: String = unknown.iter().take(MOST).map(line).collect();
    format!(
        "These triggers may or may not have run. They are recorded as missed and will not be run late:\n{listed}{}",
        more(unknown.len(), "job")
    )
}

fn lost_in_words(restored: &Restored) -> String {
    if restored.lost.is_empty() {
        return "No run is marked as lost. A run whose lock is still valid is left to its host, or to expire.\n"
            .to_owned();
    }
    let line = |(run, job, at): &(crate::trigger::RunId, String, _)| {
        format!("  {job}, due {}, run {}\n", when::people(*at), run.short())
    };
    let listed: String = restored.lost.iter().take(MOST).map(line).collect();
    format!("These runs were unfinished and are marked as lost:\n{listed}{}", more(restored.lost.len(), "run"))
}

fn more(all: usize, what: &str) -> String {
    match all.saturating_sub(MOST) {
        0 => String::new(),
        more => format!("  and {}\n", counted(more, &format!("more {what}"))),
    }
}

fn starts_in_words(starts: u64) -> String {
    match starts {
        0 => String::new(),
        1 => "1 pending manual trigger is cancelled.\n".to_owned(),
        many => format!("{many} pending manual triggers are cancelled.\n"),
    }
}

fn hosts_in_words(hosts: u64) -> String {
    match hosts {
        0 => String::new(),
        1 => "1 daemon that is no longer running is removed from the host list.\n".to_owned(),
        many => format!("{many} daemons that are no longer running are removed from the host list.\n"),
    }
}
