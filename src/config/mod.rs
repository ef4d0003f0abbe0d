//! Loads the TOML configuration into validated [`Settings`] and [`Job`](crate::job::Job)s.
//!
//! This is the first step on the path of a trigger: the daemon schedules the jobs that [`load_to_run`] returns. The
//! configuration consists of the *main file*, which [`locate()`] finds, and the *job files* `jobs.d/*.toml` next to it.
//! Loading is synchronous and has two stages.
//!
//! 1. **Parse.** `document` parses the TOML and keeps the location of every value. `main_file` and `raw_job` then
//!    check each key on its own, for its type and range. For a job, the result is a *raw job*, in which every key is
//!    set, absent or invalid.
//! 2. **Validate.** The raw job is merged with `[defaults]`. `validation` checks its keys against each other, applies
//!    the built-in defaults, and builds the job and its [`Digest`]. After the last file, `cross_job` checks what
//!    involves several jobs, such as dependency cycles.
//!
//! `load` drives both stages. The rules for individual keys are in `job_keys` and `schedule_keys`.
//!
//! # Errors
//! All problems in all files are reported at once, each with its position and a remedy. This is why serde is not used:
//! it stops at the first error. Each [`Problem`] has a [`Scope`]. A problem in the main file is fatal, while one in a
//! job file disables only the jobs in that file.
//!
//! # Limitations
//! This module does not open the database or keep the last valid configuration. Only [`check`] looks at programs,
//! directories and secret files, so a configuration can be loaded on a machine that lacks them. Only [`load_to_run`]
//! checks that this process may start jobs as their users. A job that loads can still fail to start on a host.

mod accounts;
mod bash;
mod cluster_alerts;
mod cross_job;
mod database_keys;
mod database_url;
mod digest;
mod document;
mod duration;
mod exposure;
mod fingerprint;
mod http;
mod job_keys;
pub(crate) mod libpq;
mod load;
mod loaded;
mod locate;
mod lock_slots;
mod main_file;
mod output_storage;
mod overrides;
mod password_file;
mod problem;
mod raw_job;
mod schedule_keys;
mod schema_name;
mod settings;
mod size;
mod snapshot;
mod unread_files;
mod validation;
mod warnings;
mod webhooks;

#[cfg(test)]
pub(crate) use cluster_alerts::IGNORABLE_PROBLEMS;
pub use database_url::DatabaseUrl;
pub(crate) use database_url::InvalidDatabaseUrl;
pub use digest::Digest;
pub(crate) use exposure::{exposed_directories, is_on_read_only_mount};
pub(crate) use fingerprint::Fingerprint;
pub(crate) use http::PublicUrl;
pub(crate) use http::tokens;
pub(crate) use http::tokens::HttpScope;
pub(crate) use load::check_contents;
pub use load::{check, load, load_jobs, load_to_run};
pub use loaded::Loaded;
pub(crate) use loaded::ReloadableSettings;
pub(crate) use locate::locate;
pub(crate) use lock_slots::lock_of_slot;
pub(crate) use overrides::{HOST_VARIABLE, URL_VARIABLE, is_overriding};
pub(crate) use password_file::read_password;
pub use problem::{Problem, Scope};
pub(crate) use schedule_keys::ScheduleSummary;
pub(crate) use schema_name::SchemaName;
pub(crate) use settings::{DaemonSettings, Drain, HttpSettings, Listen, LogFormat, Migrate, Settings};
pub(crate) use snapshot::Snapshot;
pub(crate) use webhooks::{Destination, is_webhook_problem};

/// Returns every supported key as the path of its table, such as `jobs.NAME`, and its name.
pub fn known_keys() -> impl Iterator<Item = (&'static str, &'static str)> {
    document::ALL.iter().flat_map(|(table, keys)| keys.known.iter().map(move |key| (*table, *key)))
}
