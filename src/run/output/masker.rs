//! Keeps the secrets of one process tree up to date, for its reader.

use crate::env_file::EnvFile;
use crate::job::TypedJob;
use crate::job::secrets::{Masking, Secrets};
use crate::run::environment::job_variables;
use crate::shim::{Child, ChildVariables};
use crate::text::open_regular;

#[derive(Debug, Default)]
pub(in crate::run) struct Masker {
    masking: Option<Masking>,
    variables: ChildVariables,
    /// How many of the variables have been examined.
    seen: usize,
    secrets: Secrets,
}

impl Masker {
    /// `job` is `None` for a process that belongs to no job.
    pub(in crate::run) fn new(job: Option<&TypedJob>, child: &Child) -> Self {
        Self::with_variables(job.and_then(|job| job.keys().mask.clone()), child.variables())
    }

    pub(super) fn with_variables(masking: Option<Masking>, variables: ChildVariables) -> Self {
        Self { masking, variables, ..Self::default() }
    }

    pub(super) fn secrets(&mut self) -> &Secrets {
        self.seen = self.variables.visit_after(self.seen, |new| self.secrets.add(self.masking.as_ref(), new));
        &self.secrets
    }

    /// Continues with the secrets that the previous daemon version knew.
    pub(super) fn restore(&mut self, secrets: Secrets) {
        self.secrets = secrets;
    }

    /// Finds the variables of a run that a release without masking has started. If this process may not read the
    /// environment of the main process, or that has exited, the present `env_file` has to do.
    pub(in crate::run) fn recover_variables(&self, job: &TypedJob, pid: i32) {
        self.variables.add(job_variables(job));
        let environment = std::fs::read(format!("/proc/{pid}/environ")).unwrap_or_default();
        let entries =
            environment.split(|byte| *byte == 0).filter_map(|entry| str::from_utf8(entry).ok()?.split_once('='));
        self.variables.add(entries.map(|(name, value)| (name.to_owned(), value.to_owned())));
        if let Some(path) = job.process.env_file.as_ref().filter(|path| environment.is_empty() && path.is_file())
            && let Ok(file) = open_regular(path).and_then(|(file, _)| EnvFile::read(file))
        {
            self.variables.add(file.assignments.into_iter().map(|one| (one.name, one.value)));
        }
    }
}
