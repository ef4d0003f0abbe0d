//! Names from release 0.1.0, kept so that programs written against it still compile.
#![allow(missing_docs, reason = "hidden aliases")]

pub use super::ManualDetails as Particulars;
pub use super::RunIdSuffix as RunIdEnd;
pub use super::TerminationSignal as EndingSignal;
