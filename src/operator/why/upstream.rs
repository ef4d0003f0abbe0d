//! Explains why a downstream job has no run, from the runs of its upstream jobs.

use std::collections::BTreeSet;
use std::ops::Range;

use chrono::{DateTime, TimeDelta, Utc};

use super::Finding;
use super::unclaimed::for_target;
use crate::job::JobName;
use crate::operator::history::chain::{Cause, Graph, Outcome, Records};
use crate::operator::timestamp;
use crate::store::{Attempt, RunRow, Store, StoreError};
use crate::trigger::RunState;

/// The records of a job and of all jobs upstream of it, within a range of scheduled times.
pub(crate) struct ChainEvidence<'a> {
    graph: &'a Graph,
    job: &'a JobName,
    records: Records,
    /// The job's manual reruns, by the time that they repeat.
    reruns: Vec<(DateTime<Utc>, Attempt)>,
    /// The latest scheduled times at which an upstream job failed, even if it has been repaired since.
    pub failure_times: Vec<DateTime<Utc>>,
}

impl<'a> ChainEvidence<'a> {
    /// Finds up to about `limit` failure times. [`Self::load`] then reads the runs. Cancel safe.
    pub(crate) async fn gather(
        store: &Store,
        graph: &'a Graph,
        job: &'a JobName,
        within: &Range<DateTime<Utc>>,
        limit: u32,
    ) -> Result<Self, StoreError> {
        let upstream = Vec::from_iter(graph.ancestors([job.as_str()]));
        let records = Records::read(store, &upstream, within).await?;
        let since = Vec::from_iter(upstream.iter().map(|job| (*job, within.start)));
        let failures = records.failures(store, &since, within, (limit, limit as usize)).await?;
        Ok(Self { graph, job, records, reruns: Vec::new(), failure_times: failures.into_keys().collect() })
    }

    /// Reads the runs for the times that are to be explained. Cancel safe.
    pub(crate) async fn load(&mut self, store: &Store, times: &[DateTime<Utc>]) -> Result<(), StoreError> {
        let job = self.job.as_str();
        let mut jobs: BTreeSet<&str> = self.graph.ancestors([job]);
        jobs.insert(job);
        let triggers: Vec<_> = times.iter().flat_map(|at| jobs.iter().map(|job| (*job, *at))).collect();
        self.records.load_runs(store, &triggers).await?;
        for &at in times {
            for run in self.records.runs(job, at).iter().filter(|run| run.scheduled_at != at) {
                let own_time = run.scheduled_at..run.scheduled_at + TimeDelta::milliseconds(1);
                let attempt = store.attempts(self.job, &own_time).await?.into_iter().find(|it| it.row.run == run.run);
                self.reruns.extend(attempt.map(|attempt| (at, attempt)));
            }
        }
        Ok(())
    }

    /// Returns the job's manual reruns for `at`. Their rows have the time of the request.
    pub(crate) fn reruns(&self, at: DateTime<Utc>) -> impl Iterator<Item = Attempt> {
        self.reruns.iter().filter(move |(repeats, _)| *repeats == at).map(|(_, attempt)| attempt.clone())
    }

    /// Returns a finding for each target on which an upstream job keeps the job from running for `at`.
    pub(crate) fn findings(&self, at: DateTime<Utc>) -> Vec<Finding> {
        self.graph
            .causes(&self.records, self.job.as_str(), at)
            .iter()
            .map(|causes| blocked_finding(causes, at))
            .collect()
    }

    /// Returns each target on which the job was due at `at` but is blocked, with the upstream job that failed.
    pub(super) fn blockers(&self, at: DateTime<Utc>) -> Vec<(&str, &str)> {
        let job = self.job.as_str();
        let has_failed =
            |cause: &&Cause<'_>| cause.outcome.failed_at().is_some_and(|at| self.graph.applied_at(job, at));
        let of_targets = self.graph.causes(&self.records, job, at).into_iter().filter(|causes| was_due(causes));
        of_targets.filter_map(|causes| causes.iter().find(has_failed).map(|cause| (cause.target, cause.job))).collect()
    }
}

