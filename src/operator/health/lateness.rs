//! Jobs that are late, and runs that are hung.

use super::runs::running_too_long;
use super::{HealthInputs, Kind, Problem, subject};
use crate::clock::human;
use crate::operator::lateness::{HungRun, LateJob};

pub(super) fn problems(inputs: &HealthInputs) -> impl Iterator<Item = Problem> {
    inputs.late.iter().map(late).chain(inputs.hung.iter().map(hung))
}

fn late(late: &LateJob) -> Problem {
    let (job, target) = (&late.subject.job, late.subject.target.as_str());
    Problem::new(Kind::Late, format!("{} is late", subject(job, target)), late.opening(), late.reason()).of_job(job)
}

fn hung(hung: &HungRun) -> Problem {
    let id = hung.run.run.short();
    running_too_long(&hung.run, format!("running for {}, and {}", human(hung.elapsed), hung.comparison()))
        .advising(format!("Run `cronlatch cancel {id}` if it hangs, or set `expect_duration.max` if this is normal."))
}
