//! Names from release 0.1.0, kept so that programs written against it still compile.
#![allow(missing_docs, reason = "hidden aliases")]

pub use super::InvalidPasswordFile as UnfitPasswordFile;
pub use super::InvalidTokenFile as UnfitTokenFile;
pub use super::PATH_VARIABLE as VARIABLE;
pub use super::ScheduleSummary as InWords;

#[doc(hidden)]
#[rustfmt::skip]
impl super::Scope {
    pub fn holds(&self, other: &Self) -> bool { self.contains(other) }
}
