//! Finds the problems that need an alert, and their ends.
//!
//! - The database queues each `outcome` of a job. `report` reads its history, and `decision` says whether it is news.
//! - `limits` finds the problems of jobs that no outcome shows, such as a run that does not end.
//! - `cluster` and `lasting` find those of the hosts and the database.

pub(super) mod cluster;
mod decision;
mod lasting;
pub(super) mod limits;
pub(super) mod outcome;
pub(super) mod passed;
pub(super) mod report;
