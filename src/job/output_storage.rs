//! The `[output]` table: how much job output the database keeps.

use std::time::Duration;

use super::{Job, OutputTo};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct OutputStorage {
    /// If false, no output is stored, whatever the jobs say.
    pub store: bool,
    /// The limit for one run, in bytes before compression.
    pub max_per_run: u64,
    /// The limit for all runs, in bytes after compression.
    pub max_total: u64,
    /// How long the output of a finished run is kept after its last write.
    pub keep: Duration,
}

impl Default for OutputStorage {
    fn default() -> Self {
        Self { store: true, max_per_run: 1 << 20, max_total: 1 << 30, keep: Duration::from_secs(30 * 24 * 60 * 60) }
    }
}

impl OutputStorage {
    /// Returns whether the output of `job` is stored.
    pub(crate) fn applies_to(&self, job: &Job) -> bool {
        self.stores(job, job.output == OutputTo::Log)
    }

    /// Like [`Self::applies_to`], for one run. Output that its file does not take is logged too.
    pub(crate) fn stores(&self, job: &Job, is_logged: bool) -> bool {
        self.store && job.store_output.unwrap_or(is_logged)
    }

    /// Returns a text that changes with any setting.
    pub(crate) fn canonical_text(&self) -> String {
        let Self { store, max_per_run, max_total, keep } = self;
        format!("{store} {max_per_run} {max_total} {}", keep.as_millis())
    }
}
