//! Names from release 0.1.0, kept so that programs written against it still compile.
#![allow(missing_docs, reason = "hidden aliases")]

pub use super::SelftestError as Unfinished;
pub use super::run as play;

#[doc(hidden)]
#[rustfmt::skip]
impl super::Fault {
    pub fn in_words(self) -> &'static str { self.describe() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl super::Rule {
    pub fn in_words(self) -> &'static str { self.describe() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl super::proxy::Proxy {
    pub fn lead_to(&self, server: crate::store::Server) { self.redirect(server) }
}
