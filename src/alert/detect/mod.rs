//! Finds the problems that need an alert, and their ends.
//!
//! - The database queues each `outcome` of a job. `report` reads its history, and `decision` says whether it is news.
//!   `misses` knows which missed times need no alert.
//! - `passed` and `returned` record the times that a job missed before it was loaded.
//! - `limits` finds the problems of jobs that no outcome shows, such as a run that does not end.
//! - `cluster`, `hosts` and `lasting` find those of the hosts and the database.

pub(super) mod cluster;
mod decision;
pub(super) mod hosts;
pub(super) mod lasting;
pub(super) mod limits;
mod misses;
pub(super) mod outcome;
pub(super) mod passed;
pub(super) mod report;
pub(super) mod returned;
