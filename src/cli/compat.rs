//! Names from release 0.1.0, kept so that programs written against it still compile.
#![allow(missing_docs, reason = "hidden aliases")]

#[doc(hidden)]
#[rustfmt::skip]
impl super::Failure {
    pub fn held(message: impl Into<String>) -> Self { Self::lock_held(message) }
    pub fn nothing(message: impl Into<String>) -> Self { Self::nothing_to_do(message) }
    pub fn run(message: impl Into<String>) -> Self { Self::run_failed(message) }
}
