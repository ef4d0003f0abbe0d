//! An `on_stop` that is owed, and what it blocks.

use super::{Kind, Problem, argument};
use crate::clock::counted;
use crate::store::cleanups::{Cleanup, OwedCleanup};

pub(crate) fn problem(OwedCleanup { cleanup, tries, error, has_daemon, .. }: &OwedCleanup) -> Problem {
    let Cleanup { run, job, host, resource, .. } = cleanup;
    let id = run.short();
    let (kind, title, state) = match error {
        Some(error) => {
            let state = format!("has failed {} ({})", counted(*tries as usize, "time"), error.trim_end_matches('.'));
            (Kind::OnStopFailed, format!("on_stop of {job} failed"), state)
        }
        None => (Kind::OnStopPending, format!("on_stop of {job} is pending"), "has not completed".to_owned()),
    };
    let repeat = match cleanup.details.is_local && !has_daemon {
        true => format!("a daemon on {host} repeats it successfully"),
        false => "a repeat succeeds".to_owned(),
    };
    let opening = format!("The `on_stop` of job {job} for run {id} on {host} ");
    let effect = format!(
        "The job does not start and lock {resource} stays blocked until {repeat}; `cronlatch logs {id}` shows each try."
    );
    Problem::new(kind, title, opening, format!("{state}, so the run's work may continue"))
        .noting([effect])
        .advising(format!("If the work has ended, run `cronlatch locks clear {}`.", argument(job.as_str())))
        .of_job(job.as_str())
}
