//! Background tasks that keep the run history complete and bounded. Several hosts may run each of them at once.

mod catch_up;
mod history;
mod offline_runs;
mod overdue;
mod recovery;

pub(crate) use catch_up::CatchUp;
pub use catch_up::unknown_triggers;
pub(crate) use history::{index_history, prune_history};
pub(crate) use offline_runs::OfflineRecorder;
pub(crate) use overdue::alert_overdue_jobs;
pub(crate) use recovery::Recovery;
