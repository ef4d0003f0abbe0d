//! `cronlatch rerun PATTERN`: repeats the latest trigger of each matching job that needs it.

use std::path::Path;

use serde_json::json;

use super::Rerun;
use crate::cli::commands::pause::select_jobs;
use crate::cli::commands::trigger::Trigger;
use crate::cli::output::print_stderr;
use crate::cli::table::{self, Overflow};
use crate::cli::{Database, Failure, print, print_json, print_notice, timestamp};
use crate::clock::counted;
use crate::job::JobSelector;
use crate::operator::history::line::Line;
use crate::operator::manual_run::Unrepaired;
use crate::trigger::RunState;

impl Rerun {
    pub(super) fn repair_all(&self, db: &Database, pattern: &JobSelector, path: &Path) -> Result<(), Failure> {
        if self.period.since.is_some() || self.scheduled_at.is_some() {
            return Err(Failure::usage("--since and --scheduled-at need the name of one job, not a pattern"));
        }
        let found = self.unrepaired(db, pattern, path)?;
        if found.is_empty() && !self.options.json {
            return print(&format!("Nothing to rerun for {:?}.\n", pattern.to_string()));
        }
        if self.period.dry_run {
            return self.list(&found);
        }
        let mut triggers = Vec::new();
        let mut failures = Vec::new();
        for trigger in &found {
            match db.query(async |store| trigger.repetition(store, self.host.as_ref()).await)? {
                Ok(repetition) => triggers.push(self.trigger_for(db, repetition)?),
                Err(refusal) => failures.push(Failure::from(refusal)),
            }
        }
        failures.extend(Trigger::request_all(&triggers, db, path, self.options.json)?);
        let Some(last) = failures.pop() else { return Ok(()) };
        // The failure of a run has been reported, and has no message.
        failures.iter().map(Failure::to_string).filter(|text| !text.is_empty()).for_each(|text| print_notice(&text));
        Err(last)
    }

    fn unrepaired(&self, db: &Database, pattern: &JobSelector, path: &Path) -> Result<Vec<Unrepaired>, Failure> {
        let mut jobs = select_jobs(db, std::slice::from_ref(pattern), &[], path)?;
        jobs.retain(|job| db.config().job(job).is_none_or(|job| job.enabled));
        let mut found = db.query(async |store| Unrepaired::find(store, &jobs, self.host.as_ref()).await)?;
        if self.options.even_if_paused {
            return Ok(found);
        }
        for job in db.query(async |store| store.paused_jobs().await)?.iter().map(|paused| paused.job.as_str()) {
            if found.extract_if(.., |Unrepaired(line)| line.job() == job).count() > 0 {
                print_stderr(&format!(
                    "Job {job} is left out because it is paused. To include it, add --even-if-paused.\n"
                ));
            }
        }
        Ok(found)
    }

    fn list(&self, found: &[Unrepaired]) -> Result<(), Failure> {
        let state = |line: &Line| line.run().map_or(RunState::Missed, |run| run.state).as_str();
        if self.options.json {
            let object = |Unrepaired(line): &Unrepaired| {
                let at = timestamp::json(line.counts_for());
                json!({ "job": line.job(), "target": line.target().as_str(), "scheduled_at": at, "state": state(line) })
            };
            return print_json(&Vec::from_iter(found.iter().map(object)));
        }
        let row = |Unrepaired(line): &Unrepaired| {
            let host = line.run().and_then(|run| run.host.as_deref()).unwrap_or(line.target().as_str());
            Vec::from([line.job(), &timestamp::display(line.counts_for()), state(line), host].map(str::to_owned))
        };
        let columns = ["JOB", "SCHEDULED", "STATE", "HOST"].map(|heading| (heading, Overflow::Keep));
        let listing = table::table(&columns, &Vec::from_iter(found.iter().map(row)), table::width());
        print(&format!("{listing}Would request {}.\n", counted(found.len(), "rerun")))
    }
}
