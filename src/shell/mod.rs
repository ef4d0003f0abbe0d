//! Reads shell commands, for the notes of `import` and the warnings of `check`.
//!
//! [`words`] splits the text into commands, and [`script`] finds what each of them runs. Nothing is expanded or executed,
//! and this is no full parser, so a result may only lead to advice.

pub(crate) mod hidden_failure;
pub(crate) mod lock_tools;
pub(crate) mod options;
pub(crate) mod output;
pub(crate) mod program;
pub(crate) mod script;
pub(crate) mod words;
