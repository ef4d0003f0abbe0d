//! Keeps jobs from inheriting the daemon's protection from the out-of-memory killer (`proc_pid_oom_score_adj(5)`).
//!
//! The fork server and the shims stay protected, because the death of a shim loses its run.

use std::fs;

const ADJUSTMENT: &str = "/proc/self/oom_score_adj";

/// Raises a negative adjustment to 0. That needs no privilege, but the file belongs to root after a change of user.
pub(super) fn drop_protection() {
    if fs::read(ADJUSTMENT).is_ok_and(|value| value.starts_with(b"-")) {
        // Where /proc is read-only, a job with the daemon's score is better than no job.
        fs::write(ADJUSTMENT, "0").ok();
    }
}