/// If an upstream job was not due at a time, neither was the job, and no rerun can start it.
fn was_due(causes: &[Cause<'_>]) -> bool {
    !causes.iter().any(|cause| matches!(cause.outcome, Outcome::Absent))
}

/// States the rule for a time about which the upstream jobs have no record.
pub(super) fn describe_rule(after: &[JobName]) -> String {
    let names = after.iter().map(JobName::as_str).collect::<Vec<_>>().join(" and ");
    let succeed = if after.len() == 1 { "succeeds" } else { "succeed" };
    format!("No run is recorded for this time. The job runs only after {names} {succeed}.")
}

/// Names the upstream jobs that have not succeeded for `at`, and the commands that repair them.
pub(crate) fn blocked_finding(causes: &[Cause<'_>], at: DateTime<Utc>) -> Finding {
    let is_pending = |cause: &Cause<'_>| matches!(cause.outcome, Outcome::Active(_) | Outcome::Requested);
    let outcome = if causes.iter().all(is_pending) { "Has not run yet" } else { "Did not run" };
    let phrases: Vec<_> = causes.iter().map(describe_cause).collect();
    let was_due = was_due(causes);
    let repair: Vec<_> = causes.iter().filter(|_| was_due).filter_map(|cause| repair_command(cause, at)).collect();
    Finding::new("not_an_instant", format!("{outcome} because {}.", phrases.join(" and ")))
        .with("upstream", causes.iter().map(|cause| cause.job).collect::<Vec<_>>())
        .with("repair", repair)
}

fn describe_cause(cause: &Cause<'_>) -> String {
    let state = match cause.outcome {
        Outcome::Succeeded(run) | Outcome::Active(run) | Outcome::Ended(run) => describe_run(run),
        Outcome::Requested => "is about to be rerun".to_owned(),
        Outcome::Unrun(range) => format!("was {}", range.kind),
        Outcome::Absent => "has no run for this time".to_owned(),
    };
    format!("upstream job {}{} {state}", cause.job, for_target(cause.target))
}

fn describe_run(run: &RunRow) -> String {
    let state = match run.state {
        RunState::Waiting | RunState::Claimed | RunState::Running => "has not finished".to_owned(),
        RunState::Succeeded | RunState::Failed => run.state.to_string(),
        RunState::Cancelled | RunState::Lost | RunState::Skipped | RunState::Missed => format!("was {}", run.state),
    };
    format!("{state} (run {})", run.run)
}

fn repair_command(cause: &Cause<'_>, at: DateTime<Utc>) -> Option<String> {
    match cause.outcome {
        Outcome::Ended(run) => Some(format!("cronlatch rerun {}", run.run)),
        Outcome::Unrun(_) => Some(rerun_command(cause.job, at, cause.target)),
        _ => None,
    }
}

/// Returns the command that runs a job for a scheduled time that has no run ID.
pub(crate) fn rerun_command(job: &str, at: DateTime<Utc>, target: &str) -> String {
    let host = if target.is_empty() { String::new() } else { format!(" --host {}", shell_word(target)) };
    rerun_with(job, &format!("--scheduled-at {}{host}", timestamp::argument(at)))
}

/// Returns a `rerun` command for a job, whatever its name.
pub(crate) fn rerun_with(job: &str, options: &str) -> String {
    let name = shell_word(job);
    if job.starts_with('-') {
        format!("cronlatch rerun {options} -- {name}")
    } else {
        format!("cronlatch rerun {name} {options}")
    }
}

fn shell_word(text: &str) -> String {
    let is_plain = text.chars().all(|c| c.is_ascii_alphanumeric() || "-_.:/@".contains(c));
    if is_plain { text.to_owned() } else { format!("'{}'", text.replace('\'', r"'\''")) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rerun_command_passes_the_job_name_as_one_argument() {
        let command =
            |job, target| rerun_command(job, DateTime::UNIX_EPOCH, target).replace("1970-01-01T00:00:00Z", "T");
        assert_eq!(command("load", "web-1"), "cronlatch rerun load --scheduled-at T --host web-1");
        assert_eq!(command("it's $HOME", ""), r"cronlatch rerun 'it'\''s $HOME' --scheduled-at T");
        assert_eq!(command("-x", ""), "cronlatch rerun --scheduled-at T -- -x");
    }
}
