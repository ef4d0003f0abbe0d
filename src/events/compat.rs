//! Names from release 0.1.0, kept so that programs written against it still compile.
#![allow(missing_docs, reason = "hidden aliases")]

pub use super::OverdueLabel as SilenceLabel;
pub use super::flush_repeated_failures as last_folded_failures;
pub use super::lock_renew_failed_again as lock_still_late;
pub use super::log_repeated_failures as folded_failures;
pub use super::run_cancelled_while_waiting as run_withdrawn;
pub use super::run_output_enabled as run_output_is_wanted;
pub use super::run_skipped_after_contention as run_skipped_as_said;
pub use super::run_stop_requested as run_stop_asked;
pub use super::set_identity as identify;
pub use super::set_metric_jobs as count_jobs;
