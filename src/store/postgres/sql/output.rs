//! The statement that stores job output.

pub const WRITE_OUTPUT: &str = "SELECT cronlatch_write_output($1, $2, $3, $4, $5, $6, $7, $8, $9, $10)";
