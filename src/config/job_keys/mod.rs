//! The keys of a job, grouped by topic. The schedule keys are in [`super::schedule_keys`].
//!
//! Each group is a `Raw*` struct that `key_group!` declares with one line for each key. Most have two more methods:
//!
//! - `validate` is called on the job's own keys and receives the merged ones. It needs both, because a key that has no
//!   effect is an error in a job, but not in `[defaults]`, where it may apply to other jobs.
//! - `resolve` converts the merged keys to their final type, applying the built-in defaults.
//!
//! "Adding a job key" in `CONTRIBUTING.md` lists the other steps for a new key.

pub mod catch_up;
pub mod command;
pub mod expect_duration;
pub mod notifications;
pub mod on_stop;
pub mod outcome;
pub mod output;
pub mod parameters;
pub mod pass_env;
pub mod placement;
pub mod process;
pub mod timing;
