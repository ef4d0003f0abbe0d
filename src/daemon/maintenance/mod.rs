//! Background tasks that keep the run history complete and bounded. Several hosts may run each of them at once.

mod catch_up;
mod cleanups;
mod offline_runs;
mod predecessors;
mod pruning;
mod recovery;
mod waits;

pub(crate) use catch_up::CatchUp;
pub use catch_up::unknown_triggers;
pub(crate) use cleanups::OwedCleanups;
pub(crate) use offline_runs::OfflineRecorder;
pub(crate) use predecessors::Predecessors;
pub(crate) use pruning::{index_history, prune_history, prune_stored_output};
pub(crate) use recovery::Recovery;
