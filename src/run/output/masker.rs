//! Keeps the secrets of one process tree up to date, for its reader.

use crate::job::Job;
use crate::job::secrets::{Masking, Secrets};
use crate::shim::{Child, ChildVariables};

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
    pub(in crate::run) fn new(job: Option<&Job>, child: &Child) -> Self {
        Self::with_variables(job.and_then(|job| job.mask.clone()), child.variables())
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
}
