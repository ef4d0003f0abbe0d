//! Jobs that are late, and runs that are hung.

use super::{HealthInputs, Kind, Problem, subject};
use crate::clock::human;
use crate::operator::lateness::{HungRun, LateJob};

pub(super) fn problems(inputs: &HealthInputs) -> impl Iterator<Item = Problem> {
    inputs.late.iter().map(late).chain(inputs.hung.iter().map(hung))
}

fn late(late: &LateJob) -> Problem {
    let (job, target) = (&late.subject.job, late.subject.target.as_str());
    Problem::new(Kind::Late, format!("{} is late", subject(job, target)), late.sentence()).of_job(job)
}

fn hung(hung: &HungRun) -> Problem {
    let (name, id) = (subject(&hung.run.job, hung.run.target.as_str()), hung.run.run.short());
    let text = format!(
        "Run {id} of {name} has been running for {}, and {}. \
         Run `cronlatch cancel {id}` if it hangs, or set `expect_duration.max` if this is normal.",
        human(hung.elapsed),
        hung.comparison()
    );
    Problem::new(Kind::TooLong, format!("{name} is running too long"), text).of_run(&hung.run)
}
