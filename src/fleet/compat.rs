//! Names from release 0.1.0, kept so that programs written against it still compile.
#![allow(missing_docs, reason = "hidden aliases")]

#[doc(hidden)]
#[rustfmt::skip]
impl super::HostRow {
    pub fn lived_at(&self, at: chrono::DateTime<chrono::Utc>) -> bool { self.was_alive_at(at) }
}
