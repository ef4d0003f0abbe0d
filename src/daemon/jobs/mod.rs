//! The jobs that this daemon has loaded.
//!
//! A `job_set` is one reading of the configuration. The `registry` holds the current one, and `registration` applies
//! reloads and records the jobs in the database. `time_zones` keeps their schedules on the cluster's rules.

mod absent_hosts;
mod changes;
mod definition_history;
mod host_record;
mod job_set;
mod overwritten;
mod registration;
mod registry;
mod time_zones;

pub(crate) use changes::ChangeRecorder;
#[cfg(test)]
pub(crate) use definition_history::PreviousDefinition;
pub(crate) use definition_history::{DatedJobs, DefinitionHistory, DefinitionsSnapshot};
pub use job_set::JobSet;
pub(crate) use registration::{Occasion, Registrar};
pub use registry::ConfigValidity;
pub(crate) use registry::{JobRegistry, accepts_parameters};
pub(crate) use time_zones::ZoneRules;
