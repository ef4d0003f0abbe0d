//! The keys of a job, grouped by topic. The schedule keys are in [`super::schedule_keys`].
//!
//! Most groups have a `Raw*` struct with the same methods:
//!
//! - `read` parses the keys of one table.
//! - `with_defaults` fills in absent keys from `[defaults]`. Nested tables such as `limits` are merged key by key.
//! - `validate` is called on the job's own keys and receives the merged ones. It needs both, because a key that has no
//!   effect is an error in a job, but not in `[defaults]`, where it may apply to other jobs.
//! - `resolve` converts the merged keys to their final type, applying the built-in defaults.
//!
//! A new key must also be added to the list of known keys in `document` and to the job's digest.

pub mod catch_up;
pub mod command;
pub mod expect_duration;
pub mod notifications;
pub mod outcome;
pub mod output;
pub mod parameters;
pub mod pass_env;
pub mod placement;
pub mod process;
pub mod timing;
