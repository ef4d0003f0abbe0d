//! Names from release 238661b, kept so that programs written against it still compile.
#![allow(missing_docs, reason = "hidden aliases")]

pub use super::ManualDetails as Particulars;
pub use super::RunIdSuffix as RunIdEnd;
pub use super::TerminationSignal as EndingSignal;
