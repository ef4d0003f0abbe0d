//! Names from release 0.1.0, kept so that programs written against it still compile.
#![allow(missing_docs, reason = "hidden aliases")]

#[doc(hidden)]
#[rustfmt::skip]
impl super::FencingToken {
    pub fn undrawn(at_ms: i64) -> Self { Self::offline(at_ms) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl super::PublicOwner {
    pub fn in_words(&self) -> std::borrow::Cow<'_, str> { self.describe() }
    pub fn nobody(forced_by: &str) -> String { Self::describe_forced(forced_by) }
}
