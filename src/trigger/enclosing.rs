//! The run inside which a `cronlatch lock` command was started.
//!
//! It is recorded as part of the command's description, as in `sh (job backup, run ID)`. It comes from the command's environment, so it is only for display.

use uuid::Uuid;

use super::RunId;
use crate::job::JobName;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct EnclosingRun {
    pub job: JobName,
    pub run: RunId,
}

impl EnclosingRun {
    /// Returns `None` unless both values are valid.
    pub(crate) fn parse(job: &str, run: &str) -> Option<Self> {
        Some(Self { job: JobName::new(job).ok()?, run: RunId::from_uuid(Uuid::try_parse(run).ok()?) })
    }

    /// Describes `program` as a part of this run.
    pub(crate) fn describe(&self, program: &str) -> String {
        format!("{program} (job {}, run {})", self.job, self.run)
    }

    /// Finds the run in a description that [`Self::describe`] wrote.
    pub(crate) fn of_command(description: &str) -> Option<Self> {
        let (rest, run) = description.strip_suffix(')')?.rsplit_once(", run ")?;
        Self::parse(rest.rsplit_once(" (job ")?.1, run)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_description_yields_its_run() {
        let run = EnclosingRun { job: JobName::new("db.backup").unwrap(), run: RunId::generate() };
        for program in ["sh", "/opt/a (job b, run c)", ""] {
            assert_eq!(EnclosingRun::of_command(&run.describe(program)), Some(run.clone()));
            assert_eq!(EnclosingRun::of_command(program), None);
        }
    }
}
