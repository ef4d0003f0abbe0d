//! Compatibility with the released version: its data opens and its interfaces still exist.
//!
//! The directory named after the release's commit holds what that release wrote. Never edit those files to make
//! a test pass. `docs/compatibility.md` describes them; `tests/released_api` checks the Rust API.

mod build;
mod fixture;
mod interface;
mod json;
mod record;
mod rolling_upgrade;
mod scenario;
mod slots;
mod stored_data;

/// Fails with the remedy and the differences, if there are any. `subject` names what was compared.
#[track_caller]
fn assert_compatible(subject: &str, differences: &[String]) {
    assert!(
        differences.is_empty(),
        "{subject} changed since release {}. Restore the old name or format; do not edit the recorded files \
         (see docs/compatibility.md).\n{}",
        build::RELEASE,
        differences.join("\n")
    );
}
