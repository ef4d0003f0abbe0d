//! Statements for job output.
