//! Names from release 238661b, kept so that programs written against it still compile.
#![allow(missing_docs, reason = "hidden aliases")]

#[doc(hidden)]
#[rustfmt::skip]
impl super::HostRow {
    pub fn lived_at(&self, at: chrono::DateTime<chrono::Utc>) -> bool { self.was_alive_at(at) }
}
